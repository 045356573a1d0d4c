//! The schedule of `check` for plans: rounds over the fault levels, up to the first failure.

use std::{path::PathBuf, time::Duration};

use sibcheck_campaign::{
    CampaignOn, Effort, FirstFailure, Pacing, RunError, Subject, TimeBudget, Turn,
    target::PlanSchedule,
};
use sibcheck_reports::{Checked, words::count};
use sibcheck_search::{KeptResult, Progress, ShouldStop};
use sibcheck_simulator::plans::Guarantee;

use crate::cli::{
    Failure, output,
    plans::{self, PlanEngine},
    progress::{RunCounter, Task},
    results::{SavedRuns, save},
    runs::Budget,
    session::Session,
};

/// A campaign with its share of the time.
pub(super) struct Rounds<'s, S: Subject> {
    pub(super) campaign: CampaignOn<'s, S>,
    session: &'s Session<'s>,
    /// The subject's name in the progress line.
    name: String,
    counter: RunCounter,
    /// `None` before the first turn.
    pacing: Option<Pacing>,
    /// The campaign's share of the default time.
    time: TimeBudget,
    /// Whether shrinking has to fit in that time.
    pub(super) has_deadline: bool,
    /// Whether these are the small runs before a campaign, on which no valid verdict rests.
    pub(super) is_small: bool,
    /// The guesses that its finding needs.
    pub(super) refuted: Vec<Guarantee>,
    /// The error of the operating system that ended it, if any.
    pub(super) error: Option<String>,
    is_finished: bool,
}

impl<'s, S: Subject> Rounds<'s, S> {
    pub(super) fn new(
        session: &'s Session<'s>,
        mut campaign: CampaignOn<'s, S>,
        name: String,
        time: TimeBudget,
    ) -> Self {
        campaign.jobs = session.budget.jobs();
        Self {
            campaign,
            session,
            counter: RunCounter::new(name.clone()),
            pacing: None,
            name,
            time,
            is_small: false,
            has_deadline: false,
            refuted: Vec::new(),
            error: None,
            is_finished: false,
        }
    }

    /// A line on how much will be run.
    fn announcement(&self) -> String {
        let CampaignOn {
            shape,
            rungs,
            effort,
            ..
        } = &self.campaign;
        let mut runs = match effort {
            Effort::Planned if self.is_small => count(rungs.len() as u64, "small run"),
            Effort::Planned => count(rungs.iter().map(|level| level.planned).sum(), "run"),
            Effort::For(time) => format!("runs for {}s", time.as_secs().max(1)),
            Effort::Usual => {
                let time = self.time.share_of(self.campaign.default_budget());
                format!("runs for {}s or more", time.as_secs().max(1))
            }
        };
        if rungs.len() > 1 {
            runs = format!("{runs} over {} fault levels", rungs.len());
        }
        format!(
            "checking {}: {runs}, each with {} by {} on {}",
            self.name,
            count(shape.operations.into(), "operation"),
            count(shape.clients.into(), "client"),
            count(shape.nodes.into(), "node"),
        )
    }

    /// The result of their engine, without the figures of a program. Those of the kept plans are added to `kept`.
    pub(super) fn result(engine: &mut PlanEngine<'s, Self>, kept: &mut Vec<KeptResult>) -> Checked {
        let mut checked = plans::take_results(engine, kept).remove(0);
        let Self {
            session,
            campaign,
            error,
            is_small,
            ..
        } = &engine.target.schedule;
        let has_passed =
            checked.proof.is_none() && error.is_none() && !is_small && !session.rule.is_over();
        checked.basis.was_ended_by_time = has_passed && campaign.effort != Effort::Planned;
        if has_passed && session.budget.save_first {
            checked.saved_first = Some(save_first(campaign, session.budget));
        }
        checked
    }
}

impl<'s, S: Subject> PlanSchedule<'s> for Rounds<'s, S> {
    type Subject = S;
    type Error = Failure;

    fn campaign(&self) -> &CampaignOn<'s, S> {
        &self.campaign
    }

    fn campaign_mut(&mut self) -> &mut CampaignOn<'s, S> {
        &mut self.campaign
    }

    /// Makes one batch of runs, or else the directed runs.
    fn run(&mut self, _: ShouldStop<'_>) -> Result<Vec<FirstFailure>, Failure> {
        if self.pacing.is_none() {
            output::tell(&self.announcement());
            if self.session.budget.save_first && !self.is_small {
                self.campaign.watch_first_run();
            }
        }
        let pacing = self
            .pacing
            .get_or_insert_with(|| self.campaign.pacing(self.time));
        pacing.staggers_seeds = self.is_small;
        let task = Task::begin(self.counter.description());
        let interrupt = &self.session.listening.interrupt;
        let turn = self.campaign.take_turn(pacing, interrupt, |done, total| {
            self.counter.update(&task, done, total);
            true
        });
        let end = match turn {
            Ok(Turn::Passed) => return Ok(Vec::new()),
            Ok(Turn::Finished) => {
                task.describe(format!("{}: directed runs", self.name));
                self.campaign.run_directed()
            }
            Ok(Turn::Stopped) => Ok(None),
            Ok(Turn::Failed(failure)) => Ok(Some(*failure)),
            Err(error) => Err(error),
        };
        self.counter.end();
        self.is_finished = true;
        if let Err(RunError::Machine(why)) = &end {
            self.error = Some(why.clone());
        }
        Ok(end.into_iter().flatten().collect())
    }

    fn shrink_time(&self) -> Option<Duration> {
        let is_limited = self.has_deadline && !self.campaign.subject.has_long_runs();
        self.time.shrink_time_limit().filter(|_| is_limited)
    }

    fn refute(&mut self, guesses: &[Guarantee]) {
        self.refuted.extend(guesses);
    }

    fn progress(&self) -> Progress {
        Progress {
            is_finished: self.is_finished,
            ..Progress::default()
        }
    }
}

/// Saves the first run of the lowest fault level.
fn save_first<S: Subject>(
    campaign: &CampaignOn<'_, S>,
    budget: &Budget,
) -> Result<PathBuf, String> {
    let (plan, observed) = campaign.first_run().map_err(|error| error.to_string())?;
    let first = (&plan, &observed, &[][..]);
    let runs = SavedRuns {
        first,
        is_repeatable: true,
        smallest: Some(first),
    };
    save(&budget.results, campaign.subject, campaign.seed, &runs)
}
