//! The clock of one node: converts between the time of the run and the time that the node sees.
//!
//! A node has a steady clock and a wall clock, one of which each reading is of. The steady clock is a linear
//! function of the run's time, with a rate that faults can change. The wall clock is the steady clock plus an
//! offset, which also contains its jumps.

/// A point in time or a duration, in nanoseconds of the run since it began.
pub type RunTimeNs = u64;

/// The steady clock at the start of the run. It is well above zero, as on a machine that has been up for a
/// while, because programs subtract durations from it.
const STEADY_START: u64 = 1_000_000_000_000;

/// The wall clock at the start of the run: a fixed time in 2023.
const WALL_START: u64 = 1_700_000_000_000_000_000;

/// One second in nanoseconds.
pub const SECOND: u64 = 1_000_000_000;

/// Which of a node's two clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockKind {
    /// `CLOCK_MONOTONIC` and similar clocks, which never jump.
    Steady,
    /// `CLOCK_REALTIME` and similar clocks.
    Wall,
}

/// A time as one of a node's clocks shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    /// Which clock.
    pub kind: ClockKind,
    /// What it shows, in nanoseconds.
    pub ns: u64,
}

/// The clock of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeClock {
    /// A time of the run, and the steady clock at that time.
    run: RunTimeNs,
    steady: u64,
    /// How far the steady clock advances in a second of the run, in nanoseconds. Never 0.
    rate: u64,
    /// The wall clock minus the steady clock. The wall clock itself never goes below 0.
    wall_offset: i128,
    /// The sum of all jumps of the wall clock.
    jumped: i128,
}

impl NodeClock {
    /// The right clock of a node. Nodes do not start at the very same moment: programs that seed their random
    /// numbers from the time would all draw the same ones, and no election would ever end.
    pub fn of_node(node: u32) -> Self {
        /// The time between the starts of two nodes, in nanoseconds.
        const APART: u64 = 1_013;
        let mut clock = Self::default();
        clock.steady += u64::from(node) * APART;
        clock
    }
}

impl Default for NodeClock {
    fn default() -> Self {
        Self {
            run: 0,
            steady: STEADY_START,
            rate: SECOND,
            wall_offset: i128::from(WALL_START) - i128::from(STEADY_START),
            jumped: 0,
        }
    }
}

impl NodeClock {
    /// Applies the change of a clock fault at time `run`: [`NodeClock::jump`], then [`NodeClock::set_drift`].
    pub fn change(&mut self, run: u64, jump_ns: i64, drift_ppm: i32) {
        self.jump(jump_ns);
        self.set_drift(run, drift_ppm);
    }

    /// Makes both clocks run too fast by `ppm` parts per million from time `run` on, or too slow if it is
    /// negative. The clocks never stop. When the drift returns to 0, the wall clock is corrected to the right
    /// time plus its jumps.
    pub fn set_drift(&mut self, run: u64, ppm: i32) {
        self.steady = self.steady(run);
        self.run = run;
        let more = i64::from(ppm) * SECOND.cast_signed() / 1_000_000;
        self.rate = SECOND.saturating_add_signed(more).max(1);
        if ppm == 0 {
            let right = i128::from(WALL_START) + i128::from(run) + self.jumped;
            self.wall_offset = right - i128::from(self.steady);
        }
    }

    /// True when the clock runs at a wrong rate.
    pub fn drifts(&self) -> bool {
        self.rate != SECOND
    }

    /// The wall clock at time `run`, in nanoseconds.
    pub fn wall(&self, run: u64) -> u64 {
        self.shows(ClockKind::Wall, run)
    }

    /// Makes the wall clock, but not the steady one, jump by this many nanoseconds.
    pub fn jump(&mut self, by: i64) {
        self.jumped += i128::from(by);
        self.wall_offset += i128::from(by);
    }

    fn steady(&self, run: RunTimeNs) -> u64 {
        // Callers never ask for times before the last change of the rate.
        let passed = u128::from(run.saturating_sub(self.run));
        let moved = passed * u128::from(self.rate) / u128::from(SECOND);
        self.steady
            .saturating_add(u64::try_from(moved).unwrap_or(u64::MAX))
    }

    /// One of the clocks at time `run`.
    pub fn shows(&self, kind: ClockKind, run: RunTimeNs) -> u64 {
        let steady = self.steady(run);
        match kind {
            ClockKind::Steady => steady,
            ClockKind::Wall => clamped(i128::from(steady) + self.wall_offset),
        }
    }

    /// The first time of the run at which the clock shows at least this reading. O(1).
    pub fn when(&self, reading: Reading) -> RunTimeNs {
        let steady = match reading.kind {
            ClockKind::Steady => reading.ns,
            ClockKind::Wall => clamped(i128::from(reading.ns) - self.wall_offset),
        };
        let ahead = u128::from(steady.saturating_sub(self.steady)) * u128::from(SECOND);
        let passed = u64::try_from(ahead.div_ceil(u128::from(self.rate))).unwrap_or(u64::MAX);
        self.run.saturating_add(passed)
    }

    /// How long the clock must still run to show this reading, as measured by that clock.
    pub fn lacks(&self, reading: Reading, run: RunTimeNs) -> u64 {
        reading.ns.saturating_sub(self.shows(reading.kind, run))
    }

    /// The reading of the steady clock after it has advanced by `span` from time `run`.
    pub fn after(&self, run: RunTimeNs, span: u64) -> Reading {
        Reading {
            kind: ClockKind::Steady,
            ns: self.steady(run).saturating_add(span),
        }
    }
}

fn clamped(ns: i128) -> u64 {
    u64::try_from(ns.max(0)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn clock(drift: i32, jump: i64, changed: RunTimeNs) -> NodeClock {
        let mut clock = NodeClock::default();
        clock.set_drift(changed, drift);
        clock.jump(jump);
        clock
    }

    proptest! {
        #![proptest_config(crate::property_tests::drawing(500))]

        #[test]
        fn a_hand_shows_a_time_first_when_it_is_said_to(
            drift in -500_000..1_000_000,
            jump in -3_600_000_000_000_i64..3_600_000_000_000,
            changed in 0_u64..1 << 40,
            later in 1_u64..1 << 42,
            wall: bool,
        ) {
            let clock = clock(drift, jump, changed);
            let kind = if wall { ClockKind::Wall } else { ClockKind::Steady };
            let reading = Reading { kind, ns: clock.shows(kind, changed) + later };
            let when = clock.when(reading);
            prop_assert!(clock.shows(kind, when) >= reading.ns);
            prop_assert!(clock.shows(kind, when - 1) < reading.ns);
        }
    }

    #[test]
    fn a_clock_that_runs_twice_as_fast_is_there_in_half_the_time() {
        let clock = clock(1_000_000, 0, 0);
        assert_eq!(clock.when(clock.after(0, 10 * SECOND)), 5 * SECOND);
    }

    #[test]
    fn a_wall_that_drifted_is_put_right_and_what_is_steady_never_goes_back() {
        let mut clock = NodeClock::default();
        clock.jump(7);
        clock.set_drift(SECOND, 500_000);
        let steady = clock.shows(ClockKind::Steady, 3 * SECOND);
        assert_eq!(clock.wall(3 * SECOND), WALL_START + 4 * SECOND + 7);
        clock.set_drift(3 * SECOND, 0);
        assert_eq!(clock.wall(3 * SECOND), WALL_START + 3 * SECOND + 7);
        assert_eq!(clock.shows(ClockKind::Steady, 3 * SECOND), steady);
        // At 1.5 times the rate, three seconds on the clock take two seconds of the run.
        clock.set_drift(3 * SECOND, 500_000);
        let due = clock.after(3 * SECOND, 3 * SECOND);
        assert_eq!(clock.when(due), 5 * SECOND);
        assert_eq!(clock.lacks(due, 4 * SECOND), 3 * SECOND / 2);
    }

    #[test]
    fn only_the_wall_jumps() {
        let mut clock = NodeClock::default();
        let (steady, wall) = (clock.after(0, SECOND), clock.shows(ClockKind::Wall, SECOND));
        clock.jump(500_000_000);
        assert_eq!(clock.when(steady), SECOND);
        let wall = Reading {
            kind: ClockKind::Wall,
            ns: wall,
        };
        assert_eq!(clock.when(wall), SECOND / 2);
    }
}
