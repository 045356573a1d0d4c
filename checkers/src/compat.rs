//! Released items that users are not meant to call. They stay reachable, and are hidden from the documentation.

#[doc(hidden)]
pub use sibcheck_checkers_core::{
    Object, ObjectModel, Scarcity, Situation, Situations, by_claim, explanation, judged, names,
    object, object_model, outside, relations, shown, situations, sorting, told_operations,
};

use crate::{History, HistoryFault, Promise, Verdict, judge};

/// Judges as [`judge`] does.
///
/// # Errors
///
/// As [`judge`].
#[deprecated = "`judge` examines every invariant of every key"]
pub fn judge_in_full(
    history: &History,
    promise: impl Into<Promise>,
) -> Result<Verdict, HistoryFault> {
    judge(history, promise)
}
