//! No lost update in the replica model, where provenance says nothing.
//!
//! **No lost update.** Every acknowledged write, and every write that an earlier read returned, is
//! in every final read: returned, or possibly superseded by something that is. `w` may supersede
//! `s` unless `s` was invoked after `w` completed, or both clocks were reported and `clock(s)` is
//! not below `clock(w)`. A read that may leave tombstones out may have left out any delete that was
//! invoked before it completed, unless the delete's client already had the read's answer, or the read returned
//! a sibling whose clock is below the delete's: the store says itself that the delete replaced it. Whatever a
//! delete that was left out may supersede is excused too, whatever its clock.
//!
//! ```text
//! c1 at n1  write "a" ─ ok
//! c2 at n2                  write "b" ─ ok
//! c3 at n1                                  final read ─ ok ["a"]     "a" was complete before "b"
//! ```
//!
//! Sound for every store of this model that settles before final reads, and complete as stated:
//! where time and clocks leave open what a replica held, the store gets the benefit of the doubt.
//! Equal times do not order operations of different clients. Cost: O(writes · siblings) for each final
//! read that does not repeat its node's last answer, and for missing writes that were not
//! acknowledged, the reads that returned them.
//! Source: Burckhardt et al. 2014; see [`object_model`](crate::object_model).

use super::{
    Findings, Subject,
    clocks::reports,
    final_reads::{self, MissingWrites},
    preservation::{due, follows_a_write},
};
use crate::{
    history::OpId,
    siblings::{
        causality::{KeyView, ReadView},
        write_set::{NOTHING, WriteSet},
    },
    verdict::Finding,
};

/// The writes that final reads lack.
struct Lost<'s, 'v, 'h>(&'s Subject<'v, 'h>);

impl<'h> MissingWrites<'h> for Lost<'_, '_, 'h> {
    /// The write, and the read that returned it, if it was not acknowledged in time.
    type Missing = (usize, Option<OpId>);

    fn candidates<'a>(
        &'a self,
        read: &'a ReadView<'h>,
        due: &'a [u64],
    ) -> impl Iterator<Item = (usize, u64)> + 'a {
        let may_hide = hidden_with_their_past(self.0, read);
        let all = NOTHING.missing_words_of(due);
        all.filter_map(move |(at, word)| {
            let word = word & !may_hide.word_at(at);
            (word != 0).then_some((at, word))
        })
    }

    fn missing(&self, read: &ReadView<'h>, write: usize) -> Option<Self::Missing> {
        let is_missing = !holds(self.0, read, write);
        let seen_by = is_missing.then(|| due(self.0.view, read, write));
        Some((write, seen_by??))
    }

    fn report(&self, read: &ReadView<'h>, missing: &[Self::Missing], found: &mut Findings) {
        for &(write, seen_by) in missing {
            found.violated(|| {
                let finding = Finding::UpdateLost {
                    read: read.id,
                    write: self.0.view.writes[write].id,
                    seen_by,
                    ignored: None,
                };
                (evidence(self.0, read, write, seen_by), finding)
            });
        }
    }
}

pub(super) fn no_lost_update(subject: &Subject<'_, '_>, found: &mut Findings) {
    let view = subject.view;
    final_reads::judge(view, &Lost(subject), found, |read, _, found| {
        if follows_a_write(view, read) {
            found.tested();
        }
    });
}

/// The returned siblings that a delete replaced, by its clock.
fn replaced<'r>(
    subject: &'r Subject<'_, '_>,
    read: &'r ReadView<'_>,
    delete: usize,
) -> impl Iterator<Item = usize> + 'r {
    let below = move |sibling: &usize| subject.clocks.below(*sibling, delete) == Some(true);
    read.returned.iter().filter(below)
}

/// The deletes that a read may leave out, and what they may supersede.
fn hidden_with_their_past(subject: &Subject<'_, '_>, read: &ReadView<'_>) -> WriteSet {
    let view: &KeyView<'_> = subject.view;
    let mut held = WriteSet::EMPTY;
    if view.hides_deletes() {
        for (number, write) in view.writes.iter().enumerate() {
            let may_hide = view.hides(number) && view.may_hide(read, number);
            if may_hide && replaced(subject, read, number).next().is_none() {
                held.union_with(write.covers_may());
            }
        }
    }
    held
}

/// Whether the answering replica may have held a write, if no delete was left out.
fn holds(subject: &Subject<'_, '_>, read: &ReadView<'_>, write: usize) -> bool {
    let may_supersede = |by: usize| {
        subject.view.writes[by].covers_may().contains(write)
            && subject.clocks.below(write, by) != Some(false)
    };
    read.returned.contains(write) || read.returned.iter().any(may_supersede)
}

/// The operations that prove that a write was lost: the read, what it returned, and the answers
/// that reported clocks, if the proof depends on clocks.
fn evidence(
    subject: &Subject<'_, '_>,
    read: &ReadView<'_>,
    write: usize,
    seen_by: Option<OpId>,
) -> Vec<OpId> {
    let view = subject.view;
    let mut evidence: Vec<_> = view.ids(&read.returned).collect();
    evidence.extend([view.writes[write].id, read.id]);
    evidence.extend(seen_by);
    let mut by_clock: Vec<_> = read
        .returned
        .iter()
        .filter(|by| view.writes[*by].covers_may().contains(write))
        .collect();
    if view.hides(write) {
        by_clock.extend(replaced(subject, read, write));
    }
    if !by_clock.is_empty() {
        by_clock.push(write);
    }
    for write in by_clock {
        let shown = evidence.iter().any(|op| reports(subject, *op, write));
        let known = subject.clocks.known(write).filter(|_| !shown);
        evidence.extend(known.map(|known| known.reported_by));
    }
    evidence
}
