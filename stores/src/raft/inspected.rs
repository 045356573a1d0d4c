//! A read-only view of a node's state.

use std::sync::Arc;

use serde_json::Value as Json;

use super::{Raft, Role, identity::Position, log::Entry};
use crate::{Key, RegisterAnswer};

/// What a node does in its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeRole {
    /// It follows a leader, or waits for one.
    Follower,
    /// It asks the others for their votes, or whether it would get them.
    Candidate,
    /// It was elected, and has not heard of a later term.
    Leader,
}

/// What a node knows of the log, of the other nodes and of one key. Nodes are named by their positions.
#[derive(Clone, Debug, PartialEq)]
pub struct Inspected {
    /// What it does in its term.
    pub role: NodeRole,
    /// The latest term that it has heard of.
    pub term: u64,
    /// The leader of that term, if it knows one.
    pub leader: Option<u32>,
    /// The place of the last entry that is in its snapshot only; index 0 if there is no snapshot.
    pub snapshot: Position,
    /// The entries after the snapshot.
    pub entries: Vec<Arc<Entry>>,
    /// The index of the last entry that it knows to be committed.
    pub committed: u64,
    /// The value of the key after the committed entries.
    pub value: Option<Json>,
}

impl Inspected {
    /// The index of its last entry.
    pub fn last_index(&self) -> u64 {
        self.snapshot.index + self.entries.len() as u64
    }

    /// The entry with an index; `None` if it is gone or does not exist yet.
    pub fn entry(&self, index: u64) -> Option<&Arc<Entry>> {
        let after = index.checked_sub(self.snapshot.index + 1)?;
        self.entries.get(usize::try_from(after).ok()?)
    }
}

impl Raft {
    /// Inspects the node and a key. O(entries + log keys).
    pub fn inspected(&self, key: &Key) -> Inspected {
        let snapshot = self.log.snapshot().last;
        Inspected {
            role: match self.role {
                Role::Follower => NodeRole::Follower,
                Role::Hopeful(_) | Role::Candidate(_) => NodeRole::Candidate,
                Role::Leader(_) => NodeRole::Leader,
            },
            term: self.promise.term,
            leader: self.leader,
            snapshot,
            entries: self.log.from(snapshot.index + 1, usize::MAX),
            committed: self.committed,
            value: match self.state.value(key) {
                RegisterAnswer::Value(value) => value,
                _ => None,
            },
        }
    }
}
