//! A search spends its runs where the bugs are, and does not wait for what cannot come. These tests count, and measure no time.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use serde_json::Value as Json;

use crate::support::{empty_folder, have, run_line};

const NODE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/nodes/stalls.py"
);
const REGISTERS: &str = "--dialect lin-kv --nodes 3 --leave-out all,cas --time virtual";

fn check_as_json(folder: &Path, class: &str, flags: &str, code: i32) -> Json {
    let line = format!(
        "check --bin 'python3 -SB {NODE} {class}' --seed 1 --shrink-for 0s --format json {flags}"
    );
    serde_json::from_str(&run_line(folder, &line).expect(code, &[]).stdout).unwrap()
}

fn runs_of(report: &Json, source: &str) -> u64 {
    let mut all = report["work"].as_array().unwrap().iter();
    all.find(|work| work["name"] == source)
        .map_or(0, |work| work["runs"].as_u64().unwrap())
}

#[test]
fn a_hung_cluster_gets_one_round_of_final_reads_at_once() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("stalls-hung");
    let flags = format!(
        "{REGISTERS} --period 100ms --recovery none --faults none --ops 60 --keys 5 --runs 1 --converges-within 1s"
    );
    let failure = check_as_json(&folder, "Hangs", &flags, 4)["stores"][0]["failure"].take();
    assert!(
        failure["node_failure"]
            .as_str()
            .unwrap()
            .contains("answered no read")
    );
    let timeline = folder
        .join(failure["saved_in"].as_str().unwrap())
        .join("timeline.txt");
    let timeline = fs::read_to_string(timeline).unwrap();
    let requests = timeline.lines().filter(|row| row.contains(" request "));
    let times: Vec<f64> = requests
        .map(|row| row.split_whitespace().next().unwrap().parse().unwrap())
        .collect();
    assert_eq!(times.len(), 60 + 3 * 5);
    assert!(times[74] - times[60] < 11_000.0, "{times:?}");
}

#[test]
fn only_one_run_waits_for_nodes_that_spin_after_their_input() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("stalls-spins");
    let marks = folder.join("marks");
    let flags = "--dialect echo --nodes 2 --time virtual --leave-out all --faults none --runs 3 --jobs 1 --writable .";
    let report = check_as_json(
        &folder,
        &format!("SpinsAtEnd {}", marks.display()),
        flags,
        0,
    );
    assert!(fs::read(marks).unwrap_or_default().len() <= 2);
    assert_ne!(
        report["stores"][0]["program"]["tolerated"],
        serde_json::json!({})
    );
}

#[test]
fn one_run_hits_several_crash_sites() {
    if have("python3") {
        let flags = "--dialect g-set --nodes 1 --time virtual --faults crash --ops 30 --runs 1";
        let report = check_as_json(&empty_folder("stalls-sites"), "ManyFiles", flags, 0);
        let hit = report["stores"][0]["program"]["file_operations_hit"]
            .as_u64()
            .unwrap();
        assert!(hit > runs_of(&report, "crash sites"), "{report}");
    }
}

#[test]
fn a_node_gets_reads_while_it_takes_over() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("stalls-takeover");
    let flags = format!(
        "{REGISTERS} --period 300ms --recovery 2s --faults partition --ops 10 --runs 1 --recovers=false"
    );
    assert_eq!(
        runs_of(
            &check_as_json(&folder, "ReadsTooEarly", &flags, 1),
            "isolated reads"
        ),
        2
    );
    check_as_json(&folder, "Standby", &flags, 0);
}
