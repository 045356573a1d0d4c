//! The fields of an event, as built-in models read them.

use std::{borrow::Cow, cell::Cell};

use compact_str::{CompactString, ToCompactString};
use sibcheck_checkers_core::raw_json::Raw;

use crate::{sequential::Exchange, shown};

/// A value as canonical JSON.
pub(super) type Value = CompactString;

pub(super) const NULL: Value = Value::const_new("null");

pub(super) fn value(raw: Raw<'_>) -> Value {
    if raw.as_i64().is_some() || raw.is_string() && !raw.0.contains('\\') {
        return raw.0.into();
    }
    raw.to_json_with(true).to_compact_string()
}

pub(super) fn integer(raw: Raw<'_>) -> Result<i128, String> {
    value(raw)
        .trim_matches('"')
        .parse()
        .map_err(|_| format!("expected an integer, found {}", shown::value(&raw.0)))
}

/// A name in small letters, without separators.
pub(super) fn plain(name: &str) -> CompactString {
    if name.bytes().all(|byte| byte.is_ascii_lowercase()) {
        return name.into();
    }
    name.chars()
        .filter(char::is_ascii_alphanumeric)
        .map(|letter| letter.to_ascii_lowercase())
        .collect()
}

struct Field<'t> {
    name: Cow<'t, str>,
    plain: CompactString,
    value: Raw<'t>,
    is_used: Cell<bool>,
}

/// A request or a response. It remembers which fields were asked for.
pub(super) struct Event<'t>(Vec<Field<'t>>);

impl<'t> Event<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        let field = |(name, value): (Cow<'t, str>, _)| Field {
            plain: plain(&name),
            name,
            value,
            is_used: Cell::new(false),
        };
        let mut fields = Vec::with_capacity(8);
        fields.extend(Raw(text).fields().map(field));
        Self(fields)
    }

    /// The first field with one of these plain names, even if it is null.
    pub(super) fn get(&self, names: &[&str]) -> Option<Raw<'t>> {
        let field = names.iter().find_map(|name| {
            self.0
                .iter()
                .find(|field| field.plain.len() == name.len() && field.plain == name)
        })?;
        field.is_used.set(true);
        Some(field.value)
    }

    /// The same, unless it is null.
    pub(super) fn given(&self, names: &[&str]) -> Option<Raw<'t>> {
        self.get(names).filter(|value| !value.is_null())
    }

    /// The field `value`, which must be there.
    pub(super) fn value(&self) -> Result<Raw<'t>, String> {
        self.get(&["value"])
            .ok_or_else(|| "expected a value, found none".to_owned())
    }

    /// The items of the field `value`, which must be a list or null.
    pub(super) fn list(&self) -> Result<impl Iterator<Item = Raw<'t>>, String> {
        let list = Some(self.value()?).filter(|list| list.is_array() || list.is_null());
        Ok(list.ok_or("expected a list as the value")?.items())
    }

    /// The plain name of its function.
    pub(super) fn function(&self) -> CompactString {
        self.get(&["f", "op"])
            .map(|name| plain(&name.as_name()))
            .unwrap_or_default()
    }

    /// The field `value`, if it is true or false.
    pub(super) fn flag(&self) -> Option<bool> {
        let field = self.0.iter().find(|field| field.plain == "value")?;
        field
            .value
            .0
            .parse()
            .ok()
            .inspect(|_| field.is_used.set(true))
    }

    /// Whether a response says that a condition did not hold.
    pub(super) fn is_rejection(&self) -> bool {
        self.get(&["swapped", "succeeded", "success", "ok", "acquired"]) == Some(Raw("false"))
    }

    /// The same, or its result is false although the request's value is not.
    pub(super) fn rejects(&self, request: &Self) -> bool {
        self.is_rejection()
            || request.flag().is_none()
                && (self.flag() == Some(false) || self.get(&["result"]) == Some(Raw("false")))
    }

    /// The names of the fields that say something, and that neither it nor the other event was asked for.
    pub(super) fn unused<'a>(&'a self, other: Option<&'a Self>) -> impl Iterator<Item = &'a str> {
        let all = move || {
            self.0
                .iter()
                .chain(other.into_iter().flat_map(|other| &other.0))
        };
        let is_unused = move |field: &&Field<'_>| {
            !field.is_used.get()
                && !matches!(field.value.0, "null" | "\"\"" | "\"ok\"")
                && !Exchange::is_envelope(&field.plain)
                && !all().any(|used| {
                    used.is_used.get() && used.plain == field.plain && used.value == field.value
                })
                && !crate::import::is_alias(&field.name)
        };
        self.0.iter().filter(is_unused).map(|field| &*field.name)
    }
}

/// The error for a function that a model lacks.
pub(super) fn unknown<T>(functions: &str) -> Result<T, String> {
    Err(format!(
        "this model has the functions {functions}; choose another --model, or write one"
    ))
}
