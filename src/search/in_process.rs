//! The search in nodes that run in this process.

use std::{path::Path, rc::Rc};

use sibcheck_campaign::{
    CampaignState, Subject, kept::KeptPlan, schedule::ScheduleRequest, single_level,
};
use sibcheck_engine::{Engine, Progress, Shard, StopRule};
use sibcheck_results::{CoverageRow, exit::Failure};
use sibcheck_simulator::{
    plans::{Plan, Shape},
    simulation::FaultName,
};

use super::{
    Results, SearchContext, SubjectSearch,
    kept::{KeptPlans, cases_in, declared, read_scenarios},
    plans::{NamedSubject, Plans, has_result, take_results},
};
use crate::{job::Job, subjects::scenario};

/// A built-in store, or the nodes of a Rust test.
pub(super) struct InProcessSearch<'a, S: Subject> {
    context: SearchContext<'a>,
    subject: S,
    shape: &'a Shape,
    /// The number of runs, unless only time limits them.
    runs: Option<u64>,
    /// The faults that were requested by name.
    pub(super) requested_faults: &'a [FaultName],
    /// The rows of what its plans do not have.
    pub(super) excluded: Vec<CoverageRow>,
    /// Whether a flag declares that it recovers.
    pub(super) declares_recovery: bool,
    /// Sets the subject up for a kept plan.
    pub(super) for_kept: fn(S, &Plan) -> S,
    kept_folder: &'a Path,
    /// `None` until it has begun.
    engine: Option<Engine<Plans<'a, S>>>,
}

impl<'a, S: Subject + Clone + 'a> InProcessSearch<'a, S> {
    pub(super) const fn new(
        context: SearchContext<'a>,
        subject: S,
        shape: &'a Shape,
        runs: Option<u64>,
        kept_folder: &'a Path,
    ) -> Self {
        Self {
            context,
            subject,
            shape,
            runs,
            requested_faults: &[],
            excluded: Vec::new(),
            declares_recovery: false,
            for_kept: |subject, _| subject,
            kept_folder,
            engine: None,
        }
    }

    fn begin(&self, rule: &StopRule) -> Result<Engine<Plans<'a, S>>, Failure> {
        let job = self.context.job;
        let shape = self.shape;
        let subject = self.subject.clone();
        let under_test = NamedSubject {
            subject: Rc::new(subject.clone()),
            name: subject.name(),
            command_line: String::new(),
        };
        let cases = cases_in(self.kept_folder, job)?;
        let scenarios = read_scenarios(&cases, job, |path| {
            let scenario =
                scenario::read_in_process(path, shape, scenario::SEED, self.context.observer)?;
            Ok(subject.with_setup(scenario.plan))
        })?;
        let for_kept = self.for_kept;
        let subject_for = move |kept: &mut KeptPlan| {
            let plan = &kept.plan;
            let is_own = match subject.capabilities().built_in {
                None => plan.program.is_none() && plan.workload() == shape.workload(),
                store => plan.store == store,
            };
            Ok(is_own.then(|| for_kept(subject.clone(), plan)))
        };
        let kept = KeptPlans {
            cases,
            scenarios,
            subject_for: Box::new(subject_for),
            declared: Some(declared(job, shape)),
            dialects: Vec::new(),
            flags: String::new(),
        };
        let levels = single_level(shape.faults.clone(), shape.bursts);
        let state = CampaignState::new(shape.clone(), levels, job.first_seed(0));
        let mut request = ScheduleRequest::default();
        request.policy = job.policy();
        request.runs.extend(self.runs);
        Plans::begin(self.context, rule, under_test, state, request, kept)
    }
}

impl<'a, S: Subject + Clone + 'a> SubjectSearch for InProcessSearch<'a, S> {
    fn progress(&self) -> Vec<Option<Progress>> {
        vec![self.engine.as_ref().map(Engine::progress)]
    }

    fn advance(&mut self, rule: &StopRule, _: usize) -> Result<(), Failure> {
        let engine = match &mut self.engine {
            Some(engine) => engine,
            None => self.engine.insert(self.begin(rule)?),
        };
        engine.advance()?;
        engine.target.save_pool()?;
        engine.target.take_error()
    }

    fn end_phase(&mut self, _rule: &StopRule, results: &mut Results) -> bool {
        let Some(mut engine) = self.engine.take() else {
            return false;
        };
        results.report.kept.append(&mut engine.kept);
        if has_result(&engine) {
            let job = self.context.job;
            for mut checked in take_results(&mut engine, |_, _| {}) {
                checked.requested_faults = self.requested_faults.to_vec();
                checked.basis.excluded.clone_from(&self.excluded);
                checked.basis.declares_recovery = self.declares_recovery;
                if checked.store.is_none() {
                    checked
                        .basis
                        .levels
                        .clone_from(&engine.target.campaign.state().levels);
                }
                engine.target.complete_passed(&mut checked);
                if job.share() != Shard::WHOLE {
                    // Shards are merged by their bounds.
                    checked.shape = self.shape.clone();
                }
                results.report.subjects.push(checked);
            }
            results.repeats.push(Job {
                runs: engine.target.campaign.runs_to_repeat(),
                ..job.clone()
            });
        }
        false
    }
}
