//! What the result of a rejected write says, in a store whose writes return the value that they have found.
//!
//! If some operation writes that value, the rejection is a read of it. Any other may be the store's sign for a rejection, or the
//! violation, so the user is asked.

use sibcheck_checkers::{display, raw_json::Raw};

use super::absent::is_word_for_none;
use crate::import::{OutcomeRule, mapping::outcome::result_ending};

/// Whether a result may be a found value. Those with which recorders fill an empty field are not, nor are declared outcomes
/// and echoes of the `request`'s values.
pub(crate) fn may_be_found<'r, 'w>(
    result: Raw<'_>,
    request: impl IntoIterator<Item = Raw<'r>>,
    mut outcomes: impl Iterator<Item = &'w OutcomeRule>,
) -> bool {
    let is_echo = |own: Raw<'_>| own.to_json_with(true) == result.to_json_with(true);
    !matches!(result.0, "null" | "\"\"" | "0" | "true" | "false")
        && !outcomes.any(|rule| rule.matches(result))
        && !request.into_iter().any(is_echo)
}

/// The remark on such a result that no operation writes, unless it is -1 or a known word.
pub(crate) fn remark_on_unwritten(result: Raw<'_>) -> Option<String> {
    let is_open = result.0 != "-1" && result_ending(result).is_none() && !is_word_for_none(result);
    is_open.then(|| {
        format!(
            "a rejected write has found {}, which no operation writes",
            display::value(&result.to_json())
        )
    })
}
