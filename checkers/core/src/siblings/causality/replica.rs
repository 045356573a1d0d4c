//! Causality in the replica model, derived from time alone. Checks add what reported clocks say.
//!
//! A write may supersede any write that was invoked before it completed: a prefix of the writes in
//! their order of invocation. (The prefix includes the write itself, which does no harm and keeps
//! the set simple.) No write must supersede another, so a read certainly holds only what it
//! returned. See [`object_model`](crate::object_model). O(n log n).

use super::KeyView;
use crate::{
    history::{Status, TimeNs},
    siblings::write_set::WriteSet,
};

impl KeyView<'_> {
    pub(super) fn settle_as_replica(&mut self) {
        let mut by_end: Vec<_> = (0..self.writes.len())
            .map(|write| (self.last_moment(write), write))
            .collect();
        by_end.sort_unstable();
        let mut before = WriteSet::EMPTY;
        let mut in_order = self.in_order().peekable();
        for (end, write) in by_end {
            while let Some(next) = in_order.next_if(|next| self.writes[*next].invoked <= end) {
                before.insert(next);
            }
            self.writes[write].set_may(before.clone());
            self.writes[write].settled = true;
        }
        for slot in 0..self.reads.len() {
            self.settle_read(slot);
        }
    }

    /// The time by which a write had certainly taken effect; `TimeNs::MAX` if that is unknown.
    fn last_moment(&self, write: usize) -> TimeNs {
        let write = &self.writes[write];
        let completed = write.completed.filter(|_| write.status != Status::Info);
        completed.unwrap_or(TimeNs::MAX)
    }
}
