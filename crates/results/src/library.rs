//! The results of checking a library.

use std::path::PathBuf;

use sibcheck_checkers::Outcome;
use sibcheck_libraries::{Contract, ScriptFinding, Statistics, target::LibraryVerdict};

use crate::{Report, exit::Exit};

/// The results for one library.
#[derive(Debug)]
pub struct LibraryResult {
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
    pub finding: ScriptFinding,
    /// Its folder, unless it could not be saved.
    pub folder: Option<PathBuf>,
    /// Labelled paths and commands.
    pub rows: Vec<(&'static str, String)>,
}

impl From<&ScriptFinding> for Exit {
    fn from(finding: &ScriptFinding) -> Self {
        if finding.is_violation() {
            Self::Violation
        } else {
            Self::Node
        }
    }
}

impl From<LibraryVerdict> for Exit {
    fn from(verdict: LibraryVerdict) -> Self {
        match verdict {
            LibraryVerdict::Valid => Self::Holds,
            LibraryVerdict::Violated => Self::Violation,
            LibraryVerdict::Failed => Self::Node,
            LibraryVerdict::Inconclusive(_) => Self::Inconclusive,
        }
    }
}

impl LibraryResult {
    /// How the process should exit, if this is the only result.
    pub fn exit(&self) -> Exit {
        let findings = self.findings.iter().map(|found| &found.finding);
        LibraryVerdict::of(&self.statistics, self.is_cut_short, findings).into()
    }

    /// The verdict, or `None` if only calls have failed. An interrupted check is never valid.
    pub fn outcome(&self, report: &Report) -> Option<Outcome> {
        match self.exit() {
            Exit::Holds if report.interrupted.is_none() => Some(Outcome::Valid),
            Exit::Violation => Some(Outcome::Violated),
            _ => self.findings.is_empty().then_some(Outcome::Unknown),
        }
    }

    /// What the adapter leaves out.
    pub fn not_checked(&self) -> Vec<&'static str> {
        let mut all = self.contract.not_checked();
        all.extend(
            (self.statistics.untracked > 0)
                .then_some("lost elements, where read does not show them as they were written"),
        );
        all
    }
}
