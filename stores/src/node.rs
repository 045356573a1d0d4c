//! A store's node as a state machine, which the simulation drives, or a program on stdin and stdout.
//!
//! Its methods return nothing: they push what the node wants done, answers included, as [`Effect`]s. So a
//! node can wait for its peers before it answers, and may never answer a request at all.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sibcheck_base::time::Nanos;
use sibcheck_clocks::{Actor, VectorClock};

use super::{
    Key, Load, Siblings, StoreError, StoreName,
    raft::{Reads, freshness::Freshness},
};

/// Identifies a request. Whoever drives the node chooses it.
pub type RequestId = u64;

/// A node's identity, its cluster and its configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Its position in the cluster.
    pub position: u32,
    /// The names of the cluster's nodes, by position.
    pub cluster: Arc<[Actor]>,
    /// The number of the node's disk. A replacement for a lost disk has a higher number than all disks before
    /// it.
    pub disk: u64,
    /// The time between two rounds of anti-entropy.
    pub anti_entropy: Nanos,
}

impl Setting {
    /// The node's name.
    pub fn name(&self) -> Actor {
        let name = self.cluster.get(self.position as usize);
        name.cloned().unwrap_or_default()
    }

    /// The positions of the other nodes.
    pub fn peers(&self) -> Vec<u32> {
        let all = (0u32..).zip(&*self.cluster).map(|(peer, _)| peer);
        all.filter(|peer| *peer != self.position).collect()
    }
}

/// A node of a store.
pub trait StoreNode {
    /// A client's request.
    type Request;
    /// The answer to a client's request.
    type Answer: Clone + std::fmt::Debug;
    /// A message between nodes.
    type Message: Clone + std::fmt::Debug;
    /// The place of a record on storage.
    type Place: Ord + Clone;
    /// A record on storage.
    type Record: Clone;

    /// Whether a crash may keep a prefix of the writes since the last sync. If not, it loses all of them.
    const BATCHES_TEAR: bool = false;

    /// A node that has not started yet.
    fn new(store: StoreName, setting: Setting) -> Self;

    /// Gives the node a number that none of its earlier starts had. It is told before each start, since an old copy of
    /// its storage does not know how often it has started.
    fn mark_start(&mut self, _number: u64) {}

    /// Starts the node with the records that were found on storage.
    fn start(
        &mut self,
        found: &mut dyn Iterator<Item = (Self::Place, Self::Record)>,
        effects: &mut EffectsOf<Self>,
    );

    /// Handles a client's request. `wall_ns` reads the node's wall clock, in nanoseconds.
    fn request(
        &mut self,
        id: RequestId,
        request: Self::Request,
        wall_ns: &mut dyn FnMut() -> u64,
        effects: &mut EffectsOf<Self>,
    );

    /// Handles a message from the peer at this position.
    fn message(&mut self, from: u32, message: &Self::Message, effects: &mut EffectsOf<Self>);

    /// Handles the timer that was set with this number.
    fn timer(&mut self, timer: u32, effects: &mut EffectsOf<Self>);

    /// Tells the node to leave the cluster, or to join it again. Does nothing for stores with a fixed
    /// membership.
    fn change_members(&mut self, _change: Change, _effects: &mut EffectsOf<Self>) {}

    /// Tells the node that another one never comes back, so that nobody waits for that one any more. Does nothing for
    /// stores with a fixed membership.
    fn remove_member(&mut self, _node: u32, _effects: &mut EffectsOf<Self>) {}

    /// Takes what the operator should know, each a sentence without a full stop.
    fn take_notices(&mut self) -> Vec<String> {
        Vec::new()
    }

    /// What the node knows of the cluster's members; `None` for stores with a fixed membership.
    fn membership(&self) -> Option<Membership> {
        None
    }

    /// Whether the nodes of a cluster of this size forget deleted keys, so that reads no longer return
    /// tombstones.
    fn reaps(_nodes: u32) -> bool {
        false
    }

    /// How often each mechanism was at work since the node started, by name, in the same order for every
    /// node.
    fn situations(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// How much work the node had since it started, by name, in the same order for every node.
    fn load(&self) -> Load {
        Load::default()
    }

    /// The size of a message on the wire in bytes, if the load is to include it. A simulation does not
    /// serialize messages otherwise.
    fn bytes(_message: &Self::Message) -> Option<u64> {
        None
    }
}

/// A change of membership that a node is told to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Become a member of the cluster.
    Join,
    /// Leave the cluster.
    Leave,
}

/// What one node knows of the members of its cluster. Nodes are named by their positions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The version of the node's view, which grows with each step of a change.
    pub version: u64,
    /// The node that makes all changes, if it is known.
    pub claimant: Option<u32>,
    /// The members.
    pub members: Vec<u32>,
    /// The members after the change that is pending, if one is.
    pub next: Option<Vec<u32>>,
    /// Nodes that were removed by force and have not joined again.
    pub removed: Vec<u32>,
    /// Nodes that did not answer this one in time, and of which it has not heard since.
    pub suspected: Vec<u32>,
    /// Each node that is suspected by some node, this one or others, with those that suspect it.
    pub suspected_by: BTreeMap<u32, Vec<u32>>,
    /// If this node is the claimant: the nodes for which the pending change or the next one has to wait.
    pub awaited: Vec<u32>,
}

/// One thing that a node wants done. Effects are carried out in order.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect<A, M, P, R> {
    /// Answer a request.
    Reply(RequestId, A),
    /// Send a message to the peer at this position.
    Send(u32, M),
    /// Write a record to storage.
    Persist(P, R),
    /// Remove a record from storage.
    Remove(P),
    /// Make all writes and removals so far durable before the next effect.
    Sync,
    /// Call [`StoreNode::timer`] with this number after this span.
    SetTimer(Nanos, u32),
}

/// The effects of a node.
pub type EffectsOf<N> = Vec<
    Effect<
        <N as StoreNode>::Answer,
        <N as StoreNode>::Message,
        <N as StoreNode>::Place,
        <N as StoreNode>::Record,
    >,
>;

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
pub struct RegisterRequest {
    /// The key.
    pub key: Key,
    /// What is done with it.
    pub act: RegisterAct,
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
