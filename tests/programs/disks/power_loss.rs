//! Tests power losses: only data that was acknowledged without a sync may be lost.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use crate::support::{
    CommandOutput, TEST_NODES, compiled, empty_folder, for_each_parallel, have, run_args, search,
};

/// Checks registers on one node with these kinds of fault and plain keys and values.
fn check_registers(name: &str, bin: &str, faults: &str, flags: &[&str]) -> CommandOutput {
    let folder = empty_folder(&format!("power-{name}"));
    let check = ["check", "--bin", bin, "--dialect", "lin-kv", "--nodes", "1"];
    let plain = ["--leave-out", "all", "--seed", "1", "--all-faults-at-once"];
    let words = [&check[..], &plain, &["--faults", faults], flags].concat();
    run_args(&folder, &words)
}

fn python(way: &str) -> String {
    format!("python3 {TEST_NODES}/stored_registers.py {way}")
}

const FLAGS: [&str; 4] = ["--runs", "4", "--shrink-for", "0s"];

/// Some correct ways to store, each with its faulty variants.
fn ways() -> Vec<(&'static str, &'static [&'static str])> {
    let ways: [(_, &[_]); 7] = [
        ("log", &["log-unsynced"]),
        ("log-dsync", &["log-range"]),
        ("log-second", &["log-late"]),
        ("mmap", &["mmap-unsynced"]),
        ("replace", &["replace-unsynced", "replace-name"]),
        ("sqlite-extra", &["sqlite-full", "sqlite-off"]),
        ("sqlite-wal", &["sqlite-normal"]),
    ];
    search::sample(3, ways)
}

#[test]
fn what_is_synced_before_it_is_acknowledged_is_not_lost() {
    if !have("python3") {
        return;
    }
    for_each_parallel(&ways(), |(way, _)| {
        let output = check_registers(way, &python(way), "power-loss", &FLAGS);
        assert_eq!(output.code, Some(0), "{output:?}");
    });
}

#[test]
fn what_is_not_synced_before_it_is_acknowledged_is_lost() {
    if !have("python3") {
        return;
    }
    let faulty: Vec<_> = ways().into_iter().flat_map(|(_, faulty)| faulty).collect();
    for_each_parallel(&faulty, |way| {
        let output = check_registers(way, &python(way), "power-loss", &FLAGS);
        assert_eq!(output.code, Some(1), "{output:?}");
        assert!(output.stdout.contains("n1 lost power"), "{output:?}");
    });
    // After a crash without a power loss, everything that was written is still there.
    let killed = check_registers("killed", &python("log-unsynced"), "crash", &["--runs", "6"]);
    assert_eq!(killed.code, Some(0), "{killed:?}");
    // The file that replaced the old one is empty. The node cannot read it and dies when it starts.
    let empty = check_registers("empty", &python("replace-content"), "power-loss", &FLAGS);
    assert!(matches!(empty.code, Some(1 | 4)), "{empty:?}");
}

#[test]
fn so_it_is_in_go() {
    let folder = empty_folder("power-go-built");
    let built = folder.join("node").display().to_string();
    let source = format!("{TEST_NODES}/stored_registers.go");
    if !compiled("go", &["build", "-o", &built, &source]) {
        return;
    }
    let correct = check_registers("go", &built, "power-loss", &["--runs", "10"]);
    assert_eq!(correct.code, Some(0), "{correct:?}");
    let faulty = format!("{built} unsynced");
    let flags = ["--runs", "20", "--shrink-for", "0s"];
    let found = check_registers("go-unsynced", &faulty, "power-loss", &flags);
    assert_eq!(found.code, Some(1), "{found:?}");
    let killed = check_registers("go-killed", &faulty, "crash", &["--runs", "6"]);
    assert_eq!(killed.code, Some(0), "{killed:?}");
}

#[test]
fn a_loss_is_saved_and_replayed_and_the_mended_program_passes() {
    if !have("python3") {
        return;
    }
    let flags = ["--runs", "20", "--shrink-for", "2s"];
    let name = "replayed";
    let output = check_registers(name, &python("log-unsynced"), "power-loss", &flags);
    assert_eq!(output.code, Some(1), "{output:?}");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("power-{name}"));
    let saved = crate::support::results_in(folder.join("sibcheck-results"))
        .unwrap()
        .next();
    let plan = saved.unwrap().unwrap().path().join("plan.json");
    let text = fs::read_to_string(&plan).unwrap();
    assert!(text.contains("\"power-loss\""), "{text}");
    let plan = plan.display().to_string();
    for (way, code) in [("log-unsynced", 1), ("log", 0)] {
        let replay = ["replay", "--bin", &python(way), &plan];
        let output = run_args(&folder, &replay);
        assert_eq!(output.code, Some(code), "{way}: {output:?}");
    }
}

#[test]
fn where_power_cannot_be_lost_that_is_reported() {
    let folder = empty_folder("power-refused");
    let store = ["check", "--store", "dotted", "--faults", "power-loss"];
    let output = run_args(&folder, &store);
    assert_eq!(output.code, Some(2), "{output:?}");
    assert!(
        output.stderr.contains("use --faults crash instead"),
        "{output:?}"
    );
    if !have("python3") {
        return;
    }
    let output = check_registers(
        "lockstep",
        &python("log"),
        "power-loss,clock",
        &["--time", "lockstep"],
    );
    assert_eq!(output.code, Some(2), "{output:?}");
    let why = "clocks can be wrong and power can be lost in virtual time only";
    assert!(output.stderr.contains(why), "{output:?}");
}
