//! What the result of a rejected write says, in a store whose writes return the value that they have found.
//!
//! If some operation writes that value, the rejection is a read of it. Any other may be the store's sign for a rejection, or the
//! violation, so the user is asked.

use sibcheck_checkers_core::raw_json::Raw;

use super::{OutcomeWord, absent::is_word_for_none, outcome::of_result};
use crate::shown;

/// Whether a result may be a found value. Those with which recorders fill an empty field are not, nor are declared outcomes.
pub(crate) fn may_be_found<'w>(
    result: Raw<'_>,
    mut outcomes: impl Iterator<Item = &'w OutcomeWord>,
) -> bool {
    !matches!(result.0, "null" | "\"\"" | "0" | "true" | "false")
        && !outcomes.any(|word| word.matches(result))
}

/// The remark on such a result that no operation writes, unless it is -1, a known word or a message.
pub(crate) fn remark_on_unwritten(result: Raw<'_>) -> Option<String> {
    let is_word = result.is_string() && !result.0.contains(' ');
    let is_open = (is_word || result.as_i64().is_some_and(|number| number != -1))
        && of_result(result).is_none()
        && !is_word_for_none(result);
    is_open.then(|| {
        format!(
            "a rejected write has found {}, which no operation writes",
            shown::value(&result.0)
        )
    })
}
