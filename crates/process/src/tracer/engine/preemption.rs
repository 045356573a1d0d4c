//! Preempts threads at system calls that do not block, to expose missing locks.
//!
//! As in PCT (Burckhardt et al. 2010), the seed chooses a few steps at which the running thread falls behind all others.
//! The steps are writes, such as log lines and messages. The thread stays stopped for some virtual time, and not just until
//! the others block: Go hands its processor to another goroutine only after a system call has lasted for a while.
//!
//! Each client request allows at most one preemption, so a program that logs much is not slowed more than others.

use sibcheck_base::{node_clock::RunTimeNs, random::mixed};

use crate::Tracing;

/// How long a preempted thread stays stopped, in nanoseconds. Go needs 3 ms to switch.
pub(super) const DURATION: RunTimeNs = 5_000_000;

/// How long a reading of the clock takes once preemptions have begun, in nanoseconds. Handlers that run back to back would
/// otherwise get equal timestamps, which they do not on a real machine.
pub(super) const CLOCK_TICK: RunTimeNs = 1_000;

/// The bounds for the number of writes up to the next preemption. A handler may write once, or log word by word.
const DISTANCES: [u64; 4] = [3, 5, 9, 40];

/// The preemptions of one node.
#[derive(Debug)]
pub(super) struct Preemptions {
    random: u64,
    /// The number of writes up to the next one; 0 if none is scheduled.
    writes_left: u64,
    has_begun: bool,
    has_ended: bool,
}

impl Preemptions {
    pub(super) fn new(tracing: Tracing) -> Self {
        Self {
            random: mixed(tracing.seed, tracing.stream),
            writes_left: 0,
            has_begun: false,
            has_ended: false,
        }
    }

    /// Chooses a write for the next preemption, unless one is chosen already.
    pub(super) fn schedule(&mut self) {
        self.has_begun = true;
        if self.writes_left == 0 {
            let bound = DISTANCES[(self.draw() % 4) as usize];
            self.writes_left = 1 + self.draw() % bound;
        }
    }

    /// Counts a write, and returns whether it is the chosen one.
    pub(super) fn count_write(&mut self) -> bool {
        let is_due = self.writes_left == 1 && !self.has_ended;
        self.writes_left = self.writes_left.saturating_sub(1);
        is_due
    }

    /// Whether one was ever scheduled.
    pub(super) const fn has_begun(&self) -> bool {
        self.has_begun
    }

    /// Allows no further preemption. A node gets none once a thread has spun while another was preempted.
    pub(super) const fn end(&mut self) {
        self.has_ended = true;
    }

    fn draw(&mut self) -> u64 {
        self.random = mixed(self.random, 1);
        self.random
    }
}
