//! Histories whose operations use several interfaces of a store. Under strict serializability, each is held to the
//! promise of its own [`Interface`], in one order of versions for all.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{
    finding::Dependency,
    graph::Graph,
    history::TransactionHistory,
    index::{Index, NONE},
};
use crate::history::Status;

/// How an operation reaches the store. Unless noted, it is strictly serializable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Interface {
    /// `read` or `write`.
    Register,
    /// `region_get` or `region_put`.
    Region,
    /// `txn_execute`.
    Execute,
    /// An optimistic transaction.
    Optimistic,
    /// A transaction under strong snapshot isolation, which takes its snapshot in `occ_begin`.
    Snapshot,
    /// `mvcc_get` of the latest version, and again at that version's timestamp.
    Timestamp,
    /// `follower_read`: it sees the writes of its key that were acknowledged at least its maximum staleness ago.
    Follower,
    /// `ryw_read`: it sees its client's writes by `write` and `txn_execute`, which return a log index.
    OwnWrites,
    /// The client's last numbered write once more. It has no effect of its own.
    Retry,
}

impl Interface {
    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::Register => "as a plain request",
            Self::Region => "as a region request",
            Self::Execute => "by txn_execute",
            Self::Optimistic => "in an optimistic transaction",
            Self::Snapshot => "in a snapshot transaction",
            Self::Timestamp => "by mvcc_get, then again at that version's timestamp",
            Self::Follower => "by follower_read",
            Self::OwnWrites => "by ryw_read",
            Self::Retry => "retried its last numbered write",
        }
    }
}

/// Whether the operations of a history name their interfaces.
pub(super) fn are_named(history: &TransactionHistory) -> bool {
    history
        .tables
        .details
        .values()
        .any(|details| details.interface.is_some())
}

impl Index<'_> {
    /// The interface whose promise a transaction is held to.
    pub(super) fn interface(&self, transaction: u32) -> Option<Interface> {
        self.is_mixed
            .then(|| self.history.tables.details.get(&transaction)?.interface)?
    }

    /// The first operation after a transaction had taken its snapshot, with the time of its invocation.
    pub(super) fn after_snapshot(&self, transaction: u32) -> Option<(u64, u32)> {
        self.interface(transaction)
            .filter(|own| *own == Interface::Snapshot)?;
        let next = self.history.tables.details[&transaction]
            .snapshot_before
            .filter(|next| *next > transaction)?;
        Some((self.history.operations.get(next as usize)?.invoked, next))
    }

    /// Whether a transaction may miss what completed before it began.
    pub(super) fn may_be_stale(&self, transaction: u32) -> bool {
        matches!(
            self.interface(transaction),
            Some(Interface::Follower | Interface::OwnWrites)
        )
    }
}

/// Orders each read that may be stale after the writes that it has to see. O(n log n).
pub(super) fn add_freshness(index: &Index<'_>, graph: &mut Graph) {
    let operation = |transaction: u32| &index.history.operations[transaction as usize];
    let mut by_client = BTreeMap::new();
    let mut by_time = BTreeMap::new();
    for write in &index.writes {
        let writer = write.transaction;
        let operation = operation(write.transaction);
        if let (Status::Ok, Some(completed)) = (operation.status, operation.completed) {
            by_time.insert((write.key, completed, writer), graph.add_hub());
            if matches!(
                index.interface(writer),
                Some(Interface::Register | Interface::Execute)
            ) {
                by_client.insert((write.key, operation.client, writer), writer);
            }
        }
    }
    // Each hub follows all writes of its key that were acknowledged by its time.
    let mut previous = (NONE, NONE);
    for (&(key, _, writer), &hub) in &by_time {
        graph.add(writer, hub, Dependency::Realtime, NONE);
        if previous.0 == key {
            graph.add(previous.1, hub, Dependency::Realtime, NONE);
        }
        previous = (key, hub);
    }
    for reader in index
        .committed()
        .filter(|reader| index.may_be_stale(*reader))
    {
        let client = operation(reader).client;
        let invoked = operation(reader).invoked;
        let staleness = index.history.tables.details[&reader]
            .max_staleness_ms
            .unwrap_or(0);
        let as_of = invoked.saturating_sub(staleness.saturating_mul(1_000_000));
        for key in index.reads(reader).iter().map(|read| read.key) {
            if index.interface(reader) == Some(Interface::OwnWrites) {
                if let Some((_, writer)) = by_client
                    .range((key, client, 0)..(key, client, reader))
                    .next_back()
                {
                    graph.add(*writer, reader, Dependency::Process, NONE);
                }
            } else if let Some((_, hub)) = by_time.range((key, 0, 0)..(key, as_of, 0)).next_back() {
                graph.add(*hub, reader, Dependency::Realtime, NONE);
            }
        }
    }
}
