//! A subject whose runs all have the same extra faults, so that a finding is replayed, shrunk and saved with them.

use std::num::NonZeroU32;

use sibcheck_base::interrupt::Interrupt;
use sibcheck_simulator::plans::{ExtraFault, NetworkKind, Plan, PlanFile, Shape};

use crate::{Observed, Purpose, RunError, Subject, reproduce::Finding};

/// A subject with extra faults.
pub struct WithExtraFaults<'a, S> {
    subject: &'a S,
    /// The faults.
    pub faults: Vec<ExtraFault>,
}

impl<'a, S: Subject> WithExtraFaults<'a, S> {
    /// Gives the runs of a subject these faults in place of its own.
    pub fn new(subject: &'a S, faults: &[ExtraFault]) -> Self {
        Self {
            subject,
            faults: faults.to_vec(),
        }
    }

    /// Removes each fault that the finding of a plan's run does not need, the last one first. Each costs a run.
    pub fn remove_needless(&mut self, plan: &Plan, observed: &mut Observed, interrupt: &Interrupt) {
        for at in (0..self.faults.len())
            .rev()
            .take_while(|_| !interrupt.is_raised())
        {
            let fault = self.faults.remove(at);
            let is_alike = |run: &Observed| {
                Finding::of(observed).is_some_and(|finding| finding.occurs_in(run))
            };
            match self.run(plan, Purpose::Repeat).ok().filter(is_alike) {
                Some(run) => *observed = run,
                None => self.faults.insert(at, fault),
            }
        }
    }
}

impl<S: Subject> Subject for WithExtraFaults<'_, S> {
    type Shown = S::Shown;
    const IS_DETERMINISTIC: bool = S::IS_DETERMINISTIC;

    fn name(&self) -> String {
        self.subject.name()
    }

    fn built_in(&self) -> Option<sibcheck_stores::Store> {
        self.subject.built_in()
    }

    fn command_of_run(&self, seed: u64, shape: &Shape) -> String {
        self.subject.command_of_run(seed, shape)
    }

    fn origin(&self, seed: u64, shape: &Shape) -> String {
        self.subject.origin(seed, shape)
    }

    fn plan_file(&self, plan: Plan) -> PlanFile {
        let mut file = self.subject.plan_file(plan);
        file.setup.extra_faults.clone_from(&self.faults);
        file.setup
            .extra_faults
            .retain(|fault| fault.node < file.plan.nodes);
        file
    }

    fn network(&self) -> NetworkKind {
        self.subject.network()
    }

    fn has_long_runs(&self) -> bool {
        self.subject.has_long_runs()
    }

    fn next_run(&self) -> u64 {
        self.subject.next_run()
    }

    fn known(&self) -> Self::Shown {
        let known = self.subject.known();
        S::with_extra_faults(&known, &self.faults).unwrap_or(known)
    }

    fn learn(&self, learned: Self::Shown) {
        self.subject.learn(learned);
    }

    fn attempt(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        known: &Self::Shown,
    ) -> Result<(Observed, Self::Shown), RunError> {
        self.subject.attempt(plan, purpose, number, known)
    }

    fn max_down(&self) -> Option<NonZeroU32> {
        self.subject.max_down()
    }

    fn was_in_real_time(learned: &Self::Shown) -> bool {
        S::was_in_real_time(learned)
    }

    fn end_of_shrinking(&self) {
        self.subject.end_of_shrinking();
    }
}
