//! The requests of clients and the responses of nodes, for stores of siblings and of registers.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sibcheck_clocks::{Actor, VectorClock};

use super::{
    Key, Siblings, StoreError,
    raft::{Reads, freshness::Freshness},
};

/// A client's request to a store that keeps siblings.
#[derive(Clone, Debug, PartialEq)]
pub enum SiblingRequest<V> {
    /// Read the siblings of a key.
    Get {
        /// The key.
        key: Key,
        /// How many nodes must answer, if not the store's default.
        quorum: Option<u8>,
    },
    /// Write a value that supersedes what the context covers.
    Put {
        /// The client that writes.
        client: Actor,
        /// The key.
        key: Key,
        /// The vector clocks that make up the context; none for a blind write.
        parents: Vec<VectorClock>,
        /// The value.
        value: V,
        /// How many nodes must have it on storage, if not the store's default.
        quorum: Option<u8>,
    },
}

impl<V> SiblingRequest<V> {
    /// The key that is read or written.
    pub const fn key(&self) -> &Key {
        match self {
            Self::Get { key, .. } | Self::Put { key, .. } => key,
        }
    }

    /// The quorum that the client asks for, if any.
    pub const fn quorum(&self) -> Option<u8> {
        match self {
            Self::Get { quorum, .. } | Self::Put { quorum, .. } => *quorum,
        }
    }
}

/// The answer of a store that keeps siblings.
#[derive(Clone, Debug, PartialEq)]
pub enum SiblingAnswer<V, S> {
    /// The write got this version.
    Written {
        /// The key.
        key: Key,
        /// The version.
        stamp: S,
        /// The context that the client passes back after this write, if one can be formed that covers no more
        /// than the client saw.
        context: Option<VectorClock>,
    },
    /// The siblings of the key.
    Siblings {
        /// The siblings themselves.
        siblings: Siblings<V, S>,
        /// The context that the client passes back for all of them: vector clocks to be joined.
        context: Vec<VectorClock>,
        /// The context of the whole key, if the store reports one.
        told: Option<VectorClock>,
    },
    /// The request was refused, and nothing was done.
    Refused(StoreError),
    /// Too few nodes have answered. A write may still take effect.
    Unknown,
}

/// A client's request to a store of registers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RegisterRequest<A = RegisterAct> {
    /// The key.
    pub key: Key,
    /// What is done with it.
    pub act: A,
    /// The client's own number for a write that it may send again, through any node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub numbered: Option<NumberedWrite>,
    /// How the leader makes sure that a read returns the latest value, if not in the usual way of the store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reads: Option<Reads>,
    /// How new the value of a read must be, if it need not be the latest. Then any node may answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fresh: Option<Freshness>,
}

impl RegisterRequest {
    /// A request that is sent once.
    pub const fn new(key: Key, act: RegisterAct) -> Self {
        Self {
            key,
            act,
            numbered: None,
            reads: None,
            fresh: None,
        }
    }
}

impl<A> RegisterRequest<A> {
    /// The same request with another operation.
    pub(crate) fn map<B>(self, convert: impl FnOnce(A) -> B) -> RegisterRequest<B> {
        RegisterRequest {
            key: self.key,
            act: convert(self.act),
            numbered: self.numbered,
            reads: self.reads,
            fresh: self.fresh,
        }
    }
}

/// Identifies a write, however often and wherever its client sends it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NumberedWrite {
    /// The client.
    pub client: String,
    /// The number of the write. Later ones are larger.
    pub number: u64,
}

/// What a client does with a register.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RegisterAct {
    /// Read it.
    Read,
    /// Write a value.
    Write(Json),
    /// Write a value if it has the expected one.
    CompareAndSet {
        /// The expected value.
        from: Json,
        /// The new value.
        to: Json,
    },
    /// Delete it.
    Delete,
    /// Read, write and delete several keys, which are named here, as if at one moment.
    Transaction(Vec<(Key, RegisterAct)>),
}

/// The answer of a store of registers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "EncodedAnswer", into = "EncodedAnswer")]
pub enum RegisterAnswer {
    /// The value of the key, if it has one.
    Value(Option<Json>),
    /// The request was carried out.
    Done,
    /// The key did not have the expected value, but this one, or none.
    Mismatch(Option<Json>),
    /// The answers to the parts of a transaction.
    Each {
        /// The place of the transaction in the order of all requests.
        index: u64,
        /// The answers.
        answers: Vec<RegisterAnswer>,
    },
    /// The request was refused, and nothing was done.
    Unavailable,
    /// It is not known whether the request took effect or will do so.
    Unknown,
}

/// A [`RegisterAnswer`] in messages and snapshots. JSON writes `None` and `Some(Json::Null)` alike, so a stored null has
/// variants of its own.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum EncodedAnswer {
    Value(Option<Json>),
    NullValue,
    Done,
    Mismatch(Option<Json>),
    NullMismatch,
    Each {
        index: u64,
        answers: Vec<RegisterAnswer>,
    },
    Unavailable,
    Unknown,
}

impl From<RegisterAnswer> for EncodedAnswer {
    fn from(answer: RegisterAnswer) -> Self {
        match answer {
            RegisterAnswer::Value(Some(Json::Null)) => Self::NullValue,
            RegisterAnswer::Value(value) => Self::Value(value),
            RegisterAnswer::Done => Self::Done,
            RegisterAnswer::Mismatch(Some(Json::Null)) => Self::NullMismatch,
            RegisterAnswer::Mismatch(found) => Self::Mismatch(found),
            RegisterAnswer::Each { index, answers } => Self::Each { index, answers },
            RegisterAnswer::Unavailable => Self::Unavailable,
            RegisterAnswer::Unknown => Self::Unknown,
        }
    }
}

impl From<EncodedAnswer> for RegisterAnswer {
    fn from(answer: EncodedAnswer) -> Self {
        match answer {
            EncodedAnswer::Value(value) => Self::Value(value),
            EncodedAnswer::NullValue => Self::Value(Some(Json::Null)),
            EncodedAnswer::Done => Self::Done,
            EncodedAnswer::Mismatch(found) => Self::Mismatch(found),
            EncodedAnswer::NullMismatch => Self::Mismatch(Some(Json::Null)),
            EncodedAnswer::Each { index, answers } => Self::Each { index, answers },
            EncodedAnswer::Unavailable => Self::Unavailable,
            EncodedAnswer::Unknown => Self::Unknown,
        }
    }
}
