//! The kinds of findings as reports name them, and the form of their explanations.

use std::fmt;

use crate::history::{FaultKind, FaultRecord};

/// A kind of finding. Several objects and invariants may share one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FindingKind {
    /// Its usual name, such as `Stale read`.
    pub name: &'static str,
    /// The bugs that usually cause it, in one sentence; empty if they are not known.
    pub usual_cause: &'static str,
    /// The clauses of that sentence, each with its evidence, if a run can show any.
    causes: &'static [(&'static str, &'static [Precondition])],
}

/// What a run has to show before a cause is named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Precondition {
    Restart,
    LostMessage,
    RepeatedMessage,
}

impl Precondition {
    /// Whether a fault has had this effect.
    fn is_given_by(self, fault: &FaultRecord) -> bool {
        use FaultKind::{Crash, Duplicate, Loss, Partition, PowerLoss, ServiceLoss, Stop};
        match self {
            Self::Restart => fault.may_have_forgotten(),
            Self::LostMessage => {
                let loses = matches!(
                    fault.kind,
                    Loss | ServiceLoss | Partition(_) | Crash(_) | PowerLoss(_) | Stop(_)
                );
                loses && fault.messages > 0
            }
            Self::RepeatedMessage => fault.kind == Duplicate && fault.messages > 0,
        }
    }
}

/// A finding in words. It displays as its headline: `Stale read: c1 read …`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// Its kind.
    pub kind: FindingKind,
    /// What went wrong: one short sentence with a full stop.
    pub summary: String,
    /// Why that is a violation, one sentence each.
    pub details: Vec<String>,
    /// The usual causes for which the run has evidence, in one sentence; empty if there are none.
    pub usual_cause: String,
}

impl FindingKind {
    /// Whether a value was read that nobody wrote.
    pub fn is_garbage_read(self) -> bool {
        self == GARBAGE_READ
    }

    /// Whether a value was read that no write can explain, so that another initial value might.
    pub fn lacks_a_write(self) -> bool {
        [GARBAGE_READ, FUTURE_READ, ABORTED_READ].contains(&self)
    }

    /// A finding of this kind. The summary lacks its full stop.
    pub fn explain(self, summary: impl Into<String>) -> Explanation {
        Explanation {
            kind: self,
            summary: summary.into() + ".",
            details: Vec::new(),
            usual_cause: String::new(),
        }
    }
}

impl Explanation {
    /// Names the causes for which these faults are evidence.
    pub(crate) fn name_causes(&mut self, faults: &[FaultRecord]) {
        let is_given =
            |evidence: &Precondition| faults.iter().any(|fault| evidence.is_given_by(fault));
        let causes = self
            .kind
            .causes
            .iter()
            .filter(|(_, evidence)| evidence.iter().any(is_given));
        self.usual_cause = match &causes.map(|(cause, _)| *cause).collect::<Vec<_>>()[..] {
            [] => String::new(),
            [only] => format!("{only}."),
            [others @ .., last] => format!("{}, or {last}.", others.join(", ")),
        };
    }

    /// Adds details, which lack their full stops.
    pub(crate) fn with_all(mut self, details: impl IntoIterator<Item = String>) -> Self {
        let details = details.into_iter().map(|detail| detail + ".");
        self.details.extend(details);
        self
    }

    /// Adds a detail, which lacks its full stop.
    pub(crate) fn with(self, detail: impl Into<String>) -> Self {
        self.with_all([detail.into()])
    }

    /// Notes that Maelstrom would accept the history, if `is_stricter`.
    pub(crate) fn stricter_than_maelstrom(self, is_stricter: bool) -> Self {
        self.with_all(is_stricter.then(|| "Maelstrom does not check this".to_owned()))
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind.name, self.summary)
    }
}

/// Joins alternatives into a sentence.
macro_rules! sentence {
    ($only:literal) => { concat!($only, ".") };
    ($first:literal, $last:literal) => { concat!($first, ", or ", $last, ".") };
    ($first:literal, $($rest:literal),+) => { concat!($first, ", ", sentence!($($rest),+)) };
}

macro_rules! kinds {
    ($($constant:ident = $name:literal, $($cause:literal $(if $need:ident)?),+;)*) => {
        $(pub(crate) const $constant: FindingKind = FindingKind {
            name: $name,
            usual_cause: sentence!($($cause),+),
            causes: &[$(($cause, &[$(Precondition::$need)?])),+],
        };)*

        impl FindingKind {
            /// The kinds that the built-in checkers report.
            pub const ALL: &'static [Self] = &[$($constant),*];
        }
    };
}

kinds! {
    LOST_WRITE = "Lost write",
        "the write is acknowledged before it is durable" if Restart,
        "a lost message is not resent" if LostMessage,
        "replication overwrites it";
    STALE_READ = "Stale read",
        "a lagging replica or a deposed leader serves the read",
        "a restart lost the write" if Restart,
        "the write was acknowledged too early",
        "an old write ran twice";
    NON_MONOTONIC_READ = "Non-monotonic read",
        "the later read reached a replica that lags",
        "a restart lost state" if Restart;
    DIVERGENCE = "Divergence",
        "a lost replication message is never resent" if LostMessage,
        "merging depends on the order of arrival";
    GARBAGE_READ = "Garbage read",
        "values or keys are changed by serialization, or a response goes to the wrong request";
    ABORTED_READ = "Aborted read",
        "a write is visible before it commits, or a definite error is returned although it may still apply";
    FUTURE_READ = "Future read",
        "a response is matched with the wrong request, or the recorded times are wrong";
    REORDERED_WRITES = "Reordered writes",
        "replicas apply a write without waiting for the earlier ones";
    CAUSALITY_VIOLATION = "Causality violation",
        "a replica exposes a write before the writes that it depends on have arrived";
    CROSSED_READS = "Crossed reads",
        "two replicas serve reads from their own state while writes are still being replicated";
    LOST_UPDATE = "Lost update",
        "the check and the write are not atomic",
        "two nodes accept writes at the same time",
        "a restart loses a write" if Restart;
    NOT_LINEARIZABLE = "Not linearizable",
        "a replica lags",
        "two nodes act as leader",
        "a retry runs twice",
        "a restart loses a write" if Restart,
        "a new leader drops committed entries";

    DROPPED_SIBLING = "Dropped sibling",
        "a merge keeps one version (last writer wins) instead of all concurrent ones",
        "the only copy was lost" if Restart;
    SUPERSEDED_SIBLING = "Superseded sibling",
        "a write ignores part of its context, or a merge does not remove dominated versions";
    DUPLICATE_SIBLING = "Duplicate sibling",
        "a retried, forwarded or replicated write is given a new version";
    SIBLING_EXPLOSION = "Sibling explosion",
        "plain version vectors with one entry per server cannot tell which sibling a write replaces; use dots";
    UNEXPECTED_SIBLINGS = "Unexpected siblings",
        "the store keeps concurrent writes, so it is no atomic register; check a weaker claim";
    RESURRECTED_VALUE = "Resurrected value",
        "a tombstone is dropped before all replicas have it",
        "old state overwrites newer state";
    REUSED_VERSION = "Reused version",
        "a counter is lost in a restart" if Restart,
        "a counter is derived from the client's context",
        "two writers share an id";
    VERSION_REGRESSION = "Version regression",
        "a counter is not durable" if Restart,
        "versions follow a wall clock";
    CHANGED_VERSION = "Changed version",
        "replication increments or merges the clock of a stored value",
        "a read changes a stored clock";
    FALSE_DOMINANCE = "False dominance",
        "the new clock is derived from the stored clock instead of the client's context";
    FALSE_CONCURRENCY = "False concurrency",
        "the new clock omits entries of the client's context, or entries are pruned";
    CLOCK_NOT_ADVANCED = "Clock not advanced",
        "the write does not increment its entry, or drops entries of its context";
    ORDERED_SIBLINGS = "Ordered siblings",
        "clocks are compared wrongly, for example when an entry is missing on one side";
    INCOMPLETE_CONTEXT = "Incomplete context",
        "the context is built from some of the siblings only, or forgets superseded versions";
    DOT_IN_OWN_PAST = "Dot in its own past",
        "the dot is added to the version vector before the vector is stored as its past";

    ALTERED_ECHO = "Altered echo",
        "the payload is re-encoded, or a response goes to the wrong request";
    DUPLICATE_ID = "Duplicate id",
        "ids lack the node's name",
        "a counter restarts after a crash" if Restart;
    ID_OUT_OF_ORDER = "Id out of order",
        "two nodes give out ids at once",
        "a clock goes back",
        "the limit of a batch of ids is not saved" if Restart;
    DUPLICATE_ELEMENT = "Duplicate element",
        "a retried or duplicated message is applied each time that it arrives" if RepeatedMessage;
    WRONG_SUM = "Wrong sum",
        "an increment is lost or applied twice, or a read is served from a stale copy";
    OFFSET_CONFLICT = "Offset conflict",
        "several nodes assign offsets without a single owner or a compare-and-set";
    OFFSETS_OUT_OF_ORDER = "Offsets out of order",
        "offsets come from separate counters, or a poll does not sort and filter its messages";
    SKIPPED_MESSAGE = "Skipped message",
        "a poll is served by a replica with a gap in its log";
    UNCOMMITTED_OFFSET = "Uncommitted offset",
        "the last offset of the log, or a default, is returned in place of the committed one";

    WRITE_CYCLE = "Write cycle",
        "transactions apply their writes key by key, without locks or one commit order";
    CIRCULAR_INFORMATION_FLOW = "Circular information flow",
        "transactions read writes that are not committed yet";
    READ_SKEW = "Read skew",
        "reads do not come from one snapshot, or the snapshot lacks a transaction that has committed";
    FRACTURED_READ = "Fractured read",
        "the writes of a transaction become visible one by one";
    LONG_FORK = "Long fork",
        "replicas apply committed transactions in different orders";
    WRITE_SKEW = "Write skew",
        "a commit validates the keys that it writes but not those that it read, as in snapshot isolation";
    NOT_SERIALIZABLE = "Not serializable",
        "replicas run transactions on their own",
        "transactions interleave without concurrency control";
    INTERMEDIATE_READ = "Intermediate read",
        "writes are applied in place before their transaction commits";
    INTERNAL_INCONSISTENCY = "Internal inconsistency",
        "reads bypass the transaction's write buffer or its snapshot";
    INCOMPATIBLE_ORDER = "Incompatible order",
        "replicas apply appends in the order of their arrival";
    MISMATCHED_RESPONSE = "Mismatched response",
        "the response omits or reorders micro-operations, or goes to the wrong request";
    NEGATIVE_BALANCE = "Negative balance",
        "the balance is checked and debited in separate steps";
    WRONG_VERSION = "Wrong version",
        "versions are searched in the order of their arrival, or the read timestamp is ignored";
    BROKEN_REGION_MAP = "Broken region map",
        "a split is not atomic, or the ends of ranges are compared wrongly";
}
