//! Demos of the stores that have something to show: commands, their results, and a scripted play for each.
//!
//! - `cluster.rs`: a cluster, as a growing plan that is run up to the present; `refusal.rs`: why something
//!   cannot be done.
//! - `session.rs`: runs the commands of the language of scenarios, and returns answers; `words.rs`: words for them.
//! - `narrator.rs`: tells a scripted play, which is made of the same commands.
//! - `dynamo/` and [`raft`]: what belongs to one store, with files of the same names.
//! - [`transactions`]: the transactions and regions of the store `raft`, on a cluster of their own.
//!
//! This crate is internal: users depend on `sibcheck`.

mod cluster;
mod dynamo;
mod narrator;
pub mod raft;
mod refusal;
#[cfg(test)]
#[path = "../../../tests/support/search.rs"]
mod search;
mod session;
pub mod transactions;
mod words;

use sibcheck_simulator::{nodes::SimulatedRegionNode, workloads::siblings::TaggedValue};
use sibcheck_stores::dynamo::Dynamo;

pub use cluster::{MAX_NODES, ObjectOf, OperationOf, RequestResult, Steppable, SteppedCluster};
pub use dynamo::{Play, SiblingOperation, play_script};
pub use refusal::Refusal;
pub use session::{CommandOutput, DemoSession, Playable, Wrong};

/// The names of the commands in the console of the Dynamo-style store.
pub const DYNAMO_COMMANDS: &[&str] = Dynamo::<TaggedValue>::COMMANDS;

/// The same for the Raft store.
pub const RAFT_COMMANDS: &[&str] = SimulatedRegionNode::COMMANDS;
