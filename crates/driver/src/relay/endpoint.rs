//! Speaks TCP with one socket of a node, in the name of its peer.
//!
//! The link to the node neither delays nor reorders, so this needs no options, congestion control or clock. Everything is
//! acknowledged at once, except that the handshake waits for the peer.

use super::{
    packet::{Flow, Segment},
    stream::{Stream, StreamPhase},
};

/// How many bytes a node may send before it gets an acknowledgement. Those of all its sockets have to fit into its tap.
pub(super) const WINDOW: u16 = 16 << 10;

/// The largest segment that a node gets.
pub(super) const MAX_SEGMENT_BYTES: usize = 32 << 10;

/// Whether a socket still takes part in its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EndpointState {
    Live,
    /// It gets a reset next.
    Aborted,
    /// Its node has lost power, and its peer does not know.
    Forgotten,
    Gone,
}

/// One end of a connection. Its own sequence numbers start at 0.
#[derive(Debug)]
pub(super) struct Endpoint {
    pub(super) flow: Flow,
    /// What the socket has sent.
    pub(super) outgoing: Stream,
    /// The socket's first sequence number, once it has sent one.
    pub(super) initial_sequence: Option<u32>,
    state: EndpointState,
    /// How many sequence numbers the socket was given, and how many it has acknowledged.
    offered: usize,
    acknowledged: usize,
    /// How many more it has room for.
    window: u16,
    owes_ack: bool,
    /// Whether the socket was told to stop sending.
    is_throttled: bool,
}

#[expect(clippy::cast_possible_truncation, reason = "sequence numbers wrap")]
pub(super) const fn wrapped(count: usize) -> u32 {
    count as u32
}

impl Endpoint {
    pub(super) fn new(flow: Flow) -> Self {
        Self {
            flow,
            outgoing: Stream::default(),
            initial_sequence: None,
            state: EndpointState::Live,
            offered: 0,
            acknowledged: 0,
            window: 0,
            owes_ack: false,
            is_throttled: false,
        }
    }

    pub(super) fn is_gone(&self) -> bool {
        self.state == EndpointState::Gone
    }

    pub(super) fn is_forgotten(&self) -> bool {
        self.state == EndpointState::Forgotten
    }

    /// Whether a socket that had to stop sending can go on.
    pub(super) fn can_resume(&self) -> bool {
        self.is_throttled && !self.outgoing.is_full()
    }

    /// Whether the kernel has ignored a segment, as it does while a listener's backlog is full.
    pub(super) fn is_stalled(&self) -> bool {
        self.state == EndpointState::Live && self.acknowledged < self.offered
    }

    /// Offers again what the kernel has ignored.
    pub(super) const fn rewind(&mut self) {
        self.offered = self.acknowledged;
    }

    /// Resets this socket, and tells its peer.
    pub(super) fn abort(&mut self) {
        self.state = match self.state {
            EndpointState::Live => EndpointState::Aborted,
            EndpointState::Forgotten => {
                self.outgoing.drop_in_flight();
                EndpointState::Gone
            }
            EndpointState::Aborted | EndpointState::Gone => return,
        };
        self.outgoing.enter(StreamPhase::Reset);
    }

    /// Ends this socket without telling its peer, if it exists. Returns the segment that removes it from its kernel.
    pub(super) fn forget(&mut self) -> Option<Segment> {
        if self.state != EndpointState::Live {
            return None;
        }
        let ack = self.expected()?;
        self.state = EndpointState::Forgotten;
        Some(Segment {
            sequence: wrapped(self.offered),
            ack: Some(ack),
            reset: true,
            ..Segment::default()
        })
    }

    /// The sequence number that the socket uses next.
    fn expected(&self) -> Option<u32> {
        Some(
            self.initial_sequence?
                .wrapping_add(wrapped(self.outgoing.written.sequence_length())),
        )
    }

    /// Whether both directions are closed once the socket has this many sequence numbers.
    fn is_complete(&self, count: usize, incoming: &Stream) -> bool {
        self.outgoing.written.phase == StreamPhase::Closed
            && incoming.arrived.phase == StreamPhase::Closed
            && count == incoming.arrived.sequence_length()
    }

    /// Takes a segment from the socket.
    pub(super) fn on_segment(&mut self, segment: &Segment, incoming: &mut Stream) {
        if segment.reset {
            // Without the state TIME-WAIT, a closed socket responds in this way to its peer's close.
            if !self.is_complete(self.offered, incoming) || self.offered - self.acknowledged > 1 {
                self.outgoing.enter(StreamPhase::Reset);
            }
            self.state = EndpointState::Gone;
            return;
        }
        if segment.syn {
            self.initial_sequence.get_or_insert(segment.sequence);
            self.outgoing.enter(StreamPhase::Connecting);
        }
        let Some(ack) = segment.ack else {
            return;
        };
        let Some(expected) = self.expected() else {
            return;
        };
        self.outgoing.enter(StreamPhase::Open);
        let acknowledged = self
            .acknowledged
            .saturating_add(ack.wrapping_sub(wrapped(self.acknowledged)) as usize);
        if acknowledged <= incoming.arrived.sequence_length() {
            (self.acknowledged, self.offered, self.window) =
                (acknowledged, self.offered.max(acknowledged), segment.window);
            incoming.release(acknowledged.saturating_sub(1).min(incoming.arrived.bytes));
        }
        // The kernel retransmits and probes by the machine's clock.
        let repeated = expected.wrapping_sub(segment.sequence) as usize;
        self.owes_ack |= repeated > 0 || segment.fin || !segment.data.is_empty();
        if let Some(data) = segment.data.get(repeated..)
            && self.outgoing.written.phase == StreamPhase::Open
        {
            self.outgoing.write(data);
            if segment.fin {
                self.outgoing.enter(StreamPhase::Closed);
            }
        }
    }

    /// Returns the next segment for the socket, if there is one.
    pub(super) fn next_segment(&mut self, incoming: &Stream) -> Option<Segment> {
        let arrived = incoming.arrived;
        let mut segment = Segment {
            sequence: wrapped(self.offered),
            ack: self.expected(),
            window: if self.outgoing.is_full() { 0 } else { WINDOW },
            ..Segment::default()
        };
        let end = (1 + arrived.bytes)
            .min(self.acknowledged + usize::from(self.window))
            .min(self.offered + MAX_SEGMENT_BYTES);
        if self.acknowledged > 0 && self.offered < end && self.state == EndpointState::Live {
            segment.data = incoming.read(self.offered - 1..end - 1);
            self.offered = end;
        }
        match (self.state, arrived.phase) {
            (EndpointState::Gone | EndpointState::Forgotten, _)
            | (EndpointState::Live, StreamPhase::New) => return None,
            (EndpointState::Aborted, _) | (_, StreamPhase::Reset) if segment.data.is_empty() => {
                (self.state, segment.reset) = (EndpointState::Gone, true);
                return self.initial_sequence.map(|_| segment);
            }
            _ if self.offered == 0 => {
                (self.offered, segment.syn) = (1, true);
                return Some(segment);
            }
            _ if arrived.phase == StreamPhase::Connecting || self.acknowledged == 0 => return None,
            _ => {}
        }
        segment.fin = arrived.phase == StreamPhase::Closed && self.offered == 1 + arrived.bytes;
        self.offered += usize::from(segment.fin);
        if self.is_complete(self.acknowledged, incoming) {
            self.state = EndpointState::Gone;
        }
        let is_needed = std::mem::take(&mut self.owes_ack)
            || self.can_resume()
            || segment.fin
            || !segment.data.is_empty();
        self.is_throttled = segment.window == 0;
        is_needed.then_some(segment)
    }
}
