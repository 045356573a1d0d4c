//! Leader election: terms and `RequestVote` (paper §5.2), and the election restriction (paper §5.4.1).
//!
//! After its election timeout a node first runs a pre-vote (thesis §9.6), and increments its term only if a majority
//! grants it. So a node that returns from a partition does not depose a working leader. Leader stickiness
//! (thesis §4.2.3) makes nodes ignore candidates while they hear from a leader.
//!
//! The randomized election timeout is derived from the node, its incarnation, the group and the term. So the same plan gives the
//! same run, and a split vote is unlikely to repeat.

use sibcheck_base::random::mixed;

use super::{
    Effects, FIRST_GROUP, Group, LEADER_STICKINESS_TICKS, Role, Safeguard, StateMachine,
    configuration::Member,
    identity::Position,
    message::{
        HardState, Place, PreVote, PreVoteGranted, Record, RequestVote, RequestVoteResponse,
    },
    replication::Leader,
};
use crate::Effect;

/// The shortest election timeout.
const MIN_ELECTION_TICKS: u32 = LEADER_STICKINESS_TICKS + 1;

/// The election timeout exceeds the minimum by fewer ticks than this.
const ELECTION_JITTER_TICKS: u64 = 6;

impl<M: StateMachine> Group<M> {
    /// Restarts the election timer with a randomized election timeout.
    pub(super) fn reset_election_timeout(&mut self) {
        let seed = mixed(self.host.incarnation.disk, self.host.incarnation.starts)
            ^ u64::from(self.host.me)
            ^ (self.id - FIRST_GROUP) << 32;
        let jitter = mixed(seed, self.hard_state.term) % ELECTION_JITTER_TICKS;
        self.election_timeout_ticks = MIN_ELECTION_TICKS + u32::try_from(jitter).unwrap_or(0);
    }

    /// Whether leader stickiness applies: this node leads, or has recently heard from a leader.
    pub(super) const fn has_leader_stickiness(&self) -> bool {
        self.leader_stickiness_ticks > 0 || matches!(self.role, Role::Leader(_))
    }

    /// The election restriction: whether a candidate's log, which ends at `last`, is at least as up to date as ours.
    fn is_up_to_date(&self, last: Position) -> bool {
        last >= self.log.last() || !self.host.safeguards.has(Safeguard::ElectionRestriction)
    }

    /// Persists the hard state: `currentTerm` and `votedFor`.
    fn persist_hard_state(&mut self, hard_state: HardState, effects: &mut Effects<M>) {
        self.hard_state = hard_state;
        effects.push(Effect::Persist(Place::Promise, Record::Promise(hard_state)));
        self.sync(effects);
    }

    /// Moves to a later term, as a follower that has not voted.
    pub(super) fn advance_term(&mut self, term: u64, effects: &mut Effects<M>) {
        let hard_state = HardState {
            term,
            ..HardState::default()
        };
        self.persist_hard_state(hard_state, effects);
        self.leader = None;
        self.become_follower();
    }

    /// Becomes a follower. A leader that steps down restarts its election timer.
    pub(super) fn become_follower(&mut self) {
        if let Role::Leader(_) = std::mem::replace(&mut self.role, Role::Follower) {
            self.reset_election_timeout();
        }
    }

    /// Becomes a pre-candidate and broadcasts `PreVote`, without incrementing the term.
    pub(super) fn start_pre_vote(&mut self, effects: &mut Effects<M>) {
        self.leader = None;
        self.reset_election_timeout();
        self.role = Role::PreCandidate([self.myself()].into());
        let last = self.log.last();
        for peer in self.host.peers() {
            self.send(peer, PreVote { last }, effects);
        }
        self.start_election_if_pre_vote_won(effects);
    }

    /// Handles `PreVote`: grants it if the pre-candidate's log is up to date. A pre-vote is not binding.
    pub(super) fn handle_pre_vote(
        &mut self,
        pre_candidate: Member,
        last: Position,
        effects: &mut Effects<M>,
    ) {
        if self.is_up_to_date(last) {
            self.send(pre_candidate.node, PreVoteGranted, effects);
        }
    }

    /// Handles `PreVoteGranted`: counts the pre-vote.
    pub(super) fn handle_pre_vote_granted(&mut self, from: Member, effects: &mut Effects<M>) {
        if let Role::PreCandidate(pre_votes) = &mut self.role {
            pre_votes.insert(from);
            self.start_election_if_pre_vote_won(effects);
        }
    }

    fn start_election_if_pre_vote_won(&mut self, effects: &mut Effects<M>) {
        if let Role::PreCandidate(pre_votes) = &self.role
            && self
                .log
                .members()
                .has_quorum(|member| pre_votes.contains(&member))
        {
            self.start_election(None, effects);
        }
    }

    /// Becomes a candidate in the next term and broadcasts `RequestVote`. Voters ignore it under leader stickiness,
    /// except in a leadership transfer: `resigned` is then the term of the leader that stepped down.
    pub(crate) fn start_election(&mut self, resigned: Option<u64>, effects: &mut Effects<M>) {
        self.mechanisms.elections += 1;
        let myself = self.myself();
        self.persist_hard_state(
            HardState::voted_for(self.hard_state.term + 1, myself),
            effects,
        );
        self.leader = None;
        self.reset_election_timeout();
        self.role = Role::Candidate([myself].into());
        let last = self.log.last();
        for peer in self.host.peers() {
            self.send(peer, RequestVote { last, resigned }, effects);
        }
        self.become_leader_if_elected(effects);
    }

    /// Handles `RequestVote`: grants the vote unless this node has voted for another candidate or the candidate's log
    /// is behind. Neither need be in this node's configuration, since the candidate may have a newer one.
    pub(super) fn handle_request_vote(
        &mut self,
        candidate: Member,
        last: Position,
        effects: &mut Effects<M>,
    ) {
        let voted = HardState::voted_for(self.hard_state.term, candidate);
        let can_vote = self.hard_state.vote.is_none() || self.hard_state == voted;
        let granted = can_vote && self.is_up_to_date(last);
        if granted {
            if self.hard_state != voted {
                self.persist_hard_state(voted, effects);
            }
            self.reset_election_timeout();
        }
        self.send(candidate.node, RequestVoteResponse { granted }, effects);
    }

    /// Handles `RequestVoteResponse`: counts the vote if it was granted.
    pub(super) fn handle_request_vote_response(
        &mut self,
        from: Member,
        granted: bool,
        effects: &mut Effects<M>,
    ) {
        if let Role::Candidate(votes) = &mut self.role
            && granted
        {
            votes.insert(from);
            self.become_leader_if_elected(effects);
        }
    }

    /// Becomes the leader if a quorum has granted its vote.
    fn become_leader_if_elected(&mut self, effects: &mut Effects<M>) {
        let Role::Candidate(votes) = &self.role else {
            return;
        };
        if !self
            .log
            .members()
            .has_quorum(|member| votes.contains(&member))
        {
            return;
        }
        self.mechanisms.elections_won += 1;
        self.leader = Some(self.host.me);
        self.role = Role::Leader(Leader::new(self.host.nodes, self.log.last().index));
        self.start_leader_term(effects);
    }
}
