//! `kafka`: logs of messages. Clients append to them, poll them from their last offset, and commit offsets.

use serde_json::{Map, Value as Json, json};
use sibcheck_checkers::collections::Call;

use super::{RequestSchema, RequestState, Spec};

pub(super) const SPEC: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::Send,
            weight: 4,
            request_fields: &[
                ("key", "string", "the log"),
                ("msg", "any JSON", "the message"),
            ],
            response_field: Some(("offset", "integer", "its place in the log")),
        },
        RequestSchema {
            call: Call::Poll,
            weight: 4,
            request_fields: &[("offsets", "object", "for each log the offset to begin with")],
            response_field: Some((
                "msgs",
                "object",
                "for each log a list of offsets with their messages",
            )),
        },
        RequestSchema {
            call: Call::CommitOffsets,
            weight: 1,
            request_fields: &[(
                "offsets",
                "object",
                "for each log the last offset that was processed",
            )],
            response_field: None,
        },
        RequestSchema {
            call: Call::ListCommittedOffsets,
            weight: 1,
            request_fields: &[("keys", "list", "the logs")],
            response_field: Some(("offsets", "object", "for each log the committed offset")),
        },
    ],
    final_read: Call::Poll,
    nodes: 3,
    has_keys: true,
    sends_unusual_values: false,
    argument,
    topology_request: None,
    probe: || vec![json!({"type": "send", "key": "0", "msg": 1})],
    accepts_probe_response: |result| result["type"] == "send_ok",
};

fn argument(state: &RequestState<'_>) -> Option<Json> {
    let next = |key: &str| state.next_offsets.get(key).copied().unwrap_or(0);
    let offsets = |offset: &dyn Fn(&str) -> Option<u64>| {
        let named_keys = state.named_keys.iter();
        let offsets = named_keys.filter_map(|key| Some(((*key).to_owned(), offset(key)?.into())));
        let offsets: Map<String, Json> = offsets.collect();
        (!offsets.is_empty()).then_some(offsets.into())
    };
    match state.call {
        Call::Send => Some(json!({"key": state.key, "msg": state.value})),
        Call::Poll => offsets(&|key| Some(next(key))),
        // Committed offsets never decrease, whichever client has processed them.
        Call::CommitOffsets => offsets(&|key| {
            let committed = state.committed.get(key).copied().unwrap_or(0);
            Some(next(key).checked_sub(1)?.max(committed))
        }),
        _ => Some(json!(state.named_keys)),
    }
}

/// Checks the offsets in a response. A committed offset that is null or negative is removed: as in Kafka, it means that
/// none was committed.
///
/// # Errors
///
/// Returns the format that the response should have.
pub(super) fn normalize_and_validate_offsets(
    call: Call,
    result: &mut Json,
) -> Result<(), &'static str> {
    let is_message = |message: &Json| matches!(message.as_array().map(Vec::as_slice), Some([offset, _]) if offset.is_u64());
    let is_log =
        |log: &Json| log.is_null() || log.as_array().is_some_and(|log| log.iter().all(is_message));
    let (fits, form) = match (call, result) {
        (Call::Send, offset) => (offset.is_u64(), "an integer from 0"),
        (Call::Poll, Json::Object(logs)) => (
            logs.values().all(is_log),
            "an object with a list of [offset, message] for each log, and offsets from 0",
        ),
        (Call::ListCommittedOffsets, Json::Object(offsets)) => {
            offsets.retain(|_, offset| {
                !offset.is_null() && offset.as_i64().is_none_or(|offset| offset >= 0)
            });
            (
                offsets.values().all(Json::is_u64),
                "an object with an integer for each log",
            )
        }
        _ => return Ok(()),
    };
    if fits { Ok(()) } else { Err(form) }
}
