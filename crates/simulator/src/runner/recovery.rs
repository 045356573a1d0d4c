//! Checks that a store serves while no fault is in place.
//!
//! After the final reads, a client writes a new key, and reads until it gets that write back. It tries the nodes in turn, for as
//! long as a run may settle, and a program also gets the [long wait](super::long_wait). These operations join the
//! history only if they violate its claim, and stay in the trace only if they did not succeed.
//! So a run that recovers is recorded exactly as it is without this step.

use std::{collections::BTreeSet, fmt};

use sibcheck_base::outside::Outside;
use sibcheck_checkers::history::{Actions as _, FaultKind, FaultRecord, Status};
use sibcheck_stores::Key;

use super::{Alarm, LongWait, Run, RunStage, Runner, Work, index};
use crate::{
    facts::Fact,
    nodes::Nodes,
    plans::{Guarantee, Time},
    simulation::Nanos,
    workloads::{Act, Call, Clients, Schema as _, Workload, with_schema},
};

/// The most pauses between attempts that fit into the time for recovery.
const PAUSES: u64 = 30;

/// The fewest attempts at each node, however long they take.
const MIN_ATTEMPTS: u32 = 2;

/// The least time for a first success in virtual time. No response has shown yet how long an election takes in this run.
const MIN_WAIT_FOR_SERVICE: Nanos = Nanos::from_millis(60_000);

/// How a store has failed to serve, although no fault was in place and it had time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stall {
    /// It served before its faults, and not after them.
    AfterFaults,
    /// No fault had an effect, and no request succeeded.
    FromStart,
    /// No fault had an effect, and a node never responded to a request. This clause names both.
    Unanswered(String),
}

impl Stall {
    /// Its name in progress lines and in the marks of known bugs.
    pub const fn label(&self) -> &'static str {
        match self {
            Self::AfterFaults => "no recovery",
            Self::FromStart => "no service",
            Self::Unanswered(_) => "no response",
        }
    }
}

impl fmt::Display for Stall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AfterFaults => f.write_str(
                "No recovery: after all faults had healed, no node served a write of a new key and a read that returned it\n\
                 writes had succeeded before; look for a state that a fault enters, and that nothing leaves",
            ),
            Self::FromStart => f.write_str(
                "No service: no request of a run succeeded, although no fault had an effect\n\
                 other runs did serve; look for a start that can fail and is not repeated, such as an election",
            ),
            Self::Unanswered(request) => write!(
                f,
                "No response: {}, although no fault had an effect\n\
                 others of that type got a response; respond to every request, if only with an error",
                Outside(request)
            ),
        }
    }
}

/// What the attempts of the step have shown.
#[derive(Default)]
struct Attempts {
    /// Whether a read returned the write.
    has_returned: bool,
    /// Whether a read succeeded without returning it.
    has_missed: bool,
}

impl<W: Workload, N: Nodes> Runner<'_, W, N> {
    /// Makes the step after a finished run if that applies, and adds the result to the run.
    pub(super) fn check_recovery(&mut self, run: &mut Run) {
        let is_finished = run.first_final_read < self.history.operations.len()
            && !self.cluster.has_failed()
            && !self.is_hung();
        if !self.cluster.capabilities.fault_rules.checks_recovery || !is_finished {
            return;
        }
        let is_undisturbed = self.cluster.nodes.processes().is_some()
            && self.history.faults.iter().all(had_no_effect);
        let stall = if is_undisturbed && !self.has_served() {
            // Without a promise, that counts only beside other runs that serve.
            if self.plan.is_scenario() && self.plan.setup.assumes.contains(&Guarantee::Recovery) {
                return;
            }
            Stall::FromStart
        } else if is_undisturbed && let Some(request) = self.unanswered_request() {
            Stall::Unanswered(request)
        } else if self.must_recover() {
            Stall::AfterFaults
        } else {
            return;
        };
        let needed_wait = self.needed_wait;
        let operations = self.history.operations.len();
        let keys = self.history.keys.len();
        let clients = self.history.clients.len();
        let events = self.cluster.simulation.trace_length();
        if let Some(processes) = self.cluster.nodes.processes_mut() {
            processes.end_plan();
        }
        let stall = if let Stall::Unanswered(_) = stall {
            let mut wait = LongWait::new(self.mark());
            self.pause(self.time_to_recover());
            while self.unanswered_request().is_some() && self.pause_longer(&mut wait) {}
            self.unanswered_request().map(Stall::Unanswered)
        } else {
            let Some(write) = self.repeatable_write(run, stall == Stall::AfterFaults) else {
                return;
            };
            let attempts = self.write_and_read_back(write);
            if !attempts.has_returned {
                self.needed_wait = needed_wait;
            }
            if attempts.has_missed && self.is_violated_from(operations) {
                return self.keep_operations(run);
            }
            if stall == Stall::FromStart {
                (!self.has_served()).then_some(stall)
            } else {
                run.facts.note(Fact::Recovered, attempts.has_returned);
                (!attempts.has_returned).then_some(stall)
            }
        };
        self.history.operations.truncate(operations);
        self.history.keys.truncate(keys);
        run.ends_in_recovery = self.cluster.has_failed();
        // A run that has reached its limit of events shows nothing.
        if self.cost() < self.max_events {
            run.stall = stall;
        }
        if run.stall.is_some() || run.ends_in_recovery {
            run.facts.note(Fact::NotRecovered, true);
            self.needed_wait = needed_wait;
        } else {
            self.history.clients.truncate(clients);
            self.cluster.simulation.truncate_trace(events);
        }
    }

    fn has_served(&self) -> bool {
        let mut operations = self.history.operations.iter();
        operations.any(|operation| operation.status == Status::Ok)
    }

    /// Describes a request that has had no response, although nothing can have held it up.
    fn unanswered_request(&self) -> Option<String> {
        let processes = self.cluster.nodes.processes()?;
        if self.plan.nodes == 1 {
            return processes.unanswered_request(&|_| true);
        }
        let owed = self.requests_owed_a_response();
        processes.unanswered_request(&|request| owed.contains(&request))
    }

    /// The operations that a cluster has to answer: those after its first success, on a healthy network. Nodes that need a quorum
    /// may block each other, so they owe a response only to a scenario's request that overlaps no other.
    fn requests_owed_a_response(&self) -> BTreeSet<u32> {
        let mut owed = BTreeSet::new();
        if !self.plan.has_healthy_network() {
            return owed;
        }
        let operations = &self.history.operations;
        let successes = operations.iter().filter(|each| each.status == Status::Ok);
        let first_success = successes.filter_map(|each| each.completed).min();
        let mut busy_until = 0;
        for (at, operation) in operations.iter().enumerate() {
            let end = operation
                .completed
                .unwrap_or(operation.invoked + self.plan.timeout_ns.0);
            let is_alone = busy_until <= operation.invoked
                && operations
                    .get(at + 1)
                    .is_none_or(|next| end <= next.invoked);
            busy_until = busy_until.max(end);
            let is_free = self.cluster.capabilities.fault_rules.needs_no_quorum
                || self.plan.is_scenario() && is_alone;
            if is_free && first_success.is_some_and(|time| time <= operation.invoked) {
                owed.insert(index(at));
            }
        }
        owed
    }

    /// Whether a run has served a read, and had faults from all of which a correct store recovers by itself.
    fn must_recover(&self) -> bool {
        let faults = || self.history.faults.iter().map(|fault| &fault.kind);
        // A store may have lost its only copy, or may wait until its clock has caught up.
        let is_lasting = |kind: &FaultKind| {
            matches!(
                kind,
                FaultKind::DiskLoss(_) | FaultKind::OldDisk(_) | FaultKind::Clock { .. }
            )
        };
        let mut operations = self.history.operations.iter();
        operations.any(|operation| operation.status == Status::Ok && !operation.action.is_write())
            && !self.internal.is_damaged
            && faults().any(|kind| {
                !matches!(
                    kind,
                    FaultKind::Reorder | FaultKind::DiskError(_) | FaultKind::Action(_)
                )
            })
            && !faults().any(is_lasting)
    }

    /// The act of the first write that can be repeated on another key, among the acknowledged ones or among all.
    fn repeatable_write(&self, run: &Run, only_acknowledged: bool) -> Option<Act> {
        let done = run.steps.iter().zip(&self.history.operations);
        done.filter(|(_, operation)| {
            !only_acknowledged || operation.status == Status::Ok && operation.action.is_write()
        })
        .map(|((client, step), _)| self.plan.clients[*client][*step].act)
        .find(|act| plain_write(*act, 0).is_some())
    }

    /// How long a store may take to acknowledge a write, and then to return it.
    fn time_to_recover(&self) -> Nanos {
        let span = self.plan.settle_ns + self.longest_convergence();
        if self.plan.time == Time::Virtual && !self.has_served() {
            return span.max(MIN_WAIT_FOR_SERVICE);
        }
        span
    }

    /// Makes a write like this one, and reads its key until the write is returned or the time is over.
    fn write_and_read_back(&mut self, write: Act) -> Attempts {
        let span = self.time_to_recover();
        let mut deadline = self.cluster.simulation.now() + span;
        let mut min_attempts = MIN_ATTEMPTS * self.plan.nodes;
        // A correct store need not serve while its links are slower than its timeouts.
        self.cluster.simulation.speed_up();
        self.add_client(Work::Recovery);
        let client = self.clients.len() - 1;
        let mut attempts = Attempts::default();
        let mut written = None;
        let mut wait = LongWait::new(self.mark());
        for attempt in 0.. {
            let node = attempt % self.plan.nodes;
            if written.is_none() {
                written = self.write_new_key(client, node, write);
                if written.is_some() {
                    // Under a weak claim, the write may need all of that time to become visible.
                    deadline = self.cluster.simulation.now() + span;
                    min_attempts += attempt;
                    wait = LongWait::new(self.mark());
                }
            }
            if let Some(write) = written
                && let Some(has_returned) = self.read_back(write, node)
            {
                attempts.has_returned = has_returned;
                attempts.has_missed |= !has_returned;
            }
            let is_late = attempt + 1 >= min_attempts && self.cluster.simulation.now() >= deadline;
            if attempts.has_returned || self.stage != RunStage::Done {
                break;
            }
            // After each pause of the long wait, all nodes are tried.
            let is_between_nodes = wait.has_paused && node + 1 < self.plan.nodes;
            if !is_late {
                self.pause(Nanos(span.0 / PAUSES));
            } else if !is_between_nodes && !self.pause_longer(&mut wait) {
                break;
            }
        }
        attempts
    }

    /// Makes the next pause of a long wait. Returns false if that wait or the run is over.
    fn pause_longer(&mut self, wait: &mut LongWait) -> bool {
        let Some(mut limits) = self.wait_limits() else {
            return false;
        };
        // A program that never serves would pay in each run, and is not accused.
        if !self.has_served() {
            limits.longest = Nanos::ZERO;
        }
        match wait.next_pause(limits, self.mark()) {
            Ok(pause) => {
                self.announce_long_wait();
                self.pause(pause);
                self.needed_wait = self.needed_wait.max(wait.span(self.mark()));
                self.stage == RunStage::Done
            }
            Err(failed) => {
                self.failed_wait = Some(failed);
                false
            }
        }
    }

    /// Lets the nodes run without any request.
    fn pause(&mut self, span: Nanos) {
        let resume = self.cluster.simulation.now() + span;
        self.cluster
            .simulation
            .set_alarm(resume, Alarm::Settled.pack());
        self.stage = RunStage::Recovery;
        self.handle_events();
    }

    /// Writes a key that no operation has used, and returns the call if it succeeds. An earlier attempt may have left a lock on its own.
    fn write_new_key(&mut self, client: usize, node: u32, write: Act) -> Option<Call> {
        let name = self.unused_key()?;
        let has_keys = self.plan.has_keys();
        // A set or a counter is a single object.
        let key = if has_keys {
            index(self.history.keys.len())
        } else {
            0
        };
        let act = plain_write(write, key)?.try_into().ok()?;
        let act = self.client_state.prepare_write(&name, act);
        if has_keys {
            self.history.keys.push(name);
        }
        let call = self.next_call(client, key);
        let invocation = self.client_state.begin(call, act, &self.history.operations);
        self.succeeds(|runner| runner.invoke(call, node, invocation))
            .then_some(call)
    }

    /// Reads the key of a write, and returns whether the result has that write; `None` if the read did not succeed.
    fn read_back(&mut self, write: Call, node: u32) -> Option<bool> {
        let call = self.next_call(write.client, write.key);
        let invocation = self.client_state.final_read(call);
        self.succeeds(|runner| runner.invoke(call, node, invocation))
            .then(|| self.client_state.returns_write(&self.history, write))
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

    /// Whether the history violates its claim, and would not without the operations from this position on. None of its reads
    /// counts as final here, since the cluster has not settled after the write.
    fn is_violated_from(&mut self, first: usize) -> bool {
        if !self.detect_safety_violation() {
            return false;
        }
        let later = self.history.operations.split_off(first);
        let was_violated = self.detect_safety_violation();
        self.history.operations.extend(later);
        !was_violated
    }

    /// Leaves the operations of the step in the history. Like any run that a violation has ended, it then has no final reads.
    fn keep_operations(&mut self, run: &mut Run) {
        self.client_state
            .demote_final_reads(&mut self.history.operations);
        self.history.tables = self.client_state.tables();
        run.first_final_read = self.history.operations.len();
        run.ends_in_recovery = true;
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

/// Whether a fault has changed nothing. One that hits a node may have lost a request, which no record shows.
fn had_no_effect(fault: &FaultRecord) -> bool {
    let is_of_network = matches!(
        fault.kind,
        FaultKind::Reorder
            | FaultKind::Loss
            | FaultKind::ClientLoss
            | FaultKind::ServiceLoss
            | FaultKind::Duplicate
            | FaultKind::Partition(_)
    );
    is_of_network && !fault.may_have_affected()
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
