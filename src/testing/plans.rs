//! Has the plans of a Rust test searched, and turns the report into the test's result.

use std::{path::PathBuf, sync::Mutex, time::Duration};

use sibcheck_base::registry::lock;
use sibcheck_engine::{
    Mode,
    rust_test::{RUNS, SEED, given, is_outdated, list},
};

use super::{Check, Outcome, Problem, Tally, plan_text};
use crate::{
    job::Job,
    observer::{Observer, SavedRun, SavedRuns},
    search::search,
    subjects::AnySubject,
};

/// How long a violation is shrunk at most.
const SHRINK_TIME: Duration = Duration::from_secs(10);

/// Saves the finding of a test, and describes it.
pub(super) struct TestObserver<'a> {
    check: &'a Check,
    problem: Mutex<Option<Problem>>,
}

impl<'a> TestObserver<'a> {
    pub(super) fn new(check: &'a Check) -> Self {
        Self {
            check,
            problem: Mutex::default(),
        }
    }
}

impl Observer for TestObserver<'_> {
    fn save(&self, runs: &SavedRuns<'_>) -> Result<PathBuf, String> {
        if let Some(SavedRun { plan, observed }) = &runs.smallest {
            let mut problem = self
                .check
                .problem(&runs.subject, runs.seed, plan.clone(), observed);
            if let Some(which) = runs.kept {
                problem.text = format!("{}\n  this is {which}", problem.text);
            } else {
                let (plan, original) = (problem.plan.as_deref(), plan_text(&runs.first.plan));
                let kept = self
                    .check
                    .folders
                    .keep(plan.unwrap_or_default(), Some(&original));
                problem.text = format!("{}\n  repeat with: {}{kept}", problem.text, runs.command);
                problem.seed = Some(runs.seed);
            }
            *lock(&self.problem) = Some(problem);
        }
        Err("a test has no folder for each finding".to_owned())
    }
}

impl Check {
    /// Searches the subject that `subject` makes from the folder of its kept plans.
    pub(super) fn search(
        &self,
        usual_runs: u64,
        subject: impl FnOnce(PathBuf) -> AnySubject,
    ) -> Result<Tally, Problem> {
        let runs = given(RUNS).map_err(Problem::unknown)?.or(self.runs);
        let seed = given(SEED).map_err(Problem::unknown)?.or(self.seed);
        let kept_folder = self.folders.kept_folder();
        let job = Job {
            mode: Mode::RustTest,
            seed: seed.unwrap_or(1),
            runs: vec![runs.unwrap_or(usual_runs)],
            shrink_for: self.shrink_for.or(Some(SHRINK_TIME)),
            no_kept: self.folders.no_kept || kept_folder.is_none(),
            has_optional_faults: self.faults.is_none() && self.added_faults.is_empty(),
            ..Job::default()
        };
        let observer = TestObserver::new(self);
        let subjects = [subject(kept_folder.unwrap_or_default())];
        let mut report = search(&job, &subjects, &observer).map_err(Problem::unknown)?;
        if let Some(problem) = lock(&observer.problem).take() {
            return Err(Problem {
                text: list(&report.kept) + &problem.text,
                ..problem
            });
        }
        if is_outdated(&report.kept) {
            return Err(Problem::new(Outcome::Unknown, list(&report.kept)));
        }
        let checked = report
            .subjects
            .pop()
            .ok_or_else(|| Problem::unknown("there was no run"))?;
        if let Some(why) = checked
            .program
            .as_ref()
            .and_then(|program| program.refused.as_ref())
        {
            return Err(Problem::unknown(why));
        }
        if checked.outcome() == Outcome::Valid {
            return Ok(Tally::of(checked.tally));
        }
        let mut reasons = checked.untested();
        reasons.extend(checked.tally.unknown.into_keys());
        Err(Problem::unknown(reasons.join("; ")))
    }
}
