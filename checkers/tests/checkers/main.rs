//! Tests of the checkers from outside, in one program.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    reason = "tests state what must be"
)]

mod agreement;
mod big_collections;
mod big_histories;
mod collections;
mod evidence;
mod exhaustive;
mod goldens;
mod history_format;
mod import_collections;
mod import_edge_cases;
mod import_keys;
mod import_pairing;
mod import_samples;
mod import_tables;
mod imports;
mod isolation;
mod json_schemas;
mod labelled;
mod logs;
mod models;
mod observed_replicas;
mod pipelined_clients;
mod planted_bugs;
mod positive_controls;
#[path = "../../../tests/support/property_tests.rs"]
mod property_tests;
mod queues;
mod registers;
mod support;
mod timeline;
mod tombstone_reaping;
mod transactions;

use property_tests::search;
