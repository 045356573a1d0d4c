//! The tests from outside that `cargo test` runs. They are one program, so that it is linked once. Those that start many
//! node programs are in `programs/`.

mod support;

mod architecture;
mod ci;
mod cli;
mod controls;
mod corpora;
mod demo;
mod described_files;
mod determinism;
mod documents;
mod durable;
mod dynamo;
mod field_roles;
mod findings;
mod fuzz;
mod guide;
mod libraries;
mod mixed;
mod model_conventions;
mod namespaces;
mod neighbours;
mod newcomers;
mod node;
mod outcomes;
mod page;
mod parts;
mod plans;
mod process_clocks;
mod questions;
mod raft;
mod readings;
mod readme;
mod regions;
mod registry;
mod released;
mod report_reference;
mod reports;
mod results_of_writes;
mod shrinking;
mod special_conditions;
mod testing;
mod texts;
mod transactions;
mod verify;
