//! The RPCs and the persistent state of a Raft node (paper, figures 2 and 13).
//!
//! Variants and fields have the names under which they are stored. For messages, the store uses the standard names imported below.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    configuration::{Disks, Member, PendingChanges, is_first_disk},
    freshness::Basis,
    identity::{Position, RequestKey},
    log::{Entry, Snapshot},
    state::Command,
};
use crate::{Change, RegisterRequest, RequestId};

pub(crate) use Command::Nothing as NoOp;
pub(crate) use Consensus::{
    Append as AppendEntries, Appended as AppendAccepted, HandOver as TransferLeadership,
    Install as InstallSnapshot, Mismatch as AppendRejected, RequestVote, SoundOut as PreVote,
    TakeOver as TimeoutNow, Vote as RequestVoteResponse, WouldVote as PreVoteGranted,
};
pub(crate) use Message::{
    Ask as Forward, Change as ChangeMembership, First as FirstDiskResponse,
    IsFirst as FirstDiskQuery, Remove as RemoveServer, Tell as ForwardResponse,
};

/// A message between the members of a group, whose state machine has operations `A`, responses `R` and snapshots `S`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message<A, R, S> {
    /// A Raft RPC or its response, with the sender's term.
    Consensus {
        /// The sender's current term.
        term: u64,
        /// The number of the sender's disk, see [`Member`].
        #[serde(default, skip_serializing_if = "is_first_disk")]
        disk: u64,
        /// The RPC.
        body: Consensus<A, S>,
    },
    /// `Forward`: a client request, forwarded to the leader (thesis §6.2).
    Ask {
        /// Identifies the request at the sender.
        request: RequestKey,
        /// The sender's oldest pending request. Earlier ones have completed or timed out.
        oldest: RequestId,
        /// The request.
        what: RegisterRequest<A>,
    },
    /// `ForwardResponse`: the leader's response to a forwarded request.
    Tell {
        /// Identifies the request.
        request: RequestKey,
        /// The response.
        answer: R,
        /// The leader's state when it responded.
        basis: Basis,
    },
    /// `ChangeMembership`: the sender asks the leader to let it join or leave.
    Change {
        /// The number of the sender's disk.
        disk: u64,
        /// The requested change.
        change: Change,
    },
    /// `RemoveServer`: the sender asks the leader to remove a node that was declared permanently down.
    Remove {
        /// The position of the node to remove.
        node: u32,
    },
    /// `FirstDiskQuery`: a node with an empty disk asks whether that is its first disk.
    IsFirst {
        /// The number of the sender's disk.
        disk: u64,
    },
    /// `FirstDiskResponse`: the response to a `FirstDiskQuery`.
    First {
        /// The number of the disk in question.
        disk: u64,
        /// Whether the sender vouches for the disk: it knows no other disk of that node.
        vouches: bool,
        /// The number of the sender's own disk.
        own: u64,
    },
}

/// The Raft RPCs and their responses (paper, figures 2 and 13).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consensus<A, S> {
    /// `RequestVote`: a candidate asks for a vote (paper §5.2).
    RequestVote {
        /// `lastLogTerm` and `lastLogIndex` of the candidate.
        last: Position,
        /// In a leadership transfer, the term of the leader that stepped down. It overrides leader stickiness.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        resigned: Option<u64>,
    },
    /// `RequestVoteResponse`: the response to a `RequestVote`.
    Vote {
        /// `voteGranted`: whether the candidate gets the vote.
        granted: bool,
    },
    /// `PreVote`: a pre-candidate asks whether it would get a vote, before it increments its term (thesis §9.6).
    SoundOut {
        /// `lastLogTerm` and `lastLogIndex` of the pre-candidate.
        last: Position,
    },
    /// `PreVoteGranted`: the response to a `PreVote`, sent only if the pre-vote is granted.
    WouldVote,
    /// `TransferLeadership`: a follower asks the leader for a leadership transfer to itself (thesis §3.10).
    HandOver {
        /// The lowest term in which the follower is to lead.
        term: u64,
    },
    /// `TimeoutNow`: the leader has stepped down, and the receiver is to start an election at once.
    TakeOver {
        /// As in `TransferLeadership`.
        term: u64,
    },
    /// `AppendEntries`: the leader replicates entries, or sends none as a heartbeat (paper §5.3).
    Append {
        /// `prevLogTerm` and `prevLogIndex`: the entry that precedes the new ones.
        previous: Position,
        /// The entries.
        entries: Vec<Arc<Entry<A>>>,
        /// `leaderCommit`: the leader's commit index.
        committed: u64,
        /// The leader's latest heartbeat round, which confirms its leadership for `ReadIndex`.
        round: u64,
    },
    /// `InstallSnapshot`: the leader sends its snapshot, having compacted entries that the follower lacks (paper §7).
    Install {
        /// The snapshot.
        snapshot: Snapshot<S>,
        /// As in `AppendEntries`.
        round: u64,
    },
    /// `AppendAccepted`: the response to a successful `AppendEntries` or `InstallSnapshot`.
    Appended {
        /// `matchIndex`: the follower's log matches the leader's up to this index.
        matched: u64,
        /// The heartbeat round of the request.
        round: u64,
    },
    /// `AppendRejected`: the consistency check failed, as the follower lacks the previous entry or has a conflicting
    /// one.
    Mismatch {
        /// The `nextIndex` with which the leader should retry; 0 if the request had a stale term.
        from: u64,
        /// The heartbeat round of the request.
        round: u64,
    },
}

/// The largest term or index that is accepted from a peer. No cluster gets that far, and sums below it cannot overflow.
const MAX_NUMBER: u64 = 1 << 62;

impl<A, S> Consensus<A, S> {
    /// Whether an honest peer could have sent it in this term.
    pub(super) fn is_in_range(&self, term: u64) -> bool {
        let largest = match self {
            Self::Append { previous, .. } => previous.index,
            Self::Install { snapshot, .. } => snapshot.last.index,
            Self::Appended { matched, .. } => *matched,
            Self::HandOver { term } | Self::TakeOver { term } => *term,
            _ => 0,
        };
        largest.max(term) <= MAX_NUMBER
    }
}

/// The storage key of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Place {
    /// The number of starts.
    Starts,
    /// The [`HardState`].
    Promise,
    /// The known [`Disks`].
    Disks,
    /// The [`PendingChanges`].
    Wishes,
    /// The snapshot.
    Snapshot,
    /// The log entry at this index.
    Entry(u64),
}

/// A record of the persistent state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Record<A, S> {
    /// The number of starts.
    Starts(u64),
    /// The [`HardState`]: current term and vote.
    Promise(HardState),
    /// The known [`Disks`].
    Disks(Disks),
    /// The [`PendingChanges`].
    Wishes(PendingChanges),
    /// The snapshot that replaces the compacted entries.
    Snapshot(Snapshot<S>),
    /// A log entry.
    Entry(Arc<Entry<A>>),
}

/// The term and vote, which must be durable before the node responds to an RPC (paper, figure 2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Promise", expecting = "struct Promise")]
pub struct HardState {
    /// `currentTerm`: the latest term that the node has seen.
    pub term: u64,
    /// `votedFor`: the candidate that got the node's vote in that term.
    pub vote: Option<u32>,
    /// The number of that candidate's disk.
    #[serde(default, skip_serializing_if = "is_first_disk")]
    pub disk: u64,
}

impl HardState {
    /// The hard state after voting for `candidate` in `term`.
    pub(super) const fn voted_for(term: u64, candidate: Member) -> Self {
        Self {
            term,
            vote: Some(candidate.node),
            disk: candidate.disk,
        }
    }
}

impl<A, R, S> Message<A, R, S> {
    /// Its type, by the usual name.
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Consensus { body, .. } => match body {
                RequestVote { .. } => "request-vote",
                RequestVoteResponse { .. } => "vote",
                PreVote { .. } => "pre-vote",
                PreVoteGranted => "pre-vote-ok",
                TransferLeadership { .. } => "transfer-leader",
                TimeoutNow { .. } => "timeout-now",
                AppendEntries { entries, .. } if entries.is_empty() => "heartbeat",
                AppendEntries { .. } => "append",
                InstallSnapshot { .. } => "snapshot",
                AppendAccepted { .. } => "append-ok",
                AppendRejected { .. } => "append-rejected",
            },
            Forward { .. } => "forward",
            ForwardResponse { .. } => "forward-ok",
            ChangeMembership { .. } | RemoveServer { .. } => "membership",
            FirstDiskQuery { .. } | FirstDiskResponse { .. } => "disk-check",
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{RegisterAct, raft::configuration::Members, regions::State};

    #[test]
    fn records_from_before_members_could_change_are_read() {
        let read = |record| serde_json::from_value::<Record<RegisterAct, State>>(record).unwrap();
        let hard_state = read(json!({"promise": {"term": 3, "vote": 1}}));
        let candidate = Member { node: 1, disk: 0 };
        assert_eq!(
            hard_state,
            Record::Promise(HardState::voted_for(3, candidate))
        );
        let state = json!({"registers": [], "sessions": {}});
        let last = json!({"term": 3, "index": 40});
        let snapshot = read(json!({"snapshot": {"last": last, "state": state}}));
        let Record::Snapshot(snapshot) = snapshot else {
            panic!("{snapshot:?}");
        };
        assert_eq!(snapshot.members, Members::default());
    }
}
