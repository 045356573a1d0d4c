//! The check of a program in one dialect, which takes turns with those in its other dialects.

use std::time::Duration;

use sibcheck_campaign::{Effort, Shard, TimeBudget};
use sibcheck_checkers::outside::Outside;
use sibcheck_programs::program_under_test::{ProgramCampaign, ProgramUnderTest};
use sibcheck_reports::Checked;
use sibcheck_search::{Job, KeptResult};
use sibcheck_simulator::plans::Guarantee;

use super::{figures::add_figures, repeat, schedule::Rounds};
use crate::{
    cli::{
        Failure,
        kept_plans::KeptPlans,
        plans::{self, PlanEngine},
        runs::{self, Budget},
        selection::Selected,
        session::Session,
    },
    settings::{NamedDialect, Prepared, Settings},
};

/// What is checked in one dialect, and for how long.
#[derive(Clone, Copy)]
pub(super) struct DialectTarget<'s> {
    pub(super) session: &'s Session<'s>,
    pub(super) program: &'s Selected,
    pub(super) dialect: &'s NamedDialect,
    pub(super) prepared: &'s Prepared,
    pub(super) seed: u64,
    pub(super) time: TimeBudget,
    /// Whether the kept plans of a profile are run with it.
    pub(super) is_first_dialect: bool,
}

/// A campaign that has not ended, with its settings.
struct OpenCampaign<'s> {
    engine: PlanEngine<'s, Rounds<'s, ProgramUnderTest>>,
    settings: Settings,
}

/// A campaign, which begins again without each guess that a finding refutes, since that finding may hide a violation.
pub(super) struct DialectCheck<'s> {
    pub(super) target: DialectTarget<'s>,
    /// `None` once the check is finished.
    open: Option<OpenCampaign<'s>>,
    /// The results of the campaigns that have ended.
    pub(super) results: Vec<Checked>,
    /// The job that repeats them.
    pub(super) repeat: Option<Job>,
}

impl<'s> DialectTarget<'s> {
    /// The number of runs at each level, if it is given.
    fn requested_runs(self) -> Vec<u64> {
        if self.prepared.is_small {
            return vec![1];
        }
        self.session.budget.runs_or(self.program.profile.runs)
    }

    /// Opens a campaign with these settings.
    fn open(self, settings: Settings, runs_kept_plans: bool) -> Result<OpenCampaign<'s>, Failure> {
        let Self {
            session,
            program,
            prepared,
            ..
        } = self;
        let subject = &prepared.subject;
        let mut campaign = ProgramCampaign::new(
            subject,
            settings.shape.clone(),
            settings.levels(),
            self.seed,
        );
        set_effort(
            &mut campaign,
            session.budget,
            &self.requested_runs(),
            self.time,
        )?;
        let mut kept = KeptPlans::of_program(session, program, subject, self.is_first_dialect)?;
        kept.cases.retain(|_| runs_kept_plans);
        let name = format!(
            "{} (dialect {})",
            Outside(program.profile.command_line()),
            Outside(subject.dialect())
        );
        let mut rounds = Rounds::new(session, campaign, name, self.time);
        rounds.has_deadline = session.budget.has_default_length(program.profile.runs)
            || prepared.facts.options.schedule.steady_for.is_some();
        rounds.is_small = prepared.is_small;
        let engine = plans::engine(session, &settings, rounds, kept);
        Ok(OpenCampaign { engine, settings })
    }

    /// The result of a campaign, and the job that repeats it.
    fn result(self, open: &mut OpenCampaign<'s>) -> (Checked, Job) {
        let Self {
            session,
            program,
            dialect,
            prepared,
            ..
        } = self;
        let mut checked = Rounds::result(&mut open.engine, &mut Vec::new());
        let Rounds {
            campaign, error, ..
        } = &open.engine.target.schedule;
        let has_passed = checked.proof.is_none() && error.is_none() && !session.rule.is_over();
        let figures = add_figures(&mut checked, program, prepared, campaign);
        figures.refused.clone_from(error);
        figures.replicates = has_passed && prepared.details.replicates;
        // Each small run has a seed of its own.
        let small_failure = checked.proof.as_ref().filter(|_| prepared.is_small);
        let job = Job {
            seed: small_failure.map_or(self.seed, |proof| proof.seed),
            runs: if session.budget.shard == Shard::WHOLE && !prepared.is_small {
                campaign.rungs.iter().map(|level| level.planned).collect()
            } else {
                self.requested_runs()
            },
            ..session.job.clone()
        };
        let repeat = match program.flags.as_ref().filter(|_| program.has_file) {
            Some(selection) => repeat::with_profile(&job, selection, &dialect.name, prepared),
            None => repeat::with_flags(&job, &dialect.name, prepared, &campaign.shape, &checked),
        };
        match &mut checked.proof {
            _ if checked.basis.is_of_kept_plan => {}
            Some(proof) if program.has_file || !prepared.settings.guesses().is_empty() => {
                proof.command = repeat.single_run(proof.seed).to_string();
            }
            Some(proof) => proof.command += &repeat::disclaimers(prepared),
            None => {}
        }
        if open.settings.replaces_disks {
            checked
                .basis
                .warnings
                .push("only fuzz replaces disks".to_owned());
        }
        (checked, repeat)
    }
}

impl<'s> DialectCheck<'s> {
    /// A check that does without the guesses that are `refuted` already.
    pub(super) fn new(target: DialectTarget<'s>, refuted: &[Guarantee]) -> Result<Self, Failure> {
        let settings = &target.prepared.settings;
        let levels = settings.levels().into_iter().map(|level| level.name);
        runs::check(&target.requested_runs(), "fault levels", levels)?;
        Ok(Self {
            target,
            open: Some(target.open(settings.without(refuted), true)?),
            results: Vec::new(),
            repeat: None,
        })
    }

    pub(super) const fn is_finished(&self) -> bool {
        self.open.is_none()
    }

    /// Whether it has ended with a violation or a failure.
    pub(super) fn has_failed(&self) -> bool {
        let last = self.results.last();
        self.is_finished() && last.is_some_and(|last| last.proof.is_some() || last.failed())
    }

    /// Makes a batch of runs. `refuted` has the refuted guesses of all dialects, and `kept` gets the results of kept plans.
    pub(super) fn take_turn(
        &mut self,
        refuted: &mut Vec<Guarantee>,
        kept: &mut Vec<KeptResult>,
    ) -> Result<(), Failure> {
        let Some(mut open) = self.open.take() else {
            return Ok(());
        };
        if open
            .settings
            .guesses()
            .iter()
            .any(|guess| refuted.contains(guess))
        {
            open = self.target.open(open.settings.without(refuted), false)?;
        }
        open.engine.take_turn(Duration::ZERO)?;
        kept.append(&mut open.engine.kept);
        if !open.engine.progress().is_finished {
            self.open = Some(open);
            return Ok(());
        }
        self.add_result(&mut open);
        let guesses = &open.engine.target.schedule.refuted;
        if !guesses.is_empty() && !self.target.session.rule.is_over() {
            refuted.extend(guesses);
            self.open = Some(self.target.open(open.settings.without(guesses), false)?);
        }
        Ok(())
    }

    /// Ends it with the runs that it has made.
    pub(super) fn stop(&mut self) {
        if let Some(mut open) = self.open.take() {
            self.add_result(&mut open);
        }
    }

    fn add_result(&mut self, open: &mut OpenCampaign<'s>) {
        let (mut checked, repeat) = self.target.result(open);
        self.repeat.get_or_insert(repeat);
        if self.target.session.budget.shard == Shard::WHOLE {
            self.results.push(checked);
        } else if self.results.is_empty()
            || checked.proof.is_some() && !checked.basis.is_conditional()
        {
            // Parts are merged by their bounds, with one result for each dialect: the most severe.
            checked.shape = self.target.prepared.settings.shape.clone();
            self.results = vec![checked];
        }
    }
}

/// Sets the number of runs at each level, or the time for all.
fn set_effort(
    campaign: &mut ProgramCampaign<'_>,
    budget: &Budget,
    requested: &[u64],
    time: TimeBudget,
) -> Result<(), Failure> {
    let Some(rounds) = requested.iter().max() else {
        if budget.shard != Shard::WHOLE {
            return Err(Failure::usage(format!(
                "--shard {} of a program needs --runs: how many runs fit in the time limit differs from machine to machine",
                budget.shard
            )));
        }
        campaign.effort = budget.duration.map_or(Effort::Usual, |duration| {
            Effort::For(time.share_of(*duration))
        });
        return Ok(());
    };
    // A round has one run at each level, so a shard is a range of rounds.
    let rounds = runs::share(budget.shard, *rounds)?;
    (campaign.effort, campaign.seed) = (Effort::Planned, campaign.seed.wrapping_add(rounds.start));
    for (position, level) in campaign.rungs.iter_mut().enumerate() {
        let requested = runs::requested(requested, position).unwrap_or(0);
        level.planned = requested.min(rounds.end).saturating_sub(rounds.start);
    }
    Ok(())
}
