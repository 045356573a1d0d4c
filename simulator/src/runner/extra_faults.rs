//! Applies the extra faults of a run. Their outages depend on what the nodes do, so the simulation gets them as they occur.
//!
//! All faults of disks hit one node. An error that has not struck is replaced by the next.

use sibcheck_base::extra_fault::{DiskError, ExtraFaultName};
use sibcheck_checkers_core::history::Status;

use super::{Alarm, Runner, Stage, index};
use crate::{
    nodes::{DiskEvent, ExtraRequest, Nodes},
    plans::{
        ExtraFault, ExtraFaultKind,
        restarts::{DOWNTIME, Outage},
    },
    simulation::Nanos,
    workloads::Workload,
};

/// The extra faults of a run, and how far they have come.
#[derive(Default)]
pub(super) struct ExtraFaults {
    /// Those that have not begun, by their position.
    planned: Vec<Option<ExtraFault>>,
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

impl ExtraFaults {
    /// Whether a node will not run again.
    pub(super) const fn has_given_up(&self, node: u32) -> bool {
        self.stays_down && self.node == node
    }
}

impl<W: Workload, N: Nodes<W>> Runner<'_, W, N> {
    /// Schedules them. Shrinking may have removed their nodes.
    pub(super) fn schedule_extra_faults(&mut self) {
        for fault in self.nodes.extra_faults() {
            if fault.node < self.plan.nodes {
                let alarm = Alarm::ExtraFault(index(self.extra.planned.len()));
                self.simulation.set_alarm(fault.begin_ns, alarm.pack());
                self.extra.planned.push(Some(fault));
            }
        }
    }

    /// Begins the fault at this position, unless the operations are over.
    pub(super) fn begin_extra_fault(&mut self, position: u32) {
        let fault = self.extra.planned[position as usize].take();
        if let Some(fault) = fault.filter(|_| self.stage == Stage::Working) {
            self.begin(fault);
        }
    }

    fn begin(&mut self, ExtraFault { what, node, .. }: ExtraFault) {
        match what {
            ExtraFaultKind::Action { name } if self.simulation.is_running(node) => {
                self.apply_extra(node, ExtraRequest::Act(&name));
            }
            ExtraFaultKind::DiskError {
                error,
                nth,
                duration_ns,
                outage,
            } if self.begin_disk_fault(node) => {
                let outage = (error != DiskError::Stall).then_some(outage);
                self.extra.armed = Some((outage, duration_ns.times(2)));
                self.apply_extra(node, ExtraRequest::Fail(error, nth, duration_ns));
            }
            ExtraFaultKind::Corruption { choice, outage } if self.begin_disk_fault(node) => {
                self.extra.is_damaged = true;
                self.apply_extra(node, ExtraRequest::Corrupt(choice));
                self.take_down(outage, Some(self.simulation.now() + DOWNTIME));
            }
            _ => {}
        }
    }

    /// Returns whether a node may get a fault of its disk, and notes that it has one.
    fn begin_disk_fault(&mut self, node: u32) -> bool {
        let is_allowed =
            !self.extra.stays_down && !self.simulation.exceeds_max_down(|other| other == node);
        if is_allowed {
            self.extra.node = node;
            self.simulation.note_failing_disk(node);
        }
        is_allowed
    }

    fn apply_extra(&mut self, node: u32, request: ExtraRequest<'_>) {
        self.nodes.apply_extra(node, request, &mut self.out);
        self.flush(node);
    }

    fn take_down(&mut self, outage: Outage, end: Option<Nanos>) {
        if let Some(event) = self
            .simulation
            .begin_outage(outage.of(self.extra.node, None), end)
        {
            self.handle(event);
        }
    }

    /// Restarts a node that has gone on after an error, once that is over. Its memory may hide the damage.
    pub(super) fn restart_after_error(&mut self) {
        let now = self.simulation.now();
        if now >= self.extra.end_of_error
            && let Some((outage, incarnation)) = self.extra.restart.take()
            && incarnation == self.simulation.incarnation(self.extra.node)
        {
            self.take_down(outage, Some(now + DOWNTIME));
        }
    }

    /// Ends them with the other faults. A corruption that has not begun happens now, when the files have the most to lose.
    pub(super) fn heal_extra_faults(&mut self) {
        if self.extra.planned.is_empty() {
            return;
        }
        (self.extra.armed, self.extra.end_of_error) = (None, Nanos::ZERO);
        self.apply_extra(self.extra.node, ExtraRequest::Repair);
        self.restart_after_error();
        let is_corruption = |fault: &mut ExtraFault| fault.name() == ExtraFaultName::Corruption;
        if let Some(fault) = self
            .extra
            .planned
            .iter_mut()
            .find_map(|slot| slot.take_if(is_corruption))
        {
            self.begin(fault);
        }
    }

    /// Follows what has happened to the node with the failing disk.
    pub(super) fn handle_disk_events(&mut self) {
        let now = self.simulation.now();
        for event in self.nodes.take_disk_events() {
            match event {
                DiskEvent::Struck => {
                    let (outage, span) = self.extra.armed.take().unwrap_or_default();
                    if let Some(outage) = outage {
                        self.extra.is_damaged = true;
                        self.extra.restart =
                            Some((outage, self.simulation.incarnation(self.extra.node)));
                    }
                    self.extra.end_of_error = now + span;
                    self.simulation
                        .set_alarm(now + span, Alarm::DiskErrorEnds.pack());
                }
                DiskEvent::Exited => {
                    let end = self.extra.end_of_error.max(now + DOWNTIME);
                    self.take_down(Outage::Crash, Some(end));
                }
                DiskEvent::GaveUp => {
                    self.extra.stays_down = true;
                    self.take_down(Outage::Crash, None);
                }
            }
        }
    }

    /// Whether a damaged node has not served its final reads. It may have the only copy of a write, so those of the others
    /// are no final ones.
    pub(super) fn lacks_damaged_node(&self) -> bool {
        let mut final_reads = self.history.operations.iter().skip(self.first_final_read);
        self.extra.is_damaged
            && (self.extra.stays_down
                || final_reads
                    .any(|read| read.node == self.extra.node && read.status != Status::Ok))
    }
}
