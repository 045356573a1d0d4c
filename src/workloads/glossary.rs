//! Documentation of the built-in dialects, generated from the values with which programs are spoken to.

use std::{
    collections::BTreeMap,
    fmt::{self, Write},
};

use serde_json::Value as Json;
use sibcheck_simulator::{
    with_schema,
    workloads::{Dialect, FieldDoc, Schema as _},
};

use super::samples::{Sample, samples_of};

/// The type of a message, and its fields.
type MessageSchema = (String, Vec<FieldDoc>);

/// The messages of every built-in dialect, their fields and one exchange each, as Markdown. Requests that an earlier dialect
/// has in the same form refer to it.
pub fn glossary() -> String {
    let mut text = String::new();
    let dialects = Dialect::all();
    for (at, dialect) in dialects.iter().enumerate() {
        // Writing to a string cannot fail.
        let _ = write_dialect(&mut text, dialect, &dialects[..at]);
    }
    text
}

/// The messages of a dialect with their fields, and one exchange, as plain text.
pub fn messages(dialect: &Dialect) -> String {
    let mut text = format!("{dialect}\n");
    for (kind, fields) in messages_of(dialect) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  {kind}");
        for (name, form, meaning) in fields {
            let _ = writeln!(text, "    {name:<14} {form}: {meaning}");
        }
    }
    let sample = sample(dialect).map_or("", |sample| sample.text);
    for (arrow, line) in exchange(sample) {
        let _ = writeln!(text, "  {arrow} {line}");
    }
    text
}

/// Each request of a dialect, followed by its response.
fn messages_of(dialect: &Dialect) -> Vec<MessageSchema> {
    with_schema!(dialect.schema(), W, schema => schema.messages())
}

fn write_dialect(out: &mut String, dialect: &Dialect, earlier: &[Dialect]) -> fmt::Result {
    writeln!(out, "### `{dialect}`\n")?;
    let mut rows = String::new();
    let mut shared: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for pair in messages_of(dialect).chunks(2) {
        let has_pair = |other: &&Dialect| messages_of(other).chunks(2).any(|its| its == pair);
        if let Some(other) = earlier.iter().find(has_pair) {
            let request = format!("`{}`", pair[0].0);
            shared.entry(other.name()).or_default().push(request);
        } else {
            for (kind, fields) in pair {
                write_message(&mut rows, kind, fields)?;
            }
        }
    }
    for (other, requests) in shared {
        let requests = requests.join(", ");
        writeln!(out, "As in [`{other}`](#{other}): {requests}.\n")?;
    }
    if !rows.is_empty() {
        writeln!(out, "| message | field | type | what it is |")?;
        writeln!(out, "| --- | --- | --- | --- |\n{rows}")?;
    }
    writeln!(out, "```text")?;
    if let Some(sample) = sample(dialect) {
        for (arrow, line) in exchange(sample.text) {
            writeln!(out, "{arrow} {line}")?;
        }
    }
    writeln!(out, "```\n")
}

/// The longest sample of a dialect.
fn sample(dialect: &Dialect) -> Option<&'static Sample> {
    samples_of(dialect.name()).max_by_key(|sample| sample.text.len())
}

fn write_message(out: &mut String, kind: &str, fields: &[FieldDoc]) -> fmt::Result {
    let mut first_cell = format!("`{kind}`");
    for (name, form, meaning) in fields {
        writeln!(out, "| {first_cell} | `{name}` | {form} | {meaning} |")?;
        first_cell.clear();
    }
    if fields.is_empty() {
        writeln!(out, "| {first_cell} | | | no field is checked |")?;
    }
    Ok(())
}

/// The lines of a sample case after `init`: each request with its answer.
fn exchange(case: &str) -> Vec<(char, &str)> {
    let lines = |word: &'static str| {
        let lines = case.lines().filter_map(move |line| line.strip_prefix(word));
        lines.map(str::trim).skip(1)
    };
    let id = |line: &str, client: &str, field: &str| {
        let message: Json = serde_json::from_str(line).unwrap_or_default();
        (message[client].clone(), message["body"][field].as_u64())
    };
    let mut all = Vec::new();
    for request in lines("IN ") {
        all.push(('→', request));
        let request_id = id(request, "src", "msg_id");
        all.extend(
            lines("OUT ")
                .filter(|answer| id(answer, "dest", "in_reply_to") == request_id)
                .map(|answer| ('←', answer)),
        );
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The documentation shows the samples, so they must have the fields that it describes.
    #[test]
    fn every_exchange_has_the_fields_of_its_dialect() {
        for dialect in Dialect::all() {
            let messages = messages_of(dialect);
            for pair in messages.chunks(2) {
                assert_eq!(pair[1].0, format!("{}_ok", pair[0].0));
            }
            let sample = sample(dialect).unwrap();
            let mut met = 0;
            for (arrow, line) in exchange(sample.text) {
                let message: Json = serde_json::from_str(line).unwrap();
                let body = message["body"].as_object().unwrap();
                let kind = body["type"].as_str().unwrap();
                let Some((_, fields)) = messages.iter().find(|(name, _)| name == kind) else {
                    continue;
                };
                met += 1;
                for (path, _, meaning) in fields {
                    let (list, item) = path.split_once("[].").unwrap_or((path, ""));
                    let found = body.get(list);
                    assert!(
                        found.is_some() || meaning.contains("may be missing"),
                        "{line}: {list}"
                    );
                    let first = found.and_then(|found| found.get(0));
                    if let (Some(first), false) = (first, item.is_empty()) {
                        assert!(first.get(item).is_some(), "{line}: {path}");
                    }
                }
                if arrow == '→' {
                    let others = body
                        .keys()
                        .filter(|name| *name != "msg_id" && *name != "type");
                    assert_eq!(others.count(), fields.len(), "{line}");
                }
            }
            assert!(met > 1, "{dialect}");
        }
    }
}
