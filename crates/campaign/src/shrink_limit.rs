//! When to stop shrinking a finding: after some time, or once it has stopped gaining.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;

/// The default time limit.
const DEFAULT_SHRINK_TIME: Duration = Duration::from_secs(10);

/// For a violation, at least this many smaller plans are tried, even if that takes longer than the default limit: the
/// machine may be busy, or the program slow to start.
const MIN_SHRINK_ATTEMPTS: u64 = 150;

/// The time limit for the minimum number of shrink attempts.
pub const MAX_SHRINK_TIME: Duration = Duration::from_secs(25);

/// Shrinking stops after at least this many attempts in a row without a gain. A failed node gets no more: such failures are
/// seldom races, and each run may have to wait until the node times out.
const MIN_STALLED_ATTEMPTS: u64 = 30;

/// A violation gets as many as cost this many operations, where starting a run costs [`START_OPERATIONS`].
const STALLED_OPERATIONS: u64 = 3_000;
const START_OPERATIONS: u64 = 20;

/// Decides when to stop shrinking. The time starts when this value is created.
#[derive(Clone, Debug)]
pub struct ShrinkLimit {
    watch: Stopwatch,
    custom_limit: Option<Duration>,
    is_violation: bool,
    /// Whether attempts cost so little that only the time limits them.
    pub(super) are_attempts_cheap: bool,
    /// Whether the caller enforces a default time of its own.
    pub(super) has_own_deadline: bool,
    /// The size after the latest gain, and the number of attempts then.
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
            are_attempts_cheap: false,
            has_own_deadline: false,
            best: (usize::MAX, 0),
        }
    }

    /// Whether to continue after `tries` attempts, when the smallest failing plan has this size. Only a tenth or more is a gain.
    /// A custom limit is used up whatever is gained.
    pub fn should_continue(&mut self, tries: u64, smallest: usize) -> bool {
        if smallest <= self.best.0 - self.best.0.div_ceil(10) && smallest < self.best.0 {
            self.best = (smallest, tries);
        }
        let max_stalled_attempts = match (self.custom_limit, self.is_violation) {
            (Some(_), _) => u64::MAX,
            (None, true) if self.are_attempts_cheap => u64::MAX,
            (None, true) => {
                MIN_STALLED_ATTEMPTS.max(STALLED_OPERATIONS / (smallest as u64 + START_OPERATIONS))
            }
            (None, false) => MIN_STALLED_ATTEMPTS,
        };
        !self.has_expired(tries) && tries.saturating_sub(self.best.1) <= max_stalled_attempts
    }

    /// Whether the time limit that applies after `tries` attempts has passed.
    pub(super) fn has_expired(&self, tries: u64) -> bool {
        let limit = match self.custom_limit {
            Some(custom_limit) => custom_limit,
            None if self.has_own_deadline => return false,
            None if self.is_violation && tries < MIN_SHRINK_ATTEMPTS => MAX_SHRINK_TIME,
            None => DEFAULT_SHRINK_TIME,
        };
        self.watch.elapsed() >= limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of attempts, up to 1,000, if the size after each is this.
    fn attempts(custom_limit: Option<Duration>, size: impl Fn(u64) -> u64) -> usize {
        let mut limit = ShrinkLimit::begin(custom_limit, true);
        (0..1_000)
            .take_while(|tries| limit.should_continue(*tries, size(*tries).try_into().unwrap()))
            .count()
    }

    #[test]
    fn only_a_real_gain_or_a_custom_limit_prolongs_shrinking() {
        assert_eq!(attempts(None, |tries| 67 - u64::from(tries > 20)), 35);
        assert_eq!(attempts(None, |tries| if tries < 20 { 67 } else { 30 }), 81);
        assert_eq!(attempts(Some(Duration::from_hours(1)), |_| 67), 1_000);
    }
}
