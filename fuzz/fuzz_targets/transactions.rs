//! Compares the checker of transactions with the definitions of the isolation levels.

#![cfg_attr(fuzzing, no_main)]

#[macro_use]
mod shim;

target!(sibcheck_fuzzing::transactions::run);
