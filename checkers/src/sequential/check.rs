//! Runs the search on each partition of a model, with interned states.
//!
//! The report of a violation shows the end of the longest valid order, its states, and why the model refuses each
//! pending operation. The history is not shrunk, because dropping operations could create a false violation.

use std::hash::{Hash, Hasher};

use hashbrown::{HashMap, HashTable};
use rustc_hash::{FxBuildHasher, FxHasher};

use super::{Call, DeadEnd, Exchange, Figures, Model, ModelError, SequentialHistory, Step};
use crate::{
    CheckedHistory, Claim, Invariant, Outcome,
    history::OpId,
    index::number,
    interned::NameTable,
    linearize::{
        Budget, Item, Linearization, MAX_STALLED_STEPS, NEVER, SearchEnd, Successors, Transitions,
        linearize, linearize_within, windows,
    },
    verdict::{ExerciseCounts, Reason, Unknown, Verdict, Violation},
};

/// The most operations of the valid order, and the most refused ones, in a proof.
const MAX_IN_PROOF: usize = 8;

/// Hashes a state, and counts its bytes.
#[derive(Default)]
struct SizeHasher(FxHasher, u64);

impl Hasher for SizeHasher {
    fn finish(&self) -> u64 {
        self.0.finish()
    }

    fn write(&mut self, bytes: &[u8]) {
        self.0.write(bytes);
        self.1 += bytes.len() as u64;
    }
}

/// One partition of a model as a machine with numbered states.
struct Partition<'a, M: Model> {
    model: &'a mut M,
    /// The operation of each item.
    ops: &'a [(OpId, &'a Call<M>)],
    /// The first item of each class.
    classes: Vec<usize>,
    states: Vec<M::State>,
    numbers: HashTable<(u64, u32)>,
    memo: HashMap<(u32, u32), Successors, FxBuildHasher>,
    error: Option<(OpId, String)>,
}

impl<M: Model> Transitions for Partition<'_, M> {
    fn step(&mut self, state: u32, class: u32, spent: &mut Budget) -> Successors {
        spent.steps += 2;
        if let Some(known) = self.memo.get(&(state, class)) {
            return known.clone();
        }
        let shared = self.model.shared_bytes();
        let step = self.call(state, self.classes[class as usize]);
        spent.bytes += self.model.shared_bytes() - shared;
        let next: Successors = step
            .into_states()
            .map(|state| self.intern(state, spent))
            .collect();
        if let Some(cost) = M::STEP_COST {
            (spent.steps, spent.bytes) = (spent.steps.saturating_add(cost), spent.bytes + 64);
            self.memo.insert((state, class), next.clone());
        }
        if self.error.is_some() {
            // This ends the search.
            spent.bytes = u64::MAX / 2;
        }
        next
    }

    fn is_too_late(&self, state: u32, class: u32) -> bool {
        let (_, (request, response)) = self.ops[self.classes[class as usize]];
        self.model
            .is_too_late(&self.states[state as usize], request, response.as_ref())
    }

    fn lacks(&self, state: u32, class: u32) -> Option<u64> {
        let (_, (request, _)) = self.ops[self.classes[class as usize]];
        self.model.lacks(&self.states[state as usize], request)
    }

    fn supplies(&self, class: u32, need: u64) -> bool {
        let (_, (request, _)) = self.ops[self.classes[class as usize]];
        self.model.supplies(request, need)
    }
}

impl<M: Model> Partition<'_, M> {
    /// Asks the model about an item, unless it has failed.
    fn call(&mut self, state: u32, item: usize) -> Step<M::State> {
        let (op, (request, response)) = self.ops[item];
        if self.error.is_none() {
            match self
                .model
                .step(&self.states[state as usize], request, response.as_ref())
            {
                Step::Fail(problem) => self.error = Some((op, problem)),
                step => return step,
            }
        }
        Step::OneOf(Vec::new())
    }

    fn intern(&mut self, state: M::State, spent: &mut Budget) -> u32 {
        let mut hasher = SizeHasher::default();
        state.hash(&mut hasher);
        let hash = hasher.finish();
        spent.steps += 8 + hasher.1 / 8;
        let entry = self.numbers.entry(
            hash,
            |(_, at)| self.states[*at as usize] == state,
            |(hash, _)| *hash,
        );
        let entry = entry.or_insert_with(|| {
            spent.bytes += hasher.1 + size_of::<M::State>() as u64 + 48;
            self.states.push(state);
            (hash, number(self.states.len() - 1))
        });
        entry.get().1
    }

    fn search(&mut self, history: &SequentialHistory, mut budget: Budget) -> Linearization {
        let initial = self.model.initial();
        self.intern(initial, &mut Budget { steps: 0, bytes: 0 });
        let mut classes = HashMap::with_hasher(FxBuildHasher);
        let mut items = Vec::new();
        let mut undeclared = Vec::new();
        for (at, (op, call)) in self.ops.iter().enumerate() {
            let operation = &history.operations[op.at()];
            let is_read_only = self.model.is_read_only(&call.0, call.1.as_ref());
            let class = *classes.entry(*call).or_insert_with(|| {
                self.classes.push(at);
                number(self.classes.len() - 1)
            });
            let deadline_of_model = || {
                self.model
                    .deadline(&call.0)
                    .filter(|time| *time >= operation.invoked)
            };
            let deadline = call
                .1
                .as_ref()
                .and(operation.completed)
                .or_else(deadline_of_model)
                .unwrap_or(NEVER);
            items.push(Item {
                invoked: operation.invoked,
                deadline,
                class,
                is_eager: is_read_only != Some(false),
            });
            undeclared.extend(is_read_only.is_none().then_some(at));
        }
        let (found, early_steps) = self.search_in_windows(&items, budget);
        budget.steps = budget.steps.saturating_sub(early_steps);
        // The next search takes whatever changes nothing for read-only. That may lose orders, but rarely all.
        let steps = if undeclared.is_empty() {
            budget.steps
        } else {
            budget.steps / 2
        };
        let mut found = found.unwrap_or_else(|| {
            linearize(
                self,
                0,
                &items,
                Budget { steps, ..budget },
                MAX_STALLED_STEPS,
            )
        });
        if found.end != SearchEnd::Found && !undeclared.is_empty() {
            for at in undeclared {
                items[at].is_eager = false;
            }
            let spent = found.steps;
            budget.steps = budget.steps.saturating_sub(spent);
            found = linearize(self, 0, &items, budget, MAX_STALLED_STEPS);
            found.steps += spent;
        }
        found.steps += early_steps;
        let mut before = 0;
        for (at, after) in &found.order {
            if !self
                .call(before, *at)
                .into_states()
                .any(|state| state == self.states[*after as usize])
            {
                self.error.get_or_insert((
                    self.ops[*at].0,
                    "the same step gave another result; it must depend only on its arguments"
                        .to_owned(),
                ));
            }
            before = *after;
        }
        assert!(
            found.end != SearchEnd::Found || found.is_complete_and_timely(&items),
            "the search returned an invalid order"
        );
        found
    }

    /// An order in which operations that timed out come early, if one is found, and the steps of the searches that failed.
    fn search_in_windows(
        &mut self,
        items: &[Item],
        budget: Budget,
    ) -> (Option<Linearization>, u64) {
        let timed_out: Vec<_> = (0..items.len())
            .filter(|at| self.ops[*at].1.1.is_none())
            .collect();
        let mut spent = 0;
        for window in windows(items).filter(|_| !timed_out.is_empty()) {
            let mut items = items.to_vec();
            for &at in &timed_out {
                if items[at].deadline != NEVER
                    && let Some(later) = items.get(at + window)
                {
                    items[at].deadline =
                        items[at].deadline.min(later.invoked.max(items[at].invoked));
                }
            }
            let found = linearize_within(
                self,
                0,
                &items,
                Budget {
                    steps: (budget.steps / 2).saturating_sub(spent),
                    ..budget
                },
                MAX_STALLED_STEPS,
                Some(window),
            );
            if found.end == SearchEnd::Found {
                return (Some(found), spent);
            }
            spent += found.steps;
        }
        (None, spent)
    }

    fn violation(&mut self, key: u32, found: &Linearization) -> Violation<Exchange> {
        let state = found.order.last().map_or(0, |(_, state)| *state);
        let refused = found
            .pending
            .iter()
            .filter_map(|at| match self.call(state, *at) {
                Step::Refuse(reason) => {
                    let (op, (request, _)) = self.ops[*at];
                    let fuller = self.model.refusal(&self.states[state as usize], request);
                    Some((op, fuller.unwrap_or(reason.into_owned())))
                }
                // One that is possible cannot help another for which it is too late.
                step => step
                    .into_states()
                    .next()
                    .is_none()
                    .then(|| (self.ops[*at].0, "it has no next state".to_owned())),
            });
        let refused: Vec<_> = refused.take(MAX_IN_PROOF).collect();
        let mut describe = |state: u32| self.model.describe(&self.states[state as usize]);
        let last = found.order.iter().rev().take(MAX_IN_PROOF).rev();
        let order: Vec<_> = last
            .map(|(at, state)| (self.ops[*at].0, describe(*state)))
            .collect();
        let mut evidence: Vec<_> = order.iter().chain(&refused).map(|(op, _)| *op).collect();
        evidence.sort_unstable();
        let finding = DeadEnd {
            length: found.order.len(),
            order,
            state: describe(state),
            pending: found.pending.len(),
            refused,
        };
        Violation {
            invariant: Invariant::Linearizability,
            key,
            evidence,
            more: 0,
            finding,
        }
    }
}

/// Checks a history, given a call for each operation that may have taken effect. A partition is that of the model, within
/// the operation's key if the history has keys.
///
/// # Errors
///
/// When an operation ends before it starts, or the model fails.
pub fn check_calls<M: Model>(
    mut history: SequentialHistory,
    calls: &[Option<Call<M>>],
    model: &mut M,
    budget: Budget,
) -> Result<CheckedHistory<Exchange>, ModelError> {
    let mut keys = NameTable::default();
    let mut partitions = Vec::<Vec<_>>::new();
    let mut observations = 0;
    for ((op, operation), call) in (0..).map(OpId).zip(&mut history.operations).zip(calls) {
        if operation
            .completed
            .is_some_and(|end| !(operation.invoked..NEVER).contains(&end))
        {
            return Err(ModelError::new(
                operation,
                "it ends before it starts, or never",
            ));
        }
        let key = history
            .keys
            .get(std::mem::take(&mut operation.key) as usize);
        let Some(call @ (request, response)) = call else {
            continue;
        };
        operation.key = match (key, model.partition(request)) {
            (Some(key), Some(part)) => keys.number(&format!("{:?} {part}", key.as_str())),
            (Some(key), None) => keys.number(key.as_str()),
            (None, part) => keys.number(&part.unwrap_or_default()),
        };
        partitions.resize_with(keys.names.len(), Vec::new);
        observations += u64::from(
            response
                .as_ref()
                .is_some_and(|response| model.is_observation(request, response)),
        );
        if response.is_some() || model.is_read_only(request, None) != Some(true) {
            partitions[operation.key as usize].push((op, call));
        }
    }
    history.keys = if partitions.is_empty() {
        vec!["".into()]
    } else {
        keys.names
    };
    let mut violations = Vec::new();
    let mut unknown = Vec::new();
    let mut figures = Figures::default();
    for (key, ops) in (0..).zip(&partitions) {
        let mut partition = Partition {
            model,
            ops,
            classes: Vec::new(),
            states: Vec::new(),
            numbers: HashTable::new(),
            memo: HashMap::default(),
            error: None,
        };
        let found = partition.search(&history, budget);
        figures.search_steps += found.steps;
        match found.end {
            SearchEnd::Found => {}
            SearchEnd::Exhausted => violations.push(partition.violation(key, &found)),
            SearchEnd::Steps => unknown.push(Unknown {
                key: Some(key),
                reason: Reason::Steps {
                    steps: budget.steps,
                },
            }),
            SearchEnd::Memory => unknown.push(Unknown {
                key: Some(key),
                reason: Reason::Memory {
                    bytes: budget.bytes,
                },
            }),
        }
        if let Some((op, problem)) = partition.error {
            return Err(ModelError::new(&history.operations[op.at()], problem));
        }
    }
    unknown.extend(
        (observations == 0 && violations.is_empty()).then_some(Unknown {
            key: None,
            reason: Reason::NothingTested,
        }),
    );
    let outcome = match (violations.is_empty(), unknown.is_empty()) {
        (false, _) => Outcome::Violated,
        (true, false) => Outcome::Unknown,
        (true, true) => Outcome::Valid,
    };
    let mut exercised = ExerciseCounts::default();
    exercised.add(Invariant::Linearizability, observations);
    let verdict = Verdict {
        outcome,
        claim: Claim::Linearizable,
        replica_monotonic: false,
        violations,
        unknown,
        exercised,
        figures,
    };
    Ok(CheckedHistory {
        history: history.into(),
        verdict,
    })
}
