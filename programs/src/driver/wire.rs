//! The messages of a run with external programs.

use std::sync::Arc;

use serde_json::{Map, Value as Json};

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
