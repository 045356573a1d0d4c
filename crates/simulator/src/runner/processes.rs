//! The parts of a run that only real processes need. For nodes in this process, each of them compiles to nothing.

use sibcheck_checkers::history::OpId;

use super::{Alarm, Runner};
use crate::{
    nodes::{Grace, NextEvent, Nodes, Processes},
    plans::Time,
    simulation::{Death, FaultName, Nanos, SimulationEvent, Transition},
    workloads::Workload,
};

impl<W: Workload, N: Nodes<W>> Runner<'_, W, N> {
    /// See [`Processes::has_failed`].
    #[inline]
    pub(super) fn nodes_have_failed(&self) -> bool {
        self.nodes.processes().is_some_and(Processes::has_failed)
    }

    /// See [`Processes::used_services`].
    pub(super) fn nodes_used_services(&self) -> bool {
        self.nodes.processes().is_some_and(Processes::used_services)
    }

    /// Whether time passes for the nodes between the events of the simulation: in real time, and in virtual time.
    #[inline]
    pub(super) fn nodes_keep_time(&self) -> bool {
        self.nodes.processes().is_some_and(|processes| {
            self.capabilities.in_real_time || processes.virtual_time().is_some()
        })
    }

    /// See [`Processes::time_limit`].
    #[inline]
    pub(super) fn time_limit(&self) -> Option<Nanos> {
        self.nodes.processes()?.time_limit()
    }

    /// See [`Processes::await_timers`].
    pub(super) fn await_timers(&mut self, changed: bool) -> Option<Grace<N::Message>> {
        self.nodes.processes_mut()?.await_timers(changed)
    }

    /// See [`Processes::set_crash_point`].
    pub(super) fn set_crash_point(&mut self, node: u32, at: Option<(u32, Death)>) -> bool {
        self.nodes
            .processes_mut()
            .is_some_and(|processes| processes.set_crash_point(node, at))
    }

    /// Lets the nodes act on their own, and sends their output. Returns whether they have acted before the next event was due.
    #[inline]
    pub(super) fn advance_processes(&mut self) -> bool {
        if self.nodes.processes().is_none() {
            return false;
        }
        let next = self.peek_next();
        let Some(progress) = self
            .nodes
            .processes_mut()
            .and_then(|processes| processes.advance(next))
        else {
            return false;
        };
        if let Some(op) = next.expiring_request
            && self.plan.time == Time::Lockstep
        {
            self.extended_timeout = Some(OpId(op));
        }
        self.simulation.pass_to(progress.at);
        for (node, output) in progress.acted {
            self.out = output;
            self.flush(node);
        }
        self.sync_with_nodes();
        !progress.event_is_due
    }

    /// Describes the next event of the simulation without consuming it.
    fn peek_next(&self) -> NextEvent {
        let expiring_request = match self.simulation.next_alarm().map(Alarm::unpack) {
            Some(Alarm::Timeout(op)) if self.waiting_client(op).is_some() => Some(op.0),
            _ => None,
        };
        NextEvent {
            nodes: self.plan.nodes,
            now: self.simulation.now(),
            at: self.simulation.next_time(),
            expiring_request,
        }
    }

    /// Takes what is scheduled next, but nothing later: nodes with timers of their own may have to act before that. The start
    /// of a partition, for one, is no event for the runner, and neither is a lost message.
    pub(super) fn next_scheduled_event(&mut self) -> Option<SimulationEvent<N::Message>> {
        let processes = self.nodes.processes_mut()?;
        let simulation = &mut self.simulation;
        for node in 0..self.plan.nodes {
            simulation.set_transition(node, processes.transition(node));
        }
        for packets in processes.take_packets(simulation.is_fault_next()) {
            simulation.note_packets(packets);
        }
        let event = simulation.next_event_by(simulation.next_time()?);
        processes.cut_links(&|from, to| simulation.is_cut(from, to));
        event
    }

    /// Keeps the time of faults from counting against the nodes that are starting.
    #[inline]
    pub(super) fn extend_starts(&mut self) {
        let Some(processes) = self.nodes.processes_mut() else {
            return;
        };
        for node in 0..self.plan.nodes {
            if processes.transition(node) == Some(Transition::Starting)
                && self.simulation.has_active_faults()
            {
                let until = self.simulation.next_time().unwrap_or_default();
                processes.extend_start(node, until);
            }
        }
    }

    /// Advances the simulation if the nodes have used time, and records which of them reached a crash point. Events
    /// that were due meanwhile happen late.
    #[inline]
    pub(super) fn sync_with_nodes(&mut self) {
        self.place_annotations();
        let Some(processes) = self.nodes.processes_mut() else {
            return;
        };
        if let Some(now) = processes.virtual_time() {
            self.simulation.advance_to(now);
        }
        for (node, files) in processes.take_crashed() {
            self.simulation.note_crash_point_reached(node);
            if let Some(files) = files {
                self.simulation
                    .note_unsynced(node, FaultName::PowerLoss, files);
            }
        }
        let events = processes.take_fault_events();
        self.handle_fault_events(events);
    }

    /// Reports to the nodes where in the trace their latest step belongs.
    #[inline]
    pub(super) fn place_annotations(&mut self) {
        if let Some(processes) = self.nodes.processes_mut() {
            processes.place_annotations(self.simulation.trace_length(), self.simulation.now());
        }
    }
}
