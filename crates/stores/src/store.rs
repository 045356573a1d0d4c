//! The built-in stores, and what plans have to know of them.

use sibcheck_base::{claim::Claim, fault_name::FaultName, invariant::Invariant, time::Nanos};

use crate::{
    dynamo::Quorums,
    faulty::{FaultyStep, Mutation},
    raft::{self, Reads},
    registry::{self, BUGS, CORRECT, Isolation, PlantedBug, StoreSpec},
};

/// A correct implementation with its configuration. It decides the workload, the faults and the claim of a store's plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Base {
    /// Siblings under vector clocks.
    Versioned,
    /// Siblings under dotted version vectors.
    Dotted,
    /// Keys with a few owners each, under dotted version vector sets.
    Dynamo(Quorums),
    /// Registers that are linearizable, by Raft, and how they are read.
    Raft(Reads),
    /// The same store, whose clients make transactions on several keys.
    RaftTransactions,
}

impl Base {
    /// The name of the implementation, without its configuration.
    pub const fn family(self) -> &'static str {
        match self {
            Self::Versioned => "versioned",
            Self::Dotted => "dotted",
            Self::Dynamo(_) => "dynamo",
            Self::Raft(_) | Self::RaftTransactions => "raft",
        }
    }
}

/// A built-in store: a correct one, or one with a planted bug. Parse it from its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Store {
    base: Base,
    /// `None` for a configuration that has no row of its own, such as `dynamo:5-3-3`.
    pub(crate) row: Option<&'static StoreSpec>,
}

impl From<Base> for Store {
    fn from(base: Base) -> Self {
        let is_plain = |row: &&StoreSpec| row.base == base && row.dialect.is_none();
        Self {
            base,
            row: CORRECT.iter().find(is_plain),
        }
    }
}

impl Store {
    /// The store `versioned`.
    pub const VERSIONED: Self = Self::of_row(&registry::VERSIONED);
    /// The store `dotted`.
    pub const DOTTED: Self = Self::of_row(&registry::DOTTED);
    /// The store `dynamo`.
    pub const DYNAMO: Self = Self::of_row(&registry::DYNAMO);
    /// The store `raft`.
    pub const RAFT: Self = Self::of_row(&registry::RAFT);
    /// The store `raft:occ`, whose clients make optimistic transactions across regions.
    pub const OCC: Self = Self::of_row(&registry::OCC);
    /// The correct stores of siblings in which every node has every key.
    pub const REPLICATED: [Self; 2] = [Self::VERSIONED, Self::DOTTED];

    /// Every store, the correct ones first. A store with quorums appears once, with the default ones.
    pub fn all() -> impl Iterator<Item = Self> {
        CORRECT.iter().chain(BUGS).map(Self::of_row)
    }

    const fn of_row(row: &'static StoreSpec) -> Self {
        Self {
            base: row.base,
            row: Some(row),
        }
    }

    /// What its nodes are, apart from a planted bug.
    pub const fn base(self) -> Base {
        self.base
    }

    /// What it is, or what its planted bug does, in one line. Empty for a configuration without a row.
    pub fn summary(self) -> &'static str {
        self.row.map_or("", |row| row.summary)
    }

    /// The planted bug, if there is one.
    pub fn bug(self) -> Option<PlantedBug> {
        self.row?.bug
    }

    /// The invariant that its planted bug breaks, if any.
    pub fn breaks(self) -> Option<Invariant> {
        self.bug()?.breaks
    }

    /// The dialect whose plans it gets, if it gets those of programs.
    pub fn dialect(self) -> Option<&'static str> {
        self.row?.dialect
    }

    /// What it gives, if it is a control of the checker of transactions.
    pub fn isolation(self) -> Option<Isolation> {
        self.row?.isolation
    }

    pub(crate) fn mutation(self) -> Mutation {
        self.bug().map_or(Mutation::Nothing, |bug| bug.mutation)
    }

    /// Its quorums. The default ones for a store without quorums.
    pub fn quorums(self) -> Quorums {
        match self.base {
            Base::Dynamo(quorums) => Quorums {
                sloppy: quorums.sloppy || self.mutation().is(FaultyStep::SloppyQuorums),
                ..quorums
            },
            _ => Quorums::default(),
        }
    }

    /// How it is read, if it is a Raft store.
    pub(crate) const fn reads(self) -> Reads {
        match self.base {
            Base::Raft(reads) => reads,
            _ => Reads::Index,
        }
    }

    /// Whether its clients make transactions, in place of requests for one key.
    pub const fn takes_transactions(self) -> bool {
        matches!(self.base, Base::RaftTransactions)
    }

    /// Whether it keeps one value for each key, and no siblings.
    pub const fn has_registers(self) -> bool {
        matches!(self.base, Base::Raft(_) | Base::RaftTransactions)
    }

    /// Whether its nodes keep state besides their replicas, which crashes of several nodes may lose.
    pub const fn has_cluster_state(self) -> bool {
        matches!(
            self.base,
            Base::Dynamo(_) | Base::Raft(_) | Base::RaftTransactions
        )
    }

    /// Whether a correct cluster of this size is designed for an optional kind of fault.
    pub fn survives(self, fault: FaultName, nodes: u32) -> bool {
        match fault {
            FaultName::Leave => self.members_change(),
            FaultName::Clock => self.reads() != Reads::Lease,
            FaultName::DiskLoss => self.spare_disks(nodes) > 0,
            FaultName::OldDisk => self.spare_disks(nodes) > 0 && self.notices_old_disks(),
            _ => false,
        }
    }

    /// What a cluster of this size promises.
    pub fn claim(self, nodes: u32) -> Claim {
        match self.base {
            _ if nodes <= 1 => Claim::Linearizable,
            Base::Raft(_) | Base::RaftTransactions => Claim::Linearizable,
            Base::Versioned | Base::Dotted => Claim::Eventual,
            Base::Dynamo(quorums) => quorums.claim(nodes as usize),
        }
    }

    /// Why a cluster of this size promises that, if it follows from quorums. A bug that breaks an invariant voids the reason.
    pub fn claim_because(self, nodes: u32) -> Option<String> {
        match self.base {
            _ if self.breaks().is_some() => None,
            Base::Dynamo(quorums) => Some(quorums.claim_because(nodes as usize)),
            Base::Raft(reads) if nodes > 1 => Some(reads.claim_because().to_owned()),
            Base::RaftTransactions if nodes > 1 => {
                Some("a transaction is one entry of the log".to_owned())
            }
            _ => None,
        }
    }

    /// The mechanisms of a cluster of this size, by the names of their situations, each with the text that is
    /// shown if it was never at work.
    pub fn mechanisms(self, nodes: u32) -> Vec<(&'static str, &'static str)> {
        match self.base {
            Base::Versioned | Base::Dotted => Vec::new(),
            Base::Dynamo(quorums) => quorums.mechanisms(nodes as usize),
            Base::Raft(_) | Base::RaftTransactions => raft::mechanisms(self.reads(), nodes),
        }
    }

    /// The period of its nodes' background work, if answers depend on that work.
    pub fn period(self) -> Option<Nanos> {
        match self.base {
            Base::Versioned | Base::Dotted => None,
            Base::Dynamo(_) => Some(Nanos::from_millis(20)),
            Base::Raft(_) | Base::RaftTransactions => Some(raft::TICK),
        }
    }

    /// How long its nodes need to go on without their leader, if they follow one.
    pub fn recovery(self, nodes: u32) -> Option<Nanos> {
        (self.has_registers() && nodes > 1).then_some(raft::FAILOVER_TIME)
    }

    /// How many disks a cluster of this size can lose, one after the other, without losing anything that was
    /// acknowledged or read.
    pub fn spare_disks(self, nodes: u32) -> u32 {
        match self.base {
            Base::Versioned | Base::Dotted => 0,
            // The others must be a majority: what they have agreed on, each majority knows.
            Base::Raft(_) | Base::RaftTransactions => nodes.saturating_sub(1) / 2,
            Base::Dynamo(_) => {
                let quorums = self.quorums().among(nodes as usize);
                // Without blocking reads, a read may return a value that is on one disk only.
                u32::from(quorums.writes - 1) * u32::from(quorums.blocking)
            }
        }
    }

    /// Whether it keeps its whole promise when disks are lost that it can spare.
    pub fn promises_without_disks(self) -> bool {
        self.has_registers()
    }

    /// Whether its nodes notice an old copy of their disk, at least with the help of others. If not, such a copy can do
    /// more harm than a lost disk.
    pub fn notices_old_disks(self) -> bool {
        !self.has_registers()
    }

    /// Whether its nodes can leave the cluster and join it again.
    pub const fn members_change(self) -> bool {
        matches!(
            self.base,
            Base::Dynamo(_) | Base::Raft(_) | Base::RaftTransactions
        )
    }

    /// The default number of nodes: more than a key has owners, unless all nodes own every key.
    pub const fn nodes(self) -> u32 {
        match self.base {
            Base::Versioned | Base::Dotted | Base::Raft(_) | Base::RaftTransactions => 3,
            Base::Dynamo(_) => 5,
        }
    }

    /// The default number of keys: more if they are spread over the nodes.
    pub const fn keys(self) -> u32 {
        match self.base {
            Base::Versioned | Base::Dotted | Base::Raft(_) | Base::RaftTransactions => 3,
            Base::Dynamo(_) => 6,
        }
    }

    /// The default number of operations: more if nodes also act by timers, since the timers must fire between
    /// the operations.
    pub const fn operations(self) -> u32 {
        match self.base {
            Base::Versioned | Base::Dotted | Base::Raft(_) | Base::RaftTransactions => 100,
            Base::Dynamo(_) => 200,
        }
    }
}

/// Evaluates `$body` for any store of siblings, with `$Node<V>` as the type of its nodes for values of type `V`, and
/// `$other` for a store of registers.
#[macro_export]
macro_rules! with_store {
    ($store:expr, siblings $Node:ident => $body:expr, registers => $other:expr $(,)?) => {
        match $crate::Store::base($store) {
            $crate::Base::Versioned => {
                type $Node<V> = $crate::Replica<$crate::VersionedStore<V>>;
                $body
            }
            $crate::Base::Dotted => {
                type $Node<V> = $crate::Replica<$crate::DottedStore<V>>;
                $body
            }
            $crate::Base::Dynamo(_) => {
                type $Node<V> = $crate::dynamo::Dynamo<V>;
                $body
            }
            $crate::Base::Raft(_) | $crate::Base::RaftTransactions => $other,
        }
    };
}
