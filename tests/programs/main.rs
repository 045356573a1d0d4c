//! The tests that start many node programs or servers: `cargo test --test programs`.
//!
//! A test whose interpreter is missing is skipped with a message; continuous integration installs it.

#[path = "../support/mod.rs"]
mod support;

mod check;
mod cli;
mod disks;
mod libraries;
mod manual;
mod processes;
mod protocol;
mod saved_files;
mod search;
mod servers;
mod time;
mod verdicts;
mod virtual_time;
mod workloads;
