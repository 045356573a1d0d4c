//! The requests of a cluster's operator. They come from the node's own machine, with no network in between.

use serde_json::{Map, Value as Json, json};
use sibcheck_simulator::{
    nodes::{Nodes as _, Output},
    simulation::Address,
};

use super::{External, Packet, Wire};

/// The sender of these requests.
pub(super) const OPERATOR: &str = "operator";

impl External {
    /// Sends a node a request with this body, and the next `msg_id`.
    pub(super) fn send_as_operator(
        &mut self,
        node: u32,
        mut body: Map<String, Json>,
        out: &mut Vec<Output<Packet>>,
    ) {
        self.operator_requests += 1;
        body.insert("msg_id".into(), self.operator_requests.into());
        let message = json!({"src": OPERATOR, "dest": self.names[node as usize], "body": body});
        let line = message.to_string().into();
        self.deliver(node, Address::Node(node), Wire::Line(line).into(), out);
    }
}
