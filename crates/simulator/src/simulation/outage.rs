//! The ways in which a node goes down for a restart.

use serde::{Deserialize, Serialize};

use super::{FaultKind, FaultName};

/// How a node goes down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outage {
    /// A power loss that keeps the names of files, and may tear their content.
    Torn,
    /// A crash.
    Crash,
    /// A power loss that leaves only what was synced.
    PowerLoss,
    /// A clean shutdown.
    Stop,
}

impl Outage {
    /// The next milder outage, if there is one.
    pub(crate) const fn milder(self) -> Option<Self> {
        match self {
            Self::Torn | Self::PowerLoss => Some(Self::Crash),
            Self::Crash => Some(Self::Stop),
            Self::Stop => None,
        }
    }

    /// The kind of fault.
    pub fn name(self) -> FaultName {
        self.of(0, None).name()
    }

    /// The fault of a node, at its n-th file operation or at once.
    pub(crate) const fn of(self, node: u32, nth: Option<u32>) -> FaultKind {
        match (self, nth) {
            (Self::Stop, _) => FaultKind::Stop { node },
            (Self::Crash, None) => FaultKind::Crash { node },
            (Self::Crash, Some(nth)) => FaultKind::CrashAtFileOperation { node, nth },
            (Self::Torn | Self::PowerLoss, _) => FaultKind::PowerLoss {
                node,
                nth,
                keeps_names: matches!(self, Self::Torn),
            },
        }
    }
}
