//! Compares what a library returned with what its model expects.

use std::rc::Rc;

use serde_json::{Value as Json, json};

use crate::contract::Model;

/// The results of `compare`.
const ORDERS: [&str; 4] = ["before", "after", "equal", "concurrent"];

/// What is known of one result.
#[derive(Clone, Debug, Default)]
pub(crate) struct Assertion {
    /// The position of an earlier result that it must equal, and the law that says so.
    pub(crate) same_as: Option<(usize, &'static str)>,
    pub(crate) value: Option<Expected>,
}

/// The value that a model predicts.
#[derive(Clone, Debug)]
pub(crate) enum Expected {
    Order(&'static str),
    /// The current values of a key, and all that were written to it.
    Siblings {
        current: Vec<Rc<str>>,
        written: Rc<Vec<Rc<str>>>,
    },
    Count(i64),
    /// For the elements or keys that are certain: the current values, none if it is absent.
    Entries(Vec<(Rc<str>, Vec<Rc<str>>)>),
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
    /// It equals the result at this position.
    SameAs(usize),
    /// It has this element or key, or does not.
    Has(String, bool),
    /// The value of this key is among these.
    OneOf(String, Json),
}

/// Checks the type of a result, and sorts what has no order.
pub(crate) fn normalize(model: Model, result: &mut Json) -> bool {
    let sort =
        |items: &mut Vec<Json>| items.sort_by(|one, other| one.as_str().cmp(&other.as_str()));
    match (model, result) {
        (Model::Clock, Json::String(order)) => ORDERS.contains(&order.as_str()),
        (Model::Siblings | Model::Set, Json::Array(items)) => {
            sort(items);
            items.iter().all(Json::is_string)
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
        | (Model::Opaque, _) => true,
        _ => false,
    }
}

fn mismatch(law: &'static str, why: impl Into<String>, expected: Json) -> Mismatch {
    Mismatch {
        law,
        why: why.into(),
        expected,
        test: Test::Equals,
    }
}

impl Assertion {
    /// Whether it can fail.
    pub(crate) const fn is_effective(&self) -> bool {
        self.same_as.is_some() || self.value.is_some()
    }

    /// Checks a result, given those before it.
    pub(crate) fn check(&self, actual: &Json, earlier: &[Json]) -> Option<Mismatch> {
        // A counter is compared by its value, since 1 and 1.0 are the same.
        let differs = |(at, _): &(usize, _)| {
            earlier[*at] != *actual
                && (!actual.is_number() || earlier[*at].as_f64() != actual.as_f64())
        };
        if let Some((at, law)) = self.same_as.filter(differs) {
            let mismatch = mismatch(law, "the same updates gave two values", earlier[at].clone());
            return Some(Mismatch {
                test: Test::SameAs(at),
                ..mismatch
            });
        }
        match self.value.as_ref()? {
            Expected::Order(order) => (actual != order).then(|| {
                mismatch(
                    "clock order",
                    "two clocks compare differently from the events that they have seen",
                    json!(order),
                )
            }),
            Expected::Count(count) => (actual.as_f64() != json!(count).as_f64()).then(|| {
                mismatch(
                    "counter value",
                    "the value is not the sum of the updates received",
                    json!(count),
                )
            }),
            Expected::Siblings { current, written } => {
                check_siblings(actual.as_array()?, current, written)
            }
            Expected::Entries(entries) => entries
                .iter()
                .find_map(|(key, values)| check_entry(actual, key, values)),
        }
    }
}

fn check_siblings(actual: &[Json], current: &[Rc<str>], written: &[Rc<str>]) -> Option<Mismatch> {
    let returned = || actual.iter().filter_map(Json::as_str);
    if returned().eq(current.iter().map(AsRef::as_ref)) {
        return None;
    }
    let is_among = |values: &[Rc<str>], value: &str| values.iter().any(|other| **other == *value);
    let missing = current
        .iter()
        .find(|value| returned().all(|other| *other != ***value));
    let (kept, extra): (Vec<_>, Vec<_>) = returned().partition(|value| is_among(current, value));
    let (law, why) = match (missing, kept.first(), extra.first()) {
        (Some(lost), Some(kept), _) => (
            "sibling preservation",
            format!("{lost:?} and {kept:?} are concurrent, but {lost:?} was dropped"),
        ),
        (Some(lost), None, _) => (
            "no lost update",
            format!("{lost:?} is missing, although nothing has superseded it"),
        ),
        (None, _, Some(old)) if is_among(written, old) => (
            "dominance",
            format!("{old:?} is returned, although it was superseded or never received"),
        ),
        (None, _, Some(other)) => (
            "garbage read",
            format!("{other:?} was never written to this key"),
        ),
        (None, _, None) => (
            "duplicate sibling",
            "one write is returned twice".to_owned(),
        ),
    };
    Some(mismatch(law, why, json!(current)))
}

/// Checks an element of a set, or a key of a map. A map may show one of the current values, or the list of all.
fn check_entry(actual: &Json, key: &str, values: &[Rc<str>]) -> Option<Mismatch> {
    let is_present = actual
        .as_array()
        .map_or(actual.get(key).is_some(), |items| {
            items.iter().any(|item| item == key)
        });
    if is_present == values.is_empty() {
        let state = if is_present { "absent" } else { "present" };
        let mismatch = mismatch(
            "conflict policy",
            format!("{key:?} must be {state} after the updates received"),
            json!({key: state}),
        );
        return Some(Mismatch {
            test: Test::Has(key.to_owned(), !is_present),
            ..mismatch
        });
    }
    let allowed: Vec<Json> = values
        .iter()
        .map(|value| json!(value))
        .chain([json!(values)])
        .collect();
    actual
        .get(key)
        .filter(|value| !allowed.contains(value))
        .map(|_| Mismatch {
            test: Test::OneOf(key.to_owned(), allowed.into()),
            ..mismatch(
                "map value",
                format!("{key:?} must have one or all of its latest values"),
                json!({key: values}),
            )
        })
}

/// Checks that the sorted result of a set has each element once.
pub(crate) fn check_distinct(model: Model, actual: &Json) -> Option<Mismatch> {
    let items = actual.as_array().filter(|_| model == Model::Set)?;
    let distinct = items.chunk_by(PartialEq::eq).map(|run| run[0].clone());
    items.windows(2).any(|pair| pair[0] == pair[1]).then(|| {
        mismatch(
            "duplicate element",
            "a set has an element twice",
            distinct.collect(),
        )
    })
}
