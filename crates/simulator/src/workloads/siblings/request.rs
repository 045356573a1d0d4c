//! Requests to a node of a sibling store, and its replies.

use std::{
    cmp::Ordering,
    hash::{Hash, Hasher},
};

use serde::{Serialize, Serializer};
use serde_json::Value as Json;
use sibcheck_checkers::{
    ObjectModel,
    history::{Read, Tombstones, Version},
};
use sibcheck_clocks::VectorClock;
use sibcheck_stores::MaybeTombstone;

/// A value or a tombstone, with a tag by which the harness tells equal values apart.
///
/// Equality ignores the tag: it belongs to the harness, and no store can see it.
#[derive(Clone, Copy, Debug, Eq)]
pub struct TaggedValue {
    /// Unique in the run: the number of the operation that writes it.
    pub tag: u64,
    /// The value's index in the plan; `None` for a tombstone. No two values of a plan are equal.
    pub position: Option<u32>,
}

impl PartialEq for TaggedValue {
    fn eq(&self, other: &Self) -> bool {
        self.position == other.position
    }
}

impl PartialOrd for TaggedValue {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for TaggedValue {
    fn cmp(&self, other: &Self) -> Ordering {
        self.position.cmp(&other.position)
    }
}

impl Hash for TaggedValue {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.position.hash(state);
    }
}

/// Leaves out the tag, which no store can see, so that the size is like that of a value in a served store.
impl Serialize for TaggedValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.position.serialize(serializer)
    }
}

impl MaybeTombstone for TaggedValue {
    fn is_tombstone(&self) -> bool {
        self.position.is_none()
    }
}

/// The operations of a sibling store.
#[derive(Clone, Debug)]
pub enum SiblingPayload {
    /// Read all siblings of the key.
    Read,
    /// Write a value that supersedes what the context covers.
    Write {
        /// The value, or a tombstone.
        value: TaggedValue,
        /// The context.
        context: Context,
        /// True if the client has just read the siblings that this write replaces.
        resolving: bool,
    },
}

/// The causal context that a client passes with a write.
#[derive(Clone, Debug)]
pub enum Context {
    /// The vector clocks whose join is the context; none for a blind write.
    Clocks(Vec<VectorClock>),
    /// A context that only the store can read. It is passed back unchanged.
    Opaque(Json),
}

impl Context {
    /// The context of a client that has seen nothing.
    pub const BLIND: Self = Self::Clocks(Vec::new());

    /// Whether only the store can read the context.
    pub const fn is_opaque(&self) -> bool {
        matches!(self, Self::Opaque(_))
    }

    /// Returns the join of the vector clocks; `None` if the context is opaque. O(vectors × entries).
    pub fn joined(&self) -> Option<VectorClock> {
        let Self::Clocks(parents) = self else {
            return None;
        };
        let joined = parents
            .iter()
            .fold(VectorClock::new(), |joined, parent| joined.merge(parent));
        Some(joined)
    }
}

/// The client behaviour that the nodes under test require.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientBehaviour {
    /// Whether reads return tombstones.
    pub tombstones: Tombstones,
    /// What a write supersedes.
    pub model: ObjectModel,
    /// Whether responses distinguish equal values by their tags.
    pub tagged: bool,
    /// Whether each sibling has its own clock that a client can pass back alone.
    pub clocks_apart: bool,
    /// Whether clients generate the clocks of their writes. If so, a client keeps its name after an indeterminate
    /// write, and its next clock tells the store that the next write follows that one.
    pub clients_make_clocks: bool,
}

/// A node's reply.
#[derive(Clone, Debug)]
pub enum Reply {
    /// A write was applied.
    Written {
        /// The version assigned to the write.
        version: Option<Version>,
        /// What the client may pass back as a context; none when no context can be formed.
        context: Option<Context>,
    },
    /// The siblings of a key.
    Siblings {
        /// The siblings and the context as the history records them.
        read: Read,
        /// What the client may pass back as a context; none when no context can be formed.
        context: Option<Context>,
        /// The context of each sibling alone, if siblings have opaque clocks, which cannot be joined;
        /// otherwise empty.
        each: Vec<Context>,
    },
    /// A definite failure: the request had no effect.
    Refused,
    /// An indefinite error: the operation may still take effect.
    Uncertain,
}
