//! Parts of a check or a replay that several processes make give the report of one that makes all.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a panic fails the test"
)]

use std::{fs, path::Path};

use serde_json::Value as Json;

use crate::support::{
    empty_folder, for_each_parallel, has_virtual_time, python, root, run_args, search,
};

/// The report without what depends on the speed of the machine.
fn timeless(report: &str) -> Json {
    let mut report: Json = serde_json::from_str(report).unwrap();
    report.as_object_mut().unwrap().remove("work");
    for store in report["stores"].as_array_mut().into_iter().flatten() {
        let store = store.as_object_mut().unwrap();
        store.remove("elapsed_s").unwrap();
        store.remove("operations_per_s").unwrap();
    }
    report
}

/// Asserts that this command gives the same at once and in three parts, and ends with this code.
fn is_the_same_in_parts(folder: &Path, command: &[&str], code: i32) {
    let run = |more: &[&str]| {
        let command = [command, &["--format", "json"], more].concat();
        run_args(folder, &command)
    };
    let whole = run(&[]);
    assert_eq!(whole.code, Some(code), "{command:?}: {whole:?}");
    let parts = ["3", "1", "2"].map(|part| format!("part-{part}.json"));
    for (part, file) in ["3/3", "1/3", "2/3"].iter().zip(&parts) {
        run(&["--shard", part, "--output", file]);
    }
    let [three, one, two] = &parts;
    let merged = run_args(folder, &["merge", three, one, two]);
    assert_eq!(merged.code, Some(code), "{command:?}: {merged:?}");
    assert_eq!(
        timeless(&merged.stdout),
        timeless(&whole.stdout),
        "{command:?}"
    );
}

#[test]
fn parts_of_a_check_make_up_the_whole() {
    let cases: [(&str, &[&str], i32); 4] = [
        ("correct", &["--runs", "40,25"], 0),
        (
            "faults",
            &["--store", "dynamo", "--runs", "9", "--faults", "crash,loss"],
            0,
        ),
        (
            "late",
            &[
                "--store",
                "faulty:ack-before-durable",
                "--store",
                "versioned",
                "--runs",
                "60",
            ],
            1,
        ),
        ("raft", &["--store", "raft", "--runs", "7"], 0),
    ];
    for_each_parallel(&search::sample(2, cases), |(name, flags, code)| {
        let folder = empty_folder(&format!("parts-{name}"));
        let command = [&["check", "--seed", "3", "--shrink-for", "0s"], *flags].concat();
        is_the_same_in_parts(&folder, &command, *code);
    });
}

#[test]
fn parts_of_a_check_of_a_program_make_up_the_whole() {
    // In real time, runs do not repeat.
    if !has_virtual_time() {
        return;
    }
    let folder = empty_folder("parts-program");
    let node = root().join("examples/nodes/python/vc_store.py");
    let bin = python(node.to_str().unwrap(), &[]).join(" ");
    let command = [
        "check",
        "--bin",
        &bin,
        "--dialect",
        "vc",
        "--nodes",
        search::quick_or_full("1", "2"),
        "--seed",
        "1",
        "--runs",
        "4",
        "--ops",
        "40",
        "--time",
        "lockstep",
    ];
    let values = search::quick_or_full(&["--leave-out", "all"][..], &[]);
    is_the_same_in_parts(&folder, &[&command, values].concat(), 0);
}

#[test]
fn parts_merge_in_whatever_order_their_flags_were_typed() {
    let folder = empty_folder("parts-order");
    let node = format!(
        "'{}' node --store versioned",
        env!("CARGO_BIN_EXE_sibcheck")
    );
    let profile = format!(
        "version = 1\ncommand = {node:?}\ndialects = [\"vc\"]\nnodes = 2\nleave-out = [\"all\"]\n"
    );
    fs::write(folder.join("sibcheck.toml"), profile).unwrap();
    for flags in [
        "--shard 1/2 --output 1.json --seed 1 --runs 4 --ops 30 --clients 3 --faults reorder --faults partition --all-faults-at-once",
        "--all-faults-at-once --faults=partition,reorder --clients=3 --ops 30 --runs 4 --seed 1 --output 2.json --shard 2/2",
    ] {
        let words: Vec<_> = ["check", "--format", "json"]
            .into_iter()
            .chain(flags.split(' '))
            .collect();
        run_args(&folder, &words);
    }
    let merged = run_args(&folder, &["merge", "1.json", "2.json"]);
    assert_eq!(
        timeless(&merged.stdout)["command"],
        "sibcheck check --seed 1 --runs 4 --all-faults-at-once --ops 30 --clients 3 --faults reorder,partition",
        "{merged:?}"
    );
}

#[test]
fn parts_of_a_replay_make_up_the_whole() {
    let folder = empty_folder("parts-replay");
    let corpora = root().join("corpora/histories");
    let corpora = corpora.to_str().unwrap();
    is_the_same_in_parts(&folder, &["replay", corpora, "missing.json"], 2);
    let one = format!("{corpora}/a-committed-offset-goes-back.jsonl");
    is_the_same_in_parts(&folder, &["replay", &one], 0);
}

#[test]
fn parts_that_are_no_whole_are_refused() {
    let folder = empty_folder("parts-refused");
    let part = |shard: &str, seed: &str, file: &str| {
        let command = [
            "check", "--store", "dotted", "--runs", "4", "--seed", seed, "--shard", shard,
            "--format", "json", "--output", file,
        ];
        run_args(&folder, &command)
    };
    part("1/2", "1", "a");
    part("2/2", "1", "b");
    part("2/2", "2", "c");
    fs::write(folder.join("d"), "{}").unwrap();
    let merge = |files: &[&str]| run_args(&folder, &[&["merge"], files].concat());
    merge(&["b"]).expect(2, &["shard 1/2 is missing"]);
    merge(&["a", "c"]).expect(2, &["do not belong together", "--seed 2"]);
    merge(&["a", "b", "a"]).expect(2, &["do not belong together"]);
    merge(&["a", "d"]).expect(2, &["d is not the report of a shard"]);
    part("5/9", "1", "e").expect(2, &["there are fewer runs than shards (4)"]);
    let check = ["check", "--shard", "1/2"];
    run_args(&folder, &check).expect(2, &["--seed"]);
}
