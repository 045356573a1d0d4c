//! The message trace: the events of a run's messages and nodes, in order.

use serde::Serialize;
use sibcheck_base::time::Nanos;

use super::{Address, Death, Simulation};

impl<M> Simulation<M> {
    /// The number of entries that the trace has so far.
    pub(crate) fn trace_length(&self) -> usize {
        self.trace.as_ref().map_or(0, Vec::len)
    }

    /// Drops the later entries of the trace.
    pub(crate) fn truncate_trace(&mut self, length: usize) {
        if let Some(trace) = &mut self.trace {
            trace.truncate(length);
        }
    }
}

/// An entry of the trace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TraceEntry<M> {
    /// The time of the event.
    pub at: Nanos,
    /// The event.
    pub what: RecordedEvent<M>,
}

/// An event as the simulation records it, with the numbers of nodes and the message itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordedEvent<M> {
    /// A message was sent, lost or delivered.
    Message {
        /// What happened to it.
        fate: Fate,
        /// Its number on its link, from 1, which a duplicate has too. `None` if it was lost at sending.
        number: Option<u32>,
        /// The sender.
        from: Address,
        /// The intended receiver.
        to: Address,
        /// The message.
        message: M,
    },
    /// Something happened to this node.
    Node(u32, NodeChange),
}

/// What a fault does to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "&'static str")]
pub enum NodeChange {
    /// It died in this way.
    Death(Death),
    /// It was requested to shut down.
    Stop,
    /// It restarted.
    Restart,
    /// It was paused.
    Pause,
    /// It resumed after a pause.
    Resume,
    /// A fault of its clock began or ended.
    Clock,
    /// It was requested to leave the cluster.
    Leave,
    /// It was requested to rejoin the cluster.
    Join,
}

/// The name used in files.
impl From<NodeChange> for &'static str {
    fn from(change: NodeChange) -> Self {
        match change {
            NodeChange::Death(death) => death.name().name(),
            NodeChange::Stop => "stop",
            NodeChange::Restart => "restart",
            NodeChange::Pause => "pause",
            NodeChange::Resume => "resume",
            NodeChange::Clock => "clock",
            NodeChange::Leave => "leave",
            NodeChange::Join => "join",
        }
    }
}

/// A stage in the lifecycle of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// It was sent, and is in flight.
    Sent,
    /// It will never arrive: it was lost at random at sending.
    Lost,
    /// It will never arrive: its link was cut, at sending or when it would have arrived.
    Cut,
    /// It arrived at a node that was dead.
    AtDeadNode,
    /// It arrived.
    Delivered,
    /// It arrived after one that was sent later on the same link.
    Late,
    /// It arrived a second time.
    Again,
}

impl Fate {
    /// Whether the message reached its receiver.
    pub const fn is_delivery(self) -> bool {
        matches!(self, Self::Delivered | Self::Late | Self::Again)
    }

    /// The name used in files.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sent => "sent",
            Self::Lost | Self::Cut => "lost",
            Self::AtDeadNode => "at-dead-node",
            Self::Delivered | Self::Late | Self::Again => "delivered",
        }
    }

    /// The detail that qualifies [`Fate::name`] in files, if there is one.
    pub const fn how(self) -> Option<&'static str> {
        match self {
            Self::Sent | Self::AtDeadNode | Self::Delivered => None,
            Self::Lost => Some("by-chance"),
            Self::Cut => Some("cut"),
            Self::Late => Some("late"),
            Self::Again => Some("again"),
        }
    }
}
