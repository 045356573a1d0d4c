//! Starting with an empty disk, which is either the node's first or replaces a lost one (thesis §3.8).
//!
//! A node that has lost its persistent state has forgotten its vote and the entries it acknowledged. Others may rely on
//! both, so it must not vote or count towards a quorum under its old identity. Therefore a member is a disk: with a new
//! one the node is a learner, which catches up and then asks to join. The membership change replaces the lost disk, and
//! needs a majority of the old configuration, in which the lost disk counts as a node that is down. So every decision
//! needs a majority that has kept its state, and the cluster is available while a majority of the disks survives.
//!
//! The first disks of a cluster are empty too, and form its initial configuration. A node that cannot tell from the
//! disk's number queries all peers. Each peer vouches for the first disk of that node that it hears of, and persists
//! this. A disk for which all peers vouch is the node's first, because some peer would refuse a second one.

use std::collections::BTreeSet;

use super::{
    Effects, Raft, Safeguard,
    configuration::{Disks, Member},
    message::{FirstDiskQuery, FirstDiskResponse, Place, Record},
};
use crate::Effect;

/// The peers that vouch for a node's disk.
pub(super) type Vouchers = BTreeSet<u32>;

impl Raft {
    /// Decides whether an empty disk is the node's first, as far as that is possible without the peers.
    pub(super) fn init_empty_disk(&mut self, effects: &mut Effects) {
        let is_first = self.incarnation.disk == Member::FIRST_DISK || self.nodes == 1;
        self.disks = if is_first || !self.safeguards.has(Safeguard::NewDiskRejoins) {
            Disks::FIRST
        } else {
            Disks::default()
        };
        self.persist_disks(effects);
    }

    fn persist_disks(&self, effects: &mut Effects) {
        let record = Record::Disks(self.disks.clone());
        effects.push(Effect::Persist(Place::Disks, record));
    }

    /// Sends `FirstDiskQuery` to the peers that have not vouched for this node's disk yet.
    pub(super) fn send_first_disk_query(&self, effects: &mut Effects) {
        let disk = self.incarnation.disk;
        for peer in self.peers().filter(|peer| !self.vouchers.contains(peer)) {
            effects.push(Effect::Send(peer, FirstDiskQuery { disk }));
        }
    }

    /// Handles `FirstDiskQuery`: vouches for the first disk of the sender that this node hears of. It refuses unknown
    /// disks once it knows that its own is the first, or has a log: the cluster has then started without the sender.
    pub(super) fn handle_first_disk_query(&mut self, from: u32, disk: u64, effects: &mut Effects) {
        let has_started = self.disks.own == Some(Member::FIRST_DISK) || self.log.last().index > 0;
        if !has_started && !self.disks.vouched.contains_key(&from) {
            self.disks.vouched.insert(from, disk);
            self.persist_disks(effects);
            self.sync(effects);
        }
        let response = FirstDiskResponse {
            disk,
            vouches: self.disks.vouched.get(&from) == Some(&disk),
            own: self.incarnation.disk,
        };
        effects.push(Effect::Send(from, response));
    }

    /// Handles `FirstDiskResponse` from a peer whose own disk is `peer_disk`.
    pub(super) fn handle_first_disk_response(
        &mut self,
        (from, peer_disk): (u32, u64),
        (disk, vouches): (u64, bool),
        effects: &mut Effects,
    ) {
        if self.disks.is_known() || disk != self.incarnation.disk {
            return;
        }
        if vouches {
            // From now on this node refuses unknown disks, so it must know those of all nodes that start with it.
            self.disks.vouched.entry(from).or_insert(peer_disk);
            self.vouchers.insert(from);
        }
        self.disks.own = if !vouches {
            Some(disk)
        } else if self.peers().all(|peer| self.vouchers.contains(&peer)) {
            Some(Member::FIRST_DISK)
        } else {
            return;
        };
        self.persist_disks(effects);
        self.sync(effects);
    }
}
