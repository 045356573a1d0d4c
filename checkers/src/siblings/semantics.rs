//! Decides which definitions apply to a history: see [`object_model`](crate::object_model).

use crate::{
    history::{History, OpId, Status},
    invariant::Invariant,
    object_model::ObjectModel,
};

/// The object model of a history, refined by what was declared and observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Semantics {
    /// The context model.
    Context,
    /// The replica model without observations: only times and clocks are known.
    Unobserved,
    /// The replica model, for a store that keeps concurrent writes.
    MultiValue,
    /// The replica model, for a store that may pick a winner among concurrent writes.
    Register {
        /// Whether the store says so, as opposed to never having returned siblings.
        is_declared: bool,
    },
}

impl Semantics {
    /// O(operations) in the replica model, else O(1).
    pub(crate) fn of(history: &History) -> Self {
        if history.header.model == ObjectModel::Context {
            return Self::Context;
        }
        if history.observations().next().is_none() {
            return Self::Unobserved;
        }
        let declared = declaration(history);
        if declared.unwrap_or_else(|| first_read_of_siblings(history).is_some()) {
            return Self::MultiValue;
        }
        Self::Register {
            is_declared: declared.is_some(),
        }
    }

    /// Whether the invariant is checked.
    pub(crate) fn has(self, invariant: Invariant) -> bool {
        match self {
            Self::Context | Self::MultiValue => true,
            Self::Unobserved => ObjectModel::Replica.has(invariant),
            Self::Register { .. } => invariant != Invariant::SiblingPreservation,
        }
    }
}

/// Whether the store promises to keep siblings, according to the first write that says so.
pub(crate) fn declaration(history: &History) -> Option<bool> {
    history
        .observations()
        .find_map(|observation| observation.keeps_siblings)
}

/// The first read that returned several siblings.
pub(crate) fn first_read_of_siblings(history: &History) -> Option<OpId> {
    history
        .numbered()
        .find(|(_, op)| op.status == Status::Ok && op.read().siblings.len() > 1)
        .map(|(id, _)| id)
}
