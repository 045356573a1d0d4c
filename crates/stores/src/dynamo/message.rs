//! Messages between nodes. Lost, late and duplicate messages do no harm.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sibcheck_clocks::{DottedVersionVector, DvvSet, VectorClock};

use crate::{Change, Key};

use super::{
    record::{Dots, Incarnation},
    tree::Part,
    view::View,
};

/// Identifies an operation of a node: the incarnation in which it began, and a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OpId {
    /// The node's incarnation.
    pub life: Incarnation,
    /// Counts the operations of this incarnation.
    pub number: u64,
}

/// A message from one node to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message<V> {
    /// The sender's incarnation.
    pub life: Incarnation,
    /// The latest incarnation of the receiver that the sender knows of, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_life: Option<Incarnation>,
    /// How many dots each node has given out, by position, as far as the sender knows. Whoever knows a dot knows at
    /// least its node's number at that time.
    #[serde(default)]
    pub dots: Arc<Vec<Dots>>,
    /// The version of the sender's view.
    pub view: u64,
    /// The content.
    pub body: Body<V>,
}

/// The content of a message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "kebab-case")]
pub enum Body<V> {
    /// Asks the receiver to store a key, and to answer with [`Body::Stored`] when it is durable.
    Store {
        /// The sender's operation.
        op: OpId,
        /// The key.
        key: Key,
        /// The sender's siblings and known events of the key.
        set: DvvSet<V>,
        /// The owners for which the receiver stands in.
        instead_of: Vec<u32>,
    },
    /// Hands off keys of which the receiver, an owner, has missed writes. It answers with [`Body::Stored`]
    /// when they are durable.
    HandOff {
        /// The sender's operation.
        op: OpId,
        /// Each key with the sender's siblings and known events.
        sets: Vec<(Key, DvvSet<V>)>,
    },
    /// What the receiver sent is durable at the sender.
    Stored {
        /// The receiver's operation that this answers.
        op: OpId,
        /// For a single key, the events of actors in its set of which the sender knew more.
        #[serde(default, skip_serializing_if = "VectorClock::is_empty")]
        ahead: VectorClock,
    },
    /// Asks for the receiver's siblings and known events of a key.
    Fetch {
        /// The sender's operation.
        op: OpId,
        /// The key.
        key: Key,
    },
    /// Answers [`Body::Fetch`].
    Fetched {
        /// The receiver's operation that this answers.
        op: OpId,
        /// The sender's siblings and known events of the key.
        set: DvvSet<V>,
    },
    /// Asks the receiver to coordinate a client's write.
    Forward {
        /// The sender's operation.
        op: OpId,
        /// The incarnation of the receiver that is meant. In a later incarnation it refuses, as it may have done the write
        /// before.
        to_life: Incarnation,
        /// The write.
        write: Write<V>,
        /// The owner for which the receiver stands in, if the sender suspects one.
        instead_of: Option<u32>,
    },
    /// The outcome of a forwarded write.
    Forwarded {
        /// The receiver's operation that this answers.
        op: OpId,
        /// The outcome.
        outcome: WriteOutcome,
    },
    /// The hash of all keys that the sender shares with the receiver.
    CompareAll {
        /// The hash.
        hash: u64,
    },
    /// Hashes of parts of the sender's Merkle trees. Sent where the hashes above them differ.
    Compare {
        /// Each part with the sender's hash of it.
        parts: Vec<(Part, u64)>,
    },
    /// The keys of a small part that differs, with the sender's hashes of them.
    CompareKeys {
        /// The part.
        part: Part,
        /// Each key with the hash of its siblings and events.
        keys: Vec<(Key, u64)>,
    },
    /// Exchanges the data of keys that differ.
    Differ {
        /// Keys with the sender's siblings and known events.
        sets: Vec<(Key, DvvSet<V>)>,
        /// Keys of which the sender wants the receiver's.
        wanted: Vec<Key>,
    },
    /// The sender's view of the members.
    View(View),
    /// To the claimant: the sender wants to join or to leave.
    Wish {
        /// The change that it wants.
        change: Change,
    },
    /// To the claimant: nodes that never come back are to be removed.
    Remove {
        /// These nodes.
        nodes: Vec<u32>,
    },
    /// Looks for failed nodes, in the format of the crate `foca`.
    Gossip {
        /// The packet.
        packet: Vec<u8>,
        /// The nodes that the sender suspects.
        suspects: Vec<u32>,
    },
    /// To the claimant: the sender has left, and has handed everything over.
    Empty,
    /// To the claimant: the sender has tombstones that may no longer be needed.
    WishReaping,
    /// To the claimant: the sender uses the pending view, and has handed over what it should.
    Ready {
        /// Tombstones that it could drop: each key with the hash of its siblings and events, and the events.
        tombstones: Vec<(Key, u64, VectorClock)>,
        /// Keys that it keeps for others.
        held: Vec<Key>,
    },
}

impl<V> Body<V> {
    /// Whether a receiver must refuse it under another view. This holds for messages that count towards a
    /// quorum, and for those that might bring back a value after its tombstone is gone.
    pub fn is_bound_to_view(&self) -> bool {
        !matches!(
            self,
            Self::Forward { .. } | Self::Forwarded { .. } | Self::Gossip { .. } | Self::View(_)
        )
    }
}

/// A client's write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Write<V> {
    /// The key.
    pub key: Key,
    /// The events that the client has seen.
    pub context: VectorClock,
    /// The value.
    pub value: V,
    /// How many nodes must have it on storage, if the client gave a number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum: Option<u8>,
}

/// The outcome of a write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WriteOutcome {
    /// Enough nodes have it on storage, under this version.
    Written(DottedVersionVector),
    /// It was refused, for this reason, and nothing was done.
    Refused(String),
    /// Too few nodes have acknowledged it. It may still take effect.
    Unknown,
}
