//! Looks for one valid order of a register's operations, and checks it against the values themselves.

use std::{borrow::Cow, collections::BTreeMap};

use serde_json::Value as Json;

use super::{
    history::{Action, OpId, RegisterHistory},
    observed::RelevantOperation,
    states::{Effect, States},
};
use crate::{
    index::number,
    linearize::{
        Budget, Item, Linearization, MAX_STALLED_STEPS, NEVER, SearchEnd, Successors, Transitions,
        linearize, linearize_within, windows,
    },
};

/// The operations of a register as input of the search.
pub(super) struct Register<'h> {
    history: &'h RegisterHistory,
    states: States<'h>,
    /// The effect of each class.
    effects: Vec<Effect>,
    items: Vec<Item>,
    /// The operation of each item.
    pub(super) ops: Vec<OpId>,
}

impl Transitions for Register<'_> {
    fn step(&mut self, state: u32, class: u32, spent: &mut Budget) -> Successors {
        let effect = self.effects[class as usize];
        spent.steps += if matches!(effect, Effect::Append(_)) {
            16
        } else {
            1
        };
        let mut successors = Successors::new();
        if let Some(after) = self.states.after(state, effect) {
            successors.push(after);
        }
        successors
    }
}

impl<'h> Register<'h> {
    pub(super) fn new(history: &'h RegisterHistory, operations: &[RelevantOperation]) -> Self {
        let mut states = States::of(
            history,
            &operations.iter().map(|operation| operation.action),
        );
        let mut classes = BTreeMap::new();
        let mut effects = Vec::new();
        let mut items = Vec::new();
        let mut ops = Vec::new();
        for operation in operations {
            if let Some(effect) = states
                .effect(operation.action)
                .filter(|effect| operation.answered || !effect.observes_only())
            {
                let class = *classes.entry(effect).or_insert_with(|| {
                    effects.push(effect);
                    number(effects.len() - 1)
                });
                items.push(Item {
                    invoked: operation.invoked,
                    deadline: operation.effective_by,
                    class,
                    is_eager: effect.observes_only(),
                });
                ops.push(operation.op);
            }
        }
        Self {
            history,
            states,
            effects,
            items,
            ops,
        }
    }

    pub(super) fn search(&mut self, budget: Budget, max_stalled: u64) -> Linearization {
        let initial = self.states.state(self.history.tables.initial);
        let items = self.items.clone();
        linearize(self, initial, &items, budget, max_stalled)
    }

    /// Whether there is a linearization in which each open write takes effect soon or never, and the steps of that search.
    pub(super) fn has_witness_in_window(&mut self, budget: Budget) -> (bool, u64) {
        let initial = self.states.state(self.history.tables.initial);
        let items = self.items.clone();
        let has_open_writes = items.iter().any(|item| item.deadline == NEVER);
        let mut spent = 0;
        for window in windows(&items).filter(|_| has_open_writes) {
            let steps = budget.steps.saturating_sub(spent);
            let left = Budget { steps, ..budget };
            let found =
                linearize_within(self, initial, &items, left, MAX_STALLED_STEPS, Some(window));
            spent += found.steps;
            if self.is_witness(&found) {
                return (true, spent);
            }
        }
        (false, spent)
    }

    /// Whether an order is a linearization by the definition.
    pub(super) fn is_witness(&self, found: &Linearization) -> bool {
        found.end == SearchEnd::Found
            && found.is_complete_and_timely(&self.items)
            && self.replay(found, |_, _| {})
    }

    /// Shows `visit` each operation of an order with the value after it, if that is defined. Returns whether all responses
    /// fit.
    pub(super) fn replay(
        &self,
        found: &Linearization,
        mut visit: impl FnMut(OpId, Option<&Json>),
    ) -> bool {
        let value = |id| Some(Cow::Borrowed(self.history.value(id)));
        let mut held = value(self.history.tables.initial);
        for op in found.order.iter().map(|(at, _)| self.ops[*at]) {
            held = match self.history.operations[op.at()].action {
                Action::Read(returned) if returned.and_then(value) != held => return false,
                Action::CompareAndSet {
                    expected, swapped, ..
                } if (value(expected) == held) != swapped => return false,
                Action::Write(new)
                | Action::CompareAndSet {
                    new, swapped: true, ..
                } => value(new),
                Action::Append(added) => {
                    match (held.map(Cow::into_owned), self.history.value(added)) {
                        (Some(Json::Null), _) => value(added),
                        (Some(Json::String(text)), Json::String(added)) => {
                            Some(Cow::Owned((text + added.as_str()).into()))
                        }
                        _ => None,
                    }
                }
                _ => held,
            };
            visit(op, held.as_deref());
        }
        true
    }
}
