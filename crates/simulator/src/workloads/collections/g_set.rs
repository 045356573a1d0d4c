//! `g-set`: a set that only grows.

use serde_json::{Value as Json, json};
use sibcheck_checkers::collections::Call;

use super::{RequestSchema, Spec, write_argument};

pub(super) const SPEC: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::Add,
            weight: 1,
            request_fields: &[("element", "any JSON", "the element")],
            response_field: None,
        },
        RequestSchema {
            call: Call::Read,
            weight: 1,
            request_fields: &[],
            response_field: Some(("value", "list", "all elements")),
        },
    ],
    final_read: Call::Read,
    nodes: 3,
    has_keys: false,
    sends_unusual_values: false,
    argument: write_argument,
    topology_request: None,
    // A counter has the same requests, so only the second response tells them apart.
    probe: || {
        vec![
            json!({"type": "add", "element": 1}),
            json!({"type": "read"}),
        ]
    },
    accepts_probe_response: |response| {
        is_read(response) && (response["value"].is_array() || response["value"].is_null())
    },
};

pub(super) fn is_read(response: &Json) -> bool {
    response["type"] == "read_ok" && response.get("value").is_some()
}
