//! Counts what the random runs and each source have cost, and decides from that which source is called next.
//!
//! A queued run counts with an estimate until it has ended. Rounds are queued only when all earlier runs have ended, so no
//! decision depends on which thread was faster.

use super::{Supplier, sources::SOURCES};

/// The calls of a program's later shards are numbered from so many times their first round, so that no two share a seed.
const MAX_CALLS_PER_ROUND: u64 = 1_000;

/// The costs of one supplier.
#[derive(Clone, Copy, Default)]
struct SupplierCosts {
    /// The number of a source's next call.
    calls: u64,
    /// The cost of its ended and its queued runs.
    charged: u128,
    /// The number and the cost of its ended runs.
    runs: u64,
    spent: u64,
}

impl SupplierCosts {
    const fn mean(self) -> Option<u64> {
        self.spent.checked_div(self.runs)
    }
}

/// The costs of a search, in the units of [`Subject::cost`](crate::Subject::cost).
pub(crate) struct Ledger {
    random: SupplierCosts,
    sources: Vec<SupplierCosts>,
}

impl Ledger {
    /// The ledger before a round. If all runs cost the same, it is the one that the earlier rounds would have left, provided
    /// that `uniform_calls` returns the calls of each source in them.
    pub(super) fn before(
        round: u64,
        is_program: bool,
        uniform_calls: impl Fn(usize) -> u128,
    ) -> Self {
        let entry = |calls: u128| SupplierCosts {
            calls: if is_program {
                round.saturating_mul(MAX_CALLS_PER_ROUND)
            } else {
                calls.try_into().unwrap_or(0)
            },
            charged: if is_program { 0 } else { calls },
            ..SupplierCosts::default()
        };
        Self {
            random: entry(round.into()),
            sources: (0..SOURCES.len()).map(uniform_calls).map(entry).collect(),
        }
    }

    fn entry(&mut self, supplier: Supplier) -> &mut SupplierCosts {
        match supplier {
            Supplier::Source(source) => &mut self.sources[source],
            Supplier::Level(_) | Supplier::Saved => &mut self.random,
        }
    }

    fn estimate(&self, entry: SupplierCosts) -> u64 {
        entry.mean().or(self.random.mean()).unwrap_or(0).max(1)
    }

    /// Charges a supplier for a run that is being queued, and returns the estimate.
    pub(super) fn charge(&mut self, supplier: Supplier) -> u64 {
        let entry = *self.entry(supplier);
        let estimate = self.estimate(entry);
        self.entry(supplier).charged += u128::from(estimate);
        estimate
    }

    /// Replaces the estimate for so many runs by their cost.
    pub(crate) fn settle(&mut self, supplier: Supplier, runs: u64, estimate: u64, cost: u64) {
        let entry = self.entry(supplier);
        entry.runs += runs;
        entry.spent += cost;
        // The saved plans are no part of the rounds.
        if supplier != Supplier::Saved {
            entry.charged = (entry.charged + u128::from(cost)).saturating_sub(estimate.into());
        }
    }

    /// Counts a call of a source, and returns its number.
    pub(super) fn call(&mut self, source: usize) -> u64 {
        let calls = &mut self.sources[source].calls;
        std::mem::replace(calls, calls.wrapping_add(1))
    }

    /// Numbers the next calls from 0 again.
    pub(super) fn repeat_first_calls(&mut self) {
        for source in &mut self.sources {
            source.calls = 0;
        }
    }

    /// Of the sources that `may_be_called` and can afford a further run, the one that has had the least of its share.
    pub(super) fn next_source(&self, may_be_called: impl Fn(usize) -> bool) -> Option<usize> {
        // What the random runs must have cost before it is due.
        let due_at = |source: usize| {
            let entry = self.sources[source];
            ((entry.charged + u128::from(self.estimate(entry))) * 100)
                .div_ceil(SOURCES[source].weight.into())
        };
        let all = (0..SOURCES.len()).filter(|source| may_be_called(*source));
        all.min_by_key(|source| due_at(*source))
            .filter(|source| due_at(*source) <= self.random.charged)
    }

    /// The cost of all ended runs.
    pub(crate) fn total(&self) -> u64 {
        self.sources
            .iter()
            .chain([&self.random])
            .map(|entry| entry.spent)
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_gets_its_share_of_the_cost_however_dear_its_runs_are() {
        let source = SOURCES
            .iter()
            .position(|source| source.weight == 50)
            .unwrap();
        for (cost, calls) in [(100, 500), (1_000, 50), (10_000, 5)] {
            let mut ledger = Ledger::before(0, true, |_| 0);
            let run = |ledger: &mut Ledger, supplier, cost| {
                let estimate = ledger.charge(supplier);
                ledger.settle(supplier, 1, estimate, cost);
            };
            for _ in 0..100 {
                run(&mut ledger, Supplier::Level(0), 1_000);
                while ledger.next_source(|other| other == source).is_some() {
                    ledger.call(source);
                    run(&mut ledger, Supplier::Source(source), cost);
                }
            }
            assert_eq!((ledger.call(source), ledger.total()), (calls, 150_000));
        }
    }
}
