//! Finds the longest valid order of a register's operations, for reports. No verdict depends on it.

use super::{
    history::{OpId, RegisterHistory},
    observed::RelevantOperation,
    witness::Register,
};
use crate::{
    display,
    linearize::{Budget, MAX_STALLED_STEPS, SearchEnd},
};

/// The steps that a search may take besides [`STEPS_PER_OPERATION`].
const BASE_STEPS: u64 = 20_000_000;
const STEPS_PER_OPERATION: u64 = 500;

/// A valid order of a key's first operations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LongestOrder {
    /// Its last operations, each with the register's value after it, formatted for reports.
    pub last: Vec<(OpId, String)>,
    /// The number of all its operations.
    pub length: usize,
    /// The acknowledged operations that real time allows next, although none of them fits.
    pub rejected: Vec<OpId>,
    /// Whether the search finished, so that no order is longer.
    pub is_longest: bool,
}

impl LongestOrder {
    /// Searches among the operations of a key, and keeps the `last` steps of the result.
    pub fn of(history: &RegisterHistory, key: u32, last: usize) -> Self {
        let of_key = history
            .numbered()
            .filter(|(_, op)| op.key == key && op.counts());
        let mut register = Register::new(
            history,
            &of_key.map(RelevantOperation::of).collect::<Vec<_>>(),
        );
        let steps = BASE_STEPS + STEPS_PER_OPERATION * register.ops.len() as u64;
        let found = register.search(
            Budget {
                steps,
                ..Budget::default()
            },
            MAX_STALLED_STEPS,
        );
        let mut left = found.order.len();
        let mut tail = Vec::new();
        register.replay(&found, |op, value| {
            left -= 1;
            tail.extend((left < last).then(|| (op, value.map_or_default(display::value))));
        });
        Self {
            last: tail,
            length: found.order.len(),
            rejected: found.pending.iter().map(|at| register.ops[*at]).collect(),
            is_longest: matches!(found.end, SearchEnd::Found | SearchEnd::Exhausted),
        }
    }
}
