//! The state of one node of a probe cluster.

use std::time::Duration;

use crate::driver::probes::node::ProbeNode;

/// A node of a probe cluster, with how far it has started.
pub(super) struct Member {
    pub(super) node: ProbeNode,
    pub(super) initialised: bool,
    /// Whether it was still busy after the last wait, and has not responded to its `init`.
    pub(super) starting: bool,
    /// The times at which one of its timers made it write something.
    pub(super) timer_activity: Vec<Duration>,
}
