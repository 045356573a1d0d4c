//! When a search ends. No other part of a search lets the clock decide.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use sibcheck_base::{interrupt::Interrupt, registry::lock, stopwatch::Stopwatch};

use crate::{Account, Progress, SearchPolicy};

/// What ends a search before its targets are finished.
#[derive(Clone, Debug)]
pub struct StopRule {
    /// Raised by Ctrl-C.
    pub interrupt: Interrupt,
    /// When the search began, before its probes.
    pub started: Stopwatch,
    /// The time for all of it, if the user has given one.
    pub duration: Option<Duration>,
    /// Whether it ends by itself, after a time or a number of runs.
    pub has_limit: bool,
    /// Whether it ends at the first finding that is not conditional.
    pub stops_at_first: bool,
    /// What the command has spent so far.
    pub account: Account,
    /// When the default time ends, once all targets are covered. Clones share it.
    default_end: Arc<Mutex<Option<Duration>>>,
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
            account: Account::default(),
            default_end: Arc::default(),
        }
    }

    /// The rule for the next of so many searches, which share the rest of the user's time. Each has its own default time.
    #[must_use]
    pub fn next_of(&self, searches: usize) -> Self {
        Self {
            duration: self
                .duration
                .map(|all| self.started.next_part(all, searches as u64)),
            default_end: Arc::default(),
            ..self.clone()
        }
    }

    /// Whether the time is over, or the user has stopped the search.
    pub fn is_over(&self) -> bool {
        self.interrupt.signal().is_some() || self.time_left() == Some(Duration::ZERO)
    }

    /// Whether the user has limited the time of a search that ends with a verdict.
    pub const fn has_deadline(&self, policy: SearchPolicy) -> bool {
        self.duration.is_some() && policy.needs_verdict
    }

    /// Whether that time is over.
    pub fn is_past_deadline(&self, policy: SearchPolicy) -> bool {
        self.has_deadline(policy) && self.interrupt.signal().is_none() && self.is_over()
    }

    /// Does a task whose waits for programs fail `overtime` after the time is over.
    pub fn abandoning<T>(&self, overtime: Duration, task: impl FnOnce() -> T) -> T {
        let left = self.time_left().unwrap_or(Duration::MAX);
        self.interrupt.within(left.saturating_add(overtime), task)
    }

    /// Takes the progress of all targets after one has run. Once they are covered, their runs share the mean of their default
    /// times.
    pub fn observe(&self, targets: &[Progress]) {
        let are_covered = targets
            .iter()
            .all(|target| target.is_covered || target.is_finished);
        let left = default_time_left(targets).filter(|_| are_covered);
        *lock(&self.default_end) = left.map(|left| self.started.elapsed() + left);
    }

    /// What is left of the time, if there is one. A default time begins to count once all targets are covered.
    pub fn time_left(&self) -> Option<Duration> {
        let end = self.duration.or(*lock(&self.default_end))?;
        Some(end.saturating_sub(self.started.elapsed()))
    }
}

/// What the targets have not spent of the mean of their default times, if all have one.
fn default_time_left(targets: &[Progress]) -> Option<Duration> {
    let sum: Duration = targets
        .iter()
        .map(|target| target.default_time)
        .sum::<Option<_>>()?;
    let count = u32::try_from(targets.len()).unwrap_or(u32::MAX).max(1);
    Some((sum / count).saturating_sub(targets.iter().map(|target| target.elapsed).sum()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_check_whose_given_time_is_over_is_past_its_deadline() {
        let is_past = |duration, policy| {
            let mut rule = StopRule::until_finding(Interrupt::default());
            rule.duration = duration;
            rule.is_past_deadline(policy)
        };
        assert!(is_past(Some(Duration::ZERO), SearchPolicy::CHECK));
        assert!(!is_past(Some(Duration::from_hours(9)), SearchPolicy::CHECK));
        assert!(!is_past(None, SearchPolicy::CHECK));
        assert!(!is_past(Some(Duration::ZERO), SearchPolicy::FUZZ));
    }
}
