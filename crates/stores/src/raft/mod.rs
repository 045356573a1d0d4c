//! Raft: a group of nodes agrees on a log, and applies it to a state machine. `regions` builds the store from such groups.
//!
//! The leader appends each write to its log, replicates the entry, and responds once a majority has stored it. A
//! follower that receives no heartbeat within its election timeout starts an election. The new leader has every
//! committed entry, since no majority votes for a candidate whose log is behind.
//!
//! Comments cite the *paper* (Ongaro and Ousterhout 2014, extended version) and the *thesis* (Ongaro 2014).
//!
//! Below, a `faulty:` name in parentheses is the planted bug that breaks the rule just described.
//!
//! # Writes
//!
//! A follower forwards a request to the leader, and retries across leader changes until it gets a response. Nodes
//! persist entries and votes before acknowledging them (`faulty:entries-unsynced`). The leader responds only once it
//! has committed and applied the write (`faulty:ack-before-commit`).
//!
//! **Deduplication.** A request is identified by the node that received it, that node's *incarnation* (its restart
//! counter) and a request id. A duplicate gets the cached response (`faulty:copy-carried-out`). The cache is replicated
//! state, and part of snapshots (`faulty:snapshot-without-answers`).
//!
//! **Client sessions.** A client that numbers its writes with `client_id` and `seq` can retry at another node
//! (`faulty:retry-carried-out`). Each region separately keeps every client's last `seq`, and the responses for the
//! latest 10,000 clients.
//!
//! A client's last `seq` is kept forever, because nothing else distinguishes an evicted client from a new client.
//!
//! # Reads
//!
//! A deposed leader must not serve stale state (`faulty:stale-leader`), and neither may a follower
//! (`faulty:follower-reads`). Of the three methods, only the lease depends on clocks:
//!
//! - `raft` uses `ReadIndex`: the leader notes its commit index, and responds once a majority acknowledges a heartbeat
//!   round.
//! - `raft:log` makes the read a log entry.
//! - `raft:lease` lets the leader serve unforwarded reads immediately, for 50 ms from the start of an acknowledged
//!   round.
//!
//! A lease must end before the next election (`faulty:long-lease`). Followers grant no vote for at least 80 ms after
//! hearing from the leader. The lease is therefore safe as long as the leader's clock runs less than a third too slow
//! and never jumps back.
//!
//! Heartbeat rounds are numbered within a term. When a follower rejects a heartbeat from an earlier term, it returns
//! its own term but no round number. The rejection therefore cannot confirm a read or extend a lease, even if the
//! sender has become leader again.
//!
//! # Elections and snapshots
//!
//! - Nodes tick and the leader sends a heartbeat every 20 ms, so most messages must arrive sooner. The election timeout
//!   is 6 to 11 ticks.
//! - A node votes only for a log at least as up to date as its own (`faulty:stale-log-elected`).
//! - A new leader does not know the commit index until its no-op entry commits (`faulty:term-without-entry`).
//! - Entries of earlier terms commit only together with an entry of the current term, as figure 8 of the paper demands
//!   (`faulty:old-terms-counted`).
//! - A leader steps down if it has not heard from a majority for about 200 ms (`CheckQuorum`).
//! - A snapshot replaces the log after 32 entries. In a larger region, the interval grows with the number of versions,
//!   locks and sessions.
//!
//! # Membership and lost disks
//!
//! The leader makes one change at a time, by joint consensus.
//!
//! - A node persists its pending changes and resends them until they commit.
//! - A change begins only if enough nodes are up. If the old or the new members lose their majority during the change,
//!   the cluster stops.
//! - A departing leader steps down when the change ends. The last member stays until another joins.
//! - A dead member can be removed through another node, and rejoins if it returns.
//!
//! Disk loss erases votes and acknowledgements, so a member is a *disk*, not a node (`faulty:double-vote`). An empty
//! node receives the log and asks to join, even if it had left before. A node cannot notice that its disk is an old
//! copy.
//!
//! Before it replaces a lost disk, the leader waits for a majority to acknowledge a heartbeat sent after the new disk
//! appeared. Otherwise the lost disk might have won a later term, and delayed votes could elect the new disk in that
//! term too.
//!
//! # Regions
//!
//! A *region* is a key range with its own Raft group on all nodes. The code of regions and transactions starts at
//! `crates/stores/src/regions/mod.rs`, and the headers of its files have the protocols step by step.
//!
//! - A split is a log entry, triggered by `region_split` or when a region's latest values exceed 1 MiB. The right half
//!   gets the split key (`faulty:border-key-twice`) and a new id, and both halves get a new *epoch*, the version number
//!   of a range. Regions never merge.
//! - A node routes requests by the ranges in its own replicas, which may lag. A region rejects a stale epoch
//!   (`faulty:stale-epoch-write`), and the node retries after catching up.
//! - A new region starts from a snapshot. The parent region keeps this snapshot until a majority of the new group has
//!   it. This is necessary because a node that catches up from a parent snapshot never applies the split.
//! - Each region except the first has a preferred leader, chosen by region id. That node requests a transfer every
//!   second while another node leads.
//!
//! # Transactions
//!
//! A one-shot transaction within a region is one log entry (`faulty:half-transaction`). In an interactive transaction,
//! the client buffers its writes until the commit, so nothing is locked earlier.
//!
//! - By default, a transaction uses **optimistic concurrency control** (OCC) and is strictly serializable. Reads return
//!   the latest versions, and the commit aborts if any key in `read_versions` has changed, which prevents write skew
//!   (`faulty:reads-not-validated`). Validating and writing in one step prevents lost updates
//!   (`faulty:validate-then-write`).
//! - With `"isolation":"snapshot"` in `occ_begin`, it uses **snapshot isolation**. Reads return the versions at its
//!   start (`faulty:snapshot-reads-latest`), and the commit aborts if a written key has changed since
//!   (`faulty:last-committer-wins`).
//!
//! A write adds a version to its key, and a delete adds a tombstone. Transactions get timestamps from the *oracle*, a
//! counter in the first region. Each timestamp is a log entry, so a new leader never repeats a timestamp
//! (`faulty:oracle-goes-back`).
//!
//! A write in the first region takes one log entry. In any other region it takes three: an *intent* to write, a
//! timestamp, and the write. Otherwise a snapshot taken before the write would see the write
//! (`faulty:local-timestamps`). Two concurrent writes of a key may get the same timestamp. Reads at that timestamp then
//! only ever see the second write.
//!
//! **Two-phase commit.** Across regions, the coordinator first locks all keys. It then commits the *primary* key, which
//! decides the transaction, and the other keys last. Committing them earlier would let a reader abort a partly visible
//! transaction (`faulty:secondary-first`).
//!
//! After waiting 80 ms for a lock, a request presumes the coordinator dead. It aborts the transaction unless the
//! primary has committed (`faulty:rollback-after-commit`), then rolls the lock back or forward. If a coordinator dies
//! before it has committed all keys, its commit record is kept forever.
//!
//! **Garbage collection** discards the versions, tombstones and transaction records that no read at or after the *safe
//! point* needs. The safe point is a timestamp, which advances in two ways:
//!
//! - A region collects automatically after enough writes. The safe point becomes the timestamp that was latest at the
//!   previous collection. The region still keeps 1,024 old versions, from the keys that have the fewest, so a hot key
//!   does not erase the history of other keys.
//! - `mvcc_gc` collects all regions up to its `safe_point`, or else up to the present.
//!
//! Reads and puts below the safe point get error 22 (`faulty:gc-past-reader`). If a transaction began below the safe
//! point, its commit gets error 13, because the store can no longer recognize a repeated commit.
//!
//! # Files
//!
//! | concept | file |
//! | --- | --- |
//! | server state, roles, ticks, dispatch of RPCs | `mod.rs` |
//! | RPCs, persistent state | [`message`] |
//! | terms, election timeout, pre-vote, `RequestVote`, leader stickiness | `election.rs` |
//! | `AppendEntries`, heartbeat, `CheckQuorum`, no-op, commit, apply | `replication.rs` |
//! | log compaction, `InstallSnapshot` | `replication.rs`, [`log`] |
//! | the interface of state machines; request ids | [`state`], [`identity`] |
//! | forwarding to the leader, `ReadIndex`, lease reads | `requests.rs` |
//! | follower reads of stale values | [`freshness`] |
//! | membership changes, joint consensus | `membership.rs`, [`configuration`] |
//! | loss of persistent state | `disks.rs` |
//! | leadership transfer | `hooks.rs` |
//! | read modes | `rules.rs` |
//!
//! Timeouts are counted in ticks. Only leases and reads of bounded staleness use the wall clock.

pub mod configuration;
mod disks;
mod election;
pub mod freshness;
mod hooks;
pub mod identity;
mod inspected;
pub mod log;
mod mechanisms;
mod membership;
pub mod message;
mod replication;
mod requests;
mod rules;
pub mod state;

pub use inspected::{NodeRole, RaftInspection};
pub(super) use mechanisms::mechanisms;
pub use message::Message;
pub use rules::{Reads, UnknownReads};
pub(crate) use {disks::DiskIdentity, state::StateMachine};

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use sibcheck_base::time::Nanos;

use super::{
    Effect, RequestId,
    safeguards::{Safeguard, Safeguards},
};
use configuration::{Member, PendingChanges};
use freshness::{FreshnessBound, ServedResponse};
use identity::{Incarnation, RequestKey};
use log::{Log, Snapshot};
use mechanisms::MechanismCounts;
use message::{
    AppendAccepted, AppendEntries, AppendRejected, ChangeMembership, Consensus, FirstDiskQuery,
    FirstDiskResponse, Forward, ForwardResponse, HardState, InstallSnapshot, Place, PreVote,
    PreVoteGranted, Record, RemoveServer, RequestVote, RequestVoteResponse, TimeoutNow,
    TransferLeadership,
};
use replication::Leader;
use requests::PendingRequest;

/// The messages of a group with this state machine.
pub(crate) type MessageOf<M> =
    Message<<M as StateMachine>::Operation, <M as StateMachine>::Response, M>;

/// The records of a group with this state machine.
pub(crate) type RecordOf<M> = Record<<M as StateMachine>::Operation, M>;

/// The effects of a group. Its node adds the group's id to messages and places.
pub(crate) type Effects<M> =
    Vec<Effect<ServedResponse<<M as StateMachine>::Response>, MessageOf<M>, Place, RecordOf<M>>>;

/// Identifies a Raft group within its cluster.
pub(crate) type GroupId = u64;

/// The group with which a cluster begins. All nodes are its initial members.
pub(crate) const FIRST_GROUP: GroupId = 1;

/// What all groups on a node have in common.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Host {
    pub(crate) me: u32,
    pub(crate) nodes: u32,
    pub(crate) reads: Reads,
    pub(crate) safeguards: Safeguards,
    pub(crate) incarnation: Incarnation,
}

impl Host {
    fn peers(self) -> impl Iterator<Item = u32> {
        (0..self.nodes).filter(move |node| *node != self.me)
    }
}

/// One node's part of a Raft group: a server of the paper's figure 2.
#[derive(Debug)]
pub(crate) struct Group<M: StateMachine> {
    id: GroupId,
    host: Host,
    /// The number of the node's disk, once it is known: see `disks.rs`.
    pub(crate) disk: Option<u64>,
    pending_changes: PendingChanges,
    hard_state: HardState,
    log: Log<M>,
    /// The state machine, with all committed entries applied.
    state: Arc<M>,
    /// The index of the last committed entry. Entries are applied at once, so it is also the paper's `lastApplied`.
    commit_index: u64,
    role: Role<M::Operation>,
    /// The leader of the current term, if known.
    leader: Option<u32>,
    /// Leader stickiness: the remaining ticks in which this node ignores candidates, having heard from a leader.
    leader_stickiness_ticks: u32,
    /// The remaining ticks until the election timeout.
    election_timeout_ticks: u32,
    /// The entries that this node proposed as leader, by index: their term and the request that awaits them.
    proposals: BTreeMap<u64, (u64, RequestKey)>,
    /// The client requests without a response yet.
    pending_requests: BTreeMap<RequestId, PendingRequest<M::Operation>>,
    /// The pending reads that wait until this node has applied the entry at this index.
    awaiting_apply: BTreeSet<(u64, RequestId)>,
    /// How stale the state machine is at most, if known.
    freshness_bound: Option<FreshnessBound>,
    /// The ticks since this incarnation started.
    ticks: u64,
    pub(crate) mechanisms: MechanismCounts,
}

/// A node's role in the current term (paper, figure 4).
#[derive(Debug)]
enum Role<A> {
    Follower,
    /// In the pre-vote phase, with the pre-votes granted so far.
    PreCandidate(BTreeSet<Member>),
    /// In an election, with the votes granted so far.
    Candidate(BTreeSet<Member>),
    Leader(Leader<A>),
}

/// The time between two ticks, which is also the heartbeat interval.
pub(super) const TICK: Nanos = Nanos::from_millis(20);

/// The time within which a new leader is most likely elected.
pub(super) const FAILOVER_TIME: Nanos = TICK.times(15);

/// Leader stickiness: for how many ticks a node ignores candidates after it has heard from a leader (thesis §4.2.3). A
/// lease must be shorter.
const LEADER_STICKINESS_TICKS: u32 = 5;

impl<M: StateMachine> Group<M> {
    /// Recovers a group from its records. Without any, a group other than the first has neither members nor state: it
    /// votes and follows, but cannot lead until it has a snapshot.
    pub(crate) fn recovered(
        id: GroupId,
        host: Host,
        records: impl IntoIterator<Item = (Place, RecordOf<M>)>,
    ) -> Self {
        let (mut snapshot, mut entries) = (Snapshot::default(), BTreeMap::new());
        let (mut hard_state, mut pending_changes) = Default::default();
        for (place, record) in records {
            match (place, record) {
                (_, Record::Promise(found)) => hard_state = found,
                (_, Record::Wishes(found)) => pending_changes = found,
                (_, Record::Snapshot(found)) => snapshot = found,
                (Place::Entry(index), Record::Entry(entry)) => _ = entries.insert(index, entry),
                // The other records belong to the node.
                _ => {}
            }
        }
        if id == FIRST_GROUP {
            snapshot = snapshot.or_initial_members(host.nodes);
        }
        let mut group = Self {
            id,
            host,
            disk: None,
            pending_changes,
            hard_state,
            state: Arc::clone(&snapshot.state),
            commit_index: snapshot.last.index,
            log: Log::recovered(snapshot, entries.into_iter().collect()),
            role: Role::Follower,
            leader: None,
            // A node that restarts may have heard from a leader just before it crashed.
            leader_stickiness_ticks: if host.incarnation.starts > 1 {
                LEADER_STICKINESS_TICKS
            } else {
                0
            },
            election_timeout_ticks: 0,
            proposals: BTreeMap::new(),
            pending_requests: BTreeMap::new(),
            awaiting_apply: BTreeSet::new(),
            freshness_bound: None,
            ticks: 0,
            mechanisms: MechanismCounts::default(),
        };
        group.reset_election_timeout();
        group
    }

    /// Creates an empty group on the same node as this one.
    pub(crate) fn sibling(&self, id: GroupId, effects: &mut Effects<M>) -> Self {
        let mut group = Self::recovered(id, self.host, []);
        (group.disk, group.leader_stickiness_ticks) = (self.disk, 0);
        group.inherit_pending_changes(self.pending_changes.clone(), effects);
        group
    }

    /// The state machine, with all entries up to [`Self::commit_index`] applied.
    pub(crate) fn state(&self) -> &M {
        &self.state
    }

    pub(crate) const fn commit_index(&self) -> u64 {
        self.commit_index
    }

    pub(crate) const fn leader(&self) -> Option<u32> {
        self.leader
    }

    pub(crate) const fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    pub(crate) fn has_log(&self) -> bool {
        self.log.last().index > 0
    }

    /// Handles a message from a peer.
    pub(crate) fn handle_message(
        &mut self,
        from: u32,
        message: &MessageOf<M>,
        effects: &mut Effects<M>,
    ) {
        match message {
            Forward {
                request,
                oldest,
                what,
            } => self.handle_forward(*request, *oldest, what.clone(), None, effects),
            ForwardResponse {
                request,
                answer,
                basis,
            } => self.handle_forward_response(*request, answer.clone(), *basis, effects),
            Message::Consensus { term, disk, body } => {
                let from = Member {
                    node: from,
                    disk: *disk,
                };
                self.handle_rpc(from, *term, body, effects);
            }
            ChangeMembership { disk, change } => {
                let member = Member {
                    node: from,
                    disk: *disk,
                };
                self.handle_change_membership(member, *change, effects);
            }
            RemoveServer { node } => self.handle_remove_server(*node, effects),
            // These are for the node's `DiskIdentity`.
            FirstDiskQuery { .. } | FirstDiskResponse { .. } => {}
        }
    }

    /// Handles a tick: a leader sends a heartbeat, and any other node counts down its election timeout.
    pub(crate) fn tick(&mut self, effects: &mut Effects<M>) {
        self.ticks += 1;
        self.retry_requests(effects);
        if self.disk.is_none() {
            return;
        }
        self.send_pending_changes(effects);
        if self.is_leader() {
            self.broadcast_heartbeat(effects);
            return;
        }
        if self.host.safeguards.has(Safeguard::StickinessEnds) {
            self.leader_stickiness_ticks = self.leader_stickiness_ticks.saturating_sub(1);
        }
        self.election_timeout_ticks = self.election_timeout_ticks.saturating_sub(1);
        if self.election_timeout_ticks == 0 && self.may_campaign() {
            self.start_pre_vote(effects);
        }
    }

    /// Sends an RPC with the current term.
    fn send(&self, to: u32, body: Consensus<M::Operation, M>, effects: &mut Effects<M>) {
        let (term, disk) = (self.hard_state.term, self.myself().disk);
        let message = Message::Consensus { term, disk, body };
        effects.push(Effect::Send(to, message));
    }

    /// Makes all writes so far durable before any later message leaves the node.
    fn sync(&self, effects: &mut Effects<M>) {
        if self.host.safeguards.has(Safeguard::SyncBeforeSend) {
            effects.push(Effect::Sync);
        }
    }

    /// Applies leader stickiness and the rules for terms (paper §5.1), then dispatches an RPC to its handler.
    fn handle_rpc(
        &mut self,
        from: Member,
        term: u64,
        body: &Consensus<M::Operation, M>,
        effects: &mut Effects<M>,
    ) {
        if self.disk.is_none() || !body.is_in_range(term) {
            return;
        }
        let is_disruptive = match body {
            RequestVote { resigned, .. } => *resigned != Some(self.hard_state.term),
            PreVote { .. } => true,
            _ => false,
        };
        if is_disruptive && self.has_leader_stickiness() {
            // Even the term is ignored, so a candidate that is cut off from the leader alone cannot depose it.
            return;
        }
        if term > self.hard_state.term {
            self.advance_term(term, effects);
        }
        if term < self.hard_state.term {
            // The response carries the current term, which tells the sender that its own is stale.
            match body {
                RequestVote { .. } | PreVote { .. } => {
                    self.send(from.node, RequestVoteResponse { granted: false }, effects);
                }
                AppendEntries { round, .. } | InstallSnapshot { round, .. } => {
                    // Nothing of the request is echoed: its sender may lead again, and rounds restart in each term.
                    let rejection = if self.host.safeguards.has(Safeguard::RoundsOfOneTerm) {
                        AppendRejected { from: 0, round: 0 }
                    } else {
                        AppendRejected {
                            from: 1,
                            round: *round,
                        }
                    };
                    self.send(from.node, rejection, effects);
                }
                _ => {}
            }
            return;
        }
        match body {
            RequestVote { last, .. } => self.handle_request_vote(from, *last, effects),
            RequestVoteResponse { granted } => {
                self.handle_request_vote_response(from, *granted, effects);
            }
            PreVote { last } => self.handle_pre_vote(from, *last, effects),
            PreVoteGranted => self.handle_pre_vote_granted(from, effects),
            TransferLeadership { term } => self.handle_transfer_leadership(from, *term, effects),
            TimeoutNow { term } => self.handle_timeout_now(*term, effects),
            AppendEntries {
                previous: prev_log,
                entries,
                committed: leader_commit,
                round,
            } => {
                let entries = (*prev_log, &**entries);
                self.handle_append_entries(from.node, entries, (*leader_commit, *round), effects);
            }
            InstallSnapshot { snapshot, round } => {
                self.handle_install_snapshot(from.node, snapshot, *round, effects);
            }
            AppendAccepted {
                matched: match_index,
                round,
            } => {
                self.handle_append_entries_response(from, Ok(*match_index), *round, effects);
            }
            // This rejects a request of an earlier term, so it says nothing about this term's log or rounds.
            AppendRejected { from: 0, .. } => {}
            AppendRejected {
                from: next_index,
                round,
            } => {
                self.handle_append_entries_response(from, Err(*next_index), *round, effects);
            }
        }
    }
}
