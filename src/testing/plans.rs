//! Connects the target for plans to a Rust test.

use std::{path::Path, time::Duration};

use sibcheck_base::interrupt::Interrupt;
use sibcheck_campaign::{
    CampaignOn, Effort, Evidence, FirstFailure, Subject, Tally,
    kept::{KeptFailure, KeptPlan},
    target::{Frontend, PlanSchedule, Plans, ShrunkFailure},
};
use sibcheck_search::{
    KeptCase, Progress, Replay, ShouldStop,
    rust_test::{Ending, RUNS, SEED, given, read_case, unreadable},
};
use sibcheck_simulator::plans::{PlanFile, Shape};

use super::{Check, Outcome, Problem, plan_text};

/// How long a violation is shrunk at most.
const SHRINKING: Duration = Duration::from_secs(10);

/// Sets the subject up for a kept plan, which it may adapt.
type SubjectFor<'a, S> = &'a dyn Fn(&mut KeptPlan) -> Result<S, Problem>;

/// All runs of a campaign in one turn.
struct AllRuns<'s, S: Subject> {
    campaign: CampaignOn<'s, S>,
    is_finished: bool,
}

impl<'s, S: Subject> PlanSchedule<'s> for AllRuns<'s, S> {
    type Subject = S;
    type Error = Problem;

    fn campaign(&self) -> &CampaignOn<'s, S> {
        &self.campaign
    }

    fn campaign_mut(&mut self) -> &mut CampaignOn<'s, S> {
        &mut self.campaign
    }

    fn run(&mut self, _: ShouldStop<'_>) -> Result<Vec<FirstFailure>, Problem> {
        self.is_finished = true;
        let found = self.campaign.run(&Interrupt::default(), |_, _| {});
        Ok(found.map_err(Problem::unknown)?.into_iter().collect())
    }

    fn progress(&self) -> Progress {
        Progress {
            is_finished: self.is_finished,
            ..Progress::default()
        }
    }
}

/// Reads the kept plans of a test, and turns its findings into problems.
struct Test<'a, S> {
    check: &'a Check,
    shape: Shape,
    jobs: usize,
    subject_for: SubjectFor<'a, S>,
}

impl<S: Subject> Frontend<S, Problem> for Test<'_, S> {
    type Finding = Problem;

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
        mut campaign: CampaignOn<'_, S>,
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
        campaign.effort = Effort::Planned;
        campaign.jobs = std::thread::available_parallelism().map_or(1, usize::from);
        for level in &mut campaign.rungs {
            level.planned = runs;
        }
        let test = Test {
            check: self,
            shape: campaign.shape.clone(),
            jobs: campaign.jobs,
            subject_for,
        };
        let mut plans = Plans::new(
            AllRuns {
                campaign,
                is_finished: false,
            },
            test,
        );
        plans.shrink_for = self.shrink_for.or(Some(SHRINKING));
        let campaign = match self.folders.search(plans, Problem::unknown)? {
            Ending::Passed(plans) => plans.schedule.campaign,
            Ending::Found(kept, problem) => {
                return Err(Problem {
                    text: kept + &problem.text,
                    ..problem
                });
            }
            Ending::Outdated(kept) => return Err(Problem::new(Outcome::Unknown, kept)),
        };
        let optional: &[_] = if self.faults.is_some() {
            &[]
        } else {
            &campaign.shape.faults
        };
        let evidence = Evidence::new(campaign.coverage(), optional);
        if evidence.outcome() == Outcome::Valid {
            return Ok(campaign.tally);
        }
        let mut reasons = evidence.untested();
        reasons.extend(campaign.tally.unknown.into_keys());
        Err(Problem::unknown(reasons.join("; ")))
    }
}
