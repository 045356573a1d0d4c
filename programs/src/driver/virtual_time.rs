//! The virtual time of nodes on simulated clocks.

use std::time::Duration;

use sibcheck_base::time::nanos;
use sibcheck_process::{Leaks, Tracing};
use sibcheck_simulator::{
    plans::Plan,
    simulation::{Fault, FaultKind, Nanos, NodeClock},
};

/// After more than this many rounds of settling without a change of the final reads, the nodes are
/// taken not to converge.
const ROUNDS_IN_VAIN: u32 = 3;

/// The same for callers in a hurry, for whom a mistake costs nothing.
const ROUNDS_IN_A_HURRY: u32 = 1;

/// The maximum number of rounds of settling.
const MOST_ROUNDS: u32 = 12;

/// The first random stream for nodes. Lower ones are used for plans and networks.
const FIRST_STREAM: u64 = 1 << 16;

/// The virtual time of a run, and what depends on it.
#[derive(Debug)]
pub(super) struct VirtualTime {
    /// The current time, since the first node was started.
    pub(super) now: Duration,
    /// When the clients began.
    began: Duration,
    seed: u64,
    /// Whether the plan has faults that kill nodes at a file operation.
    deaths_at_file_operations: bool,
    /// Whether the plan has power losses.
    power_losses: bool,
    /// The number of starts of each node.
    lives: Vec<u64>,
    /// The clock of each node's machine.
    clocks: Vec<NodeClock>,
    leaks: Leaks,
    rounds: u32,
    in_vain: u32,
}

impl VirtualTime {
    /// The virtual time of a plan's run, at its start.
    pub(super) fn new(plan: &Plan) -> Self {
        let nodes = plan.nodes as usize;
        let at_file_operations = |fault: &Fault| {
            matches!(
                fault.what,
                FaultKind::CrashAtFileOperation { .. } | FaultKind::PowerLoss { nth: Some(_), .. }
            )
        };
        let power_loss = |fault: &Fault| matches!(fault.what, FaultKind::PowerLoss { .. });
        Self {
            now: Duration::ZERO,
            began: Duration::ZERO,
            seed: plan.network.seed,
            deaths_at_file_operations: plan.faults.iter().any(at_file_operations),
            power_losses: plan.faults.iter().any(power_loss),
            lives: vec![0; nodes],
            clocks: (0..plan.nodes).map(NodeClock::of_node).collect(),
            leaks: Leaks::default(),
            rounds: 0,
            in_vain: 0,
        }
    }

    /// Changes a node's clock, and returns the new one.
    pub(super) fn change_clock(&mut self, node: u32, jump_ns: i64, drift_ppm: i32) -> NodeClock {
        let clock = &mut self.clocks[node as usize];
        clock.change(nanos(self.now), jump_ns, drift_ppm);
        *clock
    }

    /// The sources of time and randomness for a node's next start.
    pub(super) fn tracing(&mut self, node: u32) -> Tracing {
        let life = &mut self.lives[node as usize];
        *life += 1;
        Tracing {
            seed: self.seed,
            stream: FIRST_STREAM + (u64::from(node) << 32) + *life,
            clock: self.clocks[node as usize],
            file_operations: self.deaths_at_file_operations,
            storage: self.power_losses,
        }
    }

    /// Marks the start of the simulation's time.
    pub(super) fn begin(&mut self) {
        self.began = self.now;
    }

    pub(super) fn set(&mut self, now: Nanos) {
        self.now = self.now.max(self.began + Duration::from_nanos(now.0));
    }

    /// The current time of the simulation.
    pub(super) fn get(&self) -> Nanos {
        self.since_begin(self.now)
    }

    pub(super) fn since_begin(&self, at: Duration) -> Nanos {
        Nanos(nanos(at.saturating_sub(self.began)))
    }

    /// Adds what a process did that could not be bound to virtual time.
    pub(super) fn note(&mut self, leaks: Option<&Leaks>) {
        if let Some(leaks) = leaks {
            self.leaks.add(leaks);
        }
    }

    pub(super) fn leaks(&self) -> &Leaks {
        &self.leaks
    }

    /// Called when the final reads differ; returns whether the nodes get another round.
    pub(super) fn goes_on(&mut self, changed: bool, hurried: bool) -> bool {
        self.rounds += 1;
        self.in_vain = if changed { 0 } else { self.in_vain + 1 };
        let enough = if hurried {
            ROUNDS_IN_A_HURRY
        } else {
            ROUNDS_IN_VAIN
        };
        self.rounds <= MOST_ROUNDS && self.in_vain <= enough
    }
}
