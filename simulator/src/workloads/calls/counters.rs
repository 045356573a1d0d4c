//! `g-counter` and `pn-counter`: a sum to which clients add numbers, negative ones only in the second.

use serde_json::{Value as Json, json};
use sibcheck_checkers_core::calls::Call;

use super::{RequestSchema, Spec, g_set, value};

pub(super) const GROWING: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::Add,
            weight: 1,
            asks: &[("delta", "integer", "the number to add")],
            answers: None,
        },
        RequestSchema {
            call: Call::Read,
            weight: 1,
            asks: &[],
            answers: Some(("value", "integer", "the sum")),
        },
    ],
    last: Call::Read,
    has_keys: false,
    sends_anything: false,
    argument: value,
    greeting: None,
    probe: || vec![json!({"type": "add", "delta": 1}), json!({"type": "read"})],
    is_spoken: |answer| g_set::is_read(answer) && answer["value"].as_f64().is_some(),
};

pub(super) const ANY: Spec = Spec {
    argument: |moment| Some(signed(&value(moment)?)),
    ..GROWING
};

/// Every other number is negative.
fn signed(value: &Json) -> Json {
    match value.as_i64() {
        Some(number) if number % 2 == 0 => (-number).into(),
        _ => value.clone(),
    }
}
