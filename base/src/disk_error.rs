//! The ways in which a disk fails.

use serde::{Deserialize, Serialize};
use strum::VariantArray;

use crate::names::variants;

/// How a file operation fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "kebab-case")]
pub enum DiskError {
    /// A write or a sync fails once with `EIO`.
    Io,
    /// Writes and creations fail with `ENOSPC` for a while.
    NoSpace,
    /// A write takes only a part of its bytes.
    ShortWrite,
    /// A sync takes very long.
    Stall,
}

impl DiskError {
    /// Every kind.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();
}
