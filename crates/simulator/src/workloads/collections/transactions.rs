//! `transactions`: each reads and writes several keys atomically.

use serde_json::json;
use sibcheck_checkers::collections::Call;

use super::{Act, Messages, RequestSchema, Spec, TransactionOptions, micro_ops::Verb};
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
    nodes: 3,
    has_keys: true,
    sends_unusual_values: false,
    // Clients make it from the micro-operations.
    argument: |_| None,
    topology_request: None,
    probe: || vec![json!({"type": "txn_execute", "operations": [{"op": "get", "key": "k1"}]})],
    accepts_probe_response: |response| response["type"] == "txn_execute_ok",
};

/// Transactions that follow each other at one node, and then at every node.
pub(super) fn demand_scripts(
    options: TransactionOptions,
    nodes: u32,
) -> Vec<(&'static str, Script<Act>)> {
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
