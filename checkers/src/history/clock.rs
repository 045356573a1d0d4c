//! Clocks as stores report them, stored compactly: clocks over the same names share one list of
//! names.

use std::{fmt, hash::Hasher as _, iter::Zip, slice::Iter, sync::Arc};

use hashbrown::{HashTable, hash_table::Entry};
use rustc_hash::FxHasher;
use smallvec::SmallVec;

use super::Name;
use crate::sorting::Order;

/// A vector of counters as a store reported it: sorted by name, without zeros. Data only.
///
/// A clock is a single pointer; clones share the data behind it.
#[derive(Clone, Default)]
pub struct ReportedClock(Arc<Vector>);

#[derive(Default)]
struct Vector {
    names: SortedNames,
    /// One for each name.
    counters: SmallVec<u64, 3>,
}

/// Sorted names. The inner box makes the outer pointer a thin one.
type SortedNames = Arc<Box<[Name]>>;

impl ReportedClock {
    /// Builds a clock from entries in any order. Zeros are dropped, since they mean the same as no
    /// entry. Of two entries with one name the larger counts.
    pub fn from_entries(entries: impl IntoIterator<Item = (Name, u64)>) -> Self {
        let mut entries: Vec<_> = entries.into_iter().filter(|(_, n)| *n > 0).collect();
        entries.order_by(|a, b| a.0.cmp(&b.0).then(b.1.cmp(&a.1)));
        entries.dedup_by(|later, first| later.0 == first.0);
        Self::from_sorted(&entries)
    }

    /// Builds a clock from entries that are already sorted by name and without zeros.
    pub fn from_sorted(entries: &[(Name, u64)]) -> Self {
        let names: Box<[Name]> = entries.iter().map(|(name, _)| name.clone()).collect();
        let counters: Vec<_> = entries.iter().map(|(_, counter)| *counter).collect();
        Self::new(Arc::new(names), &counters)
    }

    /// A clock with the names of this one, whose list both then share. `None` unless there is
    /// exactly one counter for each name and none is zero.
    pub fn with_counters(&self, counters: &[u64]) -> Option<Self> {
        let fits = counters.len() == self.0.names.len() && !counters.contains(&0);
        fits.then(|| Self::new(Arc::clone(&self.0.names), counters))
    }

    fn new(names: SortedNames, counters: &[u64]) -> Self {
        // Too slow for every build. `debug_assert!` would not run in tests, whose profile turns it off.
        if cfg!(any(test, debug_assertions)) {
            assert!(names.windows(2).all(|pair| pair[0] < pair[1]));
            assert!(names.len() == counters.len() && !counters.contains(&0));
        }
        let counters = SmallVec::from(counters);
        Self(Arc::new(Vector { names, counters }))
    }

    /// The entries, sorted by name.
    #[inline]
    pub fn entries(&self) -> Entries<'_> {
        Entries {
            names: &self.0.names,
            counters: &self.0.counters,
        }
    }

    /// The counter of `name`; 0 without an entry.
    pub fn get(&self, name: &str) -> u64 {
        let names = &self.0.names;
        let at = if names.len() <= 3 {
            names.iter().position(|entry| entry.is(name.as_bytes()))
        } else {
            names
                .binary_search_by(|entry| entry.as_str().cmp(name))
                .ok()
        };
        at.and_then(|at| self.0.counters.get(at).copied())
            .unwrap_or(0)
    }

    /// True when both share one allocation, and so are certainly equal.
    pub fn same_allocation(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl PartialEq for ReportedClock {
    fn eq(&self, other: &Self) -> bool {
        let a = &self.0;
        let b = &other.0;
        let same_names = || Arc::ptr_eq(&a.names, &b.names) || a.names == b.names;
        Arc::ptr_eq(a, b) || a.counters == b.counters && same_names()
    }
}

impl Eq for ReportedClock {}

impl fmt::Debug for ReportedClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.entries()).finish()
    }
}

/// The entries of a clock, sorted by name.
#[derive(Clone, Copy, Debug, Default)]
pub struct Entries<'c> {
    names: &'c [Name],
    counters: &'c [u64],
}

impl<'c> Entries<'c> {
    /// The names. Clocks made over the same list share them.
    pub fn names(&self) -> &'c [Name] {
        self.names
    }

    /// The counters, in the order of the names.
    pub fn counters(&self) -> &'c [u64] {
        self.counters
    }

    /// Each name with its counter.
    pub fn iter(&self) -> Zip<Iter<'c, Name>, Iter<'c, u64>> {
        self.names.iter().zip(self.counters)
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.names.len()
    }

    /// True when there are no entries.
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }
}

impl<'c> IntoIterator for Entries<'c> {
    type Item = (&'c Name, &'c u64);
    type IntoIter = Zip<Iter<'c, Name>, Iter<'c, u64>>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'c> IntoIterator for &Entries<'c> {
    type Item = (&'c Name, &'c u64);
    type IntoIter = Zip<Iter<'c, Name>, Iter<'c, u64>>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// Recently seen clocks, and all lists of names seen so far, so that equal ones are stored once.
/// Most clocks are reported several times: by the write, by reads and as a context.
#[derive(Debug)]
pub struct ClockPool {
    /// Recent clocks, each at the index given by a hash of its counters.
    recent: Box<[ReportedClock]>,
    lists: HashTable<SortedNames>,
    /// The list of names of the latest new clock.
    latest: SortedNames,
}

impl ClockPool {
    /// A pool that remembers up to `many` clocks, at least one.
    pub fn remembering(many: usize) -> Self {
        Self {
            recent: vec![ReportedClock::default(); many.max(1)].into(),
            lists: HashTable::new(),
            latest: SortedNames::default(),
        }
    }

    /// The clock with these names and counters. `None` when their numbers differ, when the names
    /// are not UTF-8 or not strictly sorted, or when a counter is zero.
    pub fn clock<'n>(
        &mut self,
        names: impl Iterator<Item = &'n [u8]> + Clone,
        counters: &[u64],
    ) -> Option<ReportedClock> {
        let is = |list: &[Name]| {
            let mut names = names.clone();
            let is_next = |name: &Name| names.next().is_some_and(|next| name.is(next));
            list.iter().all(is_next) && names.next().is_none()
        };
        let mut hasher = FxHasher::default();
        for &counter in counters {
            hasher.write_u64(counter);
        }
        let place = usize::try_from(hasher.finish() >> 32).unwrap_or(0) % self.recent.len();
        let recent = &mut self.recent[place];
        if recent.0.counters.iter().eq(counters) && is(&recent.0.names) {
            return Some(recent.clone());
        }
        if !is(&self.latest) {
            let wanted = hash(names.clone());
            let rehash =
                |list: &SortedNames| hash(list.iter().map(|name| name.as_str().as_bytes()));
            let list = match self.lists.entry(wanted, |list| is(list), rehash) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(free) => free.insert(Arc::new(sorted(names)?)).into_mut(),
            };
            self.latest = Arc::clone(list);
        }
        if counters.len() != self.latest.len() || counters.contains(&0) {
            return None;
        }
        *recent = ReportedClock::new(Arc::clone(&self.latest), counters);
        Some(recent.clone())
    }
}

/// The names as a list; `None` unless they are UTF-8 and strictly sorted.
fn sorted<'n>(names: impl Iterator<Item = &'n [u8]>) -> Option<Box<[Name]>> {
    let names = names.map(|name| std::str::from_utf8(name).ok().map(Name::from));
    let names: Box<[Name]> = names.collect::<Option<_>>()?;
    let sorted = names.windows(2).all(|pair| pair[0] < pair[1]);
    sorted.then_some(names)
}

fn hash<'n>(names: impl Iterator<Item = &'n [u8]>) -> u64 {
    let mut hasher = FxHasher::default();
    for name in names {
        hasher.write(name);
        hasher.write_u8(0xff);
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(of: &[(&str, u64)]) -> Vec<(Name, u64)> {
        of.iter().map(|(name, n)| (Name::from(*name), *n)).collect()
    }

    #[test]
    fn clocks_are_what_they_are_made_of() {
        for many in 0..9_u64 {
            let names: Vec<_> = (0..many).map(|at| format!("n{at}")).collect();
            let sorted: Vec<_> = names.iter().map(Name::from).zip(1..).collect();
            let clock = ReportedClock::from_sorted(&sorted);
            let held = clock.entries().iter();
            assert!(held.eq(sorted.iter().map(|(name, n)| (name, n))));
            assert_eq!(clock.entries().len(), names.len());
            for (name, counter) in &sorted {
                assert_eq!(clock.get(name.as_str()), *counter);
            }
            assert_eq!(clock.get("other"), 0);
            let reversed = sorted.iter().rev().cloned();
            assert_eq!(ReportedClock::from_entries(reversed), clock);
        }
    }

    #[test]
    fn zeros_are_no_entries_and_the_larger_of_two_counts() {
        let given = entries(&[("b", 2), ("a", 0), ("b", 3)]);
        let clock = ReportedClock::from_entries(given);
        assert_eq!(clock, ReportedClock::from_entries(entries(&[("b", 3)])));
        assert_ne!(clock, ReportedClock::from_entries(entries(&[("b", 2)])));
        assert_ne!(clock, ReportedClock::from_entries(entries(&[("c", 3)])));
        assert_ne!(clock, ReportedClock::default());
    }

    fn pooled(pool: &mut ClockPool, names: &[&str], counters: &[u64]) -> Option<ReportedClock> {
        pool.clock(names.iter().map(|name| name.as_bytes()), counters)
    }

    #[test]
    fn equal_clocks_are_one_and_those_over_the_same_names_share_them() {
        let mut pool = ClockPool::remembering(16);
        let one = pooled(&mut pool, &["a", "b"], &[1, 2]).expect("a clock");
        let none = pooled(&mut pool, &[], &[]).expect("a clock");
        let two = pooled(&mut pool, &["a", "b"], &[7, 8]).expect("a clock");
        let again = pooled(&mut pool, &["a", "b"], &[1, 2]).expect("a clock");
        let other = pooled(&mut pool, &["a", "c"], &[1, 2]).expect("a clock");
        assert!(one.same_allocation(&again) && !one.same_allocation(&two));
        assert!(Arc::ptr_eq(&one.0.names, &two.0.names));
        assert_eq!(
            two,
            ReportedClock::from_entries(entries(&[("a", 7), ("b", 8)]))
        );
        assert_eq!(
            other,
            ReportedClock::from_entries(entries(&[("a", 1), ("c", 2)]))
        );
        assert_eq!(none, ReportedClock::default());
        assert_eq!(one.with_counters(&[7, 8]).as_ref(), Some(&two));
        assert_eq!(one.with_counters(&[7, 0]), None);
        assert_eq!(one.with_counters(&[7]), None);
    }

    #[test]
    fn what_is_no_clock_is_not_made_one() {
        let mut pool = ClockPool::remembering(16);
        for (names, counters) in [
            (&["b", "a"][..], &[1, 2][..]),
            (&["a", "a"], &[1, 2]),
            (&["a", "b"], &[1, 0]),
            (&["a"], &[1, 2]),
        ] {
            assert_eq!(pooled(&mut pool, names, counters), None);
        }
        let not_text: [&[u8]; 1] = [&[0xc3]];
        assert_eq!(pool.clock(not_text.into_iter(), &[1]), None);
    }
}
