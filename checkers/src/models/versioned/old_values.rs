//! Finds the old value in the result of a write.

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use crate::{
    import::{outcome::of_result, roles::Role},
    models::{
        Convention,
        event::{Event, REQUEST, RESPONSE, Value},
    },
};

/// Whether a value is one that typed languages have in the place of none.
pub(super) fn is_zero(value: &str) -> bool {
    matches!(value, "0" | "\"\"")
}

/// The value within a result such as `{"Ok":4}`, as Rust's serde writes it, unless values have that form themselves.
pub(super) fn unwrapped<'r>(result: Raw<'r>, event: &Event<'_>) -> Raw<'r> {
    let within = |raw: Raw<'r>| raw.field("Ok").filter(|_| raw.fields().count() == 1);
    let own = event.peek(REQUEST, Role::Value);
    let is_value = || own.is_some_and(|(_, own)| own.field("Ok").is_some());
    within(result).filter(|_| !is_value()).unwrap_or(result)
}

/// The result of a write, unless that is only an object around the place of one: Porcupine's output, or a response that
/// lacks the declared path.
fn own_result<'e>(event: &Event<'e>) -> Option<Raw<'e>> {
    let fields = event.options.fields.iter();
    let mut outputs = fields.filter_map(|field| field.path_with(Role::Output));
    let is_wrapper = match event
        .peek(RESPONSE, Role::Output)
        .map(|(path, _)| &*path.text)
    {
        Some("Output") => true,
        // The import has copied a declared one there.
        Some("output") => false,
        _ => outputs.any(|output| output.contains('.')),
    };
    event
        .result()
        .filter(|result| !(is_wrapper && result.is_object()))
}

/// The value that a write has found, if the store returns that, as Java's `put` and `putIfAbsent` do.
pub(super) fn old_value(event: &Event<'_>, if_absent: bool) -> Option<Value> {
    let is_data =
        |result: &Raw<'_>| !matches!(result.0, "true" | "false") && of_result(*result).is_none();
    let result = own_result(event)
        .map(|result| unwrapped(result, event))
        .filter(is_data)?;
    // Only the outcome of a put if absent depends on it.
    let returns_old = if if_absent {
        let conventions = [Convention::ReturnsOldValue, Convention::ReturnsStoredValue];
        conventions.map(|each| event.follows(each)).contains(&true)
    } else {
        event
            .options
            .conventions
            .contains(&Convention::ReturnsOldValue)
    };
    if !returns_old || event.ending.get() != Ending::Succeeded {
        return None;
    }
    // The import has copied the result there.
    event.get(RESPONSE, Role::Value);
    Some(event.unless_absent(result))
}

/// Whether a write has succeeded without a result, as in an empty cell, although the store returns old values.
pub(super) fn omits_old_value(event: &Event<'_>) -> bool {
    event
        .options
        .conventions
        .contains(&Convention::ReturnsOldValue)
        && event.ending.get() == Ending::Succeeded
        && own_result(event).is_none()
}
