//! The reported versions of one key's writes, laid out for comparison.
//!
//! Clock entries are numbered per key, so that comparing two clocks compares two rows of counters
//! and no names. A row stores only blocks with non-zero counters ([`rows`]). Space, and time apart
//! from sorting, are therefore O(entries of all versions), however many different entries the key
//! has. This is plain arithmetic on reported versions; it decides nothing about causality.

mod actors;
mod candidates;
mod ranks;
mod rows;

use std::hash::{Hash as _, Hasher as _};

use rustc_hash::FxHasher;

use crate::{
    history::{Name, OpId, ReportedClock, Version},
    index::number,
    siblings::{
        causality::KeyView,
        write_set::{BITS, WriteSet},
    },
};

use actors::{Actors, parts, position};
pub(crate) use candidates::Candidates;
pub(crate) use ranks::Ranks;
use rows::{ClockRow, ClockRows};

/// The versions of a key's writes, indexed by write; or those of an answer's siblings.
pub(crate) struct ClockTable<'h> {
    known: Vec<Option<KnownVersion<'h>>>,
    rows: ClockRows,
    width: usize,
}

/// The version of a write and where it was first reported.
#[derive(Clone, Copy)]
pub(crate) struct KnownVersion<'h> {
    pub(crate) version: &'h Version,
    /// The write itself if its acknowledgement reported the version, else the first read that did.
    pub(crate) reported_by: OpId,
    /// The sum of the counters of the clock, or of the past of the dot. No version below this one
    /// has a larger sum.
    sum: u64,
    /// The dense number of a dot's actor, and its counter.
    dot: Option<(u32, u32)>,
    /// Whether there is a row of counters: the clock, or the past of the dot.
    has_row: bool,
}

/// The versions that the writes of a key reported themselves, collected in the order of the history.
#[derive(Default)]
pub(crate) struct AcknowledgedVersions<'h> {
    versions: Vec<Option<&'h Version>>,
    actors: Actors<'h>,
}

impl<'h> AcknowledgedVersions<'h> {
    /// Takes the version of the next write that may have been applied.
    pub(crate) fn push(&mut self, version: Option<&'h Version>) {
        self.versions.push(version);
        if let Some(version) = version {
            self.actors.add(version);
        }
    }
}

impl<'h> ClockTable<'h> {
    /// The table of a key. A write whose acknowledgement had no version gets the first that a read reported.
    pub(crate) fn new(view: &KeyView<'h>, acknowledged: &AcknowledgedVersions<'h>) -> Self {
        let mut actors = acknowledged.actors.clone();
        let mut reported = vec![None; view.writes.len()];
        for (write, version) in view.in_order().zip(&acknowledged.versions) {
            reported[write] = version.map(|version| (version, view.writes[write].id));
        }
        for read in &view.reads {
            // The recorded answer is far away in memory, so it is only looked at where it is needed.
            if read
                .siblings
                .writes()
                .all(|write| reported[write].is_some())
            {
                continue;
            }
            for (sibling, write) in read.read().siblings.iter().zip(read.siblings.iter()) {
                if let (Some(version), Some(write)) = (&sibling.version, write)
                    && reported[write].is_none()
                {
                    reported[write] = Some((version, read.id));
                    actors.add(version);
                }
            }
        }
        Self::with_actors(&reported, actors)
    }

    /// Builds the table from versions, each with the operation that reported it.
    pub(crate) fn of(reported: &[Option<(&'h Version, OpId)>]) -> Self {
        let mut actors = Actors::default();
        for (version, _) in reported.iter().flatten() {
            actors.add(version);
        }
        Self::with_actors(reported, actors)
    }

    fn with_actors(reported: &[Option<(&'h Version, OpId)>], actors: Actors<'h>) -> Self {
        let versions = reported.iter().flatten().map(|(version, _)| *version);
        let counters = Counters::of(actors.largest, versions);
        let actors = actors.into_sorted();
        let mut columns = Columns::default();
        let mut rows = ClockRows::with_capacity(reported.len());
        let mut known = Vec::with_capacity(reported.len());
        for reported in reported {
            let (clock, dot) = reported.map_or((None, None), |(version, _)| parts(version));
            let mut sum = 0_u64;
            let entries = clock.map_or_default(ReportedClock::entries);
            let own = columns.of(entries.names(), &actors).iter();
            rows.push(own.zip(entries.counters()).map(|(column, counter)| {
                sum = sum.saturating_add(*counter);
                (*column, counters.number(*counter))
            }));
            let entry = |actor| number(position(&actors, 0, actor));
            known.push(reported.map(|(version, reported_by)| KnownVersion {
                version,
                reported_by,
                sum,
                dot: dot.map(|(actor, counter)| (entry(actor), counters.number(counter))),
                has_row: clock.is_some(),
            }));
        }
        Self {
            known,
            rows,
            width: actors.len(),
        }
    }

    /// The version of a write, if any was reported.
    pub(crate) fn known(&self, write: usize) -> Option<KnownVersion<'h>> {
        self.known[write]
    }

    /// Whether `lower`'s clock is strictly below `upper`'s, or `lower`'s dot is in the past of
    /// `upper`'s dot. `None` where the two versions cannot be compared.
    pub(crate) fn below(&self, lower: usize, upper: usize) -> Option<bool> {
        let (low, up) = (self.known[lower]?, self.known[upper]?);
        match (low.dot, up.dot) {
            (None, None) => Some(
                low.sum <= up.sum
                    && self.row(lower) != self.row(upper)
                    && self.row(lower).is_at_most(self.row(upper)),
            ),
            (Some((actor, counter)), Some(_)) if up.has_row => {
                Some(self.row(upper).get(actor) >= counter)
            }
            _ => None,
        }
    }

    /// The number of writes with a version.
    pub(crate) fn len(&self) -> usize {
        self.known.iter().flatten().count()
    }

    /// False when all versions certainly differ. O(n log n) on plain numbers.
    pub(crate) fn may_share_versions(&self) -> bool {
        let known = self.known.iter().enumerate();
        let hash = |(write, known): (usize, &Option<KnownVersion<'_>>)| {
            let mut hasher = FxHasher::default();
            known.as_ref()?.dot.hash(&mut hasher);
            self.clock(write)
                .counters()
                .for_each(|counter| counter.hash(&mut hasher));
            Some(hasher.finish())
        };
        let mut hashes: Vec<_> = known.filter_map(hash).collect();
        hashes.sort_unstable();
        hashes.windows(2).any(|pair| pair[0] == pair[1])
    }

    /// Every write with a version, sorted so that writes with equal versions are neighbours.
    pub(crate) fn by_identity(&self) -> Vec<usize> {
        let mut writes: Vec<_> = (0..)
            .zip(&self.known)
            .filter_map(|(write, known)| {
                let known = known.as_ref()?;
                let sum = known.sum * u64::from(known.dot.is_none());
                Some((known.dot, sum, write))
            })
            .collect();
        writes.sort_by(|a, b| {
            let rows = || self.clock(a.2).cmp(&self.clock(b.2));
            (a.0, a.1).cmp(&(b.0, b.1)).then_with(rows)
        });
        writes.into_iter().map(|(.., write)| write).collect()
    }

    /// True when both writes have the same version. Both must have one.
    pub(crate) fn identical(&self, a: usize, b: usize) -> bool {
        self.dot(a) == self.dot(b) && self.clock(a) == self.clock(b)
    }

    /// The row of a write with a clock; an empty row for a write with a dot.
    fn clock(&self, write: usize) -> ClockRow<'_> {
        match self.dot(write) {
            None => self.row(write),
            Some(_) => ClockRow::EMPTY,
        }
    }

    /// The dense number of the actor of a write's dot, and a number that grows with its counter.
    pub(crate) fn dot(&self, write: usize) -> Option<(u32, u32)> {
        self.known[write]?.dot
    }

    /// Whether the write has a clock, or a dot that was reported with its past.
    pub(crate) fn has_row(&self, write: usize) -> bool {
        self.known[write].is_some_and(|known| known.has_row)
    }

    /// Whether the past of `upper`'s dot holds the dot of `lower`.
    pub(crate) fn holds_dot(&self, upper: usize, lower: usize) -> bool {
        self.dot(lower).is_some_and(|(actor, counter)| {
            self.dot(upper).is_some() && self.row(upper).get(actor) >= counter
        })
    }

    /// True when `upper` is known to be above `lower` and above everything that `lower` is above.
    pub(crate) fn is_built_on(&self, upper: usize, lower: usize) -> bool {
        let rows = || self.row(lower).is_at_most(self.row(upper));
        let known = |write: usize| self.known[write].filter(|known| known.has_row);
        match (known(lower), known(upper)) {
            (Some(low), Some(up)) => match (low.dot, up.dot) {
                (None, None) => rows(),
                (Some((actor, counter)), Some(_)) => {
                    self.row(upper).get(actor) >= counter && rows()
                }
                _ => false,
            },
            _ => false,
        }
    }

    /// The number of different clock entries in all versions.
    pub(crate) fn actors(&self) -> usize {
        self.width
    }

    /// Sorts writes by row, so that neighbours have nearly the same versions below them.
    pub(crate) fn sort_by_row(&self, writes: &mut [usize]) {
        writes.sort_by_key(|write| self.row(*write));
    }

    /// The writes with clocks, sorted by row.
    pub(crate) fn clocks_by_row(&self) -> Vec<usize> {
        let known = self.known.iter().enumerate();
        let clocks = known.filter(|(_, known)| known.is_some_and(|known| known.dot.is_none()));
        let mut writes: Vec<_> = clocks.map(|(write, _)| write).collect();
        self.sort_by_row(&mut writes);
        writes
    }

    /// Those of the writes in [`clocks_by_row`](Self::clocks_by_row) whose clock is that of `write`.
    pub(crate) fn same_row<'w>(&self, by_row: &'w [usize], write: usize) -> &'w [usize] {
        let row = self.row(write);
        let start = by_row.partition_point(|other| self.row(*other) < row);
        let count = by_row[start..].partition_point(|other| self.row(*other) == row);
        &by_row[start..start + count]
    }

    /// The writes that have dots, or those that have clocks.
    pub(crate) fn writes_of_kind(&self, dotted: bool) -> WriteSet {
        let of_kind = |known: &KnownVersion<'_>| known.dot.is_some() == dotted;
        let known = self.known.iter().enumerate();
        known
            .filter(|(_, known)| known.as_ref().is_some_and(of_kind))
            .map(|(write, _)| write)
            .collect()
    }

    /// The writes with dots, or those with clocks of at most one entry, as a bit set. For these, being a
    /// [candidate](Candidates) and having another version is the same as being below.
    pub(crate) fn certain(&self, dotted: bool) -> Vec<u64> {
        let mut words = vec![0; self.known.len().div_ceil(BITS)];
        for (write, known) in self.known.iter().enumerate() {
            let has_dot = known.map(|known| known.dot.is_some());
            let single = || dotted || self.row(write).counters().nth(1).is_none();
            if has_dot == Some(dotted) && single() {
                words[write / BITS] |= 1 << (write % BITS);
            }
        }
        words
    }

    fn row(&self, write: usize) -> ClockRow<'_> {
        self.rows.get(write)
    }
}

/// The entries of a list of names, by their numbers. Most clocks share one list, so the last one is
/// kept.
#[derive(Default)]
struct Columns<'h> {
    names: &'h [Name],
    numbers: Vec<u32>,
}

impl<'h> Columns<'h> {
    fn of(&mut self, names: &'h [Name], actors: &[&Name]) -> &[u32] {
        if names.is_empty() {
            return &[];
        }
        if !std::ptr::eq(self.names, names) {
            let mut at = 0;
            let numbers = names.iter().map(|name| {
                at = position(actors, at, name);
                number(at)
            });
            self.numbers = numbers.collect();
            self.names = names;
        }
        &self.numbers
    }
}

/// Maps counters to 32-bit numbers and keeps their order.
enum Counters {
    /// All counters are small enough to stay as they are.
    Same,
    /// Each counter becomes its position in this sorted list.
    Sorted(Vec<u64>),
}

impl Counters {
    fn of<'h>(largest: u64, versions: impl Iterator<Item = &'h Version>) -> Self {
        // Strictly less than the maximum, so that every number has a successor.
        if largest < u32::MAX.into() {
            return Self::Same;
        }
        cov_mark::hit!(counters_exceed_32_bits);
        let counters = versions.flat_map(|version| {
            let (clock, dot) = parts(version);
            let entries = clock.map_or_default(ReportedClock::entries).iter();
            let dot = dot.map(|(_, counter)| counter);
            entries.map(|(_, counter)| *counter).chain(dot)
        });
        let mut sorted: Vec<_> = counters.collect();
        sorted.sort_unstable();
        sorted.dedup();
        Self::Sorted(sorted)
    }

    fn number(&self, counter: u64) -> u32 {
        match self {
            _ if counter == 0 => 0,
            Self::Same => u32::try_from(counter).unwrap_or(u32::MAX),
            Self::Sorted(sorted) => number(sorted.partition_point(|known| *known < counter)) + 1,
        }
    }
}
