//! `g-set`: a set that only grows.

use serde_json::{Value as Json, json};
use sibcheck_checkers_core::calls::Call;

use super::{RequestSchema, Spec, value};

pub(super) const SPEC: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::Add,
            weight: 1,
            asks: &[("element", "any JSON", "the element")],
            answers: None,
        },
        RequestSchema {
            call: Call::Read,
            weight: 1,
            asks: &[],
            answers: Some(("value", "list", "all elements")),
        },
    ],
    last: Call::Read,
    has_keys: false,
    sends_anything: false,
    argument: value,
    greeting: None,
    // A counter knows the same requests, so only the second response tells them apart.
    probe: || {
        vec![
            json!({"type": "add", "element": 1}),
            json!({"type": "read"}),
        ]
    },
    is_spoken: |answer| {
        is_read(answer) && (answer["value"].is_array() || answer["value"].is_null())
    },
};

pub(super) fn is_read(answer: &Json) -> bool {
    answer["type"] == "read_ok" && answer.get("value").is_some()
}
