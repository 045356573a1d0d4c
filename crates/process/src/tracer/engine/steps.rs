//! The steps by which time advances for a thread that reads the clock in a loop.
//!
//! The loop may work until a deadline, or stamp many items, and the two look alike. Small steps make the first take very long
//! in real time, and large ones make the second time out. Programs measure their speed when they start, and no client waits
//! then. So steps grow quickly during a start, and slowly afterwards. They are uneven, so that they lock to no loop's period.

use sibcheck_base::{
    node_clock::{RunTimeNs, SECOND},
    random::mixed,
};

/// The step in nanoseconds for threads that yield in a loop. It does not grow.
pub(super) const BUSY_WAIT_STEP: RunTimeNs = 20_000;

/// By how much the longest step grows with each read, and its maximum, in nanoseconds.
const GROWTH: RunTimeNs = 10;
const MAX_STEP: RunTimeNs = 200_000;

/// During a start, a step may also take a hundredth of those before it, until they add up to this time.
const MAX_QUICK_TIME: RunTimeNs = 3 * SECOND;

/// The steps since a program was last idle.
#[derive(Debug, Default)]
pub(super) struct Steps {
    count: u64,
    total: RunTimeNs,
    /// The program has written a line.
    has_started: bool,
}

impl Steps {
    /// Draws the step for a read at this time.
    pub(super) fn draw(&mut self, now: RunTimeNs) -> RunTimeNs {
        self.count += 1;
        let mut longest = MAX_STEP.min(self.count * GROWTH);
        if self.grow_quickly() {
            longest += self.total / 100;
        }
        let step = 1 + mixed(now, self.count) % longest;
        self.total += step;
        step
    }

    pub(super) const fn have_begun(&self) -> bool {
        self.count > 0
    }

    /// Whether a starting program has taken steps, and may take more quick ones.
    pub(super) fn grow_quickly(&self) -> bool {
        !self.has_started && (1..MAX_QUICK_TIME).contains(&self.total)
    }

    /// Whether they add up to more than a program spends on measuring its speed.
    pub(super) const fn are_many(&self) -> bool {
        self.total >= MAX_QUICK_TIME
    }

    pub(super) const fn on_idle(&mut self, has_written: bool) {
        (self.count, self.total) = (0, 0);
        self.has_started |= has_written;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_reaches_its_deadline_soon_and_a_handler_stays_short() {
        let time_of = |reads, has_started| {
            let mut steps = Steps {
                has_started,
                ..Steps::default()
            };
            (0..reads).fold(0, |now, _| now + steps.draw(now))
        };
        assert!(time_of(2_000, false) > 2 * SECOND);
        assert!(time_of(10_000, false) < 4 * SECOND);
        assert!(time_of(10_000, true) < SECOND / 3);
    }
}
