//! The reference of the JSON reports follows from the source of their types.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{collections::BTreeMap, fmt::Write, fs, path::Path};

use crate::support::{blocks::compare, root};

/// The files with the types.
const SOURCES: [&str; 9] = [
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

/// A link to the section of a type, which is added to those that the page needs.
fn link(name: &str, needed: &mut Vec<String>) -> String {
    if !needed.iter().any(|other| other == name) {
        needed.push(name.to_owned());
    }
    format!("[{name}](#{})", name.to_lowercase())
}

/// A Rust type in the terms of JSON.
fn kind(rust: &str, needed: &mut Vec<String>) -> String {
    let rust = rust.trim_start_matches("&'static ");
    match rust.strip_suffix('>').and_then(|rust| rust.split_once('<')) {
        Some(("Option", inner)) => format!("{} or null", kind(inner, needed)),
        Some(("BTreeMap", inner)) => {
            format!("map of {}", kind(inner.split_once(", ").unwrap().1, needed))
        }
        Some((_, inner)) => format!("list of {}", kind(inner, needed)),
        None => match rust {
            "Json" => "JSON".to_owned(),
            "bool" => "boolean".to_owned(),
            "u8" | "u32" | "u64" | "usize" | "f64" => "number".to_owned(),
            "[u32; 2]" | "(usize, usize)" => "two numbers".to_owned(),
            _ if WORDS.contains(&rust) => "string".to_owned(),
            _ => link(rust, needed),
        },
    }
}

fn row(field: &Item, needed: &mut Vec<String>) -> String {
    let (name, rust) = field.line.trim_end_matches(',').split_once(": ").unwrap();
    let name = name.rsplit(' ').next().unwrap();
    let mut meaning = field.comment.trim().to_owned();
    while let Some((before, rest)) = meaning.split_once("[`") {
        let (target, after) = rest.split_once("`]").unwrap();
        meaning = format!("{before}{}{after}", link(target, needed));
    }
    assert!(!meaning.is_empty(), "{name} has no comment");
    if field.attributes.contains("flatten") {
        return format!("| | | {meaning} |");
    }
    let mut kind = kind(rust, needed);
    if field.attributes.contains("skip_serializing_if") {
        kind = kind.replace(" or null", ", optional");
    }
    format!("| `{name}` | {kind} | {meaning} |")
}

#[test]
fn the_reference_has_the_fields_of_the_reports() {
    let root = root();
    let structs = structs(root);
    let reports = ["Check", "Replay", "Verify", "Conform", "Error"];
    let mut needed = Vec::from(reports.map(|name| format!("{name}Report")));
    let mut text = String::new();
    for at in 0.. {
        let Some(name) = needed.get(at).cloned() else {
            break;
        };
        let (own, fields) = structs[&name].split_first().unwrap();
        let head = "| field | type | meaning |\n| --- | --- | --- |";
        writeln!(text, "\n## {name}\n\n{}\n\n{head}", own.comment.trim()).unwrap();
        for field in fields {
            writeln!(text, "{}", row(field, &mut needed)).unwrap();
        }
    }
    let page = root.join("docs/reference/reports.md");
    compare(&page, "fields", &text, |is, should| is == should);
}
