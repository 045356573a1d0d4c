//! The parts of the stores `raft` and `dynamo` that planted bugs omit.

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
    /// A forwarded request that arrives twice is applied once.
    DeduplicateRequests,
    /// A write that its client retries is recognized by the client's sequence number.
    DeduplicateRetries,
    /// Snapshots include the client sessions that deduplicate requests.
    SessionsInSnapshots,
    /// A node that has lost its disk joins as a new member instead of voting as the old one.
    NewDiskRejoins,
    /// A transaction is one log entry.
    AtomicTransactions,
    /// A commit validates and writes in one step.
    AtomicValidation,
    /// A commit validates the keys that it only read, too.
    ValidateReads,
    /// A snapshot read returns no version that was committed after the snapshot.
    SnapshotReads,
    /// Of two concurrent transactions that write a key, only the first to commit succeeds.
    FirstCommitterWins,
    /// Garbage collection records its safe point, and refuses readers below it.
    SafePoint,
    /// The key at which a region is split belongs to the right half alone.
    ExclusiveEnd,
    /// A region refuses a write that was routed by an earlier epoch.
    EpochCheck,
    /// The primary key is committed before any secondary one.
    PrimaryFirst,
    /// A lock is rolled back only if its primary key says that the transaction aborted.
    AskPrimary,
    /// Every timestamp is replicated before it is handed out.
    ReplicatedOracle,
    /// A write outside the first region gets its timestamp from the oracle.
    OrderedWrites,
    /// The rejection of a heartbeat of an earlier term confirms no round of the current one.
    RoundsOfOneTerm,
    /// Hinted keys are sent to their owners.
    HandOff,
    /// A key that changed during its handoff is sent again.
    HandOffLateWrites,
    /// Tombstones are handed off like values.
    HandOffDeletes,
    /// New owners serve reads alone only after the old ones have handed off their keys.
    AwaitHandOff,
    /// A node that reaps a key takes a new actor name, so that old contexts and tombstones cover no new write.
    NewNameAfterReaping,
    /// A delete supersedes only what its context covers.
    DeleteByContext,
    /// The digest of a key depends on its versions.
    VersionsInDigests,
    /// A read waits for its quorum even if the coordinator has a copy.
    ReadQuorum,
    /// A suspected node is still asked, and is no longer suspected once it is heard.
    SuspicionEnds,
    /// Leader stickiness ends when the leader stays silent.
    StickinessEnds,
    /// A handoff is stored whole, however many keys it has.
    WholeHandOff,
    /// Anti-entropy compares all keys of a leaf.
    WholeLeaves,
    /// A follower installs a snapshot of any size.
    WholeSnapshots,
}

impl Safeguard {
    /// The number of keys or items beyond which a node without it goes wrong.
    const fn threshold(self) -> usize {
        match self {
            Self::WholeHandOff => 64,
            Self::WholeLeaves => 8,
            Self::WholeSnapshots => 256,
            _ => 0,
        }
    }
}

/// The safeguards of a node: all, unless a planted bug omits one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Safeguards {
    pub(crate) omitted: Option<Safeguard>,
}

impl Safeguards {
    pub(crate) fn has(self, safeguard: Safeguard) -> bool {
        self.omitted != Some(safeguard)
    }

    /// The most keys or items that the part with this safeguard handles.
    pub(crate) fn limit(self, safeguard: Safeguard) -> usize {
        if self.has(safeguard) {
            usize::MAX
        } else {
            safeguard.threshold()
        }
    }
}
