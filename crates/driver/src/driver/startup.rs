//! Starts nodes as Maelstrom does: all get their `init` before any response is awaited, then all get the workload's
//! greeting (a setup request such as `topology`), and clients begin when every node has responded to both.
//!
//! The simulated network does not run meanwhile. If a node waits for a service or for a peer before it responds, the
//! message is delivered directly. If it waits for the lock of a file, the others go on, since one of them may hold it.
//! All other output stays in the node's outbox until the run begins.

use std::{ops::Range, thread, time::Duration};

use serde_json::{Value as Json, json};
use sibcheck_process::{ExternalError, Process, WaitOutcome, await_startup};
use sibcheck_simulator::{
    nodes::{Nodes as _, Output},
    simulation::{Address, Nanos},
};

use super::{External, INITIATOR, Member, Packet, PendingStart, transport::init_body};

/// The real time between two checks of a starting node.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The shortest timeout for the response to `init` in virtual time, where waiting costs little.
const MIN_VIRTUAL_INIT_TIMEOUT: Duration = Duration::from_mins(1);

/// The timeout for the response to the greeting, in virtual time. A node that never responds is still checked.
const GREETING_TIMEOUT: Duration = Duration::from_secs(5);

/// After this much virtual time without a response to `init`, a restarted node is taken to wait for its peers.
const SOLITARY_START: Duration = Duration::from_millis(100);

/// The maximum number of rounds of direct delivery. A program may repeat a message forever.
const MAX_RELAYS: u32 = 10_000;

impl External {
    /// Starts these nodes and waits until they are ready. It does not wait for a restart in real time or of a server, which may
    /// need the other nodes.
    pub(super) fn launch(
        &mut self,
        nodes: &Range<u32>,
        is_restart: bool,
    ) -> Result<(), ExternalError> {
        // All processes start in parallel, as some languages start slowly.
        nodes.clone().try_for_each(|node| self.spawn(node))?;
        let traced = self.time.simulated().is_some();
        let starting = &mut self.members[nodes.start as usize..nodes.end as usize];
        for member in &mut *starting {
            member.has_restarted |= is_restart;
        }
        // Servers share a PID namespace, so they start one by one to get the same ids in every run.
        if traced && !self.transport.is_relayed() {
            let processes = starting.iter_mut().flat_map(|member| &mut member.process);
            await_startup(processes, self.program.startup_timeout)?;
        }
        self.set_idle_at_locks(nodes, traced && nodes.len() > 1);
        for node in nodes.clone() {
            self.send_init(node)?;
        }
        let node = nodes.start;
        if is_restart && (self.time.is_real() || self.transport.is_relayed()) {
            self.start_in_background(node, false);
            return Ok(());
        }
        // Only a limit promises a node that any peer is up.
        if is_restart
            && traced
            && self.fault_rules.max_down.is_some()
            && self.await_ready(nodes, SOLITARY_START).is_some()
        {
            self.start_in_background(node, true);
            return Ok(());
        }
        if let Some(silent) = self.await_ready(nodes, self.init_timeout()) {
            self.fail_init_timeout(silent);
        }
        self.set_idle_at_locks(nodes, false);
        for node in nodes.clone() {
            self.members[node as usize].needs_settling = !self.time.is_real();
            self.with_outbox(node, |this, out| {
                if this.failure.is_none() {
                    this.end_burst(node, out);
                }
                this.send_greeting(node, out);
            });
        }
        self.await_ready(
            nodes,
            if traced {
                GREETING_TIMEOUT
            } else {
                self.program.response_timeout
            },
        );
        for node in nodes.clone() {
            self.members[node as usize].greeting_pending = false;
            self.with_outbox(node, |this, out| this.send_service_responses(node, out));
            let member = &mut self.members[node as usize];
            let Some(process) = &mut member.process else {
                continue;
            };
            // A real cluster is older than the kernel's delay of writeback.
            if !is_restart {
                process.sync_files();
            }
            if member.paused {
                process.pause()?;
            }
        }
        Ok(())
    }

    /// See [`Process::set_idle_at_locks`].
    fn set_idle_at_locks(&mut self, nodes: &Range<u32>, is_idle: bool) {
        for member in &mut self.members[nodes.start as usize..nodes.end as usize] {
            if let Some(process) = &mut member.process {
                process.set_idle_at_locks(is_idle);
            }
        }
    }

    /// Whether a starting node waits for the lock of a file.
    fn is_locked_out(&self, node: u32) -> bool {
        let process = self.members[node as usize].process.as_ref();
        process.is_some_and(Process::is_locked_out)
    }

    /// Lets a moment pass while a node waits for a lock, and returns its length. Virtual time is no faster than real time
    /// meanwhile, since the holder may be a process outside the run.
    fn pass_moment(&mut self, nodes: &Range<u32>) -> Duration {
        let began = self.time.now();
        if !self.fire_next(nodes, began + POLL_INTERVAL)
            && let Some(time) = self.time.simulated_mut()
        {
            time.now += POLL_INTERVAL;
        }
        let moment = self.time.now().saturating_sub(began);
        thread::sleep(moment);
        moment
    }

    /// How long a node may take to respond to `init`, on the run's clock.
    fn init_timeout(&self) -> Duration {
        if self.time.simulated().is_some() && !self.transport.is_relayed() {
            self.program.startup_timeout.max(MIN_VIRTUAL_INIT_TIMEOUT)
        } else {
            self.program.startup_timeout
        }
    }

    /// Lets the run go on while a restarted node handles its `init`.
    fn start_in_background(&mut self, node: u32, hears_peers: bool) {
        self.members[node as usize].starting = Some(PendingStart {
            deadline: self.time.now() + self.init_timeout(),
            greeted: false,
            hears_peers,
            held: Vec::new(),
        });
        self.with_outbox(node, |this, out| this.end_burst(node, out));
        if self.time.simulated().is_some() && self.members[node as usize].paused {
            self.set_paused(node, true);
        }
    }

    /// Lets the timeout of such a node begin at a time of the simulation. In real time, no faults overlap.
    pub(super) fn postpone_init_timeout(&mut self, node: u32, from: Nanos) {
        let timeout = self.init_timeout();
        if let Some(time) = self.time.simulated()
            && let Some(starting) = &mut self.members[node as usize].starting
        {
            starting.deadline = time.now + Duration::from_nanos(from.since(time.get()).0) + timeout;
        }
    }

    fn send_init(&mut self, node: u32) -> Result<(), ExternalError> {
        let name = &self.names[node as usize];
        let timeout = self.busy_timeout();
        let body = init_body(name, &self.names, self.transport.namespaces());
        let init = json!({"src": INITIATOR, "dest": name, "body": body}).to_string();
        self.record_startup(node, None, Packet::of_line(&init));
        let member = &mut self.members[node as usize];
        let Some(process) = member.process.as_mut() else {
            return Ok(());
        };
        process.set_idle_timeout(timeout);
        member.needs_settling = process.is_traced();
        let mut lines = Vec::new();
        let sent = process.send(&self.ids.stamp(&init), &mut lines);
        self.with_outbox(node, |this, out| {
            this.route_output(node, &lines, sent.is_err(), out);
        });
        sent
    }

    /// Sends a node the workload's greeting, if it has one.
    fn send_greeting(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        if let Some(mut body) = self.greeting.clone().filter(|_| self.failure.is_none()) {
            body.insert("msg_id".into(), 2.into());
            let name = &self.names[node as usize];
            let line =
                json!({"src": INITIATOR, "dest": name, "body": Json::Object(body)}).to_string();
            self.record_startup(node, None, Packet::of_line(&line));
            self.members[node as usize].greeting_pending = true;
            self.send_line(node, &line, out);
        }
    }

    /// Calls `action` with the node's outbox as its output buffer.
    fn with_outbox<T>(
        &mut self,
        node: u32,
        action: impl FnOnce(&mut Self, &mut Vec<Output<Packet>>) -> T,
    ) -> T {
        let mut outbox = std::mem::take(&mut self.members[node as usize].outbox);
        let result = action(self, &mut outbox);
        self.members[node as usize].outbox = outbox;
        result
    }

    /// Lets these nodes run until all are ready or one fails. Returns a node that is not ready after `timeout` on its
    /// clock.
    fn await_ready(&mut self, nodes: &Range<u32>, timeout: Duration) -> Option<u32> {
        let deadline = self.time.simulated().map(|time| time.now + timeout);
        // In real time each node has the whole timeout: many nodes share few processors.
        let mut awaited = nodes.start;
        let mut left = timeout;
        let mut left_for_locks = self.program.startup_timeout;
        let mut relays = 0;
        loop {
            for node in nodes.clone() {
                self.members[node as usize].needs_settling |= self.is_locked_out(node);
                // A node that is still busy with its start is awaited again, until its startup timeout.
                while self.members[node as usize].needs_settling && self.failure.is_none() {
                    self.with_outbox(node, |this, out| this.end_burst(node, out));
                }
            }
            let mut pending = nodes.clone().filter(|node| {
                let member = &self.members[*node as usize];
                member.process.is_some() && !member.is_ready()
            });
            let node = pending.next()?;
            if self.failure.is_some() {
                return None;
            }
            if std::mem::replace(&mut awaited, node) != node {
                left = timeout;
            }
            let waited = match deadline {
                Some(_) => WaitOutcome::Silent,
                None => self.poll(nodes, node, POLL_INTERVAL.min(left)),
            };
            let is_ready = self.members[node as usize].is_ready();
            if is_ready || waited != WaitOutcome::Busy && relays < MAX_RELAYS && self.relay(nodes) {
                relays += 1;
                continue;
            }
            let may_continue = match deadline {
                Some(_) if nodes.clone().any(|node| self.is_locked_out(node)) => {
                    left_for_locks = left_for_locks.saturating_sub(self.pass_moment(nodes));
                    !left_for_locks.is_zero()
                }
                Some(deadline) => self.fire_next(nodes, deadline),
                None => waited != WaitOutcome::ForEver && !left.is_zero(),
            };
            if !may_continue {
                return self.failure.is_none().then_some(node);
            }
            left = left.saturating_sub(POLL_INTERVAL);
        }
    }

    /// Waits up to `timeout` of real time for a node, and for the others if only they can unblock it.
    fn poll(&mut self, nodes: &Range<u32>, node: u32, timeout: Duration) -> WaitOutcome {
        let mut waited =
            self.with_outbox(node, |this, out| this.wait_for_output(node, timeout, out));
        if waited == WaitOutcome::Busy || self.members[node as usize].is_ready() {
            return waited;
        }
        for other in nodes.clone().filter(|other| *other != node) {
            let timeout = if waited == WaitOutcome::ForEver {
                timeout
            } else {
                Duration::ZERO
            };
            if self.with_outbox(other, |this, out| this.wait_for_output(other, timeout, out))
                != WaitOutcome::ForEver
            {
                waited = WaitOutcome::Silent;
            }
        }
        waited
    }

    /// Delivers the messages that these nodes have got from services and from each other. Returns whether there were
    /// any.
    fn relay(&mut self, nodes: &Range<u32>) -> bool {
        let mut any = false;
        for node in nodes.clone() {
            any |= self.with_outbox(node, |this, out| this.send_service_responses(node, out));
        }
        if any {
            return true;
        }
        for from in nodes.clone() {
            let is_local = |output: &mut Output<Packet>| matches!(output, Output::Send(Address::Node(to), _) if nodes.contains(to));
            let Member { outbox, .. } = &mut self.members[from as usize];
            let local: Vec<_> = outbox.extract_if(.., is_local).collect();
            for output in local {
                if let Output::Send(Address::Node(to), message) = output {
                    self.record_startup(to, Some(from), message.clone());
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
        let Some((at, node)) = self
            .next_due(nodes.clone())
            .filter(|(at, _)| *at <= deadline)
        else {
            return false;
        };
        if let Some(time) = self.time.simulated_mut() {
            time.now = time.now.max(at);
        }
        self.with_outbox(node, |this, out| this.wake_up(node, out));
        true
    }

    /// Sends a starting node its queued responses from services. Returns whether there were any.
    fn send_service_responses(&mut self, node: u32, out: &mut Vec<Output<Packet>>) -> bool {
        let responses = std::mem::take(&mut self.members[node as usize].service_responses);
        for line in &responses {
            self.record_startup(node, None, Packet::of_line(line));
            self.send_line(node, line, out);
        }
        !responses.is_empty()
    }

    /// Continues the startup of a node whose restart was not awaited: sends the greeting, and then the messages that were held
    /// back.
    pub(super) fn continue_restart(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        // Taken, since each line that is sent leads here again.
        let Some(mut starting) = self.members[node as usize].starting.take() else {
            return;
        };
        self.send_service_responses(node, out);
        if self.members[node as usize].initialised
            && !std::mem::replace(&mut starting.greeted, true)
        {
            starting.deadline = self.time.now() + self.program.response_timeout;
            self.send_greeting(node, out);
        }
        let member = &mut self.members[node as usize];
        if !member.is_ready() && self.time.now() < starting.deadline {
            member.starting = member.process.is_some().then_some(starting);
        } else if member.initialised {
            member.greeting_pending = false;
            for line in starting.held {
                self.send_line(node, &line, out);
            }
        } else {
            self.fail_init_timeout(node);
        }
    }
}
