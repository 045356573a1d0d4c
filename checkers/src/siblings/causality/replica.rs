//! The upper bound on causality in the replica model. Checks add what reported clocks say.
//!
//! A write may supersede those that were invoked before it completed. If the store keeps siblings, they must also be
//! within its horizon, and, if its observation is exact, possibly seen by its sources. Each set includes the write
//! itself, which does no harm and keeps it simple. See [`object_model`](crate::object_model).
//!
//! O(n log n) without horizons. With them O(nodes · n log n), provided that the horizons at one node grow over time.

use std::collections::BTreeMap;

use super::{KeyView, OpView};
use crate::{
    history::{Observation, Status, TimeNs},
    siblings::{semantics::Semantics, write_set::WriteSet},
};

impl KeyView<'_> {
    /// Settles a key without observations, in which no write must supersede another.
    pub(super) fn settle_unobserved(&mut self) {
        let reachable = self.reachable_writes();
        for (write, reachable) in self.writes.iter_mut().zip(reachable) {
            write.set_may(reachable);
            write.settled = true;
        }
        for slot in 0..self.reads.len() {
            self.settle_read(slot);
        }
    }

    /// The writes that a write may supersede. Its `must` set and its sources are settled.
    pub(super) fn replica_may_hold(&self, write: usize) -> WriteSet {
        let mut may = self.reachable.get(write).cloned().unwrap_or_default();
        if self.upper_bound(write).is_some_and(|bound| bound.is_exact) {
            let mut unseen = may.clone();
            for (_, source) in self.sources(write) {
                unseen.subtract(match source {
                    OpView::Write(_, source) => source.covers_may(),
                    OpView::Read(_, source) => source.visible_may(),
                });
            }
            may.subtract(&unseen);
        }
        may.union_with(&self.writes[write].covers_must);
        may.insert(write);
        may
    }

    /// For each write, those that can have reached its replica before it completed.
    pub(super) fn reachable_writes(&self) -> Vec<WriteSet> {
        let mut by_end: Vec<_> = (0..self.writes.len())
            .map(|write| (self.last_moment(write), write))
            .collect();
        by_end.sort_unstable();
        let mut reachable = vec![WriteSet::EMPTY; self.writes.len()];
        let mut before = WriteSet::EMPTY;
        let mut in_order = self.in_order().peekable();
        for (end, write) in by_end {
            while let Some(next) = in_order.next_if(|next| self.writes[*next].invoked <= end) {
                before.insert(next);
            }
            reachable[write] = before.clone();
        }
        if self.semantics() == Semantics::MultiValue {
            self.apply_horizons(&mut reachable);
        }
        reachable
    }

    /// Replaces the set of each write that has a horizon. It consists of a prefix of each node's writes, so it is
    /// derived from the previous set by moving the ends of the prefixes.
    fn apply_horizons(&self, reachable: &mut [WriteSet]) {
        let mut by_node: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for write in self.in_order() {
            let node = self.writes[write].node;
            by_node.entry(node).or_default().push(write);
        }
        let (mut set, mut lengths) = (WriteSet::EMPTY, vec![0; by_node.len()]);
        for &write in by_node.values().flatten() {
            let bound = self.upper_bound(write);
            let Some(horizon) = bound.and_then(|bound| bound.horizon.as_ref()) else {
                continue;
            };
            let end = self.last_moment(write);
            for ((node, writes), length) in by_node.iter().zip(&mut lengths) {
                let limit = horizon.get(self.history().nodes[*node as usize].as_str());
                let next = writes.partition_point(|other| {
                    let invoked = self.writes[*other].invoked;
                    invoked < limit && invoked <= end
                });
                if next < *length {
                    set.subtract(&writes[next..*length].iter().copied().collect());
                }
                for added in writes.iter().take(next).skip(*length) {
                    set.insert(*added);
                }
                *length = next;
            }
            reachable[write] = set.clone();
        }
    }

    /// The observation that limits what a write may supersede. In a register it may also win over concurrent writes.
    fn upper_bound(&self, write: usize) -> Option<&Observation> {
        let observation = self.writes[write].op.observation();
        observation.filter(|_| self.semantics() == Semantics::MultiValue)
    }

    /// The time by which a write had certainly taken effect; `TimeNs::MAX` if that is unknown.
    fn last_moment(&self, write: usize) -> TimeNs {
        let write = &self.writes[write];
        let completed = write.completed.filter(|_| write.status != Status::Info);
        completed.unwrap_or(TimeNs::MAX)
    }
}
