//! Concrete stores for the built-in models. Each keeps its whole state, and shows everything in its responses.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};

use super::Choose;

/// Revisions and tokens stay below this, which is more than any drawn history needs.
const LIMIT: i64 = 30;

/// The state of any store.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StoreState {
    /// The value of a register, or the owner of a lock.
    value: Option<i64>,
    /// The latest version or token, or the value of a counter.
    number: i64,
    elements: BTreeSet<i64>,
    records: Vec<i64>,
    registers: [i64; 3],
}

/// The responses that a store may give, each with its next state.
type Results = Vec<(Json, StoreState)>;

/// The token of the first acquisition that is drawn. Hidden ones may have been lower.
const FIRST_TOKEN: i64 = 8;

impl StoreState {
    /// The state from which histories are drawn.
    pub(super) fn first(is_lock: bool) -> Self {
        Self {
            number: if is_lock { FIRST_TOKEN - 1 } else { 0 },
            ..Self::default()
        }
    }

    /// Draws any request of a model.
    pub(super) fn request(&self, model: &str, choose: Choose<'_>) -> Json {
        let value = choose(4);
        let near = [
            None,
            None,
            Some(0),
            Some(self.number),
            Some(self.number),
            Some(self.number + 1),
        ][choose(6)];
        let functions: &[&str] = match model {
            "versioned" | "revisioned" => &["get", "get", "put", "put", "put", "delete", "setnx"],
            "counter" => &["read", "incr", "decrement", "add-and-get", "get-and-add"],
            "set" => &["read", "add", "remove", "contains"],
            "stream" => &["read", "append", "append", "length"],
            "multi-register" => &["txn"],
            _ => &["acquire", "release"],
        };
        let function = functions[choose(functions.len())];
        let mut request = match function {
            "put" if near.is_none() && choose(4) == 0 => json!({"value": value, "if_match": "*"}),
            "put" | "delete" => json!({"value": value, "expected_version": near}),
            "acquire" | "release" => {
                json!({"owner": (model != "owned-mutex").then_some(value % 2), "token": near.filter(|token| *token >= FIRST_TOKEN)})
            }
            "append" => {
                json!({"value": vec![value; 1 + choose(4) / 3], "expected_length": near.map(|_| choose(3))})
            }
            "read" => json!({"from": value % 2}),
            "txn" => {
                json!({"value": ([(); 2].map(|()| json!([(["r", "w"][choose(2)]), choose(3), choose(4)])))})
            }
            _ => json!({"value": value % 3}),
        };
        request["f"] = function.into();
        request
    }

    /// All that a request may lead to, the plainest first.
    pub(super) fn execute(&self, model: &str, request: &Json) -> Results {
        let function = request["f"].as_str().unwrap_or_default();
        let value = request["value"].as_i64().unwrap_or(0);
        let mut next = self.clone();
        let response = match (model, function) {
            ("versioned" | "revisioned", _) => {
                return self.register(model == "versioned", request);
            }
            (_, "acquire" | "release") => {
                return self.lock(
                    if model == "fenced-mutex" {
                        "value"
                    } else {
                        "token"
                    },
                    request,
                );
            }
            ("counter", _) => {
                next.number += if function == "decrement" {
                    -value
                } else {
                    value
                };
                match function {
                    "incr" | "decrement" => json!({"result": next.number}),
                    "add-and-get" => json!({"value": next.number}),
                    _ => json!({"value": self.number}),
                }
            }
            (_, "add") => json!({"result": next.elements.insert(value)}),
            (_, "remove") => json!({"result": next.elements.remove(&value)}),
            (_, "contains") => json!({"value": self.elements.contains(&value)}),
            ("set", _) => json!({"value": self.elements}),
            (_, "read") => {
                json!({"value": self.records.get(usize::from(request["from"] == 1)..).unwrap_or_default()})
            }
            (_, "length") => json!({"value": self.records.len()}),
            (_, "append")
                if request["expected_length"].is_null()
                    || request["expected_length"] == self.records.len() =>
            {
                next.records.extend(
                    request["value"]
                        .as_array()
                        .into_iter()
                        .flatten()
                        .filter_map(Json::as_i64),
                );
                json!({"ok": true, "offset": self.records.len()})
            }
            (_, "append") => json!({"ok": false}),
            _ => {
                let mut steps: Vec<(String, usize, i64)> =
                    serde_json::from_value(request["value"].clone()).unwrap_or_default();
                for (verb, key, value) in &mut steps {
                    if verb == "w" {
                        next.registers[*key] = *value;
                    }
                    *value = next.registers[*key];
                }
                // Some clients list only the reads.
                steps.retain(|(verb, ..)| verb == "r" || request["process"] == 0);
                json!({"value": steps})
            }
        };
        vec![(response, next)]
    }

    fn register(&self, counts: bool, request: &Json) -> Results {
        let version = self.value.map_or(0, |_| self.number);
        let is_refused = request["expected_version"]
            .as_i64()
            .is_some_and(|expected| expected != version)
            || request["f"] == "setnx" && self.value.is_some()
            || request["if_match"] == "*" && self.value.is_none();
        let (value, numbers) = match request["f"].as_str() {
            Some("get") => {
                return vec![(
                    json!({"value": self.value, "version": version}),
                    self.clone(),
                )];
            }
            _ if is_refused => return vec![(json!({"ok": false}), self.clone())],
            Some("delete") if counts => return vec![(json!({"ok": true}), Self::default())],
            // Any version will do.
            Some("delete") if self.value.is_none() => {
                return (1..LIMIT)
                    .map(|any| (json!({"ok": true, "version": any}), self.clone()))
                    .collect();
            }
            Some("delete") => (None, self.number..LIMIT),
            _ => (
                request["value"].as_i64(),
                self.number + 1..if counts { self.number + 2 } else { LIMIT },
            ),
        };
        numbers
            .map(|number| {
                (
                    json!({"ok": true, "version": number}),
                    Self {
                        value,
                        number,
                        ..Self::default()
                    },
                )
            })
            .collect()
    }

    fn lock(&self, token: &str, request: &Json) -> Results {
        let owner = request["owner"].as_i64().or(request["process"].as_i64());
        let mut all = Results::new();
        if request["f"] == "acquire" && self.value.is_none() {
            all.extend((self.number + 1..LIMIT).map(|number| {
                (
                    json!({"ok": true, token: number}),
                    Self {
                        value: owner,
                        number,
                        ..Self::default()
                    },
                )
            }));
        } else if request["f"] == "release"
            && self.value == owner
            && request["token"]
                .as_i64()
                .is_none_or(|token| token == self.number)
        {
            all.push((
                json!({"ok": true}),
                Self {
                    value: None,
                    ..self.clone()
                },
            ));
        }
        all.push((json!({"ok": false}), self.clone()));
        all
    }
}
