//! Tests of the checkers from outside, in one program.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    reason = "tests state what must be"
)]

mod agreement;
mod as_people_have_them;
mod big_histories;
mod calls;
mod evidence;
mod exhaustive;
mod files;
mod foreign_answers;
mod foreign_calls;
mod foreign_keys;
mod goldens;
mod impatient;
mod imports;
mod isolation;
mod labelled;
mod logs;
mod many_calls;
mod matrix;
mod models;
mod observed_replicas;
mod outside;
mod positive_controls;
#[path = "../../../tests/support/property_tests.rs"]
mod property_tests;
mod queues;
mod reaped;
mod records;
mod registers;
mod schema;
mod support;
mod timeline;
mod transactions;

use property_tests::search;
