//! The way in: grouped help, commands that work as printed, and the reference of the JSON reports.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    fs,
    os::unix::fs::symlink,
    path::Path,
    process::Command,
};

use serde_json::Value as Json;

use crate::{
    documents::compare,
    support::{Said, empty_folder, have, run_line},
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_sibcheck");
const FAILING: &str = "check --store faulty:last-writer-wins --seed 1";

#[test]
fn a_printed_command_works_as_printed_and_leaves_git_alone() {
    let folder = empty_folder("newcomers-printed");
    let shell = |line: &str| Said::by(Command::new("sh").args(["-c", line]).current_dir(&folder));
    fs::create_dir(folder.join("node_modules")).unwrap();
    fs::hard_link(PROGRAM, folder.join("node_modules/my tool")).unwrap();
    let said = shell(&format!("'node_modules/my tool' {FAILING}")).expect(1, &[]);
    let replay = said
        .stdout
        .lines()
        .find_map(|line| line.strip_prefix("  replay "));
    shell(replay.unwrap()).expect(1, &["Dropped sibling"]);
    shell(&format!(
        "npm_command=exec 'node_modules/my tool' {FAILING}"
    ))
    .expect(1, &[" npx sibcheck replay "]);
    assert_eq!(
        fs::read_to_string(folder.join("sibcheck-results/.gitignore")).unwrap(),
        "*\n"
    );
    run_line(&folder, "--help").expect(
        0,
        &["Everyday commands:\n  check", "Other commands:\n  generate"],
    );
}

/// The types of the fields of each object.
type Objects = BTreeMap<String, BTreeMap<String, BTreeSet<&'static str>>>;

/// Adds the objects in a value, and returns its type.
fn collect(value: &Json, path: &str, objects: &mut Objects) -> &'static str {
    const MAPS: [&str; 10] = [
        "body",
        "exercised",
        "faults",
        "inconclusive",
        "load",
        "messages_between_nodes",
        "not_taken",
        "situations",
        "tolerated",
        "script",
    ];
    match value {
        Json::Null => "null",
        Json::Bool(_) => "boolean",
        Json::Number(_) => "number",
        Json::String(_) => "string",
        Json::Array(items) => {
            for item in items {
                collect(item, &format!("{path}[]"), objects);
            }
            "list"
        }
        Json::Object(_) if MAPS.iter().any(|name| path.ends_with(name)) => "map",
        Json::Object(_) if path.ends_with(".verdict") && path != ".verdict" => "verdict",
        Json::Object(fields) => {
            for (name, field) in fields {
                let kind = collect(field, &format!("{path}.{name}"), objects);
                objects
                    .entry(path.to_owned())
                    .or_default()
                    .entry(name.clone())
                    .or_default()
                    .insert(kind);
            }
            "object"
        }
    }
}

#[test]
fn the_reference_has_the_fields_of_the_reports() {
    if !have("python3") {
        return;
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let folder = empty_folder("newcomers-reports");
    symlink(PROGRAM, folder.join("sibcheck")).unwrap();
    symlink(root.join("examples"), folder.join("examples")).unwrap();
    let node = "--bin './sibcheck node --store dotted' --dialect dvv";
    let mut text = String::new();
    for (title, lines) in [
        (
            "`check`, `fuzz` and `test`",
            vec![
                FAILING.to_owned(),
                FAILING.replace(
                    "check",
                    "fuzz --first --no-corpus --jobs 1 --results others",
                ),
                format!(
                    "check {node} --seed 1 --runs 1 --faults none --time lockstep --leave-out all"
                ),
            ],
        ),
        ("`replay`", vec!["replay sibcheck-results".to_owned()]),
        (
            "Libraries",
            vec!["check --library examples/libraries/clock.py --seed 1".to_owned()],
        ),
        (
            "`verify`",
            vec![
                "verify sibcheck-results/faulty-last-writer-wins-seed-1/history.jsonl".to_owned(),
                format!(
                    "verify '{}/checkers/tests/checkers/samples/register.edn'",
                    root.display()
                ),
            ],
        ),
        ("`conform`", vec![format!("conform {node}")]),
        ("Errors", vec!["check --store unknown".to_owned()]),
    ] {
        let mut objects = Objects::new();
        for line in lines {
            collect(
                &serde_json::from_str(&run_line(&folder, &format!("{line} --format json")).stdout)
                    .unwrap(),
                "",
                &mut objects,
            );
        }
        writeln!(text, "\n## {title}\n\n| object | fields |\n| --- | --- |").unwrap();
        for (path, fields) in objects {
            let typed = fields
                .into_iter()
                .map(|(name, types)| format!("`{name}` {}", Vec::from_iter(types).join(" or ")));
            writeln!(
                text,
                "| `${path}` | {} |",
                typed.collect::<Vec<_>>().join(", ")
            )
            .unwrap();
        }
    }
    compare(
        &root.join("docs/reference/reports.md"),
        "fields",
        &text,
        |is, should| is == should,
    );
}
