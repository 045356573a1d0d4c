//! The cluster of the Raft store: its leader and logs, and what clients ask of it.

use sibcheck_simulator::{
    nodes::SimulatedRegionNode,
    plans::{self, Plan, Time},
    simulation::Nanos,
    workloads::{
        Registers,
        registers::{Act, Expectation},
    },
};
use sibcheck_stores::{
    Base, Store,
    raft::{NodeRole, RaftInspection},
    regions::RoutedOperation,
};

use crate::{
    cluster::{ObjectOf, RequestResult, Steppable, SteppedCluster, Trouble, between, blank, value},
    refusal::Refusal,
};

/// A cluster of the Raft store and everything that happened in it so far.
pub type Play = SteppedCluster<SimulatedRegionNode>;

/// How long a client waits: a bit longer than a node needs to give a request up.
const CLIENT_TIMEOUT: Nanos = Nanos::from_millis(600);

/// The time in which the healed cluster finds a leader before everything is checked.
const TO_SETTLE: Nanos = Nanos::from_millis(1_000);

/// The kind of a client's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// Writes a value.
    Write(String),
    /// Reads the value.
    Read,
    /// Writes a value if the key has the expected one.
    Cas {
        /// The expected value.
        from: String,
        /// The new value.
        to: String,
    },
    /// Deletes the key.
    Delete,
    /// Writes 1, 2 and so on up to this number, one after the other, until one fails. The client has to wait.
    Fill(u64),
}

impl Steppable for SimulatedRegionNode {
    type Workload = Registers;

    const READ: plans::Act = plans::Act::Registers(Act::Read);

    /// The first node that is up, and does not stand still.
    fn usual_node(play: &Play, _: &str) -> u32 {
        let mut nodes = 0..play.nodes();
        nodes.find(|node| play.is_awake(*node)).unwrap_or(0)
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
        !self.is_down(node) && !self.is_in(Trouble::Paused, node)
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

    /// Sends a client's request. Lets time pass until the answer or the timeout if the client `waits`; otherwise the
    /// answer is among the operations later. Costs two runs.
    ///
    /// # Errors
    ///
    /// When the client still waits for another answer, or the request would make the plan invalid.
    pub fn request(
        &mut self,
        client: &str,
        key: &str,
        via: Option<u32>,
        (what, waits): (&What, bool),
    ) -> Result<RequestResult<ObjectOf<SimulatedRegionNode>>, Refusal> {
        let waits = waits || matches!(what, What::Fill(_));
        self.send(client, key, via, waits, |plan| acts(plan, what))
    }

    /// The operations whose clients wait for an answer, by position.
    pub(super) fn open(&self) -> Vec<usize> {
        let all = self.operations().iter().enumerate();
        let open = all.filter(|(_, operation)| self.is_open(operation));
        open.map(|(position, _)| position).collect()
    }
}

/// The plan's actions for a request. Adds its values to the plan.
fn acts(plan: &mut Plan, what: &What) -> Vec<Act> {
    vec![match what {
        What::Write(text) => Act::Write {
            value: value(plan, text),
        },
        What::Read => Act::Read,
        What::Cas { from, to } => Act::Cas {
            from: Expectation::Value(value(plan, from)),
            value: value(plan, to),
        },
        What::Delete => Act::Delete,
        What::Fill(count) => {
            let values = (1..=*count).map(|number| value(plan, &number.to_string()));
            return values.map(|value| Act::Write { value }).collect();
        }
    }]
}

#[cfg(test)]
mod tests;
