//! Simulates and judges whole runs of correct stores.

#![cfg_attr(fuzzing, no_main)]

#[macro_use]
mod shim;

target!(sibcheck_fuzzing::cluster_plan::run);
