//! Gives a program time before a run accuses it of what may only be late: a lost write, divergence, or silence.
//!
//! The long wait follows the usual one. The network becomes a local one, and each pause is as long as the whole wait before it.
//! Its cost is counted, and never measured by a clock, so that a seed fixes its length.

use super::Runner;
use crate::{
    nodes::{Nodes, Processes, WaitLimits},
    simulation::Nanos,
    workloads::Workload,
};

/// A wait ends when at most its limit of cost divided by this is left, since a further pause would be too short to matter.
const MIN_COST_LEFT_DIVISOR: u64 = 10;

/// So many bytes between nodes take about as much CPU time as one event.
pub(super) const BYTES_PER_EVENT: u64 = 1_024;

/// The events of an operation itself: its start, its request, its response and its timeout. They are no cost of waiting.
const EVENTS_PER_OPERATION: u64 = 4;

/// The shortest pause, unless a limit is nearer.
const MIN_PAUSE: Nanos = Nanos::from_millis(1_000);

/// A wait after which the nodes still lagged or were silent, although they had timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailedWait {
    /// How long it lasted.
    pub span: Nanos,
    /// Why it ended.
    pub end: WaitEnd,
}

/// Why nodes got no more time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitEnd {
    /// They had had all the time that the run allows.
    Limit,
    /// Their timers and messages had cost too much.
    Cost,
    /// Further reads could hide a loss. The run has to be repeated with a [quiet](WaitLimits::is_quiet) wait.
    SingleRound,
}

/// The time and the cost of a run at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Mark {
    time: Nanos,
    cost: u64,
}

/// The pauses of one wait.
#[derive(Debug, Default)]
pub(super) struct LongWait {
    began: Nanos,
    /// The start of the latest pause, or else of the wait.
    latest: Mark,
    /// The start of the final reads after that pause, if it has had any.
    reads_began: Option<Mark>,
    /// The cost at which it is cut short, once the expected time is over.
    max_cost: Option<u64>,
    /// Whether it has had a pause.
    pub(super) has_paused: bool,
}

impl LongWait {
    /// A wait that is counted from now on.
    pub(super) fn new(now: Mark) -> Self {
        Self {
            began: now.time,
            latest: now,
            ..Self::default()
        }
    }

    /// Notes that a round of final reads begins. One at silent nodes lasts for seconds, and the next will cost as much again.
    pub(super) const fn begin_reads(&mut self, now: Mark) {
        self.reads_began = Some(now);
    }

    /// How long it has lasted.
    pub(super) const fn span(&self, now: Mark) -> Nanos {
        now.time.since(self.began)
    }

    /// Returns the next pause, or how the wait has ended.
    pub(super) fn next_pause(
        &mut self,
        limits: WaitLimits,
        now: Mark,
    ) -> Result<Nanos, FailedWait> {
        let span = self.span(now);
        let before = std::mem::replace(&mut self.latest, now);
        let reads_began = self.reads_began.take().unwrap_or(now);
        let max_pause = if span < limits.expected {
            limits.expected.since(span)
        } else if span < limits.longest {
            let max_cost = *self.max_cost.get_or_insert(now.cost + limits.max_cost);
            let of_reads = now.cost.saturating_sub(reads_began.cost);
            let cost_left = max_cost.saturating_sub(now.cost + of_reads);
            if cost_left <= limits.max_cost / MIN_COST_LEFT_DIVISOR {
                let end = WaitEnd::Cost;
                return Err(FailedWait { span, end });
            }
            let events = now.cost.saturating_sub(before.cost).max(1);
            let time_per_event = Nanos(now.time.since(before.time).0 / events);
            let affordable = time_per_event.times(cost_left).max(MIN_PAUSE);
            limits.longest.since(span).min(affordable)
        } else {
            let end = WaitEnd::Limit;
            return Err(FailedWait { span, end });
        };
        self.has_paused = true;
        Ok(span.max(MIN_PAUSE).min(max_pause))
    }
}

impl<W: Workload, N: Nodes> Runner<'_, W, N> {
    /// The current time, and what waiting has cost so far.
    pub(super) fn mark(&self) -> Mark {
        let simulation = &self.cluster.simulation;
        let of_bytes = self.cluster.nodes.usage().peer_bytes / BYTES_PER_EVENT;
        let of_clients = EVENTS_PER_OPERATION * self.history.operations.len() as u64;
        Mark {
            time: simulation.now(),
            cost: (simulation.events() + of_bytes).saturating_sub(of_clients),
        }
    }

    /// Prepares the trace and the nodes for a pause on which a finding depends.
    pub(super) fn announce_long_wait(&mut self) {
        self.cluster.simulation.limit_trace();
        if let Some(processes) = self.cluster.nodes.processes_mut() {
            processes.begin_long_wait();
        }
    }

    /// The limits of a long wait. Returns `None` if the run has none, or if time alone would change nothing.
    pub(super) fn wait_limits(&self) -> Option<WaitLimits> {
        let processes = self.cluster.nodes.processes();
        let limits = self.cluster.capabilities.long_wait;
        limits.filter(|_| processes.is_some_and(Processes::has_timers))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_COST: u64 = 25_000;
    const SECOND: Nanos = Nanos::from_millis(1_000);

    /// The seconds at which the pauses end, after a usual wait of 10 s, for nodes with so many events in a second.
    fn ends(expected: u64, longest: u64, rate: u64) -> (Vec<u64>, WaitEnd) {
        let limits = WaitLimits {
            expected: SECOND.times(expected),
            longest: SECOND.times(longest),
            max_cost: MAX_COST,
            ..WaitLimits::default()
        };
        let mut wait = LongWait::new(Mark::default());
        let mut time = SECOND.times(10);
        let mut ends = Vec::new();
        loop {
            let cost = time.0 * rate / SECOND.0;
            match wait.next_pause(limits, Mark { time, cost }) {
                Ok(pause) => time = time + pause,
                Err(failed) => return (ends, failed.end),
            }
            ends.push(time.0 / SECOND.0);
        }
    }

    #[test]
    fn pauses_double_up_to_the_limit() {
        let all = vec![20, 40, 80, 160, 320, 600];
        assert_eq!(ends(0, 600, 10), (all, WaitEnd::Limit));
        assert_eq!(ends(0, 0, 10), (vec![], WaitEnd::Limit));
    }

    #[test]
    fn no_pause_follows_reads_that_cannot_be_afforded_again() {
        let limits = WaitLimits {
            longest: SECOND.times(600),
            max_cost: MAX_COST,
            ..WaitLimits::default()
        };
        for (cost, goes_on) in [(MAX_COST / 2, true), (MAX_COST, false)] {
            let mut wait = LongWait::new(Mark::default());
            wait.begin_reads(Mark::default());
            let time = SECOND.times(10);
            assert_eq!(
                wait.next_pause(limits, Mark { time, cost }).is_ok(),
                goes_on
            );
        }
    }

    #[test]
    fn only_the_time_beyond_the_expected_one_is_limited_by_its_cost() {
        let rate = MAX_COST / 50;
        assert_eq!(ends(0, 600, rate), (vec![20, 40, 60], WaitEnd::Cost));
        let later = vec![20, 40, 80, 100, 150];
        assert_eq!(ends(100, 600, rate), (later, WaitEnd::Cost));
        assert_eq!(ends(100, 100, 1_000 * rate).1, WaitEnd::Limit);
    }
}
