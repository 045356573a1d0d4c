//! The names of the entries of some versions.

use crate::history::{Name, ReportedClock, Version};

/// The clock, or the dot and its past.
pub(super) fn parts(version: &Version) -> (Option<&ReportedClock>, Option<(&Name, u64)>) {
    match version {
        Version::Clock(clock) => (Some(clock), None),
        Version::Dotted {
            actor,
            counter,
            past,
        } => (past.as_ref(), Some((actor, *counter))),
    }
}

/// The number of new names that are searched one by one before they are merged into the sorted
/// list.
const FEW: usize = 16;

/// Collects names. New ones are merged in batches, so that a key with an entry for each of its clients costs no more than
/// sorting the names.
#[derive(Clone, Default)]
pub(super) struct Actors<'h> {
    sorted: Vec<&'h Name>,
    new: Vec<&'h Name>,
    /// The names of the last clock, which most clocks share.
    last: &'h [Name],
    /// The largest counter.
    pub(super) largest: u64,
}

impl<'h> Actors<'h> {
    pub(super) fn add(&mut self, version: &'h Version) {
        let (clock, dot) = parts(version);
        let entries = clock.map_or_default(ReportedClock::entries);
        self.largest = entries
            .counters()
            .iter()
            .copied()
            .fold(self.largest, u64::max);
        if !entries.is_empty() && !std::ptr::eq(self.last, entries.names()) {
            self.last = entries.names();
            let mut at = 0;
            for name in self.last {
                at = self.note(at, name);
            }
        }
        if let Some((actor, counter)) = dot {
            self.largest = self.largest.max(counter);
            self.note(0, actor);
        }
        if self.new.len() > FEW + self.sorted.len() / 4 {
            self.sort_in();
        }
    }

    /// Adds a name unless it is known. Returns its [`position`].
    fn note(&mut self, start: usize, name: &'h Name) -> usize {
        let at = position(&self.sorted, start, name);
        if self.sorted.get(at) != Some(&name) {
            self.new.push(name);
        }
        at
    }

    pub(super) fn into_sorted(mut self) -> Vec<&'h Name> {
        self.sort_in();
        self.sorted
    }

    fn sort_in(&mut self) {
        self.new.sort_unstable();
        self.sorted.append(&mut self.new);
        // Both parts are already sorted, which makes this sort cheap.
        self.sorted.sort();
        self.sorted.dedup();
    }
}

/// The position of `name` among sorted names, or where it would be inserted, searching from
/// `start`.
pub(super) fn position(names: &[&Name], start: usize, name: &Name) -> usize {
    let rest = &names[start..];
    let near = rest
        .iter()
        .take(4)
        .position(|known| known.is(name.as_str().as_bytes()));
    start + near.unwrap_or_else(|| rest.partition_point(|known| *known < name))
}
