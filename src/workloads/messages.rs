//! Documentation of the built-in dialects, generated from the values with which programs are spoken to.

use std::fmt::Write;

use serde_json::Value as Json;
use sibcheck_simulator::{
    with_schema,
    workloads::{Dialect, FieldDoc, Schema as _},
};

use super::samples::{Sample, samples_of};

/// The type of a message, and its fields.
type MessageSchema = (String, Vec<FieldDoc>);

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

/// The longest sample of a dialect.
fn sample(dialect: &Dialect) -> Option<&'static Sample> {
    samples_of(dialect.name()).max_by_key(|sample| sample.text.len())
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
