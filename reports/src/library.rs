//! The results of checking a library.

use std::{fmt::Write as _, path::PathBuf};

use serde::Deserialize;
use serde_json::{Value as Json, json};
use sibcheck_base::interrupt::EndSignal;
use sibcheck_campaign::Shard;
use sibcheck_checkers::{Outcome, outside::Outside};
use sibcheck_libraries::{Contract, Finding, Statistics};

use crate::{SCHEMA_VERSION, exit::Exit, words::count};

/// The results of `check` or `fuzz` with `--library`.
#[derive(Debug)]
pub struct LibraryReport {
    /// The path of the adapter.
    pub adapter: String,
    /// What it declares.
    pub contract: Contract,
    /// The seed of the first script.
    pub seed: u64,
    /// The command line that repeats all parts of the check.
    pub command: String,
    /// Which part this is.
    pub shard: Shard,
    /// What the scripts have exercised.
    pub statistics: Statistics,
    /// One finding of each kind.
    pub findings: Vec<LibraryFinding>,
    /// The signal that cut the check short.
    pub interrupted: Option<EndSignal>,
}

/// A shrunk finding, and what was saved of it.
#[derive(Debug)]
pub struct LibraryFinding {
    /// The finding.
    pub finding: Finding,
    /// Its folder, unless it could not be saved.
    pub folder: Option<PathBuf>,
    /// Labelled paths and commands.
    pub rows: Vec<(&'static str, String)>,
}

impl From<&Finding> for Exit {
    fn from(finding: &Finding) -> Self {
        if finding.is_violation() {
            Self::Violation
        } else {
            Self::Node
        }
    }
}

impl LibraryFinding {
    /// The proof and the rows as text.
    pub(super) fn details(&self) -> String {
        let mut text = self.finding.to_string();
        for (label, row) in &self.rows {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "  {label:<12}{}", Outside(row));
        }
        text
    }

    fn to_json(&self) -> Json {
        let finding = &self.finding;
        let (expected, actual) = finding.values.clone().unzip();
        json!({
            "kind": finding.kind,
            "summary": finding.summary,
            "steps": finding.events,
            "call": finding.call,
            "expected": expected,
            "actual": actual,
            "traceback": finding.traceback,
            "permitted_by": finding.permitted_by,
            "script": finding.script,
            "saved_in": self.folder.as_ref().map(|folder| folder.to_string_lossy()),
        })
    }
}

fn exit_without_findings(statistics: &Statistics) -> Exit {
    statistics.gap().map_or(Exit::Holds, |_| Exit::Inconclusive)
}

impl LibraryReport {
    /// How the process should exit.
    pub fn exit(&self) -> Exit {
        let exits = self.findings.iter().map(|found| Exit::from(&found.finding));
        exits
            .chain(self.interrupted.map(Exit::Interrupted))
            .fold(exit_without_findings(&self.statistics), Exit::and)
    }

    /// The verdict, or `None` if only calls have failed.
    pub(super) fn outcome(&self) -> Option<Outcome> {
        match self.exit() {
            Exit::Holds => Some(Outcome::Valid),
            Exit::Violation => Some(Outcome::Violated),
            _ => self.findings.is_empty().then_some(Outcome::Unknown),
        }
    }

    /// What was and was not checked, as labelled rows.
    pub(super) fn rows(&self) -> Vec<(&'static str, String)> {
        let Statistics {
            scripts,
            calls,
            comparisons,
            ..
        } = self.statistics;
        let counts = [
            count(scripts, "script"),
            count(calls, "call"),
            count(comparisons, "comparison"),
        ];
        let mut rows = vec![("checked", counts.join(", "))];
        rows.extend(
            self.interrupted
                .map(|signal| ("interrupted", format!("by {}", signal.name()))),
        );
        if self.findings.is_empty() {
            let names = self.contract.not_checked().join(", ");
            rows.extend((!names.is_empty()).then_some(("not checked", names)));
            rows.extend(
                self.statistics
                    .gap()
                    .map(|why| ("not tested", why.to_owned())),
            );
        }
        rows
    }

    /// The command line that repeats this part.
    pub(super) fn repeat(&self) -> String {
        self.command.clone() + &self.shard.flag()
    }

    pub(super) fn to_json(&self) -> Json {
        let mut object = json!({
            "schema_version": SCHEMA_VERSION,
            "command": self.repeat(),
            "seed": self.seed,
            "interrupted": self.interrupted.is_some(),
            "signal": self.interrupted.map(EndSignal::name),
            "exit_code": self.exit().code(),
            "library": self.adapter,
            "model": self.contract.model,
            "not_checked": self.contract.not_checked(),
            "statistics": self.statistics,
            "findings": self.findings.iter().map(LibraryFinding::to_json).collect::<Json>(),
        });
        if self.shard != Shard::WHOLE {
            object["part"] = json!({"shard": self.shard.to_string(), "exit": self.exit().code(), "command": self.command});
        }
        object
    }
}

/// Combines the JSON reports and exit codes of all parts, up to the first finding.
pub(super) fn merge<'a>(
    parts: impl Iterator<Item = (&'a Json, Exit)>,
    command: &str,
) -> (Json, Exit) {
    let (mut whole, mut statistics, mut found) =
        (serde_json::Map::new(), Statistics::default(), None);
    for (report, exit) in parts {
        whole = report.as_object().cloned().unwrap_or_default();
        statistics.add(Statistics::deserialize(&report["statistics"]).unwrap_or_default());
        if !matches!(exit, Exit::Holds | Exit::Inconclusive) {
            found = Some(exit);
            break;
        }
    }
    whole.remove("part");
    let (mut whole, exit) = (
        Json::from(whole),
        found.unwrap_or(exit_without_findings(&statistics)),
    );
    whole["statistics"] = json!(statistics);
    whole["command"] = command.into();
    whole["exit_code"] = exit.code().into();
    (whole, exit)
}
