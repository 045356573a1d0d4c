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
    Effects, Host, Safeguard, StateMachine,
    configuration::{Disks, Member},
    message::{FirstDiskQuery, FirstDiskResponse, Place, Record},
};
use crate::Effect;

/// The identity of a node's disk, which all its groups share.
#[derive(Debug)]
pub(crate) struct DiskIdentity {
    host: Host,
    disks: Disks,
    /// The peers that have vouched for this node's disk.
    vouchers: BTreeSet<u32>,
}

impl DiskIdentity {
    /// The identity that was found on storage; disks of the first release have none.
    pub(crate) fn recovered(host: Host, disks: Option<Disks>) -> Self {
        Self {
            host,
            disks: disks.unwrap_or(Disks::FIRST),
            vouchers: BTreeSet::new(),
        }
    }

    /// The disk's number in configurations. Until the node knows it, it takes no part in Raft.
    pub(crate) const fn number(&self) -> Option<u64> {
        self.disks.own
    }

    /// Decides whether an empty disk is the node's first, as far as that is possible without the peers.
    pub(crate) fn init_empty_disk<M: StateMachine>(&mut self, effects: &mut Effects<M>) {
        let is_first = self.host.incarnation.disk == Member::FIRST_DISK || self.host.nodes == 1;
        self.disks = if is_first || !self.host.safeguards.has(Safeguard::NewDiskRejoins) {
            Disks::FIRST
        } else {
            Disks::default()
        };
        effects.push(Effect::Persist(
            Place::Disks,
            Record::Disks(self.disks.clone()),
        ));
    }

    fn persist<M: StateMachine>(&self, effects: &mut Effects<M>) {
        effects.push(Effect::Persist(
            Place::Disks,
            Record::Disks(self.disks.clone()),
        ));
        effects.extend(
            self.host
                .safeguards
                .has(Safeguard::SyncBeforeSend)
                .then_some(Effect::Sync),
        );
    }

    /// Sends `FirstDiskQuery` to the peers that have not vouched for this node's disk yet, while its number is unknown.
    pub(crate) fn send_first_disk_query<M: StateMachine>(&self, effects: &mut Effects<M>) {
        let disk = self.host.incarnation.disk;
        for peer in self
            .host
            .peers()
            .filter(|peer| self.number().is_none() && !self.vouchers.contains(peer))
        {
            effects.push(Effect::Send(peer, FirstDiskQuery { disk }));
        }
    }

    /// Handles `FirstDiskQuery`: vouches for the first disk of the sender that this node hears of. It refuses unknown
    /// disks once it knows that its own is the first, or has a log: the cluster has then started without the sender.
    pub(crate) fn handle_first_disk_query<M: StateMachine>(
        &mut self,
        (from, disk): (u32, u64),
        has_log: bool,
        effects: &mut Effects<M>,
    ) {
        let has_started = self.disks.own == Some(Member::FIRST_DISK) || has_log;
        if !has_started && !self.disks.vouched.contains_key(&from) {
            self.disks.vouched.insert(from, disk);
            self.persist::<M>(effects);
        }
        let response = FirstDiskResponse {
            disk,
            vouches: self.disks.vouched.get(&from) == Some(&disk),
            own: self.host.incarnation.disk,
        };
        effects.push(Effect::Send(from, response));
    }

    /// Handles `FirstDiskResponse` from a peer whose own disk is `peer_disk`.
    pub(crate) fn handle_first_disk_response<M: StateMachine>(
        &mut self,
        (from, peer_disk): (u32, u64),
        (disk, vouches): (u64, bool),
        effects: &mut Effects<M>,
    ) {
        if self.number().is_some() || disk != self.host.incarnation.disk {
            return;
        }
        if vouches {
            // From now on this node refuses unknown disks, so it must know those of all nodes that start with it.
            self.disks.vouched.entry(from).or_insert(peer_disk);
            self.vouchers.insert(from);
        }
        self.disks.own = if !vouches {
            Some(disk)
        } else if self.host.peers().all(|peer| self.vouchers.contains(&peer)) {
            Some(Member::FIRST_DISK)
        } else {
            return;
        };
        self.persist::<M>(effects);
    }
}
