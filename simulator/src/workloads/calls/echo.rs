//! `echo`: a node sends back what it gets.

use serde_json::{Value as Json, json};
use sibcheck_checkers_core::calls::Call;

use super::{Moment, RequestSchema, Spec};

pub(super) const SPEC: Spec = Spec {
    requests: &[RequestSchema {
        call: Call::Echo,
        weight: 1,
        asks: &[("echo", "any JSON", "anything")],
        answers: Some(("echo", "any JSON", "the same")),
    }],
    last: Call::Echo,
    has_keys: false,
    sends_anything: true,
    argument,
    greeting: None,
    probe: || vec![json!({"type": "echo", "echo": "Please echo 1"})],
    is_spoken: |answer| answer["type"] == "echo_ok",
};

/// Maelstrom sends texts like this one, and some programs can hold nothing else.
#[expect(clippy::unnecessary_wraps, reason = "it is a workload's `argument`")]
fn argument(moment: &Moment<'_>) -> Option<Json> {
    Some(match moment.value.as_u64() {
        Some(number) => format!("Please echo {number}").into(),
        None => moment.value.clone(),
    })
}
