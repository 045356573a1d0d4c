//! The built-in models against brute force over stores that are written independently of them.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{collections::BTreeSet, fmt::Write};

use serde_json::{Value as Json, json};
use sibcheck_checkers::{
    Outcome,
    import::{Known, import_verbatim},
    models::BuiltIn,
    sequential::Budget,
};

use crate::search;

struct Dice(u64);

impl Dice {
    fn roll(&mut self, sides: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % sides
    }
}

fn request(model: BuiltIn, dice: &mut Dice) -> Json {
    let [a, b, kind] = [2, 3, 4].map(|sides| dice.roll(sides));
    let name = |names: [&'static str; 4]| names[usize::try_from(kind).unwrap()];
    match model {
        BuiltIn::Versioned => {
            json!({"f": name(["get", "put", "put", "delete"]), "value": a, "version": b})
        }
        BuiltIn::Revisioned => {
            json!({"f": name(["get", "put", "put", "get"]), "value": a, "if_match": (kind == 1).then_some(b * 10)})
        }
        BuiltIn::Mutex | BuiltIn::OwnedMutex | BuiltIn::FencedMutex => {
            json!({"f": name(["acquire", "release", "acquire", "release"]), "owner": (model != BuiltIn::OwnedMutex).then_some(a)})
        }
        BuiltIn::Counter => {
            json!({"f": name(["read", "decrement", "add-and-get", "get-and-add"]), "value": b})
        }
        BuiltIn::Set => json!({"f": name(["read", "add", "remove", "contains"]), "value": a}),
        BuiltIn::Stream => {
            json!({"f": name(["read", "append", "append", "length"]), "value": a, "expected_length": (kind == 1).then_some(b), "from": a})
        }
        _ => {
            json!({"f": "txn", "value": [[name(["r", "r", "w", "w"]), a, b], [name(["r", "w", "r", "w"]), b % 2, a]]})
        }
    }
}

/// All responses that a store may give, each with its next state. `hint` is a recorded response.
fn execute(model: BuiltIn, state: &[i64], request: &Json, hint: &Json) -> Vec<(Json, Vec<i64>)> {
    let (f, value) = (
        request["f"].as_str().unwrap(),
        request["value"].as_i64().unwrap_or(0),
    );
    let [first, second] = [0, 1].map(|at| state.get(at).copied().unwrap_or(0));
    let (same, rejected) = (
        |response| vec![(response, state.to_vec())],
        json!({"ok": false}),
    );
    let differs = |field: &str, held: i64| {
        request[field]
            .as_i64()
            .is_some_and(|expected| expected != held)
    };
    let (length, owner) = (
        i64::try_from(state.len()).unwrap(),
        1 + request["owner"]
            .as_i64()
            .or(request["process"].as_i64())
            .unwrap(),
    );
    match (model, f) {
        (_, "get") => same(json!({"value": state.first(), "version": second})),
        (BuiltIn::Versioned, _) if differs("version", second) => same(json!({"err": "ErrVersion"})),
        (_, "delete") => vec![(json!({}), Vec::new())],
        (BuiltIn::Versioned, _) => vec![(json!({}), vec![value, second + 1])],
        (_, "put") if differs("if_match", second) => same(rejected),
        (_, "put") => {
            let revisions = (1..=8)
                .map(|tens| tens * 10)
                .chain([second + 1])
                .filter(|revision| *revision > second);
            revisions
                .map(|revision| (json!({"version": revision}), vec![value, revision]))
                .collect()
        }
        (_, "acquire") if first == 0 && hint["type"] == "info" => {
            vec![(json!({}), vec![owner, second])]
        }
        (_, "acquire") if first == 0 => (second + 1..9)
            .map(|token| {
                (
                    json!({if model == BuiltIn::FencedMutex { "value" } else { "token" }: token}),
                    vec![owner, token],
                )
            })
            .chain(same(rejected))
            .collect(),
        (_, "release") if first == owner => {
            [vec![(json!({}), vec![0, second])], same(rejected)].concat()
        }
        (_, "acquire" | "release") => same(rejected),
        (BuiltIn::Counter, "read") => same(json!({"value": first})),
        (_, "decrement") => vec![(json!({}), vec![first - value])],
        (BuiltIn::Counter, _) => vec![(
            json!({"value": first + value * i64::from(f == "add-and-get")}),
            vec![first + value],
        )],
        (BuiltIn::Set, _) => {
            let mut set: BTreeSet<_> = state.iter().copied().collect();
            let result = match f {
                "add" => json!(set.insert(value)),
                "remove" => json!(set.remove(&value)),
                "contains" => json!(set.contains(&value)),
                _ => json!(set),
            };
            vec![(json!({"value": result}), set.into_iter().collect())]
        }
        (_, "read") => {
            same(json!({"value": state.get(usize::from(value == 1)..).unwrap_or_default()}))
        }
        (_, "length") => same(json!({"value": length})),
        (_, "append") if differs("expected_length", length) => same(rejected),
        (_, "append") => vec![(json!({"offset": length}), [state, &[value]].concat())],
        _ => {
            let (mut held, mut steps) = (vec![first, second], request["value"].clone());
            for step in steps.as_array_mut().unwrap() {
                let register = &mut held[usize::from(step[1] == 1)];
                *register = if step[0] == "w" {
                    step[2].as_i64().unwrap()
                } else {
                    *register
                };
                step[2] = json!(register);
            }
            vec![(json!({"value": steps}), held)]
        }
    }
}

struct Operation {
    start: u64,
    end: Option<u64>,
    request: Json,
    response: Json,
}

fn has_order(model: BuiltIn, state: &[i64], left: &[&Operation]) -> bool {
    let Some(deadline) = left.iter().filter_map(|operation| operation.end).min() else {
        return true;
    };
    (0..left.len())
        .filter(|at| left[*at].start <= deadline)
        .any(|at| {
            let (
                Operation {
                    end,
                    request,
                    response,
                    ..
                },
                rest,
            ) = (left[at], [&left[..at], &left[at + 1..]].concat());
            execute(model, state, request, response)
                .iter()
                .any(|(given, next)| {
                    (end.is_none() || given == response) && has_order(model, next, &rest)
                })
        })
}

fn agree(seed: u64, histories: u64) {
    for model in BuiltIn::NAMES
        .iter()
        .map(|name| name.parse::<BuiltIn>().unwrap())
    {
        let (mut dice, mut violated) = (Dice(seed), 0);
        for _ in 0..histories {
            let (mut states, mut operations, mut text, mut busy) =
                (vec![Vec::new()], Vec::new(), String::new(), [0; 7]);
            for at in 0..4 + dice.roll(4) {
                let (start, end) = (
                    20 + 4 * at - dice.roll(7),
                    (dice.roll(5) > 0).then(|| 20 + 4 * at + dice.roll(7)),
                );
                let (mut request, process) = (
                    request(model, &mut dice),
                    busy.iter().position(|until| *until < start).unwrap(),
                );
                (request["process"], busy[process]) = (json!(process), end.unwrap_or(u64::MAX));
                // Now and then the store falls back to an earlier state.
                let state =
                    &states[states
                        .len()
                        .saturating_sub(if dice.roll(3) == 0 { 3 } else { 1 })];
                let (response, next) = execute(model, state, &request, &Json::Null).remove(0);
                states.push(next);
                for (kind, time, mut event) in [
                    ("invoke", Some(start), request.clone()),
                    ("ok", end, response.clone()),
                ] {
                    (event["type"], event["time"], event["process"]) = (
                        json!(kind),
                        json!(time.map(|time| 2 * time + u64::from(kind == "ok"))),
                        json!(process),
                    );
                    if time.is_some() {
                        writeln!(text, "{event}").unwrap();
                    }
                }
                operations.push(Operation {
                    start,
                    end,
                    request,
                    response: end.map_or(json!({"type": "info"}), |_| response),
                });
            }
            let history = import_verbatim(text.as_bytes(), &Known::default())
                .unwrap()
                .history;
            let verdict = model
                .check(history, Budget::default())
                .unwrap()
                .judged
                .verdict;
            assert!(verdict.unknown.iter().all(|unknown| unknown.key.is_none()));
            assert_eq!(
                verdict.outcome != Outcome::Violated,
                has_order(model, &[], &operations.iter().collect::<Vec<_>>()),
                "{model}\n{text}"
            );
            violated += u64::from(verdict.outcome == Outcome::Violated);
        }
        println!("{model}: {violated} of {histories} violated");
        assert!(
            (histories / 20..histories * 9 / 10).contains(&violated),
            "{model}: {violated}"
        );
    }
}

#[test]
fn built_in_models_agree_with_brute_force() {
    agree(1, 1_000);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn built_in_models_agree_on_many_histories() {
    agree(search::seed() + 1, search::size(100_000));
}

#[test]
fn a_rejected_condition_rules_out_an_unknown_revision() {
    for (revision, expected) in [(10, Outcome::Violated), (20, Outcome::Valid)] {
        let events = [
            json!({"process": 0, "type": "invoke", "f": "put", "value": 1}),
            json!({"process": 0, "type": "ok"}),
            json!({"process": 0, "type": "invoke", "f": "put", "value": 2, "if_match": 10}),
            json!({"process": 0, "type": "ok", "ok": false}),
            json!({"process": 0, "type": "invoke", "f": "get"}),
            json!({"process": 0, "type": "ok", "value": 1, "version": revision}),
        ];
        let text = events.map(|event| event.to_string()).join("\n");
        let history = import_verbatim(text.as_bytes(), &Known::default())
            .unwrap()
            .history;
        let checked = BuiltIn::Revisioned
            .check(history, Budget::default())
            .unwrap();
        assert_eq!(checked.judged.verdict.outcome, expected);
    }
}
