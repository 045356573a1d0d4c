//! Tells the workload when a request reaches its node and when the response leaves it, and aims faults at those moments.

use sibcheck_checkers::history::{OpId, Operation};

use super::{Alarm, Client, Runner, SimulatedKnowledge};
use crate::{
    cluster::{Cluster, RequestObserver},
    nodes::Nodes,
    plans::Plan,
    simulation::Simulation,
    workloads::{Act, Clients, ReplicaObserver, Workload, collections},
};

/// The part of a runner that follows its requests through the cluster.
pub(super) struct Requests<'r, W: Workload> {
    plan: &'r Plan,
    clients: &'r [Client<W>],
    client_state: &'r mut W::Clients,
    identity_owners: &'r [u32],
    operation_owners: &'r [u32],
    operations: &'r [Operation<W::Object>],
    steps: &'r [(usize, usize)],
}

/// The client that is still waiting for the response to an operation, given the client of each operation.
pub(super) fn waiting_client<W: Workload>(
    clients: &[Client<W>],
    operation_owners: &[u32],
    op: OpId,
) -> Option<usize> {
    let client = operation_owners[op.at()] as usize;
    let waits = clients.get(client)?.pending == Some(op);
    waits.then_some(client)
}

impl<'a, W: Workload, N: Nodes> Runner<'a, W, N> {
    /// The cluster, and the observer for calls of it.
    #[inline]
    pub(super) fn observed_cluster(&mut self) -> (&mut Cluster<N, &'a mut N>, Requests<'_, W>) {
        let requests = Requests {
            plan: self.plan,
            clients: &self.clients,
            client_state: &mut self.client_state,
            identity_owners: &self.identity_owners,
            operation_owners: &self.operation_owners,
            operations: &self.history.operations,
            steps: &self.steps,
        };
        (&mut self.cluster, requests)
    }
}

impl<W: Workload, M: Clone> RequestObserver<M> for Requests<'_, W> {
    fn expiring_request(&self, alarm: u64) -> Option<u32> {
        let Alarm::Timeout(op) = Alarm::unpack(alarm) else {
            return None;
        };
        waiting_client(self.clients, self.operation_owners, op).map(|_| op.0)
    }

    fn on_request(&mut self, request: u32, node: u32, simulation: &mut Simulation<M>) {
        let op = OpId(request);
        self.client_state
            .on_request_arrival(op, self.operations, &SimulatedKnowledge(simulation));
        let step = self.steps.get(op.at());
        let step = step.map(|(client, step)| &self.plan.clients[*client][*step]);
        if let Some(Act::Collections(collections::Act {
            fault_point: Some(point),
            ..
        })) = step.map(|step| step.act)
        {
            if waiting_client(self.clients, self.operation_owners, op)
                .is_some_and(|client| self.client_state.is_decisive(client))
            {
                simulation.note_commit(node, point);
            }
        } else if step.is_some_and(|step| step.act.alone().is_some()) {
            simulation.note_write(node);
        }
    }

    fn on_response(&mut self, identity: u32, node: u32, simulation: &Simulation<M>) {
        if let Some(owner) = self.identity_owners.get(identity as usize)
            && let Some(client) = self.clients.get(*owner as usize)
            && let Some(op) = client.pending.filter(|_| client.identity == identity)
        {
            self.client_state
                .on_response_sent(op, node, &SimulatedKnowledge(simulation));
        }
    }
}
