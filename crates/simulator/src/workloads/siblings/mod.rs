//! Siblings: clients read all of a key's siblings, and write with the context of what they observed.

mod act;
mod clients;
mod codec;
mod decoder;
mod draw;
mod equal_values;
mod glossary;
mod observations;
mod recording;
mod request;
pub(crate) mod schema;
mod scripts;
mod validation;

pub use act::{Act, ContextChoice};
pub use clients::{CONTEXTS_AHEAD, Clients};
pub use codec::{Codec, RequestKind};
pub use draw::Mix;
pub use request::{ClientBehaviour, Context, Reply, SiblingPayload, TaggedValue};
pub use schema::{ContextForm, Contexts, DVV_FULL, ReadSchema, Schema, WriteSchema};

pub use recording::RecordedValues;
pub(crate) use recording::{Reports, reported};

use compact_str::format_compact;
use serde_json::Value as Json;
use sibcheck_checkers::{Claim, Situation, history::Action};
use sibcheck_stores::Key;

use super::{Script, Workload};

/// The workload of sibling stores.
#[derive(Clone, Copy, Debug)]
pub struct Siblings;

impl Workload for Siblings {
    type Object = Action;
    type Act = Act;
    type Payload = SiblingPayload;
    type Reply = Reply;
    type Behaviour = ClientBehaviour;
    type Schema = Schema;
    type Clients = Clients;
    type ActGenerator = Mix;
    type Codec<'p> = Codec<'p>;

    /// The default claim is linearizability for a single node, and eventual consistency for a
    /// cluster.
    fn claims(nodes: u32) -> Vec<Claim> {
        let usual = if nodes == 1 {
            Claim::Linearizable
        } else {
            Claim::Eventual
        };
        let others = Claim::OF_SIBLINGS
            .into_iter()
            .filter(|claim| *claim != usual);
        std::iter::once(usual).chain(others).collect()
    }

    fn plain_key(at: usize) -> Key {
        format_compact!("k{}", at + 1).into()
    }

    /// A number, or a string for programs, because some of them accept nothing else.
    fn plain_value(at: usize, for_program: bool) -> Json {
        if for_program {
            format!("v{}", at + 1).into()
        } else {
            super::values::letters(at).into()
        }
    }

    fn wanted(schema: Option<&Schema>, nodes: u32) -> Vec<(&'static str, &'static str)> {
        if schema.is_some_and(|schema| schema.contexts() == Contexts::Absent) {
            return Vec::new();
        }
        let concurrent = (
            Situation::ConcurrentWrites.name(),
            "no two writes of a key were concurrent",
        );
        let ahead = (
            CONTEXTS_AHEAD,
            "no write came with a context that was new to its node",
        );
        let several = (nodes > 1).then_some(ahead);
        std::iter::once(concurrent).chain(several).collect()
    }

    fn demand_scripts(schema: &Schema, _nodes: u32) -> Vec<(&'static str, Script<Act>)> {
        scripts::smoke_tests(schema)
    }
}
