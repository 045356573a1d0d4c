//! Decides which kept cases a target runs first, and on what.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use sibcheck_base::outside;
use sibcheck_campaign::{
    ObservedRun, RunError, Subject,
    kept::{DeclaredBounds, KeptPlan, KeptRun, Replaying},
};
use sibcheck_checkers::{Outcome, history::Status};
use sibcheck_engine::{KeptCase, Mode, Replay};
use sibcheck_results::exit::Failure;
use sibcheck_simulator::{
    plans::{Plan, Shape},
    with_schema,
    workloads::{Dialect, Schema as _},
};

use super::SearchContext;
use crate::{
    job::Job,
    subjects::{kept::read_kept, scenario::is_scenario},
};

/// The cases in a folder that the job's shard runs first. Later shards need only the known bugs, to excuse their exceptions.
pub(super) fn cases_in(folder: &Path, job: &Job) -> Result<Vec<KeptCase>, Failure> {
    if job.no_kept {
        return Ok(Vec::new());
    }
    let mut cases = KeptCase::all_in(folder).map_err(|error| {
        Failure::reading(
            &error,
            format!(
                "failed to read {}: {error}; {} skips it",
                outside::path(folder),
                no_kept(job)
            ),
        )
    })?;
    cases.retain(|case| job.shard.number() == 1 || case.known.is_some());
    Ok(cases)
}

/// The plans that `read` makes of the scenarios among some cases, by their paths.
pub(super) fn read_scenarios(
    cases: &[KeptCase],
    job: &Job,
    mut read: impl FnMut(&Path) -> Result<Plan, Failure>,
) -> Result<BTreeMap<PathBuf, Plan>, Failure> {
    let paths = cases
        .iter()
        .map(|case| &case.path)
        .filter(|path| is_scenario(path));
    paths
        .map(|path| Ok((path.clone(), read(path).map_err(with_remedy(job))?)))
        .collect()
}

/// Adds to the error of a kept case how to get past it.
fn with_remedy(job: &Job) -> impl Fn(Failure) -> Failure {
    |failure| Failure {
        message: failure.message + "\ncorrect or remove this kept plan, or add " + no_kept(job),
        ..failure
    }
}

/// What a job declares of a subject with these bounds. A Rust test declares all of them.
pub(super) fn declared(job: &Job, shape: &Shape) -> DeclaredBounds {
    let all = DeclaredBounds::of_bounds(shape);
    #[cfg(feature = "programs")]
    if !job.policy().has_own_cases {
        let options = &job.options;
        return DeclaredBounds {
            nodes: options.nodes,
            claim: options.claim.and(all.claim),
            replica_monotonic: options.replica_monotonic,
            faults: options.faults.as_ref().and(all.faults),
        };
    }
    #[cfg(not(feature = "programs"))]
    let _ = job;
    all
}

/// The results of the cases that no target has taken, since they are not for `what` was checked.
#[cfg(feature = "programs")]
pub(super) fn not_taken(
    cases: &[KeptCase],
    results: &[sibcheck_engine::KeptResult],
    what: &str,
) -> Vec<sibcheck_engine::KeptResult> {
    let why = format!("not run, since it is not for {what}");
    let all = cases
        .iter()
        .map(|case| case.result(sibcheck_engine::KeptState::Inconclusive, why.clone()));
    all.filter(|case| results.iter().all(|result| result.path != case.path))
        .collect()
}

/// How the user of a job skips the kept cases.
fn no_kept(job: &Job) -> &'static str {
    if job.mode == Mode::RustTest {
        "no_kept()"
    } else {
        "--no-kept"
    }
}

/// Whether detection cannot tell two dialects apart, as with `g-counter` and `pn-counter`.
fn have_same_probe(one: &Dialect, other: &Dialect) -> bool {
    let probe =
        |dialect: &Dialect| with_schema!(dialect.base().schema(), W, schema => schema.probe());
    probe(one) == probe(other)
}

/// Whether a case that was kept for a violation in none of the `supported` dialects has only made a node fail, before it served
/// any request.
fn is_of_unsupported_dialect(plan: &Plan, observed: &ObservedRun, supported: &[Dialect]) -> bool {
    let mut operations = observed.run.operations();
    let is_unsupported = |own| !supported.iter().any(|other| have_same_probe(own, other));
    plan.program.as_ref().is_some_and(is_unsupported)
        && (plan.violated.is_some() || plan.setup.violated_pattern.is_some())
        && !observed.is_violation()
        && operations.all(|operation| operation.status != Status::Ok)
}

/// Returns the subject for a plan, and adapts the plan to it; `None` if the plan is for another one.
type SubjectFor<'a, S> = Box<dyn Fn(&mut KeptPlan) -> Result<Option<S>, Failure> + 'a>;

/// The kept plans of a target.
pub(super) struct KeptPlans<'a, S> {
    pub(super) cases: Vec<KeptCase>,
    /// The plans of the scenarios among them, by their paths.
    pub(super) scenarios: BTreeMap<PathBuf, Plan>,
    pub(super) subject_for: SubjectFor<'a, S>,
    /// What they must not exceed. `None` if a profile says that all of them are the subject's own.
    pub(super) declared: Option<DeclaredBounds>,
    /// The dialects that the subject speaks, if it is a program.
    pub(super) dialects: Vec<Dialect>,
    /// The flags with which `replay` runs them, each after a space.
    pub(super) flags: String,
}

impl<S: Subject> KeptPlans<'_, S> {
    /// Runs a case before a search. A failure comes with the subject as its plan sets it up.
    pub(super) fn replay(
        &self,
        case: &KeptCase,
        SearchContext { job, observer }: SearchContext<'_>,
    ) -> Result<Replay<(KeptRun, S)>, Failure> {
        let kept = match self.scenarios.get(&case.path) {
            Some(plan) => Some(KeptPlan::new(plan.clone(), case.known.clone())),
            None => read_kept(case).map_err(with_remedy(job))?,
        };
        let Some(mut kept) = kept else {
            return Ok(match self.declared {
                None => Replay::Inconclusive("not run, since it is no plan".to_owned()),
                Some(_) => Replay::Foreign,
            });
        };
        let Some(subject) = (self.subject_for)(&mut kept)? else {
            return Ok(Replay::Foreign);
        };
        let note = |why| {
            let path = outside::path(&case.path);
            observer.note(&format!("the original of {path} is not run, since {why}"));
        };
        if let Some(declared) = &self.declared
            && let Some(skipped) = kept.restrict(declared, note)
        {
            return Ok(skipped);
        }
        let expect = kept.plan.expect.as_ref();
        if expect.is_some_and(|expect| expect.verdict != Outcome::Valid) {
            let why = "not run, since it names its own verdict";
            return Ok(Replay::Inconclusive(why.to_owned()));
        }
        let may_be_of_another_program = self.declared.is_some()
            && !job.policy().has_own_cases
            && !self.scenarios.contains_key(&case.path);
        match kept.replay(&subject, Replaying::whole(job.threads())) {
            Ok((Replay::Stale(why), _)) if may_be_of_another_program => {
                Ok(Replay::Inconclusive(format!("stale: {why}")))
            }
            Ok((Replay::Failed(()), run))
                if may_be_of_another_program
                    && is_of_unsupported_dialect(&kept.plan, &run.observed, &self.dialects) =>
            {
                let why = "not run, since the program does not speak its dialect";
                Ok(Replay::Inconclusive(why.to_owned()))
            }
            Ok((replay, run)) => Ok(replay.map(|()| (run, subject))),
            Err(error @ RunError::Interrupted) => Ok(Replay::Inconclusive(error.to_string())),
            Err(error) => Err(error.into()),
        }
    }
}
