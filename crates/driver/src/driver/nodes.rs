//! The interfaces through which a cluster drives the processes of a program.

use serde_json::Value as Json;
use sibcheck_base::{random::stable_hash, time::nanos};
use sibcheck_clocks::Actor;
use sibcheck_process::Process;
use sibcheck_simulator::{
    facts::Fact,
    nodes::{
        Capabilities, FaultEvent, FaultRequest, Grace, NextEvent, NodeFault, NodeStatistics, Nodes,
        Output, PeerNetwork, Processes, Progress, TraceFormat, Usage,
    },
    runner::Shortfall,
    simulation::{Address, Death, Nanos, Packets, Transition},
    with_schema,
    workloads::Schema as _,
};

use super::{External, Packet, Wire, failures, transport::Transport, virtual_time::VirtualTime};

impl Nodes for External {
    type Message = Packet;

    fn capabilities(&self) -> Capabilities {
        Capabilities {
            fault_rules: self.fault_rules,
            network: match self.transport {
                Transport::Pipes => PeerNetwork::Simulated,
                Transport::Routed(_) => PeerNetwork::OwnSockets,
                Transport::Relayed(_) => PeerNetwork::RelayedSockets,
            },
            has_side_channel: self.setup.has_side_channel,
            in_real_time: self.time.is_real(),
            quiet_period: self.quiet_period,
            long_wait: self.long_wait,
        }
    }

    fn name(&self, node: u32) -> Actor {
        self.names[node as usize].clone()
    }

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

    fn set_time(&mut self, now: Nanos) {
        self.storm.set_time(now);
        self.file_operations.on_event(now);
        if let Some(time) = self.time.simulated_mut() {
            time.set(now);
        }
    }

    fn request_id(&self, message: &Packet) -> Option<u32> {
        match &message.wire {
            Wire::Request { request, .. } => Some(*request),
            Wire::Line(_) | Wire::Service { .. } | Wire::Answer { .. } => None,
        }
    }

    fn has_type(&self, message: &Packet, kind: &str) -> bool {
        let Wire::Line(line) = &message.wire else {
            return false;
        };
        serde_json::from_str(line).is_ok_and(|message: Json| message["body"]["type"] == kind)
    }

    fn deliver(
        &mut self,
        node: u32,
        from: Address,
        message: Packet,
        out: &mut Vec<Output<Packet>>,
    ) {
        // What a node sends to itself comes from one of its own timers or handlers.
        if from != Address::Node(node) || message.hop.is_none() {
            self.activity.on_input(node, self.time.now());
        }
        self.deliver_packet(node, message, out);
    }

    fn timer(&mut self, _: u32, _: u32, _: &mut Vec<Output<Packet>>) {}

    fn crash(&mut self, node: u32, death: Death) -> Option<u64> {
        self.kill(node, death)
    }

    fn apply_fault(&mut self, node: u32, fault: NodeFault, out: &mut Vec<Output<Packet>>) {
        match fault {
            NodeFault::Stop => self.shut_down(node, out),
            NodeFault::Upgrade => self.members[node as usize].is_old = false,
            NodeFault::Pause => {
                self.members[node as usize].paused = true;
                self.set_paused(node, true);
            }
            NodeFault::Resume => self.end_pause(node, out),
            NodeFault::BackUp => self.back_up_disk(node),
            NodeFault::ChangeClock { jump_ns, drift_ppm } => {
                if let Some(time) = self.time.simulated_mut() {
                    let clock = time.change_clock(node, jump_ns, drift_ppm);
                    self.push_time(node);
                    if let Some(process) = &mut self.members[node as usize].process {
                        process.set_clock(clock);
                    }
                }
            }
            NodeFault::ChangeMembers(change) => {
                let body = with_schema!(self.program.dialect.schema(), W, schema => {
                    schema.members().map(|members| members.body(change))
                });
                if let Some(body) = body {
                    self.send_as_operator(node, body, out);
                }
            }
            // No dialect has a request for it.
            NodeFault::RemoveMember(_) => {}
        }
    }

    fn take_clock_used(&mut self, node: u32) -> bool {
        let process = self.members[node as usize].process.as_mut();
        process.is_some_and(Process::take_clock_used)
    }

    fn usage(&self) -> Usage {
        self.usage
    }

    fn statistics(&self) -> NodeStatistics {
        let mut facts = self.services.facts();
        facts.note(Fact::Throttled, self.storm.clients_stopped().is_some());
        facts.note(Fact::Slow, self.timed_out);
        facts.note(
            Fact::Preempted,
            self.setup.preempts_threads && self.have_threads(),
        );
        NodeStatistics {
            facts,
            ..NodeStatistics::default()
        }
    }

    fn processes(&self) -> Option<&dyn Processes<Packet>> {
        Some(self)
    }

    fn processes_mut(&mut self) -> Option<&mut dyn Processes<Packet>> {
        Some(self)
    }
}

impl Processes<Packet> for External {
    fn begin(&mut self) {
        self.recorder.begin(Nanos(nanos(self.time.now())));
        self.time.begin();
        for files in &mut self.state_files {
            files.on_begin();
        }
    }

    fn end_plan(&mut self) {
        self.file_operations.end_plan();
    }

    fn has_failed(&self) -> bool {
        self.failure.is_some()
            || self.recorder.has_violation()
            || self.shortfalls.contains(&Shortfall::Backlog)
    }

    fn unanswered_request(&self, counts: &dyn Fn(u32) -> bool) -> Option<String> {
        self.first_unanswered(counts)
    }

    fn used_services(&self) -> bool {
        self.services.requests() > 0
    }

    fn place_annotations(&mut self, position: usize, now: Nanos) {
        self.recorder.place(position, now, self.time.is_real());
    }

    fn advance(&mut self, next: NextEvent) -> Option<Progress<Packet>> {
        if self.time.is_real() {
            self.listen_until(next.at?)
        } else {
            self.run_before(next)
        }
    }

    fn virtual_time(&self) -> Option<Nanos> {
        self.time.simulated().map(VirtualTime::get)
    }

    fn time_limit(&self) -> Option<Nanos> {
        self.storm.clients_stopped().or(self.time_limit)
    }

    fn await_timers(&mut self, changed: bool) -> Option<Grace<Packet>> {
        self.wait_for_gossip(changed)
    }

    fn begin_long_wait(&mut self) {
        if !self.usage.needs_only_verdict {
            self.reprieve = Some(self.program.interrupt.reprieve());
        }
    }

    fn has_timers(&self) -> bool {
        self.time.is_real() || self.next_wake_up().is_some()
    }

    fn set_instant_work(
        &mut self,
        node: u32,
        is_instant: bool,
        out: &mut Vec<Output<Packet>>,
    ) -> bool {
        self.switch_work(node, is_instant, out)
    }

    fn transition(&self, node: u32) -> Option<Transition> {
        self.members[node as usize].transition()
    }

    fn extend_start(&mut self, node: u32, from: Nanos) {
        self.postpone_init_timeout(node, from);
    }

    fn set_crash_point(&mut self, node: u32, at: Option<(u32, Death)>) -> bool {
        self.arm_crash_point(node, at)
    }

    fn take_crashed(&mut self) -> Vec<(u32, Option<u64>)> {
        std::mem::take(&mut self.crashed)
    }

    fn apply_internal_fault(
        &mut self,
        node: u32,
        request: FaultRequest<'_>,
        out: &mut Vec<Output<Packet>>,
    ) {
        self.handle_fault(node, request, out);
    }

    fn take_fault_events(&mut self) -> Vec<FaultEvent> {
        std::mem::take(&mut self.internal.events)
    }

    fn on_loss(&mut self, message: &Packet) {
        if let (Some(sockets), Some(relayed)) = (self.transport.relayed_mut(), &message.relayed) {
            sockets.relay.on_loss(relayed);
        }
    }

    fn take_packets(&mut self, is_urgent: bool) -> Vec<Packets> {
        self.count_packets(is_urgent)
    }

    fn cut_links(&mut self, is_cut: &dyn Fn(u32, u32) -> bool) {
        self.update_routes(is_cut);
    }
}

impl TraceFormat<Packet> for External {
    fn message_text(&self, message: &Packet) -> String {
        message.to_json(&self.names)
    }

    fn message_class(&self, message: &Packet) -> u64 {
        message
            .relayed
            .as_ref()
            .map_or_else(|| message.wire.class(), |relayed| stable_hash(relayed.kind))
    }
}
