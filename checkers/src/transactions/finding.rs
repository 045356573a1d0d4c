//! What can be wrong with transactions, by the names of Adya (1999) and of Elle.

use serde::Serialize;

use super::level::{Isolation, Level};
use crate::{anomaly::Anomaly, claim::Claim, history::OpId, invariant::Invariant};

/// Why one transaction precedes another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Dependency {
    /// The second overwrote what the first wrote.
    Ww,
    /// The second read what the first wrote.
    Wr,
    /// The second overwrote what the first read: an anti-dependency.
    Rw,
    /// One client made them in this order.
    Process,
    /// The first completed before the second was invoked.
    Realtime,
    /// A third transaction had seen the first, and read from the second a key that both wrote.
    Forced,
}

impl Dependency {
    /// Its name in proofs.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// An edge of a cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Edge {
    /// The transaction that comes first.
    pub from: OpId,
    /// The transaction that comes second.
    pub to: OpId,
    /// Why.
    pub dependency: Dependency,
    /// The key, as an index into the history's keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<u32>,
    /// The third transaction of [`Dependency::Forced`], or the final read that shows an overwrite. For
    /// [`Dependency::Realtime`] it is the first transaction, if only its snapshot precedes the second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reader: Option<OpId>,
    /// Whether no read shows this order of two versions, but the other order also leads to a cycle.
    pub is_inferred: bool,
}

/// An anomaly that needs no cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Local {
    MismatchedResponse,
    GarbageRead,
    DuplicateElements,
    LostWrite,
    Divergence,
    DirtyUpdate,
    AbortedRead,
    IntermediateRead,
    FutureRead,
    IncompatibleOrder,
    MissedOwnWrite,
    NonRepeatableRead,
    LostUpdate,
    WrongTotal,
    NegativeBalance,
    VersionReused,
    VersionRegression,
    StaleVersion,
    FutureVersion,
    RegionGap,
    RegionOverlap,
    WrongRegion,
}

impl Local {
    /// The weakest isolation that forbids it, its name, and the rule that it breaks.
    #[expect(clippy::too_many_lines, reason = "a table")]
    pub(super) const fn facts(self) -> (Isolation, &'static str, &'static str) {
        use Isolation::{
            MonotonicReadCommitted, ReadAtomic, ReadCommitted, ReadUncommitted, Snapshot,
        };
        match self {
            Self::MismatchedResponse => (
                ReadUncommitted,
                "mismatched-response",
                "a response has the micro-operations of its request",
            ),
            Self::GarbageRead => (
                ReadUncommitted,
                "garbage-read",
                "every value that is read was written",
            ),
            Self::DuplicateElements => (
                ReadUncommitted,
                "duplicate-elements",
                "a list has each appended element once",
            ),
            Self::Divergence => (
                ReadUncommitted,
                "divergence",
                "all nodes return the same in the end",
            ),
            Self::LostWrite => (
                ReadUncommitted,
                "lost-write",
                "committed writes reach every node",
            ),
            Self::DirtyUpdate => (
                ReadCommitted,
                "dirty-update",
                "no committed write builds on an aborted one",
            ),
            Self::AbortedRead => (
                ReadCommitted,
                "G1a",
                "nothing that an aborted transaction wrote is read",
            ),
            Self::IntermediateRead => (
                ReadCommitted,
                "G1b",
                "others read only a transaction's last write of a key",
            ),
            Self::FutureRead => (
                ReadCommitted,
                "future-read",
                "a transaction does not read what it writes later",
            ),
            Self::IncompatibleOrder => (
                ReadCommitted,
                "incompatible-order",
                "the elements of a list have one order",
            ),
            Self::MissedOwnWrite => (
                MonotonicReadCommitted,
                "internal",
                "a transaction reads its own writes",
            ),
            Self::NonRepeatableRead => (
                ReadAtomic,
                "internal",
                "a transaction reads the same each time",
            ),
            Self::LostUpdate => (
                Snapshot,
                "lost-update",
                "no two transactions read a version and both replace it",
            ),
            Self::WrongTotal => (
                Snapshot,
                "wrong-total",
                "transfers keep the sum of all balances",
            ),
            Self::NegativeBalance => (Snapshot, "negative-value", "no balance is negative"),
            Self::VersionReused => (
                ReadUncommitted,
                "version-reused",
                "a version number stands for one value of its key",
            ),
            Self::VersionRegression => (
                ReadUncommitted,
                "version-regression",
                "a write has a greater version number than what it replaced",
            ),
            Self::StaleVersion => (
                ReadUncommitted,
                "stale-version",
                "a read returns the latest version up to its timestamp",
            ),
            Self::FutureVersion => (
                ReadUncommitted,
                "future-version",
                "a read returns no version after its timestamp",
            ),
            Self::RegionGap => (ReadUncommitted, "region-gap", "every key is in a region"),
            Self::RegionOverlap => (
                ReadUncommitted,
                "region-overlap",
                "no key is in two regions",
            ),
            Self::WrongRegion => (
                ReadUncommitted,
                "wrong-region",
                "a key is served by the region that holds it",
            ),
        }
    }
}

/// What is wrong with a history of transactions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct TransactionFinding(pub(super) Proof);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Proof {
    /// Shown by one micro-operation of `transaction`, and perhaps one `other` transaction.
    Local {
        kind: Local,
        transaction: OpId,
        step: u32,
        other: Option<OpId>,
        #[serde(skip)]
        version: Option<u32>,
    },
    Cycle {
        edges: Vec<Edge>,
        /// The level with session order whose rule forced an edge.
        #[serde(skip)]
        forced_by: Option<Level>,
        /// How the readers of forced edges had seen their first transactions.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        seen: Vec<Edge>,
    },
    /// No order of these transactions explains what `stuck` read.
    NoOrder {
        transactions: Vec<OpId>,
        stuck: OpId,
    },
}

/// A name of a cycle, alone and with each order.
macro_rules! with_orders {
    ($name:literal) => {
        [
            $name,
            concat!($name, "-process"),
            concat!($name, "-realtime"),
        ]
    };
}

impl TransactionFinding {
    /// The edges of its cycle; none if it is no cycle.
    pub fn cycle(&self) -> &[Edge] {
        match &self.0 {
            Proof::Cycle { edges, .. } => edges,
            Proof::Local { .. } | Proof::NoOrder { .. } => &[],
        }
    }

    /// Its kind.
    pub fn anomaly(&self) -> Anomaly {
        let mut invariant = Invariant::StrictSerializability;
        let (name, statement) = match &self.0 {
            Proof::Local { kind, .. } => {
                invariant = match kind {
                    Local::GarbageRead | Local::AbortedRead | Local::IntermediateRead => {
                        Invariant::NoThinAir
                    }
                    Local::Divergence => Invariant::Convergence,
                    Local::LostWrite => Invariant::NoLostUpdate,
                    _ => invariant,
                };
                (kind.facts().1, kind.facts().2)
            }
            Proof::NoOrder { .. } => (
                "no-serial-order",
                "one order of all transactions explains every read",
            ),
            Proof::Cycle {
                forced_by: Some(level),
                ..
            } => match (level.guarantees, level.isolation) {
                (Some(Claim::Session), _) => (
                    "session-violation",
                    "one order of a key's writes keeps all four session guarantees",
                ),
                (Some(claim), _) => return claim.adds()[0].into(),
                (None, Isolation::MonotonicReadCommitted) => (
                    "non-monotonic-read",
                    "later reads of a transaction see the writers that earlier ones saw",
                ),
                (None, Isolation::ReadAtomic) => (
                    "fractured-read",
                    "a transaction sees all writes of another or none, and those of its own session",
                ),
                (None, _) => (
                    "causality-violation",
                    "a transaction sees every write in its causal past",
                ),
            },
            Proof::Cycle { edges, .. } => classify(edges),
        };
        Anomaly::new(name, statement, invariant)
    }
}

/// Adya's name of a cycle, and the rule that it breaks.
fn classify(edges: &[Edge]) -> (&'static str, &'static str) {
    let count = |wanted| {
        edges
            .iter()
            .filter(|edge| edge.dependency == wanted)
            .count()
    };
    let is_rw = |at: usize| edges[at % edges.len()].dependency == Dependency::Rw;
    let (names, statement) = match count(Dependency::Rw) {
        0 if count(Dependency::Wr) == 0 => (with_orders!("G0"), "overwrites form no cycle"),
        0 => (with_orders!("G1c"), "reads and overwrites form no cycle"),
        1 => (
            with_orders!("G-single-item"),
            "no cycle has exactly one anti-dependency",
        ),
        _ if (0..edges.len()).any(|at| is_rw(at) && is_rw(at + 1)) => {
            (with_orders!("G2-item"), "dependencies form no cycle")
        }
        _ => (
            with_orders!("G-nonadjacent-item"),
            "every cycle has two anti-dependencies in a row",
        ),
    };
    let order = if count(Dependency::Realtime) > 0 {
        2
    } else {
        usize::from(count(Dependency::Process) > 0)
    };
    (names[order], statement)
}
