//! A check reaches the code behind thresholds, and accuses no program of what it need not do.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use crate::support::{TEST_NODES, empty_folder, have, run_line};

const SET: &str = "--dialect g-set --nodes 3 --node-names n1 --time virtual --faults partition --all-faults-at-once --runs 4";
const LONE_SET: &str = "--dialect g-set --nodes 1 --time virtual --runs 4";
const REGISTERS: &str = "--dialect lin-kv --nodes 1 --time virtual --leave-out cas --faults crash --all-faults-at-once --runs 4";

/// Leaves out the sources that these tests are not about.
const FEW_SOURCES: &str =
    "--skip-source 'short scenarios' --skip-source 'crash sites' --skip-source restarts";

/// Runs a command on the test node with these habits, and requires an exit code and some phrases.
fn expect(command: &str, habits: &str, scenario: &str, code: i32, phrases: &[&str]) {
    if !have("python3") {
        return;
    }
    let folder = empty_folder(&format!(
        "volume-{}-{}",
        habits.replace(' ', "-"),
        command.len() + scenario.len()
    ));
    fs::write(folder.join("case.scenario"), scenario).unwrap();
    let line =
        format!("{command} --seed 1 --bin 'python3 -SB {TEST_NODES}/thresholds.py {habits}'");
    let output = run_line(&folder, &line).expect(code, &[]);
    let text = format!("{} {}", output.stdout, output.stderr);
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for phrase in phrases {
        assert!(text.contains(phrase), "{phrase}: {text}");
    }
}

fn check(habits: &str, flags: &str, code: i32, phrases: &[&str]) {
    expect(
        &format!("check {flags} {FEW_SOURCES}"),
        habits,
        "",
        code,
        phrases,
    );
}

fn replay(habits: &str, scenario: &str, code: i32) {
    let command = "replay case.scenario --dialect g-set --nodes 3 --node-names n1 --time virtual";
    expect(command, habits, scenario, code, &[]);
}

#[test]
fn a_failing_backlog_shrinks_to_its_threshold() {
    let flags = format!("{SET} --shrink-for 10m");
    check(
        "bounded",
        &flags,
        1,
        &["needs 101 writes; 100 pass", "add {n} via"],
    );
}

#[test]
fn a_backlog_passes_however_slowly_the_nodes_catch_up() {
    replay(
        "slow",
        "partition n3\nrepeat 1500 add {n} via n1 by 20\n",
        0,
    );
}

#[test]
fn progress_earns_no_more_than_the_declared_time() {
    let command = "replay case.scenario --dialect g-set --nodes 3 --node-names n1 --time virtual --converges-within 60s";
    let scenario = "partition n3\nrepeat 1500 add {n} via n1 by 20\n";
    expect(command, "slow", scenario, 1, &[]);
}

#[test]
fn an_accepted_value_must_not_end_the_node_that_gets_its_copy() {
    let flags = "--dialect lin-kv --claim eventual --nodes 2 --time virtual --leave-out cas --faults none --runs 4 \
        --skip-source backlogs --shrink-for 0s --verbose";
    check("copies", flags, 0, &["a value of 999 KB"]);
    check(
        "copies short-lines",
        flags,
        0,
        &["a node stopped at a larger value"],
    );
    check("copies short-copies", flags, 4, &["copy too long"]);
}

#[test]
fn a_shard_does_not_pass_a_store_that_needs_restarts() {
    let flags = format!("{LONE_SET} --shard 1/2");
    check("saves-by-time", &flags, 3, &["run it without --shard"]);
}

#[test]
fn a_backlog_ends_before_messages_may_be_too_long() {
    check("padded short-lines", SET, 0, &["60 KB"]);
}

#[test]
fn a_large_value_may_be_refused_but_must_survive_once_it_is_accepted() {
    let flags = format!("{REGISTERS} --skip-source backlogs --shrink-for 0s --verbose");
    check("saves", &flags, 0, &["a value of 999 KB"]);
    check(
        "saves short-lines",
        &flags,
        0,
        &["a node stopped at a larger value"],
    );
    check("saves long-record", &flags, 1, &[]);
}

#[test]
fn piles_of_input_grow() {
    check(
        "few-at-once",
        &format!("{LONE_SET} --shrink-for 0s"),
        4,
        &["too many lines"],
    );
}

#[test]
fn a_file_that_is_saved_only_now_and_then_brings_restarts() {
    let flags = format!("{LONE_SET} --shrink-for 0s");
    for habit in ["saves-by-count", "saves-by-time"] {
        check(
            habit,
            &flags,
            3,
            &["the search begins again, with restarts"],
        );
    }
    check(
        "logs-by-count",
        &flags,
        0,
        &["does not apply", "a backlog of 2,"],
    );
}

#[test]
fn days_pass_at_once() {
    replay("expires", "add 1\nstep 2s\nsuspend 29d\n", 0);
    replay("expires", "add 1\nstep 2s\nsuspend 29d\nsuspend 2d\n", 1);
}
