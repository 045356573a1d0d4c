//! The queues of private futexes, which the tracer keeps in place of the kernel. As there, the first to wait wakes first.

use std::collections::BTreeMap;

/// Identifies a futex.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Futex {
    pub(super) address_space: i32,
    pub(super) address: u64,
}

/// A thread that waits for a futex.
#[derive(Clone, Copy, Debug)]
pub(super) struct Waiter {
    pub(super) tid: i32,
    /// Only a wake-up with one of these bits is for it.
    pub(super) bitset: u32,
}

/// The waiters of all futexes of a program. Each change costs O(log waiters).
#[derive(Debug, Default)]
pub(super) struct Futexes {
    /// The program uses calls that need the kernel's queues, so these stay empty.
    pub(super) are_in_kernel: bool,
    /// By futex and arrival.
    waiters: BTreeMap<(Futex, u64), Waiter>,
    /// The key of each thread in `waiters`.
    keys: BTreeMap<i32, (Futex, u64)>,
    arrivals: u64,
}

impl Futexes {
    /// Moves a thread to the end of a queue.
    pub(super) fn enqueue(&mut self, futex: Futex, waiter: Waiter) {
        self.remove(waiter.tid);
        self.arrivals += 1;
        self.waiters.insert((futex, self.arrivals), waiter);
        self.keys.insert(waiter.tid, (futex, self.arrivals));
    }

    pub(super) fn remove(&mut self, tid: i32) {
        if let Some(key) = self.keys.remove(&tid) {
            self.waiters.remove(&key);
        }
    }

    /// The first `count` waiters of a futex that have one of these bits.
    pub(super) fn first(&self, futex: Futex, count: usize, bitset: u32) -> Vec<Waiter> {
        let queue = self
            .waiters
            .range((futex, 0)..=(futex, u64::MAX))
            .map(|(_, waiter)| *waiter);
        queue
            .filter(|waiter| waiter.bitset & bitset != 0)
            .take(count)
            .collect()
    }

    pub(super) fn all(&self) -> Vec<Waiter> {
        self.waiters.values().copied().collect()
    }
}
