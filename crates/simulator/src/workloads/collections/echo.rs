//! `echo`: a node returns what it receives.

use serde_json::{Value as Json, json};
use sibcheck_checkers::collections::Call;

use super::{RequestSchema, RequestState, Spec};

pub(super) const SPEC: Spec = Spec {
    requests: &[RequestSchema {
        call: Call::Echo,
        weight: 1,
        request_fields: &[("echo", "any JSON", "anything")],
        response_field: Some(("echo", "any JSON", "the same")),
    }],
    final_read: Call::Echo,
    nodes: 1,
    has_keys: false,
    sends_unusual_values: true,
    argument,
    topology_request: None,
    probe: || vec![json!({"type": "echo", "echo": "Please echo 1"})],
    accepts_probe_response: |response| response["type"] == "echo_ok",
};

/// Maelstrom sends strings like this one, and some programs accept nothing else.
#[expect(clippy::unnecessary_wraps, reason = "it is a workload's `argument`")]
fn argument(state: &RequestState<'_>) -> Option<Json> {
    Some(match state.value.as_u64() {
        Some(number) => format!("Please echo {number}").into(),
        None => state.value.clone(),
    })
}
