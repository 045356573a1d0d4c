//! Cluster membership changes by joint consensus (paper §6, thesis §4.3).
//!
//! A change takes two configuration entries. While the first, `C_old,new`, is the latest, every election and commit
//! needs a majority of the old members and one of the new. Once it is committed, the leader appends `C_new`. A node
//! uses the latest configuration in its log, committed or not, so no two disjoint majorities can decide, whichever
//! entries each node has.
//!
//! The leader replicates its log to every node; non-members are learners. So a joining node catches up before it votes
//! (thesis §4.2.1), and a node that has left still knows the leader and accepts client requests.
//!
//! A member is a *disk*, not a node: see [`super::disks`].

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Effects, Group, LEADER_STICKINESS_TICKS, Role, StateMachine,
    configuration::{Member, Members, PendingChanges},
    message::{ChangeMembership, Place, Record, RemoveServer},
    state::Command,
};
use crate::{Change, Effect, Membership};

impl<M: StateMachine> Group<M> {
    /// This node with its disk.
    pub(super) fn myself(&self) -> Member {
        Member {
            node: self.host.me,
            disk: self.disk.unwrap_or(u64::MAX),
        }
    }

    /// Whether this node may start an election: until it knows that its removal is committed. If only its own log has
    /// the entry that removes it, it may be the only node that can be elected (thesis §4.2.2).
    pub(crate) fn may_campaign(&self) -> bool {
        let mut configurations = self.log.members_since(self.commit_index);
        self.disk.is_some() && configurations.any(|members| members.contains(self.myself()))
    }

    /// Persists whether this node is to join or leave, and requests that from the leader.
    pub(crate) fn request_change(&mut self, change: Change, effects: &mut Effects<M>) {
        if self.pending_changes.own_change != change {
            self.pending_changes.own_change = change;
            self.persist_pending_changes(effects);
        }
        self.send_pending_changes(effects);
    }

    /// Persists that another node is permanently down, and requests its removal from the leader.
    pub(crate) fn request_removal(&mut self, node: u32, effects: &mut Effects<M>) {
        if node < self.host.nodes
            && node != self.host.me
            && self.pending_changes.removals.insert(node)
        {
            self.persist_pending_changes(effects);
        }
        self.send_pending_changes(effects);
    }

    pub(crate) const fn pending_changes(&self) -> &PendingChanges {
        &self.pending_changes
    }

    /// Adds the pending changes of another group on this node.
    pub(crate) fn inherit_pending_changes(
        &mut self,
        mut changes: PendingChanges,
        effects: &mut Effects<M>,
    ) {
        changes.removals.extend(&self.pending_changes.removals);
        if self.pending_changes != changes {
            self.pending_changes = changes;
            self.persist_pending_changes(effects);
        }
    }

    fn persist_pending_changes(&self, effects: &mut Effects<M>) {
        let record = Record::Wishes(self.pending_changes.clone());
        effects.push(Effect::Persist(Place::Wishes, record));
        self.sync(effects);
    }

    /// Sends the leader the pending changes that the committed configuration lacks. They are resent on every tick, so a
    /// lost message or leader does not matter, and a late message has no lasting effect.
    pub(super) fn send_pending_changes(&mut self, effects: &mut Effects<M>) {
        // Without a log it does not know the members.
        if !self.pending_changes.removals.is_empty() && self.has_log() {
            self.send_pending_removals(effects);
        }
        self.send_own_change(effects);
    }

    fn send_pending_removals(&mut self, effects: &mut Effects<M>) {
        let members = self.log.members_at(self.commit_index).clone();
        self.clear_completed_removals(&members, effects);
        let Some(leader) = self.leader else { return };
        for node in self.pending_changes.removals.clone() {
            if leader == self.host.me {
                self.handle_remove_server(node, effects);
            } else {
                effects.push(Effect::Send(leader, RemoveServer { node }));
            }
        }
    }

    /// Drops the pending removals of nodes that are not in the committed configuration. If one rejoins, it stays.
    pub(super) fn clear_completed_removals(&mut self, members: &Members, effects: &mut Effects<M>) {
        let is_member = |node: &u32| members.sets().flatten().any(|member| member.node == *node);
        if !self.pending_changes.removals.iter().all(is_member) {
            self.pending_changes.removals.retain(is_member);
            self.persist_pending_changes(effects);
        }
    }

    fn send_own_change(&mut self, effects: &mut Effects<M>) {
        let (member, change) = (self.myself(), self.pending_changes.own_change);
        let is_as_requested = |members: &Members| {
            members.next.is_none() && members.now.contains(&member) == (change == Change::Join)
        };
        let is_done = self
            .log
            .members_since(self.commit_index)
            .all(is_as_requested);
        match self.leader {
            Some(leader) if !is_done && leader == self.host.me => {
                self.handle_change_membership(member, change, effects);
            }
            Some(leader) if !is_done && self.disk.is_some() => {
                let disk = member.disk;
                effects.push(Effect::Send(leader, ChangeMembership { disk, change }));
            }
            _ => {}
        }
    }

    /// Handles `ChangeMembership`: the leader enters joint consensus once the previous change and its own no-op are
    /// committed, a joining node has caught up, and enough nodes are up to finish the change, since nothing else can be
    /// committed without them meanwhile. An early request is dropped, and the sender retries.
    pub(super) fn handle_change_membership(
        &mut self,
        member: Member,
        change: Change,
        effects: &mut Effects<M>,
    ) {
        let Role::Leader(leader) = &self.role else {
            return;
        };
        let is_settled = self.commit_index >= leader.no_op_index.max(self.log.members_index());
        let is_ready = change == Change::Leave
            || member == self.myself()
            || leader.is_caught_up(member, self.commit_index)
                && leader.is_confirmed_since(member, self.log.members(), self.myself());
        if let Some(members) = self.log.members().enter_joint(member, change)
            && is_settled
            && is_ready
        {
            if leader.is_quorum_active(&members, self.myself(), LEADER_STICKINESS_TICKS) {
                self.propose(Command::Members(members), None, effects);
            } else {
                cov_mark::hit!(too_few_are_up_to_end_a_change);
            }
        }
    }

    /// Handles `RemoveServer`: the leader removes a node, whichever disk it has.
    pub(super) fn handle_remove_server(&mut self, node: u32, effects: &mut Effects<M>) {
        let disk = Member::FIRST_DISK;
        self.handle_change_membership(Member { node, disk }, Change::Leave, effects);
    }

    /// The latest configuration in this node's log.
    pub(crate) fn known_membership(&self) -> Membership {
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

    /// The leader leaves joint consensus once `C_old,new` is committed. Once `C_new` is committed, a leader that is not
    /// in it steps down (thesis §4.2.2).
    pub(super) fn advance_membership_change(&mut self, effects: &mut Effects<M>) {
        let Role::Leader(leader) = &self.role else {
            return;
        };
        if self.commit_index < leader.no_op_index.max(self.log.members_index()) {
            return;
        }
        if let Some(members) = self.log.members().leave_joint() {
            if self.log.members().replaces_disk() {
                self.mechanisms.disk_replacements += 1;
            } else {
                self.mechanisms.membership_changes += 1;
            }
            self.propose(Command::Members(members), None, effects);
        } else if !self.log.members().contains(self.myself()) {
            cov_mark::hit!(a_leader_has_left);
            // The followers learn that the change is committed before they elect the next leader.
            self.broadcast_append_entries(effects);
            self.leader = None;
            self.become_follower();
        }
    }
}
