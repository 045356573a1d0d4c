//! Decodes and encodes the IP packets on a node's link.

use std::net::SocketAddrV4;

use etherparse::{
    NetSlice, PacketBuilder, SlicedPacket, TcpHeader, TcpOptionElement, TransportSlice,
};

/// The largest segment that a node is asked to send.
const MAX_SEGMENT_BYTES: u16 = 8 << 10;

const TIME_TO_LIVE: u8 = 64;

/// Two sockets that exchange packets, as one of their nodes sees them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Flow {
    pub(super) node: u32,
    pub(super) local: SocketAddrV4,
    pub(super) peer: u32,
    pub(super) remote: SocketAddrV4,
}

/// The parts of a TCP segment that matter on a link without faults.
#[derive(Clone, Debug, Default)]
pub(super) struct Segment {
    pub(super) sequence: u32,
    pub(super) ack: Option<u32>,
    pub(super) window: u16,
    pub(super) syn: bool,
    pub(super) fin: bool,
    pub(super) reset: bool,
    pub(super) data: Vec<u8>,
}

/// What a packet carries.
pub(super) enum PacketContent {
    Tcp(Segment),
    Udp(Vec<u8>),
}

/// Decodes a packet that a node has sent to a peer; `None` for other protocols.
pub(super) fn decode(node: u32, peer: u32, packet: &[u8]) -> Option<(Flow, PacketContent)> {
    let packet = SlicedPacket::from_ip(packet).ok()?;
    let NetSlice::Ipv4(ip) = packet.net? else {
        return None;
    };
    let (source, destination, content) = match packet.transport? {
        TransportSlice::Udp(udp) => (
            udp.source_port(),
            udp.destination_port(),
            PacketContent::Udp(udp.payload().to_vec()),
        ),
        TransportSlice::Tcp(tcp) => {
            let segment = Segment {
                sequence: tcp.sequence_number(),
                ack: tcp.ack().then(|| tcp.acknowledgment_number()),
                window: tcp.window_size(),
                syn: tcp.syn(),
                fin: tcp.fin(),
                reset: tcp.rst(),
                data: tcp.payload().to_vec(),
            };
            (
                tcp.source_port(),
                tcp.destination_port(),
                PacketContent::Tcp(segment),
            )
        }
        _ => return None,
    };
    let local = SocketAddrV4::new(ip.header().source_addr(), source);
    let remote = SocketAddrV4::new(ip.header().destination_addr(), destination);
    Some((
        Flow {
            node,
            local,
            peer,
            remote,
        },
        content,
    ))
}

impl Flow {
    /// The same flow as the peer sees it.
    pub(super) const fn reversed(self) -> Self {
        Self {
            node: self.peer,
            local: self.remote,
            peer: self.node,
            remote: self.local,
        }
    }

    /// Encodes a packet for the local socket; `None` if it is too long.
    pub(super) fn encode(self, content: &PacketContent) -> Option<Vec<u8>> {
        let Self { local, remote, .. } = self;
        let ip = PacketBuilder::ipv4(remote.ip().octets(), local.ip().octets(), TIME_TO_LIVE);
        let mut packet = Vec::new();
        match content {
            PacketContent::Udp(data) => ip
                .udp(remote.port(), local.port())
                .write(&mut packet, data)
                .ok()?,
            PacketContent::Tcp(segment) => {
                let mut header = TcpHeader::new(
                    remote.port(),
                    local.port(),
                    segment.sequence,
                    segment.window,
                );
                (header.syn, header.fin, header.rst) = (segment.syn, segment.fin, segment.reset);
                (header.ack, header.acknowledgment_number) =
                    (segment.ack.is_some(), segment.ack.unwrap_or(0));
                if segment.syn {
                    header
                        .set_options(&[TcpOptionElement::MaximumSegmentSize(MAX_SEGMENT_BYTES)])
                        .ok()?;
                }
                ip.tcp_header(header)
                    .write(&mut packet, &segment.data)
                    .ok()?;
            }
        }
        Some(packet)
    }
}
