//! The values of an element of a set, or of a key of a map.
//!
//! They follow from its latest updates: those that no other update of it has seen. If these include both an addition and a
//! removal, the policy decides.

use std::rc::Rc;

use super::edits::Effect;
use crate::{contract::Policy, step_set::StepSet};

/// How the time of an operation relates to all that its replica has seen.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Timing {
    /// The library may not go by time.
    Irrelevant,
    /// It is later.
    Latest,
    /// It is not.
    Late,
}

/// An update of one key.
struct KeyUpdate {
    step: usize,
    /// What its author had applied, if that is certain.
    past: Option<StepSet>,
    /// `None` for a removal.
    value: Option<Rc<str>>,
    /// Whether a library may ignore it, since its time is no later than all that its author had seen.
    is_late: bool,
    /// Whether a library may skip it, since the key may have had this value already.
    is_unchanged: bool,
}

/// All updates of one key.
#[derive(Default)]
pub(super) struct KeyHistory {
    writes: Vec<KeyUpdate>,
    /// The steps that remove it, even if they then add it again.
    removals: StepSet,
}

impl KeyHistory {
    /// Adds an operation. Of those in one step, the last counts.
    pub(super) fn record(
        &mut self,
        step: usize,
        past: Option<StepSet>,
        effect: &Effect,
        timing: Timing,
    ) {
        let value = (effect.amount > 0).then(|| effect.value.clone());
        if value.is_none() {
            self.removals |= StepSet::of(step);
        }
        // The operations of a transaction have one time.
        let earlier = self.writes.pop_if(|write| write.step == step);
        let is_unchanged = effect.is_shared && self.may_hold(&effect.value, past);
        self.writes.push(KeyUpdate {
            step,
            past,
            value,
            is_late: timing == Timing::Late || timing == Timing::Latest && earlier.is_some(),
            is_unchanged,
        });
    }

    /// Whether a replica with these updates may show this value.
    fn may_hold(&self, value: &Rc<str>, updates: Option<StepSet>) -> bool {
        let has_it = |write: &KeyUpdate| write.value.as_ref() == Some(value);
        let is_in_doubt = self.writes.iter().any(|write| write.is_late);
        let values = updates.and_then(|updates| self.values(updates, Some(Policy::AddWins)));
        self.writes.iter().any(has_it)
            && (is_in_doubt || values.is_none_or(|values| values.contains(value)))
    }

    /// The values that a step has just left at its replica, if it has written this key and may not be ignored.
    pub(super) fn written_in(&self, step: usize) -> Option<Vec<Rc<str>>> {
        let write = self
            .writes
            .last()
            .filter(|write| write.step == step && !write.is_late)?;
        Some(write.value.iter().cloned().collect())
    }

    /// The values after a causally closed set of updates, unless they are uncertain.
    pub(super) fn values(&self, updates: StepSet, policy: Option<Policy>) -> Option<Vec<Rc<str>>> {
        let received = || {
            self.writes
                .iter()
                .filter(|write| updates.contains(write.step))
        };
        if received().any(|write| write.is_unchanged || write.is_late && policy.is_none()) {
            return None;
        }
        let seen =
            received().try_fold(StepSet::default(), |seen, write| Some(seen | write.past?))?;
        let latest = || received().filter(|write| !seen.contains(write.step));
        let mut values: Vec<_> = latest().filter_map(|write| write.value.clone()).collect();
        values.sort_unstable();
        if values.is_empty() || policy == Some(Policy::AddWins) {
            return Some(values);
        }
        if values.len() < latest().count() {
            return policy.map(|_| Vec::new());
        }
        // Definitions differ on an addition that is concurrent with a removal which another addition has undone.
        let follows_removals = |write: &KeyUpdate| {
            (write.past.unwrap_or_default() | StepSet::of(write.step))
                .includes(self.removals & updates)
        };
        latest().all(follows_removals).then_some(values)
    }
}
