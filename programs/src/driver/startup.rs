//! Starts nodes as Maelstrom does: all get their `init` before any response is awaited, then all get the workload's
//! greeting, and clients begin when every node has answered both.
//!
//! The simulated network does not run meanwhile. If a node waits for a service or for a peer before it responds, the
//! message is handed over directly. All other output stays in the node's outbox until the run begins.

use std::{ops::Range, time::Duration};

use serde_json::{Value as Json, json};
use sibcheck_process::{ExternalError, WaitOutcome, await_startup, now};
use sibcheck_simulator::{
    nodes::{Nodes as _, Output},
    simulation::Address,
    workloads::{Schema as _, Workload},
};

use super::{External, INITIATOR, Member, Starting, Wire};

/// The real time between two checks of a starting node.
const SLICE: Duration = Duration::from_millis(20);

/// How much virtual time a node may take to answer its `init`.
pub(super) const INIT_TIMEOUT: Duration = Duration::from_mins(1);

/// How much virtual time it gets to answer its greeting. A node that never does is checked all the same.
pub(super) const GREETING_TIMEOUT: Duration = Duration::from_secs(5);

/// How often messages are handed over directly at most. A program may repeat one for ever.
const MAX_RELAYS: u32 = 10_000;

impl<W: Workload> External<'_, W> {
    /// Starts these nodes and waits until they are ready. During a run in real time it does not wait, so that the other
    /// nodes are not held up.
    pub(super) fn launch(&mut self, nodes: &Range<u32>) -> Result<(), ExternalError> {
        // All processes start in parallel, as some languages start slowly.
        nodes.clone().try_for_each(|node| self.spawn(node))?;
        let traced = self.time.simulated().is_some();
        let starting = &mut self.members[nodes.start as usize..nodes.end as usize];
        if traced {
            let processes = starting.iter_mut().flat_map(|member| &mut member.process);
            await_startup(processes, self.program.start_patience)?;
        }
        for node in nodes.clone() {
            self.send_init(node)?;
        }
        if self.time.began().is_some() {
            for node in nodes.clone() {
                self.members[node as usize].starting = Some(Starting {
                    deadline: now() + self.program.start_patience,
                    greeted: false,
                    held: Vec::new(),
                });
            }
            return Ok(());
        }
        let timeout = if traced {
            INIT_TIMEOUT
        } else {
            self.program.start_patience
        };
        if let Some(silent) = self.await_ready(nodes, timeout) {
            self.fail_silent(silent);
        }
        for node in nodes.clone() {
            self.members[node as usize].handed = !self.time.is_real();
            self.with_outbox(node, |this, out| {
                if this.failure.is_none() {
                    this.rest(node, out);
                }
                this.greet(node, out);
            });
        }
        self.await_ready(
            nodes,
            if traced {
                GREETING_TIMEOUT
            } else {
                self.program.patience
            },
        );
        for node in nodes.clone() {
            self.members[node as usize].greeting_pending = false;
            self.with_outbox(node, |this, out| this.hand_over_owed(node, out));
            let member = &mut self.members[node as usize];
            if let Some(process) = member.process.as_mut().filter(|_| member.paused) {
                process.pause()?;
            }
        }
        Ok(())
    }

    fn send_init(&mut self, node: u32) -> Result<(), ExternalError> {
        let name = &self.names[node as usize];
        let body = json!({"type": "init", "msg_id": 1, "node_id": name, "node_ids": self.names});
        let init = json!({"src": INITIATOR, "dest": name, "body": body}).to_string();
        let member = &mut self.members[node as usize];
        let Some(process) = member.process.as_mut() else {
            return Ok(());
        };
        process.set_patience(self.program.busy_patience);
        member.handed = process.is_traced();
        let mut lines = Vec::new();
        let sent = process.send(&self.ids.stamp(&init), &mut lines);
        self.with_outbox(node, |this, out| {
            this.route_written(node, &lines, sent.is_err(), out);
        });
        sent
    }

    /// Sends a node what the workload has to say to every node first.
    fn greet(&mut self, node: u32, out: &mut Vec<Output<Wire>>) {
        let greeting = self.words.greeting(&self.names, self.topology);
        if let Some(mut body) = greeting.filter(|_| self.failure.is_none()) {
            body.insert("msg_id".into(), 2.into());
            let name = &self.names[node as usize];
            let line = json!({"src": INITIATOR, "dest": name, "body": Json::Object(body)});
            self.members[node as usize].greeting_pending = true;
            self.hand_over(node, &line.to_string(), out);
        }
    }

    /// Calls `act` with the node's outbox as the place for its output.
    fn with_outbox<T>(
        &mut self,
        node: u32,
        act: impl FnOnce(&mut Self, &mut Vec<Output<Wire>>) -> T,
    ) -> T {
        let mut outbox = std::mem::take(&mut self.members[node as usize].outbox);
        let result = act(self, &mut outbox);
        self.members[node as usize].outbox = outbox;
        result
    }

    /// Lets these nodes run until all are ready or one fails. Returns a node that is not ready after `timeout` on its
    /// clock.
    fn await_ready(&mut self, nodes: &Range<u32>, timeout: Duration) -> Option<u32> {
        let deadline = self.time.simulated().map(|time| time.now + timeout);
        // In real time each node has the whole timeout: many nodes share few processors.
        let (mut awaited, mut left) = (nodes.start, timeout);
        let mut relays = 0;
        loop {
            for node in nodes.clone() {
                self.with_outbox(node, |this, out| this.rest(node, out));
            }
            let mut pending = nodes
                .clone()
                .filter(|node| !self.members[*node as usize].is_ready());
            let node = pending.next().filter(|_| self.failure.is_none())?;
            if std::mem::replace(&mut awaited, node) != node {
                left = timeout;
            }
            let waited = match deadline {
                Some(_) => WaitOutcome::Silent,
                None => self.poll(nodes, node, SLICE.min(left)),
            };
            let is_ready = self.members[node as usize].is_ready();
            if is_ready || waited != WaitOutcome::Busy && relays < MAX_RELAYS && self.relay(nodes) {
                relays += 1;
                continue;
            }
            let goes_on = match deadline {
                Some(deadline) => self.fire_next(nodes, deadline),
                None => waited != WaitOutcome::ForEver && !left.is_zero(),
            };
            if !goes_on {
                return self.failure.is_none().then_some(node);
            }
            left = left.saturating_sub(SLICE);
        }
    }

    /// Waits up to `span` of real time for a node, and for the others if only they can make it go on.
    fn poll(&mut self, nodes: &Range<u32>, node: u32, span: Duration) -> WaitOutcome {
        let mut waited = self.with_outbox(node, |this, out| this.wait_for(node, span, out));
        if waited == WaitOutcome::Busy || self.members[node as usize].is_ready() {
            return waited;
        }
        for other in nodes.clone().filter(|other| *other != node) {
            let span = if waited == WaitOutcome::ForEver {
                span
            } else {
                Duration::ZERO
            };
            if self.with_outbox(other, |this, out| this.wait_for(other, span, out))
                != WaitOutcome::ForEver
            {
                waited = WaitOutcome::Silent;
            }
        }
        waited
    }

    /// Hands these nodes what services and the others among them have sent. Returns whether there was anything.
    fn relay(&mut self, nodes: &Range<u32>) -> bool {
        let mut any = false;
        for node in nodes.clone() {
            any |= self.with_outbox(node, |this, out| this.hand_over_owed(node, out));
        }
        if any {
            return true;
        }
        for from in nodes.clone() {
            let is_local = |output: &mut Output<Wire>| matches!(output, Output::Send(Address::Node(to), _) if nodes.contains(to));
            let Member { outbox, .. } = &mut self.members[from as usize];
            let local: Vec<_> = outbox.extract_if(.., is_local).collect();
            for output in local {
                if let Output::Send(Address::Node(to), message) = output {
                    self.with_outbox(to, |this, out| {
                        this.deliver(to, Address::Node(from), message, out);
                    });
                    any = true;
                }
            }
        }
        any
    }

    /// Fires the first timer of these nodes, unless none is due by the deadline.
    fn fire_next(&mut self, nodes: &Range<u32>, deadline: Duration) -> bool {
        let due = |node: u32| Some((self.members[node as usize].process.as_ref()?.due()?, node));
        let Some((at, node)) = nodes
            .clone()
            .filter_map(due)
            .min()
            .filter(|(at, _)| *at <= deadline)
        else {
            return false;
        };
        if let Some(time) = self.time.simulated_mut() {
            time.now = time.now.max(at);
        }
        self.with_outbox(node, |this, out| this.fire(node, out));
        true
    }

    /// Hands a starting node what services have answered it. Returns whether there was anything.
    fn hand_over_owed(&mut self, node: u32, out: &mut Vec<Output<Wire>>) -> bool {
        let owed = std::mem::take(&mut self.members[node as usize].owed);
        for line in &owed {
            self.hand_over(node, line, out);
        }
        !owed.is_empty()
    }

    /// Goes on with the start of a node that was restarted in real time: greets it, and then sends it the messages that
    /// were held back. Its output is collected later, not here.
    pub(super) fn welcome(&mut self, node: u32) {
        self.hand_over_owed(node, &mut Vec::new());
        let member = &mut self.members[node as usize];
        let Some(starting) = &mut member.starting else {
            return;
        };
        let is_late = now() >= starting.deadline;
        if !member.initialised {
            if is_late {
                self.fail_silent(node);
            }
        } else if !std::mem::replace(&mut starting.greeted, true) {
            starting.deadline = now() + self.program.patience;
            self.greet(node, &mut Vec::new());
            self.welcome(node);
        } else if !member.greeting_pending || is_late {
            member.greeting_pending = false;
            let starting = member.starting.take();
            for line in starting.into_iter().flat_map(|starting| starting.held) {
                self.hand_over(node, &line, &mut Vec::new());
            }
        }
    }
}
