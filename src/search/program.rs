//! The phases of the search in a program: small runs in each dialect as soon as it is known, and then all dialects together.

use std::time::Duration;

use sibcheck_base::{outside::Outside, sorting::Order, stopwatch::Stopwatch, temporary::Temporary};
use sibcheck_checkers::Outcome;
use sibcheck_driver::driver::ClusterStatus;
use sibcheck_engine::{KeptCase, Progress, Shard, StopRule, is_required};
use sibcheck_results::{
    SubjectResult,
    exit::{Exit, Failure},
};
use sibcheck_simulator::{durations, plans::Guarantee};

use super::{
    Results, SearchContext, SubjectSearch,
    dialect::{DialectSearch, inference},
    figures::list_other_dialects,
    kept::{cases_in, not_taken, read_scenarios},
};
use crate::{
    job::unwritable,
    settings::{NamedDialect, PreparedProgram, Probes},
    subjects::{
        program::{self, SelectedProgram},
        scenario,
    },
};

/// What is left to do for a program. Only small runs and the main runs are phases with targets.
enum ProgramStep {
    /// Decides whether there are small runs, and detects the first dialect for them.
    Start,
    /// Detects all dialects, which may each get small runs.
    Detect { has_small_runs: bool },
    /// Probes what the small runs of a dialect need.
    PrepareSmallRuns(NamedDialect),
    /// Makes the small runs of one size, from this seed.
    SmallRuns(Box<(NamedDialect, PreparedProgram)>, u64),
    /// Makes the main runs of these dialects.
    MainRuns(Vec<NamedDialect>),
}

/// A program, and what its dialects share.
pub(super) struct ProgramSearch<'a> {
    context: SearchContext<'a>,
    program: &'a SelectedProgram,
    /// Whether the job has no other subject.
    is_alone: bool,
    probes: Probes,
    /// The cases in its folder.
    kept: Vec<KeptCase>,
    /// The remaining steps, the next one last.
    steps: Vec<ProgramStep>,
    /// The dialects of the main runs, once these have begun.
    dialects: Vec<NamedDialect>,
    /// The targets of the current phase. Each is probed just before its first run.
    targets: Vec<Option<DialectSearch<'a>>>,
    /// The names of the dialects that have had runs.
    begun: Vec<String>,
    /// The inferences that have been printed.
    announced: Vec<String>,
    /// The guesses that findings in any dialect need.
    refuted: Vec<Guarantee>,
    /// The results of the small runs that had a conditional finding.
    small_findings: Vec<SubjectResult>,
    /// The folder of its nodes, unless a Rust test has one. It is dropped after all that uses it.
    _folder: Option<Temporary>,
}

impl<'a> ProgramSearch<'a> {
    /// Looks a program up.
    pub(super) fn new(
        context: SearchContext<'a>,
        program: &'a SelectedProgram,
        is_alone: bool,
    ) -> Result<Self, Failure> {
        let SearchContext { job, observer } = context;
        let folder = match program.profile.program {
            Some(_) => None,
            None => Some(
                Temporary::for_nodes(job.results())
                    .map_err(|error| unwritable(job.results(), &error))?,
            ),
        };
        let path = folder.as_ref().map_or(job.results(), Temporary::path);
        Ok(Self {
            context,
            program,
            is_alone,
            probes: program::probes(&program.profile, path, job.policy(), observer)?,
            kept: Vec::new(),
            steps: vec![ProgramStep::Start],
            dialects: Vec::new(),
            targets: Vec::new(),
            begun: Vec::new(),
            announced: Vec::new(),
            refuted: Vec::new(),
            small_findings: Vec::new(),
            _folder: folder,
        })
    }

    /// Runs probes, and enters their cost in the account. Fails if the user's time for a check ends before they do, unless
    /// kept cases wait for them.
    fn probe<T>(
        &mut self,
        rule: &StopRule,
        probe: impl FnOnce(&mut Probes) -> T,
    ) -> Result<T, Failure> {
        let job = self.context.job;
        let is_limited = rule.has_deadline(job.policy()) && self.kept.is_empty();
        let watch = Stopwatch::start();
        let clusters = ClusterStatus::started();
        let result = if is_limited {
            rule.abandoning(Duration::ZERO, || probe(&mut self.probes))
        } else {
            probe(&mut self.probes)
        };
        rule.account.add(
            "probes",
            ClusterStatus::started() - clusters,
            watch.elapsed(),
        );
        if is_limited && rule.is_past_deadline(job.policy()) {
            return Err(Failure {
                exit: Exit::Inconclusive,
                message: format!(
                    "the verdict{} is UNKNOWN: --for {} ended the check during its probes, before the runs that a verdict needs; \
                     raise --for, or skip probes: write a profile with `sibcheck init`, and remove the # before their results",
                    self.of_name(),
                    durations::format(job.duration.unwrap_or_default())
                ),
            });
        }
        Ok(result)
    }

    /// The words " of NAME", if its profile gives it a name.
    fn of_name(&self) -> String {
        let name = self.program.profile.name.as_ref();
        name.map_or_default(|name| format!(" of {name}"))
    }

    /// Takes a step, which adds further steps or the targets of a phase.
    fn take_step(&mut self, step: ProgramStep, rule: &StopRule) -> Result<(), Failure> {
        let SearchContext { job, observer } = self.context;
        let profile = &self.program.profile;
        let is_over = rule.is_over() && !rule.interrupt.is_raised();
        match step {
            ProgramStep::Start => {
                self.kept = cases_in(&self.program.plans(), job)?;
                // Kept plans are likelier to fail, and shards need runs of one size.
                let has_small_runs =
                    self.kept.is_empty() && job.policy().begins_small && job.shard == Shard::WHOLE;
                self.steps.push(ProgramStep::Detect { has_small_runs });
                if has_small_runs {
                    let first =
                        self.probe(rule, |probes| program::first_dialect(probes, observer))?;
                    self.steps.extend(first.map(ProgramStep::PrepareSmallRuns));
                }
            }
            ProgramStep::Detect { has_small_runs } => {
                let dialects =
                    self.probe(rule, |probes| program::dialects(probes, profile, observer))??;
                for evidence in &self.probes.extensions {
                    observer.note(&format!(
                        "inferred {evidence}; use --dialect to choose the dialect yourself"
                    ));
                }
                self.steps.push(ProgramStep::MainRuns(dialects.clone()));
                if has_small_runs {
                    self.steps.extend(
                        dialects
                            .into_iter()
                            .rev()
                            .map(ProgramStep::PrepareSmallRuns),
                    );
                }
            }
            ProgramStep::PrepareSmallRuns(dialect)
                if !is_over && !self.begun.contains(&dialect.name) =>
            {
                let has_runs = !job.runs_or(profile.runs).is_empty();
                let sizes = self.probe(rule, |probes| {
                    program::probing(probes, &dialect, observer, |probes| {
                        probes.prepare_small(&dialect, has_runs)
                    })
                })?;
                let position = self.steps.len();
                let mut seed = job.seed;
                for prepared in sizes.map_err(program::refusal(profile))? {
                    let levels = prepared.settings.levels().len();
                    self.steps.insert(
                        position,
                        ProgramStep::SmallRuns(Box::new((dialect.clone(), prepared)), seed),
                    );
                    seed = seed.wrapping_add(levels as u64);
                }
            }
            ProgramStep::SmallRuns(probed, seed) if !is_over => {
                self.begun.push(probed.0.name.clone());
                let target = DialectSearch::begin(
                    self.context,
                    rule,
                    self.program,
                    *probed,
                    seed,
                    Default::default(),
                )?;
                self.targets.push(Some(target));
            }
            ProgramStep::PrepareSmallRuns(_) | ProgramStep::SmallRuns(..) => {}
            ProgramStep::MainRuns(dialects) => {
                self.targets.resize_with(dialects.len(), || None);
                self.dialects = dialects;
            }
        }
        Ok(())
    }

    /// Probes the dialect at this position, and begins its main runs.
    fn begin_dialect(&mut self, rule: &StopRule, at: usize) -> Result<DialectSearch<'a>, Failure> {
        let SearchContext { job, observer } = self.context;
        let profile = &self.program.profile;
        let dialect = self.dialects[at].clone();
        let prepared = self.probe(rule, |probes| {
            program::probing(probes, &dialect, observer, |probes| {
                probes.prepare(&dialect, observer.logging())
            })
        })?;
        let mut prepared = prepared.map_err(program::refusal(profile))?;
        if !job.policy().plans_runs && !rule.interrupt.is_raised() {
            self.announce(&prepared);
        }
        job.validate_runs(
            "fault levels",
            prepared.settings.levels().iter().map(|level| level.name),
        )?;
        prepared.request.runs = job.runs_or(profile.runs);
        self.begun.push(dialect.name.clone());
        // All kept plans run before the first dialect, each in its own.
        let cases = if at == 0 {
            self.kept.clone()
        } else {
            Vec::new()
        };
        let scenarios = read_scenarios(&cases, job, |path| {
            Ok(
                program::read_scenario(&mut self.probes, profile, path, scenario::SEED, observer)?
                    .plan,
            )
        })?;
        DialectSearch::begin(
            self.context,
            rule,
            self.program,
            (dialect, prepared),
            job.first_seed(at),
            (cases, scenarios),
        )
    }

    /// Says in which dialect an open search goes on, and what was inferred that has not been printed yet.
    fn announce(&mut self, prepared: &PreparedProgram) {
        let observer = self.context.observer;
        let of = self.of_name();
        let dialect = Outside(prepared.subject.dialect().name());
        observer.note(&format!("searching in the dialect {dialect}{of}"));
        let inferences = prepared.settings.inferred.iter().copied().map(inference);
        for line in inferences.chain(prepared.facts.unknowns()) {
            if !self.announced.contains(&line) {
                observer.note(&format!("  {line}"));
                self.announced.push(line);
            }
        }
    }

    /// Adds the results of some dialects, and names those that have none.
    fn report(
        &mut self,
        rule: &StopRule,
        mut targets: Vec<DialectSearch<'_>>,
        results: &mut Results,
    ) {
        let job = self.context.job;
        program::warn_of_refusal(self.probes.program(), self.context.observer);
        let supported_dialects = &self.probes.supported_dialects;
        let mut own = Results::default();
        own.report.subjects.append(&mut self.small_findings);
        if job.policy().plans_runs {
            // Results come in the order of the dialects, but one that ends the check comes last.
            targets.order_by_key(|target| {
                let is_last = job.shard == Shard::WHOLE && target.progress().has_certain_finding;
                (
                    is_last,
                    supported_dialects
                        .iter()
                        .position(|named| named.name == target.dialect.name),
                )
            });
            for target in targets {
                target.report(&mut own);
            }
        } else {
            report_those_with_time(targets, &mut own);
        }
        let were_selected =
            |named: &NamedDialect| self.dialects.is_empty() || self.dialects.contains(named);
        list_other_dialects(
            &mut own.report.subjects,
            &self.probes,
            &self.begun,
            were_selected,
            rule.is_past_deadline(job.policy()),
        );
        if self.program.has_file && !self.dialects.is_empty() {
            let mut whole = job.as_reported();
            if let ([only], true) = (&own.repeats[..], self.is_alone) {
                whole.runs.clone_from(&only.runs);
            }
            own.repeats = vec![whole];
        }
        let has_finding = own
            .report
            .subjects
            .iter()
            .any(|checked| checked.proof.is_some());
        if !has_finding && !job.policy().has_own_cases && job.shard.number() == 1 {
            let others = not_taken(
                &self.kept,
                &own.report.kept,
                "the given dialect and network",
            );
            own.report.kept.extend(others);
        }
        results.report.subjects.append(&mut own.report.subjects);
        results.report.kept.append(&mut own.report.kept);
        results.repeats.append(&mut own.repeats);
    }
}

impl SubjectSearch for ProgramSearch<'_> {
    fn begin_phase(&mut self, rule: &StopRule, earlier: &Results) -> Result<(), Failure> {
        if matches!(self.steps[..], [ProgramStep::Start])
            && rule.interrupt.is_raised()
            && !earlier.repeats.is_empty()
        {
            self.steps.clear();
        }
        while self.targets.is_empty()
            && let Some(step) = self.steps.pop()
        {
            self.take_step(step, rule)?;
        }
        Ok(())
    }

    fn progress(&self) -> Vec<Option<Progress>> {
        self.targets
            .iter()
            .map(|target| target.as_ref().map(DialectSearch::progress))
            .collect()
    }

    fn advance(&mut self, rule: &StopRule, at: usize) -> Result<(), Failure> {
        if self.targets[at].is_none() {
            if at == 0 || rule.duration.is_none() && is_required(self.context.job.policy(), at) {
                self.targets[at] = Some(self.begin_dialect(rule, at)?);
            } else {
                let target = rule.abandoning(Duration::ZERO, || self.begin_dialect(rule, at));
                self.targets[at] = (!rule.is_over()).then_some(target).transpose()?;
            }
        }
        let Some(target) = &mut self.targets[at] else {
            return Ok(());
        };
        target.advance(&mut self.refuted)?;
        let Some(persists) = target.revised_persistence() else {
            return Ok(());
        };
        // All shards have to end with the same bounds.
        if self.context.job.shard != Shard::WHOLE {
            return Err(Failure {
                exit: Exit::Inconclusive,
                message: "the verdict is UNKNOWN: the program may save its state only now and then, and a shard cannot \
                    add restarts; run it without --shard, or declare them with --faults +crash"
                    .to_owned(),
            });
        }
        self.context.observer.note(match persists {
            Ok(_) => "the program saves its state only now and then; the search begins again, with restarts",
            Err(_) => "the program may save its state now and then, but its probe gave no answer; the search begins again",
        });
        let follows_virtual_dialect = target.follows_virtual_dialect();
        self.probes
            .revise_persistence(&target.dialect.dialect, persists, follows_virtual_dialect);
        let mut again = self.begin_dialect(rule, at)?;
        if let Some(earlier) = self.targets[at].take() {
            again.inherit(earlier);
        }
        self.targets[at] = Some(again);
        Ok(())
    }

    fn end_phase(&mut self, rule: &StopRule, results: &mut Results) -> bool {
        let targets: Vec<_> = self.targets.drain(..).flatten().collect();
        // Small runs have a result only if they end the check, or have a finding.
        let has_finding = targets
            .iter()
            .any(|target| target.progress().has_certain_finding);
        if !self.steps.is_empty() && !has_finding && !self.context.observer.interrupt().is_raised()
        {
            let mut small = Results::default();
            for target in targets {
                target.report(&mut small);
            }
            let subjects = small.report.subjects.into_iter();
            self.small_findings
                .extend(subjects.filter(|result| result.proof.is_some()));
            return true;
        }
        self.report(rule, targets, results);
        false
    }
}

/// Adds the results of an open search's dialects. One that had too little time counts as one that had none, unless no other
/// has tested shared state.
fn report_those_with_time(targets: Vec<DialectSearch<'_>>, results: &mut Results) {
    let mut unfinished = Vec::new();
    for target in targets {
        let earlier = results.report.subjects.len();
        let is_covered = target.progress().is_covered;
        target.report(results);
        if !is_covered {
            let is_open = |checked: &mut SubjectResult| {
                checked.proof.is_none()
                    && checked.outcome() == Outcome::Unknown
                    && checked.tally.shortfalls.is_empty()
            };
            unfinished.extend(results.report.subjects.extract_if(earlier.., is_open));
        }
    }
    let mut figures = results
        .report
        .subjects
        .iter()
        .flat_map(|checked| &checked.program);
    if !figures.any(|figures| figures.dialect.has_shared_state()) {
        results.report.subjects.append(&mut unfinished);
    }
}
