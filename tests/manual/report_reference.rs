//! The schema of the JSON reports follows from the source of their types.
//!
//! `SIBCHECK_REGENERATE=1 cargo test --test all report_reference::` updates it.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{collections::BTreeMap, env, fs, path::Path};

use serde_json::{Value as Json, json};

use crate::support::root;

/// The files with the types.
const SOURCES: [&str; 10] = [
    "crates/reports/src/json/fuzz_merge.rs",
    "crates/reports/src/json/objects.rs",
    "crates/results/src/basis.rs",
    "crates/results/src/covers.rs",
    "crates/results/src/job.rs",
    "engine/src/account.rs",
    "engine/src/kept.rs",
    "libraries/src/search.rs",
    "libraries/src/compiled.rs",
    "libraries/src/generate/scopes.rs",
];

/// The types that are written as one word.
const WORDS: [&str; 7] = [
    "String",
    "str",
    "PathBuf",
    "Mode",
    "Shard",
    "KeptState",
    "RowState",
];

/// A struct or a field: its comment, its attributes, and the line that declares it.
#[derive(Default)]
struct Item {
    comment: String,
    attributes: String,
    line: String,
}

/// Each struct with its fields, by name.
fn structs(root: &Path) -> BTreeMap<String, Vec<Item>> {
    let mut all = BTreeMap::new();
    for source in SOURCES {
        let (mut items, mut item) = (Vec::new(), Item::default());
        for line in fs::read_to_string(root.join(source)).unwrap().lines() {
            let text = line.trim();
            if let Some(comment) = text.strip_prefix("///") {
                item.comment += comment;
            } else if text.starts_with("#[") {
                item.attributes += text;
            } else if text.is_empty() {
                items.clear();
            } else if line == "}" {
                let first = items.first().map_or("", |first: &Item| &first.line);
                if let Some((_, name)) = first.split_once("struct ") {
                    all.insert(name.replace(" {", ""), std::mem::take(&mut items));
                }
            } else {
                text.clone_into(&mut item.line);
                items.push(std::mem::take(&mut item));
            }
        }
    }
    all
}

/// A reference to the definition of a type, which is added to those that the schema needs.
fn reference(name: &str, needed: &mut Vec<String>) -> Json {
    if !needed.iter().any(|other| other == name) {
        needed.push(name.to_owned());
    }
    json!({"$ref": format!("#/$defs/{name}")})
}

/// The schema of a Rust type.
fn schema_of(rust: &str, needed: &mut Vec<String>) -> Json {
    let rust = rust.trim_start_matches("&'static ");
    match rust.strip_suffix('>').and_then(|rust| rust.split_once('<')) {
        Some(("Option", inner)) => json!({"anyOf": [schema_of(inner, needed), {"type": "null"}]}),
        Some(("BTreeMap", inner)) => {
            let values = schema_of(inner.split_once(", ").unwrap().1, needed);
            json!({"type": "object", "additionalProperties": values})
        }
        Some((_, inner)) => json!({"type": "array", "items": schema_of(inner, needed)}),
        None => match rust {
            "Json" => json!({}),
            "bool" => json!({"type": "boolean"}),
            "u8" | "u32" | "u64" | "usize" => json!({"type": "integer"}),
            "f64" => json!({"type": "number"}),
            "[u32; 2]" | "(usize, usize)" => {
                json!({"type": "array", "items": {"type": "integer"}, "minItems": 2, "maxItems": 2})
            }
            _ if WORDS.contains(&rust) => json!({"type": "string"}),
            _ => reference(rust, needed),
        },
    }
}

/// The comment of an item. The types that it links to are needed, too.
fn description(item: &Item, needed: &mut Vec<String>) -> String {
    let mut text = item.comment.trim().to_owned();
    assert!(!text.is_empty(), "{} has no comment", item.line);
    while let Some((before, rest)) = text.split_once("[`") {
        let (target, after) = rest.split_once("`]").unwrap();
        reference(target, needed);
        text = format!("{before}{target}{after}");
    }
    text
}

/// The schema of a struct, which is the first of these items.
fn definition(items: &[Item], needed: &mut Vec<String>) -> Json {
    let (own, fields) = items.split_first().unwrap();
    let mut descriptions = vec![description(own, needed)];
    let mut properties = BTreeMap::new();
    let mut required = Vec::new();
    for field in fields {
        let (name, rust) = field.line.trim_end_matches(',').split_once(": ").unwrap();
        let name = name.rsplit(' ').next().unwrap();
        if field.attributes.contains("flatten") {
            descriptions.push(description(field, needed));
            continue;
        }
        let mut schema = schema_of(rust, needed);
        if !field.attributes.contains("skip_serializing_if") {
            required.push(name);
        } else if rust.starts_with("Option") {
            schema = schema["anyOf"][0].take();
        }
        schema["description"] = description(field, needed).into();
        properties.insert(name, schema);
    }
    json!({"description": descriptions.join(" "), "type": "object", "properties": properties, "required": required})
}

#[test]
fn the_schema_has_the_fields_of_the_reports() {
    let structs = structs(root());
    let mut needed = Vec::new();
    let reports = [
        "Check",
        "Replay",
        "Verify",
        "VerifyFiles",
        "Conform",
        "FuzzMerge",
        "Error",
    ];
    let reports = reports.map(|name| reference(&format!("{name}Report"), &mut needed));
    let mut definitions = BTreeMap::new();
    while let Some(name) = needed.get(definitions.len()).cloned() {
        let definition = definition(&structs[&name], &mut needed);
        definitions.insert(name, definition);
    }
    let schema = json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "The report of sibcheck with --format json",
        "anyOf": reports,
        "$defs": definitions,
    });
    let text = format!("{schema:#}\n");
    let file = root().join("docs/report.schema.json");
    if env::var_os("SIBCHECK_REGENERATE").is_some() {
        fs::write(&file, &text).unwrap();
    }
    assert!(
        fs::read_to_string(file).unwrap() == text,
        "the schema is stale"
    );
}
