//! The messages of a run with external programs.

use std::sync::Arc;

use serde_json::{Map, Value as Json, json};
use sibcheck_clocks::Actor;

use crate::big_integers::to_text;

/// A message between clients and programs.
#[derive(Clone, Debug)]
pub enum Wire {
    /// A line for a node, from another node.
    Line(Arc<str>),
    /// A request of a node to a service.
    Service {
        /// The service's name.
        service: &'static str,
        /// The body of the message.
        body: Arc<Map<String, Json>>,
    },
    /// A line for a node, from a client.
    Request {
        /// The request's id.
        request: u32,
        /// The line.
        line: Arc<str>,
    },
    /// A response to a client.
    Answer {
        /// The position of the node that wrote it.
        node: u32,
        /// The id of the request that it responds to.
        request: u32,
        /// The body of the message.
        body: Arc<Map<String, Json>>,
    },
}

impl Wire {
    fn to_json(&self, names: &[Actor]) -> String {
        match self {
            Wire::Line(line) | Wire::Request { line, .. } => line.trim().to_owned(),
            Wire::Service { service, body } => to_text(&json!({"dest": service, "body": **body})),
            Wire::Answer { node, body, .. } => {
                let from = Json::from(names[*node as usize].as_str());
                format!(
                    r#"{{"src":{from},"body":{}}}"#,
                    to_text(&Json::Object((**body).clone()))
                )
            }
        }
    }
}

/// A message in the simulated network.
#[derive(Clone, Debug)]
pub struct Packet {
    pub(super) wire: Wire,
    /// For a message from a peer, its distance from the request or timer that started its chain.
    pub(super) hop: Option<u32>,
    /// What a node has sent over a socket. The wire is then empty.
    pub(super) relayed: Option<Arc<crate::relay::RelayMessage>>,
}

impl Packet {
    /// A line for a node.
    pub(super) fn of_line(line: &str) -> Self {
        Wire::Line(line.into()).into()
    }

    /// The message as one line of JSON for the trace, given the names of the nodes.
    pub(super) fn to_json(&self, names: &[Actor]) -> String {
        match &self.relayed {
            Some(message) => json!({"body": message.body()}).to_string(),
            None => self.wire.to_json(names),
        }
    }
}

impl From<Wire> for Packet {
    fn from(wire: Wire) -> Self {
        Self {
            wire,
            hop: None,
            relayed: None,
        }
    }
}
