//! Hooks for testing a node from outside: leadership transfer (thesis §3.10), an initial state, and log compaction on
//! demand (paper §7).
//!
//! Unlike in the thesis, the target asks for the transfer, the leader does not catch it up first, and it steps down at once.

use std::sync::Arc;

use super::{
    Effects, Group, Role, StateMachine,
    configuration::Member,
    identity::Position,
    log::Snapshot,
    message::{TimeoutNow, TransferLeadership},
    state::Applying,
};

impl<M: StateMachine> Group<M> {
    /// Starts an election in `term` or a later one, unless this node already leads. A current leader may be serving
    /// lease reads, so it is asked for a leadership transfer instead. That request is sent once, and dropped unless this
    /// node has the whole log.
    pub(crate) fn stand_in_term(&mut self, term: u64, effects: &mut Effects<M>) {
        if matches!(self.role, Role::Leader(_)) || !self.may_campaign() {
            return;
        }
        if self.leader_stickiness_ticks == 0 {
            self.start_election_in_term(term, None, effects);
            return;
        }
        self.election_timeout_ticks = self.leader_stickiness_ticks;
        if let Some(leader) = self.leader {
            self.send(leader, TransferLeadership { term }, effects);
        }
    }

    fn start_election_in_term(
        &mut self,
        term: u64,
        resigned: Option<u64>,
        effects: &mut Effects<M>,
    ) {
        if self.hard_state.term + 1 < term {
            self.advance_term(term - 1, effects);
        }
        self.start_election(resigned, effects);
    }

    /// Leadership transfer at the leader: if the follower has the whole log, sends it `TimeoutNow` and steps down.
    pub(super) fn handle_transfer_leadership(
        &mut self,
        to: Member,
        term: u64,
        effects: &mut Effects<M>,
    ) {
        let last = self.log.last().index;
        if let Role::Leader(leader) = &self.role
            && leader.has_whole_log(to, last)
        {
            self.send(to.node, TimeoutNow { term }, effects);
            self.leader = None;
            self.become_follower();
        }
    }

    /// Leadership transfer at the target: starts an election at once, since the leader of this term has stepped down.
    pub(super) fn handle_timeout_now(&mut self, term: u64, effects: &mut Effects<M>) {
        if self.may_campaign() {
            self.start_election_in_term(term, Some(self.hard_state.term), effects);
        }
    }

    /// Installs this state as a snapshot. Returns false and does nothing if the node has peers, or
    /// has already committed `index`: committed state must not change.
    pub(crate) fn begin_with(
        &mut self,
        state: M,
        (index, term): (u64, u64),
        effects: &mut Effects<M>,
    ) -> bool {
        if self.host.nodes > 1 || index <= self.commit_index {
            return false;
        }
        self.advance_term(term.max(self.hard_state.term), effects);
        let state = Arc::new(state);
        let last = Position { term, index };
        let members = self.log.members_at(self.commit_index).clone();
        self.commit_index = index;
        self.state = Arc::clone(&state);
        let snapshot = Snapshot {
            last,
            state,
            members,
        };
        self.replace_log_prefix(snapshot, effects);
        self.start_election(None, effects);
        true
    }

    /// Compacts the log up to `up_to`, or to the commit index if that is lower. Returns the snapshot's last included
    /// index and term.
    pub(crate) fn take_snapshot(&mut self, up_to: u64, effects: &mut Effects<M>) -> (u64, u64) {
        let index = up_to.min(self.commit_index);
        let previous = self.log.snapshot();
        if index > previous.last.index
            && let Some(last) = self.log.position(index)
        {
            let mut state = (*previous.state).clone();
            for index in previous.last.index + 1..=index {
                if let Some(entry) = self.log.entry(index) {
                    let (members, safeguards) = (self.log.members_at(index), self.host.safeguards);
                    state.apply(
                        &entry.command,
                        Applying {
                            index,
                            members,
                            safeguards,
                        },
                    );
                }
            }
            let snapshot = Snapshot {
                last,
                state: Arc::new(state),
                members: self.log.members_at(index).clone(),
            };
            self.replace_log_prefix(snapshot, effects);
            self.sync(effects);
        }
        let last = self.log.snapshot().last;
        (last.index, last.term)
    }
}
