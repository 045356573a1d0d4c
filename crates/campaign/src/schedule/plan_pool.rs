//! The plans that have reached new behaviour. Memory is flat: behaviours have a fixed range, and the pool is bounded.

use sibcheck_base::random::stable_hash;
use sibcheck_checkers::history::Action;
use sibcheck_simulator::{plans::Plan, runner::Behaviours, simulation::Random};

use crate::{CheckedRun, Situations};

/// The most plans that are kept in memory.
const POOL_SIZE: usize = 512;

/// The number of kept plans among which the one with the rarest behaviour is changed next.
const CONTESTANTS: usize = 6;

/// Before so many runs, the counts do not show which behaviours are rare.
const WARM_UP_RUNS: u64 = 256;

/// A plan that reached a new behaviour.
struct PooledPlan {
    plan: Plan,
    behaviour: usize,
}

/// The pool of a search.
#[derive(Default)]
pub struct PlanPool {
    /// The plans of earlier searches, until all of them are queued. An error says why a file is skipped.
    pub saved: Option<Box<dyn Iterator<Item = Result<Plan, String>> + Send>>,
    /// Those errors, until they are taken to be shown.
    pub skipped: Vec<String>,
    /// The plans that were added, until they are taken to be saved.
    pub added: Vec<Plan>,
    /// The number of distinct behaviours so far.
    pub(crate) behaviours: usize,
    runs: u64,
    /// The number of runs that showed each behaviour.
    counts: Vec<u32>,
    plans: Vec<PooledPlan>,
}

impl PlanPool {
    /// Counts a run that has passed, and keeps its plan if it showed something new.
    pub(crate) fn add(&mut self, plan: Plan, behaviours: &Behaviours) {
        self.runs += 1;
        self.counts.resize(Behaviours::RANGE, 0);
        let mut new = None;
        for behaviour in behaviours.iter() {
            let count = &mut self.counts[behaviour];
            new = new.or((*count == 0).then_some(behaviour));
            self.behaviours += usize::from(*count == 0);
            *count = count.saturating_add(1);
        }
        let Some(behaviour) = new else {
            return;
        };
        if self.plans.len() == POOL_SIZE {
            let commonest =
                (0..POOL_SIZE).max_by_key(|kept| self.counts[self.plans[*kept].behaviour]);
            self.plans.swap_remove(commonest.unwrap_or(0));
        }
        self.added.push(plan.clone());
        self.plans.push(PooledPlan { plan, behaviour });
    }

    /// Forgets the plans that could still run, but not the behaviours that were seen.
    pub(super) fn discard_plans(&mut self) {
        self.saved = None;
        self.plans.clear();
    }

    /// Chooses a plan to change, most likely one whose behaviour has stayed rare.
    pub(super) fn parent(&self, random: &mut Random) -> Option<&Plan> {
        if self.runs < WARM_UP_RUNS {
            return None;
        }
        let contestants =
            (0..CONTESTANTS).filter_map(|_| self.plans.get(index(random, self.plans.len())));
        Some(
            &contestants
                .min_by_key(|kept| self.counts[kept.behaviour])?
                .plan,
        )
    }
}

fn index(random: &mut Random, length: usize) -> usize {
    usize::try_from(random.below(length as u64)).unwrap_or(0)
}

/// Adds what clients saw: the shapes of sibling sets, and the magnitude of each situation's count.
pub(crate) fn add_outcomes(behaviours: &mut Behaviours, checked: &CheckedRun) {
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
    let mut situations = Situations::default();
    situations.add_run(checked);
    for (name, count) in situations.iter() {
        behaviours.add([1, stable_hash(name), magnitude(count)]);
    }
}
