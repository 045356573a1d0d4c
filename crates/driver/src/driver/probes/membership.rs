//! Probes whether nodes accept changes of their cluster's membership.

use sibcheck_simulator::{with_schema, workloads::Schema as _};
use sibcheck_stores::Change;

use super::Prober;

impl Prober {
    /// Whether a member accepts the request to join, which changes nothing.
    pub fn accepts_membership_changes(&mut self) -> bool {
        let join = with_schema!(self.program.dialect.schema(), W, schema => {
            schema.members().map(|members| members.body(Change::Join))
        });
        let Some(join) = join else {
            return false;
        };
        if *self.program.dialect.base() != self.program.dialect {
            // Only a leader may accept it.
            return self.accepts("join");
        }
        let timeout = self.response_timeout();
        let response = self.once(|cluster| cluster.request(0, &join, timeout));
        matches!(response, Some(Some(body)) if body.get("type").is_some_and(|kind| kind != "error"))
    }
}
