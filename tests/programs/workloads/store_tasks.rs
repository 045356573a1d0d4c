//! Tests programs that do one of tasks 12 to 14 of The Store, and the served store.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::support::{CommandOutput, empty_folder, have, run_args};

const NODE: &str = concat!(
    "python3 ",
    env!("CARGO_MANIFEST_DIR"),
    "/examples/nodes/python/store_tasks.py"
);

fn run_on_program(command: &str, bin: &str) -> CommandOutput {
    let name: String = command
        .chars()
        .chain(bin.chars().rev().take(20))
        .filter(char::is_ascii_alphanumeric)
        .collect();
    let folder = empty_folder(&format!("store-tasks-{name}"));
    let words: Vec<_> = command.split(' ').chain(["--bin", bin]).collect();
    run_args(&folder, &words)
}

#[test]
fn each_task_is_detected_and_its_mistakes_are_caught() {
    if !have("python3") {
        return;
    }
    for (arguments, code, words) in [
        ("occ", 0, "VALID (claim serializable)"),
        ("occ --bug no-validation", 1, "VIOLATED"),
        ("occ --bug version-down", 1, "version-regression"),
        ("mvcc", 0, "store-mvcc"),
        ("mvcc --bug last-put", 1, "stale-version"),
        ("mvcc --bug latest", 1, "future-version"),
        ("regions", 0, "store-regions"),
        ("regions --bug overlap", 1, "region-overlap"),
        ("regions --bug border", 1, "wrong-region"),
    ] {
        run_on_program(
            "check --seed 1 --runs 3 --faults none --shrink-for 0s",
            &format!("{NODE} {arguments}"),
        )
        .expect(code, &[words]);
    }
    run_on_program("conform", &format!("{NODE} mvcc --bug last-put"))
        .expect(1, &["up to its timestamp"]);
}

#[test]
fn a_duplicate_response_does_not_pass_for_that_to_the_next_request_of_a_transaction() {
    if have("python3") {
        let check = "check --seed 1 --runs 6 --ops 100 --nodes 3 --dialect store-occ --faults duplicate --all-faults-at-once --verbose";
        run_on_program(check, &format!("{NODE} occ"))
            .expect(0, &["VALID", "answered more than once"]);
    }
}

#[test]
fn conform_finds_a_missing_validation_and_shows_both_values_of_a_difference() {
    if have("python3") {
        run_on_program("conform", &format!("{NODE} occ --bug no-validation"))
            .expect(1, &["lost-update"]);
        run_on_program("conform", &format!("{NODE} occ")).expect(0, &[]);
        run_on_program("conform", &format!("{NODE} regions")).expect(0, &[]);
        let learner = format!("{NODE} mvcc | sed -u s/as_of_timestamp/as_of/");
        run_on_program("conform", &format!("sh -c '{learner}'"))
            .expect(0, &["expected 100, got nothing"]);
    }
}

#[test]
#[ignore = "long; quick: rust_tests::stores::a_program_is_held_to_an_isolation_level_and_may_fail"]
fn the_served_store_meets_the_samples_and_survives_kills_with_regions() {
    let bin = format!("{} node --store raft", env!("CARGO_BIN_EXE_sibcheck"));
    for dialect in [
        "occ",
        "mvcc",
        "regions",
        "2pc-occ",
        "2pc-snapshots",
        "2pc-transactions",
    ] {
        run_on_program(&format!("conform --strict --dialect store-{dialect}"), &bin).expect(0, &[]);
    }
    let check = "check --seed 1 --runs 4 --ops 60 --nodes 3 --recovery 300ms --all-faults-at-once --faults crash --dialect store-2pc-occ";
    run_on_program(check, &bin).expect(0, &["VALID (claim strict-serializable"]);
}

#[test]
fn faults_hit_the_leader_of_a_store_of_transactions() {
    let bin = format!("{} node --store raft", env!("CARGO_BIN_EXE_sibcheck"));
    let check = "check --seed 1 --nodes 3 --dialect store-regions --runs 2 --ops 20";
    run_on_program(
        &format!("{check} --faults partition --all-faults-at-once --verbose"),
        &bin,
    )
    .expect(0, &["VALID", "failover takes about"]);
}
