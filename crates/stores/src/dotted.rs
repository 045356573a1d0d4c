//! Siblings under dotted version vectors: each value carries the dot of its own event, made by the
//! node that coordinated the write, and a version vector for its causal past.
//!
//! The counter of a new dot is one more than the highest that this node has used for the key, whatever the
//! context says. So blind writes through one coordinator stay concurrent although the actors are nodes
//! (Preguiça et al. 2010; Almeida et al. 2014).

use std::{collections::BTreeMap, fmt::Debug};

use sibcheck_clocks::{Actor, ClockError, Dot, DottedVersionVector, VectorClock};

use super::{Key, ReadContext, SiblingStore, Siblings, StoreError, versioned::join};

/// The siblings of one key under dotted version vectors.
pub(crate) type DottedSiblings<V> = Siblings<V, DottedVersionVector>;

/// The steps of [`DottedStore`] that a planted bug may replace.
#[derive(Clone, Copy)]
pub struct DottedRules<V> {
    /// The version of a new value, from the coordinating node, the client's context and the
    /// present siblings.
    pub advance:
        fn(&Actor, &VectorClock, &DottedSiblings<V>) -> Result<DottedVersionVector, StoreError>,
    /// The siblings of a key after a new version was added.
    pub admit: fn(&DottedSiblings<V>, V, DottedVersionVector) -> DottedSiblings<V>,
    /// The siblings of a key after another replica's were merged in.
    pub merge: fn(&DottedSiblings<V>, &DottedSiblings<V>) -> DottedSiblings<V>,
    /// Where the counter of a new dot comes from.
    pub counter: DotCounter,
}

/// Where the counters of new dots come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DotCounter {
    /// From [`DottedRules::advance`].
    Rule,
    /// From the node's wall clock: strictly increasing, as long as the clock does not jump back.
    WallClock,
}

/// Makes the counters of dots from a wall clock.
#[derive(Clone, Copy, Debug, Default)]
struct WallCounter {
    /// The latest reading of the clock, in ticks.
    tick: u64,
    /// The reading when the last counter was made, and that counter.
    last: (u64, u64),
}

impl WallCounter {
    /// The length of a tick in nanoseconds.
    const TICK: u64 = 1_000_000;

    /// The next counter: the present tick, or the last counter plus one if counters have run ahead of the
    /// clock.
    fn next(&mut self) -> u64 {
        let (last_tick, made) = self.last;
        let next = if (last_tick..=made).contains(&self.tick) {
            made + 1
        } else {
            self.tick
        };
        self.last = (self.tick, next);
        next
    }

    /// Continues after a counter from before a restart, unless a new one was made already.
    fn find(&mut self, made: u64) {
        let (last_tick, found) = &mut self.last;
        if *last_tick == 0 {
            *found = (*found).max(made);
        }
    }
}

/// A version whose dot is beyond all that `node` has made for the key, with the context as its past.
pub(super) fn advance<V>(
    node: &Actor,
    context: &VectorClock,
    present: &DottedSiblings<V>,
) -> Result<DottedVersionVector, StoreError> {
    let made = present.iter().map(|sibling| {
        let own = if sibling.stamp.dot().actor() == node {
            sibling.stamp.dot().counter()
        } else {
            0
        };
        own.max(sibling.stamp.past().get(node.as_str()))
    });
    dot_after(
        node,
        context,
        made.max().unwrap_or(0).max(context.get(node.as_str())),
    )
}

/// The version of a new value whose dot comes after `counter`.
pub(super) fn dot_after(
    node: &Actor,
    context: &VectorClock,
    counter: u64,
) -> Result<DottedVersionVector, StoreError> {
    let next = counter.checked_add(1).ok_or_else(|| ClockError::Overflow {
        actor: node.clone(),
    })?;
    Ok(DottedVersionVector::new(
        Dot::new(node.clone(), next)?,
        context.clone(),
    )?)
}

impl<V: Clone> Default for DottedRules<V> {
    /// The correct store.
    fn default() -> Self {
        Self {
            advance,
            admit: Siblings::with,
            merge: Siblings::merge,
            counter: DotCounter::Rule,
        }
    }
}

/// A key-value store with siblings under dotted version vectors.
pub struct DottedStore<V> {
    node: Actor,
    rules: DottedRules<V>,
    wall: WallCounter,
    versions: BTreeMap<Key, DottedSiblings<V>>,
}

impl<V: Clone> DottedStore<V> {
    /// An empty store of the node with this id, following `rules`.
    pub fn new(node: Actor, rules: DottedRules<V>) -> Self {
        Self {
            node,
            rules,
            wall: WallCounter::default(),
            versions: BTreeMap::new(),
        }
    }
}

impl<V: Clone + Debug> SiblingStore for DottedStore<V> {
    type Value = V;
    type Stamp = DottedVersionVector;

    fn get(&self, key: &Key) -> DottedSiblings<V> {
        self.versions.get(key).cloned().unwrap_or_default()
    }

    fn put(
        &mut self,
        _client: &str,
        key: &Key,
        parents: &[VectorClock],
        value: V,
    ) -> Result<DottedVersionVector, StoreError> {
        let before = self.get(key);
        let context = join(parents);
        let version = match self.rules.counter {
            DotCounter::Rule => (self.rules.advance)(&self.node, &context, &before)?,
            DotCounter::WallClock => dot_after(&self.node, &context, self.wall.next() - 1)?,
        };
        let after = (self.rules.admit)(&before, value, version.clone());
        self.versions.insert(key.clone(), after);
        Ok(version)
    }

    fn look_at_clock(&mut self, wall_ns: &mut dyn FnMut() -> u64) {
        if self.rules.counter == DotCounter::WallClock {
            self.wall.tick = (wall_ns() / WallCounter::TICK).max(1);
        }
    }

    fn receive_replica(&mut self, key: &Key, siblings: &DottedSiblings<V>) -> bool {
        let before = self.get(key);
        let after = (self.rules.merge)(&before, siblings);
        if self.rules.counter == DotCounter::WallClock {
            let dots = siblings.iter().map(|sibling| sibling.stamp.dot());
            let own = dots.filter(|dot| *dot.actor() == self.node);
            own.for_each(|dot| self.wall.find(dot.counter()));
        }
        let changed = !after.same_allocation(&before);
        if changed {
            self.versions.insert(key.clone(), after);
        }
        changed
    }

    fn keys(&self) -> impl Iterator<Item = &Key> {
        self.versions.keys()
    }

    /// The context of a read is the join of the siblings' ceilings.
    fn read_context(siblings: &DottedSiblings<V>) -> ReadContext {
        let joined = siblings.iter().fold(VectorClock::new(), |joined, sibling| {
            let dot = sibling.stamp.dot();
            let past = sibling.stamp.past();
            joined.merge(past).with_entry(dot.actor(), dot.counter())
        });
        ReadContext::OfKey(joined)
    }

    /// Only a contiguous dot can be joined with its past: otherwise the joined vector would also
    /// cover dots of this node that the client never saw.
    fn write_context(version: &DottedVersionVector) -> Option<VectorClock> {
        version.is_contiguous().then(|| version.ceiling())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock(entries: &[(&str, u64)]) -> VectorClock {
        let entries = entries.iter().map(|(actor, n)| (Actor::from(*actor), *n));
        VectorClock::from_entries(entries).unwrap()
    }

    fn version(counter: u64, past: &[(&str, u64)]) -> DottedVersionVector {
        DottedVersionVector::new(Dot::new("n1".into(), counter).unwrap(), clock(past)).unwrap()
    }

    fn store() -> DottedStore<Option<&'static str>> {
        DottedStore::new("n1".into(), DottedRules::default())
    }

    fn values(siblings: &DottedSiblings<Option<&'static str>>) -> Vec<Option<&'static str>> {
        siblings.iter().map(|sibling| sibling.value).collect()
    }

    #[test]
    fn blind_writes_through_one_coordinator_stay_siblings() {
        let mut store = store();
        let key = Key::from("x");
        assert_eq!(store.put("c1", &key, &[], Some("a")), Ok(version(1, &[])));
        assert_eq!(store.put("c1", &key, &[], Some("b")), Ok(version(2, &[])));
        let siblings = store.get(&"x".into());
        assert_eq!(values(&siblings), [Some("a"), Some("b")]);
        assert_eq!(
            DottedStore::read_context(&siblings),
            ReadContext::OfKey(clock(&[("n1", 2)]))
        );
    }

    #[test]
    fn a_context_supersedes_exactly_what_it_covers() {
        let mut store = store();
        let key = Key::from("x");
        store.put("c1", &key, &[], Some("a")).unwrap();
        store.put("c2", &key, &[], Some("b")).unwrap();
        let stale = clock(&[("n1", 1)]);
        let version = store.put("c1", &key, &[stale], Some("c")).unwrap();
        assert_eq!(version.dot().counter(), 3);
        assert_eq!(values(&store.get(&"x".into())), [Some("b"), Some("c")]);
    }

    #[test]
    fn no_context_is_formed_from_a_dot_with_a_gap_below_it() {
        assert_eq!(
            DottedStore::<()>::write_context(&version(1, &[])),
            Some(clock(&[("n1", 1)]))
        );
        assert_eq!(DottedStore::<()>::write_context(&version(2, &[])), None);
        assert_eq!(
            DottedStore::<()>::write_context(&version(2, &[("n1", 1), ("n2", 4)])),
            Some(clock(&[("n1", 2), ("n2", 4)]))
        );
    }

    #[test]
    fn the_counter_survives_its_versions() {
        let mut store = store();
        let key = Key::from("x");
        store.put("c1", &key, &[], Some("a")).unwrap();
        let context = clock(&[("n1", 1)]);
        let deleted = store.put("c1", &key, &[context], None).unwrap();
        assert_eq!(values(&store.get(&"x".into())), [None]);
        let again = store.put("c2", &key, &[], Some("b")).unwrap();
        assert_eq!((deleted.dot().counter(), again.dot().counter()), (2, 3));
    }
}
