//! Checks that a store serves again once all faults have ended.
//!
//! After the final reads, a client writes a new key and reads it back. It tries the nodes in turn, for as long as a run may
//! settle. These operations are no part of the history, and stay in the trace only if they did not succeed. So a run that
//! recovers is recorded exactly as it is without this step.

use sibcheck_checkers::history::{Actions as _, FaultKind, Status};
use sibcheck_stores::Key;

use super::{Alarm, Run, RunStage, Runner, Work, index};
use crate::{
    facts::Fact,
    nodes::Nodes,
    simulation::Nanos,
    workloads::{Act, Clients, Schema as _, Workload, with_schema},
};

/// The most pauses between attempts that fit into the time for recovery.
const PAUSES: u64 = 30;

/// The fewest attempts at each node, however long they take.
const MIN_ATTEMPTS: u32 = 2;

impl Run {
    /// Whether its recovery was checked, and did not succeed.
    pub fn has_not_recovered(&self) -> bool {
        self.facts.has(Fact::NotRecovered) && !self.machine_was_busy
    }
}

impl<W: Workload, N: Nodes<W>> Runner<'_, W, N> {
    /// Checks the recovery of a finished run if that applies, and adds the result to its facts.
    pub(super) fn check_recovery(&mut self, run: &mut Run) {
        if !self.capabilities.fault_rules.checks_recovery || !self.must_recover(run) {
            return;
        }
        let Some(write) = self.acknowledged_write(run) else {
            return;
        };
        let history = &self.history;
        let operations = history.operations.len();
        let keys = history.keys.len();
        let clients = history.clients.len();
        let events = self.simulation.trace_length();
        if let Some(processes) = self.nodes.processes_mut() {
            processes.end_plan();
        }
        let has_recovered = self.serves_again(write);
        self.history.operations.truncate(operations);
        self.history.keys.truncate(keys);
        // A run that has reached its limit of events shows nothing.
        if has_recovered || self.cost() >= self.max_events {
            self.history.clients.truncate(clients);
            self.simulation.truncate_trace(events);
            run.facts.note(Fact::Recovered, has_recovered);
        } else {
            run.facts.note(Fact::NotRecovered, true);
        }
    }

    /// Whether a run has served a read, and had its final reads after faults from all of which a correct store recovers by itself.
    fn must_recover(&self, run: &Run) -> bool {
        let faults = || self.history.faults.iter().map(|fault| &fault.kind);
        // A store may have lost its only copy, or may wait until its clock has caught up.
        let is_lasting = |kind: &FaultKind| {
            matches!(
                kind,
                FaultKind::DiskLoss(_) | FaultKind::OldDisk(_) | FaultKind::Clock { .. }
            )
        };
        let mut operations = self.history.operations.iter();
        run.first_final_read < operations.len()
            && operations
                .any(|operation| operation.status == Status::Ok && !operation.action.is_write())
            && !self.nodes_have_failed()
            && !self.is_hung()
            && !self.internal.is_damaged
            && faults().any(|kind| {
                !matches!(
                    kind,
                    FaultKind::Reorder | FaultKind::DiskError(_) | FaultKind::Action(_)
                )
            })
            && !faults().any(is_lasting)
    }

    /// The act of the first acknowledged write that can be repeated on another key.
    fn acknowledged_write(&self, run: &Run) -> Option<Act> {
        let done = run.steps.iter().zip(&self.history.operations);
        done.filter(|(_, operation)| operation.status == Status::Ok && operation.action.is_write())
            .map(|((client, step), _)| self.plan.clients[*client][*step].act)
            .find(|act| plain_write(*act, 0).is_some())
    }

    /// Whether a write like this one, and then a read of its key, succeed in time.
    fn serves_again(&mut self, write: Act) -> bool {
        let span = self.plan.settle_ns + self.longest_convergence();
        let deadline = self.simulation.now() + span;
        // A correct store need not serve while its links are slower than its timeouts.
        self.simulation.speed_up();
        self.add_client(Work::Recovery);
        let client = self.clients.len() - 1;
        let mut written = None;
        for attempt in 0.. {
            let node = attempt % self.plan.nodes;
            if written.is_none() {
                written = self.write_new_key(client, node, write);
            }
            if written.is_some_and(|key| self.read_key(client, node, key)) {
                return true;
            }
            let is_late =
                attempt + 1 >= MIN_ATTEMPTS * self.plan.nodes && self.simulation.now() >= deadline;
            if is_late || self.stage != RunStage::Done {
                break;
            }
            let resume = self.simulation.now() + Nanos(span.0 / PAUSES);
            self.simulation.set_alarm(resume, Alarm::Settled.pack());
            self.stage = RunStage::Recovery;
            self.handle_events();
        }
        false
    }

    /// Writes a key that no operation has used, and returns it if that succeeds. An earlier attempt may have left a lock on its own.
    fn write_new_key(&mut self, client: usize, node: u32, write: Act) -> Option<u32> {
        let (key, name) = (index(self.history.keys.len()), self.unused_key()?);
        let act = plain_write(write, key)?.try_into().ok()?;
        self.client_state.add_key(&name);
        self.history.keys.push(name);
        let call = self.next_call(client, key);
        let invocation = self.client_state.begin(call, act, &self.history.operations);
        self.succeeds(|runner| runner.invoke(call, node, invocation))
            .then_some(key)
    }

    fn read_key(&mut self, client: usize, node: u32, key: u32) -> bool {
        let call = self.next_call(client, key);
        let invocation = self.client_state.final_read(call);
        self.succeeds(|runner| runner.invoke(call, node, invocation))
    }

    /// Begins an operation, waits for its end, and returns whether it has succeeded.
    fn succeeds(&mut self, begin: impl FnOnce(&mut Self)) -> bool {
        self.stage = RunStage::Recovery;
        begin(self);
        self.handle_events();
        self.history
            .operations
            .last()
            .is_some_and(|operation| operation.status == Status::Ok)
    }

    /// A plain key that the run does not have yet.
    fn unused_key(&self) -> Option<Key> {
        let of_dialect = |at| with_schema!(self.plan.program.as_ref()?.schema(), Own, schema => schema.plain_key(at));
        let known = &self.history.keys;
        let mut keys = (known.len()..=2 * known.len())
            .map(|at| of_dialect(at).unwrap_or_else(|| W::plain_key(at)));
        keys.find(|key| !known.contains(key))
    }
}

/// The write of one value that an act has, for a client that has seen nothing and for this key.
fn plain_write(act: Act, key: u32) -> Option<Act> {
    match act {
        Act::Collections(act) if act.keys().next().is_some() => {
            act.first_write_on(key).map(Act::Collections)
        }
        _ => act.alone().filter(|act| act.values().len() == 1),
    }
}
