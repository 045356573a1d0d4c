//! What searches and commands return, and the exit codes that follow from it.
//!
//! A search returns a [`Report`], which has a [`SubjectResult`] for each store or program. That result has the verdict, and a
//! [`CoverageRow`] for all that the verdict covers or leaves out. The other commands have a module each. The formats in
//! `sibcheck-reports` render these values.
//!
//! This crate is internal: users depend on `sibcheck`.

#![cfg_attr(
    not(feature = "command-line"),
    allow(dead_code, reason = "the command line uses the rest")
)]

mod basis;
#[cfg(feature = "command-line")]
pub mod cases;
#[cfg(feature = "command-line")]
pub mod caveats;
#[cfg(feature = "command-line")]
pub mod conform;
mod covers;
pub mod exit;
#[cfg(feature = "command-line")]
mod job;
#[cfg(feature = "command-line")]
mod library;
#[cfg(feature = "command-line")]
mod merge;
mod program;
mod proof;
#[cfg(feature = "command-line")]
mod replay;
mod search;
mod subject;
#[cfg(feature = "command-line")]
mod verify;
mod volume;

pub use basis::{Basis, Condition, NO_VIRTUAL_TIME, Setting};
pub use covers::{Aspect, CoverageRow, NEGATIVE_ADDITIONS, RowState, grouped};
pub use program::ProgramFigures;
pub use proof::Proof;
pub use search::Report;
pub use subject::SubjectResult;
#[cfg(feature = "command-line")]
pub use {
    job::JobRecord,
    library::{LibraryFinding, LibraryResult},
    merge::{MergeResult, ShardCounts, SubjectCounts},
    replay::{ReplayResult, ReplayedRun},
    verify::{HistoryVerdicts, ImportSource, Verification, VerifyResult},
};
// The figures of a program have values of these types of the driver.
#[cfg(feature = "programs")]
pub use {
    program::ToleratedDeviation,
    sibcheck_driver::driver::{Deviation, UnknownRequest, UnsupportedKind},
};

/// The file of a finding with its scenario, if it is one.
pub const SCENARIO_FILE: &str = "failure.scenario";
