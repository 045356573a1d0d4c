//! Detects reads that return what was written inside an object with metadata, where a comparison would find garbage.

use std::collections::BTreeSet;

use serde_json::{Map, Value as Json};
use sibcheck_checkers_core::raw_json::Raw;

use super::event::Function;
use crate::sequential::{Exchange, History};

/// Whether an operation is a read.
fn is_read(exchange: &Exchange) -> bool {
    Raw(&exchange.request)
        .field("f")
        .is_some_and(|name| Function::is_read(&name.as_name()))
}

/// The value of an event, or its items if it is a list.
fn values(event: &str) -> impl Iterator<Item = Json> {
    let value = Raw(event).field("value").unwrap_or(Raw::NULL);
    let single = Some(value).filter(|value| !value.is_array() && !value.is_null());
    value.items().chain(single).map(Raw::to_json)
}

/// Whether no read returns a value as it was written, but some return an object that contains one.
pub fn reads_wrap_values(history: &History) -> bool {
    let exchanges = || history.operations.iter().map(|operation| &operation.action);
    let read = || {
        exchanges()
            .filter(|exchange| is_read(exchange))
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
