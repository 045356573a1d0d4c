//! Divides the usual time of a check, about a minute, among probes, the runs of each dialect, and shrinking.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;

use super::MAX_SHRINK_TIME;

/// How long after the start of a check its runs should be over.
const END_OF_RUNS: Duration = Duration::from_secs(45);

/// The same for shrinking. The smallest plan is repeated afterwards.
const END_OF_SHRINKING: Duration = Duration::from_secs(48);

/// The time that shrinking gets however late it begins.
pub(super) const SHORTEST_SHRINKING: Duration = Duration::from_secs(5);

/// The time for one of the campaigns of a check.
#[derive(Clone, Copy, Debug)]
pub struct TimeBudget {
    /// When the check began.
    began: Stopwatch,
    /// The number of campaigns that share the time.
    campaigns: u32,
    /// How many of them still need much of it.
    remaining: u32,
}

impl TimeBudget {
    /// The time for a campaign that begins now and shares with none.
    #[doc(hidden)]
    pub fn alone() -> Self {
        Self::of_check(Stopwatch::start(), 1, 1)
    }

    /// The time for the next of so many campaigns, of which `remaining` still need much time.
    #[doc(hidden)]
    pub fn of_check(began: Stopwatch, campaigns: usize, remaining: usize) -> Self {
        let count = |campaigns: usize| u32::try_from(campaigns).unwrap_or(u32::MAX).max(1);
        Self {
            began,
            campaigns: count(campaigns),
            remaining: count(remaining),
        }
    }

    /// This campaign's share of a time for all of them.
    #[doc(hidden)]
    pub fn share_of(self, time: Duration) -> Duration {
        time / self.campaigns
    }

    /// How long the runs may take at most from now on.
    pub(super) fn for_runs(self) -> Duration {
        END_OF_RUNS.saturating_sub(self.began.elapsed()) / self.remaining
    }

    /// The time limit for shrinking, if less than the usual one is left.
    #[doc(hidden)]
    pub fn for_shrinking(self) -> Option<Duration> {
        shortened_shrinking(self.began.elapsed())
    }
}

fn shortened_shrinking(elapsed: Duration) -> Option<Duration> {
    let left = END_OF_SHRINKING.saturating_sub(elapsed);
    (left < MAX_SHRINK_TIME).then_some(left.max(SHORTEST_SHRINKING))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_findings_are_shrunk_for_less_time_but_for_some() {
        let after = |seconds| shortened_shrinking(Duration::from_secs(seconds));
        assert_eq!(after(10), None);
        assert_eq!(after(40), Some(Duration::from_secs(8)));
        assert_eq!(after(400), Some(SHORTEST_SHRINKING));
    }
}
