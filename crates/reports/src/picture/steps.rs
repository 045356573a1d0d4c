//! Which operations are drawn, and as what.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_base::sorting::{Gather as _, Order};
use sibcheck_checkers::{
    AnyCheckedHistory, display,
    explanation::MomentKind,
    history::{Action, Clock, OpId, Party, TimeNs},
    verdict::{Difference, SiblingFinding},
};

use super::{Bar, Scope};

/// The most operations that are drawn of a history without a violation.
const MAX_WITHOUT_PROOF: usize = 100;

/// The operations to draw.
pub(super) struct Steps {
    /// What their times mean.
    pub(super) clock: Clock,
    /// All of them, in the order of their invocation.
    pub(super) drawn: Vec<OpId>,
    /// The numbers of those that belong to the proof.
    numbers: BTreeMap<OpId, usize>,
    /// What responses should have been.
    expected: BTreeMap<OpId, String>,
    /// From the first invocation to the last completion.
    pub(super) span: (TimeNs, TimeNs),
}

impl Steps {
    pub(super) fn of(
        checked: &dyn AnyCheckedHistory,
        violation: Option<usize>,
        scope: Scope,
    ) -> Self {
        let mut proof = Vec::new();
        let mut expected = BTreeMap::new();
        if let Some(at) = violation {
            let moments = checked.violation(at).timeline().moments;
            proof.extend(moments.iter().filter_map(|moment| match moment.what {
                MomentKind::Operation(op) => Some(op),
                MomentKind::Fault(_) | MomentKind::LeftOut(_) => None,
            }));
            expected.extend(checked.violation(at).expected());
        }
        let numbers = proof.iter().copied().zip(1..).gather();
        let mut drawn: BTreeSet<OpId> = proof.iter().copied().gather();
        if violation.is_none() {
            drawn.extend(OpId::all(checked.metadata().operation_count).take(MAX_WITHOUT_PROOF));
        }
        drawn.extend(around(checked, &proof, scope.operations()));
        drawn.extend(violation.map_or_else(Vec::new, |at| differing(checked, at)));
        drawn.extend(other_writes(checked, &proof));
        let drawn: Vec<OpId> = drawn.into_iter().collect();
        let clock = checked.steps(&drawn[..drawn.len().min(1)]).pop();
        Self {
            clock: clock.map_or(Clock::Nanoseconds, |step| step.clock),
            span: span(checked, &drawn),
            drawn,
            numbers,
            expected,
        }
    }

    /// The number of an operation in the proof.
    pub(super) fn number(&self, op: OpId) -> Option<usize> {
        self.numbers.get(&op).copied()
    }

    /// The operations as bars in their lanes.
    pub(super) fn bars(
        &self,
        checked: &dyn AnyCheckedHistory,
        place: &impl Fn(Party) -> Option<usize>,
    ) -> Vec<Bar> {
        let bar = |&op: &OpId| {
            let operation = checked.operation(op);
            let [request, response] = checked.exchange(op, &|source| self.number(source));
            let key = if checked.metadata().has_keys {
                checked.metadata().keys.get(operation.key as usize)
            } else {
                None
            };
            Some(Bar {
                op,
                number: self.number(op),
                lane: place(Party::Client(operation.client))?,
                node: place(Party::Node(operation.node)),
                begin: operation.invoked,
                end: operation.completed,
                request,
                response,
                status: operation.status,
                expected: self.expected.get(&op).cloned(),
                key: key.map(|key| display::key(key.as_str()).into_owned()),
            })
        };
        self.drawn.iter().filter_map(bar).collect()
    }
}

/// The most writes that are drawn because two reads differ in them.
const MAX_DIFFERING: usize = 4;

/// The writes of which only one of two reads knows, if that is what is wrong. They are no part of the proof, but tell
/// how the difference came about.
fn differing(checked: &dyn AnyCheckedHistory, violation: usize) -> Vec<OpId> {
    let siblings = checked.of::<Action>();
    let finding = siblings.map(|siblings| &siblings.verdict.violations[violation].finding);
    match finding {
        Some(SiblingFinding::Diverged {
            difference: Difference::Siblings { only },
            ..
        }) => only.concat().into_iter().take(MAX_DIFFERING).collect(),
        _ => Vec::new(),
    }
}

/// The most writes that are drawn although the proof does not need them.
const MAX_OTHER_WRITES: usize = 3;

/// The other writes of the proof's keys up to its end, if they are few. Shrinking has kept them, so they matter.
fn other_writes(checked: &dyn AnyCheckedHistory, proof: &[OpId]) -> Vec<OpId> {
    let keys: BTreeSet<u32> = proof.iter().map(|op| checked.operation(*op).key).gather();
    let (_, end) = span(checked, proof);
    let others = OpId::all(checked.metadata().operation_count).filter(|op| {
        let operation = checked.operation(*op);
        operation.is_write
            && operation.invoked <= end
            && keys.contains(&operation.key)
            && !proof.contains(op)
    });
    let others: Vec<OpId> = others.take(MAX_OTHER_WRITES + 1).collect();
    if others.len() > MAX_OTHER_WRITES {
        Vec::new()
    } else {
        others
    }
}

/// The operations nearest to a proof, those on its keys first. O(operations · log).
fn around(checked: &dyn AnyCheckedHistory, proof: &[OpId], most: usize) -> Vec<OpId> {
    if most == 0 || proof.is_empty() {
        return Vec::new();
    }
    let keys: BTreeSet<u32> = proof.iter().map(|op| checked.operation(*op).key).gather();
    let (begin, end) = span(checked, proof);
    let mut others: Vec<(bool, TimeNs, OpId)> = OpId::all(checked.metadata().operation_count)
        .map(|op| {
            let operation = checked.operation(op);
            let at = operation.invoked;
            let distance = begin.saturating_sub(at).max(at.saturating_sub(end));
            (!keys.contains(&operation.key), distance, op)
        })
        .collect();
    others.order();
    others.into_iter().map(|(.., op)| op).take(most).collect()
}

/// From the first invocation of these operations to the last time at which something was learnt of them.
fn span(checked: &dyn AnyCheckedHistory, drawn: &[OpId]) -> (TimeNs, TimeNs) {
    let operations = drawn.iter().map(|op| checked.operation(*op));
    let ends = operations
        .clone()
        .map(|operation| operation.completed.unwrap_or(operation.invoked));
    let begin = operations.map(|operation| operation.invoked).min();
    (begin.unwrap_or(0), ends.max().unwrap_or(0))
}
