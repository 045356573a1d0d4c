//! What the values of an unused field allow it to be. Trying a role costs a whole check, and may fit by chance.

use std::collections::BTreeSet;

use sibcheck_checkers_core::raw_json::Raw;

use super::{event::Function, roles::find};
use crate::sequential::History;

/// The number of operations that are examined.
const SAMPLE_SIZE: usize = 1_000;

/// The fewest distinct integers that look like a count.
const MIN_COUNTS: usize = 8;

/// The roles that the values of a field allow.
#[derive(Clone, Copy, Debug)]
pub struct FieldShape {
    /// Some request has it.
    pub is_asked: bool,
    /// Every request has it, with one of several values that repeat.
    pub may_be_key: bool,
    /// Writes return only integers in it, and many different ones.
    pub may_count: bool,
}

impl FieldShape {
    /// The shape of the field at a path.
    pub fn of(history: &History, path: &str) -> Self {
        let operations = history.operations.iter().take(SAMPLE_SIZE);
        let exchanges = operations.map(|operation| &operation.action);
        let asked = exchanges
            .clone()
            .filter_map(|each| find(Raw(&each.request), path));
        let asked: Vec<_> = asked.collect();
        let distinct = asked.iter().collect::<BTreeSet<_>>().len();
        let writes = exchanges.clone().filter(|each| {
            let function = Raw(&each.request).field("f");
            function.is_some_and(|name| !Function::observes(&name.as_name()))
        });
        let returned = writes.filter_map(|write| find(Raw(write.response.as_deref()?), path));
        let counts = returned.filter(|value| value != "null");
        let counts: Option<BTreeSet<i128>> = counts
            .map(|value| value.trim_matches('"').parse().ok())
            .collect();
        Self {
            is_asked: !asked.is_empty(),
            may_be_key: asked.len() == exchanges.count()
                && (2..=asked.len() / 2).contains(&distinct),
            may_count: counts.is_some_and(|counts| counts.len() >= MIN_COUNTS),
        }
    }
}
