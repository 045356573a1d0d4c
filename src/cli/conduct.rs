//! Makes the runs of a campaign, shows its progress, and puts its results together for the report.

use std::{path::PathBuf, time::Duration};

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::{Assumptions, CampaignOn, Effort, Purpose, RunError, Subject, TimeBudget};
use sibcheck_reports::{Basis, Checked, Condition, Setting};
use sibcheck_simulator::plans::Guarantee;

use super::{
    finding::{Finding, Handling},
    output::Progress,
    results::{SavedRuns, save},
    runs::Budget,
    signals::Listening,
};
use crate::{
    profile::{list, values::fault_names},
    settings::{Rule, Settings},
};

/// How a campaign is run.
pub(super) struct Conductor<'a> {
    /// The subject's name in the progress line.
    pub(super) name: &'a str,
    pub(super) budget: &'a Budget,
    /// The campaign's share of the default time.
    pub(super) time: TimeBudget,
    /// Whether shrinking has to fit in that time even if the number of runs is given.
    pub(super) has_deadline: bool,
    pub(super) listening: &'a Listening,
}

/// What came of a campaign.
pub(super) struct CampaignResult {
    /// The results, without the figures of a program.
    pub(super) checked: Checked,
    /// The guesses that its finding needs.
    pub(super) refuted: Vec<Guarantee>,
    /// The error of the operating system that ended it, if any.
    pub(super) error: Option<String>,
}

impl Conductor<'_> {
    /// Makes the runs, and follows up the first finding.
    pub(super) fn run<S: Subject>(
        &self,
        campaign: &mut CampaignOn<'_, S>,
        settings: &Settings,
    ) -> CampaignResult {
        let Self {
            budget, listening, ..
        } = *self;
        let (subject, watch) = (campaign.subject, Stopwatch::start());
        let mut progress = Progress::new(self.name, 0);
        campaign.jobs = budget.jobs();
        let end = campaign.run_within(self.time, &listening.interrupt, |done, all| {
            progress.expect(all);
            progress.tell(done);
            true
        });
        progress.end();
        let mut result = CampaignResult {
            checked: summarize(campaign, watch.elapsed(), budget),
            refuted: Vec::new(),
            error: None,
        };
        match end {
            Ok(Some(mut failure)) => {
                let is_limited = (self.has_deadline || campaign.effort == Effort::Usual)
                    && !subject.has_long_runs();
                let shrink_for = budget
                    .shrink_for
                    .map(Into::into)
                    .or(self.time.shrink_time_limit().filter(|_| is_limited));
                let needs = settings.assumptions().needed_by(
                    subject,
                    &mut failure.plan,
                    &mut failure.observed,
                );
                let finding = Handling {
                    results: &budget.results,
                    shrink_for,
                    listening,
                }
                .follow_up(subject, failure, needs);
                result.refuted.clone_from(&finding.needs.guarantees);
                add_finding(&mut result.checked, finding, settings);
            }
            Ok(None) if budget.save_first && !listening.interrupt.is_raised() => {
                result.checked.saved_first = Some(save_first(campaign, budget));
            }
            Ok(None) | Err(RunError::Interrupted) => {}
            Err(RunError::Machine(why)) => result.error = Some(why),
        }
        result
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

/// The statistics of a campaign for the report, without its finding and the figures of a program.
pub(super) fn summarize<S: Subject>(
    campaign: &CampaignOn<'_, S>,
    elapsed: Duration,
    budget: &Budget,
) -> Checked {
    Checked {
        store: campaign.subject.built_in(),
        shape: campaign.shape.clone(),
        runs: campaign.rungs.iter().map(|level| level.planned).sum(),
        tally: campaign.tally.clone(),
        elapsed,
        saved_first: None,
        program: None,
        proof: None,
        asked: Vec::new(),
        limits: budget.limits.unwrap_or_default(),
        basis: Basis::default(),
    }
}

/// Adds a finding to a result, with the inferences that it rests on.
pub(super) fn add_finding(
    checked: &mut Checked,
    Finding { mut proof, needs }: Finding,
    settings: &Settings,
) {
    let guarantees = settings
        .inferred
        .iter()
        .map(|rule| rule.guarantee)
        .collect();
    let used = Assumptions {
        guarantees,
        ..Assumptions::default()
    }
    .used_by(&proof.shrunk.plan);
    for rule in &settings.inferred {
        if needs.guarantees.contains(&rule.guarantee) {
            checked.basis.conditions.push(condition(rule, settings));
        } else if used.contains(&rule.guarantee) {
            proof.notes.push(inference(rule) + "; --faults replaces it");
        }
        if rule.guarantee == Guarantee::Quorum {
            checked.shape.claim = proof.shrunk.plan.claim;
        }
    }
    checked.proof = Some(proof);
}

/// A sentence on what a rule has inferred.
pub(super) fn inference(rule: &Rule) -> String {
    let guess = if rule.is_guess { " as a guess" } else { "" };
    format!("inferred {}{guess}: {}", rule.guarantee, rule.evidence)
}

/// A guess, with the settings that declare and disclaim it.
fn condition(rule: &Rule, settings: &Settings) -> Condition {
    let setting = |holds: bool| {
        let (line, flag) = match rule.guarantee {
            Guarantee::Quorum => {
                let claim = if holds { "quorum" } else { "eventual" };
                (format!("claim = {claim:?}"), format!("--claim {claim}"))
            }
            Guarantee::ReplacedDisks => (
                format!("replace-disks = {holds}"),
                format!("--replace-disks={holds}"),
            ),
            Guarantee::Survives(fault) => {
                let mut faults = settings.certain().faults;
                faults.extend(holds.then_some(fault));
                let names = fault_names(&faults);
                (
                    format!("faults = {}", list(names.clone())),
                    format!("--faults {}", names.join(",")),
                )
            }
        };
        Setting { line, flag }
    };
    Condition {
        needs: rule.guarantee.to_string(),
        evidence: rule.evidence.to_owned(),
        declare: setting(true),
        disclaim: setting(false),
    }
}
