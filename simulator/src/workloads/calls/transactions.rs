//! `transactions`: each reads and writes several keys at once, and takes effect whole or not at all.

use serde_json::{Value as Json, json};
use sibcheck_checkers_core::calls::Call;
use sibcheck_stores::Key;

use super::{Moment, RequestSchema, Spec};

const ASKS: &[super::FieldWords] = &[(
    "operations",
    "list",
    "what is done, in this order: an op (put, get or delete), its key and the value of a put",
)];

const ANSWERS: Option<super::FieldWords> = Some((
    "results",
    "any JSON",
    "a result for each operation, or for each get",
));

pub(super) const SPEC: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::TxnExecute,
            weight: 4,
            asks: ASKS,
            answers: ANSWERS,
        },
        RequestSchema {
            call: Call::TxnRead,
            weight: 2,
            asks: ASKS,
            answers: ANSWERS,
        },
    ],
    last: Call::TxnRead,
    has_keys: true,
    sends_anything: false,
    argument,
    greeting: None,
    probe: || vec![json!({"type": "txn_execute", "operations": [{"op": "get", "key": "k1"}]})],
    is_spoken: |answer| answer["type"] == "txn_execute_ok",
};

/// Operations on two of three neighbouring keys, which no transaction connects with others. Which ones a transaction has follows from its value, so that it keeps them when
/// others are left out of its plan.
#[expect(clippy::unnecessary_wraps, reason = "it is a workload's `argument`")]
fn argument(moment: &Moment<'_>) -> Option<Json> {
    let (keys, key) = (moment.keys, moment.key);
    let at = keys.iter().position(|other| other.as_str() == key);
    let at = at.unwrap_or(0);
    let first = at - at % 3;
    let other = keys.get(first + (at + 1) % 3).or(keys.get(first));
    let other = other.map(Key::as_str).filter(|other| *other != key);
    // A plan with one key is a shrunk one. It still needs two to show half of a transaction.
    let second = format!("{key}b");
    let other = other.unwrap_or(&second);
    let get = |key: &str| json!({"op": "get", "key": key});
    let put = |key: &str| json!({"op": "put", "key": key, "value": moment.value});
    let delete = |key: &str| json!({"op": "delete", "key": key});
    if moment.call == Call::TxnRead {
        return Some(json!([get(key), get(other)]));
    }
    Some(match moment.value.as_u64().unwrap_or(0) % 8 {
        0 | 1 => json!([put(key), put(other)]),
        2 | 3 => json!([get(key), put(key), put(other)]),
        4 => json!([get(key), get(other), put(key)]),
        5 => json!([get(other), put(key)]),
        6 => json!([put(key), get(key), put(other), get(other)]),
        _ => json!([delete(key), put(other)]),
    })
}
