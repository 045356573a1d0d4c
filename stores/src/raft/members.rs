//! The members, who elect leaders and commit entries, and how they change.
//!
//! A change goes through two entries of the log (*joint consensus*, Ongaro 2014, section 4.3). While the first one is
//! the latest, every decision needs a majority of the old members and one of the new ones. Once it is committed, the
//! second entry leaves the old members behind. A node goes by the latest such entry in its log, committed or not: so
//! no two majorities can decide without each other, whoever has which entries.
//!
//! The leader sends its log to every node of the cluster, a member or not. So a node that joins has caught up before it
//! counts, and one that has left still knows the leader and takes clients' requests.
//!
//! A member is a *disk*, not a node: see [`super::disks`].

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Effects, LOYALTY, Raft, Role,
    configuration::{Member, Members},
    message::{Message, Place, Record},
    state::Command,
};
use crate::{Change, Effect, Membership};

impl Raft {
    /// Itself, with its disk.
    pub(super) fn myself(&self) -> Member {
        Member {
            node: self.me,
            disk: self.disks.number(),
        }
    }

    /// Whether it may be needed as a leader: as long as it does not know that it has left. If only its own log has the
    /// entry by which it leaves, nobody else can be elected (Ongaro 2014, section 4.2.2).
    pub(super) fn may_lead(&self) -> bool {
        let mut possible = self.log.members_since(self.committed);
        self.disks.is_known() && possible.any(|members| members.include(self.myself()))
    }

    /// Remembers whether it is to be a member, and asks the leader for that.
    pub(super) fn wish_for(&mut self, change: Change, effects: &mut Effects) {
        if self.wishes.own != change {
            self.wishes.own = change;
            self.remember_wishes(effects);
        }
        self.ask_for_changes(effects);
    }

    /// Remembers that another node never comes back, and asks the leader to remove it.
    pub(super) fn wish_gone(&mut self, node: u32, effects: &mut Effects) {
        if node < self.nodes && node != self.me && self.wishes.gone.insert(node) {
            self.remember_wishes(effects);
        }
        self.ask_for_changes(effects);
    }

    fn remember_wishes(&self, effects: &mut Effects) {
        let record = Record::Wishes(self.wishes.clone());
        effects.push(Effect::Persist(Place::Wishes, record));
        self.sync(effects);
    }

    /// Asks the leader for what the committed members lack to be as this node was told. Since it goes on asking, no
    /// lost message or leader matters, and no late one has a lasting effect.
    pub(super) fn ask_for_changes(&mut self, effects: &mut Effects) {
        if !self.wishes.gone.is_empty() {
            self.ask_for_removals(effects);
        }
        self.ask_for_own_change(effects);
    }

    fn ask_for_removals(&mut self, effects: &mut Effects) {
        let members = self.log.members_at(self.committed).clone();
        self.note_removed(&members, effects);
        let Some(leader) = self.leader else { return };
        for node in self.wishes.gone.clone() {
            if leader == self.me {
                self.remove(node, effects);
            } else {
                effects.push(Effect::Send(leader, Message::Remove { node }));
            }
        }
    }

    /// Asks no more for the removal of nodes that are no committed members. If one comes back and joins, it stays.
    pub(super) fn note_removed(&mut self, members: &Members, effects: &mut Effects) {
        let is_there = |node: &u32| members.sets().flatten().any(|member| member.node == *node);
        if !self.wishes.gone.iter().all(is_there) {
            self.wishes.gone.retain(is_there);
            self.remember_wishes(effects);
        }
    }

    fn ask_for_own_change(&mut self, effects: &mut Effects) {
        let (member, change) = (self.myself(), self.wishes.own);
        let is_as_wished = |members: &Members| {
            members.next.is_none() && members.now.contains(&member) == (change == Change::Join)
        };
        let is_done = self.log.members_since(self.committed).all(is_as_wished);
        match self.leader {
            Some(leader) if !is_done && leader == self.me => self.change(member, change, effects),
            Some(leader) if !is_done && self.disks.is_known() => {
                let disk = member.disk;
                effects.push(Effect::Send(leader, Message::Change { disk, change }));
            }
            _ => {}
        }
    }

    /// Begins a change as the leader, if it is time for it: the one before is over, the leader knows what was committed
    /// before its term, who joins has caught up, and enough nodes are up to end the change. While it lasts, nothing else
    /// can be committed without them. If it is too early, the node will ask again.
    pub(super) fn change(&mut self, member: Member, change: Change, effects: &mut Effects) {
        let Role::Leader(leader) = &self.role else {
            return;
        };
        let is_settled = self.committed >= leader.began.max(self.log.members_index());
        let is_ready = change == Change::Leave
            || member == self.myself()
            || leader.is_close(member, self.committed)
                && leader.is_confirmed_since(member, self.log.members(), self.myself());
        if let Some(members) = self.log.members().changing(member, change)
            && is_settled
            && is_ready
        {
            if leader.is_heard_by(&members, self.myself(), LOYALTY) {
                self.propose(Command::Members(members), None, effects);
            } else {
                cov_mark::hit!(too_few_are_up_to_end_a_change);
            }
        }
    }

    /// Removes a node as the leader. Its disk is as good as lost.
    pub(super) fn remove(&mut self, node: u32, effects: &mut Effects) {
        let disk = Member::FIRST_DISK;
        self.change(Member { node, disk }, Change::Leave, effects);
    }

    /// What it knows of the members.
    pub(super) fn known_membership(&self) -> Membership {
        let positions = |set: &BTreeSet<Member>| set.iter().map(|member| member.node).collect();
        let members = self.log.members();
        Membership {
            version: members.version,
            claimant: self.leader,
            members: positions(&members.now),
            next: members.next.as_ref().map(positions),
            removed: Vec::new(),
            suspected: Vec::new(),
            suspected_by: BTreeMap::new(),
            awaited: Vec::new(),
        }
    }

    /// Takes the next step of a change as the leader, once the one before is committed. At the end, a leader that is no
    /// member any more resigns.
    pub(super) fn go_on_with_change(&mut self, effects: &mut Effects) {
        let Role::Leader(leader) = &self.role else {
            return;
        };
        if self.committed < leader.began.max(self.log.members_index()) {
            return;
        }
        if let Some(members) = self.log.members().changed() {
            if self.log.members().replace_a_disk() {
                self.mechanisms.new_disks += 1;
            } else {
                self.mechanisms.changed += 1;
            }
            self.propose(Command::Members(members), None, effects);
        } else if !self.log.members().include(self.myself()) {
            cov_mark::hit!(a_leader_has_left);
            // The others hear that the change is over before they elect the next leader.
            self.send_entries_to_all(effects);
            self.leader = None;
            self.follow();
        }
    }
}
