//! An open-ended search with feedback: plans that reach new behaviour are kept, and changed from that moment on.
//!
//! Runs are drawn in batches and evaluated in order, so the result does not depend on which thread was faster. Memory
//! is flat: behaviours have a fixed range, and the pool of kept plans is bounded.

use std::{
    any::Any,
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
};

use sibcheck_base::random::{mixed, stable_hash};
use sibcheck_checkers_core::{Judged, history::Action};
use sibcheck_simulator::{
    plans::{Plan, Time, condense, hold_messages, mutate, replace_disk, schedule_leaders},
    runner::Behaviours,
    simulation::{Nanos, Purpose, Random},
};

use super::{
    CampaignOn, CheckedRun, FirstFailure, Observed, RunError, Subject, rounds::in_real_time,
};

/// The most plans that are kept in memory.
const POOL_SIZE: usize = 512;

/// The number of kept plans among which the one with the rarest behaviour is changed next.
const CONTESTANTS: usize = 6;

/// Only new plans are run until this many were. Changed plans find deep bugs sooner, but shallow ones later.
const WARM_UP_RUNS: u64 = 256;

/// The fewest runs of a batch.
const BATCH_SIZE: usize = 8;

/// A search on one subject.
#[derive(Debug)]
pub struct Search<'a, S: Subject> {
    /// The subject, the bounds of its plans, and the results so far.
    pub campaign: CampaignOn<'a, S>,
    /// Whether kept plans are changed. Otherwise every plan is new.
    pub has_feedback: bool,
    /// Whether some plans replace a disk, at a time when the other nodes have all its data.
    pub replaces_disks: bool,
    runs: u64,
    /// The number of runs that showed each behaviour.
    counts: Vec<u32>,
    pool: Vec<Kept>,
}

/// A plan that reached a new behaviour, and when it did.
#[derive(Debug)]
struct Kept {
    plan: Plan,
    behaviour: usize,
    at: Nanos,
}

/// A plan that is about to run.
struct Candidate {
    plan: Plan,
    seed: u64,
    number: u64,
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
            counts: vec![0; Behaviours::RANGE],
            pool: Vec::new(),
        }
    }

    /// The number of finished runs.
    pub const fn runs(&self) -> u64 {
        self.runs
    }

    /// The number of distinct behaviours so far.
    pub fn behaviours(&self) -> usize {
        self.counts.iter().filter(|count| **count > 0).count()
    }

    /// Executes a batch of at most `limit` runs: first those of `saved` plans, then new and changed ones. No run starts
    /// once `should_stop` is true.
    ///
    /// # Errors
    ///
    /// When an operating system call failed.
    pub fn run_batch(
        &mut self,
        saved: &mut dyn Iterator<Item = Plan>,
        limit: u64,
        should_stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<Batch, RunError> {
        let size = match self.runs {
            // Later runs rely on what the first one learns about a program.
            0 if !S::IS_DETERMINISTIC => 1,
            _ if self.campaign.subject.has_long_runs() => 1,
            _ if S::IS_DETERMINISTIC => S::IN_A_ROW,
            _ => BATCH_SIZE.max(2 * self.campaign.jobs) as u64,
        };
        let runs = self.runs..self.runs + size.min(limit);
        let candidates: Vec<_> = runs.map(|run| self.candidate(run, saved.next())).collect();
        let mut batch = Batch::default();
        let results = self.execute(&candidates, should_stop);
        for (candidate, result) in candidates.into_iter().zip(results) {
            let (observed, learned, behaviours) = match result {
                None | Some(Err(RunError::Interrupted)) => break,
                Some(result) => result?,
            };
            if S::was_in_real_time(&learned) {
                self.campaign.shape = in_real_time(self.campaign.shape.clone());
            }
            self.campaign.subject.learn(learned);
            self.evaluate(candidate, observed, behaviours, &mut batch);
        }
        Ok(batch)
    }

    /// Draws the plan of a run, unless a saved one is given.
    fn candidate(&self, run: u64, saved: Option<Plan>) -> Candidate {
        let seed = self.campaign.seed.wrapping_add(run);
        let random = &mut Random::new(mixed(seed, 0), Purpose::Faults);
        let number = self.campaign.subject.next_run();
        let plan = saved.unwrap_or_else(|| self.draw(run, seed, random));
        Candidate { plan, seed, number }
    }

    /// Draws a new plan, or changes a kept one.
    fn draw(&self, run: u64, seed: u64, random: &mut Random) -> Plan {
        let is_changed = self.has_feedback && run >= WARM_UP_RUNS && random.below(2) == 0;
        if let Some(parent) = self.parent(random).filter(|_| is_changed) {
            let (mut plan, donor) = (parent.plan.clone(), self.campaign.plan(self.level(), seed));
            mutate(&mut plan, parent.at, &donor, random);
            return plan;
        }
        // Swarm testing: faults hide each other. The plans of built-in stores have mixes of their own.
        let bounds = self.campaign.level_shape(self.level());
        let mut shape = bounds.clone();
        if shape.store.is_none() && (run == 0 || random.below(2) == 0) {
            shape.faults.retain(|_| run > 0 && random.below(2) == 0);
        }
        let mut plan = self.campaign.subject.plan(seed, &shape);
        match random.below(6) {
            _ if run == 0 => condense(&mut plan, &bounds),
            1 | 2 if plan.transactions().is_some() => condense(&mut plan, &bounds),
            0 if self.replaces_disks => replace_disk(&mut plan, random),
            0 => hold_messages(&mut plan, &bounds, random),
            1..=3 => schedule_leaders(&mut plan, &bounds, random),
            _ => {}
        }
        plan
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

    /// Runs plans in parallel. Skipped runs have no result.
    fn execute(
        &self,
        candidates: &[Candidate],
        should_stop: &(dyn Fn() -> bool + Sync),
    ) -> Vec<Option<Explored<S>>> {
        let subject = self.campaign.subject;
        let known = subject.known();
        let results: Vec<_> = candidates.iter().map(|_| OnceLock::new()).collect();
        let next = AtomicUsize::new(0);
        let work = || {
            while !should_stop() {
                let position = next.fetch_add(1, Ordering::Relaxed);
                let Some(Candidate { plan, number, .. }) = candidates.get(position) else {
                    return;
                };
                results[position].get_or_init(|| subject.explore(plan, *number, &known));
            }
        };
        std::thread::scope(|scope| {
            for _ in 1..self.campaign.threads(candidates.len(), &known) {
                scope.spawn(work);
            }
            work();
        });
        results.into_iter().map(OnceLock::into_inner).collect()
    }

    /// Counts a run, and keeps its plan if it failed or showed something new.
    fn evaluate(
        &mut self,
        candidate: Candidate,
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
        for (behaviour, at) in behaviours.iter() {
            let count = &mut self.counts[behaviour];
            new = new.or((*count == 0).then_some((behaviour, at)));
            *count = count.saturating_add(1);
        }
        let Some((behaviour, at)) = new else {
            return;
        };
        if self.pool.len() == POOL_SIZE {
            let commonest =
                (0..POOL_SIZE).max_by_key(|kept| self.counts[self.pool[*kept].behaviour]);
            self.pool.swap_remove(commonest.unwrap_or(0));
        }
        batch.kept.push(plan.clone());
        self.pool.push(Kept {
            plan,
            behaviour,
            at,
        });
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
    if let Some(judged) = (&*checked.told as &dyn Any).downcast_ref::<Judged<Action>>() {
        for operation in &judged.history.operations {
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
                behaviours.add(shape, Nanos(operation.invoked));
            }
        }
    }
    let middle = Nanos(checked.run.healed.0 / 2);
    for (name, count) in checked
        .told
        .situations()
        .iter()
        .chain(&checked.run.situations)
    {
        behaviours.add([1, stable_hash(name), magnitude(*count)], middle);
    }
}
