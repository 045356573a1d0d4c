//! How members join and leave, and how they agree that a tombstone is no longer needed.
//!
//! A node stores durably whether it was last told to join or to leave, and asks the claimant for that change
//! as long as the view differs. So a request that arrives late does no lasting harm. Keys that get new owners
//! in a pending view are handed over by hints, like writes that owners have missed.
//!
//! A node that is told to remove others tells the claimant. If the claimant is one of them, the node succeeds it, once
//! all other members are known to use the same view: then no view can be newer, unless the old claimant alone knows it.
//!
//! Tombstones are reaped by a change of the view in which the members stay the same. Once all members use the
//! pending view, they refuse everything that was sent under the view before, so their data is all that
//! exists. Each member reports the tombstones that it could drop, and the keys that it keeps for others. The
//! settled view names the keys of which all owners have the same tombstones and nothing else, and which
//! nobody keeps for others, each with its known events. A member that adopts this view drops these events.
//! Older messages cannot bring them back, because they were sent under another view.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use sibcheck_base::sorting::Gather as _;
use sibcheck_clocks::VectorClock;

use crate::{Change, Effect, Key, MaybeTombstone, StoredValue};

use crate::safeguards::Safeguard;

use super::{
    Dynamo, Effects, Message, Place, Record, Ring,
    message::Body,
    ring,
    rules::{Reaping, Views},
    tree::digest,
    view::View,
};

/// The most tombstones that a member reports at once.
const REPORTED: usize = 1024;

/// Rounds for which a node tries to remove others: it may not reach the claimant, and they may come back meanwhile.
const TRIED: u64 = 512;

/// A member's report to the claimant that it uses the pending view.
#[derive(Clone, Debug, Default)]
pub(super) struct ReadyReport {
    /// Tombstones that it could drop: for each key, the hash of its data and its known events.
    tombstones: BTreeMap<Key, (u64, VectorClock)>,
    /// Keys that it keeps for others.
    held: BTreeSet<Key>,
}

impl ReadyReport {
    pub(super) fn of(tombstones: &[(Key, u64, VectorClock)], held: &[Key]) -> Self {
        let entry = |(key, digest, events): &(Key, u64, VectorClock)| {
            (key.clone(), (*digest, events.clone()))
        };
        Self {
            tombstones: tombstones.iter().map(entry).gather(),
            held: held.iter().cloned().gather(),
        }
    }
}

impl<V: StoredValue> Dynamo<V> {
    /// The nodes that own a key, before and after the change that is pending, the most preferred first.
    pub(super) fn owners(&self, key: &Key) -> Vec<u32> {
        let mut owners = self.owners_on(false, key);
        if self.next_ring.is_some() {
            for owner in self.owners_on(true, key) {
                if !owners.contains(&owner) {
                    owners.push(owner);
                }
            }
        }
        owners
    }

    pub(super) fn owns(&self, node: u32, key: &Key) -> bool {
        self.owners(key).contains(&node)
    }

    /// The owners of a key on the ring of the members or, if `next` is true, on the one after the pending
    /// change.
    fn owners_on(&self, next: bool, key: &Key) -> Vec<u32> {
        let ring = self.next_ring.as_ref().filter(|_| next);
        let ring = ring.unwrap_or(&self.ring);
        self.owners_in(ring, ring.range(ring::place(key.as_str().as_bytes())))
    }

    /// The owners of the keys of a range of a ring, without removed nodes.
    pub(super) fn owners_in(&self, ring: &Ring, range: u32) -> Vec<u32> {
        let owners = self.quorums.among(ring.nodes()).owners;
        let owners = ring.preference_in(range).take(owners.into());
        owners
            .filter(|owner| !self.view.removed.contains(owner))
            .collect()
    }

    /// Rebuilds the rings from the view, and the data that depends on them.
    pub(super) fn form_rings(&mut self) {
        let members = &self.view.members;
        let next = self.view.next_members();
        let all = self.everybody.nodes();
        let ring = |members: &BTreeSet<u32>| {
            if members.len() == all {
                Arc::clone(&self.everybody)
            } else {
                Arc::new(self.everybody.of(members))
            }
        };
        let (ring, next_ring) = (ring(members), next.map(ring));
        if ring != self.ring {
            self.tree.move_to(&ring);
            self.shared = None;
        }
        (self.ring, self.next_ring) = (ring, next_ring);
    }

    /// Whether this node must refuse a message because it was sent under another view. If the views differ,
    /// sends this node's view back, and a sender with a newer view answers with its own.
    pub(super) fn is_of_another_view(
        &self,
        from: u32,
        message: &Message<V>,
        effects: &mut Effects<V>,
    ) -> bool {
        let is_view = matches!(message.body, Body::View(_));
        let disagreeing = self.rules.views == Views::Disagreeing;
        if message.view == self.view.version || is_view || disagreeing {
            return false;
        }
        self.send(from, Body::View(self.view.clone()), effects);
        message.body.is_bound_to_view()
    }

    /// Handles another node's view. `knows_me` is false if that node has not heard of this one since it
    /// started.
    pub(super) fn hear_of_view(
        &mut self,
        from: u32,
        view: &View,
        knows_me: bool,
        effects: &mut Effects<V>,
    ) {
        if !view.is_of(self.peers.len() + 1) {
            return;
        }
        if *view > self.view {
            self.take_up(view.clone(), effects);
        } else if *view < self.view || !knows_me {
            self.send(from, Body::View(self.view.clone()), effects);
        }
    }

    /// Adopts another view.
    fn take_up(&mut self, view: View, effects: &mut Effects<V>) {
        let before = std::mem::replace(&mut self.view, view);
        let moved = before.members != self.view.members
            || before.next_members() != self.view.next_members()
            || before.removed != self.view.removed;
        self.ready.clear();
        self.emptied.clear();
        self.handing_off_to.clear();
        if moved {
            self.form_rings();
        }
        if before.removed != self.view.removed {
            self.shared = None;
        }
        if self.is_removed() && !before.removed.contains(&self.position) {
            self.forget_all(effects);
        }
        let stays = before.names(self.position) && !self.view.leaving.contains(&self.position);
        if stays && self.view.skips_after(&before) && self.rules.views == Views::Agreed {
            self.forget_old_copy(effects);
        }
        self.reap(effects);
        // Requests are repeated before `hand_over`, which may forget their keys, but sent only once this view
        // is durable.
        let mut resent = Vec::new();
        self.resend_pending(&mut resent);
        if moved {
            self.hand_over(effects);
        }
        self.keep_membership(effects);
        effects.append(&mut resent);
        self.mechanisms.changed +=
            u64::from(before.next.is_some_and(|next| next != before.members));
        let removed = self.view.removed.difference(&before.removed);
        self.mechanisms.removed += removed.count() as u64;
        if self.view.claimant == self.position || before.claimant == self.position {
            self.broadcast_view(effects);
        }
        self.advance_membership_change(effects);
    }

    /// Forgets the data that it found when it started, since that comes from an old copy of the disk: the others may have
    /// dropped tombstones of what is in it. They send what is missing, as to an empty disk.
    fn forget_old_copy(&mut self, effects: &mut Effects<V>) {
        let keys: Vec<Key> = self.kept.keys().cloned().collect();
        if keys.is_empty() || self.is_new_disk {
            return;
        }
        cov_mark::hit!(an_old_copy_is_forgotten);
        self.keep_membership(effects);
        for key in &keys {
            let left = self.since_start(&self.set(key));
            if left.is_empty() {
                self.forget(key, effects);
            } else if let Some(kept) = self.kept.get_mut(key) {
                kept.set = left;
                self.persist(key, effects);
            }
        }
        self.notices.push(format!(
            "the data folder is an old copy, from before the members last changed or dropped deleted keys: this node has \
             forgotten the {} keys in it, and gets them from the others",
            keys.len()
        ));
    }

    /// Whether this node was removed by force.
    pub(super) fn is_removed(&self) -> bool {
        self.view.removed.contains(&self.position)
    }

    /// Forgets all data, since this node was removed. The view must be durable first: under the one before, the others
    /// would rely on what this node has.
    pub(super) fn forget_all(&mut self, effects: &mut Effects<V>) {
        if !self.is_change_requested_since_start {
            self.requested_change = None;
        }
        self.keep_membership(effects);
        let keys: Vec<Key> = self.kept.keys().cloned().collect();
        for key in &keys {
            self.forget(key, effects);
        }
        self.notices.push(format!(
            "this node was removed from its cluster while it was away, and has forgotten its {} keys; tell it \
             to join if it is to be a member again",
            keys.len()
        ));
    }

    fn keep_membership(&self, effects: &mut Effects<V>) {
        let record = Record::Membership(self.view.clone(), self.requested_change);
        effects.push(Effect::Persist(Place::Membership, record));
        effects.push(Effect::Sync);
    }

    /// Sends this node's view to all peers that are not known to have it.
    fn broadcast_view(&self, effects: &mut Effects<V>) {
        for &peer in &self.peers {
            if self.versions.get(&peer) < Some(&self.view.version) {
                self.send(peer, Body::View(self.view.clone()), effects);
            }
        }
    }

    /// Adds hints for the new owners of keys, and forgets keys that are handed over. O(keys): the owners are
    /// looked up once for all keys of the same ranges.
    pub(super) fn hand_over(&mut self, effects: &mut Effects<V>) {
        let keys: Vec<Key> = self.kept.keys().cloned().collect();
        let shrinks = |next: &BTreeSet<u32>| next.len() < usize::from(self.quorums.owners);
        let to_all = self.view.next.as_ref().is_some_and(shrinks);
        let mut found = BTreeMap::new();
        for key in keys {
            let place = ring::place(key.as_str().as_bytes());
            let next = self.next_ring.as_ref();
            let ranges = (self.ring.range(place), next.map(|next| next.range(place)));
            let (now, next, owners) = found.entry(ranges).or_insert_with(|| {
                let now = self.owners_in(&self.ring, ranges.0);
                let next = next.zip(ranges.1);
                let next = next.map(|(next, range)| self.owners_in(next, range));
                let all = now.iter().chain(next.iter().flatten());
                let owners: BTreeSet<u32> = all.copied().gather();
                (now, next, owners)
            });
            let Some(kept) = self.kept.get_mut(&key) else {
                continue;
            };
            let own = self.position;
            let before = kept.hints.clone();
            kept.hints.retain(|owner| owners.contains(owner));
            if let Some(next) = next {
                let missed = next
                    .iter()
                    .copied()
                    .filter(|owner| to_all || !now.contains(owner));
                kept.hints.extend(missed.filter(|owner| *owner != own));
                if kept.hints.is_empty() && !owners.contains(&own) {
                    // It was kept for a node that is removed now.
                    kept.hints.extend(&*owners);
                }
            } else if !owners.contains(&own)
                && self.handed_over.get(&key) != Some(&digest(&key, &kept.set))
            {
                // The key has changed since it was handed over, or this node has restarted and does not know.
                kept.hints.extend(&*owners);
            }
            self.mechanisms.handed_over +=
                u64::from(kept.hints.difference(&before).next().is_some());
            if kept.hints.is_empty() && !owners.contains(&own) {
                self.forget(&key, effects);
            } else if kept.hints != before {
                self.persist(&key, effects);
            }
        }
        self.handed_over.clear();
    }

    /// Handles an instruction to join or to leave.
    pub(super) fn request_change(&mut self, change: Change, effects: &mut Effects<V>) {
        (self.requested_change, self.is_change_requested_since_start) = (Some(change), true);
        self.keep_membership(effects);
        self.advance_membership_change(effects);
    }

    /// Handles an instruction to remove nodes that never come back.
    pub(super) fn remove(&mut self, nodes: &[u32], effects: &mut Effects<V>) {
        let others = nodes.iter().filter(|node| self.peers.contains(node));
        let others: Vec<u32> = others.copied().collect();
        if others.contains(&self.view.claimant) {
            // What the others use may have changed since they were last heard.
            self.versions.clear();
        }
        let tried = others.into_iter().map(|node| (node, self.round));
        self.removing.extend(tried);
        self.advance_removals(effects);
    }

    /// Continues to remove nodes: as the claimant or its successor once all other nodes of the view use it.
    pub(super) fn advance_removals(&mut self, effects: &mut Effects<V>) {
        let round = self.round;
        let view = &self.view;
        self.removing
            .retain(|node, since| view.names(*node) && round.saturating_sub(*since) < TRIED);
        if self.removing.is_empty() {
            return;
        }
        let gone: BTreeSet<u32> = self.removing.keys().copied().gather();
        let claimant = self.view.claimant;
        if claimant != self.position && !gone.contains(&claimant) {
            let nodes = gone.into_iter().collect();
            self.send(claimant, Body::Remove { nodes }, effects);
            return;
        }
        let mut others = self.view.involved();
        if !others.contains(&self.position) {
            return;
        }
        others.retain(|node| !gone.contains(node));
        if !others.iter().all(|node| self.is_here(*node)) {
            self.broadcast_view(effects);
            return;
        }
        let nodes = u32::try_from(self.everybody.nodes()).unwrap_or(u32::MAX);
        if let Some(view) = self.view.without(&gone, self.position, nodes) {
            self.removing.clear();
            self.take_up(view, effects);
        }
    }

    /// Continues the change of membership that this node was told to make, and a pending change. Syncs before
    /// it reports on its keys to the claimant: a node that has reported that it is empty must not have data
    /// again after a crash.
    pub(super) fn advance_membership_change(&mut self, effects: &mut Effects<V>) {
        let claimant = self.view.claimant;
        let mut removed = self.view.members.intersection(&self.view.removed);
        if claimant == self.position
            && let Some(&node) = removed.next()
        {
            self.change(node, Change::Leave, effects);
        }
        if let Some(change) = self.requested_change {
            let is_member = self.view.members.contains(&self.position);
            if self.view.next.is_none() && is_member == (change == Change::Join) {
                // The node already is what it was told to be.
            } else if claimant == self.position {
                self.change(self.position, change, effects);
            } else {
                self.send(claimant, Body::Wish { change }, effects);
            }
        }
        let leaves = self.view.leaving.contains(&self.position);
        if leaves && self.kept.is_empty() && claimant != self.position {
            effects.push(Effect::Sync);
            self.send(claimant, Body::Empty, effects);
        }
        if self.view.next.is_none() || !self.view.involved().contains(&self.position) {
            return;
        }
        if self.next_ring.is_some() && !self.hinted.is_empty() {
            // The node still has keys to hand over.
            return;
        }
        let report = self.report();
        if claimant == self.position {
            self.broadcast_view(effects);
            self.member_is_ready(self.position, report, effects);
        } else {
            effects.push(Effect::Sync);
            let tombstones = report.tombstones.into_iter();
            let tombstones = tombstones.map(|(key, (digest, events))| (key, digest, events));
            let body = Body::Ready {
                tombstones: tombstones.collect(),
                held: report.held.into_iter().collect(),
            };
            self.send(claimant, body, effects);
        }
    }

    /// As the claimant, begins a change, if none is pending and all members have completed the last one.
    pub(super) fn change(&mut self, node: u32, change: Change, effects: &mut Effects<V>) {
        if let Some(view) = self.view.with(node, change)
            && self.may_begin(effects)
        {
            self.take_up(view, effects);
        }
    }

    /// As the claimant, begins to find out which tombstones nobody needs.
    pub(super) fn begin_reaping(&mut self, effects: &mut Effects<V>) {
        if let Some(view) = self.view.reaping()
            && self.may_begin(effects)
        {
            self.take_up(view, effects);
        }
    }

    /// Whether this node may begin a change: it is the claimant, all members use its view, and nodes that
    /// have left are empty. As the claimant, sends its view to members that may not have it.
    fn may_begin(&self, effects: &mut Effects<V>) -> bool {
        if self.view.claimant != self.position {
            return false;
        }
        let mut members = self.view.members.difference(&self.view.removed);
        let all = members.all(|node| self.is_here(*node));
        if !all {
            self.broadcast_view(effects);
        }
        all && self.view.leaving.is_subset(&self.emptied)
    }

    /// Whether a node is known to use this node's view.
    fn is_here(&self, node: u32) -> bool {
        node == self.position || self.versions.get(&node) == Some(&self.view.version)
    }

    /// As the claimant, the nodes for which the pending change has to wait, or else the next one.
    pub(super) fn awaited(&self) -> Vec<u32> {
        if self.view.claimant != self.position {
            return Vec::new();
        }
        if self.view.next.is_some() {
            let involved = self.view.involved().into_iter();
            return involved
                .filter(|node| !self.ready.contains_key(node))
                .collect();
        }
        let behind = self.view.members.difference(&self.view.removed).copied();
        let behind = behind.filter(|node| !self.is_here(*node));
        behind
            .chain(self.view.leaving.difference(&self.emptied).copied())
            .collect()
    }

    /// As the claimant, notes that a member uses the pending view, and settles the change when all do.
    pub(super) fn member_is_ready(
        &mut self,
        node: u32,
        report: ReadyReport,
        effects: &mut Effects<V>,
    ) {
        if self.view.claimant != self.position || self.view.next.is_none() {
            return;
        }
        self.ready.insert(node, report);
        let awaits =
            self.rules.views == Views::Agreed && self.safeguards.has(Safeguard::AwaitHandOff);
        if awaits && !self.awaited().is_empty() {
            return;
        }
        let reaped = if self.view.next.as_ref() == Some(&self.view.members) {
            self.agreed()
        } else {
            Vec::new()
        };
        if let Some(view) = self.view.settled() {
            self.take_up(View { reaped, ..view }, effects);
        }
    }

    /// The tombstones that all owners could drop and whose keys nobody keeps for others.
    fn agreed(&self) -> Vec<(Key, VectorClock)> {
        let all: BTreeMap<&Key, &VectorClock> = self
            .ready
            .values()
            .flat_map(|report| &report.tombstones)
            .map(|(key, (_, events))| (key, events))
            .gather();
        let same = |key: &Key| {
            let of = |node| Some(self.ready.get(node)?.tombstones.get(key)?.0);
            let owners = self.owners(key);
            let first = owners.first().and_then(of);
            first.is_some() && owners.iter().all(|owner| of(owner) == first)
        };
        let held = |key: &Key| self.ready.values().any(|report| report.held.contains(key));
        let agreed = all
            .into_iter()
            .filter(|(key, _)| same(key) && !held(key))
            .map(|(key, events)| (key.clone(), events.clone()));
        agreed.collect()
    }

    /// The tombstones that this node could drop, and the keys that it keeps for others, all of which have
    /// hints. O(hints + deleted keys).
    fn report(&self) -> ReadyReport {
        if self.view.next.as_ref() != Some(&self.view.members) {
            return ReadyReport::default();
        }
        let is_own = |key: &&Key| self.owns(self.position, key);
        let hinted = self.hinted.values().flatten();
        let held = hinted.filter(|key| !is_own(key)).cloned().gather();
        let deleted = self.deleted.iter().filter(is_own);
        let tombstones = deleted.filter_map(|key| {
            let kept = self.kept.get(key).filter(|kept| kept.hints.is_empty())?;
            let entry = (digest(key, &kept.set), kept.set.join());
            Some((key.clone(), entry))
        });
        ReadyReport {
            tombstones: tombstones.take(REPORTED).gather(),
            held,
        }
    }

    /// Drops the tombstones that nobody needs according to the view.
    fn reap(&mut self, effects: &mut Effects<V>) {
        for (key, events) in self.view.reaped.clone() {
            let Some(kept) = self.kept.get_mut(&key) else {
                continue;
            };
            let left = kept.set.discard(&events);
            if left.is_empty() {
                self.mechanisms.reaped += 1;
                self.forget(&key, effects);
            } else {
                kept.set = left;
                self.persist(&key, effects);
            }
        }
    }

    /// A planted bug: a deleted key is forgotten as soon as this node has acknowledged the tombstone.
    pub(super) fn reap_early(&mut self, key: &Key, effects: &mut Effects<V>) {
        if self.rules.reaping == Reaping::Early && is_deleted(&self.set(key)) {
            self.forget(key, effects);
        }
    }

    /// Asks the claimant to reap tombstones if this node has any.
    pub(super) fn look_for_tombstones(&mut self, effects: &mut Effects<V>) {
        if self.view.next.is_some() || self.deleted.is_empty() {
            return;
        }
        if self.view.claimant == self.position {
            self.begin_reaping(effects);
        } else {
            self.send(self.view.claimant, Body::WishReaping, effects);
        }
    }
}

/// Whether a key has only tombstones left.
pub(super) fn is_deleted<V: MaybeTombstone>(set: &sibcheck_clocks::DvvSet<V>) -> bool {
    !set.is_empty() && set.values().all(|(_, value)| value.is_tombstone())
}
