//! `unique-ids`: nodes generate ids that must be unique.

use serde_json::json;
use sibcheck_checkers::collections::Call;

use super::{RequestSchema, Spec};

pub(super) const SPEC: Spec = Spec {
    requests: &[RequestSchema {
        call: Call::Generate,
        weight: 1,
        request_fields: &[],
        response_field: Some(("id", "any JSON", "an id that was never given out before")),
    }],
    final_read: Call::Generate,
    // Two bits of an id could tell three nodes apart.
    nodes: 5,
    has_keys: false,
    sends_unusual_values: false,
    argument: |_| Some(json!(null)),
    topology_request: None,
    probe: || vec![json!({"type": "generate"})],
    accepts_probe_response: |response| response["type"] == "generate_ok",
};
