//! The stores that plans are drawn for, and what plans have to know of them.

use std::{fmt, str::FromStr};

use sibcheck_base::{claim::Claim, fault_name::FaultName, time::Nanos};

use super::{
    Store,
    dynamo::{Quorums, UnknownQuorums},
    faulty::{Basis, Flaw, Step},
    raft::{self, Reads, UnknownReads},
};

/// A store that plans are drawn for. This enum cannot grow: [`Store`] names every built-in store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreName {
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
    /// One of these stores with a planted bug.
    Faulty(Flaw),
}

impl StoreName {
    /// The correct stores.
    pub const CORRECT: [Self; 2] = [Self::Versioned, Self::Dotted];

    /// The prefix of a store name that includes quorums.
    const WITH_QUORUMS: &'static str = "dynamo:";

    /// The prefix of a store name that says how it is read.
    const WITH_READS: &'static str = "raft:";

    /// Every store, the correct ones first. A store with quorums appears once, with the default ones.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::CORRECT
            .into_iter()
            .chain([
                Self::Dynamo(Quorums::default()),
                Self::Raft(Reads::default()),
                Self::RaftTransactions,
            ])
            .chain(Flaw::ALL.into_iter().map(Self::Faulty))
    }

    /// The correct store that this is, or in which its bug is planted.
    pub(crate) const fn base(self) -> Self {
        match self {
            Self::Faulty(flaw) => flaw.row().base,
            correct => correct,
        }
    }

    /// The implementation of its nodes.
    pub const fn basis(self) -> Basis {
        match self {
            Self::Versioned => Basis::Versioned,
            Self::Dotted => Basis::Dotted,
            Self::Dynamo(_) => Basis::Dynamo,
            Self::Raft(_) | Self::RaftTransactions => Basis::Raft,
            Self::Faulty(flaw) => flaw.basis(),
        }
    }

    /// The planted bug, if there is one.
    pub const fn flaw(self) -> Option<Flaw> {
        match self {
            Self::Faulty(flaw) => Some(flaw),
            _ => None,
        }
    }

    /// Its quorums. The default ones for a store without quorums.
    pub fn quorums(self) -> Quorums {
        match self.base() {
            Self::Dynamo(quorums) => Quorums {
                sloppy: quorums.sloppy || Store::from(self).mutation().is(Step::SloppyQuorums),
                ..quorums
            },
            _ => Quorums::default(),
        }
    }

    /// How it is read, if it is a Raft store.
    pub(super) const fn reads(self) -> Reads {
        match self.base() {
            Self::Raft(reads) => reads,
            _ => Reads::Index,
        }
    }

    /// Whether its clients make transactions, in place of requests for one key.
    pub const fn takes_transactions(self) -> bool {
        matches!(self.base(), Self::RaftTransactions)
    }

    /// Whether it keeps one value for each key, and no siblings.
    pub const fn has_registers(self) -> bool {
        matches!(self.basis(), Basis::Raft)
    }

    /// Whether its nodes keep state besides their replicas, which crashes of several nodes may lose.
    pub const fn has_cluster_state(self) -> bool {
        matches!(self.basis(), Basis::Dynamo | Basis::Raft)
    }

    /// Whether its plans may have this optional kind of fault by default.
    pub fn draws_by_default(self, fault: FaultName) -> bool {
        self.survives(fault, self.nodes())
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

    /// Whether its clients retried in every plan of version 1 or 2. Later plans say it themselves.
    pub fn clients_retry(self) -> bool {
        self.flaw().is_some_and(Flaw::implied_retries)
    }

    /// What a cluster of this size promises.
    pub fn claim(self, nodes: u32) -> Claim {
        match self.basis() {
            _ if nodes <= 1 => Claim::Linearizable,
            Basis::Raft => Claim::Linearizable,
            Basis::Versioned | Basis::Dotted => Claim::Eventual,
            Basis::Dynamo => self.base().quorums().claim(nodes as usize),
        }
    }

    /// Why a cluster of this size promises that, if it follows from quorums.
    pub fn claim_because(self, nodes: u32) -> Option<String> {
        match self {
            Self::Dynamo(quorums) => Some(quorums.claim_because(nodes as usize)),
            Self::Raft(reads) if nodes > 1 => Some(reads.claim_because().to_owned()),
            Self::RaftTransactions if nodes > 1 => {
                Some("a transaction is one entry of the log".to_owned())
            }
            _ => None,
        }
    }

    /// The mechanisms of a cluster of this size, by the names of their situations, each with the text that is
    /// shown if it was never at work.
    pub fn mechanisms(self, nodes: u32) -> Vec<(&'static str, &'static str)> {
        match self.basis() {
            Basis::Versioned | Basis::Dotted => Vec::new(),
            Basis::Dynamo => self.base().quorums().mechanisms(nodes as usize),
            Basis::Raft => raft::mechanisms(self.reads(), nodes),
        }
    }

    /// The period of its nodes' background work, if answers depend on that work.
    pub fn period(self) -> Option<Nanos> {
        match self.basis() {
            Basis::Versioned | Basis::Dotted => None,
            Basis::Dynamo => Some(Nanos::from_millis(20)),
            Basis::Raft => Some(raft::TICK),
        }
    }

    /// How long its nodes need to go on without their leader, if they follow one.
    pub fn recovery(self, nodes: u32) -> Option<Nanos> {
        (self.basis() == Basis::Raft && nodes > 1).then_some(raft::FAILOVER_TIME)
    }

    /// How many disks a cluster of this size can lose, one after the other, without losing anything that was
    /// acknowledged or read.
    pub fn spare_disks(self, nodes: u32) -> u32 {
        match self.basis() {
            Basis::Versioned | Basis::Dotted => 0,
            // The others must be a majority: what they have agreed on, each majority knows.
            Basis::Raft => nodes.saturating_sub(1) / 2,
            Basis::Dynamo => {
                let quorums = self.quorums().among(nodes as usize);
                // Without blocking reads, a read may return a value that is on one disk only.
                u32::from(quorums.writes - 1) * u32::from(quorums.blocking)
            }
        }
    }

    /// Whether it keeps its whole promise when disks are lost that it can spare.
    pub fn promises_without_disks(self) -> bool {
        self.basis() == Basis::Raft
    }

    /// Whether its nodes notice an old copy of their disk, at least with the help of others. If not, such a copy can do
    /// more harm than a lost disk.
    pub fn notices_old_disks(self) -> bool {
        self.basis() != Basis::Raft
    }

    /// Whether its nodes can leave the cluster and join it again.
    pub const fn members_change(self) -> bool {
        matches!(self.basis(), Basis::Dynamo | Basis::Raft)
    }

    /// The default number of nodes: more than a key has owners, unless all nodes own every key.
    pub const fn nodes(self) -> u32 {
        match self.basis() {
            Basis::Versioned | Basis::Dotted | Basis::Raft => 3,
            Basis::Dynamo => 5,
        }
    }

    /// The default number of keys: more if they are spread over the nodes.
    pub const fn keys(self) -> u32 {
        match self.basis() {
            Basis::Versioned | Basis::Dotted | Basis::Raft => 3,
            Basis::Dynamo => 6,
        }
    }

    /// The default number of operations: more if nodes also act by timers, since the timers must fire between
    /// the operations.
    pub const fn operations(self) -> u32 {
        match self.basis() {
            Basis::Versioned | Basis::Dotted | Basis::Raft => 100,
            Basis::Dynamo => 200,
        }
    }
}

/// Evaluates `$body` for any store of siblings, with `$Node<V>` as the type of its nodes for values of type `V`, and
/// `$other` for a store of registers. Has one arm for each store without a planted bug.
#[macro_export]
macro_rules! with_store {
    ($store:expr, siblings $Node:ident => $body:expr, registers => $other:expr $(,)?) => {
        match $crate::StoreName::basis($store) {
            $crate::faulty::Basis::Versioned => {
                type $Node<V> = $crate::Replica<$crate::VersionedStore<V>>;
                $body
            }
            $crate::faulty::Basis::Dotted => {
                type $Node<V> = $crate::Replica<$crate::DottedStore<V>>;
                $body
            }
            $crate::faulty::Basis::Dynamo => {
                type $Node<V> = $crate::dynamo::Dynamo<V>;
                $body
            }
            $crate::faulty::Basis::Raft => $other,
        }
    };
}

impl fmt::Display for StoreName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Versioned => f.pad("versioned"),
            Self::Dotted => f.pad("dotted"),
            Self::Dynamo(quorums) if *quorums == Quorums::default() => f.pad("dynamo"),
            Self::Dynamo(quorums) => f.pad(&format!("{}{quorums}", Self::WITH_QUORUMS)),
            Self::Raft(Reads::Index) => f.pad("raft"),
            Self::Raft(reads) => f.pad(&format!("{}{reads}", Self::WITH_READS)),
            Self::RaftTransactions => f.pad("raft:transactions"),
            Self::Faulty(flaw) => f.pad(&format!("faulty:{}", flaw.name())),
        }
    }
}

/// The name of a store is not known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnknownStore {
    /// The name itself.
    Name(String),
    /// Its quorums.
    Quorums(UnknownQuorums),
    /// The way in which it is read.
    Reads(UnknownReads),
}

impl fmt::Display for UnknownStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self {
            Self::Name(name) => name,
            Self::Quorums(unknown) => return unknown.fmt(f),
            Self::Reads(unknown) => return unknown.fmt(f),
        };
        write!(f, "there is no store {name:?}")?;
        let mut known = Store::all().map(|store| store.to_string());
        if let Some(closest) =
            known.find(|known| known.contains(name.trim_start_matches("faulty:")))
        {
            write!(f, " (did you mean {closest}?)")?;
        }
        write!(f, "; `sibcheck stores` lists them")
    }
}

impl std::error::Error for UnknownStore {}

impl FromStr for StoreName {
    type Err = UnknownStore;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        if let Some(known) = Self::all().find(|store| store.to_string() == name) {
            return Ok(known);
        }
        if let Some(quorums) = name.strip_prefix(Self::WITH_QUORUMS) {
            let quorums = quorums.parse().map_err(UnknownStore::Quorums)?;
            return Ok(Self::Dynamo(quorums));
        }
        if let Some(reads) = name.strip_prefix(Self::WITH_READS) {
            return reads.parse().map(Self::Raft).map_err(UnknownStore::Reads);
        }
        Err(UnknownStore::Name(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_and_unknown_ones_are_told_what_there_is() {
        for store in StoreName::all() {
            assert_eq!(store.to_string().parse(), Ok(store));
        }
        let quorums = "dynamo:5-1-2-sloppy".parse::<StoreName>().unwrap();
        assert_eq!(quorums.to_string(), "dynamo:5-1-2-sloppy");
        assert_eq!(quorums.claim(5), Claim::Eventual);
        let quorums = "dynamo:3-1-1-background".parse::<StoreName>().unwrap();
        assert_eq!(quorums.to_string(), "dynamo:3-1-1-background");
        let error = "dynamo:3-9-2".parse::<StoreName>().unwrap_err();
        assert!(error.to_string().contains("3-2-2"), "{error}");
        for name in ["raft:log", "raft:lease"] {
            assert_eq!(name.parse::<StoreName>().unwrap().to_string(), name);
        }
        assert_eq!("raft:index".parse(), Ok(StoreName::Raft(Reads::Index)));
        let error = "raft:follower".parse::<StoreName>().unwrap_err();
        assert!(error.to_string().contains("raft:lease"), "{error}");
        let error = "riak".parse::<StoreName>().unwrap_err().to_string();
        assert!(error.contains("\"riak\"") && error.contains("sibcheck stores"));
        let error = "stale-leader".parse::<StoreName>().unwrap_err().to_string();
        assert!(
            error.contains("did you mean faulty:stale-leader?"),
            "{error}"
        );
    }
}
