//! Terms and votes.
//!
//! A node that hears of no leader first asks whether it could win (Ongaro 2014, section 9.6). Only if a majority says so,
//! it begins a new term. So a node that was cut off does not depose a leader that works when it comes back.
//!
//! The time-out of each election is drawn from the node, its life and the term, so that the same plan gives the same
//! run, and that two candidates who hinder each other hardly do so again.

use sibcheck_base::random::mixed;

use super::{
    Effects, LOYALTY, Raft, Role, Safeguard,
    configuration::Member,
    identity::Position,
    message::{Consensus, Place, Promise, Record},
    replication::Leader,
};
use crate::Effect;

/// The fewest ticks without a leader after which a node stands for election.
const LEAST_PATIENCE: u32 = LOYALTY + 1;

/// By how many ticks the patience of nodes differs at most.
const SPREAD: u64 = 6;

impl Raft {
    /// Draws after how long without a leader it stands for election.
    pub(super) fn be_patient(&mut self) {
        let life = mixed(self.life.disk, self.life.starts) ^ u64::from(self.me);
        let drawn = mixed(life, self.promise.term) % SPREAD;
        self.patience = LEAST_PATIENCE + u32::try_from(drawn).unwrap_or(0);
    }

    /// Whether it votes for nobody at present.
    pub(super) const fn is_loyal(&self) -> bool {
        self.loyal > 0 || matches!(self.role, Role::Leader(_))
    }

    /// The election restriction: whether a candidate's log, which ends at `last`, is at least as up to date as ours.
    fn is_up_to_date(&self, last: Position) -> bool {
        last >= self.log.last() || self.omitted == Some(Safeguard::ElectionRestriction)
    }

    fn promise(&mut self, promise: Promise, effects: &mut Effects) {
        self.promise = promise;
        effects.push(Effect::Persist(Place::Promise, Record::Promise(promise)));
        self.sync(effects);
    }

    /// Follows others into a later term.
    pub(super) fn enter(&mut self, term: u64, effects: &mut Effects) {
        let promise = Promise {
            term,
            ..Promise::default()
        };
        self.promise(promise, effects);
        self.leader = None;
        self.follow();
    }

    /// Becomes a follower.
    pub(super) fn follow(&mut self) {
        if let Role::Leader(_) = std::mem::replace(&mut self.role, Role::Follower) {
            self.be_patient();
        }
    }

    /// Asks the others whether they would vote for it in a new term.
    pub(super) fn sound_out(&mut self, effects: &mut Effects) {
        self.leader = None;
        self.be_patient();
        self.role = Role::Hopeful([self.myself()].into());
        let last = self.log.last();
        for peer in self.peers() {
            self.send(peer, Consensus::SoundOut { last }, effects);
        }
        self.stand_if_wanted(effects);
    }

    /// Tells a node that it would get a vote, if its log is not behind. That is no promise.
    pub(super) fn encourage(&mut self, hopeful: Member, last: Position, effects: &mut Effects) {
        if self.is_up_to_date(last) {
            self.send(hopeful.node, Consensus::WouldVote, effects);
        }
    }

    /// Counts a node that would vote for it.
    pub(super) fn count_wanted(&mut self, by: Member, effects: &mut Effects) {
        if let Role::Hopeful(wanted) = &mut self.role {
            wanted.insert(by);
            self.stand_if_wanted(effects);
        }
    }

    fn stand_if_wanted(&mut self, effects: &mut Effects) {
        if let Role::Hopeful(wanted) = &self.role
            && self.log.members().decide(|member| wanted.contains(&member))
        {
            self.stand_for_election(None, effects);
        }
    }

    /// Asks the others for their votes in a new term. They must not be loyal to a leader any more, unless that has resigned
    /// in favour of this node; `resigned` is that leader's term.
    pub(super) fn stand_for_election(&mut self, resigned: Option<u64>, effects: &mut Effects) {
        self.mechanisms.elections += 1;
        let myself = self.myself();
        self.promise(Promise::to(self.promise.term + 1, myself), effects);
        self.leader = None;
        self.be_patient();
        self.role = Role::Candidate([myself].into());
        let last = self.log.last();
        for peer in self.peers() {
            self.send(peer, Consensus::RequestVote { last, resigned }, effects);
        }
        self.lead_if_elected(effects);
    }

    /// Votes for a candidate, unless it has voted for another one or the candidate's log is behind. It need not be a
    /// member, nor need the candidate, as far as it knows: the candidate may know more.
    pub(super) fn vote(&mut self, candidate: Member, last: Position, effects: &mut Effects) {
        let vote = Promise::to(self.promise.term, candidate);
        let is_free = self.promise.vote.is_none() || self.promise == vote;
        let granted = is_free && self.is_up_to_date(last);
        if granted {
            if self.promise != vote {
                self.promise(vote, effects);
            }
            self.be_patient();
        }
        self.send(candidate.node, Consensus::Vote { granted }, effects);
    }

    /// Counts a vote for itself.
    pub(super) fn count_vote(&mut self, from: Member, granted: bool, effects: &mut Effects) {
        if let Role::Candidate(votes) = &mut self.role
            && granted
        {
            votes.insert(from);
            self.lead_if_elected(effects);
        }
    }

    fn lead_if_elected(&mut self, effects: &mut Effects) {
        let Role::Candidate(votes) = &self.role else {
            return;
        };
        if !self.log.members().decide(|member| votes.contains(&member)) {
            return;
        }
        self.mechanisms.elected += 1;
        self.leader = Some(self.me);
        self.role = Role::Leader(Leader::new(self.nodes, self.log.last().index));
        self.begin_term(effects);
    }
}
