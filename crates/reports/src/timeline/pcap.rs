//! Writes the packets of a trace for Wireshark.

use std::{io, time::Duration};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use pcap_file::{
    DataLink, Endianness,
    pcap::{PcapHeader, PcapPacket, PcapWriter},
};
use sibcheck_simulator::trace::{self, AnnotationKind, TraceEvent};

/// The timestamp at which the clients begin: a midnight, with room before it for the start of the nodes.
const BEGIN_NS: u64 = 86_400_000_000_000;

/// The packets of a trace as a pcap file; `None` if it has none.
///
/// # Errors
///
/// When a packet is malformed.
pub fn pcap(trace: &[TraceEvent]) -> io::Result<Option<Vec<u8>>> {
    let mut packets = trace::annotations(trace, AnnotationKind::Packet).peekable();
    if packets.peek().is_none() {
        return Ok(None);
    }
    let header = PcapHeader {
        datalink: DataLink::RAW,
        endianness: Endianness::Little,
        ..PcapHeader::default()
    };
    let mut writer = PcapWriter::with_header(Vec::new(), header).map_err(io::Error::other)?;
    for packet in packets {
        let time = Duration::from_nanos(BEGIN_NS.saturating_add_signed(packet.ns));
        let bytes = BASE64_STANDARD
            .decode(&packet.text)
            .map_err(io::Error::other)?;
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        let packet = PcapPacket::new(time, length, bytes).map_err(io::Error::other)?;
        writer.write_packet(&packet).map_err(io::Error::other)?;
    }
    Ok(Some(writer.into_inner()))
}
