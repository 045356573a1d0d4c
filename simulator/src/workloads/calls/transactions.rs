//! `transactions`: each reads and writes several keys atomically.

use serde_json::{Value as Json, json};
use sibcheck_checkers_core::calls::Call;
use sibcheck_stores::Key;

use super::{
    Act, Messages, RequestSchema, RequestState, Spec, TransactionOptions, micro_ops::Verb,
};
use crate::{simulation::Nanos, workloads::Script};

const REQUEST_FIELDS: &[super::FieldSpec] = &[(
    "operations",
    "list",
    "what is done, in this order: an op (put, get or delete), its key and the value of a put",
)];

const RESPONSE_FIELD: Option<super::FieldSpec> = Some((
    "results",
    "any JSON",
    "a result for each operation, or for each get",
));

pub(super) const SPEC: Spec = Spec {
    requests: &[
        RequestSchema {
            call: Call::TxnExecute,
            weight: 4,
            request_fields: REQUEST_FIELDS,
            response_field: RESPONSE_FIELD,
        },
        RequestSchema {
            call: Call::TxnRead,
            weight: 2,
            request_fields: REQUEST_FIELDS,
            response_field: RESPONSE_FIELD,
        },
    ],
    final_read: Call::TxnRead,
    has_keys: true,
    sends_unusual_values: false,
    argument,
    topology_request: None,
    probe: || vec![json!({"type": "txn_execute", "operations": [{"op": "get", "key": "k1"}]})],
    accepts_probe_response: |response| response["type"] == "txn_execute_ok",
};

/// Transactions that follow each other at one node, and then at every node.
pub(super) fn demands(options: TransactionOptions, nodes: u32) -> Vec<(&'static str, Script<Act>)> {
    let (read, write) = (Verb::Read, options.write_verb());
    let last = if options.has_deletes() {
        Verb::Delete
    } else {
        write
    };
    let script = |steps: &[&[(Verb, u16)]], nodes: u32| {
        let all = (0..nodes).flat_map(|node| steps.iter().map(move |steps| (node, steps)));
        all.fold(Script::default(), |script, (node, steps)| {
            let length = if options.has_single_steps() {
                1
            } else {
                steps.len()
            };
            steps.chunks(length).fold(script, |script, steps| {
                script.act(node, 0, Act::transaction(steps.iter().copied().collect()))
            })
        })
    };
    let plain: &[&[_]] = &[&[(write, 0), (write, 1)], &[(read, 0), (read, 1)]];
    let mixed: &[&[_]] = &[
        &[(read, 0), (write, 0), (read, 0)],
        &[(write, 1), (last, 0), (read, 1)],
        &[(read, 0), (read, 1)],
    ];
    let mut scripts = vec![
        ("every request is answered rightly", script(plain, 1)),
        (
            "transactions see what was done before, and what they do",
            script(mixed, 1),
        ),
    ];
    if options.has_splits() {
        let split: &[&[_]] = &[
            plain[0],
            &[(Verb::Split, 1)],
            plain[1],
            plain[0],
            &[(Verb::Split, 1)],
            plain[1],
        ];
        scripts.push((
            "a split loses nothing, and both halves are listed",
            script(split, 1),
        ));
    }
    if options.is_interactive() {
        // Both read before either commits.
        let update = |pause| Act {
            pause_ns: Some(Nanos::from_micros(pause)),
            ..Act::transaction([(read, 0), (write, 0)].into_iter().collect())
        };
        let script = script(&plain[..1], 1)
            .act(0, 0, update(1_000))
            .at_once()
            .act(nodes, 0, update(1_300));
        scripts.push((
            "of two concurrent updates of a key at most one commits",
            script,
        ));
    }
    if options.messages == Messages::Mvcc {
        let steps = [
            (write, 200),
            (write, 100),
            (read, 50),
            (read, 100),
            (read, 150),
            (read, 300),
        ];
        let script = steps
            .into_iter()
            .fold(Script::default(), |script, (verb, timestamp)| {
                script.act(
                    0,
                    0,
                    Act {
                        timestamp: Some(timestamp),
                        ..Act::transaction([(verb, 0)].into_iter().collect())
                    },
                )
            });
        scripts.push((
            "a read returns the latest version up to its timestamp",
            script,
        ));
    }
    if nodes > 1 {
        scripts.push((
            "what was sent to any node is shown by all in the end",
            script(plain, nodes),
        ));
    }
    scripts
}

/// The operations of a transaction in a plan of version 2, which holds no micro-operations: one of eight shapes, chosen by
/// its value, on two keys of a group of three neighbouring keys.
#[expect(clippy::unnecessary_wraps, reason = "it is a workload's `argument`")]
fn argument(state: &RequestState<'_>) -> Option<Json> {
    let (keys, key) = (state.keys, state.key);
    let at = keys.iter().position(|other| other.as_str() == key);
    let at = at.unwrap_or(0);
    let first = at - at % 3;
    let other = keys.get(first + (at + 1) % 3).or(keys.get(first));
    let other = other.map(Key::as_str).filter(|other| *other != key);
    // A plan with one key has been shrunk. It still needs two keys to expose a partial transaction.
    let second = format!("{key}b");
    let other = other.unwrap_or(&second);
    let get = |key: &str| json!({"op": "get", "key": key});
    let put = |key: &str| json!({"op": "put", "key": key, "value": state.value});
    let delete = |key: &str| json!({"op": "delete", "key": key});
    if state.call == Call::TxnRead {
        return Some(json!([get(key), get(other)]));
    }
    Some(match state.value.as_u64().unwrap_or(0) % 8 {
        0 | 1 => json!([put(key), put(other)]),
        2 | 3 => json!([get(key), put(key), put(other)]),
        4 => json!([get(key), get(other), put(key)]),
        5 => json!([get(other), put(key)]),
        6 => json!([put(key), get(key), put(other), get(other)]),
        _ => json!([delete(key), put(other)]),
    })
}
