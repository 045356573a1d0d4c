//! Records how the states of in-process nodes change, for the trace.

use std::collections::BTreeMap;

use crate::simulation::Nanos;

/// A new state of one part of a node.
#[derive(Clone, Debug)]
pub struct StateChange {
    pub(crate) at: Nanos,
    pub(crate) node: u32,
    pub(crate) part: String,
    pub(crate) state: String,
}

/// The state changes of a run.
#[derive(Debug, Default)]
pub(super) struct StateLog {
    /// The latest state of each part, by node.
    latest: BTreeMap<u32, BTreeMap<String, String>>,
    pub(super) changes: Vec<StateChange>,
}

impl StateLog {
    /// Records what differs from the node's previous state. O(size of the state).
    pub(super) fn record(&mut self, at: Nanos, node: u32, state: BTreeMap<String, String>) {
        let before = self.latest.remove(&node).unwrap_or_default();
        // Only the siblings of a key are shown as a list. Other parts that vanish are replaced by new ones.
        let lost = before
            .iter()
            .filter(|(part, was)| was.starts_with('[') && !state.contains_key(*part));
        let changed = state
            .iter()
            .filter(|(part, now)| before.get(*part) != Some(now));
        let changed = changed.map(|(part, now)| (part, now.as_str()));
        for (part, state) in lost.map(|(part, _)| (part, "[]")).chain(changed) {
            let (part, state) = (part.clone(), state.to_owned());
            self.changes.push(StateChange {
                at,
                node,
                part,
                state,
            });
        }
        self.latest.insert(node, state);
    }
}
