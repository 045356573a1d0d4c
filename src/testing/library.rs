//! Checks of a Rust type as a library.

use sibcheck_libraries::{Library, LibraryCheck, LibraryProblem, Statistics};
use sibcheck_reports::page;

use super::{Check, Outcome, Problem, ProblemKind};

impl Check {
    /// Checks a clock, a store or a CRDT by calling it directly. Its [`Contract`](super::Contract) takes the place of nodes,
    /// clients, operations, faults and claim.
    ///
    /// # Errors
    ///
    /// When a result is wrong or a call panics, or when too little happened to tell.
    pub fn library(&self, library: Library) -> Result<Statistics, Problem> {
        if self.nodes.or(self.clients).or(self.operations).is_some()
            || self.faults.is_some()
            || !self.added_faults.is_empty()
            || !self.declined_faults.is_empty()
            || self.recovers.is_some()
            || self.converges_within.is_some()
            || self.date.is_some()
            || self.leave_out.is_some()
            || self.claim.is_some()
            || self.isolation.is_some()
        {
            return Err(Problem::unknown(
                "a library takes only runs, seed, shrink_for, replay, kept and results; its contract has the rest",
            ));
        }
        let mut check = LibraryCheck::new(library).folders(self.folders.clone());
        check = self.runs.into_iter().fold(check, LibraryCheck::runs);
        check = self.seed.into_iter().fold(check, LibraryCheck::seed);
        check = self
            .shrink_for
            .into_iter()
            .fold(check, LibraryCheck::shrink_for);
        let result = match &self.replay {
            Some(script) => check.replay(script).map(|()| Statistics::default()),
            None => check.run(),
        };
        result.map_err(|problem| self.with_page(&problem))
    }

    /// Saves the page of a finding, which the small crate for libraries cannot draw.
    fn with_page(&self, problem: &LibraryProblem) -> Problem {
        let Some(finding) = problem.finding() else {
            return Problem::new(Outcome::Unknown, problem.to_string());
        };
        let (script, seed) = (finding.script.to_json(), problem.seed());
        let saved = self.folders.save(
            "library".to_owned(),
            seed.unwrap_or(0),
            &script,
            &page::of_script("", finding),
        );
        Problem {
            kind: if finding.is_violation() {
                ProblemKind::Violation
            } else {
                ProblemKind::NodeFailure
            },
            seed,
            plan: Some(script),
            ..Problem::new(Outcome::Violated, format!("{problem}\n  {saved}"))
        }
    }
}
