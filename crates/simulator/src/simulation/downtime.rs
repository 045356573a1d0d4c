//! Tracks the nodes that are down, which includes the time that programs take to stop and to start.

use std::num::NonZeroU32;

use super::{Fault, FaultKind, Nanos, NodeState, ScheduledEvent, Simulation, SimulationEvent};

/// How long a server may take to shut down before it is restarted all the same.
const STOP_GRACE: Nanos = Nanos::from_millis(5_000);

/// The time between two looks at such a server.
const STOP_POLL_INTERVAL: Nanos = Nanos::from_millis(20);

/// How the faults of a run apply to its nodes.
#[derive(Clone, Copy, Debug, Default)]
pub struct FaultRules {
    /// The most nodes that are down at once. A fault that would exceed it does not happen.
    pub max_down: Option<NonZeroU32>,
    /// Whether they are programs in virtual time. A crash point of a node that is down then applies to its next start, a server
    /// gets time to shut down, and the final reads stop waiting for each other once the first has timed out.
    pub in_virtual_time: bool,
    /// Whether the run ends with the check that the nodes serve again.
    pub checks_recovery: bool,
    /// Whether that check demands a response to every request of a run without faults.
    pub needs_no_quorum: bool,
}

/// What a node does between two incarnations, while the run goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transition {
    /// It was asked to shut down, and has not exited.
    Stopping,
    /// It was restarted, and has not responded to `init`.
    Starting,
}

impl<M> NodeState<M> {
    fn is_down(&self) -> bool {
        self.crashed > 0 || self.transition.is_some()
    }
}

impl<M: Clone> Simulation<M> {
    /// Sets the rules for faults, before the first event.
    pub(crate) const fn set_rules(&mut self, rules: FaultRules) {
        self.rules = rules;
    }

    /// Takes the messages between nodes for packets. The node that was the busiest within `window` counts as the leader.
    pub(crate) fn carry_packets(&mut self, window: Nanos) {
        self.carries_packets = true;
        self.leadership.limit_packet_window(window);
    }

    /// Notes whether a node is stopping or starting.
    pub(crate) fn set_transition(&mut self, node: u32, transition: Option<Transition>) {
        self.nodes[node as usize].transition = transition;
    }

    /// Whether any fault is active that will end. O(faults).
    pub(crate) fn has_active_faults(&self) -> bool {
        self.nemesis
            .active()
            .any(|index| Some(index) != self.lasting_outage)
    }

    /// Notes that a node has gone down. O(nodes).
    pub(super) fn note_down(&mut self) {
        self.had_several_down |= self.nodes.iter().filter(|state| state.is_down()).count() > 1;
    }

    /// Whether more nodes than are allowed would be down with those that a fault `hits`. A node with a crash point or a failing
    /// disk counts as down.
    pub(crate) fn exceeds_max_down(&self, hits: impl Fn(u32) -> bool) -> bool {
        self.rules.max_down.is_some_and(|max| {
            let down = (0..).zip(&self.nodes).filter(|(node, state)| {
                state.is_down()
                    || state.pending_crash.is_some()
                    || state.has_failing_disk
                    || hits(*node)
            });
            down.count() > max.get() as usize
        })
    }

    /// Notes that a node may go down by itself from now on.
    pub(crate) fn note_failing_disk(&mut self, node: u32) {
        self.nodes[node as usize].has_failing_disk = true;
    }

    /// Notes that the internal fault at this position of the plan has struck.
    pub(crate) fn note_strike(&mut self, index: usize) {
        self.nemesis.note_strike(index, self.now);
    }

    /// Whether the upgrade of a node has begun.
    pub(crate) fn is_upgraded(&self, node: u32) -> bool {
        self.nodes[node as usize].is_upgraded
    }

    /// How often a node has gone down.
    pub(crate) fn incarnation(&self, node: u32) -> u32 {
        self.nodes[node as usize].incarnation
    }

    /// Begins an outage that the plan does not have, even after the healing. Without an end, the node stays down.
    pub(crate) fn begin_outage(
        &mut self,
        what: FaultKind,
        end: Option<Nanos>,
    ) -> Option<SimulationEvent<M>> {
        let index = self.nemesis.add(Fault {
            what,
            begin_ns: self.now,
            end_ns: end.unwrap_or(Nanos(u64::MAX)),
        });
        match end {
            Some(end) => self.queue.push(end, ScheduledEvent::FaultEnds(index)),
            None => self.lasting_outage = Some(index),
        }
        self.apply_fault(index, true)
    }

    /// Postpones the end of a fault whose server is still shutting down, and returns whether it did. A restart would kill it.
    pub(super) fn postpones_restart(&mut self, index: usize) -> bool {
        let (FaultKind::Stop { node } | FaultKind::Upgrade { node }) = *self.nemesis.kind(index)
        else {
            return false;
        };
        let Some(state) = self.nodes.get_mut(node as usize) else {
            return false;
        };
        let waits = self.rules.in_virtual_time
            && state.transition == Some(Transition::Stopping)
            && (state.paused > 0 || self.now < state.grace_began + STOP_GRACE);
        if waits {
            self.queue.push(
                self.now + STOP_POLL_INTERVAL,
                ScheduledEvent::FaultEnds(index),
            );
        }
        waits
    }
}
