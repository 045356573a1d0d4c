//! Sends hostile messages to a node of the Dynamo-style store.

#![cfg_attr(fuzzing, no_main)]

#[macro_use]
mod shim;

target!(sibcheck_fuzzing::dynamo_messages::run);
