//! Decides whether a failure depends on guarantees that were only assumed.

use sibcheck_checkers::Claim;
use sibcheck_simulator::{
    plans::{Guarantee, Plan, weak_level_of},
    simulation::FaultName,
    workloads::Dialect,
};

use super::{ObservedRun, Purpose, RunError, Subject, isolation};

/// What plans demand of a subject although it was neither declared nor observed.
#[derive(Clone, Debug, Default)]
pub struct Assumptions {
    /// The assumed guarantees.
    pub guarantees: Vec<Guarantee>,
    /// The faults that the subject must survive without them.
    pub certain_faults: Vec<FaultName>,
}

impl Assumptions {
    /// The assumptions of a saved plan. Shrinking may have turned an assumed fault into another one that takes a node down.
    pub fn of_saved(guarantees: Vec<Guarantee>) -> Self {
        let is_certain = |fault: &FaultName| {
            !fault.loses_disks()
                && !matches!(
                    fault,
                    FaultName::PowerLoss | FaultName::Crash | FaultName::Stop | FaultName::Pause
                )
        };
        Self {
            guarantees,
            certain_faults: FaultName::ALL.into_iter().filter(is_certain).collect(),
        }
    }

    /// Runs a saved plan, and leaves only the assumptions that its failure needs.
    ///
    /// # Errors
    ///
    /// As [`Subject::run`].
    pub fn replay(
        subject: &impl Subject,
        plan: &mut Plan,
        purpose: Purpose,
    ) -> Result<ObservedRun, RunError> {
        let store = subject.capabilities().built_in;
        if let Some(level) = store.and_then(weak_level_of)
            && plan.expect.is_none()
        {
            plan.declare_isolation(level);
        }
        let mut observed = subject.run(plan, purpose)?;
        let mut needs = Self::of_saved(std::mem::take(&mut plan.setup.assumes));
        if plan.lacks_isolation_level() && plan.expect.is_none() {
            observed.run.demand_all_levels();
            // A built-in store declares its level.
            needs
                .guarantees
                .extend(store.is_none().then_some(Guarantee::Isolation));
        }
        if observed.is_finding() {
            needs.narrow(subject, plan, &mut observed);
            plan.setup.assumes = needs.guarantees;
        }
        Ok(observed)
    }

    /// The guarantees that a plan demands. Recovery and the date are demanded by its run instead.
    pub fn used_by(&self, plan: &Plan) -> Vec<Guarantee> {
        let is_used = |guarantee: &Guarantee| {
            *guarantee == Guarantee::Quorum && plan.claim == Claim::Quorum
                || *guarantee == Guarantee::Isolation && plan.lacks_isolation_level()
                || *guarantee == Guarantee::Decrements && plan.program == Some(Dialect::PN_COUNTER)
                || plan
                    .faults
                    .iter()
                    .any(|fault| guarantee.permits(fault.what.name()))
        };
        self.guarantees.iter().copied().filter(is_used).collect()
    }

    /// Removes the guarantees from a failing plan that its failure does not need, and returns the others. This mostly takes
    /// one to four runs.
    #[must_use]
    pub fn needed_by(
        &self,
        subject: &impl Subject,
        plan: &mut Plan,
        observed: &mut ObservedRun,
    ) -> Self {
        self.prefer_crashes(subject, plan, observed);
        let mut needed = Self {
            guarantees: self.used_by(plan),
            ..self.clone()
        };
        needed.guarantees.extend(
            self.guarantees
                .iter()
                .filter(|guarantee| matches!(guarantee, Guarantee::Recovery | Guarantee::PastDate)),
        );
        needed.narrow(subject, plan, observed);
        needed
    }

    /// Replaces assumed power losses by crashes, if the subject may get those and the plan still fails.
    fn prefer_crashes(&self, subject: &impl Subject, plan: &mut Plan, observed: &mut ObservedRun) {
        let assumes = |fault| self.guarantees.contains(&Guarantee::Survives(fault));
        let may_crash =
            assumes(FaultName::Crash) || self.certain_faults.contains(&FaultName::Crash);
        if !assumes(FaultName::PowerLoss) || !may_crash {
            return;
        }
        let mut milder = plan.clone();
        for fault in &mut milder.faults {
            if let Some(crash) = fault.what.crash_for_power_loss() {
                fault.what = crash;
            }
        }
        if milder != *plan
            && let Ok(run) = subject.run(&milder, Purpose::Repeat)
            && run.is_finding()
            && run.lacks_recovery() == observed.lacks_recovery()
        {
            (*plan, *observed) = (milder, run);
        }
    }

    /// Repeats [`Assumptions::needed_by`] for the shrunk plan. Shrinking may have replaced an assumed fault by a milder
    /// one, which is no more certain.
    pub fn narrow(&mut self, subject: &impl Subject, plan: &mut Plan, observed: &mut ObservedRun) {
        let assumes_decrements =
            self.remove(Guarantee::Decrements) && needs_decrements(subject, plan, observed);
        let assumes_isolation =
            self.remove(Guarantee::Isolation) && isolation::narrow(plan, observed);
        let assumes_recovery = self.remove(Guarantee::Recovery);
        let assumes_date = self.remove(Guarantee::PastDate);
        self.narrow_plan(subject, plan, observed);
        self.guarantees
            .extend(assumes_decrements.then_some(Guarantee::Decrements));
        // Without the assumed faults, the run may violate a weaker level.
        if assumes_isolation && isolation::narrow(plan, observed) {
            self.guarantees.push(Guarantee::Isolation);
        }
        if assumes_recovery && observed.lacks_recovery() {
            self.guarantees.push(Guarantee::Recovery);
        }
        if assumes_date && subject.fails_only_in_the_past(plan) {
            self.guarantees.insert(0, Guarantee::PastDate);
        }
    }

    /// Removes a guarantee, and returns whether it was assumed.
    fn remove(&mut self, guarantee: Guarantee) -> bool {
        let was_assumed = self.guarantees.contains(&guarantee);
        self.guarantees.retain(|other| *other != guarantee);
        was_assumed
    }

    /// Narrows the assumed faults and the claim.
    fn narrow_plan(&mut self, subject: &impl Subject, plan: &mut Plan, observed: &mut ObservedRun) {
        let is_claim = |guarantee: &Guarantee| *guarantee == Guarantee::Quorum;
        let lacks_recovery = observed.lacks_recovery();
        let is_alike =
            |run: &ObservedRun| run.is_finding() && (lacks_recovery || !run.lacks_recovery());
        if !self.guarantees.iter().all(is_claim) {
            let mut certain = plan.clone();
            certain
                .faults
                .retain(|fault| self.certain_faults.contains(&fault.what.name()));
            let run = if certain.faults == plan.faults {
                Some(observed.clone())
            } else {
                subject.run(&certain, Purpose::Repeat).ok()
            };
            let used = self.used_by(plan);
            if let Some(run) = run.filter(is_alike) {
                (*plan, *observed) = (certain, run);
                self.guarantees.retain(is_claim);
            } else if !used.iter().all(is_claim) {
                self.guarantees = used;
            }
        }
        if self.guarantees.iter().any(is_claim) {
            let weaker = Plan {
                claim: Claim::Eventual,
                violated: None,
                ..plan.clone()
            };
            let run = observed.run.against(&weaker).map(|run| ObservedRun {
                run,
                ..observed.clone()
            });
            // A run that has ended at its violation lacks the final reads, which may violate the weaker claim.
            let has_final_reads = observed
                .run
                .operations()
                .nth(observed.run.record.first_final_read)
                .is_some();
            let run = match run.filter(is_alike) {
                None if !has_final_reads => {
                    subject.run(&weaker, Purpose::Repeat).ok().filter(is_alike)
                }
                run => run,
            };
            if let Some(run) = run {
                (*plan, *observed) = (weaker, run);
                self.guarantees.retain(|guarantee| !is_claim(guarantee));
            }
        }
    }
}

/// Whether the plan of a counter passes if all its numbers are positive. Otherwise it gets those numbers.
fn needs_decrements(subject: &impl Subject, plan: &mut Plan, observed: &mut ObservedRun) -> bool {
    if plan.program != Some(Dialect::PN_COUNTER) {
        return false;
    }
    let mut growing = Plan {
        program: Some(Dialect::G_COUNTER),
        violated: None,
        ..plan.clone()
    };
    for value in &mut growing.values {
        if let Some(number) = value.as_i64() {
            *value = number.unsigned_abs().into();
        }
    }
    match subject.run(&growing, Purpose::Repeat) {
        Ok(run) if run.is_finding() && run.lacks_recovery() == observed.lacks_recovery() => {
            (*plan, *observed) = (growing, run);
            false
        }
        _ => true,
    }
}
