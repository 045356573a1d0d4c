//! What a node does with an empty disk: it may be its first one, or it has lost the one before.
//!
//! A node that has lost its disk has forgotten whom it gave its vote and which entries it has acknowledged. Others may
//! rely on that, so it must not vote or count in place of its old self. Therefore a member is a disk: with a new one
//! the node is a stranger, which catches up and then asks to join. The change puts it in the place of its lost disk, and
//! needs a majority of the members before, among whom the lost disk counts as a node that is down. So whatever is lost,
//! no decision is made without a majority that remembers. While most of the disks are there, all goes on.
//!
//! The first disks of a cluster are empty, too, and are its first members. If a node cannot tell by the disk's number,
//! it asks all others. Each of them vouches for the first disk of which it hears, and remembers that on its own disk.
//! A disk for which all others vouch is the node's first, because for the second one somebody refuses.

use std::collections::BTreeSet;

use super::{
    Effects, Raft, Safeguard,
    configuration::{Disks, Member},
    message::{Message, Place, Record},
};
use crate::Effect;

/// The others that vouch for a node's disk.
pub(super) type Vouching = BTreeSet<u32>;

impl Raft {
    /// Finds out about an empty disk, as far as that is possible without the others.
    pub(super) fn begin_with_empty_disk(&mut self, effects: &mut Effects) {
        let is_first = self.life.disk == Member::FIRST_DISK || self.nodes == 1;
        self.disks = if is_first || self.omitted == Some(Safeguard::NewDiskRejoins) {
            Disks::FIRST
        } else {
            Disks::default()
        };
        self.remember_disks(effects);
    }

    fn remember_disks(&self, effects: &mut Effects) {
        let record = Record::Disks(self.disks.clone());
        effects.push(Effect::Persist(Place::Disks, record));
    }

    /// Asks those who have not vouched for its disk yet.
    pub(super) fn ask_about_disk(&self, effects: &mut Effects) {
        let disk = self.life.disk;
        for peer in self.peers().filter(|peer| !self.vouching.contains(peer)) {
            effects.push(Effect::Send(peer, Message::IsFirst { disk }));
        }
    }

    /// Tells another node whether its disk is the first of which this one has heard. One that has lost what it knew
    /// itself, or never knew anything, refuses once there is a log: others have begun without that node.
    pub(super) fn tell_about_disk(&mut self, from: u32, disk: u64, effects: &mut Effects) {
        let has_begun = self.disks.own == Some(Member::FIRST_DISK) || self.log.last().index > 0;
        if !has_begun && !self.disks.vouched.contains_key(&from) {
            self.disks.vouched.insert(from, disk);
            self.remember_disks(effects);
            self.sync(effects);
        }
        let answer = Message::First {
            disk,
            vouches: self.disks.vouched.get(&from) == Some(&disk),
            own: self.life.disk,
        };
        effects.push(Effect::Send(from, answer));
    }

    /// Hears whether another node, which has the disk `own`, vouches for this one's.
    pub(super) fn hear_about_disk(
        &mut self,
        (from, own): (u32, u64),
        (disk, vouches): (u64, bool),
        effects: &mut Effects,
    ) {
        if self.disks.is_known() || disk != self.life.disk {
            return;
        }
        if vouches {
            // From now on this node refuses others, so it must know the disks of all that begin with it.
            self.disks.vouched.entry(from).or_insert(own);
            self.vouching.insert(from);
        }
        self.disks.own = if !vouches {
            Some(disk)
        } else if self.peers().all(|peer| self.vouching.contains(&peer)) {
            Some(Member::FIRST_DISK)
        } else {
            return;
        };
        self.remember_disks(effects);
        self.sync(effects);
    }
}
