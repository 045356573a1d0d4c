//! A history has the same verdict in every layout.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use serde_json::{Value as Json, json};
use sibcheck_simulator::simulation::{Purpose, Random};

use crate::support::{empty_folder, for_each_parallel, run_line, search};

/// Each object, and the flags with which it is checked.
const OBJECTS: [(&str, &str); 14] = [
    ("register", ""),
    ("register", "--claim read-your-writes"),
    ("siblings", ""),
    ("siblings", "--claim session"),
    ("set", ""),
    ("counter", ""),
    ("broadcast", ""),
    ("queue", ""),
    ("ids", ""),
    ("echo", ""),
    ("log", ""),
    ("transactions", "--claim strict-serializable"),
    ("bank", "--claim snapshot-isolation"),
    ("register", "--model revisioned"),
];
const KEYS: [&str; 2] = ["1.1", "1.10"];
const OPERATIONS: u64 = 30;

/// The request and the response of an operation on the values that a store holds. A write of siblings has seen all up to `seen`.
fn execute(object: &str, values: &mut Vec<u64>, written: Option<u64>, seen: u64) -> (Json, Json) {
    let call = |f: &str, value: Json| json!({"f": f, "value": value});
    let (sum, context) = (values.iter().sum::<u64>(), |last: u64| {
        (last > 0).then(|| format!("t{last}"))
    });
    let read = |response| (json!({"f": "read"}), response);
    values.extend(written);
    match (object, written) {
        ("register", Some(value)) => (call("write", json!(value)), json!({})),
        ("register" | "siblings", None) if values.is_empty() => read(json!({"status": 404})),
        ("register", None) => read(json!({"value": values.last()})),
        ("siblings", Some(value)) => {
            values.retain(|other| *other > seen);
            (
                json!({"f": "write", "value": value, "context": context(seen)}),
                json!({}),
            )
        }
        ("siblings", None) => {
            read(json!({"siblings": values, "context": context(values[values.len() - 1])}))
        }
        ("set" | "counter", Some(value)) => (call("add", json!(value)), json!({})),
        ("broadcast", Some(value)) => (call("broadcast", json!(value)), json!({})),
        ("counter", None) => read(json!({"value": sum})),
        ("queue", Some(value)) => (call("enqueue", json!(value)), json!({})),
        ("queue", None) => (
            json!({"f": "drain"}),
            json!({"value": std::mem::take(values)}),
        ),
        ("ids", _) => {
            values.push(0);
            (json!({"f": "generate"}), json!({"value": values.len()}))
        }
        ("echo", _) => (call("echo", json!(sum)), json!({"value": sum})),
        ("log", Some(value)) => (
            call("send", json!([["send", "a", value]])),
            json!({"value": [["send", "a", [values.len(), value]]]}),
        ),
        ("log", None) => {
            let unseen: Vec<_> = (1..)
                .zip(&*values)
                .filter(|(_, value)| **value > seen)
                .collect();
            (
                call("poll", json!([["poll"]])),
                json!({"value": [["poll", {"a": unseen}]]}),
            )
        }
        ("transactions", Some(value)) => (
            call("txn", json!([["append", 1, value]])),
            json!({"value": [["append", 1, value]]}),
        ),
        ("transactions", None) => (
            call("txn", json!([["r", 1, null]])),
            json!({"value": [["r", 1, values]]}),
        ),
        ("bank", Some(value)) => (
            call("transfer", json!({"from": 0, "to": 1, "amount": value})),
            json!({}),
        ),
        ("bank", None) => read(json!({"value": {"0": 1_000 - sum, "1": sum}})),
        _ => read(json!({"value": values})),
    }
}

/// The fields of two objects that are not null.
fn merged(one: &Json, other: &Json) -> Json {
    let fields = [one, other]
        .into_iter()
        .flat_map(|object| object.as_object().unwrap().clone());
    fields.filter(|(_, value)| !value.is_null()).collect()
}

/// The invocation and the completion of each operation. A broken store forgets writes, or else changes responses.
fn generate(object: &str, seed: u64, is_broken: bool) -> Vec<[Json; 2]> {
    let mut random = Random::new(seed, Purpose::Operations);
    let (mut store, mut last_read) = (BTreeMap::<_, Vec<u64>>::new(), BTreeMap::new());
    let operation = |number: u64| {
        let (client, is_final) = (number % 3, number > OPERATIONS);
        let side = if is_final {
            number % 2
        } else {
            random.below(2)
        };
        let key = matches!(object, "register" | "siblings").then_some(KEYS[usize::from(side == 1)]);
        let written = (!is_final && random.below(3) > 0).then_some(number);
        let outcome = match random.below(8) {
            0 if written.is_some() => "fail",
            1 if written.is_some() => "info",
            _ => "ok",
        };
        let (mut values, last_read) = (
            store.entry(key).or_default().clone(),
            last_read.entry((client, key)).or_default(),
        );
        let (request, mut response) = execute(object, &mut values, written, *last_read);
        if written.is_none() {
            *last_read = values.last().copied().unwrap_or(0);
        }
        let strikes = is_broken && random.below(3) == 0;
        match object {
            _ if outcome != "ok" => response = json!({}),
            "echo" if strikes => response["value"] = json!(-1),
            "bank" if strikes && written.is_none() => response["value"]["0"] = json!(0),
            _ => {}
        }
        if outcome != "fail" && !strikes {
            store.insert(key, values);
        }
        // Neighbours may overlap. Starts are even and ends are odd, so that no two are equal.
        let at = number * if is_final { 100 } else { 20 };
        let (start, end) = (at - 2 * random.below(10), at + 1 + 2 * random.below(10));
        let common = json!({"client": client, "key": key, "f": request["f"], "final": (is_final && request["f"] == "read").then_some(true)});
        [(request, "invoke", start), (response, outcome, end)].map(|(own, kind, time)| {
            merged(&merged(&common, &own), &json!({"type": kind, "time": time}))
        })
    };
    (1..=OPERATIONS + 2).map(operation).collect()
}

/// A record with its outcome in this field.
fn record([request, response]: &[Json; 2], outcome: &str) -> Json {
    let mut record = merged(request, response);
    (record["start"], record["end"]) = (request["time"].clone(), record["time"].take());
    (record["value"], record["output"]) = (request["value"].clone(), response["value"].clone());
    merged(&json!({outcome: record["type"].take()}), &record)
}

fn lines<'a>(objects: impl IntoIterator<Item = &'a Json>) -> String {
    objects
        .into_iter()
        .map(|object| object.to_string() + "\n")
        .collect()
}

fn table(rows: &[Json]) -> String {
    let names: BTreeSet<&str> = rows
        .iter()
        .flat_map(|row| row.as_object().unwrap().keys().map(String::as_str))
        .collect();
    let cell = |value: &Json| match value {
        Json::Null => String::new(),
        Json::String(text) => text.clone(),
        other => format!("\"{}\"", other.to_string().replace('"', "\"\"")),
    };
    let rows = rows.iter().map(|row| {
        names
            .iter()
            .map(|name| cell(&row[name]))
            .collect::<Vec<_>>()
            .join(",")
            + "\n"
    });
    Vec::from_iter(names.clone()).join(",") + "\n" + &rows.collect::<String>()
}

/// Writes a history in all layouts, and returns the arguments that read each.
fn write_layouts(folder: &Path, operations: &[[Json; 2]]) -> [&'static str; 11] {
    let write = |name: &str, text: String| fs::write(folder.join(name), text).unwrap();
    let mut events = operations.concat();
    events.sort_by_key(|event| event["time"].as_u64());
    let [records, typed] = ["status", "type"].map(|outcome| {
        operations
            .iter()
            .rev()
            .map(|each| record(each, outcome))
            .collect::<Vec<_>>()
    });
    write("typed", lines(&typed));
    for (name, all) in [("events", &events), ("records", &records)] {
        write(name, lines(all));
        write(&format!("{name}.csv"), table(all));
        for client in 0..3 {
            write(
                &format!("{name}{client}"),
                lines(all.iter().filter(|each| each["client"] == client)),
            );
        }
    }
    [
        "events",
        "records",
        "typed",
        "events.csv",
        "records.csv",
        "events --map .",
        "typed --map .",
        "records.csv --map .",
        "--join events0 events1 events2",
        "--join records0 records1 records2",
        "--join records0 records1 records2 --map '.client = 0'",
    ]
}

#[test]
fn generated_histories_of_each_object() {
    for_each_parallel(&OBJECTS, |(object, flags)| {
        let folder = empty_folder(&format!("same-verdict-{object}{flags}"));
        let mut codes = BTreeSet::new();
        for seed in 0..search::quick_or_full(6, 40) {
            let is_broken = seed % 2 == 1;
            let mut first = None;
            for layout in write_layouts(&folder, &generate(object, seed, is_broken)) {
                let output = run_line(&folder, &format!("verify {layout} {flags}"));
                let checks = output
                    .stdout
                    .lines()
                    .find(|line| line.starts_with("  checks"))
                    .map(str::to_owned);
                let verdict = (output.code.unwrap(), checks);
                let context = format!(
                    "{object} {flags}, seed {seed}, {layout}:\n{}{}",
                    output.stdout, output.stderr
                );
                assert!(
                    matches!((verdict.0, is_broken), (0 | 3, _) | (1, true)),
                    "{context}"
                );
                assert_eq!(first.get_or_insert(verdict.clone()), &verdict, "{context}");
                codes.insert(verdict.0);
            }
        }
        assert!(
            codes.len() > 1 && codes.contains(&1),
            "{object} {flags}: {codes:?}"
        );
    });
}
