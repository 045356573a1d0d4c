//! The time limit for shrinking a finding.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;

/// The usual time limit.
const SHRINKING: Duration = Duration::from_secs(10);

/// For a violation, at least this many smaller plans are tried, even if that takes longer than the usual
/// limit: the machine may be busy, or the program slow to start.
const SHRINKING_TRIES: u64 = 150;

/// The time limit for those minimum tries.
pub const MAX_SHRINK_TIME: Duration = Duration::from_secs(25);

/// For a failed node, shrinking stops after this many tries in a row without progress. Such failures are
/// seldom races, and each run may have to wait until the node times out.
const IDLE_TRIES: u64 = 30;

/// Decides when to stop shrinking. The time starts when this value is created.
#[derive(Clone, Debug)]
pub struct ShrinkLimit {
    watch: Stopwatch,
    given: Option<Duration>,
    violation: bool,
    /// The smallest number of operations so far, and the number of tries when it was reached.
    stands: (usize, u64),
}

impl ShrinkLimit {
    /// Starts the time. `given` replaces the usual limit. `violation` is false for the failure of a node.
    pub fn begin(given: Option<Duration>, violation: bool) -> Self {
        Self {
            watch: Stopwatch::start(),
            given,
            violation,
            stands: (usize::MAX, 0),
        }
    }

    /// Whether to continue after `tries` tries, when the smallest failing plan has `smallest` operations.
    pub fn go_on(&mut self, tries: u64, smallest: usize) -> bool {
        let limit = match self.given {
            Some(given) => given,
            None if self.violation && tries < SHRINKING_TRIES => MAX_SHRINK_TIME,
            None => SHRINKING,
        };
        if smallest < self.stands.0 {
            self.stands = (smallest, tries);
        }
        // A plan with a single operation is small enough.
        let idle = smallest <= 1 || tries > self.stands.1 + IDLE_TRIES;
        self.watch.elapsed() < limit && (self.violation || !idle)
    }
}
