//! `g-counter` and `pn-counter`: a sum to which clients add numbers, negative ones only in the second.

use serde_json::{Value as Json, json};
use sibcheck_checkers::collections::Call;

use super::{RequestSchema, Spec, g_set, write_argument};

pub(super) const G_COUNTER: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::Add,
            weight: 1,
            request_fields: &[("delta", "integer", "the number to add")],
            response_field: None,
        },
        RequestSchema {
            call: Call::Read,
            weight: 1,
            request_fields: &[],
            response_field: Some(("value", "integer", "the sum")),
        },
    ],
    final_read: Call::Read,
    nodes: 3,
    has_keys: false,
    sends_unusual_values: false,
    argument: write_argument,
    topology_request: None,
    probe: || vec![json!({"type": "add", "delta": 1}), json!({"type": "read"})],
    accepts_probe_response: |response| {
        g_set::is_read(response) && response["value"].as_f64().is_some()
    },
};

pub(super) const PN_COUNTER: Spec = Spec {
    argument: |state| Some(signed(&write_argument(state)?)),
    ..G_COUNTER
};

/// Negates even numbers. That turns a value of a plan into the number that is added, and back.
pub(crate) fn signed(value: &Json) -> Json {
    match value.as_i64() {
        Some(number) if number % 2 == 0 => number.wrapping_neg().into(),
        _ => value.clone(),
    }
}
