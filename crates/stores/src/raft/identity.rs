//! Identifiers of log entries (paper §5.3) and of client requests (thesis §6.3).

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::RequestId;

/// The term and index of a log entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    /// The term in which the entry was proposed. It comes first, since logs are compared by term first.
    pub term: u64,
    /// The index, from 1.
    pub index: u64,
}

/// Identifies a client request across all nodes and restarts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Asked", expecting = "struct Asked")]
pub struct RequestKey {
    /// The node that received the request from the client.
    pub node: u32,
    /// The incarnation of that node. A restarted node reuses request ids.
    pub life: Incarnation,
    /// The request's id within that incarnation.
    pub id: RequestId,
}

/// One incarnation of a node, from one start to the next.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Life", expecting = "struct Life")]
pub struct Incarnation {
    /// The number of the node's disk.
    pub disk: u64,
    /// How often the node was started with this disk.
    pub starts: u64,
}

// Message traces hold the `Debug` output of these types, with the names that they have in JSON.
impl fmt::Debug for RequestKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Asked")
            .field("node", &self.node)
            .field("life", &self.life)
            .field("id", &self.id)
            .finish()
    }
}

impl fmt::Debug for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Life")
            .field("disk", &self.disk)
            .field("starts", &self.starts)
            .finish()
    }
}
