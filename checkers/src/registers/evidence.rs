//! Reduces the evidence of a violation to few operations.
//!
//! A part of a history proves something about the whole only if what was left out cannot explain
//! it. Only these sound reductions are used:
//!
//! - *later*: leaves out the operations that were invoked after the completion at which all orders
//!   had failed;
//! - *earlier*: leaves out the operations that completed before some moment. Then the register may
//!   hold anything at first, and writes that were in progress at that moment need not take effect
//!   afterwards;
//! - *reads and values*: leaves out reads, writes whose value no other operation of the part
//!   observes, or all operations that name a value. A compare-and-set that expects a value which
//!   only they wrote is then treated as a write.

use crate::sorting::Order;

use super::{
    Budget,
    history::{Action, OpId, RegisterHistory, RegisterOperation, Time, ValueId},
    search::{SearchResult, Subhistory, search},
    verdict::Start,
};

/// The largest part that is reduced operation by operation, since each attempt is a search.
const MAX_OPERATIONS_TO_SHRINK: usize = 400;

/// The budget of one search on a part. It is small, since short evidence is only a convenience.
const EACH: Budget = Budget {
    steps: 2_000_000,
    bytes: 32 << 20,
};

/// The budget of all searches for the evidence of one key together.
const ALL_STEPS: u64 = 50_000_000;

/// The most text in a part with appends for which an unknown initial value is tried: every prefix
/// of every string that was read is then a possible initial value.
const MAX_TEXT_LENGTH: usize = 20_000;

struct Shrinker<'h> {
    history: &'h RegisterHistory,
    steps_left: u64,
    whole: bool,
    /// The latest completion that may prove a violation.
    end: Time,
}

/// Reduces `part`, which has no valid order. Returns the smallest part found that still has none,
/// and the operation at which this shows.
pub(super) fn smallest(
    history: &RegisterHistory,
    mut part: Subhistory,
    mut stuck: OpId,
) -> (Subhistory, OpId) {
    let mut shrinking = Shrinker {
        history,
        steps_left: ALL_STEPS,
        whole: !short_texts(history, &part),
        end: history.operations[stuck.at()].effective_by(),
    };
    part.operations
        .retain(|op| shrinking.operation(*op).invoked <= shrinking.end);
    if !shrinking.whole {
        shrinking.drop_earlier(&mut part, &mut stuck);
    }
    if !shrinking.whole
        && part.start == Start::Initial
        && let Some(free) = shrinking.free(&part)
    {
        (part, stuck) = free;
    }
    shrinking.end = Time::MAX;
    shrinking.leave_out(&mut part, &mut stuck);
    (part, stuck)
}

/// Looks for a violation among the operations just before one completes. Also returns the number of steps.
pub(super) fn refute_near(
    history: &RegisterHistory,
    whole: &Subhistory,
    mut stuck: OpId,
    steps: u64,
) -> (Option<(Subhistory, OpId)>, u64) {
    let mut part = whole.clone();
    let mut shrinking = Shrinker {
        history,
        steps_left: steps,
        end: history.operations[stuck.at()].effective_by(),
        whole: false,
    };
    part.operations
        .retain(|op| shrinking.operation(*op).invoked <= shrinking.end);
    if short_texts(history, &part) {
        shrinking.drop_earlier(&mut part, &mut stuck);
    }
    let is_refuted = part.start == Start::Anything;
    (
        is_refuted.then_some((part, stuck)),
        steps - shrinking.steps_left,
    )
}

/// Reduces a part that is already a proof; `None` if nothing can be left out.
pub(super) fn smaller(history: &RegisterHistory, part: &Subhistory) -> Option<(Subhistory, OpId)> {
    let mut shrinking = Shrinker {
        history,
        steps_left: ALL_STEPS,
        whole: false,
        end: Time::MAX,
    };
    if part.operations.len() > MAX_OPERATIONS_TO_SHRINK || !short_texts(history, part) {
        return None;
    }
    let stuck = shrinking.violates(part)?;
    // An operation that is needed with an unknown initial value may be superfluous with the known
    // one, so both are tried.
    let free = shrinking.free(part);
    [free, Some((part.clone(), stuck))]
        .into_iter()
        .flatten()
        .find_map(|(mut shrunk, mut stuck)| {
            shrinking.leave_out(&mut shrunk, &mut stuck);
            (shrunk.operations.len() < part.operations.len()).then_some((shrunk, stuck))
        })
}

fn short_texts(history: &RegisterHistory, part: &Subhistory) -> bool {
    let action = |op: &OpId| history.operations[op.at()].action;
    let actions = || part.operations.iter().map(action);
    if !actions().any(|action| matches!(action, Action::Append(_))) {
        return true;
    }
    let length = |value: ValueId| history.value(value).as_str().map_or(0, str::len);
    let read = actions().map(|action| match action {
        Action::Read(Some(value)) => length(value),
        Action::Read(None)
        | Action::Write(_)
        | Action::CompareAndSet { .. }
        | Action::Append(_) => 0,
    });
    read.sum::<usize>() < MAX_TEXT_LENGTH
}

impl<'h> Shrinker<'h> {
    fn operation(&self, op: OpId) -> &'h RegisterOperation {
        &self.history.operations[op.at()]
    }

    /// The operation at which the part proves a violation; `None` if it does not.
    fn violates(&mut self, part: &Subhistory) -> Option<OpId> {
        let budget = Budget {
            steps: EACH.steps.min(self.steps_left),
            ..EACH
        };
        let (searched, steps) = search(self.history, part, budget);
        // Counts the operations too, so that parts whose searches take no steps also use up the
        // budget.
        self.steps_left = self
            .steps_left
            .saturating_sub(steps + part.operations.len() as u64);
        match searched {
            SearchResult::Stuck(op) if self.operation(op).effective_by() <= self.end => Some(op),
            _ => None,
        }
    }

    /// Keeps only the latest operations, if they suffice.
    fn drop_earlier(&mut self, part: &mut Subhistory, stuck: &mut OpId) {
        let mut invocations: Vec<Time> = part
            .operations
            .iter()
            .map(|op| self.operation(*op).invoked)
            .collect();
        invocations.order_by(|a, b| b.cmp(a));
        let mut size = 2;
        while size < invocations.len() && self.steps_left > 0 {
            let late = self.later_than(part, invocations[size - 1]);
            if let Some(op) = self.violates(&late) {
                *part = late;
                *stuck = op;
                return;
            }
            size += size.div_ceil(2);
        }
    }

    /// The part without the operations that had completed before `moment`.
    fn later_than(&self, part: &Subhistory, moment: Time) -> Subhistory {
        let mut late = Subhistory {
            operations: Vec::new(),
            optional: Vec::new(),
            waived: Vec::new(),
            start: Start::Anything,
        };
        for &op in &part.operations {
            let operation = self.operation(op);
            let in_flight = operation.invoked < moment;
            if operation.effective_by() < moment || in_flight && observes_only(operation) {
                continue;
            }
            late.operations.push(op);
            if in_flight || part.optional.binary_search(&op).is_ok() {
                late.optional.push(op);
            }
        }
        late
    }

    /// The part with an unknown initial value, if it still proves a violation.
    fn free(&mut self, part: &Subhistory) -> Option<(Subhistory, OpId)> {
        let free = Subhistory {
            start: Start::Anything,
            ..part.clone()
        };
        self.violates(&free).map(|op| (free, op))
    }

    /// Leaves out operations until no more can be left out.
    fn leave_out(&mut self, part: &mut Subhistory, stuck: &mut OpId) {
        if part.operations.len() > MAX_OPERATIONS_TO_SHRINK {
            return;
        }
        loop {
            let before = part.operations.len();
            let mut values: Vec<ValueId> = part
                .operations
                .iter()
                .flat_map(|op| names(self.operation(*op)))
                .collect();
            values.sort_unstable();
            values.dedup();
            for value in values {
                let named = |op: &OpId| names(self.operation(*op)).contains(&value);
                let group: Vec<OpId> = part.operations.iter().copied().filter(named).collect();
                self.try_without(part, stuck, &group);
            }
            for op in part.operations.clone() {
                self.try_without(part, stuck, &[op]);
            }
            if part.operations.len() == before || self.steps_left == 0 {
                return;
            }
        }
    }

    fn try_without(&mut self, part: &mut Subhistory, stuck: &mut OpId, group: &[OpId]) {
        if self.steps_left == 0 {
            return;
        }
        let Some(without) = without(self.history, part, group) else {
            return;
        };
        if let Some(op) = self.violates(&without) {
            *part = without;
            *stuck = op;
        }
    }
}

fn observes_only(operation: &RegisterOperation) -> bool {
    matches!(
        operation.action,
        Action::Read(_) | Action::CompareAndSet { swapped: false, .. }
    )
}

/// The values that an operation names.
fn names(operation: &RegisterOperation) -> Vec<ValueId> {
    match operation.action {
        Action::Read(value) => value.into_iter().collect(),
        Action::Write(value) | Action::Append(value) => vec![value],
        Action::CompareAndSet { expected, new, .. } => vec![expected, new],
    }
}

/// The part without these operations; `None` if leaving them out is not sound.
pub(super) fn without(
    history: &RegisterHistory,
    part: &Subhistory,
    group: &[OpId],
) -> Option<Subhistory> {
    let operation = |op: &OpId| &history.operations[op.at()];
    let rest: Vec<OpId> = part
        .operations
        .iter()
        .copied()
        .filter(|op| !group.contains(op))
        .collect();
    let sound = group.iter().all(|op| match operation(op).action {
        Action::Read(_) | Action::CompareAndSet { swapped: false, .. } => true,
        Action::Append(value) => !rest
            .iter()
            .any(|other| may_contain(history, operation(other), value)),
        Action::Write(value) | Action::CompareAndSet { new: value, .. } => {
            let written_else = rest.iter().any(|other| writes(operation(other), value));
            !rest.iter().any(|other| match operation(other).action {
                Action::Read(seen) => seen == Some(value),
                // The outcome of a refused compare-and-set or of an append might depend on any
                // value that the register now lacks.
                Action::CompareAndSet { swapped: false, .. } | Action::Append(_) => true,
                Action::CompareAndSet { expected, .. } => expected == value && written_else,
                Action::Write(_) => false,
            })
        }
    });
    let lost: Vec<ValueId> = group
        .iter()
        .filter_map(|op| match operation(op).action {
            Action::Write(value) | Action::CompareAndSet { new: value, .. } => Some(value),
            Action::Read(_) | Action::Append(_) => None,
        })
        .collect();
    let mut waived = part.waived.clone();
    waived.retain(|op| rest.contains(op));
    waived.extend(rest.iter().filter(|op| match operation(op).action {
        Action::CompareAndSet { expected, .. } => lost.contains(&expected),
        Action::Read(_) | Action::Write(_) | Action::Append(_) => false,
    }));
    waived.sort_unstable();
    waived.dedup();
    sound.then(|| Subhistory {
        waived,
        optional: part
            .optional
            .iter()
            .copied()
            .filter(|op| rest.contains(op))
            .collect(),
        operations: rest,
        start: part.start,
    })
}

fn writes(operation: &RegisterOperation, value: ValueId) -> bool {
    match operation.action {
        Action::Write(written) => written == value,
        Action::CompareAndSet { new, swapped, .. } => swapped && new == value,
        Action::Read(_) | Action::Append(_) => false,
    }
}

/// False when an append of `value` certainly left no trace in what the operation observed.
fn may_contain(history: &RegisterHistory, operation: &RegisterOperation, value: ValueId) -> bool {
    let observed = match operation.action {
        Action::Read(Some(observed)) => observed,
        Action::CompareAndSet { expected, .. } => expected,
        Action::Read(None) | Action::Write(_) | Action::Append(_) => return false,
    };
    match (
        history.value(observed).as_str(),
        history.value(value).as_str(),
    ) {
        (Some(observed), Some(value)) => observed.contains(value),
        _ => false,
    }
}

/// Sorts evidence by invocation, and removes duplicates.
pub(super) fn sort_by_invocation(history: &RegisterHistory, evidence: &mut Vec<OpId>) {
    evidence.order_by_key(|op| (history.operations[op.at()].invoked, *op));
    evidence.dedup();
}
