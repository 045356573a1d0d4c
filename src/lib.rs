//! sibcheck: tells whether a replicated store really keeps what was written to it.
//!
//! It runs concurrent clients against a store under simulated faults, and checks the recorded histories.
//!
//! - [`testing`] checks a data type, a node, a program or a history from a Rust test.
//! - [`stores`] has the interface of a node.
//! - [`clocks`] has vector clocks and dotted versions.
//!
//! Other modules are internal, and hidden here. `ARCHITECTURE.md` describes them.
//!
//! # Features
//!
//! All are on by default. Tests that use only [`testing`] build in less time without them.
//!
//! - `command-line`: the program `sibcheck`, with its reports, the built-in stores and the fuzz targets.
//! - `programs`: checks of programs, which run as processes.
//! - `virtual-time`: virtual time for programs under test.

#![cfg_attr(
    not(feature = "command-line"),
    allow(
        dead_code,
        unreachable_pub,
        unused_imports,
        unused_mut,
        unused_variables,
        reason = "the command line uses the rest"
    )
)]

#[cfg(feature = "command-line")]
pub mod cli;
mod job;
mod search;

#[cfg(feature = "command-line")]
mod conform;
mod finding;
mod observer;
#[cfg(feature = "command-line")]
mod replay;
#[cfg(feature = "command-line")]
mod results;
mod subjects;

#[cfg(feature = "command-line")]
#[doc(hidden)]
pub mod corpus;
#[cfg(feature = "command-line")]
#[doc(hidden)]
pub mod fuzzing;
#[cfg(feature = "command-line")]
mod history_file;
#[cfg(feature = "programs")]
mod profile;
#[cfg(test)]
#[path = "../tests/support/property_tests.rs"]
mod property_tests;
#[cfg(feature = "programs")]
mod settings;
pub mod testing;
mod text_file;
#[doc(hidden)]
pub mod workloads;

#[doc(no_inline)]
pub use sibcheck_clocks as clocks;

/// The interface of a node that [`testing::Check`] can run: a state machine with its own messages, timers and storage.
pub mod stores {
    pub use sibcheck_stores::{
        Amount, Change, Effect, EffectsOf, Key, Load, MaybeTombstone, Membership, NumberedWrite,
        RegisterAct, RegisterAnswer, RegisterRequest, RequestId, Setting, Sibling, SiblingAnswer,
        SiblingRequest, Siblings, Stamp, StoreError, StoreNode, StoredValue, Version,
    };
}
