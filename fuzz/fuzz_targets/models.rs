//! Compares the built-in sequential models with brute force.

#![cfg_attr(fuzzing, no_main)]

#[macro_use]
mod shim;

target!(sibcheck_fuzzing::models::run);
