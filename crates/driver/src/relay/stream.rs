//! One direction of a TCP connection.
//!
//! Its bytes stay in one queue. A message in the simulated network only says how far the stream has got, and its arrival
//! releases everything up to there. So the receiver gets a prefix, whichever messages are lost, late or duplicated.

use std::{collections::VecDeque, ops::Range};

/// A sender has to wait while this many of its bytes are in flight.
pub(super) const CAPACITY: usize = 256 << 10;

/// The stages of a stream, in order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StreamPhase {
    #[default]
    New,
    /// The sender has asked for a connection.
    Connecting,
    Open,
    /// The sender has closed its direction.
    Closed,
    Reset,
}

/// How far a stream has got. A later position is greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StreamPosition {
    pub(super) phase: StreamPhase,
    pub(super) bytes: usize,
}

impl StreamPosition {
    /// The sequence numbers that TCP has used by then: one to open, one for each byte, and one to close.
    pub(super) fn sequence_length(self) -> usize {
        1 + self.bytes + usize::from(self.phase == StreamPhase::Closed)
    }
}

/// The bytes on their way from one kernel to another.
#[derive(Debug, Default)]
pub(super) struct Stream {
    /// The last bytes written, which the receiver has not taken yet.
    queue: VecDeque<u8>,
    /// What the sender has written.
    pub(super) written: StreamPosition,
    /// What messages have announced.
    pub(super) sent: StreamPosition,
    /// What the receiver may get.
    pub(super) arrived: StreamPosition,
}

impl Stream {
    pub(super) fn write(&mut self, data: &[u8]) {
        self.queue.extend(data);
        self.written.bytes += data.len();
    }

    /// Enters a phase, unless it is past.
    pub(super) fn enter(&mut self, phase: StreamPhase) {
        self.written.phase = self.written.phase.max(phase);
    }

    /// Copies bytes that the receiver has not taken yet.
    pub(super) fn read(&self, range: Range<usize>) -> Vec<u8> {
        self.queue
            .range(range.start - self.taken()..range.end - self.taken())
            .copied()
            .collect()
    }

    /// Drops the bytes up to this count, which the receiver has taken.
    pub(super) fn release(&mut self, bytes: usize) {
        self.queue.drain(..bytes.saturating_sub(self.taken()));
    }

    /// Takes back the bytes that have not arrived.
    pub(super) fn drop_in_flight(&mut self) {
        self.queue.truncate(self.arrived.bytes - self.taken());
        (self.written.bytes, self.sent) = (self.arrived.bytes, self.arrived);
    }

    pub(super) fn is_full(&self) -> bool {
        self.queue.len() >= CAPACITY
    }

    fn taken(&self) -> usize {
        self.written.bytes - self.queue.len()
    }
}
