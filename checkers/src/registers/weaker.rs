//! What registers promise below linearizability: that nodes agree in the end, and how old answers may be.
//!
//! All that is compared is what operations asked and were answered, and which of them had ended before which:
//!
//! - *no thin air*: a read returns a value that it can stem from ([`replaced`](super::replaced)).
//! - *convergence*: final reads of a key return the same value. Another value is excused if a write of unknown outcome
//!   may have taken effect in between.
//! - *no lost update*: a final read returns no value that had been replaced. Here only what the clocks of all stores tell
//!   apart counts. If two nodes accept two writes one after the other, a logical clock may order them either way. But a
//!   node that has acknowledged or returned a value gives every later write a newer stamp.
//! - *read your writes*, *regular reads*, *bounded staleness*: a read returns no value that had been replaced when it
//!   began, by a write of its client, by any write, or for longer than its client accepts.
//!
//! *Convergence* compares only the final reads that were invoked after every write had ended. For an `info` write, it
//! is enough that the write had been invoked.
//!
//! For *no lost update*, a node *knows* a value once it has acknowledged the value's write. It also knows a value that
//! it has returned, if only one write has that value. A value is therefore replaced only by a write at a node that knew
//! it, or by a compare-and-set from that value. If the history has no node names, sibcheck considers only
//! compare-and-sets and writes that replaced the initial state.
//!
//! A linearizable history keeps all of them. O(operations · (nodes + log operations)).
//!
//! ```text
//! c1  write 1 at n1 ─ ok
//! c1                      write 2 at n1 ─ ok
//! c2                                          final read at n2 ─ ok 1
//! ```

use std::collections::BTreeMap;

use sibcheck_base::sorting::Gather as _;

use super::{
    by_key::ByKey,
    evidence::sort_by_invocation,
    history::{Action, Clock, OpId, RegisterHistory, RegisterOperation, Status, Time, ValueId},
    replaced::{KeyWrites, Successors, ValueOrigin, acknowledged, written},
    verdict::{
        Contradiction, Figures, Reason, RegisterFinding, RegisterVerdict, RegisterViolation, Start,
        Unknown,
    },
};
use crate::{
    claim::Claim,
    index::number,
    invariant::{Invariant, Outcome},
    parallel::map_each,
    sorting::Order,
    verdict::ExerciseCounts,
};

const EVENTUAL: [Invariant; 3] = [
    Invariant::NoThinAir,
    Invariant::NoLostUpdate,
    Invariant::Convergence,
];

/// The invariants of registers that a claim includes.
pub(super) const fn promised(claim: Claim) -> &'static [Invariant] {
    const fn and(more: Invariant) -> [Invariant; 4] {
        let [first, second, third] = EVENTUAL;
        [first, second, third, more]
    }
    match claim {
        Claim::Convergent => &[Invariant::Convergence],
        Claim::ReadYourWrites => &const { and(Invariant::ReadYourWrites) },
        Claim::BoundedStaleness => &const { and(Invariant::BoundedStaleness) },
        Claim::Quorum => &const { and(Invariant::RegularReads) },
        Claim::Linearizable => &[Invariant::Linearizability],
        Claim::Eventual
        | Claim::MonotonicReads
        | Claim::MonotonicWrites
        | Claim::WritesFollowReads
        | Claim::Session
        | Claim::Causal => &EVENTUAL,
    }
}

/// A history that was tested for everything below linearizability.
#[derive(Debug)]
pub(super) struct WeakerChecks<'h> {
    history: &'h RegisterHistory,
    keys: Vec<KeyResults>,
}

/// What was found on one key.
#[derive(Debug, Default)]
struct KeyResults {
    operations: u64,
    observations: u64,
    found: BTreeMap<Invariant, RegisterViolation>,
    exercised: ExerciseCounts,
    /// An acknowledged write that no final read follows.
    unread: Option<OpId>,
    has_appends: bool,
}

impl<'h> WeakerChecks<'h> {
    /// Tests a history, which must be valid.
    pub(super) fn of(history: &'h RegisterHistory) -> Self {
        let by_key = ByKey::of(history);
        let keys = 0..number(history.keys.len());
        let keys = map_each(history.operations.len(), keys, |key| {
            let counted = by_key.operations(key).iter();
            KeyChecker::of(history, key, counted.map(|counted| counted.op).collect()).tested()
        });
        Self { history, keys }
    }

    /// The verdict by a claim other than `linearizable`.
    pub(super) fn verdict(&self, claim: Claim) -> RegisterVerdict {
        let promised = promised(claim);
        let mut exercised = ExerciseCounts::default();
        let mut figures = Figures::default();
        let mut violations = Vec::new();
        let mut unknown = Vec::new();
        for (key, tested) in (0..).zip(&self.keys) {
            figures.operations += tested.operations;
            figures.observations += tested.observations;
            for &invariant in promised {
                exercised.add(invariant, tested.exercised.count(invariant));
                violations.extend(tested.found.get(&invariant).cloned());
            }
            let key = Some(key);
            if let Some(write) = tested.unread {
                let left_out = None;
                let reason = Reason::NoFinalRead { write, left_out };
                unknown.push(Unknown { key, reason });
            }
            if tested.has_appends && claim != Claim::Convergent {
                let reason = Reason::Appends;
                unknown.push(Unknown { key, reason });
            }
        }
        violations.order_by_key(|violation| (violation.invariant, violation.key));
        unknown.splice(0..0, self.untested(claim, &exercised));
        RegisterVerdict {
            outcome: match (violations.is_empty(), unknown.is_empty()) {
                (false, _) => Outcome::Violated,
                (true, false) => Outcome::Unknown,
                (true, true) => Outcome::Valid,
            },
            claim,
            replica_monotonic: false,
            violations,
            unknown,
            exercised,
            figures,
        }
    }

    /// What a claim promises and nothing in the history could have broken.
    fn untested(&self, claim: Claim, exercised: &ExerciseCounts) -> Vec<Unknown> {
        let unknown = |reason| Unknown { key: None, reason };
        // The only node always agrees with itself.
        let alone = self.history.nodes.len() == 1 && claim != Claim::Convergent;
        let agrees = (!alone).then_some(Invariant::Convergence);
        let needed = agrees.into_iter().chain(claim.adds().iter().copied());
        let missing = needed.filter(|invariant| exercised.count(*invariant) == 0);
        let missing: Vec<Unknown> = missing
            .map(|invariant| unknown(Reason::NotExercised { invariant }))
            .collect();
        if missing.is_empty() && exercised.iter().all(|(_, tests)| tests == 0) {
            return vec![unknown(Reason::NothingTested)];
        }
        missing
    }
}

/// An answered read and what it returned.
#[derive(Clone, Copy)]
struct RegisterRead<'h> {
    op: OpId,
    value: ValueId,
    operation: &'h RegisterOperation,
}

/// The operations of a key.
struct KeyChecker<'h> {
    history: &'h RegisterHistory,
    number: u32,
    ops: Vec<OpId>,
    replaced: KeyWrites,
    /// In the order of their invocation.
    reads: Vec<RegisterRead<'h>>,
    /// The read of each value at each node that was answered first.
    first_reads: BTreeMap<(ValueId, u32), (Time, OpId)>,
    /// The compare-and-set from each value to another one that was acknowledged first.
    swapped: BTreeMap<ValueId, (Time, OpId)>,
    tested: KeyResults,
}

impl<'h> KeyChecker<'h> {
    fn of(history: &'h RegisterHistory, key: u32, mut ops: Vec<OpId>) -> Self {
        sort_by_invocation(history, &mut ops);
        let operation = |op: &OpId| &history.operations[op.at()];
        let reads = ops.iter().filter_map(|op| {
            let operation = operation(op);
            match operation.action {
                Action::Read(Some(value)) if operation.status == Status::Ok => Some(RegisterRead {
                    op: *op,
                    value,
                    operation,
                }),
                _ => None,
            }
        });
        let reads: Vec<RegisterRead<'h>> = reads.collect();
        let mut first_reads: BTreeMap<(ValueId, u32), (Time, OpId)> = BTreeMap::new();
        for read in &reads {
            let answered = (read.operation.effective_by(), read.op);
            let first = first_reads
                .entry((read.value, read.operation.node))
                .or_insert(answered);
            *first = answered.min(*first);
        }
        let mut swapped: BTreeMap<ValueId, (Time, OpId)> = BTreeMap::new();
        for op in &ops {
            if let Action::CompareAndSet { expected, new, .. } = operation(op).action
                && expected != new
                && let Some((_, at, op)) = acknowledged(history, *op)
            {
                let first = swapped.entry(expected).or_insert((at, op));
                *first = (at, op).min(*first);
            }
        }
        let appends = |op: &OpId| matches!(operation(op).action, Action::Append(_));
        let tested = KeyResults {
            operations: ops.len() as u64,
            observations: reads.len() as u64,
            has_appends: ops.iter().any(appends),
            ..KeyResults::default()
        };
        Self {
            history,
            number: key,
            replaced: KeyWrites::of(history, &ops),
            ops,
            reads,
            first_reads,
            swapped,
            tested,
        }
    }

    fn tested(mut self) -> KeyResults {
        let marked = &self.history.tables.final_reads;
        let reads = self.reads.iter().copied();
        let last: Vec<RegisterRead<'h>> = reads
            .filter(|read| marked.binary_search(&read.op).is_ok())
            .collect();
        self.converges(&last);
        self.tested.unread = self.unread(&last);
        if !self.tested.has_appends {
            self.check_read_as_written();
            self.keeps_updates(&last);
            self.check_freshness();
        }
        self.tested
    }

    /// Notes that an invariant was tested, and its violation if there is one.
    fn test(&mut self, invariant: Invariant, broken: Option<(Vec<OpId>, RegisterFinding)>) {
        self.tested.exercised.add(invariant, 1);
        let Some((mut evidence, what)) = broken else {
            return;
        };
        if let Some(known) = self.tested.found.get_mut(&invariant) {
            known.more += 1;
            return;
        }
        sort_by_invocation(self.history, &mut evidence);
        evidence.dedup();
        let violation = RegisterViolation {
            invariant,
            key: self.number,
            evidence,
            more: 0,
            finding: Contradiction {
                what,
                optional: Vec::new(),
                waived: Vec::new(),
                start: Start::Initial,
            },
        };
        self.tested.found.insert(invariant, violation);
    }

    fn operation(&self, op: OpId) -> &'h RegisterOperation {
        &self.history.operations[op.at()]
    }

    /// The first acknowledged write that no final read follows.
    fn unread(&self, last: &[RegisterRead<'h>]) -> Option<OpId> {
        let latest = last.iter().map(|read| read.operation.invoked).max();
        let mut ops = self.ops.iter().copied();
        ops.find(|op| {
            let operation = self.operation(*op);
            let acknowledged = operation.status == Status::Ok && may_change(operation);
            acknowledged && latest <= Some(operation.effective_by())
        })
    }

    fn check_read_as_written(&mut self) {
        for RegisterRead {
            op,
            value,
            operation,
        } in self.reads.clone()
        {
            let origin = self.replaced.origin(value, operation.effective_by());
            let broken = origin.is_none().then(|| {
                if let Some(write) = self.replaced.first_write(value) {
                    return (
                        vec![op, write],
                        RegisterFinding::BeforeItsWrite { op, write },
                    );
                }
                let failed = None;
                (
                    vec![op],
                    RegisterFinding::NeverWritten { op, value, failed },
                )
            });
            self.test(Invariant::NoThinAir, broken);
        }
    }

    fn converges(&mut self, last: &[RegisterRead<'h>]) {
        let writes = self.ops.iter().map(|op| self.operation(*op));
        let writes = writes.filter(|operation| may_change(operation));
        let ended = |write: &RegisterOperation| write.completed.unwrap_or(write.invoked);
        let settled = writes.map(ended).max();
        let mut last = last
            .iter()
            .filter(|read| Some(read.operation.invoked) > settled);
        let Some(first) = last.next() else { return };
        for read in last {
            let differs = read.value != first.value
                && !self.may_have_changed(first, read)
                && !(read.operation.invoked <= first.operation.effective_by()
                    && self.may_have_changed(read, first));
            let reads = [first.op, read.op];
            let broken = differs.then(|| {
                let origin = |read: &RegisterRead<'h>| {
                    let seen = read.operation.effective_by();
                    self.replaced.origin(read.value, seen)?.write
                };
                let writes = [first, read].into_iter().filter_map(origin);
                let evidence = writes.chain(reads).collect();
                (evidence, RegisterFinding::Diverged { reads })
            });
            self.test(Invariant::Convergence, broken);
        }
    }

    /// Whether a write of unknown outcome can have taken effect after one read and before the other.
    fn may_have_changed(&self, before: &RegisterRead<'h>, after: &RegisterRead<'h>) -> bool {
        if self.tested.has_appends {
            let mut ops = self.ops.iter().map(|op| self.operation(*op));
            return ops
                .any(|op| op.status == Status::Info && !matches!(op.action, Action::Read(_)));
        }
        let value = after.value;
        let seen = || {
            let nodes = self.first_reads.range((value, 0)..=(value, u32::MAX));
            let mut first = nodes.map(|(_, (answered, _))| *answered);
            self.replaced.only_write(value).is_some()
                && first.any(|answered| answered < before.operation.invoked)
        };
        self.replaced.may_come_late(value) && !seen()
    }

    /// The acknowledged writes of each client, or of each node.
    fn acknowledged_by(
        &self,
        owner: impl Fn(&RegisterOperation) -> u32,
    ) -> BTreeMap<u32, Successors> {
        let mut writes: BTreeMap<u32, Vec<_>> = BTreeMap::new();
        for op in &self.ops {
            if let Some(write) = acknowledged(self.history, *op) {
                let owner = owner(self.operation(*op));
                writes.entry(owner).or_default().push(write);
            }
        }
        let writes = writes.into_iter();
        writes
            .map(|(owner, writes)| (owner, Successors::of(writes)))
            .gather()
    }

    fn keeps_updates(&mut self, last: &[RegisterRead<'h>]) {
        let by_node = self.acknowledged_by(|operation| operation.node);
        // Nodes mostly agree, so most is asked once.
        let mut known: BTreeMap<OpId, Option<Loss>> = BTreeMap::new();
        for read in last {
            let began = read.operation.invoked;
            let ended = read.operation.effective_by();
            let first = self.replaced.acknowledged.after(None);
            if first.is_none_or(|(acknowledged, _)| acknowledged >= began) {
                continue;
            }
            let mut latest: Option<(ValueOrigin, Loss)> = None;
            let mut is_lost = true;
            for origin in self.replaced.origins(read.value, ended) {
                let loss = match origin.write {
                    None => first.map(|(at, by)| Loss {
                        at,
                        by,
                        observed_by: None,
                    }),
                    Some(write) => *known
                        .entry(write)
                        .or_insert_with(|| self.loss(write, read.value, &by_node)),
                };
                match loss.filter(|loss| loss.at < began) {
                    Some(loss) => {
                        latest = latest
                            .filter(|(known, _)| *known > origin)
                            .or(Some((origin, loss)));
                    }
                    None => is_lost = false,
                }
            }
            let latest_loss = if is_lost { latest } else { None };
            let broken = latest_loss.map(|(origin, loss)| {
                let Loss {
                    by, observed_by, ..
                } = loss;
                let evidence = [origin.write, Some(by), observed_by, Some(read.op)];
                let finding = RegisterFinding::LostUpdate {
                    read: read.op,
                    write: origin.write,
                    by,
                    observed_by,
                };
                (evidence.into_iter().flatten().collect(), finding)
            });
            self.test(Invariant::NoLostUpdate, broken);
        }
    }

    /// The first acknowledged write that has replaced another whatever clocks the store uses.
    fn loss(
        &self,
        write: OpId,
        value: ValueId,
        by_node: &BTreeMap<u32, Successors>,
    ) -> Option<Loss> {
        let operation = self.operation(write);
        let alone = self.replaced.only_write(value).is_some();
        let acknowledged = (operation.effective_by(), None);
        let own = (!self.history.nodes.is_empty() && operation.status == Status::Ok)
            .then_some((operation.node, acknowledged));
        // Where several writes have one value, a read does not tell which of them its node holds.
        let first_reads = (alone && !self.history.nodes.is_empty())
            .then(|| self.first_reads.range((value, 0)..=(value, u32::MAX)));
        let first_reads = first_reads
            .into_iter()
            .flatten()
            .map(|((_, node), (answered, read))| (*node, (*answered, Some(*read))));
        let later = own.into_iter().chain(first_reads);
        let later = later.filter_map(|(node, (held, observed_by))| {
            let (at, by) = by_node.get(&node)?.after(Some(held))?;
            Some(Loss {
                at,
                by,
                observed_by,
            })
        });
        let swap = if alone {
            self.swapped.get(&value)
        } else {
            None
        };
        let swap = swap.map(|&(at, by)| Loss {
            at,
            by,
            observed_by: None,
        });
        later
            .chain(swap)
            .min_by_key(|loss| (loss.at, loss.by, loss.observed_by))
    }

    fn check_freshness(&mut self) {
        let by_client = self.acknowledged_by(|operation| operation.client);
        for read in self.reads.clone() {
            let own = by_client.get(&read.operation.client);
            if let Some(broken) = own.and_then(|own| self.outdated(own, &read, 0)) {
                self.test(Invariant::ReadYourWrites, broken);
            }
            if let Some(broken) = self.outdated(&self.replaced.acknowledged, &read, 0) {
                self.test(Invariant::RegularReads, broken);
            }
            let most = self.history.tables.most_stale.get(&read.op);
            if self.history.header.clock == Clock::Nanoseconds
                && let Some(most) = most
                && let Some(broken) = self.outdated(&self.replaced.acknowledged, &read, *most)
            {
                self.test(Invariant::BoundedStaleness, broken);
            }
        }
    }

    /// Whether a read returned a value that one of these writes had replaced for longer than this. The outer `None` says
    /// that no value could have been so old.
    #[expect(clippy::option_option, reason = "nothing to test, held, or violated")]
    fn outdated(
        &self,
        writes: &Successors,
        read: &RegisterRead<'h>,
        most: Time,
    ) -> Option<Option<(Vec<OpId>, RegisterFinding)>> {
        let began = read.operation.invoked;
        let is_old = |(at, _): &(Time, OpId)| at.saturating_add(most) < began;
        writes.after(None).filter(is_old)?;
        let op = read.op;
        let origin = self
            .replaced
            .origin(read.value, read.operation.effective_by());
        let gone = origin.and_then(|origin| {
            let gone = writes.after(origin.ended).filter(is_old)?;
            Some((origin, gone))
        });
        Some(gone.map(|(origin, (at, gone_by))| {
            let evidence = [origin.write, Some(gone_by), Some(op)];
            let finding = if most == 0 {
                RegisterFinding::Stale { op, gone_by }
            } else {
                let age = began - at;
                RegisterFinding::TooOld {
                    op,
                    gone_by,
                    age,
                    most,
                }
            };
            (evidence.into_iter().flatten().collect(), finding)
        }))
    }
}

/// Whether an operation may have changed the register.
fn may_change(operation: &RegisterOperation) -> bool {
    let appends = operation.status != Status::Fail && matches!(operation.action, Action::Append(_));
    appends || written(operation).is_some()
}

/// The loss of a value: what replaced it.
#[derive(Clone, Copy)]
struct Loss {
    /// When that was acknowledged.
    at: Time,
    by: OpId,
    /// The read that shows that the node of `by` held the value.
    observed_by: Option<OpId>,
}
