//! Compares what a library returned with what its model expects.

use std::{cmp::Ordering, rc::Rc, time::Duration};

use serde_json::{Value as Json, json};

use crate::{
    contract::{Contract, Model, Values},
    milliseconds::to_milliseconds,
    siblings::ExpectedSiblings,
};

/// The results of `compare`.
const ORDERS: [&str; 4] = ["before", "after", "equal", "concurrent"];

/// The law that equal clocks have equal hashes.
pub(crate) const CLOCK_HASH: &str = "clock hash";

/// The law that a call changes nothing but its first argument.
pub(crate) const ALIASING: &str = "aliasing";

/// The law that an operation acts on its own replica as on a plain collection.
pub(crate) const LOCAL_EFFECT: &str = "local effect";

/// The law that an update keeps its effect until another one undoes it.
pub(crate) const NO_LOST_UPDATE: &str = "no lost update";

/// The law that pruning causes only false conflicts.
pub(crate) const PRUNING: Law = (
    "pruned order",
    "a clock that has just been incremented is equal to, or earlier than, one that has not seen that event",
);

/// The name of a law, and what it means if it is violated.
pub(crate) type Law = (&'static str, &'static str);

/// What is known of one result.
#[derive(Clone, Debug, Default)]
pub(crate) struct Assertion {
    /// The position of an earlier result that it must equal, and the law that says so.
    pub(crate) same_as: Option<(usize, &'static str)>,
    pub(crate) value: Option<Prediction>,
}

/// The value that a model predicts.
#[derive(Clone, Debug)]
pub(crate) enum Prediction {
    Order(&'static str, &'static Law),
    Truth(bool, &'static Law),
    /// The order that follows from earlier results: the inverse of one, or that which two others imply.
    Consistent {
        inverse: Option<usize>,
        chain: Option<[usize; 2]>,
        /// Whether the stamps may not be equal.
        are_distinct: bool,
    },
    /// The order of two clocks that may have been pruned, one of which has just got an event that the other lacks. It is
    /// either this one, or concurrent.
    Ahead(Ordering),
    /// `compare` finds an object equal to the copy that was made in this step, or `descends` finds it to descend.
    Unchanged {
        step: usize,
        what: &'static str,
        by: &'static str,
    },
    /// The wall time of a stamp, and by how much it may differ.
    WallTime(Duration, u32),
    Siblings(ExpectedSiblings),
    Count(i64),
    /// For the elements or keys that are certain: the current values, none if it is absent. With the law that
    /// says so, unless that is the declared policy.
    Entries(Vec<(Rc<str>, Vec<Rc<str>>)>, Option<&'static str>),
}

/// A wrong result.
#[derive(Clone, Debug)]
pub(crate) struct Mismatch {
    pub(crate) law: &'static str,
    pub(crate) why: String,
    pub(crate) expected: Json,
    pub(crate) test: Test,
}

/// How a standalone test shows a mismatch.
#[derive(Clone, Debug)]
#[cfg_attr(
    not(feature = "hosts"),
    allow(dead_code, reason = "only adapters get standalone tests")
)]
pub(crate) enum Test {
    /// The result equals the expected value.
    Equals,
    /// It is one of these.
    Among(Json),
    /// It equals the result at this position.
    SameAs(usize),
    /// It has two elements in the same order as the result at this position.
    SameOrder(usize, [Json; 2]),
    /// It has this element or key, or does not.
    Has(String, bool),
    /// It is a text without the code unit of this escape sequence.
    Lacks(String),
    /// It has this value at least and at most so many times.
    Count(Json, usize, usize),
    /// The value of this key is among these.
    OneOf(String, Json),
}

/// Checks the type of a function's result, and gives it its usual form.
pub(crate) fn normalize(contract: &Contract, function: &str, result: &mut Json) -> bool {
    match (function, &mut *result) {
        ("read" | "read_at", _) => normalize_read(contract, result),
        ("compare", Json::String(order)) => {
            order.make_ascii_lowercase();
            ORDERS.contains(&order.as_str())
        }
        ("compare", Json::Number(sign))
            if !contract.detects_concurrency && contract.model == Model::ProcessClock =>
        {
            *result = order_word(sign.as_f64().and_then(|sign| sign.partial_cmp(&0.0))).into();
            true
        }
        ("descends" | "equal", Json::Bool(_)) | ("physical", Json::Number(_)) | ("hash_of", _) => {
            true
        }
        _ => false,
    }
}

/// The result of `compare` for an ordering.
pub(crate) const fn order_word(order: Option<Ordering>) -> &'static str {
    match order {
        Some(Ordering::Less) => "before",
        Some(Ordering::Greater) => "after",
        Some(Ordering::Equal) => "equal",
        None => "concurrent",
    }
}

/// The ordering for a result of `compare`.
fn ordering(word: &Json) -> Option<Ordering> {
    [Ordering::Less, Ordering::Equal, Ordering::Greater]
        .into_iter()
        .find(|order| word == order_word(Some(*order)))
}

/// Checks the type of a read's result, and sorts what has no order. Null is an empty collection.
fn normalize_read(contract: &Contract, result: &mut Json) -> bool {
    let sort =
        |items: &mut Vec<Json>| items.sort_by(|one, other| one.as_str().cmp(&other.as_str()));
    match contract.model {
        Model::Siblings | Model::Set | Model::List if result.is_null() => *result = json!([]),
        Model::Map if result.is_null() => *result = json!({}),
        Model::Text if result.is_null() => *result = json!(""),
        _ => {}
    }
    match (contract.model, result) {
        (Model::Siblings | Model::Set, Json::Array(items)) => {
            sort(items);
            contract.written_values() == Values::Json || items.iter().all(Json::is_string)
        }
        (Model::Map, Json::Object(entries)) => {
            entries
                .values_mut()
                .filter_map(Json::as_array_mut)
                .for_each(sort);
            true
        }
        (Model::Counter, Json::Number(_))
        | (Model::List, Json::Array(_) | Json::String(_))
        | (Model::Text, Json::String(_))
        | (Model::Opaque, _) => true,
        _ => false,
    }
}

impl Mismatch {
    /// A result that is not the expected value.
    pub(crate) fn new(law: &'static str, why: impl Into<String>, expected: Json) -> Self {
        Self {
            law,
            why: why.into(),
            expected,
            test: Test::Equals,
        }
    }

    /// A result of `compare` that is none of the allowed ones.
    fn among((law, why): Law, allowed: &[&str]) -> Self {
        Self {
            test: Test::Among(json!(allowed)),
            ..Self::new(law, why, allowed.join(" or ").into())
        }
    }
}

impl From<Prediction> for Assertion {
    fn from(value: Prediction) -> Self {
        Self {
            same_as: None,
            value: Some(value),
        }
    }
}

impl Assertion {
    /// Whether it can fail.
    pub(crate) const fn is_effective(&self) -> bool {
        self.same_as.is_some() || self.value.is_some()
    }

    /// Checks a result, given those before it.
    pub(crate) fn check(&self, actual: &Json, earlier: &[Json]) -> Option<Mismatch> {
        let differs = |(at, _): &(usize, _)| !is_same(&earlier[*at], actual);
        if let Some((at, law)) = self.same_as.filter(differs) {
            let mismatch = Mismatch::new(
                law,
                if law == CLOCK_HASH {
                    "two equal clocks have different hashes"
                } else {
                    "the same updates gave two values"
                },
                earlier[at].clone(),
            );
            return Some(Mismatch {
                test: Test::SameAs(at),
                ..mismatch
            });
        }
        match self.value.as_ref()? {
            Prediction::Order(order, (law, why)) => {
                (actual != order).then(|| Mismatch::new(law, *why, json!(order)))
            }
            Prediction::Truth(truth, (law, why)) => {
                (actual != truth).then(|| Mismatch::new(law, *why, json!(truth)))
            }
            Prediction::Consistent {
                are_distinct: true, ..
            } if actual == "equal" => Some(Mismatch::among(
                ("unique stamps", "two events have equal stamps"),
                &["before", "after"],
            )),
            Prediction::Consistent { inverse, chain, .. } => {
                check_consistent(actual, earlier, *inverse, *chain)
            }
            Prediction::Ahead(order) => {
                let allowed = [Some(*order), None].map(order_word);
                allowed
                    .iter()
                    .all(|word| actual != word)
                    .then(|| Mismatch::among(PRUNING, &allowed))
            }
            Prediction::Unchanged { step, what, by } => {
                (actual != "equal" && actual != true).then(|| {
                    let why = format!(
                        "{by} has changed the {what} of step {}, which was not its first argument",
                        step + 1
                    );
                    Mismatch::new(
                        ALIASING,
                        why,
                        if actual.is_boolean() {
                            json!(true)
                        } else {
                            json!("equal")
                        },
                    )
                })
            }
            Prediction::WallTime(time, error) => {
                let time = to_milliseconds(*time);
                let expected = time.as_f64()?;
                // A library may compute a fraction in another way, which rounds differently.
                let rounding = if time.is_f64() {
                    expected * f64::EPSILON
                } else {
                    0.0
                };
                ((actual.as_f64()? - expected).abs() > f64::from(*error) + rounding).then(|| {
                    Mismatch::new(
                        "physical time",
                        "a stamp's time is not the greatest wall time of its event and its causes",
                        time,
                    )
                })
            }
            Prediction::Count(count) => (!is_same(actual, &json!(count))).then(|| {
                Mismatch::new(
                    "counter value",
                    "the value is not the sum of the updates received",
                    json!(count),
                )
            }),
            Prediction::Siblings(expected) => {
                expected.check(actual.as_array()?).map(|wrong| Mismatch {
                    test: Test::Count(wrong.value, wrong.times.0, wrong.times.1),
                    ..Mismatch::new(wrong.law, wrong.why, expected.values())
                })
            }
            Prediction::Entries(entries, law) => {
                let mismatch = entries
                    .iter()
                    .find_map(|(key, values)| check_entry(actual, key, values))?;
                Some(Mismatch {
                    law: law.unwrap_or(mismatch.law),
                    ..mismatch
                })
            }
        }
    }
}

/// Whether two results are equal, as 1 and 1.0 are. Integers are not rounded.
fn is_same(a: &Json, b: &Json) -> bool {
    match (a, b) {
        (Json::Number(a), Json::Number(b)) if a.is_f64() || b.is_f64() => a.as_f64() == b.as_f64(),
        (Json::Array(a), Json::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(a, b))
        }
        (Json::Object(a), Json::Object(b)) => {
            a.len() == b.len()
                && a.iter()
                    .all(|(key, a)| b.get(key).is_some_and(|b| is_same(a, b)))
        }
        _ => a == b,
    }
}

/// Checks the order of two stamps against that of the same two the other way round, and of each with a third one.
fn check_consistent(
    actual: &Json,
    earlier: &[Json],
    inverse: Option<usize>,
    chain: Option<[usize; 2]>,
) -> Option<Mismatch> {
    let inverse = inverse.map(|at| {
        (
            ordering(&earlier[at]).map(Ordering::reverse),
            "two stamps compare inconsistently in the two directions",
        )
    });
    let chain = chain.and_then(|[first, second]| {
        let (first, second) = (ordering(&earlier[first])?, ordering(&earlier[second])?);
        (first.is_eq() || first != second.reverse()).then(|| {
            (
                Some(first.then(second)),
                "the order of three stamps is not transitive",
            )
        })
    });
    let (order, why) = inverse
        .into_iter()
        .chain(chain)
        .find(|(order, _)| actual != order_word(*order))?;
    Some(Mismatch::new(
        "consistent order",
        why,
        json!(order_word(order)),
    ))
}

/// Checks an element of a set, or a key of a map. A map may show one of the current values, or the list of all, in
/// which equal ones may be one.
fn check_entry(actual: &Json, key: &str, values: &[Rc<str>]) -> Option<Mismatch> {
    let is_present = actual
        .as_array()
        .map_or(actual.get(key).is_some(), |items| {
            items.iter().any(|item| item == key)
        });
    if is_present == values.is_empty() {
        let state = if is_present { "absent" } else { "present" };
        let mismatch = Mismatch::new(
            "conflict policy",
            format!("{key:?} must be {state} after the updates received"),
            corrected(actual, key, values),
        );
        return Some(Mismatch {
            test: Test::Has(key.to_owned(), !is_present),
            ..mismatch
        });
    }
    let mut distinct = values.to_vec();
    distinct.dedup();
    let allowed: Vec<Json> = values
        .iter()
        .map(|value| json!(value))
        .chain([json!(values), json!(distinct)])
        .collect();
    actual
        .get(key)
        .filter(|value| !allowed.contains(value))
        .map(|_| Mismatch {
            test: Test::OneOf(key.to_owned(), allowed.into()),
            ..Mismatch::new(
                "map value",
                format!("{key:?} must have one or all of its latest values"),
                json!({key: values}),
            )
        })
}

/// A set or a map whose element or key is added with these values, or removed if there are none.
fn corrected(actual: &Json, key: &str, values: &[Rc<str>]) -> Json {
    let mut corrected = actual.clone();
    match (&mut corrected, values) {
        (Json::Array(items), []) => items.retain(|item| item != key),
        (Json::Array(items), _) => items.push(key.into()),
        (Json::Object(entries), []) => entries.retain(|other, _| other != key),
        (map, [value]) => map[key] = json!(value),
        (map, _) => map[key] = json!(values),
    }
    corrected
}

/// Checks that the sorted result of a set has each element once.
pub(crate) fn check_distinct(model: Model, actual: &Json) -> Option<Mismatch> {
    let items = actual.as_array().filter(|_| model == Model::Set)?;
    let distinct = items.chunk_by(PartialEq::eq).map(|run| run[0].clone());
    items.windows(2).any(|pair| pair[0] == pair[1]).then(|| {
        Mismatch::new(
            "duplicate element",
            "a set has an element twice",
            distinct.collect(),
        )
    })
}
