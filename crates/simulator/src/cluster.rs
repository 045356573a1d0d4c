//! A cluster: some nodes, and the simulation of their network, their faults and their time.
//!
//! Only a [`Cluster`] starts nodes, feeds them and reads their output. Its clients are the runner, which plays a plan, and the
//! probes of a program, which choose each request from the responses so far. A client sends requests and sets alarms in the
//! simulation, and calls [`Cluster::step`] and [`Cluster::sync`] in a loop.

use std::ops::DerefMut;

use sibcheck_stores::Change;

use crate::{
    nodes::{Capabilities, NextEvent, NodeFault, Nodes, Output, Processes},
    simulation::{Address, Death, FaultName, Nanos, Simulation, SimulationEvent, Transition},
};

/// What has happened in one step of a cluster.
#[derive(Debug)]
pub enum Step<M> {
    /// A message has reached a client.
    Response {
        /// The number of the client.
        client: u32,
        /// The message.
        message: M,
    },
    /// The alarm with this token has fired.
    Alarm(u64),
    /// Nodes have produced output just before this request would have timed out.
    LateOutput(u32),
    /// Something has happened that concerns only the nodes.
    Internal,
    /// Nothing is left to happen.
    Idle,
}

/// Follows the requests of clients through a cluster with messages of type `M`.
pub trait RequestObserver<M> {
    /// The awaited request that times out at the alarm with this token, if any.
    fn expiring_request(&self, _alarm: u64) -> Option<u32> {
        None
    }

    /// Called just before a node gets a request.
    fn on_request(&mut self, _request: u32, _node: u32, _simulation: &mut Simulation<M>) {}

    /// Called just before a node's message to a client is sent.
    fn on_response(&mut self, _client: u32, _node: u32, _simulation: &Simulation<M>) {}
}

/// Observes nothing.
impl<M> RequestObserver<M> for () {}

/// Nodes of type `N` in a simulation. `H` owns or borrows them.
pub struct Cluster<N: Nodes, H = Box<N>> {
    /// The nodes.
    pub nodes: H,
    /// Their network, faults and time.
    pub simulation: Simulation<N::Message>,
    pub(crate) capabilities: Capabilities,
    size: u32,
    /// The output of a node that has not been sent yet.
    pub(crate) out: Vec<Output<N::Message>>,
    /// The time of the latest output of any node.
    pub(crate) last_output: Nanos,
}

impl<N: Nodes, H: DerefMut<Target = N>> Cluster<N, H> {
    /// Joins nodes and a simulation of as many. Nothing is started yet.
    pub fn new(nodes: H, simulation: Simulation<N::Message>) -> Self {
        Self {
            capabilities: nodes.capabilities(),
            size: simulation.node_count(),
            nodes,
            simulation,
            out: Vec::new(),
            last_output: Nanos::ZERO,
        }
    }

    /// Starts all nodes. The time of the simulation begins when they are ready.
    pub fn start(&mut self) {
        self.simulation.set_rules(self.capabilities.fault_rules);
        for node in 0..self.size {
            self.act(node, &mut (), |nodes, out| nodes.start(node, out));
        }
        if let Some(processes) = self.nodes.processes_mut() {
            processes.begin();
        }
    }

    /// Lets the next thing happen, unless it is later than `until`. Only nodes in this process take such a limit.
    #[inline]
    pub fn step(
        &mut self,
        until: Option<Nanos>,
        observer: &mut impl RequestObserver<N::Message>,
    ) -> Step<N::Message> {
        self.extend_starts();
        let next_time = self.simulation.next_time();
        if let Some(step) = self.advance_processes(observer) {
            return step;
        }
        let event = match until {
            Some(until) => self.simulation.next_event_by(until),
            None if self.keeps_time() => match self.next_scheduled_event() {
                None if next_time.is_some() => return Step::Internal,
                event => event,
            },
            None => self.simulation.next_event(),
        };
        let Some(event) = event else {
            return Step::Idle;
        };
        self.nodes.set_time(self.simulation.now());
        self.handle(event, observer)
    }

    /// Advances the simulation if the nodes have used time, and records which of them reached a crash point. Events that were
    /// due meanwhile happen late.
    #[inline]
    pub fn sync(&mut self) {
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
    }

    /// Does something to a node, and sends its output.
    pub fn act<T>(
        &mut self,
        node: u32,
        observer: &mut impl RequestObserver<N::Message>,
        action: impl FnOnce(&mut N, &mut Vec<Output<N::Message>>) -> T,
    ) -> T {
        let result = action(&mut self.nodes, &mut self.out);
        self.flush(node, observer);
        result
    }

    /// Whether a node has died by itself or violated the protocol, so that the cluster cannot go on.
    #[inline]
    pub fn has_failed(&self) -> bool {
        self.nodes.processes().is_some_and(Processes::has_failed)
    }

    /// Whether time passes for the nodes between the events of the simulation: in real time, and in virtual time.
    #[inline]
    pub(crate) fn keeps_time(&self) -> bool {
        self.nodes.processes().is_some_and(|processes| {
            self.capabilities.in_real_time || processes.virtual_time().is_some()
        })
    }

    /// Applies an event of the simulation to the nodes, or returns it if it is for the client.
    #[inline]
    pub fn handle(
        &mut self,
        event: SimulationEvent<N::Message>,
        observer: &mut impl RequestObserver<N::Message>,
    ) -> Step<N::Message> {
        match event {
            SimulationEvent::Alarm(token) => return Step::Alarm(token),
            SimulationEvent::Deliver {
                to: Address::Client(client),
                message,
                ..
            } => return Step::Response { client, message },
            SimulationEvent::Deliver {
                from,
                to: Address::Node(node),
                message,
            } => {
                self.deliver(node, from, message, observer);
                self.flush(node, observer);
            }
            SimulationEvent::Timer { node, timer } => {
                self.act(node, observer, |nodes, out| nodes.timer(node, timer, out));
            }
            fault => self.handle_fault(&fault, observer),
        }
        Step::Internal
    }

    /// Gives a node a message. Its output stays in `out`.
    pub(crate) fn deliver(
        &mut self,
        node: u32,
        from: Address,
        message: N::Message,
        observer: &mut impl RequestObserver<N::Message>,
    ) {
        if let Some(request) = self.nodes.request_id(&message) {
            observer.on_request(request, node, &mut self.simulation);
        }
        self.nodes.deliver(node, from, message, &mut self.out);
    }

    fn handle_fault(
        &mut self,
        event: &SimulationEvent<N::Message>,
        observer: &mut impl RequestObserver<N::Message>,
    ) {
        let (node, fault) = match *event {
            SimulationEvent::Die { node, death } => return self.kill(node, death),
            SimulationEvent::SetCrashPoint { node, nth, death } => {
                if !self.set_crash_point(node, Some((nth, death))) {
                    self.simulation.note_crash_point_reached(node);
                    self.kill(node, death);
                }
                return;
            }
            SimulationEvent::ClearCrashPoint(node) => {
                self.set_crash_point(node, None);
                return;
            }
            SimulationEvent::Restart(node) => {
                if self.simulation.is_upgraded(node) {
                    self.apply_fault(node, NodeFault::Upgrade);
                }
                return self.act(node, observer, |nodes, out| nodes.start(node, out));
            }
            SimulationEvent::BackUp(node) => return self.apply_fault(node, NodeFault::BackUp),
            SimulationEvent::Pause(node) => return self.apply_fault(node, NodeFault::Pause),
            SimulationEvent::Clock {
                node,
                jump_ns,
                drift_ppm,
            } => {
                // Clears the record of clock use, since earlier uses were before this change.
                self.nodes.take_clock_used(node);
                return self.apply_fault(node, NodeFault::ChangeClock { jump_ns, drift_ppm });
            }
            SimulationEvent::Suspend(duration) => {
                let jump_ns = duration.0.cast_signed();
                for node in 0..self.simulation.node_count() {
                    let drift_ppm = self.simulation.drift_ppm(node);
                    self.apply_fault(node, NodeFault::ChangeClock { jump_ns, drift_ppm });
                }
                return;
            }
            SimulationEvent::Stop(node) => (node, NodeFault::Stop),
            SimulationEvent::Resume(node) => (node, NodeFault::Resume),
            SimulationEvent::Leave(node) => (node, NodeFault::ChangeMembers(Change::Leave)),
            SimulationEvent::Join(node) => (node, NodeFault::ChangeMembers(Change::Join)),
            SimulationEvent::Remove { node, by } => (by, NodeFault::RemoveMember(node)),
            SimulationEvent::Deliver { .. }
            | SimulationEvent::Timer { .. }
            | SimulationEvent::Alarm(_) => return,
        };
        self.apply_fault(node, fault);
        self.flush(node, observer);
    }

    /// Applies a fault to a node. Any output stays in `out`.
    fn apply_fault(&mut self, node: u32, fault: NodeFault) {
        self.nodes.apply_fault(node, fault, &mut self.out);
    }

    fn kill(&mut self, node: u32, death: Death) {
        if let Some(lost) = self.nodes.crash(node, death) {
            self.simulation.note_unsynced(node, death.name(), lost);
        }
    }

    /// See [`Processes::set_crash_point`].
    fn set_crash_point(&mut self, node: u32, at: Option<(u32, Death)>) -> bool {
        self.nodes
            .processes_mut()
            .is_some_and(|processes| processes.set_crash_point(node, at))
    }

    /// Sends the output in `out`, which is that of this node.
    pub(crate) fn flush(&mut self, node: u32, observer: &mut impl RequestObserver<N::Message>) {
        self.place_annotations();
        if !self.out.is_empty() {
            self.last_output = self.simulation.now();
        }
        if self.simulation.clock_is_wrong(node) && self.nodes.take_clock_used(node) {
            self.simulation.note_clock_used(node);
        }
        self.report_responses(node, observer);
        for output in self.out.drain(..) {
            match output {
                Output::Send(to, message) => {
                    let has_type = |kind: &str| self.nodes.has_type(&message, kind);
                    let aimed = self.simulation.fault_for((node, to), has_type);
                    self.simulation.send_or_lose(
                        (Address::Node(node), to),
                        message,
                        aimed,
                        |lost| {
                            if let Some(processes) = self.nodes.processes_mut() {
                                processes.on_loss(lost);
                            }
                        },
                    );
                }
                Output::SetTimer(after, timer) => self.simulation.set_timer(node, after, timer),
            }
        }
    }

    /// Reports the messages to clients in `out`, which is the output of this node.
    pub(crate) fn report_responses(
        &self,
        node: u32,
        observer: &mut impl RequestObserver<N::Message>,
    ) {
        for output in &self.out {
            if let Output::Send(Address::Client(client), _) = output {
                observer.on_response(*client, node, &self.simulation);
            }
        }
    }

    /// Lets processes act on their own, and sends their output. Returns `None` if the next event of the simulation is due.
    #[inline]
    fn advance_processes(
        &mut self,
        observer: &mut impl RequestObserver<N::Message>,
    ) -> Option<Step<N::Message>> {
        let processes = self.nodes.processes_mut()?;
        let alarm = self.simulation.next_alarm();
        let expiring_request = alarm.and_then(|alarm| observer.expiring_request(alarm));
        let progress = processes.advance(NextEvent {
            nodes: self.size,
            now: self.simulation.now(),
            at: self.simulation.next_time(),
            expiring_request,
        })?;
        self.simulation.pass_to(progress.at);
        for (node, output) in progress.acted {
            self.out = output;
            self.flush(node, observer);
        }
        if progress.event_is_due {
            self.sync();
            return None;
        }
        Some(expiring_request.map_or(Step::Internal, Step::LateOutput))
    }

    /// Takes what is scheduled next, but nothing later: nodes with timers of their own may have to act before that. The start
    /// of a partition, for one, is no event for the nodes, and neither is a lost message.
    fn next_scheduled_event(&mut self) -> Option<SimulationEvent<N::Message>> {
        let processes = self.nodes.processes_mut()?;
        let simulation = &mut self.simulation;
        for node in 0..self.size {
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
    fn extend_starts(&mut self) {
        let Some(processes) = self.nodes.processes_mut() else {
            return;
        };
        for node in 0..self.size {
            if processes.transition(node) == Some(Transition::Starting)
                && self.simulation.has_active_faults()
            {
                let until = self.simulation.next_time().unwrap_or_default();
                processes.extend_start(node, until);
            }
        }
    }

    /// Reports to the nodes where in the trace their latest step belongs.
    #[inline]
    fn place_annotations(&mut self) {
        if let Some(processes) = self.nodes.processes_mut() {
            processes.place_annotations(self.simulation.trace_length(), self.simulation.now());
        }
    }
}
