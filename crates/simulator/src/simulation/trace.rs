//! The message trace: the events of a run's messages and nodes, in order.

use serde::Serialize;
use sibcheck_base::time::Nanos;

use super::{Address, Death, Simulation};

/// The trace leaves messages out once clients and faults have done nothing for this long, and for this many entries.
const MAX_IDLE_TIME: Nanos = Nanos::from_millis(10_000);
const MAX_IDLE_ENTRIES: usize = 5_000;

/// The most entries of messages between nodes that a long wait adds.
const MAX_WAITING_ENTRIES: usize = 200;

/// The trace of a run while it is recorded.
pub(super) struct Trace<M> {
    entries: Vec<TraceEntry<M>>,
    /// The time and the number of entries when a client or a fault last did anything.
    idle_since: (Nanos, usize),
    /// Whether it has left out a message since then.
    has_gap: bool,
    /// From the start of a long wait on, how many more events of messages between nodes it takes.
    room: Option<usize>,
}

impl<M> Trace<M> {
    /// Notes that a client or a fault acts.
    pub(super) fn wake(&mut self, now: Nanos) {
        self.idle_since = (now, self.entries.len());
        self.has_gap &= self.room == Some(0);
    }

    /// Adds an event that is not a message between nodes.
    pub(super) fn add(&mut self, at: Nanos, what: RecordedEvent<M>) {
        self.entries.push(TraceEntry { at, what });
        self.wake(at);
    }

    /// Adds an event of a message from this node to another, unless the cluster has long been left alone.
    pub(super) fn add_between(
        &mut self,
        at: Nanos,
        sender: u32,
        event: impl FnOnce() -> RecordedEvent<M>,
    ) {
        let (time, length) = self.idle_since;
        let is_recent = at < time + MAX_IDLE_TIME || self.entries.len() < length + MAX_IDLE_ENTRIES;
        let what = if is_recent && self.room != Some(0) {
            self.room = self.room.map(|room| room - 1);
            event()
        } else if std::mem::replace(&mut self.has_gap, true) {
            return;
        } else {
            RecordedEvent::Gap(sender)
        };
        self.entries.push(TraceEntry { at, what });
    }
}

impl<M> Simulation<M> {
    /// Starts recording the message trace.
    pub fn record(&mut self) {
        self.trace.get_or_insert(Trace {
            entries: Vec::new(),
            idle_since: (self.now, 0),
            has_gap: false,
            room: None,
        });
    }

    /// Records only a few more messages between nodes. Those of a long wait repeat themselves, and would be most of the trace.
    pub(crate) fn limit_trace(&mut self) {
        if let Some(trace) = &mut self.trace {
            trace.room.get_or_insert(MAX_WAITING_ENTRIES);
        }
    }

    /// Takes the trace recorded since [`Simulation::record`], and stops recording.
    pub fn take_trace(&mut self) -> Vec<TraceEntry<M>> {
        self.trace.take().map_or_default(|trace| trace.entries)
    }

    /// The number of entries that the trace has so far.
    pub(crate) fn trace_length(&self) -> usize {
        self.trace.as_ref().map_or(0, |trace| trace.entries.len())
    }

    /// Drops the later entries of the trace.
    pub(crate) fn truncate_trace(&mut self, length: usize) {
        if let Some(trace) = &mut self.trace {
            trace.entries.truncate(length);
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
    /// From a message of this node on, those between nodes are left out until a client or a fault acts.
    Gap(u32),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_cluster_adds_a_bounded_number_of_entries_until_something_acts() {
        let mut trace = Trace::<()> {
            entries: Vec::new(),
            idle_since: (Nanos::ZERO, 0),
            has_gap: false,
            room: None,
        };
        let event = || RecordedEvent::Node(0, NodeChange::Pause);
        // A burst is kept whole.
        (0..2 * MAX_IDLE_ENTRIES).for_each(|_| trace.add_between(Nanos::ZERO, 1, event));
        assert_eq!(trace.entries.len(), 2 * MAX_IDLE_ENTRIES);
        trace.wake(Nanos::ZERO);
        (0..10 * MAX_IDLE_ENTRIES).for_each(|_| trace.add_between(MAX_IDLE_TIME, 1, event));
        assert_eq!(trace.entries.len(), 3 * MAX_IDLE_ENTRIES + 1);
        assert_eq!(trace.entries.last().unwrap().what, RecordedEvent::Gap(1));
        trace.add(MAX_IDLE_TIME, event());
        trace.add_between(MAX_IDLE_TIME, 1, event);
        assert_eq!(trace.entries.len(), 3 * MAX_IDLE_ENTRIES + 3);
        // In a long wait, nothing that acts makes more room.
        trace.room = Some(1);
        for _ in 0..10 {
            trace.wake(MAX_IDLE_TIME);
            trace.add_between(MAX_IDLE_TIME, 1, event);
        }
        assert_eq!(trace.entries.len(), 3 * MAX_IDLE_ENTRIES + 5);
    }
}
