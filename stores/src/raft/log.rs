//! A node's log: a snapshot of the state up to some entry, and the entries after it.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{
    configuration::Members,
    identity::Position,
    state::{Command, State},
};

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// The term in which a leader proposed it.
    pub term: u64,
    /// What it does to the state.
    pub command: Command,
}

/// The state after an entry, in place of all entries up to that one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The place of the last entry in it.
    pub last: Position,
    /// The state.
    pub state: Arc<State>,
    /// The members after that entry.
    #[serde(default)]
    pub members: Members,
}

impl Snapshot {
    /// Earlier versions of this program did not say who the members are: all nodes.
    #[must_use]
    pub(super) fn with_members(mut self, nodes: u32) -> Self {
        if self.members == Members::default() {
            self.members = Members::first(nodes);
        }
        self
    }
}

/// The log of a node. Indices begin with 1.
#[derive(Clone, Debug, Default)]
pub(super) struct Log {
    snapshot: Snapshot,
    entries: VecDeque<Arc<Entry>>,
    /// The entries that change the members, by index.
    changes: BTreeMap<u64, Members>,
}

impl Log {
    /// The log with a snapshot and the entries after it, by index in order. A crash may have left entries that the
    /// snapshot has already, and an entry whose predecessor is gone was never acknowledged.
    pub(super) fn recovered(snapshot: Snapshot, found: Vec<(u64, Arc<Entry>)>) -> Self {
        let mut log = Self {
            snapshot,
            ..Self::default()
        };
        for (index, entry) in found {
            if index == log.last().index + 1 {
                log.push(entry);
            }
        }
        log
    }

    /// The place of the last entry.
    pub(super) fn last(&self) -> Position {
        self.entries
            .back()
            .map_or(self.snapshot.last, |entry| Position {
                term: entry.term,
                index: self.snapshot.last.index + self.entries.len() as u64,
            })
    }

    pub(super) const fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    fn offset(&self, index: u64) -> Option<usize> {
        let after = index.checked_sub(self.snapshot.last.index + 1)?;
        usize::try_from(after).ok()
    }

    /// The entry with an index; `None` if it is gone or does not exist yet.
    pub(super) fn entry(&self, index: u64) -> Option<&Arc<Entry>> {
        self.entries.get(self.offset(index)?)
    }

    /// The place of the entry with an index, unless it is unknown.
    pub(super) fn position(&self, index: u64) -> Option<Position> {
        if index == self.snapshot.last.index {
            return Some(self.snapshot.last);
        }
        let term = self.entry(index)?.term;
        Some(Position { term, index })
    }

    /// At most `most` entries from an index on.
    pub(super) fn from(&self, index: u64, most: usize) -> Vec<Arc<Entry>> {
        let skipped = self.offset(index).unwrap_or(0);
        let entries = self.entries.iter().skip(skipped).take(most);
        entries.cloned().collect()
    }

    /// Appends an entry, and returns its index.
    pub(super) fn push(&mut self, entry: Arc<Entry>) -> u64 {
        let index = self.last().index + 1;
        if let Command::Members(members) = &entry.command {
            self.changes.insert(index, members.clone());
        }
        self.entries.push_back(entry);
        index
    }

    /// Removes the last entry.
    pub(super) fn pop(&mut self) {
        self.changes.remove(&self.last().index);
        self.entries.pop_back();
    }

    /// The members after the last entry.
    pub(super) fn members(&self) -> &Members {
        self.members_at(u64::MAX)
    }

    /// The members after the entry with an index.
    pub(super) fn members_at(&self, index: u64) -> &Members {
        let latest = self.changes.range(..=index).next_back();
        latest.map_or(&self.snapshot.members, |(_, members)| members)
    }

    /// The members after the entry with an index, and all later ones.
    pub(super) fn members_since(&self, index: u64) -> impl Iterator<Item = &Members> {
        let later = self.changes.range(index.saturating_add(1)..);
        std::iter::once(self.members_at(index)).chain(later.map(|(_, members)| members))
    }

    /// The index of the last entry that changes the members; 0 if it is gone.
    pub(super) fn members_index(&self) -> u64 {
        let last = self.changes.last_key_value();
        last.map_or(0, |(index, _)| *index)
    }

    /// Replaces the beginning of the log by a snapshot. The entries after it stay if they continue it. Returns the
    /// indices of the entries that are gone.
    pub(super) fn begin_with(&mut self, snapshot: Snapshot) -> std::ops::RangeInclusive<u64> {
        let first = self.snapshot.last.index + 1;
        let last = self.last().index;
        let continues = self.position(snapshot.last.index) == Some(snapshot.last);
        let gone = if continues { snapshot.last.index } else { last };
        for _ in first..=gone {
            self.entries.pop_front();
        }
        self.changes = self.changes.split_off(&(gone + 1));
        self.snapshot = snapshot;
        first..=gone
    }

    /// The number of entries that are kept.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(term: u64) -> Arc<Entry> {
        let command = Command::Nothing;
        Arc::new(Entry { term, command })
    }

    fn snapshot(term: u64, index: u64) -> Snapshot {
        Snapshot {
            last: Position { term, index },
            ..Snapshot::default()
        }
    }

    #[test]
    fn a_snapshot_takes_the_place_of_what_it_has() {
        let mut log = Log::default();
        for term in [1, 1, 2, 2] {
            log.push(entry(term));
        }
        assert_eq!(log.begin_with(snapshot(1, 2)), 1..=2);
        assert_eq!((log.len(), log.last().index), (2, 4));
        assert_eq!(log.position(2), Some(Position { term: 1, index: 2 }));
        assert_eq!((log.position(1), log.entry(3).unwrap().term), (None, 2));
        // It has another entry there, so what follows belongs to another history.
        assert_eq!(log.begin_with(snapshot(3, 3)), 3..=4);
        assert_eq!((log.len(), log.last()), (0, Position { term: 3, index: 3 }));
        assert_eq!(log.push(entry(3)), 4);
    }

    #[test]
    fn what_a_crash_has_left_behind_is_no_part_of_the_log() {
        let found = [2, 3, 4, 6].map(|index| (index, entry(index)));
        let log = Log::recovered(snapshot(1, 2), found.to_vec());
        assert_eq!((log.len(), log.last().index), (2, 4));
    }
}
