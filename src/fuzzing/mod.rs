//! The list of all fuzz targets, and those of them that need the command's crates. `crates/fuzzing/` has most others.
//!
//! Each target is a function that takes bytes and panics when a law is broken. The files under
//! `fuzz/` only call these functions. The seeds and past findings under `corpora/fuzz/<target>/`
//! are replayed through them on stable Rust.

pub mod parsers;
pub mod protocol_decode;
pub mod reports;

pub use sibcheck_clocks::laws as clock_merge;
use sibcheck_fuzzing::{
    cluster_plan, dynamo_messages, histories, importers, models, raft_messages, regions,
    transactions,
};

/// A fuzz target: panics when a law is broken.
pub type FuzzTarget = fn(&[u8]);

/// Every target by the name it has under `fuzz/fuzz_targets/` and `corpora/fuzz/`.
pub const TARGETS: [(&str, FuzzTarget); 12] = [
    ("clock_merge", clock_merge::run),
    ("cluster_plan", cluster_plan::run),
    ("dynamo_messages", dynamo_messages::run),
    ("histories", histories::run),
    ("importers", importers::run),
    ("models", models::run),
    ("parsers", parsers::run),
    ("protocol_decode", protocol_decode::run),
    ("raft_messages", raft_messages::run),
    ("regions", regions::run),
    ("reports", reports::run),
    ("transactions", transactions::run),
];
