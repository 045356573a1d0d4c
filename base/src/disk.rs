//! A simulated disk with an explicit guarantee: synced writes survive a crash. Of the unsynced ones, only a
//! prefix in write order can survive, possibly none.

use std::collections::{BTreeMap, BTreeSet};

use crate::sorting::Gather as _;

/// Records by key: those that are durable, and the writes that are not synced yet.
#[derive(Clone, Debug)]
pub struct Disk<K, R> {
    durable: BTreeMap<K, R>,
    /// The unsynced writes, in order; `None` for a removed record.
    unsynced: Vec<(K, Option<R>)>,
    /// How many writes and removals have become durable.
    changes: u64,
}

impl<K: Ord, R> Default for Disk<K, R> {
    fn default() -> Self {
        Self {
            durable: BTreeMap::new(),
            unsynced: Vec::new(),
            changes: 0,
        }
    }
}

impl<K: Ord, R> Disk<K, R> {
    /// Writes a record; a crash before [`Disk::sync`] can lose it.
    pub fn write(&mut self, key: K, record: R) {
        self.unsynced.push((key, Some(record)));
    }

    /// Removes a record; a crash before [`Disk::sync`] can bring it back.
    pub fn remove(&mut self, key: K) {
        self.unsynced.push((key, None));
    }

    /// Makes everything written and removed so far durable.
    pub fn sync(&mut self) {
        let all = self.unsynced.len();
        self.settle(all);
    }

    /// The number of writes and removals not synced yet.
    pub fn unsynced(&self) -> usize {
        self.unsynced.len()
    }

    /// Crashes the disk: of the unsynced writes and removals only the oldest `survive` become durable. A
    /// batch can thus be torn between two records, but is never reordered. Returns the number of keys that
    /// lost a write or removal.
    pub fn crash(&mut self, survive: usize) -> usize {
        self.settle(survive);
        let lost: BTreeSet<K> = self.unsynced.drain(..).map(|(key, _)| key).gather();
        lost.len()
    }

    /// Makes this many of the oldest unsynced writes and removals durable.
    fn settle(&mut self, oldest: usize) {
        let oldest = oldest.min(self.unsynced.len());
        self.changes += oldest as u64;
        for (key, record) in self.unsynced.drain(..oldest) {
            match record {
                Some(record) => self.durable.insert(key, record),
                None => self.durable.remove(&key),
            };
        }
    }

    /// How many writes and removals have become durable so far.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// The number of durable records and of unsynced changes.
    pub fn records(&self) -> usize {
        self.durable.len() + self.unsynced.len()
    }

    /// Replaces what is durable by an older copy of it. What was not synced is lost.
    pub fn put_back(&mut self, copy: &Self)
    where
        K: Clone,
        R: Clone,
    {
        self.durable.clone_from(&copy.durable);
        self.unsynced.clear();
    }

    /// A copy of what is durable.
    #[must_use]
    pub fn durable_copy(&self) -> Self
    where
        K: Clone,
        R: Clone,
    {
        Self {
            durable: self.durable.clone(),
            ..Self::default()
        }
    }

    /// The records that a restarted node finds, in key order.
    pub fn recover(&self) -> impl Iterator<Item = (&K, &R)> {
        self.durable.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_loses_exactly_what_was_not_synced() {
        let mut disk = Disk::default();
        disk.write("a", 1);
        disk.write("b", 1);
        disk.sync();
        disk.write("a", 2);
        disk.write("c", 2);
        disk.write("a", 3);
        assert_eq!(disk.crash(0), 2);
        assert_eq!(disk.recover().collect::<Vec<_>>(), [(&"a", &1), (&"b", &1)]);
        disk.write("a", 3);
        disk.sync();
        assert_eq!(disk.crash(0), 0);
        assert_eq!(disk.recover().next(), Some((&"a", &3)));
        disk.remove("a");
        assert_eq!(disk.crash(0), 1);
        assert_eq!(disk.recover().next(), Some((&"a", &3)));
        disk.remove("a");
        disk.sync();
        assert_eq!(disk.recover().next(), Some((&"b", &1)));
    }

    #[test]
    fn an_old_copy_has_what_was_synced_when_it_was_made() {
        let mut disk = Disk::default();
        disk.write("a", 1);
        disk.sync();
        disk.write("a", 2);
        let (copy, changes) = (disk.durable_copy(), disk.changes());
        disk.write("b", 2);
        disk.sync();
        disk.write("c", 3);
        assert_eq!((changes, disk.changes()), (1, 3));
        disk.put_back(&copy);
        assert_eq!(disk.unsynced(), 0);
        assert_eq!(disk.recover().collect::<Vec<_>>(), [(&"a", &1)]);
    }

    #[test]
    fn a_torn_batch_leaves_what_was_written_first() {
        let torn = |survive| {
            let mut disk = Disk::default();
            disk.write("b", 0);
            disk.sync();
            disk.write("c", 1);
            disk.remove("b");
            disk.write("a", 1);
            disk.write("c", 2);
            let lost = disk.crash(survive);
            assert_eq!(disk.unsynced(), 0);
            (lost, disk.durable.into_iter().collect::<Vec<_>>())
        };
        assert_eq!(torn(0), (3, vec![("b", 0)]));
        assert_eq!(torn(1), (3, vec![("b", 0), ("c", 1)]));
        assert_eq!(torn(2), (2, vec![("c", 1)]));
        assert_eq!(torn(3), (1, vec![("a", 1), ("c", 1)]));
        assert_eq!(torn(4), (0, vec![("a", 1), ("c", 2)]));
        assert_eq!(torn(9), (0, vec![("a", 1), ("c", 2)]));
    }
}
