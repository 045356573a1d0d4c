//! Runs plans on replicated stores, in one process and in virtual time.
//!
//! [`runner::run`] plays the clients of a [`plans::Plan`] against [`nodes`] over a network that [`simulation`] makes
//! faulty, and returns the history. The reference [`stores`] and the [`clocks`] in them are here, too. What happens to a
//! history, and how other programs take the place of stores, is in the package `sibcheck`, which offers all of this under
//! the same paths.

#![cfg_attr(
    not(feature = "stores"),
    allow(dead_code, reason = "the built-in stores use the rest")
)]

pub mod choices;
pub mod clocks;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod nodes;
pub mod plans;
#[cfg(test)]
#[path = "../../checkers/src/property_tests.rs"]
mod property_tests;
pub mod protocol;
pub mod runner;
pub mod simulation;
pub mod stores;
pub mod workloads;
