//! The cluster of the Raft store: its leader and logs, and what clients ask of it.

use sibcheck_simulator::{
    nodes::SimulatedRegionNode,
    plans::{self, Time},
    simulation::Nanos,
    workloads::{Registers, registers::Act},
};
use sibcheck_stores::{
    Base, Store,
    raft::{NodeRole, RaftInspection},
    regions::RoutedOperation,
};

use crate::{
    cluster::{Steppable, SteppedCluster, between, blank},
    refusal::Refusal,
};

/// A cluster of the Raft store and everything that happened in it so far.
pub type Play = SteppedCluster<SimulatedRegionNode>;

/// How long a client waits: a bit longer than a node needs to give a request up.
const CLIENT_TIMEOUT: Nanos = Nanos::from_millis(600);

/// The time in which the healed cluster finds a leader before everything is checked.
const TO_SETTLE: Nanos = Nanos::from_millis(1_000);

impl Steppable for SimulatedRegionNode {
    type Workload = Registers;

    const READ: plans::Act = plans::Act::Registers(Act::Read);

    /// The first node that is up, and does not stand still.
    fn usual_node(play: &Play, _: &str) -> u32 {
        play.plan.first_running()
    }
}

impl SteppedCluster<SimulatedRegionNode> {
    /// Starts a cluster of `nodes` nodes. The seed determines the latencies.
    ///
    /// # Errors
    ///
    /// When the store has no leader.
    pub fn new(store: Store, nodes: u32, seed: u64) -> Result<Self, Refusal> {
        if !matches!(store.base(), Base::Raft(_)) {
            return Err(Refusal::Store(store));
        }
        // All messages take nearly the same time, so that one can watch an entry on its way.
        let mut plan = blank(store, nodes, seed, between(1_800, 2_200));
        plan.time = Time::Virtual;
        plan.timeout_ns = CLIENT_TIMEOUT;
        plan.settle_ns = plan.settle_ns.max(TO_SETTLE);
        Ok(Self::started(store, plan))
    }

    /// Whether a node is up and does not stand still.
    pub fn is_awake(&self, node: u32) -> bool {
        !self.is_down(node) && !self.is_paused(node)
    }

    /// What each node knows of the log and of a key, `None` for a node that is down.
    pub fn inspected(&self, key: &str) -> Vec<Option<RaftInspection<RoutedOperation>>> {
        self.map_nodes(|node| node.0.inspected(&key.into()))
    }

    /// The node that leads in the latest term, if any node leads.
    pub fn leader(&self) -> Option<u32> {
        let all = (0..).zip(self.inspected(""));
        let leaders = all.filter_map(|(node, found)| Some((found?, node)));
        let leaders = leaders.filter(|(found, _)| found.role == NodeRole::Leader);
        Some(leaders.max_by_key(|(found, _)| found.term)?.1)
    }
}

#[cfg(test)]
mod tests;
