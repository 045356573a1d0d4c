//! Checks a clock, a versioned store or a CRDT by calling it directly.
//!
//! The harness carries every update itself, so it knows what each replica has received and what it must return:
//!
//! ```text
//! seed ──▶ Script ──▶ Program (calls and assertions) ──▶ Machine ──▶ results ──▶ Finding
//! ```
//!
//! A program does not depend on any result. So a machine executes it in one round trip, and it can be printed as a test.
//!
//! This crate is internal: users depend on `sibcheck`.

mod assertion;
mod contract;
mod finding;
mod generate;
#[cfg(feature = "hosts")]
mod host;
mod models;
mod native;
mod program;
mod script;
mod search;
mod shrink;
#[cfg(feature = "hosts")]
mod standalone;

pub use contract::{Contexts, Contract, Delivery, Model, Policy};
pub use finding::{Finding, Replay, replay};
#[cfg(feature = "hosts")]
pub use host::{Adapter, Host, Language};
pub use native::{Crdt, Library, Operation, SiblingStore};
pub use program::{Event, LibraryError, Machine};
pub use script::{Script, ScriptError};
pub use search::{Search, Statistics};
