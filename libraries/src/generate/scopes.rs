//! Enumerates the smallest histories of a replicated type.
//!
//! A scope has all histories with a number of updates on two replicas. Each update is any operation at the first or the
//! second position or key, with or without the other replica's updates so far. For up to three updates, that gives every
//! causal order.

use serde::{Deserialize, Serialize};

use super::{COVERING_RUNS, DEFAULT_RUNS, Generator};
use crate::{
    contract::{Contract, Model},
    script::Edit,
};

/// One of so many runs is enumerated.
const INTERVAL: u64 = 3;

/// The most histories of all scopes together.
const MAX_HISTORIES: u64 = 20_000;

/// The histories with so many updates, whose numbers end before `end`.
struct Scope {
    updates: u32,
    end: u64,
}

/// The operations of which histories consist.
fn operations(contract: &Contract) -> Vec<Edit> {
    let mut all = Vec::new();
    for function in contract.mutators() {
        for place in 0..2 {
            let mut edit = Edit {
                function: function.to_owned(),
                ..Edit::default()
            };
            if contract.model.has_entries() {
                edit.key = place.min(contract.max_keys - 1);
            } else {
                edit.n = place as u64;
            }
            if contract.model == Model::Text && function == "splice" {
                all.push(Edit {
                    delete: 1,
                    ..edit.clone()
                });
                edit.widths.push(1);
            }
            all.push(edit);
        }
    }
    all.dedup();
    all
}

fn scopes(contract: &Contract) -> impl Iterator<Item = Scope> {
    let choices = 4 * operations(contract).len() as u64;
    let all = (2..=3).scan(0, move |end, updates| {
        // Before the first update there is nothing to receive.
        *end += choices.saturating_pow(updates) / 2;
        Some(Scope { updates, end: *end })
    });
    all.take_while(|scope| scope.end <= MAX_HISTORIES)
}

/// The number of the history that a run has, if any. A default check begins no scope that it cannot complete.
pub(super) fn number_of_run(run: u64, contract: &Contract) -> Option<u64> {
    const DEFAULT_SLOTS: u64 = (DEFAULT_RUNS - COVERING_RUNS) / INTERVAL;
    if !contract.model.is_replicated()
        || contract.max_replicas < 2
        || run % INTERVAL != COVERING_RUNS % INTERVAL
    {
        return None;
    }
    let slot = run.checked_sub(COVERING_RUNS)? / INTERVAL;
    let histories_within = |limit| {
        scopes(contract)
            .map(|scope| scope.end)
            .filter(|end| *end <= limit)
            .last()
            .unwrap_or(0)
    };
    let early = histories_within(DEFAULT_SLOTS);
    match slot.checked_sub(DEFAULT_SLOTS) {
        None => (slot < early).then_some(slot),
        Some(later) => {
            Some(early + later).filter(|number| *number < histories_within(MAX_HISTORIES))
        }
    }
}

/// A range of histories that have passed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EnumeratedRange {
    /// The number of the first.
    start: u64,
    /// The number after that of the last.
    end: u64,
    /// The number of updates of the largest scope that ends in it.
    updates: u32,
}

impl EnumeratedRange {
    /// One history.
    pub(crate) fn of(number: u64, contract: &Contract) -> Self {
        let end = number + 1;
        Self {
            start: number,
            end,
            updates: scopes(contract)
                .find(|scope| scope.end == end)
                .map_or(0, |scope| scope.updates),
        }
    }

    /// Adds a later range, unless that leaves a gap.
    pub(crate) const fn add(&mut self, other: Self) {
        if self.end == 0 {
            *self = other;
        } else if other.start <= self.end && other.end > self.end {
            self.end = other.end;
            if other.updates > 0 {
                self.updates = other.updates;
            }
        }
    }

    /// The number of updates up to which all histories have passed.
    pub(crate) fn complete(self) -> Option<u32> {
        (self.start == 0 && self.updates > 0).then_some(self.updates)
    }
}

impl Generator<'_, '_> {
    /// Adds the history with this number, and lets its replicas converge.
    pub(super) fn enumerate(&mut self, number: u64) {
        let Some(scope) = scopes(self.contract).find(|scope| number < scope.end) else {
            return;
        };
        let operations = operations(self.contract);
        let mut rest = usize::try_from(scope.end - 1 - number).unwrap_or_default();
        let mut digit = |base: usize| {
            let digit = rest % base;
            rest /= base;
            digit
        };
        self.replicas = 2;
        for update in 0..scope.updates {
            let replica = digit(2);
            if update > 0 && digit(2) == 1 {
                self.catch_up(replica);
            }
            self.push_edits(replica, vec![operations[digit(operations.len())].clone()]);
        }
        self.converge();
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::{
        generate::{Size, generate, seeded},
        script::Action,
    };

    #[test]
    fn a_complete_scope_has_every_sequence_of_operations() {
        let contract = Contract::new(Model::Set, &["remove", "apply"]);
        let mut histories = BTreeSet::new();
        let mut all = EnumeratedRange::default();
        let mut with_gap = all;
        for number in (0..20_000).filter_map(|run| number_of_run(run, &contract)) {
            let (script, _) = generate(&contract, &mut seeded(number), Size::Enumerated(number));
            histories.insert(
                script
                    .filtered(|_, step| matches!(step.action, Action::Update { .. }))
                    .to_json(),
            );
            assert_ne!(all.complete(), Some(3));
            all.add(EnumeratedRange::of(number, &contract));
            if number != 500 {
                with_gap.add(EnumeratedRange::of(number, &contract));
            }
        }
        assert_eq!(histories.len(), 8 * 8 + 8 * 8 * 8);
        assert_eq!((all.complete(), with_gap.complete()), (Some(3), Some(2)));
    }
}
