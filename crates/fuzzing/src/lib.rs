//! The fuzz targets of the checkers and the stores: generators and oracles that `cargo test` runs, too.
//!
//! Each target is a function that takes bytes and panics when a law is broken. These need nothing of the command, so
//! `cargo fuzz` builds them without it. `src/fuzzing/` has the others, and the list of all.
//!
//! This crate is internal: users depend on `sibcheck`.

#![expect(
    clippy::panic,
    clippy::expect_used,
    reason = "a panic is how a fuzz target reports; generators state what they guarantee"
)]

pub mod cluster_plan;
pub mod dynamo_messages;
pub mod harmless;
pub mod histories;
pub mod importers;
pub mod models;
#[cfg(test)]
#[path = "../../../tests/support/property_tests.rs"]
mod property_tests;
pub mod raft_messages;
pub mod regions;
pub mod transactions;
