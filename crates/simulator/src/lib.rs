//! Runs plans on replicated stores, in one process and in virtual time.
//!
//! [`runner::drive`] plays the clients of a [`plans::Plan`] against a [`cluster`]: [`nodes`] on a network that [`simulation`]
//! makes faulty. It returns the history.
//!
//! This crate is internal: users depend on `sibcheck`.

#![cfg_attr(
    not(feature = "stores"),
    allow(dead_code, reason = "the built-in stores use the rest")
)]

pub mod choices;
pub mod cluster;
pub mod durations;
pub mod facts;
pub mod nodes;
pub mod plans;
pub mod protocol;
pub mod runner;
pub mod scenario;
pub mod simulation;
pub mod trace;
pub mod workloads;
