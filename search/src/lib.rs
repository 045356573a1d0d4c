//! The search engine, which knows neither plans nor scripts.
//!
//! This crate is internal: users depend on `sibcheck`.

pub mod pool;
mod shard;

pub use shard::{NoShard, Shard};
