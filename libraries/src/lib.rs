//! Checks a clock, a versioned store or a CRDT by calling it directly, from a test or a cargo-fuzz target.
//!
//! Implement [`Clock`], [`ProcessClock`], [`SiblingStore`] or [`Crdt`] for your type, and give its [`Library`] to a
//! [`LibraryCheck`]. That carries every update itself, so it knows what each replica must return.
//!
//! ```
//! use std::cmp::Ordering;
//!
//! use sibcheck_libraries::{Clock, Library, LibraryCheck};
//!
//! #[derive(Clone, Debug)]
//! struct Counters([u64; 4]);
//!
//! impl Clock for Counters {
//!     fn new() -> Self {
//!         Self([0; 4])
//!     }
//!     fn increment(&mut self, actor: usize) {
//!         self.0[actor] += 1;
//!     }
//!     fn merge(&mut self, other: &Self) {
//!         // Wrong: this takes one of the two arrays, and not the maximum of each counter.
//!         self.0 = self.0.max(other.0);
//!     }
//!     fn compare(&self, other: &Self) -> Option<Ordering> {
//!         let exceeds = |a: &Self, b: &Self| a.0.iter().zip(b.0).any(|(a, b)| *a > b);
//!         let (is_ahead, is_behind) = (exceeds(self, other), exceeds(other, self));
//!         (!is_ahead || !is_behind).then(|| is_ahead.cmp(&is_behind))
//!     }
//! }
//!
//! let problem = LibraryCheck::new(Library::clock::<Counters>(4)).run().unwrap_err();
//! assert!(problem.to_string().starts_with("Clock order"), "{problem}");
//! ```
//!
//! `sibcheck init --library tests/clock.rs` writes such a test, and a fuzz target for the same type.
//!
//! # How a script runs
//!
//! ```text
//! seed ──▶ script ──▶ calls and assertions ──▶ machine ──▶ results ──▶ finding
//! ```
//!
//! An oracle in `models/` compiles a script to calls on numbered variables. The only arguments that depend on earlier
//! results are positions in a text. So a host (`host.rs`) or a Rust type (`native.rs`) executes most scripts in one round
//! trip. `sequence.rs` then follows the elements of a list through its reads, and `standalone/` prints the same calls as a
//! test. `signatures.rs` lists the functions of each model, for validation, messages and templates.
//!
//! [`LibraryCheck`] has a search loop of its own, so that this crate builds without the simulator.

#[cfg(feature = "hosts")]
mod adapter;
mod assertion;
mod check;
mod compiled;
mod contract;
mod describe;
#[cfg(feature = "hosts")]
mod environment;
mod explain;
mod finding;
mod generate;
#[cfg(feature = "hosts")]
mod host;
mod milliseconds;
mod misuse;
mod models;
mod native;
#[cfg(feature = "hosts")]
mod output;
mod panics;
#[cfg(feature = "hosts")]
mod process;
mod relaxations;
#[cfg(feature = "hosts")]
#[doc(hidden)]
pub mod rust_template;
mod script;
mod search;
mod sequence;
mod shrink;
mod siblings;
mod signatures;
mod splice;
#[cfg(feature = "hosts")]
mod standalone;
mod step_set;
#[doc(hidden)]
pub mod target;
#[cfg(feature = "hosts")]
mod templates;
#[cfg(feature = "hosts")]
mod toolchain;
mod traits;
mod wall_time;

#[cfg(feature = "hosts")]
#[doc(hidden)]
pub use adapter::{Adapter, Language, Watchdog};
pub use check::{LibraryCheck, LibraryProblem};
#[doc(hidden)]
pub use compiled::{LibraryError, Machine, ReportedStep};
pub use contract::{Contexts, Contract, Delivery, Model, Names, Policy, Unit, Values};
#[doc(hidden)]
pub use finding::{Replay, ScriptFinding, replay};
#[cfg(feature = "hosts")]
#[doc(hidden)]
pub use host::Host;
pub use native::Library;
#[doc(hidden)]
pub use script::{Script, ScriptError};
#[doc(hidden)]
pub use search::SeedSearch;
pub use search::Statistics;
pub use serde::Serialize;
pub use sibcheck_clocks::contract::Clock;
#[cfg(feature = "hosts")]
#[doc(hidden)]
pub use standalone::StandaloneTest;
#[cfg(feature = "hosts")]
#[doc(hidden)]
pub use templates::template;
#[cfg(feature = "hosts")]
#[doc(hidden)]
pub use toolchain::Toolchain;
pub use traits::{Crdt, Operation, ProcessClock, SiblingStore};
