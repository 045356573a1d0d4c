//! Checks history files that other tools have written.
//!
//! [`import`] reads foreign formats, [`models`] has the built-in sequential models, and [`verify`] takes a file through
//! both to its verdict.

pub mod import;
pub mod models;
#[cfg(test)]
#[path = "../../../tests/support/property_tests.rs"]
mod property_tests;
pub mod verify;
