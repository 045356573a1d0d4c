//! Checks the final reads of a key by the writes that they have to show. There may be many of them, and most are
//! alike: after the cluster has settled, a node repeats its answer.
//!
//! A write that several final reads lack is one lost write, so it is counted once: in the first read that lacks it.
//! Cost: O(writes / 64) for each final read, and a look at each write that is missing. Where the answers of a node go
//! on changing and what they lack is no violation, each of them looks at it again.

use std::collections::BTreeMap;

use super::Findings;
use crate::{
    history::TimeNs,
    siblings::{
        causality::{KeyView, ReadView},
        write_set::{BITS, ones},
    },
};

/// Finds the missing writes of final reads, for one invariant.
pub(super) trait MissingWrites<'h> {
    /// What is known of a missing write.
    type Missing;

    /// Those of the writes that may be missing from a read, as non-empty words with their positions. `due` has every
    /// write that is due in it, and maybe others of the very moment of its invocation.
    fn candidates<'a>(
        &'a self,
        read: &'a ReadView<'h>,
        due: &'a [u64],
    ) -> impl Iterator<Item = (usize, u64)> + 'a;

    /// Whether the read violates the invariant by not showing a write.
    fn missing(&self, read: &ReadView<'h>, write: usize) -> Option<Self::Missing>;

    /// Reports the first read with missing writes, and all of these.
    fn report(&self, read: &ReadView<'h>, missing: &[Self::Missing], found: &mut Findings);
}

/// Checks every final read, and calls `on_read` with each and whether it lacks a write.
pub(super) fn check_all<'h, M: MissingWrites<'h>>(
    view: &KeyView<'h>,
    invariant: &M,
    found: &mut Findings,
    mut on_read: impl FnMut(&ReadView<'h>, bool, &mut Findings),
) {
    let all = every_write(view.traced);
    let mut due: Option<Due> = None;
    let mut reported = vec![0; all.len()];
    let mut last_reads: BTreeMap<u32, LastFinalRead<'_, 'h>> = BTreeMap::new();
    for read in view.final_reads() {
        // In a healthy store, a final read lacks nothing at all. Then it does not matter what is due.
        if invariant.candidates(read, &all).next().is_none() {
            on_read(read, false, found);
            continue;
        }
        let due = due.get_or_insert_with(|| Due::of(view));
        due.move_to(read.invoked);
        let known = last_reads.get(&read.node);
        let known = known.filter(|known| known.is_repeated_by(read, due, view));
        let lacks = if let Some(known) = known {
            known.lacks
        } else if found.has_violation() {
            let mut new = 0;
            for (at, word) in invariant.candidates(read, &due.words) {
                let word = word & !reported[at];
                let missing = |bit: &usize| invariant.missing(read, at * BITS + bit).is_some();
                new += ones(word).filter(missing).count() as u64;
                reported[at] |= word;
            }
            found.violated_more(new);
            new > 0 || missing(invariant, read, &due.words).next().is_some()
        } else {
            let lacking: Vec<_> = missing(invariant, read, &due.words).collect();
            if !lacking.is_empty() {
                for (at, word) in invariant.candidates(read, &due.words) {
                    reported[at] |= word;
                }
                invariant.report(read, &lacking, found);
            }
            !lacking.is_empty()
        };
        let left = due.later.len();
        last_reads.insert(read.node, LastFinalRead { read, left, lacks });
        on_read(read, lacks, found);
    }
}

/// So many writes as a bit set.
fn every_write(many: usize) -> Vec<u64> {
    let mut words = vec![u64::MAX; many.div_ceil(BITS)];
    if let Some(last) = words.last_mut()
        && !many.is_multiple_of(BITS)
    {
        *last = (1 << (many % BITS)) - 1;
    }
    words
}

fn missing<'a, 'h, M: MissingWrites<'h>>(
    invariant: &'a M,
    read: &'a ReadView<'h>,
    due: &'a [u64],
) -> impl Iterator<Item = M::Missing> + 'a {
    let words = invariant.candidates(read, due);
    let writes = words.flat_map(|(at, word)| ones(word).map(move |bit| at * BITS + bit));
    writes.filter_map(|write| invariant.missing(read, write))
}

/// The last final read that a node answered.
struct LastFinalRead<'v, 'h> {
    read: &'v ReadView<'h>,
    /// How many writes were not due in it.
    left: usize,
    lacks: bool,
}

impl<'h> LastFinalRead<'_, 'h> {
    /// True when another read returned the same and had to show the same.
    fn is_repeated_by(&self, read: &ReadView<'h>, due: &Due, view: &KeyView<'h>) -> bool {
        self.left == due.later.len()
            && due.since.max(due.last_answer) < self.read.invoked
            && !view.hides_deletes()
            && self.read.returned == read.returned
            && self.read.visible_may() == read.visible_may()
    }
}

/// The writes that are due in final reads, which are asked for in the order of their invocation.
struct Due {
    /// The writes that are not due yet, each with the moment after which it is; the next one comes last.
    later: Vec<(TimeNs, usize)>,
    /// The moment of the last write that became due.
    since: TimeNs,
    /// When the last write was acknowledged. Before that, a write may be due only because a read returned it.
    last_answer: TimeNs,
    words: Vec<u64>,
}

impl Due {
    fn of(view: &KeyView<'_>) -> Self {
        let over = |write: usize| view.provenance().record(view.writes[write].id).over;
        let mut from: Vec<_> = (0..view.traced).map(over).collect();
        let answered = from.iter().filter(|over| **over != TimeNs::MAX);
        let last_answer = answered.max().copied().unwrap_or(0);
        for read in view.sound_reads() {
            for write in read.siblings.writes() {
                from[write] = from[write].min(read.completed);
            }
        }
        let mut later: Vec<_> = from.into_iter().zip(0..).collect();
        later.sort_unstable_by(|a, b| b.cmp(a));
        Self {
            later,
            since: 0,
            last_answer,
            words: vec![0; view.traced.div_ceil(BITS)],
        }
    }

    fn move_to(&mut self, now: TimeNs) {
        while let Some((since, write)) = self.later.pop_if(|(since, _)| *since <= now) {
            self.words[write / BITS] |= 1 << (write % BITS);
            self.since = since;
        }
    }
}
