//! Linearizability of one key as a multi-value register, in O(n log n).
//!
//! **Definition.** There is one order of all acknowledged operations and some of those with an
//! unknown outcome, in which an operation that completed before another was invoked comes first,
//! and every read returns exactly those writes before it that no other write before it supersedes.
//! Linearizability is local, so each key is checked by itself. A write must supersede what its
//! context covers, and may supersede its client's earlier writes (`may`).
//!
//! **Criterion.** Draw an edge `a ⇒ b` when `a` completes before `b` is invoked, `w ⇒ r` when `w ∈
//! V(r)`, and `r ⇒ w` when `w ∉ V(r)` and `w` is acknowledged or visible to another read. With no
//! thin air and dominance intact, the history is linearizable iff this graph is acyclic. The graph
//! is never built:
//!
//! 1. The visible sets of a linearizable history form a chain under inclusion. Sorted by size,
//!    neighbours must nest. Two that do not are the counterexample: each read lacks a write that
//!    the other saw.
//! 2. Reads with equal sets form one class. A read has the rank of its class. A write has the rank
//!    just before the first class that holds it, or after all classes when none does.
//! 3. Sweep by time: no operation may be invoked after the completion of another whose rank is
//!    larger.
//!
//! `V` is `V_may`, which includes a client's earlier writes: each completes before the client's
//! next write is invoked, so it comes first in any order. An earlier write with an unknown outcome
//! that no read returned is dropped from all `V`, since it may never have happened.
//!
//! Where clients do not wait for answers, a write in `V_may` may have taken effect after the read.
//! There a conflict counts only when the graph itself has a cycle, with an edge `w ⇒ r` only for
//! writes that `r` returned (`linearizability/graph.rs`); if the graph is too large, the key is
//! left undecided. Where a write may have taken effect after its client's next (`late_writes.rs`),
//! a read that depends on it is known only as an interval. Such reads are left out, which is sound:
//! removing a read from an order leaves an order. Where reads may leave tombstones out, a delete
//! that was acknowledged before a read precedes it in any order, so the read certainly saw it. If
//! it is unknown whether some read saw a delete, its `V` is only an interval, and the key is
//! `Unknown`.
//!
//! It is unknown whether a read saw a delete if the read may omit the delete, the delete does not precede the read, and
//! no returned sibling may supersede the delete. In a key with late writes, the last condition is that no returned
//! sibling must supersede the delete.
//!
//! ```text
//! c1  write "a" ─ ok
//! c2                  read ─ ok []          "a" was acknowledged before
//! ```
//!
//! Sound, and complete under `must`. Under `may` each read is explained independently. Assume that
//! a read of `["b"]` is possible only if a blind write of `b` superseded its client's earlier `a`,
//! and a later read of `["a", "b"]` only if it did not: that is not reported. Evidence is a
//! shortest reason for the first conflict. No search is needed because a read determines what it
//! saw (docs/models/siblings.md, "What a read saw" and "Linearizability"). Sources: Herlihy & Wing 1990;
//! Burckhardt et al. 2014.

mod graph;

use std::borrow::Cow;

use super::{CheckInput, Findings};
use crate::{
    history::{OpId, Status},
    siblings::{
        causality::{KeyView, OpView, ReadView, WriteView},
        pending::AtOnce,
        provenance::{OpKind, Place},
        ranks::{Ranks, conflicts},
        write_set::WriteSet,
    },
    verdict::{Reason, SiblingFinding},
};

pub(super) fn linearizability(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    if view.leaves_deletes_open() {
        return found.leave_open(Reason::HiddenTombstones);
    }
    let mut reads = considered(view);
    reads.sort_by_key(|read| read.seen.len());
    found.tested_times(reads.len() as u64);
    let mut conflicts = Findings::default();
    let mut nested = true;
    for pair in reads.windows(2) {
        let [smaller, larger] = pair else { continue };
        if !smaller.seen.is_subset(&larger.seen) {
            nested = false;
            report_crossing(view, smaller, larger, &mut conflicts);
        }
    }
    let ordered = nested && Ranking::new(view, &reads).sweep(&mut conflicts);
    if !ordered && view.has_open_writes() {
        match graph::find_cycle(view, &reads) {
            graph::GraphResult::Acyclic => {
                cov_mark::hit!(the_graph_clears_a_conflict);
                return;
            }
            graph::GraphResult::Cycle(evidence, finding) => {
                conflicts.first = None;
                conflicts.violated(|| (evidence, finding));
            }
            graph::GraphResult::Unknown => return found.leave_open(Reason::TooManyOperations),
        }
    }
    (found.first, found.more) = (conflicts.first, conflicts.more);
}

/// A read that has to be in the order, and the writes that it is taken to have seen.
struct OrderedRead<'v, 'h> {
    read: &'v ReadView<'h>,
    /// The number of the read.
    number: usize,
    seen: Cow<'v, WriteSet>,
}

/// The reads that have to be in the order. What they saw excludes writes that may never have
/// happened.
fn considered<'v, 'h>(view: &'v KeyView<'h>) -> Vec<OrderedRead<'v, 'h>> {
    let reads = || {
        let numbered = view.reads.iter().enumerate();
        numbered.filter(|(_, read)| read.sound && read.in_order)
    };
    // The only writes in any `V` that no read returned are those that a client's later writes may
    // supersede.
    let earlier = view.writes.iter().filter_map(WriteView::previous);
    let unknown = earlier.filter(|write| !view.writes[*write].acknowledged());
    let mut dropped: WriteSet = unknown.collect();
    if !dropped.is_empty() {
        let returned = reads().flat_map(|(_, read)| read.returned.iter());
        dropped.subtract(&returned.collect());
    }
    let seen = |read: &'v ReadView<'_>| {
        let mut seen = Cow::Borrowed(read.visible_may());
        if dropped.intersects(&seen) {
            seen.to_mut().subtract(&dropped);
        }
        seen
    };
    let reads = reads().map(|(number, read)| OrderedRead {
        read,
        number,
        seen: seen(read),
    });
    reads.collect()
}

/// Reports two reads that each lack a write that the other saw; preferably a write that the other
/// returned.
///
/// The larger read alone is to blame if it lacks a write that was acknowledged in time, and the
/// smaller read returned nothing that the larger one did not see.
fn report_crossing(
    view: &KeyView<'_>,
    smaller: &OrderedRead<'_, '_>,
    larger: &OrderedRead<'_, '_>,
    found: &mut Findings,
) {
    if smaller.read.returned.is_subset(&larger.seen) {
        let in_time = |write: &usize| view.precedes(view.writes[*write].id, larger.read.id);
        let mut lacks = smaller.seen.difference(&larger.seen);
        if let Some(missed) = lacks.find(in_time) {
            return missed_write(&view.writes[missed], larger.read, view, found);
        }
    }
    let only = |one: &OrderedRead<'_, '_>, other: &OrderedRead<'_, '_>| {
        let returned = one.read.returned.difference(&other.seen).next();
        returned.or_else(|| one.seen.difference(&other.seen).next())
    };
    let Some(one) = only(smaller, larger) else {
        return;
    };
    let Some(other) = only(larger, smaller) else {
        return;
    };
    let smaller = smaller.read;
    let larger = larger.read;
    found.violated(|| {
        let mut evidence = vec![smaller.id, larger.id];
        let returned = view
            .ids(&smaller.returned)
            .chain(view.ids(&larger.returned));
        evidence.extend(returned);
        let writes = [view.writes[one].id, view.writes[other].id];
        evidence.extend(writes);
        for write in [one, other] {
            evidence.extend(show_applied(view, write, [smaller, larger]));
        }
        evidence.extend(disproof(view, larger, one));
        evidence.extend(disproof(view, smaller, other));
        add_order_witnesses(view, &mut evidence);
        (
            evidence,
            SiblingFinding::ReadsCross {
                reads: [smaller.id, larger.id],
                writes,
            },
        )
    });
}

/// The rank of every operation of a key in any linearization.
struct Ranking<'v, 'h> {
    view: &'v KeyView<'h>,
    ranks: Ranks,
}

impl<'v, 'h> Ranking<'v, 'h> {
    /// Ranks the operations, given the reads in an order in which what they saw nests.
    fn new(view: &'v KeyView<'h>, ordered: &[OrderedRead<'v, 'h>]) -> Self {
        let ordered = ordered.iter().map(|read| (read.number, &*read.seen));
        let size = [view.writes.len(), view.reads.len()];
        let ranks = Ranks::of(ordered, size, |write| view.writes[write].acknowledged());
        Self { view, ranks }
    }

    /// Looks for an operation that was invoked after the completion of one with a larger rank.
    /// Returns false when it finds one.
    ///
    /// At equal times only a client's own order and the sources of a context order operations.
    fn sweep(&self, found: &mut Findings) -> bool {
        let provenance = self.view.provenance();
        let key = self.view.key;
        let (ids, ops) = provenance.records(key);
        let rank = |place: Place| {
            let op = &ops[place.at()];
            match op.kind {
                OpKind::Nothing => None,
                OpKind::Write => self.ranks.write(op.slot.at()),
                OpKind::Read => self.ranks.read(op.slot.at()),
            }
        };
        let mut own = AtOnce::default();
        let nearby = |place: Place| {
            let op = &ops[place.at()];
            let at_once = own.at(op.session.at(), op.invoked).max();
            let at_once = at_once.map(|(_, last)| last);
            if op.status == Status::Ok {
                own.push(op.session.at(), op.over, (rank(place), place));
            }
            at_once.into_iter().chain(provenance.source_places(key, op))
        };
        let mut ordered = true;
        for (first, second) in conflicts(ops, &rank, nearby) {
            ordered = false;
            self.report(ids[first.at()], ids[second.at()], found);
        }
        ordered
    }

    /// Reports that `first` completed before `second` was invoked, but has the larger rank.
    fn report(&self, first: OpId, second: OpId, found: &mut Findings) {
        let view = self.view;
        let Some(first_node) = view.op_view(first) else {
            return;
        };
        let Some(second_node) = view.op_view(second) else {
            return;
        };
        match (first_node, second_node) {
            (OpView::Write(_, missed), OpView::Read(_, read)) => {
                missed_write(missed, read, view, found);
            }
            (OpView::Read(_, earlier), OpView::Read(_, read)) => {
                let gone = || earlier.returned.difference(read.visible_may());
                let acknowledged = |write: &usize| view.precedes(view.writes[*write].id, read.id);
                let more = || earlier.visible_may().difference(read.visible_may());
                if let Some(missed) = gone().chain(more()).find(acknowledged) {
                    return missed_write(&view.writes[missed], read, view, found);
                }
                let Some(write) = gone().next() else { return };
                found.violated(|| {
                    let mut evidence = vec![earlier.id, read.id];
                    evidence.extend(view.ids(&earlier.returned).chain(view.ids(&read.returned)));
                    evidence.extend(disproof(view, read, write));
                    add_order_witnesses(view, &mut evidence);
                    let finding = SiblingFinding::ReadWentBack {
                        earlier: earlier.id,
                        read: read.id,
                        write: view.writes[write].id,
                        ignored: ignored(view, read, write),
                    };
                    (evidence, finding)
                });
            }
            (OpView::Write(_, missed), OpView::Write(number, saw)) => {
                let Some(read) = self.ranks.first_to_see(number) else {
                    return;
                };
                let read = &view.reads[read];
                if view.precedes(missed.id, read.id) {
                    return missed_write(missed, read, view, found);
                }
                let later = |write: &usize| view.precedes(missed.id, view.writes[*write].id);
                let witness = Some(number).filter(|number| read.returned.contains(*number));
                let witness = witness.or_else(|| read.returned.iter().find(later));
                let saw = witness.map_or(saw.id, |write| view.writes[write].id);
                found.violated(|| {
                    let mut evidence = vec![missed.id, saw, read.id];
                    evidence.extend(view.ids(&read.returned));
                    let mut refuted = None;
                    if let Some(OpView::Write(missed, _)) = view.op_view(first) {
                        evidence.extend(disproof(view, read, missed));
                        refuted = ignored(view, read, missed);
                    }
                    add_order_witnesses(view, &mut evidence);
                    let finding = SiblingFinding::WritesReordered {
                        read: read.id,
                        missed: missed.id,
                        saw,
                        ignored: refuted,
                    };
                    (evidence, finding)
                });
            }
            // A read cannot have seen a write that was invoked after it completed.
            (OpView::Read(..), OpView::Write(..)) => {}
        }
    }
}

/// Reports that a read lacks a write that was acknowledged before it was invoked.
fn missed_write(
    write: &WriteView<'_>,
    read: &ReadView<'_>,
    view: &KeyView<'_>,
    found: &mut Findings,
) {
    found.violated(|| {
        let mut evidence = vec![write.id, read.id];
        evidence.extend(view.ids(&read.returned));
        let mut refuted = None;
        if let Some(OpView::Write(write, _)) = view.op_view(write.id) {
            evidence.extend(disproof(view, read, write));
            refuted = ignored(view, read, write);
        }
        add_order_witnesses(view, &mut evidence);
        let finding = SiblingFinding::WriteMissed {
            read: read.id,
            write: write.id,
            ignored: refuted,
        };
        (evidence, finding)
    });
}

/// The returned sibling that proves that a read did not see a write, where the write might
/// otherwise count as superseded.
fn ignored(view: &KeyView<'_>, read: &ReadView<'_>, write: usize) -> Option<OpId> {
    let sibling = view.refuted_by(read, write)?;
    Some(view.writes[sibling].id)
}

/// The proof that a read did not see a write that might otherwise count as superseded in it.
fn disproof(view: &KeyView<'_>, read: &ReadView<'_>, write: usize) -> Vec<OpId> {
    let sibling = view.refuted_by(read, write);
    sibling.map_or(Vec::new(), |sibling| view.proof(sibling, write))
}

/// A read that proves that a write took effect, with what it returned. Empty if no such proof is
/// needed: the write was acknowledged, or one of `reads` returned it.
fn show_applied(view: &KeyView<'_>, write: usize, reads: [&ReadView<'_>; 2]) -> Vec<OpId> {
    let returns = |read: &&ReadView<'_>| read.returned.contains(write);
    if view.writes[write].acknowledged() || reads.iter().any(returns) {
        return Vec::new();
    }
    let read = view.returned_by(write).find(|read| read.in_order);
    let shows = read.map(|read| view.ids(&read.returned).chain([read.id]));
    shows.into_iter().flatten().collect()
}

/// Adds the reads that prove that writes did not take effect after their clients' next writes,
/// where the evidence depends on that.
fn add_order_witnesses(view: &KeyView<'_>, evidence: &mut Vec<OpId>) {
    let mut witnesses = Vec::new();
    for &first in evidence.iter() {
        for &later in evidence.iter() {
            let Some(OpView::Write(write, _)) = view.op_view(first) else {
                continue;
            };
            let Some(OpView::Write(next, _)) = view.op_view(later) else {
                continue;
            };
            let Some(order_witness) = view.order_witness(write, next) else {
                continue;
            };
            let returned = |op: &OpId| match view.op_view(*op) {
                Some(OpView::Read(_, read)) => Some(read).filter(|r| r.returned.contains(write)),
                _ => None,
            };
            let mut reads = evidence.iter().filter_map(returned);
            let mut lacking = reads.clone().filter(|r| !r.visible_may().contains(next));
            let Some(lacks) = lacking.next() else {
                continue;
            };
            if !reads.any(|read| view.precedes(read.id, later)) {
                let covers = &view.writes[next].covers_must;
                match lacks.returned.iter().find(|w| covers.contains(*w)) {
                    Some(sibling) => witnesses.extend(view.proof(sibling, next)),
                    None => witnesses.push(order_witness),
                }
            }
        }
    }
    evidence.extend(witnesses);
}
