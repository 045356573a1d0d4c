//! Verdicts: Valid, Violated or Unknown, with the evidence.
//!
//! A verdict is data first and text second: a [`Violation`] holds a [`SiblingFinding`], and both the
//! sentence and the JSON are made from it (see `explanation.rs`), so that they can never disagree.

use std::{collections::BTreeMap, fmt::Debug};

use serde::{Deserialize, Serialize, Serializer, ser::SerializeMap};
use sibcheck_base::sorting::Gather as _;

use crate::{
    claim::{Claim, Promise},
    figures::VerdictFigures,
    history::{Action, Actions, Clock, Name, OpId, TimeNs},
    siblings::situations::Situations,
};

pub use crate::{
    invariant::{Invariant, Outcome},
    names::UnknownName,
};

/// Actions whose histories can be checked.
pub trait Checkable: Actions {
    /// A finding: what is wrong, as data.
    type Finding: Clone + Debug + PartialEq + Serialize + Send + Sync;
    /// What a verdict counts besides the tests of each invariant.
    type Figures: VerdictFigures + Clone + Default + PartialEq;
}

impl Checkable for Action {
    type Finding = SiblingFinding;
    type Figures = Situations;
}

impl VerdictFigures for Situations {}

/// The verdict on one history. The object is a store of siblings unless `A` names another.
#[derive(Clone, Debug, PartialEq)]
pub struct Verdict<A: Checkable = Action> {
    /// The outcome.
    pub outcome: Outcome,
    /// The claim that was tested.
    pub claim: Claim,
    /// Whether nodes were also required to answer reads from their own state, without going
    /// backwards.
    pub replica_monotonic: bool,
    /// At most one for each key and invariant. They are sorted by cause ([`Invariant`]) and then by
    /// key, so the first is the one to report.
    pub violations: Vec<Violation<A>>,
    /// What could not be tested, and why. Filled even if there are violations.
    pub unknown: Vec<Unknown>,
    /// How often each invariant had something to test.
    pub exercised: ExerciseCounts,
    /// Further counts. For siblings: how often the history got into interesting situations.
    pub figures: A::Figures,
}

impl<A: Checkable> Verdict<A> {
    /// The name of the claim or isolation level that was tested.
    pub fn claim_name(&self) -> &'static str {
        self.figures.claim_name().unwrap_or(self.claim.name())
    }

    /// The promise that was tested.
    pub const fn promise(&self) -> Promise {
        Promise {
            claim: self.claim,
            replica_monotonic: self.replica_monotonic,
        }
    }
}

/// How often each invariant had something to test: a count of zero means that the invariant held
/// vacuously.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "BTreeMap<Invariant, u64>", from = "BTreeMap<Invariant, u64>")]
pub struct ExerciseCounts([u64; Invariant::ALL.len()]);

impl From<ExerciseCounts> for BTreeMap<Invariant, u64> {
    fn from(exercised: ExerciseCounts) -> Self {
        exercised.iter().filter(|(_, times)| *times > 0).gather()
    }
}

impl From<BTreeMap<Invariant, u64>> for ExerciseCounts {
    fn from(times: BTreeMap<Invariant, u64>) -> Self {
        let mut exercised = Self::default();
        for (invariant, tested) in times {
            exercised.add(invariant, tested);
        }
        exercised
    }
}

impl ExerciseCounts {
    /// How often `invariant` had something to test.
    pub const fn count(&self, invariant: Invariant) -> u64 {
        self.0[invariant as usize]
    }

    /// Adds `tested` to the count of `invariant`.
    pub const fn add(&mut self, invariant: Invariant, tested: u64) {
        self.0[invariant as usize] += tested;
    }

    /// Every invariant with its count.
    pub fn iter(&self) -> impl Iterator<Item = (Invariant, u64)> + '_ {
        Invariant::ALL
            .into_iter()
            .map(|invariant| (invariant, self.count(invariant)))
    }
}

/// A violated invariant and its proof.
#[derive(Clone, Debug, PartialEq)]
pub struct Violation<A: Checkable = Action> {
    /// The violated invariant.
    pub invariant: Invariant,
    /// Index into [`crate::history::History::keys`].
    pub key: u32,
    /// The operations that prove it, in the order of their invocation.
    pub evidence: Vec<OpId>,
    /// The number of further violations of this invariant on this key.
    pub more: u64,
    /// What is wrong.
    pub finding: A::Finding,
}

/// What is wrong, as data: operations by number, siblings by their position in an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SiblingFinding {
    /// A read returned a value that no write explains.
    ThinAir {
        /// The read.
        read: OpId,
        /// The sibling.
        sibling: usize,
        /// Why no write explains it.
        origin: ThinAir,
    },
    /// A read returned one write twice.
    Duplicate {
        /// The read.
        read: OpId,
        /// The two siblings.
        siblings: [usize; 2],
    },
    /// A read returned a write together with one that supersedes it.
    Dominated {
        /// The read.
        read: OpId,
        /// The superseded write.
        superseded: OpId,
        /// The write that supersedes it.
        by: OpId,
    },
    /// A read returned more siblings than its writers can have caused.
    TooManySiblings {
        /// The read.
        read: OpId,
        /// The largest possible number of siblings: the number of chains of writes that each cover
        /// the one before.
        chains: usize,
    },
    /// A final read lacks a write that is concurrent with one that it returned.
    SiblingDropped {
        /// The final read.
        read: OpId,
        /// The write it should have returned.
        write: OpId,
        /// The earlier read that returned the write, if it was not acknowledged in time.
        seen_by: Option<OpId>,
        /// The concurrent write that the read returned instead.
        beside: OpId,
    },
    /// A final read lacks a write, and nothing it returned supersedes that write.
    UpdateLost {
        /// The final read.
        read: OpId,
        /// The write it should have returned.
        write: OpId,
        /// The earlier read that returned the write, if it was not acknowledged in time.
        seen_by: Option<OpId>,
        /// The returned sibling that proves that the write is missing. Only for a delete that the
        /// read might have left out, or a write that another one of its client might have
        /// superseded.
        ignored: Option<OpId>,
    },
    /// A final read returned what an earlier read showed to be superseded.
    Resurrected {
        /// The final read.
        read: OpId,
        /// The write that came back.
        write: OpId,
        /// The write that supersedes it.
        by: OpId,
        /// The earlier read, which returned `by`.
        seen_by: OpId,
    },
    /// Two final reads disagree.
    Diverged {
        /// The reads.
        reads: [OpId; 2],
        /// Where they disagree.
        difference: Difference,
    },
    /// A write's clock is not above the clock of a write that its context covers.
    ClockNotAbove {
        /// The covered write.
        lower: OpId,
        /// The answer through which the upper write's client knew it: its acknowledgement or a
        /// read.
        through: OpId,
        /// The write whose clock should be larger.
        upper: OpId,
    },
    /// A write's clock is above that of a write it cannot know.
    FalseDominance {
        /// The write with the smaller clock.
        lower: OpId,
        /// The write with the larger clock.
        upper: OpId,
    },
    /// A write's clock is not above the context that it carried.
    NotAdvanced {
        /// The write.
        write: OpId,
    },
    /// Two writes have the same clock.
    SharedVersion {
        /// The writes.
        writes: [OpId; 2],
    },
    /// A value was returned with a different clock than before.
    VersionChanged {
        /// The write of the value.
        write: OpId,
        /// The operation that first reported its clock: the write itself or a read.
        known_from: OpId,
        /// The read that reported a different clock.
        read: OpId,
    },
    /// Two clocks in one answer are not concurrent.
    OrderedAnswer {
        /// The read.
        read: OpId,
        /// The sibling with the smaller or equal clock, and the other.
        siblings: [usize; 2],
    },
    /// A read's context omits a dot that it returned.
    ContextOmitsDot {
        /// The read.
        read: OpId,
        /// The sibling.
        sibling: usize,
    },
    /// A final read's context omits part of an earlier read's context.
    ContextShrank {
        /// The earlier read.
        earlier: OpId,
        /// The final read.
        read: OpId,
    },
    /// A dot lies in its own past.
    DotInOwnPast {
        /// The write.
        write: OpId,
    },
    /// A coordinator's later dot does not have the larger counter.
    CounterNotGrown {
        /// The write that was acknowledged first.
        earlier: OpId,
        /// The write that was invoked after that.
        later: OpId,
    },
    /// Two reads each lack a write that the other returned.
    ReadsCross {
        /// The reads.
        reads: [OpId; 2],
        /// For each read a write that it returned and the other lacks.
        writes: [OpId; 2],
    },
    /// A read lacks a write that was acknowledged before it began.
    WriteMissed {
        /// The read.
        read: OpId,
        /// The write.
        write: OpId,
        /// The returned sibling that proves that no other write superseded the missing one. Only
        /// for a write that another one of its client might have superseded.
        ignored: Option<OpId>,
    },
    /// A read lacks a write that an earlier read returned.
    ReadWentBack {
        /// The earlier read.
        earlier: OpId,
        /// The later read.
        read: OpId,
        /// The write that only the earlier read returned.
        write: OpId,
        /// The returned sibling that proves that the write is missing. Only if the write might
        /// otherwise have been left out or superseded.
        ignored: Option<OpId>,
    },
    /// A read returned a client's write but lacks what that client had read before it.
    ReadNotFollowed {
        /// The read.
        read: OpId,
        /// The write that it lacks.
        missed: OpId,
        /// The client's read that returned it.
        seen_by: OpId,
        /// The client's later write.
        saw: OpId,
        /// The returned sibling that proves that the write is missing. Only if the write might
        /// otherwise have been left out or superseded.
        ignored: Option<OpId>,
    },
    /// A read lacks a write that happened before it.
    CauseMissed {
        /// The read.
        read: OpId,
        /// A chain from the write to the read. The client of each operation knew the one before: it
        /// had been answered to that client, or the operation returned it.
        chain: Vec<OpId>,
        /// The returned sibling that proves that the write is missing. Only if the write might
        /// otherwise have been left out or superseded.
        ignored: Option<OpId>,
    },
    /// A read returned a write that happened after it.
    CausalCycle {
        /// The read.
        read: OpId,
        /// A chain from the read to the write, as in `CauseMissed`.
        chain: Vec<OpId>,
    },
    /// A read returned several siblings of an atomic register.
    RegisterSplit {
        /// The read.
        read: OpId,
    },
    /// A read returned a value that had been replaced in an atomic register.
    RegisterWentBack {
        /// The read.
        read: OpId,
        /// The write or a read of the returned value, which had completed before `begun` was
        /// invoked. `None` when the read returned nothing, since the register was empty at first.
        #[serde(skip_serializing_if = "Option::is_none")]
        first_done: Option<OpId>,
        /// The write that replaced the value.
        replaced_by: OpId,
        /// The replacing write or a read of it, invoked only after `first_done` had completed.
        begun: OpId,
        /// The replacing write or a read of it, completed before `read` was invoked.
        done: OpId,
    },
    /// The values of an atomic register each had to be present before the next, in a cycle.
    RegisterCircle {
        /// For each value, one of its operations, and one of the next value's that was invoked
        /// after it had completed.
        steps: Vec<[OpId; 2]>,
    },
    /// A read returned a write but lacks one that was acknowledged before that write was invoked.
    WritesReordered {
        /// The read.
        read: OpId,
        /// The write that it lacks.
        missed: OpId,
        /// The later write that it returned.
        saw: OpId,
        /// The returned sibling that proves that the write is missing. Only if the write might
        /// otherwise have been left out or superseded.
        ignored: Option<OpId>,
    },
}

/// Why a returned value comes out of thin air.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ThinAir {
    /// No write wrote it.
    NeverWritten,
    /// It was written to another key.
    OtherKey {
        /// The write.
        write: OpId,
    },
    /// Its tag belongs to a write of another value.
    Altered {
        /// The write.
        write: OpId,
    },
    /// Its write certainly did not take effect.
    Failed {
        /// The write.
        write: OpId,
    },
    /// Its write was invoked only after the read completed, or with the read's answer in its
    /// context.
    NotYetWritten {
        /// The write.
        write: OpId,
    },
}

impl ThinAir {
    /// The write that was found for the value, but does not explain it.
    pub const fn write(self) -> Option<OpId> {
        match self {
            Self::NeverWritten => None,
            Self::OtherKey { write }
            | Self::Altered { write }
            | Self::Failed { write }
            | Self::NotYetWritten { write } => Some(write),
        }
    }
}

/// Where two final reads disagree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Difference {
    /// The siblings.
    Siblings {
        /// For each of the two reads, the writes that only this read returned.
        only: [Vec<OpId>; 2],
    },
    /// The clock of one sibling.
    Version {
        /// The sibling's write.
        write: OpId,
    },
    /// The contexts.
    Contexts,
}

/// Something that could not be tested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unknown {
    /// The key that it concerns; `None` for the whole history.
    pub key: Option<u32>,
    /// Why it could not be tested.
    pub reason: Reason,
}

/// Why something could not be tested.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// There is no violation, but also no key with two writes and an answered read after them.
    NothingTested,
    /// A write was acknowledged, but no final read that could be checked followed on its key.
    NoFinalRead {
        /// The first such write of the key.
        write: OpId,
        /// A final read that did follow, but has a value out of thin air or a duplicate.
        #[serde(skip_serializing_if = "Option::is_none")]
        left_out: Option<OpId>,
    },
    /// Reads may leave tombstones out, and it is unknown whether some read saw a delete of the key.
    /// What that read saw is known only as an interval, which linearizability cannot be decided
    /// from.
    HiddenTombstones,
    /// The clients of the key do not wait for answers, so an apparent conflict may be none, and the
    /// key has too many operations to search for a linearization.
    TooManyOperations,
    /// So many transactions were in flight at once, or have an unknown outcome, that too many orders are possible.
    TooManyOrders,
    /// Nothing in the history could have broken a promised invariant.
    NotExercised {
        /// The invariant.
        invariant: Invariant,
    },
    /// There are too many clients to store the happens-before relation.
    TooManyClients,
    /// The search for a linearization of a register ran out of steps.
    Steps {
        /// The number of steps.
        steps: u64,
    },
    /// The search for a linearization of a register ran out of memory.
    Memory {
        /// The memory limit in bytes.
        bytes: u64,
    },
    /// A register has appends. What a read of it returned comes from several operations, and only
    /// linearizability and convergence are decided then.
    Appends,
    /// The run was stopped at its limit on events and messages. The history does not show this, so
    /// the caller that ran it has to add this reason.
    CutShort {
        /// The number of events after which it was stopped.
        events: u64,
    },
    /// The run was ended because other programs kept the nodes from running. The caller has to add this
    /// reason, too.
    BusyMachine,
    /// The machine could not finish the run or inject one of its faults, or lost evidence. The caller has to add this
    /// reason, too.
    Shortfall {
        /// What happened, and the remedy.
        what: String,
    },
    /// Ids should rise, but are of kinds that have no order.
    UnorderedIds,
    /// Transactions violate an isolation level that nobody declared. The verdict has the violations of that level.
    UndeclaredLevel,
    /// The verdict depends on how a file is read. The text names the options that settle it.
    Assumption(#[serde(skip)] String),
}

/// One operation of the evidence, with real names, ready to be listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProofStep {
    /// Its number in the history.
    pub op: OpId,
    /// The client.
    pub client: Name,
    /// The node; `None` if the history names no nodes.
    pub node: Option<Name>,
    /// What the times mean.
    pub clock: Clock,
    /// When it was invoked.
    pub invoked: TimeNs,
    /// When it completed.
    pub completed: Option<TimeNs>,
    /// The request and the answer: `at 2 ms c2 at n1: write "b" with no context → ok {n1:2}`.
    pub text: String,
}

/// The unit of the times is part of their field names: `invoked_ns` or `invoked_position`.
impl Serialize for ProofStep {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (invoked, completed) = match self.clock {
            Clock::Nanoseconds => ("invoked_ns", "completed_ns"),
            Clock::Positions => ("invoked_position", "completed_position"),
        };
        let mut step = serializer.serialize_map(None)?;
        step.serialize_entry("op", &self.op)?;
        step.serialize_entry("client", &self.client)?;
        if let Some(node) = &self.node {
            step.serialize_entry("node", node)?;
        }
        step.serialize_entry(invoked, &self.invoked)?;
        if let Some(at) = self.completed {
            step.serialize_entry(completed, &at)?;
        }
        step.serialize_entry("text", &self.text)?;
        step.end()
    }
}
