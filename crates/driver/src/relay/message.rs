//! The traffic of sockets as messages of the simulated network.

use std::net::SocketAddrV4;

use serde_json::{Value as Json, json};
use sibcheck_base::{random::hash_of_bytes, readable};

use super::{
    EndId,
    endpoint::Endpoint,
    packet::Flow,
    stream::{StreamPhase, StreamPosition},
};

/// How many bytes a truncated message keeps.
const EXCERPT_BYTES: usize = 300;
/// How many characters of its first line name a message.
const LABEL_LENGTH: usize = 40;

/// What a node has sent over one socket.
#[derive(Debug)]
pub(crate) struct RelayMessage {
    /// The position of the receiver.
    pub(crate) to: u32,
    /// What it does, apart from its data.
    pub(crate) kind: &'static str,
    /// The address at which it refuses a connection, if it does.
    pub(crate) refused: Option<SocketAddrV4>,
    /// The number of bytes that it carries.
    pub(crate) length: usize,
    /// These bytes, unless it was truncated.
    pub(super) data: Vec<u8>,
    /// The flow as its sender sees it.
    pub(super) flow: Flow,
    /// How much of the opposite stream had arrived at its sender.
    pub(super) received: StreamPosition,
    pub(super) payload: Payload,
}

/// What the arrival of a message brings.
#[derive(Debug)]
pub(super) enum Payload {
    /// The stream from this end, up to a position.
    Stream(EndId, StreamPosition),
    /// Its data.
    Datagram,
}

impl RelayMessage {
    pub(super) fn datagram(flow: Flow, data: Vec<u8>) -> Self {
        Self {
            to: flow.peer,
            kind: "datagram",
            refused: None,
            length: data.len(),
            data,
            flow,
            received: StreamPosition::default(),
            payload: Payload::Datagram,
        }
    }

    /// The message that announces all that an end has written, with the data that is new.
    pub(super) fn of_stream(id: EndId, end: &Endpoint, received: StreamPosition) -> Self {
        let stream = &end.outgoing;
        let flow = end.flow;
        let data = stream.read(stream.sent.bytes.max(stream.arrived.bytes)..stream.written.bytes);
        // False if no server has accepted the connection.
        let has_socket = end.initial_sequence.is_some();
        let kind = match stream.written.phase {
            StreamPhase::New | StreamPhase::Connecting => "connect",
            StreamPhase::Open if !data.is_empty() => "data",
            StreamPhase::Open if id.is_server => "accept",
            StreamPhase::Open => "connected",
            StreamPhase::Closed => "close",
            StreamPhase::Reset if has_socket => "reset",
            StreamPhase::Reset => "refuse",
        };
        Self {
            to: flow.peer,
            kind,
            refused: (!has_socket).then_some(server(id, flow)),
            length: data.len(),
            data,
            flow,
            received,
            payload: Payload::Stream(id, stream.written),
        }
    }

    /// Frees most of the data that only the trace needs.
    pub(crate) fn truncate(&mut self) {
        if let Payload::Stream(..) = self.payload {
            self.data = self.excerpt().to_vec();
        }
    }

    fn excerpt(&self) -> &[u8] {
        &self.data[..self.data.len().min(EXCERPT_BYTES)]
    }

    /// Its body in the trace.
    pub(crate) fn body(&self) -> Json {
        let mut body = match self.payload {
            Payload::Stream(id, _) => {
                json!({"type": self.kind, "port": server(id, self.flow).port(), "connection": id.connection})
            }
            Payload::Datagram => json!({"type": self.kind, "port": self.flow.remote.port()}),
        };
        if !self.data.is_empty() {
            let hash = hash_of_bytes(&self.data);
            let ending = if self.data.len() < self.length {
                "…"
            } else {
                ""
            };
            body["bytes"] = self.length.into();
            body["hash"] = format!("{:08x}", hash >> 32).into();
            body["text"] = (readable::text(&self.data) + ending).into();
            body["type"] = self.label().into();
        }
        body
    }

    /// The start of its first line if that is text, and otherwise `data`.
    fn label(&self) -> String {
        let is_binary = |letter: char| {
            letter.is_control() && !"\t\r\n".contains(letter)
                || letter == char::REPLACEMENT_CHARACTER
        };
        let excerpt = String::from_utf8_lossy(self.excerpt());
        let start: String = excerpt.trim_start().chars().take(LABEL_LENGTH).collect();
        let line = start.lines().next().filter(|_| !start.contains(is_binary));
        line.map_or("data", str::trim_end).to_owned()
    }
}

/// The address of the server's end of a connection.
const fn server(id: EndId, flow: Flow) -> SocketAddrV4 {
    if id.is_server {
        flow.local
    } else {
        flow.remote
    }
}
