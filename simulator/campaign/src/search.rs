//! An open-ended search with feedback: plans that reach new behaviour are kept, and run again with another timing.
//!
//! Plans are drawn a fixed number of runs ahead, and evaluated in order. So the result depends neither on which thread was
//! faster nor on where a batch ended, and a slow run does not hold up the other threads. Memory is flat: behaviours have a
//! fixed range, and the pool of kept plans is bounded.

use std::collections::VecDeque;

use sibcheck_base::random::{mixed, stable_hash};
use sibcheck_checkers_core::history::Action;
use sibcheck_search::pool::{self, Schedule};
use sibcheck_simulator::{
    plans::{Plan, Time, mutate},
    runner::Behaviours,
    simulation::{Purpose, Random},
};

use super::{
    CampaignOn, CheckedRun, FirstFailure, Observed, RunError, Subject,
    rounds::{drop_unreached_steps, in_real_time},
    scheduler::Scheduler,
};

/// The most plans that are kept in memory.
const POOL_SIZE: usize = 512;

/// The number of kept plans among which the one with the rarest behaviour is changed next.
const CONTESTANTS: usize = 6;

/// Only new plans are run until this many were. Until then the counts do not show which behaviours are rare.
/// Afterwards, `--mutate` applies to a quarter of the runs.
const WARM_UP_RUNS: u64 = 256;

/// One in so many runs aims a crash at a file operation, while any is left.
const AIMED_RUNS: u64 = 3;

/// The fewest plans that are drawn ahead of the evaluation.
const MIN_WINDOW: usize = 16;

/// The same for long runs, which are too few to wait that long for what earlier ones have shown.
const MIN_WINDOW_OF_LONG_RUNS: usize = 4;

/// A search on one subject.
pub struct Search<'a, S: Subject> {
    /// The subject, the bounds of its plans, and the results so far.
    pub campaign: CampaignOn<'a, S>,
    /// Whether kept plans are changed. Otherwise every plan is new.
    pub has_feedback: bool,
    /// Whether some plans replace a disk, at a time when the other nodes have its acknowledged writes.
    pub replaces_disks: bool,
    runs: u64,
    /// How many of the finished and started runs have saved plans.
    saved_runs: u64,
    /// The number of runs that showed each behaviour.
    counts: Vec<u32>,
    pool: Vec<Kept>,
    /// The runs that are drawn and have not started.
    queued: VecDeque<Candidate<S>>,
}

/// A plan that reached a new behaviour.
#[derive(Debug)]
struct Kept {
    plan: Plan,
    behaviour: usize,
}

/// A plan that is about to run.
struct Candidate<S: Subject> {
    plan: Plan,
    is_saved: bool,
    seed: u64,
    number: u64,
    /// What was known of the subject when the plan was drawn.
    known: S::Shown,
}

/// What a batch of runs has found.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Batch {
    /// The plans that reached new behaviour.
    pub kept: Vec<Plan>,
    /// The violations and node failures. Their commands are empty, since no seed alone gives their plans.
    pub failures: Vec<FirstFailure>,
}

impl<'a, S: Subject> Search<'a, S> {
    /// Creates a search with feedback, within the bounds and the highest fault level of a campaign.
    pub fn new(campaign: CampaignOn<'a, S>) -> Self {
        Self {
            campaign,
            has_feedback: true,
            replaces_disks: false,
            runs: 0,
            saved_runs: 0,
            counts: vec![0; Behaviours::RANGE],
            pool: Vec::new(),
            queued: VecDeque::new(),
        }
    }

    /// Discards the plans that were drawn or kept, after the bounds have changed.
    pub fn discard_plans(&mut self) {
        self.queued.clear();
        self.pool.clear();
    }

    /// The number of finished runs.
    pub const fn runs(&self) -> u64 {
        self.runs
    }

    /// The number of finished runs whose plans were not saved ones.
    #[doc(hidden)]
    pub const fn new_runs(&self) -> u64 {
        self.runs.saturating_sub(self.saved_runs)
    }

    /// The number of distinct behaviours so far.
    pub fn behaviours(&self) -> usize {
        self.counts.iter().filter(|count| **count > 0).count()
    }

    /// Executes runs in parallel: first those of `saved` plans, then new and changed ones. The batch ends at a failure,
    /// when the search has `limit` runs besides the saved ones, when `should_stop` is true, or when a thread has no plan to run.
    ///
    /// # Errors
    ///
    /// When an operating system call failed.
    pub fn run_batch(
        &mut self,
        saved: &mut (dyn Iterator<Item = Plan> + Send),
        limit: u64,
        should_stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<Batch, RunError> {
        let (subject, window) = (self.campaign.subject, self.window());
        let workers = &mut vec![(); self.campaign.threads(window, &subject.known())];
        let mut schedule = OpenBatch {
            began_with: (window, self.campaign.shape.time),
            search: self,
            saved,
            limit,
            should_stop,
            started: 0,
            batch: Batch::default(),
            error: None,
            is_over: false,
        };
        pool::run(&mut schedule, workers, |(), candidate| {
            let result = subject.explore(&candidate.plan, candidate.number, &candidate.known);
            (candidate, result)
        });
        let OpenBatch { batch, error, .. } = schedule;
        match error {
            None | Some(RunError::Interrupted) => Ok(batch),
            // The finding comes first. An error that lasts will recur in the next batch.
            Some(_) if !batch.failures.is_empty() => {
                self.discard_plans();
                Ok(batch)
            }
            Some(error) => Err(error),
        }
    }

    /// The number of plans that are drawn ahead of the evaluation.
    fn window(&self) -> usize {
        let CampaignOn { shape, jobs, .. } = &self.campaign;
        match self.runs {
            _ if S::IS_DETERMINISTIC => usize::try_from(S::IN_A_ROW).unwrap_or(MIN_WINDOW),
            // Later runs rely on what the first one learns about a program, mostly about waiting for it in real time.
            0 if shape.time == Time::Virtual => (*jobs).max(1),
            0 => 1,
            _ if self.campaign.subject.has_long_runs() => MIN_WINDOW_OF_LONG_RUNS.max(2 * jobs),
            _ => MIN_WINDOW.max(4 * jobs),
        }
    }

    /// Draws the plan of a run, unless a saved one is given.
    fn candidate(&self, run: u64, saved: Option<Plan>) -> Candidate<S> {
        let seed = saved
            .as_ref()
            .map_or(self.campaign.seed.wrapping_add(run), |plan| {
                plan.network.seed
            });
        let random = &mut Random::new(mixed(seed, 0), Purpose::Faults);
        let number = self.campaign.subject.next_run();
        let is_saved = saved.is_some();
        let plan = saved.unwrap_or_else(|| self.draw(run, seed, random));
        let known = self.campaign.subject.known();
        Candidate {
            plan,
            is_saved,
            seed,
            number,
            known,
        }
    }

    /// Draws a new plan, or changes a kept one.
    fn draw(&self, run: u64, seed: u64, random: &mut Random) -> Plan {
        let is_changed = self.has_feedback && run >= WARM_UP_RUNS && random.below(4) == 0;
        if let Some(parent) = self.parent(random).filter(|_| is_changed) {
            let mut plan = parent.plan.clone();
            mutate(&mut plan, seed);
            return plan;
        }
        let bounds = self.campaign.level_shape(self.level());
        if run % AIMED_RUNS == AIMED_RUNS - 1
            && let Some(plan) = self.campaign.subject.next_aimed_plan(&bounds)
        {
            return plan;
        }
        Scheduler::new(&bounds, self.replaces_disks).draw(
            self.campaign.subject,
            &bounds,
            seed,
            run == 0,
            random,
        )
    }

    /// The position of the highest fault level, at which all runs are counted.
    fn level(&self) -> usize {
        self.campaign.rungs.len().saturating_sub(1)
    }

    /// Draws a kept plan, most likely one whose behaviour has stayed rare.
    fn parent(&self, random: &mut Random) -> Option<&Kept> {
        let contestants =
            (0..CONTESTANTS).filter_map(|_| self.pool.get(index(random, self.pool.len())));
        contestants.min_by_key(|kept| self.counts[kept.behaviour])
    }

    /// Counts a run, and keeps its plan if it failed or showed something new.
    fn evaluate(
        &mut self,
        candidate: Candidate<S>,
        observed: Observed,
        mut behaviours: Behaviours,
        batch: &mut Batch,
    ) {
        let Candidate { mut plan, seed, .. } = candidate;
        let level = self.level();
        self.runs += 1;
        self.campaign.rungs[level].planned += 1;
        if observed.failure.is_none() || observed.is_violation() {
            self.campaign.tally.count(&plan, &observed.judged);
        }
        if observed.is_finding() {
            self.campaign.rungs[level].failed = true;
            if self.campaign.shape.time == Time::Real {
                plan = plan.in_real_time();
            } else {
                drop_unreached_steps(&mut plan, &observed);
            }
            let command = String::new();
            batch.failures.push(FirstFailure {
                seed,
                plan,
                observed,
                command,
            });
            return;
        }
        self.campaign.rungs[level].count(&plan, &observed.judged);
        add_outcomes(&mut behaviours, &observed.judged);
        let mut new = None;
        for behaviour in behaviours.iter() {
            let count = &mut self.counts[behaviour];
            new = new.or((*count == 0).then_some(behaviour));
            *count = count.saturating_add(1);
        }
        let Some(behaviour) = new else {
            return;
        };
        if self.pool.len() == POOL_SIZE {
            let commonest =
                (0..POOL_SIZE).max_by_key(|kept| self.counts[self.pool[*kept].behaviour]);
            self.pool.swap_remove(commonest.unwrap_or(0));
        }
        batch.kept.push(plan.clone());
        self.pool.push(Kept { plan, behaviour });
    }
}

/// The schedule of [`Search::run_batch`].
struct OpenBatch<'b, 'a, S: Subject> {
    search: &'b mut Search<'a, S>,
    saved: &'b mut (dyn Iterator<Item = Plan> + Send),
    limit: u64,
    should_stop: &'b (dyn Fn() -> bool + Sync),
    /// The window and the kind of time for which the number of threads was chosen.
    began_with: (usize, Time),
    /// The number of runs that have started and are not evaluated yet.
    started: u64,
    batch: Batch,
    error: Option<RunError>,
    is_over: bool,
}

impl<S: Subject> OpenBatch<'_, '_, S> {
    /// Draws plans until the window is full.
    fn refill(&mut self) {
        let search = &mut *self.search;
        let drawn = search.runs + self.started + search.queued.len() as u64;
        let queued_saved = search
            .queued
            .iter()
            .take_while(|next| next.is_saved)
            .count();
        let mut run = drawn.saturating_sub(search.saved_runs + queued_saved as u64);
        for _ in drawn..search.runs + search.window() as u64 {
            if run >= self.limit {
                break;
            }
            let candidate = search.candidate(run, self.saved.next());
            run += u64::from(!candidate.is_saved);
            search.queued.push_back(candidate);
        }
    }
}

impl<S: Subject> Schedule for OpenBatch<'_, '_, S> {
    type Task = Candidate<S>;
    type Trial = (Candidate<S>, Explored<S>);

    fn next_task(&mut self) -> Option<Candidate<S>> {
        if self.error.is_some() {
            return None;
        }
        self.refill();
        let search = &mut *self.search;
        self.is_over |= !self.batch.failures.is_empty() || search.queued.is_empty();
        let needs_other_threads = (search.window(), search.campaign.shape.time) != self.began_with;
        // However short the search is, there must be something to report.
        let has_begun = search.runs + self.started > 0;
        if self.is_over || needs_other_threads || has_begun && (self.should_stop)() {
            return None;
        }
        self.started += 1;
        let next = search.queued.pop_front()?;
        search.saved_runs += u64::from(next.is_saved);
        Some(next)
    }

    fn observe(&mut self, (candidate, result): Self::Trial) {
        let (observed, learned, behaviours) = match result {
            Ok(explored) if self.error.is_none() => explored,
            Ok(_) => return,
            Err(error) => {
                self.error.get_or_insert(error);
                return;
            }
        };
        let search = &mut *self.search;
        if S::was_in_real_time(&learned) {
            if search.campaign.shape.time != Time::Real {
                // These plans were drawn for virtual time.
                search.queued.clear();
            }
            search.campaign.shape = in_real_time(search.campaign.shape.clone());
        }
        search.campaign.subject.learn(learned);
        search.evaluate(candidate, observed, behaviours, &mut self.batch);
        self.started -= 1;
        self.refill();
    }
}

/// The result of [`Subject::explore`].
type Explored<S> = Result<(Observed, <S as Subject>::Shown, Behaviours), RunError>;

fn index(random: &mut Random, length: usize) -> usize {
    usize::try_from(random.below(length as u64)).unwrap_or(0)
}

/// Adds what clients saw: the shapes of sibling sets, and the magnitude of each situation's count.
fn add_outcomes(behaviours: &mut Behaviours, checked: &CheckedRun) {
    let magnitude = |count: u64| count.checked_ilog2().map_or(0, |bits| u64::from(bits) + 1);
    if let Some(history) = checked.siblings() {
        for operation in &history.operations {
            if let Action::Read(read) = &operation.action {
                let tombstones = read
                    .siblings
                    .iter()
                    .filter(|sibling| sibling.tombstone)
                    .count();
                let shape = [
                    0,
                    magnitude(read.siblings.len() as u64),
                    magnitude(tombstones as u64),
                ];
                behaviours.add(shape);
            }
        }
    }
    for (name, count) in checked
        .told
        .situations()
        .iter()
        .chain(&checked.run.situations)
    {
        behaviours.add([1, stable_hash(name), magnitude(*count)]);
    }
}
