//! A subject, the bounds of its plans, and the results of its runs.

use std::time::Duration;

use sibcheck_simulator::plans::{Plan, Shape};

use super::{Coverage, FaultLevel, FirstFailure, Subject, Tally};

/// The number of runs of a campaign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Effort {
    /// The first pass, and then as many as fit in the default time of a check.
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

    /// Counts the failure of a run that belongs to no level, at the lowest level that has its faults.
    pub(super) fn count_failure(&mut self, failure: &FirstFailure) {
        let faults = &failure.plan.faults;
        let has_its_faults = |level: &&mut FaultLevel| {
            faults
                .iter()
                .all(|fault| level.faults.contains(&fault.what.name()))
        };
        if let Some(level) = self.rungs.iter_mut().find(has_its_faults) {
            level.planned = level.planned.saturating_add(1);
            level.failed = true;
        }
        if failure.observed.is_violation() {
            self.tally.count(&failure.plan, &failure.observed.judged);
        }
    }

    /// The position of the highest fault level, which has the faults of all others.
    pub(super) const fn highest_level(&self) -> usize {
        self.rungs.len().saturating_sub(1)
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
