//! A node's log (paper §5.3) with log compaction (paper §7): a snapshot, and the entries after it.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{
    configuration::Members,
    identity::Position,
    state::{Command, StateMachine},
};
use crate::RegisterAct;

/// A log entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry<A = RegisterAct> {
    /// The term in which a leader proposed it.
    pub term: u64,
    /// The command for the state machine.
    pub command: Command<A>,
}

/// The state machine after an entry. It replaces the log up to and including that entry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Snapshot<S> {
    /// `lastIncludedTerm` and `lastIncludedIndex`.
    pub last: Position,
    /// The state machine.
    pub state: Arc<S>,
    /// The configuration as of that entry.
    #[serde(default)]
    pub members: Members,
}

impl<S> Snapshot<S> {
    /// Fills in the initial configuration, all nodes, if the snapshot is of an earlier release that stored none.
    #[must_use]
    pub(super) fn or_initial_members(mut self, nodes: u32) -> Self {
        if self.members == Members::default() {
            self.members = Members::initial(nodes);
        }
        self
    }
}

/// The log of a node. Indices begin with 1.
#[derive(Clone, Debug)]
pub(super) struct Log<M: StateMachine> {
    snapshot: Snapshot<M>,
    entries: VecDeque<Arc<Entry<M::Operation>>>,
    /// The configuration entries, by index.
    configurations: BTreeMap<u64, Members>,
}

impl<M: StateMachine> Log<M> {
    /// Rebuilds the log from a snapshot and the stored entries, in index order. A crash may have left entries that the
    /// snapshot covers. An entry after a gap was never acknowledged.
    pub(super) fn recovered(
        snapshot: Snapshot<M>,
        found: Vec<(u64, Arc<Entry<M::Operation>>)>,
    ) -> Self {
        let mut log = Self {
            snapshot,
            entries: VecDeque::new(),
            configurations: BTreeMap::new(),
        };
        for (index, entry) in found {
            if index == log.last().index + 1 {
                log.push(entry);
            }
        }
        log
    }

    /// The term and index of the last entry.
    pub(super) fn last(&self) -> Position {
        self.entries
            .back()
            .map_or(self.snapshot.last, |entry| Position {
                term: entry.term,
                index: self.snapshot.last.index + self.entries.len() as u64,
            })
    }

    pub(super) const fn snapshot(&self) -> &Snapshot<M> {
        &self.snapshot
    }

    fn offset(&self, index: u64) -> Option<usize> {
        let after = index.checked_sub(self.snapshot.last.index + 1)?;
        usize::try_from(after).ok()
    }

    /// The entry at `index`; `None` if it was compacted or does not exist yet.
    pub(super) fn entry(&self, index: u64) -> Option<&Arc<Entry<M::Operation>>> {
        self.entries.get(self.offset(index)?)
    }

    /// The term and index of the entry at `index`, if known.
    pub(super) fn position(&self, index: u64) -> Option<Position> {
        if index == self.snapshot.last.index {
            return Some(self.snapshot.last);
        }
        let term = self.entry(index)?.term;
        Some(Position { term, index })
    }

    /// At most `max` entries from `index` on.
    pub(super) fn entries_from(&self, index: u64, max: usize) -> Vec<Arc<Entry<M::Operation>>> {
        let skipped = self.offset(index).unwrap_or(0);
        let entries = self.entries.iter().skip(skipped).take(max);
        entries.cloned().collect()
    }

    /// Appends an entry, and returns its index.
    pub(super) fn push(&mut self, entry: Arc<Entry<M::Operation>>) -> u64 {
        let index = self.last().index + 1;
        if let Command::Members(members) = &entry.command {
            self.configurations.insert(index, members.clone());
        }
        self.entries.push_back(entry);
        index
    }

    /// Removes the last entry.
    pub(super) fn pop(&mut self) {
        self.configurations.remove(&self.last().index);
        self.entries.pop_back();
    }

    /// The latest configuration, committed or not.
    pub(super) fn members(&self) -> &Members {
        self.members_at(u64::MAX)
    }

    /// The configuration as of `index`.
    pub(super) fn members_at(&self, index: u64) -> &Members {
        let latest = self.configurations.range(..=index).next_back();
        latest.map_or(&self.snapshot.members, |(_, members)| members)
    }

    /// The configuration as of `index`, and all later ones.
    pub(super) fn members_since(&self, index: u64) -> impl Iterator<Item = &Members> {
        let later = self.configurations.range(index.saturating_add(1)..);
        std::iter::once(self.members_at(index)).chain(later.map(|(_, members)| members))
    }

    /// The index of the latest configuration entry; 0 if it was compacted.
    pub(super) fn members_index(&self) -> u64 {
        let last = self.configurations.last_key_value();
        last.map_or(0, |(index, _)| *index)
    }

    /// Replaces a prefix of the log with a snapshot. Later entries are kept only if the log has the snapshot's last
    /// included entry. Returns the indices of the discarded entries.
    pub(super) fn compact_to(&mut self, snapshot: Snapshot<M>) -> std::ops::RangeInclusive<u64> {
        let first = self.snapshot.last.index + 1;
        let last = self.last().index;
        let continues = self.position(snapshot.last.index) == Some(snapshot.last);
        let last_discarded = if continues { snapshot.last.index } else { last };
        for _ in first..=last_discarded {
            self.entries.pop_front();
        }
        self.configurations = self.configurations.split_off(&(last_discarded + 1));
        self.snapshot = snapshot;
        first..=last_discarded
    }

    /// The number of entries after the snapshot.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::message::NoOp;
    use crate::regions::State;

    fn entry(term: u64) -> Arc<Entry<<State as StateMachine>::Operation>> {
        let command = NoOp;
        Arc::new(Entry { term, command })
    }

    fn snapshot(term: u64, index: u64) -> Snapshot<State> {
        Snapshot {
            last: Position { term, index },
            ..Snapshot::default()
        }
    }

    #[test]
    fn a_snapshot_replaces_the_entries_it_covers() {
        let mut log = Log::recovered(snapshot(0, 0), Vec::new());
        for term in [1, 1, 2, 2] {
            log.push(entry(term));
        }
        assert_eq!(log.compact_to(snapshot(1, 2)), 1..=2);
        assert_eq!((log.len(), log.last().index), (2, 4));
        assert_eq!(log.position(2), Some(Position { term: 1, index: 2 }));
        assert_eq!((log.position(1), log.entry(3).unwrap().term), (None, 2));
        // The log has a conflicting entry there, so the entries after it are discarded too.
        assert_eq!(log.compact_to(snapshot(3, 3)), 3..=4);
        assert_eq!((log.len(), log.last()), (0, Position { term: 3, index: 3 }));
        assert_eq!(log.push(entry(3)), 4);
    }

    #[test]
    fn recovery_drops_compacted_entries_and_those_after_a_gap() {
        let found = [2, 3, 4, 6].map(|index| (index, entry(index)));
        let log = Log::recovered(snapshot(1, 2), found.to_vec());
        assert_eq!((log.len(), log.last().index), (2, 4));
    }
}
