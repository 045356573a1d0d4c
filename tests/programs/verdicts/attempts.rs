//! What a program tries to do decides what is tested, and no second attempt excuses a failure.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use crate::support::{CommandOutput, TEST_NODES, empty_folder, for_each_parallel, have, run_line};

fn check_in(folder: &Path, habit: &str) -> CommandOutput {
    let check = "check --seed 1 --runs 1 --ops 30 --leave-out all,cas --shrink-for 0s --jobs 1 --writable ..";
    let bin = format!("python3 {TEST_NODES}/attempts.py {habit}");
    run_line(folder, &format!("{check} --bin '{bin}'"))
}

fn check(habit: &str) -> CommandOutput {
    let folder = empty_folder(&format!("attempts-{}", habit.replace(' ', "-")));
    check_in(&folder, habit)
}

#[test]
fn a_failed_attempt_to_replicate_gets_three_nodes() {
    if !have("python3") {
        return;
    }
    let habits = [
        ("thread-throws", 1),
        ("misaddresses", 1),
        ("omits-address", 1),
        ("thread-exits", 1),
    ];
    for_each_parallel(&habits, |(habit, code)| {
        check(habit).expect(*code, &["3 nodes"]);
    });
}

#[test]
fn a_store_that_makes_no_attempt_gets_one_node() {
    if !have("python3") {
        return;
    }
    let habits = ["plain", "logs-traceback", "looks-for-n0", "runs-alone"];
    for_each_parallel(&habits, |habit| {
        check(habit).expect(0, &["1 node"]);
    });
}

#[test]
fn a_right_result_decides_the_dialect_although_the_node_then_hangs() {
    if have("python3") {
        check("one-transaction").expect(4, &["dialect txn-list-append"]);
    }
}

#[test]
fn a_guessed_dialect_that_fails_names_dialect_files() {
    if !have("python3") {
        return;
    }
    for (habit, code) in [("own-write dies", 4), ("own-write refuses", 3)] {
        check(habit).expect(code, &["dialect-files.md"]);
    }
    assert!(
        !check("thread-exits now")
            .stdout
            .contains("dialect-files.md")
    );
}

#[test]
fn a_death_at_one_start_is_not_blamed_on_missing_files() {
    if !have("python3") {
        return;
    }
    let folder = &empty_folder("attempts-starts");
    fs::write(folder.join("settings.txt"), "").unwrap();
    check_in(folder, "needs-file").expect(0, &[]);
    let starts = empty_folder("attempts-starts-counted");
    let dies_at = |start: usize| {
        fs::remove_dir_all(&starts).unwrap();
        fs::create_dir(&starts).unwrap();
        check_in(folder, &format!("dies-once {}:{start}", starts.display()))
    };
    dies_at(usize::MAX).expect(0, &[]);
    let last = fs::read_dir(&starts).unwrap().count() - 1;
    // The first start is in a probe, and the last in a run.
    for start in [0, last] {
        dies_at(start).expect(4, &["an unlucky start"]);
    }
}

/// One echo of the text on which the habit `also-echoes dies` ends.
const ECHO: &str = r#"{
    "sibcheck_plan": 5, "origin": "", "program": "echo", "time": "virtual", "claim": "eventual", "nodes": 1,
    "keys": ["k1"], "values": ["fatal"], "timeout_ns": 5000000000, "anti_entropy_ns": 50000000, "settle_ns": 150000000,
    "network": {"seed": 1, "client_latency": {"constant": {"ns": 100000}}, "node_latency": {"constant": {"ns": 100000}}},
    "clients": [[{"think_ns": 0, "node": 0, "key": 0, "act": {"call": "echo", "value": 0}}]],
    "faults": [], "setup": {"machine": {"revision": 5}}, "violated": "no lost update"
}"#;

#[test]
fn a_kept_case_is_excused_only_in_a_dialect_that_the_program_lacks() {
    if !have("python3") {
        return;
    }
    let folder = &empty_folder("attempts-kept");
    fs::create_dir(folder.join("sibcheck-plans")).unwrap();
    fs::write(folder.join("sibcheck-plans/echo.json"), ECHO).unwrap();
    check_in(folder, "also-echoes").expect(0, &[]);
    check_in(folder, "dies-on-others").expect(0, &["does not speak its dialect"]);
    check_in(folder, "also-echoes dies").expect(4, &["no echo"]);
}
