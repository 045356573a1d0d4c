//! `broadcast`: messages spread to all nodes. Each node first gets a request that lists its neighbours.

use serde_json::{Map, Value as Json, json};
use sibcheck_checkers::collections::Call;

use super::{RequestSchema, Spec, write_argument};
use crate::workloads::Topology;

pub(super) const SPEC: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::Broadcast,
            weight: 1,
            request_fields: &[("message", "any JSON", "the message")],
            response_field: None,
        },
        RequestSchema {
            call: Call::Read,
            weight: 1,
            request_fields: &[],
            response_field: Some(("messages", "list", "all messages that the node has seen")),
        },
    ],
    final_read: Call::Read,
    // A grid of three nodes has no cycle.
    nodes: 5,
    has_keys: false,
    sends_unusual_values: false,
    argument: write_argument,
    topology_request: Some(topology),
    probe: || vec![json!({"type": "broadcast", "message": 1})],
    accepts_probe_response: |response| response["type"] == "broadcast_ok",
};

/// Returns the body of the `topology` request.
fn topology(names: &[&str], topology: Topology) -> Map<String, Json> {
    Map::from_iter([
        ("type".to_owned(), "topology".into()),
        ("topology".to_owned(), neighbours(names, topology)),
    ])
}

/// Maps each node to its neighbours.
pub(super) fn neighbours(names: &[&str], topology: Topology) -> Json {
    let neighbours = |one: usize| -> Json {
        let others = names.iter().enumerate();
        let adjacent = others.filter(|(other, _)| topology.joins(one, *other, names.len()));
        adjacent.map(|(_, name)| *name).collect()
    };
    let all = names.iter().enumerate();
    let all = all.map(|(node, name)| ((*name).to_owned(), neighbours(node)));
    Json::Object(all.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_topology_request_lists_the_neighbours_of_every_node() {
        let body = topology(&["a", "b", "c"], Topology::Line);
        let expected = json!({"a": ["b"], "b": ["a", "c"], "c": ["b"]});
        assert_eq!(body["topology"], expected);
    }
}
