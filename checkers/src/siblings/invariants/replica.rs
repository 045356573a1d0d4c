//! No lost update and sibling preservation in the replica model.
//!
//! **No lost update.** Every acknowledged write, and every write that an earlier read returned, is
//! in every final read: returned, or possibly superseded by something that is. `w` may supersede
//! `s` unless `s` is outside its upper bound (`causality/replica.rs`), or both clocks were reported and `clock(s)` is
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
//! In an observed register, any write may win over a concurrent one, whatever their times. It may not win over a write
//! that must supersede it, or that its node accepted later. If the two versions are concurrent, it may win only if the
//! dialect file sets `siblings = false`.
//!
//! **Sibling preservation.** No write is missing in this way beside a returned one such that neither may supersede the
//! other.
//!
//! Sound for every store of this model that settles before final reads, and complete as stated:
//! where time and clocks leave open what a replica held, the store gets the benefit of the doubt.
//! Equal times do not order operations of different clients. Cost: O(writes · siblings) for each final
//! read that does not repeat its node's last answer, and for missing writes that were not
//! acknowledged, the reads that returned them.
//! Source: Burckhardt et al. 2014; see [`object_model`](crate::object_model).

use super::{
    CheckInput, Findings,
    clocks::reports,
    final_reads::{self, MissingWrites},
    preservation::{Missing, due, follows_a_write},
};
use crate::{
    history::OpId,
    siblings::{
        causality::{KeyView, ReadView},
        semantics::Semantics,
        write_set::{NOTHING, WriteSet},
    },
};

/// The writes that final reads lack.
struct LostWrites<'s, 'v, 'h> {
    input: &'s CheckInput<'v, 'h>,
    /// Whether only those count that are concurrent with a returned write.
    only_siblings: bool,
}

impl<'h> MissingWrites<'h> for LostWrites<'_, '_, 'h> {
    type Missing = Missing;

    fn candidates<'a>(
        &'a self,
        read: &'a ReadView<'h>,
        due: &'a [u64],
    ) -> impl Iterator<Item = (usize, u64)> + 'a {
        let may_hide = hidden_with_their_past(self.input, read);
        let all = NOTHING.missing_words_of(due);
        all.filter_map(move |(at, word)| {
            let word = word & !may_hide.word_at(at);
            (word != 0).then_some((at, word))
        })
    }

    fn missing(&self, read: &ReadView<'h>, write: usize) -> Option<Missing> {
        let input = self.input;
        if holds(input, read, write) {
            return None;
        }
        let seen_by = due(input.view, read, write)?;
        let beside = if self.only_siblings {
            Some(concurrent_sibling(input, read, write)?)
        } else {
            None
        };
        Some(Missing {
            write,
            seen_by,
            beside,
        })
    }

    fn report(&self, read: &ReadView<'h>, missing: &[Missing], found: &mut Findings) {
        let view = self.input.view;
        for missing in missing {
            found.violated(|| {
                let mut evidence = evidence(self.input, read, missing.write, missing.seen_by);
                let ignored = superseded_sibling(view, read, missing.write);
                if let Some(ignored) = ignored {
                    evidence.extend(view.proof(ignored, missing.write));
                }
                let ignored = ignored.map(|sibling| view.writes[sibling].id);
                (evidence, missing.finding(view, read.id, ignored))
            });
        }
    }
}

pub(super) fn no_lost_update(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let lost = LostWrites {
        input,
        only_siblings: false,
    };
    final_reads::check_all(view, &lost, found, |read, _, found| {
        if follows_a_write(view, read) {
            found.tested();
        }
    });
}

pub(super) fn sibling_preservation(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let lost = LostWrites {
        input,
        only_siblings: true,
    };
    final_reads::check_all(input.view, &lost, found, |read, lacks, found| {
        // Siblings are no test unless they are known to be concurrent.
        let is_required = |write| concurrent_sibling(input, read, write).is_some();
        if lacks || read.returned.iter().any(is_required) {
            found.tested();
        }
    });
}

/// Whether the upper bound and the clocks allow `by` to supersede `write`.
fn may_supersede(input: &CheckInput<'_, '_>, by: usize, write: usize) -> bool {
    let upper = &input.view.writes[by];
    upper.covers_must.contains(write)
        || upper.covers_may().contains(write) && input.clocks.below(write, by) != Some(false)
}

/// A returned write that is certainly concurrent with `write`.
fn concurrent_sibling(
    input: &CheckInput<'_, '_>,
    read: &ReadView<'_>,
    write: usize,
) -> Option<usize> {
    read.returned.iter().find(|&sibling| {
        sibling != write
            && !may_supersede(input, sibling, write)
            && !may_supersede(input, write, sibling)
    })
}

/// A returned write that `write` must supersede, which proves that the replica did not hold `write`.
fn superseded_sibling(view: &KeyView<'_>, read: &ReadView<'_>, write: usize) -> Option<usize> {
    let covers = &view.writes[write].covers_must;
    read.returned
        .iter()
        .find(|sibling| covers.contains(*sibling))
}

/// The returned siblings that a delete replaced, by its clock.
fn replaced<'r>(
    input: &'r CheckInput<'_, '_>,
    read: &'r ReadView<'_>,
    delete: usize,
) -> impl Iterator<Item = usize> + 'r {
    let below = move |sibling: &usize| input.clocks.below(*sibling, delete) == Some(true);
    read.returned.iter().filter(below)
}

/// The deletes that a read may leave out.
fn hidden<'r>(
    input: &'r CheckInput<'_, '_>,
    read: &'r ReadView<'_>,
) -> impl Iterator<Item = usize> + 'r {
    let view = input.view;
    view.hidden_deletes().filter(move |&delete| {
        view.may_hide(read, delete)
            && replaced(input, read, delete).next().is_none()
            && superseded_sibling(view, read, delete).is_none()
    })
}

/// The deletes that a read may leave out, and what they may supersede.
fn hidden_with_their_past(input: &CheckInput<'_, '_>, read: &ReadView<'_>) -> WriteSet {
    let mut held = WriteSet::EMPTY;
    for delete in hidden(input, read) {
        held.union_with(input.view.writes[delete].covers_may());
    }
    held.subtract(read.refuted());
    held
}

/// Whether the answering replica may have held a write that no omitted delete supersedes.
fn holds(input: &CheckInput<'_, '_>, read: &ReadView<'_>, write: usize) -> bool {
    read.visible_must.contains(write)
        || superseded_sibling(input.view, read, write).is_none()
            && (read
                .returned
                .iter()
                .any(|by| may_supersede(input, by, write))
                || may_lose_conflict(input, read, write))
}

/// Whether a register may have resolved a conflict against `write`.
fn may_lose_conflict(input: &CheckInput<'_, '_>, read: &ReadView<'_>, write: usize) -> bool {
    let view = input.view;
    let clocks = input.clocks;
    let Semantics::Register { is_declared } = view.semantics() else {
        return false;
    };
    let loser = &view.writes[write];
    let may_win = |by: usize| {
        let winner = &view.writes[by];
        let is_older = loser.covers_must.contains(by)
            || winner.node == loser.node && view.precedes(winner.id, loser.id);
        // A store that reports concurrent versions has to keep both, unless it declares otherwise.
        let clocks_allow = clocks
            .below(by, write)
            .is_none_or(|is_below| is_declared && !is_below);
        !is_older && clocks_allow
    };
    match read.returned.len() {
        0 => hidden(input, read).any(may_win),
        _ => read.returned.iter().any(may_win),
    }
}

/// The operations that prove that a write was lost: the read, what it returned, and the answers
/// that reported clocks, if the proof depends on clocks.
fn evidence(
    input: &CheckInput<'_, '_>,
    read: &ReadView<'_>,
    write: usize,
    seen_by: Option<OpId>,
) -> Vec<OpId> {
    let view = input.view;
    let mut evidence: Vec<_> = view.ids(&read.returned).collect();
    evidence.extend([view.writes[write].id, read.id]);
    evidence.extend(seen_by);
    if view.semantics() == Semantics::MultiValue {
        let writes = read.returned.iter().chain([write]);
        evidence.extend(writes.flat_map(|write| view.writes[write].sources));
    }
    let mut by_clock: Vec<_> = read
        .returned
        .iter()
        .filter(|by| view.writes[*by].covers_may().contains(write))
        .collect();
    if view.hides(write) {
        by_clock.extend(replaced(input, read, write));
    }
    if !by_clock.is_empty() {
        by_clock.push(write);
    }
    for write in by_clock {
        let is_in_evidence = evidence.iter().any(|op| reports(input, *op, write));
        if !is_in_evidence {
            evidence.extend(input.clocks.known(write).map(|known| known.reported_by));
        }
    }
    evidence
}
