//! The plans that have reached new behaviour. Memory is flat, since behaviours have a fixed range.

use sibcheck_base::random::stable_hash;
use sibcheck_checkers::history::Action;
use sibcheck_simulator::{plans::Plan, runner::Behaviours};

use crate::{CheckedRun, Situations};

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
    /// Whether a run has shown each behaviour.
    is_seen: Vec<bool>,
}

impl PlanPool {
    /// Adds the plan of a run that has passed, if the run showed something new.
    pub(crate) fn add(&mut self, plan: Plan, behaviours: &Behaviours) {
        self.is_seen.resize(Behaviours::RANGE, false);
        let before = self.behaviours;
        for behaviour in behaviours.iter() {
            let was_seen = std::mem::replace(&mut self.is_seen[behaviour], true);
            self.behaviours += usize::from(!was_seen);
        }
        if self.behaviours > before {
            self.added.push(plan);
        }
    }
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
