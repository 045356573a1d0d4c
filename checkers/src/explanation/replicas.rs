//! Explains what was observed of replicas.

use super::Describer;
use crate::{
    history::{Name, OpId},
    siblings::semantics::{Semantics, declaration, first_read_of_siblings},
};

impl Describer<'_> {
    /// The node to which an operation was sent.
    pub(super) fn node_of(&self, op: OpId) -> &Name {
        &self.history.nodes[self.op(op).node as usize]
    }

    /// Why the replica that accepted `write` did not hold `other`, if an observation shows that.
    pub(super) fn why_unseen(&self, write: OpId, other: OpId) -> Option<String> {
        let observation = self.op(write).observation()?;
        let node = self.node_of(write);
        let new = self.value(write);
        let old = self.value(other);
        let horizon = observation.horizon.as_ref();
        if horizon.is_some_and(|horizon| {
            horizon.get(self.node_of(other).as_str()) <= self.op(other).invoked
        }) {
            return Some(format!(
                "no message had carried {old} to {node} when it accepted {new}"
            ));
        }
        observation
            .is_exact
            .then(|| format!("{node} did not hold {old} when it accepted {new}"))
    }

    /// Why a store without contexts has to keep siblings, if it has not declared that.
    pub(super) fn why_siblings_are_required(&self) -> Option<String> {
        if Semantics::of(self.history) != Semantics::MultiValue
            || declaration(self.history).is_some()
        {
            return None;
        }
        let read = self.read(first_read_of_siblings(self.history)?);
        Some(format!(
            "The store keeps siblings, since {read} returned several"
        ))
    }
}
