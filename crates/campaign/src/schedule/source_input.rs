//! What a source gets in order to make its plans.

use sibcheck_base::random::mixed;
use sibcheck_engine::SearchPolicy;
use sibcheck_simulator::{
    plans::{Plan, Shape},
    simulation::{FaultName, Purpose, Random},
};

use super::request::ScheduleRequest;
use crate::{ObservedFeatures, Planner, SubjectCapabilities, Volume};

/// The input of one call of a source.
pub(super) struct SourceInput<'a> {
    pub(super) subject: &'a dyn Planner,
    pub(super) capabilities: SubjectCapabilities,
    pub(super) features: ObservedFeatures,
    pub(super) request: &'a ScheduleRequest,
    /// The bounds of the highest fault level.
    pub(super) bounds: &'a Shape,
    /// The number of the source's earlier calls.
    pub(super) number: u64,
    pub(super) seed: u64,
    /// Whether it is one of its calls in the first rounds.
    pub(super) is_first_call: bool,
    /// The number of messages and timers in the source's first run, once that is over.
    pub(super) first_events: Option<u64>,
    /// The most data that the earlier runs have held.
    pub(super) volume: Volume,
}

impl SourceInput<'_> {
    pub(super) fn allows(&self, fault: FaultName) -> bool {
        self.bounds.faults.contains(&fault)
    }

    pub(super) fn wants(&self, fault: FaultName) -> bool {
        self.request.internal_faults.contains(&fault)
    }

    pub(super) fn random(&self) -> Random {
        random_of(self.seed)
    }

    /// Applies a scenario to a random plan. Returns no plan if that changes nothing.
    pub(super) fn reshape(
        &self,
        scenario: impl FnOnce(&mut Plan, &Shape, &mut Random),
    ) -> Vec<Plan> {
        let random = &mut self.random();
        let shape = with_mixed_faults(self.bounds.clone(), self.request.policy, random);
        let original = self.subject.plan(self.seed, &shape);
        let mut plan = original.clone();
        scenario(&mut plan, self.bounds, random);
        if plan == original {
            Vec::new()
        } else {
            vec![plan]
        }
    }

    /// Fits the waits of a directed plan to the subject, and gives the plan the origin of the seed.
    fn fitted(&self, mut plan: Plan) -> Plan {
        plan.origin = self.subject.origin(self.seed, self.bounds);
        self.subject.fit(&mut plan, self.bounds);
        plan
    }

    /// The directed plans that a function makes of the bounds and the seed.
    pub(super) fn directed<P: IntoIterator<Item = Plan>>(
        &self,
        plans: impl FnOnce(&Shape, u64) -> P,
    ) -> Vec<Plan> {
        let plans = plans(self.bounds, self.seed).into_iter();
        plans.map(|plan| self.fitted(plan)).collect()
    }
}

/// Leaves some faults out for half of the seeds of an open search, since faults hide each other (swarm testing). A check has
/// fault levels instead, and the plans of built-in stores have mixes of their own.
pub(super) fn with_mixed_faults(
    mut shape: Shape,
    policy: SearchPolicy,
    random: &mut Random,
) -> Shape {
    if policy.mixes_faults && shape.store.is_none() && random.below(2) == 0 {
        shape.faults.retain(|_| random.below(2) == 0);
    }
    shape
}

/// The random choices of a seed besides those of its random plan.
pub(super) fn random_of(seed: u64) -> Random {
    Random::new(mixed(seed, 0), Purpose::Faults)
}
