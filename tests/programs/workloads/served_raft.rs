//! Tests the store `raft` as a cluster of programs.

use crate::support::{self, run_args};

/// What the probes would find out about its timers.
const TIMES: [&str; 6] = [
    "--time",
    "virtual",
    "--period",
    "20ms",
    "--recovery",
    "340ms",
];

/// Its nodes have timers, keep their data in a folder, and are killed.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
#[ignore = "long; quick: known_bugs::served_stores"]
fn served_nodes_are_linearizable_in_virtual_time() {
    let folder = support::empty_folder("raft-served");
    let bin = format!("{} node --store raft", env!("CARGO_BIN_EXE_sibcheck"));
    let check = [
        "check", "--bin", &bin, "--nodes", "3", "--seed", "1", "--runs", "2",
    ];
    let faults = [
        "--faults",
        "partition,crash,power-loss",
        "--all-faults-at-once",
    ];
    let known = ["--dialect", "store-retries", "--leave-out", "all"];
    let output = run_args(&folder, &[&check[..], &faults, &TIMES, &known].concat());
    output.expect(0, &["VALID (claim linearizable)", "dialect store-retries"]);
}

/// Any node answers reads whose clients accept an older value, or only want their own writes.
#[test]
#[ignore = "long; quick: known_bugs::served_stores"]
fn older_values_are_no_older_than_requested() {
    let folder = support::empty_folder("raft-older");
    for (store, dialect, code, expected) in [
        ("raft", "store-follower-reads", 0, "VALID"),
        ("raft", "store-own-writes", 0, "VALID"),
        (
            "faulty:follower-reads",
            "store-follower-reads",
            1,
            "violations  bounded staleness",
        ),
    ] {
        let bin = format!("{} node --store {store}", env!("CARGO_BIN_EXE_sibcheck"));
        let check = [
            "check",
            "--bin",
            &bin,
            "--nodes",
            "3",
            "--seed",
            "1",
            "--verbose",
        ];
        let brief = ["--runs", "1", "--all-faults-at-once", "--shrink-for", "0s"];
        let how = [
            "--faults",
            "partition",
            "--dialect",
            dialect,
            "--leave-out",
            "all",
        ];
        let words = [&check[..], &brief, &how, &TIMES].concat();
        run_args(&folder, &words).expect(code, &[expected]);
    }
}
