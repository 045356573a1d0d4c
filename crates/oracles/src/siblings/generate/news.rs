//! What a node has to pass on to others.

use std::collections::BTreeMap;

/// The changes of a node's keys, which it numbers from 1. Only the last one of each key counts.
#[derive(Clone)]
pub(super) struct News {
    /// The last change of each key; 0 if there was none.
    last: Vec<u64>,
    changes: BTreeMap<u64, usize>,
    pub(super) newest: u64,
}

impl News {
    pub(super) fn new(keys: usize) -> Self {
        Self {
            last: vec![0; keys],
            changes: BTreeMap::new(),
            newest: 0,
        }
    }

    /// Records a change of a key. O(log keys).
    pub(super) fn add(&mut self, key: usize) {
        self.newest += 1;
        let before = std::mem::replace(&mut self.last[key], self.newest);
        self.changes.remove(&before);
        self.changes.insert(self.newest, key);
    }

    /// The keys that have changed since this change, in order.
    pub(super) fn since(&self, sent: u64) -> Vec<usize> {
        let mut keys: Vec<_> = self
            .changes
            .range(sent + 1..)
            .map(|(_, key)| *key)
            .collect();
        keys.sort_unstable();
        keys
    }
}
