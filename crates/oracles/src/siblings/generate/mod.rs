//! Generates large histories of a correct sibling store, or one with a single planted fault, for
//! measuring.
//!
//! A cluster of replicas serves clients in virtual time, one event after another. Only operations
//! in progress are held in memory, so a history of any length can be written while it is generated.
//! It resembles real use: clients overlap, read and write with the context of an answer that may be
//! outdated by then, write blindly, delete, and sometimes never learn the outcome of a write;
//! another client then takes their place. Nodes pass on everything that they have seen, of all
//! keys, after a lag that is usually short and sometimes long. So a replica holds a prefix of the
//! writes with a few exceptions. At the end two clients write each key concurrently, the cluster
//! settles, and every key is read at every node.
//!
//! The store is causally closed and converges, and with one node it is linearizable, so the verdict
//! is known. A *broken* history differs in one point: the final reads of the last key lack one of
//! its two last writes.
//!
//! The same shape gives the same history.

mod join;
mod news;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap, VecDeque},
    io,
};

use sibcheck_checkers::{
    claim::Claim,
    format::write_history,
    history::{
        Action, Data, Expectation, Header, History, Name, OpId, Operation, Read, ReportedClock,
        Sibling, Status, TimeNs, Value, Version, Write,
    },
    verdict::{Invariant, Outcome},
};

use crate::{SplitMix64, number};

use join::join;
use news::News;

/// The properties of the history to generate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The number of operations.
    pub operations: u32,
    /// The number of keys.
    pub keys: u32,
    /// The number of clients that are active at any time.
    pub clients: u32,
    /// The number of nodes. With one node the history is linearizable.
    pub nodes: u32,
    /// The kind of versions that the store reports.
    pub versions: Versions,
    /// Whether clients switch to another node from time to time. If they do not, the store is also
    /// causal across keys, and keeps every session guarantee.
    pub roaming: bool,
    /// The seed of the random numbers: histories with different seeds differ.
    pub seed: u64,
    /// Whether one write is missing from the final reads.
    pub broken: bool,
}

/// The kind of versions that the store reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Versions {
    /// Dotted version vectors with an entry for each node.
    Dots,
    /// Vector clocks with an entry for each client.
    Clocks,
}

/// Why no history can have a shape.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShapeError {
    /// The number of keys, clients or nodes is zero.
    #[error("a history needs at least one {0}")]
    Nothing(&'static str),
    /// There are too few operations for two last writes of each key and the final reads.
    #[error(
        "{operations} operations are too few: with this many keys and nodes the last writes and the final reads alone are {needed}"
    )]
    TooShort {
        /// The requested number of operations.
        operations: u32,
        /// The smallest possible number.
        needed: u64,
    },
}

/// Mean durations in nanoseconds.
const ONE_WAY: u64 = 200_000;
const THINKING: u64 = 3_000_000;
const SHORT_LAG: u64 = 1_000_000;
const LONG_LAG: u64 = 50_000_000;
/// How long a client waits for an answer.
const TIMEOUT_NS: u64 = 100_000_000;
/// One write in this many is never answered.
const UNANSWERED: u64 = 1_000;
/// With vector clocks, every client that takes another's place adds a clock entry, so there are at
/// most this many.
const MAX_REPLACED_CLIENTS: u32 = 5;

/// A generator that produces a history operation by operation.
pub struct SiblingHistory {
    shape: Shape,
    dice: Dice,
    now: TimeNs,
    events: BinaryHeap<Reverse<(TimeNs, u64, GeneratorEvent)>>,
    scheduled: u64,
    phase: Phase,
    clients: Vec<Client>,
    /// The replicas, indexed by node and then by key.
    replicas: Vec<Vec<KeyReplica>>,
    /// What each node has to pass on.
    news: Vec<News>,
    /// The link from each node to each other one.
    links: Vec<Vec<Link>>,
    /// Operations in the order of invocation; `None` until an operation is complete.
    pending: VecDeque<Option<Operation>>,
    emitted: u32,
    client_names: Vec<Name>,
    node_names: Vec<Name>,
    key_names: Vec<Name>,
    replaced: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum GeneratorEvent {
    /// A client sends its next request.
    Invoke { client: usize },
    /// A request reaches its node.
    Apply { client: usize, op: OpId },
    /// A node's state reaches another node.
    Replicate { from: usize, to: usize },
}

/// What happens once no event is pending.
#[derive(Clone, Copy)]
enum Phase {
    Running,
    LastWrites,
    FinalReads,
    Over,
}

/// A client: its current request, and what it knows about each key.
struct Client {
    name: u32,
    node: usize,
    request: PendingRequest,
    write_next: Option<usize>,
    known: BTreeMap<usize, Knowledge>,
}

#[derive(Clone, Default)]
struct Knowledge {
    /// The last answer that can be used as a context.
    answer: Option<(OpId, ReportedClock)>,
    /// The clock of the client's last write.
    written: ReportedClock,
}

#[derive(Clone, Default)]
struct PendingRequest {
    key: usize,
    node: usize,
    invoked: TimeNs,
    kind: RequestKind,
    context: Option<(OpId, ReportedClock)>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum RequestKind {
    #[default]
    Read,
    FinalRead,
    Write,
    Delete,
}

/// The state of one key at one node.
#[derive(Clone, Default)]
struct KeyReplica {
    siblings: Vec<StoredSibling>,
    /// The clock of everything that the node has seen.
    seen: ReportedClock,
}

/// How one node passes its news on to another.
#[derive(Clone, Default)]
struct Link {
    /// The newest change that was sent.
    sent: u64,
    under_way: bool,
}

#[derive(Clone)]
struct StoredSibling {
    op: OpId,
    tombstone: bool,
    actor: Name,
    counter: u64,
    version: Version,
}

impl SiblingHistory {
    /// A generator for a history of this shape.
    ///
    /// # Errors
    ///
    /// When no history can have this shape.
    pub fn new(shape: Shape) -> Result<Self, ShapeError> {
        for (count, what) in [
            (shape.keys, "key"),
            (shape.clients, "client"),
            (shape.nodes, "node"),
        ] {
            if count == 0 {
                return Err(ShapeError::Nothing(what));
            }
        }
        let needed = shape.at_the_end() + u64::from(shape.clients);
        if u64::from(shape.operations) < needed {
            let operations = shape.operations;
            return Err(ShapeError::TooShort { operations, needed });
        }
        let names = |prefix: char, count: u32| -> Vec<Name> {
            (1..=count)
                .map(|n| Name::from(format!("{prefix}{n}")))
                .collect()
        };
        let nodes = shape.nodes as usize;
        let mut history = Self {
            shape,
            dice: Dice(SplitMix64::new(shape.seed)),
            now: 0,
            events: BinaryHeap::new(),
            scheduled: 0,
            phase: Phase::Running,
            clients: Vec::new(),
            replicas: vec![vec![KeyReplica::default(); shape.keys as usize]; nodes],
            news: vec![News::new(shape.keys as usize); nodes],
            links: vec![vec![Link::default(); nodes]; nodes],
            pending: VecDeque::new(),
            emitted: 0,
            client_names: names('c', shape.clients),
            node_names: names('n', shape.nodes),
            key_names: names('k', shape.keys),
            replaced: 0,
        };
        for (client, name) in (0..shape.clients).enumerate() {
            history.clients.push(Client::new(name, client % nodes));
            let begin = history.dice.span(THINKING);
            history.schedule(begin, GeneratorEvent::Invoke { client });
        }
        Ok(history)
    }

    /// The header of the history.
    pub fn header(&self) -> Header {
        let Shape {
            operations,
            keys,
            clients,
            nodes,
            seed,
            ..
        } = self.shape;
        let broken = if self.shape.broken { ", broken" } else { "" };
        Header {
            origin: format!(
                "generated: {operations} operations, {keys} keys, {clients} clients, {nodes} nodes, seed {seed}{broken}"
            ),
            claim: Some(self.shape.claim()),
            expect: Some(self.shape.expectation()),
            ..Header::default()
        }
    }

    /// The names of all clients up to now.
    pub fn clients(&self) -> &[Name] {
        &self.client_names
    }

    /// The names of the nodes.
    pub fn nodes(&self) -> &[Name] {
        &self.node_names
    }

    /// The names of the keys.
    pub fn keys(&self) -> &[Name] {
        &self.key_names
    }

    /// Generates the whole history.
    pub fn collect_history(mut self) -> History {
        let mut operations = Vec::with_capacity(self.shape.operations as usize);
        operations.extend(&mut self);
        History {
            header: self.header(),
            clients: self.client_names,
            nodes: self.node_names,
            keys: self.key_names,
            operations,
            faults: Vec::new(),
            tables: (),
        }
    }

    /// Generates the whole history in the form of a file.
    ///
    /// # Errors
    ///
    /// When it cannot be written.
    pub fn collect_lines(self) -> io::Result<Vec<u8>> {
        let mut lines = Vec::new();
        write_history(&self.collect_history(), &mut lines)?;
        Ok(lines)
    }

    fn schedule(&mut self, after: TimeNs, event: GeneratorEvent) {
        self.scheduled += 1;
        self.events
            .push(Reverse((self.now + after, self.scheduled, event)));
    }

    /// Processes the next event; false when nothing is left.
    fn step(&mut self) -> bool {
        if let Some(Reverse((time, _, event))) = self.events.pop() {
            self.now = time;
            match event {
                GeneratorEvent::Invoke { client } => self.invoke(client),
                GeneratorEvent::Apply { client, op } => self.apply(client, op),
                GeneratorEvent::Replicate { from, to } => self.replicate(from, to),
            }
            return true;
        }
        self.now += LONG_LAG;
        self.phase = match self.phase {
            Phase::Running => {
                self.last_writes();
                Phase::LastWrites
            }
            Phase::LastWrites => {
                self.final_reads();
                Phase::FinalReads
            }
            Phase::FinalReads | Phase::Over => Phase::Over,
        };
        !matches!(self.phase, Phase::Over)
    }

    fn invoke(&mut self, client: usize) {
        let invoked = u64::from(self.emitted) + self.pending.len() as u64;
        if invoked + self.shape.at_the_end() >= u64::from(self.shape.operations) {
            return;
        }
        let keys = self.shape.keys.into();
        let actor = &mut self.clients[client];
        let (key, kind) = match actor.write_next.take() {
            Some(key) => (key, RequestKind::Write),
            None => (self.dice.below(keys), RequestKind::Read),
        };
        let chance = self.dice.below::<u32>(100);
        let (kind, blind) = if kind == RequestKind::Write {
            let delete = chance < 5;
            (if delete { RequestKind::Delete } else { kind }, false)
        } else if chance < 75 {
            let writes_next = chance < 55;
            actor.write_next = writes_next.then_some(key);
            (RequestKind::Read, false)
        } else {
            (RequestKind::Write, chance >= 93)
        };
        if self.shape.roaming && self.dice.one_in(10) {
            actor.node = self.dice.below(self.shape.nodes.into());
        }
        let known = if blind { None } else { actor.known.get(&key) };
        let context = known.and_then(|known| known.answer.clone());
        self.send(client, key, kind, context);
    }

    fn send(
        &mut self,
        client: usize,
        key: usize,
        kind: RequestKind,
        context: Option<(OpId, ReportedClock)>,
    ) {
        let op = OpId(self.emitted + number(self.pending.len()));
        self.pending.push_back(None);
        let node = self.clients[client].node;
        self.clients[client].request = PendingRequest {
            key,
            node,
            invoked: self.now,
            kind,
            context,
        };
        let arrives = self.dice.span(ONE_WAY);
        self.schedule(arrives, GeneratorEvent::Apply { client, op });
    }

    fn apply(&mut self, client: usize, op: OpId) {
        let request = std::mem::take(&mut self.clients[client].request);
        let running = matches!(self.phase, Phase::Running);
        let writes = matches!(request.kind, RequestKind::Write | RequestKind::Delete);
        let few = self.shape.versions == Versions::Dots || self.replaced < MAX_REPLACED_CLIENTS;
        let unanswered = running && writes && few && self.dice.one_in(UNANSWERED);
        let action = if writes {
            let applied = !unanswered || self.dice.one_in(2);
            self.write(client, op, &request, applied, unanswered)
        } else {
            self.read(client, op, &request)
        };
        let answered = self.now + self.dice.span(ONE_WAY);
        let operation = Operation {
            client: self.clients[client].name,
            node: number(request.node),
            key: number(request.key),
            invoked: request.invoked,
            completed: (!unanswered).then_some(answered),
            status: if unanswered { Status::Info } else { Status::Ok },
            action,
        };
        self.pending[(op.0 - self.emitted) as usize] = Some(operation);
        if !running {
            return;
        }
        let mut idle = answered - self.now;
        if self.clients[client].write_next.is_none() {
            idle += self.dice.span(THINKING);
        }
        if unanswered {
            idle += TIMEOUT_NS;
            self.replaced += 1;
            let name = number(self.client_names.len());
            self.client_names.push(format!("c{}", name + 1).into());
            self.clients[client] = Client::new(name, request.node);
        }
        self.schedule(idle, GeneratorEvent::Invoke { client });
    }

    fn read(&mut self, client: usize, op: OpId, request: &PendingRequest) -> Action {
        let replica = &self.replicas[request.node][request.key];
        let dotted = self.shape.versions == Versions::Dots;
        let last = request.kind == RequestKind::FinalRead;
        let drops = self.shape.broken && last && request.key + 1 == self.shape.keys as usize;
        let newest = replica.siblings.iter().map(|stored| stored.op).max();
        let kept = |stored: &&StoredSibling| !drops || Some(stored.op) != newest;
        let siblings = replica.siblings.iter().filter(kept);
        let read = Read {
            siblings: siblings.map(StoredSibling::sibling).collect(),
            context: dotted.then(|| replica.seen.clone()),
            last,
        };
        let known = self.clients[client].known.entry(request.key).or_default();
        known.answer = Some((op, replica.seen.clone()));
        Action::Read(read)
    }

    fn write(
        &mut self,
        client: usize,
        op: OpId,
        request: &PendingRequest,
        applied: bool,
        unanswered: bool,
    ) -> Action {
        let PendingRequest { key, node, .. } = *request;
        let actor = &mut self.clients[client];
        let known = actor.known.entry(key).or_default();
        let replica = &mut self.replicas[node][key];
        let context = request.context.as_ref().map(|(_, context)| context.clone());
        let context = context.unwrap_or_default();
        let (name, past) = match self.shape.versions {
            Versions::Dots => (&self.node_names[node], context.clone()),
            Versions::Clocks => {
                let name = &self.client_names[actor.name as usize];
                (name, join(&context, &known.written))
            }
        };
        let counter = match self.shape.versions {
            Versions::Dots => replica.seen.get(name.as_str()) + 1,
            Versions::Clocks => past.get(name.as_str()) + 1,
        };
        let dot = ReportedClock::from_entries([(name.clone(), counter)]);
        let clock = join(&past, &dot);
        let version = match self.shape.versions {
            Versions::Dots => Version::Dotted {
                actor: name.clone(),
                counter,
                past: Some(past.clone()),
            },
            Versions::Clocks => Version::Clock(clock.clone()),
        };
        let tombstone = request.kind == RequestKind::Delete;
        if applied {
            replica.siblings.retain(|stored| !stored.is_in(&past));
            replica.seen = join(&replica.seen, &clock);
            replica.siblings.push(StoredSibling {
                op,
                tombstone,
                actor: name.clone(),
                counter,
                version: version.clone(),
            });
        }
        if self.shape.versions == Versions::Clocks || counter == past.get(name.as_str()) + 1 {
            known.answer = Some((op, clock.clone()));
        }
        known.written = clock;
        if applied {
            self.news[node].add(key);
            self.send_on(node);
        }
        Action::Write(Box::new(Write {
            value: value(op, tombstone),
            tombstone,
            sources: request.context.iter().map(|(source, _)| *source).collect(),
            context: Some(context),
            version: (!unanswered).then_some(version),
        }))
    }

    /// Lets a node send its news to the others.
    fn send_on(&mut self, from: usize) {
        for to in 0..self.links[from].len() {
            let link = &mut self.links[from][to];
            let has_news = to != from && link.sent < self.news[from].newest;
            if has_news && !std::mem::replace(&mut link.under_way, true) {
                let long = self.dice.one_in(100);
                let lag = self.dice.span(if long { LONG_LAG } else { SHORT_LAG });
                self.schedule(lag, GeneratorEvent::Replicate { from, to });
            }
        }
    }

    fn replicate(&mut self, from: usize, to: usize) {
        let (link, news) = (&mut self.links[from][to], &self.news[from]);
        link.under_way = false;
        let sent = std::mem::replace(&mut link.sent, news.newest);
        for key in news.since(sent) {
            let sender = self.replicas[from][key].clone();
            if self.replicas[to][key].merge(sender) {
                self.news[to].add(key);
            }
        }
    }

    /// Writes each key concurrently by two clients, at different nodes if there are several.
    fn last_writes(&mut self) {
        for key in 0..self.shape.keys as usize {
            for node in [0, 1 % self.links.len()] {
                self.send_as_new('w', node, key, RequestKind::Write);
            }
        }
    }

    fn final_reads(&mut self) {
        for node in 0..self.links.len() {
            for key in 0..self.shape.keys as usize {
                self.send_as_new('r', node, key, RequestKind::FinalRead);
            }
        }
    }

    /// Sends a request from a new client.
    fn send_as_new(&mut self, prefix: char, node: usize, key: usize, kind: RequestKind) {
        let name = number(self.client_names.len());
        self.client_names
            .push(format!("{prefix}{}", name + 1).into());
        let client = self.clients.len();
        self.clients.push(Client::new(name, node));
        self.send(client, key, kind, None);
    }
}

impl Iterator for SiblingHistory {
    type Item = Operation;

    fn next(&mut self) -> Option<Operation> {
        loop {
            if let Some(operation) = self.pending.front_mut().and_then(Option::take) {
                self.pending.pop_front();
                self.emitted += 1;
                return Some(operation);
            }
            if !self.step() {
                return None;
            }
        }
    }
}

impl Shape {
    /// The claim that the history names. The store keeps it, unless the history is broken.
    pub fn claim(&self) -> Claim {
        if self.nodes == 1 {
            Claim::Linearizable
        } else {
            Claim::Eventual
        }
    }

    /// The number of operations that end the history.
    fn at_the_end(&self) -> u64 {
        u64::from(self.keys) * (2 + u64::from(self.nodes))
    }

    fn expectation(&self) -> Expectation {
        if self.broken {
            Expectation {
                outcome: Outcome::Violated,
                invariants: vec![Invariant::SiblingPreservation, Invariant::NoLostUpdate],
                why: "the final reads of the last key lack one of its two last writes".to_owned(),
            }
        } else {
            Expectation {
                outcome: Outcome::Valid,
                invariants: Vec::new(),
                why: "the store that was simulated is correct".to_owned(),
            }
        }
    }
}

impl Client {
    fn new(name: u32, node: usize) -> Self {
        Self {
            name,
            node,
            request: PendingRequest::default(),
            write_next: None,
            known: BTreeMap::new(),
        }
    }
}

impl KeyReplica {
    /// Merges the state of another replica; false when it contains nothing new.
    fn merge(&mut self, other: Self) -> bool {
        let seen = join(&self.seen, &other.seen);
        if seen.same_allocation(&self.seen) {
            return false;
        }
        let holds = |all: &[StoredSibling], one: &StoredSibling| {
            all.iter().any(|stored| stored.op == one.op)
        };
        self.siblings
            .retain(|stored| !stored.is_in(&other.seen) || holds(&other.siblings, stored));
        let new = other.siblings.into_iter();
        let new: Vec<_> = new.filter(|stored| !stored.is_in(&self.seen)).collect();
        self.siblings.extend(new);
        self.siblings.sort_by_key(|stored| stored.op);
        self.seen = seen;
        true
    }
}

impl StoredSibling {
    fn is_in(&self, clock: &ReportedClock) -> bool {
        clock.get(self.actor.as_str()) >= self.counter
    }

    fn sibling(&self) -> Sibling {
        let version = match &self.version {
            Version::Dotted { actor, counter, .. } => Version::Dotted {
                actor: actor.clone(),
                counter: *counter,
                past: None,
            },
            Version::Clock(clock) => Version::Clock(clock.clone()),
        };
        Sibling {
            value: value(self.op, self.tombstone),
            tombstone: self.tombstone,
            version: Some(version),
        }
    }
}

/// The value that an operation writes. A tombstone has none, so it is identified by a tag.
fn value(op: OpId, tombstone: bool) -> Value {
    Value {
        tag: tombstone.then_some(op.0.into()),
        data: if tombstone { Data::NULL } else { op.0.into() },
    }
}

/// Deterministic pseudo-random numbers.
struct Dice(SplitMix64);

impl Dice {
    /// A number below `bound`.
    fn below<T: TryFrom<u64> + Default>(&mut self, bound: u64) -> T {
        let wide = (u128::from(self.0.bits()) * u128::from(bound)) >> 64;
        u64::try_from(wide)
            .ok()
            .and_then(|n| T::try_from(n).ok())
            .unwrap_or_default()
    }

    fn one_in(&mut self, times: u64) -> bool {
        self.below::<u64>(times) == 0
    }

    /// A random duration around the mean, at least a tenth of it.
    fn span(&mut self, mean: u64) -> u64 {
        mean / 10 + self.below::<u64>(mean * 9 / 10) + self.below::<u64>(mean * 9 / 10)
    }
}
