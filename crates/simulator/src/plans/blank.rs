//! Plans without operations, to be filled step by step.

use sibcheck_stores::Store;

use crate::{
    simulation::{Nanos, NetworkPlan},
    workloads::Topology,
};

use super::{Plan, Setup, Time, generate::ANTI_ENTROPY};

impl Plan {
    /// A plan for `nodes` nodes of a store, without operations or faults, with the claim that the store
    /// promises on that many nodes. Client timeouts and the time to settle suit the network. The plan needs
    /// at least one key before it can be run.
    pub fn blank(store: Store, nodes: u32, network: NetworkPlan, origin: String) -> Self {
        let mut plan = Self {
            setup: Setup::default(),
            origin,
            store: Some(store),
            program: None,
            time: Time::Lockstep,
            claim: store.claim(nodes),
            replica_monotonic: false,
            nodes,
            keys: Vec::new(),
            values: Vec::new(),
            network,
            topology: Topology::default(),
            timeout_ns: Nanos::ZERO,
            anti_entropy_ns: ANTI_ENTROPY,
            settle_ns: Nanos::ZERO,
            clients: Vec::new(),
            faults: Vec::new(),
            expect: None,
            violated: None,
        };
        plan.fit_timeouts_to_network();
        if let Some(period) = store.period() {
            plan.fit_timeouts_to_period(period, plan.time);
        }
        plan
    }
}
