//! Result folders of Jepsen and Maelstrom, such as `store/latest`: their history, workload and own verdict.

use std::{
    fs::{self, File},
    io::Read as _,
    path::{Path, PathBuf},
};

use serde_json::Value as Json;
use sibcheck_base::outside::{self, Outside};
use sibcheck_checkers::{Claim, Outcome, display, transactions::Level};
use sibcheck_importers::import::{DeclaredObject, Remark, edn_to_json};
use sibcheck_results::{HistoryVerdicts, Verification};

use super::Failure;
use crate::settings::ClaimOrLevel;

/// The files that hold the history, the most complete one first.
const HISTORIES: [&str; 6] = [
    "history.edn",
    "history.edn.gz",
    "history.txt",
    "history.txt.gz",
    "jepsen.log",
    "jepsen.log.gz",
];

/// How much of the log is searched for the command line, and the largest `results.edn` that is read.
const LOG_BYTES: u64 = 1 << 14;
const RESULTS_BYTES: u64 = 64 << 20;

/// What a result folder holds.
pub(super) struct RunFolder {
    pub(super) history: PathBuf,
    /// The object of Maelstrom's workload.
    pub(super) object: Option<DeclaredObject>,
    /// The isolation level that Maelstrom demanded, if its workload has transactions.
    level: Option<Level>,
    /// The result of the workload's checker, or else of the whole test.
    results: Option<Json>,
    /// The checkers beside the workload's that did not find the test valid.
    other_failures: Vec<String>,
}

/// The names of the checkers in a result that did not say valid.
fn failed_checkers(results: &Json) -> impl Iterator<Item = &String> {
    let checkers = results.as_object().into_iter().flatten();
    checkers
        .filter(|(_, result)| result.get(":valid?").is_some_and(|valid| valid != true))
        .map(|(name, _)| name)
}

fn beginning(file: &Path, bytes: u64) -> Option<String> {
    let mut text = Vec::new();
    File::open(file)
        .ok()?
        .take(bytes)
        .read_to_end(&mut text)
        .ok()?;
    Some(String::from_utf8_lossy(&text).into_owned())
}

fn has_content(file: &Path) -> bool {
    fs::metadata(file).is_ok_and(|file| file.is_file() && file.len() > 0)
}

/// The files that are read of the folder of a run, if they exist.
pub(super) fn files_in(folder: &Path) -> impl Iterator<Item = PathBuf> {
    HISTORIES
        .iter()
        .chain(&["results.edn"])
        .map(|name| folder.join(name))
}

/// The `history.txt` of the same run as a `history.edn`.
pub(super) fn text_beside(history: &Path) -> Option<PathBuf> {
    let text = history.with_file_name("history.txt");
    (history.ends_with("history.edn") && has_content(&text)).then_some(text)
}

/// The value of an option on Maelstrom's command line in a log.
fn option<'l>(log: &'l str, names: &[&str]) -> Option<&'l str> {
    // Jepsen's own tests choose their names freely.
    let command = log
        .lines()
        .find(|line| line.starts_with("lein run "))
        .filter(|line| line.contains(" --bin "))?;
    command
        .split_whitespace()
        .skip_while(|word| !names.contains(word))
        .nth(1)
}

impl RunFolder {
    pub(super) fn open(folder: &Path) -> Result<Self, Failure> {
        let mut histories = HISTORIES.iter().map(|name| folder.join(name));
        let history = histories.find(|file| has_content(file)).ok_or_else(|| {
            Failure::usage(format!(
                "{} is a folder without a history.edn, history.txt or jepsen.log that has any content; give the files in it, or replay a folder of saved cases",
                outside::path(folder)
            ))
        })?;
        let results = beginning(&folder.join("results.edn"), RESULTS_BYTES);
        let results = results.and_then(|text| edn_to_json(&text));
        let log = beginning(&folder.join("jepsen.log"), LOG_BYTES).unwrap_or_default();
        let workload = option(&log, &["-w", "--workload"]).unwrap_or_default();
        let level = option(&log, &["--consistency-models"])
            .map_or(Some(Level::STRICT_SERIALIZABLE), |name| name.parse().ok());
        let with_workload = results.iter().filter(|all| all.get(":workload").is_some());
        let other_failures = with_workload
            .flat_map(failed_checkers)
            .filter(|name| *name != ":workload")
            .map(|name| Outside(name).to_string())
            .collect();
        Ok(Self {
            history,
            other_failures,
            object: if workload == "lin-kv" {
                Some(DeclaredObject::Registers)
            } else {
                workload.parse().ok()
            },
            level: if workload.starts_with("txn-") {
                level
            } else {
                None
            },
            results: results.map(|all| all.get(":workload").cloned().unwrap_or(all)),
        })
    }

    /// Maelstrom's isolation level, or `quorum` if Jepsen's checker of counters was used, which holds every read to the adds
    /// before it.
    pub(super) fn claim(&self) -> Option<ClaimOrLevel> {
        if let Some(level) = self.level {
            return Some(ClaimOrLevel::Level(level));
        }
        let results = self.results.as_ref()?;
        let is_of_counter = |result: &Json| {
            result.get(":reads").is_some_and(Json::is_array) && result.get(":errors").is_some()
        };
        (is_of_counter(results) || results.as_object()?.values().any(is_of_counter))
            .then_some(ClaimOrLevel::Claim(Claim::Quorum))
    }

    /// The weakest level that Elle has ruled out, if it rejected the run.
    pub(super) fn failed_level(&self) -> Option<Level> {
        let results = self.results.as_ref()?;
        let mut checkers = std::iter::once(results).chain(results.as_object()?.values());
        let rejected =
            checkers.find(|result| result[":valid?"] == false && result[":not"].is_array())?;
        let names = [":not", ":also-not"]
            .into_iter()
            .filter_map(|field| rejected[field].as_array())
            .flatten();
        let levels: Vec<Level> = names
            .filter_map(|name| name.as_str()?.trim_start_matches(':').parse().ok())
            .collect();
        Level::weakest(&levels).first().copied()
    }

    /// Says which file was checked, and how the verdict compares with `results.edn`.
    pub(super) fn remarks(&self, file: &Path, verification: &Verification) -> Vec<Remark> {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let mut remarks = vec![Remark::new("history_file", "file", name.into_owned())];
        let Some(results) = &self.results else {
            return remarks;
        };
        let (theirs, word) = match results[":valid?"].as_bool() {
            Some(true) => (Outcome::Valid, "valid"),
            Some(false) => (Outcome::Violated, "invalid"),
            None => (Outcome::Unknown, "unknown"),
        };
        let others = match self.other_failures.join(", ") {
            names if names.is_empty() => names,
            names => format!(", for the workload; but the test did not pass {names}"),
        };
        remarks.push(if theirs == verification.found.outcome() {
            Remark::new(
                "results_agree",
                "agrees",
                format!("results.edn says {word}, too{others}"),
            )
        } else {
            let why = why_differs(verification, theirs, results);
            Remark::new(
                "results_differ",
                "differs",
                format!("results.edn says {word}{others}: {why}"),
            )
        });
        remarks
    }
}

/// The likely reason why Jepsen came to another outcome.
fn why_differs(verification: &Verification, theirs: Outcome, results: &Json) -> String {
    let remark = |kind| verification.source.as_ref()?.remark(kind);
    let has_nulls = remark(Remark::NULLS).is_some();
    let initial = remark(Remark::INITIAL).and_then(|remark| remark.values.first());
    let initial = initial.filter(|value| !value.is_null()).map(display::value);
    let failed = failed_checkers(results).map(|name| Outside(name).to_string());
    let failed: Vec<String> = failed.collect();
    match (&verification.found, verification.found.outcome(), initial) {
        (_, Outcome::Unknown, _) => "the history shows too little for a verdict, as listed above".to_owned(),
        (_, Outcome::Violated, _) if has_nulls => "Knossos lets a read of nil match any value; for that, use --null unknown".to_owned(),
        (HistoryVerdicts::OneClaim(checked), Outcome::Violated, _) => {
            let violations = checked.violations();
            let first = violations.first().map(|violation| violation.anomaly.to_string());
            let first = first.unwrap_or_default();
            format!("its checker does not test \"{first}\", or knows less about the operations of the proof above")
        }
        (_, Outcome::Violated, _) => "its checker tests one claim only".to_owned(),
        _ if theirs == Outcome::Unknown => "its checker did not come to a result".to_owned(),
        (.., Some(value)) => format!("registers were taken to hold {value} at first, and Jepsen's usually start empty; try --initial nil"),
        _ if !failed.is_empty() => format!("it is rejected by {}, which may test more than the claim here", failed.join(", ")),
        _ => "its checker may count requests without a response as errors, or test a stronger claim; try --strongest".to_owned(),
    }
}
