//! Checks the output of a filter. Every name in it was chosen for sibcheck, so an unknown one is a mistake.

use sibcheck_checkers::{display, raw_json::Raw};

use super::{
    columns::Column,
    event::Function,
    layout::Layout,
    outcome::{self, EventKind, plain},
    outcome_rules::OUTCOMES,
};
use sibcheck_base::outside::Outside;

/// The fields that only built-in models read.
const FIELDS_OF_MODELS: &str = "version revision mod_revision etag condition expected_version expected_revision \
    prev_revision if_version if_match if_absent if_none_match nx if_present force token fence fencing_token owner \
    increment offset expected_length expected_offset limit max_count deleted";

/// The functions of built-in models, and the main names of those of objects.
const FUNCTIONS: &str = "read write get put set delete cas append add increment decrement broadcast generate echo \
    enqueue dequeue drain send poll txn transfer setnx contains range delete-range acquire release lock try-lock unlock \
    insert remove incr-by decr-by fetch-add add-and-get get-and-add increment-and-get get-and-increment \
    decrement-and-get get-and-decrement length tail check-tail version";

fn is_among(name: &str, names: &str) -> bool {
    let name = plain(name);
    let is_same = |known: &str| {
        known
            .bytes()
            .filter(u8::is_ascii_alphabetic)
            .eq(name.bytes())
    };
    names.split(' ').any(is_same)
}

/// The error for an unknown name, with the nearest known one if they are alike.
fn unknown<'k>(what: &str, name: &str, known: impl IntoIterator<Item = &'k str>) -> String {
    let name = display::value(&Outside(name));
    let similarity =
        |known: &&str| strsim::normalized_damerau_levenshtein(&plain(&name), &plain(known));
    let nearest = known
        .into_iter()
        .min_by(|one, other| similarity(other).total_cmp(&similarity(one)));
    match nearest.filter(|nearest| similarity(nearest) >= 0.5) {
        Some(nearest) => {
            format!("the {what} `{name}` is not known; the nearest known name is `{nearest}`")
        }
        None => format!("the {what} `{name}` is not known; docs/reference/map.md says which are"),
    }
}

/// Checks the name of a field, and that of a function. A user's own model may have any.
pub(crate) fn check_names(name: &str, value: Raw<'_>, layout: &Layout) -> Result<(), String> {
    let is_declared = |name: &str| {
        layout
            .declared()
            .any(|field| field.path.split('.').next() == Some(name))
    };
    match layout.column(name) {
        None if !is_among(name, FIELDS_OF_MODELS) && !is_declared(name) => {
            let known = Column::all()
                .map(Column::name)
                .chain(FIELDS_OF_MODELS.split(' '));
            Err(unknown("field", name, known))
        }
        Some((Column::Function, _)) if !value.is_null() => {
            let function = value.as_name();
            if Function::named(&function).is_some()
                || is_among(&function, FUNCTIONS)
                || is_declared(&function)
            {
                return Ok(());
            }
            Err(unknown("function", &function, FUNCTIONS.split(' ')))
        }
        _ => Ok(()),
    }
}

/// Checks a type or a status, and returns it as the import knows it. A status may be the name of any outcome.
pub(crate) fn check_outcome<'v>(
    name: &str,
    value: Raw<'v>,
    layout: &Layout,
) -> Result<Raw<'v>, String> {
    let is_declared = layout
        .declared()
        .filter_map(|field| field.outcome())
        .any(|word| word.explains(name, value));
    let text = value.as_name();
    match layout.column(name) {
        _ if is_declared => Ok(value),
        Some((Column::Type, _)) if value.is_null() || EventKind::of_event(value).is_none() => {
            Err(unknown("type", &text, ["invoke", "ok", "fail", "info"]))
        }
        Some((Column::Status, _)) => {
            let is_flag =
                !matches!(&*plain(name), "status" | "outcome") && matches!(value.0, "0" | "1");
            match OUTCOMES
                .iter()
                .find(|(outcome, _)| *outcome == text && text != "ok")
            {
                Some((_, status)) => Ok(Raw(status)),
                None if is_flag
                    || EventKind::of(value).is_some()
                    || outcome::specific(value).is_some() =>
                {
                    Ok(value)
                }
                None => Err(unknown(
                    "status",
                    &text,
                    OUTCOMES.map(|(outcome, _)| outcome),
                )),
            }
        }
        _ => Ok(value),
    }
}
