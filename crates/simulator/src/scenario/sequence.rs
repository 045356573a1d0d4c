//! Schedules a fixed sequence of requests and faults as the plan of a scenario.
//!
//! The clock of a scenario stands still while a request is in flight or a node starts, so no time has to be estimated.

use crate::{
    plans::{Act, Plan, PlanStep},
    simulation::{Fault, FaultKind, Nanos},
};

/// The time from the end of a step to the next one.
pub(super) const PAUSE: Nanos = crate::plans::SCENARIO_PAUSE;

/// A request of a sequence.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    /// The position of its client.
    pub client: usize,
    /// The position of the node that gets it.
    pub node: u32,
    /// The position of its key.
    pub key: u32,
    /// What the client does.
    pub act: Act,
}

/// A plan that grows step by step. What is added at one time begins together.
#[derive(Clone, Debug)]
pub struct Sequence {
    pub(super) plan: Plan,
    /// The time of the latest step.
    pub(super) now: Nanos,
    /// The time of each client's latest step.
    latest: Vec<Nanos>,
}

impl Sequence {
    /// Begins a sequence at this time. It has the nodes, the network, the keys and the values of a plan, but none of its steps.
    pub fn new(mut plan: Plan, start: Nanos) -> Self {
        (plan.clients, plan.faults) = (Vec::new(), Vec::new());
        Self {
            plan,
            now: start,
            latest: Vec::new(),
        }
    }

    /// Its plan so far.
    pub const fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Lets time pass.
    pub fn wait(&mut self, span: Nanos) {
        self.now = self.now + span;
    }

    /// Adds requests of different clients, which begin together when all earlier steps have ended.
    pub fn send(&mut self, calls: impl IntoIterator<Item = Call>) {
        self.wait(PAUSE);
        for call in calls {
            self.add_call(call, false);
        }
    }

    /// Adds a request at the time of the latest step. With `nowait`, the next step does not wait for its response.
    pub(super) fn add_call(&mut self, call: Call, nowait: bool) {
        let clients = self.latest.len().max(call.client + 1);
        self.latest.resize(clients, Nanos::ZERO);
        self.plan.clients.resize(clients, Vec::new());
        let previous = std::mem::replace(&mut self.latest[call.client], self.now);
        self.plan.clients[call.client].push(PlanStep {
            think_ns: self.now.since(previous),
            node: call.node,
            key: call.key,
            act: call.act,
            nowait,
        });
    }

    /// Adds faults that begin together when all earlier steps have ended, and last for this long. The next steps do not wait.
    pub fn inject(&mut self, faults: impl IntoIterator<Item = FaultKind>, length: Nanos) {
        self.wait(PAUSE);
        self.plan
            .faults
            .extend(faults.into_iter().map(|what| Fault {
                what,
                begin_ns: self.now,
                end_ns: self.now + length,
            }));
    }

    /// Ends the sequence with all its faults, and returns its plan.
    pub fn finish(mut self) -> Plan {
        self.wait(PAUSE);
        self.plan.scenario_ns = Some(self.now);
        for fault in &mut self.plan.faults {
            fault.end_ns = fault.end_ns.min(self.now);
        }
        self.plan
    }
}
