//! Runs a plan on nodes and returns the history.
//!
//! The runner plays the clients. Each client is sequential: it sends a request, waits for the answer or a
//! timeout, and continues. The [workload](crate::workloads) determines what clients ask, remember and record;
//! the runner handles time, names and order, and is the same for all workloads.
//!
//! After the last operation all faults end, the cluster settles, and every key is read once at every node.
//! These are the final reads.

#[cfg(feature = "stores")]
pub(crate) mod built_in;

#[cfg(feature = "stores")]
pub use crate::compat::runner::*;
#[cfg(feature = "stores")]
pub use built_in::{AnyRecorded, run_store};

use std::{collections::BTreeMap, fmt::Write as _};

use compact_str::format_compact;
use serde_json::Value as Json;
use sibcheck_checkers_core::{
    Claim, Object,
    history::{self, Action, Header, History, Name, OpId, Operation, Party, Status},
};
use sibcheck_stores::{Change, Load};

use crate::{
    nodes::{Grace, Next, Nodes, Output, Progress},
    plans::{LONG_TIMEOUT, Plan, Time},
    simulation::{
        self, Address, Death, Event, Fault, FaultKind, FaultName, FaultRecord, Happening, Nanos,
        Purpose, Random, Simulation, Traced, Traffic,
    },
    workloads::{Call, Clients, Heard, Invocation, Request, RetryTarget, RunSetup, Workload},
};

/// How often a client sends one request again. Nodes need a while to elect a leader.
const MOST_AGAIN: u32 = 8;

/// More requests in vain than this do not make clients pause longer.
const MOST_IN_VAIN: u32 = 16;

/// How long after the end of all faults programs get at least to converge, as in Maelstrom.
const MIN_CONVERGENCE_TIME: Nanos = Nanos::from_millis(10_000);

/// The situation of a write that a client sent again after a timeout. It is listed only if it arose.
pub const RETRIED_WRITES: &str = "writes sent again after a timeout";

/// The result of one run. The object is siblings, unless another one is named.
#[derive(Clone, Debug, PartialEq)]
pub struct Recorded<A: Object = Action> {
    /// The clients' operations and their results, including final reads.
    pub history: History<A>,
    /// Everything else that was recorded.
    pub run: Run,
}

/// What is recorded of a run apart from its history, for any object.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Run {
    /// How many operations belong to the plan; the rest are final reads.
    pub planned: usize,
    /// What happened to messages in the network.
    pub traffic: Traffic,
    /// When each fault really began and ended, and what it affected, by its position in the plan.
    pub faults: Vec<FaultRecord>,
    /// After how many simulated events the run was cut short, if it was.
    pub cut_short: Option<u64>,
    /// Whether it was ended because other programs kept the nodes from running.
    pub machine_was_busy: bool,
    /// The step of the plan for each operation: the client's position in the plan, and the step's position.
    /// Final reads have none.
    pub steps: Vec<(usize, usize)>,
    /// The index of the first final read; all later operations are final reads, too. If the run was cut
    /// short, there are none.
    pub first_final_read: usize,
    /// When the last planned operation ended, and with it all faults.
    pub healed: Nanos,
    /// How often situations occurred that the history does not show, by name.
    pub situations: Vec<(&'static str, u64)>,
    /// The load on the nodes.
    pub load: Load,
}

/// Runs a plan on the given nodes.
pub fn drive<W: Workload, N: Nodes<W>>(plan: &Plan, nodes: &mut N) -> Recorded<W::Object> {
    let mut runner = Runner::new(plan, nodes);
    runner.run();
    runner.finish()
}

/// Runs a plan on the given nodes up to a moment and leaves them in that state: all events until then have
/// happened, faults continue, and there are no final reads. Additions to the plan for later moments do not
/// change the result. O(events until then).
pub fn drive_until<W: Workload, N: Nodes<W>>(
    plan: &Plan,
    nodes: &mut N,
    until: Nanos,
) -> Recorded<W::Object> {
    let mut runner = Runner::new(plan, nodes);
    runner.until = Some(until);
    runner.run();
    runner.finish()
}

/// Does the same as [`drive`], and returns a trace of all messages: one JSON object a line.
pub fn drive_traced<W: Workload, N: Nodes<W>>(
    plan: &Plan,
    nodes: &mut N,
) -> (Recorded<W::Object>, String) {
    let (recorded, trace) = drive_recorded(plan, nodes);
    let history = &recorded.history;
    let text = trace.text((&history.clients, &history.nodes), nodes);
    (recorded, text)
}

/// Does the same as [`drive`], and records a trace, which can be written later if it is needed.
pub fn drive_recorded<W: Workload, N: Nodes<W>>(
    plan: &Plan,
    nodes: &mut N,
) -> (Recorded<W::Object>, Trace<N::Message>) {
    let mut runner = Runner::new(plan, nodes);
    runner.simulation.record();
    runner.run();
    let trace = Trace(runner.simulation.take_trace());
    (runner.finish(), trace)
}

/// A trace of all messages, and of all starts and stops of nodes.
#[derive(Clone, Debug)]
pub struct Trace<M>(Vec<Traced<M>>);

impl<M: Clone> Trace<M> {
    /// The trace as text, one JSON object a line. The names and the nodes must be those of the run.
    pub fn text<W: Workload>(
        &self,
        (clients, names): (&[Name], &[Name]),
        nodes: &impl Nodes<W, Message = M>,
    ) -> String {
        let name = |address: Address| {
            let name = match address {
                Address::Client(identity) => &clients[identity as usize],
                Address::Node(node) => &names[node as usize],
            };
            Json::from(name.as_str())
        };
        let mut text = String::new();
        for Traced { at, what } in &self.0 {
            let (event, node) = match what {
                Happening::Message {
                    fate,
                    number,
                    from,
                    to,
                    message,
                } => {
                    let how = fate.how();
                    let how = how.map_or(String::new(), |how| format!(r#","how":"{how}""#));
                    let number =
                        number.map_or(String::new(), |number| format!(r#","number":{number}"#));
                    // Writing to a string cannot fail.
                    let _ = writeln!(
                        text,
                        r#"{{"ns":{},"event":"{}"{how},"from":{},"to":{}{number},"message":{}}}"#,
                        at.0,
                        fate.name(),
                        name(*from),
                        name(*to),
                        nodes.shown(message)
                    );
                    continue;
                }
                Happening::Death(node, death) => (death.name().name(), node),
                Happening::Stop(node) => ("stop", node),
                Happening::Restart(node) => ("restart", node),
                Happening::Pause(node) => ("pause", node),
                Happening::Resume(node) => ("resume", node),
                Happening::Clock(node) => ("clock", node),
                Happening::Leave(node) => ("leave", node),
                Happening::Join(node) => ("join", node),
            };
            let node = name(Address::Node(*node));
            let _ = writeln!(text, r#"{{"ns":{},"event":"{event}","node":{node}}}"#, at.0);
        }
        text
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Clients work through the plan.
    Working,
    /// All faults have healed.
    Settling,
    /// Every key is read at every node.
    FinalReads,
    Done,
}

/// The results of the final reads by key and node, `None` for a read that failed.
#[derive(Default, PartialEq)]
struct FinalAnswers(BTreeMap<(u32, u32), Option<String>>);

impl FinalAnswers {
    /// Whether every node answered.
    fn are_complete(&self) -> bool {
        self.0.values().all(Option::is_some)
    }

    /// Whether every node answered, and all with the same value for each key.
    fn agree(&self) -> bool {
        let mut of_key = BTreeMap::new();
        self.0.iter().all(|((key, _), shown)| {
            shown.is_some() && *of_key.entry(key).or_insert(shown) == shown
        })
    }
}

/// One sequential client.
struct Client<W: Workload> {
    /// Its current identity: an index into the history's client names.
    identity: u32,
    /// The operations that it still has to do.
    work: Work,
    /// The operation that waits for an answer.
    waiting: Option<OpId>,
    /// What it may have to ask again, where one node decides for the others.
    again: Option<Again<W>>,
}

/// A request that a client may send again.
struct Again<W: Workload> {
    ask: W::Ask,
    /// How many more times.
    left: u32,
    /// Until when the client waits for an answer.
    due: Nanos,
    /// Whether it got no answer once. Then it may take effect, even if a later answer says that nothing was done.
    may_be_under_way: bool,
}

enum Work {
    /// The steps of a client in the plan, and the index of the next one.
    Plan { client: usize, next: usize },
    /// The final reads at a node, and the next key to read.
    FinalReads { node: u32, next: u32 },
}

/// The runner's own alarms, each packed into a number.
#[derive(Clone, Copy)]
enum Alarm {
    /// A client begins its next operation.
    Act(u32),
    /// The timeout of this operation.
    Timeout(OpId),
    /// The cluster has settled.
    Settled,
    /// A client sends the request of this operation again.
    Again(OpId),
}

impl Alarm {
    const fn pack(self) -> u64 {
        match self {
            Self::Act(client) => client as u64,
            Self::Timeout(op) => 1 << 32 | op.0 as u64,
            Self::Settled => 2 << 32,
            Self::Again(op) => 3 << 32 | op.0 as u64,
        }
    }

    const fn unpack(token: u64) -> Self {
        // The low half of the number.
        #[expect(clippy::cast_possible_truncation)]
        let index = token as u32;
        match token >> 32 {
            0 => Self::Act(index),
            1 => Self::Timeout(OpId(index)),
            3 => Self::Again(OpId(index)),
            _ => Self::Settled,
        }
    }
}

struct Runner<'a, W: Workload, N: Nodes<W>> {
    plan: &'a Plan,
    nodes: &'a mut N,
    simulation: Simulation<N::Message>,
    stage: Stage,
    clients: Vec<Client<W>>,
    /// The clients' state, which belongs to the workload.
    memory: W::Clients,
    /// The client with each identity.
    bearers: Vec<u32>,
    /// How many clients have work left in this stage.
    busy: usize,
    /// How many requests in a row got no answer.
    in_vain: u32,
    pauses: Random,
    history: History<W::Object>,
    /// The client that waits for an operation's answer, by operation.
    invokers: Vec<u32>,
    out: Vec<Output<N::Message>>,
    planned: usize,
    /// The index of the first operation in the current round of final reads.
    first_final_read: usize,
    /// The run is cut short when its cost reaches this; see [`Runner::cost`].
    most_events: u64,
    /// If set, the run stops at this moment, and does not heal faults or begin final reads before.
    until: Option<Nanos>,
    steps: Vec<(usize, usize)>,
    healed: Nanos,
    /// The results of the previous round of final reads.
    final_answers: Option<FinalAnswers>,
    /// How many messages had been sent when the cluster was last left alone.
    sent_before_settling: u64,
    /// Whether no message was sent while it was left alone.
    was_quiet: bool,
    /// When a node last wrote something.
    last_output: Nanos,
    retried_writes: u64,
    /// The operation whose node wrote something at the last moment before its timeout.
    reprieved: Option<OpId>,
}

/// What a node can have heard of the others in the simulation.
struct HeardIn<'s, M>(&'s Simulation<M>);

impl<M: Clone> Heard for HeardIn<'_, M> {
    fn heard_of(&self, node: u32, other: u32) -> Option<Nanos> {
        self.0.knows(node, other)
    }

    fn now(&self) -> Nanos {
        self.0.now()
    }
}

impl<'a, W: Workload, N: Nodes<W>> Runner<'a, W, N> {
    fn new(plan: &'a Plan, nodes: &'a mut N) -> Self {
        let capacity = plan.operations() + plan.keys.len() * plan.nodes as usize;
        let cast = RunSetup {
            nodes: plan.nodes,
            keys: &plan.keys,
            values: &plan.values,
            numbered_values: plan.numbered_values,
            operations: capacity,
            clocks_agree: plan.time != Time::Lockstep,
        };
        let memory = W::Clients::new(cast, nodes.behaviour());
        let mut header = Header {
            origin: plan.origin.clone(),
            claim: Some(plan.claim),
            ..Header::default()
        };
        memory.describe(&mut header);
        let names = (0..plan.nodes).map(|node| nodes.name(node)).collect();
        Self {
            plan,
            nodes,
            simulation: Simulation::new(plan.nodes, &plan.network, &plan.faults),
            stage: Stage::Working,
            clients: Vec::new(),
            memory,
            bearers: Vec::new(),
            busy: 0,
            in_vain: 0,
            pauses: Random::new(plan.network.seed, Purpose::Pauses),
            history: History {
                header,
                clients: Vec::new(),
                nodes: names,
                keys: plan.keys.clone(),
                operations: Vec::with_capacity(capacity),
                faults: Vec::new(),
                tables: Default::default(),
            },
            invokers: Vec::with_capacity(capacity),
            out: Vec::new(),
            planned: 0,
            first_final_read: 0,
            most_events: plan.most_events(),
            until: None,
            steps: Vec::with_capacity(capacity),
            healed: Nanos::ZERO,
            final_answers: None,
            sent_before_settling: 0,
            was_quiet: false,
            last_output: Nanos::ZERO,
            retried_writes: 0,
            reprieved: None,
        }
    }

    fn run(&mut self) {
        self.start();
        while self.stage != Stage::Done && !self.nodes.failed() {
            if self.cost() >= self.most_events || self.is_over() {
                return;
            }
            let next = self.next();
            if let Some(progress) = self.nodes.go_on(next) {
                let event_is_due = progress.event_is_due;
                if let Some(op) = next.given_up.filter(|_| self.plan.time == Time::Lockstep) {
                    self.reprieved = Some(OpId(op));
                }
                self.follow(progress);
                if !event_is_due {
                    continue;
                }
            }
            let event = match self.until {
                Some(until) => self.simulation.next_event_by(until),
                None => self.simulation.next_event(),
            };
            let Some(event) = event else {
                break;
            };
            self.nodes.set_time(self.simulation.now());
            self.handle(event);
            self.catch_up();
        }
    }

    /// The cost of the run so far, in events. Bytes between nodes count too, since a faulty store may send
    /// ever larger messages, and then few events could take hours.
    fn cost(&self) -> u64 {
        const BYTES_OF_AN_EVENT: u64 = 64;
        let events = self.simulation.events();
        events.saturating_add(self.nodes.bytes_sent() / BYTES_OF_AN_EVENT)
    }

    /// Whether the run has reached the moment at which it is to stop.
    fn is_over(&self) -> bool {
        let next = self.simulation.next_time();
        self.until
            .is_some_and(|until| next.is_none_or(|next| next > until))
    }

    /// What the simulation does next.
    fn next(&self) -> Next {
        let given_up = match self.simulation.next_alarm().map(Alarm::unpack) {
            Some(Alarm::Timeout(op)) if self.awaiter(op).is_some() => Some(op.0),
            _ => None,
        };
        Next {
            nodes: self.plan.nodes,
            now: self.simulation.now(),
            at: self.simulation.next_time(),
            given_up,
        }
    }

    /// Sends what nodes wrote when they acted by themselves.
    fn follow(&mut self, progress: Progress<N::Message>) {
        self.simulation.pass_to(progress.at);
        for (node, output) in progress.acted {
            self.out = output;
            self.flush(node);
        }
        self.catch_up();
    }

    /// Advances the simulation if the nodes have used time. Events that were due meanwhile happen late.
    fn catch_up(&mut self) {
        if let Some(now) = self.nodes.time() {
            self.simulation.advance_to(now);
        }
        for (node, files) in self.nodes.take_fallen() {
            self.simulation.fall(node);
            if let Some(files) = files {
                self.simulation
                    .note_unsynced(node, FaultName::PowerLoss, files);
            }
        }
    }

    fn start(&mut self) {
        for node in 0..self.plan.nodes {
            self.nodes.start(node, &mut self.out);
            self.flush(node);
        }
        self.nodes.begin();
        for client in 0..self.plan.clients.len() {
            self.add_client(Work::Plan { client, next: 0 });
        }
        self.begin_stage();
    }

    fn finish(mut self) -> Recorded<W::Object> {
        let mut cut_short = None;
        if self.stage != Stage::Done {
            // A node failed, or there were too many events, before the last round of final reads was
            // complete.
            self.take_back_final_reads();
            self.planned = self.steps.len();
            self.first_final_read = self.history.operations.len();
            let is_spent = self.cost() >= self.most_events;
            cut_short = is_spent.then_some(self.simulation.events());
        }
        let faults = self.simulation.fault_records();
        let begun = self.simulation.faults().zip(&faults);
        self.history.faults = begun
            .filter_map(|(fault, done)| recorded(self.plan.nodes, fault, done))
            .collect();
        self.history.tables = self.memory.tables();
        let mut situations = [self.memory.situations(), self.nodes.situations()].concat();
        situations
            .extend((self.retried_writes > 0).then_some((RETRIED_WRITES, self.retried_writes)));
        let run = Run {
            planned: self.planned,
            first_final_read: self.first_final_read,
            steps: self.steps,
            traffic: self.simulation.traffic(),
            faults,
            healed: self.healed,
            situations,
            load: self.nodes.load(),
            cut_short,
            machine_was_busy: false,
        };
        Recorded {
            history: self.history,
            run,
        }
    }

    fn add_client(&mut self, work: Work) {
        let client = Client {
            identity: self.fresh_identity(self.clients.len()),
            work,
            waiting: None,
            again: None,
        };
        self.clients.push(client);
    }

    fn fresh_identity(&mut self, bearer: usize) -> u32 {
        let identity = index(self.history.clients.len());
        self.history
            .clients
            .push(format_compact!("c{}", identity + 1).into());
        self.bearers.push(index(bearer));
        identity
    }

    /// Schedules the first operation of every client in this stage, or ends the stage if there are no
    /// clients. Where clients take turns, only the first one begins.
    fn begin_stage(&mut self) {
        self.busy = self.clients.len();
        let first = if self.take_turns() { 1 } else { self.busy };
        for client in 0..first.min(self.busy) {
            self.go_on(client);
        }
        if self.clients.is_empty() {
            self.end_stage();
        }
    }

    /// Schedules a client's next operation, or notes that it has none.
    fn go_on(&mut self, client: usize) {
        let now = self.simulation.now();
        let pause = self.pause();
        let at = match &self.clients[client].work {
            Work::Plan {
                client: steps,
                next,
            } => self.plan.clients[*steps]
                .get(*next)
                .map(|step| now + step.think_ns + pause)
                .filter(|at| self.nodes.time_limit().is_none_or(|limit| *at <= limit)),
            Work::FinalReads { next, .. } => {
                ((*next as usize) < self.plan.keys.len()).then_some(now)
            }
        };
        if let Some(at) = at {
            self.simulation
                .set_alarm(at, Alarm::Act(index(client)).pack());
            return;
        }
        self.busy -= 1;
        if self.busy == 0 {
            self.end_stage();
        } else if self.take_turns() {
            self.go_on(client + 1);
        }
    }

    /// How long a client waits longer than planned, because nobody gets an answer: the more requests were in vain, the
    /// longer. Nodes without a leader and without timers block each other for ever if all clients ask again at once.
    /// Stores of this process have timers.
    fn pause(&mut self) -> Nanos {
        let has_timers = self.plan.program.is_none() || self.plan.time != Time::Lockstep;
        if self.in_vain == 0 || !W::AGREES_FIRST || has_timers {
            return Nanos::ZERO;
        }
        let longest = self
            .plan
            .timeout_ns
            .times(self.in_vain.min(MOST_IN_VAIN).into());
        Nanos(self.pauses.below(longest.0))
    }

    /// Whether one node is read after the other. Nodes without a leader that have to agree before they answer
    /// would block each other if all of them were asked at the same moment, and again at each repetition.
    fn take_turns(&self) -> bool {
        self.stage == Stage::FinalReads && W::AGREES_FIRST
    }

    fn end_stage(&mut self) {
        match self.stage {
            // Operations may still be added to the plan, so the run does not continue to the final reads.
            Stage::Working if self.until.is_some() => {}
            Stage::Working => {
                self.planned = self.history.operations.len();
                self.simulation.heal();
                self.healed = self.simulation.now();
                let mut span = self.plan.settle_ns;
                if self.reads_once() {
                    span = span + self.time_to_converge();
                }
                self.settle(span);
            }
            Stage::FinalReads => self.end_final_reads(),
            Stage::Settling | Stage::Done => {}
        }
    }

    /// Ends the run if all nodes gave the same answers, or if more time would not help. Otherwise repeats the
    /// final reads.
    fn end_final_reads(&mut self) {
        if !self.nodes.live_in_real_time() {
            self.stage = Stage::Done;
            return;
        }
        let answers = self.final_answers();
        if self.reads_once() && self.was_quiet && answers.are_complete() {
            self.stage = Stage::Done;
            return;
        }
        let simulated = self.nodes.wall_time().is_none();
        let may_lag = simulated && self.plan.claim != Claim::Linearizable;
        if answers.agree()
            && !(may_lag
                && self.final_answers.is_none()
                && self.memory.misses_writes(&self.history))
        {
            self.stage = Stage::Done;
            return;
        }
        // After a long run, waiting for convergence takes even longer.
        if may_lag
            && self.nodes.time_limit().is_some()
            && self.memory.has_safety_violation(&self.history)
        {
            self.take_back_final_reads();
            self.first_final_read = self.history.operations.len();
            self.stage = Stage::Done;
            return;
        }
        let grace = match &self.final_answers {
            // The reads may have started a read repair, and updates may still be on their way, so read once more.
            None => Some(Grace {
                outputs: Vec::new(),
                settle: if may_lag {
                    self.time_to_converge()
                } else {
                    Nanos::ZERO
                },
            }),
            // Timers had their time. More reads would only let a stale service catch up.
            Some(_) if may_lag && self.was_quiet && self.plan.time == Time::Virtual => None,
            Some(before) => self.nodes.await_timers(*before != answers),
        };
        self.final_answers = Some(answers);
        match grace {
            Some(grace) => self.settle_again(grace),
            None => self.stage = Stage::Done,
        }
    }

    /// Whether the nodes share state through services alone. Every request lets a stale service catch up, so a second round
    /// of final reads would hide what the first one showed. Such nodes get all their time before the first.
    fn reads_once(&self) -> bool {
        self.plan.time == Time::Virtual
            && self.plan.claim != Claim::Linearizable
            && self.simulation.traffic().between == 0
            && self.nodes.used_services()
    }

    /// How much longer than the plan says the nodes get to converge. A node that doubles the pause between its retries
    /// may be silent for as long as the faults lasted.
    fn time_to_converge(&self) -> Nanos {
        let deadline = self.healed + MIN_CONVERGENCE_TIME.max(self.healed.times(2));
        deadline.since(self.simulation.now() + self.plan.settle_ns)
    }

    /// How long a client waits for a response. The final reads of a program are never cut short.
    fn timeout(&self) -> Nanos {
        if self.stage == Stage::FinalReads
            && self.plan.program.is_some()
            && self.plan.time != Time::Real
        {
            return self.plan.timeout_ns.max(LONG_TIMEOUT);
        }
        self.plan.timeout_ns
    }

    fn settle(&mut self, span: Nanos) {
        self.stage = Stage::Settling;
        self.sent_before_settling = self.simulation.traffic().sent;
        let settled = self.simulation.now() + span;
        self.simulation.set_alarm(settled, Alarm::Settled.pack());
    }

    /// Sends what the nodes' timers produced, lets the cluster settle, and repeats the final reads.
    fn settle_again(&mut self, grace: Grace<N::Message>) {
        self.take_back_final_reads();
        self.send_all(grace.outputs);
        self.settle(self.plan.settle_ns + grace.settle);
    }

    /// Turns the last round of final reads into ordinary reads.
    fn take_back_final_reads(&mut self) {
        let first = self.first_final_read.min(self.history.operations.len());
        if self.stage == Stage::FinalReads || self.final_answers.is_some() {
            self.memory.take_back(&mut self.history.operations[first..]);
        }
    }

    /// The results of the last final reads. O(final reads).
    fn final_answers(&self) -> FinalAnswers {
        let final_reads = self.history.operations[self.first_final_read..].iter();
        let answers = final_reads.map(|read| {
            let shown = (read.status == Status::Ok).then(|| self.memory.shown(&read.action));
            ((read.key, read.node), shown)
        });
        let mut all = FinalAnswers::default();
        all.0.extend(answers);
        all
    }

    /// The client that still waits for the answer of this operation.
    fn awaiter(&self, op: OpId) -> Option<usize> {
        let client = self.invokers[op.at()] as usize;
        let waits = self.clients.get(client)?.waiting == Some(op);
        waits.then_some(client)
    }

    fn send_all(&mut self, outputs: Vec<(u32, Output<N::Message>)>) {
        for (node, output) in outputs {
            self.out.push(output);
            self.flush(node);
        }
    }

    fn change_members(&mut self, node: u32, change: Change) {
        self.nodes.change_members(node, change, &mut self.out);
        self.flush(node);
    }

    fn handle(&mut self, event: Event<N::Message>) {
        match event {
            Event::Deliver {
                from,
                to: Address::Node(node),
                message,
            } => {
                if let Some(op) = self.nodes.request_id(&message) {
                    self.take(OpId(op), node);
                }
                self.nodes.deliver(node, from, message, &mut self.out);
                self.flush(node);
            }
            Event::Deliver {
                to: Address::Client(identity),
                message,
                ..
            } => self.answer(identity, message),
            Event::Timer { node, timer } => {
                self.nodes.timer(node, timer, &mut self.out);
                self.flush(node);
            }
            Event::Die { node, death } => self.die(node, death),
            Event::Doom { node, nth, death } => {
                if !self.nodes.doom(node, Some((nth, death))) {
                    self.simulation.fall(node);
                    self.die(node, death);
                }
            }
            Event::Spare(node) => {
                self.nodes.doom(node, None);
            }
            Event::BackUp(node) => self.nodes.back_up(node),
            Event::Stop(node) => {
                self.nodes.stop(node, &mut self.out);
                self.flush(node);
            }
            Event::Pause(node) => self.nodes.pause(node),
            Event::Resume(node) => {
                self.nodes.resume(node, &mut self.out);
                self.flush(node);
            }
            Event::Clock {
                node,
                jump_ns,
                drift_ppm,
            } => {
                // Clears the record of clock use, since earlier uses were before this change.
                self.nodes.clock_was_used(node);
                self.nodes.change_clock(node, jump_ns, drift_ppm);
            }
            Event::Leave(node) => self.change_members(node, Change::Leave),
            Event::Remove { node, by } => {
                self.nodes.remove_member(by, node, &mut self.out);
                self.flush(by);
            }
            Event::Join(node) => self.change_members(node, Change::Join),
            Event::Restart(node) => {
                self.nodes.start(node, &mut self.out);
                self.flush(node);
            }
            Event::Alarm(token) => self.ring(Alarm::unpack(token)),
        }
    }

    /// Does what the runner has put off until now.
    fn ring(&mut self, alarm: Alarm) {
        match alarm {
            Alarm::Act(client) => self.act(client as usize),
            Alarm::Timeout(op) => self.time_out(op),
            Alarm::Again(op) => {
                if let Some(client) = self.awaiter(op) {
                    self.send_again(client, op);
                }
            }
            Alarm::Settled => {
                self.stage = Stage::FinalReads;
                self.was_quiet = if self.reads_once() {
                    // Writing buffered updates to a service just after the last request is no sign of a timer that reads.
                    let busy = self.last_output.since(self.healed);
                    busy < self.simulation.now().since(self.last_output)
                } else {
                    self.simulation.traffic().sent == self.sent_before_settling
                };
                self.first_final_read = self.history.operations.len();
                self.clients.clear();
                for node in 0..self.plan.nodes {
                    self.add_client(Work::FinalReads { node, next: 0 });
                }
                self.begin_stage();
            }
        }
    }

    fn die(&mut self, node: u32, death: Death) {
        if let Some(lost) = self.nodes.die(node, death) {
            self.simulation.note_unsynced(node, death.name(), lost);
        }
    }

    /// Notes that a request has reached a node.
    fn take(&mut self, op: OpId, node: u32) {
        let heard = HeardIn(&self.simulation);
        self.memory.arrived(op, &self.history.operations, &heard);
        let step = self.steps.get(op.at());
        let step = step.map(|(client, step)| &self.plan.clients[*client][*step]);
        if step.is_some_and(|step| step.act.alone().is_some()) {
            self.simulation.note_write(node);
        }
    }

    fn flush(&mut self, node: u32) {
        if !self.out.is_empty() {
            self.last_output = self.simulation.now();
        }
        if self.simulation.clock_is_wrong(node) && self.nodes.clock_was_used(node) {
            self.simulation.note_clock_used(node);
        }
        for output in self.out.drain(..) {
            match output {
                Output::Send(to, message) => {
                    self.simulation.send(Address::Node(node), to, message);
                }
                Output::SetTimer(after, timer) => self.simulation.set_timer(node, after, timer),
            }
        }
    }

    /// A client begins its next operation.
    fn act(&mut self, client: usize) {
        match &mut self.clients[client].work {
            Work::Plan {
                client: steps,
                next,
            } => {
                let step = &self.plan.clients[*steps][*next];
                *next += 1;
                let Ok(act) = step.act.try_into() else {
                    // All steps of a plan belong to one workload, so this does not happen.
                    return self.go_on(client);
                };
                let call = self.call(client, step.key);
                let begun = self.memory.begin(call, act, &self.history.operations);
                self.invoke(call, step.node, begun);
            }
            Work::FinalReads { node, next } => {
                let (node, key) = (*node, *next);
                *next += 1;
                let call = self.call(client, key);
                let begun = self.memory.final_read(call);
                self.invoke(call, node, begun);
            }
        }
    }

    /// Identifies a client's next operation, on this key.
    fn call(&self, client: usize, key: u32) -> Call {
        let op = OpId::new(self.history.operations.len());
        Call { client, key, op }
    }

    fn invoke(&mut self, call: Call, node: u32, begun: Invocation<W>) {
        let Call { client, key, op } = call;
        let identity = self.clients[client].identity;
        let now = self.simulation.now();
        self.history.operations.push(Operation {
            client: identity,
            node,
            key,
            invoked: now.0,
            completed: None,
            status: Status::Info,
            action: begun.action,
        });
        if let Work::Plan { client, next } = self.clients[client].work {
            self.steps.push((client, next.saturating_sub(1)));
        }
        self.invokers.push(index(client));
        self.clients[client].waiting = Some(op);
        self.clients[client].again = W::AGREES_FIRST.then(|| Again {
            ask: begun.ask.clone(),
            left: MOST_AGAIN,
            due: now + self.timeout(),
            may_be_under_way: false,
        });
        self.send_request(op, identity, begun.ask);
    }

    /// Sends the request of an operation to its node.
    fn send_request(&mut self, op: OpId, identity: u32, ask: W::Ask) {
        let Operation { node, key, .. } = self.history.operations[op.at()];
        let message = self.nodes.request(Request {
            id: op.0,
            client: self.history.clients[identity as usize].clone(),
            identity,
            node,
            key: self.plan.keys[key as usize].clone(),
            ask,
        });
        self.simulation
            .send(Address::Client(identity), Address::Node(node), message);
        let due = self.simulation.now() + self.timeout();
        self.simulation.set_alarm(due, Alarm::Timeout(op).pack());
    }

    /// Sends a client's request to another node than before, at once or after a while. Returns false if it was sent on
    /// too often: nodes may name each other in a circle.
    fn send_on(&mut self, client: usize, op: OpId, elsewhere: RetryTarget) -> bool {
        let now = self.simulation.now();
        let Some(again) = &mut self.clients[client].again else {
            return false;
        };
        if again.left == 0 {
            return false;
        }
        again.left -= 1;
        let node = &mut self.history.operations[op.at()].node;
        match elsewhere {
            RetryTarget::Node(leader) => {
                *node = leader;
                self.send_again(client, op);
            }
            RetryTarget::Later => {
                *node = (*node + 1) % self.plan.nodes;
                let at = now + Nanos(self.plan.timeout_ns.0 / 2);
                again.due = at + self.plan.timeout_ns;
                self.simulation.set_alarm(at, Alarm::Again(op).pack());
            }
        }
        true
    }

    /// Sends a request without an answer again, to the next node. Returns false if that was done often enough.
    fn send_next(&mut self, client: usize, op: OpId) -> bool {
        let again = self.clients[client].again.as_mut();
        let Some(again) = again.filter(|again| again.left > 0) else {
            return false;
        };
        again.left -= 1;
        let is_first_retry = !std::mem::replace(&mut again.may_be_under_way, true);
        let is_write = self.history.operations[op.at()].action.is_write();
        self.retried_writes += u64::from(is_first_retry && is_write);
        let node = &mut self.history.operations[op.at()].node;
        *node = (*node + 1) % self.plan.nodes;
        self.send_again(client, op);
        true
    }

    fn send_again(&mut self, client: usize, op: OpId) {
        let due = self.simulation.now() + self.timeout();
        let identity = self.clients[client].identity;
        if let Some(again) = &mut self.clients[client].again {
            again.due = due;
            let ask = again.ask.clone();
            self.send_request(op, identity, ask);
        }
    }

    /// Delivers an answer to the client with this identity.
    fn answer(&mut self, identity: u32, message: N::Message) {
        let bearer = self.bearers[identity as usize] as usize;
        let Some((op, reply)) = self.nodes.reply(identity, message) else {
            return;
        };
        let op = OpId(op);
        let awaited = self
            .clients
            .get(bearer)
            .is_some_and(|client| client.identity == identity && client.waiting == Some(op));
        if !awaited {
            return;
        }
        self.in_vain = 0;
        if let Some(elsewhere) = self.memory.sent_on(&reply)
            && self.send_on(bearer, op, elsewhere)
        {
            return;
        }
        let operation = &mut self.history.operations[op.at()];
        let call = Call {
            client: bearer,
            key: operation.key,
            op,
        };
        let again = self.clients[bearer].again.as_ref();
        let may_be_under_way = again.is_some_and(|again| again.may_be_under_way);
        match self.memory.answered(call, reply, &mut operation.action) {
            Some(Status::Fail) if may_be_under_way => self.end_uncertain(bearer, op),
            Some(status) => self.end(call, status),
            None => self.end_uncertain(bearer, op),
        }
    }

    fn time_out(&mut self, op: OpId) {
        if let Some(client) = self.awaiter(op) {
            let again = self.clients[client].again.as_ref();
            if again.is_some_and(|again| again.due > self.simulation.now()) {
                // It was sent again since.
                return;
            }
            if self.reprieved.take() == Some(op) {
                // In lockstep a node's own timers fire only now, and its response needs time to arrive.
                let due = self.simulation.now() + self.plan.network.client_latency.longest();
                return self
                    .simulation
                    .set_alarm(due + Nanos(1), Alarm::Timeout(op).pack());
            }
            if self.memory.repeats() && self.send_next(client, op) {
                return;
            }
            self.in_vain += 1;
            self.end_uncertain(client, op);
        }
    }

    /// Ends an operation without an answer: a read has failed, but a write may still take effect.
    fn end_uncertain(&mut self, client: usize, op: OpId) {
        let operation = &self.history.operations[op.at()];
        let call = Call {
            client,
            key: operation.key,
            op,
        };
        let writes = operation.action.is_write();
        if self.memory.left_open(call, &operation.action) {
            self.clients[client].identity = self.fresh_identity(client);
        }
        self.end(call, if writes { Status::Info } else { Status::Fail });
    }

    /// Ends a client's operation. The client continues with the second part of the same step, if there is
    /// one, or with its next step.
    fn end(&mut self, call: Call, status: Status) {
        let now = self.simulation.now();
        let operation = &mut self.history.operations[call.op.at()];
        operation.status = status;
        operation.completed = (status != Status::Info).then_some(now.0);
        let node = operation.node;
        self.clients[call.client].waiting = None;
        match self.memory.go_on(call, status, &self.history.operations) {
            Some(begun) => self.invoke(self.call(call.client, call.key), node, begun),
            None => self.go_on(call.client),
        }
    }
}

/// Converts a fault for a history with `nodes` nodes. Returns `None` if it never began, or if its node does
/// not exist.
fn recorded(nodes: u32, fault: &Fault, done: &FaultRecord) -> Option<history::Fault> {
    let there = |node: u32| (node < nodes).then_some(node);
    let party = |address| match address {
        Address::Client(identity) => Party::Client(identity),
        Address::Node(node) => Party::Node(node),
    };
    let affected = |message: &simulation::AffectedMessage| history::AffectedMessage {
        at: message.at.0,
        from: party(message.from),
        to: party(message.to),
    };
    Some(history::Fault {
        kind: match &fault.what {
            FaultKind::Reorder => history::FaultKind::Reorder,
            FaultKind::Loss { .. } => history::FaultKind::Loss,
            FaultKind::ClientLoss { .. } => history::FaultKind::ClientLoss,
            FaultKind::ServiceLoss { .. } => history::FaultKind::ServiceLoss,
            FaultKind::Duplication { .. } => history::FaultKind::Duplicate,
            FaultKind::Partition { cut, .. } => {
                let cut = cut.iter().copied();
                let cut: Vec<_> = cut
                    .filter(|&(from, to)| from < nodes && to < nodes)
                    .collect();
                if cut.is_empty() {
                    return None;
                }
                history::FaultKind::Partition(cut)
            }
            FaultKind::Crash { node } | FaultKind::CrashAtFileOperation { node, .. } => {
                history::FaultKind::Crash(there(*node)?)
            }
            FaultKind::PowerLoss { node, .. } => history::FaultKind::PowerLoss(there(*node)?),
            FaultKind::DiskLoss { node } => history::FaultKind::DiskLoss(there(*node)?),
            FaultKind::OldDisk { node, .. } => history::FaultKind::OldDisk(there(*node)?),
            FaultKind::Stop { node } => history::FaultKind::Stop(there(*node)?),
            FaultKind::Pause { node } => history::FaultKind::Pause(there(*node)?),
            FaultKind::Leave { node } | FaultKind::Remove { node } => {
                history::FaultKind::Leave(there(*node)?)
            }
            // There was no leader, or no such moment, so nothing happened.
            FaultKind::Leader(_) | FaultKind::LeaderAt(..) => return None,
            FaultKind::Clock {
                node,
                jump_ns,
                drift_ppm,
            } => history::FaultKind::Clock {
                node: there(*node)?,
                jump_ns: *jump_ns,
                drift_ppm: *drift_ppm,
            },
        },
        began: done.began?.0,
        ended: done.ended.map(|ended| ended.0),
        messages: done.messages + u64::from(done.clock_used) + u64::from(done.told),
        first: done.first.iter().map(affected).collect(),
        unsynced: done.unsynced,
    })
}

/// Narrows an index. Runs have far fewer than 2^32 operations and clients.
fn index(position: usize) -> u32 {
    u32::try_from(position).unwrap_or(u32::MAX)
}
