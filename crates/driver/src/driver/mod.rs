//! Nodes that are external programs.
//!
//! The harness is the network, so it also controls time: it gives a program a message and lets it run until it is idle;
//! the program's output becomes new messages at the same virtual time. Only in real time do programs run freely.
//!
//! A run has a `TimeMode` and a `Transport`. `ARCHITECTURE.md` has the table of the modes that they make.

mod bursts;
mod clients;
mod conversation;
mod delivery;
mod deviations;
mod disk;
mod envelope;
mod expectations;
mod failures;
mod file_operations;
mod framing;
mod internal_faults;
mod lifecycle;
mod machine;
mod member;
mod message_class;
mod names;
mod operator;
mod parse;
mod probe_deaths;
mod probes;
mod program;
mod quiescence;
mod recorder;
mod responses;
mod routing;
mod silence;
mod startup;
mod status;
mod storm;
mod time_mode;
mod timers;
mod transport;
mod virtual_time;
mod waiting;
mod wire;
mod working_files;

pub use conversation::converse;
pub use deviations::{Deviation, ProtocolObservations};
pub(crate) use file_operations::FileOperations;
pub use names::{BadNames, NodeNames};
pub use probe_deaths::ProbeDeaths;
pub use probes::{
    DetectionError, Followers, Inconclusive, Prober, Survey, Uncheckable, UnknownRequest,
    UnsupportedKind, Vocabulary,
};
pub use program::Program;
pub use sibcheck_campaign::{FailureKind, NodeFailure};
pub use status::{ClusterStatus, StartingNode};
pub use timers::PERIODS;
pub use timers::why_no_virtual_time;
pub(crate) use timers::{MAX_IDLE_PERIOD, Observation, observe_in_real_time, observe_isolated};
use wire::Packet;
pub use wire::Wire;
pub use working_files::WorkingFiles;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::{Duration, Instant},
};

use compact_str::CompactString;
use sibcheck_base::{random::stable_hash, time::nanos};
use sibcheck_clocks::Actor;
use sibcheck_process::{ExternalError, Leaks, Process, SpawnOptions, now};
use sibcheck_simulator::{
    facts::{Counts, Fact},
    nodes::{FaultEvent, FaultRequest, Grace, Nodes, Output, Usage},
    plans::{Plan, Time},
    runner::Shortfall,
    simulation::{Address, Death, FaultRules, Nanos, Packets, Transition},
    workloads::{Codec, Request, Schema as _, Topology, Workload},
};
use sibcheck_stores::Change;

use crate::services::Services;

use envelope::MessageIds;
use expectations::Expectations;
use internal_faults::InternalFaults;
use member::{Member, PendingStart};
use quiescence::Quiescence;
use recorder::Recorder;
use status::StatusWriter;
use storm::StormDetector;
use time_mode::TimeMode;
use transport::Transport;
use virtual_time::VirtualTime;

/// A request that a client has sent.
struct SentRequest<Q> {
    client: u32,
    /// Its `msg_id`.
    msg_id: u64,
    context: Q,
    /// The node that received it, once it was delivered.
    node: Option<u32>,
    answered: bool,
    /// The request has timed out, or its node has died: it is no longer awaited.
    abandoned: bool,
    /// The request was sent before, so several responses may arrive.
    is_retry: bool,
}

/// The nodes of one run.
pub struct External<'p, W: Workload> {
    program: &'p Program,
    tolerated: &'p ProtocolObservations,
    schema: &'p W::Words,
    names: Vec<Actor>,
    /// The nodes, in the order of their names.
    members: Vec<Member>,
    /// It is dropped after the members, whose tracers reap their programs.
    transport: Transport,
    /// The number of nodes until they are started, then 0.
    unstarted: u32,
    codec: W::Speaker<'p>,
    folder: PathBuf,
    /// The requests by id.
    requests: BTreeMap<u32, SentRequest<<W::Speaker<'p> as Codec<'p, W>>::Question>>,
    /// The requests of each client by their `msg_id`, which counts from 1 for each client as in Maelstrom.
    by_msg_id: BTreeMap<u32, Vec<u32>>,
    /// The client and `msg_id` of each request whose response has reached the client.
    completed: BTreeSet<(u32, u64)>,
    /// The clients by name.
    clients: BTreeMap<CompactString, u32>,
    /// The in-flight requests of each client.
    in_flight: BTreeMap<u32, Vec<u32>>,
    failure: Option<NodeFailure>,
    /// What this machine has failed to do during the run.
    pub(crate) shortfalls: BTreeSet<Shortfall>,
    expectations: Expectations,
    /// The number of gossip rounds granted since the faults ended.
    rounds: u32,
    quiescence: Quiescence,
    storm: StormDetector,
    ids: MessageIds,
    pub(crate) usage: Usage,
    /// The time after which clients make no more requests.
    pub(crate) time_limit: Option<Nanos>,
    /// See [`Nodes::quiet_period`].
    pub(crate) quiet_period: Option<Nanos>,
    /// When the run began in real time, and whether the time limit expired in real time first.
    began: Instant,
    timed_out: bool,
    time: TimeMode,
    pub(crate) status: StatusWriter,
    recorder: Recorder,
    spawn_options: SpawnOptions,
    pub(crate) fault_rules: FaultRules,
    pub(crate) file_operations: FileOperations,
    /// The number of processes that were started.
    pub(crate) starts: u64,
    /// The nodes that crashed at a file operation since the last [`Nodes::take_fallen`], each with the number of its
    /// files that were rolled back.
    crashed: Vec<(u32, Option<u64>)>,
    /// Whether nodes receive all messages of one time before they are allowed to become idle.
    batched: bool,
    /// Whether threads are preempted, in virtual time.
    pub(crate) preempts_threads: bool,
    /// Which nodes are neighbours.
    topology: Topology,
    /// The services that nodes may call.
    services: Services,
    /// The number of the operator's requests.
    operator_requests: u64,
    pub(crate) internal: InternalFaults,
    /// The number of messages delivered to nodes, from clients and from nodes.
    pub delivered: u64,
    /// How many messages of each type nodes have sent to each other.
    pub sent: BTreeMap<String, u64>,
    /// The first error that a client got, other than that a key is absent.
    pub first_error: Option<String>,
}

/// The minimum real time that the clients of a run with a time limit get.
const MIN_REAL_TIME_LIMIT: Duration = Duration::from_secs(30);

/// The sender of `init`.
const INITIATOR: &str = "c0";

/// The remedy for a line that is not a message.
const STDOUT_IS_FOR_MESSAGES: &str =
    "write nothing but messages to stdout, one JSON object per line; logs belong on stderr";

impl<'p, W: Workload> External<'p, W> {
    /// Creates the nodes of a plan's run for the dialect's schema, without starting them. Their folders are below
    /// `folder`.
    pub fn new(
        program: &'p Program,
        schema: &'p W::Words,
        tolerated: &'p ProtocolObservations,
        plan: &'p Plan,
        folder: PathBuf,
    ) -> Self {
        let nodes = plan.nodes;
        let names: Vec<Actor> = (0..nodes).map(|node| program.names.of(node)).collect();
        Self {
            program,
            tolerated,
            schema,
            codec: W::Speaker::new(schema, &names, plan.clients.len(), &plan.values),
            names,
            transport: Transport::Pipes,
            members: (0..nodes).map(|_| Member::default()).collect(),
            unstarted: nodes,
            folder,
            requests: BTreeMap::new(),
            by_msg_id: BTreeMap::new(),
            completed: BTreeSet::new(),
            clients: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            failure: None,
            shortfalls: BTreeSet::new(),
            expectations: Expectations::of(plan, W::AGREES_FIRST),
            rounds: 0,
            quiescence: Quiescence::default(),
            storm: StormDetector::new(nodes),
            ids: MessageIds::new(&program.dialect, false),
            usage: Usage::default(),
            time_limit: None,
            quiet_period: None,
            began: now(),
            timed_out: false,
            time: TimeMode::of(plan),
            status: StatusWriter::new(Some(plan.operations()), plan.time == Time::Virtual),
            recorder: Recorder::default(),
            spawn_options: SpawnOptions::default(),
            fault_rules: FaultRules::default(),
            file_operations: FileOperations::default(),
            starts: 0,
            crashed: Vec::new(),
            batched: plan.network.together_ns > Nanos::ZERO && plan.time != Time::Real,
            preempts_threads: false,
            topology: plan.topology,
            services: Services::new(plan.network.seed),
            operator_requests: 0,
            internal: InternalFaults::default(),
            delivered: 0,
            sent: BTreeMap::new(),
            first_error: None,
        }
    }

    /// The first failure of a node, if any.
    pub fn failure(&self) -> Option<&NodeFailure> {
        self.failure.as_ref()
    }

    /// True when a node has sent a clock or a context that cannot be interpreted.
    pub fn heard_opaque(&self) -> bool {
        self.codec.heard_opaque()
    }

    /// The parts of the nodes' behaviour that could not be bound to virtual time.
    pub fn leaks(&self) -> Option<&Leaks> {
        self.time.simulated().map(VirtualTime::leaks)
    }

    /// Grants fewer gossip rounds to nodes that do not converge, and no time to exit, for callers that try many plans.
    pub fn shorten_waits(&mut self) {
        self.usage.needs_only_verdict = true;
    }

    /// Stops the clients if their time limit has expired in real time but not in virtual time. Under Maelstrom, too, a
    /// slow program gets fewer requests.
    fn stop_if_too_slow(&mut self) {
        if let (Some(limit), Some(time)) = (self.time_limit, self.time.simulated())
            && !self.transport.is_relayed()
            && time.get() < limit
            && now() - self.began > Duration::from_nanos(limit.0).max(MIN_REAL_TIME_LIMIT)
        {
            (self.time_limit, self.timed_out) = (Some(time.get()), true);
        }
    }

    fn fail(&mut self, kind: FailureKind, node: u32, what: &str, remedy: &str) {
        let process = self.members[node as usize].process.as_ref();
        let stderr = process
            .filter(|_| kind == FailureKind::Silence)
            .map(Process::stderr_excerpt);
        let remedy = remedy.to_owned() + &stderr.unwrap_or_default();
        let failure = NodeFailure::new(kind, self.names[node as usize].as_str(), what, &remedy);
        self.failure.get_or_insert(failure);
    }

    fn fail_process(&mut self, error: &ExternalError) {
        let mut failure = failures::of_process(error);
        if let ExternalError::Closed { name, .. } = error
            && let Some(process) =
                member::processes(&self.members).find(|process| process.name() == name)
        {
            failure = failure.with_log(&process.stderr_excerpt());
        }
        self.failure.get_or_insert(failure);
    }
}

impl<W: Workload> Nodes<W> for External<'_, W> {
    type Message = Packet;

    fn start(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        self.end_shutdown(node);
        // Starting the first node starts all of them.
        let first = std::mem::replace(&mut self.unstarted, 0);
        let nodes = if first > 0 { 0..first } else { node..node + 1 };
        if self.members[node as usize].process.is_none()
            && self.failure.is_none()
            && let Err(error) = self.launch(&nodes, first == 0)
            && !self.reap_crashed(node)
            && !(failures::is_exit(&error) && self.excuse_by_disk_fault(node))
        {
            self.fail_process(&error);
        }
        out.append(&mut self.members[node as usize].outbox);
    }

    fn request(&mut self, request: Request<W>) -> Packet {
        self.stop_if_too_slow();
        self.encode_request(&request)
    }

    fn request_id(&self, message: &Packet) -> Option<u32> {
        match &message.wire {
            Wire::Request { request, .. } => Some(*request),
            Wire::Line(_) | Wire::Service { .. } | Wire::Answer { .. } => None,
        }
    }

    fn reply(&mut self, client: u32, message: Packet) -> Option<(u32, W::Reply)> {
        self.decode_response(client, message)
    }

    fn deliver(
        &mut self,
        node: u32,
        _from: Address,
        message: Packet,
        out: &mut Vec<Output<Packet>>,
    ) {
        self.deliver_packet(node, message, out);
    }

    fn are_busy(&self) -> bool {
        self.members.iter().any(|member| member.needs_settling)
    }

    fn rest(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        self.end_burst(node, out);
    }

    fn timer(&mut self, _: u32, _: u32, _: &mut Vec<Output<Packet>>) {}

    fn die(&mut self, node: u32, death: Death) -> Option<u64> {
        self.kill(node, death)
    }

    fn back_up(&mut self, node: u32) {
        self.back_up_disk(node);
    }

    fn doom(&mut self, node: u32, at: Option<(u32, Death)>) -> bool {
        self.set_crash_point(node, at)
    }

    fn take_fallen(&mut self) -> Vec<(u32, Option<u64>)> {
        std::mem::take(&mut self.crashed)
    }

    fn stop(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        self.shut_down(node, out);
    }

    fn pause(&mut self, node: u32) {
        self.members[node as usize].paused = true;
        self.set_paused(node, true);
    }

    fn resume(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        self.end_pause(node, out);
    }

    fn message_class(&self, message: &Packet) -> u64 {
        message
            .relayed
            .as_ref()
            .map_or_else(|| message.wire.class(), |relayed| stable_hash(relayed.kind))
    }

    fn shown(&self, message: &Packet) -> String {
        message.to_json(&self.names)
    }

    fn place_annotations(&mut self, position: usize, now: Nanos) {
        self.recorder.place(position, now, self.time.is_real());
    }

    fn wall_time(&self) -> Option<Nanos> {
        let began = self.time.began()?;
        Some(Nanos(nanos(now().duration_since(began))))
    }

    fn time_limit(&self) -> Option<Nanos> {
        self.storm.clients_stopped().or(self.time_limit)
    }

    fn begin(&mut self) {
        self.recorder.begin(Nanos(nanos(self.time.now())));
        self.time.begin();
    }

    fn change_clock(&mut self, node: u32, jump_ns: i64, drift_ppm: i32) {
        if let Some(time) = self.time.simulated_mut() {
            let clock = time.change_clock(node, jump_ns, drift_ppm);
            self.push_time(node);
            if let Some(process) = &mut self.members[node as usize].process {
                process.set_clock(clock);
            }
        }
    }

    fn change_members(&mut self, node: u32, change: Change, out: &mut Vec<Output<Packet>>) {
        if let Some(membership) = self.schema.members() {
            self.send_as_operator(node, membership.body(change), out);
        }
    }

    fn apply_fault(&mut self, node: u32, request: FaultRequest<'_>, out: &mut Vec<Output<Packet>>) {
        self.handle_fault(node, request, out);
    }

    fn end_plan(&mut self) {
        self.file_operations.end_plan();
    }

    fn take_fault_events(&mut self) -> Vec<FaultEvent> {
        std::mem::take(&mut self.internal.events)
    }

    fn clock_was_used(&mut self, node: u32) -> bool {
        let process = self.members[node as usize].process.as_mut();
        process.is_some_and(Process::clock_was_used)
    }

    fn set_time(&mut self, now: Nanos) {
        self.storm.set_time(now);
        self.file_operations.on_event(now);
        if let Some(time) = self.time.simulated_mut() {
            time.set(now);
        }
    }

    fn time(&self) -> Option<Nanos> {
        self.time.simulated().map(VirtualTime::get)
    }

    fn due(&self) -> Option<(Nanos, u32)> {
        let time = self.time.simulated()?;
        let (at, node) = self.next_due((0..).take(self.members.len()))?;
        Some((time.since_begin(at), node))
    }

    fn fire(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        if !self.fire_relay(node, out) {
            self.fire_timer(node, out);
        }
    }

    fn listen(&mut self, up_to: Nanos) -> Vec<(u32, Output<Packet>)> {
        self.wait_for_any_output(up_to)
    }

    fn take_packets(&mut self, is_urgent: bool) -> Vec<Packets> {
        self.count_packets(is_urgent)
    }

    fn cut_links(&mut self, is_cut: &dyn Fn(u32, u32) -> bool) {
        self.update_routes(is_cut);
    }

    fn name(&self, node: u32) -> Actor {
        self.names[node as usize].clone()
    }

    fn behaviour(&self) -> W::Behaviour {
        self.codec.behaviour()
    }

    fn facts(&self) -> Counts<Fact> {
        let mut facts = self.services.facts();
        facts.note(Fact::Throttled, self.storm.clients_stopped().is_some());
        facts.note(Fact::Slow, self.timed_out);
        facts.note(
            Fact::Preempted,
            self.preempts_threads && self.have_threads(),
        );
        facts
    }

    fn quiet_period(&self) -> Option<Nanos> {
        self.quiet_period
    }

    fn used_services(&self) -> bool {
        self.services.requests() > 0
    }

    fn have_own_network(&self) -> bool {
        self.transport.is_routed()
    }

    fn have_relayed_sockets(&self) -> bool {
        self.transport.is_relayed()
    }

    fn fault_rules(&self) -> FaultRules {
        self.fault_rules
    }

    fn transition(&self, node: u32) -> Option<Transition> {
        self.members[node as usize].transition()
    }

    fn extend_start(&mut self, node: u32, from: Nanos) {
        self.postpone_init_timeout(node, from);
    }

    fn on_loss(&mut self, message: &Packet) {
        if let (Some(sockets), Some(relayed)) = (self.transport.relayed_mut(), &message.relayed) {
            sockets.relay.on_loss(relayed);
        }
    }

    fn set_instant_work(
        &mut self,
        node: u32,
        is_instant: bool,
        out: &mut Vec<Output<Packet>>,
    ) -> bool {
        self.switch_work(node, is_instant, out)
    }

    fn usage(&self) -> Option<Usage> {
        Some(self.usage)
    }

    fn failed(&self) -> bool {
        self.failure.is_some() || self.recorder.has_violation()
    }

    fn live_in_real_time(&self) -> bool {
        true
    }

    fn await_answer(&mut self, request: u32) -> Vec<(u32, Output<Packet>)> {
        self.wait_for_response(request)
    }

    fn await_timers(&mut self, changed: bool) -> Option<Grace<Packet>> {
        self.wait_for_gossip(changed)
    }
}
