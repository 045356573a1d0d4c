//! Released ways to run a campaign. The main path is a [`Search`] in an engine.

#[cfg(feature = "stores")]
pub(crate) mod stores;

use sibcheck_base::interrupt::Interrupt;
use sibcheck_search::{Progress, StopRule};

use crate::{CampaignOn, Effort, FirstFailure, RunError, Search, Subject, schedule::Request};

impl<S: Subject> CampaignOn<'_, S> {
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
        let campaign = Self {
            shape: self.shape.clone(),
            rungs: self.rungs.clone(),
            tally: self.tally.clone(),
            ..*self
        };
        let mut search = Search::new(campaign, request, rule.clone());
        while !search.progress().is_finished && !interrupt.is_raised() {
            if let Some(failure) = search.take_turn(Box::new(|_, _| {})).pop() {
                *self = search.campaign;
                return Ok(Some(failure));
            }
            rule.observe(&[Progress {
                elapsed: rule.started.elapsed(),
                ..search.progress()
            }]);
            if !should_continue(search.counted_runs(), search.planned_runs()) {
                break;
            }
        }
        *self = search.campaign;
        search
            .error
            .map_or(Ok(None), |why| Err(RunError::Machine(why)))
    }
}
