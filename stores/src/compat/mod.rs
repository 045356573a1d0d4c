//! Released lists that cannot grow. [`Store`](crate::Store) and the rows of its registry succeed them.
//! Also released names: each `raft_*` submodule is re-exported by the module of that name in `raft`.

#![allow(missing_docs, reason = "the rows of the registry describe them")]

pub(crate) mod raft_node;

use sibcheck_base::{fault_name::FaultName, invariant::Invariant, names::variants};
use strum::{IntoStaticStr, VariantArray};

use crate::{
    faulty::Basis,
    registry::{BUGS, PlantedBug, Row},
};

/// The planted bugs of the first releases, in the order of their rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Flaw {
    LastWriterWins,
    ServerIdClock,
    NeverSupersede,
    DotFromContext,
    ReconcileOneParent,
    AckBeforeDurable,
    OverwriteOnReplication,
    MergeEqualValues,
    WallClockDots,
    WriteQuorumShort,
    SloppyQuorumStrict,
    RepairOverwrites,
    HintInMemory,
    HintWrittenAnew,
    ActorReused,
    CounterLost,
    ViewsDisagree,
    ReapedEarly,
    DiskForgotten,
    OldDiskTrusted,
    TreeWithoutDeletes,
    StaleLeader,
    AckBeforeCommit,
    EntriesUnsynced,
    TermWithoutEntry,
    CopyCarriedOut,
    DoubleVote,
    OldTermsCounted,
    SnapshotWithoutAnswers,
    RetryCarriedOut,
    LongLease,
    FollowerReads,
    HalfTransaction,
}

impl Flaw {
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    pub(crate) const fn row(self) -> &'static Row {
        &BUGS[self as usize]
    }

    const fn bug(self) -> PlantedBug {
        match self.row().bug {
            Some(bug) => bug,
            None => unreachable!(),
        }
    }

    /// The name on the command line, after `faulty:`.
    pub fn name(self) -> &'static str {
        self.into()
    }

    pub const fn basis(self) -> Basis {
        self.row().base.basis()
    }

    pub const fn breaks(self) -> Invariant {
        self.bug().breaks
    }

    pub const fn summary(self) -> &'static str {
        self.bug().summary
    }

    /// The optional kind of fault that the bug needs to show, if any. No plan depends on it.
    pub const fn needs(self) -> Option<FaultName> {
        match self {
            Self::WallClockDots => Some(FaultName::Clock),
            Self::DiskForgotten | Self::DoubleVote => Some(FaultName::DiskLoss),
            Self::OldDiskTrusted => Some(FaultName::OldDisk),
            _ => None,
        }
    }

    /// Whether the name alone made clients retry in the first releases.
    pub(crate) const fn implied_retries(self) -> bool {
        matches!(self, Self::RetryCarriedOut | Self::SnapshotWithoutAnswers)
    }
}

/// The safeguards of Raft as the first releases listed them. No node reads it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "it is released")]
pub struct RaftRules {
    pub syncs: bool,
    pub commits_first: bool,
    pub begins_term: bool,
    pub confirms_reads: bool,
    pub remembers_requests: bool,
    pub new_disks_join: bool,
    pub commits_by_own_term: bool,
    pub snapshots_have_answers: bool,
    pub knows_clients_numbers: bool,
    pub leases_are_short: bool,
    pub only_leaders_read: bool,
    pub transactions_are_whole: bool,
}

impl Default for RaftRules {
    fn default() -> Self {
        Self {
            syncs: true,
            commits_first: true,
            begins_term: true,
            confirms_reads: true,
            remembers_requests: true,
            new_disks_join: true,
            commits_by_own_term: true,
            snapshots_have_answers: true,
            knows_clients_numbers: true,
            leases_are_short: true,
            only_leaders_read: true,
            transactions_are_whole: true,
        }
    }
}

pub(crate) mod raft_configuration {
    #[deprecated = "renamed"]
    pub use crate::raft::configuration::PendingChanges as Wishes;
}

pub(crate) mod raft_state {
    pub use crate::regions::State;
}

pub(crate) mod raft_message {
    #[deprecated = "renamed"]
    pub use crate::raft::message::HardState as Promise;
}

/// Message traces contain the `Debug` output of these types, so it keeps their released names.
pub(crate) mod raft_identity {
    use std::fmt;

    use crate::raft::identity::{Incarnation, RequestKey};

    #[deprecated = "renamed"]
    pub use crate::raft::identity::{Incarnation as Life, RequestKey as Asked};

    impl fmt::Debug for Incarnation {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.debug_struct("Life")
                .field("disk", &self.disk)
                .field("starts", &self.starts)
                .finish()
        }
    }

    impl fmt::Debug for RequestKey {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.debug_struct("Asked")
                .field("node", &self.node)
                .field("life", &self.life)
                .field("id", &self.id)
                .finish()
        }
    }
}
