//! Client interaction (paper §8): any node accepts a request and forwards it to the leader (thesis §6.2). The leader
//! serves a read through the log, by `ReadIndex` (thesis §6.4) or under a lease (thesis §6.4.1).

use super::{
    Effects, Group, Reads, Role, Safeguard, StateMachine,
    freshness::{Basis, Because, Freshness, ServedResponse, Timestamp, WallClockReader},
    identity::RequestKey,
    message::{Forward, ForwardResponse},
    state::Command,
};
use crate::{Effect, Key, RegisterRequest, RequestId};

/// A request times out after this many ticks.
const REQUEST_TIMEOUT_TICKS: u32 = 25;

/// The interval between retries to the same leader, since a message may be lost.
const RETRY_TICKS: u32 = 4;

/// The duration of a lease by the leader's clock, from the start of a heartbeat round that a majority acknowledged.
/// Leader stickiness lasts at least four ticks, so the clock may run a third too slow. It must not jump back.
const LEASE_NS: u64 = 50_000_000;

/// A client request without a response yet.
#[derive(Clone, Debug)]
pub(super) struct PendingRequest<A> {
    request: RegisterRequest<A>,
    /// The arrival time, if the response will bound the staleness of this node's state.
    received_at: Option<Timestamp>,
    ticks: u32,
    /// The latest term in which the request was forwarded to a leader.
    forwarded_in_term: Option<u64>,
}

/// A `ReadIndex` read that waits at the leader.
#[derive(Debug)]
pub(super) struct PendingRead<A> {
    pub(super) request_key: RequestKey,
    key: Key,
    query: A,
    /// The state machine must have applied the entries up to this index.
    read_index: u64,
    /// A majority must have acknowledged this heartbeat round.
    round: u64,
    /// The arrival time by the leader's wall clock, if the read starts a lease.
    received_ns: Option<u64>,
}

/// The duration of a lease with a planted bug: long enough for another leader to be elected.
const LONG_LEASE_NS: u64 = 10 * LEASE_NS;

impl<M: StateMachine> Group<M> {
    /// Handles a client request, whose id must exceed those of earlier ones. Serves it locally if it accepts this node's
    /// state. Otherwise it is forwarded to the leader, and retried until it completes or times out. If a read only needs
    /// a certain entry applied, a follower first waits for that entry until its next tick.
    pub(crate) fn handle_client_request(
        &mut self,
        id: RequestId,
        request: RegisterRequest<M::Operation>,
        mut wall_ns: Option<WallClockReader<'_>>,
        effects: &mut Effects<M>,
    ) {
        let received_at = wall_ns
            .as_mut()
            .and_then(|wall_ns| self.arrival_time(&request, *wall_ns));
        let skips_leader =
            M::is_query(&request.act) && !self.host.safeguards.has(Safeguard::LeaderOnlyReads);
        let bug_reason = skips_leader.then_some(Because::Reached);
        if let Some(reason) = bug_reason.or_else(|| self.local_read_reason(&request, received_at)) {
            return effects.push(Effect::Reply(id, self.read_locally(&request, reason)));
        }
        let required_index = request.required_index();
        let pending = PendingRequest {
            request,
            received_at,
            ticks: 0,
            forwarded_in_term: None,
        };
        self.pending_requests.insert(id, pending);
        if let Some(index) = required_index
            && self.leader != Some(self.host.me)
        {
            self.awaiting_apply.insert((index, id));
        } else {
            self.forward_to_leader(id, wall_ns, effects);
        }
    }

    /// Removes and returns a pending request.
    fn take_pending(&mut self, id: RequestId) -> Option<PendingRequest<M::Operation>> {
        let pending = self.pending_requests.remove(&id)?;
        if let Some(index) = pending.request.required_index() {
            self.awaiting_apply.remove(&(index, id));
        }
        Some(pending)
    }

    /// Serves the reads that waited for an entry which is now applied.
    pub(super) fn serve_reads_awaiting_apply(&mut self, effects: &mut Effects<M>) {
        while let Some((index, id)) = self.awaiting_apply.first().copied()
            && index <= self.commit_index
        {
            let Some(pending) = self.take_pending(id) else {
                return;
            };
            let response = self.read_locally(&pending.request, Because::Reached);
            effects.push(Effect::Reply(id, response));
        }
    }

    /// Forwards a pending request to the leader, if one is known. The leader handles its own requests directly.
    fn forward_to_leader(
        &mut self,
        id: RequestId,
        wall_ns: Option<WallClockReader<'_>>,
        effects: &mut Effects<M>,
    ) {
        let oldest = self
            .pending_requests
            .first_key_value()
            .map_or(id, |(first, _)| *first);
        let (Some(pending), Some(leader)) = (self.pending_requests.get_mut(&id), self.leader)
        else {
            return;
        };
        pending.forwarded_in_term = Some(self.hard_state.term);
        let request = pending.request.clone();
        let request_key = RequestKey {
            node: self.host.me,
            life: self.host.incarnation,
            id,
        };
        if leader == self.host.me {
            self.handle_forward(request_key, oldest, request, wall_ns, effects);
            return;
        }
        self.mechanisms.forwarded += 1;
        let message = Forward {
            request: request_key,
            oldest,
            what: request,
        };
        effects.push(Effect::Send(leader, message));
    }

    /// Handles `Forward`, or the leader's own request: serves a read or proposes an entry. Requests from other nodes
    /// come without a clock. A node that no longer leads drops the request, and the sender retries at the next leader.
    pub(super) fn handle_forward(
        &mut self,
        request_key: RequestKey,
        oldest: u64,
        RegisterRequest {
            key,
            act,
            numbered,
            reads,
            ..
        }: RegisterRequest<M::Operation>,
        wall_ns: Option<WallClockReader<'_>>,
        effects: &mut Effects<M>,
    ) {
        if !matches!(self.role, Role::Leader(_)) {
            return;
        }
        let reads = reads.unwrap_or(self.host.reads);
        if M::is_query(&act) && reads != Reads::Log {
            let wall_ns = if reads == Reads::Lease { wall_ns } else { None };
            self.serve_read(request_key, (key, act), wall_ns, effects);
            return;
        }
        let command = Command::Act {
            request: request_key,
            oldest,
            key,
            act,
            numbered: if self.host.safeguards.has(Safeguard::DeduplicateRetries) {
                numbered
            } else {
                None
            },
        };
        self.propose(command, Some(request_key), effects);
    }

    /// Serves a lease read, which needs a clock and a valid lease, or else starts `ReadIndex`. Neither appends an entry.
    fn serve_read(
        &mut self,
        request_key: RequestKey,
        (key, query): (Key, M::Operation),
        wall_ns: Option<WallClockReader<'_>>,
        effects: &mut Effects<M>,
    ) {
        let now_ns = wall_ns.map(|now| now());
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let is_no_op_committed = self.commit_index >= leader.no_op_index;
        let has_lease = now_ns.is_some_and(|now| now < leader.lease_until_ns);
        if is_no_op_committed && has_lease || !self.host.safeguards.has(Safeguard::ReadIndex) {
            self.mechanisms.lease_reads += u64::from(has_lease);
            let response = self.state.query(&key, &query, self.host.safeguards);
            self.respond(request_key, response, Because::Leased, effects);
            return;
        }
        leader.pending_reads.push_back(PendingRead {
            request_key,
            key,
            query,
            read_index: self.commit_index.max(leader.no_op_index),
            round: leader.round + 1,
            received_ns: now_ns,
        });
        self.start_heartbeat_round(effects);
        self.serve_confirmed_reads(effects);
    }

    /// Completes `ReadIndex`: serves the reads whose heartbeat round is confirmed and whose read index is applied. A
    /// lease read among them renews the lease.
    pub(super) fn serve_confirmed_reads(&mut self, effects: &mut Effects<M>) {
        let myself = self.myself();
        while let Role::Leader(leader) = &mut self.role {
            let confirmed_round = leader.confirmed_round(self.log.members(), myself);
            let is_ready = |read: &mut PendingRead<_>| {
                read.round <= confirmed_round && read.read_index <= self.commit_index
            };
            let Some(read) = leader.pending_reads.pop_front_if(is_ready) else {
                return;
            };
            if let Some(start_ns) = read.received_ns {
                let is_short = self.host.safeguards.has(Safeguard::ShortLease);
                leader.lease_until_ns = start_ns + if is_short { LEASE_NS } else { LONG_LEASE_NS };
            }
            let response = self
                .state
                .query(&read.key, &read.query, self.host.safeguards);
            self.respond(read.request_key, response, Because::Confirmed, effects);
        }
    }

    /// Sends a response to the node that received the request from the client.
    pub(super) fn respond(
        &mut self,
        request_key: RequestKey,
        response: M::Response,
        reason: Because,
        effects: &mut Effects<M>,
    ) {
        let basis = self.basis(reason);
        if request_key.node == self.host.me {
            self.handle_forward_response(request_key, response, basis, effects);
        } else if request_key.node < self.host.nodes {
            let message = ForwardResponse {
                request: request_key,
                answer: response,
                basis,
            };
            effects.push(Effect::Send(request_key.node, message));
        }
    }

    /// Handles `ForwardResponse`: replies to the client, unless the request has completed or belongs to an earlier
    /// incarnation.
    pub(super) fn handle_forward_response(
        &mut self,
        request_key: RequestKey,
        response: M::Response,
        basis: Basis,
        effects: &mut Effects<M>,
    ) {
        if request_key.life != self.host.incarnation {
            return;
        }
        let Some(pending) = self.take_pending(request_key.id) else {
            return;
        };
        if let Some(received_at) = pending.received_at {
            self.update_freshness_bound(received_at, basis.index);
        }
        let basis = Some(basis);
        effects.push(Effect::Reply(
            request_key.id,
            ServedResponse {
                answer: response,
                basis,
            },
        ));
    }

    /// Retries pending requests, since the leader may have changed or a message been lost, and fails those that have
    /// timed out.
    pub(super) fn retry_requests(&mut self, effects: &mut Effects<M>) {
        let term = self.hard_state.term;
        let is_leader = self.leader == Some(self.host.me);
        let mut to_retry = Vec::new();
        let mut timed_out = Vec::new();
        for (id, pending) in &mut self.pending_requests {
            pending.ticks += 1;
            if pending.ticks > REQUEST_TIMEOUT_TICKS {
                timed_out.push(*id);
                continue;
            }
            let is_forwarded = pending.forwarded_in_term == Some(term);
            if !is_forwarded || !is_leader && pending.ticks.is_multiple_of(RETRY_TICKS) {
                to_retry.push(*id);
            }
        }
        for id in timed_out {
            let forwarded_in_term = self
                .take_pending(id)
                .and_then(|pending| pending.forwarded_in_term);
            let answer = M::timed_out(forwarded_in_term.is_some());
            effects.push(Effect::Reply(
                id,
                ServedResponse {
                    answer,
                    basis: None,
                },
            ));
        }
        for id in to_retry {
            self.forward_to_leader(id, None, effects);
        }
    }
}

impl<A> RegisterRequest<A> {
    /// The index that a node must have applied to serve this request, if that is the only condition.
    const fn required_index(&self) -> Option<u64> {
        match self.fresh {
            Some(Freshness::After(index)) => Some(index),
            _ => None,
        }
    }
}
