//! Plans as the target of a Rust test.

use std::{path::Path, time::Duration};

use sibcheck_base::interrupt::Interrupt;
use sibcheck_campaign::{
    CampaignOn, Effort, FirstFailure, Gap, Subject, Tally,
    kept::{self, KeptPlan},
    reproduce_and_shrink,
};
use sibcheck_search::{Identity, KeptCase, Progress, Replay, ShouldStop, Target};
use sibcheck_simulator::plans::PlanFile;

use super::{Check, Outcome, Problem, RUNS, SEED, given, plan_text, read_case, unreadable};

/// How long a violation is shrunk at most.
const SHRINKING: Duration = Duration::from_secs(10);

/// Sets the subject up for a kept plan, which it may adapt.
type SubjectFor<'a, S> = &'a dyn Fn(&mut KeptPlan) -> Result<S, Problem>;

struct Plans<'a, 's, S: Subject> {
    check: &'a Check,
    campaign: CampaignOn<'s, S>,
    subject_for: SubjectFor<'a, S>,
    is_finished: bool,
}

impl<S: Subject> Target for Plans<'_, '_, S> {
    /// With which plan of a kept case it is, if it is one.
    type Failure = (FirstFailure, Option<String>);
    type Finding = Problem;
    type Error = Problem;

    fn replay(&mut self, case: &KeptCase) -> Result<Replay<Self::Failure>, Problem> {
        // A test may make several checks.
        if !read_case(&case.path)?.contains("\"sibcheck_plan\"") {
            return Ok(Replay::Foreign);
        }
        let read = |path: &Path| {
            PlanFile::read(&read_case(path)?).map_err(|error| unreadable(path, error))
        };
        let shape = &self.campaign.shape;
        let is_own = |file: &PlanFile| {
            file.plan.program == shape.program && file.plan.workload() == shape.workload()
        };
        let original = case
            .original()
            .exists()
            .then(|| read(&case.original()))
            .transpose()?;
        let mut kept = KeptPlan {
            file: read(&case.path)?,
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
        let replay = kept
            .replay(&subject, self.campaign.jobs)
            .map_err(Problem::unknown)?;
        Ok(replay.map(|failure| {
            (
                failure.first,
                Some(failure.variant.unwrap_or_else(|| "the plan".to_owned())),
            )
        }))
    }

    fn run(&mut self, _: ShouldStop<'_>) -> Result<Vec<Self::Failure>, Problem> {
        self.is_finished = true;
        let found = self
            .campaign
            .run(&Interrupt::default(), |_, _| {})
            .map_err(Problem::unknown)?;
        Ok(found.into_iter().map(|failure| (failure, None)).collect())
    }

    fn identify(&mut self, (first, _): &mut Self::Failure) -> Identity {
        kept::identity(&first.observed)
    }

    fn follow_up(&mut self, (first, variant): Self::Failure, _: &mut Identity) -> Problem {
        let subject = self.campaign.subject;
        if let Some(variant) = variant {
            let problem = self
                .check
                .problem(subject, first.seed, first.plan, &first.observed);
            return Problem {
                text: format!("{}\n  this is {variant} of the kept case", problem.text),
                ..problem
            };
        }
        let shrunk = reproduce_and_shrink(
            subject,
            &first,
            Some(self.check.shrink_for.unwrap_or(SHRINKING)),
            &Interrupt::default(),
            &mut |_, _| {},
        );
        let original = plan_text(subject, first.plan.clone());
        let (plan, observed) = shrunk.smallest.unwrap_or((first.plan, first.observed));
        let problem = self.check.problem(subject, first.seed, plan, &observed);
        let problem = Problem {
            text: format!("{}\n  repeat with: {}", problem.text, first.command),
            seed: Some(first.seed),
            ..problem
        };
        self.check.keep(problem, Some(&original))
    }

    fn progress(&self) -> Progress {
        Progress {
            is_finished: self.is_finished,
            ..Progress::default()
        }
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
        let runs = given(RUNS)?.or(self.runs).unwrap_or(usual_runs);
        campaign.seed = given(SEED)?.or(self.seed).unwrap_or(campaign.seed);
        campaign.effort = Effort::Planned;
        campaign.jobs = std::thread::available_parallelism().map_or(1, usize::from);
        for level in &mut campaign.rungs {
            level.planned = runs;
        }
        let Plans { campaign, .. } = self.search(Plans {
            check: self,
            campaign,
            subject_for,
            is_finished: false,
        })?;
        // Faults that somebody asked for must have had an effect.
        let is_optional =
            |gap: &Gap| self.faults.is_none() && matches!(gap, Gap::Faults(..) | Gap::Level(_));
        if let Some(gap) = campaign
            .coverage()
            .gaps()
            .iter()
            .find(|gap| !is_optional(gap))
        {
            return Err(Problem::unknown(gap));
        }
        if campaign.tally.outcome() == Outcome::Valid {
            return Ok(campaign.tally);
        }
        let reasons: Vec<&str> = campaign.tally.unknown.keys().map(String::as_str).collect();
        Err(Problem::unknown(reasons.join("; ")))
    }
}
