//! Builds the plan of a scenario, step by step.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use sibcheck_base::{outside::Name, sorting::Gather as _};
use sibcheck_checkers::collections::Model;
use sibcheck_clocks::Actor;

use super::{
    MAX_BYTES, MAX_REQUESTS,
    faults::OPEN,
    requests::Places,
    sequence::{Call, PAUSE, Sequence},
    step::{Change, Operation, Request, Step, StepError, Target, wrong},
};
use crate::{
    plans::{
        LONG_TIMEOUT, MANY_REQUESTS, Plan, Shape, Time, are_distinguished, directed::start_time,
    },
    simulation::{FaultKind, FaultName, Nanos, NetworkPlan, Outage},
    workloads::{Dialect, WorkloadName, collections::signed},
};

/// The latency of clients. It is below that between nodes, so a step after a write can come before its replication.
const CLIENT_LATENCY: Nanos = Nanos::from_micros(100);
const NODE_LATENCY: Nanos = Nanos::from_millis(1);

/// A time in which all messages in flight arrive.
const LONG_DOWNTIME: Nanos = Nanos::from_millis(10);

/// The client that sends requests until another one is chosen.
const FIRST_CLIENT: &str = "alice";

/// The network of scenarios.
pub(super) const fn network(seed: u64) -> NetworkPlan {
    NetworkPlan::constant(seed, CLIENT_LATENCY, NODE_LATENCY)
}

/// The harshest way in which a node may go down within some bounds.
pub(super) fn harshest_outage(shape: &Shape, node: u32) -> FaultKind {
    let outage = match shape.harshest_restart() {
        Some(FaultName::PowerLoss) => Outage::PowerLoss,
        Some(FaultName::Crash) => Outage::Crash,
        _ => Outage::Stop,
    };
    outage.of(node, None)
}

/// A plan, and the state of its scenario after the steps so far.
pub(super) struct Builder<'a> {
    pub(super) sequence: Sequence,
    nodes: &'a [Actor],
    is_in_real_time: bool,
    current_client: String,
    /// The position of each client, by its name and, if it is bound to one, its node.
    clients: BTreeMap<(String, Option<u32>), usize>,
    /// The keys and values of the writes, if only its value tells a write from others.
    written: Option<BTreeSet<(u32, u32)>>,
    /// In that case, the last number with which each key was filled.
    filled: BTreeMap<String, u64>,
    places: Places,
    /// The number of requests so far.
    requests: u64,
}

impl<'a> Builder<'a> {
    /// Begins a scenario, whose first step waits until the nodes have most likely elected a leader.
    pub(super) fn new(shape: &Shape, nodes: &'a [Actor], seed: u64) -> Self {
        let mut plan = Plan::blank(shape, network(seed), String::new());
        let is_in_real_time = plan.time == Time::Real;
        if is_in_real_time {
            plan.time = Time::Lockstep;
        }
        if shape.has_leader() {
            // A request has to outlast an election, and heartbeats make longer waits expensive.
            plan.timeout_ns = start_time(shape);
            plan.settle_ns = plan.settle_ns + start_time(shape);
        } else if shape.store.is_none() {
            plan.timeout_ns = plan.timeout_ns.max(LONG_TIMEOUT);
        }
        let needs_unique_values = plan.workload() == WorkloadName::Siblings
            && plan
                .program
                .as_ref()
                .is_some_and(|dialect| !are_distinguished(dialect));
        Self {
            sequence: Sequence::new(plan, start_time(shape)),
            nodes,
            is_in_real_time,
            current_client: FIRST_CLIENT.to_owned(),
            clients: BTreeMap::new(),
            written: needs_unique_values.then(BTreeSet::new),
            filled: BTreeMap::new(),
            places: Places::default(),
            requests: 0,
        }
    }

    pub(super) fn has_keys(&self) -> bool {
        self.sequence.plan.has_keys()
    }

    /// The number of faults so far.
    pub(super) const fn faults(&self) -> usize {
        self.sequence.plan.faults.len()
    }

    /// Adds a step.
    pub(super) fn add(&mut self, step: &Step) -> Result<(), StepError> {
        match step {
            Step::Request(request) => self.add_request(request)?,
            Step::Repeat { requests, width } => self.repeat(requests, *width)?,
            Step::As(name) => self.current_client.clone_from(name),
            Step::Wait(millis) => self.wait(Nanos::from_millis(*millis)),
            Step::Change(change) => {
                self.wait(PAUSE);
                let known = self.faults();
                self.sequence
                    .plan
                    .change(change, self.sequence.now, self.nodes)?;
                for fault in &self.sequence.plan.faults[known..] {
                    self.require_support(fault.what.name())?;
                }
            }
        }
        if self.sequence.now + PAUSE >= OPEN {
            return wrong("a scenario may last an hour: shorten its steps");
        }
        Ok(())
    }

    /// Adds requests that `width` clients send, one each at a time.
    pub(super) fn repeat(&mut self, requests: &[Request], width: usize) -> Result<(), StepError> {
        if width == 1 {
            return requests.iter().try_for_each(|each| self.add_request(each));
        }
        self.sequence.plan.in_bulk = true;
        for round in requests.chunks(width) {
            self.wait(PAUSE);
            for (lane, request) in round.iter().enumerate() {
                if let Operation::Fill(_) = request.operation {
                    return wrong("the writes of a fill follow each other: leave by out");
                }
                let name = request.client.as_ref().unwrap_or(&self.current_client);
                let client = Some(format!("{name} {lane}"));
                self.send(&Request {
                    client,
                    ..request.clone()
                })?;
            }
        }
        Ok(())
    }

    /// Adds a request that begins when the earlier steps have ended.
    pub(super) fn add_request(&mut self, request: &Request) -> Result<(), StepError> {
        let Operation::Fill(count) = request.operation else {
            return self.send_together(std::slice::from_ref(request));
        };
        let filled = self.filled.entry(request.key.clone()).or_default();
        let numbers = *filled + 1..=*filled + count;
        if self.written.is_some() {
            *filled += count;
        }
        for number in numbers {
            let value = number.to_string();
            let operation = Operation::Write {
                value,
                blind: false,
            };
            self.add_request(&Request {
                operation,
                ..request.clone()
            })?;
        }
        Ok(())
    }

    /// Restarts some nodes. Several stay down until their messages are lost, since these would repair what they forget.
    pub(super) fn restart(&mut self, shape: &Shape, nodes: &[u32]) -> Result<(), StepError> {
        let outages = nodes.iter().map(|node| harshest_outage(shape, *node));
        self.add(&Step::Change(Change::Begin(outages.collect())))?;
        if nodes.len() > 1 {
            self.wait(LONG_DOWNTIME);
        }
        let targets = nodes.iter().copied().map(Target::Node);
        self.add(&Step::Change(Change::Restart(targets.collect())))
    }

    /// Whether the subject takes such a request.
    pub(super) fn supports(&self, operation: &Operation) -> bool {
        let mut plan = self.sequence.plan.clone();
        plan.acts_of(operation, &mut Places::default()).is_ok()
    }

    /// Lets time pass.
    pub(super) fn wait(&mut self, span: Nanos) {
        self.sequence.wait(span);
    }

    fn require_support(&self, fault: FaultName) -> Result<(), StepError> {
        let is_program = self.sequence.plan.store.is_none();
        if !is_program && fault.is_of_programs() {
            return wrong(format!(
                "the fault {} needs a program: give --bin COMMAND",
                fault.name()
            ));
        }
        if is_program
            && fault == FaultName::Leave
            && !self
                .sequence
                .plan
                .program
                .as_ref()
                .is_some_and(Dialect::has_membership)
        {
            return wrong("the dialect has no request to leave: leave this step out");
        }
        Ok(())
    }

    /// Adds requests of different clients that begin at the same time.
    pub(super) fn send_together(&mut self, requests: &[Request]) -> Result<(), StepError> {
        self.wait(PAUSE);
        requests.iter().try_for_each(|request| self.send(request))
    }

    fn send(&mut self, request: &Request) -> Result<(), StepError> {
        let places = &mut self.places;
        let acts = self.sequence.plan.acts_of(&request.operation, places)?;
        self.requests += acts
            .iter()
            .map(|act| u64::from(act.operations()))
            .sum::<u64>();
        if self.requests > MAX_REQUESTS || places.bytes > MAX_BYTES {
            return wrong(format!(
                "a scenario may have {MAX_REQUESTS} requests, and {MAX_BYTES} bytes of keys and values: split it"
            ));
        }
        let key = match &request.operation {
            Operation::Transaction(steps) => self.sequence.plan.place_key(&steps[0].1, places),
            _ => self.sequence.plan.place_key(&request.key, places),
        };
        let node = request
            .via
            .unwrap_or_else(|| self.sequence.plan.first_running());
        let name = request.client.as_ref().unwrap_or(&self.current_client);
        let id = (
            name.clone(),
            self.sequence.plan.binds_clients().then_some(node),
        );
        let client = self
            .clients
            .remove(&id)
            .unwrap_or(self.sequence.plan.clients.len());
        for act in acts {
            if let (Some(written), Some(value)) = (&mut self.written, act.values().first())
                && !written.insert((key, *value))
            {
                return wrong(
                    "this value was written to this key before, and only its value tells a write from others: choose another",
                );
            }
            let call = Call {
                client,
                node,
                key,
                act,
            };
            self.sequence.add_call(call, request.nowait);
        }
        // Nobody knows when a client that was not awaited is free again, so its name goes to a new one.
        if !request.nowait {
            self.clients.insert(id, client);
        }
        Ok(())
    }

    /// Ends the scenario with all its faults. Returns its plan, and the words that this has as numbers.
    pub(super) fn finish(self) -> (Plan, Vec<(String, i64)>) {
        let mut plan = self.sequence.finish();
        plan.in_bulk |= plan.clients.iter().any(|steps| steps.len() > MANY_REQUESTS);
        if self.is_in_real_time {
            plan = plan.in_real_time();
        }
        let stand_ins = use_numbers(&mut plan);
        (plan, stand_ins)
    }
}

/// The number that a word spells.
fn number(word: &str) -> Option<i64> {
    word.parse()
        .ok()
        .filter(|number: &i64| number.to_string() == word)
}

/// Gives each word its own number, or else one that no other has. Adds the latter to `stand_ins`.
fn numbers<'w>(
    words: impl Iterator<Item = &'w str> + Clone,
    stand_ins: &mut Vec<(String, i64)>,
) -> Vec<i64> {
    let taken: BTreeSet<i64> = words.clone().filter_map(number).gather();
    let mut free = (1..i64::MAX).filter(|number| !taken.contains(number));
    let stand_in = |word: &str| {
        number(word).unwrap_or_else(|| {
            let number = free.next().unwrap_or_default();
            stand_ins.push((word.to_owned(), number));
            number
        })
    };
    words.map(stand_in).collect()
}

/// Replaces the keys and values of a plan by numbers, if those of its dialect are numbers: a program may take no others.
fn use_numbers(plan: &mut Plan) -> Vec<(String, i64)> {
    let mut stand_ins = Vec::new();
    if plan.program.is_some() && plan.has_keys() && number(plan.plain_key(0).as_str()).is_some() {
        let keys = numbers(plan.keys.iter().map(Name::as_str), &mut stand_ins);
        plan.keys = keys.iter().map(|key| key.to_string().into()).collect();
    }
    if plan.program.is_some() && plan.plain_value(0).is_number() {
        let values = numbers(plan.values.iter().filter_map(Json::as_str), &mut stand_ins);
        plan.values = values
            .into_iter()
            .map(|value| as_sent(plan, &value.into()))
            .collect();
    }
    stand_ins
}

/// Turns a value of a plan into the one that is sent, and back.
pub(super) fn as_sent(plan: &Plan, value: &Json) -> Json {
    match plan.program.as_ref().and_then(Dialect::model) {
        Some(Model::PnCounter) => signed(value),
        _ => value.clone(),
    }
}
