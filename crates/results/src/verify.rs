//! The results of `sibcheck verify`, for reports.

use std::path::PathBuf;

pub use sibcheck_importers::verify::{HistoryVerdicts, ImportSource, Verification};

use crate::exit::Failure;

/// The result of `sibcheck verify` for one file.
#[derive(Debug)]
pub struct VerifyResult {
    /// The file.
    pub file: PathBuf,
    /// Whether this is the only file.
    pub alone: bool,
    /// The verdict, or why there is none.
    pub verification: Result<Verification, Failure>,
}
