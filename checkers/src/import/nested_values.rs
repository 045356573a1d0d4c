//! Detects reads whose value is in another place than was assumed, where a comparison would find garbage.

use std::collections::BTreeSet;

use serde_json::{Map, Value as Json};
use sibcheck_checkers_core::raw_json::Raw;

use super::{
    columns::Column, field_shapes::is_metadata, outcome::is_unknown_word,
    outcome_words::is_result_field, verbatim::is_read,
};
use crate::sequential::{Exchange, History};

/// The reads of a history, and its other operations.
fn reads_and_writes(history: &History) -> (Vec<&Exchange>, Vec<&Exchange>) {
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    exchanges.partition(|exchange| is_read(exchange))
}

/// The value of an event, or its items if it is a list.
fn values(event: &str) -> impl Iterator<Item = Json> {
    let value = Raw(event).field("value").unwrap_or(Raw::NULL);
    let single = Some(value).filter(|value| !value.is_array() && !value.is_null());
    value.items().chain(single).map(Raw::to_json)
}

/// Whether no read returns a value as it was written, but some return an object that contains one.
/// A model finds the `value` in a result itself.
pub fn reads_wrap_values(history: &History, is_model: bool) -> bool {
    let exchanges = || history.operations.iter().map(|operation| &operation.action);
    let is_opened = |read: &Exchange| {
        let mut fields = Raw(read.response.as_deref().unwrap_or("null")).fields();
        is_model
            && fields
                .any(|(name, result)| is_result_field(&name) && result.field("value").is_some())
    };
    let read = || {
        exchanges()
            .filter(|exchange| is_read(exchange) && !is_opened(exchange))
            .flat_map(|read| values(read.response.as_deref().unwrap_or("null")))
    };
    let written = || {
        exchanges()
            .filter(|exchange| !is_read(exchange))
            .flat_map(|write| values(&write.request))
    };
    if !read().all(|value| value.is_object()) {
        return false;
    }
    let texts: BTreeSet<_> = written().map(|value| value.to_string()).collect();
    let is_written = |value: &Json| texts.contains(&value.to_string());
    let first = written().next().unwrap_or_default();
    let contains_one = |object: &Map<String, Json>| {
        let mut written_fields = object.clone();
        written_fields.retain(|name, _| first.get(name).is_some());
        object.values().any(is_written) || is_written(&written_fields.into())
    };
    !read().any(|value| is_written(&value))
        && read().any(|value| value.as_object().is_some_and(contains_one))
}

/// Whether every read that finds something returns a list, although no list was written, and some have a written value in it.
pub fn reads_list_values(history: &History) -> bool {
    let (reads, writes) = reads_and_writes(history);
    let written = writes
        .iter()
        .filter_map(|write| Raw(&write.request).field("value"));
    let written: BTreeSet<_> = written.map(|value| value.0).collect();
    let found = || {
        let responses = reads.iter().filter_map(|read| read.response.as_deref());
        responses.filter_map(|response| {
            Raw(response)
                .field("value")
                .filter(|value| !value.is_null())
        })
    };
    !written.iter().any(|value| Raw(value).is_array())
        && found().all(Raw::is_array)
        && found()
            .flat_map(Raw::items)
            .any(|item| written.contains(item.0))
}

/// Whether every write has a list, although no read returns one, and some return an item of one.
pub fn writes_list_values(history: &History) -> bool {
    let (reads, writes) = reads_and_writes(history);
    let given = |event| Raw(event).field("value").filter(|value| !value.is_null());
    let written = || writes.iter().filter_map(|write| given(&write.request));
    let found = || {
        reads
            .iter()
            .filter_map(|read| given(read.response.as_deref()?))
    };
    let items: BTreeSet<_> = written().flat_map(Raw::items).map(|item| item.0).collect();
    written().all(Raw::is_array)
        && !found().any(Raw::is_array)
        && found().any(|value| items.contains(value.0))
}

/// An unused field in which reads have written values, if they return nothing but their arguments, or flags that nobody wrote.
pub fn values_elsewhere(history: &History, unused: &[&str]) -> Option<String> {
    let (reads, writes) = reads_and_writes(history);
    let returned = || {
        reads.iter().flat_map(|read| {
            // Any other value of a request may be the result of a record.
            let arguments = Raw(&read.request)
                .field("value")
                .filter(|value| value.0 == "[]");
            let fields = Raw(read.response.as_deref().unwrap_or("null")).fields();
            fields.filter(move |(_, value)| !value.is_null() && Some(*value) != arguments)
        })
    };
    let asked = writes.iter().flat_map(|write| Raw(&write.request).fields());
    let is_value =
        |name: &str| matches!(Column::named(name), Some((Column::Value | Column::New, _)));
    let written: BTreeSet<_> = asked
        .filter(|(name, _)| is_value(name))
        .flat_map(|(_, value)| value.items().chain([value]))
        .map(|value| value.0)
        .collect();
    if returned().any(|(name, value)| {
        name == "value" && (!matches!(value.0, "true" | "false") || written.contains(value.0))
    }) {
        return None;
    }
    let (name, _) = returned().find(|(name, value)| {
        unused.contains(&&**name)
            && value
                .items()
                .chain([*value])
                .any(|item| written.contains(item.0))
            && !is_metadata(name)
    })?;
    Some(name.into())
}

/// The result field of records, if no read has a written value there, but some have one in their field for values.
pub fn result_beside_values(history: &History) -> Option<String> {
    let (reads, writes) = reads_and_writes(history);
    let values = writes
        .iter()
        .filter_map(|write| Raw(&write.request).field("value"));
    let values = values.flat_map(|value| value.items().chain([value]));
    let written: BTreeSet<_> = values
        .filter(|value| !value.is_null())
        .map(|value| value.0)
        .collect();
    let fields = || reads.iter().flat_map(|read| Raw(&read.request).fields());
    let results = || fields().filter(|(name, _)| is_result_field(name));
    let is_beside = fields().any(|(name, value)| name == "value" && written.contains(value.0))
        && !results().any(|(_, result)| written.contains(result.0));
    let (name, _) = results().find(|(_, result)| is_beside && is_unknown_word(*result))?;
    Some(name.into())
}
