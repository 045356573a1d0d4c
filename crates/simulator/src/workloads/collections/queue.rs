//! `queue`: clients enqueue and dequeue elements. Maelstrom has no such workload, so only a file can define its
//! dialect.

use serde_json::{Value as Json, json};
use sibcheck_checkers::collections::Call;

use super::{RequestSchema, Spec};

pub(super) const SPEC: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::Enqueue,
            weight: 1,
            request_fields: &[("value", "any JSON", "the element")],
            response_field: None,
        },
        RequestSchema {
            call: Call::Dequeue,
            weight: 1,
            request_fields: &[],
            response_field: Some((
                "value",
                "any JSON",
                "the element that was taken; null if there was none",
            )),
        },
    ],
    final_read: Call::Dequeue,
    nodes: 3,
    has_keys: false,
    sends_unusual_values: false,
    argument: |state| {
        Some(match state.call {
            Call::Enqueue => state.value.clone(),
            _ => Json::Null,
        })
    },
    topology_request: None,
    probe: || vec![json!({"type": "enqueue", "value": 0})],
    accepts_probe_response: |response| response["type"] == "enqueue_ok",
};
