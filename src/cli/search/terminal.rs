//! Connects the target for plans to the terminal, and turns its findings into the results of a report.

use sibcheck_campaign::{
    Assumptions, FirstFailure, OnRun, Origin, Search, Subject,
    kept::KeptFailure,
    target::{Frontend, Plans, ShrunkFailure},
};
use sibcheck_checkers::outside;
use sibcheck_reports::{Basis, Checked, Condition, Setting};
use sibcheck_search::{Engine, Group, KeptCase, Mode, Replay};
use sibcheck_simulator::plans::{Guarantee, Shape};

use crate::cli::{
    Failure,
    kept_plans::KeptPlans,
    output,
    progress::{RunCounter, Task},
    session::Session,
};
use crate::{
    finding::{Handling, PlanFinding},
    observer::Observer,
    profile::{list, values::fault_names},
    settings::{Rule, Settings},
};

/// The engine for the plans of a store, or of one dialect of a program.
pub(super) type PlanEngine<'s, S> = Engine<Plans<'s, S, Terminal<'s, S>>>;

/// Reads the kept plans of a command, and announces and saves its findings.
pub(super) struct Terminal<'s, S> {
    kept: KeptPlans<'s, S>,
    session: &'s Session<'s>,
    settings: &'s Settings,
    /// The subject's name in progress lines.
    title: String,
    handling: Handling<'s>,
    shrinking: Option<Box<dyn FnMut(u64, usize)>>,
}

impl<S: Subject> Frontend<S> for Terminal<'_, S> {
    type Error = Failure;
    type Finding = PlanFinding;

    fn on_turn(&self, search: &Search) -> OnRun {
        let is_planned = self.session.job.mode == Mode::Check && !search.request().runs.is_empty();
        let counter = RunCounter::new(
            self.title.clone(),
            is_planned.then(|| search.planned_runs()),
        );
        counter.update(search.counted_runs(), search.other_runs());
        Box::new(move |done, others| counter.update(done, others))
    }

    /// No seed alone gives the plans of an open search.
    fn command(&self, _: Option<&Origin>) -> Option<String> {
        (self.session.job.mode == Mode::Fuzz).then(|| self.session.job.to_string())
    }

    fn replay(&self, case: &KeptCase) -> Result<Replay<(KeptFailure, S)>, Failure> {
        let _task = Task::begin(format!("replaying {}", outside::path(&case.path)));
        self.kept.replay(case, self.settings)
    }

    fn on_failure(&mut self, subject: &S, first: &FirstFailure, needs: &Assumptions) {
        self.handling.begin(subject, first, needs);
        self.shrinking = Some(self.session.terminal.begin_shrinking());
    }

    fn on_shrinking(&mut self, tries: u64, operations: usize) {
        if let Some(shrinking) = &mut self.shrinking {
            shrinking(tries, operations);
        }
    }

    fn finding(&mut self, subject: &S, failure: ShrunkFailure) -> PlanFinding {
        self.shrinking = None;
        self.handling.end(subject, failure)
    }
}

/// The engine for the plans of a search.
pub(super) fn engine<'s, S: Subject>(
    session: &'s Session<'s>,
    settings: &'s Settings,
    subject: &'s S,
    search: Search,
    mut kept: KeptPlans<'s, S>,
    title: String,
) -> PlanEngine<'s, S> {
    let rule = search.rule.clone();
    let cases = std::mem::take(&mut kept.cases);
    let handling = Handling {
        observer: &session.terminal,
        shrink_for: session.budget.shrink_for.map(Into::into),
    };
    let terminal = Terminal {
        kept,
        session,
        settings,
        title,
        handling,
        shrinking: None,
    };
    let mut plans = Plans::new(subject, search, terminal);
    plans.assumptions = settings.assumptions();
    plans.shrink_for = handling.shrink_for;
    Engine::new(plans, rule, cases)
}

/// The results for the report, without the figures of a program: one for each finding, or one if there is none.
pub(super) fn take_results<S: Subject>(engine: &mut PlanEngine<'_, S>) -> Vec<Checked> {
    let (elapsed, plans) = (engine.progress().elapsed, &engine.target);
    let campaign = plans.search.campaign();
    let summary = || Checked {
        store: plans.subject.built_in(),
        shape: campaign.shape.clone(),
        runs: plans.search.planned_runs(),
        tally: campaign.tally.clone(),
        elapsed,
        saved_first: None,
        program: None,
        proof: None,
        asked: Vec::new(),
        limits: plans.frontend.session.budget.limits.unwrap_or_default(),
        basis: Basis {
            other_runs: plans.search.other_runs(),
            fewest_runs: Some(plans.search.request().sizes.fewest_runs(&campaign.shape)),
            ..Basis::default()
        },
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
        add_finding(&mut checked, finding, plans.frontend.settings);
        checked
    };
    engine.groups.drain(..).map(result).collect()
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
            proof
                .notes
                .push(inference(rule) + "; use --faults to choose the faults yourself");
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
