//! When a search ends.

use std::time::Duration;

use sibcheck_base::{interrupt::Interrupt, stopwatch::Stopwatch};

/// What ends a search before its targets are finished. Only the user sets a time.
#[derive(Clone, Debug)]
pub struct StopRule {
    /// Raised by Ctrl-C.
    pub interrupt: Interrupt,
    /// When the search began.
    pub started: Stopwatch,
    /// The time for all of it.
    pub duration: Option<Duration>,
    /// Whether it ends by itself, after a time or a number of runs.
    pub has_limit: bool,
    /// Whether it ends at the first finding that is not conditional.
    pub stops_at_first: bool,
}

impl StopRule {
    /// The rule of a check that begins now: until its target is finished or has a finding.
    pub fn until_finding(interrupt: Interrupt) -> Self {
        Self {
            interrupt,
            started: Stopwatch::start(),
            duration: None,
            has_limit: true,
            stops_at_first: true,
        }
    }

    /// Whether the time is over, or the user has stopped the search.
    pub fn is_over(&self) -> bool {
        self.interrupt.is_raised() || self.time_left() == Some(Duration::ZERO)
    }

    /// What is left of the time, if there is one.
    pub fn time_left(&self) -> Option<Duration> {
        Some(self.duration?.saturating_sub(self.started.elapsed()))
    }
}
