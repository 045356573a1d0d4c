//! Checks one saved case after the other, on a thread of the pool.

pub(crate) mod evidence;
pub(crate) mod reliability;
pub(crate) mod scenario;
pub(crate) mod script;

use std::{
    cell::Cell,
    collections::{BTreeMap, btree_map::Entry},
    io,
    path::{Path, PathBuf},
    sync::RwLock,
};

use sibcheck_base::outside;
use sibcheck_campaign::{
    Assumptions, FirstFailure, ObservedRun, Purpose, RunError, Subject,
    kept::{self, KeptFailure, KeptPlan},
};
use sibcheck_checkers::Outcome;
use sibcheck_driver::program_under_test::ProgramUnderTest;
use sibcheck_engine::{KeptCase, KeptState, Replay};
use sibcheck_libraries::ScriptFinding;
use sibcheck_results::{
    ReplayedRun,
    cases::{CaseKind, CaseVerdict},
    exit::{Exit, Failure},
};
use sibcheck_simulator::{
    nodes::StoreUnderTest,
    plans::{Plan, Time},
};

use crate::{
    corpus::{CorpusError, PlanRunner, SavedCase, plain_result, result_of_run},
    finding::FindingHandler,
    observer::{Observer, SavedRuns},
    subjects::{
        kept::{PLAN_FILE, read_kept, read_plan},
        library::{SelectedLibrary, read_script},
        replayer::{Replayer, ReplayersByFolder},
    },
};
use evidence::RunRecorder;
use scenario::ScenarioSubject;
use script::ScriptRunner;

/// A file or folder to replay, with the subjects of its cases.
pub(crate) struct CaseSource {
    pub(crate) path: PathBuf,
    pub(crate) programs: ReplayersByFolder,
    /// The library for its scripts.
    pub(crate) library: Option<SelectedLibrary>,
    /// Whether each of its cases has to be a script.
    pub(crate) has_only_scripts: bool,
    /// What its scenarios need besides a program.
    pub(crate) scenarios: ScenarioSubject,
    /// Whether it is a folder of kept cases.
    pub(crate) is_kept: bool,
}

/// A case of a source.
pub(crate) struct ReplayCase<'a> {
    pub(crate) saved: SavedCase,
    pub(crate) source: &'a CaseSource,
}

impl<'a> ReplayCase<'a> {
    /// The library that runs it, if it is a script.
    fn library(&self) -> Option<&'a SelectedLibrary> {
        let library = self.source.library.as_ref()?;
        (self.source.has_only_scripts || read_script(&self.saved.path).is_ok()).then_some(library)
    }

    /// Whether it is in the folder that was given, and not named itself or made by shrinking.
    fn is_in_folder(&self) -> bool {
        self.saved.path != self.source.path && self.saved.path.starts_with(&self.source.path)
    }
}

/// The verdict on a case, and the finding of a script that has failed.
type VerdictAndFinding = (Result<CaseVerdict, Failure>, Option<ScriptFinding>);

/// What one thread needs to check cases.
pub(crate) struct Worker<'a> {
    number: u16,
    /// Held by each run of a program, and exclusively by one in real time.
    machine: &'a RwLock<()>,
    recorder: RunRecorder<'a>,
    /// Its interrupt ends the runs of programs.
    pub(crate) observer: &'a dyn Observer,
    /// The run of the current case, if it is a plan.
    run: Option<(Plan, ObservedRun)>,
    /// The labels of the latest failure of a plan or a history.
    labels: Vec<String>,
    /// What the report says of the runs so far.
    pub(crate) runs: BTreeMap<PathBuf, ReplayedRun>,
    /// The number of threads for the neighbours of a plan.
    threads: usize,
    /// The hosts that it has started, by their adapters.
    runners: BTreeMap<PathBuf, ScriptRunner>,
    /// Whether it has run a program in virtual time.
    pub(crate) has_traced: bool,
    /// Whether a plan has passed after a single run in real time.
    pub(crate) has_passed_in_real_time: bool,
    /// Whether a plan that was saved under other rules has not failed, nor have its variations.
    pub(crate) has_passed_under_other_rules: bool,
}

impl<'a> Worker<'a> {
    pub(crate) const fn new(
        number: u16,
        machine: &'a RwLock<()>,
        recorder: RunRecorder<'a>,
        observer: &'a dyn Observer,
        threads: usize,
    ) -> Self {
        Self {
            number,
            machine,
            recorder,
            observer,
            run: None,
            labels: Vec::new(),
            runs: BTreeMap::new(),
            threads,
            runners: BTreeMap::new(),
            has_traced: false,
            has_passed_in_real_time: false,
            has_passed_under_other_rules: false,
        }
    }

    /// The host of a library, which is started if necessary.
    pub(crate) fn runner(
        &mut self,
        library: &SelectedLibrary,
    ) -> Result<&mut ScriptRunner, Failure> {
        Ok(match self.runners.entry(library.adapter.path.clone()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(ScriptRunner::new(library, self.observer)?),
        })
    }

    /// Replaces a failing script, or a failing plan that was named, by a smaller one.
    pub(crate) fn shrink(
        &mut self,
        case: &mut ReplayCase<'_>,
        handler: FindingHandler<'_>,
    ) -> Result<(), Failure> {
        let path = &case.saved.path;
        let results = self.recorder.results;
        let smaller = match (case.library(), case.source.programs.of(path)) {
            (Some(library), _) => self.runner(library)?.shrink(path, results, handler),
            (_, Some(replayer)) if case.saved.kind == CaseKind::Plan && !case.is_in_folder() => {
                shrink(path, replayer, handler).transpose()?
            }
            _ => None,
        };
        if let Some(smaller) = smaller {
            case.saved.path = smaller;
        }
        Ok(())
    }

    /// Checks a case. A known bug is expected to fail, unless its file was named.
    pub(crate) fn check(&mut self, case: &ReplayCase<'_>) -> VerdictAndFinding {
        let _task = self
            .observer
            .begin_task(&format!("replaying {}", outside::path(&case.saved.path)));
        let kept = case
            .is_in_folder()
            .then(|| KeptCase::at(case.saved.path.clone()))
            .transpose();
        let kept = match kept {
            Ok(kept) => kept,
            Err(error) => {
                let message = format!(
                    "failed to read the mark of {}: {error}",
                    outside::path(&case.saved.path)
                );
                return (Err(Failure::reading(&error, message)), None);
            }
        };
        self.labels.clear();
        let verdict = match case.library().map(|library| self.runner(library)) {
            Some(Ok(runner)) => runner.check(&case.saved.path),
            Some(Err(failure)) => (Err(failure), None),
            None => {
                let verdict = if case.source.is_kept
                    && case.saved.kind == CaseKind::Plan
                    && let Some(kept) = &kept
                {
                    self.check_kept(kept, &case.source.programs).transpose()
                } else {
                    None
                };
                (
                    verdict.unwrap_or_else(|| self.check_with_variations(case)),
                    None,
                )
            }
        };
        let verdict = match kept {
            Some(kept) if kept.known.is_some() => expect_failure(&kept, verdict, &self.labels),
            _ => verdict,
        };
        if let Some(run) = self.run.take() {
            let path = &case.saved.path;
            let as_expected = verdict.0.as_ref().is_ok_and(|result| result.as_expected);
            self.runs
                .insert(path.clone(), self.recorder.record(path, &run, as_expected));
        }
        verdict
    }

    /// Waits until a plan in this kind of time may run, and returns what lets it.
    fn reserve_machine(&self, time: Time) -> impl Sized + use<'a> {
        if time == Time::Real {
            (None, self.machine.write().ok())
        } else {
            (self.machine.read().ok(), None)
        }
    }

    /// Runs a kept plan with its original and its neighbours. Returns `None` for a case that is checked as a plain file.
    fn check_kept(
        &mut self,
        case: &KeptCase,
        programs: &ReplayersByFolder,
    ) -> Result<Option<CaseVerdict>, Failure> {
        let is_plain =
            |kept: &KeptPlan| kept.plan.expect.is_some() || kept.plan.setup.test.is_some();
        let Some(mut kept) = read_kept(case)?.filter(|kept| !is_plain(kept)) else {
            return Ok(None);
        };
        match (kept.plan.store, programs.of(&case.path)) {
            (Some(store), _) if kept.plan.program.is_none() || store.dialect().is_some() => {
                let subject = StoreUnderTest::for_replay(store, &kept.plan);
                self.run_kept(case, &kept, &subject).map(Some)
            }
            (_, Some(replayer)) => {
                let subject = replayer.subject_for(&mut kept, self.observer, |program| {
                    program.folder.push(self.number.to_string());
                })?;
                self.has_traced |= kept.plan.time == Time::Virtual;
                let _machine = self.reserve_machine(kept.plan.time);
                self.run_kept(case, &kept, &subject).map(Some)
            }
            _ => Ok(None),
        }
    }

    fn run_kept(
        &mut self,
        case: &KeptCase,
        kept: &KeptPlan,
        subject: &impl Subject,
    ) -> Result<CaseVerdict, Failure> {
        let path = outside::path(&case.path);
        let replay = kept
            .replay(subject, self.threads)
            .map_err(|error| Failure::machine(format!("{path}: {error}")))?;
        self.has_passed_under_other_rules |=
            kept.plan.setup.had_other_rules && !matches!(replay, Replay::Failed(_));
        let KeptFailure { first, variant } = match replay {
            Replay::Failed(failure) => failure,
            Replay::Passed | Replay::Foreign => {
                return Ok(plain_result(Outcome::Valid, "valid".to_owned()));
            }
            Replay::Stale(why) => {
                return Ok(plain_result(Outcome::Unknown, format!("stale: {why}")));
            }
            Replay::Untested(why) | Replay::Inconclusive(why) => {
                return Ok(plain_result(Outcome::Unknown, why));
            }
        };
        // A variation is a new finding, and is saved as one.
        self.run = variant
            .is_none()
            .then(|| (kept.plan.clone(), first.observed.clone()));
        let which = if case.known.is_none()
            && let Some(variant) = variant
        {
            let runs = SavedRuns::single(subject, first.seed, &first.plan, &first.observed);
            match self.observer.save(&runs) {
                Ok(folder) => format!("; in {variant}, saved in {}", outside::path(&folder)),
                Err(why) => format!("; in {variant}; {why}"),
            }
        } else {
            String::new()
        };
        let observed = first.observed;
        self.labels = kept::identity(&observed).labels;
        let result = result_of_run(&observed);
        if let Some(breach) = observed.breakdown() {
            return Err(Failure {
                exit: Exit::Node,
                message: format!("{path}{which}: {}", breach.clone().without_place()),
            });
        }
        Ok(CaseVerdict {
            found: result.found + &which,
            trace: observed.trace,
            ..result
        })
    }

    /// Checks a file. A plan that passes is also run as a kept case is, if it is that of a race, since any edit may move the
    /// preemption, or if it was saved under other rules.
    fn check_with_variations(&mut self, case: &ReplayCase<'_>) -> Result<CaseVerdict, Failure> {
        let result = self.check_file(case)?;
        let is_fragile = |(plan, _): &mut (Plan, ObservedRun)| {
            plan.setup.had_other_rules || plan.setup.preempts_threads && plan.violated.is_some()
        };
        let has_passed = result.outcome == Outcome::Valid;
        let Some(run) = self.run.take_if(|run| has_passed && is_fragile(run)) else {
            return Ok(result);
        };
        let kept = KeptCase {
            path: case.saved.path.clone(),
            known: None,
        };
        let varied = self.check_kept(&kept, &case.source.programs)?;
        let failed = varied.filter(|varied| varied.outcome == Outcome::Violated);
        self.run = failed.is_none().then_some(run);
        Ok(failed.unwrap_or(result))
    }

    fn check_file(&mut self, case: &ReplayCase<'_>) -> Result<CaseVerdict, Failure> {
        // A plan of a folder with its own program may have been replaced by one in the results.
        let programs = &case.source.programs;
        let replayer = programs
            .of(&case.saved.path)
            .or_else(|| programs.of(&case.source.path));
        let time = Cell::new(None);
        let machine = Cell::new(None);
        let program = &|plan: &mut Plan| {
            let mut program = replayer?.adapt(plan, self.observer);
            program.folder.push(self.number.to_string());
            time.set(Some(plan.time));
            machine.set(Some(self.reserve_machine(plan.time)));
            Some(program)
        };
        let needs_trace = self.recorder.is_single || self.recorder.is_verbose;
        let mut runner = PlanRunner {
            program,
            purpose: if needs_trace {
                Purpose::Repeat
            } else {
                Purpose::Search
            },
            run: None,
            log_counts: Vec::new(),
        };
        let verdict = if case.saved.kind == CaseKind::Scenario {
            let scenario = case
                .source
                .scenarios
                .read(&case.saved.path, replayer, self.observer)?;
            let verdict = case.saved.check_plan(scenario.plan, &mut runner);
            verdict.map(|verdict| {
                scenario::unless_unused(verdict, runner.run.as_ref(), &scenario.fault_lines)
            })
        } else {
            case.saved.check_with(&mut runner)
        };
        let log_counts = runner.log_counts;
        self.run = runner.run;
        self.labels = match (&self.run, &verdict) {
            (Some((_, observed)), _) => kept::identity(observed).labels,
            (
                None,
                Ok(CaseVerdict {
                    evidence: Some(evidence),
                    ..
                }),
            ) => kept::invariants(&**evidence),
            (None, _) => Vec::new(),
        };
        self.has_traced |= time.get() == Some(Time::Virtual);
        let has_passed = verdict
            .as_ref()
            .is_ok_and(|result| result.outcome == Outcome::Valid);
        self.has_passed_in_real_time |= has_passed && time.get() == Some(Time::Real);
        // Of many plans, few are meant to match a given pattern.
        if has_passed && self.recorder.is_single {
            for count in &log_counts {
                if let Some(why) = count.why_untested() {
                    self.observer
                        .note(&format!("warning: {} was not tested: {why}", count.pattern));
                }
            }
        }
        verdict.map_err(to_failure)
    }
}

/// Compares the verdict on a known bug with its mark.
fn expect_failure(
    case: &KeptCase,
    verdict: VerdictAndFinding,
    labels: &[String],
) -> VerdictAndFinding {
    let kept = match &verdict {
        (_, Some(finding)) => case.failed(&[finding.label()], finding.is_violation()),
        (Err(failure), _) if failure.exit == Exit::Node => {
            case.failed(&[labels, &[kept::NODE_FAILURE.to_owned()]].concat(), false)
        }
        (Ok(result), _) if result.outcome == Outcome::Violated && !labels.is_empty() => {
            case.failed(labels, true)
        }
        (Ok(result), _) if result.outcome == Outcome::Valid => case.passed(),
        _ => return verdict,
    };
    if !matches!(kept.state, KeptState::Known | KeptState::Fixed) {
        return verdict;
    }
    let result = CaseVerdict {
        expected: Some("a failure".to_owned()),
        found: kept.detail,
        outcome: verdict.0.map_or(Outcome::Violated, |result| result.outcome),
        as_expected: kept.state == KeptState::Known,
        evidence: None,
        trace: Vec::new(),
    };
    (Ok(result), None)
}

/// Shrinks a plan further if it fails on the program, and returns the path of the smallest plan. Anything else is left to
/// the replay, which reports what is wrong with it.
fn shrink(
    path: &Path,
    replayer: &Replayer,
    handler: FindingHandler<'_>,
) -> Option<Result<PathBuf, Failure>> {
    let (_, mut plan) = read_plan(path)
        .ok()
        .filter(|(_, plan)| plan.program.is_some())?;
    let program = replayer.adapt(&mut plan, handler.observer);
    let subject = ProgramUnderTest::for_replay(program, &plan)
        .ok()?
        .annotated();
    let observed = match subject.run(&plan, Purpose::Search) {
        Ok(observed) if observed.is_finding() => observed,
        Err(RunError::Machine(why)) => return Some(Err(Failure::machine(why))),
        _ => return None,
    };
    let needs = Assumptions::of_saved(plan.setup.assumes.clone());
    let failure = FirstFailure {
        seed: plan.network.seed,
        command: String::new(),
        plan,
        observed,
    };
    let proof = handler.follow_up(&subject, 1, &failure, needs, None).proof;
    let before = proof.original;
    let after = proof.shrunk.plan.operations();
    handler.observer.note(&if after < before {
        format!("shrunk from {before} to {after} operations")
    } else {
        format!("no plan with fewer than {before} operations has failed")
    });
    Some(
        proof
            .saved
            .map(|folder| folder.join(PLAN_FILE))
            .map_err(Failure::machine),
    )
}

/// The failure to report, with an exit code that says what was at fault.
pub(crate) fn to_failure(failed: CorpusError) -> Failure {
    let failed = match failed {
        CorpusError::Node { path, failure } => CorpusError::Node {
            path,
            // The folder of the run is removed, so the message must not name it.
            failure: failure.without_place(),
        },
        other => other,
    };
    let message = failed.to_string();
    match failed {
        CorpusError::Io { error, .. } if error.kind() == io::ErrorKind::NotFound => {
            Failure::usage(message)
        }
        CorpusError::Io { .. } | CorpusError::Run { .. } => Failure::machine(message),
        CorpusError::Node { .. } => Failure {
            exit: Exit::Node,
            message,
        },
        CorpusError::Malformed { .. } => Failure::usage(message),
    }
}
