//! The interface between the runner and the clients of a workload.

use serde_json::Value as Json;
use sibcheck_checkers::{
    Invariant,
    history::{Actions, Header, History, OpId, Operation, Status},
};
use sibcheck_stores::Key;

use super::{Channels, Dialect, Inspection, RetryTarget, Workload};
use crate::simulation::Nanos;

/// The parameters of a run that clients need.
#[derive(Clone, Copy, Debug)]
pub struct RunSetup<'p> {
    /// The number of nodes.
    pub nodes: u32,
    /// The dialect of the plan, if it is for a program.
    pub dialect: Option<&'p Dialect>,
    /// The keys of the plan.
    pub keys: &'p [Key],
    /// The values of the plan.
    pub values: &'p [Json],
    /// A lower bound on the number of operations in the run.
    pub operations: usize,
    /// Whether the nodes' clocks follow the time of the run.
    pub clocks_agree: bool,
}

/// The client, the key and the number of an operation.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    /// The client's index in the run.
    pub client: usize,
    /// The key's index.
    pub key: u32,
    /// The number that the operation will have.
    pub op: OpId,
}

/// An operation that a client begins: what is recorded, and what is requested.
#[derive(Debug)]
pub struct Invocation<W: Workload> {
    /// The action as it is recorded until the response arrives.
    pub action: W::Object,
    /// The content of the request.
    pub payload: W::Payload,
}

/// What each node can know of the others through the messages delivered so far.
pub trait CausalKnowledge {
    /// Returns the latest time at node `other` that can have causally affected `node`.
    fn latest_known(&self, node: u32, other: u32) -> Option<Nanos>;

    /// Returns the current time.
    fn now(&self) -> Nanos;
}

/// The clients of one run: what they request, what they remember, and what is recorded.
pub trait Clients<W: Workload> {
    /// Creates clients that have seen nothing.
    fn new(setup: RunSetup<'_>, behaviour: W::Behaviour) -> Self;

    /// Adds a key after those of the plan, and returns a write like this one that a read can tell from all earlier writes.
    fn prepare_write(&mut self, _key: &Key, write: W::Act) -> W::Act {
        write
    }

    /// Whether the last operation of a history, a successful read of that key, returns such a write.
    fn returns_write(&mut self, history: &History<W::Object>, write: Call) -> bool;

    /// Returns the next request of an operation that takes several. After the last one, `reply` is that to the whole operation.
    fn follow_up(&mut self, _call: Call, _reply: &mut W::Reply) -> Option<W::Payload> {
        None
    }

    /// Whether a client's latest request is the one that carries out its operation.
    fn is_decisive(&self, _client: usize) -> bool {
        true
    }

    /// Completes the header of the history.
    fn complete_header(&self, header: &mut Header);

    /// Returns the tables that the recorded actions refer to by number.
    fn tables(&mut self) -> <W::Object as Actions>::Tables;

    /// Begins a client's step.
    fn begin(&mut self, call: Call, act: W::Act, log: &[Operation<W::Object>]) -> Invocation<W>;

    /// Begins a client's final read of a key.
    fn final_read(&mut self, call: Call) -> Invocation<W>;

    /// Turns a final read into an ordinary one.
    fn demote_final_read(&mut self, op: OpId, action: &mut W::Object);

    /// Turns all final reads among the first operations of a history into ordinary ones.
    fn demote_final_reads(&mut self, operations: &mut [Operation<W::Object>]) {
        for (at, operation) in operations.iter_mut().enumerate() {
            self.demote_final_read(OpId::new(at), &mut operation.action);
        }
    }

    /// Returns the result of a completed final read, as text that is the same for equal results.
    fn final_read_result(&self, action: &W::Object) -> String;

    /// The invariants that this history violates with its final reads, each with the position of its key if that is known.
    fn violations(&mut self, _history: &History<W::Object>) -> Vec<(Invariant, Option<u32>)> {
        Vec::new()
    }

    /// The invariants that this history violates whatever later reads return.
    fn safety_violations(&mut self, _history: &History<W::Object>) -> Vec<Invariant> {
        Vec::new()
    }

    /// Records the reply to a client's operation and returns its status; `None` if the outcome is indeterminate.
    fn record_reply(
        &mut self,
        call: Call,
        reply: W::Reply,
        action: &mut W::Object,
    ) -> Option<Status>;

    /// Returns where the client retries, if this reply is a redirect of a request that was not executed.
    fn redirect_target(&mut self, _reply: &W::Reply) -> Option<RetryTarget> {
        None
    }

    /// Whether clients retry a request that timed out, because nodes deduplicate it.
    fn retries_after_timeout(&self) -> bool {
        false
    }

    /// Returns the next operation of a client's step after one has ended, if the step has more.
    fn next_in_step(
        &mut self,
        call: Call,
        status: Status,
        log: &[Operation<W::Object>],
    ) -> Option<Invocation<W>>;

    /// Handles an operation whose outcome stays indeterminate. Returns true if the client continues under a new name,
    /// with its state cleared.
    fn on_indeterminate(&mut self, call: Call, action: &W::Object) -> bool;

    /// Returns how often each situation arose that a history does not show, by name.
    fn situations(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }
}

/// Records what the runner sees of replicas, and clients do not. Only workloads whose checker can use that override anything.
pub trait ReplicaObserver<W: Workload> {
    /// Records that the request of an operation has reached its node.
    fn on_request_arrival(
        &mut self,
        _op: OpId,
        _log: &[Operation<W::Object>],
        _knowledge: &impl CausalKnowledge,
    ) {
    }

    /// Records that a node sends a message to the client that waits for this operation.
    fn on_response_sent(&mut self, _op: OpId, _node: u32, _knowledge: &impl CausalKnowledge) {}

    /// Returns the read with which the node is to be inspected around this act, if any.
    fn inspecting_read(&self, _act: W::Act) -> Option<W::Act> {
        None
    }

    /// Records the inspection of a write.
    fn on_inspection(&mut self, _write: OpId, _inspection: Inspection) {}

    /// Adds what was observed of replicas to the history. Called after final reads. Returns whether a node knew of a write
    /// that no message had carried to it.
    fn attach_observations(
        &mut self,
        _history: &mut History<W::Object>,
        _channels: Channels,
    ) -> bool {
        false
    }
}
