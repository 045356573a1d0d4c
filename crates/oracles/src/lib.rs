//! Oracles: reference answers for testing the checkers, and histories for measuring them.
//!
//! There are two kinds, both for histories of siblings ([`siblings`]) and of registers
//! ([`registers`]). *Brute force* answers the checkers' questions from the definitions alone, by
//! trying every possibility, so it works only for small histories. *Generators* simulate a store,
//! and produce histories of any size whose verdict is known.
//!
//! No checker uses this crate. Tests, fuzz targets, benchmarks and `sibcheck generate` do.
//!
//! This crate is internal: users depend on `sibcheck`.

#![forbid(unsafe_code)]

pub mod models;
pub mod registers;
pub mod siblings;
mod split_mix;
pub mod transactions;

pub use split_mix::SplitMix64;

/// Converts a count to 32 bits. Generated histories have at most `u32::MAX` operations, clients and
/// keys.
fn number(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
