//! What all crates of sibcheck share: names and escaping, virtual time, seeded randomness, files and interrupts.
//!
//! The names of claims, invariants and faults are here so that a store can state them without depending on the
//! checkers or the simulator. This crate is internal: users depend on `sibcheck` or `sibcheck-checkers`.

pub mod claim;
pub mod disk;
pub mod disk_error;
pub mod fault_name;
pub mod files;
pub mod interrupt;
pub mod invariant;
pub mod names;
pub mod node_clock;
pub mod numbers;
pub mod outside;
#[cfg(test)]
#[path = "../../tests/support/property_tests.rs"]
mod property_tests;
pub mod random;
pub mod readable;
pub mod registry;
pub mod secrets;
pub mod sorting;
pub mod stopwatch;
pub mod temporary;
pub mod time;
pub mod timers;
pub mod traceback;
