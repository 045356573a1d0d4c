//! The nemesis: applies the faults of a plan during a run, and counts what each of them affected.
//!
//! An active fault need not affect anything: perhaps no message is sent while links are cut. So every effect is
//! attributed, when it is observed, to the faults that could have caused it. Effects are: a message that is lost,
//! dropped at a cut link, overtaken, delivered twice, held back by a pause or sent to a dead node; a record that a
//! crash loses; a use of a skewed clock. If several faults of a kind are active at once, the effect is attributed to
//! each.
//!
//! Some effects are observed later than their cause: a message is overtaken when it arrives, by one that was sent while
//! a fault was active. Messages therefore carry the *epoch* in which they were sent. A new epoch begins whenever a
//! fault begins or ends, so a fault is active either throughout an epoch or not at all.
//!
//! Each effect costs O(active faults); without effects there is no cost.

use sibcheck_base::time::Nanos;

use super::{
    Address, FaultName,
    faults::{Death, Fault, FaultKind, LeaderFault, Moment},
};

/// The effects of one fault of a plan in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultEffects {
    /// When it actually began; `None` when the run was over before.
    pub began: Option<Nanos>,
    /// When it actually ended; `None` when it never began, or the run was aborted before.
    pub ended: Option<Nanos>,
    /// The number of messages it affected: lost, dropped at a cut link, overtaken, delivered twice, held
    /// back, or sent to a node that was down.
    pub messages: u64,
    /// The first of these messages, at most [`FaultEffects::MAX_FIRST_MESSAGES`].
    pub first: Vec<AffectedMessage>,
    /// Whether it killed a node at a crash point, that is, at a file operation.
    pub reached_crash_point: bool,
    /// Whether a node used its clock while this fault skewed it.
    pub clock_used: bool,
    /// Whether a node was requested to leave the cluster or was upgraded, or an internal fault has struck.
    pub was_triggered: bool,
    /// The number of unsynced records that a crash lost, of unsynced files that a power loss rolled back, or of both
    /// that are newer than a restored backup. `None` where that is not known, and for other faults.
    pub unsynced: Option<u64>,
}

impl FaultEffects {
    /// The number of messages kept in [`FaultEffects::first`].
    pub const MAX_FIRST_MESSAGES: usize = 100;

    /// The number of its effects. 0 means that the fault was not exercised, however long it lasted.
    pub fn affected(&self) -> u64 {
        let others = u64::from(self.reached_crash_point)
            + u64::from(self.clock_used)
            + u64::from(self.was_triggered);
        self.messages + self.unsynced.unwrap_or(0) + others
    }
}

/// A message that a fault affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AffectedMessage {
    /// When the effect was observed: at sending for lost messages, otherwise at arrival.
    pub at: Nanos,
    /// The sender.
    pub from: Address,
    /// The intended receiver.
    pub to: Address,
}

/// The number of an interval of the run during which no fault begins or ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Epoch(u32);

/// All faults of a run.
#[derive(Debug)]
pub(super) struct Nemesis {
    faults: Vec<TrackedFault>,
    /// For each epoch so far, the positions of the faults that are active in it, in ascending order.
    active: Vec<Vec<usize>>,
}

#[derive(Debug)]
struct TrackedFault {
    fault: Fault,
    record: FaultEffects,
}

impl Nemesis {
    /// The faults of a plan, none of them active yet.
    pub(super) fn new(faults: &[Fault]) -> Self {
        let mut nemesis = Self {
            faults: Vec::with_capacity(faults.len()),
            active: vec![Vec::new()],
        };
        for fault in faults {
            nemesis.add(fault.clone());
        }
        nemesis
    }

    /// Adds a fault that is not active yet, and returns its position.
    pub(super) fn add(&mut self, fault: Fault) -> usize {
        self.faults.push(TrackedFault {
            fault,
            record: FaultEffects::default(),
        });
        self.faults.len() - 1
    }

    /// The current epoch. O(1).
    pub(super) fn epoch(&self) -> Epoch {
        Epoch(u32::try_from(self.active.len() - 1).unwrap_or(u32::MAX))
    }

    /// The positions of the faults that are active.
    pub(super) fn active(&self) -> impl Iterator<Item = usize> {
        self.active.last().into_iter().flatten().copied()
    }

    /// Visits the faults that are active in an epoch.
    fn for_each_active(
        &mut self,
        epoch: Epoch,
        mut visit: impl FnMut(&FaultKind, &mut FaultEffects),
    ) {
        for index in &self.active[epoch.0 as usize] {
            let TrackedFault { fault, record } = &mut self.faults[*index];
            visit(&fault.what, record);
        }
    }

    /// The positions of the active faults of the kinds that can target a leader.
    pub(super) fn active_leader_capable(&self) -> impl Iterator<Item = usize> {
        self.active()
            .filter(|index| self.faults[*index].fault.what.name().is_of_leaders())
    }

    /// The trigger and kind of a leader fault; `None` for other faults, or once it is resolved to a node. O(1).
    pub(super) fn unresolved_leader_fault(
        &self,
        index: usize,
    ) -> Option<(Option<Moment>, LeaderFault)> {
        match self.faults[index].fault.what {
            FaultKind::Leader(fault) => Some((None, fault)),
            FaultKind::LeaderAt(moment, fault) => Some((Some(moment), fault)),
            _ => None,
        }
    }

    /// What a fault does. O(1).
    pub(super) fn kind(&self, index: usize) -> &FaultKind {
        &self.faults[index].fault.what
    }

    /// The planned duration of a fault. O(1).
    pub(super) fn duration(&self, index: usize) -> Nanos {
        let Fault {
            begin_ns, end_ns, ..
        } = self.faults[index].fault;
        end_ns.since(begin_ns)
    }

    /// Replaces a leader fault by the corresponding fault of the current leader. O(1).
    pub(super) fn resolve_leader_fault(&mut self, index: usize, what: FaultKind) {
        self.faults[index].fault.what = what;
    }

    /// All faults, in the order of the plan.
    pub(super) fn faults(&self) -> impl Iterator<Item = &Fault> {
        self.faults.iter().map(|tracked| &tracked.fault)
    }

    /// Begins or ends a fault, and returns it; `None` when it was already in that state. O(active faults).
    pub(super) fn switch(&mut self, index: usize, begins: bool, now: Nanos) -> Option<&FaultKind> {
        let mut active: Vec<usize> = self.active().collect();
        let tracked = &mut self.faults[index];
        match (active.binary_search(&index), begins) {
            (Err(at), true) => {
                active.insert(at, index);
                tracked.record.began = Some(now);
            }
            (Ok(at), false) => {
                active.remove(at);
                tracked.record.ended = Some(now);
            }
            _ => return None,
        }
        self.active.push(active);
        Some(&tracked.fault.what)
    }

    /// Records that a fault that was already active has now killed its node. Returns how the node dies.
    pub(super) fn note_crash(&mut self, index: usize, now: Nanos) -> Option<Death> {
        let TrackedFault { fault, record } = &mut self.faults[index];
        record.began = Some(now);
        record.reached_crash_point = true;
        fault.what.death()
    }

    /// Records that a fault made a node leave the cluster, or upgraded it.
    pub(super) fn note_triggered(&mut self, index: usize) {
        self.faults[index].record.was_triggered = true;
    }

    /// Records that an internal fault has struck.
    pub(super) fn note_strike(&mut self, index: usize, now: Nanos) {
        let record = &mut self.faults[index].record;
        record.began = Some(now);
        record.ended = Some(now);
        record.was_triggered = true;
    }

    /// Records that a fault never took effect, as if it had not begun.
    pub(super) fn mark_not_triggered(&mut self, index: usize) {
        let record = &mut self.faults[index].record;
        (record.began, record.ended) = (None, None);
    }

    /// Attributes an effect on `count` messages to the faults that were active in `epoch` and could have caused it.
    pub(super) fn attribute(
        &mut self,
        epoch: Epoch,
        (message, count): (AffectedMessage, u64),
        could_cause: impl Fn(&FaultKind) -> bool,
    ) {
        self.for_each_active(epoch, |what, record| {
            if could_cause(what) {
                record.messages += count;
                if record.first.len() < FaultEffects::MAX_FIRST_MESSAGES {
                    record.first.push(message);
                }
            }
        });
    }

    /// Whether a fault has affected a message. O(1).
    pub(super) fn has_affected_message(&self, index: usize) -> bool {
        self.faults[index].record.messages > 0
    }

    /// Attributes an effect on a message to one fault. O(1).
    pub(super) fn attribute_to(&mut self, index: usize, message: AffectedMessage) {
        let record = &mut self.faults[index].record;
        record.messages += 1;
        record.first.push(message);
    }

    /// Attributes unsynced data that a node lost to the active faults of this kind that killed it.
    pub(super) fn attribute_unsynced(&mut self, node: u32, by: FaultName, records: u64) {
        self.for_each_active(self.epoch(), |what, record| {
            if what.name() == by && what.takes_down(Address::Node(node)) {
                *record.unsynced.get_or_insert(0) += records;
            }
        });
    }

    /// Attributes a node's use of its clock to the faults that skew it.
    pub(super) fn attribute_clock_use(&mut self, used_by: u32) {
        self.for_each_active(self.epoch(), |what, record| {
            record.clock_used |= matches!(*what, FaultKind::Clock { node, jump_ns, drift_ppm }
                if node == used_by && (jump_ns, drift_ppm) != (0, 0));
        });
    }

    /// The effects of each fault, by its position in the plan.
    pub(super) fn records(&self) -> Vec<FaultEffects> {
        let records = self.faults.iter().map(|tracked| tracked.record.clone());
        records.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::{Latency, NetworkPlan, PartitionShape, Simulation, SimulationEvent};

    const CERTAIN: u32 = 1_000_000;
    const N1: Address = Address::Node(0);
    const N2: Address = Address::Node(1);
    const CLIENT: Address = Address::Client(0);

    /// Two nodes with latencies from 10 ns to `max_latency`.
    fn simulation(max_latency: u64, faults: &[(FaultKind, u64, u64)]) -> Simulation<u32> {
        let latency = Latency::Uniform {
            min_ns: Nanos(10),
            max_ns: Nanos(max_latency),
        };
        let plan = NetworkPlan {
            seed: 1,
            client_latency: latency,
            node_latency: latency,
            links: Vec::new(),
            together_ns: Nanos::ZERO,
            steady: false,
        };
        let fault = |(what, begin, end): &(FaultKind, u64, u64)| Fault {
            what: what.clone(),
            begin_ns: Nanos(*begin),
            end_ns: Nanos(*end),
        };
        Simulation::new(2, &plan, &faults.iter().map(fault).collect::<Vec<_>>())
    }

    /// Sends a message at each of these times, runs to the end, and returns the delivered messages.
    fn run(simulation: &mut Simulation<u32>, sends: &[(u64, Address, Address)]) -> Vec<u32> {
        for (index, (at, ..)) in (0..).zip(sends) {
            simulation.set_alarm(Nanos(*at), index);
        }
        let mut delivered = Vec::new();
        while let Some(event) = simulation.next_event() {
            match event {
                SimulationEvent::Alarm(index) => {
                    let index = u32::try_from(index).unwrap();
                    let (_, from, to) = sends[index as usize];
                    simulation.send(from, to, index);
                }
                SimulationEvent::Deliver { message, .. } => delivered.push(message),
                _ => {}
            }
        }
        delivered
    }

    /// How many messages each fault affected.
    fn affected(simulation: &Simulation<u32>) -> Vec<u64> {
        let records = simulation.fault_records();
        records.iter().map(FaultEffects::affected).collect()
    }

    fn cut() -> FaultKind {
        FaultKind::Partition {
            shape: PartitionShape::OneWay,
            cut: vec![(0, 1)],
        }
    }

    fn loss() -> FaultKind {
        FaultKind::Loss {
            probability_ppm: CERTAIN,
        }
    }

    #[test]
    fn faults_without_traffic_affect_nothing() {
        let duplication = FaultKind::Duplication {
            probability_ppm: CERTAIN,
        };
        let kinds = [
            cut(),
            loss(),
            FaultKind::Reorder,
            duplication,
            FaultKind::Crash { node: 1 },
            FaultKind::Stop { node: 1 },
            FaultKind::Pause { node: 1 },
            FaultKind::Clock {
                node: 1,
                jump_ns: -5,
                drift_ppm: 10,
            },
            FaultKind::PowerLoss {
                node: 1,
                nth: None,
                keeps_names: false,
            },
        ];
        let faults = kinds.map(|kind| (kind, 20, 400));
        let mut simulation = simulation(10, &faults);
        let sends = [(0, N1, N2), (100, N2, CLIENT), (500, N1, N2)];
        assert_eq!(run(&mut simulation, &sends), [0, 1, 2]);
        assert_eq!(affected(&simulation), [0; 9]);
        let record = &simulation.fault_records()[0];
        assert_eq!(record.began, Some(Nanos(20)));
        assert_eq!(record.ended, Some(Nanos(400)));
    }

    #[test]
    fn a_message_is_attributed_to_every_active_fault_that_could_be_the_cause() {
        let faults = [
            (cut(), 20, 100),
            (cut(), 60, 200),
            (loss(), 20, 100),
            (loss(), 60, 300),
        ];
        let mut simulation = simulation(10, &faults);
        let sends = [
            (15, N1, N2),
            (30, N1, N2),
            (70, N1, N2),
            (70, N2, N1),
            (250, N1, N2),
            (350, N1, N2),
        ];
        assert_eq!(run(&mut simulation, &sends), [5]);
        assert_eq!(affected(&simulation), [3, 1, 1, 2]);
        let first = &simulation.fault_records()[0].first;
        let times: Vec<u64> = first.iter().map(|message| message.at.0).collect();
        assert_eq!(
            times,
            [25, 30, 70],
            "one was on its way when the link was cut"
        );
        assert_eq!((first[0].from, first[0].to), (N1, N2));
    }

    #[test]
    fn loss_is_attributed_by_link() {
        let client_loss = FaultKind::ClientLoss {
            probability_ppm: CERTAIN,
        };
        let mut simulation = simulation(10, &[(client_loss, 0, 100), (loss(), 0, 100)]);
        let sends = [(5, CLIENT, N1), (5, N2, CLIENT), (5, N1, N2)];
        assert_eq!(run(&mut simulation, &sends), [0u32; 0]);
        assert_eq!(affected(&simulation), [2, 1]);
    }

    #[test]
    fn a_message_is_reordered_if_it_arrives_after_a_later_one_of_its_link() {
        let sends: Vec<_> = (1..=50).map(|at| (at, N1, N2)).collect();
        let faults = [(FaultKind::Reorder, 0, 60), (FaultKind::Reorder, 600, 700)];
        let mut reordered = simulation(500, &faults);
        let order = run(&mut reordered, &sends);
        let overtaken = (0..order.len())
            .filter(|&place| order[..place].iter().any(|&before| before > order[place]))
            .count() as u64;
        assert!(overtaken > 10);
        // Most arrive after the first fault has ended, but were overtaken because of it.
        assert_eq!(affected(&reordered), [overtaken, 0]);
        assert_eq!(reordered.traffic().reordered, overtaken);
        // Messages on different links do not count as overtaking.
        let sends: Vec<_> = (0..50u32)
            .map(|client| (1, Address::Client(client), N2))
            .collect();
        let mut separate_links = simulation(500, &faults);
        assert!(!run(&mut separate_links, &sends).is_sorted());
        assert_eq!(affected(&separate_links), [0, 0]);
    }

    #[test]
    fn undelivered_messages_do_not_count_as_reordered() {
        // The link is already cut when the overtaken messages arrive.
        let faults = [(FaultKind::Reorder, 0, 60), (cut(), 61, 5_000)];
        let mut simulation = simulation(4_000, &faults);
        let sends: Vec<_> = (1..=50).map(|at| (at, N1, N2)).collect();
        assert!(run(&mut simulation, &sends).is_sorted());
        assert_eq!(affected(&simulation)[0], 0);
        assert!(affected(&simulation)[1] > 40);
    }

    #[test]
    fn a_message_counts_as_duplicated_when_it_was_delivered_twice() {
        let duplication = FaultKind::Duplication {
            probability_ppm: CERTAIN,
        };
        let mut twice = simulation(10, &[(duplication.clone(), 0, 3)]);
        assert_eq!(run(&mut twice, &[(1, N1, N2), (5, N1, N2)]), [0, 0, 1]);
        assert_eq!(affected(&twice), [1]);
        assert_eq!(twice.traffic().duplicated, 1);
        // Both copies are cut off.
        let mut cut_off = simulation(10, &[(duplication, 0, 3), (cut(), 4, 50)]);
        assert_eq!(run(&mut cut_off, &[(1, N1, N2)]), [0u32; 0]);
        assert_eq!(affected(&cut_off), [0, 2]);
        assert_eq!(cut_off.traffic().duplicated, 0);
    }

    #[test]
    fn messages_to_a_down_or_paused_node_count_as_affected() {
        let crash = (FaultKind::Crash { node: 1 }, 20, 100);
        let stop = (FaultKind::Stop { node: 0 }, 20, 100);
        let mut down = simulation(10, &[crash, stop]);
        let sends = [(15, CLIENT, N2), (30, N1, N2), (30, N2, N1), (30, N1, N2)];
        assert_eq!(run(&mut down, &sends), [0u32; 0]);
        assert_eq!(affected(&down), [3, 1]);
        let pause = (FaultKind::Pause { node: 1 }, 20, 100);
        let crash = (FaultKind::Crash { node: 1 }, 50, 70);
        let mut paused = simulation(10, &[pause, crash]);
        // One is held back and dies with the node, one finds it dead, and one is held back.
        let sends = [(15, N1, N2), (45, N1, N2), (80, N1, N2)];
        assert_eq!(run(&mut paused, &sends), [2]);
        assert_eq!(affected(&paused), [2, 2]);
        assert_eq!(paused.traffic().at_dead_node, 2);
    }

    #[test]
    fn unsynced_records_are_attributed_to_the_crash_that_lost_them() {
        let faults = [
            (FaultKind::Crash { node: 1 }, 20, 100),
            (FaultKind::Crash { node: 0 }, 20, 100),
            (FaultKind::Crash { node: 1 }, 200, 300),
        ];
        let mut simulation = simulation(10, &faults);
        while !matches!(
            simulation.next_event(),
            Some(SimulationEvent::Die { node: 1, .. })
        ) {}
        simulation.note_unsynced(1, FaultName::Crash, 2);
        let unsynced = simulation.fault_records();
        assert_eq!(unsynced[0].unsynced, Some(2));
        assert_eq!(unsynced[1].unsynced, None);
        assert_eq!(affected(&simulation), [2, 0, 0]);
    }

    #[test]
    fn rolled_back_files_are_attributed_to_the_power_loss() {
        let power_loss = |nth| FaultKind::PowerLoss {
            node: 1,
            nth,
            keeps_names: true,
        };
        let faults = [
            (FaultKind::CrashAtFileOperation { node: 1, nth: 9 }, 10, 500),
            (power_loss(None), 20, 100),
            (power_loss(Some(2)), 200, 300),
        ];
        let mut simulation = simulation(10, &faults);
        let is_power_loss = |event: &Option<SimulationEvent<u32>>| {
            matches!(
                event,
                Some(SimulationEvent::Die {
                    node: 1,
                    death: Death::PowerLoss { keeps_names: true }
                })
            )
        };
        while !is_power_loss(&simulation.next_event()) {}
        simulation.note_unsynced(1, FaultName::PowerLoss, 3);
        assert_eq!(affected(&simulation), [0, 3, 0]);
        // Two faults wait for a file operation; the first of them kills the node.
        simulation.note_crash_point_reached(1);
        simulation.note_unsynced(1, FaultName::Crash, 1);
        assert_eq!(affected(&simulation), [2, 3, 0]);
    }

    #[test]
    fn healing_ends_active_faults_early_and_leaves_later_ones_without_times() {
        let mut simulation = simulation(10, &[(loss(), 5, 90), (loss(), 50, 60)]);
        simulation.set_alarm(Nanos(30), 0);
        assert!(matches!(
            simulation.next_event(),
            Some(SimulationEvent::Alarm(0))
        ));
        simulation.heal();
        while simulation.next_event().is_some() {}
        let records = simulation.fault_records();
        assert_eq!(records[0].began, Some(Nanos(5)));
        assert_eq!(records[0].ended, Some(Nanos(30)));
        assert_eq!(records[1], FaultEffects::default());
    }

    #[test]
    fn messages_are_kept_up_to_a_limit_and_counted_beyond() {
        let mut simulation = simulation(10, &[(loss(), 0, 1_000)]);
        let sends: Vec<_> = (1..=300).map(|at| (at, N1, N2)).collect();
        run(&mut simulation, &sends);
        let record = &simulation.fault_records()[0];
        assert_eq!(record.messages, 300);
        assert_eq!(record.first.len(), FaultEffects::MAX_FIRST_MESSAGES);
    }
}
