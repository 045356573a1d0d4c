//! The time limit for shrinking a finding.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;

/// The default time limit.
const DEFAULT_SHRINK_TIME: Duration = Duration::from_secs(10);

/// For a violation, at least this many smaller plans are tried, even if that takes longer than the default limit: the
/// machine may be busy, or the program slow to start.
const MIN_SHRINK_ATTEMPTS: u64 = 150;

/// The time limit for the minimum number of shrink attempts.
pub const MAX_SHRINK_TIME: Duration = Duration::from_secs(25);

/// For a failed node, shrinking stops after this many consecutive attempts without progress. Such failures are seldom
/// races, and each run may have to wait until the node times out.
const MAX_STALLED_ATTEMPTS: u64 = 30;

/// Decides when to stop shrinking. The time starts when this value is created.
#[derive(Clone, Debug)]
pub struct ShrinkLimit {
    watch: Stopwatch,
    custom_limit: Option<Duration>,
    is_violation: bool,
    /// The smallest number of operations so far, and the number of attempts when it was reached.
    best: (usize, u64),
}

impl ShrinkLimit {
    /// Starts the stopwatch. `custom_limit` replaces the default limit. `is_violation` is false for the failure of a
    /// node.
    pub fn begin(custom_limit: Option<Duration>, is_violation: bool) -> Self {
        Self {
            watch: Stopwatch::start(),
            custom_limit,
            is_violation,
            best: (usize::MAX, 0),
        }
    }

    /// Whether to continue after `tries` attempts, when the smallest failing plan has `smallest` operations.
    pub fn go_on(&mut self, tries: u64, smallest: usize) -> bool {
        if smallest < self.best.0 {
            self.best = (smallest, tries);
        }
        // A plan with a single operation is small enough.
        let is_stalled = smallest <= 1 || tries > self.best.1 + MAX_STALLED_ATTEMPTS;
        !self.has_expired(tries) && (self.is_violation || !is_stalled)
    }

    /// Whether the time limit that applies after `tries` attempts has passed.
    pub(super) fn has_expired(&self, tries: u64) -> bool {
        let limit = match self.custom_limit {
            Some(custom_limit) => custom_limit,
            None if self.is_violation && tries < MIN_SHRINK_ATTEMPTS => MAX_SHRINK_TIME,
            None => DEFAULT_SHRINK_TIME,
        };
        self.watch.elapsed() >= limit
    }
}
