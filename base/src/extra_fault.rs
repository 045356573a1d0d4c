//! The names of the faults that the released [`FaultName`](crate::fault_name::FaultName) cannot have.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use crate::names::variants;

/// A kind of extra fault. Only programs can have them.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum ExtraFaultName {
    /// A file operation fails or stalls.
    DiskError,
    /// A bit of a file is flipped while its node is down.
    Corruption,
    /// A node is asked for one of the actions that it offers.
    Actions,
}

impl ExtraFaultName {
    /// Every kind, in the order of reports.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Whether it is a fault of a disk. These need virtual time, and are injected only by name.
    pub const fn is_of_disk(self) -> bool {
        matches!(self, Self::DiskError | Self::Corruption)
    }
}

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
