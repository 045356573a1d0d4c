//! The table of planted bugs.

use sibcheck_base::invariant::Invariant;

use super::{MIXED, OCC, REGIONS, SNAPSHOTS, StoreSpec, TWO_PHASES, quorums};
use crate::{
    Base::{Dotted, Dynamo, Raft, RaftTransactions, Versioned},
    dynamo::{ActorNames, Disks, Durable, Hints, Quorums, Reaping, Trees, Views},
    faulty::{
        FaultyStep,
        Mutation::{Omit, Reconfigure, Replace},
    },
    raft::Reads,
    safeguards::Safeguard,
};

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

/// All five nodes own every key, each answers reads alone, and only anti-entropy repairs them.
const BACKGROUND: Quorums = Quorums {
    background: true,
    ..quorums(5, 1, 1)
};

/// The planted bugs.
pub(crate) static BUGS: &[StoreSpec] = &[
    StoreSpec::bug(
        "faulty:last-writer-wins",
        Versioned,
        Replace(FaultyStep::LastWriterWins),
        Invariant::SiblingPreservation,
        "the version that arrives last replaces all others",
    )
    .source("aphyr.com/posts/285"),
    // Every write advances the coordinator's entry, even a blind one. So the new clock dominates a
    // concurrent sibling that was written through the same node, which is then dropped (Preguiça et al.
    // 2010, §3).
    StoreSpec::bug(
        "faulty:server-id-clock",
        Versioned,
        Replace(FaultyStep::ServerIdClock),
        Invariant::NoLostUpdate,
        "a blind write advances the node's entry and dominates a concurrent sibling",
    )
    .source("Preguiça et al. 2010"),
    StoreSpec::bug(
        "faulty:never-supersede",
        Versioned,
        Replace(FaultyStep::NeverSupersede),
        Invariant::Dominance,
        "superseded versions are never removed",
    ),
    // The new dot comes from the client's context instead of the coordinator's counter: two
    // writes from one context get the same dot, and merging keeps only one of them.
    StoreSpec::bug(
        "faulty:dot-from-context",
        Dotted,
        Replace(FaultyStep::DotFromContext),
        Invariant::ClockIdentity,
        "a new dot is taken from the context, not from the counter",
    ),
    StoreSpec::bug(
        "faulty:reconcile-one-parent",
        Versioned,
        Replace(FaultyStep::ReconcileOneParent),
        Invariant::Dominance,
        "resolving siblings keeps only one parent's clock",
    ),
    StoreSpec::bug(
        "faulty:ack-before-durable",
        Dotted,
        Replace(FaultyStep::AckBeforeDurable),
        Invariant::NoLostUpdate,
        "writes are acknowledged before they are durable",
    ),
    StoreSpec::bug(
        "faulty:overwrite-on-replication",
        Dotted,
        Replace(FaultyStep::OverwriteOnMerge),
        Invariant::NoLostUpdate,
        "replication overwrites the local siblings instead of merging",
    ),
    StoreSpec::bug(
        "faulty:merge-equal-values",
        Dotted,
        Replace(FaultyStep::MergeEqualValues),
        Invariant::SiblingPreservation,
        "siblings with equal values are merged into one",
    )
    .source("riak_test#646"),
    StoreSpec::bug(
        "faulty:wall-clock-dots",
        Dotted,
        Replace(FaultyStep::WallClockDots),
        Invariant::ClockIdentity,
        "dots are counted by the node's wall clock, which may jump back",
    ),
    StoreSpec::bug(
        "faulty:write-quorum-short",
        Dynamo(quorums(3, 2, 2)),
        Reconfigure(|rules| rules.enough = |wanted| wanted.saturating_sub(1)),
        Invariant::RegularReads,
        "writes are acknowledged after W - 1 replicas",
    ),
    // Quorums are sloppy (nodes other than a key's owners count), but the store promises that every read
    // sees every acknowledged write.
    StoreSpec::bug(
        "faulty:sloppy-quorum-strict",
        Dynamo(quorums(3, 2, 2)),
        Replace(FaultyStep::SloppyQuorums),
        Invariant::RegularReads,
        "quorums count fallback nodes, although the store claims strict quorums",
    ),
    // Reads ask one node only, so the other owners do not hide what it lost.
    StoreSpec::bug(
        "faulty:repair-overwrites",
        Dynamo(quorums(3, 1, 1)),
        Replace(FaultyStep::OverwriteOnMerge),
        Invariant::NoLostUpdate,
        "read repair and replication overwrite instead of merging",
    ),
    StoreSpec::bug(
        "faulty:hint-in-memory",
        Dynamo(STAND_IN),
        Reconfigure(|rules| rules.hints = Hints::InMemory),
        Invariant::NoLostUpdate,
        "hints are not durable, so a crash loses them",
    ),
    StoreSpec::bug(
        "faulty:hint-written-anew",
        Dynamo(STAND_IN),
        Reconfigure(|rules| rules.hints = Hints::WrittenAnew),
        Invariant::NoDuplicateSibling,
        "hinted handoff gives a write a second dot",
    )
    .source("riak_kv#1046"),
    StoreSpec::bug(
        "faulty:actor-reused",
        Dynamo(STAND_IN),
        Reconfigure(|rules| {
            rules.hints = Hints::SameName;
            rules.names = ActorNames::Kept;
        }),
        Invariant::ClockIdentity,
        "a node that gets a key back reuses its actor id and its dots",
    )
    .source("riak_kv#127"),
    StoreSpec::bug(
        "faulty:counter-lost",
        Dynamo(quorums(3, 2, 2)),
        Reconfigure(|rules| {
            rules.durable = Durable::Later;
            rules.names = ActorNames::Kept;
        }),
        Invariant::ClockIdentity,
        "a dot is replicated before its counter is durable",
    )
    .source("riak_kv#679"),
    // With a single owner, nodes with different members read and write different copies.
    StoreSpec::bug(
        "faulty:views-disagree",
        Dynamo(quorums(1, 1, 1)),
        Reconfigure(|rules| rules.views = Views::Disagreeing),
        Invariant::RegularReads,
        "during a membership change, nodes use different rings",
    ),
    StoreSpec::bug(
        "faulty:reaped-early",
        Dynamo(quorums(3, 2, 2)),
        Reconfigure(|rules| rules.reaping = Reaping::Early),
        Invariant::RegularReads,
        "tombstones are reaped before all replicas have them",
    )
    .source("riak_kv#311, riak_kv#1777"),
    StoreSpec::bug(
        "faulty:disk-forgotten",
        Dynamo(TWO_SPARE_DISKS),
        Reconfigure(|rules| {
            rules.disks = Disks::TakenForOne;
            rules.names = ActorNames::Kept;
        }),
        Invariant::ClockIdentity,
        "a node that has lost its disk reuses its dots",
    )
    .source("riak_kv#679, riak_kv#1643"),
    StoreSpec::bug(
        "faulty:old-disk-trusted",
        Dynamo(TWO_SPARE_DISKS),
        Reconfigure(|rules| rules.names = ActorNames::Kept),
        Invariant::ClockIdentity,
        "a node that is restored from a backup reuses its dots",
    )
    .source("riak_test kv679_dataloss_fb"),
    StoreSpec::bug(
        "faulty:tree-without-deletes",
        Dynamo(BACKGROUND),
        Reconfigure(|rules| rules.trees = Trees::WithoutTombstones),
        Invariant::Convergence,
        "deletes do not update the Merkle tree, so anti-entropy misses them",
    ),
    StoreSpec::bug(
        "faulty:stale-leader",
        Raft(Reads::Index),
        Omit(Safeguard::ReadIndex),
        Invariant::Linearizability,
        "the leader serves reads without confirming that it still leads",
    )
    .source("Raft paper, 8"),
    StoreSpec::bug(
        "faulty:ack-before-commit",
        Raft(Reads::Index),
        Omit(Safeguard::CommitBeforeResponse),
        Invariant::Linearizability,
        "a write is acknowledged before a majority has it",
    ),
    StoreSpec::bug(
        "faulty:entries-unsynced",
        Raft(Reads::Index),
        Omit(Safeguard::SyncBeforeSend),
        Invariant::Linearizability,
        "votes and entries are acknowledged before they are synced",
    ),
    StoreSpec::bug(
        "faulty:term-without-entry",
        Raft(Reads::Index),
        Omit(Safeguard::NoOpAtTermStart),
        Invariant::Linearizability,
        "a new leader serves reads before it has committed an entry of its term",
    )
    .source("Raft paper, 8"),
    StoreSpec::bug(
        "faulty:copy-carried-out",
        Raft(Reads::Index),
        Omit(Safeguard::DeduplicateRequests),
        Invariant::Linearizability,
        "a duplicated request is applied twice",
    ),
    StoreSpec::bug(
        "faulty:double-vote",
        Raft(Reads::Index),
        Omit(Safeguard::NewDiskRejoins),
        Invariant::Linearizability,
        "a node that has lost its disk votes and counts at once",
    ),
    // A leader takes an entry of an earlier term for committed as soon as a majority has it (figure 8 of the Raft paper).
    StoreSpec::bug(
        "faulty:old-terms-counted",
        Raft(Reads::Index),
        Omit(Safeguard::CommitCurrentTermOnly),
        Invariant::Linearizability,
        "entries of earlier terms are committed as soon as a majority has them",
    )
    .source("Raft paper, figure 8"),
    StoreSpec::bug(
        "faulty:snapshot-without-answers",
        Raft(Reads::Index),
        Omit(Safeguard::SessionsInSnapshots),
        Invariant::Linearizability,
        "snapshots omit the deduplication table, so retried requests run twice",
    ),
    StoreSpec::bug(
        "faulty:retry-carried-out",
        Raft(Reads::Index),
        Omit(Safeguard::DeduplicateRetries),
        Invariant::Linearizability,
        "a write that is retried at another node is applied twice",
    ),
    StoreSpec::bug(
        "faulty:long-lease",
        Raft(Reads::Lease),
        Omit(Safeguard::ShortLease),
        Invariant::Linearizability,
        "the leader's lease is longer than the election timeout",
    ),
    StoreSpec::bug(
        "faulty:follower-reads",
        Raft(Reads::Index),
        Omit(Safeguard::LeaderOnlyReads),
        Invariant::Linearizability,
        "followers serve reads from their own state",
    ),
    StoreSpec::bug(
        "faulty:half-transaction",
        RaftTransactions,
        Omit(Safeguard::AtomicTransactions),
        Invariant::StrictSerializability,
        "the operations of a transaction are not applied atomically",
    ),
    // The election restriction is section 5.4.1 of the Raft paper.
    StoreSpec::bug(
        "faulty:stale-log-elected",
        Raft(Reads::Index),
        Omit(Safeguard::ElectionRestriction),
        Invariant::Linearizability,
        "nodes vote for a candidate whose log is behind their own",
    )
    .source("Raft paper, 5.4.1"),
    StoreSpec::without(
        "faulty:validate-then-write",
        &OCC,
        Safeguard::AtomicValidation,
        "a commit checks versions in one step and writes in another",
    ),
    StoreSpec::without(
        "faulty:reads-not-validated",
        &OCC,
        Safeguard::ValidateReads,
        "a commit checks only the keys that it writes",
    ),
    StoreSpec::without(
        "faulty:snapshot-reads-latest",
        &SNAPSHOTS,
        Safeguard::SnapshotReads,
        "a snapshot read returns what was committed after the snapshot",
    ),
    StoreSpec::without(
        "faulty:last-committer-wins",
        &SNAPSHOTS,
        Safeguard::FirstCommitterWins,
        "concurrent transactions that write one key both commit",
    ),
    StoreSpec::without(
        "faulty:gc-past-reader",
        &SNAPSHOTS,
        Safeguard::SafePoint,
        "garbage collection discards versions that a running transaction then reads",
    ),
    StoreSpec::without(
        "faulty:border-key-twice",
        &REGIONS,
        Safeguard::ExclusiveEnd,
        "both halves of a split serve the key between them",
    ),
    StoreSpec::without(
        "faulty:stale-epoch-write",
        &REGIONS,
        Safeguard::EpochCheck,
        "a region accepts a write of a key that it has split off",
    ),
    StoreSpec::without(
        "faulty:secondary-first",
        &TWO_PHASES,
        Safeguard::PrimaryFirst,
        "secondary keys are committed before the primary one",
    ),
    StoreSpec::without(
        "faulty:rollback-after-commit",
        &TWO_PHASES,
        Safeguard::AskPrimary,
        "an old lock is rolled back although its primary key has committed",
    ),
    StoreSpec::without(
        "faulty:oracle-goes-back",
        &SNAPSHOTS,
        Safeguard::ReplicatedOracle,
        "a new leader hands out timestamps again",
    ),
    StoreSpec::bug(
        "faulty:blind-write-dropped",
        Versioned,
        Replace(FaultyStep::BlindWriteDropped),
        Invariant::NoLostUpdate,
        "a second write of a client without a context is acknowledged and dropped",
    )
    .source("riak-users, April 2011"),
    StoreSpec::bug(
        "faulty:counter-restarts",
        Versioned,
        Replace(FaultyStep::CounterRestarts),
        Invariant::ClockIdentity,
        "a client that has no context starts its counter at 1 again",
    )
    .source("riak_kv#485"),
    StoreSpec::bug(
        "faulty:shared-client-id",
        Versioned,
        Replace(FaultyStep::SharedClientId),
        Invariant::ClockPrecision,
        "several clients share one clock entry",
    )
    .source("Riak's guidance on client ids"),
    StoreSpec::bug(
        "faulty:clock-pruned",
        Versioned,
        Replace(FaultyStep::ClockPruned),
        Invariant::Dominance,
        "clocks are pruned to a few entries, so superseded versions stay",
    )
    .source("riak_kv#283, riak_kv#1864"),
    StoreSpec::bug(
        "faulty:pruning-hides-conflict",
        Versioned,
        Replace(FaultyStep::PruningHidesConflict),
        Invariant::NoLostUpdate,
        "replicas compare pruned clocks, so a concurrent version looks superseded",
    ),
    StoreSpec::bug(
        "faulty:advance-on-replication",
        Versioned,
        Replace(FaultyStep::AdvanceOnReplication),
        Invariant::Convergence,
        "every replica advances the clock of what it receives",
    )
    .source("riak_kv#334"),
    StoreSpec::bug(
        "faulty:resolver-keeps-dominated",
        Versioned,
        Replace(FaultyStep::ResolverKeepsDominated),
        Invariant::Dominance,
        "merging replicas keeps dominated versions",
    )
    .source("voldemort#21"),
    StoreSpec::bug(
        "faulty:one-sided-comparison",
        Versioned,
        Replace(FaultyStep::OneSidedComparison),
        Invariant::NoLostUpdate,
        "clocks are compared by the entries of the new one only",
    ),
    StoreSpec::bug(
        "faulty:equal-dominates",
        Versioned,
        Replace(FaultyStep::EqualDominates),
        Invariant::NoLostUpdate,
        "equal clocks dominate each other, so a merge drops both",
    ),
    StoreSpec::bug(
        "faulty:sibling-explosion",
        Dotted,
        Replace(FaultyStep::SiblingExplosion),
        Invariant::Dominance,
        "a write covers only its coordinator's part of the context",
    )
    .source("riak_kv#746"),
    StoreSpec::bug(
        "faulty:explosion-on-replication",
        Dotted,
        Replace(FaultyStep::ExplosionOnReplication),
        Invariant::Dominance,
        "replication loses the causal past of versions",
    )
    .source("riak_test verify_dvv_repl"),
    StoreSpec::bug(
        "faulty:skewed-dots",
        Dotted,
        Replace(FaultyStep::SkewedDots),
        Invariant::ClockIdentity,
        "two values get one dot, and a merge drops both",
    )
    .source("riak_kv#814"),
    StoreSpec::bug(
        "faulty:shared-actor",
        Dotted,
        Replace(FaultyStep::SharedActor),
        Invariant::ClockIdentity,
        "all nodes use one actor id",
    )
    .source("riak_kv#1027"),
    StoreSpec::bug(
        "faulty:conflict-empties-key",
        Dotted,
        Replace(FaultyStep::ConflictEmptiesKey),
        Invariant::NoLostUpdate,
        "a conflict between replicas leaves no value",
    )
    .source("riak_kv#1069"),
    StoreSpec::bug(
        "faulty:merge-keeps-removed",
        Dotted,
        Replace(FaultyStep::MergeKeepsRemoved),
        Invariant::Dominance,
        "a merge keeps what either side had removed",
    )
    .source("riak_dt#82"),
    StoreSpec::bug(
        "faulty:blind-put-replaces",
        Dotted,
        Replace(FaultyStep::BlindPutReplaces),
        Invariant::SiblingPreservation,
        "a write without a context replaces all siblings",
    ),
    StoreSpec::bug(
        "faulty:siblings-capped",
        Dotted,
        Replace(FaultyStep::SiblingsCapped),
        Invariant::NoLostUpdate,
        "a key keeps at most four siblings",
    ),
    StoreSpec::bug(
        "faulty:stale-write-dropped",
        Dotted,
        Replace(FaultyStep::StaleWriteDropped),
        Invariant::NoLostUpdate,
        "a write with an old context is acknowledged and dropped",
    ),
    StoreSpec::bug(
        "faulty:duplicate-sibling",
        Dotted,
        Replace(FaultyStep::DuplicateSibling),
        Invariant::NoDuplicateSibling,
        "a version that arrives again is added again",
    ),
    StoreSpec::bug(
        "faulty:counter-wraps",
        Dotted,
        Replace(FaultyStep::CounterWraps),
        Invariant::ClockIdentity,
        "counters have four bits and wrap around",
    ),
    StoreSpec::bug(
        "faulty:value-of-other-key",
        Dotted,
        Replace(FaultyStep::ValueOfOtherKey),
        Invariant::NoThinAir,
        "a read of an absent key returns the next key",
    ),
    StoreSpec::bug(
        "faulty:context-omits-dot",
        Dotted,
        Replace(FaultyStep::ContextOmitsDot),
        Invariant::ContextCovers,
        "the context of a read omits a returned sibling",
    ),
    StoreSpec::bug(
        "faulty:context-covers-unseen",
        Dotted,
        Replace(FaultyStep::ContextCoversUnseen),
        Invariant::NoLostUpdate,
        "the context of a read covers a write that it did not return",
    ),
    StoreSpec::bug(
        "faulty:doomstone",
        Dynamo(quorums(3, 2, 2)),
        Omit(Safeguard::NewNameAfterReaping),
        Invariant::ClockIdentity,
        "a reaped key starts its dots again, so old tombstones and contexts cover new writes",
    )
    .source("riak_kv#1094"),
    StoreSpec::bug(
        "faulty:forwarded-twice",
        Dynamo(quorums(3, 2, 2)),
        Omit(Safeguard::DeduplicateRequests),
        Invariant::NoDuplicateSibling,
        "a forwarded write that arrives twice becomes its own sibling",
    )
    .source("riak_kv#838"),
    StoreSpec::bug(
        "faulty:handoff-drops-writes",
        Dynamo(STAND_IN),
        Omit(Safeguard::HandOffLateWrites),
        Invariant::NoLostUpdate,
        "writes that arrive during a handoff are discarded with the key",
    )
    .source("riak_kv#1754"),
    StoreSpec::bug(
        "faulty:read-before-handoff",
        Dynamo(quorums(1, 1, 1)),
        Omit(Safeguard::AwaitHandOff),
        Invariant::RegularReads,
        "a new owner serves reads before its keys have arrived",
    )
    .source("riak_kv#223"),
    StoreSpec::bug(
        "faulty:hints-never-sent",
        Dynamo(STAND_IN),
        Omit(Safeguard::HandOff),
        Invariant::NoLostUpdate,
        "fallback nodes never hand off their data",
    )
    .source("riak_core#154, riak_kv#847"),
    StoreSpec::bug(
        "faulty:handoff-skips-deletes",
        Dynamo(STAND_IN),
        Omit(Safeguard::HandOffDeletes),
        Invariant::NoLostUpdate,
        "a handoff leaves out keys with a tombstone",
    )
    .source("riak_kv#1850"),
    StoreSpec::bug(
        "faulty:delete-ignores-context",
        Dynamo(quorums(3, 2, 2)),
        Omit(Safeguard::DeleteByContext),
        Invariant::NoLostUpdate,
        "a delete removes siblings that its client has not seen",
    ),
    StoreSpec::bug(
        "faulty:tree-without-versions",
        Dynamo(BACKGROUND),
        Omit(Safeguard::VersionsInDigests),
        Invariant::Convergence,
        "anti-entropy compares keys but not their versions",
    ),
    StoreSpec::bug(
        "faulty:stale-cache",
        Dynamo(quorums(3, 2, 2)),
        Omit(Safeguard::ReadQuorum),
        Invariant::RegularReads,
        "a coordinator that has a copy serves reads from it",
    ),
    StoreSpec::bug(
        "faulty:late-heartbeat",
        Raft(Reads::Index),
        Omit(Safeguard::RoundsOfOneTerm),
        Invariant::Linearizability,
        "the rejection of a heartbeat of an earlier term confirms the leader's reads",
    )
    .source("a former bug of this store"),
    StoreSpec::without(
        "faulty:local-timestamps",
        &MIXED,
        Safeguard::OrderedWrites,
        "a write skips the oracle, so a snapshot that began earlier sees it",
    )
    .source("a former bug of this store"),
    StoreSpec::bug(
        "faulty:handoff-truncated",
        Dynamo(STAND_IN),
        Omit(Safeguard::WholeHandOff),
        Invariant::NoLostUpdate,
        "an owner stores only the first 64 keys of a handoff, and acknowledges all",
    ),
    StoreSpec::bug(
        "faulty:leaf-truncated",
        Dynamo(BACKGROUND),
        Omit(Safeguard::WholeLeaves),
        Invariant::Convergence,
        "anti-entropy compares only the first eight keys of a leaf",
    ),
    StoreSpec::bug(
        "faulty:large-snapshot-skipped",
        Raft(Reads::Index),
        Omit(Safeguard::WholeSnapshots),
        Invariant::Linearizability,
        "a follower acknowledges a snapshot of more than 256 items without installing it",
    ),
    StoreSpec::stuck(
        "faulty:suspected-for-ever",
        Dynamo(quorums(3, 1, 3)),
        Safeguard::SuspicionEnds,
        "a node that has missed one request is never asked again",
    ),
    StoreSpec::stuck(
        "faulty:loyal-for-ever",
        Raft(Reads::Index),
        Safeguard::StickinessEnds,
        "a node that has heard from a leader never votes again",
    ),
];
