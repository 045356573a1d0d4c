//! Operations in progress while a key is swept in the order of invocation, and those that completed
//! at the present instant.

use std::{cmp::Reverse, collections::BinaryHeap};

use crate::history::TimeNs;

/// The operations in progress, in the order of completion. Each call costs O(log of their number).
pub(crate) struct Pending<T>(BinaryHeap<Reverse<(TimeNs, T)>>);

impl<T: Copy + Ord> Pending<T> {
    /// Adds an operation that completes at a time.
    pub(crate) fn push(&mut self, over: TimeNs, what: T) {
        self.0.push(Reverse((over, what)));
    }

    /// Removes and returns the next operation that completed before a time.
    pub(crate) fn over_before(&mut self, time: TimeNs) -> Option<T> {
        let Reverse((over, _)) = self.0.peek()?;
        if *over >= time {
            return None;
        }
        self.0.pop().map(|Reverse((_, what))| what)
    }
}

impl<T: Ord> Default for Pending<T> {
    fn default() -> Self {
        Self(BinaryHeap::new())
    }
}

/// What the operations of each client left, found by the instant at which they completed. They count
/// for what the same client invokes at that instant.
pub(crate) struct AtOnce<T>(Vec<Vec<(TimeNs, T)>>);

impl<T: Copy> AtOnce<T> {
    /// Adds what an operation of a client leaves when it completes.
    pub(crate) fn push(&mut self, session: usize, over: TimeNs, what: T) {
        if session >= self.0.len() {
            self.0.resize_with(session + 1, Vec::new);
        }
        self.0[session].push((over, what));
    }

    /// What a client's operations left that completed at this instant, in the order in which they
    /// were added. Later calls must not ask for earlier instants. O(the client's operations in
    /// progress).
    pub(crate) fn at(&mut self, session: usize, now: TimeNs) -> impl Iterator<Item = T> {
        let own = self.0.get_mut(session);
        let own = own.map_or(&[][..], |own| {
            own.retain(|(over, _)| *over >= now);
            own
        });
        let completed = own.iter().filter(move |(over, _)| *over == now);
        completed.map(|(_, what)| *what)
    }
}

impl<T> Default for AtOnce<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}
