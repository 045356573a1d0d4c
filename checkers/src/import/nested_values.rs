//! Detects reads whose value is in another place than was assumed, where a comparison would find garbage.

use std::{borrow::Cow, collections::BTreeSet};

use serde_json::{Map, Value as Json};
use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    columns::Column,
    field_shapes::is_metadata,
    outcome::is_unknown_word,
    outcome_words::is_result_field,
    verbatim::{is_read, is_swap},
};
use crate::sequential::{Exchange, History};

/// How deep a written value is looked for in a response.
const MAX_DEPTH: usize = 4;

/// The reads of a history, and its other operations.
fn reads_and_writes(history: &History) -> (Vec<&Exchange>, Vec<&Exchange>) {
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    exchanges.partition(|exchange| is_read(exchange))
}

/// The values of writes and their items, without null.
pub(super) fn written_values(writes: &[&Exchange]) -> BTreeSet<String> {
    let is_value =
        |name: &str| matches!(Column::named(name), Some((Column::Value | Column::New, _)));
    let asked = writes.iter().flat_map(|write| Raw(&write.request).fields());
    asked
        .filter(|(name, _)| is_value(name))
        .flat_map(|(_, value)| value.items().chain([value]))
        .filter(|value| !value.is_null())
        .map(canonical)
        .collect()
}

fn has_parts(value: Raw<'_>) -> bool {
    value.is_array() || value.is_object()
}

fn canonical(value: Raw<'_>) -> String {
    value.to_json().to_string()
}

/// The path from a value to a written one within it, which is empty if it is one itself or a list of them.
fn path_of_written(value: Raw<'_>, written: &BTreeSet<String>, depth: usize) -> Option<String> {
    if value
        .items()
        .chain([value])
        .any(|own| written.contains(&canonical(own)))
    {
        return Some(String::new());
    }
    let depth = depth.checked_sub(1)?;
    let items = value.items().map(|item| ("*".into(), item));
    value.fields().chain(items).find_map(|(name, inner)| {
        let rest = path_of_written(inner, written, depth)?;
        Some(format!(".{}{rest}", name.trim_start_matches(':')))
    })
}

/// The value of an event, or its items if it is a list.
fn values(event: &str) -> impl Iterator<Item = Raw<'_>> {
    let value = Raw(event).field("value").unwrap_or(Raw::NULL);
    let single = Some(value).filter(|value| !value.is_array() && !value.is_null());
    value.items().chain(single)
}

/// Whether no read returns a value as it was written, but some return an object or a pair that contains one.
/// A model finds the `value` in a result itself, unless that is within Porcupine's output.
pub fn reads_wrap_values(history: &History, is_model: bool) -> bool {
    let (reads, writes) = reads_and_writes(history);
    let is_opened = |read: &Exchange| {
        let mut fields = Raw(read.response.as_deref().unwrap_or("null")).fields();
        is_model
            && Raw(&read.request)
                .fields()
                .all(|(name, _)| !name.eq_ignore_ascii_case("input"))
            && fields
                .any(|(name, result)| is_result_field(&name) && result.field("value").is_some())
    };
    let read = || {
        let closed = reads.iter().filter(|read| !is_opened(read));
        closed.flat_map(|read| values(read.response.as_deref().unwrap_or("null")))
    };
    if !read().all(has_parts) {
        return false;
    }
    let written = written_values(&writes);
    let first = writes
        .iter()
        .find_map(|write| values(&write.request).next());
    // The store may have added fields to a written object.
    let extends_one = |object: Raw<'_>| {
        let own = object
            .fields()
            .filter(|(name, _)| first.is_some_and(|first| first.field(name).is_some()));
        let own: Map<_, _> = own
            .map(|(name, value)| (name.into(), value.to_json()))
            .collect();
        written.contains(&Json::from(own).to_string())
    };
    !read().any(|object| written.contains(&canonical(object)))
        && read().any(|object| {
            path_of_written(object, &written, MAX_DEPTH).is_some() || extends_one(object)
        })
}

/// Adds the texts and numbers within a value.
fn add_leaves(leaves: &mut BTreeSet<String>, value: Raw<'_>, depth: usize) {
    if !has_parts(value) {
        leaves.extend((!matches!(value.0, "null" | "true" | "false")).then(|| canonical(value)));
    } else if let Some(depth) = depth.checked_sub(1) {
        for inner in value
            .fields()
            .map(|(_, member)| member)
            .chain(value.items())
        {
            add_leaves(leaves, inner, depth);
        }
    }
}

/// Whether no read returns a value as it was written, but the response to one has a part of such a value within an object.
pub fn reads_share_parts(history: &History) -> bool {
    let (reads, writes) = reads_and_writes(history);
    let responses = || reads.iter().filter_map(|read| read.response.as_deref());
    let written = written_values(&writes);
    if responses()
        .flat_map(values)
        .any(|value| written.contains(&canonical(value)))
    {
        return false;
    }
    let mut parts = BTreeSet::new();
    for value in writes.iter().flat_map(|write| values(&write.request)) {
        add_leaves(&mut parts, value, MAX_DEPTH);
    }
    // Beside the value, a number may be a version.
    let texts = parts
        .iter()
        .filter(|part| part.starts_with('"'))
        .cloned()
        .collect();
    let fields = responses().flat_map(|response| Raw(response).fields());
    fields
        .filter(|(_, field)| field.is_object())
        .any(|(name, field)| {
            let wanted = match Column::named(&name) {
                _ if name == "value" && field.field("value").is_none() => &parts,
                None => &texts,
                Some(_) => return false,
            };
            path_of_written(field, wanted, MAX_DEPTH).is_some()
        })
}

/// Whether a read returns an object with a member that no written one has, so that it is no mix of those.
pub fn reads_add_members(history: &History) -> bool {
    fn members(event: &str) -> impl Iterator<Item = Cow<'_, str>> {
        let value = Raw(event).field("value").into_iter();
        value.flat_map(Raw::fields).map(|(name, _)| name)
    }
    let (reads, writes) = reads_and_writes(history);
    let written: BTreeSet<_> = writes
        .iter()
        .flat_map(|write| members(&write.request))
        .collect();
    let responses = reads.iter().filter_map(|read| read.response.as_deref());
    responses
        .flat_map(members)
        .any(|name| !written.contains(&name))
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

/// Whether every put has a list or an object, although no read returns one, and some return a part of one.
pub fn writes_wrap_values(history: &History) -> bool {
    let (reads, writes) = reads_and_writes(history);
    let given = |event| Raw(event).field("value").filter(|value| !value.is_null());
    let puts = || writes.iter().filter(|write| !is_swap(write));
    let written = || puts().filter_map(|write| given(&write.request));
    let found = reads
        .iter()
        .filter_map(|read| given(read.response.as_deref()?));
    written().next().is_some() && written().all(has_parts) && !found.clone().any(has_parts) && {
        let found = found.map(canonical).collect();
        let mut all = writes.iter().filter_map(|write| given(&write.request));
        all.any(|value| path_of_written(value, &found, MAX_DEPTH).is_some())
    }
}

/// Whether a write returns a written value within a list or an object other than serde's `Ok`, although none is written.
pub fn results_wrap_values(history: &History) -> bool {
    let (_, writes) = reads_and_writes(history);
    let mut asked = writes.iter().filter(|write| !is_swap(write));
    if asked.any(|write| Raw(&write.request).field("value").is_some_and(has_parts)) {
        return false;
    }
    let written = written_values(&writes);
    let succeeded = writes
        .iter()
        .filter(|write| write.ending == Some(Ending::Succeeded));
    let results = succeeded.filter_map(|write| Raw(write.response.as_deref()?).field("value"));
    results
        .filter(|result| has_parts(*result) && result.field("Ok").is_none())
        .any(|result| path_of_written(result, &written, MAX_DEPTH).is_some())
}

/// The path of an unused field in which reads have written values, if they return nothing but their arguments, or flags that nobody wrote.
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
    let written = written_values(&writes);
    if returned().any(|(name, value)| {
        name == "value" && (!matches!(value.0, "true" | "false") || written.contains(value.0))
    }) {
        return None;
    }
    let is_unused = |name: &str| {
        unused.iter().any(|path| {
            path.split('.').next() == Some(name) || is_result_field(path) && is_result_field(name)
        })
    };
    let candidates = returned().filter(|(name, _)| is_unused(name));
    let mut paths = candidates.filter_map(|(name, value)| {
        Some(format!(
            "{name}{}",
            path_of_written(value, &written, MAX_DEPTH)?
        ))
    });
    paths.find(|path| !is_metadata(path))
}

/// The path of the value within a result, if a successful read has a written one there, whatever else its result says.
pub fn field_with_written_value(history: &History) -> Option<String> {
    let (reads, writes) = reads_and_writes(history);
    let written = written_values(&writes);
    let succeeded = reads
        .iter()
        .filter(|read| read.ending == Some(Ending::Succeeded));
    let responses = succeeded.filter_map(|read| read.response.as_deref());
    let fields = responses.flat_map(|response| Raw(response).fields());
    let mut results = fields.filter(|(name, _)| is_result_field(name));
    results.find_map(|(name, result)| {
        let (member, _) = result.fields().find(|(member, value)| {
            member.eq_ignore_ascii_case("value") && written.contains(&canonical(*value))
        })?;
        Some(format!("{name}.{member}"))
    })
}

/// Whether successful writes expect values, but none that is written or read.
pub fn expects_no_value(history: &History) -> bool {
    let (reads, writes) = reads_and_writes(history);
    let mut known = written_values(&writes);
    let responses = reads.iter().filter_map(|read| read.response.as_deref());
    known.extend(responses.flat_map(values).map(canonical));
    let expected = writes
        .iter()
        .filter(|write| write.ending == Some(Ending::Succeeded))
        .filter_map(|write| Raw(&write.request).field("expected"));
    let mut expected = expected.filter(|value| !value.is_null()).peekable();
    expected.peek().is_some() && !expected.any(|value| known.contains(&canonical(value)))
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
