//! Counts the situations of one key from provenance. O(writes × siblings), plus a few set operations
//! for each write.

use hashbrown::HashTable;

use super::{MAX_COMPARED_WRITES, Situation, Situations, WriteSituations};
use crate::{
    history::{Status, Value},
    object_model::ObjectModel,
    siblings::{
        causality::{KeyView, OpView, WriteView},
        provenance::{hash_of, same_value},
        write_set::WriteSet,
    },
};

impl Situations {
    /// Counts the situations of one key.
    pub(crate) fn of(view: &KeyView<'_>) -> Self {
        let mut situations = Self::default();
        situations.observe(view);
        situations
    }

    fn observe(&mut self, view: &KeyView<'_>) {
        for read in view.sound_reads() {
            let siblings = read.returned.len();
            self.note(Situation::TwoSiblings, siblings == 2);
            self.note(Situation::ManySiblings, siblings > 2);
        }
        let mut seen = vec![false; view.writes.len()];
        for write in view.sound_reads().flat_map(|read| read.returned.iter()) {
            seen[write] = true;
        }
        // Without contexts nothing is known about which writes are concurrent, stale or merged.
        let has_contexts = view.model() == ObjectModel::Context;
        let tombstones: WriteSet = (0..view.writes.len())
            .filter(|write| view.writes[*write].tombstone)
            .collect();
        self.observe_values(view);
        let mut earlier = Earlier::default();
        for slot in view.in_order() {
            let write = &view.writes[slot];
            if has_contexts {
                self.observe_context(view, slot, &earlier, &tombstones);
            }
            earlier.add(view, slot);
            self.note(Situation::Deletes, write.tombstone);
            let unknown = write.status == Status::Info;
            self.note(Situation::UnknownSeen, unknown && seen[slot]);
        }
    }

    /// Counts the writes of values that another client had written before. Without tags there are
    /// none.
    fn observe_values(&mut self, view: &KeyView<'_>) {
        let written = || view.writes.iter().filter(|write| !write.tombstone);
        if !view.provenance().has_tags || written().all(|write| write.write().value.tag.is_none()) {
            return;
        }
        let mut values = WrittenValues::default();
        for write in written() {
            let equal = values.note_and_detect_other_writer(&write.write().value, write.client);
            self.note(Situation::EqualValues, equal);
        }
    }

    /// Counts the situations that the provenance of one write shows.
    fn observe_context(
        &mut self,
        view: &KeyView<'_>,
        slot: usize,
        earlier: &Earlier,
        tombstones: &WriteSet,
    ) {
        let write = &view.writes[slot];
        // An earlier write never covers a later one, so what is not covered is concurrent.
        let concurrent = || {
            earlier
                .missing_in(&write.covers_must, view)
                .take(MAX_COMPARED_WRITES)
        };
        let at_its_node = concurrent().any(|other| other.node == write.node);
        let sources = || view.sources(slot).map(|(_, source)| source);
        let is_blind = write.sources.is_empty();
        let is_stale = match view.before(slot) {
            _ if is_blind => false,
            Some(OpView::Read(_, read)) => !read.visible_must.is_subset(&write.covers_must),
            Some(OpView::Write(own, _)) => !write.covers_must.contains(own),
            None => false,
        };
        let merges = |source| matches!(source, OpView::Read(_, read) if read.returned.len() > 1);
        self.note_write(WriteSituations {
            is_concurrent: concurrent().next().is_some(),
            at_one_node: at_its_node,
            is_blind_again: is_blind && write.previous().is_some(),
            is_stale,
            merges: sources().any(merges),
            joins: write.sources.len() > 1,
            follows_own: sources().any(|source| source.is_write()),
            recreates: !write.tombstone && write.covers_must.intersects(tombstones),
        });
    }
}

/// The writes before one.
#[derive(Default)]
struct Earlier {
    /// The number of those that left a trace, which come first.
    traced: usize,
    untraced: Vec<usize>,
}

impl Earlier {
    fn add(&mut self, view: &KeyView<'_>, write: usize) {
        if write < view.traced {
            self.traced += 1;
        } else {
            self.untraced.push(write);
        }
    }

    /// Those that are not in a set, in the order of invocation. Writes without a trace never are.
    fn missing_in<'a, 'h>(
        &'a self,
        covers: &'a WriteSet,
        view: &'a KeyView<'h>,
    ) -> impl Iterator<Item = &'a WriteView<'h>> {
        let write = |write: usize| &view.writes[write];
        let mut traced = covers.missing(self.traced).map(write).peekable();
        let mut untraced = self.untraced.iter().copied().map(write).peekable();
        std::iter::from_fn(move || match (traced.peek(), untraced.peek()) {
            (Some(one), Some(other)) if one.id > other.id => untraced.next(),
            (Some(_), _) => traced.next(),
            (None, _) => untraced.next(),
        })
    }
}

/// The written values, each with the client that wrote it first.
#[derive(Default)]
pub(crate) struct WrittenValues<'h>(HashTable<(&'h Value, u32)>);

impl<'h> WrittenValues<'h> {
    /// Records a written value. True when another client wrote it first.
    pub(crate) fn note_and_detect_other_writer(&mut self, value: &'h Value, client: u32) -> bool {
        let same = |first: &(&Value, u32)| same_value(&first.0.data, &value.data);
        let hash = |first: &(&Value, u32)| hash_of(&first.0.data);
        let first = self.0.entry(hash_of(&value.data), same, hash);
        let (_, writer) = *first.or_insert((value, client)).get();
        writer != client
    }
}
