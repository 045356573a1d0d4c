//! A temporary cluster that is asked by hand, outside of any plan.
//!
//! It has as many nodes as the check will have. They hear each other, and their timers run: stores that agree
//! before they answer would otherwise answer nothing. If the program allows it, its clock is simulated, so an
//! election takes no real time.

use std::{
    collections::BTreeMap,
    path::Path,
    time::{Duration, Instant},
};

use serde_json::{Map, Value as Json, json};
use sibcheck_clocks::Actor;
use sibcheck_process::{
    ExternalError, Idle, Launch, Line, Process, Tracing, Unsettled, WaitOutcome, await_any,
    await_startup, now,
};
use sibcheck_simulator::{
    simulation::{Leadership, NodeClock},
    with_words,
    workloads::{Schema as _, Topology},
};

use crate::driver::failures;
use crate::{
    big_integers,
    driver::{
        FailureKind, INITIATOR, NodeFailure, Program, deviations,
        envelope::MessageIds,
        intake::Intake,
        silence::Silence,
        speech,
        startup::{GREETING_TIMEOUT, INIT_TIMEOUT},
    },
    services::Services,
};

use super::{
    halt::{Halt, not_started},
    network::{Network, Packet},
};

/// The client that asks.
const CLIENT: &str = "c1";

/// How long a message takes between two nodes on simulated clocks.
const LATENCY: Duration = Duration::from_millis(1);

/// Timers may take this much processor time, or else as much as simulated time has passed.
const FAIR_TIME: Duration = Duration::from_secs(4);

/// How much real time a cluster may take for a question, and how many messages its nodes may send.
const BUDGET: Duration = Duration::from_secs(10);
const MOST_MESSAGES: u64 = 200_000;

/// How many messages nodes may send before all have answered their `init`. A program such as `cat` sends every
/// message to itself again.
const MOST_TO_START: u64 = 10_000;

/// How long to wait in real time before looking again.
const SLICE: Duration = Duration::from_millis(5);

/// How long a starting node is waited for before it is asked whether it has answered its `init`: then it never
/// becomes idle, else it may be slow to start.
const STARTING_TURN: Duration = Duration::from_secs(1);

struct Member {
    process: Process,
    intake: Intake,
    initialised: bool,
    /// Whether it was still busy when it was last waited for, and has not answered its `init`.
    starting: bool,
    /// When it wrote something because a timer of its own had fired.
    acts: Vec<Duration>,
}

/// A temporary cluster.
pub(in crate::driver) struct Cluster {
    names: Vec<Actor>,
    members: Vec<Member>,
    simulated: bool,
    /// When it started, in real time.
    started: Instant,
    /// When the present question began.
    began: Instant,
    /// The time on the simulated clock.
    now: Duration,
    /// How much real time the timers of nodes have taken.
    fired: Duration,
    network: Network,
    ids: MessageIds,
    /// The number of requests of the client.
    asked: u64,
    answers: BTreeMap<u64, Map<String, Json>>,
    services: Services,
    leadership: Leadership,
    /// How long nodes get to answer a greeting, and how many have not answered the last one.
    greeting_timeout: Duration,
    ungreeted: usize,
    /// Whether a node wrote to a name such as `n0` that no node has.
    missed_a_node: bool,
}

impl Cluster {
    /// Starts a cluster with its files below `folder`, and waits until every node has answered its `init`.
    pub(in crate::driver) fn start(
        program: &Program,
        nodes: u32,
        folder: &Path,
        simulated: bool,
        ids: MessageIds,
    ) -> Result<Self, Halt> {
        let names: Vec<Actor> = (0..nodes).map(|node| program.names.of(node)).collect();
        let mut members = Vec::new();
        for (node, name) in (0_u32..).zip(&names) {
            let stderr = folder.join(format!("{name}.stderr"));
            let launch = Launch {
                tracing: simulated.then(|| Tracing {
                    seed: 0,
                    stream: node.into(),
                    clock: NodeClock::of_node(node),
                    file_operations: false,
                    storage: false,
                }),
                ..program.launch(name.as_str(), folder.join(name.as_str()), stderr)
            };
            let mut process = Process::spawn(&launch).map_err(not_started)?;
            process.set_patience(STARTING_TURN);
            members.push(Member {
                process,
                intake: Intake::default(),
                initialised: false,
                starting: false,
                acts: Vec::new(),
            });
        }
        if simulated {
            let processes = members.iter_mut().map(|member| &mut member.process);
            await_startup(processes, program.start_patience).map_err(not_started)?;
        }
        let mut cluster = Self {
            leadership: Leadership::new(nodes),
            names,
            members,
            simulated,
            started: now(),
            began: now(),
            now: Duration::ZERO,
            fired: Duration::ZERO,
            network: Network::default(),
            ids,
            asked: 0,
            answers: BTreeMap::new(),
            services: Services::new(0),
            greeting_timeout: if simulated {
                GREETING_TIMEOUT
            } else {
                program.patience
            },
            ungreeted: 0,
            missed_a_node: false,
        };
        match cluster.initialise(program) {
            Err(Halt::Failed(failure)) => Err(Halt::NotStarted(failure)),
            Err(halt) => Err(halt),
            Ok(()) => Ok(cluster),
        }
    }

    fn initialise(&mut self, program: &Program) -> Result<(), Halt> {
        for node in 0..self.members.len() {
            let body = json!({
                "type": "init", "msg_id": 1, "node_id": self.names[node], "node_ids": self.names,
            });
            self.put(
                None,
                node,
                &json!({"src": INITIATOR, "dest": self.names[node], "body": body}),
            );
        }
        let patience = if self.simulated {
            INIT_TIMEOUT
        } else {
            program.start_patience
        };
        let until = self.time() + patience;
        let watch = now();
        let silent = |cluster: &Self| {
            cluster
                .members
                .iter()
                .position(|member| !member.initialised)
        };
        while silent(self).is_some() && self.network.sent < MOST_TO_START && self.step(until)? {
            while let Some(node) = self.members.iter().position(|member| member.starting)
                && watch.elapsed()
                    < program.start_patience
                        + self.members[node].process.extension(program.start_patience)
            {
                self.members[node].starting = false;
                let mut lines = Vec::new();
                let idle = self.members[node].process.settle(&mut lines);
                self.hear(node, &lines, idle)?;
            }
        }
        if let Some(node) = silent(self) {
            let held_up = self.were_held_up();
            let process = &mut self.members[node].process;
            let is_answer = |message: &Map<String, Json>| {
                message.get("dest").is_some_and(|dest| dest == INITIATOR)
            };
            let silence = Silence::of(
                process,
                (self.network.sent > self.names.len() as u64, held_up),
                is_answer,
            );
            return Err(Halt::Failed(silence.failure(
                FailureKind::Silence,
                self.names[node].as_str(),
                "no answer to its init came",
                "it should answer init with init_ok",
            )));
        }
        for member in &mut self.members {
            member.process.set_patience(program.busy_patience);
        }
        self.began = now();
        let words = program.dialect.words();
        let greeting =
            with_words!(words, W, words => words.greeting(&self.names, Topology::default()));
        self.greet(greeting)
    }

    /// Tells every node what a workload has to say first, and waits for their responses.
    pub(in crate::driver) fn greet(
        &mut self,
        greeting: Option<Map<String, Json>>,
    ) -> Result<(), Halt> {
        let Some(mut body) = greeting else {
            return Ok(());
        };
        body.insert("msg_id".into(), 2.into());
        for node in 0..self.names.len() {
            let message = json!({"src": INITIATOR, "dest": self.names[node], "body": body});
            self.put(None, node, &message);
        }
        self.ungreeted = self.names.len();
        let until = self.time() + self.greeting_timeout;
        while self.ungreeted > 0 && self.step(until)? {}
        Ok(())
    }

    /// Whether a node wrote to a name such as `n0` that no node has.
    pub(super) const fn missed_a_node(&self) -> bool {
        self.missed_a_node
    }

    /// Whether a node polls for input all the time.
    pub(super) fn polls_constantly(&self) -> bool {
        (self.members.iter()).any(|member| member.process.polls_constantly())
    }

    /// Whether a node has asked a service.
    pub(super) const fn uses_services(&self) -> bool {
        self.services.requests() > 0
    }

    /// Makes the next request reuse the `msg_id` of the last one.
    pub(super) fn reuse_message_id(&mut self) {
        self.asked = self.asked.saturating_sub(1);
    }

    /// Whether some node had no chance to answer in time.
    fn were_held_up(&self) -> bool {
        let held_up = if self.simulated {
            Process::was_starved
        } else {
            Process::was_held_up
        };
        let mut members = self.members.iter();
        members.any(|member| held_up(&member.process))
    }

    /// What a node is that does not become idle in time.
    fn restless(&self, node: usize) -> Halt {
        if self.members[node].process.was_starved() {
            let name = self.names[node].as_str();
            return Halt::Failed(NodeFailure::busy_machine(name, "a message took very long"));
        }
        Halt::Restless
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

    /// Gives the cluster its full time for the next question.
    pub(in crate::driver) fn begin_question(&mut self) {
        self.began = now();
    }

    /// Sends a request of the client to a node, and returns the body of the answer; `None` if there is none
    /// within `patience` of the cluster's time.
    pub(in crate::driver) fn ask(
        &mut self,
        node: usize,
        body: &Map<String, Json>,
        patience: Duration,
    ) -> Result<Option<Map<String, Json>>, Halt> {
        self.ask_all([node], body, patience)
    }

    /// Sends a request of the client to several nodes at once, and returns the body of the first answer.
    pub(in crate::driver) fn ask_all(
        &mut self,
        nodes: impl IntoIterator<Item = usize>,
        body: &Map<String, Json>,
        patience: Duration,
    ) -> Result<Option<Map<String, Json>>, Halt> {
        let first = self.asked + 1;
        self.network.restart_window(self.time());
        for node in nodes {
            self.asked += 1;
            let mut body = body.clone();
            body.insert("msg_id".into(), self.asked.into());
            self.put(
                None,
                node,
                &json!({"src": CLIENT, "dest": self.names[node], "body": body}),
            );
        }
        // Late answers to earlier requests are ignored.
        self.answers.retain(|id, _| *id >= first);
        let until = self.time() + patience;
        while self.answers.is_empty() && self.step(until)? {
            self.answers.retain(|id, _| *id >= first);
        }
        Ok(self.answers.pop_first().map(|(_, answer)| answer))
    }

    /// Lets time pass on the cluster's clock. Returns early if nothing is left that could happen.
    pub(in crate::driver) fn pass(&mut self, span: Duration) -> Result<(), Halt> {
        let until = self.time() + span;
        while self.step(until)? {}
        Ok(())
    }

    /// Whether it may still be asked: it has not used up its real time, nor sent too many messages.
    pub(in crate::driver) fn goes_on(&self) -> bool {
        let taken = self.members.iter();
        let taken = taken.map(|member| member.process.extension(BUDGET));
        self.network.sent <= MOST_MESSAGES
            && self.began.elapsed() <= BUDGET + taken.sum::<Duration>()
    }

    /// Cuts a node off from its peers, or heals that.
    pub(in crate::driver) fn cut_off(&mut self, node: Option<usize>) {
        self.network.isolated = node;
    }

    /// The node that the others follow, as far as their messages tell.
    pub(in crate::driver) fn leader(&self) -> Option<usize> {
        self.leadership.leader().map(|node| node as usize)
    }

    /// For each node, when it wrote something because a timer of its own had fired.
    pub(in crate::driver) fn acts(&self) -> impl Iterator<Item = &[Duration]> {
        self.members.iter().map(|member| member.acts.as_slice())
    }

    fn put(&mut self, from: Option<usize>, to: usize, message: &Json) {
        self.send(from, to, big_integers::to_text(message));
    }

    fn send(&mut self, from: Option<usize>, to: usize, line: String) {
        let latency = if from.is_some() {
            LATENCY
        } else {
            Duration::ZERO
        };
        self.send_in(latency, from, to, line);
    }

    fn send_in(&mut self, latency: Duration, from: Option<usize>, to: usize, line: String) {
        let latency = if self.simulated {
            latency
        } else {
            Duration::ZERO
        };
        self.network
            .send(self.now + latency, Packet { from, to, line });
    }

    /// Does what comes next. Returns false if that is later than `until`, or if there is nothing.
    fn step(&mut self, until: Duration) -> Result<bool, Halt> {
        if !self.goes_on() {
            return Ok(false);
        }
        if self.simulated {
            self.step_simulated(until)
        } else {
            self.step_real(until)
        }
    }

    fn step_simulated(&mut self, until: Duration) -> Result<bool, Halt> {
        let timers = self.members.iter().map(|member| member.process.due());
        let timer = timers
            .enumerate()
            .filter_map(|(node, due)| Some((due?, node)));
        let timer = timer.min();
        let message = self.network.next_arrival();
        let Some(due) = timer.map(|(at, _)| at).into_iter().chain(message).min() else {
            return Ok(false);
        };
        self.now = self.now.max(due.min(until));
        if due > until {
            return Ok(false);
        }
        if message == Some(due) {
            return self.deliver_next().map(|()| true);
        }
        let Some((_, node)) = timer else {
            return Ok(false);
        };
        let process = &mut self.members[node].process;
        let computed = process.computed();
        self.network.hop = 0;
        process.pass_to(self.now);
        process.fire()?;
        let mut lines = Vec::new();
        let idle = process.settle(&mut lines);
        self.fired += process.computed().saturating_sub(computed);
        if self.fired > FAIR_TIME.max(self.now) {
            return Err(self.restless(node));
        }
        if !lines.is_empty() {
            self.members[node].acts.push(self.now);
        }
        self.hear(node, &lines, idle)?;
        Ok(true)
    }

    fn step_real(&mut self, until: Duration) -> Result<bool, Halt> {
        if self.network.next_arrival().is_some() {
            return self.deliver_next().map(|()| true);
        }
        let (mut wrote, mut may_act) = (false, false);
        self.network.hop = 0;
        for node in 0..self.members.len() {
            let mut lines = Vec::new();
            let waited = self.members[node].process.wait(Duration::ZERO, &mut lines);
            wrote |= !lines.is_empty();
            let process = &self.members[node].process;
            may_act |= !matches!(waited, Ok(WaitOutcome::ForEver)) || process.leaves_input_unread();
            self.hear(node, &lines, waited.map(|_| Idle::Reached))?;
        }
        if wrote {
            return Ok(true);
        }
        let left = until.saturating_sub(self.time());
        if !may_act || left.is_zero() {
            return Ok(false);
        }
        let all: Vec<&Process> = self.members.iter().map(|member| &member.process).collect();
        await_any(&all, SLICE.min(left));
        Ok(true)
    }

    fn deliver_next(&mut self) -> Result<(), Halt> {
        let Some(Packet { from, to, line }) = self.network.receive(self.time()) else {
            return Ok(());
        };
        if let Some(from) = from {
            self.leadership.note(narrow(from), narrow(to));
        }
        let line = self.ids.stamp(&line);
        let process = &mut self.members[to].process;
        process.pass_to(self.now);
        let mut lines = Vec::new();
        let idle = if self.simulated {
            process.deliver(&line, &mut lines)
        } else {
            process.send(&line, &mut lines).map(|()| Idle::Reached)
        };
        self.hear(to, &lines, idle)
    }

    /// Takes in what a node wrote, and how its work ended.
    fn hear(
        &mut self,
        node: usize,
        lines: &[Line],
        idle: Result<Idle, ExternalError>,
    ) -> Result<(), Halt> {
        let member = &mut self.members[node];
        self.now = self.now.max(member.process.time().unwrap_or_default());
        let mut rest = Vec::new();
        if idle.is_ok()
            && speech::objects(member.process.unfinished()).is_ok_and(|objects| !objects.is_empty())
        {
            member.process.take_unfinished(&mut rest);
        }
        for line in lines.iter().chain(&rest) {
            let taken = self.members[node].intake.push(line);
            let taken = taken.map_err(|garbage| {
                let name = self.names[node].as_str();
                Halt::Failed(failures::no_message(name, &garbage))
            })?;
            for message in taken.into_iter().flat_map(|taken| taken.objects) {
                self.route(node, message)?;
            }
        }
        match idle? {
            Idle::Never(_) if self.simulated && !self.members[node].initialised => {
                self.members[node].starting = true;
                Ok(())
            }
            Idle::Never(Unsettled::InputUnread) if self.simulated => {
                Err(Halt::input_unread(&self.names[node]))
            }
            Idle::Never(_) if self.simulated => Err(self.restless(node)),
            Idle::Never(_) | Idle::Reached | Idle::Paused => Ok(()),
        }
    }

    fn route(&mut self, node: usize, mut message: Map<String, Json>) -> Result<(), Halt> {
        let to = message
            .get("dest")
            .and_then(Json::as_str)
            .unwrap_or_default();
        if let Some(peer) = self.names.iter().position(|name| name.as_str() == to) {
            self.put(Some(node), peer, &Json::Object(message));
            return Ok(());
        }
        if let Some(service) = Services::named(to) {
            let body = message.get("body").and_then(Json::as_object);
            let name = self.names[node].as_str();
            let answer = body.map(|body| self.services.answer(service, name, body));
            if let Some(answer) = answer {
                self.send_in(2 * LATENCY, None, node, answer);
            }
            return Ok(());
        }
        self.missed_a_node |= to
            .strip_prefix('n')
            .is_some_and(|number| number.parse::<u32>().is_ok());
        let initiator = to == INITIATOR;
        let client = to == CLIENT || to.is_empty();
        let mut body = match message.remove("body") {
            Some(Json::Object(body)) => body,
            // An answer without its envelope.
            _ => message,
        };
        if !self.members[node].initialised {
            if initiator && body.get("type").is_some_and(|kind| kind == "error") {
                let refused = Json::Object(body).to_string();
                return Err(Halt::Failed(NodeFailure::new(
                    FailureKind::Output,
                    self.names[node].as_str(),
                    &format!("it refuses its init: {}", deviations::cut(&refused)),
                    "take whatever node_id and node_ids come; if names are built in, see --node-names",
                )));
            }
            self.members[node].initialised =
                initiator || body.get("type").is_some_and(|kind| kind == "init_ok");
            return Ok(());
        }
        self.ungreeted = self.ungreeted.saturating_sub(initiator.into());
        if client {
            body.values_mut().for_each(big_integers::restore_floats);
            let id = speech::id(&body, "in_reply_to").unwrap_or(self.asked);
            self.answers.insert(id, body);
        }
        Ok(())
    }
}

fn narrow(node: usize) -> u32 {
    u32::try_from(node).unwrap_or(u32::MAX)
}
