//! The virtual time of nodes on simulated clocks.

use std::time::Duration;

use sibcheck_base::time::nanos;
use sibcheck_process::{Leaks, Tracing};
use sibcheck_simulator::{
    plans::Plan,
    simulation::{Fault, FaultKind, FaultName, Nanos, NodeClock},
};

/// After more than this many rounds of settling without a change of the final reads, the nodes are
/// taken not to converge.
const MAX_UNCHANGED_ROUNDS: u32 = 3;

/// The same in quick mode, where a mistake costs nothing.
const QUICK_UNCHANGED_ROUNDS: u32 = 1;

/// The maximum number of rounds of settling.
const MAX_ROUNDS: u32 = 12;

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
    /// The nodes whose file operations are traced, which is slow.
    pub(super) crash_points: Vec<u32>,
    /// The nodes that lose power. Each of their syncs costs a copy of the file.
    pub(super) power_losses: Vec<u32>,
    /// The random stream for the next start of each node.
    pub(super) streams: Vec<u64>,
    /// The clock of each node's machine.
    pub(super) clocks: Vec<NodeClock>,
    leaks: Leaks,
    rounds: u32,
    unchanged_rounds: u32,
}

impl VirtualTime {
    /// The virtual time of a plan's run, at its start.
    pub(super) fn new(plan: &Plan) -> Self {
        let first_stream = |node: u32| FIRST_STREAM + (u64::from(node) << 32) + 1;
        let crash_point = |fault: &Fault| match fault.what {
            FaultKind::CrashAtFileOperation { node, .. }
            | FaultKind::PowerLoss {
                node, nth: Some(_), ..
            } => Some(node),
            _ => None,
        };
        let power_loss = |fault: &Fault| match fault.what {
            FaultKind::PowerLoss { node, .. } => Some(node),
            FaultKind::DiskError { node, outage, .. }
            | FaultKind::Corruption { node, outage, .. }
                if outage.name() == FaultName::PowerLoss =>
            {
                Some(node)
            }
            _ => None,
        };
        Self {
            now: Duration::ZERO,
            began: Duration::ZERO,
            seed: plan.network.seed,
            crash_points: plan.faults.iter().filter_map(crash_point).collect(),
            power_losses: plan.faults.iter().filter_map(power_loss).collect(),
            streams: (0..plan.nodes).map(first_stream).collect(),
            clocks: (0..plan.nodes).map(NodeClock::of_node).collect(),
            leaks: Leaks::default(),
            rounds: 0,
            unchanged_rounds: 0,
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
        let stream = self.streams[node as usize];
        self.streams[node as usize] += 1;
        Tracing {
            seed: self.seed,
            stream,
            clock: self.clocks[node as usize],
            file_operations: self.crash_points.contains(&node),
            storage: self.power_losses.contains(&node),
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

    /// Adds the behaviour of a process that could not be bound to virtual time.
    pub(super) fn add_leaks(&mut self, leaks: Option<&Leaks>) {
        if let Some(leaks) = leaks {
            self.leaks.add(leaks);
        }
    }

    pub(super) fn leaks(&self) -> &Leaks {
        &self.leaks
    }

    /// Called when the final reads differ; returns whether the nodes get another round.
    pub(super) fn grant_round(&mut self, changed: bool, quick: bool) -> bool {
        self.rounds += 1;
        self.unchanged_rounds = if changed {
            0
        } else {
            self.unchanged_rounds + 1
        };
        let max_unchanged = if quick {
            QUICK_UNCHANGED_ROUNDS
        } else {
            MAX_UNCHANGED_ROUNDS
        };
        self.rounds <= MAX_ROUNDS && self.unchanged_rounds <= max_unchanged
    }
}
