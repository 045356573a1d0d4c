//! Workloads: what clients may do, and how their operations are generated, encoded, recorded and checked.
//!
//! A workload is a folder here and a row in the list of `workloads!`. It defines
//!
//! - what a client may do in one step ([`Acts`]), and how such steps are generated ([`ActGenerator`]) and
//!   simplified;
//! - what clients remember and record, and what they request next ([`Clients`]), and what they learn of replicas
//!   ([`ReplicaObserver`]);
//! - how requests are encoded and responses decoded ([`Schema`], [`Codec`]): its dialects;
//! - the smoke tests that every store runs first ([`Workload::demand_scripts`]), and the claims that it can be
//!   checked against;
//! - the object of its histories, which determines the checker.
//!
//! The simulation, a cluster and its nodes know no workload. Plans and the runner use one through these traits, and name one
//! only to aim requests or faults at what it alone has, such as the commit of a transaction.

mod act_generator;
mod clients;
mod codec;
pub mod collections;
mod dialect;
mod glossary;
mod inspection;
mod membership;
pub mod registers;
mod retry;
mod script;
pub mod siblings;
mod topology;
mod values;

pub use act_generator::{ActGenerator, ClientProfile};
pub use clients::{Call, CausalKnowledge, Clients, Invocation, ReplicaObserver, RunSetup};
pub use codec::{ClientRequest, Codec};
pub use collections::Collections;
pub use dialect::{Dialect, DialectError, UnknownDialect};
pub use glossary::FieldDoc;
pub use inspection::{Channels, Inspection};
pub use membership::MembershipSchema;
pub use registers::Registers;
pub use retry::RetryTarget;
pub use script::{Script, ScriptLine};
pub use siblings::Siblings;
pub use topology::{Topology, UnknownTopology};
pub use values::PlanValues;

use std::fmt::Debug;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};
use serde_json::{Map, Value as Json};
use sibcheck_checkers::{Claim, Invariant, Object};
use sibcheck_clocks::Actor;
use sibcheck_stores::Key;

/// What clients may do with a store, and everything that depends on it.
pub trait Workload: Copy + Debug + 'static {
    /// The object of its histories.
    type Object: Object;
    /// What a client does in one step of a plan.
    type Act: Acts + Into<Act> + TryFrom<Act>;
    /// The content of a client's request.
    type Payload: Clone + Debug;
    /// The content of a node's reply.
    type Reply: Debug;
    /// The client behaviour that the nodes under test require.
    type Behaviour: Copy + Debug + Default;
    /// The schema of a dialect.
    type Schema: Schema<Self::Act>;
    /// The clients of one run.
    type Clients: Clients<Self> + ReplicaObserver<Self>;
    /// How acts are generated for one plan.
    type ActGenerator: ActGenerator<Self>;
    /// The codec of one dialect for one run.
    type Codec<'p>: Codec<'p, Self>;

    /// Whether stores compare values. If so, values that some languages treat as equal are not written.
    const COMPARES_VALUES: bool = false;

    /// Whether nodes reach consensus before they respond. If so, a network as slow as their timeouts leaves clients
    /// without any response.
    const AGREES_FIRST: bool = false;

    /// The history as one of calls, which may hold transactions, if it is one.
    fn as_calls(
        _history: &sibcheck_checkers::History<Self::Object>,
    ) -> Option<&sibcheck_checkers::History<sibcheck_checkers::collections::Action>> {
        None
    }

    /// Returns the claims that a store can be checked against, the default for this number of nodes first.
    fn claims(nodes: u32) -> Vec<Claim>;

    /// Like [`Self::claims`], for programs with this schema.
    fn claims_of(_schema: &Self::Schema, nodes: u32) -> Vec<Claim> {
        Self::claims(nodes)
    }

    /// Returns the schema that selects the requests for in-process stores, if there is a choice.
    fn in_process_schema() -> Option<Self::Schema> {
        None
    }

    /// Returns the simplest key for an index.
    fn plain_key(at: usize) -> Key;

    /// Returns the simplest value for an index, for a program or for an in-process store.
    fn plain_value(at: usize, for_program: bool) -> Json;

    /// Returns the situations that a meaningful test must cover, by name, each with the message for when it is missing.
    /// `schema` is that of a program's dialect; in-process stores have none.
    fn wanted(schema: Option<&Self::Schema>, nodes: u32) -> Vec<(&'static str, &'static str)>;

    /// Returns the smoke tests, by name, that every store of a dialect runs first on this many nodes.
    fn demand_scripts(schema: &Self::Schema, nodes: u32) -> Vec<(&'static str, Script<Self::Act>)>;
}

/// What a client does in one step.
pub trait Acts: Copy + Debug + Eq + Serialize + DeserializeOwned {
    /// Returns the number of sequential operations in the act.
    fn operations(self) -> u32 {
        1
    }

    /// Returns the indices of the values that the act refers to, the written one first.
    fn values(self) -> Vec<u32>;

    /// Returns the act with its value indices passed through `remap`.
    #[must_use]
    fn with_values(self, remap: &dyn Fn(u32) -> u32) -> Self;

    /// Returns simpler acts that may reproduce the same failure, the simplest first.
    fn plainer(self) -> Vec<Self>;

    /// Returns the act as a client that has seen nothing would do it; `None` if it changes nothing.
    fn alone(self) -> Option<Self>;

    /// Returns a write of `value` to replace the act, if the act is a delete.
    fn write_in_place_of_delete(self, value: u32) -> Option<Self>;

    /// Returns a variant of the act, selected by `random`.
    #[must_use]
    fn varied(self, random: u32) -> Self;
}

/// The schema of a dialect: the format of its requests and responses.
pub trait Schema<A>: Clone + Debug + Eq + Serialize + DeserializeOwned {
    /// The name of the dialect in reports.
    fn name(&self) -> &str;

    /// The message type of a read.
    fn read_type(&self) -> &str;

    /// The message type of a write.
    fn write_type(&self) -> &str;

    /// Checks that the parts of a dialect are consistent.
    ///
    /// # Errors
    ///
    /// Names the location of the error, and what is expected there.
    fn validate(&self) -> Result<(), DialectError>;

    /// Returns the claim that the smoke tests ([`Workload::demand_scripts`]) are checked against on this many nodes: the
    /// default claim, if it is decidable.
    fn demanded(&self, nodes: u32) -> Claim;

    /// Returns the default claim of stores with this dialect, if the dialect implies one.
    fn usual_claim(&self) -> Option<Claim> {
        None
    }

    /// Returns the request bodies, without `msg_id`, that probe whether a fresh node supports this dialect.
    fn probe(&self) -> Vec<Map<String, Json>>;

    /// Whether this response to a probe shows that the node supports this dialect.
    fn shows_support(&self, response: &Json) -> bool;

    /// Returns the join and leave requests, if the dialect has them.
    fn members(&self) -> Option<&MembershipSchema>;

    /// Returns the messages with their fields, for the documentation.
    fn messages(&self) -> Vec<(String, Vec<FieldDoc>)>;

    /// Returns the name of `act` if the dialect does not support it.
    fn lacks(&self, act: A) -> Option<&'static str>;

    /// Returns the schema without compare-and-set, for a program that does not support it.
    #[must_use]
    fn without_cas(&self) -> Self {
        self.clone()
    }

    /// Whether clients use several keys. If not, there is a single object.
    fn has_keys(&self) -> bool {
        true
    }

    /// Returns the simplest key for an index, if it differs from the workload's.
    fn plain_key(&self, _at: usize) -> Option<Key> {
        None
    }

    /// Whether unusual keys and values are sent, too, as far as a program accepts them.
    fn sends_anything(&self) -> bool {
        true
    }

    /// Returns the body, without `msg_id`, of the topology request that each node gets after it has started.
    fn greeting(&self, _names: &[Actor], _topology: Topology) -> Option<Map<String, Json>> {
        None
    }

    /// Whether tests of an invariant can never fail in this dialect, whatever a store does.
    fn cannot_break(&self, _invariant: Invariant) -> bool {
        false
    }

    /// Lists what cannot be tested in this dialect on this many nodes, or proves nothing, each with the reason.
    /// `opaque_seen` means that contexts turned out to be opaque.
    fn not_exercised(&self, nodes: u32, opaque_seen: bool) -> Vec<String>;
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

        /// The schema of a dialect, of any workload.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum AnySchema {
            $(#[doc = $object] $variant(Box<<$variant as Workload>::Schema>),)*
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

        /// Evaluates `$body` with the concrete schema as `$inner`, and its workload as the type `$workload`.
        #[macro_export]
        macro_rules! with_schema {
            ($d schema:expr, $d workload:ident, $d inner:ident => $d body:expr) => {
                match $d schema {
                    $($d crate::workloads::AnySchema::$variant($d inner) => {
                        #[allow(dead_code, reason = "not every use needs the name")]
                        type $d workload = $d crate::workloads::$variant;
                        $d body
                    })*
                }
            };
        }

        /// Evaluates `$body` with the concrete act as `$inner`.
        macro_rules! with_act {
            ($d act:expr, $d inner:ident => $d body:expr) => {
                match $d act {
                    $($d crate::workloads::Act::$variant($d inner) => $d body,)*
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

        /// Serialized in the form of its workload, which follows from the object that it names.
        impl Serialize for AnySchema {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                match self {
                    $(Self::$variant(schema) => schema.serialize(serializer),)*
                }
            }
        }

        impl AnySchema {
            /// Deserializes a schema of this workload.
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
    Collections: "Maelstrom workload";
}

pub(crate) use {with_schema, with_workload};

/// An act does not belong to the expected workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the operation belongs to another workload")]
pub struct OfAnotherWorkload;

impl Act {
    /// Returns the number of sequential operations in the act.
    pub fn operations(self) -> u32 {
        with_act!(self, act => act.operations())
    }

    /// Returns the indices of the values that the act refers to.
    pub fn values(self) -> Vec<u32> {
        with_act!(self, act => act.values())
    }

    /// Returns the act with its value indices passed through `remap`.
    #[must_use]
    pub fn with_values(self, remap: &dyn Fn(u32) -> u32) -> Self {
        with_act!(self, act => act.with_values(remap).into())
    }

    /// Returns simpler acts that may reproduce the same failure, the simplest first.
    pub fn plainer(self) -> Vec<Self> {
        with_act!(self, act => act.plainer().into_iter().map(Into::into).collect())
    }

    /// Returns the act as a client that has seen nothing would do it; `None` if it changes nothing.
    pub fn alone(self) -> Option<Self> {
        with_act!(self, act => act.alone().map(Into::into))
    }

    /// Returns a write of `value` to replace the act, if the act is a delete.
    pub fn write_in_place_of_delete(self, value: u32) -> Option<Self> {
        with_act!(self, act => act.write_in_place_of_delete(value).map(Into::into))
    }

    /// Returns a variant of the act, selected by `random`.
    #[must_use]
    pub fn varied(self, random: u32) -> Self {
        with_act!(self, act => act.varied(random).into())
    }
}

impl AnySchema {
    /// The name of the dialect in reports.
    pub fn name(&self) -> &str {
        with_schema!(self, W, schema => schema.name())
    }
}
