//! A probe cluster: a [`Cluster`] that gets single requests instead of a plan.
//!
//! Its nodes are started, fed and read as in a run, and its clock is simulated if the program allows that. It then waits
//! as long for a response as a run without faults, and an election takes no real time.

mod logs;
mod requests;

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use sibcheck_base::time::nanos;
use sibcheck_clocks::Actor;
use sibcheck_process::{Process, WaitOutcome, now};
use sibcheck_simulator::{
    cluster::{Cluster, Step},
    plans::{LONG_TIMEOUT, Plan, Setup, Shape, Time},
    simulation::{FaultKind, Latency, Link, Nanos, NetworkPlan, PartitionShape, Simulation},
};

use super::error::ProbeError;
use crate::driver::{
    External, FailureKind, NodeFailure, Program, envelope::MessageIds, expectations::Expectations,
    member, transport::Transport,
};
use requests::Requests;

/// How long a message takes between two nodes on simulated clocks, and to or from a service.
const LATENCY: Nanos = Nanos::from_millis(1);

/// The response timeout of real servers.
const SERVER_TIMEOUT: Duration = Duration::from_secs(2);

/// The pause before a request is repeated, on a simulated clock and in real time.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
const REAL_TIME_RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Timers may use this much CPU time, or as much as simulated time has passed if that is more.
pub(super) const MIN_TIMER_BUDGET: Duration = Duration::from_secs(4);

/// The real-time limit of one probe, the same on a busy machine, and the maximum number of messages that a cluster may send.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_PROBE_TIME: Duration = Duration::from_mins(1);
const MAX_MESSAGES: u64 = 200_000;

/// In real time, how often a wait looks whether any node can still act.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A probe cluster.
pub(in crate::driver) struct ProbeCluster {
    cluster: Cluster<External>,
    requests: Requests,
    /// How long a client waits for a response, on the cluster's clock.
    timeout: Duration,
    /// When the current probe began.
    began: Instant,
    /// The CPU time that the timers of nodes have used.
    pub(super) timer_cpu: Duration,
    /// The token of the latest alarm.
    alarm: u64,
    /// The position of the fault that isolates a node.
    partition: Option<usize>,
    /// The length of the first node's log at the last [`ProbeCluster::take_log`].
    log_length: u64,
}

/// The plan of a probe cluster. It has no operations and no faults, and its clients are next to the nodes.
fn empty_plan(program: &Program, nodes: u32, is_simulated: bool) -> Plan {
    let (time, latency) = if is_simulated {
        (Time::Virtual, LATENCY)
    } else {
        (Time::Real, Nanos::ZERO)
    };
    let mut network = NetworkPlan::constant(0, Nanos::ZERO, latency);
    let to_services = |node| Link {
        from: node,
        to: node,
        latency: Latency::Constant { ns: latency },
    };
    network.links = (0..nodes).map(to_services).collect();
    let shape = Shape {
        time,
        ..Shape::of_program(program.dialect.clone(), nodes)
    };
    Plan::blank(&shape, network, String::new())
}

impl ProbeCluster {
    /// Starts a cluster with its files below `folder`, and waits until its nodes are ready. With `needs_ids`, its messages
    /// get an `id` in any dialect.
    pub(super) fn start(
        program: &Program,
        setup: &Setup,
        (size, folder): (u32, &Path),
        is_simulated: bool,
        needs_ids: bool,
    ) -> Result<Self, ProbeError> {
        let plan = empty_plan(program, size, is_simulated);
        // The runs report deviations from the protocol, and requests without a response.
        let tolerant = Program {
            strict: false,
            ..program.clone()
        };
        let mut machine = setup.machine();
        machine.as_maelstrom = false;
        let mut nodes = External::new(tolerant, Arc::default(), &plan, folder.to_owned());
        nodes.expectations = Expectations::default();
        nodes.use_machine(&machine, &plan, true);
        nodes.ids = MessageIds::new(&program.dialect, needs_ids);
        if let Some(time) = nodes.time.simulated_mut() {
            // Other random streams would give other measured times, and those times name the folders of saved plan pools.
            time.streams = (0..size.into()).collect();
        }
        if setup.has_namespaces() {
            let created = nodes.use_namespaces(&plan, &setup.localhost_ports);
            created.map_err(|error| {
                let failure =
                    NodeFailure::with_message(FailureKind::Start, error.to_string(), None);
                ProbeError::NotStarted(failure.of_machine())
            })?;
        }
        let mut simulation = Simulation::new(size, &plan.network, &[]);
        simulation.track_leader();
        let mut cluster = Cluster::new(Box::new(nodes), simulation);
        cluster.start();
        let started = Self {
            cluster,
            requests: Requests::default(),
            timeout: match (is_simulated, setup.has_namespaces()) {
                (true, _) => Duration::from_nanos(LONG_TIMEOUT.0),
                (false, true) => SERVER_TIMEOUT,
                (false, false) => program.response_timeout,
            },
            began: now(),
            timer_cpu: Duration::ZERO,
            alarm: 0,
            partition: None,
            log_length: 0,
        };
        match (started.check(), started.nodes().failure_on(&machine)) {
            (Err(ProbeError::Failed(_)), Some(failure)) => Err(ProbeError::NotStarted(failure)),
            (result, _) => result.map(|()| started),
        }
    }

    /// The nodes, with all that they have shown.
    pub(super) fn nodes(&self) -> &External {
        &self.cluster.nodes
    }

    /// The names of the nodes.
    pub(super) fn names(&self) -> &[Actor] {
        &self.nodes().names
    }

    /// The running processes.
    pub(super) fn processes(&self) -> impl Iterator<Item = &Process> {
        member::processes(&self.nodes().members)
    }

    /// Whether its clock is simulated.
    pub(super) fn is_simulated(&self) -> bool {
        !self.nodes().time.is_real()
    }

    /// The time on its clock.
    pub(super) fn time(&self) -> Duration {
        self.nodes().time.now()
    }

    /// How often timers of nodes have fired.
    pub(super) fn wakeups(&self) -> u64 {
        self.nodes().usage.timers
    }

    /// The number of messages that nodes have sent to their peers.
    pub(super) fn messages_between(&self) -> u64 {
        self.cluster.simulation.traffic().between
    }

    /// Whether a node has written to a service, to a peer, or to somebody who does not exist.
    pub(super) fn has_sent(&self) -> bool {
        self.nodes().activity.has_sent || self.nodes().services.requests() > 0
    }

    /// Whether the first node has sent anything to a server outside it since the last call.
    pub(super) fn take_outside_call(&mut self) -> bool {
        let process = self.cluster.nodes.members[0].process.as_mut();
        process.is_some_and(Process::take_outside_call)
    }

    /// The leader, as inferred from the messages between nodes.
    pub(super) fn leader(&self) -> Option<usize> {
        self.cluster.simulation.leader().map(|node| node as usize)
    }

    /// Resets the real-time limit for the next probe.
    pub(super) fn begin_probe(&mut self) {
        self.began = now();
    }

    /// Whether the cluster is still within its limits of real time and of messages.
    pub(super) fn has_budget(&self) -> bool {
        self.cluster.simulation.traffic().sent <= MAX_MESSAGES && self.is_within(PROBE_TIMEOUT)
    }

    /// Whether the current probe has taken less real time than this, apart from what a busy machine has cost it.
    pub(super) fn is_within(&self, limit: Duration) -> bool {
        self.began.elapsed() <= self.extended(limit)
    }

    /// A limit of real time, with what a busy machine has cost the nodes.
    pub(super) fn extended(&self, limit: Duration) -> Duration {
        let extra = self.processes().map(|process| process.extension(limit));
        (limit + extra.sum()).min(MAX_PROBE_TIME)
    }

    fn positions(&self) -> impl Iterator<Item = u32> + Clone + use<> {
        (0..).take(self.names().len())
    }

    /// Partitions a node from its peers; `None` heals the partition.
    pub(super) fn isolate(&mut self, node: Option<usize>) {
        let (all, simulation) = (self.positions(), &mut self.cluster.simulation);
        if let Some(partition) = self.partition.take() {
            simulation.end_fault(partition);
        }
        if let Some(node) = all.clone().find(|own| Some(*own as usize) == node) {
            let peers = all.filter(|peer| *peer != node);
            let cut = peers
                .flat_map(|peer| [(node, peer), (peer, node)])
                .collect();
            let shape = PartitionShape::Halves;
            self.partition = Some(simulation.begin_fault(FaultKind::Partition { shape, cut }));
        }
    }

    /// Kills all nodes but the first.
    pub(super) fn kill_peers(&mut self) {
        for node in self.positions().skip(1) {
            self.cluster
                .simulation
                .begin_fault(FaultKind::Crash { node });
        }
    }

    /// Runs the cluster for this long on its clock. In real time, it returns early if no node can act.
    pub(super) fn run_for(&mut self, duration: Duration) -> Result<(), ProbeError> {
        self.wait(duration, |_| false)
    }

    /// Runs the cluster until a request may be repeated. Nodes may still have to elect a leader.
    pub(super) fn pause(&mut self) -> Result<(), ProbeError> {
        self.run_for(if self.is_simulated() {
            RETRY_INTERVAL
        } else {
            REAL_TIME_RETRY_INTERVAL
        })
    }

    /// Like [`ProbeCluster::run_for`], but returns as soon as `is_done` holds.
    pub(super) fn wait(
        &mut self,
        timeout: Duration,
        mut is_done: impl FnMut(&Self) -> bool,
    ) -> Result<(), ProbeError> {
        let until = self.time() + timeout;
        self.set_alarm(until);
        while !is_done(self) && self.has_budget() {
            if self.step()? {
                if self.is_simulated() || self.time() >= until || !self.may_act() {
                    break;
                }
                self.set_alarm(until);
            }
        }
        self.check()
    }

    /// Sets an alarm after all that happens until this time. In real time it comes earlier if the wait is long.
    fn set_alarm(&mut self, until: Duration) {
        let mut left = until.saturating_sub(self.time());
        if !self.is_simulated() {
            left = left.min(POLL_INTERVAL);
            let now = Nanos(nanos(self.time()));
            self.cluster.simulation.advance_to(now);
        }
        self.alarm += 1;
        let simulation = &mut self.cluster.simulation;
        simulation.set_alarm(simulation.now() + Nanos(nanos(left) + 1), self.alarm);
    }

    /// Lets the next thing happen. Returns whether that was the latest alarm.
    fn step(&mut self) -> Result<bool, ProbeError> {
        let cpu_time = |this: &Self, node: u32| {
            let process = this.nodes().members[node as usize].process.as_ref();
            process.map_or_default(Process::cpu_time)
        };
        let due = self.nodes().next_due(self.positions());
        let due = due.map(|(_, node)| (node, cpu_time(self, node), self.wakeups()));
        let step = self.cluster.step(None, &mut ());
        self.cluster.sync();
        self.check()?;
        if let Some((node, before, wakeups)) = due
            && self.wakeups() > wakeups
        {
            self.timer_cpu += cpu_time(self, node).saturating_sub(before);
            if self.timer_cpu > MIN_TIMER_BUDGET.max(self.time()) {
                let nodes = &mut self.cluster.nodes;
                nodes.fail_never_idle(node, sibcheck_process::NotIdleReason::Running);
                self.check()?;
            }
        }
        Ok(match step {
            Step::Response { client, message } => {
                self.receive(client, message);
                false
            }
            Step::Alarm(token) => token == self.alarm,
            Step::Idle => true,
            Step::Internal | Step::LateOutput(_) => false,
        })
    }

    /// In real time, whether a message is in flight, or a node may write without getting one.
    fn may_act(&mut self) -> bool {
        let mut may_act = false;
        for node in self.positions() {
            may_act |= self.cluster.act(node, &mut (), |nodes, out| {
                nodes.wait_for_output(node, Duration::ZERO, out) != WaitOutcome::ForEver
            });
        }
        may_act
            || self.processes().any(Process::leaves_input_unread)
            || self.cluster.simulation.next_time().is_some()
    }

    /// Fails if a node has.
    fn check(&self) -> Result<(), ProbeError> {
        let nodes = self.nodes();
        match (nodes.failure(), &nodes.why_untraceable) {
            (None, _) => Ok(()),
            (Some(_), Some(why)) => Err(ProbeError::Untraceable(why.clone())),
            (Some(failure), _) if failure.kind() == FailureKind::Restless => {
                Err(ProbeError::NeverIdle)
            }
            (Some(failure), _) => Err(ProbeError::Failed(failure.clone())),
        }
    }
}

impl Drop for ProbeCluster {
    fn drop(&mut self) {
        // The end of the namespaces kills all processes of servers.
        self.cluster.nodes.transport = Transport::Pipes;
    }
}
