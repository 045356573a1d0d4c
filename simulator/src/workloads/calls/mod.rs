//! Workloads whose clients only ask and get an answer: Maelstrom's, except `lin-kv` and those of
//! transactions, and the transactions that are a task of those who build a store.
//!
//! Each has one file here (a `Spec`): its requests with their fields, how often clients make them, and what they ask.
//! What must hold is in a file of `sibcheck_checkers_core::calls`. Everything else is in this folder, once for all of them.

mod act;
mod broadcast;
mod clients;
mod codec;
mod counters;
mod described;
mod echo;
mod g_set;
mod kafka;
mod queue;
mod schema;
mod transactions;
mod unique_ids;

pub use crate::compat::calls::*;
pub use act::{Act, Mix};
pub use clients::{Clients, Reply};
pub use codec::Codec;
pub use described::Description;
pub use schema::Schema;

use std::collections::BTreeMap;

use compact_str::format_compact;
use serde_json::{Map, Value as Json};
use sibcheck_checkers_core::{
    Claim,
    calls::{ANSWERED, Action, Call, ELSEWHERE, Model, RETURNED},
};
use sibcheck_stores::Key;

use super::{Script, Topology, Workload};

/// The workloads whose clients only ask and get an answer.
#[derive(Clone, Copy, Debug)]
pub struct Calls;

/// The content of a client's request.
#[derive(Clone, Debug, PartialEq)]
pub struct Ask {
    /// The request.
    pub call: Call,
    /// Its argument; null if it has none.
    pub asked: Json,
}

/// A field of a message: its name, its type and its meaning.
type FieldWords = (&'static str, &'static str, &'static str);

/// A request of a workload.
struct RequestSchema {
    call: Call,
    /// How often clients make it, in proportion to the others.
    weight: u64,
    /// Its fields. What is asked is the content of the only one, or else an object with all of them.
    asks: &'static [FieldWords],
    /// The field of its answer, if it has one.
    answers: Option<FieldWords>,
}

/// Makes the body of a message from the names of all nodes, and who is beside whom.
type Greeting = fn(&[&str], Topology) -> Map<String, Json>;

/// A workload.
struct Spec {
    requests: &'static [RequestSchema],
    /// The request that shows everything: it is made at every node in the end.
    last: Call,
    /// Whether clients use several keys.
    has_keys: bool,
    /// Whether unusual values are sent, too.
    sends_anything: bool,
    /// The argument of a request; `None` if the client has nothing to ask for.
    argument: fn(&Moment<'_>) -> Option<Json>,
    /// What every node is told when it has started, given the names of all.
    greeting: Option<Greeting>,
    /// Requests that a fresh node of this workload answers.
    probe: fn() -> Vec<Json>,
    /// Whether an answer to one of them can only come from such a node.
    is_spoken: fn(&Json) -> bool,
}

/// What a client knows when it makes a request.
struct Moment<'m> {
    call: Call,
    key: &'m str,
    /// All keys of the run.
    keys: &'m [Key],
    /// The keys that the request names, beginning with `key`.
    named: &'m [&'m str],
    /// The value that the plan gives it.
    value: &'m Json,
    /// For each log, the offset after the last one that the client has polled.
    next: &'m BTreeMap<String, u64>,
    /// For each log, the greatest offset that any client has committed.
    committed: &'m BTreeMap<String, u64>,
}

/// The value itself, for requests that have an argument.
#[expect(clippy::unnecessary_wraps, reason = "it is a workload's `argument`")]
fn value(moment: &Moment<'_>) -> Option<Json> {
    Some(if moment.call.is_write() {
        moment.value.clone()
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
        Model::GCounter => &counters::GROWING,
        Model::PnCounter => &counters::ANY,
        Model::Kafka => &kafka::SPEC,
        Model::Transactions => &transactions::SPEC,
        Model::Queue => &queue::SPEC,
    }
}

impl Spec {
    fn words(&self, call: Call) -> Option<&RequestSchema> {
        self.requests.iter().find(|words| words.call == call)
    }

    /// The request with which clients change something.
    fn first(&self) -> Call {
        self.requests.first().map_or(self.last, |words| words.call)
    }

    /// Whether clients can see what others have done.
    fn shows(&self) -> bool {
        !self.last.is_write()
    }
}

/// What stores in this process can be asked for.
const IN_PROCESS: Schema = Schema::of(Model::Transactions);

impl Workload for Calls {
    type Object = Action;
    type Act = Act;
    type Ask = Ask;
    type Reply = Reply;
    type Behaviour = Model;
    type Words = Schema;
    type Clients = Clients;
    type Drawing = Mix;
    type Speaker<'p> = Codec;

    fn claims(nodes: u32) -> Vec<Claim> {
        Self::claims_of(&IN_PROCESS, nodes)
    }

    fn words_in_process() -> Option<Schema> {
        Some(IN_PROCESS)
    }

    fn claims_of(words: &Schema, _nodes: u32) -> Vec<Claim> {
        words.model.claims().to_vec()
    }

    fn plain_key(at: usize) -> Key {
        format_compact!("k{}", at + 1).into()
    }

    /// Maelstrom's values are whole numbers.
    fn plain_value(at: usize, _of_program: bool) -> Json {
        (at + 1).into()
    }

    fn wanted(words: Option<&Schema>, nodes: u32) -> Vec<(&'static str, &'static str)> {
        let mut wanted = vec![(ANSWERED, "no request was answered")];
        if spec(words.unwrap_or(&IN_PROCESS).model).shows() {
            wanted.push((RETURNED, "no read returned anything"));
            if nodes > 1 {
                let what = "nothing was read at another node than it was sent to";
                wanted.push((ELSEWHERE, what));
            }
        }
        wanted
    }

    /// Every request once, in the order in which they are listed.
    fn demands(words: &Schema, nodes: u32) -> Vec<(&'static str, Script<Act>)> {
        let spec = spec(words.model);
        let every = |mut script: Script<Act>, node| {
            for request in words.requests() {
                let value = script.value();
                script = script.act(node, 0, Act::of(request.call, value));
            }
            script
        };
        let mut demands = vec![(
            "every request is answered rightly",
            every(Script::default(), 0),
        )];
        if words.model == Model::Transactions {
            // Their operations follow from their values.
            let all = (0..7).fold(Script::default(), |script, _| every(script, 0));
            demands.push((
                "transactions see what was done before, and what they do",
                all,
            ));
        }
        if nodes > 1 && spec.shows() {
            let what = "what was sent to any node is shown by all in the end";
            demands.push((what, (0..nodes).fold(Script::default(), every)));
        }
        demands
    }
}
