//! Causality over all keys: nobody sees an effect without its causes.
//!
//! **Definition.** `hb` is the transitive closure of program order (an acknowledged operation had
//! completed when its client invoked another, on whatever keys) and visibility (a read returned a
//! write); `happens_before.rs` computes it. It has no cycle, and every write of a key that happened
//! before a read of the key, or before a write that the read returned, is in `V` of that read:
//! returned, or superseded by what is.
//!
//! **Choices.** A write with an unknown outcome orders nothing until a read returns it. A context
//! that another client obtained orders nothing beyond its own key. `V` is `V_may`: a write that may
//! have been superseded does not count as missing. With no thin air, cycles can only hide where
//! operations share one instant of a coarse clock.
//!
//! ```text
//! c1  write k1 "a" ─ ok   write k2 "b" ─ ok
//! c2                                         read k2 ─ ok ["b"]   read k1 ─ ok []
//! ```
//!
//! Sound for every store of siblings; complete for the definition under `must`. The check is
//! polynomial because a read of a multi-value register returns all siblings: each read says what it
//! saw, so nothing has to be searched (for the cost with plain registers see Bouajjani et al.
//! 2017). Cost: that of `happens_before.rs`, and one comparison for each read and sibling. What a
//! read lacks is first compared with an upper bound ([`ChainClocks`]), which suffices for most keys.
//! The next comparison is between what two reads held; only if that is inconclusive
//! (`happens_before/bounds.rs`), a set of what happened before is compared with what a read held.
//! Evidence holds a shortest chain from the cause to the effect. Sources: Lamport 1978; Ahamad et
//! al. 1995; Burckhardt et al. 2014; Bouajjani, Enea, Guerraoui, Hamza 2017.

mod pasts;

use super::{CheckInput, Findings, missing_write::MissingWrite};
use crate::{
    history::OpId,
    index::number,
    siblings::{
        causality::{KeyView, OpView, ReadView},
        happens_before::{
            ChainClocks, HappensBefore,
            bounds::{Bounds, MAX_MISSING, PastCoverage, VisibleSets},
        },
        provenance::OpRecord,
    },
    verdict::SiblingFinding,
};
use pasts::Pasts;

pub(super) fn causality(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let Some(causes) = input.causes else { return };
    let chain_clocks = causes.chain_clocks();
    if let Some(tested) = chain_clocks.and_then(|clocks| test_with_chain_clocks(view, clocks)) {
        return found.tested_times(tested);
    }
    let Some(before) = causes.exactly() else {
        return;
    };
    let mut checker = PastChecker::new(view, before);
    for (_, record) in view.records() {
        let coverage = checker.take(record);
        if let Some(OpView::Read(_, read)) = view.op_view_of(record) {
            record_coverage(view, before, read, coverage, found);
        }
    }
    for (number, read) in view.reads.iter().enumerate().filter(|(_, read)| read.sound) {
        for write in read.returned.iter() {
            let coverage = checker.coverage_of_returned(write, number);
            record_coverage(view, before, read, coverage, found);
        }
    }
    for &(read, write) in before.circular() {
        let here = view.operation(read).key == view.key;
        if here && matches!(view.op_view(read), Some(OpView::Read(_, read)) if read.sound) {
            found.violated_if(|| cycle(view, before, read, write));
        }
    }
}

/// The largest number of missing writes that are compared with chain clocks, per operation.
const MAX_COMPARISONS_PER_OPERATION: usize = 16;

/// The number of tests, if every sound read may have held all that its chain clock holds, and so
/// all that happened before it. `None` does not mean that anything is wrong.
fn test_with_chain_clocks(view: &KeyView<'_>, clocks: &ChainClocks) -> Option<u64> {
    let place = |op: OpId| view.provenance().place(op);
    let has_past = |op: OpId| u64::from(clocks.has_past(place(op)));
    let mut earlier = 0;
    let mut tested = 0;
    let mut comparisons_left =
        MAX_COMPARISONS_PER_OPERATION * (view.writes.len() + view.reads.len());
    for (_, record) in view.records() {
        let read = match view.op_view_of(record) {
            Some(OpView::Read(_, read)) if read.sound => read,
            Some(OpView::Write(write, _)) if write < view.traced => {
                earlier = write + 1;
                continue;
            }
            _ => continue,
        };
        tested += has_past(read.id);
        tested += view.ids(&read.returned).map(has_past).sum::<u64>();
        let known = clocks.known_after(place(read.id));
        // What happened before a read was invoked before it, or before a write that it returned.
        let end = read.returned.iter().fold(earlier, usize::max);
        for write in read.visible_may().missing(end) {
            comparisons_left = comparisons_left.checked_sub(1)?;
            let write = &view.writes[write];
            if known.may_hold(place(write.id), write.client) {
                return None;
            }
        }
    }
    Some(tested)
}

/// Decides whether reads of the key may have held what happened before: quickly where the bounds
/// suffice, otherwise with exact sets.
struct PastChecker<'v, 'h> {
    view: &'v KeyView<'h>,
    before: &'v HappensBefore,
    bounds: Bounds,
    pasts: Option<Pasts>,
}

impl<'v, 'h> PastChecker<'v, 'h> {
    fn new(view: &'v KeyView<'h>, before: &'v HappensBefore) -> Self {
        Self {
            view,
            before,
            bounds: Bounds::new(view.writes.len(), view.reads.len()),
            pasts: None,
        }
    }

    /// Processes the next operation, in the order of invocation. If it is a sound read, tells
    /// whether it may have held all that happened before it.
    fn take(&mut self, op: &OpRecord) -> PastCoverage {
        let view = self.view;
        let session = op.session.at();
        let delta = Delta::of(view, self.before, op);
        let writes = delta.writes().map(number);
        self.bounds.add(session, delta.as_known_at, writes);
        match view.op_view_of(op) {
            Some(OpView::Write(write, _)) => self.bounds.keep(session, write, view),
            Some(OpView::Read(slot, read)) if read.sound => {
                let coverage = self.bounds.test_read(session, slot, view);
                if coverage != PastCoverage::InDoubt {
                    return coverage;
                }
                let held = read.visible_may();
                let past = self.pasts().read_past(slot);
                let holds = past.is_subset(held);
                let lacked: Vec<_> = if holds {
                    Vec::new()
                } else {
                    let lacked = past.difference(held).map(number);
                    lacked.take(MAX_MISSING + 1).collect()
                };
                self.bounds.record_missing(session, slot, lacked);
                return coverage_of(holds);
            }
            _ => {}
        }
        PastCoverage::EmptyPast
    }

    /// Whether a read may have held all that happened before a write that it returned.
    fn coverage_of_returned(&mut self, write: usize, read: usize) -> PastCoverage {
        let view = self.view;
        match self.bounds.test_write(write, read, view) {
            PastCoverage::InDoubt => {
                let held = view.reads[read].visible_may();
                coverage_of(self.pasts().write_past(write).is_subset(held))
            }
            coverage => coverage,
        }
    }

    fn pasts(&mut self) -> &Pasts {
        let (view, before) = (self.view, self.before);
        self.pasts.get_or_insert_with(|| Pasts::of(view, before))
    }
}

impl VisibleSets for KeyView<'_> {
    fn holds(&self, read: usize, write: usize) -> bool {
        self.reads[read].visible_may().contains(write)
    }

    fn holds_all(&self, read: usize, other: usize) -> bool {
        let other = self.reads[other].visible_may();
        other.is_subset(self.reads[read].visible_may())
    }

    fn covers_all(&self, write: usize, read: usize) -> bool {
        let held = self.reads[read].visible_may();
        held.is_subset(&self.writes[write].covers_must)
    }
}

const fn coverage_of(holds: bool) -> PastCoverage {
    if holds {
        PastCoverage::HeldAll
    } else {
        PastCoverage::Lacked
    }
}

/// What an operation's client has learnt about the key since its previous operation there.
struct Delta<'v, 'h> {
    view: &'v KeyView<'h>,
    before: &'v HappensBefore,
    /// A write: the client now knows it, and all that the write's client knew about the key at its
    /// invocation.
    as_known_at: Option<usize>,
    writes: &'v [u32],
    reads: &'v [u32],
}

impl<'v, 'h> Delta<'v, 'h> {
    fn of(view: &'v KeyView<'h>, before: &'v HappensBefore, op: &OpRecord) -> Self {
        let delta = before.deltas(view.key).of(op);
        Self {
            view,
            before,
            as_known_at: delta.as_known_at,
            writes: delta.writes,
            reads: delta.reads,
        }
    }

    /// The acknowledged writes, and those that only reads reveal.
    fn writes(&self) -> impl Iterator<Item = usize> {
        let reads = self
            .reads
            .iter()
            .map(|read| &self.view.reads[*read as usize]);
        let revealed = reads.filter(|read| read.sound).flat_map(|read| {
            let is_only_revealed =
                |write: &usize| !self.before.is_plain(self.view.writes[*write].id);
            read.returned.iter().filter(is_only_revealed)
        });
        self.writes
            .iter()
            .map(|write| *write as usize)
            .chain(revealed)
    }
}

/// Counts a test of a read, and reports a violation if the read lacks a cause.
fn record_coverage(
    view: &KeyView<'_>,
    before: &HappensBefore,
    read: &ReadView<'_>,
    coverage: PastCoverage,
    found: &mut Findings,
) {
    if coverage != PastCoverage::EmptyPast {
        found.tested();
    }
    if coverage == PastCoverage::Lacked {
        report(view, before, read, found);
    }
}

/// Reports the nearest write, among those that happened before a read or before what it returned,
/// that the read lacks.
fn report(view: &KeyView<'_>, before: &HappensBefore, read: &ReadView<'_>, found: &mut Findings) {
    found.violated_if(|| {
        let missing = |op: OpId| match view.op_view(op) {
            Some(OpView::Write(number, _)) if !read.visible_may().contains(number) => Some(number),
            _ => None,
        };
        let here = |op: OpId| view.operation(op).key == view.key;
        let is_cause = |op: OpId| here(op) && missing(op).is_some();
        let chain = before.chain(view.provenance(), is_cause, read.id)?;
        let write = missing(*chain.first()?)?;
        let missing_write = MissingWrite::of(view, read, write).with(with_answers(view, &chain));
        let read = read.id;
        let ignored = missing_write.ignored;
        let finding = SiblingFinding::CauseMissed {
            read,
            chain,
            ignored,
        };
        Some(missing_write.proves(finding))
    });
}

/// The proof that a read returned a write that happened after it.
fn cycle(
    view: &KeyView<'_>,
    before: &HappensBefore,
    read: OpId,
    write: OpId,
) -> Option<(Vec<OpId>, SiblingFinding)> {
    let chain = before.chain(view.provenance(), |op| op == read, write)?;
    let evidence = with_answers(view, &chain);
    Some((evidence, SiblingFinding::CausalCycle { read, chain }))
}

/// A chain of operations, together with the writes that they returned.
fn with_answers(view: &KeyView<'_>, chain: &[OpId]) -> Vec<OpId> {
    let returned = chain
        .iter()
        .flat_map(|op| crate::siblings::happens_before::returned(view.provenance(), *op));
    chain.iter().copied().chain(returned).collect()
}

#[cfg(test)]
mod tests;
