//! Where clients go that a node has sent away.

/// Where a client sends a request again that its node has not carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryTarget {
    /// To the node at this position.
    Node(u32),
    /// To the next node, after a while: nobody may lead yet.
    Later,
}
