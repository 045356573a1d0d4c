//! The schedule of `check` for plans: rounds over the fault levels, up to the first failure.

use std::{path::PathBuf, time::Duration};

use sibcheck_campaign::{
    CampaignOn, Effort, FirstFailure, Purpose, RunError, Subject, TimeBudget, target::PlanSchedule,
};
use sibcheck_checkers::outside::Outside;
use sibcheck_reports::{Checked, Report, words::count};
use sibcheck_search::{Progress, ShouldStop};
use sibcheck_simulator::plans::Guarantee;

use crate::{
    cli::{
        Failure,
        kept_plans::KeptPlans,
        output, plans,
        results::{SavedRuns, save},
        runs::Budget,
        session::Session,
    },
    settings::Settings,
};

/// A campaign with its share of the time.
pub(super) struct Rounds<'s, S: Subject> {
    pub(super) campaign: CampaignOn<'s, S>,
    session: &'s Session<'s>,
    /// The subject's name in the progress line.
    name: String,
    /// The campaign's share of the default time.
    time: TimeBudget,
    /// Whether shrinking has to fit in that time even if the number of runs is given.
    pub(super) has_deadline: bool,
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
            name,
            time,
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
        let dialect = shape.program.as_ref().filter(|_| shape.store.is_none());
        format!(
            "checking {}{}: {runs}, each with {} by {} on {}",
            self.name,
            dialect.map_or_else(String::new, |dialect| format!(
                " (dialect {})",
                Outside(dialect)
            )),
            count(shape.operations.into(), "operation"),
            count(shape.clients.into(), "client"),
            count(shape.nodes.into(), "node"),
        )
    }

    /// Runs an engine on them. Returns its result, without the figures of a program, and what became of them.
    pub(super) fn check(
        self,
        settings: &'s Settings,
        kept: KeptPlans<'s, S>,
        report: &mut Report,
    ) -> Result<(Checked, Self), Failure> {
        let session = self.session;
        let mut engine = plans::engine(session, settings, self, kept);
        engine.run_to_end(|_| {})?;
        let mut checked = plans::take_results(&mut engine, &mut report.kept).remove(0);
        let rounds = engine.target.schedule;
        let has_passed =
            checked.proof.is_none() && rounds.error.is_none() && !session.rule.is_over();
        if has_passed && session.budget.save_first {
            checked.saved_first = Some(save_first(&rounds.campaign, session.budget));
        }
        Ok((checked, rounds))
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

    /// Makes all runs in one turn, since the campaign divides its time by itself.
    fn run(&mut self, _: ShouldStop<'_>) -> Result<Vec<FirstFailure>, Failure> {
        output::tell(&self.announcement());
        let mut progress = output::Progress::new(&self.name, 0);
        let end =
            self.campaign
                .run_within(self.time, &self.session.listening.interrupt, |done, all| {
                    progress.expect(all);
                    progress.tell(done);
                    true
                });
        progress.end();
        self.is_finished = true;
        if let Err(RunError::Machine(why)) = &end {
            self.error = Some(why.clone());
        }
        Ok(end.into_iter().flatten().collect())
    }

    fn shrink_time(&self) -> Option<Duration> {
        let is_limited = (self.has_deadline || self.campaign.effort == Effort::Usual)
            && !self.campaign.subject.has_long_runs();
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

/// Runs the first plan of the lowest fault level again and saves it.
fn save_first<S: Subject>(
    campaign: &CampaignOn<'_, S>,
    budget: &Budget,
) -> Result<PathBuf, String> {
    let plan = campaign.plan(0, campaign.seed);
    let observed = campaign
        .subject
        .run(&plan, Purpose::Repeat)
        .map_err(|error| error.to_string())?;
    let first = (&plan, &observed, &[][..]);
    let runs = SavedRuns {
        first,
        is_repeatable: true,
        smallest: Some(first),
    };
    save(&budget.results, campaign.subject, campaign.seed, &runs)
}
