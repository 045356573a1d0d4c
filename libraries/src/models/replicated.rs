//! The value of a replicated type is a function of the set of updates that it has received.
//!
//! One table from such sets to results checks convergence, the merge laws, updates against states, and saving. A library
//! may drop or pass on more than it was given, within its contract, so each replica has a lower and an upper bound of its
//! set. It is compared when the two agree.
//!
//! Under `writes_on_receive`, each receipt counts as a further update, which only states and diffs carry. Under
//! `writes_after_operations` that begins with the first of the adapter's own operations.

use std::collections::BTreeMap;

use super::{
    Emitter, Oracle,
    edits::{Editor, key_name},
    entries::{KeyHistory, Timing},
    output_of,
};
use crate::{
    assertion::{Assertion, LOCAL_EFFECT, NO_LOST_UPDATE, Prediction},
    compiled::{Argument, ResultUse},
    contract::{Contract, Delivery, MAX_KEYS, Model, Policy, Values},
    script::{Action, Edit, MAX_AMOUNT, ScriptStep},
    sequence::PlannedRead,
    splice::Splice,
    step_set::StepSet,
};

/// The rounds in which two replicas settle, besides one for each operation.
const SETTLING_ROUNDS: usize = 3;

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
    /// The updates that have been applied, if none may be waiting for another.
    fn closed(self) -> Option<StepSet> {
        (self.lower == self.upper).then_some(self.lower)
    }

    fn add(&mut self, other: Self) {
        self.lower |= other.lower;
        self.given |= other.given;
        self.upper |= other.upper;
    }
}

struct Update {
    /// What its author had.
    past: Bounds,
    /// What it adds to a counter.
    amount: i64,
}

/// A version that a step has taken.
struct TakenVersion {
    replica: usize,
    /// The position of the result that it must read as.
    result: usize,
}

/// The oracle of counters, sets, maps, lists, texts and opaque types.
#[derive(Default)]
pub(super) struct CrdtOracle {
    replicas: BTreeMap<usize, Bounds>,
    updates: BTreeMap<usize, Update>,
    /// What steps have left for delivery.
    messages: BTreeMap<usize, Bounds>,
    /// The position of the latest result for each set of updates.
    results: BTreeMap<StepSet, usize>,
    /// The position of the latest result of each replica.
    latest: BTreeMap<usize, usize>,
    versions: BTreeMap<usize, TakenVersion>,
    entries: [KeyHistory; MAX_KEYS],
    editor: Editor,
    /// The greatest wall time that the author of each operation had shown by then.
    times: BTreeMap<usize, u64>,
    /// The sum of all increments, and that of all decrements.
    sums: [u64; 2],
    /// The number of operations so far.
    operations: usize,
    /// Whether one of them is the adapter's own, whose effect is unknown.
    has_unknown_effect: bool,
}

impl Oracle for CrdtOracle {
    fn step(&mut self, step: &ScriptStep, out: &mut Emitter<'_>) -> Option<()> {
        let replica = step.replica;
        let ours = self.bounds(replica);
        match step.action {
            Action::Update {
                ref function, n, ..
            } if function == "set_time" && out.contract.has_replica_clocks() => {
                out.move_replica_clock(replica, n);
            }
            Action::Update { .. } | Action::Edits(_) => self.update(replica, &step.edits(), out)?,
            Action::Export => {
                let function = out.function("state")?;
                let arguments = vec![out.replica(replica)];
                out.export(function, arguments);
                self.messages
                    .insert(out.step, self.exported(ours, out.contract.exports_pending));
            }
            Action::Merge(peer) | Action::Diff(peer) => {
                let function = if step.action == Action::Diff(peer) {
                    "diff"
                } else {
                    "state"
                };
                let message = self.transfer(function, peer, replica, out)?;
                self.receive(replica, message, out);
            }
            Action::Deliver(source) => self.deliver(source, replica, out)?,
            Action::Settle(peer) => self.settle(replica, peer, out)?,
            Action::Reload => {
                out.reload(replica)?;
                self.replicas
                    .insert(replica, self.exported(ours, out.contract.saves_pending));
                self.read(replica, "save and load", Vec::new(), out);
            }
            Action::Context => {
                if ours.closed().is_none() || !out.contract.offers("read_at") {
                    return None;
                }
                let result = *self.latest.get(&replica)?;
                out.store(
                    output_of(out.step),
                    "version",
                    vec![Argument::Variable(replica)],
                );
                self.versions
                    .insert(out.step, TakenVersion { replica, result });
            }
            Action::ReadAt(source) => {
                let version = self
                    .versions
                    .get(&source)
                    .filter(|version| version.replica == replica)?;
                let assertion = Assertion {
                    same_as: Some((version.result, "earlier version")),
                    value: None,
                };
                out.assert(
                    "read_at",
                    [replica, output_of(source)].map(Argument::Variable).into(),
                    assertion,
                );
            }
            Action::Decode(_) => return None,
        }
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

impl CrdtOracle {
    fn bounds(&self, replica: usize) -> Bounds {
        self.replicas.get(&replica).copied().unwrap_or_default()
    }

    /// Whether a receiver may now make updates of its own.
    const fn receivers_write(&self, contract: &Contract) -> bool {
        contract.writes_on_receive || contract.writes_after_operations && self.has_unknown_effect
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

    /// Merges the `state` or a `diff` of one replica into another, and returns what it held.
    fn transfer(
        &self,
        function: &str,
        from: usize,
        to: usize,
        out: &mut Emitter<'_>,
    ) -> Option<Bounds> {
        if from == to {
            return None;
        }
        let function = out.function(function)?;
        let mut arguments = vec![out.replica(from)];
        arguments.extend((function == "diff").then(|| out.replica(to)));
        let message = out.export(function, arguments);
        let arguments = vec![out.replica(to), message];
        out.call("merge", ResultUse::Discard, arguments);
        Some(self.exported(self.bounds(from), out.contract.exports_pending))
    }

    /// Gives a replica the update or the state of an earlier step.
    fn deliver(&mut self, source: usize, replica: usize, out: &mut Emitter<'_>) -> Option<()> {
        let message = *self.messages.get(&source)?;
        let ours = self.bounds(replica);
        let update = self.updates.get(&source);
        let is_refused = |update: &Update| {
            out.contract.delivery == Delivery::Causal && !ours.lower.includes(update.past.upper)
                || !out.contract.duplicates && ours.given.contains(source)
        };
        if update.is_some_and(is_refused) {
            return None;
        }
        let arguments = vec![out.replica(replica), out.import(source)];
        let is_update = update.is_some();
        out.call(
            if is_update { "apply" } else { "merge" },
            ResultUse::Discard,
            arguments,
        );
        let before = self.latest.get(&replica).copied();
        self.receive(replica, message, out);
        if is_update && self.receivers_write(out.contract) {
            let after = self.latest.get(&replica).copied();
            out.compiled.around_apply.extend(before.zip(after));
        }
        Some(())
    }

    /// Notes what a replica has got, and reads it.
    fn receive(&mut self, replica: usize, message: Bounds, out: &mut Emitter<'_>) {
        let ours = self.replicas.entry(replica).or_default();
        let law = if ours.lower.includes(message.lower) {
            "idempotence"
        } else {
            "convergence"
        };
        ours.add(message);
        if self.receivers_write(out.contract) {
            self.add_update(replica, 0, out.step);
        }
        self.read(replica, law, Vec::new(), out);
    }

    /// Exchanges states until two replicas must agree, and then once more, which must change nothing.
    fn settle(&mut self, replica: usize, peer: usize, out: &mut Emitter<'_>) -> Option<()> {
        let function = if out.contract.has("state") {
            "state"
        } else {
            "diff"
        };
        for _ in 0..SETTLING_ROUNDS + self.operations {
            for (from, to) in [(peer, replica), (replica, peer)] {
                let message = self.transfer(function, from, to, out)?;
                self.replicas.entry(to).or_default().add(message);
            }
        }
        let written = self.add_update(replica, 0, out.step);
        self.replicas.entry(peer).or_default().add(written);
        self.read(peer, "convergence", Vec::new(), out);
        self.read(replica, "convergence", Vec::new(), out);
        self.transfer(function, peer, replica, out)?;
        self.read(replica, "idempotence", Vec::new(), out);
        Some(())
    }

    /// Notes that a replica has made an update in a step, and returns that update.
    fn add_update(&mut self, replica: usize, amount: i64, step: usize) -> Bounds {
        let ours = self.replicas.entry(replica).or_default();
        self.updates.insert(
            step,
            Update {
                past: *ours,
                amount,
            },
        );
        let own = StepSet::of(step);
        let message = Bounds {
            lower: own,
            given: own,
            upper: ours.upper | own,
        };
        ours.add(message);
        message
    }

    /// Whether a replica with these updates may make an operation, after `earlier` ones in the same transaction.
    fn allows(
        &self,
        edit: &Edit,
        earlier: &[Edit],
        past: Option<StepSet>,
        contract: &Contract,
    ) -> bool {
        let is_present = || match earlier.iter().rfind(|other| other.key == edit.key) {
            Some(other) => other.function != "remove",
            None => {
                !contract.writes_on_receive
                    && past
                        .and_then(|past| {
                            self.entries[edit.key].values(past, Some(Policy::RemoveWins))
                        })
                        .is_some_and(|values| !values.is_empty())
            }
        };
        let needs_presence =
            edit.function == "remove" && contract.model.has_entries() && !contract.removes_absent;
        // The positions in a text are unknown after one of the adapter's own operations.
        let has_positions =
            contract.model != Model::Text || earlier.iter().all(|other| other.function == "splice");
        (earlier.is_empty() || contract.offers("transaction"))
            && has_positions
            && (!needs_presence || is_present())
            && (contract.written_values() != Values::Distinct
                || !edit.shared && edit.widths.iter().all(|width| *width == 1))
            && (!edit.shared || contract.model == Model::Map)
    }

    /// The sums of a counter after some operations, unless they exceed its limit.
    fn sums_after(&self, edits: &[Edit], contract: &Contract) -> Option<[u64; 2]> {
        let mut sums = self.sums;
        for edit in edits.iter().filter(|_| contract.model == Model::Counter) {
            let sum = &mut sums[usize::from(edit.function == "decrement")];
            *sum += edit.amount();
            if *sum > contract.max_counter.min(MAX_AMOUNT) {
                return None;
            }
        }
        Some(sums)
    }

    /// Notes the time of an operation that a replica is about to make.
    fn timing(&mut self, replica: usize, out: &Emitter<'_>) -> Timing {
        if !out.contract.may_order_by_time() {
            return Timing::Irrelevant;
        }
        let seen = self.bounds(replica).upper;
        let latest = seen.iter().filter_map(|step| self.times.get(&step)).max();
        let is_latest = latest < Some(&out.replica_clocks.time(replica));
        self.times
            .insert(out.step, out.replica_clocks.peak(replica));
        if is_latest {
            Timing::Latest
        } else {
            Timing::Late
        }
    }

    /// Makes one operation, or several in a transaction, and reads their replica.
    fn update(&mut self, replica: usize, edits: &[Edit], out: &mut Emitter<'_>) -> Option<()> {
        let contract = out.contract;
        let past = self.bounds(replica).closed();
        let first = out.function(&edits.first()?.function)?;
        if !(0..edits.len()).all(|at| self.allows(&edits[at], &edits[..at], past, contract)) {
            return None;
        }
        self.sums = self.sums_after(edits, contract)?;
        let timing = self.timing(replica, out);
        let mut operations =
            self.editor
                .operations(edits, replica, self.latest.get(&replica).copied(), out);
        let (function, arguments) = match edits {
            [_] => (first, operations.calls.pop()?.1),
            _ => (
                "transaction",
                vec![
                    Argument::Variable(replica),
                    Argument::Body {
                        calls: operations.calls,
                    },
                ],
            ),
        };
        let amount = operations.effects.iter().map(|effect| effect.amount).sum();
        let message = self.add_update(replica, amount, out.step);
        if contract.has("apply") {
            out.export(function, arguments);
            self.messages.insert(out.step, message);
        } else {
            out.call(function, ResultUse::Discard, arguments);
        }
        for effect in &operations.effects {
            self.entries[effect.key].record(out.step, past, effect, timing);
        }
        self.operations += edits.len();
        self.has_unknown_effect |= edits
            .iter()
            .any(|edit| contract.is_operation(&edit.function));
        self.read(replica, "convergence", operations.splices, out);
        Some(())
    }

    /// Reads a replica, which has just made these splices.
    fn read(
        &mut self,
        replica: usize,
        law: &'static str,
        splices: Vec<Splice>,
        out: &mut Emitter<'_>,
    ) {
        let contract = out.contract;
        let bounds @ Bounds { lower, given, .. } = self.bounds(replica);
        let closed = bounds.closed();
        let is_known =
            closed.is_some() || lower == given && contract.delivery == Delivery::Independent;
        let assertion = Assertion {
            same_as: if is_known {
                self.results.get(&lower).map(|at| (*at, law))
            } else {
                None
            },
            value: closed.and_then(|updates| self.value(updates, out)),
        };
        let mut neighbours = lower.iter().zip(lower.iter().skip(1));
        let is_concurrent =
            neighbours.any(|(one, next)| !self.updates[&next].past.upper.contains(one));
        out.compiled.concurrent += u64::from(is_concurrent && assertion.is_effective());
        let result = out.assert("read", vec![Argument::Variable(replica)], assertion);
        self.results.extend(is_known.then_some((lower, result)));
        let before = self.latest.insert(replica, result);
        if contract.model.is_sequence() && !self.has_unknown_effect {
            out.compiled.sequence.push(PlannedRead {
                result,
                before,
                step: out.step,
                splices,
                has_local_effect: contract.has_local_effect() && closed.is_some(),
                updates: if contract.writes_on_receive {
                    None
                } else {
                    closed
                },
            });
        }
    }

    /// The value of a causally closed set of updates, as far as the contract defines it.
    fn value(&self, updates: StepSet, out: &Emitter<'_>) -> Option<Prediction> {
        let contract = out.contract;
        let is_certain = !contract.writes_on_receive;
        if contract.model == Model::Counter && is_certain {
            let amounts = updates.iter().map(|update| self.updates[&update].amount);
            let unused = i64::BITS - contract.wrap_bits.unwrap_or(i64::BITS);
            return Some(Prediction::Count(amounts.sum::<i64>() << unused >> unused));
        }
        if !contract.model.has_entries()
            || contract.policy.is_none() && !contract.has_local_effect()
        {
            return None;
        }
        let mut law = NO_LOST_UPDATE;
        let mut entries = Vec::new();
        for (key, entry) in self.entries.iter().enumerate() {
            let written = if contract.has_local_effect() {
                entry.written_in(out.step)
            } else {
                None
            };
            if written.is_some() {
                law = LOCAL_EFFECT;
            }
            let values = if written.is_none() && is_certain {
                entry.values(updates, contract.policy)
            } else {
                written
            };
            entries.extend(values.map(|values| (key_name(key, contract), values)));
        }
        (!entries.is_empty())
            .then(|| Prediction::Entries(entries, contract.policy.is_none().then_some(law)))
    }
}
