//! The corpus: saved plans, histories, conformance cases and fuzz inputs, each with its verdict.
//!
//! The kind of a file follows from its place and name. Inputs of a fuzz target are in a folder with the
//! target's name, inside `fuzz`, `fuzz/artifacts` or `fuzz/corpus`, where cargo-fuzz puts them. Plans end in
//! `.json`, scenarios in `.scenario`, histories in `.jsonl`, conformance cases in `.txt`. Files named `README.md` and hidden ones are
//! ignored. A file that is given by itself may also be a history of any form and name that `verify` reads.

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    fmt,
    fs::{self, File},
    io::{self, BufRead, BufReader, ErrorKind},
    panic::{self, AssertUnwindSafe},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use serde_json::Value as Json;
use sibcheck_base::{files, outside, sorting::Order};
use sibcheck_campaign::{
    Assumptions, Breach, ObservedRun, Purpose, RunError, Subject,
    kept::{UNTESTED_PATTERN, not_tested},
    logs::{PatternCount, anomaly_of},
};
use sibcheck_checkers::{Anomaly, AnyCheckedHistory, Invariant, Outcome};
use sibcheck_driver::{driver::Program, program_under_test::ProgramUnderTest};
use sibcheck_engine::KNOWN_EXTENSION;
use sibcheck_importers::{import, verify};
use sibcheck_libraries::Script;
use sibcheck_node::{Server, serve};
use sibcheck_results::{
    SCENARIO_FILE,
    cases::{CaseFile, CaseKind, CaseVerdict},
};
use sibcheck_simulator::{
    nodes::StoreUnderTest,
    plans::{InvariantName, Plan, PlanError},
    protocol::ConformanceCase,
    scenario,
};

use crate::{fuzzing::TARGETS, history_file::HistoryFile};

/// The file in which `check` saves the verdict, beside a plan and its history.
pub const VERDICT_FILE: &str = "verdict.json";

/// The file in which `check` saves the message trace, beside a plan and its history.
pub const TRACE_FILE: &str = "trace.jsonl";

/// The file in which `check` saves the report for browsers, beside a plan and its history.
pub const PAGE_FILE: &str = "report.html";

/// The extension of the files in which `check` saves what each node wrote to stderr.
pub const LOG_EXTENSION: &str = "stderr";

/// The list of programs for the plans of each folder.
pub const PROGRAMS_FILE: &str = "programs.toml";

/// The file in which `check` saves the script of a finding in a library.
pub(crate) const SCRIPT_FILE: &str = "script.json";

/// The file beside it that names the adapter.
pub(crate) const ADAPTER_FILE: &str = "adapter.txt";

/// The files with the timeline of a saved run, and with the packets of its servers.
pub(crate) const TIMELINE_FILE: &str = "timeline.txt";
pub(crate) const TRAFFIC_FILE: &str = "traffic.pcap";
/// Files in the corpus that are not cases.
const NOT_CASES: [&str; 13] = [
    SCENARIO_FILE,
    ADAPTER_FILE,
    TIMELINE_FILE,
    TRAFFIC_FILE,
    "repro.py",
    "repro.mjs",
    "repro.mts",
    crate::profile::FILE_NAME,
    "README.md",
    VERDICT_FILE,
    TRACE_FILE,
    PAGE_FILE,
    PROGRAMS_FILE,
];

/// A file of the corpus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedCase {
    /// Where it is.
    pub path: PathBuf,
    /// What it is.
    pub kind: CaseKind,
}

impl From<SavedCase> for CaseFile {
    fn from(SavedCase { path, kind }: SavedCase) -> Self {
        Self { path, kind }
    }
}

/// Why a file cannot be checked.
#[derive(Debug, thiserror::Error)]
pub enum CorpusError {
    /// The file or folder cannot be read.
    #[error("failed to read {}: {error}", outside::path(path))]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// Why.
        error: io::Error,
    },
    /// The program under test failed on the plan.
    #[error("{}: {failure}", outside::path(path))]
    Node {
        /// The plan.
        path: PathBuf,
        /// How it failed.
        failure: Breach,
    },
    /// The plan could not be run.
    #[error("{}: {error}", outside::path(path))]
    Run {
        /// The plan.
        path: PathBuf,
        /// Why.
        error: RunError,
    },
    /// The content of the file does not match its kind.
    #[error("{}: {what}", outside::path(path))]
    Malformed {
        /// The file.
        path: PathBuf,
        /// What is wrong with it, with the place inside the file.
        what: String,
    },
}

/// The cases at `path`, which is one file or a folder, in the order of their names.
///
/// # Errors
///
/// When something cannot be read, or the kind of a file is unknown.
pub fn find(path: &Path) -> Result<Vec<SavedCase>, CorpusError> {
    let io_error = |error| CorpusError::Io {
        path: path.to_owned(),
        error,
    };
    if !fs::metadata(path).map_err(io_error)?.is_dir() {
        let kind = kind(path).or_else(|| is_history(path).then_some(CaseKind::History));
        let kind = kind.ok_or_else(|| CorpusError::Malformed {
            path: path.to_owned(),
            what: "unknown file type: plans end in .json, scenarios in .scenario, histories in .jsonl, \
                   conformance cases in .txt, and inputs of a fuzz target are in fuzz/TARGET/ or \
                   fuzz/artifacts/TARGET/"
                .to_owned(),
        })?;
        return Ok(vec![SavedCase {
            path: path.to_owned(),
            kind,
        }]);
    }
    let mut inside = Vec::new();
    for entry in fs::read_dir(path).map_err(io_error)? {
        let entry = entry.map_err(io_error)?.path();
        let name = entry.file_name().unwrap_or_default().to_string_lossy();
        let is_extra = [LOG_EXTENSION, KNOWN_EXTENSION]
            .iter()
            .any(|extra| entry.extension() == Some(extra.as_ref()));
        if !NOT_CASES.contains(&&*name) && !name.starts_with('.') && !is_extra {
            inside.push(entry);
        }
    }
    inside.order();
    let mut found = Vec::new();
    for entry in inside {
        found.extend(find(&entry)?);
    }
    Ok(found)
}

/// Whether a file begins like a history, of whatever form.
fn is_history(path: &Path) -> bool {
    let text = File::open(path).ok().map(BufReader::new);
    let text = text.and_then(|text| import::open(text).ok());
    text.is_some_and(|mut text| {
        let beginning = text.fill_buf().unwrap_or_default();
        import::Format::detect(beginning).is_some()
    })
}

fn kind(path: &Path) -> Option<CaseKind> {
    let absolute = std::path::absolute(path).ok()?;
    let folder = absolute.parent()?;
    let mut names = folder.iter().rev().map(Some).chain([None, None, None]);
    let target = names.next()?;
    let above = names.next()?;
    let top = names.next()?;
    let is_fuzz = |name: Option<&OsStr>| name == Some("fuzz".as_ref());
    let of_cargo_fuzz = ["artifacts", "corpus"].map(AsRef::as_ref).map(Some);
    if is_fuzz(above) || (of_cargo_fuzz.contains(&above) && is_fuzz(top)) {
        let meant = |(name, _): &&(&str, _)| target == Some(name.as_ref());
        if let Some((target, _)) = TARGETS.iter().find(meant) {
            return Some(CaseKind::Fuzz(target));
        }
    }
    // What gzip has packed keeps its name before the last dot.
    let packed = path.extension() == Some("gz".as_ref());
    let name = if packed {
        path.file_stem()?
    } else {
        path.as_os_str()
    };
    match Path::new(name).extension()?.to_str()? {
        "json" => Some(CaseKind::Plan),
        scenario::EXTENSION => Some(CaseKind::Scenario),
        "jsonl" => Some(CaseKind::History),
        "txt" => Some(CaseKind::Conformance),
        _ => None,
    }
}

/// How a plan is run, and then its run.
pub(crate) struct PlanRunner<'a> {
    /// Returns the program for a plan, if there is one, and may adapt the plan to it.
    pub(crate) program: &'a dyn Fn(&mut Plan) -> Option<Program>,
    pub(crate) purpose: Purpose,
    pub(crate) run: Option<(Plan, ObservedRun)>,
    /// What the patterns for logs have matched in that run.
    pub(crate) log_counts: Vec<PatternCount>,
}

impl SavedCase {
    /// Checks the file; a plan that was made for a program is run on `program`.
    ///
    /// # Errors
    ///
    /// When the file cannot be read or does not match its kind, or when a program is needed and is missing or
    /// fails.
    pub fn check(&self, program: Option<&Program>) -> Result<CaseVerdict, CorpusError> {
        let program = &|_: &mut _| program.cloned();
        self.check_with(&mut PlanRunner {
            program,
            purpose: Purpose::Search,
            run: None,
            log_counts: Vec::new(),
        })
    }

    /// Like [`SavedCase::check`], with a program that depends on the plan.
    pub(crate) fn check_with(
        &self,
        runner: &mut PlanRunner<'_>,
    ) -> Result<CaseVerdict, CorpusError> {
        match self.kind {
            CaseKind::Plan => {
                let text = self.text(files::FileKind::Plan)?;
                if Script::read(&text).is_ok() {
                    return Err(self.malformed(&"it is a script for a library; add --library FILE"));
                }
                if !text.contains("\"sibcheck_plan\"") && is_history(&self.path) {
                    return self.check_history();
                }
                let plan = Plan::read(&text).map_err(|error| self.malformed(&error))?;
                self.check_plan(plan, runner)
            }
            CaseKind::Scenario => {
                Err(self.malformed(&"a scenario needs a subject: run it with sibcheck replay"))
            }
            CaseKind::History => self.check_history(),
            CaseKind::Conformance => {
                self.check_conformance_case(&self.text(files::FileKind::Case)?)
            }
            CaseKind::Fuzz(target) => {
                let bytes = File::open(&self.path)
                    .and_then(|file| files::read_whole(file, files::FileKind::FuzzInput));
                let bytes = bytes.map_err(|error| self.unreadable(error))?;
                Ok(check_fuzz_input(target, &bytes))
            }
        }
    }

    fn unreadable(&self, error: io::Error) -> CorpusError {
        if matches!(
            error.kind(),
            ErrorKind::InvalidData | ErrorKind::FileTooLarge
        ) {
            return self.malformed(&error);
        }
        CorpusError::Io {
            path: self.path.clone(),
            error,
        }
    }

    fn malformed(&self, what: &dyn fmt::Display) -> CorpusError {
        CorpusError::Malformed {
            path: self.path.clone(),
            what: what.to_string(),
        }
    }

    fn text(&self, kind: files::FileKind) -> Result<String, CorpusError> {
        crate::text_file::read_text(&self.path, kind).map_err(|error| self.unreadable(error))
    }

    /// Checks the plan of the file.
    pub(crate) fn check_plan(
        &self,
        mut plan: Plan,
        runner: &mut PlanRunner<'_>,
    ) -> Result<CaseVerdict, CorpusError> {
        let observed = self.run(&mut plan, runner)?;
        runner.run = Some((plan.clone(), observed.clone()));
        let is_violation = observed.is_violation();
        let checked = Arc::clone(&observed.run.history);
        let trace = observed.trace.clone();
        if observed.is_finding()
            && plan.expect.is_none()
            && let Some(guarantee) = plan.setup.assumes.first()
        {
            let mut found = format!("fails only under {guarantee}, which no profile declares");
            if let Some(breach) = &observed.breach {
                found = format!("{found}: {}", breach.label());
            }
            return Ok(CaseVerdict {
                found,
                outcome: Outcome::Unknown,
                as_expected: false,
                trace,
                ..compare(None, &checked)
            });
        }
        // A violation counts for more than a later failure of the node.
        if let Some(failure) = observed.breakdown().cloned() {
            return Err(CorpusError::Node {
                path: self.path.clone(),
                failure,
            });
        }
        if !is_violation && let Some(shortfall) = observed.run.record.shortfalls.first() {
            return Ok(plain_result(Outcome::Unknown, not_tested(shortfall)));
        }
        let result = match &plan.expect {
            Some(expect) if observed.log_violation().is_none() => {
                let invariants: Vec<_> = expect.invariants.iter().map(|name| name.0).collect();
                compare(Some((expect.verdict, &invariants)), &checked)
            }
            _ => result_of_run(&observed),
        };
        let result = CaseVerdict { trace, ..result };
        let expects_valid = plan
            .expect
            .as_ref()
            .is_none_or(|expect| expect.verdict == Outcome::Valid);
        if !is_violation && let Some(pattern) = &plan.setup.violated_pattern {
            return Ok(if observed.run.has_retested(&plan) {
                plain_result(
                    Outcome::Valid,
                    format!("no violation; {pattern} was tested"),
                )
            } else {
                plain_result(Outcome::Unknown, UNTESTED_PATTERN.to_owned())
            });
        }
        Ok(match plan.violated {
            Some(InvariantName(violated)) if expects_valid && observed.run.has_tested(violated) => {
                CaseVerdict {
                    found: format!("no violation; {violated} was tested"),
                    outcome: Outcome::Valid,
                    as_expected: true,
                    ..result
                }
            }
            Some(InvariantName(violated))
                if result.outcome == Outcome::Valid && !observed.run.has_exercised(violated) =>
            {
                CaseVerdict {
                    found: format!("{}, but this run could not check {violated}", result.found),
                    ..result
                }
            }
            _ => result,
        })
    }

    /// Runs a plan. What violated something comes with its trace.
    fn run(
        &self,
        plan: &mut Plan,
        runner: &mut PlanRunner<'_>,
    ) -> Result<ObservedRun, CorpusError> {
        if plan.setup.test.is_some() {
            return Err(self.malformed(
                &"this plan was made for the nodes of a Rust test: run it with Check::replay",
            ));
        }
        let in_process = plan.store.is_some_and(|store| store.dialect().is_some());
        let observed = if !in_process && let Some(dialect) = plan.program.clone() {
            let program = (runner.program)(plan).ok_or_else(|| {
                self.malformed(&format_args!(
                    "this plan was made for a program that speaks {dialect}: name it with --bin or --program, or add the plan's folder to the --programs file"
                ))
            })?;
            let subject = ProgramUnderTest::for_replay(program, plan)
                .map_err(|error| self.malformed(&error))?;
            let subject = subject.annotated();
            let observed = Assumptions::replay(&subject, plan, runner.purpose);
            runner.log_counts = subject.log_checks.counts();
            observed
        } else {
            let store = plan
                .store
                .ok_or_else(|| self.malformed(&PlanError::Subject))?;
            StoreUnderTest::for_replay(store, plan).run(plan, runner.purpose)
        };
        observed.map_err(|error| CorpusError::Run {
            path: self.path.clone(),
            error,
        })
    }

    fn check_history(&self) -> Result<CaseVerdict, CorpusError> {
        let file = HistoryFile::new(&self.path).map_err(|error| self.unreadable(error))?;
        let options = verify::Options {
            allows_any_claim: true,
            ..verify::Options::default()
        };
        let verification = verify::verify(&file, &options).map_err(|error| match error {
            verify::Error::Io(error) => self.unreadable(error),
            other => self.malformed(&other),
        })?;
        if let Some(error) = verification.source.and_then(|source| source.error) {
            return Err(self.malformed(&error));
        }
        let verify::HistoryVerdicts::OneClaim(checked) = verification.found else {
            unreachable!("one claim was checked");
        };
        let checked: Arc<dyn AnyCheckedHistory> = checked.into();
        let expect = checked.metadata().header.expect.as_ref();
        let expected = expect.map(|expect| (expect.outcome, expect.invariants.as_slice()));
        Ok(compare(expected, &checked))
    }

    /// Runs a conformance case against the store that it names, through the text protocol of a served node.
    fn check_conformance_case(&self, text: &str) -> Result<CaseVerdict, CorpusError> {
        let case = ConformanceCase::parse(text).map_err(|error| self.malformed(&error))?;
        let Some(store) = case.store else {
            return Ok(CaseVerdict {
                expected: Some("is a case".to_owned()),
                found: "is a case; for a program: sibcheck conform --bin COMMAND FILE".to_owned(),
                outcome: Outcome::Unknown,
                as_expected: true,
                evidence: None,
                trace: Vec::new(),
            });
        };
        let mut input = case.input.join("\n");
        input.push('\n');
        let mut output = Vec::new();
        let mut log = Vec::new();
        let server = Server::of_store(store, Duration::from_secs(1));
        serve(server, io::Cursor::new(input), &mut output, &mut log)
            .map_err(|error| self.malformed(&error))?;
        let lines: Vec<Json> = output
            .split(|byte| *byte == b'\n')
            .filter_map(|line| serde_json::from_slice(line).ok())
            .collect();
        let difference = case.difference(&lines);
        let (found, outcome) = if difference.is_none() {
            ("conforms".to_owned(), Outcome::Valid)
        } else {
            (difference.to_string(), Outcome::Violated)
        };
        Ok(CaseVerdict {
            expected: Some("conforms".to_owned()),
            found,
            outcome,
            as_expected: outcome == Outcome::Valid,
            evidence: None,
            trace: Vec::new(),
        })
    }
}

/// The result of a case that has to be valid, without evidence.
pub(crate) fn plain_result(outcome: Outcome, found: String) -> CaseVerdict {
    CaseVerdict {
        expected: None,
        found,
        outcome,
        as_expected: outcome == Outcome::Valid,
        evidence: None,
        trace: Vec::new(),
    }
}

/// The result of a run that has to be valid.
pub(crate) fn result_of_run(observed: &ObservedRun) -> CaseVerdict {
    match observed.log_violation() {
        Some(violation) if !observed.run.violates(None) => plain_result(
            Outcome::Violated,
            format!("violated: {}", anomaly_of(&violation.pattern)),
        ),
        _ => compare(None, &observed.run.history),
    }
}

/// The result of a history, whose file may expect a verdict.
pub(crate) fn compare(
    expected: Option<(Outcome, &[Invariant])>,
    checked: &Arc<dyn AnyCheckedHistory>,
) -> CaseVerdict {
    let violations = checked.violations();
    let violated: Vec<_> = violations
        .iter()
        .map(|violation| violation.invariant)
        .collect();
    let (outcome, invariants) = expected.unwrap_or((Outcome::Valid, &[]));
    let anomalies = violations.iter().map(|violation| violation.anomaly);
    CaseVerdict {
        expected: expected.map(|_| describe(outcome, invariants.iter().map(|each| (*each).into()))),
        found: describe(checked.verdict().outcome, anomalies),
        outcome: checked.verdict().outcome,
        as_expected: checked.verdict().outcome == outcome
            && invariants.iter().all(|name| violated.contains(name)),
        evidence: Some(Arc::clone(checked)),
        trace: Vec::new(),
    }
}

/// `violated: dominance, no lost update`.
fn describe(outcome: Outcome, anomalies: impl Iterator<Item = Anomaly>) -> String {
    let names: BTreeSet<_> = anomalies.map(|each| (each.invariant, each.name)).collect();
    let names: Vec<_> = names.into_iter().map(|(_, name)| name).collect();
    if names.is_empty() {
        outcome.name().to_owned()
    } else {
        format!("{}: {}", outcome.name(), names.join(", "))
    }
}

/// Runs a fuzz target, which panics if a law is broken.
fn check_fuzz_input(target: &str, bytes: &[u8]) -> CaseVerdict {
    let run = TARGETS.iter().find(|(name, _)| *name == target);
    let held =
        run.is_some_and(|(_, run)| panic::catch_unwind(AssertUnwindSafe(|| run(bytes))).is_ok());
    CaseVerdict {
        expected: Some("passes".to_owned()),
        found: if held { "passes" } else { "panics" }.to_owned(),
        outcome: if held {
            Outcome::Valid
        } else {
            Outcome::Violated
        },
        as_expected: held,
        evidence: None,
        trace: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn place_and_name_decide_the_kind() {
        let kind = |path: &str| kind(Path::new(path));
        assert_eq!(kind("corpora/plans/a.json"), Some(CaseKind::Plan));
        assert_eq!(kind("a.jsonl"), Some(CaseKind::History));
        assert_eq!(kind("x/conformance/vc.txt"), Some(CaseKind::Conformance));
        assert_eq!(
            kind("corpora/fuzz/clock_merge/seed"),
            Some(CaseKind::Fuzz("clock_merge"))
        );
        let crash = kind("fuzz/artifacts/clock_merge/crash-0123");
        assert_eq!(crash, Some(CaseKind::Fuzz("clock_merge")));
        assert_eq!(
            kind("fuzz/corpus/clock_merge/0123"),
            Some(CaseKind::Fuzz("clock_merge"))
        );
        assert_eq!(kind("elsewhere/artifacts/clock_merge/crash-0123"), None);
        assert_eq!(kind("corpora/fuzz/unknown/seed"), None);
        assert_eq!(kind("plan.json.gz"), Some(CaseKind::Plan));
        assert_eq!(kind("notes.md"), None);
    }
}
