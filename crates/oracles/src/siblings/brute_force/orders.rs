//! Decides linearizability by trying all orders that agree with real time.

use std::collections::BTreeSet;

use super::{LARGEST, Relation, Set, TooLarge, naive::Naive};
use sibcheck_checkers::history::Status;

/// The beginning of an order, reduced to what matters for its continuation. Orders that have placed
/// the same operations and have the same last write can continue in the same ways.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct OrderPrefix {
    placed: Set,
    /// Set only in the replica model, where a write supersedes all writes before it.
    last_write: Option<usize>,
}

impl Naive<'_> {
    pub(super) fn linearizable(&self) -> Result<bool, TooLarge> {
        let reads = self
            .sound
            .that(|read| self.may[read] == self.in_order[read]);
        if reads.into_iter().any(|read| self.is_open(read)) {
            return Ok(true);
        }
        let all = self.applied | reads;
        if all.len() > LARGEST {
            let operations = all.len();
            return Err(TooLarge::Key { operations });
        }
        let earlier = |op: usize| all.that(|earlier| self.goes_before(earlier, op));
        let earlier: Relation = (0..self.history.operations.len()).map(earlier).collect();
        Ok(self.search(all, &earlier, OrderPrefix::default(), &mut BTreeSet::new()))
    }

    /// Whether the beginning of an order can be completed. It is complete when all remaining
    /// operations have an unknown outcome, as these may never have taken effect.
    fn search(
        &self,
        all: Set,
        earlier: &Relation,
        begun: OrderPrefix,
        tried: &mut BTreeSet<OrderPrefix>,
    ) -> bool {
        let left = all.without(begun.placed);
        let unknown = |op: usize| self.op(op).status == Status::Info;
        if left.into_iter().all(unknown) {
            return true;
        }
        tried.insert(begun)
            && left.into_iter().any(|next| {
                earlier[next].is_within(begun.placed)
                    && self.explains(begun, next)
                    && self.search(all, earlier, self.then(begun, next), tried)
            })
    }

    fn goes_before(&self, a: usize, b: usize) -> bool {
        self.precedes(a, b) || self.sources(b).any(|source| source == a)
    }

    fn then(&self, mut begun: OrderPrefix, next: usize) -> OrderPrefix {
        begun.placed.insert(next);
        if self.is_replica() && self.write(next).is_some() {
            begun.last_write = Some(next);
        }
        begun
    }

    /// Whether it is unknown if a read saw some delete that it may leave out. Such keys are not
    /// checked.
    fn is_open(&self, read: usize) -> bool {
        let hidden = self.hidden_from(read);
        if self.is_replica() {
            return self.returned[read].is_empty() && !hidden.is_empty();
        }
        let mut seen = self.must[read];
        if self.has_no_late_write() {
            for write in self.returned[read] {
                seen |= self.may[write];
            }
        }
        let is_known = |delete| seen.contains(delete) || self.precedes(delete, read);
        !hidden.that(|delete| !is_known(delete)).is_empty()
    }

    /// Whether an operation can take effect after those already placed. A read must return only
    /// writes that are applied, none of them superseded by another. Every applied write must be one
    /// of these, or a delete that the read may leave out, or possibly superseded by one of either.
    fn explains(&self, begun: OrderPrefix, next: usize) -> bool {
        if self.read(next).is_none() {
            return true;
        }
        let returned = self.returned[next];
        if self.is_replica() {
            return returned == begun.last_write.into_iter().collect();
        }
        let applied = self.applied.common(begun.placed);
        let mut explained = self.must[next];
        for write in returned | self.hidden_from(next).common(applied) {
            explained.insert(write);
            explained |= self.in_order[write];
        }
        returned.is_within(applied) && applied.is_within(explained.common(self.may[next]))
    }
}
