//! Runs the directed plans of a program.

use sibcheck_campaign::{FirstFailure, Purpose, RunError, Subject as _};
use sibcheck_simulator::{
    plans::{Plan, Shape, Time, directed},
    simulation::Nanos,
};

use super::{ProgramUnderTest, Shown, crash_sites::CrashSites};
use crate::driver::{MAX_IDLE_PERIOD, why_no_virtual_time};

/// The length of the first idle period, which also shows what a longer one costs.
const MIN_IDLE_PERIOD: Nanos = Nanos::from_millis(10_000);

/// The number of timers and messages for which the second one may last.
const IDLE_EVENTS: u64 = 1_000;

/// The same for [`directed::LONG_IDLE_SEEDS`]. It would be most of the cost of a check of one or two runs.
const LONG_IDLE_EVENTS: u64 = 10_000;

/// The most runs that crash at a file operation, and the number of traced syscalls after which none begins.
const SWEEP: (usize, u64) = (4, 15_000);

/// The same for [`directed::LONG_IDLE_SEEDS`].
const LONG_SWEEP: (usize, u64) = (48, 150_000);

/// Which directed runs a program gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Directed {
    /// Only those that let requests race, which are short.
    Races,
    /// All but the idle periods, which it has in another dialect.
    WithoutIdlePeriods,
    /// All but the idle periods and the long sweep of crashes. An open search aims crashes itself, and may have many dialects.
    WithoutLongRuns,
    /// All.
    All,
}

/// The directed runs of one campaign.
pub(super) struct DirectedRuns<'a> {
    subject: &'a ProgramUnderTest,
    seed: u64,
    shape: &'a Shape,
    failure: Option<FirstFailure>,
}

impl<'a> DirectedRuns<'a> {
    pub(super) const fn new(subject: &'a ProgramUnderTest, seed: u64, shape: &'a Shape) -> Self {
        Self {
            subject,
            seed,
            shape,
            failure: None,
        }
    }

    /// Runs the plans that apply, until one fails.
    pub(super) fn first_failure(mut self) -> Result<Option<FirstFailure>, RunError> {
        let Self { seed, shape, .. } = self;
        if self.subject.with_stats(|stats| stats.uses_services) {
            self.run(directed::slow_writer(shape, seed))?;
        }
        self.run_bursts()?;
        if self.subject.directed == Directed::Races {
            return Ok(self.failure);
        }
        self.run(directed::unusual_values(shape, seed))?;
        self.run(directed::isolated_reads(shape, seed))?;
        self.run_restarts()?;
        if self.subject.directed != Directed::All {
            return Ok(self.failure);
        }
        let idle = self.run(directed::idle_period(shape, seed, MIN_IDLE_PERIOD))?;
        let events = idle.delivered + idle.timers_fired;
        let budget = if seed.is_multiple_of(directed::LONG_IDLE_SEEDS) {
            LONG_IDLE_EVENTS
        } else {
            IDLE_EVENTS
        };
        if let Some(factor @ 2..) = budget.checked_div(events) {
            let length = MIN_IDLE_PERIOD.times(factor).min(MAX_IDLE_PERIOD);
            self.run(directed::idle_period(shape, seed, length))?;
        }
        Ok(self.failure)
    }

    /// Restarts nodes quickly, and then crashes them at the file operations of these runs. Those of the random runs are left
    /// out, so that the seed alone repeats a failure.
    fn run_restarts(&mut self) -> Result<(), RunError> {
        let mut crash_sites = CrashSites::default();
        for plan in directed::restarts(self.shape, self.seed) {
            crash_sites.merge(self.run(Some(plan))?.crash_sites);
        }
        let is_long = self.subject.directed != Directed::WithoutLongRuns
            && self.seed.is_multiple_of(directed::LONG_IDLE_SEEDS);
        let (runs, mut calls) = if is_long { LONG_SWEEP } else { SWEEP };
        for _ in 0..runs {
            let Some(plan) = crash_sites.next_plan(self.shape).filter(|_| calls > 0) else {
                break;
            };
            let stats = self.run(Some(plan))?;
            calls = calls.saturating_sub(stats.traced_calls);
            crash_sites.merge(stats.crash_sites);
        }
        self.subject.learn(Shown {
            crash_sites,
            ..Shown::default()
        });
        Ok(())
    }

    /// Lets the handlers of a program with several threads overlap.
    fn run_bursts(&mut self) -> Result<(), RunError> {
        let has_threads = self.subject.with_stats(|stats| stats.has_threads);
        if self.failure.is_some() || !has_threads || why_no_virtual_time().is_some() {
            return Ok(());
        }
        self.run(directed::bursts(self.shape, self.seed))?;
        // A program in lockstep may not work in virtual time at all. Then the plan fails without bursts, too.
        if self.shape.time == Time::Lockstep
            && let Some(failure) = self.failure.take()
        {
            let mut control = failure.plan.clone();
            control.network.together_ns = Nanos::ZERO;
            let (subject, stats) = (self.subject, &mut self.subject.known());
            let observed =
                subject.run_once(&control, Purpose::Repeat, subject.next_run(), stats)?;
            self.failure = (!observed.is_finding()).then_some(failure);
        }
        Ok(())
    }

    /// Runs a plan unless an earlier one has failed. Returns what the run has shown.
    fn run(&mut self, plan: Option<Plan>) -> Result<Shown, RunError> {
        let Self {
            subject,
            seed,
            shape,
            ..
        } = *self;
        let Some(mut plan) = plan.filter(|_| self.failure.is_none()) else {
            return Ok(Shown::default());
        };
        let command = subject.command_of_run(seed, shape);
        plan.origin.clone_from(&command);
        subject.schedule.fit(&mut plan, shape);
        let mut stats = subject.known();
        let observed = subject.run_once(&plan, Purpose::Search, subject.next_run(), &mut stats)?;
        // Such a run is not repeated in real time, where its waits would take minutes.
        let is_restless = observed
            .failure
            .as_ref()
            .is_some_and(|failure| failure.why_restless().is_some());
        if observed.is_finding() && !is_restless {
            self.failure = Some(FirstFailure {
                seed,
                command,
                plan,
                observed,
            });
        }
        Ok(stats)
    }
}
