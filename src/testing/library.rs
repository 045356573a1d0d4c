//! Checks of a Rust type as a library.

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_libraries::{Finding, Library, Machine, Replay, Script, Search, Statistics, replay};
use sibcheck_reports::page;
use sibcheck_search::{self as search, Identity, KeptCase, Progress, ShouldStop, Target};

use super::{Check, Outcome, Problem, ProblemKind, RUNS, SEED, given, read_case, unreadable};

/// The scripts of a Rust type as the target of a test.
struct Scripts<'a> {
    check: &'a Check,
    library: Library,
    search: Search,
    seed: u64,
}

impl Target for Scripts<'_> {
    type Failure = Finding;
    type Finding = Problem;
    type Error = Problem;

    fn replay(&mut self, case: &KeptCase) -> Result<search::Replay<Finding>, Problem> {
        let text = read_case(&case.path)?;
        // A test may make several checks.
        if !Script::is_in(&text) {
            return Ok(search::Replay::Foreign);
        }
        let script = Script::read(&text).map_err(|error| unreadable(&case.path, error))?;
        if script.model() != self.library.contract().model {
            return Ok(search::Replay::Foreign);
        }
        Ok(replay(&mut self.library, &script)
            .map_err(Problem::unknown)?
            .into())
    }

    fn run(&mut self, should_stop: ShouldStop<'_>) -> Result<Vec<Finding>, Problem> {
        let found = self
            .search
            .next_finding(std::slice::from_mut(&mut self.library), should_stop);
        Ok(found.map_err(Problem::unknown)?.into_iter().collect())
    }

    fn identify(&mut self, finding: &mut Finding) -> Identity {
        finding.identity()
    }

    fn follow_up(&mut self, finding: Finding, _: &mut Identity) -> Problem {
        let watch = Stopwatch::start();
        let finding = finding.shrunk(&mut self.library, &|| {
            watch.elapsed() > self.check.shrink_for.unwrap_or(Finding::SHRINK_TIME)
        });
        let problem = self.check.library_problem(Some(self.seed), &finding);
        if self.search.statistics.scripts == 0 {
            // It is that of a kept script.
            return problem;
        }
        self.check.keep(problem, None)
    }

    fn progress(&self) -> Progress {
        self.search.progress()
    }
}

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
                "a library takes only runs, seed, replay, kept and results; its contract has the rest",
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
        let search = Search::new(seed, 0..runs);
        let not_checked = library.contract().not_checked().join(", ");
        let statistics = self
            .search(Scripts {
                check: self,
                library,
                search,
                seed,
            })?
            .search
            .statistics;
        if !not_checked.is_empty() {
            eprintln!("not checked, since the contract leaves it out: {not_checked}");
        }
        statistics
            .gap()
            .map_or(Ok(statistics), |why| Err(Problem::unknown(why)))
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
