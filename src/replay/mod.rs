//! Checks one saved case after the other, on a thread of the pool.

pub(crate) mod evidence;
mod plan;
pub(crate) mod scenario;
pub(crate) mod script;
pub(crate) mod subject;

use std::{
    collections::{BTreeMap, btree_map::Entry},
    path::PathBuf,
    sync::RwLock,
};

use sibcheck_base::outside;
use sibcheck_campaign::kept::{self, KeptRun};
use sibcheck_checkers::Outcome;
use sibcheck_engine::{KeptCase, KeptState};
use sibcheck_libraries::ScriptFinding;
use sibcheck_results::{
    ReplayResult, ReplayedRun,
    cases::{CaseFile, CaseKind, CaseVerdict},
    exit::Failure,
};
use sibcheck_simulator::plans::Time;

use crate::{
    corpus,
    finding::FindingHandler,
    observer::Observer,
    subjects::{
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
    pub(crate) saved: CaseFile,
    pub(crate) source: &'a CaseSource,
}

impl<'a> ReplayCase<'a> {
    /// The library that runs it, if it is a script.
    fn library(&self) -> Option<&'a SelectedLibrary> {
        let library = self.source.library.as_ref()?;
        (self.source.has_only_scripts || read_script(&self.saved.path).is_ok()).then_some(library)
    }

    /// The program for it, if it is a plan or a scenario.
    fn replayer(&self) -> Option<&'a Replayer> {
        let programs = &self.source.programs;
        // A plan of a folder with its own program may have been replaced by one in the results.
        programs
            .of(&self.saved.path)
            .or_else(|| programs.of(&self.source.path))
    }

    /// Whether it is in the folder that was given, and not named itself or made by shrinking.
    fn is_in_folder(&self) -> bool {
        self.saved.path != self.source.path && self.saved.path.starts_with(&self.source.path)
    }
}

/// What came of a case.
pub(crate) struct Checked {
    pub(crate) verdict: Result<CaseVerdict, Failure>,
    /// The labels of its failure; none if it has not failed.
    labels: Vec<String>,
    /// The finding of a script that has failed.
    pub(crate) finding: Option<ScriptFinding>,
    /// The run of a plan, unless a variation has failed.
    run: Option<KeptRun>,
}

impl Checked {
    /// A verdict without a run. Its history may have failed.
    fn new(verdict: Result<CaseVerdict, Failure>) -> Self {
        let evidence = verdict.iter().flat_map(|verdict| &verdict.evidence);
        Self {
            labels: evidence
                .flat_map(|history| kept::invariants(&**history))
                .collect(),
            verdict,
            finding: None,
            run: None,
        }
    }

    fn outcome(&self) -> Option<Outcome> {
        self.verdict.as_ref().ok().map(|verdict| verdict.outcome)
    }

    /// Compares the verdict on a known bug with its mark.
    fn expect_failure(&mut self, case: &KeptCase) {
        let kept = match self.outcome() {
            Some(Outcome::Valid) => case.passed(),
            None | Some(Outcome::Violated) if !self.labels.is_empty() => {
                case.failed(&self.labels, self.verdict.is_ok())
            }
            _ => return,
        };
        if matches!(kept.state, KeptState::Known | KeptState::Fixed) {
            let outcome = self.outcome().unwrap_or(Outcome::Violated);
            self.finding = None;
            self.verdict = Ok(CaseVerdict {
                as_expected: kept.state == KeptState::Known,
                is_known_bug: kept.state == KeptState::Known,
                ..corpus::expecting("a failure", outcome, &kept.detail)
            });
        }
    }
}

/// What one thread needs to check cases.
pub(crate) struct Worker<'a> {
    number: u16,
    /// Held by each run of a program, and exclusively by one in real time.
    machine: &'a RwLock<()>,
    recorder: RunRecorder<'a>,
    /// Its interrupt ends the runs of programs.
    pub(crate) observer: &'a dyn Observer,
    /// What the report says of the runs so far.
    runs: BTreeMap<PathBuf, ReplayedRun>,
    /// The number of threads for the neighbours of a plan.
    threads: usize,
    /// The hosts that it has started, by their adapters.
    runners: BTreeMap<PathBuf, ScriptRunner>,
    /// Whether it has run a program in virtual time.
    has_traced: bool,
    /// Whether a plan has passed after a single run in real time.
    has_passed_in_real_time: bool,
    /// Whether a plan that was saved under other rules has not failed, nor have its variations.
    has_passed_under_other_rules: bool,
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
        let smaller = match (case.library(), case.replayer()) {
            (Some(library), _) => self.runner(library)?.shrink(path, results, handler),
            (_, Some(replayer)) if case.saved.kind == CaseKind::Plan && !case.is_in_folder() => {
                plan::shrink(path, replayer, handler).transpose()?
            }
            _ => None,
        };
        if let Some(smaller) = smaller {
            case.saved.path = smaller;
        }
        Ok(())
    }

    /// Checks a case. A known bug is expected to fail, unless its file was named.
    pub(crate) fn check(&mut self, case: &ReplayCase<'_>) -> Checked {
        let path = &case.saved.path;
        let _task = self
            .observer
            .begin_task(&format!("replaying {}", outside::path(path)));
        let checked = self.check_with_mark(case);
        let mut checked = checked.unwrap_or_else(|failure| Checked::new(Err(failure)));
        if let Some(run) = checked.run.take() {
            let as_expected = checked.verdict.iter().any(|result| result.as_expected);
            let recorded = self.recorder.record(path, &run, as_expected);
            self.runs.insert(path.clone(), recorded);
        }
        checked
    }

    fn check_with_mark(&mut self, case: &ReplayCase<'_>) -> Result<Checked, Failure> {
        let path = case.saved.path.clone();
        let marked = if case.is_in_folder() {
            KeptCase::at(path).map_err(|error| {
                let path = outside::path(&case.saved.path);
                let message = format!("failed to read the mark of {path}: {error}");
                Failure::reading(&error, message)
            })?
        } else {
            KeptCase { path, known: None }
        };
        let mut checked = match case.library() {
            Some(library) => self.runner(library)?.check(&marked.path)?,
            None => match corpus::check(&case.saved)? {
                Some(verdict) => Checked::new(Ok(verdict)),
                None => self.check_plan(case, &marked)?,
            },
        };
        if marked.known.is_some() {
            checked.expect_failure(&marked);
        }
        Ok(checked)
    }

    /// Adds what it has seen to the results.
    pub(crate) fn finish(mut self, replayed: &mut ReplayResult) {
        replayed.runs.append(&mut self.runs);
        replayed.has_random_addresses |=
            self.has_traced && sibcheck_process::addresses_stay_random();
        replayed.has_passed_in_real_time |= self.has_passed_in_real_time;
        replayed.has_passed_under_other_rules |= self.has_passed_under_other_rules;
    }

    /// Waits until a plan in this kind of time may run, and returns what lets it.
    fn reserve_machine(&self, time: Time) -> impl Sized + use<'a> {
        if time == Time::Real {
            (None, self.machine.write().ok())
        } else {
            (self.machine.read().ok(), None)
        }
    }
}
