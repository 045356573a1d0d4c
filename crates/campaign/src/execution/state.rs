//! The bounds of a campaign's plans, and the results of its runs.

use sibcheck_base::fault_name::FaultName;
use sibcheck_simulator::plans::Shape;

use crate::{Coverage, FaultLevel, FirstFailure, Tally};

/// The bounds of a subject's plans, and the results of its runs so far.
#[derive(Debug)]
pub struct CampaignState {
    /// The bounds of the plans. Each level replaces the faults.
    pub shape: Shape,
    /// The fault levels, with their results.
    pub levels: Vec<FaultLevel>,
    /// The seed of the first run of each level.
    pub seed: u64,
    /// Statistics over the runs.
    pub tally: Tally,
}

impl CampaignState {
    /// The state before the first run.
    pub fn new(shape: Shape, levels: Vec<FaultLevel>, seed: u64) -> Self {
        Self {
            shape,
            levels,
            seed,
            tally: Tally::default(),
        }
    }

    /// Counts the failure of a run that belongs to no level, at the lowest level that has its faults.
    pub fn count_failure(&mut self, failure: &FirstFailure) {
        let faults = &failure.plan.faults;
        let has_its_faults = |level: &&mut FaultLevel| {
            faults
                .iter()
                .map(|fault| fault.what.name())
                .all(|name| name == FaultName::Actions || level.faults.contains(&name))
        };
        if let Some(level) = self.levels.iter_mut().find(has_its_faults) {
            level.planned = level.planned.saturating_add(1);
            level.failed = true;
        }
        let FirstFailure { plan, observed, .. } = failure;
        if observed.is_violation() {
            self.tally.count_as(observed.outcome(), plan, &observed.run);
        } else {
            self.tally.count_failed(plan, &observed.run);
        }
    }

    /// The position of the highest fault level, which has the faults of all others.
    pub(crate) const fn highest_level(&self) -> usize {
        self.levels.len().saturating_sub(1)
    }

    /// The coverage of the runs so far.
    pub fn coverage(&self) -> Coverage<'_> {
        Coverage {
            shape: &self.shape,
            tally: &self.tally,
            levels: &self.levels,
            faults: &[],
        }
    }

    /// The bounds of the plans of a level.
    pub(crate) fn level_shape(&self, level: usize) -> Shape {
        let mut shape = self.shape.clone();
        if let Some(level) = self.levels.get(level) {
            shape.faults.clone_from(&level.faults);
            shape.faults.retain(|fault| !fault.is_internal());
            shape.bursts = level.bursts;
        }
        shape
    }
}
