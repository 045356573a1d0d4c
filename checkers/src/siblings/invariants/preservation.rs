//! Sibling preservation, no lost update, no resurrection: what final reads must and must not hold.
//!
//! A final read is made after all faults healed and the cluster settled. A write is *due* in it
//! when it was acknowledged before the final read was invoked, or when a read that completed before
//! then returned it (a write with an unknown outcome counts as applied once it was seen).
//!
//! **No lost update.** Every acknowledged write, deletes included, that is due is in `V_may` of
//! every final read: returned, or in the `may`-past of what is returned.
//!
//! ```text
//! c1  write "a" ─ ok
//! c1                  read ─ ok ["a"]   write "b" (context of that read) ─ ok
//! c2                                                                           final read ─ ok ["a"]
//! ```
//!
//! **Sibling preservation.** If a due write is missing in this way, and a returned sibling is
//! concurrent with it under `may`, then one of two concurrent writes replaced the other, as in
//! last-writer-wins. An acknowledged write is then reported as a lost update too. A write that was
//! only seen is reported here or, when nothing returned is concurrent with it, as a lost update.
//!
//! ```text
//! c1  write "a" ─ ok          (blind)
//! c2  write "b" ─ ok          (blind)
//! c3                  final read ─ ok ["b"]
//! ```
//!
//! **No resurrection.** When a read showed that `w` is superseded (`w ∈ V_must(r1) \ S(r1)`), no
//! final read that was invoked after it completed returns `w`.
//!
//! ```text
//! c1  write "a" ─ ok   write "b" (context of "a") ─ ok
//! c2                                                 read ─ ok ["b"]
//! c2                                                                 final read ─ ok ["a"]
//! ```
//!
//! All are sound for any store that converges and is causally closed, and complete on final reads
//! under `must`; `causality.rs` describes what `may` leaves undecided. If several writes are
//! missing, the first that no other missing one supersedes is reported. Cost: that of
//! [`final_reads`](super::final_reads), and at most the square of the number of missing writes in the
//! first read that lacks any. Sources: `DeCandia` et al. 2007; Preguiça et al. 2010;
//! aphyr.com/posts/285.

use super::{
    CheckInput, Findings,
    final_reads::{self, MissingWrites},
    missing_write::{MissingWrite, excused},
};
use crate::{
    history::{OpId, TimeNs},
    siblings::{
        causality::{KeyView, ReadView},
        write_set::{BITS, WriteSet, ones},
    },
    verdict::SiblingFinding,
};

/// A write that is due in a final read but missing from it.
pub(super) struct Missing {
    pub(super) write: usize,
    /// The read that returned it, if it was not acknowledged in time.
    pub(super) seen_by: Option<OpId>,
    /// A returned sibling that is concurrent with it.
    pub(super) beside: Option<usize>,
}

impl Missing {
    /// The finding that `read` lacks the write. `ignored` is a returned sibling that the write must supersede.
    pub(super) fn finding(
        &self,
        view: &KeyView<'_>,
        read: OpId,
        ignored: Option<OpId>,
    ) -> SiblingFinding {
        let write = view.writes[self.write].id;
        let seen_by = self.seen_by;
        match self.beside {
            Some(beside) => SiblingFinding::SiblingDropped {
                read,
                write,
                seen_by,
                beside: view.writes[beside].id,
            },
            None => SiblingFinding::UpdateLost {
                read,
                write,
                seen_by,
                ignored,
            },
        }
    }
}

/// The writes that final reads lack, of the kind that one of the two invariants counts.
struct LostWrites<'v, 'h> {
    view: &'v KeyView<'h>,
    counts: fn(Missing) -> Option<Missing>,
}

impl<'h> MissingWrites<'h> for LostWrites<'_, 'h> {
    type Missing = Missing;

    fn candidates<'a>(
        &'a self,
        read: &'a ReadView<'h>,
        due: &'a [u64],
    ) -> impl Iterator<Item = (usize, u64)> + 'a {
        read.visible_may().missing_words_of(due)
    }

    fn missing(&self, read: &ReadView<'h>, write: usize) -> Option<Missing> {
        let seen_by = due(self.view, read, write)?;
        let mut survivors = read.returned.iter();
        let covers = |by: usize, write: usize| self.view.writes[by].covers_may().contains(write);
        let beside = survivors.find(|s| !covers(write, *s) && !covers(*s, write));
        (self.counts)(Missing {
            write,
            seen_by,
            beside,
        })
    }

    fn report(&self, read: &ReadView<'h>, missing: &[Missing], found: &mut Findings) {
        report(self.view, read, missing, found);
    }
}

pub(super) fn sibling_preservation(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let counts = |missing: Missing| missing.beside.is_some().then_some(missing);
    final_reads::check_all(
        view,
        &LostWrites { view, counts },
        found,
        |read, lacks, found| {
            if lacks || read.siblings.len() > 1 {
                found.tested();
            }
        },
    );
}

pub(super) fn no_lost_update(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let counts = |missing: Missing| {
        let is_lost = missing.seen_by.is_none() || missing.beside.is_none();
        is_lost.then_some(Missing {
            beside: None,
            ..missing
        })
    };
    final_reads::check_all(
        view,
        &LostWrites { view, counts },
        found,
        |read, _, found| {
            if follows_a_write(view, read) {
                found.tested();
            }
        },
    );
}

pub(super) fn no_resurrection(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let showed_any = |read: &ReadView<'_>| read.visible_must.len() != read.returned.len();
    let returns_any = |read: &ReadView<'_>| read.returned.len() > 0;
    if !view.final_reads().any(returns_any) || !view.sound_reads().any(showed_any) {
        return;
    }
    let superseded = superseded(view);
    let mut reported = WriteSet::EMPTY;
    for read in view.final_reads() {
        found.tested();
        for write in read.returned.iter() {
            let was_superseded = superseded.binary_search_by_key(&write, |(write, _)| *write);
            let was_superseded = was_superseded.is_ok_and(|at| superseded[at].1 <= read.invoked);
            if !was_superseded || reported.contains(write) {
                continue;
            }
            let showed = |earlier: &&ReadView<'_>| {
                lacks(earlier, write) && view.precedes(earlier.id, read.id)
            };
            let Some(earlier) = view.sound_reads().find(showed) else {
                continue;
            };
            let mut above = earlier.returned.iter();
            let by = above.find(|by| view.writes[*by].covers_must.contains(write));
            let Some(by) = by else { continue };
            reported.insert(write);
            found.violated(|| {
                let mut evidence = view.proof(write, by);
                evidence.extend([earlier.id, read.id]);
                let finding = SiblingFinding::Resurrected {
                    read: read.id,
                    write: view.writes[write].id,
                    by: view.writes[by].id,
                    seen_by: earlier.id,
                };
                (evidence, finding)
            });
        }
    }
}

/// Whether a read showed that a write is superseded.
fn lacks(read: &ReadView<'_>, write: usize) -> bool {
    read.visible_must.contains(write) && !read.returned.contains(write)
}

/// The writes that final reads returned and some read showed as superseded, sorted, with the moment at which the first
/// such read completed. O(reads · writes that final reads returned / 64).
fn superseded(view: &KeyView<'_>) -> Vec<(usize, TimeNs)> {
    let mut last = WriteSet::EMPTY;
    for read in view.final_reads() {
        for write in read.returned.iter() {
            last.insert(write);
        }
    }
    let mut open: Vec<_> = last.words().collect();
    let mut by_end: Vec<_> = view.sound_reads().collect();
    by_end.sort_by_key(|read| read.completed);
    let mut superseded = Vec::new();
    for read in by_end {
        for (at, word) in &mut open {
            for bit in ones(*word & read.visible_must.word_at(*at)) {
                let write = *at * BITS + bit;
                if !read.returned.contains(write) {
                    superseded.push((write, read.completed));
                    *word ^= 1 << bit;
                }
            }
        }
    }
    superseded.sort_unstable();
    superseded
}

/// Whether some write had completed when a final read was invoked.
pub(super) fn follows_a_write(view: &KeyView<'_>, read: &ReadView<'_>) -> bool {
    let mut writes = view.writes.iter();
    writes.any(|write| view.precedes(write.id, read.id))
}

/// Why a write is due in a final read: `Some(None)` if it was acknowledged in time,
/// `Some(Some(read))` if this earlier read returned it. `None` if it is not due.
#[expect(clippy::option_option, reason = "no read and not due are two answers")]
pub(super) fn due(view: &KeyView<'_>, read: &ReadView<'_>, write: usize) -> Option<Option<OpId>> {
    if view.precedes(view.writes[write].id, read.id) {
        return Some(None);
    }
    let mut seen = view.returned_by(write);
    let seen = seen.find(|seen| view.precedes(seen.id, read.id))?;
    Some(Some(seen.id))
}

/// Reports the most informative missing write, and counts the others. That is the first one that no
/// other missing write supersedes; writes that are [`excused`] come last, since their proof is
/// longer.
fn report(view: &KeyView<'_>, read: &ReadView<'_>, missing: &[Missing], found: &mut Findings) {
    let mut superseded = WriteSet::EMPTY;
    for other in missing {
        if !excused(view, read, other.write) {
            superseded.union_with(&view.writes[other.write].covers_must);
        }
    }
    let rank = |missing: &Missing| {
        let write = missing.write;
        (excused(view, read, write), superseded.contains(write))
    };
    let first = (0..missing.len())
        .min_by_key(|at| rank(&missing[*at]))
        .unwrap_or(0);
    let ordered = missing.get(first).into_iter();
    let others = missing.iter().enumerate().filter(|(at, _)| *at != first);
    for missing in ordered.chain(others.map(|(_, missing)| missing)) {
        found.violated(|| {
            let missing_write = MissingWrite::of(view, read, missing.write).with(missing.seen_by);
            let finding = missing.finding(view, read.id, missing_write.ignored);
            missing_write.proves(finding)
        });
    }
}
