//! Checks of a Rust type as a library.

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_libraries::{Finding, Library, Replay, Script, Search, Statistics, replay};
use sibcheck_reports::page;

use super::{Check, Outcome, Problem, ProblemKind, RUNS, SEED, given};

impl Check {
    /// Checks a clock, a store or a CRDT by calling it directly. Its [`Contract`](super::Contract) takes the place of nodes,
    /// clients, operations, faults and claim.
    ///
    /// # Errors
    ///
    /// When a result is wrong or a call panics, or when too little happened to tell.
    pub fn library(&self, mut library: Library) -> Result<Statistics, Problem> {
        if self.nodes.or(self.clients).or(self.operations).is_some()
            || self.faults.is_some()
            || self.claim.is_some()
            || self.isolation.is_some()
        {
            return Err(Problem::unknown(
                "a library takes only runs, seed, replay and results; its contract has the rest",
            ));
        }
        if let Some(text) = &self.replay {
            let script = Script::read(text).map_err(Problem::unknown)?;
            return match replay(&mut library, &script).map_err(Problem::unknown)? {
                Replay::Passed => Ok(Statistics::default()),
                Replay::Inconclusive(why) => Err(Problem::unknown(why)),
                Replay::Failed(finding) => Err(self.library_problem(None, &finding)),
            };
        }
        let runs = given(RUNS)?
            .or(self.runs)
            .unwrap_or(Search::DEFAULT_SCRIPTS);
        let seed = given(SEED)?.or(self.seed).unwrap_or(1);
        let mut search = Search::new(seed, 0..runs);
        let found = search.next_finding(std::slice::from_mut(&mut library), &|| false);
        if let Some(finding) = found.map_err(Problem::unknown)? {
            let watch = Stopwatch::start();
            let finding = finding.shrunk(&mut library, &|| watch.elapsed() > Finding::SHRINK_TIME);
            return Err(self.library_problem(Some(seed), &finding));
        }
        search
            .statistics
            .gap()
            .map_or(Ok(search.statistics), |why| Err(Problem::unknown(why)))
    }

    fn library_problem(&self, seed: Option<u64>, finding: &Finding) -> Problem {
        let script = finding.script.to_json();
        let saved = self.save(
            "library".to_owned(),
            seed.unwrap_or(0),
            script.as_bytes(),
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
            ..Problem::new(
                Outcome::Violated,
                format!("{}\n{finding}  {saved}", finding.headline()),
            )
        }
    }
}
