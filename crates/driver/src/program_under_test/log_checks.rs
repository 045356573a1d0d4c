//! The patterns for a program's logs, and what its runs have shown of them.

use std::sync::{Arc, Mutex};

use sibcheck_base::registry::lock;
use sibcheck_campaign::logs::PatternCount;
use sibcheck_simulator::plans::LogPattern;

/// Patterns with their counts. Clones share the counts, so that a match in one dialect counts for all.
#[derive(Clone, Debug, Default)]
pub struct LogChecks {
    pub(super) patterns: Vec<LogPattern>,
    /// For a replay, the one that its plan once violated.
    pub(super) violated: Option<LogPattern>,
    /// Whether every run counts. In a search, those of probes and of shrinking do not.
    pub(super) is_of_replay: bool,
    counts: Arc<Mutex<Vec<PatternCount>>>,
}

impl LogChecks {
    /// Checks of these patterns, which share their counts with this one.
    #[must_use]
    pub fn with(&self, patterns: impl IntoIterator<Item = LogPattern>) -> Self {
        let mut checks = Self {
            patterns: Vec::new(),
            ..self.clone()
        };
        for pattern in patterns {
            if !checks.patterns.contains(&pattern) {
                checks.patterns.push(pattern);
            }
        }
        checks
    }

    /// How far the runs have tested each pattern.
    pub fn counts(&self) -> Vec<PatternCount> {
        let mut counts: Vec<_> = self
            .patterns
            .iter()
            .cloned()
            .map(PatternCount::new)
            .collect();
        PatternCount::add_all(&mut counts, &lock(&self.counts));
        counts.truncate(self.patterns.len());
        counts
    }

    /// Adds the counts of a run.
    pub(super) fn add(&self, counts: &[PatternCount]) {
        PatternCount::add_all(&mut lock(&self.counts), counts);
    }

    /// Whether a run with these counts has tested the violated pattern.
    pub(super) fn is_retested_by(&self, counts: &[PatternCount]) -> bool {
        let is_violated = |count: &&PatternCount| Some(&count.pattern) == self.violated.as_ref();
        counts
            .iter()
            .find(is_violated)
            .is_some_and(|count| count.why_untested().is_none())
    }
}
