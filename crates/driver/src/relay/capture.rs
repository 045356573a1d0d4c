//! Encodes a message as the IP packets that its sender would put on a wire.
//!
//! The packets on a node's link would not do: each end has its own sequence numbers, and is acknowledged at once.

use sibcheck_base::random::mixed;

use super::{
    EndId, Payload, RelayMessage,
    endpoint::{MAX_SEGMENT_BYTES, wrapped},
    packet::{PacketContent, Segment},
    stream::{StreamPhase, StreamPosition},
};

impl RelayMessage {
    /// Its packets. It must not have been truncated.
    pub(crate) fn packets(&self) -> Vec<Vec<u8>> {
        let contents = match self.payload {
            Payload::Datagram => vec![PacketContent::Udp(self.data.clone())],
            Payload::Stream(end, position) => self
                .segments(end, position)
                .into_iter()
                .map(PacketContent::Tcp)
                .collect(),
        };
        contents
            .iter()
            .filter_map(|content| self.flow.reversed().encode(content))
            .collect()
    }

    fn segments(&self, end: EndId, position: StreamPosition) -> Vec<Segment> {
        // Its first sequence number tells a connection from an earlier one between the same ports.
        let initial = (mixed(end.connection, 0) >> 32) as u32;
        let sequence = |count| initial.wrapping_add(wrapped(count));
        let segment = |count| Segment {
            sequence: sequence(count),
            ack: (self.received.phase != StreamPhase::New)
                .then(|| sequence(self.received.sequence_length())),
            window: u16::MAX,
            ..Segment::default()
        };
        if matches!(self.kind, "connect" | "accept") {
            return vec![Segment {
                syn: true,
                ..segment(0)
            }];
        }
        let starts = (1 + position.bytes - self.length..).step_by(MAX_SEGMENT_BYTES);
        let chunks = starts.zip(self.data.chunks(MAX_SEGMENT_BYTES));
        let mut segments: Vec<_> = chunks
            .map(|(start, data)| Segment {
                data: data.to_vec(),
                ..segment(start)
            })
            .collect();
        if segments.is_empty() || position.phase != StreamPhase::Open {
            segments.push(Segment {
                fin: position.phase == StreamPhase::Closed,
                reset: position.phase == StreamPhase::Reset,
                ..segment(1 + position.bytes)
            });
        }
        segments
    }
}
