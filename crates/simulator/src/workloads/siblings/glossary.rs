//! Documentation of the dialects of sibling stores.

use serde_json::Value as Json;

use super::{Contexts, Schema, WriteSchema};
use crate::{
    protocol::Pointer,
    workloads::glossary::{CLOCK, FieldDoc, exchange, response_field},
};

/// Returns the messages of a dialect, each with its fields.
pub(super) fn messages(schema: &Schema) -> Vec<(String, Vec<FieldDoc>)> {
    let mut messages = Vec::new();
    let writes = [
        Some(&schema.write),
        schema.resolve.as_ref(),
        schema.delete.as_ref(),
    ];
    for write in writes.into_iter().flatten() {
        messages.extend(exchange(&write.request, write_response_fields(write)));
    }
    messages.extend(exchange(&schema.read.request, read_response_fields(schema)));
    messages
}

fn write_response_fields(write: &WriteSchema) -> Vec<FieldDoc> {
    let list = |values: &[Json]| {
        let values: Vec<_> = values.iter().map(|value| format!("`{value}`")).collect();
        values.join(", ")
    };
    let status = write.status.as_ref().map(|status| {
        let applied = list(&status.applied);
        let refused = list(&status.refused);
        let meaning = format!("may be missing; applied: {applied}; refused: {refused}");
        (status.at.path(), "string", meaning)
    });
    let parts = [
        response_field(write.clock.as_ref(), CLOCK, "the clock that the value got"),
        response_field(write.dot.as_ref(), "dot", "the dot that the value got"),
        response_field(
            write.past.as_ref(),
            CLOCK,
            "the version vector that comes with the dot: the context of the write",
        ),
        status,
    ];
    parts.into_iter().flatten().collect()
}

fn read_response_fields(schema: &Schema) -> Vec<FieldDoc> {
    let read = &schema.read;
    let list = read.values.path();
    let item = |pointer: Option<&Pointer>, form, meaning: &str| {
        let (name, form, meaning) = response_field(pointer, form, meaning)?;
        Some((format!("{list}[].{name}"), form, meaning))
    };
    let clock_meaning = match schema.contexts() {
        Contexts::Made => "its clock, as its client made it",
        Contexts::Carried | Contexts::Absent => "its clock",
    };
    let parts = [
        response_field(
            Some(&read.values),
            "list",
            "all siblings of the key; empty where nobody wrote it",
        ),
        item(Some(&read.value), "any JSON", "a value"),
        item(read.clock.as_ref(), CLOCK, clock_meaning),
        item(read.dot.as_ref(), "dot", "its dot"),
        item(
            read.tombstone.as_ref(),
            "boolean",
            "true if a delete wrote it; may be missing",
        ),
        response_field(
            read.context.as_ref(),
            CLOCK,
            "what covers all of them, to be passed back",
        ),
    ];
    parts.into_iter().flatten().collect()
}
