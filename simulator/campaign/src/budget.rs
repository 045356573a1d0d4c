//! Divides the default time of a check, about a minute, among probes, the runs of each dialect, and shrinking.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;

use super::MAX_SHRINK_TIME;

/// The deadline for runs beyond the minimum, from the start of the first campaign. The time of later probes is included.
const RUNS_DEADLINE: Duration = Duration::from_secs(45);

/// The deadline for shrinking, from the same start. The smallest plan is replayed afterwards.
const SHRINK_DEADLINE: Duration = Duration::from_secs(48);

/// The minimum time for shrinking, however late it begins.
pub(super) const MIN_SHRINK_TIME: Duration = Duration::from_secs(5);

/// The time budget of one of the campaigns of a check.
#[derive(Clone, Copy, Debug)]
pub struct TimeBudget {
    /// When the check began.
    started: Stopwatch,
    /// The number of campaigns that share the time.
    campaigns: u32,
    /// The number of them that still need a large part of it.
    remaining: u32,
    /// The time after which planned runs are left out.
    limit: Option<Duration>,
}

impl TimeBudget {
    /// The budget of a single campaign that begins now.
    pub fn alone() -> Self {
        Self::of_check(Stopwatch::start(), 1, 1)
    }

    /// The budget of the next of `campaigns` campaigns, of which `remaining` still need much time.
    pub fn of_check(started: Stopwatch, campaigns: usize, remaining: usize) -> Self {
        let count = |campaigns: usize| u32::try_from(campaigns).unwrap_or(u32::MAX).max(1);
        Self {
            started,
            campaigns: count(campaigns),
            remaining: count(remaining),
            limit: None,
        }
    }

    /// The same budget for a campaign that ends after this time, even if it has more planned runs than the minimum.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_limit(self, limit: Option<Duration>) -> Self {
        Self { limit, ..self }
    }

    /// Whether planned runs are left out after this time.
    pub(super) fn is_used_up(self, elapsed: Duration) -> bool {
        self.limit.is_some_and(|limit| elapsed >= limit)
    }

    /// This campaign's share of a time that all campaigns divide.
    pub fn share_of(self, time: Duration) -> Duration {
        time / self.campaigns
    }

    /// The maximum time for the runs of this campaign, which began `elapsed` ago, on an idle machine.
    pub(super) fn for_runs(self, elapsed: Duration, slowdown: f64) -> Duration {
        let before = self.started.elapsed().saturating_sub(elapsed);
        RUNS_DEADLINE.saturating_sub(before.div_f64(slowdown)) / self.remaining
    }

    /// The time limit for shrinking, if less than the default limit is left.
    pub fn shrink_time_limit(self) -> Option<Duration> {
        reduced_shrink_time(self.started.elapsed())
    }
}

fn reduced_shrink_time(elapsed: Duration) -> Option<Duration> {
    let left = SHRINK_DEADLINE.saturating_sub(elapsed);
    (left < MAX_SHRINK_TIME).then_some(left.max(MIN_SHRINK_TIME))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shrink_time_decreases_to_a_minimum_for_late_findings() {
        let after = |seconds| reduced_shrink_time(Duration::from_secs(seconds));
        assert_eq!(after(10), None);
        assert_eq!(after(40), Some(Duration::from_secs(8)));
        assert_eq!(after(400), Some(MIN_SHRINK_TIME));
    }
}
