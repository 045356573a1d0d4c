//! Plans on a store or program as the target of an engine. `check` and `fuzz` give it different schedules.

use std::time::Duration;

use sibcheck_campaign::{Assumptions, CampaignOn, FirstFailure, Subject, kept};
use sibcheck_checkers::outside;
use sibcheck_reports::{Basis, Checked, Condition, Setting};
use sibcheck_search::{
    Engine, FailureClass, Group, Identity, KeptCase, KeptResult, Progress, Replay, ShouldStop,
    Target,
};
use sibcheck_simulator::plans::{Guarantee, Shape};

use super::{
    Failure,
    finding::{Handling, PlanFinding},
    kept_plans::KeptPlans,
    output,
    session::Session,
};
use crate::{
    profile::{list, values::fault_names},
    settings::{Rule, Settings},
};

/// Which plans are run, and for how long.
pub(super) trait PlanSchedule<'s> {
    /// The store or program.
    type Subject: Subject + 's;

    /// The subject, the bounds of its plans, and the results so far.
    fn campaign(&self) -> &CampaignOn<'s, Self::Subject>;

    /// The same, to count a failure.
    fn campaign_mut(&mut self) -> &mut CampaignOn<'s, Self::Subject>;

    /// As [`Target::run`].
    fn run(&mut self, should_stop: ShouldStop<'_>) -> Result<Vec<FirstFailure>, Failure>;

    /// As [`Target::run_last`].
    fn run_last(&mut self) -> Result<Option<FirstFailure>, Failure> {
        Ok(None)
    }

    /// The time for shrinking, if less than the usual one is left.
    fn shrink_time(&self) -> Option<Duration> {
        None
    }

    /// Takes note of guesses that a finding needs.
    fn refute(&mut self, guesses: &[Guarantee]);

    /// As [`Target::progress`].
    fn progress(&self) -> Progress;
}

/// The plans of a store, or of one dialect of a program.
pub(super) struct Plans<'s, D: PlanSchedule<'s>> {
    pub(super) schedule: D,
    kept: KeptPlans<'s, D::Subject>,
    session: &'s Session<'s>,
    settings: &'s Settings,
    /// Whether a node has failed. Each further failure would leave the node's folder behind.
    has_node_failure: bool,
}

/// A failing plan, and the undeclared guarantees that it needs once it is identified.
pub(super) struct PlanFailure<S> {
    first: FirstFailure,
    needs: Assumptions,
    /// If it is that of a kept case: which plan failed, and the subject as that sets it up.
    kept: Option<(String, S)>,
}

impl<S> PlanFailure<S> {
    fn new(first: FirstFailure, kept: Option<(String, S)>) -> Self {
        Self {
            first,
            needs: Assumptions::default(),
            kept,
        }
    }
}

impl<'s, D: PlanSchedule<'s>> Plans<'s, D> {
    /// The engine for the plans of a schedule.
    pub(super) fn engine(
        session: &'s Session<'s>,
        settings: &'s Settings,
        schedule: D,
        mut kept: KeptPlans<'s, D::Subject>,
    ) -> Engine<Self> {
        let cases = std::mem::take(&mut kept.cases);
        let plans = Self {
            schedule,
            kept,
            session,
            settings,
            has_node_failure: false,
        };
        Engine::new(plans, session.rule.clone(), cases)
    }

    /// The results for the report, without the figures of a program: one for each finding, or one if there is none.
    /// Those of the kept plans are added to `kept`.
    pub(super) fn take_results(
        engine: &mut Engine<Self>,
        kept: &mut Vec<KeptResult>,
    ) -> Vec<Checked> {
        kept.append(&mut engine.kept);
        let (elapsed, plans) = (engine.progress().elapsed, &engine.target);
        let campaign = plans.schedule.campaign();
        let summary = || Checked {
            store: campaign.subject.built_in(),
            shape: campaign.shape.clone(),
            runs: campaign.rungs.iter().map(|level| level.planned).sum(),
            tally: campaign.tally.clone(),
            elapsed,
            saved_first: None,
            program: None,
            proof: None,
            asked: Vec::new(),
            limits: plans.session.budget.limits.unwrap_or_default(),
            basis: Basis::default(),
        };
        if engine.groups.is_empty() {
            return vec![summary()];
        }
        let result = |group: Group<PlanFinding>| {
            let (mut checked, runs, mut finding) = (summary(), group.runs, group.finding);
            finding
                .proof
                .notes
                .extend((runs > 1).then(|| format!("{runs} runs showed this anomaly")));
            add_finding(&mut checked, finding, plans.settings);
            checked
        };
        engine.groups.drain(..).map(result).collect()
    }
}

impl<'s, D: PlanSchedule<'s>> Target for Plans<'s, D> {
    type Failure = PlanFailure<D::Subject>;
    type Finding = PlanFinding;
    type Error = Failure;

    fn replay(&mut self, case: &KeptCase) -> Result<Replay<Self::Failure>, Failure> {
        Ok(self
            .kept
            .replay(case, self.settings)?
            .map(|(failure, subject)| {
                let variant = failure
                    .variant
                    .map_or_else(String::new, |variant| variant + " of ");
                let which = format!("{variant}the kept plan {}", outside::path(&case.path));
                PlanFailure::new(failure.first, Some((which, subject)))
            }))
    }

    fn run(&mut self, should_stop: ShouldStop<'_>) -> Result<Vec<Self::Failure>, Failure> {
        Ok(self
            .schedule
            .run(should_stop)?
            .into_iter()
            .map(|first| PlanFailure::new(first, None))
            .collect())
    }

    fn run_last(&mut self) -> Result<Option<Self::Failure>, Failure> {
        Ok(self
            .schedule
            .run_last()?
            .map(|first| PlanFailure::new(first, None)))
    }

    fn identify(&mut self, PlanFailure { first, needs, kept }: &mut Self::Failure) -> Identity {
        if kept.is_none() {
            let subject = self.schedule.campaign().subject;
            *needs = self.settings.assumptions().needed_by(
                subject,
                &mut first.plan,
                &mut first.observed,
            );
        }
        let mut identity = kept::identity(&first.observed);
        identity
            .causes
            .extend(needs.guarantees.iter().map(Guarantee::to_string));
        identity
    }

    fn follow_up(
        &mut self,
        PlanFailure { first, needs, kept }: Self::Failure,
        identity: &mut Identity,
    ) -> PlanFinding {
        let (session, has_node_failure) = (self.session, first.observed.failure.is_some());
        let mut handling = Handling {
            results: &session.budget.results,
            shrink_for: session
                .budget
                .shrink_for
                .map(Into::into)
                .or(self.schedule.shrink_time()),
            listening: &session.listening,
        };
        identity.causes = kept::identity(&first.observed).causes;
        let finding = if let Some((which, subject)) = kept {
            self.schedule.campaign_mut().count_kept(&first);
            // The case was shrunk before it was kept.
            handling.shrink_for = Some(Duration::ZERO);
            PlanFinding {
                kept: Some(which),
                ..handling.follow_up(&subject, first, needs)
            }
        } else {
            handling.follow_up(self.schedule.campaign().subject, first, needs)
        };
        let guesses = &finding.needs.guarantees;
        self.schedule.refute(guesses);
        if guesses.is_empty() {
            identity
                .causes
                .extend(kept::anomalies(&*finding.proof.judged.told));
            self.has_node_failure |= has_node_failure;
        } else {
            // The same anomaly without a guess is a finding of its own.
            identity.class = FailureClass::Conditional;
            identity.causes = guesses.iter().map(Guarantee::to_string).collect();
        }
        finding
    }

    fn progress(&self) -> Progress {
        let mut progress = self.schedule.progress();
        progress.is_finished |= self.has_node_failure;
        progress
    }
}

/// Adds a finding to a result, with the inferences that it rests on.
fn add_finding(
    checked: &mut Checked,
    PlanFinding {
        mut proof,
        needs,
        kept,
    }: PlanFinding,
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
    if let Some(which) = kept {
        // It has bounds of its own.
        let plan = &proof.shrunk.plan;
        if let Some(dialect) = plan
            .program
            .clone()
            .filter(|_| plan.program != checked.shape.program)
        {
            checked.shape = Shape::of_program(dialect, plan.nodes);
        }
        checked.shape.claim = plan.claim;
        output::tell(&format!("the failure is that of {which}"));
        proof
            .notes
            .push(format!("this is {which}; --no-kept skips it"));
        checked.basis.is_of_kept_plan = true;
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
