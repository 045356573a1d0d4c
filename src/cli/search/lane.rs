//! What stores, libraries and programs have in common for a search.

use sibcheck_reports::Report;
use sibcheck_search::{Job, StopRule, Turns};

use crate::cli::{Failure, session::Session};

/// A report, and the jobs that repeat its runs.
#[derive(Default)]
pub(super) struct Results {
    pub(super) report: Report,
    pub(super) repeats: Vec<Job>,
}

/// An engine that takes turns with others.
pub(super) trait Lane: Turns<Failure> {
    /// Adds its results.
    fn report(&mut self, results: &mut Results);
}

/// A store, a library or a program.
pub(super) trait Searched {
    /// Returns the number of its dialects, or 0 if the search has ended while they were detected.
    fn begin(
        &mut self,
        _session: &Session<'_>,
        _rule: &StopRule,
        _results: &mut Results,
    ) -> Result<usize, Failure> {
        Ok(1)
    }

    /// The lane of the dialect at this position.
    fn open<'s>(
        &'s self,
        session: &'s Session<'s>,
        rule: &StopRule,
        dialect: usize,
    ) -> Result<Box<dyn Lane + 's>, Failure>;

    /// Adds the results of the lanes that were opened.
    fn report(
        &self,
        _session: &Session<'_>,
        lanes: Vec<Box<dyn Lane + '_>>,
        results: &mut Results,
    ) {
        for mut lane in lanes {
            lane.report(results);
        }
    }
}
