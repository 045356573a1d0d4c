//! Anti-entropy (DeCandia et al. 2007, §4.7): each node compares the keys that both own with one peer after
//! another, from one hash of all keys down to single keys. Then both send what the other lacks. Read repair
//! uses the same messages.

use std::collections::BTreeMap;

use sibcheck_base::sorting::Gather as _;
use sibcheck_clocks::DvvSet;

use crate::{Key, StoredValue, safeguards::Safeguard};

use super::{Dynamo, Effects, message::Body, tree::Part};

/// The most hashes in one message.
const AT_ONCE: usize = 1024;

impl<V: StoredValue> Dynamo<V> {
    /// Sends a key's set to a node that lacks some of it. No answer is expected.
    pub(super) fn push_set(
        &mut self,
        node: u32,
        key: &Key,
        set: &DvvSet<V>,
        effects: &mut Effects<V>,
    ) {
        if node == self.position {
            if self.merge(key, set) {
                self.persist(key, effects);
            }
            return;
        }
        let body = Body::Differ {
            sets: vec![(key.clone(), set.clone())],
            wanted: Vec::new(),
        };
        self.send(node, body, effects);
    }

    /// Begins a comparison with the next peer in turn: sends it the hash of all keys that both own.
    pub(super) fn compare_with_next(&mut self, turn: u64, effects: &mut Effects<V>) {
        let turn = usize::try_from(turn).unwrap_or(0);
        let Some(&peer) = self.peers.get(turn % self.peers.len().max(1)) else {
            return;
        };
        self.find_shared();
        let hash = self.tree.hash_of(self.shared_with(peer));
        self.send(peer, Body::CompareAll { hash }, effects);
    }

    /// Finds the ranges that this node and each peer both own, unless they are known. O(ranges × owners).
    fn find_shared(&mut self) {
        if self.shared.is_some() {
            return;
        }
        let mut shared: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for range in self.ring.ranges() {
            let owners = self.owners_in(&self.ring, range);
            if owners.contains(&self.position) {
                for owner in owners {
                    shared.entry(owner).or_default().push(range);
                }
            }
        }
        self.shared = Some(shared);
    }

    /// The ranges that this node and a peer both own, once `find_shared` has found them.
    fn shared_with(&self, peer: u32) -> &[u32] {
        let shared = self.shared.as_ref().and_then(|shared| shared.get(&peer));
        shared.map_or(&[], Vec::as_slice)
    }

    /// Handles a peer's hash of all keys that both own. If it differs, answers with the hash of each range.
    pub(super) fn compare_all(&mut self, from: u32, hash: u64, effects: &mut Effects<V>) {
        self.find_shared();
        let shared = self.shared_with(from);
        if self.tree.hash_of(shared) == hash {
            return;
        }
        let parts = shared.iter().map(|range| Part::whole(*range));
        let parts = parts.map(|part| (part, self.tree.hash(part))).collect();
        self.send(from, Body::Compare { parts }, effects);
    }

    /// Handles a peer's hashes of parts, and descends into those that differ.
    pub(super) fn compare(&mut self, from: u32, parts: &[(Part, u64)], effects: &mut Effects<V>) {
        self.find_shared();
        let shared = self.shared_with(from);
        let mut deeper = Vec::new();
        for &(part, hash) in parts {
            let known = part.makes_sense() && shared.binary_search(&part.range).is_ok();
            if !known || self.tree.hash(part) == hash {
                continue;
            }
            if self.tree.is_small(part) {
                let keys = self.tree.keys(part);
                let keys = keys.map(|(key, digest)| (key.clone(), digest)).collect();
                self.send(from, Body::CompareKeys { part, keys }, effects);
            } else {
                let parts = part.parts().map(|part| (part, self.tree.hash(part)));
                deeper.extend(parts);
            }
        }
        for parts in deeper.chunks(AT_ONCE) {
            let parts = parts.to_vec();
            self.send(from, Body::Compare { parts }, effects);
        }
    }

    /// Handles a peer's keys of a small part: sends this node's sets where they differ, and asks for the
    /// peer's.
    pub(super) fn compare_keys(
        &mut self,
        from: u32,
        part: Part,
        keys: &[(Key, u64)],
        effects: &mut Effects<V>,
    ) {
        self.find_shared();
        if !part.makes_sense() || self.shared_with(from).binary_search(&part.range).is_err() {
            return;
        }
        let limit = self.safeguards.limit(Safeguard::WholeLeaves);
        let mine: BTreeMap<&Key, u64> = self.tree.keys(part).take(limit).gather();
        let theirs: BTreeMap<&Key, u64> =
            keys.iter().take(limit).map(|(key, of)| (key, *of)).gather();
        let differs = |(key, of): &(&&Key, &u64)| theirs.get(**key) != Some(*of);
        // What does not fit will still differ in the next comparison.
        let sets = self.fitting(mine.iter().filter(differs).map(|(key, _)| *key));
        let wanted: Vec<Key> = theirs
            .iter()
            .filter(|(key, of)| mine.get(**key) != Some(*of) && self.owns(self.position, key))
            .map(|(key, _)| (*key).clone())
            .collect();
        if !sets.is_empty() || !wanted.is_empty() {
            self.mechanisms.differed += 1;
            self.send(from, Body::Differ { sets, wanted }, effects);
        }
    }

    /// Merges the sets of a peer that differ from this node's, and sends those that the peer wants.
    pub(super) fn differ(
        &mut self,
        from: u32,
        sets: &[(Key, DvvSet<V>)],
        wanted: &[Key],
        effects: &mut Effects<V>,
    ) {
        for (key, set) in sets {
            if self.owns(self.position, key) && self.merge(key, set) {
                self.persist(key, effects);
            }
        }
        if !wanted.is_empty() {
            let wanted = wanted.iter().filter(|key| self.kept.contains_key(*key));
            let body = Body::Differ {
                sets: self.fitting(wanted),
                wanted: Vec::new(),
            };
            self.send(from, body, effects);
        }
    }
}
