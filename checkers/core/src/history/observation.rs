//! What a harness observed of the replica that accepted a write without a context.

use serde::{Deserialize, Serialize};

use super::{History, Operation, ReportedClock};
use crate::object_model::ObjectModel;

/// Bounds on what a replica held when it accepted a write. Only the replica model uses them.
///
/// The lower bound is the write's [`Sources`](super::Sources): reads that the replica served from its own state just
/// before the write.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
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
