//! What the runner reports to workloads about the state of replicas.

use sibcheck_checkers::history::OpId;

/// The successful reads that a node served directly before and after it received a write, with no other message or
/// timer in between.
#[derive(Clone, Copy, Debug)]
pub struct Inspection {
    pub(crate) before: OpId,
    pub(crate) after: Option<OpId>,
    /// Whether the node responded to the write between the reads.
    pub(crate) responded_at_once: bool,
}

/// How the nodes of a run have shared their state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channels {
    /// Through messages on the simulated network, or there is only one node.
    Messages,
    /// At least in part through services, such as `lin-kv`.
    Services,
    /// Past the simulation, if at all.
    Unknown,
}
