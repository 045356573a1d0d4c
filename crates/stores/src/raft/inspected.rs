//! A read-only view of a node's state (paper, figure 2).

use std::sync::Arc;

use serde_json::Value as Json;

use super::{Group, Role, StateMachine, identity::Position, log::Entry};

/// A node's role in the current term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeRole {
    /// Follows a leader, or waits for one.
    Follower,
    /// A candidate, or a pre-candidate in the pre-vote phase.
    Candidate,
    /// Was elected and has not stepped down.
    Leader,
}

/// A node's role, its log and its value of one key. Nodes are named by their positions. `A` is the type of operations.
#[derive(Clone, Debug, PartialEq)]
pub struct RaftInspection<A> {
    /// The role in the current term.
    pub role: NodeRole,
    /// `currentTerm`: the latest term that the node has seen.
    pub term: u64,
    /// The leader of that term, if known.
    pub leader: Option<u32>,
    /// The last entry included in the snapshot; index 0 if there is no snapshot.
    pub snapshot: Position,
    /// The entries after the snapshot.
    pub entries: Vec<Arc<Entry<A>>>,
    /// `commitIndex`: the last entry known to be committed.
    pub committed: u64,
    /// The value of the key with all committed entries applied.
    pub value: Option<Json>,
}

impl<A> RaftInspection<A> {
    /// The index of the last log entry.
    pub fn last_index(&self) -> u64 {
        self.snapshot.index + self.entries.len() as u64
    }

    /// The entry at `index`; `None` if it was compacted or does not exist yet.
    pub fn entry(&self, index: u64) -> Option<&Arc<Entry<A>>> {
        let after = index.checked_sub(self.snapshot.index + 1)?;
        self.entries.get(usize::try_from(after).ok()?)
    }
}

impl<M: StateMachine> Group<M> {
    /// Its role and its log, each in a few words.
    pub(crate) fn describe(&self) -> [String; 2] {
        let role = match self.role {
            Role::Follower | Role::PreCandidate(_) => "follower",
            Role::Candidate(_) => "candidate",
            Role::Leader(_) => "LEADER",
        };
        [
            format!("{role}, term {}", self.hard_state.term),
            format!(
                "log {}, commit {}",
                self.log.last().index,
                self.commit_index
            ),
        ]
    }

    /// Inspects the node, given its `value` of a key. O(entries).
    pub(crate) fn inspected(&self, value: Option<Json>) -> RaftInspection<M::Operation> {
        let snapshot = self.log.snapshot().last;
        let entries = self.log.entries_from(snapshot.index + 1, usize::MAX);
        RaftInspection {
            role: match self.role {
                Role::Follower => NodeRole::Follower,
                Role::PreCandidate(_) | Role::Candidate(_) => NodeRole::Candidate,
                Role::Leader(_) => NodeRole::Leader,
            },
            term: self.hard_state.term,
            leader: self.leader,
            snapshot,
            entries: entries.clone(),
            committed: self.commit_index,
            value,
        }
    }
}
