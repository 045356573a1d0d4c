//! Where clients retry a request that a node has redirected.

/// Where a client retries a request that its node has not executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryTarget {
    /// At the node with this index.
    Node(u32),
    /// At the next node, after a delay: there may be no leader yet.
    Later,
}
