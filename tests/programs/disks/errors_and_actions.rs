//! Disks that fail, and the actions of an operator.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use serde_json::{Value as Json, json};
use sibcheck::testing::{Check, Dialect, FaultName};

use crate::support::{
    CommandOutput, ROOT, TEST_NODES, empty_folder, for_each_parallel, have, python, run_line,
    run_script,
};

const PLAN: &str = "sibcheck-results/program-seed-1/plan.json";

fn bin(way: &str) -> String {
    format!("--bin 'python3 -SB {TEST_NODES}/failing_disk.py {way}'")
}

fn check_in(folder: &Path, way: &str, flags: &str) -> CommandOutput {
    let usual = "--dialect lin-kv --nodes 1 --leave-out all,cas --seed 1 --ops 40 --runs 4";
    run_line(folder, &format!("check {} {usual} {flags}", bin(way)))
}

fn check_failing_disk(way: &str, faults: &str) -> CommandOutput {
    let folder = empty_folder(&format!("internal-{way}-{faults}"));
    check_in(&folder, way, &format!("--faults {faults} --shrink-for 0s"))
}

#[test]
fn each_mistake_is_found_and_its_control_passes() {
    if !have("python3") {
        return;
    }
    let cases = [
        ("", "swallows", "disk-error", "had a disk error: "),
        ("redirect", "no-count", "disk-error", "ended after byte"),
        (
            "rewrites",
            "resyncs",
            "power-loss,disk-error",
            "fsync of log failed with EIO",
        ),
        ("", "trusts", "corruption", "was corrupted: bit "),
        ("dsync", "header", "power-loss", "lost power: log lost"),
        (
            "redirect",
            "empties",
            "crash",
            "crashed just before write of log",
        ),
    ];
    for_each_parallel(&cases, |(control, mistake, faults, words)| {
        check_failing_disk(control, faults).expect(0, &["VALID"]);
        check_failing_disk(mistake, faults).expect(1, &[words]);
    });
}

#[test]
fn a_store_is_checked_against_what_a_failed_call_leaves_on_linux() {
    if !have("python3") {
        return;
    }
    let cases = [
        ("cuts-back", "leaves-part", "of log filled the disk"),
        ("dsync", "denies", "of log failed with EIO"),
        ("reopens", "duplicates", "fsync of log failed with EIO"),
    ];
    for_each_parallel(&cases, |(control, mistake, words)| {
        check_failing_disk(control, "power-loss,disk-error").expect(0, &["VALID"]);
        check_failing_disk(mistake, "power-loss,disk-error").expect(1, &[words]);
    });
}

#[test]
fn a_disk_fault_is_shrunk_saved_and_replayed() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("internal-replay");
    let output = check_in(
        &folder,
        "swallows",
        "--faults disk-error,corruption --verbose",
    );
    let output = output.expect(1, &["disk-error, dialect lin-kv: the finding has it"]);
    assert!(!output.stdout.contains("had a disk error\n"), "{output:?}");
    let mut plan: Json = serde_json::from_slice(&fs::read(folder.join(PLAN)).unwrap()).unwrap();
    assert_eq!(plan["faults"].as_array().unwrap().len(), 1, "{plan}");
    let history = fs::read_to_string(folder.join(PLAN).with_file_name("history.jsonl")).unwrap();
    assert!(history.contains(r#""kind":"disk-error""#), "{history}");
    run_line(&folder, &format!("replay {} {PLAN}", bin("swallows"))).expect(1, &[]);
    run_line(&folder, &format!("keep {} {PLAN}", bin("swallows"))).expect(0, &[]);
    check_in(&folder, "swallows", "--faults +disk-error").expect(1, &["kept plan"]);
    check_in(&folder, "swallows", "--faults none").expect(0, &["it has the fault disk-error"]);
    plan["faults"][0]["what"]["disk-error"]["node"] = json!(7);
    fs::write(folder.join("bad.json"), plan.to_string()).unwrap();
    run_line(&folder, &format!("replay {} bad.json", bin(""))).expect(2, &["faults[0].what"]);
}

#[test]
fn a_rust_test_names_a_disk_fault() {
    if !have("python3") {
        return;
    }
    let check = |way: &str| {
        let node = python(&format!("{TEST_NODES}/failing_disk.py"), &[way]);
        Check::new()
            .seed(1)
            .runs(4)
            .operations(40)
            .faults([FaultName::DiskError])
            .program(node, Dialect::LinKv)
    };
    check("").unwrap();
    let problem = check("swallows").unwrap_err().to_string();
    assert!(problem.contains("had a disk error"), "{problem}");
}

#[test]
fn a_pooled_disk_fault_runs_only_where_it_is_named() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("internal-pool");
    let fuzz = |way: &str, faults: &str| {
        fs::write(folder.join("way"), way).unwrap();
        let node = format!(
            "exec python3 -SB {TEST_NODES}/failing_disk.py $(cat {}/way)",
            folder.display()
        );
        let flags = "--dialect lin-kv --nodes 1 --leave-out all,cas --time virtual --seed 1 --ops 20 --runs 6 --shrink-for 0s";
        run_line(
            &folder,
            &format!("fuzz --bin \"sh -c '{node}'\" {flags} --faults {faults}"),
        )
    };
    fuzz("", "stop,corruption").expect(0, &[]);
    let grep = "grep -rq corruption.: sibcheck-results/corpus";
    run_script(&folder, grep).expect(0, &[]);
    fuzz("trusts", "stop").expect(0, &["resuming with"]);
    fuzz("trusts", "stop,corruption").expect(1, &["was corrupted"]);
}

#[test]
fn a_named_fault_must_happen_and_needs_virtual_time() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("internal-named");
    let echo = format!(
        "check --bin 'python3 -SB {ROOT}/examples/nodes/python/echo.py' --dialect echo --runs 1 --ops 10"
    );
    run_line(&folder, &format!("{echo} --faults disk-error"))
        .expect(3, &["disk-error: it hit no file"]);
    run_line(&folder, &format!("{echo} --faults actions"))
        .expect(3, &["actions: no node was asked"]);
    run_line(&folder, &format!("{echo} --faults corruption --time real"))
        .expect(2, &["needs virtual time"]);
    run_line(&folder, "check --faults +disk-error").expect(2, &["is for programs"]);
    let all = check_failing_disk("swallows", "all").expect(0, &[]);
    assert!(
        all.unwrapped().contains("disk-error, corruption"),
        "{all:?}"
    );
}

#[test]
fn offered_actions_are_used_unless_a_list_leaves_them_out() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("internal-actions");
    for time in ["virtual", "lockstep"] {
        let flags = format!("--time {time} --shrink-for 0s");
        check_in(&folder, "forgets", &flags).expect(1, &["n1 was asked for the action compact"]);
    }
    run_line(&folder, &format!("keep {} {PLAN}", bin("forgets"))).expect(0, &[]);
    let replay = |way| run_line(&folder, &format!("replay {} sibcheck-plans", bin(way)));
    replay("keeps").expect(0, &[]);
    replay("").expect(3, &["its action no longer happens"]);
    check_failing_disk("forgets", "none").expect(0, &[]);
    check_failing_disk("keeps", "crash,actions").expect(0, &["crash, actions"]);
    check_failing_disk("refuses", "actions")
        .expect(0, &["the action compact got only errors", "not now"]);
}
