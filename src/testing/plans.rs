//! Connects the target for plans to a Rust test.

use std::{path::Path, time::Duration};

use sibcheck_base::interrupt::Interrupt;
use sibcheck_campaign::{
    CampaignState, Evidence, Origin, Search, Subject, Tally,
    kept::{KeptFailure, KeptPlan},
    schedule::Request,
    target::{Frontend, Plans, ShrunkFailure},
};
use sibcheck_search::{
    KeptCase, Replay, StopRule,
    rust_test::{Ending, RUNS, SEED, given, read_case, test_name, unreadable},
};
use sibcheck_simulator::plans::{PlanFile, Shape};

use super::{Check, Outcome, Problem, plan_text};

/// How long a violation is shrunk at most.
const SHRINKING: Duration = Duration::from_secs(10);

/// Sets the subject up for a kept plan, which it may adapt.
type SubjectFor<'a, S> = &'a dyn Fn(&mut KeptPlan) -> Result<S, Problem>;

/// Reads the kept plans of a test, and turns its findings into problems.
struct Test<'a, S> {
    check: &'a Check,
    shape: Shape,
    seed: u64,
    jobs: usize,
    subject_for: SubjectFor<'a, S>,
}

impl<S: Subject> Frontend<S> for Test<'_, S> {
    type Error = Problem;
    type Finding = Problem;

    fn command(&self, origin: Option<&Origin>) -> Option<String> {
        let runs = &origin.filter(|origin| origin.bounds.is_none())?.runs;
        let test = test_name().unwrap_or_default();
        Some(format!(
            "{SEED}={} {RUNS}={} cargo test {test}",
            self.seed,
            runs.last()?
        ))
    }

    fn replay(&self, case: &KeptCase) -> Result<Replay<(KeptFailure, S)>, Problem> {
        // A test may make several checks.
        if !read_case(&case.path)
            .map_err(Problem::unknown)?
            .contains("\"sibcheck_plan\"")
        {
            return Ok(Replay::Foreign);
        }
        let read = |path: &Path| {
            PlanFile::read(&read_case(path)?).map_err(|error| unreadable(path, error))
        };
        let shape = &self.shape;
        let is_own = |file: &PlanFile| {
            file.plan.program == shape.program && file.plan.workload() == shape.workload()
        };
        let original = case
            .original()
            .exists()
            .then(|| read(&case.original()))
            .transpose()
            .map_err(Problem::unknown)?;
        let mut kept = KeptPlan {
            file: read(&case.path).map_err(Problem::unknown)?,
            original: original.filter(is_own),
            known: case.known.clone(),
        };
        if !is_own(&kept.file) {
            return Ok(Replay::Foreign);
        }
        if let Some(skipped) = kept.restrict(shape, &shape.faults) {
            return Ok(skipped);
        }
        let subject = (self.subject_for)(&mut kept)?;
        let replay = kept.replay(&subject, self.jobs).map_err(Problem::unknown)?;
        Ok(replay.map(|failure| (failure, subject)))
    }

    fn finding(&mut self, subject: &S, failure: ShrunkFailure) -> Problem {
        let first = failure.first;
        let mut problem = self
            .check
            .problem(subject, first.seed, failure.plan, &failure.observed);
        if let Some(which) = failure.kept {
            problem.text = format!("{}\n  this is {which}", problem.text);
            return problem;
        }
        problem.text = format!("{}\n  repeat with: {}", problem.text, first.command);
        problem.seed = Some(first.seed);
        let (plan, original) = (problem.plan.as_deref(), plan_text(subject, first.plan));
        problem.text += &self
            .check
            .folders
            .keep(plan.unwrap_or_default(), Some(&original));
        problem
    }
}

impl Check {
    /// Runs the kept plans, each on the subject that `subject_for` makes for it, and then a campaign.
    pub(super) fn campaign<S: Subject>(
        &self,
        subject: &S,
        mut campaign: CampaignState,
        usual_runs: u64,
        subject_for: SubjectFor<'_, S>,
    ) -> Result<Tally, Problem> {
        let runs = given(RUNS)
            .map_err(Problem::unknown)?
            .or(self.runs)
            .unwrap_or(usual_runs);
        campaign.seed = given(SEED)
            .map_err(Problem::unknown)?
            .or(self.seed)
            .unwrap_or(campaign.seed);
        let jobs = std::thread::available_parallelism().map_or(1, usize::from);
        let mut request = Request::default();
        request.runs = vec![runs];
        let test = Test {
            check: self,
            shape: campaign.shape.clone(),
            seed: campaign.seed,
            jobs,
            subject_for,
        };
        let rule = StopRule::until_finding(Interrupt::default());
        let mut plans = Plans::new(
            subject,
            Search::new(subject, campaign, request, rule, jobs),
            test,
        );
        plans.shrink_for = self.shrink_for.or(Some(SHRINKING));
        let search = match self.folders.search(plans, Problem::unknown)? {
            Ending::Passed(plans) => match plans.search.error {
                Some(why) => return Err(Problem::unknown(why)),
                None => plans.search,
            },
            Ending::Found(kept, problem) => {
                return Err(Problem {
                    text: kept + &problem.text,
                    ..problem
                });
            }
            Ending::Outdated(kept) => return Err(Problem::new(Outcome::Unknown, kept)),
        };
        let campaign = search.campaign();
        let optional: &[_] = if self.faults.is_some() {
            &[]
        } else {
            &campaign.shape.faults
        };
        let evidence = Evidence::new(campaign.coverage(), optional);
        if evidence.outcome() == Outcome::Valid {
            return Ok(campaign.tally.clone());
        }
        let mut reasons = evidence.untested();
        reasons.extend(campaign.tally.unknown.keys().cloned());
        Err(Problem::unknown(reasons.join("; ")))
    }
}
