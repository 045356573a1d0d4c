//! What a coordinator asks of a region, and the outcomes. Each operation is about the key of its request.
//!
//! They appear in logs and snapshots, which must stay readable.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::api::{Decision, Mode, MvccValue, RegionStatus, Version};
use crate::{Key, RegisterAct, RegisterAnswer, raft::GroupId};

/// An operation with the epoch by which it was routed.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(from = "StoredOperation")]
pub struct RoutedOperation {
    pub(super) epoch: u64,
    pub(super) op: Op,
    pub(super) order: Order,
}

// Message traces hold this output, so it keeps the name that saved traces have.
impl fmt::Debug for RoutedOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operation")
            .field("epoch", &self.epoch)
            .field("op", &self.op)
            .field("order", &self.order)
            .finish()
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum StoredOperation {
    Routed {
        epoch: u64,
        op: Op,
        #[serde(default)]
        order: Order,
    },
    /// From before there were regions.
    Register(RegisterAct),
}

impl From<StoredOperation> for RoutedOperation {
    fn from(stored: StoredOperation) -> Self {
        match stored {
            StoredOperation::Routed { epoch, op, order } => Self { epoch, op, order },
            StoredOperation::Register(act) => Self {
                epoch: 0,
                op: Op::Unversioned(act),
                order: Order::Legacy,
            },
        }
    }
}

impl RoutedOperation {
    /// What it does to a register, if it is an operation on one.
    pub const fn on_register(&self) -> Option<&RegisterAct> {
        match &self.op {
            Op::Register(act) | Op::Unversioned(act) => Some(act),
            _ => None,
        }
    }
}

/// How an operation is ordered with the oracle's timestamps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Order {
    /// An entry of an earlier release. Other nodes may have applied it already, so it keeps the rules of that release.
    #[default]
    Legacy,
    /// By the timestamps that the region has seen.
    Local,
    /// Not at all: the client accepts a stale value.
    Stale,
    /// After a fresh timestamp. A write names its intent.
    After { timestamp: u64, intent: Option<u64> },
}

/// Identifies the commit of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct TransactionId {
    pub(super) start: u64,
    /// A hash of its reads and writes. It tells a commit that is sent twice from two commits of one transaction.
    pub(super) digest: u64,
}

/// What a transaction does with one key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Mutation {
    pub(super) key: Key,
    /// The version number that the key must still have.
    pub(super) read: Option<u64>,
    pub(super) write: Option<MvccValue>,
}

/// The first phase of a commit in one region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Prewrite {
    pub(super) transaction: TransactionId,
    /// The key whose region decides the transaction.
    pub(super) primary: Key,
    pub(super) mode: Mode,
    pub(super) mutations: Vec<Mutation>,
    /// If these are all its keys, it may commit at once, after this timestamp.
    pub(super) one_phase_after: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Op {
    Register(RegisterAct),
    /// An entry from before there were versions. Nodes may have it in a snapshot or in their log, so it must leave what a
    /// snapshot of that time is read as.
    Unversioned(RegisterAct),
    /// Reads the latest version up to a timestamp.
    Get(u64),
    /// Like `Get`, but in the log, so that all later writes of the region get later timestamps.
    GetSnapshot(u64),
    Put(u64, MvccValue),
    Increment,
    /// Registers an intent to write these keys, and returns its log index.
    Intend(Vec<Key>),
    Prewrite(Prewrite),
    /// Commits a transaction at its primary key, unless it is decided. A client's retry gets the `results`.
    Commit {
        transaction: TransactionId,
        timestamp: u64,
        results: Vec<RegisterAnswer>,
        /// The greatest log index of its prewrites.
        #[serde(default)]
        prewritten_at: u64,
    },
    /// Aborts a transaction at its primary key, unless it is decided.
    Abort {
        transaction: TransactionId,
        conflict: Option<Key>,
    },
    /// Commits or rolls back a decided transaction's locks.
    Resolve(TransactionId, Decision),
    /// Tells the primary key that no lock of the transaction is left.
    Complete(TransactionId),
    /// Collects garbage up to a safe point.
    Collect(u64),
    Describe,
    /// Splits the region at the key if that is inside, and gives the right half this id. Returns the region as it was.
    Split(GroupId),
    /// Drops the initial snapshot of a region that was split off.
    ForgetChild(GroupId),
    Oracle(OracleOp),
}

impl Op {
    /// Whether it changes nothing.
    pub(super) const fn is_read(&self) -> bool {
        matches!(
            self,
            Self::Register(RegisterAct::Read)
                | Self::Get(_)
                | Self::Describe
                | Self::Oracle(OracleOp::LookUp(_))
        )
    }

    /// Whether it reads or writes the latest values without locking them.
    pub(super) const fn is_one_phase(&self) -> bool {
        matches!(
            self,
            Self::Register(_)
                | Self::Increment
                | Self::Prewrite(Prewrite {
                    one_phase_after: Some(_),
                    ..
                })
        )
    }

    /// The keys whose latest values it uses, each with whether it may write that key.
    pub(super) fn accesses<'a>(&'a self, key: &'a Key) -> impl Iterator<Item = (&'a Key, bool)> {
        let (own, parts, mutations): (_, &[_], &[_]) = match self {
            Self::Register(RegisterAct::Transaction(parts)) => (None, parts, &[]),
            Self::Register(act) => (Some((key, *act != RegisterAct::Read)), &[], &[]),
            Self::Increment => (Some((key, true)), &[], &[]),
            Self::Prewrite(prewrite) => (None, &[], &prewrite.mutations),
            _ => (None, &[], &[]),
        };
        let parts = parts
            .iter()
            .map(|(key, act)| (key, *act != RegisterAct::Read));
        let mutations = mutations
            .iter()
            .map(|each| (&each.key, each.write.is_some()));
        own.into_iter().chain(parts).chain(mutations)
    }
}

/// An operation of the first region's oracle.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum OracleOp {
    /// Hands out a timestamp.
    Timestamp,
    /// Hands out a timestamp, and leaves the next one to a write.
    Reserve,
    /// Hands out a timestamp, and records that a transaction began at it.
    Begin(Mode),
    /// Makes all later timestamps exceed this one.
    Advance(u64),
    /// Asks how the transaction with this start timestamp began.
    LookUp(u64),
    /// Hands out the id of a new region.
    RegionId,
}

/// The result of an [`Op`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum OpOutcome {
    Version(Version),
    /// The keys are locked, and have these values.
    Prewritten(Vec<MvccValue>),
    Decided(Decision),
    Region(RegionStatus),
    Number(u64),
    Begun(Option<Mode>),
    /// The region has been split since the operation was routed.
    StaleEpoch,
    /// The operation has to be sent again with a fresh timestamp.
    NeedsTimestamp,
    /// Not all keys of the transaction are in the region.
    CrossRegion,
    /// Another transaction has locked the key.
    Locked {
        key: Key,
        transaction: TransactionId,
        primary: Key,
    },
    /// The key has changed.
    Conflict(Key),
    /// The transaction has ended with another digest.
    OtherCommit,
    /// The timestamp is below this safe point.
    TooOld(u64),
    /// It is also the form of all outcomes from before there were regions.
    #[serde(untagged)]
    Register(RegisterAnswer),
}

impl OpOutcome {
    pub(super) const DONE: Self = Self::Register(RegisterAnswer::Done);

    /// The outcome of an operation on registers.
    pub(crate) fn into_register(self) -> RegisterAnswer {
        match self {
            Self::Register(answer) => answer,
            _ => RegisterAnswer::Unknown,
        }
    }
}

/// Serializes maps as lists of pairs, since the keys of JSON objects must be strings.
pub(super) mod pairs {
    use std::collections::BTreeMap;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<K: Serialize, V: Serialize, S: Serializer>(
        map: &BTreeMap<K, V>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    pub(crate) fn deserialize<'de, K, V, D>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
    where
        K: Deserialize<'de> + Ord,
        V: Deserialize<'de>,
        D: Deserializer<'de>,
    {
        let pairs = Vec::<(K, V)>::deserialize(deserializer)?;
        Ok(pairs.into_iter().collect())
    }
}
