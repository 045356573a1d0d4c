//! Orders the operations of all regions with the oracle's timestamps, so that a snapshot is a state that existed.
//!
//! A write that commits in one entry gets the timestamp after the greatest that its region has seen. The first region
//! has the oracle and sees them all. For any other region, the coordinator takes three steps:
//!
//! 1. It registers an *intent* to write the keys.
//! 2. It gets a timestamp from the oracle. Snapshots from then on may see the write.
//! 3. It sends the write with that timestamp, which removes the intent.
//!
//! A read between 2 and 3 would miss a write that an earlier snapshot sees. So a read that meets an intent gets a
//! timestamp too, and goes through the log, which moves the write after it. Unlike a lock, an intent makes nobody wait.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::operation::pairs;
use crate::Key;

/// An intent is dropped after this many log entries, since its coordinator may be dead. A live one starts again.
const INTENT_LIFETIME: u64 = 4_096;

/// The keys that are about to be written, by the log index of their intent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Intents(#[serde(with = "pairs")] BTreeMap<u64, Vec<Key>>);

impl Intents {
    pub(super) fn add(&mut self, index: u64, keys: Vec<Key>) {
        self.0.insert(index, keys);
    }

    /// Returns whether the intent was still there.
    pub(super) fn remove(&mut self, intent: u64) -> bool {
        self.0.remove(&intent).is_some()
    }

    /// Drops the intents that are too old at this log index.
    pub(super) fn expire(&mut self, index: u64) {
        while let Some(oldest) = self.0.first_entry()
            && oldest.key().saturating_add(INTENT_LIFETIME) < index
        {
            oldest.remove();
        }
    }

    /// O(writes in progress).
    pub(super) fn contains(&self, key: &Key) -> bool {
        self.0.values().any(|keys| keys.contains(key))
    }
}
