//! The read modes (thesis §6.4).

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

/// How a leader makes reads linearizable.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    IntoStaticStr,
    VariantArray,
    Serialize,
    Deserialize,
)]
#[strum(serialize_all = "kebab-case")]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// `ReadIndex`: the leader responds once a majority has acknowledged a new heartbeat round.
    #[default]
    Index,
    /// The leader appends the read to the log, like a write.
    Log,
    /// Lease reads: after a majority has confirmed a read that the leader received directly, it serves such reads at once
    /// for as long as no other leader can be elected. This is safe only if its wall clock neither runs too slowly nor
    /// jumps back.
    Lease,
}

impl Reads {
    /// Why reads are linearizable, in a few words.
    pub(crate) const fn claim_because(self) -> &'static str {
        match self {
            Self::Index => "a leader that a majority follows answers reads",
            Self::Log => "reads are entries of the log, too",
            Self::Lease => {
                "no other leader is elected during a leader's lease, if its clock is accurate"
            }
        }
    }
}

impl fmt::Display for Reads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.into())
    }
}

/// The error for a string that names no read mode.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a read strategy: use raft, raft:log or raft:lease")]
pub struct UnknownReads(String);

impl FromStr for Reads {
    type Err = UnknownReads;

    fn from_str(text: &str) -> Result<Self, UnknownReads> {
        let mut all = Self::VARIANTS.iter().copied();
        let found = all.find(|reads| <&str>::from(reads) == text);
        found.ok_or_else(|| UnknownReads(text.to_owned()))
    }
}
