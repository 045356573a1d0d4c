//! The simulation: virtual time, one event queue, the network and the nemesis.
//!
//! It depends neither on the store under test nor on whether nodes run in this process: it handles only messages,
//! timers and faults. The runner takes the next [`SimulationEvent`] and passes back the messages and timers that result from it.
//! A run is a function of its plan: time is a counter, events at the same time come in the order in which they were
//! scheduled, and randomness is seeded by purpose.

mod cue;
mod downtime;
mod faults;
mod knowledge;
mod latency;
mod leader;
mod message_faults;
mod moments;
mod nemesis;
mod network;
mod network_plan;
mod outage;
mod packets;
mod queue;
mod trace;

use std::collections::VecDeque;

pub(crate) use cue::Cue;
pub use downtime::{FaultRules, Transition};
pub use faults::{Death, Fault, FaultKind, LeaderFault, Moment, PartitionShape};
pub use latency::{Distribution, Latency, UnknownDistribution};
pub use leader::Leadership;
pub use message_faults::{MessageEffect, MessageFault};
pub(crate) use moments::FaultPoint;
pub use nemesis::{AffectedMessage, FaultEffects};
pub use network::Traffic;
pub use network_plan::{Link, NetworkPlan};
pub use outage::Outage;
pub use packets::Packets;
pub use sibcheck_base::{
    disk::Disk,
    fault_name::FaultName,
    node_clock::{ClockKind, NodeClock, Reading, RunTimeNs, SECOND},
    random::{Purpose, Random},
    time::Nanos,
};
pub use trace::{Fate, NodeChange, RecordedEvent, TraceEntry};

use self::{
    knowledge::{Knowledge, Snapshot},
    nemesis::{Epoch, Nemesis},
    network::{Arrival, MessageTag, Network, SendOutcome},
    queue::Queue,
    trace::Trace,
};

/// The limit for the sum of all drifts of one clock, in parts per million: a clock never stops.
const MAX_DRIFT_PPM: i64 = 900_000;

/// The sender or receiver of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Address {
    /// The client with this number.
    Client(u32),
    /// The node at this position, from 0.
    Node(u32),
}

/// Something that happens now, which the runner must handle.
#[derive(Debug)]
pub enum SimulationEvent<M> {
    /// A message arrives.
    Deliver {
        /// The sender.
        from: Address,
        /// The receiver.
        to: Address,
        /// The message.
        message: M,
    },
    /// A timer that a node had set fires.
    Timer {
        /// The node's position.
        node: u32,
        /// The node's own id for the timer.
        timer: u32,
    },
    /// An alarm of the runner fires.
    Alarm(u64),
    /// A node dies.
    Die {
        /// The node's position.
        node: u32,
        /// How it dies.
        death: Death,
    },
    /// Sets a crash point: a node must die just before its n-th file operation from now.
    SetCrashPoint {
        /// The node's position.
        node: u32,
        /// Which file operation, counted from 1.
        nth: u32,
        /// How it dies.
        death: Death,
    },
    /// Clears the crash point ([`SimulationEvent::SetCrashPoint`]) of a node that has not reached it.
    ClearCrashPoint(u32),
    /// A node's disk is backed up, for a later [`Death::OldDisk`].
    BackUp(u32),
    /// A node must shut down cleanly.
    Stop(u32),
    /// A dead node restarts.
    Restart(u32),
    /// A node is paused.
    Pause(u32),
    /// A paused node resumes; messages and timers held back meanwhile come next.
    Resume(u32),
    /// A fault of a node's clock begins or ends.
    Clock {
        /// The node's position.
        node: u32,
        /// How far its wall clock jumps, in nanoseconds.
        jump_ns: i64,
        /// The drift of its clocks from now on, in parts per million; positive if they run fast.
        drift_ppm: i32,
    },
    /// A node is requested to leave the cluster.
    Leave(u32),
    /// A node is requested to forcibly remove another one from the cluster.
    Remove {
        /// The position of the node that is removed.
        node: u32,
        /// The position of the node that receives the request.
        by: u32,
    },
    /// A node is requested to rejoin the cluster.
    Join(u32),
    /// The wall clocks of all nodes jump ahead by this time.
    Suspend(Nanos),
}

/// The delay before a join request is retried if the node is down or paused.
const JOIN_RETRY_DELAY: Nanos = Nanos::from_millis(1);

enum ScheduledEvent<M> {
    Message {
        from: Address,
        to: Address,
        tag: MessageTag,
        snapshot: Snapshot,
        message: M,
    },
    Timer {
        node: u32,
        timer: u32,
        /// The incarnation that set the timer; a crash cancels all timers of an incarnation.
        incarnation: u32,
    },
    Alarm(u64),
    FaultBegins(usize),
    FaultEnds(usize),
    /// A node that has left the cluster must rejoin.
    Join(u32),
    /// The disk of a node is backed up.
    BackUp(u32),
}

/// The simulation's state of one node.
struct NodeState<M> {
    incarnation: u32,
    crashed: u32,
    /// Whether it went down by a request to shut down.
    was_stopped: bool,
    /// When it last went down or resumed, from which its time to shut down is counted.
    grace_began: Nanos,
    transition: Option<Transition>,
    paused: u32,
    /// The fault that will kill it at one of its next file operations.
    pending_crash: Option<usize>,
    /// The fault that killed it at a file operation, until it restarts.
    crashed_by: Option<usize>,
    /// Whether its disk has a fault, at which it may go down by itself.
    has_failing_disk: bool,
    is_upgraded: bool,
    /// The number of active faults of its clock, and the sum of their drifts in parts per million.
    clock_faults: u32,
    drift_ppm: i64,
    /// The active faults that made it leave the cluster.
    leave_faults: Vec<usize>,
    /// Messages and timers held back during a pause, in order.
    backlog: Vec<ScheduledEvent<M>>,
}

impl<M> Default for NodeState<M> {
    fn default() -> Self {
        Self {
            incarnation: 0,
            crashed: 0,
            was_stopped: false,
            grace_began: Nanos::ZERO,
            transition: None,
            paused: 0,
            pending_crash: None,
            crashed_by: None,
            has_failing_disk: false,
            is_upgraded: false,
            clock_faults: 0,
            drift_ppm: 0,
            leave_faults: Vec::new(),
            backlog: Vec::new(),
        }
    }
}

/// A run in virtual time: the clock, the scheduled events, the network and the faults.
pub struct Simulation<M> {
    now: Nanos,
    /// The number of events so far.
    events: u64,
    queue: Queue<ScheduledEvent<M>>,
    network: Network,
    knowledge: Knowledge,
    leadership: Leadership,
    /// Whether the messages between nodes are the packets of servers.
    carries_packets: bool,
    /// The leader faults that wait for their trigger, oldest first. `None` if no fault targets leaders.
    awaiting_trigger: Option<VecDeque<(Moment, usize)>>,
    /// After how many more messages [`Moment::Write`] occurs, and at which node if not at the leader.
    countdown: Option<(u32, Option<u32>)>,
    nodes: Vec<NodeState<M>>,
    nemesis: Nemesis,
    rules: FaultRules,
    /// Whether several nodes have been down at once.
    pub(crate) had_several_down: bool,
    /// The fault of a node that stays down.
    lasting_outage: Option<usize>,
    /// The messages that are held back, each with its fault. `None` if no fault is aimed at a type of message.
    held: Option<Vec<(usize, ScheduledEvent<M>)>>,
    /// Set by [`Simulation::heal`]: no more faults begin.
    healed: bool,
    /// The message trace, if it is being recorded.
    trace: Option<Trace<M>>,
}

impl<M: Clone> Simulation<M> {
    /// A simulation at time zero, with all faults scheduled. Faults that name nodes which do not
    /// exist do nothing.
    pub fn new(nodes: u32, network: &NetworkPlan, faults: &[Fault]) -> Self {
        let mut simulation = Self::unscheduled(nodes, network, faults);
        for (at, cue) in Cue::all(nodes, faults) {
            simulation.schedule(at, cue);
        }
        simulation
    }

    /// The same, but its faults wait for [`Simulation::schedule`].
    pub(crate) fn unscheduled(nodes: u32, network: &NetworkPlan, faults: &[Fault]) -> Self {
        Self {
            now: Nanos::ZERO,
            events: 0,
            queue: Queue::default(),
            network: Network::new(network, nodes),
            knowledge: Knowledge::new(nodes),
            leadership: Leadership::new(nodes),
            carries_packets: false,
            awaiting_trigger: faults.iter().any(Fault::hits_leader).then(VecDeque::new),
            countdown: None,
            nodes: (0..nodes).map(|_| NodeState::default()).collect(),
            nemesis: Nemesis::new(faults),
            rules: FaultRules::default(),
            had_several_down: false,
            lasting_outage: None,
            held: faults
                .iter()
                .any(|fault| matches!(fault.what, FaultKind::Message(_)))
                .then(Vec::new),
            healed: false,
            trace: None,
        }
    }

    fn note_node(&mut self, node: u32, change: NodeChange) {
        if let Some(trace) = &mut self.trace {
            trace.add(self.now, RecordedEvent::Node(node, change));
        }
    }

    fn note_message(
        &mut self,
        (fate, tag): (Fate, Option<MessageTag>),
        from: Address,
        to: Address,
        message: &M,
    ) {
        let Some(trace) = &mut self.trace else {
            return;
        };
        let event = || RecordedEvent::Message {
            fate,
            number: tag.map(MessageTag::number),
            from,
            to,
            message: message.clone(),
        };
        match (from, to) {
            (Address::Node(sender), Address::Node(_)) => trace.add_between(self.now, sender, event),
            _ => trace.add(self.now, event()),
        }
    }

    /// The number of events so far: messages that arrived or were lost on the way, timers, alarms and
    /// faults.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// The current virtual time.
    pub fn now(&self) -> Nanos {
        self.now
    }

    /// The message counts so far.
    pub fn traffic(&self) -> Traffic {
        self.network.traffic
    }

    /// What each fault of the plan has affected so far, by its position in the plan.
    pub fn fault_records(&self) -> Vec<FaultEffects> {
        self.nemesis.records()
    }

    /// Notes that a node's death, of this kind and at the current time, lost this many unsynced records or rolled back
    /// this many unsynced files.
    pub fn note_unsynced(&mut self, node: u32, by: FaultName, records: u64) {
        self.nemesis.attribute_unsynced(node, by, records);
    }

    /// The faults of the plan. Those that have hit the leader name its node.
    pub fn faults(&self) -> impl Iterator<Item = &Fault> {
        self.nemesis.faults()
    }

    /// Attributes an effect on a message to the faults that could have caused it.
    fn attribute(
        &mut self,
        epoch: Epoch,
        from: Address,
        to: Address,
        could_cause: impl Fn(&FaultKind) -> bool,
    ) {
        let at = self.now;
        let message = AffectedMessage { at, from, to };
        self.nemesis.attribute(epoch, (message, 1), could_cause);
    }

    /// Sends a message now. The network decides whether, when and how often it arrives.
    pub fn send(&mut self, from: Address, to: Address, message: M) {
        self.send_or_lose((from, to), message, None, |_| {});
    }

    /// Like [`Simulation::send`], and calls `on_loss` if the message is lost. `aimed` is the result of
    /// [`Simulation::fault_for`].
    pub(crate) fn send_or_lose(
        &mut self,
        (from, to): (Address, Address),
        message: M,
        aimed: Option<(usize, MessageEffect)>,
        on_loss: impl FnOnce(&M),
    ) {
        self.note_send(from, to);
        let epoch = self.nemesis.epoch();
        let effect = aimed.map(|(_, effect)| effect);
        if let Some((index, _)) = aimed {
            let at = self.now;
            self.nemesis
                .attribute_to(index, AffectedMessage { at, from, to });
        }
        match self.network.send(self.now, epoch, from, to, effect) {
            SendOutcome::Cut => {
                self.note_message((Fate::Cut, None), from, to, &message);
                self.attribute(epoch, from, to, |fault| fault.cuts(from, to));
            }
            SendOutcome::Lost => {
                on_loss(&message);
                self.note_message((Fate::Lost, None), from, to, &message);
                self.attribute(epoch, from, to, |fault| fault.loses(from, to));
            }
            SendOutcome::InFlight { first, second, tag } => {
                self.note_message((Fate::Sent, Some(tag)), from, to, &message);
                if let Some(at) = second {
                    let message = message.clone();
                    let copy = ScheduledEvent::Message {
                        from,
                        to,
                        tag,
                        snapshot: self.take_snapshot(from, to),
                        message,
                    };
                    self.queue.push(at, copy);
                }
                let message = ScheduledEvent::Message {
                    from,
                    to,
                    tag,
                    snapshot: self.take_snapshot(from, to),
                    message,
                };
                match (aimed, &mut self.held) {
                    (Some((index, MessageEffect::Hold)), Some(held)) => held.push((index, message)),
                    _ => self.queue.push(first, message),
                }
            }
        }
    }

    /// Records a message between a client and a node that the runner delivers itself, without delay.
    pub(crate) fn bypass(&mut self, from: Address, to: Address, message: &M) {
        let tag = self.network.bypass(self.nemesis.epoch(), from, to);
        for fate in [Fate::Sent, Fate::Delivered] {
            self.note_message((fate, Some(tag)), from, to, message);
        }
    }

    /// Whether a node is neither down nor paused.
    pub(crate) fn is_running(&self, node: u32) -> bool {
        let state = &self.nodes[node as usize];
        state.crashed == 0 && state.paused == 0
    }

    /// Takes a snapshot of the sender's knowledge for a message to carry. Only messages between nodes carry one.
    fn take_snapshot(&mut self, from: Address, to: Address) -> Snapshot {
        match (from, to) {
            (Address::Node(node), Address::Node(_)) => self.knowledge.snapshot(node, self.now),
            _ => Snapshot::NONE,
        }
    }

    /// The latest time up to which `node` can know what `other` did: a chain of delivered messages
    /// leads from `other` at that time to `node`. `None` when there is no such chain. O(1).
    pub fn knows(&self, node: u32, other: u32) -> Option<Nanos> {
        if node == other {
            return Some(self.now);
        }
        self.knowledge.latest_known(node, other)
    }

    /// Sets a timer of a node; it is dropped if the node crashes first.
    pub fn set_timer(&mut self, node: u32, after: Nanos, timer: u32) {
        let incarnation = self.nodes[node as usize].incarnation;
        self.queue.push(
            self.now + after,
            ScheduledEvent::Timer {
                node,
                timer,
                incarnation,
            },
        );
    }

    /// Sets an alarm of the runner.
    pub fn set_alarm(&mut self, at: Nanos, token: u64) {
        self.queue
            .push(at.max(self.now), ScheduledEvent::Alarm(token));
    }

    /// Ends all active faults now and prevents all later ones.
    pub fn heal(&mut self) {
        self.healed = true;
        for index in self
            .nemesis
            .active()
            .filter(|index| Some(*index) != self.lasting_outage)
        {
            self.queue.push(self.now, ScheduledEvent::FaultEnds(index));
        }
    }

    /// Makes every slow link fast from now on.
    pub(crate) fn speed_up(&mut self) {
        self.network.speed_up();
    }

    /// Sets the latencies of the messages that are sent from now on.
    pub(crate) fn set_latencies(&mut self, of_clients: Latency, of_nodes: Latency, links: &[Link]) {
        self.network.set_latencies(of_clients, of_nodes, links);
    }

    /// The token of the next event if that is an alarm, else `None`.
    pub fn next_alarm(&self) -> Option<u64> {
        match self.queue.peek()? {
            ScheduledEvent::Alarm(token) => Some(*token),
            _ => None,
        }
    }

    /// The time of the next event; `None` when none is scheduled.
    pub fn next_time(&self) -> Option<Nanos> {
        self.queue.next_time()
    }

    /// Advances the time without an event, for nodes that run in real time. Events scheduled for an
    /// earlier time then happen late.
    pub fn advance_to(&mut self, now: Nanos) {
        self.now = self.now.max(now);
    }

    /// Like [`Simulation::advance_to`], for a time at which a node acts on its own; this counts as an event.
    pub fn pass_to(&mut self, now: Nanos) {
        self.advance_to(now);
        self.events += 1;
    }

    /// Advances to the next event and returns it; `None` when none is scheduled.
    pub fn next_event(&mut self) -> Option<SimulationEvent<M>> {
        self.next_event_by(Nanos(u64::MAX))
    }

    /// Like [`Simulation::next_event`], but only for events up to `until`; `None` when there is none.
    pub fn next_event_by(&mut self, until: Nanos) -> Option<SimulationEvent<M>> {
        loop {
            if self.next_time()? > until {
                return None;
            }
            let (at, scheduled) = self.queue.pop()?;
            self.advance_to(at);
            self.events += 1;
            if let Some(event) = self.dispatch(scheduled) {
                return Some(event);
            }
        }
    }

    fn dispatch(&mut self, scheduled: ScheduledEvent<M>) -> Option<SimulationEvent<M>> {
        match scheduled {
            ScheduledEvent::Message {
                from,
                to,
                tag,
                snapshot,
                message,
            } => self.arrive(from, to, (tag, snapshot), message),
            ScheduledEvent::Timer {
                node,
                timer,
                incarnation,
            } => {
                let state = &mut self.nodes[node as usize];
                if state.incarnation != incarnation || state.crashed > 0 {
                    return None;
                }
                if state.paused > 0 {
                    state.backlog.push(scheduled);
                    return None;
                }
                Some(SimulationEvent::Timer { node, timer })
            }
            ScheduledEvent::Alarm(token) => Some(SimulationEvent::Alarm(token)),
            ScheduledEvent::BackUp(node) => Some(SimulationEvent::BackUp(node)),
            ScheduledEvent::FaultBegins(index) => self.switch_fault(index, true),
            ScheduledEvent::FaultEnds(index) if self.postpones_restart(index) => None,
            ScheduledEvent::FaultEnds(index) => self.switch_fault(index, false),
            ScheduledEvent::Join(node) => {
                let event = self.join(node);
                if event.is_some() {
                    self.note_node(node, NodeChange::Join);
                }
                event
            }
        }
    }

    /// Handles the arrival of a message: delivers it unless the link is cut or the node is down or
    /// paused.
    fn arrive(
        &mut self,
        from: Address,
        to: Address,
        (tag, snapshot): (MessageTag, Snapshot),
        message: M,
    ) -> Option<SimulationEvent<M>> {
        let epoch = self.nemesis.epoch();
        if let Address::Node(node) = to {
            if self.network.is_cut(from, to) {
                self.network.traffic.cut += 1;
                self.note_message((Fate::Cut, Some(tag)), from, to, &message);
                self.attribute(epoch, from, to, |fault| fault.cuts(from, to));
                self.knowledge.release(snapshot);
                return None;
            }
            let state = &mut self.nodes[node as usize];
            // A server may hand its work to its peers while it shuts down.
            let may_hand_over =
                self.carries_packets && state.was_stopped && matches!(from, Address::Node(_));
            if state.crashed > 0 && !may_hand_over {
                self.drop_at_dead_node((from, to), tag, &message);
                self.knowledge.release(snapshot);
                return None;
            }
            if state.paused > 0 {
                state.backlog.push(ScheduledEvent::Message {
                    from,
                    to,
                    tag,
                    snapshot,
                    message,
                });
                self.attribute(epoch, from, to, |fault| *fault == FaultKind::Pause { node });
                return None;
            }
        }
        if let Address::Node(node) = to {
            self.knowledge.merge(node, snapshot);
            self.note_arrival(from, node);
        }
        let arrival = self.network.arrive(from, to, tag);
        let fate = match arrival {
            Arrival {
                is_duplicate: true, ..
            } => Fate::Again,
            Arrival {
                overtaken_by: Some(_),
                ..
            } => Fate::Late,
            _ => Fate::Delivered,
        };
        self.note_message((fate, Some(tag)), from, to, &message);
        if let Some(later) = arrival.overtaken_by {
            self.attribute(later, from, to, |fault| *fault == FaultKind::Reorder);
        }
        if arrival.is_duplicate {
            self.attribute(tag.epoch, from, to, FaultKind::duplicates);
        }
        Some(SimulationEvent::Deliver { from, to, message })
    }

    /// Records that a message was lost because its receiver is down.
    fn drop_at_dead_node(&mut self, (from, to): (Address, Address), tag: MessageTag, message: &M) {
        self.network.traffic.at_dead_node += 1;
        self.note_message((Fate::AtDeadNode, Some(tag)), from, to, message);
        let epoch = self.nemesis.epoch();
        self.attribute(epoch, from, to, |fault| fault.takes_down(to));
    }

    fn switch_fault(&mut self, index: usize, begins: bool) -> Option<SimulationEvent<M>> {
        if begins && self.healed {
            return None;
        }
        if let Some(trace) = &mut self.trace {
            trace.wake(self.now);
        }
        if begins && let Some((moment, fault)) = self.nemesis.unresolved_leader_fault(index) {
            if let Some(moment) = moment {
                self.awaiting_trigger
                    .get_or_insert_default()
                    .push_back((moment, index));
                return None;
            }
            // Servers get too few faults to skip one because they were silent.
            let leader = self
                .leadership
                .leader()
                .or(self.carries_packets.then_some(0))?;
            self.nemesis
                .resolve_leader_fault(index, fault.of(leader, self.node_count()));
        }
        if begins
            && self
                .exceeds_max_down(|node| self.nemesis.kind(index).takes_down(Address::Node(node)))
        {
            return None;
        }
        self.apply_fault(index, begins)
    }

    /// Begins or ends a fault, whatever the rules say.
    fn apply_fault(&mut self, index: usize, begins: bool) -> Option<SimulationEvent<M>> {
        let fault = self.nemesis.switch(index, begins, self.now)?;
        self.network.apply(fault, begins);
        let event = match *fault {
            FaultKind::Crash { node }
            | FaultKind::PowerLoss {
                node, nth: None, ..
            }
            | FaultKind::DiskLoss { node }
            | FaultKind::OldDisk { node, .. }
            | FaultKind::Stop { node } => {
                let death = fault.death();
                self.stop_or_restart(node, begins, death)
            }
            FaultKind::CrashAtFileOperation { node, nth }
            | FaultKind::PowerLoss {
                node,
                nth: Some(nth),
                ..
            } => {
                let death = fault.death().unwrap_or(Death::Kill);
                self.crash_at_file_operation(index, (node, nth, death), begins)
            }
            FaultKind::Upgrade { node } => {
                self.nodes.get_mut(node as usize)?.is_upgraded = true;
                self.nemesis.note_triggered(index);
                self.stop_or_restart(node, begins, None)
            }
            FaultKind::Message(_) => {
                self.release_held(index);
                None
            }
            FaultKind::Pause { node } => self.pause_or_resume(node, begins),
            FaultKind::Remove { node } if begins => self.remove(index, node),
            FaultKind::Leave { node } | FaultKind::Remove { node } => {
                self.leave_or_join(index, node, begins)
            }
            FaultKind::Clock {
                node,
                jump_ns,
                drift_ppm,
            } => self.set_clock(node, begins, (jump_ns, drift_ppm)),
            FaultKind::Suspend { duration_ns } if begins => {
                self.nemesis.note_triggered(index);
                for node in 0..self.node_count() {
                    self.note_node(node, NodeChange::Clock);
                }
                Some(SimulationEvent::Suspend(duration_ns))
            }
            _ => None,
        };
        match event {
            Some(SimulationEvent::Die { node, death }) => {
                self.note_node(node, NodeChange::Death(death));
            }
            Some(SimulationEvent::Stop(node)) => self.note_node(node, NodeChange::Stop),
            Some(SimulationEvent::Restart(node)) => self.note_node(node, NodeChange::Restart),
            Some(SimulationEvent::Pause(node)) => self.note_node(node, NodeChange::Pause),
            Some(SimulationEvent::Resume(node)) => self.note_node(node, NodeChange::Resume),
            Some(SimulationEvent::Clock { node, .. }) => self.note_node(node, NodeChange::Clock),
            Some(SimulationEvent::Leave(node) | SimulationEvent::Remove { node, .. }) => {
                self.note_node(node, NodeChange::Leave);
            }
            Some(SimulationEvent::Join(node)) => self.note_node(node, NodeChange::Join),
            _ => {}
        }
        event
    }

    fn crash_at_file_operation(
        &mut self,
        index: usize,
        (node, nth, death): (u32, u32, Death),
        begins: bool,
    ) -> Option<SimulationEvent<M>> {
        let state = self.nodes.get_mut(node as usize)?;
        if begins {
            if state.pending_crash.is_some()
                || state.crashed_by.is_some() && !self.rules.in_virtual_time
            {
                self.nemesis.mark_not_triggered(index);
                return None;
            }
            state.pending_crash = Some(index);
            return Some(SimulationEvent::SetCrashPoint { node, nth, death });
        }
        if state.crashed_by == Some(index) {
            state.crashed_by = None;
            return self.stop_or_restart(node, false, Some(death));
        }
        self.nemesis.mark_not_triggered(index);
        if state.pending_crash != Some(index) {
            return None;
        }
        state.pending_crash = None;
        Some(SimulationEvent::ClearCrashPoint(node))
    }

    /// Records that a node has died at its crash point; see [`SimulationEvent::SetCrashPoint`].
    pub fn note_crash_point_reached(&mut self, node: u32) {
        let Some(state) = self.nodes.get_mut(node as usize) else {
            return;
        };
        let Some(index) = state.pending_crash.take() else {
            return;
        };
        state.crashed_by = Some(index);
        let death = self.nemesis.note_crash(index, self.now);
        if let Some(SimulationEvent::Die { node, death }) = self.stop_or_restart(node, true, death)
        {
            self.note_node(node, NodeChange::Death(death));
        }
    }

    /// Stops or restarts a node. It stops by this death, or by a clean shutdown if there is none.
    fn stop_or_restart(
        &mut self,
        node: u32,
        stops: bool,
        death: Option<Death>,
    ) -> Option<SimulationEvent<M>> {
        let state = self.nodes.get_mut(node as usize)?;
        if stops {
            state.crashed += 1;
            let first = state.crashed == 1;
            state.was_stopped = first && death.is_none();
            state.grace_began = self.now;
            state.incarnation += u32::from(first);
            for held in std::mem::take(&mut state.backlog) {
                if let ScheduledEvent::Message {
                    from,
                    to,
                    tag,
                    snapshot,
                    message,
                } = held
                {
                    self.knowledge.release(snapshot);
                    self.drop_at_dead_node((from, to), tag, &message);
                }
            }
            self.note_down();
            first.then_some(death.map_or(SimulationEvent::Stop(node), |death| {
                SimulationEvent::Die { node, death }
            }))
        } else {
            state.crashed = state.crashed.saturating_sub(1);
            (state.crashed == 0).then_some(SimulationEvent::Restart(node))
        }
    }

    fn set_clock(
        &mut self,
        node: u32,
        begins: bool,
        (jump_ns, drift_ppm): (i64, i32),
    ) -> Option<SimulationEvent<M>> {
        let state = self.nodes.get_mut(node as usize)?;
        let drift_ppm = i64::from(drift_ppm);
        let (jump_ns, drift_ppm) = if begins {
            state.clock_faults += 1;
            (jump_ns, drift_ppm)
        } else {
            state.clock_faults -= 1;
            (jump_ns.saturating_neg(), -drift_ppm)
        };
        state.drift_ppm += drift_ppm;
        Some(SimulationEvent::Clock {
            node,
            jump_ns,
            drift_ppm: self.drift_ppm(node),
        })
    }

    /// The current drift of a node's clock, in parts per million.
    pub(crate) fn drift_ppm(&self, node: u32) -> i32 {
        let sum = self.nodes[node as usize].drift_ppm;
        i32::try_from(sum.clamp(-MAX_DRIFT_PPM, MAX_DRIFT_PPM)).unwrap_or_default()
    }

    /// True while a fault makes the clock of a node wrong. O(1).
    pub fn clock_is_wrong(&self, node: u32) -> bool {
        let state = self.nodes.get(node as usize);
        state.is_some_and(|state| state.clock_faults > 0)
    }

    /// Notes that a node read or waited for its clock.
    pub fn note_clock_used(&mut self, node: u32) {
        self.nemesis.attribute_clock_use(node);
    }

    fn leave_or_join(
        &mut self,
        index: usize,
        node: u32,
        leaves: bool,
    ) -> Option<SimulationEvent<M>> {
        let state = self.nodes.get_mut(node as usize)?;
        if leaves {
            if state.crashed > 0 || state.paused > 0 {
                self.nemesis.mark_not_triggered(index);
                return None;
            }
            state.leave_faults.push(index);
            self.nemesis.note_triggered(index);
            return (state.leave_faults.len() == 1).then_some(SimulationEvent::Leave(node));
        }
        let before = state.leave_faults.len();
        state.leave_faults.retain(|fault| *fault != index);
        match (before - state.leave_faults.len(), state.leave_faults.len()) {
            (0, _) => {
                self.nemesis.mark_not_triggered(index);
                None
            }
            (_, 0) => self.join(node),
            _ => None,
        }
    }

    /// Requests that the first other node that is neither down nor paused remove a node.
    fn remove(&mut self, index: usize, node: u32) -> Option<SimulationEvent<M>> {
        let is_running = |state: &NodeState<M>| state.crashed == 0 && state.paused == 0;
        let mut others = (0..).zip(&self.nodes).filter(|(other, _)| *other != node);
        let Some((by, _)) = others.find(|(_, state)| is_running(state)) else {
            self.nemesis.mark_not_triggered(index);
            return None;
        };
        self.nodes.get_mut(node as usize)?.leave_faults.push(index);
        self.nemesis.note_triggered(index);
        Some(SimulationEvent::Remove { node, by })
    }

    /// Requests that a node rejoin; if it is down or paused, retries later.
    fn join(&mut self, node: u32) -> Option<SimulationEvent<M>> {
        let state = self.nodes.get_mut(node as usize)?;
        if !state.leave_faults.is_empty() {
            // Another fault has made it leave in the meantime.
            return None;
        }
        if state.crashed > 0 || state.paused > 0 {
            let retry_at = self.now + JOIN_RETRY_DELAY;
            self.queue.push(retry_at, ScheduledEvent::Join(node));
            return None;
        }
        Some(SimulationEvent::Join(node))
    }

    fn pause_or_resume(&mut self, node: u32, pauses: bool) -> Option<SimulationEvent<M>> {
        let state = self.nodes.get_mut(node as usize)?;
        if pauses {
            state.paused += 1;
            return (state.paused == 1).then_some(SimulationEvent::Pause(node));
        }
        state.paused = state.paused.saturating_sub(1);
        state.grace_began = self.now;
        (state.paused == 0).then(|| {
            // Held back messages go before those that arrive now: a pause must not reorder messages.
            for held in state.backlog.drain(..) {
                self.queue.push_before(self.now, held);
            }
            SimulationEvent::Resume(node)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn simulation(faults: &[Fault]) -> Simulation<u32> {
        simulation_of(2, faults)
    }

    pub(super) fn simulation_of(nodes: u32, faults: &[Fault]) -> Simulation<u32> {
        let latency = Latency::Constant { ns: Nanos(10) };
        let plan = NetworkPlan {
            seed: 0,
            client_latency: latency,
            node_latency: latency,
            links: Vec::new(),
            together_ns: Nanos::ZERO,
            steady: false,
        };
        Simulation::new(nodes, &plan, faults)
    }

    fn fault(what: FaultKind, begin: u64, end: u64) -> Fault {
        Fault {
            what,
            begin_ns: Nanos(begin),
            end_ns: Nanos(end),
        }
    }

    fn trace(simulation: &mut Simulation<u32>) -> Vec<(u64, String)> {
        std::iter::from_fn(|| {
            let event = simulation.next_event()?;
            Some((simulation.now().0, format!("{event:?}")))
        })
        .collect()
    }

    #[test]
    fn faults_of_one_clock_add_up_and_are_reverted() {
        let clock = |jump_ns, drift_ppm| FaultKind::Clock {
            node: 1,
            jump_ns,
            drift_ppm,
        };
        let mut simulation =
            simulation(&[fault(clock(-7, 100), 5, 20), fault(clock(3, -40), 10, 30)]);
        let mut changes = Vec::new();
        while let Some(event) = simulation.next_event() {
            let SimulationEvent::Clock {
                node: 1,
                jump_ns,
                drift_ppm,
            } = event
            else {
                panic!("{event:?}");
            };
            let wrong = simulation.clock_is_wrong(1);
            changes.push((simulation.now().0, jump_ns, drift_ppm, wrong));
            if simulation.now() == Nanos(20) {
                simulation.note_clock_used(1);
            }
        }
        let expected = [
            (5, -7, 100, true),
            (10, 3, 60, true),
            (20, 7, -40, true),
            (30, -3, 0, false),
        ];
        assert_eq!(changes, expected);
        let used = simulation.fault_records();
        let used: Vec<u64> = used.iter().map(FaultEffects::affected).collect();
        assert_eq!(used, [0, 1], "only the one that was active then");
    }

    #[test]
    fn a_crash_drops_messages_and_timers_of_that_incarnation() {
        let mut simulation = simulation(&[fault(FaultKind::Crash { node: 1 }, 5, 20)]);
        simulation.send(Address::Node(0), Address::Node(1), 7);
        simulation.set_timer(1, Nanos(30), 1);
        simulation.set_timer(0, Nanos(30), 2);
        let trace = trace(&mut simulation);
        let expected = [
            (5, "Die { node: 1, death: Kill }"),
            (20, "Restart(1)"),
            (30, "Timer { node: 0, timer: 2 }"),
        ];
        assert_eq!(trace, expected.map(|(at, what)| (at, what.to_owned())));
        assert_eq!(simulation.traffic().at_dead_node, 1);
    }

    #[test]
    fn a_stopped_node_restarts_after_an_overlapping_crash_ends() {
        let mut simulation = simulation(&[
            fault(FaultKind::Stop { node: 1 }, 5, 20),
            fault(FaultKind::Crash { node: 1 }, 7, 30),
        ]);
        let expected = [(5, "Stop(1)"), (30, "Restart(1)")];
        let expected = expected.map(|(at, what)| (at, what.to_owned()));
        assert_eq!(trace(&mut simulation), expected);
    }

    #[test]
    fn a_leader_fault_targets_the_current_leader() {
        let cut = FaultKind::Leader(LeaderFault::Partition);
        let crash = FaultKind::Leader(LeaderFault::Crash);
        let faults = [
            fault(crash.clone(), 5, 8),
            fault(cut, 50, 80),
            fault(crash, 60, 90),
        ];
        let mut simulation = simulation_of(3, &faults);
        let [n1, n2, n3] = [0, 1, 2].map(Address::Node);
        for (from, to) in [(n2, n1), (n1, n2), (n2, n3), (n3, n2)] {
            simulation.send(from, to, 0);
        }
        let crashed = std::iter::from_fn(|| simulation.next_event())
            .find(|event| matches!(event, SimulationEvent::Die { .. }));
        assert!(matches!(
            crashed,
            Some(SimulationEvent::Die { node: 1, .. })
        ));
        let kinds: Vec<_> = simulation
            .faults()
            .map(|fault| fault.what.clone())
            .collect();
        assert!(
            matches!(kinds[0], FaultKind::Leader(_)),
            "nobody had spoken by then"
        );
        assert_eq!(kinds[1], LeaderFault::Partition.of(1, 3));
        assert_eq!(kinds[2], FaultKind::Crash { node: 1 });
        assert_eq!(
            kinds[1].nodes().iter().filter(|node| **node == 1).count(),
            4
        );
    }

    #[test]
    fn the_trace_records_the_fate_of_messages() {
        let mut simulation = simulation(&[fault(FaultKind::Crash { node: 1 }, 15, 40)]);
        simulation.record();
        simulation.send(Address::Node(0), Address::Node(1), 1);
        while !matches!(
            simulation.next_event(),
            Some(SimulationEvent::Die { node: 1, .. })
        ) {}
        simulation.send(Address::Node(0), Address::Node(1), 2);
        while simulation.next_event().is_some() {}
        let trace = simulation.take_trace();
        let lines: Vec<String> = trace
            .iter()
            .map(|traced| match &traced.what {
                RecordedEvent::Message { fate, message, .. } => {
                    format!("{} {fate:?} {message}", traced.at.0)
                }
                RecordedEvent::Node(node, change) => format!("{} {change:?} {node}", traced.at.0),
                RecordedEvent::Gap(_) => "gap".to_owned(),
            })
            .collect();
        let expected = [
            "0 Sent 1",
            "10 Delivered 1",
            "15 Death(Kill) 1",
            "15 Sent 2",
            "25 AtDeadNode 2",
            "40 Restart 1",
        ];
        assert_eq!(lines, expected);
    }

    #[test]
    fn overdue_events_happen_at_the_current_time() {
        let mut simulation = simulation(&[]);
        simulation.set_alarm(Nanos(5), 1);
        simulation.advance_to(Nanos(8));
        assert_eq!(trace(&mut simulation), [(8, "Alarm(1)".to_owned())]);
    }

    #[test]
    fn a_pause_delays_but_loses_nothing_and_keeps_the_order() {
        let mut simulation = simulation(&[fault(FaultKind::Pause { node: 1 }, 5, 50)]);
        simulation.send(Address::Node(0), Address::Node(1), 1);
        simulation.send(Address::Client(0), Address::Node(1), 2);
        simulation.set_timer(1, Nanos(30), 3);
        let expected = [
            (5, "Pause(1)"),
            (50, "Resume(1)"),
            (50, "Deliver { from: Node(0), to: Node(1), message: 1 }"),
            (50, "Deliver { from: Client(0), to: Node(1), message: 2 }"),
            (50, "Timer { node: 1, timer: 3 }"),
        ];
        let expected = expected.map(|(at, event)| (at, event.to_owned()));
        assert_eq!(trace(&mut simulation), expected);
    }

    #[test]
    fn the_backlog_of_a_pause_is_delivered_before_new_messages() {
        let mut simulation = simulation(&[fault(FaultKind::Pause { node: 1 }, 5, 50)]);
        simulation.send(Address::Node(0), Address::Node(1), 1);
        simulation.set_alarm(Nanos(40), 0);
        while !matches!(simulation.next_event(), Some(SimulationEvent::Alarm(0))) {}
        simulation.send(Address::Node(0), Address::Node(1), 2);
        let messages = std::iter::from_fn(|| simulation.next_event()).filter_map(|event| {
            let SimulationEvent::Deliver { message, .. } = event else {
                return None;
            };
            Some(message)
        });
        assert_eq!(messages.collect::<Vec<_>>(), [1, 2]);
    }

    #[test]
    fn a_partition_drops_messages_in_flight() {
        let cut = FaultKind::Partition {
            shape: PartitionShape::OneWay,
            cut: vec![(0, 1)],
        };
        let mut simulation = simulation(&[fault(cut, 5, 50)]);
        simulation.send(Address::Node(0), Address::Node(1), 1);
        simulation.send(Address::Node(1), Address::Node(0), 2);
        assert_eq!(trace(&mut simulation).len(), 1);
        assert_eq!(simulation.traffic().cut, 1);
    }

    #[test]
    fn healing_ends_active_faults_and_cancels_later_ones() {
        let mut simulation = simulation(&[
            fault(FaultKind::Crash { node: 0 }, 5, 90),
            fault(FaultKind::Crash { node: 1 }, 50, 60),
        ]);
        assert!(matches!(
            simulation.next_event(),
            Some(SimulationEvent::Die { node: 0, .. })
        ));
        simulation.heal();
        assert_eq!(trace(&mut simulation), [(5, "Restart(0)".to_owned())]);
    }

    #[test]
    fn faults_that_name_no_node_do_nothing() {
        let mut simulation = simulation(&[
            fault(FaultKind::Crash { node: 9 }, 1, 2),
            fault(FaultKind::Pause { node: 9 }, 1, 2),
            fault(
                FaultKind::Clock {
                    node: 9,
                    jump_ns: 1,
                    drift_ppm: 1,
                },
                1,
                2,
            ),
        ]);
        assert!(trace(&mut simulation).is_empty());
    }
}
