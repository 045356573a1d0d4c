//! Works out what the results of a function say about the key, which only all its operations together show.

use compact_str::CompactString;

use crate::models::{
    conditions::{existence, is_forced},
    event::{CanonicalValue, ModelEvent},
};

/// What the operations of one function have returned. Another function with the same meaning need not respond alike.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Responses {
    /// Its name, its [`ModelEvent::alias`], and the flags that change what it does.
    function: (CompactString, u8, [bool; 3]),
    /// Whether a delete without a condition has returned false, or is a `del` with a flag.
    pub(super) reports_absence: bool,
    /// Whether such a delete has got a 404 or the like.
    pub(super) misses: bool,
    /// Whether such deletes have returned 0, 1, and anything else.
    pub(super) results: [bool; 3],
    /// Whether one of them has returned true, 1 or 0.
    pub(super) has_flag_or_count: bool,
    /// Whether it has returned an [`OpenResult::filled`] as its old value, and whether any other.
    pub(super) has_filled: bool,
    pub(super) returns_old_values: bool,
    /// Whether it has succeeded without a result, in a store that returns old values.
    pub(super) has_omitted: bool,
    /// Whether such a delete has an [`OpenResult::own`] value that is no flag, count or status.
    pub(super) has_own_values: bool,
}

impl Responses {
    /// The position of those for the function of an event, which are added if they are new.
    pub(super) fn position(all: &mut Vec<Self>, event: &ModelEvent<'_>) -> usize {
        let (if_absent, if_present) = existence(event);
        let flags = [if_absent, if_present, is_forced(event)];
        let function = (event.function(), event.alias, flags);
        let known = all.iter().position(|each| each.function == function);
        known.unwrap_or_else(|| {
            all.push(Self {
                function,
                ..Self::default()
            });
            all.len() - 1
        })
    }

    /// Whether they are how many keys a delete has found, and not a constant or a value.
    pub(super) const fn are_counts(&self) -> bool {
        matches!(self.results, [true, true, false])
    }

    /// Whether it has ever returned an old value as its result, even an empty one.
    pub(super) const fn has_results(&self) -> bool {
        self.returns_old_values || self.has_filled
    }

    /// Whether they may all be filled, and not old values.
    pub(super) const fn are_filled(&self) -> bool {
        self.has_filled && !self.returns_old_values
    }

    /// Whether they say if a delete has found its key.
    pub(super) const fn show_existence(&self) -> bool {
        self.reports_absence || self.misses || self.are_counts()
    }

    /// Whether they may say that, although all are alike, or they were taken for old values.
    pub(super) const fn may_show_existence(&self) -> bool {
        self.has_flag_or_count
            && !self.results[2]
            && (!self.show_existence() || self.returns_old_values)
    }
}

/// A result whose meaning depends on the other responses of its function.
#[derive(Default, PartialEq, Eq, Hash)]
pub(super) struct OpenResult {
    /// The position of its [`Responses`].
    pub(super) function: usize,
    /// Whether a delete has returned true, which says that it has found its key unless all do.
    pub(super) is_true: bool,
    /// Whether a delete has succeeded, which says the same if others miss their key.
    pub(super) has_not_missed: bool,
    /// Whether a delete has returned 1 or 0, which may be how many keys it has found.
    pub(super) has_deleted: Option<bool>,
    /// An old value of null, 0 or an empty text, with which recorders also fill the result of a function that has none.
    pub(super) filled: Option<CanonicalValue>,
    /// Whether it has no result, which may stand for null.
    pub(super) is_omitted: bool,
    /// The value of such an operation, unless that can only be the written one. It may stand in the place of the result.
    pub(super) own: Option<CanonicalValue>,
    /// What a rejected write has returned, which is the key's value if some operation writes it.
    pub(super) found_by_rejection: Option<CanonicalValue>,
}

impl OpenResult {
    /// Whether its operation has found the key, if it says that, or if the user has declared that all such results do.
    pub(super) fn has_found(&self, responses: &Responses, is_declared: bool) -> Option<bool> {
        let is_present = self.is_true && (responses.reports_absence || is_declared)
            || self.has_not_missed && responses.misses;
        let count = if responses.are_counts() || is_declared && !responses.results[2] {
            self.has_deleted
        } else {
            None
        };
        is_present.then_some(true).or(count)
    }
}
