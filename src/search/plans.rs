//! The plans of a store, or of one dialect of a program, as the target of an engine.

use std::{path::PathBuf, rc::Rc, time::Duration};

use sibcheck_base::{
    numbers::count,
    outside::{self, Outside},
};
use sibcheck_campaign::{
    Assumptions, Breach, Campaign, CampaignState, FailureOrigin, FirstFailure, Purpose, RunError,
    Subject, kept,
    schedule::{ScheduleRequest, Sizes},
};
use sibcheck_engine::{
    Account, Engine, FailureClass, Identity, KeptCase, Progress, Replay, Shard, ShouldStop,
    StopRule, Target,
};
use sibcheck_results::{Basis, RowState, SubjectResult, exit::Failure};
use sibcheck_simulator::plans::{Guarantee, Plan, Shape};

use super::{SearchContext, kept::KeptPlans, pool_folder::PoolFolder};
use crate::{
    finding::{FindingHandler, PlanFinding},
    job::Job,
    observer::SavedRuns,
};

/// A store, or one dialect of a program.
pub(super) struct NamedSubject<S> {
    pub(super) subject: Rc<S>,
    /// The name of the store or dialect.
    pub(super) name: String,
    /// That of a program; empty for a store.
    pub(super) command_line: String,
}

/// A failing plan, and the undeclared guarantees that it needs once it is identified.
pub(super) struct PlanFailure<S> {
    first: FirstFailure,
    needs: Assumptions,
    /// If it is that of a kept case: which plan failed, and the subject as that sets it up.
    kept: Option<(String, S)>,
}

/// The kept and the new plans of a subject.
pub(super) struct Plans<'a, S> {
    context: SearchContext<'a>,
    under_test: NamedSubject<S>,
    /// Which plans are run.
    pub(super) campaign: Campaign,
    /// What they demand although it was not declared.
    pub(super) assumptions: Assumptions,
    /// The guesses that its findings need.
    pub(super) refuted: Vec<Guarantee>,
    /// Whether a finding was due to the default date, at which no further run would mean anything.
    pub(super) is_date_wrong: bool,
    kept: KeptPlans<'a, S>,
    pool_folder: Option<PoolFolder>,
    /// Whether a node has failed. Each further failure would leave the node's folder behind.
    has_node_failure: bool,
}

impl<'a, S: Subject> Plans<'a, S> {
    /// Announces the search, and returns its engine. The job completes the request.
    pub(super) fn begin(
        context: SearchContext<'a>,
        rule: &StopRule,
        under_test: NamedSubject<S>,
        state: CampaignState,
        mut request: ScheduleRequest,
        mut kept: KeptPlans<'a, S>,
    ) -> Result<Engine<Self>, Failure> {
        let job = context.job;
        request.shard = job.share();
        request.skipped_sources.clone_from(&job.skipped_sources);
        if let Some(rounds) = request.runs.iter().max() {
            job.share_of(*rounds)?;
        } else if request.shard != Shard::WHOLE {
            return Err(Failure::usage(format!(
                "--shard {} of a program needs --runs: how many runs fit in the time limit differs from machine to machine",
                request.shard
            )));
        }
        let shape = state.shape.clone();
        let cases = std::mem::take(&mut kept.cases);
        let mut plans = Self {
            campaign: Campaign::new(
                &*under_test.subject,
                state,
                request,
                rule.clone(),
                job.threads(),
            ),
            context,
            under_test,
            assumptions: Assumptions::default(),
            refuted: Vec::new(),
            is_date_wrong: false,
            kept,
            pool_folder: None,
            has_node_failure: false,
        };
        if job.policy().plans_runs {
            context.observer.announce(&format!(
                "checking {}: {}",
                plans.title(),
                announcement(&plans.campaign)
            ));
        }
        plans.open_files(&shape)?;
        Ok(Engine::new(plans, rule.clone(), cases))
    }

    /// The subject's name in progress lines.
    fn title(&self) -> String {
        let NamedSubject {
            name, command_line, ..
        } = &self.under_test;
        match command_line.as_str() {
            "" => name.clone(),
            command => format!("{} (dialect {})", Outside(command), Outside(name)),
        }
    }

    /// Opens the plan pool for these bounds, and asks for the first run if that is to be saved.
    pub(super) fn open_files(&mut self, shape: &Shape) -> Result<(), Failure> {
        let SearchContext { job, observer } = self.context;
        let NamedSubject {
            subject,
            name,
            command_line,
        } = &self.under_test;
        if job.save_first {
            subject.watch(self.campaign.first_plan(&**subject));
        }
        if let Some(root) = job.pool_folder() {
            let replaces_disks = self.campaign.request().replaces_disks;
            let folder = PoolFolder::open(
                &root,
                (name, command_line),
                subject.capabilities().built_in,
                shape,
                replaces_disks,
            )?;
            self.campaign.pool().saved = folder.saved_plans(observer);
            self.pool_folder = Some(folder);
        }
        Ok(())
    }

    /// Saves the plans that the pool has got.
    pub(super) fn save_pool(&mut self) -> Result<(), Failure> {
        let added = std::mem::take(&mut self.campaign.pool().added);
        let Some(folder) = &self.pool_folder else {
            return Ok(());
        };
        added.into_iter().try_for_each(|plan| {
            let mut plan = self.under_test.subject.with_setup(plan);
            plan.setup.assumes = self.assumptions.used_by(&plan);
            folder.add(&plan)
        })
    }

    /// Returns the error that has ended the search, for a result that cannot report it.
    pub(super) fn take_error(&mut self) -> Result<(), Failure> {
        self.campaign
            .error
            .take()
            .map_or(Ok(()), |error| Err(error.into()))
    }

    /// The result of the runs so far, without a finding.
    fn summary(&self, elapsed: Duration) -> SubjectResult {
        let CampaignState { shape, tally, .. } = self.campaign.state();
        SubjectResult {
            store: self.under_test.subject.capabilities().built_in,
            shape: shape.clone(),
            runs: self.campaign.planned_runs(),
            tally: tally.clone(),
            elapsed,
            saved_first: None,
            program: None,
            proof: None,
            requested_faults: Vec::new(),
            limits: self.context.job.limits.unwrap_or_default(),
            basis: Basis {
                inferred_faults: if self.context.job.has_optional_faults {
                    shape.faults.clone()
                } else {
                    Vec::new()
                },
                other_runs: self.campaign.other_runs(),
                fewest_runs: Some(self.campaign.request().sizes.fewest_runs(shape)),
                ..Basis::default()
            },
        }
    }

    /// Completes a result if its runs have passed: with what the time has left out, and with the first run if that is wanted.
    pub(super) fn complete_passed(&self, checked: &mut SubjectResult) {
        let campaign = &self.campaign;
        if checked.proof.is_some() || campaign.error.is_some() || campaign.request().policy.is_small
        {
            return;
        }
        let unreached = campaign.unreached_levels();
        if !unreached.is_empty() && !campaign.rule.interrupt.is_raised() {
            let detail = format!(
                "--for has left no time for a run at these: {}; raise it",
                unreached.join(", ")
            );
            checked
                .basis
                .unproven
                .push(RowState::NotTested.row("fault levels", detail));
        }
        let left_out = campaign.left_out(&*self.under_test.subject);
        checked.tally.volume.note_left_out(&left_out);
        if !left_out.is_empty() {
            checked
                .basis
                .warnings
                .insert(0, format!("no time for: {}", left_out.join(", ")));
        }
        if !campaign.rule.interrupt.is_raised() {
            checked.basis.was_ended_by_time = campaign.progress().default_time.is_some();
            checked.saved_first = self.context.job.save_first.then(|| self.save_first());
        }
    }

    /// Runs the plan of a probe in which a node has failed without any fault. No other run may have the time to show that.
    fn repeat_failed_probe(&mut self) -> Option<PlanFailure<S>> {
        let subject = &*self.under_test.subject;
        let shape = &self.campaign.state().shape;
        let plan = Plan {
            // A probe may demand more than the program promises.
            claim: shape.claim,
            replica_monotonic: shape.replica_monotonic,
            ..subject.take_failed_probe()?
        };
        if plan.time != shape.time || plan.nodes != shape.nodes || plan.program != shape.program {
            return None;
        }
        let observed = match subject.run(&plan, Purpose::Search) {
            Ok(observed) if observed.is_violation() || observed.breakdown().is_some() => observed,
            Ok(_) | Err(RunError::Interrupted) => return None,
            Err(error) => {
                self.campaign.error = Some(error);
                return None;
            }
        };
        let first = FirstFailure {
            seed: self.campaign.state().seed,
            plan,
            observed,
            command: String::new(),
        };
        #[cfg(feature = "programs")]
        let first = FirstFailure {
            command: self.context.job.to_string(),
            ..first
        };
        self.campaign.count_failure(&first);
        Some(PlanFailure {
            first,
            needs: Assumptions::default(),
            kept: None,
        })
    }

    /// Saves the first run of the lowest fault level.
    fn save_first(&self) -> Result<PathBuf, String> {
        let campaign = &self.campaign;
        let subject = &*self.under_test.subject;
        let (first, observed) = campaign
            .first_run(subject)
            .map_err(|error| error.to_string())?;
        let seed = campaign
            .state()
            .seed
            .wrapping_add(campaign.request().rounds().start);
        self.context
            .observer
            .save(&SavedRuns::single(subject, seed, &first, &observed))
    }
}

/// Whether an engine has a result. Planned runs have none until they are finished.
pub(super) fn has_result<S: Subject>(engine: &Engine<Plans<'_, S>>) -> bool {
    !engine.target.campaign.request().policy.plans_runs || engine.progress().is_finished
}

/// Takes the results of an engine: one for each finding, or one if there is none. `explain` adds what a finding rests on.
pub(super) fn take_results<S: Subject>(
    engine: &mut Engine<Plans<'_, S>>,
    explain: impl Fn(&mut SubjectResult, &mut PlanFinding),
) -> Vec<SubjectResult> {
    let elapsed = engine.progress().elapsed;
    let plans = &engine.target;
    if engine.groups.is_empty() {
        return vec![plans.summary(elapsed)];
    }
    let mut results = Vec::new();
    for group in engine.groups.drain(..) {
        let mut checked = plans.summary(elapsed);
        let mut finding = group.finding;
        if group.runs > 1 {
            finding
                .proof
                .notes
                .push(format!("{} runs showed this anomaly", group.runs));
        }
        explain(&mut checked, &mut finding);
        let PlanFinding {
            mut proof, kept, ..
        } = finding;
        if let Some(which) = kept {
            // It has bounds of its own.
            let plan = &proof.shrunk.plan;
            if let Some(dialect) = &plan.program
                && plan.program != checked.shape.program
            {
                checked.shape = Shape::of_program(dialect.clone(), plan.nodes);
            }
            checked.shape.claim = plan.claim;
            proof
                .notes
                .push(format!("this is {which}; --no-kept skips it"));
            checked.basis.is_of_kept_plan = true;
        }
        checked.proof = Some(proof);
        results.push(checked);
    }
    results
}

/// A phrase on how much a check will run.
fn announcement(campaign: &Campaign) -> String {
    let CampaignState { shape, levels, .. } = campaign.state();
    let request = campaign.request();
    let mut runs = match campaign.planned_runs() {
        runs if request.policy.is_small => count(runs, "small run"),
        _ if request.runs.is_empty() => "as many runs as fit in the time".to_owned(),
        runs => count(runs, "run"),
    };
    if levels.len() > 1 {
        runs = format!("{runs}, at {} fault levels", levels.len());
    }
    let size = match request.sizes {
        Sizes::Fixed => format!(
            "each with {} by {}",
            count(shape.operations.into(), "operation"),
            count(shape.clients.into(), "client")
        ),
        _ => "of varying size,".to_owned(),
    };
    format!("{runs}, {size} on {}", count(shape.nodes.into(), "node"))
}

impl<S: Subject> Target for Plans<'_, S> {
    type Failure = PlanFailure<S>;
    type Finding = PlanFinding;
    type Error = Failure;

    fn replay(&mut self, case: &KeptCase) -> Result<Replay<Self::Failure>, Failure> {
        let path = outside::path(&case.path);
        let _task = self
            .context
            .observer
            .begin_task(&format!("replaying {path}"));
        let replay = self.kept.replay(case, self.context)?;
        Ok(replay.map(|(run, subject)| {
            let variant = run.variant.map_or_default(|variant| variant + " of ");
            let mut first = FirstFailure {
                seed: run.plan.network.seed,
                plan: run.plan,
                observed: run.observed,
                command: String::new(),
            };
            #[cfg(feature = "programs")]
            {
                let only = crate::job::flag("only", &case.path.to_string_lossy());
                first.command = format!("sibcheck replay{}{only}", self.kept.flags);
            }
            PlanFailure {
                first,
                needs: Assumptions::default(),
                kept: Some((format!("{variant}the kept plan {path}"), subject)),
            }
        }))
    }

    /// Runs the queued rounds, however long that takes: to stop by the clock would change the order of runs.
    fn run(&mut self, _: ShouldStop<'_>) -> Result<Vec<Self::Failure>, Failure> {
        let SearchContext { job, observer } = self.context;
        let has_total = job.policy().plans_runs && !self.campaign.request().runs.is_empty();
        let mut on_run = observer.begin_runs(
            &self.title(),
            has_total.then(|| self.campaign.planned_runs()),
        );
        on_run(self.campaign.counted_runs(), self.campaign.other_runs());
        let failures = self.campaign.advance(&*self.under_test.subject, on_run);
        for why in self.campaign.pool().skipped.drain(..) {
            observer.note(&why);
        }
        // A check's own runs come first, since they may show a graver failure. An open search has no end to wait for.
        if failures.is_empty() && (self.campaign.progress().is_finished || !job.policy().plans_runs)
        {
            return Ok(self.repeat_failed_probe().into_iter().collect());
        }
        let failure = |mut first: FirstFailure| {
            #[cfg(feature = "programs")]
            match &self.campaign.origin {
                // No seed alone gives the plans of an open search, nor those that follow from earlier runs.
                _ if !job.policy().plans_runs => first.command = job.to_string(),
                Some(FailureOrigin { bounds: None, .. }) => {
                    // Only the runs of a program depend on their shard.
                    let is_program = first.plan.store.is_none();
                    first.command = Job {
                        runs: self.campaign.runs_to_repeat(),
                        shard: if is_program { job.shard } else { Shard::WHOLE },
                        ..job.clone()
                    }
                    .to_string();
                }
                _ => {}
            }
            PlanFailure {
                first,
                needs: Assumptions::default(),
                kept: None,
            }
        };
        Ok(failures.into_iter().map(failure).collect())
    }

    fn identify(&mut self, PlanFailure { first, needs, kept }: &mut Self::Failure) -> Identity {
        if kept.is_none() {
            *needs = self.assumptions.needed_by(
                &*self.under_test.subject,
                &mut first.plan,
                &mut first.observed,
            );
        }
        let mut identity = kept::identity(&first.observed);
        identity
            .causes
            .extend(needs.guarantees.iter().map(Guarantee::to_string));
        identity
    }

    fn follow_up(
        &mut self,
        PlanFailure { first, needs, kept }: Self::Failure,
        identity: &mut Identity,
    ) -> PlanFinding {
        let SearchContext { job, observer } = self.context;
        let handler = FindingHandler {
            observer,
            shrink_for: job.shrink_for,
        };
        let (which, own_subject) = kept.unzip();
        if which.is_some() {
            self.campaign.count_failure(&first);
        }
        let subject = own_subject.as_ref().unwrap_or(&self.under_test.subject);
        let finding = handler.follow_up(subject, self.campaign.jobs, &first, needs, which);
        let proof = &finding.proof;
        let guesses = &finding.needs.guarantees;
        self.campaign
            .rule
            .account
            .add(Account::SHRINKING, proof.shrunk.tries, Duration::ZERO);
        self.refuted.extend(guesses);
        self.is_date_wrong |= guesses.contains(&Guarantee::PastDate);
        if guesses.is_empty() {
            identity.causes = kept::identity(&first.observed).causes;
            identity.causes.extend(kept::anomalies(&*proof.run.history));
            self.has_node_failure |= first
                .observed
                .breach
                .as_ref()
                .is_some_and(Breach::is_breakdown);
        } else {
            // The same anomaly without a guess is a finding of its own.
            identity.class = FailureClass::Conditional;
            identity.causes = guesses.iter().map(Guarantee::to_string).collect();
        }
        finding
    }

    fn progress(&self) -> Progress {
        let mut progress = self.campaign.progress();
        progress.is_finished |= self.has_node_failure || self.is_date_wrong;
        progress
    }
}
