//! What later reads say about writes that timed out.
//!
//! If a value is written once and then read, its write took effect before that read ended. The writes of values that are
//! never read cannot be told apart, so the search need not choose among them.

use std::hash::Hash;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use sibcheck_checkers::history::TimeNs;

/// How often a value is written, and when its first read ends.
#[derive(Clone, Copy, Default)]
pub(super) struct Uses {
    pub(super) writes: u32,
    pub(super) read_by: Option<TimeNs>,
}

impl Uses {
    /// The time by which its only write has taken effect.
    pub(super) fn deadline(self) -> Option<TimeNs> {
        self.read_by.filter(|_| self.writes == 1)
    }
}

/// The uses of all values, each with its place.
pub(super) struct ValueUses<K>(HashMap<K, Uses, FxBuildHasher>);

impl<K> Default for ValueUses<K> {
    fn default() -> Self {
        Self(HashMap::default())
    }
}

impl<K: Eq + Hash> ValueUses<K> {
    pub(super) fn write(&mut self, value: K) {
        self.0.entry(value).or_default().writes += 1;
    }

    pub(super) fn read(&mut self, value: K, end: Option<TimeNs>) {
        let read_by = &mut self.0.entry(value).or_default().read_by;
        *read_by = read_by.iter().copied().chain(end).min();
    }

    pub(super) fn of(&self, value: &K) -> Uses {
        self.0.get(value).copied().unwrap_or_default()
    }
}
