//! The event queue: ordered by time, then by the order of scheduling.

use std::{cmp::Reverse, collections::BinaryHeap};

use sibcheck_base::time::Nanos;
use slab::Slab;

/// Entries ordered by time, then by the order in which they were pushed. The heap holds indices into
/// `items`, so that reordering it moves little data.
pub(super) struct Queue<T> {
    heap: BinaryHeap<Reverse<QueueEntry>>,
    items: Slab<T>,
    /// The sequence number of the next ordinary entry.
    next: u64,
    /// The sequence number of the next entry that goes before ordinary entries of the same time.
    next_before: u64,
}

/// The sequence number of the first ordinary entry; entries of [`Queue::push_before`] have smaller ones.
const FIRST_ORDINARY_SEQUENCE: u64 = 1 << 32;

/// Ordered by its fields from first to last. Sequence numbers are unique.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct QueueEntry {
    at: Nanos,
    sequence: u64,
    item: usize,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self {
            heap: BinaryHeap::new(),
            items: Slab::new(),
            next: FIRST_ORDINARY_SEQUENCE,
            next_before: 0,
        }
    }
}

impl<T> Queue<T> {
    /// Schedules an item after all others of the same time. O(log n).
    pub(super) fn push(&mut self, at: Nanos, item: T) {
        let sequence = self.next;
        self.next += 1;
        self.insert(at, sequence, item);
    }

    /// Like [`Queue::push`], but before all ordinary entries of the same time: for events that were held
    /// back and would otherwise have come earlier. O(log n).
    pub(super) fn push_before(&mut self, at: Nanos, item: T) {
        let sequence = self.next_before;
        self.next_before += 1;
        self.insert(at, sequence, item);
    }

    fn insert(&mut self, at: Nanos, sequence: u64, item: T) {
        let item = self.items.insert(item);
        self.heap.push(Reverse(QueueEntry { at, sequence, item }));
    }

    /// The entry that [`Queue::pop`] would return. O(1).
    pub(super) fn peek(&self) -> Option<&T> {
        self.heap
            .peek()
            .map(|Reverse(entry)| &self.items[entry.item])
    }

    /// The time of the entry that [`Queue::pop`] would return. O(1).
    pub(super) fn next_time(&self) -> Option<Nanos> {
        self.heap.peek().map(|Reverse(entry)| entry.at)
    }

    /// Removes and returns the earliest item, with its time. O(log n).
    pub(super) fn pop(&mut self) -> Option<(Nanos, T)> {
        let Reverse(entry) = self.heap.pop()?;
        Some((entry.at, self.items.remove(entry.item)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earliest_first_then_first_pushed_first() {
        let mut queue = Queue::default();
        for (at, item) in [(5, 'c'), (1, 'a'), (5, 'd'), (1, 'b')] {
            queue.push(Nanos(at), item);
        }
        queue.push_before(Nanos(5), 'x');
        queue.push_before(Nanos(5), 'y');
        let order: String = std::iter::from_fn(|| queue.pop()).map(|(_, c)| c).collect();
        assert_eq!(order, "abxycd");
    }
}
