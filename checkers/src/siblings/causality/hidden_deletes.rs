//! The deletes whose tombstones reads may leave out.
//!
//! Each read may have held all earlier ones. In the context model, a `may` set that has a delete also has its past, so the
//! newest few bring in all others. A read then costs O(writes / 64) instead of one union for each delete.

use super::{KeyView, ReadView};
use crate::{
    history::TimeNs,
    object_model::ObjectModel,
    siblings::write_set::{BITS, WriteSet, ones},
};

/// The hidden deletes in one word of a [`WriteSet`].
pub(super) struct HiddenWord {
    position: usize,
    /// The deletes, with the last one in the lowest bit.
    reversed: u64,
    /// When the first of them was invoked.
    first_invoked: TimeNs,
}

impl KeyView<'_> {
    /// Adds a hidden delete, whose number is above all others.
    pub(super) fn push_hidden(&mut self, delete: usize, invoked: TimeNs) {
        self.hidden.push(delete);
        let position = delete / BITS;
        let bit = 1 << (BITS - 1 - delete % BITS);
        match self.hidden_words.last_mut() {
            Some(word) if word.position == position => {
                word.reversed |= bit;
                word.first_invoked = word.first_invoked.min(invoked);
            }
            _ => self.hidden_words.push(HiddenWord {
                position,
                reversed: bit,
                first_invoked: invoked,
            }),
        }
    }

    /// Adds to the `may` set of a read each delete that it may leave out and that `is_possible`, with the past of that delete.
    pub(super) fn add_hidden_deletes(
        &self,
        may: &mut WriteSet,
        read: &ReadView<'_>,
        is_possible: impl Fn(usize) -> bool,
    ) {
        // What a late write brings with it depends on the read.
        let has_pasts = self.model() == ObjectModel::Context && self.late.is_empty();
        for word in self.hidden_words.iter().rev() {
            if word.first_invoked > read.completed {
                continue;
            }
            let known = if has_pasts {
                may.word_at(word.position)
            } else {
                0
            };
            for from_end in ones(word.reversed & !known.reverse_bits()) {
                let delete = word.position * BITS + BITS - 1 - from_end;
                let is_known = has_pasts && may.contains(delete);
                if !is_known
                    && self.writes[delete].settled
                    && self.may_hide(read, delete)
                    && is_possible(delete)
                {
                    self.add_past(may, delete, read.completed);
                }
            }
        }
    }

    /// True when reads of this key may leave out deletes.
    pub(crate) fn hides_deletes(&self) -> bool {
        !self.hidden.is_empty()
    }

    /// The deletes that reads may leave out.
    pub(crate) fn hidden_deletes(&self) -> impl Iterator<Item = usize> {
        self.hidden.iter().copied()
    }

    /// True for a delete that reads may leave out.
    pub(crate) fn hides(&self, write: usize) -> bool {
        self.hidden.binary_search(&write).is_ok()
    }

    /// Whether it is undecided for some read, among those that any linearization contains, if it
    /// saw some delete. That is so when the read may have left the delete out, nothing that it
    /// returned may supersede the delete, and the delete was not acknowledged before the read
    /// began. (With late writes around, what may supersede the delete is too uncertain to rule this
    /// out.) In the replica model, an empty answer that may leave out a delete has many
    /// explanations. O(reads · deletes · siblings).
    pub(crate) fn leaves_deletes_open(&self) -> bool {
        let is_open = |read: &ReadView<'_>, delete: usize| match self.model() {
            ObjectModel::Replica => read.returned.len() == 0,
            ObjectModel::Context => {
                let superseded = |by: usize| self.writes[by].covers_may().contains(delete);
                let superseded = |by| self.late.is_empty() && superseded(by);
                read.visible_may().contains(delete)
                    && !read.visible_must.contains(delete)
                    && !read.returned.iter().any(superseded)
                    && !self.precedes(self.writes[delete].id, read.id)
            }
        };
        let mut reads = self.sound_reads().filter(|read| read.in_order);
        reads.any(|read| {
            let mut hidden = self.hidden.iter();
            hidden.any(|delete| self.may_hide(read, *delete) && is_open(read, *delete))
        })
    }

    /// Whether a delete came early enough for a read to leave it out: it was invoked before the
    /// read completed, or at the same instant without the read's answer.
    pub(crate) fn may_hide(&self, read: &ReadView<'_>, delete: usize) -> bool {
        let delete = &self.writes[delete];
        let had = delete.client == read.client && delete.id > read.id
            || delete.sources.contains(&read.id);
        delete.invoked < read.completed || delete.invoked == read.completed && !had
    }
}
