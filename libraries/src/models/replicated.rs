//! The value of a replicated type is a function of the set of updates that it has received.
//!
//! One table from such sets to results checks convergence, the merge laws, updates against states, and saving. A library
//! may drop or pass on more than it was given, within its contract, so each replica has a lower and an upper bound of its
//! set. It is compared when the two agree.

use std::{collections::BTreeMap, rc::Rc};

use super::{Emitter, Oracle, name};
use crate::{
    assertion::{Assertion, Expected},
    contract::{Contract, Delivery, MAX_KEYS, Model, Policy},
    program::{Argument, Target},
    script::{Action, Step},
    step_set::StepSet,
};

/// The updates in a replica or a message.
#[derive(Clone, Copy, Default)]
struct Bounds {
    /// Those that it certainly has.
    lower: StepSet,
    /// Those that it was given, even if it may have dropped them.
    given: StepSet,
    /// Those, and all that they may depend on.
    upper: StepSet,
}

impl Bounds {
    fn add(&mut self, other: Self) {
        self.lower |= other.lower;
        self.given |= other.given;
        self.upper |= other.upper;
    }
}

struct Update {
    /// What its author had.
    past: Bounds,
    key: usize,
    /// What it adds to a counter. Negative for a removal, too.
    amount: i64,
}

/// The oracle of counters, sets, maps, lists and opaque types.
#[derive(Default)]
pub(super) struct Replicated {
    replicas: BTreeMap<usize, Bounds>,
    updates: BTreeMap<usize, Update>,
    /// What steps have left for delivery.
    messages: BTreeMap<usize, Bounds>,
    /// The position of the latest result for each set of updates.
    results: BTreeMap<StepSet, usize>,
}

impl Oracle for Replicated {
    fn step(&mut self, step: &Step, out: &mut Emitter<'_>) -> Option<()> {
        let (contract, before) = (out.contract, self.bounds(step.replica));
        let mut ours = before;
        let receive = |out: &mut Emitter<'_>, function, message| {
            let arguments = vec![out.replica(step.replica), message];
            out.call(function, Target::Discard, arguments);
        };
        match step.action {
            Action::Update {
                ref function, n, ..
            } => ours.add(self.update(step, function, n, out)?),
            Action::Export => {
                let (function, replica) = (out.function("state")?, out.replica(step.replica));
                out.export(function, vec![replica]);
                self.messages
                    .insert(out.step, self.exported(ours, contract.exports_pending));
                return Some(());
            }
            Action::Merge(peer) | Action::Diff(peer) => {
                let is_diff = step.action == Action::Diff(peer);
                let function = out
                    .function(if is_diff { "diff" } else { "state" })
                    .filter(|_| peer != step.replica)?;
                let mut arguments = vec![out.replica(peer)];
                arguments.extend(is_diff.then(|| out.replica(step.replica)));
                let message = out.export(function, arguments);
                receive(out, "merge", message);
                ours.add(self.exported(self.bounds(peer), contract.exports_pending));
            }
            Action::Deliver(source) => {
                ours.add(*self.messages.get(&source)?);
                let update = self.updates.get(&source);
                let is_refused = |update: &Update| {
                    contract.delivery == Delivery::Causal
                        && !before.lower.includes(update.past.upper)
                        || !contract.duplicates && before.given.contains(source)
                };
                if update.is_some_and(is_refused) {
                    return None;
                }
                let message = out.import(source);
                receive(
                    out,
                    if update.is_some() { "apply" } else { "merge" },
                    message,
                );
            }
            Action::Reload => {
                out.reload(step.replica)?;
                ours = self.exported(ours, contract.saves_pending);
            }
            Action::Context | Action::Decode(_) => return None,
        }
        self.replicas.insert(step.replica, ours);
        let law = match step.action {
            Action::Reload => "save and load",
            _ if ours.lower == before.lower => "idempotence",
            _ => "convergence",
        };
        self.read(step.replica, law, out);
        Some(())
    }

    fn missing(&self, replica: usize) -> Vec<usize> {
        let ours = self.bounds(replica).lower;
        self.updates
            .keys()
            .copied()
            .filter(|update| !ours.contains(*update))
            .collect()
    }
}

impl Replicated {
    fn bounds(&self, replica: usize) -> Bounds {
        self.replicas.get(&replica).copied().unwrap_or_default()
    }

    /// What a state, a diff or a save holds of a replica.
    fn exported(&self, bounds: Bounds, includes_pending: bool) -> Bounds {
        let is_included = |update: &usize| {
            includes_pending || bounds.lower.includes(self.updates[update].past.upper)
        };
        Bounds {
            lower: bounds.lower.iter().filter(is_included).collect(),
            ..bounds
        }
    }

    /// Calls a function that changes a replica, and returns its update.
    fn update(
        &mut self,
        step: &Step,
        function: &str,
        n: u64,
        out: &mut Emitter<'_>,
    ) -> Option<Bounds> {
        let (contract, past, function) = (
            out.contract,
            self.bounds(step.replica),
            out.function(function)?,
        );
        let is_negative =
            matches!(function, "remove" | "decrement") && contract.model != Model::Opaque;
        if is_negative
            && !contract.removes_absent
            && matches!(contract.model, Model::Set | Model::Map)
        {
            self.entry(past.lower, step.key, Policy::RemoveWins)
                .filter(|values| past.lower == past.upper && !values.is_empty())?;
        }
        let amount = i64::try_from(n + 1).ok()?;
        let mut arguments = vec![
            out.replica(step.replica),
            match contract.model {
                Model::Counter => Argument::value(amount),
                Model::Set | Model::Map => Argument::Text(name('k', step.key)),
                _ => Argument::value(n),
            },
        ];
        let has_value = !is_negative && !matches!(contract.model, Model::Counter | Model::Set);
        arguments.extend(has_value.then(|| Argument::Text(name('v', out.step))));
        let own = StepSet::of(out.step);
        let message = Bounds {
            lower: own,
            given: own,
            upper: past.upper | own,
        };
        if contract.has("apply") {
            out.export(function, arguments);
            self.messages.insert(out.step, message);
        } else {
            out.call(function, Target::Discard, arguments);
        }
        self.updates.insert(
            out.step,
            Update {
                past,
                key: step.key,
                amount: if is_negative { -amount } else { amount },
            },
        );
        Some(message)
    }

    fn read(&mut self, replica: usize, law: &'static str, out: &mut Emitter<'_>) {
        let Bounds {
            lower,
            given,
            upper,
        } = self.bounds(replica);
        let is_known =
            lower == upper || lower == given && out.contract.delivery == Delivery::Independent;
        let assertion = Assertion {
            same_as: self
                .results
                .get(&lower)
                .filter(|_| is_known)
                .map(|at| (*at, law)),
            value: (lower == upper)
                .then(|| self.value(lower, out.contract))
                .flatten(),
        };
        let mut neighbours = lower.iter().zip(lower.iter().skip(1));
        let is_concurrent =
            neighbours.any(|(one, next)| !self.updates[&next].past.upper.contains(one));
        out.program.concurrent += u64::from(is_concurrent && assertion.is_effective());
        let at = out.assert("read", vec![Argument::Variable(replica)], assertion);
        self.results.extend(is_known.then_some((lower, at)));
    }

    /// The value of a causally closed set of updates, if the contract defines it.
    fn value(&self, updates: StepSet, contract: &Contract) -> Option<Expected> {
        if contract.model == Model::Counter {
            return Some(Expected::Count(
                updates
                    .iter()
                    .map(|update| self.updates[&update].amount)
                    .sum(),
            ));
        }
        let policy = contract.policy?;
        let entries = (0..MAX_KEYS)
            .filter_map(|key| Some((name('k', key), self.entry(updates, key, policy)?)));
        Some(Expected::Entries(entries.collect()))
    }

    /// The current values of an element or key, unless they are uncertain.
    fn entry(&self, updates: StepSet, key: usize, policy: Policy) -> Option<Vec<Rc<str>>> {
        let own: StepSet = updates
            .iter()
            .filter(|update| self.updates[update].key == key)
            .collect();
        let removals: StepSet = own
            .iter()
            .filter(|update| self.updates[update].amount < 0)
            .collect();
        let mut latest = own;
        for update in own.iter() {
            let past = self.updates[&update].past;
            // Its author may or may not have applied what had arrived early.
            if past.lower != past.upper {
                return None;
            }
            latest = latest - past.lower;
        }
        if policy == Policy::RemoveWins {
            if latest - removals != latest {
                return Some(Vec::new());
            }
            // Definitions differ on an addition that is concurrent with a removal which another addition has undone.
            if latest
                .iter()
                .any(|update| !self.updates[&update].past.lower.includes(removals))
            {
                return None;
            }
        }
        let mut values: Vec<_> = (latest - removals)
            .iter()
            .map(|update| name('v', update))
            .collect();
        values.sort_unstable();
        Some(values)
    }
}
