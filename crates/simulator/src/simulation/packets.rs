//! Accounts for packets that nodes send over their own sockets. The simulation does not carry them, but counts each as a
//! message: for the effects of faults, and to find the leader.

use super::{Address, AffectedMessage, FaultKind, ScheduledEvent, Simulation};

/// The packets that one node has sent to another since they were last counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packets {
    from: u32,
    to: u32,
    count: u64,
}

impl Packets {
    /// Creates a count for the link between the nodes at these positions.
    pub const fn new(from: u32, to: u32, count: u64) -> Self {
        Self { from, to, count }
    }
}

impl<M: Clone> Simulation<M> {
    /// Whether a partition cuts the link from one node to another.
    pub(crate) fn is_cut(&self, from: u32, to: u32) -> bool {
        self.network.is_cut(Address::Node(from), Address::Node(to))
    }

    /// Whether a fault begins or ends next.
    pub(crate) fn is_fault_next(&self) -> bool {
        matches!(
            self.queue.peek(),
            Some(ScheduledEvent::FaultBegins(_) | ScheduledEvent::FaultEnds(_))
        )
    }

    /// Counts packets that were all sent under the faults that are active now.
    pub(crate) fn note_packets(&mut self, Packets { from, to, count }: Packets) {
        let (is_cut, receiver) = (self.is_cut(from, to), &self.nodes[to as usize]);
        let traffic = &mut self.network.traffic;
        traffic.sent += count;
        traffic.between += count;
        if is_cut {
            traffic.cut += count;
        } else if receiver.crashed > 0 {
            traffic.at_dead_node += count;
        } else {
            traffic.delivered += count;
            self.leadership.note_packets((from, to), count, self.now);
        }
        let pause = FaultKind::Pause { node: to };
        let (at, from, to) = (self.now, Address::Node(from), Address::Node(to));
        let could_cause = |fault: &FaultKind| {
            fault.cuts(from, to) || !is_cut && (fault.takes_down(to) || *fault == pause)
        };
        let (epoch, message) = (self.nemesis.epoch(), AffectedMessage { at, from, to });
        self.nemesis.attribute(epoch, (message, count), could_cause);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::{Fault, LeaderFault, Nanos, tests::simulation_of};

    #[test]
    fn a_fault_hits_the_node_with_most_packets_and_counts_those_it_drops() {
        let fault = Fault {
            what: FaultKind::Leader(LeaderFault::Partition),
            begin_ns: Nanos(10),
            end_ns: Nanos(20),
        };
        let mut simulation = simulation_of(3, &[fault]);
        let note = |simulation: &mut Simulation<u32>| {
            for (from, to, count) in [(1, 0, 9), (2, 1, 7), (0, 2, 2)] {
                simulation.note_packets(Packets::new(from, to, count));
            }
        };
        note(&mut simulation);
        assert!(simulation.is_fault_next());
        simulation.next_event_by(Nanos(10));
        assert!(simulation.is_cut(1, 0) && simulation.is_cut(2, 1) && !simulation.is_cut(0, 2));
        assert_eq!(simulation.fault_records()[0].affected(), 0);
        note(&mut simulation);
        assert_eq!(simulation.fault_records()[0].affected(), 16);
        let traffic = simulation.traffic();
        assert_eq!((traffic.between, traffic.cut), (36, 16));
    }
}
