//! `broadcast`: messages spread to all nodes. Each node is told first who its neighbours are.

use serde_json::{Map, Value as Json, json};
use sibcheck_checkers_core::calls::Call;

use super::{RequestSchema, Spec, value};
use crate::workloads::Topology;

pub(super) const SPEC: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::Broadcast,
            weight: 1,
            asks: &[("message", "any JSON", "the message")],
            answers: None,
        },
        RequestSchema {
            call: Call::Read,
            weight: 1,
            asks: &[],
            answers: Some(("messages", "list", "all messages that the node has seen")),
        },
    ],
    last: Call::Read,
    has_keys: false,
    sends_anything: false,
    argument: value,
    greeting: Some(topology),
    probe: || vec![json!({"type": "broadcast", "message": 1})],
    is_spoken: |answer| answer["type"] == "broadcast_ok",
};

/// Tells the neighbours of each node.
fn topology(names: &[&str], topology: Topology) -> Map<String, Json> {
    Map::from_iter([
        ("type".to_owned(), "topology".into()),
        ("topology".to_owned(), neighbours(names, topology)),
    ])
}

/// The neighbours of each node.
pub(super) fn neighbours(names: &[&str], topology: Topology) -> Json {
    let neighbours = |one: usize| -> Json {
        let others = names.iter().enumerate();
        let beside = others.filter(|(other, _)| topology.joins(one, *other, names.len()));
        beside.map(|(_, name)| *name).collect()
    };
    let all = names.iter().enumerate();
    let all = all.map(|(node, name)| ((*name).to_owned(), neighbours(node)));
    Json::Object(all.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_is_told_its_neighbours() {
        let body = topology(&["a", "b", "c"], Topology::Line);
        let expected = json!({"a": ["b"], "b": ["a", "c"], "c": ["b"]});
        assert_eq!(body["topology"], expected);
    }
}
