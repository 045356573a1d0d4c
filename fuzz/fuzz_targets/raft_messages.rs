//! Sends hostile messages to nodes of the store `raft`.

#![cfg_attr(fuzzing, no_main)]

#[macro_use]
mod shim;

target!(sibcheck_fuzzing::raft_messages::run);
