//! Reads the flags and words by which a write demands that its key is absent or present, or demands nothing.

use sibcheck_checkers::raw_json::Raw;

use super::{
    Convention,
    event::{ModelEvent, REQUEST, VersionToken},
};
use crate::import::{
    FieldRole,
    mapping::{event::Function, outcome::is_false, roles::Role},
};

/// The texts that the user has named as signs of a role.
pub(super) fn declared_texts<'a>(
    event: &ModelEvent<'a>,
    role: Role,
) -> impl Iterator<Item = &'a str> {
    let fields = event
        .options
        .fields
        .iter()
        .filter(move |field| field.role == role);
    fields.filter_map(|field| field.when.as_deref())
}

/// Whether the field with a role that the user has declared is set. Notes a text in it that has no role.
fn is_set(event: &ModelEvent<'_>, role: Role) -> bool {
    let Some(((path, _), flag)) = event.peek(REQUEST, role).zip(event.get(REQUEST, role)) else {
        return false;
    };
    let fields = event.options.fields.iter();
    let fields = fields.filter(|field| field.is_at(&path.text));
    let is_on = !is_false(flag) && !matches!(flag.0, "null" | "\"\"");
    let matches = |field: &FieldRole| field.has_text(flag).unwrap_or(is_on);
    let has_role = fields.clone().any(matches) || path.has_role(Role::Condition);
    if !has_role && is_on {
        path.has_open_texts.set(true);
    }
    fields.filter(|field| field.role == role).any(matches)
}

/// Whether the user has given a meaning to the very text that a request has in its field with a role. That is then no version.
pub(super) fn has_declared_text(event: &ModelEvent<'_>, role: Role) -> bool {
    let mut fields = event.options.fields.iter();
    event.peek(REQUEST, role).is_some_and(|(path, own)| {
        fields.any(|field| field.is_at(&path.text) && field.has_text(own) == Some(true))
    })
}

/// Whether a write ignores its conditions.
pub(super) fn is_forced(event: &ModelEvent<'_>) -> bool {
    is_set(event, Role::Force)
}

/// Whether a request lacks a field, or has it empty, of which the user has said that it then requires an absent key.
fn has_empty_flag(event: &ModelEvent<'_>) -> bool {
    let fields = event.options.fields.iter();
    let mut flags = fields.filter(|field| field.role == Role::IfAbsent && field.names_empty_text());
    flags.any(|flag| {
        event
            .fields(REQUEST)
            .all(|(path, own)| !flag.is_at(&path.text) || own.0 == "\"\"")
    })
}

/// Whether the function or a flag of a put requires that its key is absent.
pub(super) fn is_if_absent(event: &ModelEvent<'_>) -> bool {
    if has_empty_flag(event) {
        let function = event.function();
        return Function::is_put(&function) || matches!(&*function, "cas" | "setnx" | "append");
    }
    let has_flag = match event.get_non_null(REQUEST, Role::IfAbsent) {
        Some(flag) if !event.schema.declares(Role::IfAbsent) => {
            matches!(flag.0, "\"*\"" | "true" | "1" | "\"NX\"")
        }
        Some(Raw(flag @ ("true" | "false")))
            if declared_texts(event, Role::IfAbsent).next().is_none() =>
        {
            (flag == "true") != event.follows(Convention::InvertsIfAbsent)
        }
        _ => is_set(event, Role::IfAbsent),
    };
    has_flag || event.function() == "setnx"
}

/// Whether a write requires that its key is absent, and whether it requires that it is present.
pub(super) fn existence(event: &ModelEvent<'_>) -> (bool, bool) {
    let condition = event.peek(REQUEST, Role::Condition);
    let has_star = condition.is_some_and(|(_, value)| value.0 == "\"*\"");
    let is_if_match = condition.is_some_and(|(path, _)| path.name == "ifmatch");
    let if_absent =
        is_if_absent(event) || has_star && !is_if_match && event.follows(Convention::StarIsAbsent);
    let is_any = || !is_if_match && event.follows(Convention::StarIsAny);
    let if_present = is_set(event, Role::IfPresent) || has_star && !if_absent && !is_any();
    if is_forced(event) {
        (false, false)
    } else {
        (if_absent, if_present)
    }
}

/// The number with which a condition such as `revision == 4` or `rev:4` ends.
pub(super) fn number_within(condition: &VersionToken) -> Option<u64> {
    let VersionToken::Tag(text) = condition else {
        return None;
    };
    text.rsplit_once(['=', ':'])?.1.trim().parse().ok()
}

/// The number with which a condition such as `v4` or `rev-4` ends. It may be its version, or mean nothing.
pub(super) fn number_after_word(condition: &VersionToken) -> Option<u64> {
    let VersionToken::Tag(text) = condition else {
        return None;
    };
    let word = text.trim_end_matches(|c: char| c.is_ascii_digit());
    let digits = text.strip_prefix(word)?;
    if word.contains(char::is_alphabetic) {
        digits.parse().ok()
    } else {
        None
    }
}
