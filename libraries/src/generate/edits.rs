//! Draws the operations of replicated types.

use super::Generator;
use crate::{
    contract::Model,
    script::{Edit, MAX_AMOUNT, MAX_EDITS, MAX_SPLICE, ScriptStep},
};

/// The most characters that a splice inserts or deletes, unless it is a long one.
const SHORT_SPLICE: usize = 8;

impl Generator<'_, '_> {
    /// Draws an operation on a key, or a transaction that begins with one.
    pub(super) fn edit(&mut self, replica: usize, key: usize) -> bool {
        let mut edits = vec![self.operation(key)];
        if self.happens(self.transactions) {
            for _ in 0..self.small_size(MAX_EDITS - 1) {
                let key = (self.choose)(self.keys);
                edits.push(self.operation(key));
            }
        }
        self.push_edits(replica, edits)
    }

    pub(super) fn push_edits(&mut self, replica: usize, edits: Vec<Edit>) -> bool {
        let step = ScriptStep::of_edits(replica, edits);
        self.push(replica, step.key, step.action)
    }

    /// True in so many of four cases.
    fn happens(&mut self, quarters: usize) -> bool {
        quarters > 0 && (self.choose)(4) < quarters
    }

    /// A number from 1 to `most`, and mostly a low one.
    fn small_size(&mut self, most: usize) -> usize {
        let bound = [1, 2, 3, most][(self.choose)(4)];
        1 + (self.choose)(bound)
    }

    /// The number of characters that a splice inserts or deletes.
    fn splice_size(&mut self) -> usize {
        if self.is_pasting && self.happens(2) {
            MAX_SPLICE >> (self.choose)(4)
        } else {
            self.small_size(SHORT_SPLICE)
        }
    }

    /// An amount beside a power of two at which a usual form of numbers ends, or beside the counter's limit.
    fn large_amount(&mut self) -> Option<u64> {
        let limit = self.contract.max_counter.min(MAX_AMOUNT);
        let powers = [7, 8, 15, 16, 24, 30, 31, 32, 52, 53, 62].map(|bits| 1 << bits);
        let mut bounds = Vec::from([limit / 2, limit]);
        bounds.extend(powers.into_iter().filter(|power| *power < limit));
        let amount = (self.pick(&bounds)? + 1).checked_sub((self.choose)(3) as u64)?;
        Some(amount.min(limit).max(1))
    }

    fn operation(&mut self, key: usize) -> Edit {
        let model = self.contract.model;
        let function = self.mutators[(self.choose)(self.mutators.len())];
        let mut edit = Edit {
            function: function.to_owned(),
            key,
            ..Edit::default()
        };
        if !model.has_entries() {
            edit.n = (self.choose)(self.range) as u64;
        }
        if function != "remove" && self.happens(self.extreme) {
            if model == Model::Map {
                edit.shared = true;
            } else {
                edit.amount = self.large_amount();
            }
        } else if model == Model::Text && function == "splice" {
            if self.happens(self.deletions) {
                edit.delete = self.splice_size();
            }
            if edit.delete == 0 || self.happens(1) {
                for _ in 0..self.splice_size() {
                    edit.widths.push(if self.happens(self.unusual.min(3)) {
                        2 + (self.choose)(3)
                    } else {
                        1
                    });
                }
            }
        } else if model != Model::Set && function != "remove" && self.happens(self.unusual) {
            // An adapter that computes positions itself could split a surrogate pair.
            edit.widths
                .push(2 + (self.choose)(if model == Model::Map { 3 } else { 2 }));
        }
        edit
    }
}
