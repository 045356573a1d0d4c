//! Replays the plans in `tests/fixtures/plans/known-bugs/`. Each shows the bug of one program, and its correct counterpart passes it.
//!
//! The searches that found these plans run in `.ci/long`. The `origin` of a plan has the flags of the command that found it.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use crate::support::{CommandOutput, empty_folder, have, replay_saved, sibcheck};

/// Asserts that a plan fails on one program and passes on the other.
fn assert_tells_apart(plan: &str, buggy: &str, correct: &str, invariant: &str) {
    replay_saved(plan, buggy).expect(1, &["violated: ", invariant]);
    let output = replay_saved(plan, correct).expect(0, &[]);
    assert!(!output.stdout.contains("other rules"), "{output:?}");
}

fn served(store: &str) -> String {
    format!("'{}' node --store {store}", env!("CARGO_BIN_EXE_sibcheck"))
}

#[test]
fn served_stores() {
    for (bug, correct, invariant) in [
        ("double-vote", "raft", "linearizability"),
        ("views-disagree", "dynamo", "regular reads"),
    ] {
        let buggy = served(&format!("faulty:{bug}"));
        assert_tells_apart(bug, &buggy, &served(correct), invariant);
    }
}

/// This plan is of the first revision, and by itself misses its bug on today's machine.
#[test]
fn a_plan_that_was_saved_under_other_rules_gets_its_variations() {
    replay_saved("follower-reads", &served("faulty:follower-reads"))
        .expect(1, &["violated: bounded staleness; in variation"]);
    replay_saved("follower-reads", &served("raft")).expect(0, &["saved under other rules"]);
}

/// Plans of version 2 have no setup, and name a store besides their program.
#[test]
fn a_plan_of_version_2_was_saved_under_other_rules() {
    if !have("python3") {
        return;
    }
    let bin = "python3 -B examples/nodes/python/gossip_store.py --spread 0";
    let replay = [
        "replay",
        "examples/plans/lost-gossip.json",
        "--bin",
        bin,
        "--results",
    ];
    let mut command = sibcheck(env!("CARGO_MANIFEST_DIR").as_ref(), &replay);
    CommandOutput::capture(command.arg(empty_folder("saved-version-2")))
        .expect(0, &["saved under other rules"]);
}

#[test]
fn undeclared_promises() {
    for (plan, store, promise) in [
        (
            "disk-forgotten",
            "faulty:disk-forgotten",
            "the fault disk-loss",
        ),
        ("sloppy-quorum", "dynamo:3-2-2-sloppy", "the claim quorum"),
    ] {
        replay_saved(plan, &served(store)).expect(3, &[&format!("fails only under {promise}")]);
        replay_saved(plan, &served("dynamo:3-2-2-blocking")).expect(0, &[]);
    }
}

#[test]
fn rafts_in_python() {
    if !have("python3") {
        return;
    }
    let example = |node| format!("python3 -B examples/nodes/python/{node}");
    for (plan, buggy, correct) in [
        ("two-votes", "raft_mistakes.py two-votes", "raft_kv.py"),
        (
            "retry-by-message",
            "retries_kv.py --by-message",
            "retries_kv.py",
        ),
    ] {
        assert_tells_apart(plan, &example(buggy), &example(correct), "linearizability");
    }
    let node = |bug| format!("python3 -B tests/fixtures/nodes/raft_without_no_op.py {bug}");
    for bug in ["old-terms", "stale-acks"] {
        assert_tells_apart(bug, &node(bug), &node("none"), "linearizability");
    }
}

#[test]
fn replicas_without_contexts() {
    if !have("python3") {
        return;
    }
    let node = |class| format!("python3 -B tests/fixtures/nodes/replicas.py {class}");
    for (plan, buggy, correct, invariant) in [
        ("keeps-peer-values", "KeepsPeerValues", "State", "dominance"),
        (
            "ignores-deletes",
            "IgnoresDeletes",
            "Operations",
            "no lost update",
        ),
        (
            "one-clock-for-all-keys",
            "OneClockForAllKeys",
            "StaleReads",
            "no lost update",
        ),
    ] {
        assert_tells_apart(plan, &node(buggy), &node(correct), invariant);
    }
}

#[test]
fn gossip() {
    if have("python3") {
        let node = "python3 -B tests/fixtures/nodes/gossip_store.py --gossip 0.25";
        assert_tells_apart(
            "gossip-once",
            &format!("{node} --bug delta"),
            node,
            "no lost update",
        );
    }
}

#[test]
fn registers_in_javascript() {
    if have("node") {
        let node = "node examples/nodes/javascript/lin_kv.js";
        assert_tells_apart(
            "lost-cas",
            &format!("{node} --lost-cas"),
            node,
            "linearizability",
        );
    }
}
