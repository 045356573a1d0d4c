//! Checks a clock, a versioned store or a CRDT by calling it directly.
//!
//! The harness carries every update itself, so it knows what each replica has received and what it must return:
//!
//! ```text
//! seed ──▶ Script ──▶ Program (calls and assertions) ──▶ Machine ──▶ results ──▶ Finding
//! ```
//!
//! Only the positions in a text depend on results. So a machine executes most programs in one round trip, and each
//! can be printed as a test.
//!
//! This crate is internal: users depend on `sibcheck`.

#[cfg(feature = "hosts")]
mod adapter;
mod assertion;
mod contract;
mod describe;
#[cfg(feature = "hosts")]
mod environment;
mod explain;
mod finding;
mod generate;
#[cfg(feature = "hosts")]
mod host;
mod models;
mod native;
#[cfg(feature = "hosts")]
mod output;
#[cfg(feature = "hosts")]
mod process;
mod program;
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
#[cfg(feature = "hosts")]
mod templates;
#[cfg(feature = "hosts")]
mod toolchain;
mod traits;

#[cfg(feature = "hosts")]
pub use adapter::{Adapter, Language, Watchdog};
pub use contract::{Contexts, Contract, Delivery, Model, Names, Policy, Unit, Values};
pub use finding::{Finding, Replay, replay};
#[cfg(feature = "hosts")]
pub use host::Host;
pub use native::Library;
pub use program::{Event, LibraryError, Machine};
pub use script::{Script, ScriptError};
pub use search::{Search, Statistics};
#[cfg(feature = "hosts")]
pub use standalone::StandaloneTest;
#[cfg(feature = "hosts")]
pub use templates::template;
#[cfg(feature = "hosts")]
pub use toolchain::Toolchain;
pub use traits::{Crdt, Operation, ProcessClock, SiblingStore};
