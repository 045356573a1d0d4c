//! What identifies entries and requests.

use serde::{Deserialize, Serialize};

use crate::RequestId;

/// The place of an entry in the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    /// The term in which it was proposed. It comes first, since logs are compared by it first.
    pub term: u64,
    /// Its index, from 1.
    pub index: u64,
}

/// Identifies a client's request in the whole cluster and for ever.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Asked {
    /// The node that the client has asked.
    pub node: u32,
    /// The life of that node. A node that was started again gives the same numbers to other requests.
    pub life: Life,
    /// The number of the request there.
    pub id: RequestId,
}

/// One life of a node, from a start to the next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Life {
    /// The number of the node's disk.
    pub disk: u64,
    /// How often the node was started with this disk.
    pub starts: u64,
}
