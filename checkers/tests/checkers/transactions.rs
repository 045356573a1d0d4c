//! Strict serializability agrees with its definition on random small files of version 4 with transactions.
#![allow(clippy::cast_possible_truncation, reason = "all numbers are small")]

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use sibcheck_checkers::{
    Claim, Invariant, Outcome,
    collections::{Action, Call, CollectionHistory, CollectionOperation, Model},
    history::{Data, Status},
};

use crate::collections::{Numbers, check_any, of};

const KEYS: [&str; 2] = ["x", "y"];

/// The values of all keys; null for none.
type KeyValues = BTreeMap<String, Json>;

/// Carries out a transaction, and returns what its gets return.
fn execute(request: &Json, state: &mut KeyValues) -> Vec<Json> {
    let mut results = Vec::new();
    for operation in request.as_array().unwrap() {
        let key = operation["key"].as_str().unwrap().to_owned();
        match operation["op"].as_str().unwrap() {
            "get" => results.push(state.get(&key).cloned().unwrap_or_default()),
            "put" => drop(state.insert(key, operation["value"].clone())),
            _ => drop(state.remove(&key)),
        }
    }
    results
}

/// Up to six transactions on two keys. Their answers come from some order, and one in two histories has a wrong one.
fn random(seed: u64) -> CollectionHistory {
    let numbers = &mut Numbers(seed);
    let mut state = KeyValues::new();
    let mut operations = Vec::new();
    let count = 2 + numbers.below(5) as u32;
    for client in 0..count {
        // In the order of their effects.
        let at = 2 * u64::from(client);
        let invoked = at.saturating_sub(numbers.below(5));
        let completed = at + numbers.below(5);
        let parts = (0..=numbers.below(3)).map(|part| {
            let key = KEYS[numbers.below(2) as usize];
            match numbers.below(8) {
                0..4 => json!({"op": "get", "key": key}),
                // Some values are written twice.
                4..7 => json!({"op": "put", "key": key, "value": u64::from(client % 4) * 4 + part}),
                _ => json!({"op": "delete", "key": key}),
            }
        });
        let request: Json = parts.collect();
        let status = [
            Status::Ok,
            Status::Ok,
            Status::Ok,
            Status::Ok,
            Status::Info,
            Status::Fail,
        ][numbers.below(6) as usize];
        let took_effect = match status {
            Status::Ok => true,
            Status::Info => numbers.below(2) == 0,
            Status::Fail => false,
        };
        let results = if took_effect {
            execute(&request, &mut state)
        } else {
            Vec::new()
        };
        operations.push(CollectionOperation {
            client,
            node: 0,
            key: 0,
            invoked,
            completed: (status != Status::Info).then_some(completed),
            status,
            action: Action {
                call: Call::TxnExecute,
                request: request.into(),
                response: if status == Status::Ok {
                    Json::from(results).into()
                } else {
                    Data::NULL
                },
                last: false,
            },
        });
    }
    if numbers.below(2) == 0 {
        let at = numbers.below(u64::from(count)) as usize;
        let mut answered = operations[at].action.response.to_json();
        let other = [Json::Null, 0.into(), 1.into(), 4.into(), 5.into(), 8.into()];
        if let Some(Json::Array(results)) = Some(&mut answered).filter(|json| json.is_array())
            && let Some(last) = results.last_mut()
        {
            *last = other[numbers.below(6) as usize].clone();
        }
        operations[at].action.response = answered.into();
    }
    operations.sort_by_key(|operation| operation.invoked);
    of(Model::Transactions, operations)
}

/// The operations in short: begin, end, request and response.
fn summaries(history: &CollectionHistory) -> Vec<Json> {
    let line = |operation: &CollectionOperation| {
        let action = &operation.action;
        let [request, response] = [&action.request, &action.response].map(Data::to_json);
        json!([operation.invoked, operation.completed, request, response])
    };
    history.operations.iter().map(line).collect()
}

/// Whether some order of the transactions explains all answers, by trying every order.
fn has_order(left: &[&CollectionOperation], state: &KeyValues) -> bool {
    let must = |operation: &&&CollectionOperation| operation.status == Status::Ok;
    if !left.iter().any(|operation| must(&operation)) {
        return true;
    }
    left.iter().enumerate().any(|(at, next)| {
        let waits = left.iter().any(|other| {
            other.status == Status::Ok && other.completed.is_some_and(|end| end < next.invoked)
        });
        let mut state = state.clone();
        let results = execute(&next.action.request.to_json(), &mut state);
        let fits = next.status == Status::Info || next.action.response.to_json() == json!(results);
        let mut left = left.to_vec();
        left.remove(at);
        !waits && fits && has_order(&left, &state)
    })
}

/// `SIBCHECK_HISTORIES=1000000 cargo test --release -p sibcheck-checkers --test checkers transactions -- --nocapture`
#[test]
fn random_transactions_agree_with_the_definition() {
    let histories =
        std::env::var("SIBCHECK_HISTORIES").map_or(20_000, |many| many.parse().unwrap());
    let mut held = 0;
    let mut seen = BTreeSet::new();
    for seed in 0..histories {
        let history = random(seed);
        let operations = history.operations.iter();
        let all: Vec<&CollectionOperation> = operations
            .filter(|one| one.status != Status::Fail)
            .collect();
        let verdict = check_any(&history, Claim::Linearizable.into());
        let possible = has_order(&all, &KeyValues::new());
        assert_eq!(
            verdict.verdict().outcome == Outcome::Violated,
            !possible,
            "seed {seed}: {:?}: {}",
            verdict.to_json(),
            serde_json::to_string(&summaries(&history)).unwrap()
        );
        held += u64::from(possible);
        for violation in verdict.violations() {
            seen.insert(violation.invariant);
            // The evidence alone has no order either.
            let proof = violation.evidence.iter();
            let proof = proof
                .map(|op| history.operations[op.at()].clone())
                .collect();
            let proof = check_any(&of(Model::Transactions, proof), Claim::Linearizable.into());
            assert_eq!(
                proof.verdict().outcome,
                Outcome::Violated,
                "seed {seed}: {violation:?}"
            );
        }
    }
    println!("{histories} histories, {held} of them right");
    assert!(held > histories / 4 && held < histories * 9 / 10, "{held}");
    let both = [Invariant::NoThinAir, Invariant::StrictSerializability];
    assert_eq!(seen, BTreeSet::from(both));
}

#[test]
fn keys_may_be_numbers_and_registers_may_hold_lists_and_objects() {
    for (first, second) in [
        ("[1]", "[2]"),
        (r#"{"value":1}"#, r#"{"value":2}"#),
        ("1", "[1]"),
    ] {
        for (read, outcome) in [(first, Outcome::Violated), (second, Outcome::Valid)] {
            let text = format!(
                r#"1-2 n1 txn_execute [{{"op":"put","key":1,"value":{first}}}] = [null]
                   3-4 n1 txn_execute [{{"op":"put","key":1,"value":{second}}}] = [null]
                   5-6 n1 txn_execute [{{"op":"put","key":2,"value":{first}}}] = [null]
                   7-8 n1 txn_read [{{"op":"get","key":1}}] = [{read}]"#
            );
            let history = crate::collections::history(Model::Transactions, &text);
            assert_eq!(
                check_any(&history, Claim::Linearizable.into())
                    .verdict()
                    .outcome,
                outcome,
                "{text}"
            );
        }
    }
}
