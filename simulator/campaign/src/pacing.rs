//! Decides how many runs a campaign makes, one batch at a time. So several campaigns can take turns.

use std::time::Duration;

use sibcheck_base::{interrupt::Interrupt, stopwatch::Stopwatch};
use sibcheck_simulator::plans::{Time, fewest_runs};

use super::{
    CampaignOn, Effort, FaultLevel, FirstFailure, RunError, Subject, TimeBudget,
    load_meter::LoadMeter, rounds::Task,
};

/// The time for all runs, unless their number is given.
const DEFAULT_BUDGET: Duration = Duration::from_secs(10);

/// The time for each level whose faults force leader changes: many bugs need several changes in a certain order.
const LEADER_LEVEL_BUDGET: Duration = Duration::from_secs(20);

/// After this time a slow subject gets no more runs than the minimum.
const MAX_CAMPAIGN_TIME: Duration = Duration::from_secs(30);

/// The maximum number of runs at a level, even if they are fast.
const MAX_RUNS: u64 = 500;

/// The number of runs after which a level that is still not exercised makes the check inconclusive.
const MAX_RUNS_FOR_COVERAGE: u64 = 16;

/// The number of runs at levels without leader faults, if nodes follow a leader: bugs in such protocols need those
/// faults. It also applies to levels that affect messages between nodes, as long as there are none.
const REDUCED_RUNS: u64 = 1;

/// The number of runs in a batch, rounded up to whole rounds. That is enough for a few processors, and few runs are
/// wasted after a finding.
const BATCH_SIZE: usize = 8;

/// How far a campaign has come.
#[derive(Debug)]
pub struct Pacing {
    time: TimeBudget,
    load: LoadMeter,
    /// The time of its own turns.
    elapsed: Duration,
    /// The number of rounds, unless each level has a planned number of runs.
    rounds: u64,
    /// The first round of the next batch.
    round: u64,
    /// The number of runs scheduled so far at each level.
    scheduled: Vec<u64>,
    /// The number of finished runs.
    done: u64,
    is_closing_gaps: bool,
    /// Whether the seeds of each level begin one after those of the level below, so that a single round varies the workload.
    pub staggers_seeds: bool,
}

/// What came of a campaign's turn.
#[derive(Debug)]
pub enum Turn {
    /// A batch of runs has passed.
    Passed,
    /// No random run was left.
    Finished,
    /// A run has failed.
    Failed(Box<FirstFailure>),
    /// It was interrupted, or told not to continue.
    Stopped,
}

impl<S: Subject> CampaignOn<'_, S> {
    /// Runs until a run violates its claim, a node fails, all runs are done, or `interrupt` is raised.
    /// `progress` gets the number of finished runs and the planned total.
    ///
    /// # Errors
    ///
    /// When an operating system call failed, or a run was interrupted.
    pub fn run(
        &mut self,
        interrupt: &Interrupt,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Option<FirstFailure>, RunError> {
        self.run_while(interrupt, |done, total| {
            progress(done, total);
            true
        })
    }

    /// Like [`CampaignOn::run`], but the callback also returns whether to continue.
    ///
    /// # Errors
    ///
    /// As [`CampaignOn::run`].
    pub fn run_while(
        &mut self,
        interrupt: &Interrupt,
        should_continue: impl FnMut(u64, u64) -> bool,
    ) -> Result<Option<FirstFailure>, RunError> {
        self.run_within(TimeBudget::alone(), interrupt, should_continue)
    }

    /// Like [`CampaignOn::run_while`], within a share of the default time of a check.
    ///
    /// # Errors
    ///
    /// As [`CampaignOn::run`].
    pub fn run_within(
        &mut self,
        time_budget: TimeBudget,
        interrupt: &Interrupt,
        mut should_continue: impl FnMut(u64, u64) -> bool,
    ) -> Result<Option<FirstFailure>, RunError> {
        let mut pacing = self.pacing(time_budget);
        loop {
            match self.take_turn(&mut pacing, interrupt, &mut should_continue)? {
                Turn::Passed => {}
                Turn::Finished => return self.run_directed(),
                Turn::Failed(failure) => return Ok(Some(*failure)),
                Turn::Stopped => return Ok(None),
            }
        }
    }

    /// The state before its first turn.
    #[doc(hidden)]
    pub fn pacing(&self, time: TimeBudget) -> Pacing {
        Pacing {
            time,
            load: LoadMeter::start(),
            elapsed: Duration::ZERO,
            rounds: fewest_runs(self.shape.groups),
            round: 0,
            scheduled: vec![0; self.rungs.len()],
            done: 0,
            is_closing_gaps: false,
            staggers_seeds: false,
        }
    }

    /// Makes the next batch of the random runs of [`CampaignOn::run_while`].
    #[doc(hidden)]
    pub fn take_turn(
        &mut self,
        pacing: &mut Pacing,
        interrupt: &Interrupt,
        mut should_continue: impl FnMut(u64, u64) -> bool,
    ) -> Result<Turn, RunError> {
        if interrupt.is_raised() {
            return Ok(Turn::Stopped);
        }
        let watch = Stopwatch::start();
        let tasks = self.next_batch(pacing);
        if tasks.is_empty() {
            return Ok(Turn::Finished);
        }
        let results = interrupt.cancellable(|| self.run_batch(&tasks, interrupt));
        for (task, result) in tasks.iter().zip(results) {
            let partial = result?;
            let interrupted = partial.interrupted;
            if let Some(failure) = self.merge(task.level, partial) {
                return Ok(Turn::Failed(Box::new(failure)));
            }
            pacing.done += task.seeds.end - task.seeds.start;
            let total = self.rungs.iter().map(|level| level.planned).sum();
            if interrupted || !should_continue(pacing.done, total) {
                return Ok(Turn::Stopped);
            }
        }
        pacing.elapsed += watch.elapsed();
        Ok(Turn::Passed)
    }

    /// The tasks of the next batch, if any are left.
    fn next_batch(&mut self, pacing: &mut Pacing) -> Vec<Task> {
        pacing.round += self.fit_to_time(pacing);
        let mut tasks = Vec::new();
        if !pacing.is_closing_gaps {
            if self.effort != Effort::Planned {
                self.plan_rounds(pacing.rounds);
            }
            tasks = self.next_tasks(&mut pacing.scheduled, pacing.round);
        }
        if tasks.is_empty() && self.effort == Effort::Usual && self.can_afford_extra_runs() {
            pacing.is_closing_gaps = true;
            self.plan_runs_for_gaps();
            tasks = self.next_tasks(&mut pacing.scheduled, u64::MAX);
        }
        if pacing.staggers_seeds {
            for Task { level, seeds, .. } in &mut tasks {
                *seeds = seeds.start + *level as u64..seeds.end + *level as u64;
            }
        }
        tasks
    }

    /// Fits the number of runs to the time that is left. Returns the number of rounds in the next batch.
    fn fit_to_time(&mut self, pacing: &mut Pacing) -> u64 {
        let Pacing {
            time,
            elapsed,
            round,
            ..
        } = *pacing;
        let min_rounds = fewest_runs(self.shape.groups);
        let mut batch_rounds = self.max_rounds_per_batch(round);
        match self.effort {
            _ if round < min_rounds => {}
            Effort::Usual => {
                let budget = time.share_of(self.default_budget());
                let slowdown = match self.shape.time {
                    Time::Real => 1.0,
                    Time::Lockstep | Time::Virtual => pacing.load.slowdown(self.jobs),
                };
                let available = time.for_runs(elapsed, slowdown);
                let elapsed = elapsed.div_f64(slowdown);
                // The first rounds are the slowest, so the estimate may grow.
                let extra = extra_rounds(budget.saturating_sub(elapsed), elapsed, round);
                pacing.rounds = pacing.rounds.max(round + extra);
                let fitting = rounds_fitting_in(available.saturating_sub(elapsed), elapsed, round);
                batch_rounds = batch_rounds.min(fitting).min(pacing.rounds - round);
                if fitting == 0 || elapsed > MAX_CAMPAIGN_TIME.max(budget) {
                    pacing.rounds = round;
                }
            }
            Effort::For(budget) if elapsed <= budget => {
                batch_rounds = rounds_fitting_in(budget.saturating_sub(elapsed), elapsed, round)
                    .clamp(1, batch_rounds);
                pacing.rounds = round + batch_rounds;
            }
            Effort::Planned if time.is_used_up(elapsed) => {
                for (level, scheduled) in self.rungs.iter_mut().zip(&pacing.scheduled) {
                    level.planned = *scheduled;
                }
            }
            Effort::For(_) | Effort::Planned => {}
        }
        batch_rounds
    }

    /// Whether nodes follow a leader and none of the level's faults can target it. Such a level gets few runs.
    fn has_no_leader_faults(&self, level: &FaultLevel) -> bool {
        let mut faults = level.faults.iter();
        self.shape.has_leader() && !faults.any(|fault| fault.is_of_leaders())
    }

    /// The default time for all runs.
    #[doc(hidden)]
    pub fn default_budget(&self) -> Duration {
        let levels = self.rungs.iter();
        let leader_levels = levels
            .filter(|level| !self.has_no_leader_faults(level))
            .count();
        match self.shape.recovery {
            Some(_) => LEADER_LEVEL_BUDGET * u32::try_from(leader_levels).unwrap_or(1).clamp(1, 2),
            None => DEFAULT_BUDGET,
        }
    }

    /// Plans `rounds` runs for each level, but few for those that are unlikely to find anything. A level whose faults
    /// had no messages to affect catches up as soon as a run has any.
    fn plan_rounds(&mut self, rounds: u64) {
        for position in 0..self.rungs.len() {
            let level = &self.rungs[position];
            // Among long runs, those without faults are the short ones, and have the most contention.
            let is_reduced = self.has_no_leader_faults(level)
                && position + 1 < self.rungs.len()
                && !self.subject.has_long_runs()
                || position > 0 && self.coverage().has_nothing_to_affect(level);
            self.rungs[position].planned = if is_reduced {
                rounds.min(REDUCED_RUNS)
            } else {
                rounds
            };
        }
    }

    /// Whether runs beyond the planned ones are affordable: they are short, or can execute in parallel.
    fn can_afford_extra_runs(&self) -> bool {
        !self.subject.has_long_runs() || self.shape.time != Time::Real
    }

    /// Plans one more run for each level that was not exercised, however long the runs have taken.
    fn plan_runs_for_gaps(&mut self) {
        for position in 0..self.rungs.len() {
            let level = &self.rungs[position];
            if level.planned < MAX_RUNS_FOR_COVERAGE && self.coverage().may_gain_from_runs(level) {
                self.rungs[position].planned += 1;
            }
        }
    }

    /// The maximum number of rounds in the next batch.
    fn max_rounds_per_batch(&self, round: u64) -> u64 {
        let min_rounds = fewest_runs(self.shape.groups);
        // Later rounds rely on what the first one learns about the subject. Runs in real time go one by one.
        let max = match round {
            _ if round == 0 || self.shape.time == Time::Real => 1,
            _ if S::IN_A_ROW > 1 => S::IN_A_ROW * self.jobs.max(1) as u64,
            _ => BATCH_SIZE.div_ceil(self.rungs.len().max(1)) as u64,
        };
        if round < min_rounds {
            return max.min(min_rounds - round);
        }
        max
    }

    /// Returns tasks for the planned runs before round `end` that are not yet in `scheduled`, the count of runs by
    /// level, and adds them to it.
    fn next_tasks(&self, scheduled: &mut [u64], end: u64) -> Vec<Task> {
        let mut tasks = Vec::new();
        loop {
            let limit = |level: usize| end.min(self.rungs[level].planned);
            let behind = (0..scheduled.len()).filter(|level| scheduled[*level] < limit(*level));
            let Some(level) = behind.min_by_key(|level| scheduled[*level]) else {
                return tasks;
            };
            let seeds = scheduled[level]..limit(level).min(scheduled[level] + S::IN_A_ROW);
            scheduled[level] = seeds.end;
            let number = self.subject.next_run();
            tasks.push(Task {
                level,
                seeds,
                number,
            });
        }
    }
}

/// The number of rounds that fit in the time left, estimated from those so far.
fn rounds_fitting_in(left: Duration, elapsed: Duration, rounds: u64) -> u64 {
    let per_round = (elapsed.as_nanos() / u128::from(rounds.max(1))).max(1);
    u64::try_from(left.as_nanos() / per_round).unwrap_or(u64::MAX)
}

/// The number of further rounds that fill the time left, up to [`MAX_RUNS`] in total.
fn extra_rounds(left: Duration, elapsed: Duration, rounds: u64) -> u64 {
    let more = rounds_fitting_in(left, elapsed, rounds);
    more.min(MAX_RUNS.saturating_sub(rounds))
}

#[cfg(test)]
mod tests {
    use sibcheck_simulator::simulation::FaultName;
    use sibcheck_stores::StoreName;

    use super::*;
    use crate::Purpose;
    use crate::{Observed, run_and_judge, single_level};
    use sibcheck_simulator::plans::{Plan, Shape};

    /// A store whose plans have faults only from this seed on.
    struct FaultsFrom(u64);

    impl Subject for FaultsFrom {
        type Shown = ();
        const IS_DETERMINISTIC: bool = true;
        const IN_A_ROW: u64 = 1;

        fn name(&self) -> String {
            String::new()
        }

        fn command_of_run(&self, seed: u64, _: &Shape) -> String {
            seed.to_string()
        }

        fn known(&self) {}

        fn learn(&self, (): ()) {}

        fn attempt(
            &self,
            plan: &Plan,
            purpose: Purpose,
            _: u64,
            (): &(),
        ) -> Result<(Observed, ()), RunError> {
            let mut plan = plan.clone();
            if plan.origin.parse::<u64>().unwrap() < self.0 {
                plan.faults.clear();
            }
            let run = || Ok(run_and_judge(StoreName::Dotted, &plan).unwrap());
            Ok((Observed::in_process(purpose, run, || unreachable!())?, ()))
        }
    }

    #[test]
    fn a_level_is_exercised_even_if_the_time_is_up() {
        let campaign = |first| {
            let (subject, levels) = (
                FaultsFrom(first),
                single_level(vec![FaultName::Partition], false),
            );
            let mut campaign = CampaignOn::new(&subject, Shape::new(StoreName::Dotted), levels, 0);
            let no_time = TimeBudget::of_check(Stopwatch::start(), usize::MAX, usize::MAX);
            campaign
                .run_within(no_time, &Interrupt::default(), |_, _| true)
                .unwrap();
            (campaign.rungs[0].clone(), campaign.coverage().gaps().len())
        };
        let (level, gaps) = campaign(9);
        assert_eq!((level.held, gaps), (1, 0));
        let (level, gaps) = campaign(u64::MAX);
        assert_eq!((level.done(), gaps), (MAX_RUNS_FOR_COVERAGE, 1));
    }

    #[test]
    fn the_number_of_rounds_fills_ten_seconds() {
        let second = Duration::from_secs(1);
        assert_eq!(extra_rounds(second * 9, second, 2), 18);
        assert_eq!(extra_rounds(second, second * 9, 9), 1);
        assert_eq!(extra_rounds(Duration::ZERO, second * 11, 3), 0);
        let capped = extra_rounds(second * 10, Duration::from_nanos(3), 3);
        assert_eq!(capped, MAX_RUNS - 3);
    }
}
