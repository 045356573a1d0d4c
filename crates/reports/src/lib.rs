//! Reports on campaigns and verdicts, for people and for programs.
//!
//! Commands return their results as values, and [`FORMATS`] has the formats in which these are written. The
//! formats only render and decide nothing.
//!
//! This crate is internal: users depend on `sibcheck`.

#![cfg_attr(
    not(feature = "command-line"),
    allow(dead_code, reason = "the command line uses the rest")
)]

mod basis;
#[cfg(feature = "command-line")]
pub mod cases;
#[cfg(feature = "programs")]
mod causes;
#[cfg(feature = "command-line")]
mod caveats;
mod checked;
#[cfg(feature = "command-line")]
pub mod conform;
mod covers;
pub mod exit;
#[cfg(feature = "command-line")]
mod format;
#[cfg(feature = "command-line")]
mod github;
mod human;
#[cfg(feature = "command-line")]
mod job_of_command;
#[cfg(feature = "command-line")]
pub mod json;
#[cfg(feature = "command-line")]
mod junit;
mod levels;
#[cfg(feature = "command-line")]
mod library;
#[cfg(feature = "command-line")]
mod markdown;
#[cfg(feature = "command-line")]
mod merge;
pub mod page;
#[cfg(feature = "command-line")]
mod part;
pub mod picture;
#[cfg(feature = "command-line")]
mod replayed;
#[cfg(feature = "command-line")]
mod shards;
#[cfg(feature = "command-line")]
mod summary;
pub mod timeline;
mod unchecked_invariants;
#[cfg(feature = "command-line")]
mod verified;
mod weaker_claims;
pub mod words;

#[cfg(feature = "command-line")]
mod writer;

pub use basis::{Basis, Condition, NO_VIRTUAL_TIME, Setting};
#[cfg(feature = "programs")]
pub use causes::causes;
#[cfg(feature = "programs")]
pub use checked::Oddity;
#[cfg(feature = "command-line")]
use checked::situations;
pub use checked::{Checked, ProgramFigures, Proof, Report, SCHEMA_VERSION};
pub use covers::{Aspect, Row, RowState};
pub use human::verdict;
pub use weaker_claims::{kept, kept_by_both};
#[cfg(feature = "command-line")]
pub use {
    format::{FORMATS, Format},
    json::objects::JobRecord,
    library::{CheckedLibrary, LibraryFinding},
    merge::{Merged, merge},
    replayed::{Replayed, ReplayedRun},
    shards::Shards,
    verified::{Found, Judgement, Source, Verified},
    writer::{Canvas, Page, ReportContent, Writer},
};
