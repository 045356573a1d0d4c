//! Tests that bugs are found in programs of which sibcheck knows only the command line.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    io::{BufRead, BufReader},
    process::{Command, Stdio},
};

use crate::support::{
    CommandOutput, ROOT, TEST_NODES, empty_folder, for_each_parallel, have, run_args, search,
    sibcheck,
};

/// What the probes would find out about the served Raft store.
const RAFT: &str = "--leave-out all --time virtual --period 20ms --recovery 340ms";

fn fuzz(name: &str, bin: &str, options: &str) -> CommandOutput {
    CommandOutput::capture(&mut fuzz_command(name, bin, options))
}

fn fuzz_command(name: &str, bin: &str, options: &str) -> Command {
    let words = [
        "fuzz",
        "--bin",
        bin,
        "--nodes",
        "3",
        "--seed",
        "1",
        "--first",
        "--shrink-for",
        "0s",
    ];
    let words: Vec<&str> = words.into_iter().chain(options.split(' ')).collect();
    sibcheck(&empty_folder(&format!("blind-{name}")), &words)
}

/// Asserts that a search announces all of these, and ends it as soon as it has.
fn assert_announces(name: &str, bin: &str, options: &str, expected: &[&str]) {
    let options = format!("--runs 1 --ops 10 {options}");
    let mut search = fuzz_command(&format!("announces-{name}"), bin, &options)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let is_complete = |text: &str| expected.iter().all(|words| text.contains(words));
    let mut stderr = BufReader::new(search.stderr.take().unwrap());
    let mut text = String::new();
    while !is_complete(&text) && stderr.read_line(&mut text).unwrap() > 0 {}
    search.kill().unwrap();
    search.wait().unwrap();
    assert!(is_complete(&text), "{expected:?} are not all in:\n{text}");
}

fn served(store: &str) -> String {
    format!("{} node --store {store}", env!("CARGO_BIN_EXE_sibcheck"))
}

#[test]
fn what_dynamo_offers_is_announced() {
    let expected = [
        "dialect dvv-full",
        "fault leave",
        "fault disk-loss",
        "claim quorum",
    ];
    assert_announces("dynamo", &served("dynamo"), "--leave-out all", &expected);
}

#[test]
fn what_raft_offers_is_announced() {
    let expected = [
        "dialect store-retries+delete+join",
        "fault power-loss",
        "fault leave",
        "fault disk-loss",
        "dialect store-2pc-occ",
    ];
    assert_announces("raft", &served("raft"), RAFT, &expected);
}

#[test]
fn a_store_that_reads_its_clock_gets_clock_faults() {
    let bin = served("faulty:wall-clock-dots");
    let expected = ["inferred the fault clock"];
    assert_announces("clock", &bin, "--leave-out all", &expected);
}

#[test]
fn served_bugs_are_found_with_what_is_inferred() {
    let cases = [
        ("merge-equal-values", "dotted", "VIOLATED"),
        ("reconcile-one-parent", "versioned", "dominance"),
        ("wall-clock-dots", "dotted", "inferred the fault clock"),
    ];
    for_each_parallel(&search::sample(3, cases), |(bug, control, words)| {
        let options = "--runs 16 --ops 100 --verbose";
        fuzz(bug, &served(&format!("faulty:{bug}")), options).expect(1, &[words]);
        fuzz(&format!("{bug}-control"), &served(control), options).expect(0, &["VALID"]);
    });
}

#[test]
#[ignore = "long; quick: black_box::what_dynamo_offers_is_announced"]
fn membership_changes_and_quorums_are_inferred_where_nodes_accept_them() {
    for_each_parallel(
        &[("dotted", false), ("dynamo", true)],
        |(store, expected)| {
            let output = fuzz(store, &served(store), "--runs 16 --ops 30 --leave-out all");
            assert!(output.stderr.contains("dialect dvv-full"), "{output:?}");
            for inferred in [
                "fault leave",
                "fault disk-loss",
                "claim quorum",
                "dvv-full-r1-w3",
            ] {
                assert_eq!(output.stderr.contains(inferred), *expected, "{output:?}");
            }
            assert_eq!(output.code, Some(0), "{output:?}");
        },
    );
}

#[test]
fn final_reads_are_answered_although_links_were_slower_than_the_timeouts_of_the_store() {
    let bin = served("dynamo");
    let options = "--nodes 3 --dialect dvv-full-r3-w1 --seed 1 --runs 1 --ops 20 --faults none --latency 2s --leave-out all";
    let words = ["check", "--bin", &bin].into_iter();
    let words: Vec<&str> = words.chain(options.split(' ')).collect();
    run_args(&empty_folder("blind-slow-links"), &words).expect(0, &["VALID"]);
}

#[test]
#[ignore = "long; quick: black_box::what_dynamo_offers_is_announced"]
fn check_infers_the_quorum_claim_only_of_strict_quorums() {
    let cases = [
        ("dynamo", "claim quorum"),
        ("dynamo:3-2-2-sloppy", "claim eventual"),
        ("dotted", "claim eventual"),
    ];
    for_each_parallel(&cases, |(store, claim)| {
        let bin = served(store);
        let options = "--nodes 5 --dialect dvv --seed 1 --faults none --runs 1 --leave-out all";
        let words = ["check", "--bin", &bin].into_iter();
        let words: Vec<&str> = words.chain(options.split(' ')).collect();
        let folder = empty_folder(&format!("blind-check-{}", store.replace(':', "-")));
        run_args(&folder, &words).expect(0, &[claim]);
    });
}

#[test]
#[ignore = "long; quick: black_box::what_raft_offers_is_announced"]
fn two_phase_commit_is_searched_where_nodes_offer_it() {
    let output = fuzz(
        "two-phase",
        &served("raft"),
        &format!("--runs 1 --ops 40 --faults none {RAFT}"),
    );
    assert!(
        output.stderr.contains("dialect store-2pc-occ"),
        "{output:?}"
    );
    assert_eq!(output.code, Some(0), "{output:?}");
}

#[test]
#[ignore = "long; quick: known_bugs::undeclared_promises"]
fn a_replaced_disk_reveals_reused_dots() {
    let options = "--runs 6 --ops 100 --dialect dvv-full";
    fuzz("disk-forgotten", &served("faulty:disk-forgotten"), options)
        .expect(3, &["needs the fault disk-loss", "replace-disks = true"]);
}

#[test]
#[ignore = "long; quick: black_box::what_raft_offers_is_announced"]
fn retries_deletes_and_membership_changes_of_registers_are_inferred() {
    let options = "--runs 30 --ops 100";
    fuzz("retries", &served("faulty:retry-carried-out"), options).expect(
        1,
        &[
            "inferred retries",
            "dialect store-retries+delete+join",
            "inferred the fault leave",
            "inferred the fault disk-loss",
        ],
    );
}

#[test]
#[ignore = "long; quick: black_box::what_raft_offers_is_announced"]
fn a_plain_raft_gets_power_losses_but_keeps_its_disks_and_its_dialect() {
    if have("python3") {
        let node = format!("python3 {ROOT}/examples/nodes/python/raft_mistakes.py no-sync");
        let output = fuzz("no-sync", &node, "--runs 1 --ops 10 --leave-out all");
        assert!(
            output.stderr.contains("inferred the fault power-loss"),
            "{output:?}"
        );
        for absent in ["retries", "+delete", "+join", "disk-loss"] {
            assert!(!output.stderr.contains(absent), "{output:?}");
        }
    }
}

#[test]
#[ignore = "long; quick: known_bugs::served_stores"]
fn a_lost_disk_reveals_a_second_vote() {
    let options = "--runs 200 --ops 100 --dialect lin-kv+join --replace-disks";
    fuzz("double-vote", &served("faulty:double-vote"), options).expect(1, &["VIOLATED"]);
}

#[test]
#[ignore = "long; quick: known_bugs::rafts_in_python"]
fn leader_schedules_reveal_a_forgotten_vote() {
    if have("python3") {
        let node = format!("python3 {ROOT}/examples/nodes/python/raft_mistakes.py two-votes");
        let options = "--runs 60 --ops 100 --dialect lin-kv --faults partition,pause";
        fuzz("two-votes", &node, options).expect(1, &["VIOLATED"]);
    }
}

#[test]
#[ignore = "long; quick: known_bugs::rafts_in_python"]
fn leader_schedules_reveal_wrong_commits_of_a_raft_without_no_op_entries() {
    if have("python3") {
        let cases = [
            ("none", 0, "VALID"),
            ("old-terms", 1, "VIOLATED"),
            ("stale-acks", 1, "VIOLATED"),
        ];
        for_each_parallel(&cases, |(bug, code, verdict)| {
            let node = format!("python3 {TEST_NODES}/raft_without_no_op.py {bug}");
            // About one run in a hundred shows `stale-acks`.
            let options = "--runs 300 --ops 100 --dialect lin-kv --faults partition,pause,reorder";
            fuzz(&format!("no-op-{bug}"), &node, options).expect(*code, &[verdict]);
        });
    }
}

#[test]
fn leader_schedules_steer_a_raft_that_syncs() {
    if have("python3") {
        for_each_parallel(&[("old-terms", 1), ("lost-vote", 3)], |(bug, seed)| {
            let node = format!("python3 -S {ROOT}/examples/nodes/python/raft_mistakes.py {bug}");
            let options = format!(
                "--dialect lin-kv --nodes 3 --leave-out all --faults reorder,partition,pause,crash --all-faults-at-once \
                 --ops 100 --runs 1 --seed {seed} --shrink-for 0s --format json"
            );
            let words = ["check", "--bin", &node].into_iter();
            let mut words: Vec<&str> = words.chain(options.split(' ')).collect();
            words.extend([
                "--skip-source",
                "short scenarios",
                "--skip-source",
                "isolated reads",
            ]);
            let output = run_args(&empty_folder(&format!("steered-{bug}")), &words).expect(1, &[]);
            let report: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
            let mut work = report["work"].as_array().unwrap().iter();
            let finder = work.find(|work| work["failures"] == 1).unwrap();
            assert_eq!(finder["name"], "leader schedule");
        });
    }
}

#[test]
fn a_probe_that_times_out_is_reported() {
    if have("python3") {
        let node = format!("python3 {TEST_NODES}/slow_after_restart.py");
        let options = "--dialect lin-kv --time virtual --period 100ms --leave-out all";
        assert_announces("slow-probe", &node, options, &["a probe timed out"]);
    }
}

#[test]
fn a_raft_that_syncs_its_votes_but_not_its_log_is_crashed() {
    if have("python3") {
        let node = format!("python3 {ROOT}/examples/nodes/python/raft_mistakes.py lost-log");
        let options = "--dialect lin-kv --leave-out all --runs 30 --ops 50";
        fuzz("lost-log", &node, options).expect(
            3,
            &[
                "the program persists its state",
                "this failure needs the fault",
            ],
        );
    }
}

#[test]
fn a_store_in_memory_is_not_accused_of_forgetting() {
    if have("python3") {
        let output = fuzz(
            "memory",
            &format!("python3 {ROOT}/examples/nodes/python/lww_kv.py"),
            search::quick_or_full(
                "--runs 4 --ops 100 --claim eventual --leave-out all",
                "--runs 12 --ops 100 --claim eventual",
            ),
        );
        assert!(!output.stderr.contains("fault crash"), "{output:?}");
        output.expect(0, &["VALID"]);
    }
}

#[test]
fn an_endless_run_is_abandoned_and_is_not_valid() {
    let options =
        format!("--for 1s --dialect lin-kv --faults none --ops 100000 --rate 1 --jobs 1 {RAFT}");
    fuzz("endless", &served("raft"), &options).expect(3, &["runs 0 "]);
}
