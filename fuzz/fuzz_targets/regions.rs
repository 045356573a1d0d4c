//! Runs the store `raft` with splits, transactions and faults, and checks its isolation.

#![cfg_attr(fuzzing, no_main)]

#[macro_use]
mod shim;

target!(sibcheck_fuzzing::regions::run);
