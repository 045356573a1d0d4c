//! `unique-ids`: nodes give out ids, each once.

use serde_json::json;
use sibcheck_checkers_core::calls::Call;

use super::{RequestSchema, Spec};

pub(super) const SPEC: Spec = Spec {
    requests: &[RequestSchema {
        call: Call::Generate,
        weight: 1,
        asks: &[],
        answers: Some(("id", "any JSON", "an id that was never given out before")),
    }],
    last: Call::Generate,
    has_keys: false,
    sends_anything: false,
    argument: |_| Some(json!(null)),
    greeting: None,
    probe: || vec![json!({"type": "generate"})],
    is_spoken: |answer| answer["type"] == "generate_ok",
};
