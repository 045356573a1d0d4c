//! Workloads of plain requests and responses: Maelstrom's, except `lin-kv`, and the transactions that are a task in
//! building a store.
//!
//! Each has one file here (a `Spec`): its requests with their fields, weights and arguments. Its invariants are in a
//! file of `sibcheck_checkers::collections`. Everything else is in this folder, once for all of them.

mod act;
mod broadcast;
mod clients;
mod codec;
mod counters;
mod description;
mod echo;
mod g_set;
mod kafka;
mod micro_ops;
mod mixed;
mod queue;
mod schema;
mod store_tasks;
mod transactions;
mod txn;
mod unique_ids;

pub(crate) use act::MAX_FAULT_DELAY;
pub use act::{Act, Mix};
pub use clients::{Clients, Reply};
pub use codec::Codec;
pub(crate) use counters::signed;
pub use description::Description;
pub use micro_ops::MAX_TXN_LENGTH;
pub use micro_ops::Verb;
pub use schema::Schema;
pub use store_tasks::TYPES as STORE_TASK_REQUESTS;
pub(crate) use store_tasks::decode as decode_response;
pub use txn::{Messages, TransactionOptions};

use std::collections::BTreeMap;

use compact_str::format_compact;
use serde_json::{Map, Value as Json};
use sibcheck_checkers::{
    Claim, History,
    collections::{ANSWERED, Action, CROSS_NODE_READS, Call, Model, NONEMPTY_READS},
    transactions::Level,
};
use sibcheck_stores::Key;

use super::{Script, Topology, Workload};

/// The workloads of plain requests and responses: echoes, ids, collections, counters, logs and transactions.
#[derive(Clone, Copy, Debug)]
pub struct Collections;

/// The content of a client's request.
#[derive(Clone, PartialEq)]
pub struct CallPayload {
    /// The request.
    pub call: Call,
    /// The request's argument; null if it has none. In the tasks of `store_tasks.rs` it is the whole body.
    pub argument: Json,
}

/// Saved traces of in-process stores hold this text, so its names are fixed.
impl std::fmt::Debug for CallPayload {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ask")
            .field("call", &self.call)
            .field("asked", &self.argument)
            .finish()
    }
}

/// A field of a message: its name, its type and its meaning.
type FieldSpec = (&'static str, &'static str, &'static str);

/// A request of a workload.
struct RequestSchema {
    call: Call,
    /// How often clients send the request, in proportion to the others.
    weight: u64,
    /// The request's fields. The argument is the content of the only one, or else an object with all of them.
    request_fields: &'static [FieldSpec],
    /// The response field that holds the result, if there is one.
    response_field: Option<FieldSpec>,
}

/// Builds the body of a topology request from the names of all nodes and the topology.
type TopologyRequest = fn(&[&str], Topology) -> Map<String, Json>;

/// A workload.
struct Spec {
    requests: &'static [RequestSchema],
    /// The request that observes the whole state: it is sent to every node at the end.
    final_read: Call,
    /// The number of nodes that a program gets by default.
    nodes: u32,
    /// Whether clients use several keys.
    has_keys: bool,
    /// Whether unusual values are sent, too.
    sends_unusual_values: bool,
    /// Computes the argument of a request; `None` if the client has nothing to request.
    argument: fn(&RequestState<'_>) -> Option<Json>,
    /// The topology request that every node gets after it has started.
    topology_request: Option<TopologyRequest>,
    /// Requests that a fresh node of this workload responds to.
    probe: fn() -> Vec<Json>,
    /// Whether a response to a probe can only come from such a node.
    accepts_probe_response: fn(&Json) -> bool,
}

/// The state that a client computes a request's argument from.
struct RequestState<'m> {
    call: Call,
    key: &'m str,
    /// The keys that the request names, beginning with `key`.
    named_keys: &'m [&'m str],
    /// The request's value in the plan.
    value: &'m Json,
    /// For each log, the offset after the last one that the client has polled.
    next_offsets: &'m BTreeMap<String, u64>,
    /// For each log, the greatest offset that any client has committed.
    committed: &'m BTreeMap<String, u64>,
}

/// Returns the plan's value as the argument of a write, and null for other requests.
#[expect(clippy::unnecessary_wraps, reason = "it is a workload's `argument`")]
fn write_argument(state: &RequestState<'_>) -> Option<Json> {
    Some(if state.call.is_write() {
        state.value.clone()
    } else {
        Json::Null
    })
}

fn spec(model: Model) -> &'static Spec {
    match model {
        Model::Echo => &echo::SPEC,
        Model::UniqueIds => &unique_ids::SPEC,
        Model::Broadcast => &broadcast::SPEC,
        Model::GSet => &g_set::SPEC,
        Model::GCounter => &counters::G_COUNTER,
        Model::PnCounter => &counters::PN_COUNTER,
        Model::Kafka => &kafka::SPEC,
        Model::Transactions => &transactions::SPEC,
        Model::Queue => &queue::SPEC,
    }
}

impl Spec {
    fn request(&self, call: Call) -> Option<&RequestSchema> {
        self.requests.iter().find(|request| request.call == call)
    }

    /// Returns the request with which clients write.
    fn write_call(&self) -> Call {
        self.requests
            .first()
            .map_or(self.final_read, |request| request.call)
    }

    /// Whether clients can read what others have written.
    fn has_reads(&self) -> bool {
        !self.final_read.is_write()
    }
}

/// The schema of in-process stores.
const IN_PROCESS: Schema = Schema::of(Model::Transactions);

impl Workload for Collections {
    type Object = Action;
    type Act = Act;
    type Payload = CallPayload;
    type Reply = Reply;
    type Behaviour = Model;
    type Schema = Schema;
    type Clients = Clients;
    type ActGenerator = Mix;
    type Codec<'p> = Codec;

    fn as_calls(history: &History<Action>) -> Option<&History<Action>> {
        Some(history)
    }

    fn claims(nodes: u32) -> Vec<Claim> {
        Self::claims_of(&IN_PROCESS, nodes)
    }

    fn in_process_schema() -> Option<Schema> {
        Some(IN_PROCESS)
    }

    fn claims_of(schema: &Schema, _nodes: u32) -> Vec<Claim> {
        let is_maelstrom = schema
            .transactions
            .is_some_and(TransactionOptions::is_maelstrom);
        match schema.transactions.map(TransactionOptions::level) {
            // Under any weaker level a node may lag behind the others.
            Some(level) if level != Some(Level::STRICT_SERIALIZABLE) => vec![Claim::Eventual],
            // A plan that was drawn without a level keeps its claim when it gets one.
            _ if is_maelstrom => vec![Claim::Linearizable, Claim::Eventual],
            _ => schema.model.claims().to_vec(),
        }
    }

    fn plain_key(at: usize) -> Key {
        format_compact!("k{}", at + 1).into()
    }

    /// Maelstrom's values are whole numbers.
    fn plain_value(at: usize, _for_program: bool) -> Json {
        (at + 1).into()
    }

    fn wanted(schema: Option<&Schema>, nodes: u32) -> Vec<(&'static str, &'static str)> {
        let mut wanted = vec![(ANSWERED, "no request was answered")];
        if spec(schema.unwrap_or(&IN_PROCESS).model).has_reads() {
            wanted.push((NONEMPTY_READS, "no read returned anything"));
            if nodes > 1 {
                let what = "nothing was read at another node than it was sent to";
                wanted.push((CROSS_NODE_READS, what));
            }
        }
        wanted
    }

    /// Every request once, in the order in which they are listed.
    fn demand_scripts(schema: &Schema, nodes: u32) -> Vec<(&'static str, Script<Act>)> {
        if let Some(options) = schema.transactions {
            return transactions::demand_scripts(options, nodes);
        }
        let spec = spec(schema.model);
        let add_each_request = |mut script: Script<Act>, node| {
            for request in schema.requests() {
                let value = script.value();
                script = script.act(node, 0, Act::of(request.call, value));
            }
            script
        };
        let mut scripts = vec![(
            "every request is answered rightly",
            add_each_request(Script::default(), 0),
        )];
        if nodes > 1 && spec.has_reads() {
            let what = "what was sent to any node is shown by all in the end";
            scripts.push((what, (0..nodes).fold(Script::default(), add_each_request)));
        }
        scripts
    }
}
