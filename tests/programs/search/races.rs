//! A missing lock is found by default, and its plan repeats.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::{fs, path::Path};

use crate::support::{CommandOutput, compiled, empty_folder, have, run_line, search};

use sibcheck_simulator::plans::Plan;

const RACES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/nodes/races");

/// Builds the node of a language in a folder, and returns its command line.
fn node(compiler: &str, folder: &Path) -> Option<String> {
    let (folder, source) = (folder.to_str()?, |name| format!("{RACES}/{name}"));
    let binary = format!("{folder}/ids");
    match compiler {
        "go" => compiled(compiler, &["build", "-o", &binary, &source("ids.go")])
            .then(|| "./ids".to_owned()),
        "rustc" => compiled(
            compiler,
            &["--edition=2021", "-o", &binary, &source("ids.rs")],
        )
        .then(|| "./ids".to_owned()),
        "javac" => compiled(
            compiler,
            &["-XDstringConcat=inline", "-d", folder, &source("Ids.java")],
        )
        .then(|| "java -cp . Ids".to_owned()),
        _ => have(compiler).then(|| format!("python3 '{RACES}/ids.py'")),
    }
}

fn check_ids(folder: &Path, bin: &str, options: &str) -> CommandOutput {
    let _ = fs::remove_dir_all(folder.join("sibcheck-results"));
    run_line(
        folder,
        &format!(r#"check --bin "{bin}" --dialect unique-ids --runs 1 --shrink-for 0s {options}"#),
    )
}

fn find_and_replay(compiler: &str, seeds: impl Iterator<Item = u64>, options: &str) {
    let folder = empty_folder(&format!("races-{compiler}-{}", options.len()));
    let Some(node) = node(compiler, &folder) else {
        return;
    };
    for seed in seeds {
        let options = format!("--seed {seed} {options}");
        check_ids(&folder, &format!("{node} locked"), &options).expect(0, &[]);
        check_ids(&folder, &format!("{node} racy"), &options)
            .expect(1, &["Duplicate id", "missing lock"]);
        for (mode, code) in [("racy", 1), ("locked", 0)] {
            let replay = format!(
                r#"replay sibcheck-results/program-seed-{seed}/plan.json --bin "{node} {mode}""#
            );
            run_line(&folder, &replay).expect(code, &[]);
        }
    }
}

const COMPILERS: [&str; 4] = ["python3", "go", "rustc", "javac"];

#[test]
fn a_missing_lock_is_found_and_replays() {
    for compiler in search::sample(2, COMPILERS) {
        find_and_replay(compiler, 1..2, "--nodes 1 --faults none");
    }
}

#[test]
#[ignore = "long; quick: a_missing_lock_is_found_and_replays"]
fn a_missing_lock_is_found_with_any_seed() {
    for compiler in COMPILERS {
        find_and_replay(compiler, search::seeds(0..10), "");
    }
}

#[test]
fn handlers_in_a_burst_get_different_timestamps() {
    let folder = empty_folder("races-clock");
    if let Some(node) = node("python3", &folder) {
        let options = "--seed 1 --nodes 1";
        check_ids(&folder, &format!("{node} clock"), options).expect(0, &[]);
    }
}

#[test]
fn a_plan_that_was_saved_without_preemptions_gets_none() {
    let folder = empty_folder("races-saved");
    let Some(node) = node("go", &folder) else {
        return;
    };
    check_ids(&folder, &format!("{node} racy"), "--seed 1 --nodes 1").expect(1, &[]);
    let text =
        fs::read_to_string(folder.join("sibcheck-results/program-seed-1/plan.json")).unwrap();
    let mut plan = Plan::read(&text).unwrap();
    assert!(std::mem::take(&mut plan.setup.preempts_threads));
    plan.write(fs::File::create(folder.join("old.json")).unwrap())
        .unwrap();
    run_line(&folder, &format!("replay old.json --bin '{node} racy'")).expect(0, &[]);
}
