//! Computes the causal sets of a key in one sweep by time.
//!
//! The sets of a write are settled at its invocation (its sources have completed by then), those of
//! a read at its completion (what it returned has been invoked by then). Where clocks are so coarse
//! that both fall on one instant, the operations of that instant are settled in the order of their
//! dependencies. If the instant has deletes that reads may leave out, reads and deletes may depend
//! on each other in a circle, so its sets are recomputed until nothing changes. The same is done
//! for the whole key when a client's write may take effect late. Cost: one union of sets for each
//! source and sibling, and again for each such round.

use std::collections::{BTreeMap, BTreeSet};

use super::{Edge, KeyView, OpView, ReturnedWrites, SiblingWrites};
use crate::{
    history::{OpId, TimeNs},
    index::number,
    object_model::ObjectModel,
    siblings::{provenance::Slot, write_set::WriteSet},
};

/// How often the operations of an instant are tried one after another, before their dependencies are
/// listed.
const ROUNDS: usize = 3;

/// The moment at which the causal sets of an operation are settled.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SettlingEvent {
    pub(super) time: TimeNs,
    pub(super) op: OpId,
    pub(super) slot: Slot,
    pub(super) is_read: bool,
}

impl SettlingEvent {
    fn slot(self) -> usize {
        self.slot.at()
    }
}

impl KeyView<'_> {
    /// Settles the operations of one instant: each after those that it depends on, and reads after
    /// all writes that they may have seen.
    ///
    /// A read does not wait for the deletes that it may leave out; what those add to it is added
    /// afterwards.
    ///
    /// Correct operations cannot wait for each other in a circle: that would mean that a read
    /// returned a write whose context was made of that very read. Such a sibling is treated as out
    /// of thin air.
    ///
    /// `left` is an empty list, which is emptied again: most instants have few operations, and a new list for each
    /// would cost more than settling them.
    pub(super) fn settle_instant(
        &mut self,
        events: &[SettlingEvent],
        left: &mut Vec<SettlingEvent>,
    ) {
        if let [event] = events {
            return self.settle(*event);
        }
        // Most often a client goes on at the instant at which it gets an answer. Then two rounds are
        // enough.
        left.extend_from_slice(events);
        for _ in 0..ROUNDS {
            for of_reads in [false, true] {
                left.retain(|event| {
                    let is_next =
                        event.is_read == of_reads && self.unsettled(*event).next().is_none();
                    if is_next {
                        self.settle(*event);
                    }
                    !is_next
                });
            }
        }
        self.settle_in_order(left);
        left.clear();
        let any_delete = |event: &SettlingEvent| !event.is_read && self.hides(event.slot());
        if events.iter().any(any_delete) {
            while self.widen(events) {}
        }
    }

    fn settle_in_order(&mut self, events: &[SettlingEvent]) {
        let mut awaited_by: BTreeMap<OpId, Vec<usize>> = BTreeMap::new();
        let mut waits = vec![0; events.len()];
        // Each is a pair, writes first and reads second: all operations left, and those that are
        // ready.
        let [mut left, mut ready] = [(); 2].map(|()| [BTreeSet::new(), BTreeSet::new()]);
        for (at, event) in events.iter().enumerate() {
            let unsettled: Vec<_> = self.unsettled(*event).collect();
            waits[at] = unsettled.len();
            let kind = usize::from(event.is_read);
            left[kind].insert(at);
            if unsettled.is_empty() {
                ready[kind].insert(at);
            }
            for op in unsettled {
                awaited_by.entry(op).or_default().push(at);
            }
        }
        loop {
            let next = ready.iter_mut().find_map(BTreeSet::pop_first);
            let next = next.or_else(|| left[1].first().or(left[0].first()).copied());
            let Some(at) = next else { return };
            let event = events[at];
            left[usize::from(event.is_read)].remove(&at);
            self.settle(event);
            for waiting in awaited_by.remove(&event.op).unwrap_or_default() {
                waits[waiting] -= 1;
                let kind = usize::from(events[waiting].is_read);
                if waits[waiting] == 0 && left[kind].contains(&waiting) {
                    ready[kind].insert(waiting);
                }
            }
        }
    }

    /// The operations that `event` depends on and that are not settled yet.
    fn unsettled(&self, event: SettlingEvent) -> impl Iterator<Item = OpId> {
        let slot = event.slot();
        let write = |write: usize| OpView::Write(write, &self.writes[write]);
        let returned = event.is_read.then(|| &self.reads[slot].siblings);
        let returned = returned.into_iter().flat_map(SiblingWrites::writes);
        let known = (!event.is_read).then_some(slot).into_iter();
        let known = known.flat_map(move |slot| {
            let is_at_once = move |last: &OpView<'_, '_>| last.completed() == Some(event.time);
            let last = self.before(slot).filter(is_at_once);
            let sources = self.sources(slot).map(|(_, source)| source);
            let own = self.writes[slot].previous().map(write);
            sources.chain(own).chain(last)
        });
        let all = returned.map(write).chain(known);
        all.filter(|node| !node.is_settled()).map(|node| node.id())
    }

    fn settle(&mut self, event: SettlingEvent) {
        if event.is_read {
            self.settle_read(event.slot());
        } else {
            self.settle_write(event.slot());
        }
    }

    fn settle_write(&mut self, slot: usize) {
        let mut must = WriteSet::EMPTY;
        let mut edges = std::mem::take(&mut self.edges);
        let start = edges.len();
        for (source, node) in self.sources(slot) {
            match node {
                OpView::Write(write, view) => {
                    must.union_with(&view.covers_must);
                    must.insert(write);
                    let lower = number(write);
                    edges.push(Edge { lower, source });
                }
                OpView::Read(_, view) => {
                    must.union_with(&view.visible_must);
                    let lowers = view.siblings.writes().map(number);
                    edges.extend(lowers.map(|lower| Edge { lower, source }));
                }
            }
        }
        let above = number(self.first_at_moment_of(slot));
        for edge in &edges[start..] {
            let first = &mut self.writes[edge.lower()].first_above;
            *first = Some(first.map_or(above, |first| first.min(above)));
        }
        let range = number(start)..number(edges.len());
        self.edges = edges;
        let is_wider = self.model() == ObjectModel::Replica || !self.may_is_must(slot, &must);
        self.writes[slot].covers_must = must;
        let early = is_wider.then(|| self.early(slot));
        let view = &mut self.writes[slot];
        view.edges = range;
        view.set_may(early.unwrap_or_default());
        view.settled = true;
    }

    /// The first write that was invoked at the same time as `write`. Writes of one instant may
    /// supersede each other whatever their numbers. Nothing supersedes a write that left no trace,
    /// so that only stands for itself. O(1) where times differ, else O(log n).
    fn first_at_moment_of(&self, write: usize) -> usize {
        if write >= self.traced {
            return write;
        }
        let moment = self.writes[write].invoked;
        let earlier = &self.writes[..write];
        if earlier.last().is_none_or(|last| last.invoked < moment) {
            return write;
        }
        earlier.partition_point(|earlier| earlier.invoked < moment)
    }

    /// True when the `may` set of a write equals its `must` set: `may` adds nothing to its sources,
    /// and the client's previous write is already covered.
    fn may_is_must(&self, slot: usize, must: &WriteSet) -> bool {
        let write = &self.writes[slot];
        let mut sources = self.sources(slot);
        sources.all(|(_, source)| match source {
            OpView::Write(_, view) => view.may.is_none(),
            OpView::Read(_, view) => view.may.is_none() && view.refuted.is_none(),
        }) && self.late.is_empty()
            && write.previous().is_none_or(|own| {
                let view = &self.writes[own];
                must.contains(own) && view.may.is_none()
            })
    }

    /// The writes that a write may supersede, unless it takes effect late.
    fn early(&self, slot: usize) -> WriteSet {
        if self.model() == ObjectModel::Replica {
            return self.replica_may_hold(slot);
        }
        let mut may = WriteSet::EMPTY;
        for (_, source) in self.sources(slot) {
            match source {
                OpView::Write(write, view) => {
                    self.add_past(&mut may, write, view.completed.unwrap_or(TimeNs::MAX));
                }
                OpView::Read(_, view) => {
                    may.union_with(view.visible_may());
                    // The context that a client joins from an answer may cover more than the
                    // replica held: a clock entry stands for a whole prefix of a client's writes,
                    // including some that never reached the replica.
                    may.union_with(view.refuted());
                }
            }
        }
        if let Some(write) = self.writes[slot].previous() {
            may.union_with(self.writes[write].covers_may());
            may.insert(write);
        }
        may
    }

    /// Adds `write` and all that it may have superseded by time `by`, including what follows if it
    /// took effect late.
    pub(super) fn add_past(&self, past: &mut WriteSet, write: usize, by: TimeNs) {
        for write in [Some(write), self.late.last(self, write, by)] {
            let Some(write) = write else { continue };
            past.union_with(self.writes[write].covers_may());
            past.insert(write);
        }
    }

    pub(super) fn settle_read(&mut self, slot: usize) {
        let view = &mut self.reads[slot];
        view.siblings
            .clear_unless(|write| self.writes[write].settled);
        let returned = ReturnedWrites::of(&view.siblings);
        let sound = returned.len() == view.siblings.len();
        let mut must = WriteSet::EMPTY;
        for write in returned.iter() {
            must.union_with(&self.writes[write].covers_must);
        }
        // Inserted last: a write may cover later ones than itself only at one instant, so this is
        // nearly always at the end of the set.
        for write in returned.iter() {
            must.insert(write);
        }
        view.returned = returned;
        view.visible_must = must;
        view.sound = sound;
        view.settled = true;
        let (may, refuted) = self.may_be_visible(slot);
        let view = &mut self.reads[slot];
        view.set_may(may, refuted);
    }

    /// The writes that the replica answering a read may have held, and those that would be among
    /// them if they did not have to supersede a returned sibling.
    fn may_be_visible(&self, slot: usize) -> (WriteSet, WriteSet) {
        let view = &self.reads[slot];
        let completed = view.completed;
        let contradicted = |write: usize| {
            let covers = &self.writes[write].covers_must;
            view.returned.iter().any(|sibling| covers.contains(sibling))
        };
        let only_must = |write: usize| self.writes[write].may.is_none();
        if self.hidden.is_empty() && self.late.is_empty() && view.returned.iter().all(only_must) {
            return (view.visible_must.clone(), WriteSet::EMPTY);
        }
        // The `may` sets contain the `must` sets, so the latter are not added. After blind writes the
        // two have little in common, and their union would be the most expensive one.
        let mut may = WriteSet::EMPTY;
        for write in view.returned.iter() {
            self.add_past(&mut may, write, completed);
        }
        self.add_hidden_deletes(&mut may, view, |delete| !contradicted(delete));
        // No write before the first one above what was returned must supersede any of it.
        let above = view.returned.iter();
        let above = above.filter_map(|write| self.writes[write].first_above);
        let from = above.min().into_iter();
        let open = from.flat_map(|from| may.difference_from(&view.visible_must, from as usize));
        let refuted: WriteSet = open.filter(|write| contradicted(*write)).collect();
        may.subtract(&refuted);
        (may, refuted)
    }

    /// Extends the `may` sets of writes and reads by what late writes may supersede, until nothing
    /// changes.
    pub(super) fn let_late_writes_supersede(&mut self, events: &[SettlingEvent]) {
        let before: Vec<_> = self
            .reads
            .iter()
            .map(|read| read.visible_may().clone())
            .collect();
        while self.widen(events) {}
        for (read, before) in self.reads.iter_mut().zip(before) {
            read.in_order = *read.visible_may() == before;
        }
        let late: Vec<_> = (0..self.writes.len())
            .filter_map(|write| {
                let last = self.late.last(self, write, TimeNs::MAX)?;
                let mut covers = self.writes[write].covers_may().clone();
                covers.insert(last);
                covers.union_with(self.writes[last].covers_may());
                Some((write, covers))
            })
            .collect();
        for (write, covers) in late {
            self.writes[write].set_may(covers);
        }
    }

    /// Recomputes the `may` sets of these operations from the present sets of the others. True when
    /// anything changed.
    pub(super) fn widen(&mut self, events: &[SettlingEvent]) -> bool {
        let mut changed = false;
        for event in events {
            if event.is_read {
                let (may, refuted) = self.may_be_visible(event.slot());
                let view = &mut self.reads[event.slot()];
                changed |= *view.visible_may() != may || *view.refuted() != refuted;
                view.set_may(may, refuted);
            } else {
                let early = self.early(event.slot());
                let view = &mut self.writes[event.slot()];
                changed |= *view.covers_may() != early;
                view.set_may(early);
            }
        }
        changed
    }
}
