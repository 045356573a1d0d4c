//! Imports files in every format, also truncated and damaged ones.

#![cfg_attr(fuzzing, no_main)]

#[macro_use]
mod shim;

target!(sibcheck_fuzzing::importers::run);
