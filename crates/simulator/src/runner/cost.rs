//! Measures what a run costs, and ends that of a program at a violation that nothing later can undo.
//!
//! The history is checked whenever the cost has doubled. So a run costs at most twice as much as up to its violation.

use super::{RunStage, Runner};
use crate::{
    nodes::Nodes,
    plans::Time,
    workloads::{Clients, Workload},
};

/// So many bytes cost as much as one event.
const BYTES_PER_EVENT: u64 = 64;

/// The cost at which the first check is due. Cheaper runs go on to their final reads, which may show worse damage.
const FIRST_CHECK: u64 = 4_096;

/// The same for runs that are slow, or whose verdict alone is wanted.
const FIRST_EARLY_CHECK: u64 = 64;

impl<W: Workload, N: Nodes> Runner<'_, W, N> {
    /// The part of the cost that is limited, in events. Bytes count too, since a faulty store may send ever larger
    /// messages, and then few events could take hours.
    pub(super) fn cost(&self) -> u64 {
        let usage = self.cluster.nodes.usage();
        let bytes = usage.bytes.saturating_sub(usage.free_bytes);
        self.cluster
            .simulation
            .events()
            .saturating_add(bytes / BYTES_PER_EVENT)
    }

    /// Checks the history if that is due, and returns whether the run should end.
    pub(super) fn fails_periodic_check(&mut self) -> bool {
        // The end of a long wait shows what the violation has done to clients.
        let is_waiting = self.has_lagged || self.stage == RunStage::Recovery;
        if self.cluster.nodes.processes().is_none() || is_waiting {
            return false;
        }
        let usage = self.cluster.nodes.usage();
        let cost = self.cluster.simulation.events() + usage.timers + usage.bytes / BYTES_PER_EVENT;
        let first = if self.checks_early() {
            FIRST_EARLY_CHECK
        } else {
            FIRST_CHECK
        };
        if cost < first.max(2 * self.cost_at_check) {
            return false;
        }
        self.cost_at_check = cost;
        self.detect_final_violation()
    }

    /// Whether a run should end rather than begin a wait.
    pub(super) fn can_end_early(&mut self) -> bool {
        (self.checks_early() || self.cost_at_check > 0) && self.detect_final_violation()
    }

    /// Whether only the verdict is wanted, or the run is slow however few events it has.
    fn checks_early(&self) -> bool {
        self.plan.time == Time::Real
            || self.cluster.capabilities.has_relayed_sockets()
            || self.cluster.nodes.usage().needs_only_verdict
    }

    /// Whether the history is violated whatever later reads return.
    pub(super) fn detect_safety_violation(&mut self) -> bool {
        !self
            .client_state
            .safety_violations(&self.history)
            .is_empty()
    }

    /// Whether the invariant that the plan is known for, or else any, is violated whatever follows. A plan that names its
    /// verdict may expect further violations.
    fn detect_final_violation(&mut self) -> bool {
        if self.plan.expect.is_some() {
            return false;
        }
        match self.plan.violated {
            Some(name) => self
                .client_state
                .safety_violations(&self.history)
                .contains(&name.0),
            None => self.detect_safety_violation(),
        }
    }
}
