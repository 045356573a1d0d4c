//! The search engine, which knows neither plans nor scripts.
//!
//! ```text
//! Engine ──▶ Target: kept cases, then new ones on the pool ──▶ failures ──▶ findings
//! ```
//!
//! An [`Engine`] searches one [`Target`]. The [`next_target`] runs for a while, until the [`StopRule`] holds.
//!
//! This crate is internal: users depend on `sibcheck`.

mod account;
mod engine;
mod findings;

mod kept;
mod order;
mod policy;
pub mod pool;
pub mod rust_test;
mod shard;
mod stop_rule;

pub use account::{Account, Work};
pub use engine::{Engine, Progress, Replay, ShouldStop, Target};
pub use findings::{FailureClass, Group, Identity};

pub use kept::{KNOWN_EXTENSION, KeptCase, KeptResult, KeptState};
pub use order::{is_required, next_target};
pub use policy::{Inference, Mode, SearchPolicy};
pub use shard::{NoShard, Shard};
pub use stop_rule::StopRule;
