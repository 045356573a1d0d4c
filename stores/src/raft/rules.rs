//! What can be configured, and what a planted bug changes.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

/// How a leader makes sure that a read returns the latest value.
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
    /// It asks the others whether it still leads, and answers when a majority says so: a read index.
    #[default]
    Index,
    /// It puts the read into the log, as a write.
    Log,
    /// For a while after a majority has followed it, it answers at once: the others elect nobody else as long. That
    /// holds only while its wall clock does not run too slowly or jump back.
    Lease,
}

impl Reads {
    /// Why reads return the latest value, in a few words.
    pub(crate) const fn claim_because(self) -> &'static str {
        match self {
            Self::Index => "a leader that a majority follows answers reads",
            Self::Log => "reads are entries of the log, too",
            Self::Lease => {
                "nobody else is elected while a leader answers reads alone, if its clock is right"
            }
        }
    }
}

impl fmt::Display for Reads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.into())
    }
}

/// A text names no way to read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no way to read: use raft, raft:log or raft:lease")]
pub struct UnknownReads(String);

impl FromStr for Reads {
    type Err = UnknownReads;

    fn from_str(text: &str) -> Result<Self, UnknownReads> {
        let mut all = Self::VARIANTS.iter().copied();
        let found = all.find(|reads| <&str>::from(reads) == text);
        found.ok_or_else(|| UnknownReads(text.to_owned()))
    }
}

/// The rules that planted bugs change, with the correct behaviour as the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a rule of its own, which a store follows or not"
)]
pub struct Rules {
    /// What was written is durable before others hear of it.
    pub syncs: bool,
    /// A write is answered only when a majority has it.
    pub commits_first: bool,
    /// A leader begins its term with an entry, since it does not know before what is committed.
    pub begins_term: bool,
    /// A leader makes sure that it still leads before it answers a read.
    pub confirms_reads: bool,
    /// The state has the answers to requests of which another copy may come.
    pub remembers_requests: bool,
    /// A node that has lost its disk joins as a new member, in place of taking part as the old one.
    pub new_disks_join: bool,
    /// An entry of an earlier term is committed only together with one of the leader's own term.
    pub commits_by_own_term: bool,
    /// A snapshot has the answers to requests of which another copy may come.
    pub snapshots_have_answers: bool,
    /// A write that its client sends again is known by the client's number.
    pub knows_clients_numbers: bool,
    /// A leader answers reads alone only as long as nobody else can be elected.
    pub leases_are_short: bool,
    /// Only the leader answers reads.
    pub only_leaders_read: bool,
    /// A transaction is one entry of the log.
    pub transactions_are_whole: bool,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            syncs: true,
            commits_first: true,
            begins_term: true,
            confirms_reads: true,
            remembers_requests: true,
            new_disks_join: true,
            commits_by_own_term: true,
            snapshots_have_answers: true,
            knows_clients_numbers: true,
            leases_are_short: true,
            only_leaders_read: true,
            transactions_are_whole: true,
        }
    }
}
