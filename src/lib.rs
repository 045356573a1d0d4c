//! sibcheck: tells whether a replicated store really keeps what was written to it.
//!
//! It runs concurrent clients against stores that keep concurrent writes as *siblings*, tracked by
//! vector clocks or dotted version vectors, under simulated faults, and judges the recorded
//! histories. The data flows in one direction: [`runner::run`] runs a [`plans::Plan`] on [`nodes`]
//! in the [`simulation`] and returns a history; `sibcheck_checkers::judge` gives a verdict;
//! [`reports`] renders it. `ARCHITECTURE.md` describes all parts.
//!
//! # Features
//!
//! All are on by default. Tests that use only [`testing`] build in less time without them.
//!
//! - `command-line`: the program `sibcheck`, with its reports, the built-in stores and the fuzz targets.
//! - `programs`: checks of programs, which run as processes.
//! - `virtual-time`: [virtual time](nodes::process) for programs under test.

#![cfg_attr(
    not(feature = "command-line"),
    allow(dead_code, reason = "the command line uses the rest")
)]

#[cfg(feature = "programs")]
mod big_integers;
pub mod campaign;
#[cfg(feature = "command-line")]
pub mod cases;
#[cfg(feature = "command-line")]
pub mod cli;
#[cfg(feature = "command-line")]
pub mod corpus;
#[cfg(feature = "command-line")]
pub mod demo;
#[cfg(feature = "command-line")]
pub mod exit;
#[cfg(feature = "programs")]
pub mod files;
#[cfg(feature = "command-line")]
pub mod fuzzing;
pub mod interrupt;
pub mod nodes;
pub mod picture;
#[cfg(feature = "programs")]
pub mod program_under_test;
#[cfg(test)]
#[path = "../checkers/src/property_tests.rs"]
mod property_tests;
pub mod reports;
#[cfg(feature = "programs")]
pub mod services;
pub mod stopwatch;
pub mod testing;
pub mod workloads;

pub use sibcheck_simulator::{choices, clocks, plans, protocol, runner, simulation, stores};
