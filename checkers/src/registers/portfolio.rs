//! Decides a register with repeated values. Several methods take turns, with budgets that grow fourfold:
//!
//! - the search for a witness, which decides most valid histories in one pass;
//! - a sweep for an observed value that no write can have left;
//! - the exhaustive search, first on the operations just before the place where the witness got stuck, then on all.
//!
//! A long history with open writes first gets the search for a witness with a window.

use std::collections::BTreeMap;

use super::{
    evidence,
    history::{Action, OpId, RegisterHistory, Time, ValueId},
    observed::RelevantOperation,
    search::{SearchResult, Subhistory, search},
    verdict::Start,
    witness::Register,
};
use crate::linearize::{Budget, MAX_STALLED_STEPS, SearchEnd};

/// The steps of each method in the first round: this many, and some for each operation.
const FIRST_STEPS: u64 = 20_000;
const STEPS_PER_OPERATION: u64 = 300;

/// The result, the part of the operations that it is about, and the number of steps.
pub(super) fn decide(
    history: &RegisterHistory,
    ops: &[RelevantOperation],
    whole: Subhistory,
    budget: Budget,
) -> (SearchResult, Subhistory, u64) {
    let mut register = Register::new(history, ops);
    let mut turn = FIRST_STEPS + STEPS_PER_OPERATION * ops.len() as u64;
    let mut max_stalled = MAX_STALLED_STEPS;
    let share = |steps: u64, spent| Budget {
        steps: steps.min(budget.steps.saturating_sub(spent)),
        ..budget
    };
    let mut may_find = true;
    let mut may_exhaust = true;
    if let Some((part, op)) = unexplained(history, ops) {
        // The exhaustive search finds the first violation, of which later ones may only be consequences.
        return match search(history, &whole, share(FIRST_STEPS * 10, 0)) {
            (stuck @ SearchResult::Stuck(_), steps) => (stuck, whole, steps),
            (_, steps) => (SearchResult::Stuck(op), part, steps),
        };
    }
    let (is_found, mut spent) = register.has_witness_in_window(share(turn, 0));
    if is_found {
        return (SearchResult::Found, whole, spent);
    }
    while spent < budget.steps && (may_find || may_exhaust) {
        if may_find {
            let found = register.search(share(turn, spent), max_stalled);
            spent += found.steps;
            if register.is_witness(&found) {
                return (SearchResult::Found, whole, spent);
            }
            may_find = found.end == SearchEnd::Steps;
            if let Some(stuck) = found.furthest.map(|at| register.ops[at]) {
                if found.end == SearchEnd::Exhausted {
                    return (SearchResult::Stuck(stuck), whole, spent);
                }
                let (refuted, steps) =
                    evidence::refute_near(history, &whole, stuck, share(turn / 4, spent).steps);
                spent += steps;
                if let Some((part, op)) = refuted {
                    return (SearchResult::Stuck(op), part, spent);
                }
            }
        }
        if may_exhaust {
            let (searched, steps) = search(
                history,
                &whole,
                share(if may_find { turn } else { u64::MAX }, spent),
            );
            spent += steps;
            match searched {
                SearchResult::Found | SearchResult::Stuck(_) => return (searched, whole, spent),
                _ => may_exhaust = searched == SearchResult::Steps,
            }
        }
        (turn, max_stalled) = (turn.saturating_mul(4), max_stalled.saturating_mul(4));
    }
    (
        if may_find || may_exhaust {
            SearchResult::Steps
        } else {
            SearchResult::Memory
        },
        whole,
        spent,
    )
}

/// The value that an operation finds, and the one that it leaves.
const fn before_and_after(action: Action) -> [Option<ValueId>; 2] {
    match action {
        Action::Read(value) => [value, value],
        Action::Write(value) => [None, Some(value)],
        Action::CompareAndSet {
            expected,
            new,
            swapped: true,
        } => [Some(expected), Some(new)],
        _ => [None, None],
    }
}

/// The first operation that found a value although no write of it can have come since the register held another, with
/// the proof. O(n log n).
fn unexplained(history: &RegisterHistory, ops: &[RelevantOperation]) -> Option<(Subhistory, OpId)> {
    if ops.iter().any(RelevantOperation::appends) {
        return None;
    }
    let mut events: Vec<_> = ops
        .iter()
        .enumerate()
        .map(|(at, op)| (op.invoked, false, at))
        .collect();
    events.extend(
        ops.iter()
            .enumerate()
            .filter(|(_, op)| op.answered)
            .map(|(at, op)| (op.effective_by, true, at)),
    );
    events.sort_unstable();
    // For each value, the last time at which a write that has begun can take effect.
    let mut written: BTreeMap<ValueId, Time> = BTreeMap::new();
    // The completed operations that began last, with different values.
    let mut latest: [Option<(Time, ValueId, OpId)>; 2] = [None; 2];
    let mut other_before = vec![None; ops.len()];
    for (_, completes, at) in events {
        let op = ops[at];
        let [found, left] = before_and_after(ops[at].action);
        let Some(left) = left else { continue };
        if !completes {
            other_before[at] = latest
                .into_iter()
                .flatten()
                .find(|(_, value, _)| Some(*value) != found);
            if found != Some(left) {
                let until = written.entry(left).or_default();
                *until = op.effective_by.max(*until);
            }
            continue;
        }
        let part = |operations, start| {
            Some((
                Subhistory {
                    operations,
                    optional: Vec::new(),
                    waived: Vec::new(),
                    start,
                },
                op.op,
            ))
        };
        match (found.map(|found| written.get(&found)), other_before[at]) {
            (Some(None), _) if found != Some(history.tables.initial) => {
                return part(vec![op.op], Start::Initial);
            }
            (Some(until), Some((since, _, other))) if until < Some(&since) => {
                return part(vec![other, op.op], Start::Anything);
            }
            _ => {}
        }
        let slot = usize::from(latest[0].is_none_or(|(_, value, _)| value != left));
        latest[slot] = latest[slot].max(Some((op.invoked, left, op.op)));
        latest = [latest[0].max(latest[1]), latest[0].min(latest[1])];
    }
    None
}
