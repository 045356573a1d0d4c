//! Released ways to run a campaign. The main path is a [`Search`] in an engine.

#[cfg(feature = "stores")]
pub(crate) mod stores;

use std::time::Duration;

use sibcheck_base::interrupt::Interrupt;
use sibcheck_search::{Progress, StopRule};
use sibcheck_simulator::plans::{Plan, Shape};

use crate::{
    CampaignState, Coverage, FaultLevel, FirstFailure, RunError, Search, Subject, Tally,
    schedule::Request,
};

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

    /// The coverage of the runs so far.
    pub fn coverage(&self) -> Coverage<'_> {
        Coverage {
            shape: &self.shape,
            tally: &self.tally,
            levels: &self.rungs,
            faults: &[],
        }
    }

    /// The plan of a level for a seed.
    pub fn plan(&self, level: usize, seed: u64) -> Plan {
        self.subject.plan(seed, &self.state().level_shape(level))
    }

    fn state(&self) -> CampaignState {
        CampaignState {
            shape: self.shape.clone(),
            levels: self.rungs.clone(),
            seed: self.seed,
            tally: self.tally.clone(),
        }
    }

    /// Runs until a run violates its claim, a node fails, all runs are done, or `interrupt` is raised.
    /// `progress` gets the number of finished runs and the planned total.
    ///
    /// # Errors
    ///
    /// When an operating system call failed.
    pub fn run(
        &mut self,
        interrupt: &Interrupt,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Option<FirstFailure>, RunError> {
        self.run_while(interrupt, |done, total| {
            progress(done, total);
            true
        })
    }

    /// Like [`CampaignOn::run`], but the callback also returns whether to continue.
    ///
    /// # Errors
    ///
    /// As [`CampaignOn::run`].
    pub fn run_while(
        &mut self,
        interrupt: &Interrupt,
        mut should_continue: impl FnMut(u64, u64) -> bool,
    ) -> Result<Option<FirstFailure>, RunError> {
        let mut rule = StopRule::until_finding(interrupt.clone());
        let mut request = Request::default();
        match self.effort {
            Effort::Usual => {}
            Effort::For(time) => rule.duration = Some(time),
            Effort::Planned => {
                request.runs = self.rungs.iter().map(|level| level.planned).collect();
            }
        }
        let mut search = Search::new(self.subject, self.state(), request, rule.clone(), self.jobs);
        let mut failure = None;
        while !search.progress().is_finished && !interrupt.is_raised() {
            failure = search.advance(self.subject, Box::new(|_, _| {})).pop();
            if failure.is_some() {
                break;
            }
            rule.observe(&[Progress {
                elapsed: rule.started.elapsed(),
                ..search.progress()
            }]);
            if !should_continue(search.counted_runs(), search.planned_runs()) {
                break;
            }
        }
        let state = search.campaign();
        self.shape = state.shape.clone();
        self.rungs.clone_from(&state.levels);
        self.tally = state.tally.clone();
        match search.error {
            Some(why) if failure.is_none() => Err(RunError::Machine(why)),
            _ => Ok(failure.map(|(first, _)| first)),
        }
    }
}
