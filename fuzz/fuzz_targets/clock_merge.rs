//! Checks the merge and comparison of every clock type against causal histories.

#![cfg_attr(fuzzing, no_main)]

#[macro_use]
mod shim;

target!(sibcheck_clocks::laws::run);
