//! Tests that the built-in stores keep their promises, and that their planted bugs are caught.

mod determinism;
mod dynamo;
mod mixed_interfaces;
mod neighbours;
mod planted_bugs;
mod raft;
mod recovery;
pub(crate) mod regions;
mod registry;
mod shrinking;
mod transactions;
