//! What a harness observed of the replica that accepted a write without a context.
//!
//! The observation of a write `w` has three parts:
//!
//! - *Source.* The node responded immediately to a read `r`, and then acknowledged or returned `w`. It handled no other
//!   message or timer in between. So `w` must supersede `V_must(r)`.
//! - *Exact.* A read directly after `w` also returned `w`, so the node's reads are up to date. Then `w` may supersede
//!   only `V_may(r)`.
//! - *Horizon.* sibcheck tracks which chains of messages had reached the node when it acknowledged `w`. The write may
//!   supersede only writes that these messages can have carried.
//!
//! Observations have these limits:
//!
//! - sibcheck omits the extra reads for some writes, because a read may trigger a repair that hides a bug.
//! - It omits the extra reads for all writes with `--time real` or `--bursts`.
//! - It records no horizons if the nodes use Maelstrom's services.
//! - It records no observations if nodes may be communicating without going through sibcheck. This applies to network
//!   namespaces in real time, and to nodes that exchange no messages. It also applies if a read returns a value that no
//!   message can have carried.
//!
//! Dominance needs reads that a node serves immediately. Sibling preservation needs writes that are known to be
//! concurrent. If writes go through overlapping quorums, sibcheck knows this only if the store reports versions.

use serde::{Deserialize, Serialize};

use super::{History, Operation, ReportedClock};
use crate::object_model::ObjectModel;

/// Bounds on what a replica held when it accepted a write. Only the replica model uses them.
///
/// The lower bound is the write's [`Sources`](super::Sources): reads that the replica served from its own state just
/// before the write.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Observation {
    /// Whether the replica held no more than the sources saw.
    #[serde(rename = "exact", skip_serializing_if = "std::ops::Not::not")]
    pub is_exact: bool,
    /// A time for each node name. No chain of messages had carried a write to the replica unless it was invoked before
    /// the time of its node. `None` if messages were not tracked.
    #[serde(rename = "horizon_ns", skip_serializing_if = "Option::is_none")]
    pub horizon: Option<ReportedClock>,
    /// Whether the store promises to keep concurrent writes, if that was declared.
    #[serde(rename = "siblings", skip_serializing_if = "Option::is_none")]
    pub keeps_siblings: Option<bool>,
}

impl History {
    /// The observations that the checkers use: none in the context model.
    pub(crate) fn observations(&self) -> impl Iterator<Item = &Observation> {
        let operations = match self.header.model {
            ObjectModel::Context => &[][..],
            ObjectModel::Replica => &self.operations,
        };
        operations.iter().filter_map(Operation::observation)
    }
}

impl Operation {
    /// What was observed of the replica that accepted this write.
    pub(crate) fn observation(&self) -> Option<&Observation> {
        self.write().sources.observation()
    }
}
