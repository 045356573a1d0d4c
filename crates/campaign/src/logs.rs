//! What the logs of a program have shown: violations of its patterns, and how far these were tested.

use std::fmt;

use serde::{Deserialize, Serialize};
use sibcheck_simulator::plans::{LogPattern, LogRule};

/// A line that a node has logged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LogLine {
    /// The node's name.
    pub node: String,
    /// Its time in the run's timeline.
    pub ns: i64,
    /// Its start, unless the run had too many matches to keep that.
    pub text: Option<String>,
}

/// One line that must not occur, or two that contradict each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogViolation {
    /// The violated pattern.
    pub pattern: LogPattern,
    /// The key on which two lines disagree.
    pub key: Option<String>,
    /// The lines, in the order in which they were seen.
    pub lines: Vec<LogLine>,
}

/// The name of a violation of a pattern.
pub fn anomaly_of(pattern: &LogPattern) -> &'static str {
    match pattern.rule() {
        LogRule::Agree => "conflicting log lines",
        _ => "forbidden log line",
    }
}

impl fmt::Display for LogViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pattern = &self.pattern;
        match &self.key {
            Some(key) => write!(
                f,
                "Conflicting log lines: two lines with the key {key} violate --{pattern}"
            )?,
            None => write!(f, "Forbidden log line: a line matches --{pattern}")?,
        }
        for LogLine { node, ns, text } in &self.lines {
            let (sign, micros) = (if *ns < 0 { "-" } else { "" }, ns.unsigned_abs() / 1_000);
            let text = text.as_deref().unwrap_or("(not kept; see the node's log)");
            write!(
                f,
                "\n  {node} at {sign}{}.{:03} ms: {text}",
                micros / 1_000,
                micros % 1_000
            )?;
        }
        Ok(())
    }
}

/// How far some runs have tested a pattern.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PatternCount {
    /// The pattern.
    pub pattern: LogPattern,
    /// The number of lines that it was tried on.
    pub lines: u64,
    /// The number of those that matched.
    pub matches: u64,
    /// Why some lines were not checked, if any were not.
    pub gap: Option<String>,
}

impl PatternCount {
    /// The count before any run.
    pub const fn new(pattern: LogPattern) -> Self {
        Self {
            pattern,
            lines: 0,
            matches: 0,
            gap: None,
        }
    }

    /// Adds counts to those of the same patterns, or else appends them.
    pub fn add_all(all: &mut Vec<Self>, more: &[Self]) {
        for count in more {
            let Some(own) = all.iter_mut().find(|own| own.pattern == count.pattern) else {
                all.push(count.clone());
                continue;
            };
            own.lines += count.lines;
            own.matches += count.matches;
            own.gap = own.gap.take().or_else(|| count.gap.clone());
        }
    }

    /// Why the pattern is not tested, if it is not.
    pub fn why_untested(&self) -> Option<&str> {
        let is_unmatched = self.matches == 0;
        match self.pattern.rule() {
            LogRule::Sometimes if !is_unmatched => None,
            _ if self.gap.is_some() => self.gap.as_deref(),
            LogRule::Never => None,
            _ if self.lines == 0 => Some("the nodes wrote nothing to stderr"),
            _ => is_unmatched.then_some("no line of stderr matched"),
        }
    }
}
