//! A probe cluster: a temporary cluster that gets single requests, outside of any plan.
//!
//! It has as many nodes as the check. They exchange messages and their timers run, or stores that need consensus would
//! never respond. If the program allows it, its clock is simulated, so an election takes no real time.

mod init;
mod logs;
mod member;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{Read, Seek, SeekFrom},
    path::Path,
    time::{Duration, Instant},
};

use serde_json::{Map, Value as Json, json};
use sibcheck_clocks::Actor;
use sibcheck_process::{
    ExternalError, Idle, Namespaces, NotIdleReason, Process, StdoutLine, WaitOutcome, await_any,
    await_startup, now,
};
use sibcheck_simulator::{plans::Machine, simulation::Leadership};

use crate::{
    big_integers,
    driver::{
        FailureKind, INITIATOR, NodeFailure, Program, confinement, deviations,
        envelope::MessageIds,
        machine::{probe_tracing, spawn_options},
        parse,
        probes::node::ProbeNode,
        startup::GREETING_TIMEOUT,
        status::StatusWriter,
    },
    services::Services,
};

use member::Member;

use super::{
    error::{ProbeError, not_started},
    network::{Network, Packet},
};

/// The client that sends the requests.
const CLIENT: &str = "c1";

/// How long a message takes between two nodes on simulated clocks.
const LATENCY: Duration = Duration::from_millis(1);

/// Timers may use this much CPU time, or as much as simulated time has passed if that is more.
const MIN_TIMER_BUDGET: Duration = Duration::from_secs(4);

/// The real-time limit of one probe, the same on a busy machine, and the maximum number of messages that a cluster may send.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_PROBE_TIME: Duration = Duration::from_mins(1);
const MAX_MESSAGES: u64 = 200_000;

/// How much of a node's log is read at once.
const MAX_LOG_BYTES: u64 = 64 << 10;

/// The polling interval in real time.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// How long a starting node may stay busy before its state is examined: if it has responded to `init`, it never becomes
/// idle; otherwise it may be slow to start.
const STARTUP_SLICE: Duration = Duration::from_secs(1);

/// A probe cluster.
pub(in crate::driver) struct ProbeCluster {
    /// The network namespaces of the nodes, if they have any. They are dropped before the members.
    namespaces: Option<Namespaces>,
    names: Vec<Actor>,
    members: Vec<Member>,
    simulated: bool,
    /// When it started, in real time.
    started: Instant,
    /// When the current probe began.
    began: Instant,
    /// The time on the simulated clock.
    now: Duration,
    /// The CPU time that the timers of nodes have used.
    timer_cpu: Duration,
    /// How often timers of nodes have fired.
    pub(in crate::driver) wakeups: u32,
    network: Network,
    ids: MessageIds,
    /// The number of requests of the client.
    last_msg_id: u64,
    responses: BTreeMap<u64, Map<String, Json>>,
    services: Services,
    leadership: Leadership,
    /// The timeout for a greeting, and the number of nodes that have not acknowledged the last one.
    greeting_timeout: Duration,
    pending_acks: usize,
    /// Whether a node wrote to a name such as `n0` that no node has.
    misaddressed: bool,
    /// The types of the messages that nodes have sent to each other, or to unknown addresses.
    pub(super) peer_types: BTreeSet<String>,
    /// Whether a node has responded to the last greeting, and not with an error.
    pub(super) has_accepted_greeting: bool,
    /// The stderr of the first node, at the position of the last [`ProbeCluster::take_log`].
    log: Option<File>,
    pub(super) status: StatusWriter,
}

impl ProbeCluster {
    /// Starts a cluster with its files below `folder`, and waits until every node has responded to its `init`.
    pub(in crate::driver) fn start(
        program: &Program,
        machine: &Machine,
        nodes: u32,
        (folder, namespaces): (&Path, Option<Namespaces>),
        simulated: bool,
        ids: MessageIds,
    ) -> Result<Self, ProbeError> {
        let options = spawn_options(machine);
        let names: Vec<Actor> = (0..nodes).map(|node| program.names.of(node)).collect();
        let stderr_file = |name: &Actor| folder.join(format!("{name}.stderr"));
        let mut members = Vec::new();
        let status = StatusWriter::new(None, simulated);
        for (node, name) in (0_u32..).zip(&names) {
            let mut launch = program
                .launch(name.as_str(), folder.join(name.as_str()), stderr_file(name))
                .map_err(not_started)?;
            launch.tracing = simulated.then(|| probe_tracing(machine, node));
            if let Some(namespaces) = &namespaces {
                launch = namespaces
                    .wrap(node as usize, launch)
                    .map_err(not_started)?;
            }
            let node = ProbeNode::spawn(&launch, &options, STARTUP_SLICE).map_err(not_started)?;
            status.on_spawn(name.as_str(), launch.stderr_file);

            members.push(Member {
                node,
                initialised: false,
                starting: false,
                timer_activity: Vec::new(),
            });
        }
        if simulated {
            let processes = members.iter_mut().map(|member| &mut member.node.process);
            await_startup(processes, program.startup_timeout).map_err(not_started)?;
        }
        let mut cluster = Self {
            log: names
                .first()
                .and_then(|name| File::open(stderr_file(name)).ok()),
            namespaces,
            leadership: Leadership::new(nodes),
            names,
            members,
            simulated,
            started: now(),
            began: now(),
            now: Duration::ZERO,
            timer_cpu: Duration::ZERO,
            wakeups: 0,
            network: Network::default(),
            ids,
            last_msg_id: 0,
            responses: BTreeMap::new(),
            services: Services::new(0),
            greeting_timeout: if simulated {
                GREETING_TIMEOUT
            } else {
                program.response_timeout
            },
            pending_acks: 0,
            misaddressed: false,
            peer_types: BTreeSet::new(),
            has_accepted_greeting: false,
            status,
        };
        match cluster.initialise(program) {
            Err(ProbeError::Failed(failure)) => Err(ProbeError::NotStarted(failure)),
            Err(error) => Err(error),
            Ok(()) => Ok(cluster),
        }
    }

    /// Sends a workload's greeting to every node, and waits for the responses.
    pub(in crate::driver) fn send_greeting(
        &mut self,
        greeting: Option<Map<String, Json>>,
    ) -> Result<(), ProbeError> {
        self.has_accepted_greeting = false;
        let Some(mut body) = greeting else {
            return Ok(());
        };
        body.insert("msg_id".into(), 2.into());
        for node in 0..self.names.len() {
            let message = json!({"src": INITIATOR, "dest": self.names[node], "body": body});
            self.send_json(None, node, &message);
        }
        self.pending_acks = self.names.len();
        let until = self.time() + self.greeting_timeout;
        while self.pending_acks > 0 && self.step(until)? {}
        Ok(())
    }

    /// Whether a node wrote to a name such as `n0` that no node has.
    pub(super) const fn misaddressed(&self) -> bool {
        self.misaddressed
    }

    /// What the first node has logged since the last call. Nothing in real time, where that differs from run to run.
    pub(super) fn take_log(&mut self) -> String {
        let mut text = Vec::new();
        if let Some(mut file) = self.log.as_ref().filter(|_| self.simulated) {
            // A log that cannot be read is no evidence.
            let _ = file.take(MAX_LOG_BYTES).read_to_end(&mut text);
            let _ = file.seek(SeekFrom::End(0));
        }
        String::from_utf8_lossy(&text).into_owned()
    }

    /// Whether a node busy-polls for input.
    pub(super) fn is_busy_polling(&self) -> bool {
        (self.members.iter()).any(|member| member.node.process.is_busy_polling())
    }

    /// Whether a node has called a service.
    pub(super) const fn uses_services(&self) -> bool {
        self.services.requests() > 0
    }

    /// Makes the next request reuse the `msg_id` of the last one.
    pub(super) fn reuse_message_id(&mut self) {
        self.last_msg_id = self.last_msg_id.saturating_sub(1);
    }

    /// Whether some node was kept from running and could not respond in time.
    fn any_stalled(&self) -> bool {
        let stalled = if self.simulated {
            Process::was_starved
        } else {
            Process::was_held_up
        };
        let mut members = self.members.iter();
        members.any(|member| stalled(&member.node.process))
    }

    /// The error for a node that does not become idle in time.
    fn busy_error(&self, node: usize) -> ProbeError {
        if self.members[node].node.process.was_starved() {
            let name = self.names[node].as_str();
            return ProbeError::Failed(NodeFailure::busy_machine(name, "a message took very long"));
        }
        ProbeError::NeverIdle
    }

    /// The names of the nodes.
    pub(in crate::driver) fn names(&self) -> &[Actor] {
        &self.names
    }

    /// Whether its clock is simulated.
    pub(in crate::driver) fn is_simulated(&self) -> bool {
        self.simulated
    }

    /// The time on its clock.
    pub(in crate::driver) fn time(&self) -> Duration {
        if self.simulated {
            self.now
        } else {
            self.started.elapsed()
        }
    }

    /// Resets the real-time limit for the next probe.
    pub(in crate::driver) fn begin_probe(&mut self) {
        self.began = now();
    }

    /// Sends a request to a node. Returns the response's body; `None` after `timeout` on the cluster's clock.
    pub(in crate::driver) fn request(
        &mut self,
        node: usize,
        body: &Map<String, Json>,
        timeout: Duration,
    ) -> Result<Option<Map<String, Json>>, ProbeError> {
        self.request_all([node], body, timeout)
    }

    /// Sends a request of the client to several nodes at once, and returns the body of the first response.
    pub(in crate::driver) fn request_all(
        &mut self,
        nodes: impl IntoIterator<Item = usize>,
        body: &Map<String, Json>,
        timeout: Duration,
    ) -> Result<Option<Map<String, Json>>, ProbeError> {
        self.status
            .on_request(&Json::Object(body.clone()).to_string());
        let first = self.last_msg_id + 1;
        self.network.restart_window(self.time());
        for node in nodes {
            self.last_msg_id += 1;
            let mut body = body.clone();
            body.insert("msg_id".into(), self.last_msg_id.into());
            self.send_json(
                None,
                node,
                &json!({"src": CLIENT, "dest": self.names[node], "body": body}),
            );
        }
        // Late responses to earlier requests are ignored.
        self.responses.retain(|id, _| *id >= first);
        let until = self.time() + timeout;
        while self.responses.is_empty() && self.step(until)? {
            self.responses.retain(|id, _| *id >= first);
        }
        let mut processes = self.members.iter().map(|member| &member.node.process);
        match self.responses.pop_first() {
            Some((_, response)) => Ok(Some(response)),
            None => match processes.find_map(confinement::check_silence) {
                Some(failure) => Err(ProbeError::Failed(failure)),
                None => Ok(None),
            },
        }
    }

    /// Runs the cluster for this long on its clock. Returns early if no events are left.
    pub(in crate::driver) fn run_for(&mut self, duration: Duration) -> Result<(), ProbeError> {
        let until = self.time() + duration;
        while self.step(until)? {}
        Ok(())
    }

    /// Whether the cluster is still within its limits of real time and of messages.
    pub(in crate::driver) fn has_budget(&self) -> bool {
        let members = self.members.iter();
        let extra = members.map(|member| member.node.process.extension(PROBE_TIMEOUT));
        self.network.sent <= MAX_MESSAGES
            && self.began.elapsed() <= (PROBE_TIMEOUT + extra.sum()).min(MAX_PROBE_TIME)
    }

    /// Partitions a node from its peers; `None` heals the partition.
    pub(in crate::driver) fn isolate(&mut self, node: Option<usize>) {
        self.network.isolated = node;
    }

    /// The leader, as inferred from the messages between nodes.
    pub(in crate::driver) fn leader(&self) -> Option<usize> {
        self.leadership.leader().map(|node| node as usize)
    }

    /// For each node, the times at which one of its timers made it write something.
    pub(in crate::driver) fn timer_activity(&self) -> impl Iterator<Item = &[Duration]> {
        self.members
            .iter()
            .map(|member| member.timer_activity.as_slice())
    }

    fn send_json(&mut self, from: Option<usize>, to: usize, message: &Json) {
        self.send(from, to, big_integers::to_text(message));
    }

    fn send(&mut self, from: Option<usize>, to: usize, line: String) {
        let latency = if from.is_some() {
            LATENCY
        } else {
            Duration::ZERO
        };
        self.send_after(latency, from, to, line);
    }

    fn send_after(&mut self, latency: Duration, from: Option<usize>, to: usize, line: String) {
        let latency = if self.simulated {
            latency
        } else {
            Duration::ZERO
        };
        self.network
            .send(self.now + latency, Packet { from, to, line });
    }

    /// Processes the next event. Returns false if it is later than `until`, or if there is none.
    fn step(&mut self, until: Duration) -> Result<bool, ProbeError> {
        if !self.has_budget() {
            return Ok(false);
        }
        if self.simulated {
            self.step_simulated(until)
        } else {
            self.step_real(until)
        }
    }

    fn step_simulated(&mut self, until: Duration) -> Result<bool, ProbeError> {
        let timers = self.members.iter().map(|member| member.node.process.due());
        let timer = timers
            .enumerate()
            .filter_map(|(node, due)| Some((due?, node)));
        let timer = timer.min();
        let message = self.network.next_arrival();
        let Some(due) = timer.map(|(at, _)| at).into_iter().chain(message).min() else {
            return Ok(false);
        };
        self.now = self.now.max(due.min(until));
        self.status.set_time(self.now);
        if due > until {
            return Ok(false);
        }
        if message == Some(due) {
            return self.deliver_next().map(|()| true);
        }
        let Some((_, node)) = timer else {
            return Ok(false);
        };
        let member = &mut self.members[node].node;
        let computed = member.process.cpu_time();
        self.network.hop = 0;
        let mut lines = Vec::new();
        let idle = member.fire_timer(self.now, &mut lines);
        self.wakeups += 1;
        self.timer_cpu += member.process.cpu_time().saturating_sub(computed);
        if self.timer_cpu > MIN_TIMER_BUDGET.max(self.now) {
            return Err(self.busy_error(node));
        }
        if !lines.is_empty() {
            self.members[node].timer_activity.push(self.now);
        }
        self.handle_output(node, &lines, idle)?;
        Ok(true)
    }

    fn step_real(&mut self, until: Duration) -> Result<bool, ProbeError> {
        if self.network.next_arrival().is_some() {
            return self.deliver_next().map(|()| true);
        }
        let (mut wrote, mut may_act) = (false, false);
        self.network.hop = 0;
        for node in 0..self.members.len() {
            let mut lines = Vec::new();
            let waited = self.members[node]
                .node
                .process
                .wait_for_line(Duration::ZERO, &mut lines);
            wrote |= !lines.is_empty();
            let process = &self.members[node].node.process;
            may_act |= !matches!(waited, Ok(WaitOutcome::ForEver)) || process.leaves_input_unread();
            self.handle_output(node, &lines, waited.map(|_| Idle::Reached))?;
        }
        if wrote {
            return Ok(true);
        }
        let left = until.saturating_sub(self.time());
        if !may_act || left.is_zero() {
            return Ok(false);
        }
        let all: Vec<&Process> = self
            .members
            .iter()
            .map(|member| &member.node.process)
            .collect();
        await_any(&all, POLL_INTERVAL.min(left));
        Ok(true)
    }

    fn deliver_next(&mut self) -> Result<(), ProbeError> {
        let Some(Packet { from, to, line }) = self.network.receive(self.time()) else {
            return Ok(());
        };
        if let Some(from) = from {
            self.leadership.note(to_u32(from), to_u32(to));
        }
        let line = self.ids.stamp(&line);
        let process = &mut self.members[to].node.process;
        process.pass_to(self.now);
        let mut lines = Vec::new();
        let idle = if self.simulated {
            process.deliver(&line, &mut lines)
        } else {
            process.send(&line, &mut lines).map(|()| Idle::Reached)
        };
        self.handle_output(to, &lines, idle)
    }

    /// Routes a node's output, and handles its new state or failure.
    fn handle_output(
        &mut self,
        node: usize,
        lines: &[StdoutLine],
        idle: Result<Idle, ExternalError>,
    ) -> Result<(), ProbeError> {
        let member = &mut self.members[node];
        self.now = self.now.max(member.node.process.time().unwrap_or_default());
        let mut unfinished = Vec::new();
        if idle.is_ok() {
            member.node.take_unfinished(&mut unfinished);
            if let Some(failure) = confinement::check_output(&mut member.node.process, lines) {
                return Err(ProbeError::Failed(failure));
            }
        }
        for line in lines.iter().chain(&unfinished) {
            for message in self.members[node]
                .node
                .messages(line)
                .map_err(ProbeError::Failed)?
            {
                self.route(node, message)?;
            }
        }
        match idle? {
            Idle::Never(_) if self.simulated && !self.members[node].initialised => {
                self.members[node].starting = true;
                Ok(())
            }
            Idle::Never(NotIdleReason::InputUnread) if self.simulated => {
                Err(ProbeError::input_unread(&self.names[node]))
            }
            Idle::Never(_) if self.simulated => Err(self.busy_error(node)),
            Idle::Never(_) | Idle::Reached | Idle::Paused => Ok(()),
        }
    }

    fn route(&mut self, node: usize, mut message: Map<String, Json>) -> Result<(), ProbeError> {
        let to = message.get("dest").and_then(Json::as_str);
        let to = to.unwrap_or_default();
        let body = message.get("body").unwrap_or(&Json::Null);
        let kind = body["type"].as_str().unwrap_or_default().to_owned();
        if let Some(peer) = self.names.iter().position(|name| name.as_str() == to) {
            self.peer_types.insert(kind);
            self.send_json(Some(node), peer, &Json::Object(message));
            return Ok(());
        }
        if let Some(service) = Services::named(to) {
            let body = message.get("body").and_then(Json::as_object);
            let name = self.names[node].as_str();
            let response = body.map(|body| self.services.answer(service, name, body));
            if let Some(response) = response {
                self.send_after(2 * LATENCY, None, node, response);
            }
            return Ok(());
        }
        self.misaddressed |= to
            .strip_prefix('n')
            .is_some_and(|number| number.parse::<u32>().is_ok());
        let is_lost = to.is_empty() && body.is_object() && body["in_reply_to"].is_null();
        let initiator = to == INITIATOR;
        let client = to == CLIENT || to.is_empty();
        let mut body = match message.remove("body") {
            Some(Json::Object(body)) => body,
            // A response without an envelope.
            _ => message,
        };
        if !initiator && !client || is_lost && self.members[node].initialised {
            self.peer_types.insert(kind);
        }
        if !self.members[node].initialised {
            if initiator && body.get("type").is_some_and(|kind| kind == "error") {
                let refusal = Json::Object(body).to_string();
                return Err(ProbeError::Failed(NodeFailure::new(
                    FailureKind::Output,
                    self.names[node].as_str(),
                    &format!("it refuses its init: {}", deviations::excerpt(&refusal)),
                    "accept any node_id and node_ids; if names are hard-coded, list them in --node-names",
                )));
            }
            self.members[node].initialised =
                initiator || body.get("type").is_some_and(|kind| kind == "init_ok");
            if self.members[node].initialised {
                self.status.end_start(self.names[node].as_str());
            }
            return Ok(());
        }
        self.has_accepted_greeting |=
            initiator && body.get("type").is_some_and(|kind| kind != "error");
        self.pending_acks = self.pending_acks.saturating_sub(initiator.into());
        if client {
            body.values_mut().for_each(big_integers::restore_floats);
            let id = parse::id(&body, "in_reply_to").unwrap_or(self.last_msg_id);
            self.responses.insert(id, body);
        }
        Ok(())
    }
}

fn to_u32(node: usize) -> u32 {
    u32::try_from(node).unwrap_or(u32::MAX)
}
