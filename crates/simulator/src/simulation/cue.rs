//! What the faults of a plan have scheduled.

use super::{Fault, FaultKind, Nanos, ScheduledEvent, Simulation};

/// Something that a fault does at a planned time.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cue {
    /// The disk of this node is backed up.
    BackUp(u32),
    /// The fault at this position of the plan begins.
    Begin(usize),
    /// It ends.
    End(usize),
}

impl Cue {
    /// Those of these faults with their times, in the order of the faults. Internal faults have none: the runner begins them.
    pub(crate) fn all(nodes: u32, faults: &[Fault]) -> Vec<(Nanos, Self)> {
        let mut cues = Vec::new();
        for (index, fault) in faults.iter().enumerate() {
            if fault.what.name().is_internal() {
                continue;
            }
            if let FaultKind::OldDisk { node, age_ns } = fault.what
                && node < nodes
            {
                cues.push((fault.begin_ns.since(age_ns), Self::BackUp(node)));
            }
            cues.push((fault.begin_ns, Self::Begin(index)));
            if !matches!(fault.what, FaultKind::LeaderAt(..)) {
                cues.push((fault.end_ns.max(fault.begin_ns), Self::End(index)));
            }
        }
        cues
    }
}

impl<M: Clone> Simulation<M> {
    /// Begins a fault that no plan has, after the events that are due now. Returns its position.
    pub fn begin_fault(&mut self, what: FaultKind) -> usize {
        let index = self.nemesis.add(Fault {
            what,
            begin_ns: self.now,
            end_ns: Nanos(u64::MAX),
        });
        self.schedule(self.now, Cue::Begin(index));
        index
    }

    /// Ends the fault at this position, after the events that are due now.
    pub fn end_fault(&mut self, index: usize) {
        self.schedule(self.now, Cue::End(index));
    }

    /// Lets a cue take effect at a time.
    pub(crate) fn schedule(&mut self, at: Nanos, cue: Cue) {
        let event = match cue {
            Cue::BackUp(node) => ScheduledEvent::BackUp(node),
            Cue::Begin(index) => ScheduledEvent::FaultBegins(index),
            Cue::End(index) => ScheduledEvent::FaultEnds(index),
        };
        self.queue.push(at, event);
    }
}
