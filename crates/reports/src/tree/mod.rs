//! The result of any command as suites of cases, from which formats without diagrams are written.
//!
//! A suite is a store, a program, a file, or all saved cases. A case is an invariant, a claim, a saved case or a demand.
//! What was not exercised never passes: an invariant that had nothing to test is skipped, and if this makes the outcome
//! inconclusive, a case says so. All text in the tree is escaped.

mod check;
mod conform;
mod proofs;
mod replay;
mod verify;

use std::{fmt::Display, time::Duration};

use sibcheck_base::outside::{Outside, OutsideLines};
use sibcheck_checkers::Outcome;
use sibcheck_results::exit::Failure;

use crate::writer::ReportContent;
pub(crate) use check::kept_cases;

/// How something ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// It was checked.
    Checked(Outcome),
    /// It could not be checked, since a node, the machine or the command line was at fault.
    Failed,
    /// It is only listed, and does not count.
    Skipped,
}

impl State {
    pub(crate) const fn word(self) -> &'static str {
        match self {
            Self::Checked(Outcome::Valid) => "valid",
            Self::Checked(Outcome::Violated) => "VIOLATED",
            Self::Checked(Outcome::Unknown) => "inconclusive",
            Self::Failed => "failed",
            Self::Skipped => "skipped",
        }
    }
}

/// Something that was checked.
#[derive(Debug)]
pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) state: State,
    /// The kind of its failure, in a word or two.
    pub(crate) kind: String,
    /// The result in a line.
    pub(crate) line: String,
    /// The proof or the reasons, in several lines; may be empty.
    pub(crate) details: String,
    /// How often it was tested, if that is counted.
    pub(crate) tests: Option<u64>,
}

impl Case {
    pub(crate) fn new(name: impl Display, state: State, line: &str, details: &str) -> Self {
        let kind = match state {
            State::Checked(Outcome::Violated) => "verdict",
            other => other.word(),
        };
        Self {
            name: Outside(name).to_string(),
            state,
            kind: kind.to_owned(),
            line: Outside(line).to_string(),
            details: OutsideLines(details).to_string(),
            tests: None,
        }
    }

    /// A case whose line is the first of a text, and whose details are the rest.
    fn of_text(name: impl Display, state: State, text: &str) -> Self {
        let (line, details) = text.split_once('\n').unwrap_or((text, ""));
        Self::new(name, state, line, details)
    }

    /// The summary of a failure, whose details have all of its message.
    fn quoting(name: impl Display, state: State, message: &str) -> Self {
        Self::new(name, state, first_line(message), message)
    }

    fn passed(name: impl Display) -> Self {
        Self::of_text(name, State::Checked(Outcome::Valid), "")
    }

    fn skipped(name: impl Display, why: &str) -> Self {
        Self::of_text(name, State::Skipped, why)
    }

    fn inconclusive(name: impl Display, why: &str) -> Self {
        Self::of_text(name, State::Checked(Outcome::Unknown), why)
    }

    fn violated(name: impl Display, kind: &str, proof: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            ..Self::of_text(name, State::Checked(Outcome::Violated), proof)
        }
    }

    fn failed(name: impl Display, kind: &str, why: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            ..Self::of_text(name, State::Failed, why)
        }
    }

    fn of_failure(name: impl Display, failure: &Failure) -> Self {
        let kind = format!("exit code {}", failure.exit.code());
        Self::failed(name, &kind, &failure.message)
    }

    /// Its line and its details.
    pub(crate) fn text(&self) -> String {
        match &*self.details {
            "" => self.line.clone(),
            details => format!("{}\n{details}", self.line),
        }
    }

    /// Adds caveats to its line.
    fn warn(&mut self, caveats: &[impl Display]) {
        for caveat in caveats {
            self.line = format!("{}; warning: {}", self.line, Outside(caveat));
        }
    }
}

/// The cases of one subject or file.
#[derive(Debug, Default)]
pub(crate) struct Suite {
    pub(crate) name: String,
    pub(crate) time: Option<Duration>,
    /// Labels, each with a text.
    pub(crate) rows: Vec<(String, String)>,
    pub(crate) cases: Vec<Case>,
    /// What stands for its cases in a short report; empty if they stand for themselves.
    summary: Vec<Case>,
}

impl Suite {
    fn new(name: impl Display) -> Self {
        Self::of_cases(name, Vec::new())
    }

    fn of_cases(name: impl Display, cases: Vec<Case>) -> Self {
        Self {
            name: Outside(name).to_string(),
            cases,
            ..Self::default()
        }
    }

    fn add_row(&mut self, label: impl Display, text: impl Display) {
        self.rows
            .push((label.to_string(), Outside(text).to_string()));
    }

    fn add_rows(&mut self, rows: impl IntoIterator<Item = (impl Display, impl Display)>) {
        for (label, text) in rows {
            self.add_row(label, text);
        }
    }
}

/// What a command found.
pub(crate) fn suites(content: ReportContent<'_>) -> Vec<Suite> {
    match content {
        ReportContent::Check(report) => check::suites(report),
        ReportContent::Conform(report) => vec![conform::suite(report)],
        ReportContent::Replay(replayed) => vec![replay::suite(replayed)],
        ReportContent::Verify(verified) => vec![verify::suite(verified)],
        ReportContent::Failure(failure) => vec![Suite {
            summary: vec![Case::quoting("sibcheck", State::Failed, &failure.message)],
            ..Suite::of_cases("sibcheck", vec![Case::of_failure("command", failure)])
        }],
    }
}

/// What a command found, in short.
pub(crate) fn summary(content: ReportContent<'_>) -> impl Iterator<Item = Case> {
    suites(content).into_iter().flat_map(|suite| {
        if suite.summary.is_empty() {
            suite.cases
        } else {
            suite.summary
        }
    })
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}
