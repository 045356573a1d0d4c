//! Faults during a run: what was done to nodes and messages, and what it affected.
//!
//! They are reported beside a proof, but no verdict depends on them. Whether a history is correct
//! depends only on what clients requested and were answered.

use super::TimeNs;

/// A fault that was active for a while.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultRecord {
    /// What went wrong.
    pub kind: FaultKind,
    /// When it began.
    pub began: TimeNs,
    /// When it ended; `None` if it lasted until the end of the run.
    pub ended: Option<TimeNs>,
    /// How many messages it affected: lost, dropped by a cut link, reordered, duplicated, delayed,
    /// or sent to a node that was down. For a fault that affects no messages, such as a wrong clock:
    /// 1 if the node met it.
    pub messages: u64,
    /// The first of these messages, in the order in which they were affected.
    pub first: Vec<AffectedMessage>,
    /// How many unsynced records a crash lost, or how many unsynced files a power loss reverted,
    /// where that is known.
    pub unsynced: Option<u64>,
}

/// What went wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// Messages overtook each other.
    Reorder,
    /// Messages between nodes were lost.
    Loss,
    /// Requests and answers of clients were lost.
    ClientLoss,
    /// Requests of nodes to services, and the answers, were lost. Such a message is one of the node to itself.
    ServiceLoss,
    /// Messages between nodes arrived twice.
    Duplicate,
    /// These directed links, each from a sender to a receiver, delivered nothing. Both are indices
    /// into [`History::nodes`](super::History::nodes).
    Partition(Vec<(u32, u32)>),
    /// This node crashed and lost what it had not synced.
    Crash(u32),
    /// The machine of this node lost power, and with it whatever its files had not synced.
    PowerLoss(u32),
    /// This node crashed and its disk was lost: it came back with an empty one.
    DiskLoss(u32),
    /// This node crashed, and came back with an old copy of its disk.
    OldDisk(u32),
    /// This node was shut down cleanly.
    Stop(u32),
    /// This node was paused.
    Pause(u32),
    /// This node was not a member of the cluster: it left when the fault began, and joined again
    /// when it ended.
    Leave(u32),
    /// A file operation of this node failed or stalled.
    DiskError(u32),
    /// A bit in a file of this node was flipped.
    Corruption(u32),
    /// This node shut down cleanly, and restarted as a new version of its program.
    Upgrade(u32),
    /// This node was asked for one of its actions.
    Action(u32),
    /// The clock of this node was wrong.
    Clock {
        /// Index into [`History::nodes`](super::History::nodes).
        node: u32,
        /// How far its wall clock jumped when this began, in nanoseconds; it jumped back at the end.
        jump_ns: i64,
        /// How much too fast it ran, in parts per million.
        drift_ppm: i32,
    },
}

/// A message that a fault affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AffectedMessage {
    /// When the message was affected.
    pub at: TimeNs,
    /// The sender.
    pub from: Party,
    /// The intended receiver.
    pub to: Party,
}

/// A sender or receiver of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Party {
    /// Index into [`History::clients`](super::History::clients).
    Client(u32),
    /// Index into [`History::nodes`](super::History::nodes).
    Node(u32),
}

impl FaultKind {
    /// The node that it ends, and that restarts afterwards.
    pub(crate) const fn takes_down(&self) -> Option<u32> {
        match *self {
            Self::Crash(node)
            | Self::PowerLoss(node)
            | Self::DiskLoss(node)
            | Self::OldDisk(node)
            | Self::Stop(node)
            | Self::Upgrade(node) => Some(node),
            _ => None,
        }
    }
}

impl FaultRecord {
    /// True when the fault changed the course of the run, or may have: for a node that was ended,
    /// it may be unknown what it lost.
    pub fn may_have_affected(&self) -> bool {
        self.messages > 0 || self.may_have_forgotten()
    }

    /// True when the fault ended a node that lost something, or may have lost something.
    pub(crate) fn may_have_forgotten(&self) -> bool {
        let ends = self.kind.takes_down().is_some();
        self.unsynced.map_or(ends, |records| records > 0)
    }
}
