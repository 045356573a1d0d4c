//! Saved cases of the corpus, and the results of checking them.

use std::{fmt, path::PathBuf, sync::Arc};

use sibcheck_checkers::{AnyCheckedHistory, Outcome};
use sibcheck_simulator::trace::TraceEvent;

/// The kind of a file in the corpus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CaseKind {
    /// A plan to be run.
    Plan,
    /// A scenario.
    Scenario,
    /// A recorded history to be checked.
    History,
    /// Scripted input and output of a node.
    Conformance,
    /// Input of the fuzz target of this name.
    Fuzz(&'static str),
}

impl fmt::Display for CaseKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Plan => "plan",
            Self::Scenario => "scenario",
            Self::History => "history",
            Self::Conformance => "conformance",
            Self::Fuzz(target) => target,
        })
    }
}

/// A file of the corpus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CaseFile {
    /// Where it is.
    pub path: PathBuf,
    /// What it is.
    pub kind: CaseKind,
}

/// The result of checking a file.
#[derive(Clone, Debug)]
pub struct CaseVerdict {
    /// The verdict that the file expects. `None` when it names none; then a valid outcome is
    /// expected.
    pub expected: Option<String>,
    /// The actual verdict.
    pub found: String,
    /// The outcome, whatever was expected.
    pub outcome: Outcome,
    /// True when the verdict is the expected one.
    pub as_expected: bool,
    /// Whether it is a known bug that has failed as its mark says.
    pub is_known_bug: bool,
    /// The history and the verdict on it, for plans and histories.
    pub evidence: Option<Arc<dyn AnyCheckedHistory>>,
    /// The trace of a plan's run that violated something; else empty.
    pub trace: Vec<TraceEvent>,
}

impl CaseVerdict {
    /// How it counts: a case that is as expected is valid, and one that misses the verdict which it names is violated.
    pub const fn standing(&self) -> Outcome {
        match (self.as_expected, &self.expected) {
            (true, _) => Outcome::Valid,
            (false, Some(_)) => Outcome::Violated,
            (false, None) => self.outcome,
        }
    }
}
