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
    path::Path,
    sync::Arc,
    time::Duration,
};

use serde_json::Value as Json;
use sibcheck_base::{
    files::{self, FileKind},
    outside,
    sorting::{Gather as _, Order},
};
use sibcheck_checkers::{Anomaly, AnyCheckedHistory, Invariant, Outcome};
use sibcheck_driver::driver::FILES_EXTENSION;
use sibcheck_engine::KNOWN_EXTENSION;
use sibcheck_importers::{import, verify};
use sibcheck_libraries::Script;
use sibcheck_node::{Server, serve};
use sibcheck_results::{
    SCENARIO_FILE,
    cases::{CaseFile, CaseKind, CaseVerdict},
    exit::Failure,
};
use sibcheck_simulator::{protocol::ConformanceCase, scenario};

use crate::{fuzzing::TARGETS, history_file::HistoryFile, text_file::read_text};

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

/// The error for a file whose content is wrong.
fn malformed(path: &Path, what: impl fmt::Display) -> Failure {
    Failure::usage(format!("{}: {what}", outside::path(path)))
}

/// The error for a file or folder that cannot be read.
fn unreadable(path: &Path, error: &io::Error) -> Failure {
    if matches!(
        error.kind(),
        ErrorKind::InvalidData | ErrorKind::FileTooLarge
    ) {
        return malformed(path, error);
    }
    let message = format!("failed to read {}: {error}", outside::path(path));
    Failure::reading(error, message)
}

/// The cases at `path`, which is one file or a folder, in the order of their names.
///
/// # Errors
///
/// When something cannot be read, or the kind of a file is unknown.
pub fn find(path: &Path) -> Result<Vec<CaseFile>, Failure> {
    let io_error = |error| unreadable(path, &error);
    if !fs::metadata(path).map_err(io_error)?.is_dir() {
        let kind = kind(path).or_else(|| is_history(path).then_some(CaseKind::History));
        let kind = kind.ok_or_else(|| {
            malformed(
                path,
                "unknown file type: plans end in .json, scenarios in .scenario, histories in .jsonl, \
                 conformance cases in .txt, and inputs of a fuzz target are in fuzz/TARGET/ or \
                 fuzz/artifacts/TARGET/",
            )
        })?;
        return Ok(vec![CaseFile {
            path: path.to_owned(),
            kind,
        }]);
    }
    let mut inside = Vec::new();
    for entry in fs::read_dir(path).map_err(io_error)? {
        let entry = entry.map_err(io_error)?.path();
        let name = entry.file_name().unwrap_or_default().to_string_lossy();
        let is_extra = [LOG_EXTENSION, FILES_EXTENSION, KNOWN_EXTENSION]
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
    let packed = files::has_extension(path, "gz");
    let name = if packed {
        path.file_stem()?
    } else {
        path.as_os_str()
    };
    match Path::new(name).extension()?.to_ascii_lowercase().to_str()? {
        "json" => Some(CaseKind::Plan),
        scenario::EXTENSION => Some(CaseKind::Scenario),
        "jsonl" => Some(CaseKind::History),
        "txt" => Some(CaseKind::Conformance),
        _ => None,
    }
}

/// Checks a file that needs no subject: a history, a conformance case or a fuzz input. Returns `None` for a plan or a scenario.
///
/// # Errors
///
/// When the file cannot be read or does not match its kind.
pub fn check(CaseFile { path, kind }: &CaseFile) -> Result<Option<CaseVerdict>, Failure> {
    let text = |kind| read_text(path, kind).map_err(|error| unreadable(path, &error));
    match kind {
        CaseKind::Plan => {
            let text = text(FileKind::Plan)?;
            if Script::read(&text).is_ok() {
                return Err(malformed(
                    path,
                    "it is a script for a library; add --library FILE",
                ));
            }
            let is_history = !text.contains("\"sibcheck_plan\"") && is_history(path);
            is_history.then(|| check_history(path)).transpose()
        }
        CaseKind::Scenario => Ok(None),
        CaseKind::History => check_history(path).map(Some),
        CaseKind::Conformance => check_conformance_case(path, &text(FileKind::Case)?).map(Some),
        CaseKind::Fuzz(target) => {
            let bytes = File::open(path)
                .and_then(|file| files::read_whole(file, FileKind::FuzzInput))
                .map_err(|error| unreadable(path, &error))?;
            Ok(Some(check_fuzz_input(target, &bytes)))
        }
    }
}

/// Checks a history against its own claim.
///
/// # Errors
///
/// As [`check`].
pub fn check_history(path: &Path) -> Result<CaseVerdict, Failure> {
    let file = HistoryFile::new(path).map_err(|error| unreadable(path, &error))?;
    let options = verify::Options {
        allows_any_claim: true,
        ..verify::Options::default()
    };
    let verification = verify::verify(&file, &options).map_err(|error| match error {
        verify::Error::Io(error) => unreadable(path, &error),
        other => malformed(path, other),
    })?;
    if let Some(error) = verification.source.and_then(|source| source.error) {
        return Err(malformed(path, error));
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
fn check_conformance_case(path: &Path, text: &str) -> Result<CaseVerdict, Failure> {
    let case = ConformanceCase::parse(text).map_err(|error| malformed(path, error))?;
    let Some(store) = case.store else {
        let found = "is a case; for a program: sibcheck conform --bin COMMAND FILE";
        return Ok(CaseVerdict {
            as_expected: true,
            ..expecting("is a case", Outcome::Unknown, found)
        });
    };
    let mut input = case.input.join("\n");
    input.push('\n');
    let mut output = Vec::new();
    let mut log = Vec::new();
    let server = Server::of_store(store, Duration::from_secs(1));
    serve(server, io::Cursor::new(input), &mut output, &mut log)
        .map_err(|error| malformed(path, error))?;
    let lines: Vec<Json> = output
        .split(|byte| *byte == b'\n')
        .filter_map(|line| serde_json::from_slice(line).ok())
        .collect();
    let difference = case.difference(&lines);
    Ok(if difference.is_none() {
        expecting("conforms", Outcome::Valid, "conforms")
    } else {
        expecting("conforms", Outcome::Violated, &difference.to_string())
    })
}

/// The result of a case without evidence, whose kind says what is expected.
pub(crate) fn expecting(expected: &str, outcome: Outcome, found: &str) -> CaseVerdict {
    CaseVerdict {
        expected: Some(expected.to_owned()),
        ..plain_result(outcome, found.to_owned())
    }
}

/// The result of a case that has to be valid, without evidence.
pub(crate) fn plain_result(outcome: Outcome, found: String) -> CaseVerdict {
    CaseVerdict {
        expected: None,
        found,
        outcome,
        as_expected: outcome == Outcome::Valid,
        is_known_bug: false,
        evidence: None,
        trace: Vec::new(),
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
        is_known_bug: false,
        evidence: Some(Arc::clone(checked)),
        trace: Vec::new(),
    }
}

/// `violated: dominance, no lost update`.
fn describe(outcome: Outcome, anomalies: impl Iterator<Item = Anomaly>) -> String {
    let names: BTreeSet<_> = anomalies.map(|each| (each.invariant, each.name)).gather();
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
    if held {
        expecting("passes", Outcome::Valid, "passes")
    } else {
        expecting("passes", Outcome::Violated, "panics")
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
        assert_eq!(kind("CART.SCENARIO"), Some(CaseKind::Scenario));
        assert_eq!(kind("notes.md"), None);
    }
}
