//! Tests of the API with which users check their Rust types from their own tests.

mod laws;
pub(crate) mod libraries;
mod process_clocks;
mod stores;
mod text_crdts;
