//! `queue`: what clients put in, they take out again. Maelstrom has no such workload, so only a file can name its words.

use serde_json::{Value as Json, json};
use sibcheck_checkers_core::calls::Call;

use super::{RequestSchema, Spec};

pub(super) const SPEC: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::Enqueue,
            weight: 1,
            asks: &[("value", "any JSON", "the element")],
            answers: None,
        },
        RequestSchema {
            call: Call::Dequeue,
            weight: 1,
            asks: &[],
            answers: Some((
                "value",
                "any JSON",
                "the element that was taken; null if there was none",
            )),
        },
    ],
    last: Call::Dequeue,
    has_keys: false,
    sends_anything: false,
    argument: |moment| {
        Some(match moment.call {
            Call::Enqueue => moment.value.clone(),
            _ => Json::Null,
        })
    },
    greeting: None,
    probe: || vec![json!({"type": "enqueue", "value": 0})],
    is_spoken: |answer| answer["type"] == "enqueue_ok",
};
