//! The read modes (thesis §6.4), and the safeguards that planted bugs omit.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

/// How a leader makes reads linearizable.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    IntoStaticStr,
    VariantArray,
    Serialize,
    Deserialize,
)]
#[strum(serialize_all = "kebab-case")]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// `ReadIndex`: the leader responds once a majority has acknowledged a new heartbeat round.
    #[default]
    Index,
    /// The leader appends the read to the log, like a write.
    Log,
    /// Lease reads: after a majority has confirmed a read that the leader received directly, it serves such reads at once
    /// for as long as no other leader can be elected. This is safe only if its wall clock neither runs too slowly nor
    /// jumps back.
    Lease,
}

impl Reads {
    /// Why reads are linearizable, in a few words.
    pub(crate) const fn claim_because(self) -> &'static str {
        match self {
            Self::Index => "a leader that a majority follows answers reads",
            Self::Log => "reads are entries of the log, too",
            Self::Lease => {
                "nobody else is elected while a leader answers reads alone, if its clock is right"
            }
        }
    }
}

impl fmt::Display for Reads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.into())
    }
}

/// The error for a string that names no read mode.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no way to read: use raft, raft:log or raft:lease")]
pub struct UnknownReads(String);

impl FromStr for Reads {
    type Err = UnknownReads;

    fn from_str(text: &str) -> Result<Self, UnknownReads> {
        let mut all = Self::VARIANTS.iter().copied();
        let found = all.find(|reads| <&str>::from(reads) == text);
        found.ok_or_else(|| UnknownReads(text.to_owned()))
    }
}

/// A part of the algorithm that a planted bug may omit. A correct node has them all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Safeguard {
    /// The hard state and log entries are durable before any message that depends on them is sent.
    SyncBeforeSend,
    /// A node votes only for a candidate whose log is at least as up to date as its own (paper §5.4.1).
    ElectionRestriction,
    /// A write is acknowledged only once it is committed.
    CommitBeforeResponse,
    /// An entry of an earlier term is committed only together with one of the current term (paper §5.4.2).
    CommitCurrentTermOnly,
    /// A new leader commits a no-op entry, since it does not know the commit index before (paper §8).
    NoOpAtTermStart,
    /// A leader confirms its leadership with a round of heartbeats before it serves a read.
    ReadIndex,
    /// Only the leader serves linearizable reads.
    LeaderOnlyReads,
    /// A leader's lease ends before another leader can be elected.
    ShortLease,
    /// A forwarded request that is in the log twice is applied once.
    DeduplicateRequests,
    /// A write that its client retries is recognized by the client's sequence number.
    DeduplicateRetries,
    /// Snapshots include the client sessions that deduplicate requests.
    SessionsInSnapshots,
    /// A node that has lost its disk joins as a new member instead of voting as the old one.
    NewDiskRejoins,
    /// A transaction is one log entry.
    AtomicTransactions,
}

/// The safeguards of a node: all, unless a planted bug omits one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Safeguards {
    pub(super) omitted: Option<Safeguard>,
}

impl Safeguards {
    pub(super) fn has(self, safeguard: Safeguard) -> bool {
        self.omitted != Some(safeguard)
    }
}
