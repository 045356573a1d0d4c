//! What the nodes of a Raft store send to each other and keep on storage.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    configuration::{Disks, Member, Wishes, is_first},
    freshness::Basis,
    identity::{Asked, Position},
    log::{Entry, Snapshot},
};
use crate::{Change, RegisterAnswer, RegisterRequest, RequestId};

/// A message from node to node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// A message of the protocol for consensus, with its sender's term.
    Consensus {
        /// The term.
        term: u64,
        /// The number of the sender's disk, see [`Member`].
        #[serde(default, skip_serializing_if = "is_first")]
        disk: u64,
        /// The content.
        body: Consensus,
    },
    /// A client's request, passed on to the leader.
    Ask {
        /// Identifies the request at the sender.
        request: Asked,
        /// The sender's requests before this one have been answered or given up.
        oldest: RequestId,
        /// The request.
        what: RegisterRequest,
    },
    /// The leader's answer to such a request.
    Tell {
        /// Identifies the request.
        request: Asked,
        /// The answer.
        answer: RegisterAnswer,
        /// The leader's state at that time.
        basis: Basis,
    },
    /// A node asks the leader to let it join or leave.
    Change {
        /// The number of its disk.
        disk: u64,
        /// What it asks for.
        change: Change,
    },
    /// A node that was told that another one never comes back asks the leader to remove that one.
    Remove {
        /// Its position.
        node: u32,
    },
    /// A node with an empty disk asks whether that is its first one.
    IsFirst {
        /// The number of its disk.
        disk: u64,
    },
    /// The answer to that.
    First {
        /// The number of the disk in question.
        disk: u64,
        /// Whether the sender vouches for it: it has heard of no other disk of that node.
        vouches: bool,
        /// The number of the sender's own disk.
        own: u64,
    },
}

/// The messages of the protocol for consensus (Ongaro and Ousterhout 2014, figures 2 and 13).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consensus {
    /// A candidate asks for a vote.
    RequestVote {
        /// The place of its last entry.
        last: Position,
        /// The leader of this term has resigned in favour of the candidate, so nobody has to be loyal to it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        resigned: Option<u64>,
    },
    /// The answer to a candidate.
    Vote {
        /// Whether it gets the vote.
        granted: bool,
    },
    /// A node that hears of no leader asks whether it would get a vote, before it begins a new term.
    SoundOut {
        /// The place of its last entry.
        last: Position,
    },
    /// The answer, if it would.
    WouldVote,
    /// A follower that is to lead in this term, or in a later one, asks the leader to resign.
    HandOver {
        /// The term.
        term: u64,
    },
    /// The leader has resigned in favour of the node that gets this.
    TakeOver {
        /// As in `HandOver`.
        term: u64,
    },
    /// The leader sends entries, or none as a sign of life.
    Append {
        /// The place of the entry before them.
        previous: Position,
        /// The entries.
        entries: Vec<Arc<Entry>>,
        /// All entries up to this index are committed.
        committed: u64,
        /// The number of the leader's latest question whether it still leads.
        round: u64,
    },
    /// The leader sends a snapshot, since the entries that the follower lacks are gone.
    Install {
        /// The snapshot.
        snapshot: Snapshot,
        /// As in `Append`.
        round: u64,
    },
    /// The answer of a follower whose log is equal to the leader's up to `matched`.
    Appended {
        /// The index.
        matched: u64,
        /// The round of the message that is answered.
        round: u64,
    },
    /// The answer of a follower that lacks the entry before those that were sent, or has another one.
    Mismatch {
        /// The index from which on the leader should send; 0 if the request was of an earlier term.
        from: u64,
        /// The round of the message that is answered.
        round: u64,
    },
}

/// Where a record is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Place {
    /// How often the node was started.
    Starts,
    /// What it has promised.
    Promise,
    /// Which disks it knows.
    Disks,
    /// What it was told about the members.
    Wishes,
    /// The beginning of the log.
    Snapshot,
    /// The entry with this index.
    Entry(u64),
}

/// What is kept there.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Record {
    /// How often the node was started.
    Starts(u64),
    /// Its term, and whom it has given its vote in that term.
    Promise(Promise),
    /// Which disks it knows.
    Disks(Disks),
    /// What it was told about the members.
    Wishes(Wishes),
    /// The state after the entries that are gone.
    Snapshot(Snapshot),
    /// An entry.
    Entry(Arc<Entry>),
}

/// What a node has promised, and must not forget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promise {
    /// The latest term that it has heard of.
    pub term: u64,
    /// The candidate that got its vote in that term.
    pub vote: Option<u32>,
    /// The number of that candidate's disk.
    #[serde(default, skip_serializing_if = "is_first")]
    pub disk: u64,
}

impl Promise {
    /// The promise to vote for nobody else in this term.
    pub(super) const fn to(term: u64, candidate: Member) -> Self {
        Self {
            term,
            vote: Some(candidate.node),
            disk: candidate.disk,
        }
    }
}

impl Message {
    /// The kind of a message, for statistics.
    pub const fn kind_name(&self) -> &'static str {
        match self {
            Self::Ask { .. } => "requests passed on to the leader",
            Self::Tell { .. } => "answers passed back",
            Self::Change { .. } | Self::Remove { .. } => "requests to leave or join",
            Self::IsFirst { .. } | Self::First { .. } => "questions about new disks",
            Self::Consensus { body, .. } => match body {
                Consensus::RequestVote { .. }
                | Consensus::Vote { .. }
                | Consensus::SoundOut { .. }
                | Consensus::WouldVote
                | Consensus::HandOver { .. }
                | Consensus::TakeOver { .. } => "messages of elections",
                Consensus::Install { .. } => "snapshots",
                Consensus::Append { .. } => "messages with entries or signs of life",
                Consensus::Appended { .. } | Consensus::Mismatch { .. } => "answers to the leader",
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::raft::configuration::Members;

    #[test]
    fn records_from_before_members_could_change_are_read() {
        let read = |record| serde_json::from_value::<Record>(record).unwrap();
        let promise = read(json!({"promise": {"term": 3, "vote": 1}}));
        let candidate = Member { node: 1, disk: 0 };
        assert_eq!(promise, Record::Promise(Promise::to(3, candidate)));
        let state = json!({"registers": [], "sessions": {}});
        let last = json!({"term": 3, "index": 40});
        let snapshot = read(json!({"snapshot": {"last": last, "state": state}}));
        let Record::Snapshot(snapshot) = snapshot else {
            panic!("{snapshot:?}");
        };
        assert_eq!(snapshot.members, Members::default());
    }
}
