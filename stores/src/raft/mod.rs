//! A linearizable store of registers: a replicated state machine whose log the nodes agree on by Raft.
//!
//! The leader appends each write to its log, replicates the entry, and responds once a majority has stored it. A
//! follower that receives no heartbeat within its election timeout starts an election. The new leader has every
//! committed entry, since no majority votes for a candidate whose log is behind.
//!
//! Comments cite the *paper* (Ongaro and Ousterhout 2014, extended version) and the *thesis* (Ongaro 2014).
//!
//! | concept | file |
//! | --- | --- |
//! | server state, roles, ticks, dispatch of RPCs | `mod.rs` |
//! | RPCs, persistent state | [`message`] |
//! | terms, election timeout, pre-vote, `RequestVote`, leader stickiness | `election.rs` |
//! | `AppendEntries`, heartbeat, `CheckQuorum`, no-op, commit, apply | `replication.rs` |
//! | log compaction, `InstallSnapshot` | `replication.rs`, [`log`] |
//! | state machine, client sessions | [`state`], [`identity`] |
//! | forwarding to the leader, `ReadIndex`, lease reads | `requests.rs` |
//! | follower reads of stale values | [`freshness`] |
//! | membership changes, joint consensus | `membership.rs`, [`configuration`] |
//! | loss of persistent state | `disks.rs` |
//! | leadership transfer | `hooks.rs` |
//! | read modes; the safeguards that planted bugs omit | `rules.rs` |
//!
//! Timeouts are counted in ticks. Only leases and reads of bounded staleness use the wall clock.

#[doc(hidden)]
pub mod configuration;
mod disks;
mod election;
#[doc(hidden)]
pub mod freshness;
mod hooks;
#[doc(hidden)]
pub mod identity;
mod inspected;
#[doc(hidden)]
pub mod log;
mod mechanisms;
mod membership;
#[doc(hidden)]
pub mod message;
mod replication;
mod requests;
mod rules;
mod split_transactions;
#[doc(hidden)]
pub mod state;

#[doc(hidden)]
pub use inspected::{Inspected, NodeRole};
pub(super) use mechanisms::mechanisms;
#[doc(hidden)]
pub use message::Message;
pub(crate) use rules::Safeguard;
use rules::Safeguards;
pub use rules::{Reads, UnknownReads};

#[doc(hidden)]
pub use crate::compat::RaftRules as Rules;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use sibcheck_base::time::Nanos;

use super::{
    Change, Effect, EffectsOf, Load, Membership, RegisterRequest, RequestId, Setting, Store,
    StoreName, StoreNode,
};
use configuration::{Disks, Member, PendingChanges};
use disks::Vouchers;
use freshness::{Answered, FreshnessBound};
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
use split_transactions::SplitTransactions;
use state::State;

/// The effects of a node.
pub(crate) type Effects = EffectsOf<Raft>;

/// A Raft server (paper, figure 2).
#[derive(Debug)]
pub struct Raft {
    me: u32,
    nodes: u32,
    reads: Reads,
    safeguards: Safeguards,
    incarnation: Incarnation,
    disks: Disks,
    /// The peers that have vouched for this node's disk.
    vouchers: Vouchers,
    pending_changes: PendingChanges,
    hard_state: HardState,
    log: Log,
    /// The state machine, with all committed entries applied.
    state: Arc<State>,
    /// The index of the last committed entry. Entries are applied at once, so it is also the paper's `lastApplied`.
    commit_index: u64,
    role: Role,
    /// The leader of the current term, if known.
    leader: Option<u32>,
    /// Leader stickiness: the remaining ticks in which this node ignores candidates, having heard from a leader.
    leader_stickiness_ticks: u32,
    /// The remaining ticks until the election timeout.
    election_timeout_ticks: u32,
    /// The entries that this node proposed as leader, by index: their term and the request that awaits them.
    proposals: BTreeMap<u64, (u64, RequestKey)>,
    /// The client requests without a response yet.
    pending_requests: BTreeMap<RequestId, PendingRequest>,
    /// The pending reads that wait until this node has applied the entry at this index.
    awaiting_apply: BTreeSet<(u64, RequestId)>,
    /// How stale the state machine is at most, if known.
    freshness_bound: Option<FreshnessBound>,
    /// The ticks since this incarnation started.
    ticks: u64,
    /// The transactions that a planted bug splits into single operations.
    split_transactions: SplitTransactions,
    mechanisms: MechanismCounts,
}

/// A node's role in the current term (paper, figure 4).
#[derive(Debug)]
enum Role {
    Follower,
    /// In the pre-vote phase, with the pre-votes granted so far.
    PreCandidate(BTreeSet<Member>),
    /// In an election, with the votes granted so far.
    Candidate(BTreeSet<Member>),
    Leader(Leader),
}

/// The time between two ticks, which is also the heartbeat interval.
pub(super) const TICK: Nanos = Nanos::from_millis(20);

/// The time within which a new leader is most likely elected.
pub(super) const FAILOVER_TIME: Nanos = TICK.times(15);

/// Leader stickiness: for how many ticks a node ignores candidates after it has heard from a leader (thesis §4.2.3). A
/// lease must be shorter.
const LEADER_STICKINESS_TICKS: u32 = 5;

/// The only timer.
const TICK_TIMER: u32 = 0;

impl StoreNode for Raft {
    type Request = RegisterRequest;
    type Answer = Answered;
    type Message = Message;
    type Place = Place;
    type Record = Record;

    const BATCHES_TEAR: bool = true;

    fn create(setting: Setting) -> Self {
        Self::new(StoreName::Raft(Reads::default()), setting)
    }

    fn new(store: StoreName, setting: Setting) -> Self {
        Self::build(store.into(), setting)
    }

    fn build(store: Store, setting: Setting) -> Self {
        Self {
            me: setting.position,
            nodes: u32::try_from(setting.cluster.len())
                .unwrap_or(u32::MAX)
                .max(1),
            reads: store.base().reads(),
            safeguards: Safeguards {
                omitted: store.mutation().omitted(),
            },
            incarnation: Incarnation {
                disk: setting.disk,
                starts: 0,
            },
            disks: Disks::FIRST,
            vouchers: Vouchers::new(),
            pending_changes: PendingChanges::default(),
            hard_state: HardState::default(),
            log: Log::default(),
            state: Arc::default(),
            commit_index: 0,
            role: Role::Follower,
            leader: None,
            leader_stickiness_ticks: 0,
            election_timeout_ticks: 0,
            proposals: BTreeMap::new(),
            pending_requests: BTreeMap::new(),
            awaiting_apply: BTreeSet::new(),
            freshness_bound: None,
            ticks: 0,
            split_transactions: SplitTransactions::new(),
            mechanisms: MechanismCounts::default(),
        }
    }

    /// Recovers the persistent state.
    fn start(&mut self, records: &mut dyn Iterator<Item = (Place, Record)>, effects: &mut Effects) {
        let (mut snapshot, mut entries) = (Snapshot::default(), BTreeMap::new());
        for (place, record) in records {
            match (place, record) {
                (_, Record::Starts(starts)) => self.incarnation.starts = starts,
                (_, Record::Promise(hard_state)) => self.hard_state = hard_state,
                (_, Record::Disks(disks)) => self.disks = disks,
                (_, Record::Wishes(pending_changes)) => self.pending_changes = pending_changes,
                (_, Record::Snapshot(found)) => snapshot = found,
                (Place::Entry(index), Record::Entry(entry)) => {
                    entries.insert(index, entry);
                }
                // No other combination is ever written.
                (_, Record::Entry(_)) => {}
            }
        }
        let snapshot = snapshot.or_initial_members(self.nodes);
        self.commit_index = snapshot.last.index;
        self.state = Arc::clone(&snapshot.state);
        self.log = Log::recovered(snapshot, entries.into_iter().collect());
        if self.incarnation.starts > 0 {
            // The node may have heard from a leader just before it crashed.
            self.leader_stickiness_ticks = LEADER_STICKINESS_TICKS;
        } else {
            self.init_empty_disk(effects);
        }
        self.incarnation.starts += 1;
        effects.push(Effect::Persist(
            Place::Starts,
            Record::Starts(self.incarnation.starts),
        ));
        effects.push(Effect::Sync);
        self.reset_election_timeout();
        if self.nodes == 1 {
            self.start_election(None, effects);
            return;
        }
        effects.push(Effect::SetTimer(TICK, TICK_TIMER));
        if !self.disks.is_known() {
            self.send_first_disk_query(effects);
        }
    }

    fn request(
        &mut self,
        id: RequestId,
        request: RegisterRequest,
        wall_ns: &mut dyn FnMut() -> u64,
        effects: &mut Effects,
    ) {
        self.handle_client_request(id, request, wall_ns, effects);
    }

    fn message(&mut self, from: u32, message: &Message, effects: &mut Effects) {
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
            FirstDiskQuery { disk } => self.handle_first_disk_query(from, *disk, effects),
            FirstDiskResponse { disk, vouches, own } => {
                self.handle_first_disk_response((from, *own), (*disk, *vouches), effects);
            }
        }
    }

    /// Handles a tick: a leader sends a heartbeat, and any other node counts down its election timeout.
    fn timer(&mut self, _: u32, effects: &mut Effects) {
        effects.push(Effect::SetTimer(TICK, TICK_TIMER));
        self.ticks += 1;
        self.retry_requests(effects);
        if !self.disks.is_known() {
            self.send_first_disk_query(effects);
            return;
        }
        self.send_pending_changes(effects);
        if matches!(self.role, Role::Leader(_)) {
            self.broadcast_heartbeat(effects);
            return;
        }
        self.leader_stickiness_ticks = self.leader_stickiness_ticks.saturating_sub(1);
        self.election_timeout_ticks = self.election_timeout_ticks.saturating_sub(1);
        if self.election_timeout_ticks == 0 && self.may_campaign() {
            self.start_pre_vote(effects);
        }
    }

    fn change_members(&mut self, change: Change, effects: &mut Effects) {
        self.request_change(change, effects);
    }

    fn remove_member(&mut self, node: u32, effects: &mut Effects) {
        self.request_removal(node, effects);
    }

    fn membership(&self) -> Option<Membership> {
        Some(self.known_membership())
    }

    fn situations(&self) -> Vec<(&'static str, u64)> {
        self.mechanisms.named(self.reads)
    }

    fn load(&self) -> Load {
        self.mechanisms.load()
    }
}

impl Raft {
    fn peers(&self) -> impl Iterator<Item = u32> + use<> {
        let me = self.me;
        (0..self.nodes).filter(move |node| *node != me)
    }

    /// Sends an RPC with the current term.
    fn send(&self, to: u32, body: Consensus, effects: &mut Effects) {
        let (term, disk) = (self.hard_state.term, self.disks.number());
        let message = Message::Consensus { term, disk, body };
        effects.push(Effect::Send(to, message));
    }

    /// Makes all writes so far durable before any later message leaves the node.
    fn sync(&self, effects: &mut Effects) {
        if self.safeguards.has(Safeguard::SyncBeforeSend) {
            effects.push(Effect::Sync);
        }
    }

    /// Applies leader stickiness and the rules for terms (paper §5.1), then dispatches an RPC to its handler.
    fn handle_rpc(&mut self, from: Member, term: u64, body: &Consensus, effects: &mut Effects) {
        if !self.disks.is_known() {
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
                AppendEntries { .. } | InstallSnapshot { .. } => {
                    // Nothing of the request is echoed: its sender may lead again, and rounds restart in each term.
                    let rejection = AppendRejected { from: 0, round: 0 };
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
