//! Tests the size of runs that `check` chooses when none is given. Other tests fix it, since it depends on the machine.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use serde_json::Value as Json;

use crate::support::{Said, empty_folder, have, sibcheck_as_given};

/// Checks an example node with default options, after a shell command. Returns the exit code and the report.
fn check(name: &str, before: &str, node: &str) -> (i32, Json) {
    let nodes = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/nodes/python");
    let bin = format!("sh -c '{before}; exec python3 {nodes}/{node}'");
    let check = [
        "check",
        "--bin",
        &bin,
        "--dialect",
        "vc",
        "--seed",
        "1",
        "--runs",
        "1",
    ];
    let brief = [
        "--leave-out",
        "all",
        "--shrink-for",
        "0s",
        "--format",
        "json",
    ];
    let folder = empty_folder(name);
    let said = Said::by(&mut sibcheck_as_given(
        &folder,
        &[&check[..], &brief].concat(),
    ));
    (
        said.code.unwrap(),
        serde_json::from_str(&said.stdout).unwrap(),
    )
}

/// The value of a flag in the command that repeats the check.
fn flag(report: &Json, name: &str) -> Option<u32> {
    let mut words = report["command"].as_str().unwrap().split(' ');
    words.find(|word| *word == name)?;
    words.next()?.parse().ok()
}

#[test]
fn default_runs_begin_small_and_grow_to_whole_groups() {
    if !have("python3") {
        return;
    }
    for (node, expected, size) in [("vc_store.py", 0, 100), ("vc_store_lossy.py", 1, 30)] {
        let (code, report) = check("run-size", "true", node);
        assert_eq!(code, expected, "{report:#}");
        let groups = flag(&report, "--groups").unwrap_or(1);
        assert_eq!(flag(&report, "--ops"), Some(size * groups), "{report:#}");
    }
}

#[test]
fn a_program_that_starts_slowly_gets_larger_runs() {
    if !have("python3") {
        return;
    }
    let (code, report) = check("run-size-slow", "sleep 1", "vc_store.py");
    assert_eq!(code, 0, "{report:#}");
    assert!(flag(&report, "--groups") > Some(1), "{report:#}");
}
