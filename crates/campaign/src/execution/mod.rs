//! Runs the schedule of one store or dialect on all threads, for `check`, `fuzz` and Rust tests alike.
//!
//! The results of the queued runs are counted in order. When the time is over, nothing more starts, and runs that go on for
//! long are abandoned. A check then still makes the runs without which it would have no verdict, unless the user has limited
//! the time of a program's check.

mod executor;
mod state;

pub use state::CampaignState;

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_engine::{Progress, SearchPolicy, Shard, StopRule, pool};
use sibcheck_simulator::plans::{Plan, Shape, Time};

use crate::{
    FaultLevel, FirstFailure, ObservedRun, Purpose, RunError, Subject,
    schedule::{
        PlanPool, Schedule, ScheduleRequest, Supplier, Task, kind::SourceKind, sources::SOURCES,
    },
};
use executor::{Executor, RunSummary, TaskResult, drop_unreached_steps, use_real_time};

/// How long a run may go on after the time is over.
const OVERTIME: Duration = Duration::from_secs(1);

/// The same for the first run of an open search, without which there is nothing to report.
const OVERTIME_OF_FIRST_RUN: Duration = Duration::from_secs(20);

/// Gets the numbers of counted and of other runs, after each run.
pub type OnRun = Box<dyn FnMut(u64, u64) + Send>;

/// What repeats a failure.
#[derive(Clone, Debug)]
pub struct FailureOrigin {
    /// The bounds of a check of one run from its seed. There are none if its plan follows from earlier runs.
    pub bounds: Option<Shape>,
    /// The runs at each level of the whole campaign.
    pub runs: Vec<u64>,
}

/// Which runs a campaign is making.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CampaignPhase {
    /// None yet.
    New,
    /// The first run of each level, without which there is nothing to report.
    FirstRuns,
    /// The rounds of the schedule.
    Rounds,
    /// The runs that a verdict lacks, once the rounds or the time are over.
    Verdict,
    /// None any more: a check has failed or has its verdict, or no round is left.
    Ended,
}

/// A series of runs on one store, or on one dialect of a program. Its methods all have to get the same subject.
pub struct Campaign {
    /// What repeats the latest failure.
    pub origin: Option<FailureOrigin>,
    /// The error of the operating system that has ended it, if any.
    pub error: Option<RunError>,
    /// What ends it.
    pub rule: StopRule,
    /// The maximum number of parallel runs. In real time there is only one.
    pub jobs: usize,
    schedule: Schedule,
    phase: CampaignPhase,
    /// Whether the user's time also ends the runs that a verdict needs. Those of a store in this process take no time to speak of.
    has_deadline: bool,
    /// The number of finished runs, and of those that no fault level counts.
    runs: u64,
    other_runs: u64,
    /// The first run that has served nothing. It becomes a failure once another run has served.
    unserved: Option<(Task, Plan, ObservedRun)>,
}

impl Campaign {
    /// A campaign without any run yet.
    pub fn new(
        subject: &impl Subject,
        state: CampaignState,
        request: ScheduleRequest,
        rule: StopRule,
        jobs: usize,
    ) -> Self {
        Self {
            phase: CampaignPhase::New,
            has_deadline: rule.has_deadline(request.policy) && subject.capabilities().is_program,
            schedule: Schedule::new(subject, state, request, rule.duration.is_some()),
            origin: None,
            error: None,
            rule,
            jobs,
            runs: 0,
            other_runs: 0,
            unserved: None,
        }
    }

    /// The bounds of its plans, and the results so far.
    pub const fn state(&self) -> &CampaignState {
        &self.schedule.state
    }

    /// Counts the failure of a run that belongs to no level, such as that of a kept case.
    pub fn count_failure(&mut self, failure: &FirstFailure) {
        self.schedule.state.count_failure(failure);
    }

    /// The request that decides its sequence of runs.
    pub const fn request(&self) -> &ScheduleRequest {
        &self.schedule.request
    }

    const fn policy(&self) -> SearchPolicy {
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
        self.schedule.state.levels.iter().map(|level| level.planned)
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
    pub fn left_out(&self, subject: &impl Subject) -> Vec<&'static str> {
        if self.rule.is_over() {
            self.schedule.left_out(subject)
        } else {
            Vec::new()
        }
    }

    /// The names of the fault levels that the user's time has left without a run.
    pub fn unreached_levels(&self) -> Vec<&'static str> {
        let is_unreached = |level: &&FaultLevel| self.is_past_deadline() && level.done() == 0;
        let levels = self.schedule.state.levels.iter().filter(is_unreached);
        levels.map(|level| level.name).collect()
    }

    fn is_past_deadline(&self) -> bool {
        self.has_deadline && self.rule.is_over()
    }

    /// How far it has come.
    pub fn progress(&self) -> Progress {
        Progress {
            runs: self.runs,
            cost: self.schedule.ledger.total(),
            behaviours: self.schedule.pool.behaviours,
            is_covered: self.phase == CampaignPhase::Ended || self.is_covered(),
            needs_runs: self.policy().needs_verdict,
            default_time: self.schedule.default_time(),
            is_finished: self.phase == CampaignPhase::Ended || self.error.is_some(),
            ..Progress::default()
        }
    }

    /// Goes on within narrower bounds, after a finding has refuted a guess. A check begins again, since its verdict is about
    /// these bounds alone.
    pub fn narrow(
        &mut self,
        subject: &impl Subject,
        shape: &Shape,
        levels: Vec<FaultLevel>,
        replaces_disks: bool,
    ) {
        let Schedule { request, state, .. } = &mut self.schedule;
        state.shape.claim = shape.claim;
        state.shape.program.clone_from(&shape.program);
        request.replaces_disks = replaces_disks;
        if request.policy.plans_runs {
            state.shape.faults.clone_from(&shape.faults);
            let state = CampaignState::new(state.shape.clone(), levels, state.seed);
            *self = Self {
                error: self.error.take(),
                ..Self::new(
                    subject,
                    state,
                    self.request().clone(),
                    self.rule.clone(),
                    self.jobs,
                )
            };
            return;
        }
        for (level, narrower) in state.levels.iter_mut().zip(levels) {
            level.faults = narrower.faults;
            level.own = narrower.own;
        }
        self.schedule.discard_plans();
        self.unserved = None;
        if self.phase == CampaignPhase::Ended {
            self.phase = CampaignPhase::Rounds;
        }
    }

    /// The plan of the first run of the lowest fault level.
    pub fn first_plan(&self, subject: &impl Subject) -> Plan {
        self.schedule
            .level_task(subject, 0, self.request().rounds().start)
            .take_plan(subject, self.request())
    }

    /// That run, which the subject may have kept, and the plan that repeats it.
    ///
    /// # Errors
    ///
    /// As [`Subject::run`].
    pub fn first_run(&self, subject: &impl Subject) -> Result<(Plan, ObservedRun), RunError> {
        let mut first = self.first_plan(subject);
        let observed = match subject.take_watched() {
            Some(observed) => observed,
            None => subject.run(&first, Purpose::Repeat)?,
        };
        drop_unreached_steps(&mut first, &observed);
        Ok((first, observed))
    }

    /// Runs the rest of the queue, or the next rounds, up to a failure. Returns the runs that have failed.
    pub fn advance(&mut self, subject: &impl Subject, on_run: OnRun) -> Vec<FirstFailure> {
        self.phase = self.next_phase();
        if self.phase == CampaignPhase::Verdict {
            self.schedule.queue_for_verdict(subject);
            if self.schedule.queue.is_empty() || self.is_past_deadline() {
                self.phase = CampaignPhase::Ended;
            }
        } else if self.schedule.queue.is_empty() {
            self.schedule.queue_rounds(subject);
        }
        let needs_verdict = self.policy().needs_verdict;
        let overtime = match self.phase {
            CampaignPhase::New | CampaignPhase::Ended => return Vec::new(),
            CampaignPhase::Rounds => OVERTIME,
            _ if self.has_deadline => OVERTIME,
            CampaignPhase::FirstRuns if !needs_verdict => OVERTIME_OF_FIRST_RUN,
            CampaignPhase::FirstRuns | CampaignPhase::Verdict => Duration::MAX,
        };
        let rule = self.rule.clone();
        let failures = rule.abandoning(overtime, || self.run_queue(subject, on_run));
        // After the time is over, the verdict may still need a run that was abandoned.
        let may_add_runs = needs_verdict && self.request().may_add_runs(&self.schedule.state.shape);
        if self.schedule.is_finished() && !rule.is_over() && !may_add_runs {
            self.phase = CampaignPhase::Ended;
        }
        failures
    }

    fn next_phase(&self) -> CampaignPhase {
        let has_no_rounds_left = self.rule.is_over() || self.schedule.is_finished();
        match self.phase {
            CampaignPhase::Ended => CampaignPhase::Ended,
            CampaignPhase::New if !self.policy().is_small => CampaignPhase::FirstRuns,
            _ if has_no_rounds_left && self.policy().needs_verdict => CampaignPhase::Verdict,
            _ => CampaignPhase::Rounds,
        }
    }

    /// Whether a check has had its first pass, or an open search the runs that a verdict needs.
    fn is_covered(&self) -> bool {
        let coverage = self.schedule.state.coverage();
        if self.policy().plans_runs {
            return self.schedule.is_past_first_pass();
        }
        !coverage
            .levels
            .iter()
            .any(|level| coverage.may_gain_from_runs(level))
    }

    /// Runs the queued tasks. Those of a round do not start after the time is over.
    fn run_queue<S: Subject>(&mut self, subject: &S, on_run: OnRun) -> Vec<FirstFailure> {
        let watch = Stopwatch::start();
        let executor = Executor {
            subject,
            known: subject.known(),
            levels: self.schedule.state.levels.clone(),
            request: self.request().clone(),
        };
        let time = self.schedule.state.shape.time;
        // Runs in real time would disturb each other.
        let is_parallel = time != Time::Real && !S::statistics(&executor.known).was_in_real_time;
        let threads = if is_parallel {
            self.jobs.min(self.schedule.queue.len())
        } else {
            1
        };
        let mut running = RunningQueue {
            campaign: self,
            subject,
            on_run,
            time,
            failures: Vec::new(),
            costs: Vec::new(),
        };
        pool::run(
            &mut running,
            &mut vec![(); threads.max(1)],
            |(), (task, number)| executor.execute(task, number),
        );
        let RunningQueue {
            failures, costs, ..
        } = running;
        // Runs overlap, so they divide the queue's time in proportion to their own.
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

    /// Merges the facts that a run has learned about the subject.
    fn learn<S: Subject>(&mut self, subject: &S, task: &Task, learned: S::Facts) {
        if S::statistics(&learned).was_in_real_time && self.schedule.state.shape.time != Time::Real
        {
            use_real_time(&mut self.schedule.state.shape);
            // Plans that were made for virtual time have waits that would take minutes.
            self.schedule.discard(|task| task.plan.is_some());
            for task in &mut self.schedule.queue {
                use_real_time(&mut task.bounds);
                for part in &mut task.later_parts {
                    use_real_time(&mut part.bounds);
                }
            }
        }
        if task.level.is_some() {
            subject.learn(learned);
        } else if task.supplier.kind() != Some(SourceKind::Idle) {
            subject.learn_uncounted(learned);
        }
    }

    /// Counts a run, and returns its failure if it has one.
    fn count<S: Subject>(
        &mut self,
        subject: &S,
        task: Task,
        summary: RunSummary<S>,
    ) -> Option<FirstFailure> {
        let RunSummary {
            plan,
            uncounted,
            learned,
            counts,
            behaviours,
            shortfalls,
            failure,
            unserved,
            ..
        } = summary;
        let runs = if failure.is_some() {
            1
        } else {
            task.parts() as u64
        };
        let policy = self.policy();
        self.schedule.ledger.settle(
            task.supplier,
            runs,
            task.estimate,
            S::statistics(&learned).cost,
        );
        self.learn(subject, &task, learned);
        self.runs += runs;
        self.schedule.state.tally.shortfalls.extend(shortfalls);
        self.schedule.state.tally.add(&uncounted);
        if let Some((level, (tally, result))) = task.level.zip(counts) {
            self.schedule.state.tally.add(&tally);
            let level = &mut self.schedule.state.levels[level];
            let needed = level.done() + runs;
            level.planned = needed.max(level.planned + u64::from(!policy.plans_runs));
            level.add(result);
        } else if failure.is_none() {
            self.other_runs += runs;
        }
        if let Some(observed) = failure {
            return Some(self.fail(subject, task, plan, observed));
        }
        if let Some(observed) = unserved {
            self.unserved.get_or_insert((task, plan, observed));
        } else if let Some(behaviours) = behaviours
            // Until the saved plans have run, every behaviour would seem new.
            && (task.supplier == Supplier::Saved || self.pool().saved.is_none())
        {
            self.pool().add(plan, &behaviours);
        }
        if self.schedule.state.tally.writes.ok == 0 {
            return None;
        }
        let (mut task, plan, observed) = self.unserved.take()?;
        // Its level has not counted it as a failure.
        task.level = None;
        Some(self.fail(subject, task, plan, observed))
    }

    /// Records what repeats a failing run, and returns its failure.
    fn fail(
        &mut self,
        subject: &impl Subject,
        task: Task,
        plan: Plan,
        observed: ObservedRun,
    ) -> FirstFailure {
        self.rule
            .account
            .add_failures(self.name_of(task.supplier), 1);
        let command = subject.command_of_run(task.seed, &task.bounds);
        let failure = FirstFailure {
            seed: task.seed,
            plan,
            observed,
            command,
        };
        // Bounds have no internal faults, and a check of one run has neither a chain nor another run that serves.
        let is_learned = matches!(
            task.supplier.kind(),
            Some(SourceKind::Aimed | SourceKind::Idle | SourceKind::Short | SourceKind::Large)
        ) || task.parts() > 1
            || failure.observed.serves_nothing()
            || failure
                .plan
                .faults
                .iter()
                .any(|fault| fault.what.name().is_internal());
        self.origin = Some(FailureOrigin {
            bounds: (!is_learned).then_some(task.bounds),
            runs: self.planned_by_level().collect(),
        });
        if task.level.is_none() {
            self.count_failure(&failure);
        }
        if self.policy().ends_at_failure {
            self.phase = CampaignPhase::Ended;
        }
        failure
    }
}

/// The time of one run.
struct RunTime {
    supplier: Supplier,
    elapsed: Duration,
    is_finished: bool,
}

/// A campaign while the pool runs its tasks.
struct RunningQueue<'t, S: Subject> {
    campaign: &'t mut Campaign,
    subject: &'t S,
    on_run: OnRun,
    /// The kind of time for which the number of threads was chosen.
    time: Time,
    failures: Vec<FirstFailure>,
    costs: Vec<RunTime>,
}

impl<S: Subject> pool::TaskSource for RunningQueue<'_, S> {
    type Task = (Task, u64);
    type Output = Vec<TaskResult<S>>;

    fn next_task(&mut self) -> Option<Self::Task> {
        if self.campaign.is_past_deadline() {
            return None;
        }
        let Campaign {
            rule,
            schedule,
            phase,
            ..
        } = &mut *self.campaign;
        let is_stopped =
            rule.interrupt.is_raised() || *phase == CampaignPhase::Rounds && rule.is_over();
        if is_stopped || !self.failures.is_empty() || schedule.state.shape.time != self.time {
            return None;
        }
        Some((schedule.queue.pop_front()?, self.subject.next_run()))
    }

    fn observe(&mut self, results: Self::Output) {
        for result in results {
            self.count(result);
        }
    }
}

impl<S: Subject> RunningQueue<'_, S> {
    fn count(
        &mut self,
        TaskResult {
            task,
            elapsed,
            was_split,
            result,
        }: TaskResult<S>,
    ) {
        let campaign = &mut *self.campaign;
        if campaign.phase == CampaignPhase::Ended {
            return;
        }
        campaign.schedule.makes_chains &= !was_split;
        self.costs.push(RunTime {
            supplier: task.supplier,
            elapsed,
            is_finished: result.is_ok(),
        });
        match result {
            Ok(summary) => {
                if let Supplier::Source(source) = task.supplier {
                    let events = summary
                        .as_ref()
                        .map_or(0, |summary| S::statistics(&summary.learned).events);
                    campaign.schedule.first_events[source].get_or_insert(events);
                }
                self.failures.extend(
                    summary.and_then(|summary| campaign.count(self.subject, task, summary)),
                );
                (self.on_run)(campaign.counted_runs(), campaign.other_runs);
            }
            Err(RunError::Interrupted) => {}
            Err(error) => {
                campaign.error = Some(error);
                campaign.phase = CampaignPhase::Ended;
            }
        }
        if campaign.phase == CampaignPhase::Ended {
            campaign.rule.interrupt.cancel();
        }
    }
}
