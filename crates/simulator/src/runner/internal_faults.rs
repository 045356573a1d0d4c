//! Applies the internal faults of a run. Their outages depend on what the nodes do, so the simulation gets them as they occur.
//!
//! All faults of disks hit one node. An error that has not struck is replaced by the next.

use sibcheck_base::disk_error::DiskError;
use sibcheck_checkers::history::Status;

use super::{Alarm, RunStage, Runner, index};
use crate::{
    nodes::{FaultEvent, FaultRequest, Nodes},
    plans::restarts::DOWNTIME,
    simulation::{FaultKind, FaultName, Nanos, Outage},
    workloads::Workload,
};

/// The internal faults of a run, and how far they have come.
#[derive(Default)]
pub(super) struct InternalFaults {
    /// The positions in the plan of those that have not begun.
    waiting: Vec<usize>,
    /// The position of the latest disk error, corruption and action that has begun.
    error: usize,
    corruption: usize,
    action: usize,
    /// For the error that has not struck yet: how its node is restarted, if it is, and how long after the strike.
    armed: Option<(Option<Outage>, Nanos)>,
    /// When the latest error that has struck is over.
    end_of_error: Nanos,
    /// The restart that is due then, and the incarnation that needs it.
    restart: Option<(Outage, u32)>,
    /// The node whose disk has had a fault.
    node: u32,
    /// Whether its files may be damaged, and whether it has given up since.
    pub(super) is_damaged: bool,
    pub(super) stays_down: bool,
}

impl InternalFaults {
    /// Whether a node will not run again.
    pub(super) const fn has_given_up(&self, node: u32) -> bool {
        self.stays_down && self.node == node
    }
}

impl<W: Workload, N: Nodes> Runner<'_, W, N> {
    /// Schedules them.
    pub(super) fn schedule_internal_faults(&mut self) {
        for (position, fault) in self.plan.faults.iter().enumerate() {
            if fault.what.name().is_internal() {
                let alarm = Alarm::InternalFault(index(position));
                if self.plan.is_scenario() {
                    self.agenda.add_alarm(fault.begin_ns, alarm);
                } else {
                    self.cluster
                        .simulation
                        .set_alarm(fault.begin_ns, alarm.pack());
                }
                self.internal.waiting.push(position);
            }
        }
    }

    /// Begins the fault at this position of the plan, unless the operations are over.
    pub(super) fn begin_internal_fault(&mut self, position: usize) {
        self.internal.waiting.retain(|other| *other != position);
        if self.stage == RunStage::Working {
            self.begin(position);
        }
    }

    fn begin(&mut self, position: usize) {
        match self.plan.faults[position].what {
            FaultKind::Action { node, ref name } if self.cluster.simulation.is_running(node) => {
                self.internal.action = position;
                self.apply_internal_fault(node, FaultRequest::Act(name));
            }
            FaultKind::DiskError {
                node,
                error,
                nth,
                duration_ns,
                outage,
            } if self.begin_disk_fault(node) => {
                let outage = (error != DiskError::Stall).then_some(outage);
                self.internal.error = position;
                self.internal.armed = Some((outage, duration_ns.times(2)));
                self.apply_internal_fault(node, FaultRequest::Fail(error, nth, duration_ns));
            }
            FaultKind::Corruption {
                node,
                choice,
                outage,
            } if self.begin_disk_fault(node) => {
                self.internal.corruption = position;
                self.internal.is_damaged = true;
                self.apply_internal_fault(node, FaultRequest::Corrupt(choice));
                self.take_down(outage, Some(self.cluster.simulation.now() + DOWNTIME));
            }
            _ => {}
        }
    }

    /// Returns whether a node may get a fault of its disk, and notes that it has one.
    fn begin_disk_fault(&mut self, node: u32) -> bool {
        let is_allowed = !self.internal.stays_down
            && !self
                .cluster
                .simulation
                .exceeds_max_down(|other| other == node);
        if is_allowed {
            self.internal.node = node;
            self.cluster.simulation.note_failing_disk(node);
        }
        is_allowed
    }

    fn apply_internal_fault(&mut self, node: u32, request: FaultRequest<'_>) {
        if let Some(processes) = self.cluster.nodes.processes_mut() {
            processes.apply_internal_fault(node, request, &mut self.cluster.out);
        }
        self.flush(node);
    }

    fn take_down(&mut self, outage: Outage, end: Option<Nanos>) {
        if let Some(event) = self
            .cluster
            .simulation
            .begin_outage(outage.of(self.internal.node, None), end)
        {
            let (cluster, mut requests) = self.observed_cluster();
            cluster.handle(event, &mut requests);
        }
    }

    /// Restarts a node that has gone on after an error, once that is over. Its memory may hide the damage.
    pub(super) fn restart_after_error(&mut self) {
        let now = self.cluster.simulation.now();
        if now >= self.internal.end_of_error
            && let Some((outage, incarnation)) = self.internal.restart.take()
            && incarnation == self.cluster.simulation.incarnation(self.internal.node)
        {
            self.take_down(outage, Some(now + DOWNTIME));
        }
    }

    /// Ends them with the other faults. A corruption that has not begun happens now, when the files have the most to lose.
    pub(super) fn heal_internal_faults(&mut self) {
        let faults = &self.plan.faults;
        if !faults.iter().any(|fault| fault.what.name().is_internal()) {
            return;
        }
        (self.internal.armed, self.internal.end_of_error) = (None, Nanos::ZERO);
        self.apply_internal_fault(self.internal.node, FaultRequest::Repair);
        self.restart_after_error();
        let is_corruption =
            |position: &usize| faults[*position].what.name() == FaultName::Corruption;
        if let Some(position) = std::mem::take(&mut self.internal.waiting)
            .into_iter()
            .find(is_corruption)
        {
            self.begin(position);
        }
    }

    /// Follows what has come of them.
    pub(super) fn handle_fault_events(&mut self, events: Vec<FaultEvent>) {
        let now = self.cluster.simulation.now();
        for event in events {
            match event {
                FaultEvent::ActionRequested => {
                    self.cluster.simulation.note_strike(self.internal.action);
                }
                FaultEvent::Flipped => self
                    .cluster
                    .simulation
                    .note_strike(self.internal.corruption),
                FaultEvent::Struck => {
                    self.cluster.simulation.note_strike(self.internal.error);
                    let (outage, span) = self.internal.armed.take().unwrap_or_default();
                    if let Some(outage) = outage {
                        self.internal.is_damaged = true;
                        self.internal.restart = Some((
                            outage,
                            self.cluster.simulation.incarnation(self.internal.node),
                        ));
                    }
                    self.internal.end_of_error = now + span;
                    self.cluster
                        .simulation
                        .set_alarm(now + span, Alarm::DiskErrorEnds.pack());
                }
                FaultEvent::Exited => {
                    let end = self.internal.end_of_error.max(now + DOWNTIME);
                    self.take_down(Outage::Crash, Some(end));
                }
                FaultEvent::GaveUp => {
                    self.internal.stays_down = true;
                    self.take_down(Outage::Crash, None);
                }
            }
        }
    }

    /// Whether a damaged node has not served its final reads. It may have the only copy of a write, so those of the others
    /// are no final ones.
    pub(super) fn lacks_damaged_node(&self) -> bool {
        let mut final_reads = self.history.operations.iter().skip(self.first_final_read);
        self.internal.is_damaged
            && (self.internal.stays_down
                || final_reads
                    .any(|read| read.node == self.internal.node && read.status != Status::Ok))
    }
}
