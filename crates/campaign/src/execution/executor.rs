//! Executes one run of a campaign, on any thread.

use std::{collections::BTreeSet, time::Duration};

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{
    plans::{Plan, Shape, Time},
    runner::{Behaviours, Shortfall},
    simulation::{FaultName, Nanos},
};

use crate::{
    FaultLevel, ObservedRun, Purpose, RunError, Subject, Tally, Volume,
    schedule::{ScheduleRequest, Supplier, Task, kind::SourceKind, plan_pool::add_outcomes},
};

/// The most failing keys of short scenarios that are run alone.
const MAX_KEYS_TRIED_ALONE: usize = 3;

/// A task and its result.
pub(super) struct TaskResult<S: Subject> {
    pub(super) task: Task,
    pub(super) elapsed: Duration,
    /// Whether it was a part of a chain that has not passed, and so has run alone.
    pub(super) was_split: bool,
    /// `None` if the subject could not take the plan.
    pub(super) result: Result<Option<RunSummary<S>>, RunError>,
}

impl<S: Subject> TaskResult<S> {
    /// Its run, if that has failed.
    const fn failure(&self) -> Option<&ObservedRun> {
        match &self.result {
            Ok(Some(summary)) => summary.failure.as_ref(),
            Ok(None) | Err(_) => None,
        }
    }
}

/// What is kept of a finished run.
pub(super) struct RunSummary<S: Subject> {
    pub(super) plan: Plan,
    /// Whether it has served, and its history is valid.
    is_valid: bool,
    /// If it has passed, its volume; and its internal faults if no level counts it, since some occur in no other runs.
    pub(super) uncounted: Tally,
    pub(super) learned: S::Facts,
    /// Its statistics, and its level with the result of this run alone, if it is counted.
    pub(super) counts: Option<(Tally, FaultLevel)>,
    /// Its behaviours, if it has passed and the plan pool wants them.
    pub(super) behaviours: Option<Behaviours>,
    pub(super) shortfalls: BTreeSet<Shortfall>,
    /// The run itself, if it has failed.
    pub(super) failure: Option<ObservedRun>,
    /// The run itself, if it has served nothing. It is counted as inconclusive.
    pub(super) unserved: Option<ObservedRun>,
}

/// What the threads share while they run the queue.
pub(super) struct Executor<'a, S: Subject> {
    pub(super) subject: &'a S,
    /// What was known of the subject when they began.
    pub(super) known: S::Facts,
    pub(super) levels: Vec<FaultLevel>,
    pub(super) request: ScheduleRequest,
}

impl<S: Subject> Executor<'_, S> {
    /// Runs a task in the folder with this number. A chain that does not pass gives a result for each of its parts.
    pub(super) fn execute(&self, mut task: Task, number: u64) -> Vec<TaskResult<S>> {
        if task.later_parts.is_empty() {
            return vec![self.execute_once(task, number)];
        }
        let mut parts = std::mem::take(&mut task.later_parts);
        parts.insert(0, task);
        let plan_of = |part: &Task| part.clone().take_plan(self.subject, &self.request);
        let Some(plan) = Plan::chain(&Vec::from_iter(parts.iter().map(plan_of))) else {
            return self.execute_each(parts, false);
        };
        let mut whole = parts[0].clone();
        whole.plan = Some(plan);
        whole.later_parts = parts[1..].to_vec();
        whole.estimate = parts.iter().map(|part| part.estimate).sum();
        let chain = self.execute_once(whole, number);
        if let Ok(Some(RunSummary {
            is_valid: true,
            failure: None,
            ..
        }))
        | Err(_) = chain.result
        {
            return vec![chain];
        }
        let mut results = self.execute_each(parts, true);
        // A violation is graver than any other failure, and that is graver than none.
        let gravity = |result: &TaskResult<S>| result.failure().map(ObservedRun::is_violation);
        if results.iter().all(|part| gravity(part) < gravity(&chain)) {
            // The failure needs the earlier parts. It comes first, since the time may have cut the other runs short.
            results.insert(0, chain);
        } else {
            results[0].elapsed += chain.elapsed;
        }
        results
    }

    /// Runs the parts of a chain on fresh clusters, up to the first that fails.
    fn execute_each(&self, parts: Vec<Task>, was_split: bool) -> Vec<TaskResult<S>> {
        let mut results: Vec<TaskResult<S>> = Vec::new();
        for part in parts {
            let result = results.push_mut(self.execute_once(part, self.subject.next_run()));
            result.was_split = was_split;
            if result.failure().is_some() || result.result.is_err() {
                break;
            }
        }
        results
    }

    fn execute_once(&self, mut task: Task, number: u64) -> TaskResult<S> {
        let watch = Stopwatch::start();
        let result = self.run(&mut task, number);
        TaskResult {
            task,
            elapsed: watch.elapsed(),
            was_split: false,
            result,
        }
    }

    /// The scenario of one key that has violated the claim among many, and its run, if it fails alone too.
    fn cut_down(&self, plan: &Plan, observed: &ObservedRun) -> Option<(Plan, ObservedRun)> {
        let invariant = observed.run.gravest().filter(|_| plan.keys.len() > 1)?;
        let violations = observed.run.history.violations();
        let evidence = violations
            .iter()
            .filter(|violation| violation.invariant == invariant);
        let keys = evidence.filter_map(|violation| {
            Some(
                observed
                    .run
                    .history
                    .operation(*violation.evidence.first()?)
                    .key,
            )
        });
        // A key may have failed only because of the load of the others.
        keys.take(MAX_KEYS_TRIED_ALONE).find_map(|key| {
            let smaller = plan.of_key(key);
            let (run, _) = self
                .subject
                .attempt(
                    &smaller,
                    Purpose::Repeat,
                    self.subject.next_run(),
                    &self.known,
                )
                .ok()?;
            run.is_violation().then_some((smaller, run))
        })
    }

    fn run(&self, task: &mut Task, number: u64) -> Result<Option<RunSummary<S>>, RunError> {
        let Self {
            subject, request, ..
        } = self;
        let mut plan = task.take_plan(*subject, request);
        let known = &self.known;
        let mut behaviours = None;
        let run = match (task.supplier.kind(), request.policy.records_behaviours) {
            (None, false) if task.later_parts.is_empty() => {
                Some(subject.attempt(&plan, Purpose::Search, number, known)?)
            }
            (None | Some(SourceKind::Reshaped), true) => {
                let (observed, learned, mut seen) = subject.explore(&plan, number, known)?;
                add_outcomes(&mut seen, &observed.run);
                behaviours = (!observed.is_finding()).then_some(seen);
                Some((observed, learned))
            }
            _ => subject.attempt_directed(&plan, task.bounds.time, number, known)?,
        };
        let Some((mut observed, learned)) = run else {
            return Ok(None);
        };
        let is_short = task.supplier.kind() == Some(SourceKind::Short);
        if is_short && let Some(smaller) = self.cut_down(&plan, &observed) {
            (plan, observed) = smaller;
        }
        let mut unserved = None;
        if observed.serves_nothing() && !observed.run.has_unread_line() {
            unserved = Some(observed.clone());
            observed.breach = None;
        }
        if S::statistics(&learned).was_in_real_time && plan.time != Time::Real {
            // The plan and the command that repeat the run must select real time, too.
            use_real_time(&mut task.bounds);
            plan = match task.supplier {
                Supplier::Level(_) => subject.plan(task.seed, &task.bounds),
                Supplier::Source(_) | Supplier::Saved => plan.in_real_time(),
            };
        }
        let counts = task
            .level
            .map(|level| count(&self.levels[level], task, &plan, &observed));
        let mut uncounted = Tally::default();
        if counts.is_none() && !observed.is_finding() {
            uncounted.count_faults(&plan, &observed.run, FaultName::is_internal);
            if is_short && observed.outcome() == Outcome::Valid {
                uncounted.short_scenarios = plan.keys.len() as u64;
            }
        }
        let is_finding = observed.is_finding() && !observed.run.has_unread_line();
        if !is_finding {
            uncounted.volume = Volume::of(&plan, &observed.run);
        }
        let is_valid = observed.outcome() == Outcome::Valid && unserved.is_none();
        let shortfalls = observed.run.record.shortfalls.clone();
        let failure = is_finding.then_some(observed);
        if let Some(observed) = &failure {
            drop_unreached_steps(&mut plan, observed);
        }
        Ok(Some(RunSummary {
            plan,
            is_valid,
            uncounted,
            learned,
            counts,
            behaviours,
            shortfalls,
            failure,
            unserved,
        }))
    }
}

/// The statistics of one task at a level. A chain that has passed counts as all its parts.
fn count(
    level: &FaultLevel,
    task: &Task,
    plan: &Plan,
    observed: &ObservedRun,
) -> (Tally, FaultLevel) {
    let mut tally = Tally::default();
    if observed.breakdown().is_none() {
        tally.count_as(observed.outcome(), plan, &observed.run);
    } else {
        tally.count_failed(plan, &observed.run);
    }
    let mut level = FaultLevel::new(level.name, Vec::new(), level.own.clone());
    if observed.is_finding() {
        level.failed = true;
    } else {
        for _ in 0..task.parts() {
            level.count(plan, &observed.run);
        }
        tally.count_later_parts(task.later_parts.len() as u64);
    }
    (tally, level)
}

/// Removes the steps that a time limit or a budget has cut off, so that the plan gives the same run without that limit.
pub(super) fn drop_unreached_steps(plan: &mut Plan, observed: &ObservedRun) {
    plan.budget = None;
    if observed.run.record.load_limit.is_some() {
        observed.run.keep_begun_steps(plan);
        plan.drop_unused_entries();
    } else if observed.breach.is_none() && observed.run.record.cut_short.is_none() {
        observed.run.keep_begun_steps(plan);
    }
}

/// Turns bounds into those for plans in real time. These do not wait for slow timers.
pub(super) fn use_real_time(shape: &mut Shape) {
    const MAX_PERIOD: Nanos = Nanos::from_millis(5_000);
    shape.time = Time::Real;
    shape.period = shape.period.filter(|period| *period <= MAX_PERIOD);
}
