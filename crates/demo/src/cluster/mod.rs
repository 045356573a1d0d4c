//! The cluster of a demo, which is controlled step by step. It is stored as a growing plan.
//!
//! Each request and each fault is added to a [`Plan`] at the next moment, and the whole plan is run again up
//! to that moment, by the usual runner. A run depends only on its plan, and later additions change nothing of
//! what came before. So the past stays the same, and the plan can be saved, replayed and checked. Each step
//! costs a run of everything so far.

mod requests;

use serde_json::Value as Json;
use sibcheck_campaign::{CheckedRun, check_run};
use sibcheck_checkers::{display, history};
use sibcheck_clocks::Actor;
use sibcheck_simulator::{
    nodes::{InProcess, Serves, node_name},
    plans::{Act, Plan, PlanStep, Shape},
    runner::{RecordedRun, drive, drive_until},
    scenario::{Change, Target},
    simulation::{Latency, Nanos, NetworkPlan},
    workloads::Workload,
};
use sibcheck_stores::{Key, Store};

use super::refusal::{MAX_VIRTUAL_TIME, Refusal};
pub use requests::RequestResult;

/// A store whose simulated nodes can be controlled step by step.
pub trait Steppable: Serves<<Self as Steppable>::Workload> + Sized {
    /// What its clients do.
    type Workload: Workload;

    /// A plain read.
    const READ: Act;

    /// The default node for requests about a key.
    fn usual_node(cluster: &SteppedCluster<Self>, key: &str) -> u32;
}

/// What a store's histories consist of.
pub type ObjectOf<N> = <<N as Steppable>::Workload as Workload>::Object;

/// An operation in a store's histories.
pub type OperationOf<N> = history::Operation<ObjectOf<N>>;

/// The time between the end of one step and the start of the next.
const PAUSE: Nanos = Nanos::from_millis(1);

/// The most nodes of a demo; the output for more would be hard to follow.
pub const MAX_NODES: u32 = 20;

/// The simulated nodes.
type SimulatedNodes<N> = InProcess<<N as Steppable>::Workload, N>;

/// A cluster and everything that happened in it so far.
pub struct SteppedCluster<N: Steppable> {
    store: Store,
    /// All requests and faults so far. Faults that are still going on end at the latest time that a plan can have.
    pub(super) plan: Plan,
    now: Nanos,
    /// When the last operation ended.
    answered: Nanos,
    /// The users' names of the plan's clients.
    players: Vec<Key>,
    /// The groups of the current partition.
    groups: Vec<Vec<u32>>,
    nodes: SimulatedNodes<N>,
    recorded: RecordedRun<ObjectOf<N>>,
}

/// A latency between two numbers of microseconds.
pub(super) const fn between(min: u64, max: u64) -> Latency {
    Latency::Uniform {
        min_ns: Nanos::from_micros(min),
        max_ns: Nanos::from_micros(max),
    }
}

/// A plan without operations and faults. The seed determines the latencies between the nodes.
pub(super) fn blank(store: Store, nodes: u32, seed: u64, node_latency: Latency) -> Plan {
    let network = NetworkPlan {
        seed,
        client_latency: between(100, 300),
        node_latency,
        links: Vec::new(),
        together_ns: Nanos::ZERO,
        steady: false,
    };
    Plan::blank(
        &Shape::with_nodes(store, nodes),
        network,
        "sibcheck demo".to_owned(),
    )
}

impl<N: Steppable> SteppedCluster<N> {
    /// Starts a cluster with an empty plan for this store.
    pub(super) fn started(store: Store, plan: Plan) -> Self {
        let (nodes, recorded) = run_until(store, &plan, Nanos::ZERO);
        Self {
            store,
            plan,
            now: Nanos::ZERO,
            answered: Nanos::ZERO,
            players: Vec::new(),
            groups: Vec::new(),
            nodes,
            recorded,
        }
    }

    /// The store that the nodes run.
    pub fn store(&self) -> Store {
        self.store
    }

    /// How many nodes there are.
    pub fn nodes(&self) -> u32 {
        self.plan.nodes
    }

    /// The seed of the latencies.
    pub(super) fn seed(&self) -> u64 {
        self.plan.network.seed
    }

    /// The current virtual time.
    pub fn now(&self) -> Nanos {
        self.now
    }

    /// How long a client waits for an answer.
    pub fn timeout(&self) -> Nanos {
        self.plan.timeout_ns
    }

    /// The keys used so far.
    pub fn keys(&self) -> &[Key] {
        &self.plan.keys
    }

    /// The clients that have sent requests so far.
    pub fn clients(&self) -> impl Iterator<Item = &Key> {
        self.players.iter()
    }

    /// Whether a node is down.
    pub fn is_down(&self, node: u32) -> bool {
        self.plan.is_down(Target::Node(node))
    }

    /// Whether a node is paused.
    pub fn is_paused(&self, node: u32) -> bool {
        self.plan.is_paused(Target::Node(node))
    }

    /// The names of the nodes.
    pub fn node_names(&self) -> Vec<Actor> {
        (0..self.nodes()).map(node_name).collect()
    }

    /// The groups of the current partition, empty if there is none.
    pub fn groups(&self) -> &[Vec<u32>] {
        &self.groups
    }

    /// The operations so far, in the order of their requests.
    pub fn operations(&self) -> &[OperationOf<N>] {
        &self.recorded.history.operations
    }

    /// The name of the client that sent the request of an operation.
    pub(super) fn client_of(&self, operation: usize) -> Option<&Key> {
        let (client, _) = self.recorded.run.steps.get(operation)?;
        self.players.get(*client)
    }

    /// The tables to which the recorded operations refer by number.
    pub(super) fn tables(&self) -> &<ObjectOf<N> as history::Actions>::Tables {
        &self.recorded.history.tables
    }

    /// How often each mechanism of the nodes, such as read repair, was used, by name.
    pub fn mechanisms(&self) -> Vec<(&'static str, u64)> {
        self.nodes.situations()
    }

    /// Applies `inspect` to the state of each node. Returns `None` for a node that is down.
    pub(super) fn map_nodes<T>(&self, inspect: impl Fn(&N) -> T) -> Vec<Option<T>> {
        let state = |node| self.nodes.store(node).filter(|_| !self.is_down(node));
        (0..self.nodes())
            .map(|node| state(node).map(&inspect))
            .collect()
    }

    /// Begins or ends faults.
    ///
    /// # Errors
    ///
    /// When that makes no sense after the earlier steps, or it has been played for too long.
    pub fn change(&mut self, change: &Change) -> Result<(), Refusal> {
        let at = self.next()?;
        let mut plan = self.plan.clone();
        plan.change(change, at, &self.node_names())?;
        self.advance_to(plan, at);
        match change {
            Change::Partition(groups) => self.groups.clone_from(groups),
            Change::Heal => self.groups.clear(),
            _ => {}
        }
        Ok(())
    }

    /// Lets time pass.
    ///
    /// # Errors
    ///
    /// When it has been played for too long.
    pub fn pass(&mut self, span: Nanos) -> Result<(), Refusal> {
        let until = self.now + span;
        if until > MAX_VIRTUAL_TIME {
            return Err(Refusal::TooLong);
        }
        self.advance_to(self.plan.clone(), until);
        Ok(())
    }

    /// Everything so far, as a plan that can be run. The faults of a run end with its last operation, so if
    /// anything happened after the last answer, one more read is added at the present.
    ///
    /// # Errors
    ///
    /// When there was no request yet.
    pub fn plan(&self) -> Result<Plan, Refusal> {
        let mut plan = self.plan.clone();
        let last = self.operations().last().ok_or(Refusal::Nothing)?;
        if self.now > self.answered {
            plan.clients.push(vec![PlanStep {
                think_ns: self.now,
                node: N::usual_node(self, plan.keys[last.key as usize].as_str()),
                key: last.key,
                act: N::READ,
                nowait: false,
            }]);
        }
        let names = (1..)
            .zip(self.names())
            .map(|(number, name)| format!("c{number} is {name}"));
        let names = names.collect::<Vec<_>>().join(", ");
        plan.origin = format!("sibcheck demo; {names}");
        plan.validated()?;
        Ok(plan)
    }

    /// Checks everything so far in the same way as any run: all faults end, the cluster settles, and all keys
    /// are read at all nodes. The state of the demo does not change.
    ///
    /// # Errors
    ///
    /// When there was no request yet, or when the history contradicts itself, which is a bug of this program.
    pub fn check(&self) -> Result<CheckedRun, Refusal> {
        let plan = self.plan()?;
        let mut recorded = drive(&plan, &mut SimulatedNodes::<N>::of_store(self.store, &plan));
        for (client, name) in recorded.history.clients.iter_mut().zip(self.names()) {
            *client = name;
        }
        Ok(check_run::<N::Workload>(&plan, recorded)?)
    }

    /// The names of the plan's clients. If a user continued as a new client, a number is added to the name.
    fn names(&self) -> Vec<Key> {
        let name = |(at, player): (usize, &Key)| {
            let before = &self.players[..at];
            match before.iter().filter(|other| *other == player).count() {
                0 => player.clone(),
                times => format!("{}+{times}", player.as_str()).into(),
            }
        };
        self.players.iter().enumerate().map(name).collect()
    }

    /// The name that the history gives to a user who continues as a new client.
    pub(super) fn next_name(&self, client: &Key) -> String {
        let times = self.players.iter().filter(|player| *player == client);
        format!("{}+{}", client.as_str(), times.count())
    }

    /// The time of the next step.
    fn next(&self) -> Result<Nanos, Refusal> {
        let at = self.now + PAUSE;
        if at > MAX_VIRTUAL_TIME {
            return Err(Refusal::TooLong);
        }
        Ok(at)
    }

    /// Runs `plan`, which must be unchanged up to the present, until `now`.
    fn advance_to(&mut self, plan: Plan, now: Nanos) {
        (self.nodes, self.recorded) = run_until(self.store, &plan, now);
        (self.plan, self.now) = (plan, now);
    }

    /// The same cluster after some more time, for a look ahead.
    pub(super) fn ahead(&self, span: Nanos) -> SimulatedNodes<N> {
        run_until(self.store, &self.plan, self.now + span).0
    }
}

/// Runs a plan up to a moment. Returns the cluster and the history at that time.
fn run_until<N: Steppable>(
    store: Store,
    plan: &Plan,
    until: Nanos,
) -> (SimulatedNodes<N>, RecordedRun<ObjectOf<N>>) {
    let mut nodes = SimulatedNodes::<N>::of_store(store, plan);
    let recorded = drive_until(plan, &mut nodes, until);
    (nodes, recorded)
}

/// A value in a sentence: a text as it is, if it is a plain word.
pub(super) fn value_text(value: &Json) -> String {
    match value {
        Json::String(text) => display::key(text).into_owned(),
        other => display::value(other),
    }
}
