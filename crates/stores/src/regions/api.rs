//! What clients request of the store, and its responses.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::routing::Descriptor;
use crate::{Key, NumberedWrite, RegisterAnswer, RegisterRequest, raft::freshness::ServedResponse};

/// What a key holds. Unlike `Option<Json>`, it tells a stored null from an absent key in JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MvccValue {
    /// The key was never written, or deleted. As a version it is a tombstone.
    #[default]
    Absent,
    /// A value.
    Present(Json),
}

impl MvccValue {
    /// The value, if there is one.
    pub const fn json(&self) -> Option<&Json> {
        match self {
            Self::Absent => None,
            Self::Present(json) => Some(json),
        }
    }
}

/// One version of a key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Version {
    /// Its commit timestamp.
    pub timestamp: u64,
    /// It grows with every write of the key.
    pub number: u64,
    /// What the key holds from then on.
    pub value: MvccValue,
}

/// How an interactive transaction is isolated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// Optimistic concurrency control: it reads the latest versions, and commits only if none has changed.
    Optimistic,
    /// Snapshot isolation: it reads as of its start, and commits only if no key that it writes has changed since.
    Snapshot,
}

/// How a transaction ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Decision {
    /// All its writes take effect.
    Committed {
        /// The commit timestamp.
        timestamp: u64,
        /// The version number of its primary key: the first that it writes.
        version: u64,
    },
    /// None of its writes takes effect.
    Aborted {
        /// The key that had changed, if that was the reason.
        conflict: Option<Key>,
    },
}

/// How the clients of the contention benchmark increment their key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strategy {
    /// In an interactive transaction, which is retried after an abort.
    Interactive(Mode),
    /// In one log entry, so that transactions execute serially.
    Serial,
}

impl Strategy {
    /// Each with its name in requests.
    pub const NAMED: [(&str, Self); 3] = [
        ("occ", Self::Interactive(Mode::Optimistic)),
        ("mvcc_snapshot", Self::Interactive(Mode::Snapshot)),
        ("serializable", Self::Serial),
    ];
}

/// A client's request. Transactions are named by their start timestamps.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum ClientRequest {
    /// Reads or writes the latest values.
    Register(RegisterRequest),
    /// Begins a transaction.
    Begin(Mode),
    /// Reads a key in a transaction.
    Read { transaction: u64, key: Key },
    /// Commits a transaction's writes, if the keys in `reads` still have these version numbers.
    Commit {
        transaction: u64,
        reads: Vec<(Key, u64)>,
        writes: Vec<(Key, MvccValue)>,
    },
    /// Adds a version at a timestamp that the client chooses.
    PutAt {
        key: Key,
        value: MvccValue,
        timestamp: u64,
    },
    /// Reads the latest version up to a timestamp, or up to the present if that is earlier.
    GetAt { key: Key, timestamp: u64 },
    /// Discards the versions that no read at the safe point or later needs. It is the present at the latest.
    Collect { safe_point: u64 },
    /// Writes a key, or reads it if there is no value, and tells its region.
    InRegion {
        key: Key,
        value: Option<Json>,
        numbered: Option<NumberedWrite>,
    },
    /// Lists the regions.
    Regions,
    /// Splits a region, so that a new one begins at `key`.
    Split { region: u64, key: Key },
    /// Lets concurrent clients increment a key, each this many times.
    Contend {
        strategy: Strategy,
        key: Key,
        clients: u64,
        increments: u64,
    },
}

/// A region, as one of its replicas knows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RegionStatus {
    /// Its id and range.
    pub descriptor: Descriptor,
    /// The position of its leader.
    pub leader: Option<u32>,
    /// The approximate size of its keys and latest values.
    pub bytes: usize,
    /// The number of locked keys.
    pub locks: usize,
}

/// What the clients of the contention benchmark did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Contention {
    /// The transactions that committed.
    pub commits: u64,
    /// The transactions that aborted, and were retried.
    pub aborts: u64,
    /// The transactions that failed otherwise. They may have committed.
    pub failures: u64,
    /// By how much the key has grown.
    pub increase: i64,
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Failure {
    /// Nothing was done.
    #[error("there is no leader at present, or a key is locked, and nothing was done")]
    Unavailable,
    /// The request may still take effect.
    #[error("the leader is gone; the request may still take effect")]
    Unknown,
    /// A retry that the state machine no longer has the response for.
    #[error(
        "the client's session has expired or has a later seq, so this write was not run again; the result of an earlier attempt is unknown"
    )]
    StaleRetry,
    /// The transaction was never begun.
    #[error("no such transaction was begun; send occ_begin first")]
    UnknownTransaction,
    /// The transaction has ended with other reads or writes.
    #[error("this transaction has ended with another commit; begin a new one")]
    OtherCommit,
    /// The transaction's records were garbage collected.
    #[error(
        "the transaction began below the safe point of garbage collection, so the result of an earlier commit of it is unknown; begin a new one"
    )]
    Expired,
    /// The timestamp is below this safe point.
    #[error("the timestamp is below {0}, the safe point of garbage collection; use a later one")]
    TooOld(u64),
    /// The key has another value at the timestamp of a put.
    #[error("the key already has another value at this timestamp; use another timestamp")]
    VersionExists,
    /// There is no region with this id.
    #[error("there is no region {0}; region_info lists them")]
    UnknownRegion(u64),
    /// The split key is not inside this region.
    #[error("the split key must lie inside {0}, after its start")]
    OutsideRegion(Descriptor),
    /// The key of the contention benchmark holds something else than a counter.
    #[error("the key holds no whole number; name a key that does, or a new one")]
    NotACounter,
}

/// The response to a [`ClientRequest`].
#[derive(Clone, Debug, PartialEq)]
pub enum Response {
    /// To `Register`.
    Register(ServedResponse),
    /// To `Begin`: the transaction.
    Begun(u64),
    /// To `Read`, `PutAt` and `GetAt`.
    Version(Version),
    /// To `Commit`.
    Decided(Decision),
    /// To `Collect`: the safe point.
    Collected(u64),
    /// To `InRegion`: the region, and the value for a read.
    InRegion(Descriptor, Option<Json>),
    /// To `Regions`, in the order of their keys.
    Regions(Vec<RegionStatus>),
    /// To `Split`: both halves.
    Split(Box<[Descriptor; 2]>),
    /// To `Contend`.
    Contended(Contention),
    /// To any request.
    Failed(Failure),
}

impl From<Response> for ServedResponse {
    /// The response to a request for registers.
    fn from(response: Response) -> Self {
        match response {
            Response::Register(answered) => answered,
            Response::Failed(Failure::Unavailable) => RegisterAnswer::Unavailable.into(),
            _ => RegisterAnswer::Unknown.into(),
        }
    }
}
