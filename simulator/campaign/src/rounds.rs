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

use sibcheck_base::interrupt::Interrupt;
use sibcheck_search::pool;
use sibcheck_simulator::plans::{Plan, Shape, Time};

use super::{
    Coverage, FaultLevel, FirstFailure, Observed, Purpose, RunError, Subject, Tally, directed,
};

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
pub(super) struct Task {
    pub(super) level: usize,
    pub(super) seeds: Range<u64>,
    /// The number of the first run.
    pub(super) number: u64,
}

/// The results of a task's runs, up to the first finding.
pub(super) struct TaskResult<S: Subject> {
    tally: Tally,
    /// The level with the results of these runs only.
    level: FaultLevel,
    learned: Vec<S::Shown>,
    found: Option<FirstFailure>,
    pub(super) interrupted: bool,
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

    /// Asks the subject to keep the first run of the lowest fault level, for [`CampaignOn::first_run`].
    #[doc(hidden)]
    pub fn watch_first_run(&self) {
        self.subject.watch(self.plan(0, self.seed));
    }

    /// That run, and the plan that repeats it.
    #[doc(hidden)]
    pub fn first_run(&self) -> Result<(Plan, Observed), RunError> {
        let mut plan = self.plan(0, self.seed);
        let observed = match self.subject.take_watched() {
            Some(observed) => observed,
            None => self.subject.run(&plan, Purpose::Repeat)?,
        };
        drop_unreached_steps(&mut plan, &observed);
        Ok((plan, observed))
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

    /// The number of threads for a batch of runs. Runs in real time would disturb each other, so they get one.
    pub(super) fn threads(&self, runs: usize, known: &S::Shown) -> usize {
        if self.shape.time == Time::Real || S::was_in_real_time(known) {
            1
        } else {
            self.jobs.clamp(1, runs.max(1))
        }
    }

    /// Executes tasks in parallel. Runs after a finding are skipped or cancelled.
    pub(super) fn run_batch(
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
                drop_unreached_steps(&mut plan, &observed);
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
    pub(super) fn merge(&mut self, level: usize, partial: TaskResult<S>) -> Option<FirstFailure> {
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
pub(super) fn drop_unreached_steps(plan: &mut Plan, observed: &Observed) {
    if observed.failure.is_some() || observed.judged.run.cut_short.is_some() {
        return;
    }
    let mut reached = vec![0; plan.clients.len()];
    for (client, step) in &observed.judged.run.steps {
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
