//! What people ask of a node who test it from outside: an election now, a state to begin with, a snapshot now.

use std::{collections::BTreeMap, sync::Arc};

use serde_json::Value as Json;

use super::{
    Effects, Raft, Role, configuration::Member, identity::Position, log::Snapshot,
    message::Consensus, state::State,
};
use crate::Key;

impl Raft {
    /// Stands for election, in this term or a later one, unless it leads already. A leader of which it has heard may answer
    /// reads by a lease, so that one has to resign first. If it does not, this node stands once it hears no more of it.
    pub fn stand_in_term(&mut self, term: u64, effects: &mut Effects) {
        if matches!(self.role, Role::Leader(_)) || !self.may_lead() {
            return;
        }
        if self.loyal == 0 {
            self.stand_in(term, None, effects);
            return;
        }
        self.patience = self.loyal;
        if let Some(leader) = self.leader {
            self.send(leader, Consensus::HandOver { term }, effects);
        }
    }

    fn stand_in(&mut self, term: u64, resigned: Option<u64>, effects: &mut Effects) {
        if self.promise.term + 1 < term {
            self.enter(term - 1, effects);
        }
        self.stand_for_election(resigned, effects);
    }

    /// Resigns as the leader in favour of a follower, if that has the whole log.
    pub(super) fn hand_over(&mut self, to: Member, term: u64, effects: &mut Effects) {
        let last = self.log.last().index;
        if let Role::Leader(leader) = &self.role
            && leader.has_all(to, last)
        {
            self.send(to.node, Consensus::TakeOver { term }, effects);
            self.leader = None;
            self.follow();
        }
    }

    /// Takes over from the leader of this term, which has resigned.
    pub(super) fn take_over(&mut self, term: u64, effects: &mut Effects) {
        if self.may_lead() {
            self.stand_in(term, Some(self.promise.term), effects);
        }
    }

    /// Begins with these registers, as if its log had led to them. Returns false, and does nothing, if it is not alone or
    /// has any register: what others have agreed on must not change.
    pub fn begin_with(
        &mut self,
        registers: BTreeMap<Key, Json>,
        (index, term): (u64, u64),
        effects: &mut Effects,
    ) -> bool {
        if self.nodes > 1 || self.state.len() > 0 || index <= self.committed {
            return false;
        }
        self.enter(term.max(self.promise.term), effects);
        let state = Arc::new(State::with(registers));
        let last = Position { term, index };
        let members = self.log.members_at(self.committed).clone();
        self.committed = index;
        self.state = Arc::clone(&state);
        let snapshot = Snapshot {
            last,
            state,
            members,
        };
        self.begin_log_with(snapshot, effects);
        self.stand_for_election(None, effects);
        true
    }

    /// Puts a snapshot in the place of the entries up to this one, as far as they are committed. Returns the index and the
    /// term of the last entry in it.
    pub fn take_snapshot(&mut self, up_to: u64, effects: &mut Effects) -> (u64, u64) {
        let index = up_to.min(self.committed);
        let before = self.log.snapshot();
        if index > before.last.index
            && let Some(last) = self.log.position(index)
        {
            let mut state = (*before.state).clone();
            for index in before.last.index + 1..=index {
                if let Some(entry) = self.log.entry(index) {
                    state.apply(&entry.command, index);
                }
            }
            let snapshot = Snapshot {
                last,
                state: Arc::new(state),
                members: self.log.members_at(index).clone(),
            };
            self.begin_log_with(snapshot, effects);
            self.sync(effects);
        }
        let last = self.log.snapshot().last;
        (last.index, last.term)
    }
}
