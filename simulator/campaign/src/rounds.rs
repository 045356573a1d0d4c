//! Runs a subject many times, in rounds over the fault levels.
//!
//! A round has one run at each level, so a bug that needs a high level is found early, however many runs the lower
//! levels have. Run `k` of each level has the seed `seed + k`. Several runs may execute in parallel: they are started
//! in batches, rely only on what earlier batches have learned, and are counted in order up to the first finding. So the
//! result does not depend on the number of threads; only the number of runs may depend on their speed.

use std::{
    ops::{ControlFlow, Range},
    time::Duration,
};

use sibcheck_base::{interrupt::Interrupt, stopwatch::Stopwatch};
use sibcheck_search::pool;
use sibcheck_simulator::plans::{Plan, Shape, Time, fewest_runs};

use super::{
    Coverage, FaultLevel, FirstFailure, Purpose, RunError, Subject, Tally, TimeBudget, directed,
    load_meter::LoadMeter,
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

/// The number of runs of a campaign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Effort {
    /// As many as fit in ten seconds, or 20 to 40 if nodes follow a leader: at each level at most 500, and at least 8,
    /// or 4 if runs have several groups, however long that takes. A busy machine gets up to three
    /// times as long, and a level that was not exercised by then gets up to 16 runs.
    #[default]
    Usual,
    /// As many as fit in this time.
    For(Duration),
    /// As many as planned for each level.
    Planned,
}

/// Many runs of one subject.
#[derive(Debug)]
pub struct CampaignOn<'a, S: Subject> {
    /// The store or program.
    pub subject: &'a S,
    /// The bounds of the plans. Each level replaces the faults.
    pub shape: Shape,
    /// The fault levels, with their results.
    pub rungs: Vec<FaultLevel>,
    /// The seed of the first run of each level.
    pub seed: u64,
    /// The number of runs.
    pub effort: Effort,
    /// The maximum number of parallel runs. In real time there is only one.
    pub jobs: usize,
    /// Statistics over the runs.
    pub tally: Tally,
}

/// Consecutive runs at one level, which one thread executes.
struct Task {
    level: usize,
    seeds: Range<u64>,
    /// The number of the first run.
    number: u64,
}

/// The results of a task's runs, up to the first finding.
struct TaskResult<S: Subject> {
    tally: Tally,
    /// The level with the results of these runs only.
    level: FaultLevel,
    learned: Vec<S::Shown>,
    found: Option<FirstFailure>,
    interrupted: bool,
}

impl<'a, S: Subject> CampaignOn<'a, S> {
    /// Creates a sequential campaign with the default number of runs.
    pub fn new(subject: &'a S, shape: Shape, levels: Vec<FaultLevel>, seed: u64) -> Self {
        Self {
            subject,
            shape,
            rungs: levels,
            seed,
            effort: Effort::default(),
            jobs: 1,
            tally: Tally::default(),
        }
    }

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
        let watch = Stopwatch::start();
        let min_rounds = fewest_runs(self.shape.groups);
        let budget = time_budget.share_of(self.default_budget());
        let load = LoadMeter::start();
        // The number of rounds, unless each level has a planned number of runs.
        let mut rounds = min_rounds;
        // The number of runs scheduled so far at each level.
        let mut scheduled = vec![0; self.rungs.len()];
        let (mut round, mut done) = (0, 0);
        let mut is_closing_gaps = false;
        while !interrupt.is_raised() {
            let elapsed = watch.elapsed();
            let mut batch_rounds = self.max_rounds_per_batch(round);
            match self.effort {
                Effort::Usual if round >= min_rounds => {
                    let slowdown = match self.shape.time {
                        Time::Real => 1.0,
                        Time::Lockstep | Time::Virtual => load.slowdown(self.jobs),
                    };
                    let available = time_budget.for_runs(elapsed, slowdown);
                    let elapsed = elapsed.div_f64(slowdown);
                    if round == min_rounds {
                        rounds += extra_rounds(budget.saturating_sub(elapsed), elapsed, round);
                    }
                    let fitting =
                        rounds_fitting_in(available.saturating_sub(elapsed), elapsed, round);
                    batch_rounds = batch_rounds.min(fitting);
                    if fitting == 0 || elapsed > MAX_CAMPAIGN_TIME.max(budget) {
                        rounds = round;
                    }
                }
                Effort::For(budget) if round >= min_rounds && elapsed <= budget => {
                    batch_rounds =
                        rounds_fitting_in(budget.saturating_sub(elapsed), elapsed, round)
                            .clamp(1, batch_rounds);
                    rounds = round + batch_rounds;
                }
                Effort::Planned if round >= min_rounds && time_budget.is_used_up(elapsed) => {
                    for (level, scheduled) in self.rungs.iter_mut().zip(&scheduled) {
                        level.planned = *scheduled;
                    }
                }
                _ => {}
            }
            let next = round + batch_rounds;
            let mut tasks = Vec::new();
            if !is_closing_gaps {
                if self.effort != Effort::Planned {
                    self.plan_rounds(rounds);
                }
                tasks = self.next_tasks(&mut scheduled, next);
            }
            if tasks.is_empty() && self.effort == Effort::Usual && self.can_afford_extra_runs() {
                is_closing_gaps = true;
                self.plan_runs_for_gaps();
                tasks = self.next_tasks(&mut scheduled, u64::MAX);
            }
            if tasks.is_empty() {
                return self.run_directed();
            }
            let results = interrupt.cancellable(|| self.run_batch(&tasks, interrupt));
            for (task, result) in tasks.iter().zip(results) {
                let partial = result?;
                let interrupted = partial.interrupted;
                let found = self.merge(task.level, partial);
                done += task.seeds.end - task.seeds.start;
                let total = self.rungs.iter().map(|level| level.planned).sum();
                if found.is_some() || interrupted || !should_continue(done, total) {
                    return Ok(found);
                }
            }
            round = next;
        }
        Ok(None)
    }

    /// Runs the subject's directed plans, and returns the first that fails.
    #[doc(hidden)]
    pub fn run_directed(&mut self) -> Result<Option<FirstFailure>, RunError> {
        directed::run(
            self.subject,
            self.seed,
            &self.shape,
            &mut self.rungs,
            &mut self.tally,
        )
    }

    /// Counts the failure of a kept plan.
    #[doc(hidden)]
    pub fn count_kept(&mut self, failure: &FirstFailure) {
        directed::count_failure(failure, &mut self.rungs, &mut self.tally);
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

    /// The coverage of the runs so far.
    pub fn coverage(&self) -> Coverage<'_> {
        Coverage {
            shape: &self.shape,
            tally: &self.tally,
            levels: &self.rungs,
            faults: &[],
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

    /// The number of threads for a batch of runs. Runs in real time would disturb each other, so they get one.
    pub(super) fn threads(&self, runs: usize, known: &S::Shown) -> usize {
        if self.shape.time == Time::Real || S::was_in_real_time(known) {
            1
        } else {
            self.jobs.clamp(1, runs.max(1))
        }
    }

    /// Executes tasks in parallel. Runs after a finding are skipped or cancelled.
    fn run_batch(
        &self,
        tasks: &[Task],
        interrupt: &Interrupt,
    ) -> Vec<Result<TaskResult<S>, RunError>> {
        let known = self.subject.known();
        let workers = &mut vec![(); self.threads(tasks.len(), &known)];
        let execute = |(): &mut (), task| self.run_task(task, &known, interrupt);
        pool::map(tasks.iter(), workers, execute, |result| {
            if result.as_ref().is_ok_and(|partial| partial.found.is_none()) {
                return ControlFlow::Continue(());
            }
            if !S::IS_DETERMINISTIC {
                interrupt.cancel();
            }
            ControlFlow::Break(())
        })
    }

    /// Executes the runs of a task until one has a finding.
    fn run_task(
        &self,
        task: &Task,
        known: &S::Shown,
        interrupt: &Interrupt,
    ) -> Result<TaskResult<S>, RunError> {
        let level = &self.rungs[task.level];
        let mut partial = TaskResult {
            tally: Tally::default(),
            level: FaultLevel::new(level.name, level.faults.clone(), level.own.clone()),
            learned: Vec::new(),
            found: None,
            interrupted: false,
        };
        for run in task.seeds.clone() {
            if interrupt.is_raised() {
                partial.interrupted = true;
                break;
            }
            let seed = self.seed.wrapping_add(run);
            let mut shape = self.level_shape(task.level);
            let mut plan = self.subject.plan(seed, &shape);
            let subject = self.subject;
            let (observed, learned) =
                subject.attempt(&plan, Purpose::Search, task.number, known)?;
            if S::was_in_real_time(&learned) && plan.time != Time::Real {
                // The command that reproduces the run must select real time, too.
                shape = in_real_time(shape);
                plan = subject.plan(seed, &shape);
            }
            partial.learned.push(learned);
            let finding = observed.is_finding();
            if !finding || observed.is_violation() {
                partial.tally.count(&plan, &observed.judged);
            }
            if finding {
                partial.level.failed = true;
                if observed.failure.is_none() && observed.judged.run.cut_short.is_none() {
                    drop_unreached_steps(&mut plan, &observed.judged.run.steps);
                }
                partial.found = Some(FirstFailure {
                    command: subject.command_of_run(seed, &shape),
                    seed,
                    plan,
                    observed,
                });
                break;
            }
            partial.level.count(&plan, &observed.judged);
        }
        Ok(partial)
    }

    /// Merges the results of a task, and returns the finding if there is one.
    fn merge(&mut self, level: usize, partial: TaskResult<S>) -> Option<FirstFailure> {
        if self.shape.time != Time::Real && partial.learned.iter().any(S::was_in_real_time) {
            self.shape = in_real_time(self.shape.clone());
        }
        for learned in partial.learned {
            self.subject.learn(learned);
        }
        self.tally.add(&partial.tally);
        self.rungs[level].add(partial.level);
        partial.found
    }

    /// The bounds of the plans of a level.
    pub(super) fn level_shape(&self, level: usize) -> Shape {
        let mut shape = self.shape.clone();
        if let Some(level) = self.rungs.get(level) {
            shape.faults.clone_from(&level.faults);
            shape.bursts = level.bursts;
        }
        shape
    }

    /// The plan of a level for a seed.
    pub fn plan(&self, level: usize, seed: u64) -> Plan {
        self.subject.plan(seed, &self.level_shape(level))
    }
}

/// Removes the steps that a time limit has cut off, so that the plan gives the same run without that limit.
pub(super) fn drop_unreached_steps(plan: &mut Plan, begun: &[(usize, usize)]) {
    let mut reached = vec![0; plan.clients.len()];
    for (client, step) in begun {
        reached[*client] = step + 1;
    }
    for (steps, reached) in plan.clients.iter_mut().zip(reached) {
        steps.truncate(reached);
    }
}

/// The same bounds for plans in real time.
pub(super) fn in_real_time(shape: Shape) -> Shape {
    Shape {
        time: Time::Real,
        period: None,
        ..shape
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
    use crate::{Observed, run_and_judge, single_level};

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
