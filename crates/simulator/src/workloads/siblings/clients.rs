//! The clients of a run on siblings: which contexts they pass, and how responses are recorded.
//!
//! A client whose write timed out does not know whether it happened. It continues under a new name with its state
//! cleared, because a store whose clock entries are client ids might take the late write for the successor of a newer
//! one of the same client. Clients that generate the clocks themselves keep their names: the clock of their next write
//! says that it follows the one that timed out.

use std::collections::BTreeMap;

use sibcheck_base::sorting::Order;
use sibcheck_checkers::{
    Claim, Invariant,
    history::{self, Action, Header, History, OpId, Read, Status, Value, Write},
    judge,
};
use sibcheck_clocks::VectorClock;

use super::{
    Act, ClientBehaviour, Context, ContextChoice, Contexts, RecordedValues, Reply, Reports,
    SiblingPayload, Siblings, TaggedValue, equal_values::Writers, observations::Observations,
};
use crate::{
    simulation::Nanos,
    workloads::{
        self, AnySchema, Call, CausalKnowledge, Channels, Dialect, Inspection, Invocation, RunSetup,
    },
};

/// Writes that reached their coordinator with a context that depends on a write at another node, which the coordinator
/// cannot know of yet.
pub const CONTEXTS_AHEAD: &str = "writes whose context is ahead of their coordinator";

/// One operation, as it is recorded.
type SiblingOperation = history::Operation<Action>;

/// The responses that a client got for one key under its current identity, oldest first.
#[derive(Debug, Default)]
struct KeySession {
    reads: Vec<OpId>,
    writes: Vec<OpId>,
    responses: Vec<OpId>,
    /// The last read, and the context of each of its siblings alone, if siblings have separate opaque clocks.
    sibling_contexts: Option<(OpId, Vec<Context>)>,
}

/// The clients of one run.
#[derive(Debug)]
pub struct Clients {
    behaviour: ClientBehaviour,
    nodes: u32,
    /// Only for dialects without contexts.
    observations: Option<Observations>,
    values: RecordedValues,
    /// The session state of each client, by key.
    sessions: Vec<BTreeMap<u32, KeySession>>,
    /// The value that a client will write in place of what it is reading.
    resolving: BTreeMap<usize, u32>,
    /// The context in the response to each operation, by operation.
    contexts: Vec<Option<Context>>,
    /// When each request reached its node, by operation.
    arrival_times: Vec<Option<Nanos>>,
    /// The writes of the values that responses carry without a tag.
    writers: Writers,
    reports: Reports,
    contexts_ahead: u64,
    /// Writes and deletes that passed back the clock of one of several siblings alone.
    single_sibling_writes: [u64; 2],
    /// Writes and deletes with the context of another key.
    foreign_context_writes: u64,
}

impl workloads::Clients<Siblings> for Clients {
    fn new(setup: RunSetup<'_>, behaviour: ClientBehaviour) -> Self {
        let observations = match setup.dialect.map(Dialect::schema) {
            Some(AnySchema::Siblings(schema)) if schema.contexts() == Contexts::Absent => {
                Some(Observations::new(setup.nodes, schema.siblings))
            }
            _ => None,
        };
        Self {
            behaviour,
            nodes: setup.nodes,
            observations,
            values: RecordedValues::of(setup.values),
            sessions: Vec::new(),
            resolving: BTreeMap::new(),
            contexts: Vec::with_capacity(setup.operations),
            arrival_times: Vec::with_capacity(setup.operations),
            writers: Writers::default(),
            reports: Reports::default(),
            contexts_ahead: 0,
            single_sibling_writes: [0; 2],
            foreign_context_writes: 0,
        }
    }

    fn complete_header(&self, header: &mut Header) {
        header.tombstones = self.behaviour.tombstones;
        header.model = self.behaviour.model;
    }

    fn tables(&mut self) {}

    fn begin(&mut self, call: Call, act: Act, log: &[SiblingOperation]) -> Invocation<Siblings> {
        match act {
            Act::Read => self.read(call, false),
            Act::Write { value, .. } if !self.may_write(call, value) => self.read(call, false),
            Act::Resolve { value } => {
                self.resolving.insert(call.client, value);
                self.read(call, false)
            }
            Act::Write { value, context } => self.write(call, Some(value), context, log),
            Act::Delete { context } => self.write(call, None, context, log),
        }
    }

    fn final_read(&mut self, call: Call) -> Invocation<Siblings> {
        self.read(call, true)
    }

    fn demote_final_read(&mut self, _op: OpId, action: &mut Action) {
        if let Action::Read(read) = action {
            read.last = false;
        }
    }

    fn returns_write(&mut self, history: &History, write: Call) -> bool {
        let read = history.operations.last().map(|read| &read.action);
        let (Action::Write(write), Some(Action::Read(read))) =
            (&history.operations[write.op.at()].action, read)
        else {
            return true;
        };
        let mut siblings = read.siblings.iter();
        siblings.any(|sibling| sibling.value.data == write.value.data)
    }

    fn final_read_result(&self, action: &Action) -> String {
        let Action::Read(read) = action else {
            return String::new();
        };
        let values = read.siblings.iter();
        let mut values: Vec<String> = values
            .map(|sibling| format!("{:?}", sibling.value))
            .collect();
        values.order();
        values.join("\n")
    }

    fn safety_violations(&mut self, history: &History) -> Vec<Invariant> {
        let mut history = history.clone();
        self.demote_final_reads(&mut history.operations);
        let violated = self.violations(&history).into_iter();
        violated.map(|(invariant, _)| invariant).collect()
    }

    fn violations(&mut self, history: &History) -> Vec<(Invariant, Option<u32>)> {
        let claim = history.header.claim.unwrap_or(Claim::Eventual);
        let violations = judge(history, claim)
            .into_iter()
            .flat_map(|verdict| verdict.violations);
        violations
            .map(|violation| (violation.invariant, Some(violation.key)))
            .collect()
    }

    fn record_reply(&mut self, call: Call, reply: Reply, action: &mut Action) -> Option<Status> {
        let Call { client, key, op } = call;
        let (context, is_write) = match (reply, action) {
            (Reply::Uncertain, _) => return None,
            (Reply::Refused, _) => return Some(Status::Fail),
            (Reply::Written { version, context }, Action::Write(write)) => {
                if !self.behaviour.tagged {
                    let value = (key, write.value.data.to_string());
                    self.writers.acknowledge(&value, op, version.as_ref());
                }
                write.version = version;
                if write.sources.is_empty() && !covers_context(write) {
                    // The context was of another key, and the store has correctly ignored it.
                    write.context = None;
                }
                (context, true)
            }
            (
                Reply::Siblings {
                    read,
                    context,
                    each,
                },
                Action::Read(recorded),
            ) => {
                recorded.siblings = self.writers.tag(key, read.siblings);
                recorded.context = read.context;
                self.session_mut(client, key).sibling_contexts =
                    (!each.is_empty()).then_some((op, each));
                (context, false)
            }
            // A response of the wrong kind holds nothing that could be recorded.
            (Reply::Written { .. }, Action::Read(_))
            | (Reply::Siblings { .. }, Action::Write(_)) => {
                return Some(Status::Ok);
            }
        };
        if context.is_some() {
            let session = self.session_mut(client, key);
            let responses = if is_write {
                &mut session.writes
            } else {
                &mut session.reads
            };
            responses.push(op);
            session.responses.push(op);
        }
        self.contexts[op.at()] = context;
        Some(Status::Ok)
    }

    fn next_in_step(
        &mut self,
        call: Call,
        status: Status,
        log: &[SiblingOperation],
    ) -> Option<Invocation<Siblings>> {
        let value = self.resolving.remove(&call.client)?;
        let read = call.op;
        let call = Call {
            op: OpId::new(log.len()),
            ..call
        };
        if status != Status::Ok || !self.may_write(call, value) {
            return None;
        }
        let mut sources = vec![read];
        let basis = match self.context(&mut sources) {
            _ if sources.is_empty() => self.one_sibling(call, 0, false, log),
            context => (sources, context),
        };
        Some(self.write_from(call, Some(value), basis, true))
    }

    fn on_indeterminate(&mut self, call: Call, action: &Action) -> bool {
        let renamed = matches!(action, Action::Write(_)) && !self.behaviour.clients_make_clocks;
        if renamed && let Some(session) = self.sessions.get_mut(call.client) {
            session.clear();
        }
        renamed
    }

    fn situations(&self) -> Vec<(&'static str, u64)> {
        let mut situations = vec![(CONTEXTS_AHEAD, self.contexts_ahead)];
        if self.behaviour.clocks_apart {
            let [writes, deletes] = self.single_sibling_writes;
            situations.push(("writes in place of one of several siblings", writes));
            situations.push(("deletes of one of several siblings", deletes));
        }
        if self.foreign_context_writes > 0 {
            situations.push((
                "writes with the context of another key",
                self.foreign_context_writes,
            ));
        }
        situations
    }
}

impl workloads::ReplicaObserver<Siblings> for Clients {
    fn on_request_arrival(
        &mut self,
        op: OpId,
        log: &[SiblingOperation],
        knowledge: &impl CausalKnowledge,
    ) {
        self.arrival_times[op.at()] = Some(knowledge.now());
        let operation = &log[op.at()];
        if let (true, Action::Write(write)) = (self.nodes > 1, &operation.action) {
            let sources = write.sources.iter();
            let ahead = sources
                .into_iter()
                .any(|source| self.is_ahead(operation.node, *source, log, knowledge));
            self.contexts_ahead += u64::from(ahead);
        }
    }

    fn on_response_sent(&mut self, op: OpId, node: u32, knowledge: &impl CausalKnowledge) {
        if let Some(observations) = &mut self.observations {
            observations.add_response(op, node, knowledge);
        }
    }

    fn inspecting_read(&self, act: Act) -> Option<Act> {
        let (Act::Write { context, .. } | Act::Delete { context }) = act else {
            return None;
        };
        (self.observations.is_some() && context == ContextChoice::LastRead).then_some(Act::Read)
    }

    fn on_inspection(&mut self, write: OpId, inspection: Inspection) {
        if let Some(observations) = &mut self.observations {
            observations.add_inspection(write, inspection);
        }
    }

    fn attach_observations(&mut self, history: &mut History, channels: Channels) -> bool {
        self.observations.clone().is_some_and(|observations| {
            observations.attach(history, channels, |key, sibling| self.writer(key, sibling))
        })
    }
}

/// Whether the version of a write includes its context.
fn covers_context(write: &Write) -> bool {
    let (Some(context), Some(version)) = (&write.context, &write.version) else {
        return true;
    };
    let past = match version {
        history::Version::Clock(clock) => Some(clock),
        history::Version::Dotted { past, .. } => past.as_ref(),
    };
    let mut entries = context.entries().iter();
    entries.all(|(actor, counter)| past.is_some_and(|past| past.get(actor.as_str()) >= *counter))
}

impl Clients {
    fn session_mut(&mut self, client: usize, key: u32) -> &mut KeySession {
        while self.sessions.len() <= client {
            self.sessions.push(BTreeMap::new());
        }
        self.sessions[client].entry(key).or_default()
    }

    fn session(&self, client: usize, key: u32) -> Option<&KeySession> {
        self.sessions.get(client)?.get(&key)
    }

    /// Whether the context in the response to `source` depends on a write that `node` cannot know of.
    fn is_ahead(
        &self,
        node: u32,
        source: OpId,
        log: &[SiblingOperation],
        knowledge: &impl CausalKnowledge,
    ) -> bool {
        let is_unknown = |write: OpId| {
            let coordinator = log[write.at()].node;
            let arrival = self.arrival_times[write.at()];
            coordinator != node
                && arrival.is_some()
                && knowledge.latest_known(node, coordinator) < arrival
        };
        let operation = &log[source.at()];
        match &operation.action {
            Action::Write(_) => is_unknown(source),
            Action::Read(read) => read.siblings.iter().any(|sibling| {
                let write = self.writer(operation.key, sibling);
                // A node may return a value that nobody wrote.
                let known = write.filter(|write| write.at() < self.arrival_times.len());
                known.is_some_and(is_unknown)
            }),
        }
    }

    /// Adds the per-operation entries for an operation that begins.
    fn add_operation(&mut self) {
        self.contexts.push(None);
        self.arrival_times.push(None);
    }

    fn read(&mut self, _call: Call, last: bool) -> Invocation<Siblings> {
        self.add_operation();
        let read = Read {
            last,
            ..Read::default()
        };
        Invocation {
            action: Action::Read(read),
            payload: SiblingPayload::Read,
        }
    }

    fn write(
        &mut self,
        call: Call,
        value: Option<u32>,
        context: ContextChoice,
        log: &[SiblingOperation],
    ) -> Invocation<Siblings> {
        let basis = match context {
            ContextChoice::OneSibling(position) => {
                self.one_sibling(call, position, value.is_none(), log)
            }
            ContextChoice::OtherKey => {
                let context = self.context_of_another_key(call);
                (Vec::new(), context)
            }
            _ => {
                let mut sources = self.sources(call, context);
                let context = self.context(&mut sources);
                (sources, context)
            }
        };
        self.write_from(call, value, basis, false)
    }

    /// Returns the context in the client's last response for any other key.
    fn context_of_another_key(&mut self, call: Call) -> Context {
        let sessions = self.sessions.get(call.client).into_iter().flatten();
        let others = sessions.filter(|(key, _)| **key != call.key);
        let last = others
            .filter_map(|(_, session)| session.responses.last())
            .max_by_key(|op| op.at());
        let context = last.and_then(|op| self.contexts[op.at()].clone());
        let context = context.unwrap_or(Context::BLIND);
        let is_empty = context
            .joined()
            .is_some_and(|clock| clock == VectorClock::new());
        self.foreign_context_writes += u64::from(!is_empty);
        context
    }

    /// Returns the clock of one sibling of a client's last read of a key, and the write of that sibling, because the
    /// context in that write's response covers the same. Skips siblings whose write is not acknowledged yet. If none is
    /// left, the context is blind.
    fn one_sibling(
        &mut self,
        call: Call,
        position: u32,
        deletes: bool,
        log: &[SiblingOperation],
    ) -> (Vec<OpId>, Context) {
        let blind = (Vec::new(), Context::BLIND);
        let session = self.session(call.client, call.key);
        let Some((read, each)) = session.and_then(|session| session.sibling_contexts.as_ref())
        else {
            return blind;
        };
        let Action::Read(read) = &log[read.at()].action else {
            return blind;
        };
        let acknowledged_write = |sibling: &history::Sibling| {
            let write = self.writer(call.key, sibling)?;
            let operation = log.get(write.at())?;
            (operation.status == Status::Ok).then_some(write)
        };
        let count = each.len();
        let mut siblings = read.siblings.iter().zip(each).cycle();
        let chosen = siblings
            .by_ref()
            .skip(position as usize % count.max(1))
            .take(count)
            .find_map(|(sibling, clock)| Some((acknowledged_write(sibling)?, clock.clone())));
        let Some((write, clock)) = chosen else {
            return blind;
        };
        if count > 1 {
            self.single_sibling_writes[usize::from(deletes)] += 1;
        }
        (vec![write], clock)
    }

    /// Returns the write of a value that a read returned; `None` if nobody wrote it.
    fn writer(&self, key: u32, sibling: &history::Sibling) -> Option<OpId> {
        if let Some(tag) = sibling.value.tag {
            return u32::try_from(tag).ok().map(OpId);
        }
        let value = (key, sibling.value.data.to_string());
        self.writers.first(&value)
    }

    /// Whether responses could tell a write of this value from earlier ones.
    fn may_write(&self, call: Call, position: u32) -> bool {
        let value = TaggedValue {
            tag: call.op.0.into(),
            position: Some(position),
        };
        self.behaviour.tagged
            || self
                .writers
                .allows(&(call.key, self.recorded(value).data.to_string()))
    }

    /// Converts a written value for the history. If responses have no tags, only deletes are recorded with one, as they
    /// have no value.
    fn recorded(&self, value: TaggedValue) -> Value {
        if self.behaviour.tagged || value.position.is_none() {
            return self.values.recorded(value);
        }
        let data = self.values.recorded(value).data;
        Value { tag: None, data }
    }

    fn write_from(
        &mut self,
        call: Call,
        value: Option<u32>,
        (sources, context): (Vec<OpId>, Context),
        resolving: bool,
    ) -> Invocation<Siblings> {
        self.add_operation();
        let written = TaggedValue {
            tag: call.op.0.into(),
            position: value,
        };
        let joined = if self.behaviour.clients_make_clocks || self.observations.is_some() {
            // The client sends a clock of its own instead, or nothing.
            None
        } else {
            context.joined()
        };
        let mut recorded = self.recorded(written);
        if recorded.tag.is_none()
            && self
                .writers
                .add((call.key, recorded.data.to_string()), call.op)
        {
            recorded.tag = Some(written.tag);
        }
        let write = Write {
            value: recorded,
            tombstone: value.is_none(),
            sources: sources.into(),
            context: joined.map(|clock| self.reports.clock(&clock)),
            version: None,
        };
        Invocation {
            action: Action::Write(Box::new(write)),
            payload: SiblingPayload::Write {
                value: written,
                context,
                resolving,
            },
        }
    }

    /// Joins the contexts in the responses to `sources`. Removes from `sources` those that do not contribute: opaque
    /// contexts cannot be joined, so with one among them only the last response counts.
    fn context(&self, sources: &mut Vec<OpId>) -> Context {
        let of = |op: &OpId| self.contexts[op.at()].as_ref();
        sources.retain(|op| of(op).is_some());
        let opaque = |op: &OpId| matches!(of(op), Some(Context::Opaque(_)));
        if sources.iter().any(opaque)
            && let Some(last) = sources.pop()
        {
            *sources = vec![last];
        }
        match sources.as_slice() {
            [] => Context::BLIND,
            [one] => of(one).cloned().unwrap_or(Context::BLIND),
            several => {
                let parents = several
                    .iter()
                    .filter_map(of)
                    .flat_map(|context| match context {
                        Context::Clocks(parents) => parents.as_slice(),
                        Context::Opaque(_) => &[],
                    });
                Context::Clocks(parents.cloned().collect())
            }
        }
    }

    /// Returns the operations whose responses make up the chosen context; none if the client has no such context.
    fn sources(&self, call: Call, context: ContextChoice) -> Vec<OpId> {
        let Some(session) = self.session(call.client, call.key) else {
            return Vec::new();
        };
        match context {
            ContextChoice::Blind | ContextChoice::OneSibling(_) | ContextChoice::OtherKey => {
                Vec::new()
            }
            ContextChoice::LastRead => session.reads.last().copied().into_iter().collect(),
            ContextChoice::LastWrite => session.writes.last().copied().into_iter().collect(),
            ContextChoice::Stale(back) => session
                .responses
                .iter()
                .rev()
                .nth(back as usize)
                .or(session.responses.first())
                .copied()
                .into_iter()
                .collect(),
            ContextChoice::TwoReads => {
                session.reads[session.reads.len().saturating_sub(2)..].to_vec()
            }
        }
    }
}
