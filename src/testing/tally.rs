//! What a check from a Rust test that passed has done.

use std::collections::BTreeMap;

use sibcheck_checkers::Outcome;

/// How much a check has tested.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tally {
    /// Runs by outcome. Some may be inconclusive.
    pub outcomes: BTreeMap<Outcome, u64>,
    /// Client operations of the plans.
    pub operations: u64,
    /// Final reads, made after each run had settled.
    pub final_reads: u64,
}

impl Tally {
    pub(super) fn of(all: sibcheck_campaign::Tally) -> Self {
        Self {
            outcomes: all.outcomes,
            operations: all.operations,
            final_reads: all.final_reads,
        }
    }
}
