//! The table of built-in stores. A store or a planted bug is one row here.
//!
//! Plans are drawn for a row's *base*, a correct configuration. The row's name is what the command line takes, and what
//! reports and saved plans show.

use sibcheck_base::invariant::Invariant;

use crate::{
    StoreName::{self, Dotted, Dynamo, Raft, RaftTransactions, Versioned},
    dynamo::{Detector, Disks, Durable, Hints, Names, Quorums, Reaping, Trees, Views},
    faulty::{
        Mutation::{self, Nothing, Omit, Reconfigure, Replace},
        Step,
    },
    raft::Reads,
    safeguards::Safeguard,
};

/// A built-in store.
#[derive(Debug)]
pub(crate) struct Row {
    pub(crate) name: &'static str,
    /// What it is, in one line.
    pub(crate) summary: &'static str,
    pub(crate) base: StoreName,
    pub(crate) bug: Option<PlantedBug>,
    /// Set for a control of the checker of transactions, which takes only sizes and faults from its base.
    pub(crate) isolation: Option<Isolation>,
    /// The dialect whose plans it gets, if it gets those of programs.
    pub(crate) dialect: Option<&'static str>,
}

/// What a control of the checker of transactions gives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Isolation {
    /// Read committed.
    ReadCommitted,
    /// Snapshot isolation.
    Snapshot,
    /// Serializability.
    Serializable,
}

/// A small change to a correct store, modelled on a bug that a real store had: a positive control for the checks.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct PlantedBug {
    /// One line for help texts.
    pub summary: &'static str,
    /// The invariant that must be among those reported as violated.
    pub breaks: Invariant,
    pub(crate) mutation: Mutation,
}

impl Row {
    const fn correct(name: &'static str, base: StoreName, summary: &'static str) -> Self {
        Self {
            name,
            summary,
            base,
            bug: None,
            isolation: None,
            dialect: None,
        }
    }

    const fn transactional(
        name: &'static str,
        isolation: Isolation,
        summary: &'static str,
    ) -> Self {
        Self {
            isolation: Some(isolation),
            dialect: Some("txn-list-append"),
            ..Self::correct(name, Versioned, summary)
        }
    }

    /// The store `raft` with the clients of a dialect.
    const fn speaking(name: &'static str, dialect: &'static str, summary: &'static str) -> Self {
        Self {
            dialect: Some(dialect),
            ..Self::correct(name, RaftTransactions, summary)
        }
    }

    /// A correct store without one safeguard, whose transactions are then not isolated as it claims.
    const fn without(
        name: &'static str,
        correct: &Self,
        omitted: Safeguard,
        summary: &'static str,
    ) -> Self {
        Self {
            dialect: correct.dialect,
            ..Self::bug(
                name,
                correct.base,
                Omit(omitted),
                Invariant::StrictSerializability,
                summary,
            )
        }
    }

    const fn bug(
        name: &'static str,
        base: StoreName,
        mutation: Mutation,
        breaks: Invariant,
        summary: &'static str,
    ) -> Self {
        Self {
            name,
            summary,
            base,
            bug: Some(PlantedBug {
                summary,
                breaks,
                mutation,
            }),
            isolation: None,
            dialect: None,
        }
    }
}

/// Strict quorums with N owners, R reads and W writes.
const fn quorums(owners: u8, reads: u8, writes: u8) -> Quorums {
    Quorums {
        owners,
        reads,
        writes,
        sloppy: false,
        background: false,
        blocking: false,
        detector: Detector::Requests,
    }
}

/// With a single owner, the node that stands in for it has the only copy.
const STAND_IN: Quorums = Quorums {
    sloppy: true,
    ..quorums(1, 1, 1)
};

/// All five nodes own every key, so each uses its own dots, and two disks can be lost.
const TWO_SPARE_DISKS: Quorums = Quorums {
    blocking: true,
    ..quorums(5, 3, 3)
};

pub(crate) const OCC: Row = Row::speaking(
    "raft:occ",
    "store-2pc-occ",
    "raft with optimistic transactions",
);
const SNAPSHOTS: Row = Row::speaking(
    "raft:snapshots",
    "store-2pc-snapshots",
    "raft with snapshot isolation",
);
const REGIONS: Row = Row::speaking(
    "raft:regions",
    "store-regions",
    "raft with regions that split",
);
const TWO_PHASES: Row = Row::speaking(
    "raft:2pc",
    "store-2pc-transactions",
    "raft with two-phase commit across regions",
);

/// The correct stores. Other quorums and ways to read are parsed from the name.
pub(crate) static CORRECT: &[Row] = &[
    Row::correct("versioned", Versioned, "siblings with vector clocks"),
    Row::correct("dotted", Dotted, "siblings with dotted version vectors"),
    Row::correct(
        "dynamo",
        Dynamo(quorums(3, 2, 2)),
        "ring, quorums, hinted handoff, read repair",
    ),
    Row::correct("raft", Raft(Reads::Index), "linearizable registers on Raft"),
    Row::correct(
        "raft:transactions",
        RaftTransactions,
        "raft with transactions of one request",
    ),
    OCC,
    SNAPSHOTS,
    Row::speaking("raft:mvcc", "store-mvcc", "raft with reads at a timestamp"),
    REGIONS,
    TWO_PHASES,
    Row::transactional(
        "txn:read-committed",
        Isolation::ReadCommitted,
        "one node, exactly read committed",
    ),
    Row::transactional(
        "txn:snapshot-isolation",
        Isolation::Snapshot,
        "one node, exactly snapshot isolation",
    ),
    Row::transactional(
        "txn:serializable",
        Isolation::Serializable,
        "one node, serializable",
    ),
];

/// The planted bugs. Add new ones at the end: the first rows correspond to the variants of the released `Flaw`.
pub(crate) static BUGS: &[Row] = &[
    Row::bug(
        "faulty:last-writer-wins",
        Versioned,
        Replace(Step::LastWriterWins),
        Invariant::SiblingPreservation,
        "the version that arrives last replaces all others",
    ),
    // Every write advances the coordinator's entry, even a blind one. So the new clock dominates a
    // concurrent sibling that was written through the same node, which is then dropped (Preguiça et al.
    // 2010, §3).
    Row::bug(
        "faulty:server-id-clock",
        Versioned,
        Replace(Step::ServerIdClock),
        Invariant::NoLostUpdate,
        "a blind write advances the node's entry and dominates a concurrent sibling",
    ),
    Row::bug(
        "faulty:never-supersede",
        Versioned,
        Replace(Step::NeverSupersede),
        Invariant::Dominance,
        "superseded versions are never removed",
    ),
    // The new dot comes from the client's context instead of the coordinator's counter: two
    // writes from one context get the same dot, and merging keeps only one of them.
    Row::bug(
        "faulty:dot-from-context",
        Dotted,
        Replace(Step::DotFromContext),
        Invariant::ClockIdentity,
        "a new dot is taken from the context, not from the counter",
    ),
    Row::bug(
        "faulty:reconcile-one-parent",
        Versioned,
        Replace(Step::ReconcileOneParent),
        Invariant::Dominance,
        "resolving siblings keeps only one parent's clock",
    ),
    Row::bug(
        "faulty:ack-before-durable",
        Dotted,
        Replace(Step::AckBeforeDurable),
        Invariant::NoLostUpdate,
        "writes are acknowledged before they are durable",
    ),
    Row::bug(
        "faulty:overwrite-on-replication",
        Dotted,
        Replace(Step::OverwriteOnMerge),
        Invariant::NoLostUpdate,
        "replication overwrites the local siblings instead of merging",
    ),
    Row::bug(
        "faulty:merge-equal-values",
        Dotted,
        Replace(Step::MergeEqualValues),
        Invariant::SiblingPreservation,
        "siblings with equal values are merged into one",
    ),
    Row::bug(
        "faulty:wall-clock-dots",
        Dotted,
        Replace(Step::WallClockDots),
        Invariant::ClockIdentity,
        "dots are counted by the node's wall clock, which may jump back",
    ),
    Row::bug(
        "faulty:write-quorum-short",
        Dynamo(quorums(3, 2, 2)),
        Reconfigure(|rules| rules.enough = |wanted| wanted.saturating_sub(1)),
        Invariant::RegularReads,
        "writes are acknowledged after W - 1 replicas",
    ),
    // Quorums are sloppy (nodes other than a key's owners count), but the store promises that every read
    // sees every acknowledged write.
    Row::bug(
        "faulty:sloppy-quorum-strict",
        Dynamo(Quorums {
            sloppy: true,
            ..quorums(3, 2, 2)
        }),
        Nothing,
        Invariant::RegularReads,
        "quorums count fallback nodes, although the store claims strict quorums",
    ),
    // Reads ask one node only, so the other owners do not hide what it lost.
    Row::bug(
        "faulty:repair-overwrites",
        Dynamo(quorums(3, 1, 1)),
        Replace(Step::OverwriteOnMerge),
        Invariant::NoLostUpdate,
        "read repair and replication overwrite instead of merging",
    ),
    Row::bug(
        "faulty:hint-in-memory",
        Dynamo(STAND_IN),
        Reconfigure(|rules| rules.hints = Hints::InMemory),
        Invariant::NoLostUpdate,
        "hints are not durable, so a crash loses them",
    ),
    Row::bug(
        "faulty:hint-written-anew",
        Dynamo(STAND_IN),
        Reconfigure(|rules| rules.hints = Hints::WrittenAnew),
        Invariant::NoDuplicateSibling,
        "hinted handoff gives a write a second dot",
    ),
    Row::bug(
        "faulty:actor-reused",
        Dynamo(STAND_IN),
        Reconfigure(|rules| {
            rules.hints = Hints::SameName;
            rules.names = Names::Kept;
        }),
        Invariant::ClockIdentity,
        "a node that gets a key back reuses its actor id and its dots",
    ),
    Row::bug(
        "faulty:counter-lost",
        Dynamo(quorums(3, 2, 2)),
        Reconfigure(|rules| {
            rules.durable = Durable::Later;
            rules.names = Names::Kept;
        }),
        Invariant::ClockIdentity,
        "a dot is replicated before its counter is durable",
    ),
    // With a single owner, nodes with different members read and write different copies.
    Row::bug(
        "faulty:views-disagree",
        Dynamo(quorums(1, 1, 1)),
        Reconfigure(|rules| rules.views = Views::Disagreeing),
        Invariant::RegularReads,
        "during a membership change, nodes use different rings",
    ),
    Row::bug(
        "faulty:reaped-early",
        Dynamo(quorums(3, 2, 2)),
        Reconfigure(|rules| rules.reaping = Reaping::Early),
        Invariant::RegularReads,
        "tombstones are reaped before all replicas have them",
    ),
    Row::bug(
        "faulty:disk-forgotten",
        Dynamo(TWO_SPARE_DISKS),
        Reconfigure(|rules| {
            rules.disks = Disks::TakenForOne;
            rules.names = Names::Kept;
        }),
        Invariant::ClockIdentity,
        "a node that has lost its disk reuses its dots",
    ),
    Row::bug(
        "faulty:old-disk-trusted",
        Dynamo(TWO_SPARE_DISKS),
        Reconfigure(|rules| rules.names = Names::Kept),
        Invariant::ClockIdentity,
        "a node that is restored from a backup reuses its dots",
    ),
    // All five nodes own every key, and each answers reads alone.
    Row::bug(
        "faulty:tree-without-deletes",
        Dynamo(Quorums {
            background: true,
            ..quorums(5, 1, 1)
        }),
        Reconfigure(|rules| rules.trees = Trees::WithoutTombstones),
        Invariant::Convergence,
        "deletes do not update the Merkle tree, so anti-entropy misses them",
    ),
    Row::bug(
        "faulty:stale-leader",
        Raft(Reads::Index),
        Omit(Safeguard::ReadIndex),
        Invariant::Linearizability,
        "the leader serves reads without confirming that it still leads",
    ),
    Row::bug(
        "faulty:ack-before-commit",
        Raft(Reads::Index),
        Omit(Safeguard::CommitBeforeResponse),
        Invariant::Linearizability,
        "a write is acknowledged before a majority has it",
    ),
    Row::bug(
        "faulty:entries-unsynced",
        Raft(Reads::Index),
        Omit(Safeguard::SyncBeforeSend),
        Invariant::Linearizability,
        "votes and entries are acknowledged before they are synced",
    ),
    Row::bug(
        "faulty:term-without-entry",
        Raft(Reads::Index),
        Omit(Safeguard::NoOpAtTermStart),
        Invariant::Linearizability,
        "a new leader serves reads before it has committed an entry of its term",
    ),
    Row::bug(
        "faulty:copy-carried-out",
        Raft(Reads::Index),
        Omit(Safeguard::DeduplicateRequests),
        Invariant::Linearizability,
        "a duplicated request is applied twice",
    ),
    Row::bug(
        "faulty:double-vote",
        Raft(Reads::Index),
        Omit(Safeguard::NewDiskRejoins),
        Invariant::Linearizability,
        "a node that has lost its disk votes and counts at once",
    ),
    // A leader takes an entry of an earlier term for committed as soon as a majority has it (figure 8 of the Raft paper).
    Row::bug(
        "faulty:old-terms-counted",
        Raft(Reads::Index),
        Omit(Safeguard::CommitCurrentTermOnly),
        Invariant::Linearizability,
        "entries of earlier terms are committed as soon as a majority has them",
    ),
    Row::bug(
        "faulty:snapshot-without-answers",
        Raft(Reads::Index),
        Omit(Safeguard::SessionsInSnapshots),
        Invariant::Linearizability,
        "snapshots omit the deduplication table, so retried requests run twice",
    ),
    Row::bug(
        "faulty:retry-carried-out",
        Raft(Reads::Index),
        Omit(Safeguard::DeduplicateRetries),
        Invariant::Linearizability,
        "a write that is retried at another node is applied twice",
    ),
    Row::bug(
        "faulty:long-lease",
        Raft(Reads::Lease),
        Omit(Safeguard::ShortLease),
        Invariant::Linearizability,
        "the leader's lease is longer than the election timeout",
    ),
    Row::bug(
        "faulty:follower-reads",
        Raft(Reads::Index),
        Omit(Safeguard::LeaderOnlyReads),
        Invariant::Linearizability,
        "followers serve reads from their own state",
    ),
    Row::bug(
        "faulty:half-transaction",
        RaftTransactions,
        Omit(Safeguard::AtomicTransactions),
        Invariant::StrictSerializability,
        "the operations of a transaction are not applied atomically",
    ),
    // The election restriction is section 5.4.1 of the Raft paper.
    Row::bug(
        "faulty:stale-log-elected",
        Raft(Reads::Index),
        Omit(Safeguard::ElectionRestriction),
        Invariant::Linearizability,
        "nodes vote for a candidate whose log is behind their own",
    ),
    Row::without(
        "faulty:validate-then-write",
        &OCC,
        Safeguard::AtomicValidation,
        "a commit checks versions in one step and writes in another",
    ),
    Row::without(
        "faulty:reads-not-validated",
        &OCC,
        Safeguard::ValidateReads,
        "a commit checks only the keys that it writes",
    ),
    Row::without(
        "faulty:snapshot-reads-latest",
        &SNAPSHOTS,
        Safeguard::SnapshotReads,
        "a snapshot read returns what was committed after the snapshot",
    ),
    Row::without(
        "faulty:last-committer-wins",
        &SNAPSHOTS,
        Safeguard::FirstCommitterWins,
        "concurrent transactions that write one key both commit",
    ),
    Row::without(
        "faulty:gc-past-reader",
        &SNAPSHOTS,
        Safeguard::SafePoint,
        "garbage collection discards versions that a running transaction then reads",
    ),
    Row::without(
        "faulty:border-key-twice",
        &REGIONS,
        Safeguard::ExclusiveEnd,
        "both halves of a split serve the key between them",
    ),
    Row::without(
        "faulty:stale-epoch-write",
        &REGIONS,
        Safeguard::EpochCheck,
        "a region accepts a write of a key that it has split off",
    ),
    Row::without(
        "faulty:secondary-first",
        &TWO_PHASES,
        Safeguard::PrimaryFirst,
        "secondary keys are committed before the primary one",
    ),
    Row::without(
        "faulty:rollback-after-commit",
        &TWO_PHASES,
        Safeguard::AskPrimary,
        "an old lock is rolled back although its primary key has committed",
    ),
    Row::without(
        "faulty:oracle-goes-back",
        &SNAPSHOTS,
        Safeguard::ReplicatedOracle,
        "a new leader hands out timestamps again",
    ),
];
