//! Runs the schedule of one store or dialect on all threads, for `check`, `fuzz` and Rust tests alike.
//!
//! A turn is one batch, whose results are counted in order. When the time is over, nothing more starts, and runs that go on for
//! long are abandoned. A check then still makes the runs without which it would have no verdict.

mod trial;

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_search::{Policy, Progress, Shard, StopRule, pool};
use sibcheck_simulator::plans::{Plan, Shape, Time};

use crate::{
    CampaignOn, FaultLevel, FirstFailure, Observed, Purpose, RunError, Subject, Tally,
    schedule::{PlanPool, Request, Schedule, Supplier, Task, kind::Kind, sources::SOURCES},
};
use trial::{Executor, Outcome, Trial, drop_unreached_steps, use_real_time};

/// How long a run may go on after the time is over.
const OVERTIME: Duration = Duration::from_secs(1);

/// The same for the first run of an open search, without which there is nothing to report.
const OVERTIME_OF_FIRST_RUN: Duration = Duration::from_secs(20);

/// Gets the numbers of counted and of other runs, after each run.
pub type OnRun = Box<dyn FnMut(u64, u64) + Send>;

/// What repeats a failure.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Origin {
    /// The bounds of a check of one run from its seed. There are none if its plan follows from earlier runs.
    pub bounds: Option<Shape>,
    /// The runs at each level of the whole search.
    pub runs: Vec<u64>,
}

/// The search in one store, or in one dialect of a program.
pub struct Search<'a, S: Subject> {
    /// The subject, the bounds of its plans, and the results so far.
    pub campaign: CampaignOn<'a, S>,
    /// What repeats the latest failure.
    pub origin: Option<Origin>,
    /// The error of the operating system that has ended it, if any.
    pub error: Option<String>,
    /// What ends it.
    pub rule: StopRule,
    schedule: Schedule,
    /// The number of finished runs, and of those that no fault level counts.
    runs: u64,
    other_runs: u64,
    /// Whether a check has failed, or has its verdict after the time was over.
    has_ended: bool,
}

impl<'a, S: Subject> Search<'a, S> {
    /// A search without any run yet.
    pub fn new(mut campaign: CampaignOn<'a, S>, request: Request, rule: StopRule) -> Self {
        Self {
            schedule: Schedule::new(&mut campaign, request, rule.duration.is_some()),
            campaign,
            origin: None,
            error: None,
            rule,
            runs: 0,
            other_runs: 0,
            has_ended: false,
        }
    }

    /// What was asked of it.
    pub const fn request(&self) -> &Request {
        &self.schedule.request
    }

    const fn policy(&self) -> Policy {
        self.schedule.request.policy
    }

    /// Its plan pool.
    pub const fn pool(&mut self) -> &mut PlanPool {
        &mut self.schedule.pool
    }

    /// The number of finished runs that the fault levels count.
    pub const fn counted_runs(&self) -> u64 {
        self.runs - self.other_runs
    }

    /// The number of the other finished runs.
    pub const fn other_runs(&self) -> u64 {
        self.other_runs
    }

    /// The number of runs that the fault levels are to get.
    pub fn planned_runs(&self) -> u64 {
        self.planned_by_level().fold(0, u64::saturating_add)
    }

    fn planned_by_level(&self) -> impl Iterator<Item = u64> {
        self.campaign.rungs.iter().map(|level| level.planned)
    }

    /// The runs at each level with which a check gets at least as far.
    pub fn runs_to_repeat(&self) -> Vec<u64> {
        match &self.origin {
            _ if self.request().shard != Shard::WHOLE || self.policy().is_small => {
                self.request().runs.clone()
            }
            Some(origin) => origin.runs.clone(),
            None => self.planned_by_level().collect(),
        }
    }

    /// The names of the sources that the time has left without a run.
    pub fn left_out(&self) -> Vec<&'static str> {
        if self.rule.is_over() {
            self.schedule.left_out(&self.campaign)
        } else {
            Vec::new()
        }
    }

    /// How far it has come.
    pub fn progress(&self) -> Progress {
        Progress {
            runs: self.runs,
            behaviours: self.schedule.pool.behaviours,
            is_covered: self.has_ended || self.is_covered(),
            needs_turn: self.policy().needs_verdict,
            default_time: self.schedule.default_time(&self.campaign),
            is_finished: self.has_ended || self.error.is_some(),
            ..Progress::default()
        }
    }

    /// Goes on within narrower bounds, after a finding has refuted a guess. A check begins again, since its verdict is about
    /// these bounds alone.
    pub fn narrow(&mut self, shape: &Shape, levels: Vec<FaultLevel>, replaces_disks: bool) {
        self.campaign.shape.claim = shape.claim;
        self.schedule.request.replaces_disks = replaces_disks;
        if self.policy().plans_runs {
            self.campaign.shape.faults.clone_from(&shape.faults);
            self.campaign.rungs = levels;
            self.campaign.tally = Tally::default();
            let request = self.request().clone();
            self.schedule =
                Schedule::new(&mut self.campaign, request, self.rule.duration.is_some());
            self.origin = None;
            self.runs = 0;
            self.other_runs = 0;
        } else {
            for (level, narrower) in self.campaign.rungs.iter_mut().zip(levels) {
                level.faults = narrower.faults;
                level.own = narrower.own;
            }
            self.schedule.redraw();
        }
        self.has_ended = false;
    }

    /// The plan of the first run of the lowest fault level.
    pub fn first_plan(&self) -> Plan {
        self.schedule
            .level_task(&self.campaign, 0, self.request().rounds().start)
            .take_plan(self.campaign.subject)
    }

    /// That run, which the subject may have kept, and the plan that repeats it.
    ///
    /// # Errors
    ///
    /// As [`Subject::run`].
    pub fn first_run(&self) -> Result<(Plan, Observed), RunError> {
        let mut plan = self.first_plan();
        let observed = match self.campaign.subject.take_watched() {
            Some(observed) => observed,
            None => self.campaign.subject.run(&plan, Purpose::Repeat)?,
        };
        drop_unreached_steps(&mut plan, &observed);
        Ok((plan, observed))
    }

    /// Runs the rest of a batch or the next one, up to a failure. Returns the runs that have failed.
    pub(crate) fn take_turn(&mut self, on_run: OnRun) -> Vec<FirstFailure> {
        let is_first = !self.schedule.has_begun();
        let is_for_verdict = self.policy().needs_verdict
            && (is_first || self.rule.is_over() || self.schedule.is_finished());
        if is_for_verdict && !is_first {
            self.schedule.draw_for_verdict(&mut self.campaign);
            self.has_ended = self.schedule.queue.is_empty();
        } else if self.schedule.queue.is_empty() {
            self.schedule.draw_batch(&mut self.campaign);
        }
        let overtime = if is_for_verdict {
            Duration::MAX
        } else if is_first && !self.policy().is_small {
            OVERTIME_OF_FIRST_RUN
        } else {
            OVERTIME
        };
        let are_required = is_for_verdict || is_first && !self.policy().is_small;
        let failures = self
            .rule
            .clone()
            .abandoning(overtime, || self.run_queue(are_required, on_run));
        // After the time is over, the verdict may still need a run that was abandoned.
        let may_add_runs =
            self.policy().needs_verdict && self.request().may_add_runs(&self.campaign.shape);
        self.has_ended |= self.schedule.is_finished() && !self.rule.is_over() && !may_add_runs;
        failures
    }

    /// Whether a check has had its first pass, or an open search the runs that a verdict needs.
    fn is_covered(&self) -> bool {
        let coverage = self.campaign.coverage();
        if self.policy().plans_runs {
            return self.schedule.is_past_first_pass(&self.campaign.shape);
        }
        !coverage
            .levels
            .iter()
            .any(|level| coverage.may_gain_from_runs(level))
    }

    /// Runs the queued tasks. Unless they `are_required`, none starts after the time is over.
    fn run_queue(&mut self, are_required: bool, on_run: OnRun) -> Vec<FirstFailure> {
        let watch = Stopwatch::start();
        let executor = Executor {
            subject: self.campaign.subject,
            known: self.campaign.subject.known(),
            levels: self.campaign.rungs.clone(),
            records_behaviours: self.policy().records_behaviours,
        };
        let time = self.campaign.shape.time;
        // Runs in real time would disturb each other.
        let is_parallel = time != Time::Real && !S::was_in_real_time(&executor.known);
        let threads = if is_parallel {
            self.campaign.jobs.min(self.schedule.queue.len())
        } else {
            1
        };
        let mut turn = Turn {
            search: self,
            on_run,
            are_required,
            time,
            failures: Vec::new(),
            costs: Vec::new(),
        };
        pool::run(
            &mut turn,
            &mut vec![(); threads.max(1)],
            |(), (task, number)| executor.execute(task, number),
        );
        let Turn {
            failures, costs, ..
        } = turn;
        // Runs overlap, so they divide the turn's time in proportion to their own.
        let sum: Duration = costs.iter().map(|cost| cost.elapsed).sum();
        let scale = watch
            .elapsed()
            .div_duration_f64(sum.max(Duration::from_nanos(1)));
        for cost in costs {
            self.rule.account.add(
                self.name_of(cost.supplier),
                cost.is_finished.into(),
                cost.elapsed.mul_f64(scale),
            );
        }
        failures
    }

    /// The name under which the account has the runs of a supplier.
    const fn name_of(&self, supplier: Supplier) -> &'static str {
        match supplier {
            Supplier::Level(_) if self.policy().is_small => "small runs",
            Supplier::Level(_) => "random runs",
            Supplier::Source(source) => SOURCES[source].name,
            Supplier::Saved => "plan pool",
        }
    }

    /// Takes what a run has shown of the subject.
    fn learn(&mut self, task: &Task, learned: S::Shown) {
        if S::was_in_real_time(&learned) && self.campaign.shape.time != Time::Real {
            use_real_time(&mut self.campaign.shape);
            // Plans that were made for virtual time have waits that would take minutes.
            self.schedule.discard(|task| task.plan.is_some());
            for task in &mut self.schedule.queue {
                use_real_time(&mut task.bounds);
            }
        }
        if task.level.is_some() {
            self.campaign.subject.learn(learned);
        } else if task.supplier.kind() != Some(Kind::Idle) {
            self.campaign.subject.learn_uncounted(learned);
        }
    }

    /// Counts a run, and returns its failure if it has one.
    fn count(&mut self, task: Task, outcome: Outcome<S>) -> Option<FirstFailure> {
        let Outcome {
            plan,
            learned,
            counts,
            behaviours,
            failure,
        } = outcome;
        let policy = self.policy();
        self.learn(&task, learned);
        self.runs += 1;
        if let Some((level, (tally, result))) = task.level.zip(counts) {
            self.campaign.tally.add(&tally);
            let level = &mut self.campaign.rungs[level];
            level.planned += u64::from(!policy.plans_runs || level.planned == level.done());
            level.add(result);
        } else if failure.is_none() {
            self.other_runs += 1;
        }
        let Some(observed) = failure else {
            // Until the saved plans have run, every behaviour would seem new.
            if let Some(behaviours) = behaviours
                && (task.supplier == Supplier::Saved || self.pool().saved.is_none())
            {
                self.pool().add(plan, &behaviours);
            }
            return None;
        };
        let command = self
            .campaign
            .subject
            .command_of_run(task.seed, &task.bounds);
        let failure = FirstFailure {
            seed: task.seed,
            plan,
            observed,
            command,
        };
        let is_learned = matches!(task.supplier.kind(), Some(Kind::Aimed | Kind::Idle));
        self.origin = Some(Origin {
            bounds: (!is_learned).then_some(task.bounds),
            runs: self.planned_by_level().collect(),
        });
        if task.level.is_none() {
            self.campaign.count_failure(&failure);
        }
        self.has_ended |= policy.ends_at_failure;
        Some(failure)
    }
}

/// The time of one run.
struct Cost {
    supplier: Supplier,
    elapsed: Duration,
    is_finished: bool,
}

/// A search while the pool runs its tasks.
struct Turn<'t, 'a, S: Subject> {
    search: &'t mut Search<'a, S>,
    on_run: OnRun,
    are_required: bool,
    /// The kind of time for which the number of threads was chosen.
    time: Time,
    failures: Vec<FirstFailure>,
    costs: Vec<Cost>,
}

impl<S: Subject> pool::Schedule for Turn<'_, '_, S> {
    type Task = (Task, u64);
    type Trial = Trial<S>;

    fn next_task(&mut self) -> Option<Self::Task> {
        let Search {
            rule,
            campaign,
            schedule,
            ..
        } = &mut *self.search;
        let is_stopped = rule.interrupt.is_raised() || !self.are_required && rule.is_over();
        if is_stopped || !self.failures.is_empty() || campaign.shape.time != self.time {
            return None;
        }
        Some((schedule.queue.pop_front()?, campaign.subject.next_run()))
    }

    fn observe(
        &mut self,
        Trial {
            task,
            elapsed,
            result,
        }: Trial<S>,
    ) {
        let search = &mut *self.search;
        if search.has_ended {
            return;
        }
        self.costs.push(Cost {
            supplier: task.supplier,
            elapsed,
            is_finished: result.is_ok(),
        });
        match result {
            Ok(outcome) => {
                if let Supplier::Source(source) = task.supplier {
                    let events = outcome
                        .as_ref()
                        .map_or(0, |outcome| S::events(&outcome.learned));
                    search.schedule.first_events[source].get_or_insert(events);
                }
                self.failures
                    .extend(outcome.and_then(|outcome| search.count(task, outcome)));
                (self.on_run)(search.counted_runs(), search.other_runs);
            }
            Err(RunError::Interrupted) => {}
            Err(RunError::Machine(why)) => {
                search.error = Some(why);
                search.has_ended = true;
            }
        }
        if search.has_ended {
            search.rule.interrupt.cancel();
        }
    }
}
