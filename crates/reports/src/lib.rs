//! Reports on campaigns and verdicts, for people and for programs.
//!
//! Commands return the values of `sibcheck-results`, and [`FORMATS`] has the formats in which these are written. The
//! formats only render and decide nothing.
//!
//! This crate is internal: users depend on `sibcheck`.

#![cfg_attr(
    not(feature = "command-line"),
    allow(dead_code, reason = "the command line uses the rest")
)]

#[cfg(feature = "programs")]
mod causes;
#[cfg(feature = "command-line")]
mod formats;
mod human;
#[cfg(feature = "command-line")]
mod job_of_command;
#[cfg(feature = "command-line")]
pub mod json;
mod levels;
#[cfg(feature = "command-line")]
mod library;
#[cfg(feature = "command-line")]
mod merge;
pub mod page;
#[cfg(feature = "command-line")]
mod part;
#[cfg(feature = "command-line")]
mod phrases;
pub mod picture;
#[cfg(feature = "command-line")]
mod shards;
pub mod timeline;
#[cfg(feature = "command-line")]
mod tree;
mod unchecked_invariants;
mod weaker_claims;
pub mod words;
#[cfg(feature = "command-line")]
mod writer;

#[cfg(feature = "programs")]
pub use causes::causes;
pub use human::verdict;
pub use weaker_claims::{kept, kept_by_both};
#[cfg(feature = "command-line")]
pub use {
    formats::{FORMATS, Format},
    merge::merge,
    shards::Shards,
    writer::{Canvas, Page, ReportContent, Writer},
};

/// The version of the JSON reports' schema.
pub const SCHEMA_VERSION: u32 = 2;
