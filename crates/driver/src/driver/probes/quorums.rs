//! Probes whether requests can choose their quorums.

use serde_json::json;
use sibcheck_simulator::protocol::object;

use super::Prober;

impl Prober {
    /// The number of replicas of a key, if nodes that speak `dvv-full` take the quorum of a read from its field `r`: they
    /// accept this number, and refuse a larger one.
    pub(super) fn replicas(&mut self) -> Option<u32> {
        let nodes = self.nodes;
        let largest = self.once(|cluster| {
            for quorum in (2..=nodes + 1).rev() {
                let body = object(json!({"type": "get", "key": "x", "r": quorum}));
                let response = cluster.request(0, &body)?;
                if response.is_some_and(|body| body.get("type") == Some(&"get_ok".into())) {
                    return Ok(Some(quorum));
                }
            }
            Ok(None)
        });
        largest?.filter(|largest| *largest <= nodes)
    }
}
