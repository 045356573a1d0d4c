//! Requests for the same thing, and which of them can have taken effect by a time.

use smallvec::SmallVec;

use super::CollectionOperation;
use crate::history::{OpId, Status, TimeNs};

/// Requests with the same argument, in the order of their invocation.
#[derive(Default)]
pub(super) struct Tries {
    /// All of them, also those that were refused.
    pub(super) all: SmallVec<OpId, 2>,
    /// When those began that were not refused.
    begun: SmallVec<TimeNs, 2>,
    /// When the last of these had ended; the end of time if one never did.
    over: TimeNs,
}

impl Tries {
    pub(super) fn push(&mut self, op: OpId, operation: &CollectionOperation) {
        self.all.push(op);
        if operation.status != Status::Fail {
            self.begun.push(operation.invoked);
            let over = operation.acknowledged().unwrap_or(TimeNs::MAX);
            self.over = self.over.max(over);
        }
    }

    /// How many can have taken effect by this time. O(log requests).
    pub(super) fn by(&self, time: TimeNs) -> usize {
        self.begun.partition_point(|begun| *begun <= time)
    }

    /// How many were not refused.
    pub(super) fn possible(&self) -> usize {
        self.begun.len()
    }

    /// When the last one had ended that was not refused; `None` if there is none.
    pub(super) fn over(&self) -> Option<TimeNs> {
        (!self.begun.is_empty()).then_some(self.over)
    }
}
