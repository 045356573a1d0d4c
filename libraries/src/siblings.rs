//! Compares a read of siblings with the writes that its replica knows of, and says what is wrong.

use std::rc::Rc;

use serde_json::Value as Json;

use crate::step_set::StepSet;

/// A write or delete of a key.
#[derive(Clone, Debug)]
pub(crate) struct SiblingWrite {
    pub(crate) step: usize,
    /// `None` for a delete.
    pub(crate) value: Option<Rc<Json>>,
    /// The writes that its context covers.
    pub(crate) covered: StepSet,
}

/// What a read of a key has to return.
#[derive(Clone, Debug)]
pub(crate) struct ExpectedSiblings {
    /// The values of the writes that are not superseded, in the order of a normalized result.
    pub(crate) current: Vec<Rc<Json>>,
    /// All writes of the key so far, at any replica.
    pub(crate) writes: Rc<Vec<SiblingWrite>>,
    /// Those that the replica knows of.
    pub(crate) seen: StepSet,
}

/// A value that a read has too seldom or too often.
pub(crate) struct WrongSibling {
    pub(crate) law: &'static str,
    pub(crate) why: String,
    pub(crate) value: Json,
    /// How often it may be returned: at least, and at most.
    pub(crate) times: (usize, usize),
}

/// Whether two values are the same, whether a language writes a number as `0` or as `0.0`.
fn is_same(one: &Json, other: &Json) -> bool {
    one == other || one.is_number() && one.as_f64() == other.as_f64()
}

impl ExpectedSiblings {
    /// The current values as a list.
    pub(crate) fn values(&self) -> Json {
        self.current
            .iter()
            .map(|value| Json::clone(value))
            .collect()
    }

    /// Checks a read. Equal siblings may be returned once, or once for each write.
    pub(crate) fn check(&self, actual: &[Json]) -> Option<WrongSibling> {
        if actual.iter().eq(self.current.iter().map(AsRef::as_ref)) {
            return None;
        }
        let writes = |value: &Json| {
            self.current
                .iter()
                .filter(|other| is_same(value, other))
                .count()
        };
        let returns = |value: &Json| actual.iter().filter(|other| is_same(value, other)).count();
        let wrong = |law, why, value: &Json| {
            let times = (writes(value).min(1), writes(value));
            Some(WrongSibling {
                law,
                why,
                value: value.clone(),
                times,
            })
        };
        if let Some(lost) = self.current.iter().find(|value| returns(value) == 0) {
            return match actual.iter().find(|value| writes(value) > 0) {
                Some(kept) => wrong(
                    "sibling preservation",
                    format!("{lost} and {kept} are concurrent, but {lost} was dropped"),
                    lost,
                ),
                None => wrong(
                    "no lost update",
                    format!("{lost} is missing, although nothing has superseded it"),
                    lost,
                ),
            };
        }
        let absent = actual.iter().find(|value| writes(value) == 0);
        let extra =
            absent.or_else(|| actual.iter().find(|value| returns(value) > writes(value)))?;
        let own: Vec<_> = self
            .writes
            .iter()
            .filter(|write| {
                write
                    .value
                    .as_ref()
                    .is_some_and(|value| is_same(value, extra))
            })
            .collect();
        let supersedes = |later: &&SiblingWrite| {
            self.seen.contains(later.step)
                && own.iter().any(|write| later.covered.contains(write.step))
        };
        match (self.writes.iter().find(supersedes), absent) {
            (Some(later), None) => wrong(
                "dominance",
                format!(
                    "a write of {extra} is returned twice, or the one that step {} has superseded is returned too",
                    later.step + 1
                ),
                extra,
            ),
            (Some(later), _) => wrong(
                "dominance",
                format!(
                    "{extra} is returned, although step {} has superseded it",
                    later.step + 1
                ),
                extra,
            ),
            (None, None) => wrong(
                "duplicate sibling",
                "one write is returned twice".to_owned(),
                extra,
            ),
            (None, Some(_)) if own.is_empty() => wrong(
                "garbage read",
                format!("{extra} was never written to this key"),
                extra,
            ),
            (None, Some(_)) => wrong(
                "dominance",
                format!("{extra} is returned, although this replica has never received it"),
                extra,
            ),
        }
    }
}
