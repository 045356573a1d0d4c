//! Nodes that are external programs.
//!
//! [`External`] is the one place where such a node is started, fed and read, in runs and in [probes](Prober). It knows messages, but
//! no workload: a run adds a `ProgramTranslator`.
//!
//! The harness is the network, so it also controls time: it gives a program a message and lets it run until it is idle;
//! the program's output becomes new messages at the same virtual time. Only in real time do programs run freely.
//!
//! A run has a `TimeMode` and a `Transport`. `docs/reference/time.md` explains these modes to users:
//!
//! | time | transport | between nodes | a node is idle when | threads are ordered by |
//! | --- | --- | --- | --- | --- |
//! | lockstep | `Pipes` | lines, on the simulated network | a scan of `/proc` finds all threads asleep | the kernel |
//! | virtual | `Pipes` | the same | that scan agrees, and the tracer has no thread to run | the tracer, at futexes and spawns; in bursts also at writes |
//! | real | `Pipes` | the same, delayed by the real clock | not asked | the kernel |
//! | virtual | `Relayed` | packets; the relay terminates TCP, and sends the bytes on the simulated network | the tracer knows that no thread can run | the tracer, at every call that may block or wake |
//! | real | `Routed` | packets, on the kernel's routes, which faults change | not asked | the kernel |
//!
//! The last two are `--network namespaces`. The simulator's `plans/servers.rs` draws their plans in real time, and
//! `plans/virtual_servers.rs` fits the ordinary plans to them in virtual time.

mod activity;
mod advance;
mod bursts;
mod clients;
mod confinement;
mod conversation;
mod delivery;
mod deviations;
mod disk;
mod envelope;
mod expectations;
mod failures;
mod file_operations;
mod final_files;
mod framing;
mod internal_faults;
mod lifecycle;
mod machine;
mod member;
mod message_class;
mod names;
mod nodes;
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
mod state_files;
mod status;
mod storm;
mod strictness;
mod time_mode;
mod translator;
mod transport;
mod virtual_time;
mod waiting;
mod wire;
mod working_files;

pub use conversation::converse;
pub use deviations::{Deviation, ProtocolObservations, Treatment};
pub(crate) use file_operations::FileOperations;
pub use final_files::FILES_EXTENSION;
pub use machine::why_no_virtual_time;
pub use names::{BadNames, NodeNames};
pub use probe_deaths::ProbeDeaths;
pub use probes::{
    DetectionError, Followers, Inconclusive, PERIODS, Prober, Problem, Support, Survey,
    Uncheckable, UnknownRequest, UnsupportedKind, Vocabulary,
};
pub(crate) use probes::{MAX_IDLE_PERIOD, Observation};
pub use program::Program;
pub use sibcheck_campaign::{FailureKind, NodeFailure};
pub(crate) use state_files::FileEvidence;
pub use status::{ClusterStatus, StartingNode};
pub(crate) use translator::ProgramTranslator;
pub(crate) use wire::Packet;
pub use wire::Wire;
pub use working_files::WorkingFiles;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use compact_str::CompactString;

use sibcheck_base::interrupt::Reprieve;
use sibcheck_clocks::Actor;
use sibcheck_process::{ExternalError, Leaks, Process, SpawnOptions, now};
use sibcheck_simulator::{
    nodes::{Usage, WaitLimits},
    plans::{Plan, Setup, Time},
    runner::Shortfall,
    simulation::{FaultRules, Nanos},
    with_schema,
    workloads::{Schema as _, Workload as _},
};

use crate::services::Services;

use activity::Activity;
use envelope::MessageIds;
use expectations::Expectations;
use internal_faults::InternalFaults;
use member::{Member, PendingStart};
use quiescence::Quiescence;
use recorder::Recorder;
use routing::Body;
use status::StatusWriter;
use storm::StormDetector;
use time_mode::TimeMode;
use transport::Transport;
use virtual_time::VirtualTime;

/// A request that a client has sent.
struct SentRequest {
    client: u32,
    /// Its `msg_id`.
    msg_id: u64,
    /// Its type, for messages.
    kind: CompactString,
    /// The node that received it, once it was delivered.
    node: Option<u32>,
    answered: bool,
    /// The request has timed out, or its node has died: it is no longer awaited.
    abandoned: bool,
    /// The request was sent before, so several responses may arrive.
    is_retry: bool,
}

/// The nodes of one run or probe.
pub struct External {
    program: Program,
    tolerated: Arc<ProtocolObservations>,
    /// The request that each node gets after its `init`, such as `topology`.
    greeting: Option<Body>,
    /// The field of a response that may be null, since it holds a value.
    value_field: CompactString,
    names: Vec<Actor>,
    /// The nodes, in the order of their names.
    members: Vec<Member>,
    /// It is dropped after the members, whose tracers reap their programs.
    transport: Transport,
    /// The number of nodes until they are started, then 0.
    unstarted: u32,
    folder: PathBuf,
    /// The requests by id.
    requests: BTreeMap<u32, SentRequest>,
    /// The requests by their client and `msg_id`.
    by_msg_id: BTreeMap<(u32, u64), u32>,
    /// The client and `msg_id` of each request whose response has reached the client.
    completed: BTreeSet<(u32, u64)>,
    /// The clients by name.
    clients: BTreeMap<CompactString, u32>,
    /// The in-flight requests of each client.
    in_flight: BTreeMap<u32, Vec<u32>>,
    failure: Option<NodeFailure>,
    /// Why the program's clock cannot be simulated, if that is the failure.
    why_untraceable: Option<String>,
    activity: Activity,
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
    /// See [`sibcheck_simulator::nodes::Capabilities::quiet_period`].
    pub(crate) quiet_period: Option<Nanos>,
    /// See [`sibcheck_simulator::nodes::Capabilities::long_wait`].
    pub(crate) long_wait: Option<WaitLimits>,
    /// Lets a long wait outlast the time of the search.
    reprieve: Option<Reprieve>,
    /// In lockstep, the real time that timers have had since the final reads first differed.
    pub(crate) waited_for_timers: Duration,
    /// When the run began in real time, and whether the time limit expired in real time first.
    began: Instant,
    timed_out: bool,
    time: TimeMode,
    pub(crate) status: StatusWriter,
    recorder: Recorder,
    spawn_options: SpawnOptions,
    pub(crate) fault_rules: FaultRules,
    pub(crate) file_operations: FileOperations,
    /// The files of each node, if they are watched.
    state_files: Vec<state_files::StateFiles>,
    /// The number of processes that were started.
    pub(crate) starts: u64,
    /// The nodes that crashed at a file operation since the runner last took them, each with the number of its
    /// files that were rolled back.
    crashed: Vec<(u32, Option<u64>)>,
    /// Whether nodes receive all messages of one time before they are allowed to become idle.
    batched: bool,
    /// How the nodes are set up for this plan.
    pub(crate) setup: Setup,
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

impl External {
    /// Creates the nodes of a plan's run, without starting them. Their folders are below `folder`.
    pub fn new(
        program: Program,
        tolerated: Arc<ProtocolObservations>,
        plan: &Plan,
        folder: PathBuf,
    ) -> Self {
        let nodes = plan.nodes;
        let is_old = plan.has_upgrades();
        let names: Vec<Actor> = (0..nodes).map(|node| program.names.of(node)).collect();
        let (greeting, needs_consensus) = with_schema!(program.dialect.schema(), W, schema => {
            (schema.greeting(&names, plan.topology), W::AGREES_FIRST)
        });
        Self {
            ids: MessageIds::new(&program.dialect, false),
            program,
            tolerated,
            greeting,
            value_field: "value".into(),
            names,
            transport: Transport::Pipes,
            members: (0..nodes)
                .map(|_| Member {
                    is_old,
                    ..Member::default()
                })
                .collect(),
            unstarted: nodes,
            folder,
            requests: BTreeMap::new(),
            by_msg_id: BTreeMap::new(),
            completed: BTreeSet::new(),
            clients: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            failure: None,
            why_untraceable: None,
            activity: Activity::new(nodes),
            shortfalls: BTreeSet::new(),
            expectations: Expectations::of(plan, needs_consensus),
            rounds: 0,
            quiescence: Quiescence::default(),
            storm: StormDetector::new(nodes),
            usage: Usage::default(),
            time_limit: None,
            quiet_period: None,
            long_wait: None,
            reprieve: None,
            waited_for_timers: Duration::ZERO,
            began: now(),
            timed_out: false,
            time: TimeMode::of(plan),
            status: StatusWriter::new(
                Some(plan.operations()).filter(|count| *count > 0),
                plan.time == Time::Virtual,
            ),
            recorder: Recorder::default(),
            spawn_options: SpawnOptions::default(),
            fault_rules: FaultRules::default(),
            file_operations: FileOperations::default(),
            state_files: Vec::new(),
            starts: 0,
            crashed: Vec::new(),
            batched: (plan.network.together_ns > Nanos::ZERO || plan.has_backlog())
                && plan.time != Time::Real,
            setup: Setup::default(),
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

    /// Whether the node that has died, or else any, has got a line that the program need not read, and has not responded since.
    pub(crate) fn may_have_stopped_at_long_line(&self) -> bool {
        let has_long_line = |member: &Member| !self.usage.must_read(member.longest_input);
        match self.members.iter().find(|member| member.has_died) {
            Some(dead) => has_long_line(dead),
            None => self.members.iter().any(has_long_line),
        }
    }

    fn fail_process(&mut self, error: &ExternalError) {
        if self.failure.is_none() {
            self.why_untraceable = failures::why_untraceable(error);
            if let ExternalError::Died { name, .. } | ExternalError::Closed { name, .. } = error
                && let Some(node) = self.names.iter().position(|each| each.as_str() == name)
            {
                self.members[node].has_died = true;
            }
        }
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
