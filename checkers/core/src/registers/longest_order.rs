//! Finds the longest valid order of a register's operations, for reports. No verdict depends on it.
//!
//! The checkers keep no orders, so this is a search of its own: depth first, with a cache of visited configurations
//! (Wing & Gong 1993, Lowe 2017). Length counts acknowledged operations. A budget of steps bounds its cost.

use std::{collections::BTreeSet, hash::BuildHasher, rc::Rc};

use hashbrown::HashSet;
use rustc_hash::FxBuildHasher;

use super::history::{Action, History, OpId, Operation, Status, Time};
use crate::{shown, sorting::Order};

/// The steps that a search may take besides [`STEPS_PER_OPERATION`].
const BASE_STEPS: usize = 2_000_000;
const STEPS_PER_OPERATION: usize = 20;

/// A valid order of a key's first operations.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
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

/// A register's value as JSON text.
type State = Rc<str>;

/// The last operation of an order.
struct Step {
    parent: usize,
    op: usize,
    state: State,
    acknowledged: usize,
    /// A hash of the set of operations in the order.
    set: u64,
}

struct Search<'h> {
    history: &'h History,
    /// The key's operations in the order of their invocation.
    ops: Vec<OpId>,
    /// The positions of those that are not in the current order.
    pending: BTreeSet<usize>,
    /// The same by the time at which they must have taken effect.
    deadlines: BTreeSet<(Time, usize)>,
    steps: usize,
}

impl LongestOrder {
    /// Searches among the operations of a key, and keeps the `last` steps of the result.
    pub fn of(history: &History, key: u32, last: usize) -> Self {
        let of_key = history
            .numbered()
            .filter(|(_, op)| op.key == key && op.counts());
        let mut ops: Vec<OpId> = of_key.map(|(op, _)| op).collect();
        ops.order_by_key(|op| (history.operations[op.at()].invoked, *op));
        let mut search = Search {
            history,
            ops,
            pending: BTreeSet::new(),
            deadlines: BTreeSet::new(),
            steps: 0,
        };
        search.reset();
        let (tree, best, is_longest) = search.run();
        let path = std::iter::successors(Some(best), |at| Some(tree[*at].parent));
        let path: Vec<&Step> = path.take_while(|at| *at != 0).map(|at| &tree[at]).collect();
        search.reset();
        for step in &path {
            search.set_pending(step.op, false);
        }
        let rejected = search.enabled().filter(|op| search.is_acknowledged(*op));
        let describe = |step: &&Step| (search.ops[step.op], shown::value(&step.state));
        Self {
            last: path.iter().take(last).rev().map(describe).collect(),
            length: path.len(),
            rejected: rejected.map(|op| search.ops[op]).collect(),
            is_longest,
        }
    }
}

impl Search<'_> {
    /// Returns the tree of all orders tried, the end of the longest, and whether the budget sufficed.
    fn run(&mut self) -> (Vec<Step>, usize, bool) {
        let budget = BASE_STEPS + STEPS_PER_OPERATION * self.ops.len();
        let all = (0..self.ops.len())
            .filter(|op| self.is_acknowledged(*op))
            .count();
        let state = self.text(self.history.tables.initial);
        let mut stack = vec![(0, self.successors(&state))];
        let mut tree = vec![Step {
            parent: 0,
            op: 0,
            state,
            acknowledged: 0,
            set: 0,
        }];
        let (mut visited, mut best) = (HashSet::with_hasher(FxBuildHasher), 0);
        while let Some((parent, successors)) = stack.last_mut() {
            let parent = *parent;
            if tree[best].acknowledged == all || self.steps > budget {
                break;
            }
            let Some((op, state)) = successors.pop() else {
                stack.pop();
                if parent != 0 {
                    self.set_pending(tree[parent].op, true);
                }
                continue;
            };
            let member = FxBuildHasher.hash_one(op + 1);
            let set = tree[parent].set ^ member.wrapping_mul(member.rotate_left(32) | 1);
            if visited.insert((set, Rc::clone(&state))) {
                self.set_pending(op, false);
                stack.push((tree.len(), self.successors(&state)));
                let acknowledged =
                    tree[parent].acknowledged + usize::from(self.is_acknowledged(op));
                if acknowledged > tree[best].acknowledged {
                    best = tree.len();
                }
                tree.push(Step {
                    parent,
                    op,
                    state,
                    acknowledged,
                    set,
                });
            }
        }
        (tree, best, self.steps <= budget)
    }

    /// The operations that can come next with their results, the most promising last.
    fn successors(&mut self, state: &State) -> Vec<(usize, State)> {
        let enabled: Vec<usize> = self.enabled().collect();
        self.steps += (1 + enabled.len()) * (1 + state.len() / 64);
        let mut next: Vec<_> = enabled
            .iter()
            .filter_map(|op| Some((*op, self.apply(*op, state)?)))
            .collect();
        // An operation that only observes never makes an order shorter.
        let observes = |(op, _): &&(usize, State)| {
            matches!(
                self.operation(*op).action,
                Action::Read(_) | Action::CompareAndSet { swapped: false, .. }
            )
        };
        if let Some(observation) = next.iter().find(observes) {
            return vec![observation.clone()];
        }
        // An operation with an unknown outcome is of use only if another one needs its result.
        let blocked: Vec<usize> = enabled
            .into_iter()
            .filter(|op| self.apply(*op, state).is_none())
            .collect();
        self.steps += next.len() * blocked.len() / 8;
        let is_append = |op: usize| matches!(self.operation(op).action, Action::Append(_));
        let has_appends = next.iter().any(|(op, _)| is_append(*op));
        next.retain(|(op, after)| {
            self.is_acknowledged(*op)
                || has_appends
                || blocked.iter().any(|op| self.apply(*op, after).is_some())
        });
        next.order_by_key(|(op, _)| std::cmp::Reverse((self.operation(*op).effective_by(), *op)));
        next
    }

    /// The pending operations that no other pending one precedes in real time.
    fn enabled(&self) -> impl Iterator<Item = usize> {
        let deadline = self.deadlines.first().map_or(Time::MAX, |(at, _)| *at);
        let pending = self.pending.iter().copied();
        pending.take_while(move |op| self.operation(*op).invoked <= deadline)
    }

    /// The state after an operation; `None` if its response contradicts the state.
    fn apply(&self, op: usize, state: &State) -> Option<State> {
        match self.operation(op).action {
            Action::Read(value) => (self.text(value?) == *state).then(|| Rc::clone(state)),
            Action::Write(value) => Some(self.text(value)),
            Action::CompareAndSet {
                expected,
                new,
                swapped,
            } => match (self.text(expected) == *state, swapped) {
                (true, true) => Some(self.text(new)),
                (false, false) => Some(Rc::clone(state)),
                _ => None,
            },
            Action::Append(value) if &**state == "null" => Some(self.text(value)),
            Action::Append(value) => {
                let added = self.text(value);
                Some(
                    [state.strip_suffix('"')?, added.strip_prefix('"')?]
                        .concat()
                        .into(),
                )
            }
        }
    }

    fn reset(&mut self) {
        for op in 0..self.ops.len() {
            self.set_pending(op, true);
        }
    }

    fn set_pending(&mut self, op: usize, is_pending: bool) {
        let deadline = (self.operation(op).effective_by(), op);
        if is_pending {
            self.pending.insert(op);
            self.deadlines.insert(deadline);
        } else {
            self.pending.remove(&op);
            self.deadlines.remove(&deadline);
        }
    }

    fn operation(&self, op: usize) -> &Operation {
        &self.history.operations[self.ops[op].at()]
    }

    fn is_acknowledged(&self, op: usize) -> bool {
        self.operation(op).status == Status::Ok
    }

    fn text(&self, value: u32) -> State {
        self.history.value(value).to_string().into()
    }
}
