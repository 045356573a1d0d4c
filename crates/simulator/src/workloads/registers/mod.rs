//! Registers: clients read, write, compare-and-set and delete keys that hold one value each. The dialects are
//! Maelstrom's `lin-kv` and those that a file describes.
//!
//! Clients write integers, and other values that the program returns unchanged. They never write `true` or `1.0`, which
//! some languages equate with `1`.

mod act;
mod clients;
mod codec;
mod draw;
mod redirect;
pub(crate) mod schema;
mod scripts;
mod task;

pub use act::{Act, Expectation};
pub use clients::{Clients, Reply};
pub use codec::{Codec, RequestKind, SentRequest};
pub use draw::Mix;
pub use schema::{CasSchema, KeyForm, ReadSchema, Schema, WriteSchema};
pub use task::Task;

use compact_str::format_compact;
use serde_json::Value as Json;
use sibcheck_checkers::{
    Claim,
    registers::{CLAIMS, history::Action, situations},
};
use sibcheck_stores::Key;

use super::{Script, Workload};

/// The client behaviour that the nodes under test require.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Behaviour {
    /// Whether clients retry a request that timed out, because nodes deduplicate it by its sequence number.
    pub repeats: bool,
    /// Whether reads carry a staleness bound.
    pub bounds: bool,
}

/// The workload of registers, which usually are to be linearizable.
#[derive(Clone, Copy, Debug)]
pub struct Registers;

impl Workload for Registers {
    type Object = Action;
    type Act = Act;
    type Payload = sibcheck_stores::RegisterAct;
    type Reply = Reply;
    type Behaviour = Behaviour;
    type Schema = Schema;
    type Clients = Clients;
    type ActGenerator = Mix;
    type Codec<'p> = Codec<'p>;

    /// Some languages treat `true`, `1` and `1.0` as equal, and in JSON the last two are one number.
    const COMPARES_VALUES: bool = true;

    const AGREES_FIRST: bool = true;

    /// The default is the same for any number of nodes, and the weaker claims come after it.
    fn claims(_nodes: u32) -> Vec<Claim> {
        CLAIMS.into_iter().rev().collect()
    }

    /// Maelstrom's keys are numbers from 0.
    fn plain_key(at: usize) -> Key {
        format_compact!("{at}").into()
    }

    /// Maelstrom's values are whole numbers.
    fn plain_value(at: usize, for_program: bool) -> Json {
        if for_program {
            (at + 1).into()
        } else {
            super::values::letters(at).into()
        }
    }

    fn wanted(schema: Option<&Schema>, nodes: u32) -> Vec<(&'static str, &'static str)> {
        let mut wanted = vec![
            (situations::NONEMPTY_READS, "no read returned a value"),
            (situations::WRITTEN, "no write was acknowledged"),
            (
                situations::CONCURRENT,
                "no operation had a concurrent write of its key beside it",
            ),
        ];
        if schema.is_none_or(|schema| schema.cas.is_some()) {
            wanted.extend([
                (situations::SWAPPED, "no compare-and-set succeeded"),
                (situations::REFUSED, "no compare-and-set was refused"),
            ]);
        }
        if nodes > 1 {
            wanted.push((
                situations::CROSS_NODE_READS,
                "nothing was read at another node than it was written at",
            ));
        }
        wanted
    }

    fn demand_scripts(schema: &Schema, nodes: u32) -> Vec<(&'static str, Script<Act>)> {
        scripts::smoke_tests(schema, nodes)
    }
}
