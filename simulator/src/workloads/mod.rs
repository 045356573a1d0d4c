//! Workloads: what clients may do, and how their operations are generated, worded, recorded and judged.
//!
//! A workload is a folder here and a row in the list of `workloads!`. It says
//!
//! - what a client may do in one step ([`Acts`]), and how such steps are generated ([`Drawing`]) and
//!   simplified;
//! - what clients remember and record, and what they request next ([`Clients`]);
//! - how requests and answers are worded ([`Schema`], [`Codec`]): its dialects;
//! - the scripts with which every store is tested first ([`Workload::demands`]), and the claims by which it
//!   can be judged;
//! - the object of its histories, which determines the checker.
//!
//! Plans, the runner, nodes, campaigns, corpora and reports do not depend on any of this.

pub mod calls;
mod dialect;
mod drawing;
mod elsewhere;
mod glossary;
mod members;
pub mod registers;
mod script;
pub mod siblings;
mod topology;
mod values;

pub use crate::compat::workloads::*;
pub use calls::Calls;
pub use dialect::{Dialect, DialectError, UnknownDialect};
pub use drawing::{ClientProfile, Drawing};
pub use elsewhere::RetryTarget;
pub use glossary::Field;
pub use members::MembershipSchema;
pub use registers::Registers;
pub use script::{Line, Script};
pub use siblings::Siblings;
pub use topology::{Topology, UnknownTopology};
pub use values::Values;

use std::fmt::Debug;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};
use serde_json::{Map, Value as Json};
use sibcheck_checkers_core::{
    Claim, Invariant, Object,
    history::{Actions, Header, History, Name, OpId, Operation, Status},
};
use sibcheck_clocks::Actor;
use sibcheck_stores::Key;

use crate::simulation::Nanos;

/// What clients may do with a store, and everything that depends on it.
pub trait Workload: Copy + Debug + 'static {
    /// The object of its histories.
    type Object: Object;
    /// What a client does in one step of a plan.
    type Act: Acts + Into<Act> + TryFrom<Act>;
    /// The content of a client's request.
    type Ask: Clone + Debug;
    /// The content of a node's reply.
    type Reply: Debug;
    /// How clients must behave with certain nodes.
    type Behaviour: Copy + Debug + Default;
    /// The words of a dialect.
    type Words: Schema<Self::Act>;
    /// The clients of one run.
    type Clients: Clients<Self>;
    /// How acts are generated for one plan.
    type Drawing: Drawing<Self>;
    /// Translates one dialect for one run.
    type Speaker<'p>: Codec<'p, Self>;

    /// Whether stores compare values. If so, values that some languages treat as equal are not written.
    const COMPARES_VALUES: bool = false;

    /// Whether the nodes of a store agree with each other before they answer. If so, a network as slow as
    /// their time-outs leaves clients without any answer.
    const AGREES_FIRST: bool = false;

    /// The claims by which a store can be judged, the default for this number of nodes first.
    fn claims(nodes: u32) -> Vec<Claim>;

    /// The same for programs with these words.
    fn claims_of(_words: &Self::Words, nodes: u32) -> Vec<Claim> {
        Self::claims(nodes)
    }

    /// The words that say what clients may ask of a store in this process, if there is a choice.
    fn words_in_process() -> Option<Self::Words> {
        None
    }

    /// The simplest key for a position.
    fn plain_key(at: usize) -> Key;

    /// The simplest value for a position, for a program or for a store in this process.
    fn plain_value(at: usize, of_program: bool) -> Json;

    /// The situations that must arise for a test to mean much, by name, each with the text that is shown if
    /// it did not. `schema` are those of a program's dialect; there are none for stores in this process.
    fn wanted(words: Option<&Self::Words>, nodes: u32) -> Vec<(&'static str, &'static str)>;

    /// The scripts with which every store of a dialect is tested first, by name, in a cluster of this size.
    fn demands(words: &Self::Words, nodes: u32) -> Vec<(&'static str, Script<Self::Act>)>;
}

/// What a client does in one step.
pub trait Acts: Copy + Debug + Eq + Serialize + DeserializeOwned {
    /// How many operations it consists of, one after the other.
    fn operations(self) -> u32 {
        1
    }

    /// The positions of the values that it names, beginning with the one that it writes.
    fn values(self) -> Vec<u32>;

    /// The same act with the positions of its values mapped by `moved`.
    #[must_use]
    fn with_values(self, moved: &dyn Fn(u32) -> u32) -> Self;

    /// Simpler acts that may reproduce the same failure, the simplest first.
    fn plainer(self) -> Vec<Self>;

    /// The same act by a client that has seen nothing; `None` for an act that changes nothing.
    fn alone(self) -> Option<Self>;

    /// A write of this value to replace it, if it is a delete.
    fn written_instead(self, value: u32) -> Option<Self>;

    /// Another act of its kind, chosen by a random number.
    #[must_use]
    fn varied(self, drawn: u32) -> Self;
}

/// The words of a dialect.
pub trait Schema<A>: Clone + Debug + Eq + Serialize + DeserializeOwned {
    /// The name of the dialect in reports.
    fn name(&self) -> &str;

    /// The type of a read.
    fn read_type(&self) -> &str;

    /// The type of a write.
    fn write_type(&self) -> &str;

    /// Checks that the parts of a dialect are consistent.
    ///
    /// # Errors
    ///
    /// With the place of a mistake, and what should stand there.
    fn validate(&self) -> Result<(), DialectError>;

    /// The claim by which the scripts of [`Workload::demands`] are judged on this many nodes: the default
    /// claim, if it can be decided.
    fn demanded(&self, nodes: u32) -> Claim;

    /// The claim of stores that speak this dialect, if it says so itself.
    fn usual_claim(&self) -> Option<Claim> {
        None
    }

    /// The bodies of requests that test whether a fresh node speaks this dialect, without their ids.
    fn probe(&self) -> Vec<Map<String, Json>>;

    /// Whether this answer to such a request shows that the node speaks this dialect.
    fn is_spoken(&self, answer: &Json) -> bool;

    /// How a node is told to join or to leave, if the dialect has words for that.
    fn members(&self) -> Option<&MembershipSchema>;

    /// Its messages with their fields, for the documentation.
    fn messages(&self) -> Vec<(String, Vec<Field>)>;

    /// The name of this act, if the dialect has no words for it.
    fn lacks(&self, act: A) -> Option<&'static str>;

    /// The same words without compare-and-set, for a program that does not know it.
    #[must_use]
    fn without_cas(&self) -> Self {
        self.clone()
    }

    /// Whether clients use several keys. If not, there is one object in all.
    fn has_keys(&self) -> bool {
        true
    }

    /// The simplest key for a position, if it is not that of the workload.
    fn plain_key(&self, _at: usize) -> Option<Key> {
        None
    }

    /// Whether unusual keys and values are sent, too, as far as a program accepts them.
    fn sends_anything(&self) -> bool {
        true
    }

    /// What each node is told when it has started, given the names of all and who is beside whom: a body without
    /// its id.
    fn greeting(&self, _names: &[Actor], _topology: Topology) -> Option<Map<String, Json>> {
        None
    }

    /// Whether tests of an invariant can never fail in this dialect, whatever a store does.
    fn cannot_break(&self, _invariant: Invariant) -> bool {
        false
    }

    /// What cannot be tested in this dialect on this many nodes, or shows nothing, each with the reason.
    /// `opaque_seen` says that contexts turned out to be opaque.
    fn not_exercised(&self, nodes: u32, opaque_seen: bool) -> Vec<String>;
}

/// What clients need to know of a run.
#[derive(Clone, Copy, Debug)]
pub struct RunSetup<'p> {
    /// How many nodes there are.
    pub nodes: u32,
    /// The keys of the plan.
    pub keys: &'p [Key],
    /// The values of the plan.
    pub values: &'p [Json],
    /// Whether written values are named after their operations instead of taken from `values`.
    pub numbered_values: bool,
    /// The least number of operations in the run.
    pub operations: usize,
    /// Whether the nodes' clocks go as the time of the run does.
    pub clocks_agree: bool,
}

/// The client, the key and the number of an operation.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    /// The client, by its position in the run.
    pub client: usize,
    /// The key, by its position.
    pub key: u32,
    /// The number that the operation will have.
    pub op: OpId,
}

/// An operation that a client begins: what is recorded, and what is requested.
#[derive(Debug)]
pub struct Invocation<W: Workload> {
    /// The action as it is recorded until the answer arrives.
    pub action: W::Object,
    /// The content of the request.
    pub ask: W::Ask,
}

/// What nodes can have heard of each other by messages.
pub trait Heard {
    /// The latest moment at node `other` of which `node` may have heard.
    fn heard_of(&self, node: u32, other: u32) -> Option<Nanos>;

    /// The present moment.
    fn now(&self) -> Nanos;
}

/// The clients of one run: what they request, what they remember, and what is recorded.
pub trait Clients<W: Workload> {
    /// Clients that have seen nothing.
    fn new(cast: RunSetup<'_>, behaviour: W::Behaviour) -> Self;

    /// Completes the header of the history.
    fn describe(&self, header: &mut Header);

    /// The tables to which the recorded actions refer by number. Called when the run is over.
    fn tables(&mut self) -> <W::Object as Actions>::Tables;

    /// Begins a client's step.
    fn begin(&mut self, call: Call, act: W::Act, log: &[Operation<W::Object>]) -> Invocation<W>;

    /// Begins a client's final read of a key.
    fn final_read(&mut self, call: Call) -> Invocation<W>;

    /// Marks these reads as ordinary ones: they were not the final reads after all.
    fn take_back(&mut self, final_reads: &mut [Operation<W::Object>]);

    /// The result of an answered final read, as text that is the same for equal results.
    fn shown(&self, action: &W::Object) -> String;

    /// Whether the final reads of this history miss a write. Nodes may agree and still be behind.
    fn misses_writes(&mut self, _history: &History<W::Object>) -> bool {
        false
    }

    /// Whether this history is violated whatever later reads return.
    fn has_safety_violation(&mut self, _history: &History<W::Object>) -> bool {
        false
    }

    /// Notes that the request of an operation has reached its node.
    fn arrived(&mut self, _op: OpId, _log: &[Operation<W::Object>], _heard: &impl Heard) {}

    /// Handles the reply to a client's operation: records what it returned, and tells how the operation
    /// ended. `None` if the reply leaves the outcome open.
    fn answered(&mut self, call: Call, reply: W::Reply, action: &mut W::Object) -> Option<Status>;

    /// Where the client sends its request again because of this reply, as the node has not carried it out. `None` for
    /// any other reply.
    fn sent_on(&mut self, _reply: &W::Reply) -> Option<RetryTarget> {
        None
    }

    /// Whether clients send a request again that got no answer, since nodes recognize it.
    fn repeats(&self) -> bool {
        false
    }

    /// The operation with which a client continues its step after one has ended, if the step has more.
    fn go_on(
        &mut self,
        call: Call,
        status: Status,
        log: &[Operation<W::Object>],
    ) -> Option<Invocation<W>>;

    /// Handles an operation whose outcome its client will never know. True if the client continues under
    /// another name, with nothing remembered.
    fn left_open(&mut self, call: Call, action: &W::Object) -> bool;

    /// How often situations arose that a history does not show, by name.
    fn situations(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }
}

/// A client's request to a node.
#[derive(Clone, Debug)]
pub struct Request<W: Workload = Siblings> {
    /// The id of the request: unique in the run, and repeated in the answer.
    pub id: u32,
    /// The client's name.
    pub client: Name,
    /// The number by which messages are addressed to the client.
    pub identity: u32,
    /// The position of the node that is asked.
    pub node: u32,
    /// The key.
    pub key: Key,
    /// The content.
    pub ask: W::Ask,
}

/// Translates one dialect for one run: requests to message bodies, and answers to replies.
pub trait Codec<'p, W: Workload>: Sized {
    /// What has to be known of a request to understand its answer.
    type Question;

    /// A speaker for these nodes and this many clients. Without `values`, each value is named after its
    /// operation.
    fn new(
        words: &'p W::Words,
        nodes: &[Actor],
        clients: usize,
        values: Option<&'p [Json]>,
    ) -> Self;

    /// How clients must behave in this dialect.
    fn behaviour(&self) -> W::Behaviour;

    /// The type of a request, for messages.
    fn kind(&self, question: &Self::Question) -> &str;

    /// The body of a request, without its id, and what has to be remembered for its answer.
    fn ask(&mut self, request: &Request<W>) -> (Map<String, Json>, Self::Question);

    /// Reads the answer to a question.
    ///
    /// # Errors
    ///
    /// With what cannot be understood, and where it stands.
    fn understand(
        &mut self,
        question: &Self::Question,
        body: &Map<String, Json>,
    ) -> Result<W::Reply, String>;

    /// True when an answer had a clock or a context that cannot be read.
    fn heard_opaque(&self) -> bool {
        false
    }

    /// The field of an answer that holds a value, or null for none. `None` if there is no such field.
    fn value_field(&self) -> Option<&str> {
        None
    }

    /// The requests that test, one after the other, whether a program accepts the value at a position, each
    /// with its name: a plain write, a `read`, and others that may fail.
    fn trial(&self, position: u32, tag: u64) -> Vec<(&'static str, W::Ask)>;

    /// The result of such a request: no values for a write, the returned values for a read. `None` if it was
    /// refused.
    fn came(reply: W::Reply) -> Option<Vec<Json>>;
}

/// Generates, from one row for each workload, the types and macros by which plans, nodes and campaigns name a
/// workload. `$d` is a dollar sign, for the generated macros.
macro_rules! workloads {
    ($d:tt $($variant:ident: $object:literal;)*) => {
        /// The name of a workload.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum WorkloadName {
            $(#[doc = $object] $variant,)*
        }

        /// What a client does in one step, of any workload.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Act {
            $(#[doc = $object] $variant(<$variant as Workload>::Act),)*
        }

        /// The words of a dialect, of any workload.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum AnySchema {
            $(#[doc = $object] $variant(Box<<$variant as Workload>::Words>),)*
        }

        $(
            impl From<<$variant as Workload>::Act> for Act {
                fn from(act: <$variant as Workload>::Act) -> Self {
                    Self::$variant(act)
                }
            }

            impl TryFrom<Act> for <$variant as Workload>::Act {
                type Error = OfAnotherWorkload;

                fn try_from(act: Act) -> Result<Self, OfAnotherWorkload> {
                    match act {
                        Act::$variant(act) => Ok(act),
                        #[allow(unreachable_patterns, reason = "there may be one workload only")]
                        _ => Err(OfAnotherWorkload),
                    }
                }
            }
        )*

        /// Serialized in the form of its workload, which follows from the plan.
        impl Serialize for Act {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                match self {
                    $(Self::$variant(act) => act.serialize(serializer),)*
                }
            }
        }

        /// Evaluates `$body` with `$workload` as the type of the workload of this name.
        #[macro_export]
        macro_rules! with_workload {
            ($d name:expr, $d workload:ident => $d body:expr) => {
                match $d name {
                    $($d crate::workloads::WorkloadName::$variant => {
                        type $d workload = $d crate::workloads::$variant;
                        $d body
                    })*
                }
            };
        }

        /// Evaluates `$body` with these words as `$of`, and their workload as the type `$workload`.
        #[macro_export]
        macro_rules! with_words {
            ($d words:expr, $d workload:ident, $d of:ident => $d body:expr) => {
                match $d words {
                    $($d crate::workloads::AnySchema::$variant($d of) => {
                        #[allow(dead_code, reason = "not every use needs the name")]
                        type $d workload = $d crate::workloads::$variant;
                        $d body
                    })*
                }
            };
        }

        /// Evaluates `$body` with this act of any workload as `$of`.
        macro_rules! with_act {
            ($d act:expr, $d of:ident => $d body:expr) => {
                match $d act {
                    $($d crate::workloads::Act::$variant($d of) => $d body,)*
                }
            };
        }

        impl WorkloadName {
            /// Every workload.
            pub const ALL: [Self; [$(Self::$variant),*].len()] = [$(Self::$variant),*];

            /// The object of its histories, as dialect files name it.
            pub const fn object(self) -> &'static str {
                match self {
                    $(Self::$variant => $object,)*
                }
            }
        }

        /// Serialized in the form of their workload, which follows from the object that they name.
        impl Serialize for AnySchema {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                match self {
                    $(Self::$variant(words) => words.serialize(serializer),)*
                }
            }
        }

        impl AnySchema {
            /// Reads the words of a dialect of this workload.
            fn read<'de, D: Deserializer<'de>>(
                name: WorkloadName,
                deserializer: D,
            ) -> Result<Self, D::Error> {
                match name {
                    $(WorkloadName::$variant => {
                        Box::deserialize(deserializer).map(Self::$variant)
                    })*
                }
            }

            /// The workload of the dialect.
            pub const fn workload(&self) -> WorkloadName {
                match self {
                    $(Self::$variant(_) => WorkloadName::$variant,)*
                }
            }
        }
    };
}

workloads! { $
    Siblings: "siblings";
    Registers: "register";
    Calls: "Maelstrom workload";
}

pub(crate) use {with_words, with_workload};

/// An act does not belong to the workload that was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the act is of another workload")]
pub struct OfAnotherWorkload;

impl Act {
    /// How many operations it consists of, one after the other.
    pub fn operations(self) -> u32 {
        with_act!(self, act => act.operations())
    }

    /// The positions of the values that it names.
    pub fn values(self) -> Vec<u32> {
        with_act!(self, act => act.values())
    }

    /// The same act with the positions of its values mapped by `moved`.
    #[must_use]
    pub fn with_values(self, moved: &dyn Fn(u32) -> u32) -> Self {
        with_act!(self, act => act.with_values(moved).into())
    }

    /// Simpler acts that may reproduce the same failure, the simplest first.
    pub fn plainer(self) -> Vec<Self> {
        with_act!(self, act => act.plainer().into_iter().map(Into::into).collect())
    }

    /// The same act by a client that has seen nothing; `None` for an act that changes nothing.
    pub fn alone(self) -> Option<Self> {
        with_act!(self, act => act.alone().map(Into::into))
    }

    /// A write of this value to replace it, if it is a delete.
    pub fn written_instead(self, value: u32) -> Option<Self> {
        with_act!(self, act => act.written_instead(value).map(Into::into))
    }

    /// Another act of its kind, chosen by a random number.
    #[must_use]
    pub fn varied(self, drawn: u32) -> Self {
        with_act!(self, act => act.varied(drawn).into())
    }
}

impl AnySchema {
    /// The name of the dialect in reports.
    pub fn name(&self) -> &str {
        with_words!(self, W, words => words.name())
    }
}
