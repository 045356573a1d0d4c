//! Planted bugs: positive controls that every campaign must catch.
//!
//! Each [`Flaw`] is a small, named change to a correct store, modelled on a bug that a real store
//! had, and names the invariant under which it must be caught.

mod steps;

use sibcheck_base::{claim::Claim, fault_name::FaultName, invariant::Invariant, names::variants};
use strum::{IntoStaticStr, VariantArray};

use super::{
    DotCounter, DottedRules, ReplicaRules, Sibling, VersionedRules,
    dotted::dot_after,
    dynamo::{Disks, Durable, Hints, Names, Quorums, Reaping, Rules, Trees, Views},
    raft::{self, Reads},
};
use steps::{
    advance_first_parent, advance_server_entry, append, keep_the_arrival, one_of_each_value, union,
};

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Flaw {
    /// Concurrent writes are not kept: the version that arrives last replaces all others, in the
    /// manner of a last-writer-wins register.
    LastWriterWins,
    /// Every write advances the coordinator's entry, even a blind one. So the new clock dominates a
    /// concurrent sibling that was written through the same node, which is then dropped (Preguiça et al.
    /// 2010, §3).
    ServerIdClock,
    /// Superseded versions are never removed: sibling explosion.
    NeverSupersede,
    /// The new dot comes from the client's context instead of the coordinator's counter: two
    /// writes from one context get the same dot, and merging keeps only one of them.
    DotFromContext,
    /// Reconciling several versions keeps the clock of the first one only, so the joined version
    /// does not supersede the others.
    ReconcileOneParent,
    /// Writes are acknowledged before they are durable, and a crash forgets them.
    AckBeforeDurable,
    /// A replica's message overwrites what is there instead of being merged with it.
    OverwriteOnReplication,
    /// Siblings with equal values are treated as one, although different clients wrote them.
    MergeEqualValues,
    /// The counter of a new dot comes from the node's wall clock: when the clock jumps back, dots are reused.
    WallClockDots,
    /// A write is acknowledged when one node fewer than its quorum has it.
    WriteQuorumShort,
    /// Quorums are sloppy (nodes other than a key's owners count), but the store promises that every read
    /// sees every acknowledged write.
    SloppyQuorumStrict,
    /// A set that a node receives replaces its own instead of being merged with it.
    RepairOverwrites,
    /// Hints, the writes kept for an owner that cannot be reached, are not durable.
    HintInMemory,
    /// A hint is handed off as a new write, with another dot.
    HintWrittenAnew,
    /// A node that has handed a key off and gets it back reuses the same dots.
    ActorReused,
    /// A coordinator sends a write to others before its own copy is on storage, and reuses the dot after a
    /// crash.
    CounterLost,
    /// While nodes join and leave, each node uses the latest members that it has heard of, without agreement.
    ViewsDisagree,
    /// A node drops a tombstone that others may still need.
    ReapedEarly,
    /// A node whose lost disk was replaced by an empty one reuses the same dots.
    DiskForgotten,
    /// A node whose disk was replaced by an old copy reuses the dots that it has given out since.
    OldDiskTrusted,
    /// Deletes do not update the Merkle tree that anti-entropy compares.
    TreeWithoutDeletes,
    /// A leader answers reads from its own state, although another one may have been elected.
    StaleLeader,
    /// A write is answered before a majority has it.
    AckBeforeCommit,
    /// Nodes give votes and acknowledge entries before that is on storage.
    EntriesUnsynced,
    /// A new leader answers reads before an entry of its own term is committed.
    TermWithoutEntry,
    /// A request that arrives twice is carried out twice.
    CopyCarriedOut,
    /// A node that has lost its disk votes and acknowledges entries at once, as if it had not.
    DoubleVote,
    /// A leader takes an entry of an earlier term for committed as soon as a majority has it (figure 8 of the Raft paper).
    OldTermsCounted,
    /// Snapshots lack what was answered, so a node that starts from one carries out copies of earlier requests.
    SnapshotWithoutAnswers,
    /// A write that its client sends again through another node is carried out twice.
    RetryCarriedOut,
    /// A leader answers reads alone for longer than the others wait before they elect another one.
    LongLease,
    /// Every node answers reads from what it has carried out so far.
    FollowerReads,
    /// The operations of a transaction are carried out one after the other, and others come between them.
    HalfTransaction,
}

/// Which correct store a flaw changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Basis {
    /// [`super::VersionedStore`].
    Versioned,
    /// [`super::DottedStore`].
    Dotted,
    /// [`super::dynamo`].
    Dynamo,
    /// [`super::raft`].
    Raft,
}

/// What is known of a flaw, apart from its rules.
struct Facts {
    basis: Basis,
    breaks: Invariant,
    needs: Option<FaultName>,
    summary: &'static str,
}

impl Facts {
    const fn of(basis: Basis, breaks: Invariant, summary: &'static str) -> Self {
        Self {
            basis,
            breaks,
            needs: None,
            summary,
        }
    }

    const fn needing(self, fault: FaultName) -> Self {
        Self {
            needs: Some(fault),
            ..self
        }
    }
}

impl Flaw {
    /// Every flaw.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// The name on the command line, after `faulty:`.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// What is known of it, apart from its rules.
    #[expect(clippy::too_many_lines, reason = "a row for each flaw")]
    const fn facts(self) -> Facts {
        match self {
            Self::LastWriterWins => Facts::of(
                Basis::Versioned,
                Invariant::SiblingPreservation,
                "the version that arrives last replaces all others",
            ),
            Self::ServerIdClock => Facts::of(
                Basis::Versioned,
                Invariant::NoLostUpdate,
                "a blind write advances the node's entry and dominates a concurrent sibling",
            ),
            Self::NeverSupersede => Facts::of(
                Basis::Versioned,
                Invariant::Dominance,
                "superseded versions are never removed",
            ),
            Self::DotFromContext => Facts::of(
                Basis::Dotted,
                Invariant::ClockIdentity,
                "a new dot is taken from the context, not from the counter",
            ),
            Self::ReconcileOneParent => Facts::of(
                Basis::Versioned,
                Invariant::Dominance,
                "joining siblings keeps one parent's clock only",
            ),
            Self::AckBeforeDurable => Facts::of(
                Basis::Dotted,
                Invariant::NoLostUpdate,
                "writes are acknowledged before they are durable",
            ),
            Self::OverwriteOnReplication => Facts::of(
                Basis::Dotted,
                Invariant::NoLostUpdate,
                "a replica's message overwrites instead of merging",
            ),
            Self::MergeEqualValues => Facts::of(
                Basis::Dotted,
                Invariant::SiblingPreservation,
                "siblings with equal values are taken for one",
            ),
            Self::WallClockDots => Facts::of(
                Basis::Dotted,
                Invariant::ClockIdentity,
                "dots are counted by the node's wall clock, which may jump back",
            )
            .needing(FaultName::Clock),
            Self::WriteQuorumShort => Facts::of(
                Basis::Dynamo,
                Invariant::RegularReads,
                "writes are acknowledged when one node less than asked for has them",
            ),
            Self::SloppyQuorumStrict => Facts::of(
                Basis::Dynamo,
                Invariant::RegularReads,
                "others than the owners count, although owners are promised",
            ),
            Self::RepairOverwrites => Facts::of(
                Basis::Dynamo,
                Invariant::NoLostUpdate,
                "what a node sends replaces what another one has",
            ),
            Self::HintInMemory => Facts::of(
                Basis::Dynamo,
                Invariant::NoLostUpdate,
                "what is kept for an owner is lost in a crash",
            ),
            Self::HintWrittenAnew => Facts::of(
                Basis::Dynamo,
                Invariant::NoDuplicateSibling,
                "what is kept for an owner gets another dot when it is handed off",
            ),
            Self::ActorReused => Facts::of(
                Basis::Dynamo,
                Invariant::ClockIdentity,
                "a node that gets a key back begins again with the same dots",
            ),
            Self::CounterLost => Facts::of(
                Basis::Dynamo,
                Invariant::ClockIdentity,
                "others hear of a dot before the node that made it has it on storage",
            ),
            Self::ViewsDisagree => Facts::of(
                Basis::Dynamo,
                Invariant::RegularReads,
                "while nodes join or leave, each goes by the members of whom it has heard last",
            ),
            Self::ReapedEarly => Facts::of(
                Basis::Dynamo,
                Invariant::RegularReads,
                "nodes drop a tombstone without asking who lacks it",
            ),
            Self::DiskForgotten => Facts::of(
                Basis::Dynamo,
                Invariant::ClockIdentity,
                "a node that has lost its disk begins again with the same dots",
            )
            .needing(FaultName::DiskLoss),
            Self::OldDiskTrusted => Facts::of(
                Basis::Dynamo,
                Invariant::ClockIdentity,
                "a node that gets an old copy of its disk begins again with the same dots",
            )
            .needing(FaultName::OldDisk),
            Self::TreeWithoutDeletes => Facts::of(
                Basis::Dynamo,
                Invariant::Convergence,
                "a delete leaves the tree that is compared as it was",
            ),
            Self::StaleLeader => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "a leader reads its own state, although another one may have been elected",
            ),
            Self::AckBeforeCommit => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "a write is answered before a majority has it",
            ),
            Self::EntriesUnsynced => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "nodes vote and acknowledge entries before that is on storage",
            ),
            Self::TermWithoutEntry => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "a new leader reads before it knows what is committed",
            ),
            Self::CopyCarriedOut => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "a request that arrives twice is carried out twice",
            ),
            Self::DoubleVote => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "a node that has lost its disk votes again, and counts at once",
            )
            .needing(FaultName::DiskLoss),
            Self::OldTermsCounted => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "entries of earlier terms are committed as soon as a majority has them",
            ),
            Self::SnapshotWithoutAnswers => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "who starts from a snapshot carries out copies of earlier requests",
            ),
            Self::RetryCarriedOut => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "a write that its client sends again through another node is carried out twice",
            ),
            Self::LongLease => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "a leader reads alone for longer than the others wait with an election",
            ),
            Self::FollowerReads => Facts::of(
                Basis::Raft,
                Invariant::Linearizability,
                "every node answers reads from what it has carried out so far",
            ),
            Self::HalfTransaction => Facts::of(
                Basis::Raft,
                Invariant::StrictSerializability,
                "others come between the operations of a transaction",
            ),
        }
    }

    /// The store that it changes.
    pub const fn basis(self) -> Basis {
        self.facts().basis
    }

    /// The invariant that must be among those reported as violated.
    pub const fn breaks(self) -> Invariant {
        self.facts().breaks
    }

    /// The optional kind of fault that the bug needs to show, if any.
    pub const fn needs(self) -> Option<FaultName> {
        self.facts().needs
    }

    /// One line for help texts.
    pub const fn summary(self) -> &'static str {
        self.facts().summary
    }

    /// The quorums of the store with this bug.
    pub(crate) fn quorums(self) -> Quorums {
        let background = self == Self::TreeWithoutDeletes;
        let (owners, reads, writes, sloppy) = match self {
            Self::SloppyQuorumStrict => (3, 2, 2, true),
            // With a single owner, nodes with different members read and write different copies.
            Self::ViewsDisagree => (1, 1, 1, false),
            // With a single owner, the node that stands in for it has the only copy.
            Self::HintInMemory | Self::HintWrittenAnew | Self::ActorReused => (1, 1, 1, true),
            // Reads ask one node only, so the other owners do not hide what it lost.
            Self::RepairOverwrites => (3, 1, 1, false),
            // All five nodes own every key, so each uses its own dots, and two disks can be lost.
            Self::DiskForgotten | Self::OldDiskTrusted => (5, 3, 3, false),
            // All five nodes own every key, and each answers reads alone.
            Self::TreeWithoutDeletes => (5, 1, 1, false),
            _ => (3, 2, 2, false),
        };
        Quorums {
            owners,
            reads,
            writes,
            sloppy,
            background,
            blocking: matches!(self, Self::DiskForgotten | Self::OldDiskTrusted),
            ..Quorums::default()
        }
    }

    /// What a cluster of this size promises if its store has this bug.
    pub(crate) fn claim(self, nodes: usize) -> Claim {
        let quorums = match self {
            Self::SloppyQuorumStrict => Quorums::default(),
            // A read and a write quorum may overlap only in a node that has lost its disk.
            Self::DiskForgotten | Self::OldDiskTrusted if nodes > 1 => return Claim::Eventual,
            flaw => flaw.quorums(),
        };
        quorums.claim(nodes)
    }

    /// The rules of a Dynamo-style node with this flaw.
    pub(crate) fn dynamo<V: Clone>(self) -> Rules<V> {
        let correct = Rules::default();
        match self {
            Self::WriteQuorumShort => Rules {
                enough: |wanted| wanted.saturating_sub(1),
                ..correct
            },
            Self::RepairOverwrites => Rules {
                merge: |_, theirs| theirs.clone(),
                ..correct
            },
            Self::HintInMemory => Rules {
                hints: Hints::InMemory,
                ..correct
            },
            Self::HintWrittenAnew => Rules {
                hints: Hints::WrittenAnew,
                ..correct
            },
            Self::ActorReused => Rules {
                hints: Hints::SameName,
                names: Names::Kept,
                ..correct
            },
            Self::CounterLost => Rules {
                durable: Durable::Later,
                names: Names::Kept,
                ..correct
            },
            Self::ViewsDisagree => Rules {
                views: Views::Disagreeing,
                ..correct
            },
            Self::DiskForgotten => Rules {
                disks: Disks::TakenForOne,
                names: Names::Kept,
                ..correct
            },
            Self::OldDiskTrusted => Rules {
                names: Names::Kept,
                ..correct
            },
            Self::ReapedEarly => Rules {
                reaping: Reaping::Early,
                ..correct
            },
            Self::TreeWithoutDeletes => Rules {
                trees: Trees::WithoutTombstones,
                ..correct
            },
            _ => correct,
        }
    }

    /// How a Raft store with this flaw is read.
    pub(super) const fn reads(self) -> Reads {
        match self {
            Self::LongLease => Reads::Lease,
            _ => Reads::Index,
        }
    }

    /// The rules of a Raft node with this flaw.
    pub(super) fn raft(self) -> raft::Rules {
        let mut rules = raft::Rules::default();
        let rule = match self {
            Self::StaleLeader => &mut rules.confirms_reads,
            Self::AckBeforeCommit => &mut rules.commits_first,
            Self::EntriesUnsynced => &mut rules.syncs,
            Self::TermWithoutEntry => &mut rules.begins_term,
            Self::CopyCarriedOut => &mut rules.remembers_requests,
            Self::DoubleVote => &mut rules.new_disks_join,
            Self::OldTermsCounted => &mut rules.commits_by_own_term,
            Self::SnapshotWithoutAnswers => &mut rules.snapshots_have_answers,
            Self::RetryCarriedOut => &mut rules.knows_clients_numbers,
            Self::LongLease => &mut rules.leases_are_short,
            Self::FollowerReads => &mut rules.only_leaders_read,
            Self::HalfTransaction => &mut rules.transactions_are_whole,
            _ => return rules,
        };
        *rule = false;
        rules
    }

    /// The rules of a vector clock store with this flaw.
    pub(crate) fn versioned<V: Clone>(self) -> VersionedRules<V> {
        let correct = VersionedRules::default();
        match self {
            Self::LastWriterWins => VersionedRules {
                admit: |_, value, stamp| vec![Sibling { value, stamp }].into(),
                merge: keep_the_arrival,
                ..correct
            },
            Self::ServerIdClock => VersionedRules {
                advance: advance_server_entry,
                ..correct
            },
            Self::NeverSupersede => VersionedRules {
                admit: append,
                merge: union,
                ..correct
            },
            Self::ReconcileOneParent => VersionedRules {
                advance: advance_first_parent,
                ..correct
            },
            _ => correct,
        }
    }

    /// The rules of a dotted store with this flaw.
    pub(crate) fn dotted<V: Clone + PartialEq>(self) -> DottedRules<V> {
        let correct = DottedRules::default();
        match self {
            Self::DotFromContext => DottedRules {
                advance: |node, context, _| dot_after(node, context, context.get(node.as_str())),
                ..correct
            },
            Self::WallClockDots => DottedRules {
                counter: DotCounter::WallClock,
                ..correct
            },
            Self::OverwriteOnReplication => DottedRules {
                merge: |_, arrived| arrived.clone(),
                ..correct
            },
            Self::MergeEqualValues => DottedRules {
                admit: |present, value, stamp| one_of_each_value(&present.with(value, stamp)),
                merge: |present, arrived| one_of_each_value(&present.merge(arrived)),
                ..correct
            },
            _ => correct,
        }
    }

    /// The rules of a replica with this flaw.
    pub(crate) fn replica(self) -> ReplicaRules {
        ReplicaRules {
            sync_before_answer: self != Self::AckBeforeDurable,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique() {
        let mut names: Vec<_> = Flaw::ALL.iter().map(|flaw| flaw.name()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), Flaw::ALL.len());
    }
}
