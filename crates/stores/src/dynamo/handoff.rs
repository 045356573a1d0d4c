//! Hinted hand-off (DeCandia et al. 2007, §4.6): a node keeps data for owners that have missed it or are
//! about to own it, and sends it to them later.

use sibcheck_clocks::{Actor, Causality, DvvSet, VectorClock};

use crate::{Effect, Key, StoredValue, safeguards::Safeguard};

use super::{
    Dynamo, Effects, OpId,
    coordinate::{Pending, PendingTask},
    load::bytes_of,
    message::Body,
    rules::Hints,
    tree::digest,
};

/// The most keys that are handed off in one message.
const AT_ONCE: usize = 256;

/// The most bytes of keys with their values in one message, unless a single key has more.
const MAX_HANDOFF_BYTES: u64 = 4 << 20;

impl<V: StoredValue> Dynamo<V> {
    /// Merges another node's set of a key into this node's. True if that changed it.
    pub(super) fn merge(&mut self, key: &Key, set: &DvvSet<V>) -> bool {
        let kept = self.kept.entry(key.clone()).or_default();
        let known = |actor: &Actor| set.count(actor) > kept.set.count(actor);
        self.is_outdated |= kept.actor.as_ref().is_some_and(known);
        let merged = (self.rules.merge)(&kept.set, set);
        let changed = merged.compare(&kept.set) != Causality::Equal;
        kept.set = merged;
        changed
    }

    /// Stores another node's set of a key, and acknowledges it when it is durable.
    pub(super) fn store(
        &mut self,
        from: u32,
        op: OpId,
        (key, set): (&Key, &DvvSet<V>),
        instead_of: &[u32],
        effects: &mut Effects<V>,
    ) {
        let before = self.kept.get(key);
        let rows = set.rows().filter_map(|(actor, count, _)| {
            let known = before?.set.count(actor);
            (known > count).then(|| (actor.clone(), known))
        });
        let ahead = VectorClock::from_entries(rows).unwrap_or_default();
        let mut changed = self.merge(key, set);
        if let Some(kept) = self.kept.get_mut(key) {
            // The message may name nodes that do not exist.
            let others = instead_of.iter().filter(|owner| self.peers.contains(owner));
            let before = kept.hints.len();
            kept.hints.extend(others);
            changed |= kept.hints.len() > before;
        }
        if changed {
            self.persist(key, effects);
        }
        // Even if nothing changed, the present data may not be durable yet.
        effects.push(Effect::Sync);
        self.send(from, Body::Stored { op, ahead }, effects);
        self.reap_early(key, effects);
    }

    /// Adds hints for owners that have missed a write of a key.
    pub(super) fn remember(
        &mut self,
        key: &Key,
        owners: impl Iterator<Item = u32>,
        effects: &mut Effects<V>,
    ) {
        if self.quorums.background {
            return;
        }
        let own = self.position;
        let all = self.owners(key);
        let Some(kept) = self.kept.get_mut(key) else {
            return;
        };
        let before = kept.hints.len();
        kept.hints
            .extend(owners.filter(|owner| *owner != own && all.contains(owner)));
        if kept.hints.len() > before {
            self.mechanisms.hinted += 1;
            self.persist(key, effects);
        }
    }

    /// Sends hinted keys to each owner to which no hand-off is under way.
    pub(super) fn hand_off(&mut self, effects: &mut Effects<V>) {
        if !self.safeguards.has(Safeguard::HandOff) {
            return;
        }
        let due = self.hinted.iter();
        let due = due.filter(|(owner, _)| !self.handing_off_to.contains(owner));
        let due: Vec<(u32, Vec<_>)> = due
            .map(|(owner, keys)| (*owner, self.fitting(keys.iter().take(AT_ONCE))))
            .collect();
        for (to, sets) in due {
            self.handing_off_to.insert(to);
            let op = self.begin(PendingTask::HandOff {
                to,
                sets: sets.clone(),
            });
            let sets = match self.rules.hints {
                Hints::WrittenAnew => {
                    let anew = |(key, set): (Key, DvvSet<V>)| (key, self.written_anew(&set));
                    sets.into_iter().map(anew).collect()
                }
                _ => sets,
            };
            self.send(to, Body::HandOff { op, sets }, effects);
        }
    }

    /// As many of these keys with their sets as fit in one message, but at least one. Receivers refuse lines that are
    /// too long, however often they are sent. O(bytes).
    pub(super) fn fitting<'k>(&self, keys: impl Iterator<Item = &'k Key>) -> Vec<(Key, DvvSet<V>)> {
        let mut bytes = 0;
        let sets = keys.map(|key| (key.clone(), self.set(key)));
        let fits = |set: &(Key, DvvSet<V>)| {
            let first = bytes == 0;
            bytes += bytes_of(set);
            first || bytes <= MAX_HANDOFF_BYTES
        };
        sets.take_while(fits).collect()
    }

    /// A planted bug: writes one of the values again, with a dot of this node.
    fn written_anew(&self, set: &DvvSet<V>) -> DvvSet<V> {
        let value = set.values().next().map(|(_, value)| value.clone());
        let anew = value.map(|value| set.event(&self.actor(), value, &VectorClock::new()));
        anew.and_then(Result::ok).unwrap_or_else(|| set.clone())
    }

    /// Stores keys that another node hands off, and acknowledges them.
    pub(super) fn take_hand_off(
        &mut self,
        from: u32,
        op: OpId,
        sets: &[(Key, DvvSet<V>)],
        effects: &mut Effects<V>,
    ) {
        let takes_deletes = self.safeguards.has(Safeguard::HandOffDeletes);
        for (key, set) in sets
            .iter()
            .take(self.safeguards.limit(Safeguard::WholeHandOff))
        {
            let is_skipped = !takes_deletes && set.values().any(|(_, value)| value.is_tombstone());
            if !is_skipped && self.merge(key, set) {
                self.persist(key, effects);
            }
        }
        effects.push(Effect::Sync);
        let ahead = VectorClock::new();
        self.send(from, Body::Stored { op, ahead }, effects);
    }

    /// Handles an owner's acknowledgement of a hand-off. Keys that have changed since are sent again. A key
    /// that this node does not own is forgotten when it has no hints left.
    pub(super) fn handed_off(&mut self, op: OpId, effects: &mut Effects<V>) {
        let Some(Pending {
            task: PendingTask::HandOff { to, sets },
            ..
        }) = self.pending.remove(&op)
        else {
            return;
        };
        self.handing_off_to.remove(&to);
        for (key, set) in sets {
            let owner = self.owns(self.position, &key);
            let Some(kept) = self.kept.get_mut(&key) else {
                continue;
            };
            let has_changed = kept.set.compare(&set) != Causality::Equal;
            if has_changed && self.safeguards.has(Safeguard::HandOffLateWrites)
                || !kept.hints.remove(&to)
            {
                continue;
            }
            self.mechanisms.handed_off += 1;
            if kept.hints.is_empty() && self.next_ring.is_some() {
                let digest = digest(&key, &kept.set);
                self.handed_over.insert(key.clone(), digest);
            }
            let kept = self.kept.get(&key);
            if kept.is_some_and(|kept| kept.hints.is_empty()) && !owner {
                self.forget(&key, effects);
            } else {
                self.persist(&key, effects);
            }
        }
        if self.hinted.contains_key(&to) {
            self.hand_off(effects);
        }
        self.advance_membership_change(effects);
    }
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::{MaybeTombstone, Setting, StoreNode as _};
    use sibcheck_base::time::Nanos;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Text(String);

    impl MaybeTombstone for Text {
        fn is_tombstone(&self) -> bool {
            false
        }
    }

    #[test]
    fn a_message_has_as_many_keys_as_fit_and_at_least_one() {
        let setting = Setting {
            position: 0,
            cluster: [Actor::from("n1")].into(),
            disk: 0,
            anti_entropy: Nanos::from_millis(1),
        };
        let mut node = Dynamo::create(setting);
        let mut keys: Vec<Key> = Vec::new();
        for (at, mebibytes) in [1, 1, 1, 9, 1].into_iter().enumerate() {
            let value = Text("x".repeat(mebibytes << 20));
            let set = DvvSet::empty().event(&"n1".into(), value, &VectorClock::new());
            let key: Key = format!("k{at}").as_str().into();
            node.kept.entry(key.clone()).or_default().set = set.expect("it has a next dot");
            keys.push(key);
        }
        assert_eq!(node.fitting(keys.iter()).len(), 3);
        assert_eq!(node.fitting(keys[3..].iter()).len(), 1);
    }
}
