//! The successive tasks in building a linearizable store on Raft.
//!
//! The first ones are those of `lin-kv`: `read`, `write` and `cas` through any node, also if the node redirects to the
//! leader. Each later one adds a request, and has a dialect with the name of the task.

use strum::{IntoStaticStr, VariantArray};

/// A task that adds a request to those of `lin-kv`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case", prefix = "store-")]
pub enum Task {
    /// A write that is retried with the same sequence number is applied once.
    Retries,
    /// A leader confirms its leadership before it serves a read.
    ReadIndex,
    /// A read is an entry of the log.
    LogReads,
    /// A leader serves reads locally while its lease lasts.
    LeaseReads,
    /// Any node serves reads, if it has heard from the leader recently.
    FollowerReads,
    /// Any node serves reads, if it has the client's writes.
    OwnWrites,
}

impl Task {
    /// Every task.
    pub const ALL: [Self; 6] = [
        Self::Retries,
        Self::ReadIndex,
        Self::LogReads,
        Self::LeaseReads,
        Self::FollowerReads,
        Self::OwnWrites,
    ];

    /// The name of its dialect.
    pub fn name(self) -> &'static str {
        self.into()
    }
}
