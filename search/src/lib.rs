//! The search engine, which knows neither plans nor scripts.
//!
//! ```text
//! Job ──▶ Engine ──▶ Target: kept cases, then new ones on the pool ──▶ failures ──▶ findings
//! ```
//!
//! An [`Engine`] searches one [`Target`]. Engines [`take_turns`] until their [`StopRule`] holds.
//!
//! This crate is internal: users depend on `sibcheck`.

mod account;
mod engine;
mod findings;
mod job;
mod kept;
mod policy;
pub mod pool;
#[doc(hidden)]
pub mod rust_test;
mod shard;
mod stop_rule;
mod turns;

pub use account::{Account, Work};
pub use engine::{Engine, Progress, Replay, ShouldStop, Target};
pub use findings::{FailureClass, Group, Identity};
pub use job::{Job, Mode};
pub use kept::{KNOWN_EXTENSION, KeptCase, KeptResult, KeptState};
pub use policy::{Inference, Policy, Replication};
pub use shard::{NoShard, Shard};
pub use stop_rule::StopRule;
pub use turns::{Slot, Turns, take_turns};
