//! Plans without operations, to be filled step by step.

use crate::simulation::{Nanos, NetworkPlan};

use super::{Plan, Setup, Shape, generate::ANTI_ENTROPY};

impl Plan {
    /// A plan within these bounds, without operations or faults. Client timeouts and the time to settle suit the network and
    /// the nodes' timers. The plan needs at least one key before it can be run.
    pub fn blank(shape: &Shape, network: NetworkPlan, origin: String) -> Self {
        let mut plan = Self {
            setup: Setup::default(),
            origin,
            store: shape.store,
            program: shape.program.clone(),
            time: shape.time,
            claim: shape.claim,
            replica_monotonic: shape.replica_monotonic,
            nodes: shape.nodes.max(1),
            keys: Vec::new(),
            values: Vec::new(),
            network,
            topology: shape.conditions.topology,
            timeout_ns: Nanos::ZERO,
            anti_entropy_ns: ANTI_ENTROPY,
            settle_ns: Nanos::ZERO,
            scenario_ns: None,
            parts: Vec::new(),
            budget: None,
            in_bulk: false,
            clients: Vec::new(),
            faults: Vec::new(),
            expect: None,
            violated: None,
        };
        plan.fit_timeouts_to_network();
        if let Some(period) = shape.period {
            plan.fit_timeouts_to_period(period, shape.time);
        }
        plan
    }
}
