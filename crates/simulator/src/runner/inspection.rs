//! Observes what replicas hold when they accept writes.
//!
//! Each node gets a client of its own, the inspector, which reads the key directly before and after a write. These
//! three requests bypass the network, so that no other message or timer comes between them. If the node does not
//! respond to the first read at once, that read and the write continue as ordinary operations. The node's own
//! work takes no time meanwhile, or no store that writes a file would respond at once.

use sibcheck_checkers::history::{OpId, Status};

use super::{Alarm, Runner, Work, index};
use crate::{
    nodes::{Nodes, Output, PeerNetwork},
    plans::{PlanStep, Time},
    simulation::{Address, Nanos},
    workloads::{Channels, Clients, Inspection, ReplicaObserver, Workload},
};

/// The minimum time between inspections of one node, which might otherwise give two writes the same timestamp.
const MIN_INTERVAL: Nanos = Nanos::from_micros(10);

impl<W: Workload, N: Nodes> Runner<'_, W, N> {
    /// Handles the next step of a client, if that is to be inspected. Returns false if the step has yet to begin.
    pub(super) fn begin_inspected(&mut self, client: usize) -> bool {
        let Work::Plan {
            client: steps,
            next,
        } = self.clients[client].work
        else {
            return false;
        };
        let step = &self.plan.clients[steps][next];
        let Ok(act) = step.act.try_into() else {
            return false;
        };
        let Some(read) = self.client_state.inspecting_read(act) else {
            return false;
        };
        // In real time and in batches, nodes do not handle one message at a time.
        if self.plan.time == Time::Real || self.plan.network.together_ns > Nanos::ZERO {
            return false;
        }
        let inspector = match self.reserve_inspector(step.node, (steps, next)) {
            Ok(inspector) => inspector,
            Err(later) => {
                self.cluster
                    .simulation
                    .set_alarm(later, Alarm::Invoke(index(client)).pack());
                return true;
            }
        };
        self.set_instant_work(step.node, true);
        let before = self
            .read_directly(inspector, step, read)
            .filter(|_| self.cluster.simulation.is_running(step.node));
        if let Some(before) = before {
            self.clients[client].work = Work::Plan {
                client: steps,
                next: next + 1,
            };
            let (write, response) = self.invoke_directly(client, step, act);
            self.flush(step.node);
            self.sync_with_nodes();
            let inspection = Inspection {
                before,
                after: self.read_directly(inspector, step, read),
                responded_at_once: response.is_some(),
            };
            self.client_state.on_inspection(write, inspection);
        }
        self.set_instant_work(step.node, false);
        before.is_some()
    }

    fn set_instant_work(&mut self, node: u32, is_instant: bool) {
        if self.cluster.simulation.is_running(node)
            && let Some(processes) = self.cluster.nodes.processes_mut()
            && processes.set_instant_work(node, is_instant, &mut self.cluster.out)
        {
            self.flush(node);
            self.sync_with_nodes();
        }
    }

    /// Assigns a step to the inspector of a node, and returns that client, or else the time at which to try again.
    fn reserve_inspector(&mut self, node: u32, step: (usize, usize)) -> Result<usize, Nanos> {
        let now = self.cluster.simulation.now();
        let work = Work::Inspections {
            node,
            latest: now,
            step,
        };
        for (inspector, client) in self.clients.iter_mut().enumerate().rev() {
            if let Work::Inspections {
                node: own, latest, ..
            } = client.work
                && own == node
            {
                if now < latest + MIN_INTERVAL {
                    return Err(latest + MIN_INTERVAL);
                }
                client.work = work;
                return Ok(inspector);
            }
        }
        self.add_client(work);
        Ok(self.clients.len() - 1)
    }

    /// Reads the key of a step at its node. Returns the read if it succeeded at once.
    fn read_directly(&mut self, inspector: usize, step: &PlanStep, read: W::Act) -> Option<OpId> {
        if self.clients[inspector].pending.is_some()
            || !self.cluster.simulation.is_running(step.node)
            || self.cluster.has_failed()
        {
            return None;
        }
        let (op, response) = self.invoke_directly(inspector, step, read);
        let (cluster, mut requests) = self.observed_cluster();
        cluster.report_responses(step.node, &mut requests);
        let response = response.map(|position| self.cluster.out.remove(position));
        self.flush(step.node);
        self.sync_with_nodes();
        if let Some(Output::Send(to, message)) = response {
            self.cluster
                .simulation
                .bypass(Address::Node(step.node), to, &message);
            self.handle_response(self.clients[inspector].identity, message);
        }
        (self.history.operations[op.at()].status == Status::Ok).then_some(op)
    }

    /// Invokes an operation and delivers its request. Also returns the position of the response in the node's output,
    /// which the caller has to flush.
    fn invoke_directly(
        &mut self,
        client: usize,
        step: &PlanStep,
        act: W::Act,
    ) -> (OpId, Option<usize>) {
        let call = self.next_call(client, step.key);
        let invocation = self.client_state.begin(call, act, &self.history.operations);
        let request = self.record_invocation(call, step.node, invocation);
        let message = self.encode_request(call.op, request);
        self.set_timeout(call.op);
        let from = Address::Client(self.clients[client].identity);
        self.cluster
            .simulation
            .bypass(from, Address::Node(step.node), &message);
        let (cluster, mut requests) = self.observed_cluster();
        cluster.deliver(step.node, from, message, &mut requests);
        let is_response = |output: &_| matches!(output, Output::Send(to, _) if *to == from);
        (call.op, self.cluster.out.iter().position(is_response))
    }

    /// How the nodes have shared their state.
    pub(super) fn channels(&self) -> Channels {
        if self.cluster.capabilities.network == PeerNetwork::OwnSockets
            || self.cluster.capabilities.has_side_channel
        {
            Channels::Unknown
        } else if self.nodes_used_services() {
            Channels::Services
        } else if self.plan.nodes == 1 || self.cluster.simulation.traffic().between > 0 {
            Channels::Messages
        } else {
            Channels::Unknown
        }
    }
}
