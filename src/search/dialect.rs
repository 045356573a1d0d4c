//! The search in one dialect of a program. It goes on without each guess that a finding refutes, since such findings may hide
//! a violation.

use std::{collections::BTreeMap, path::PathBuf, rc::Rc};

use sibcheck_campaign::{Assumptions, CampaignState, RunError, kept::KeptPlan};
use sibcheck_checkers::transactions::Level;
use sibcheck_driver::{
    driver::Inconclusive,
    program_under_test::{Experiment, ProgramUnderTest},
};
use sibcheck_engine::{Engine, KeptCase, Progress, Shard, StopRule};
use sibcheck_results::{Condition, Setting, SubjectResult, exit::Failure};
use sibcheck_simulator::{
    plans::{Date, Guarantee, Plan},
    simulation::FaultName,
    workloads::Dialect,
};

use super::{
    Results, SearchContext,
    figures::add_figures,
    kept::{KeptPlans, declared},
    plans::{NamedSubject, Plans, has_result, take_results},
    repeat,
};
use crate::{
    finding::PlanFinding,
    job::Job,
    profile::list,
    settings::{DATE_RULE, FaultChanges, NamedDialect, PlanScope, PreparedProgram, Rule, Settings},
    subjects::{program::SelectedProgram, replayer::Replayer},
};

/// A dialect that has been probed, with its runs.
pub(super) struct DialectSearch<'a> {
    context: SearchContext<'a>,
    program: &'a SelectedProgram,
    pub(super) dialect: NamedDialect,
    prepared: PreparedProgram,
    engine: Engine<Plans<'a, ProgramUnderTest>>,
    /// The guesses that it no longer tries.
    withdrawn: Vec<Guarantee>,
    /// The results so far, and the job that repeats them.
    results: Vec<SubjectResult>,
    repeat: Option<Job>,
}

impl<'a> DialectSearch<'a> {
    /// Begins the runs from this seed, after those of these kept cases that are its own. Scenarios come with their plans.
    pub(super) fn begin(
        context: SearchContext<'a>,
        rule: &StopRule,
        program: &'a SelectedProgram,
        (dialect, prepared): (NamedDialect, PreparedProgram),
        seed: u64,
        (cases, scenarios): (Vec<KeptCase>, BTreeMap<PathBuf, Plan>),
    ) -> Result<Self, Failure> {
        let PreparedProgram {
            subject,
            settings,
            request,
            ..
        } = &prepared;
        let mut kept = kept_plans(context, program, &prepared);
        (kept.cases, kept.scenarios) = (cases, scenarios);
        let under_test = NamedSubject {
            subject: Rc::clone(subject),
            name: subject.dialect().name().to_owned(),
            command_line: program.profile.command_line().to_owned(),
        };
        let state = CampaignState::new(settings.shape.clone(), settings.levels(), seed);
        let mut engine = Plans::begin(context, rule, under_test, state, request.clone(), kept)?;
        engine.target.assumptions = settings.assumptions();
        if prepared.details.declared.date.is_none() {
            engine
                .target
                .assumptions
                .guarantees
                .push(Guarantee::PastDate);
        }
        subject.set_isolation_check(settings.guesses().contains(&Guarantee::Isolation));
        Ok(Self {
            context,
            program,
            dialect,
            prepared,
            engine,
            withdrawn: Vec::new(),
            results: Vec::new(),
            repeat: None,
        })
    }

    /// How far it has come.
    pub(super) fn progress(&self) -> Progress {
        let mut progress = self.engine.progress();
        // It ends the check of all dialects, too.
        progress.has_certain_finding |= self.engine.target.campaign.error.is_some();
        // All further runs would have the same date.
        progress.has_certain_finding |= self.engine.target.is_date_wrong;
        progress
    }

    /// Runs for a while. `refuted` has the guesses that findings in any dialect need.
    pub(super) fn advance(&mut self, refuted: &mut Vec<Guarantee>) -> Result<(), Failure> {
        self.withdraw(refuted)?;
        self.engine.advance()?;
        self.engine.target.save_pool()?;
        // A check reports an error of the machine with its result.
        let is_of_machine = matches!(
            self.engine.target.campaign.error,
            Some(RunError::Machine(_))
        );
        if !is_of_machine || !self.context.job.policy().ends_at_failure {
            self.engine.target.take_error()?;
        }
        self.withdraw(refuted)
    }

    /// The new result of the probe of persistence, if its runs have changed a file that puts the old one in doubt.
    pub(super) fn revised_persistence(&self) -> Option<Result<bool, Inconclusive>> {
        let PreparedProgram {
            subject,
            facts,
            settings,
            ..
        } = &self.prepared;
        let is_open = facts.has_failed(Experiment::Persistence)
            && self.engine.groups.is_empty()
            && !self.progress().has_certain_finding;
        is_open
            .then(|| subject.persists_late(&settings.shape))
            .filter(|persists| *persists != Ok(false))
    }

    /// Whether an earlier dialect runs in virtual time.
    pub(super) const fn follows_virtual_dialect(&self) -> bool {
        self.prepared.request.follows_virtual_dialect
    }

    /// Takes over the conditional findings of the search that it replaces.
    pub(super) fn inherit(&mut self, earlier: Self) {
        self.results = earlier.results;
        self.repeat = earlier.repeat;
    }

    /// Narrows the search if further guesses were refuted. A check has a result for the runs until then.
    fn withdraw(&mut self, shared: &mut Vec<Guarantee>) -> Result<(), Failure> {
        let job = self.context.job;
        let plans = &mut self.engine.target;
        // All shards of a check have to list the same dialects, with the same bounds.
        if job.share() == Shard::WHOLE {
            shared.append(&mut plans.refuted);
        }
        let mut refuted = self.prepared.settings.guesses();
        refuted.retain(|guess| shared.contains(guess) || plans.refuted.contains(guess));
        if refuted == self.withdrawn || plans.campaign.rule.interrupt.is_raised() {
            return Ok(());
        }
        if job.policy().plans_runs && !self.engine.groups.is_empty() {
            self.take_results();
        }
        let narrowed = self.prepared.settings.without(&refuted);
        let plans = &mut self.engine.target;
        self.withdrawn = refuted;
        self.prepared
            .subject
            .set_recovery_check(narrowed.checks_recovery);
        self.prepared
            .subject
            .set_isolation_check(narrowed.guesses().contains(&Guarantee::Isolation));
        plans.campaign.narrow(
            &*self.prepared.subject,
            &narrowed.shape,
            narrowed.levels(),
            narrowed.replaces_disks,
        );
        plans.open_files(&narrowed.shape)
    }

    fn take_results(&mut self) {
        let job = self.context.job;
        let program = self.program;
        let prepared = &self.prepared;
        for mut checked in take_results(&mut self.engine, |checked, finding| {
            add_inferences(checked, finding, prepared);
        }) {
            let campaign = &self.engine.target.campaign;
            add_figures(&mut checked, program, prepared, campaign);
            checked.basis.excluded = PlanScope::of_program(prepared, &self.withdrawn).exclusions();
            let repeat = repeat::of_dialect(
                job,
                program,
                &self.dialect,
                prepared,
                campaign,
                &mut checked,
            );
            self.repeat.get_or_insert(repeat);
            self.engine.target.complete_passed(&mut checked);
            if job.share() == Shard::WHOLE {
                self.results.push(checked);
            } else if self.results.is_empty()
                || checked.proof.is_some() && !checked.basis.is_conditional()
            {
                // Shards are merged by their bounds, with one result for each dialect: the most severe.
                checked.shape = prepared.settings.shape.clone();
                self.results = vec![checked];
            }
        }
    }

    /// Adds its results.
    pub(super) fn report(mut self, results: &mut Results) {
        if has_result(&self.engine) {
            self.take_results();
        }
        drop_harsher_restarts(&mut self.results);
        results.report.kept.append(&mut self.engine.kept);
        results.report.subjects.append(&mut self.results);
        results.repeats.extend(self.repeat);
    }
}

/// Drops the conditional findings that need a harsher restart than another one does. A store that does not survive the milder
/// restart cannot survive these.
fn drop_harsher_restarts(results: &mut Vec<SubjectResult>) {
    let needed_restart = |result: &SubjectResult| {
        let conditions = &result.basis.conditions;
        FaultName::RESTARTS.iter().rposition(|fault| {
            let needs = Guarantee::Survives(*fault).to_string();
            conditions.iter().any(|condition| condition.needs == needs)
        })
    };
    let mildest = results.iter().filter_map(needed_restart).min();
    results.retain(|result| needed_restart(result) <= mildest);
}

/// How the kept plans of a dialect are run, without any case yet.
fn kept_plans<'a>(
    SearchContext { job, observer }: SearchContext<'a>,
    program: &'a SelectedProgram,
    prepared: &PreparedProgram,
) -> KeptPlans<'a, ProgramUnderTest> {
    let Settings {
        mut shape, faults, ..
    } = prepared.settings.certain();
    let mut network = None;
    // Those of a Rust test may come from another check of the same test.
    if !job.policy().has_own_cases {
        shape.faults = faults;
        network = Some(prepared.details.declared.network());
    }
    let dialect = prepared.subject.dialect().clone();
    let folder = prepared.details.program.folder.clone();
    let subject_for = move |kept: &mut KeptPlan| {
        let plan = &kept.plan;
        let is_wanted =
            |own| program.profile.only_dialect.is_none() || is_same_dialect(own, &dialect);
        let is_own = program.has_file
            || plan.program.as_ref().is_some_and(is_wanted)
                && network.is_none_or(|network| plan.setup.network == network);
        if !is_own || plan.store.is_some() || plan.program.is_none() {
            return Ok(None);
        }
        let replayer = Replayer::new(program.profile.clone(), &folder)?;
        replayer.subject_for(kept, observer, |_| {}).map(Some)
    };

    KeptPlans {
        cases: Vec::new(),
        scenarios: BTreeMap::new(),
        subject_for: Box::new(subject_for),
        declared: (!program.has_file).then(|| declared(job, &shape)),
        dialects: prepared.details.supported_dialects.clone(),
        flags: program.replay_flags(),
    }
}

/// Whether two dialects differ at most in their options for transactions, which are part of a plan's claim.
fn is_same_dialect(one: &Dialect, other: &Dialect) -> bool {
    one == other || one.transactions().is_some() && one.name() == other.name()
}

/// Adds the inferences that a finding rests on to it, and to its result.
fn add_inferences(
    checked: &mut SubjectResult,
    PlanFinding { proof, needs, .. }: &mut PlanFinding,
    prepared: &PreparedProgram,
) {
    let settings = &prepared.settings;
    let inferred = Assumptions {
        guarantees: settings
            .inferred
            .iter()
            .map(|rule| rule.guarantee)
            .collect(),
        ..Assumptions::default()
    };
    let used = inferred.used_by(&proof.shrunk.plan);
    for rule in settings.inferred.iter().copied().chain([&DATE_RULE]) {
        if needs.guarantees.contains(&rule.guarantee) {
            checked.basis.conditions.push(condition(rule, prepared));
        } else if used.contains(&rule.guarantee) {
            proof
                .notes
                .push(inference(rule) + "; use --faults to choose the faults yourself");
        }
        if rule.guarantee == Guarantee::Quorum {
            checked.shape.claim = proof.shrunk.plan.claim;
        }
    }
}

/// A sentence on what a rule has inferred.
pub(super) fn inference(rule: &Rule) -> String {
    let guess = if rule.is_guess { " as a guess" } else { "" };
    format!("inferred {}{guess}: {}", rule.guarantee, rule.evidence)
}

/// A guess, with the settings that declare and disclaim it.
fn condition(rule: &Rule, prepared: &PreparedProgram) -> Condition {
    let setting = |holds: bool| {
        let (line, flag) = match rule.guarantee {
            Guarantee::Quorum => {
                let claim = if holds { "quorum" } else { "eventual" };
                (format!("claim = {claim:?}"), format!("--claim {claim}"))
            }
            Guarantee::Isolation => {
                let level = if holds {
                    Level::STRICT_SERIALIZABLE
                } else {
                    Level::READ_UNCOMMITTED
                };
                (
                    format!("claim = {:?}", level.name()),
                    format!("--claim {level}"),
                )
            }
            Guarantee::Decrements => {
                let dialect = if holds { "pn-counter" } else { "g-counter" };
                (
                    format!("dialects = [{dialect:?}]"),
                    format!("--dialect {dialect}"),
                )
            }
            Guarantee::PastDate => {
                let date = if holds {
                    Date::default().to_string()
                } else {
                    "now".to_owned()
                };
                (format!("date = {date:?}"), format!("--date {date}"))
            }
            Guarantee::ReplacedDisks => (
                format!("replace-disks = {holds}"),
                format!("--replace-disks={holds}"),
            ),
            Guarantee::Recovery => (format!("recovers = {holds}"), format!("--recovers={holds}")),
            Guarantee::Survives(fault) => {
                let mut changes = FaultChanges::default();
                if holds {
                    changes.added.push(fault);
                } else {
                    // A probe has seen each of these fail, so one setting declines them all.
                    let guesses = prepared.settings.guesses();
                    let is_guess = |fault: &_| guesses.contains(&Guarantee::Survives(*fault));
                    changes
                        .declined
                        .extend(FaultName::RESTARTS.into_iter().filter(is_guess));
                }
                let all = changes.or(&prepared.details.declared.changes).names();
                (
                    format!("faults = {}", list(all.iter().map(String::as_str))),
                    format!("--faults {}", changes.names().join(",")),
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
