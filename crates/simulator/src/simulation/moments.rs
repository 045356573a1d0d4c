//! Leader faults that wait for a trigger: a point at which the leader knows more than the others.

use serde::{Deserialize, Serialize};

use super::{Address, Moment, ScheduledEvent, Simulation};

/// A point within a commit or a split, which take several rounds of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FaultPoint {
    /// How many messages nodes get before it, in multiples of the number of a node's peers.
    pub(crate) delay: u32,
    /// Whether the fault hits the node that got the request. If not, it hits the busiest one: of many groups, the leader of
    /// the one that is at work.
    pub(crate) hits_coordinator: bool,
}

impl<M: Clone> Simulation<M> {
    /// Follows the leader from now on, even if no fault targets it.
    pub fn track_leader(&mut self) {
        self.awaiting_trigger.get_or_insert_default();
    }

    /// The node that seems to lead, if the leader is followed.
    pub fn leader(&self) -> Option<u32> {
        self.leadership.leader()
    }

    /// The number of nodes.
    pub(crate) fn node_count(&self) -> u32 {
        u32::try_from(self.nodes.len()).unwrap_or(u32::MAX)
    }

    /// Notes that a message is sent, if any fault targets leaders. O(1) unless a fault begins.
    pub(super) fn note_send(&mut self, from: Address, to: Address) {
        if self.awaiting_trigger.is_none() {
            return;
        }
        match (from, to) {
            (Address::Node(from), Address::Node(to)) if from == to => {}
            (Address::Node(from), Address::Node(to))
                if self.leadership.takes_over(from, to, self.now) =>
            {
                self.trigger(Moment::Takeover, from);
            }
            (Address::Node(node), Address::Client(_)) => {
                self.trigger_if_leader(Moment::Answer, node);
            }
            _ => {}
        }
    }

    /// Notes that a message reaches a node, if any fault targets leaders. O(1) unless a fault begins.
    pub(super) fn note_arrival(&mut self, from: Address, to: u32) {
        if self.awaiting_trigger.is_none() {
            return;
        }
        match from {
            Address::Node(from) if from == to => {}
            // The last few packets do not show the leader.
            Address::Node(from) if self.carries_packets => {
                self.leadership.note_packets((from, to), 1, self.now);
                self.leadership.await_reaction(to, self.now);
                self.count_down();
            }
            Address::Node(from) => {
                self.leadership.arrive(from, to, self.now);
                self.count_down();
            }
            Address::Client(_) => self.trigger_if_leader(Moment::Request, to),
        }
    }

    /// Notes that a client's write request reaches a node. O(1) unless a fault begins.
    pub fn note_write(&mut self, node: u32) {
        if self.awaiting_trigger.is_some() {
            self.trigger_if_leader(Moment::Write, node);
        }
    }

    /// Notes that a request to commit or to split reaches a node. [`Moment::Write`] then occurs at `point`, unless an earlier
    /// request is still on the way to its own.
    pub(crate) fn note_commit(&mut self, node: u32, point: FaultPoint) {
        let messages = point.delay.saturating_mul(self.node_count() - 1);
        self.countdown
            .get_or_insert((messages, point.hits_coordinator.then_some(node)));
    }

    fn count_down(&mut self) {
        match self.countdown.take() {
            Some((0, node)) => node
                .or(self.leadership.leader())
                .into_iter()
                .for_each(|node| self.trigger(Moment::Write, node)),
            other => self.countdown = other.map(|(left, node)| (left - 1, node)),
        }
    }

    fn trigger_if_leader(&mut self, moment: Moment, node: u32) {
        if self.leadership.leader() == Some(node) {
            self.trigger(moment, node);
        }
    }

    /// Begins the oldest waiting fault if this is its trigger, before any other event. Active partitions, pauses, stops
    /// and crashes end, so the previous target is back at once, with all that it wrote.
    fn trigger(&mut self, moment: Moment, node: u32) {
        let awaiting_trigger = self.awaiting_trigger.as_mut();
        let next = awaiting_trigger.and_then(|awaiting_trigger| {
            awaiting_trigger.pop_front_if(|(next, _)| *next == moment)
        });
        let Some((_, index)) = next else { return };
        let Some((_, fault)) = self.nemesis.unresolved_leader_fault(index) else {
            return;
        };
        self.nemesis
            .resolve_leader_fault(index, fault.of(node, self.node_count()));
        let ending = self
            .nemesis
            .active_leader_capable()
            .map(ScheduledEvent::FaultEnds);
        for event in ending.chain([ScheduledEvent::FaultBegins(index)]) {
            self.queue.push_before(self.now, event);
        }
        let end = self.now + self.nemesis.duration(index);
        self.queue.push(end, ScheduledEvent::FaultEnds(index));
    }
}

#[cfg(test)]
mod tests {
    use crate::simulation::{
        Fault, FaultKind, LeaderFault, Nanos, PartitionShape, tests::simulation_of,
    };

    use super::*;

    const N: [Address; 3] = [Address::Node(0), Address::Node(1), Address::Node(2)];
    const CLIENT: Address = Address::Client(0);

    fn simulation(moments: &[Moment]) -> Simulation<u32> {
        let at = |moment: &Moment| Fault {
            what: FaultKind::LeaderAt(*moment, LeaderFault::Partition),
            begin_ns: Nanos(1),
            end_ns: Nanos::from_millis(1_000),
        };
        simulation_of(3, &moments.iter().map(at).collect::<Vec<_>>())
    }

    /// Sends messages, and returns how many of them arrive.
    fn deliver(simulation: &mut Simulation<u32>, messages: &[(Address, Address)]) -> usize {
        for (from, to) in messages {
            simulation.send(*from, *to, 0);
        }
        let until = simulation.now() + Nanos(20);
        std::iter::from_fn(|| simulation.next_event_by(until)).count()
    }

    /// The nodes that have been cut off, with the times.
    fn cut_off(simulation: &Simulation<u32>) -> Vec<(u32, u64, Option<u64>)> {
        let records = simulation.fault_records();
        let begun = simulation
            .faults()
            .zip(&records)
            .filter_map(|(fault, record)| {
                let FaultKind::Partition { shape, cut } = &fault.what else {
                    return None;
                };
                assert_eq!(*shape, PartitionShape::SingleNode);
                let isolated =
                    (0..3).find(|node| cut.iter().all(|(from, to)| [from, to].contains(&node)));
                Some((isolated?, record.began?.0, record.ended.map(|end| end.0)))
            });
        begun.collect()
    }

    #[test]
    fn a_trigger_isolates_the_leader_and_heals_the_previous_one() {
        let mut simulation = simulation(&[Moment::Answer, Moment::Takeover, Moment::Request]);
        let [a, b, c] = N;
        deliver(&mut simulation, &[(b, a)]);
        deliver(&mut simulation, &[(a, b), (a, c)]);
        let first = simulation.now().0;
        // Its response arrives, but not the messages that it sends to the others at the same time.
        assert_eq!(deliver(&mut simulation, &[(a, CLIENT), (a, b), (a, c)]), 1);
        assert_eq!(cut_off(&simulation), [(0, first, None)]);
        // After an election timeout b requests votes, gets one, and takes over.
        simulation.advance_to(Nanos::from_millis(150));
        assert_eq!(deliver(&mut simulation, &[(b, a), (b, c)]), 1);
        assert_eq!(deliver(&mut simulation, &[(c, b)]), 1);
        let second = simulation.now().0;
        assert_eq!(deliver(&mut simulation, &[(b, a), (b, c)]), 0);
        assert_eq!(
            cut_off(&simulation),
            [(0, first, Some(second)), (1, second, None)]
        );
        simulation.advance_to(Nanos::from_millis(300));
        // Now a leads again, and is hit by the next request.
        for _ in 0..3 {
            deliver(&mut simulation, &[(a, c), (c, a)]);
        }
        assert_eq!(deliver(&mut simulation, &[(CLIENT, c)]), 1);
        assert_eq!(cut_off(&simulation).len(), 2);
        assert_eq!(deliver(&mut simulation, &[(CLIENT, a)]), 1);
        assert_eq!(cut_off(&simulation)[2].0, 0);
        assert_eq!(deliver(&mut simulation, &[(a, c), (c, b), (b, c)]), 2);
    }

    #[test]
    fn a_write_request_can_be_the_trigger() {
        let mut simulation = simulation(&[Moment::Write]);
        let [a, b, c] = N;
        deliver(&mut simulation, &[(a, b), (b, a), (a, c), (c, a)]);
        deliver(&mut simulation, &[(CLIENT, a)]);
        simulation.note_write(1);
        assert!(cut_off(&simulation).is_empty(), "b does not lead");
        simulation.note_write(0);
        assert_eq!(deliver(&mut simulation, &[(a, b), (a, c)]), 0);
        assert_eq!(cut_off(&simulation)[0].0, 0);
    }

    #[test]
    fn nothing_begins_after_healing() {
        let mut simulation = simulation(&[Moment::Answer]);
        let [a, b, _] = N;
        deliver(&mut simulation, &[(a, b), (b, a)]);
        simulation.heal();
        assert_eq!(deliver(&mut simulation, &[(a, CLIENT), (a, b)]), 2);
        assert!(cut_off(&simulation).is_empty());
    }
}
