//! The timers of a served node, ordered by due time.

use std::collections::BTreeMap;

use crate::time::Nanos;

/// The pending timers. Timers due at the same time go off in the order in which they were set.
#[derive(Debug, Default)]
pub struct Timers {
    now: Nanos,
    set: BTreeMap<(Nanos, u64), u32>,
    count: u64,
}

impl Timers {
    /// Sets a timer that is due `after` the current time. O(log timers).
    pub fn set(&mut self, after: Nanos, timer: u32) {
        let due = Nanos(self.now.0.saturating_add(after.0));
        self.set.insert((due, self.count), timer);
        self.count += 1;
    }

    /// The time at which the next timer is due.
    pub fn next(&self) -> Option<Nanos> {
        self.set.keys().next().map(|(due, _)| *due)
    }

    /// Advances the time and returns the timers that are due, in order. A timer set in response goes off at
    /// the next call at the earliest, so a node that is late does not catch up on missed rounds.
    pub fn advance(&mut self, now: Nanos) -> Vec<u32> {
        self.now = self.now.max(now);
        let later = self
            .set
            .split_off(&(Nanos(self.now.0.saturating_add(1)), 0));
        std::mem::replace(&mut self.set, later)
            .into_values()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_go_off_when_they_are_due_and_in_order() {
        let mut timers = Timers::default();
        assert_eq!(timers.next(), None);
        timers.set(Nanos(20), 2);
        timers.set(Nanos(10), 1);
        timers.set(Nanos(20), 0);
        assert_eq!(timers.next(), Some(Nanos(10)));
        assert_eq!(timers.advance(Nanos(9)), [0; 0]);
        assert_eq!(timers.advance(Nanos(10)), [1]);
        assert_eq!(timers.advance(Nanos(25)), [2, 0]);
        // Timers count from the current time, which never goes back.
        assert_eq!(timers.advance(Nanos(3)), [0; 0]);
        timers.set(Nanos(5), 7);
        assert_eq!(timers.next(), Some(Nanos(30)));
        timers.set(Nanos(u64::MAX), 8);
        assert_eq!(timers.advance(Nanos(29)), [0; 0]);
        assert_eq!(timers.advance(Nanos(1_000)), [7]);
        assert_eq!(timers.next(), Some(Nanos(u64::MAX)));
    }
}
