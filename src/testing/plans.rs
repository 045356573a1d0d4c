//! Plans as the target of a Rust test.

use std::{path::Path, time::Duration};

use sibcheck_base::interrupt::Interrupt;
use sibcheck_campaign::{
    CampaignOn, Effort, FirstFailure, Gap, Subject, Tally, kept, reproduce_and_shrink,
};
use sibcheck_search::{Identity, Progress, Replay, ShouldStop, Target};
use sibcheck_simulator::plans::PlanFile;

use super::{Check, Outcome, Problem, RUNS, SEED, given, read_case, unreadable};

/// How long a violation is shrunk at most.
const SHRINKING: Duration = Duration::from_secs(10);

/// Sets the subject up for a kept plan.
type SubjectFor<'a, S> = &'a dyn Fn(&PlanFile) -> Result<S, Problem>;

struct Plans<'a, 's, S: Subject> {
    check: &'a Check,
    campaign: CampaignOn<'s, S>,
    subject_for: SubjectFor<'a, S>,
    is_finished: bool,
}

impl<S: Subject> Target for Plans<'_, '_, S> {
    /// With whether it is that of a kept plan.
    type Failure = (FirstFailure, bool);
    type Finding = Problem;
    type Error = Problem;

    fn replay(&mut self, case: &Path) -> Result<Replay<Self::Failure>, Problem> {
        let (text, shape) = (read_case(case)?, &self.campaign.shape);
        // A test may make several checks.
        if !text.contains("\"sibcheck_plan\"") {
            return Ok(Replay::Foreign);
        }
        let file = PlanFile::read(&text).map_err(|error| unreadable(case, error))?;
        if file.plan.program != shape.program || file.plan.workload() != shape.workload() {
            return Ok(Replay::Foreign);
        }
        if let Some(skipped) = kept::unless_within(&file.plan, shape, &shape.faults) {
            return Ok(skipped);
        }
        let replay = kept::replay(&(self.subject_for)(&file)?, file, String::new());
        Ok(replay
            .map_err(Problem::unknown)?
            .map(|failure| (failure, true)))
    }

    fn run(&mut self, _: ShouldStop<'_>) -> Result<Vec<Self::Failure>, Problem> {
        self.is_finished = true;
        let found = self
            .campaign
            .run(&Interrupt::default(), |_, _| {})
            .map_err(Problem::unknown)?;
        Ok(found.into_iter().map(|failure| (failure, false)).collect())
    }

    fn identify(&mut self, (first, _): &mut Self::Failure) -> Identity {
        kept::identity(&first.observed)
    }

    fn follow_up(&mut self, (first, is_kept): Self::Failure, _: &mut Identity) -> Problem {
        let subject = self.campaign.subject;
        if is_kept {
            return self
                .check
                .problem(subject, first.seed, first.plan, &first.observed);
        }
        let shrunk = reproduce_and_shrink(
            subject,
            &first,
            Some(SHRINKING),
            &Interrupt::default(),
            &mut |_, _| {},
        );
        let (plan, observed) = shrunk.smallest.unwrap_or((first.plan, first.observed));
        let problem = self.check.problem(subject, first.seed, plan, &observed);
        Problem {
            text: format!("{}\n  repeat with: {}", problem.text, first.command),
            seed: Some(first.seed),
            ..problem
        }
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
