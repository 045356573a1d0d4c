//! The results of checking a library.

use std::{fmt::Write as _, path::PathBuf};

use serde::Deserialize;
use serde_json::{Value as Json, json};
use sibcheck_base::outside::Outside;
use sibcheck_checkers::Outcome;
use sibcheck_libraries::{Contract, Finding, Model, Statistics, target::Verdict};

use crate::{Report, exit::Exit, json::objects, words::count};

/// The results for one library.
#[derive(Debug)]
pub struct CheckedLibrary {
    /// The path of the adapter.
    pub adapter: String,
    /// What it declares.
    pub contract: Contract,
    /// The seed of the first script.
    pub seed: u64,
    /// What the scripts have exercised.
    pub statistics: Statistics,
    /// Whether the time or the user ended the search before the scripts that a verdict needs.
    pub is_cut_short: bool,
    /// One finding of each bug.
    pub findings: Vec<LibraryFinding>,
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
    pub(super) fn details(&self, verbose: bool) -> String {
        let mut text = if verbose {
            self.finding.to_string()
        } else {
            format!("{:#}", self.finding)
        };
        for (label, row) in &self.rows {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "  {label:<12}{}", Outside(row));
        }
        text
    }

    fn to_object(&self) -> objects::LibraryFinding {
        let finding = &self.finding;
        let (expected, actual) = finding.values.clone().unwrap_or_default();
        objects::LibraryFinding {
            kind: finding.kind,
            cause: finding.cause(),
            summary: finding.summary.clone(),
            steps: finding.events.clone(),
            call: finding.call.clone(),
            expected,
            actual,
            traceback: finding.traceback.clone(),
            notes: finding.notes.clone(),
            permitted_by: finding.permitted_by.clone(),
            script: json!(finding.script),
            saved_in: self
                .folder
                .as_ref()
                .map(|folder| folder.to_string_lossy().into_owned()),
        }
    }
}

impl From<Verdict> for Exit {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Valid => Self::Holds,
            Verdict::Violated => Self::Violation,
            Verdict::Failed => Self::Node,
            Verdict::Inconclusive(_) => Self::Inconclusive,
        }
    }
}

impl CheckedLibrary {
    pub(super) fn exit(&self) -> Exit {
        let findings = self.findings.iter().map(|found| &found.finding);
        Verdict::of(&self.statistics, self.is_cut_short, findings).into()
    }

    /// The verdict, or `None` if only calls have failed. An interrupted check is never valid.
    pub(super) fn outcome(&self, report: &Report) -> Option<Outcome> {
        match self.exit() {
            Exit::Holds if report.interrupted.is_none() => Some(Outcome::Valid),
            Exit::Violation => Some(Outcome::Violated),
            _ => self.findings.is_empty().then_some(Outcome::Unknown),
        }
    }

    fn not_checked(&self) -> Vec<&'static str> {
        let mut all = self.contract.not_checked();
        all.extend(
            (self.statistics.untracked > 0)
                .then_some("lost elements, where read does not show them as they were written"),
        );
        all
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
        // A kept script that fails ends the search before its first script.
        let amount = if scripts == 0 && !self.findings.is_empty() {
            "only kept scripts".to_owned()
        } else {
            counts.join(", ")
        };
        let mut rows = vec![("checked", amount)];
        let unused = self.contract.unused();
        rows.extend(
            (!unused.is_empty()).then(|| ("unused", Outside(unused.join(", ")).to_string())),
        );
        if self.findings.is_empty() {
            let excused = self.statistics.failed;
            rows.extend((excused > 0).then(|| {
                (
                    "excused",
                    format!(
                        "{} ended early, at a known exception",
                        count(excused, "script")
                    ),
                )
            }));
            let places = match self.contract.model {
                Model::Set | Model::Map if self.contract.max_keys == 1 => "1 key",
                _ => "2 keys or positions",
            };
            rows.extend(self.statistics.complete_scope().map(|updates| {
                (
                    "complete",
                    format!("every history of up to {updates} updates, on 2 replicas and {places}"),
                )
            }));
            let names = self.not_checked().join(", ");
            rows.extend((!names.is_empty()).then_some(("not checked", names)));
            let mut kinds = self.statistics.not_reached();
            kinds.extend(
                (kinds.is_empty() && self.is_cut_short).then_some("some of the first scripts"),
            );
            let remedy = if self.statistics.failed == 0 {
                "; allow at least 20 scripts"
            } else {
                ""
            };
            rows.extend((!kinds.is_empty()).then(|| ("not reached", kinds.join(", ") + remedy)));
            rows.extend(
                self.statistics
                    .gap()
                    .map(|why| ("not tested", why.to_owned())),
            );
        }
        rows
    }

    pub(super) fn to_json(&self) -> Json {
        json!(objects::Library {
            library: self.adapter.clone(),
            model: self.contract.model.to_string(),
            seed: self.seed,
            exit_code: self.exit().code(),
            findings: self
                .findings
                .iter()
                .map(LibraryFinding::to_object)
                .collect(),
            not_checked: self.not_checked(),
            not_reached: self.statistics.not_reached(),
            unused: self.contract.unused(),
            complete_scope: self.statistics.complete_scope(),
            statistics: self.statistics,
        })
    }
}

/// Combines the objects of a library in the reports of all parts, up to the first finding.
pub(super) fn merge<'a>(parts: impl Iterator<Item = &'a Json>) -> (Json, Exit) {
    let mut whole = json!({});
    let mut statistics = Statistics::default();
    let mut found = None;
    for part in parts {
        for field in [
            "seed",
            "library",
            "model",
            "not_checked",
            "unused",
            "findings",
        ] {
            whole[field] = part[field].clone();
        }
        statistics.add(Statistics::deserialize(&part["statistics"]).unwrap_or_default());
        if !part["findings"][0].is_null() {
            let is_violation = part["exit_code"] == Exit::Violation.code();
            found = Some(if is_violation {
                Exit::Violation
            } else {
                Exit::Node
            });
            break;
        }
    }
    let exit = found.unwrap_or(Verdict::of(&statistics, false, []).into());
    whole["not_reached"] = statistics.not_reached().into();
    whole["statistics"] = json!(statistics);
    whole["complete_scope"] = statistics.complete_scope().into();
    whole["exit_code"] = exit.code().into();
    (whole, exit)
}
