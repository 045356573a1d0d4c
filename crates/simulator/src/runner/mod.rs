//! Runs a plan on nodes and returns the history.
//!
//! The runner plays the clients of a [`Cluster`]. Each client is sequential: it sends a request, waits for the response or a timeout,
//! and continues. The [workload](crate::workloads) determines what clients request, remember and record; the runner
//! handles time, names and order, and is the same for all workloads.
//!
//! After the last operation all faults end, the cluster settles, and every key is read once at every node.
//! These are the final reads. A check of the store's recovery may follow them.

mod agenda;
mod behaviours;
mod budget;
mod catching_up;
mod cost;
mod fault_records;
mod final_reads;
mod inspection;
mod internal_faults;
mod long_wait;
mod recording;
mod recovery;
mod requests;
mod shortfall;

pub use behaviours::Behaviours;
pub use budget::LoadLimit;
pub use long_wait::{FailedWait, WaitEnd};
pub use recording::Recording;
pub use recovery::Stall;
pub use shortfall::{LogLoss, Shortfall};

use std::collections::{BTreeSet, VecDeque};

use compact_str::format_compact;
use sibcheck_base::interrupt::Grace;
use sibcheck_checkers::{
    Object,
    history::{Action, Actions as _, Header, History, OpId, Operation, Status},
};
use sibcheck_stores::Load;

use self::{
    agenda::Agenda,
    fault_records::history_faults,
    final_reads::{FinalReadResults, Round},
    internal_faults::InternalFaults,
    long_wait::LongWait,
};
use crate::{
    cluster::{Cluster, Step},
    facts::{Fact, OrderedCounts},
    nodes::{Direct, InProcess, NodeStatistics, Nodes, Serves, StoreUnderTest, Translator},
    plans::{LONG_TIMEOUT, Plan, Time},
    simulation::{Address, FaultEffects, Nanos, Purpose, Random, Simulation, Traffic},
    trace::TraceEvent,
    workloads::{
        Act, Call, CausalKnowledge, ClientRequest, Clients, Invocation, ReplicaObserver,
        RetryTarget, RunSetup, Workload,
    },
};

/// The maximum number of retries of one request. Nodes need a while to elect a leader.
const MAX_RETRIES: u32 = 8;

/// The backoff of clients stops growing after this many consecutive timeouts.
const MAX_BACKOFF_FACTOR: u32 = 16;

/// The result of one run. The object is siblings, unless another one is named.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordedRun<A: Object = Action> {
    /// The clients' operations and their results, including final reads.
    pub history: History<A>,
    /// Everything else that was recorded.
    pub run: Run,
}

/// The record of a run apart from its history, for any object.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Run {
    /// The number of operations that belong to the plan; the rest are final reads.
    pub planned: usize,
    /// The message counts of the network.
    pub traffic: Traffic,
    /// When each fault really began and ended, and what it affected, by its position in the plan.
    pub faults: Vec<FaultEffects>,
    /// The number of simulated events after which the run was cut short, if it was.
    pub cut_short: Option<u64>,
    /// Why its clients were stopped, if its plan has a budget and they were.
    pub load_limit: Option<LoadLimit>,
    /// Whether the run was given up, since this process is to end.
    pub is_abandoned: bool,
    /// Whether the run was aborted because other programs starved the nodes of CPU time.
    pub machine_was_busy: bool,
    /// The faults that this machine could not inject, and the evidence that it lost.
    pub shortfalls: BTreeSet<Shortfall>,
    /// The step of the plan for each operation: the client's position in the plan, and the step's position.
    /// Final reads have none.
    pub steps: Vec<(usize, usize)>,
    /// The index of the first final read; all later operations are final reads, too. If the run was cut
    /// short, there are none.
    pub first_final_read: usize,
    /// When the last planned operation ended, and with it all faults.
    pub healed: Nanos,
    /// How long the healed nodes needed, if that was more than the usual wait. Otherwise it is zero.
    pub needed_wait: Nanos,
    /// The wait that has not helped, if the run has failed in a way that more time might have mended.
    pub failed_wait: Option<FailedWait>,
    /// How the store failed to serve in the step of recovery, if it did.
    pub stall: Option<Stall>,
    /// Whether a violation or the failure of a node came in that step.
    pub ends_in_recovery: bool,
    /// What happened that the history does not show.
    pub facts: OrderedCounts<Fact>,
    /// How often the clients reached their corner cases, and the nodes used their mechanisms, by name.
    pub situations: Vec<(&'static str, u64)>,
    /// The load on the nodes.
    pub load: Load,
}

/// Runs a plan on nodes in this process.
pub fn drive<W: Workload, N: Serves<W>>(
    plan: &Plan,
    nodes: &mut InProcess<W, N>,
) -> RecordedRun<W::Object> {
    let translator = &mut Direct;
    let mut runner = Runner::new(plan, nodes, translator);
    runner.run();
    runner.finish().0
}

/// Traces of longer plans have no states of nodes, since each event costs the size of a node's state.
const MAX_OPERATIONS_WITH_STATES: usize = 300;

/// The nodes of a built-in store. Unlike those of users, they are known to deduplicate retries.
fn built_in<W: Workload, N: Serves<W>>(store: StoreUnderTest, plan: &Plan) -> InProcess<W, N> {
    let mut nodes = InProcess::of_store(store.store, plan);
    nodes.checks_recovery = store.checks_recovery;
    if plan.setup.client_retries {
        nodes.with_retries()
    } else {
        nodes
    }
}

/// Runs a plan on nodes of type `N`, configured for a built-in store. The trace is empty unless `traced`.
pub fn drive_store<W: Workload, N: Serves<W>>(
    store: StoreUnderTest,
    plan: &Plan,
    traced: bool,
) -> (RecordedRun<W::Object>, Vec<TraceEvent>) {
    let nodes = &mut built_in::<W, N>(store, plan);
    if traced {
        if plan.operations() <= MAX_OPERATIONS_WITH_STATES {
            nodes.record_states();
        }
        drive_traced(plan, nodes)
    } else {
        (drive(plan, nodes), Vec::new())
    }
}

/// Like [`drive_store`], but returns the behaviours of the run in place of its trace.
pub fn explore_store<W: Workload, N: Serves<W>>(
    store: StoreUnderTest,
    plan: &Plan,
) -> (RecordedRun<W::Object>, Behaviours) {
    let nodes = &mut built_in::<W, N>(store, plan);
    let (recorded, recording) = drive_recorded(plan, nodes, &mut Direct);
    (recorded, recording.behaviours(plan.nodes, nodes))
}

/// Runs a plan on the given nodes up to the time `until` and leaves them in that state: all events until then have
/// happened, faults continue, and there are no final reads. Additions to the plan for later times do not change the
/// result. O(events until then).
pub fn drive_until<W: Workload, N: Serves<W>>(
    plan: &Plan,
    nodes: &mut InProcess<W, N>,
    until: Nanos,
) -> RecordedRun<W::Object> {
    let translator = &mut Direct;
    let mut runner = Runner::new(plan, nodes, translator);
    runner.until = Some(until);
    runner.run();
    runner.finish().0
}

/// Like [`drive`], but also returns its trace.
pub fn drive_traced<W: Workload, N: Serves<W>>(
    plan: &Plan,
    nodes: &mut InProcess<W, N>,
) -> (RecordedRun<W::Object>, Vec<TraceEvent>) {
    let (recorded, recording) = drive_recorded(plan, nodes, &mut Direct);
    let history = &recorded.history;
    let trace = recording.trace(&history.clients, &history.nodes, nodes);
    (recorded, trace)
}

/// Runs a plan on any nodes, and also records what a trace is made from, in case one is needed.
pub fn drive_recorded<W: Workload, N: Nodes>(
    plan: &Plan,
    nodes: &mut N,
    translator: &mut dyn Translator<W, N>,
) -> (RecordedRun<W::Object>, Recording<N::Message>) {
    let mut runner = Runner::new(plan, nodes, translator);
    runner.cluster.simulation.record();
    runner.run();
    runner.finish()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RunStage {
    /// Clients execute the plan.
    Working,
    /// All faults have healed.
    Settling,
    /// Every key is read at every node.
    FinalReads,
    /// An operation or a pause of the check of recovery is in progress.
    Recovery,
    Done,
}

/// One sequential client.
struct Client<W: Workload> {
    /// Its current identity: an index into the history's client names.
    identity: u32,
    /// The operations that it has yet to invoke.
    work: Work,
    /// The operation that is waiting for a response.
    pending: Option<OpId>,
    /// The retry state of its request, in workloads where one node decides for the others.
    retry: Option<RetryState<W>>,
}

/// A request that a client may retry.
struct RetryState<W: Workload> {
    request: W::Payload,
    /// The number of remaining retries.
    retries_left: u32,
    /// When the current attempt times out.
    deadline: Nanos,
    /// Whether an attempt timed out. That attempt may still take effect, even if a later one definitely fails.
    may_be_in_flight: bool,
}

enum Work {
    /// The steps of a client in the plan, and the index of the next one.
    Plan { client: usize, next: usize },
    /// The final reads at a node, and the keys that are left.
    FinalReads { node: u32, keys: VecDeque<u32> },
    /// The operations of the check of recovery, which are begun one by one.
    Recovery,
    /// The reads around other clients' writes at a node, with the time and the step of the latest such write.
    Inspections {
        node: u32,
        latest: Nanos,
        step: (usize, usize),
    },
}

/// The runner's own alarms, each packed into a number.
#[derive(Clone, Copy)]
enum Alarm {
    /// A client begins its next operation.
    Invoke(u32),
    /// The timeout of this operation.
    Timeout(OpId),
    /// The cluster has settled, or its faults have lasted as planned.
    Settled,
    /// A client resends the request of this operation.
    Retry(OpId),
    /// The internal fault at this position begins.
    InternalFault(u32),
    DiskErrorEnds,
    /// The next steps of a scenario may be due.
    Agenda,
    /// The later part of a chain at this position begins.
    Part(u32),
}

impl Alarm {
    const fn pack(self) -> u64 {
        match self {
            Self::Invoke(client) => client as u64,
            Self::Timeout(op) => 1 << 32 | op.0 as u64,
            Self::Settled => 2 << 32,
            Self::Retry(op) => 3 << 32 | op.0 as u64,
            Self::InternalFault(position) => 4 << 32 | position as u64,
            Self::DiskErrorEnds => 5 << 32,
            Self::Agenda => 6 << 32,
            Self::Part(position) => 7 << 32 | position as u64,
        }
    }

    const fn unpack(token: u64) -> Self {
        // The low half of the number.
        #[expect(clippy::cast_possible_truncation)]
        let index = token as u32;
        match token >> 32 {
            0 => Self::Invoke(index),
            1 => Self::Timeout(OpId(index)),
            3 => Self::Retry(OpId(index)),
            4 => Self::InternalFault(index),
            5 => Self::DiskErrorEnds,
            6 => Self::Agenda,
            7 => Self::Part(index),
            _ => Self::Settled,
        }
    }
}

struct Runner<'a, W: Workload, N: Nodes> {
    plan: &'a Plan,
    cluster: Cluster<N, &'a mut N>,
    translator: &'a mut dyn Translator<W, N>,
    stage: RunStage,
    clients: Vec<Client<W>>,
    /// The clients' state, which belongs to the workload.
    client_state: W::Clients,
    /// The index of the client that owns each identity.
    identity_owners: Vec<u32>,
    /// The number of clients with work left in this stage.
    active_clients: usize,
    /// The timeout of the plan, or of the current part of a chain.
    client_timeout: Nanos,
    /// The number of consecutive operations that timed out.
    consecutive_timeouts: u32,
    backoff_random: Random,
    history: History<W::Object>,
    /// The index of the client that invoked each operation.
    operation_owners: Vec<u32>,
    planned: usize,
    /// The index of the first operation in the current round of final reads.
    first_final_read: usize,
    /// The run is cut short when its cost reaches this; see [`Runner::cost`].
    max_events: u64,
    /// If set, the run stops at this time, and does not heal faults or begin final reads before.
    until: Option<Nanos>,
    steps: Vec<(usize, usize)>,
    healed: Nanos,
    round: Round,
    /// The wait since the faults ended.
    wait: LongWait,
    /// Whether that wait went on because the run would have accused the nodes.
    has_lagged: bool,
    needed_wait: Nanos,
    failed_wait: Option<FailedWait>,
    /// The results of the previous round of final reads.
    previous_results: Option<FinalReadResults>,
    /// The number of messages sent before the latest settling period.
    sent_before_settling: u64,
    /// The same for the messages between nodes; `None` if that period came after the last wait for timers.
    between_before_settling: Option<u64>,
    /// Whether no message was sent during that period.
    was_quiescent: bool,
    /// [`crate::nodes::Capabilities::quiet_period`], until the nodes turn out to have timers that it does not fire.
    quiet_period: Option<Nanos>,
    retried_writes: u64,
    /// The cost at which the history was last checked.
    cost_at_check: u64,
    /// The operation whose timeout is to be extended, because a node produced output just before it expired.
    extended_timeout: Option<OpId>,
    internal: InternalFaults,
    /// What a scenario has yet to do.
    agenda: Agenda,
    /// Why the clients were stopped, if they were.
    load_limit: Option<LoadLimit>,
    /// The keys whose latest final reads lack a write, as far as they are known.
    lagging_keys: Vec<u32>,
    /// The further pauses that nodes have had because they were catching up.
    catch_up_pauses: u32,
    /// Whether the run was given up after a signal.
    is_abandoned: bool,
}

/// Implements [`CausalKnowledge`] with the simulation's upper bounds on what each node knows of the others.
struct SimulatedKnowledge<'s, M>(&'s Simulation<M>);

impl<M: Clone> CausalKnowledge for SimulatedKnowledge<'_, M> {
    fn latest_known(&self, node: u32, other: u32) -> Option<Nanos> {
        self.0.knows(node, other)
    }

    fn now(&self) -> Nanos {
        self.0.now()
    }
}

// A crate that uses a method with `#[inline(never)]` calls the copy of a dependency, instead of compiling its own.
impl<'a, W: Workload, N: Nodes> Runner<'a, W, N> {
    #[inline(never)]
    fn new(plan: &'a Plan, nodes: &'a mut N, translator: &'a mut dyn Translator<W, N>) -> Self {
        let capacity = plan.operations() + plan.keys.len() * plan.nodes as usize;
        let setup = RunSetup {
            nodes: plan.nodes,
            dialect: plan.program.as_ref(),
            keys: &plan.keys,
            values: &plan.values,
            operations: capacity,
            clocks_agree: plan.time != Time::Lockstep,
        };
        let client_state = W::Clients::new(setup, translator.client_behaviour(nodes));
        let mut header = Header {
            origin: plan.origin.clone(),
            claim: Some(plan.claim),
            ..Header::default()
        };
        client_state.complete_header(&mut header);
        let names = (0..plan.nodes).map(|node| nodes.name(node)).collect();
        let simulation = if plan.is_scenario() {
            Simulation::unscheduled(plan.nodes, &plan.network, &plan.faults)
        } else {
            Simulation::new(plan.nodes, &plan.network, &plan.faults)
        };
        let cluster = Cluster::new(nodes, simulation);
        let long_wait = cluster.capabilities.long_wait.unwrap_or_default();
        Self {
            plan,
            quiet_period: cluster.capabilities.quiet_period,
            cluster,
            translator,
            stage: RunStage::Working,
            clients: Vec::new(),
            client_state,
            identity_owners: Vec::new(),
            active_clients: 0,
            client_timeout: plan.timeout_ns,
            consecutive_timeouts: 0,
            backoff_random: Random::new(plan.network.seed, Purpose::Pauses),
            history: History {
                header,
                clients: Vec::new(),
                nodes: names,
                keys: plan.keys.clone(),
                operations: Vec::with_capacity(capacity),
                faults: Vec::new(),
                tables: Default::default(),
            },
            operation_owners: Vec::with_capacity(capacity),
            planned: 0,
            first_final_read: 0,
            max_events: plan.max_events_with_wait(long_wait.expected),
            until: None,
            steps: Vec::with_capacity(capacity),
            healed: Nanos::ZERO,
            round: Round::default(),
            wait: LongWait::default(),
            has_lagged: false,
            needed_wait: Nanos::ZERO,
            failed_wait: None,
            previous_results: None,
            sent_before_settling: 0,
            between_before_settling: None,
            was_quiescent: false,
            retried_writes: 0,
            cost_at_check: 0,
            extended_timeout: None,
            internal: InternalFaults::default(),
            agenda: Agenda::of(plan),
            load_limit: None,
            lagging_keys: Vec::new(),
            catch_up_pauses: 0,
            is_abandoned: false,
        }
    }

    #[inline(never)]
    fn run(&mut self) {
        self.start();
        self.handle_events();
    }

    /// Handles events until the last stage is done, or the run has to end.
    fn handle_events(&mut self) {
        let mut grace = Grace::default();
        while self.stage != RunStage::Done && !self.cluster.has_failed() {
            // Every wait for a process ends by itself.
            self.is_abandoned |= grace.is_over() && self.cluster.nodes.processes().is_none();
            if self.is_abandoned
                || self.cost() >= self.max_events
                || self.reached_stop_time()
                || self.fails_periodic_check()
            {
                return;
            }
            let until = self.until;
            let (cluster, mut requests) = self.observed_cluster();
            match cluster.step(until, &mut requests) {
                Step::Response { client, message } => self.handle_response(client, message),
                Step::Alarm(token) => self.handle_alarm(Alarm::unpack(token)),
                Step::LateOutput(op) if self.plan.time == Time::Lockstep => {
                    self.extended_timeout = Some(OpId(op));
                }
                Step::LateOutput(_) | Step::Internal => {}
                Step::Idle => break,
            }
            self.sync_with_nodes();
        }
    }

    /// Follows what the nodes have done by themselves.
    #[inline]
    fn sync_with_nodes(&mut self) {
        self.cluster.sync();
        if let Some(processes) = self.cluster.nodes.processes_mut() {
            let events = processes.take_fault_events();
            self.handle_fault_events(events);
        }
    }

    /// Sends the output of a node.
    fn flush(&mut self, node: u32) {
        let (cluster, mut requests) = self.observed_cluster();
        cluster.flush(node, &mut requests);
    }

    /// See [`crate::nodes::Processes::time_limit`].
    #[inline]
    fn time_limit(&self) -> Option<Nanos> {
        self.cluster.nodes.processes()?.time_limit()
    }

    /// See [`crate::nodes::Processes::used_services`].
    fn nodes_used_services(&self) -> bool {
        let processes = self.cluster.nodes.processes();
        processes.is_some_and(crate::nodes::Processes::used_services)
    }

    /// Whether the run has reached its stop time, `until`.
    fn reached_stop_time(&self) -> bool {
        let next = self.cluster.simulation.next_time();
        self.until
            .is_some_and(|until| next.is_none_or(|next| next > until))
    }

    fn start(&mut self) {
        if self.cluster.capabilities.has_relayed_sockets() {
            // For servers, this is half of their failover time.
            self.cluster.simulation.carry_packets(self.plan.settle_ns);
        }
        self.cluster.start();
        self.schedule_internal_faults();
        for (position, part) in (0..).zip(&self.plan.parts) {
            let alarm = Alarm::Part(position).pack();
            self.cluster.simulation.set_alarm(part.begin_ns, alarm);
        }
        for client in 0..self.plan.clients.len() {
            self.add_client(Work::Plan { client, next: 0 });
        }
        self.begin_stage();
        self.resume_agenda();
    }

    #[inline(never)]
    fn finish(mut self) -> (RecordedRun<W::Object>, Recording<N::Message>) {
        let mut cut_short = None;
        if self.stage != RunStage::Done {
            // A failed node, a violation or the limit has ended the run before its last final read.
            self.demote_final_reads();
            self.planned = self.steps.len();
            self.first_final_read = self.history.operations.len();
            let is_over_budget = self.cost() >= self.max_events;
            cut_short = is_over_budget.then_some(self.cluster.simulation.events());
        }
        let mut faults = self.cluster.simulation.fault_records();
        let with_records = self.cluster.simulation.faults().zip(&faults);
        self.history.faults = with_records
            .flat_map(|(fault, record)| history_faults(self.plan.nodes, fault, record))
            .collect();
        faults.truncate(self.plan.faults.len());
        let channels = self.channels();
        let has_side_channel = self
            .client_state
            .attach_observations(&mut self.history, channels);
        self.history.tables = self.client_state.tables();
        let NodeStatistics {
            situations,
            mut facts,
            load,
        } = self.cluster.nodes.statistics();
        let situations = [self.client_state.situations(), situations].concat();
        facts.note(Fact::RetriedWrite, self.retried_writes);
        facts.note(
            Fact::SeveralDown,
            self.cluster.simulation.had_several_down && self.cluster.nodes.processes().is_some(),
        );
        facts.note(Fact::SideChannel, has_side_channel);
        facts.note(Fact::StayedDown, self.internal.stays_down);
        let mut run = Run {
            planned: self.planned,
            first_final_read: self.first_final_read,
            steps: std::mem::take(&mut self.steps),
            traffic: self.cluster.simulation.traffic(),
            faults,
            healed: self.healed,
            needed_wait: Nanos::ZERO,
            failed_wait: None,
            stall: None,
            ends_in_recovery: false,
            facts,
            situations,
            load,
            cut_short,
            load_limit: self.load_limit,
            is_abandoned: false,
            machine_was_busy: false,
            shortfalls: BTreeSet::new(),
        };
        self.check_recovery(&mut run);
        (run.needed_wait, run.failed_wait) = (self.needed_wait, self.failed_wait);
        run.is_abandoned = self.is_abandoned;
        let history = self.history;
        (
            RecordedRun { history, run },
            Recording(self.cluster.simulation.take_trace()),
        )
    }

    fn add_client(&mut self, work: Work) {
        let client = Client {
            identity: self.fresh_identity(self.clients.len()),
            work,
            pending: None,
            retry: None,
        };
        self.clients.push(client);
    }

    fn fresh_identity(&mut self, owner: usize) -> u32 {
        let identity = index(self.history.clients.len());
        self.history
            .clients
            .push(format_compact!("c{}", identity + 1).into());
        self.identity_owners.push(index(owner));
        identity
    }

    /// Schedules the first operation of every client in this stage, or ends the stage if there are no clients. If final
    /// reads are sequential, only the clients of the first node begin.
    fn begin_stage(&mut self) {
        self.active_clients = self.clients.len();
        let first = if self.reads_sequentially() {
            self.round.lanes
        } else {
            self.active_clients
        };
        for client in 0..first.min(self.active_clients) {
            self.schedule_next_operation(client);
        }
        if self.clients.is_empty() {
            self.end_stage();
        }
    }

    /// Schedules a client's next operation, or notes that it has none.
    fn schedule_next_operation(&mut self, client: usize) {
        let now = self.cluster.simulation.now();
        let backoff = self.backoff();
        let at = match &self.clients[client].work {
            &Work::Plan { next, .. } if self.plan.is_scenario() => {
                if self.add_to_agenda(client, next) {
                    return;
                }
                None
            }
            Work::Plan {
                client: steps,
                next,
            } => self.plan.clients[*steps]
                .get(*next)
                .map(|step| now + step.think_ns + backoff)
                .filter(|at| self.time_limit().is_none_or(|limit| *at <= limit)),
            Work::FinalReads { keys, .. } => (!keys.is_empty()).then_some(now),
            Work::Inspections { .. } => return,
            Work::Recovery => return self.end_stage(),
        };
        if let Some(at) = at {
            self.cluster
                .simulation
                .set_alarm(at, Alarm::Invoke(index(client)).pack());
            return;
        }
        self.active_clients -= 1;
        if self.active_clients == 0 {
            self.end_stage();
        } else if self.reads_sequentially() && client + self.round.lanes < self.clients.len() {
            self.schedule_next_operation(client + self.round.lanes);
        }
    }

    /// Draws a random backoff to add to a client's think time; its bound grows with consecutive timeouts. Leaderless
    /// nodes without timers livelock if all clients retry at once. In-process stores have timers.
    fn backoff(&mut self) -> Nanos {
        let has_timers = self.plan.program.is_none() || self.plan.time != Time::Lockstep;
        if self.consecutive_timeouts == 0 || !W::AGREES_FIRST || has_timers {
            return Nanos::ZERO;
        }
        let max_backoff = self
            .client_timeout
            .times(self.consecutive_timeouts.min(MAX_BACKOFF_FACTOR).into());
        Nanos(self.backoff_random.below(max_backoff.0))
    }

    /// Whether nodes are read one after the other. Leaderless nodes that need consensus before they respond would block
    /// each other if all got a request at the same time, and again in each round of final reads.
    fn reads_sequentially(&self) -> bool {
        self.stage == RunStage::FinalReads && W::AGREES_FIRST && !self.round.overlaps
    }

    fn end_stage(&mut self) {
        match self.stage {
            // Operations may still be added to the plan, so the run does not continue to the final reads.
            RunStage::Working if self.until.is_some() || !self.agenda.is_empty() => {}
            RunStage::Working => {
                if let Some(end) = self.end_of_server_faults() {
                    return self
                        .cluster
                        .simulation
                        .set_alarm(end, Alarm::Settled.pack());
                }
                self.planned = self.history.operations.len();
                self.cluster.simulation.heal();
                self.healed = self.cluster.simulation.now();
                self.wait = LongWait::new(self.mark());
                self.heal_internal_faults();
                self.begin_settling();
            }
            RunStage::FinalReads => self.end_final_reads(),
            RunStage::Recovery => self.stage = RunStage::Done,
            RunStage::Settling | RunStage::Done => {}
        }
    }

    /// How long a client waits for a response. The final reads of a program and the check of recovery are never cut short.
    fn timeout(&self) -> Nanos {
        let needs_long_timeout = self.stage == RunStage::Recovery
            || self.stage == RunStage::FinalReads && self.plan.program.is_some();
        if needs_long_timeout && self.plan.time != Time::Real {
            return self.client_timeout.max(LONG_TIMEOUT);
        }
        self.client_timeout
    }

    /// The client that is still waiting for the response to this operation.
    fn waiting_client(&self, op: OpId) -> Option<usize> {
        requests::waiting_client(&self.clients, &self.operation_owners, op)
    }

    /// Handles one of the runner's own alarms.
    fn handle_alarm(&mut self, alarm: Alarm) {
        match alarm {
            Alarm::Invoke(client) => self.begin_operation(client as usize),
            Alarm::Timeout(op) => self.handle_timeout(op),
            Alarm::Retry(op) => {
                if let Some(client) = self.waiting_client(op) {
                    self.resend(client, op);
                }
            }
            Alarm::InternalFault(position) => self.begin_internal_fault(position as usize),
            Alarm::DiskErrorEnds => self.restart_after_error(),
            Alarm::Agenda => self.take_due_steps(),
            Alarm::Part(position) => self.begin_part(position as usize),
            Alarm::Settled if matches!(self.stage, RunStage::Working | RunStage::Recovery) => {
                self.end_stage();
            }
            Alarm::Settled => self.begin_final_reads(),
        }
    }

    /// Switches to the latencies and the timeout of a chain's later part, unless the operations are over.
    fn begin_part(&mut self, position: usize) {
        if self.stage == RunStage::Working {
            let part = &self.plan.parts[position];
            self.client_timeout = part.timeout_ns;
            let simulation = &mut self.cluster.simulation;
            simulation.set_latencies(part.client_latency, part.node_latency, &part.links);
        }
    }

    /// Begins a client's next operation.
    fn begin_operation(&mut self, client: usize) {
        if self.stage == RunStage::Working
            && self.is_over_budget()
            && let Work::Plan {
                client: steps,
                next,
            } = &mut self.clients[client].work
        {
            *next = self.plan.clients[*steps].len();
            return self.schedule_next_operation(client);
        }
        if self.begin_inspected(client) {
            return;
        }
        match &mut self.clients[client].work {
            Work::Plan {
                client: steps,
                next,
            } => {
                let step = &self.plan.clients[*steps][*next];
                *next += 1;
                let Ok(act) = step.act.try_into() else {
                    // All steps of a plan belong to one workload, so this does not happen.
                    return self.schedule_next_operation(client);
                };
                let call = self.next_call(client, step.key);
                let invocation = self.client_state.begin(call, act, &self.history.operations);
                self.invoke(call, step.node, invocation);
            }
            Work::FinalReads { node, keys } => {
                let (node, key) = (*node, keys.pop_front().unwrap_or_default());
                let call = self.next_call(client, key);
                let invocation = self.client_state.final_read(call);
                self.invoke(call, node, invocation);
            }
            Work::Inspections { .. } | Work::Recovery => {}
        }
    }

    /// Identifies a client's next operation, on this key.
    fn next_call(&self, client: usize, key: u32) -> Call {
        let op = OpId::new(self.history.operations.len());
        Call { client, key, op }
    }

    fn invoke(&mut self, call: Call, node: u32, invocation: Invocation<W>) {
        let request = self.record_invocation(call, node, invocation);
        self.send_request(call.op, request);
    }

    /// Adds an operation to the history, and returns its request.
    fn record_invocation(
        &mut self,
        call: Call,
        node: u32,
        invocation: Invocation<W>,
    ) -> W::Payload {
        let Call { client, key, op } = call;
        let identity = self.clients[client].identity;
        let now = self.cluster.simulation.now();
        self.history.operations.push(Operation {
            client: identity,
            node,
            key,
            invoked: now.0,
            completed: None,
            status: Status::Info,
            action: invocation.action,
        });
        match self.clients[client].work {
            Work::Plan { client, next } => self.steps.push((client, next.saturating_sub(1))),
            Work::Inspections { step, .. } => self.steps.push(step),
            Work::FinalReads { .. } | Work::Recovery => {}
        }
        self.operation_owners.push(index(client));
        self.clients[client].pending = Some(op);
        self.clients[client].retry = W::AGREES_FIRST.then(|| RetryState {
            request: invocation.payload.clone(),
            retries_left: MAX_RETRIES,
            deadline: now + self.timeout(),
            may_be_in_flight: false,
        });
        invocation.payload
    }

    /// Sends the request of an operation to its node.
    fn send_request(&mut self, op: OpId, request: W::Payload) {
        let Operation { client, node, .. } = self.history.operations[op.at()];
        let message = self.encode_request(op, request);
        self.cluster
            .simulation
            .send(Address::Client(client), Address::Node(node), message);
        self.set_timeout(op);
    }

    fn encode_request(&mut self, op: OpId, request: W::Payload) -> N::Message {
        let Operation {
            client, node, key, ..
        } = self.history.operations[op.at()];
        self.translator.request(
            &mut *self.cluster.nodes,
            ClientRequest {
                id: op.0,
                client: self.history.clients[client as usize].clone(),
                identity: client,
                node,
                key: self.history.keys[key as usize].clone(),
                payload: request,
            },
        )
    }

    fn set_timeout(&mut self, op: OpId) {
        let deadline = self.cluster.simulation.now() + self.timeout();
        self.cluster
            .simulation
            .set_alarm(deadline, Alarm::Timeout(op).pack());
    }

    /// Resends a client's request to another node, at once or after a delay. Returns false if no retries are left:
    /// redirects may form a cycle.
    fn redirect(&mut self, client: usize, op: OpId, target: RetryTarget) -> bool {
        let now = self.cluster.simulation.now();
        let Some(retry) = &mut self.clients[client].retry else {
            return false;
        };
        if retry.retries_left == 0 {
            return false;
        }
        retry.retries_left -= 1;
        let node = &mut self.history.operations[op.at()].node;
        match target {
            RetryTarget::Node(leader) => {
                *node = leader;
                self.resend(client, op);
            }
            RetryTarget::Later => {
                *node = (*node + 1) % self.plan.nodes;
                let at = now + Nanos(self.client_timeout.0 / 2);
                retry.deadline = at + self.client_timeout;
                self.cluster
                    .simulation
                    .set_alarm(at, Alarm::Retry(op).pack());
            }
        }
        true
    }

    /// Retries a request that timed out at the next node. Returns false if no retries are left.
    fn retry_at_next_node(&mut self, client: usize, op: OpId) -> bool {
        let retry = self.clients[client].retry.as_mut();
        let Some(retry) = retry.filter(|retry| retry.retries_left > 0) else {
            return false;
        };
        retry.retries_left -= 1;
        let is_first_retry = !std::mem::replace(&mut retry.may_be_in_flight, true);
        let is_write = self.history.operations[op.at()].action.is_write();
        self.retried_writes += u64::from(is_first_retry && is_write);
        let node = &mut self.history.operations[op.at()].node;
        *node = (*node + 1) % self.plan.nodes;
        self.resend(client, op);
        true
    }

    /// Sends the next request of an operation after a pause, in which the requests of other clients come between.
    fn continue_operation(&mut self, Call { client, op, .. }: Call, request: W::Payload) {
        let step = if self.stage == RunStage::Working {
            self.steps.get(op.at())
        } else {
            None
        };
        let pause = step.and_then(
            |(client, step)| match self.plan.clients[*client][*step].act {
                Act::Collections(act) => act.pause_ns,
                _ => None,
            },
        );
        let at = self.cluster.simulation.now() + pause.unwrap_or_default();
        self.clients[client].retry = Some(RetryState {
            request,
            retries_left: 0,
            deadline: at + self.timeout(),
            may_be_in_flight: false,
        });
        self.cluster
            .simulation
            .set_alarm(at, Alarm::Retry(op).pack());
    }

    fn resend(&mut self, client: usize, op: OpId) {
        let deadline = self.cluster.simulation.now() + self.timeout();
        if let Some(retry) = &mut self.clients[client].retry {
            retry.deadline = deadline;
            let request = retry.request.clone();
            self.send_request(op, request);
        }
    }

    /// Delivers a response to the client with this identity.
    fn handle_response(&mut self, identity: u32, message: N::Message) {
        let owner = self.identity_owners[identity as usize] as usize;
        let Some((op, mut reply)) =
            self.translator
                .reply(&mut *self.cluster.nodes, identity, message)
        else {
            return;
        };
        let op = OpId(op);
        let is_pending = self
            .clients
            .get(owner)
            .is_some_and(|client| client.identity == identity && client.pending == Some(op));
        if !is_pending {
            return;
        }
        self.consecutive_timeouts = 0;
        self.round
            .note_response(self.history.operations[op.at()].node);
        if let Some(target) = self.client_state.redirect_target(&reply)
            && self.redirect(owner, op, target)
        {
            return;
        }
        let call = Call {
            client: owner,
            key: self.history.operations[op.at()].key,
            op,
        };
        if let Some(request) = self.client_state.follow_up(call, &mut reply) {
            return self.continue_operation(call, request);
        }
        let operation = &mut self.history.operations[op.at()];
        let retry = self.clients[owner].retry.as_ref();
        let may_be_in_flight = retry.is_some_and(|retry| retry.may_be_in_flight);
        match self
            .client_state
            .record_reply(call, reply, &mut operation.action)
        {
            Some(Status::Fail) if may_be_in_flight => self.complete_indeterminate(owner, op),
            Some(status) => self.complete(call, status),
            None => self.complete_indeterminate(owner, op),
        }
    }

    fn handle_timeout(&mut self, op: OpId) {
        if let Some(client) = self.waiting_client(op) {
            let retry = self.clients[client].retry.as_ref();
            if retry.is_some_and(|retry| retry.deadline > self.cluster.simulation.now()) {
                // This is the timeout of an earlier attempt.
                return;
            }
            if self.extended_timeout.take() == Some(op) {
                // In lockstep a node's own timers fire only now, and its response needs time to arrive.
                let deadline =
                    self.cluster.simulation.now() + self.plan.network.client_latency.longest();
                return self
                    .cluster
                    .simulation
                    .set_alarm(deadline + Nanos(1), Alarm::Timeout(op).pack());
            }
            if self.client_state.retries_after_timeout() && self.retry_at_next_node(client, op) {
                return;
            }
            self.consecutive_timeouts += 1;
            self.overlap_silent_reads();
            self.complete_indeterminate(client, op);
        }
    }

    /// Completes an operation without a definite response: a read has failed, but a write may still take effect.
    fn complete_indeterminate(&mut self, client: usize, op: OpId) {
        let operation = &self.history.operations[op.at()];
        let call = Call {
            client,
            key: operation.key,
            op,
        };
        let writes = operation.action.is_write();
        if self.client_state.on_indeterminate(call, &operation.action) {
            self.clients[client].identity = self.fresh_identity(client);
        }
        self.complete(call, if writes { Status::Info } else { Status::Fail });
    }

    /// Completes a client's operation. The client continues with the second part of the same step, if there is one, or
    /// with its next step.
    fn complete(&mut self, call: Call, status: Status) {
        let now = self.cluster.simulation.now();
        let operation = &mut self.history.operations[call.op.at()];
        operation.status = status;
        operation.completed = (status != Status::Info).then_some(now.0);
        let node = operation.node;
        self.clients[call.client].pending = None;
        match self
            .client_state
            .next_in_step(call, status, &self.history.operations)
        {
            Some(invocation) => {
                self.invoke(self.next_call(call.client, call.key), node, invocation);
            }
            None => self.schedule_next_operation(call.client),
        }
    }
}

/// Narrows an index. Runs have far fewer than 2^32 operations and clients.
fn index(position: usize) -> u32 {
    u32::try_from(position).unwrap_or(u32::MAX)
}
