//! Programs whose verdict the harness itself could spoil: by its reads, its load or its probes.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use crate::support::{CommandOutput, check_test_node, empty_folder, have, run_line};

fn check_borderline(class: &str, options: &str) -> CommandOutput {
    let folder = empty_folder(&format!("borderline-{class}"));
    check_test_node(
        &folder,
        &format!("borderline.py {class}"),
        &format!("{options} --leave-out all --shrink-for 0s"),
    )
}

#[test]
fn final_reads_do_not_repair_a_broadcast() {
    if !have("python3") {
        return;
    }
    let options =
        "--dialect broadcast --nodes 3 --faults partition --all-faults-at-once --runs 16 --ops 20";
    check_borderline("Broadcast", options).expect(1, &["no lost update"]);
    check_borderline("Broadcast", &format!("{options} --time lockstep"))
        .expect(1, &["no lost update"]);
    check_borderline("Broadcast", &format!("{options} --time real")).expect(1, &["no lost update"]);
    check_borderline("BroadcastWithHeartbeats", options).expect(1, &["no lost update"]);
    check_borderline("BroadcastWithSlowGossip", options).expect(0, &[]);
}

#[test]
fn a_well_formed_response_identifies_the_dialect() {
    if !have("python3") {
        return;
    }
    check_borderline("ForgetsTransactions", "--nodes 1 --runs 2")
        .expect(1, &["dialect txn-rw-register"]);
    check_borderline("LateCounter", "--nodes 1 --runs 4").expect(0, &["dialect g-counter"]);
}

#[test]
fn a_refusal_fits_on_one_screen() {
    if !have("python3") {
        return;
    }
    let output = check_borderline("Crashes", "").expect(4, &["any known dialect", "ValueError"]);
    let rows: usize = output
        .stderr
        .lines()
        .map(|line| line.len().div_ceil(80))
        .sum();
    assert!(rows <= 24, "{}", output.stderr);
}

#[test]
fn starved_clients_do_not_make_a_node_fail() {
    if !have("python3") {
        return;
    }
    let options = "--dialect lin-kv --nodes 2 --runs 1 --ops 600 --clients 150 --latency 50ms --time lockstep --faults none";
    check_borderline("StarvesUnderLoad", options).expect(3, &["clients stopped early"]);
}

#[test]
fn a_run_in_real_time_ends_once_it_is_violated() {
    if !have("python3") {
        return;
    }
    let output = check_borderline(
        "ReusesClock",
        "--dialect mv --nodes 2 --time real --runs 1 --faults none --ops 900 --verbose",
    );
    let text = output
        .expect(1, &["Reused version", "and 0 final reads"])
        .unwrapped();
    assert!(!text.contains("900 operations"), "{text}");
}

#[test]
fn a_lost_commit_fails_a_check_but_not_a_maelstrom_test() {
    if !have("python3") {
        return;
    }
    for node in ["DropsCommits", "ListsOneCommit"] {
        check_borderline(node, "--dialect kafka --nodes 1 --runs 4")
            .expect(1, &["the final list_committed_offsets at n0 lacks it"]);
    }
    let node = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/nodes/borderline.py"
    );
    let test = format!(
        "test -w kafka --node-count 1 --rate 30 --time-limit 10 --seed 1 --bin python3 -- -B '{node}' DropsCommits"
    );
    run_line(&empty_folder("borderline-test"), &test).expect(0, &["lost a committed offset"]);
}

#[test]
fn a_proof_of_divergence_lists_both_writes() {
    if have("python3") {
        let options = "--dialect txn-rw-register --claim read-uncommitted --nodes 2 --runs 1 --keys 1 --clients 8 --max-txn-length 1 --ops 12 --faults none";
        check_borderline("KeepsTransactionsLocal", options).expect(1, &["Divergence", "T4"]);
    }
}
