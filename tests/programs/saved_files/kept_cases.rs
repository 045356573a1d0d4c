//! A kept failure keeps failing until the bug is fixed, on any machine.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::support::{CommandOutput, ROOT, empty_folder, have, path, root, run_line, search};

/// One broadcast, and a partition that lasts only for the message that passes it on.
const NARROW: &str = r#"{
    "sibcheck_plan": 5, "origin": "", "program": "broadcast", "time": "virtual", "claim": "eventual", "nodes": 2,
    "keys": ["k1"], "values": [1], "timeout_ns": 5000000000, "anti_entropy_ns": 50000000, "settle_ns": 150000000,
    "network": {"seed": 1, "client_latency": {"constant": {"ns": 100000}}, "node_latency": {"constant": {"ns": 100000}}},
    "clients": [[{"think_ns": 0, "node": 0, "key": 0, "act": {"call": "broadcast", "value": 0}}]],
    "faults": [{"what": {"partition": {"shape": "single-node", "cut": [[0, 1]]}}, "begin_ns": 50000, "end_ns": 150000}],
    "setup": {"machine": {"revision": 5, "date": "2023-11-14T22:13:20Z", "instant_work": true}},
    "violated": "no lost update"
}"#;

fn forwarding_project(name: &str) -> PathBuf {
    let folder = empty_folder(&format!("kept-{name}"));
    fs::copy(
        root().join("tests/fixtures/nodes/forwards.py"),
        folder.join("node.py"),
    )
    .unwrap();
    fs::write(folder.join("narrow.json"), NARROW).unwrap();
    folder
}

fn run_in_mode(folder: &Path, command: &str, mode: &str) -> CommandOutput {
    run_line(folder, &format!("{command} --bin 'python3 node.py {mode}'"))
}

#[test]
fn neighbours_catch_what_escapes_a_narrow_plan() {
    if !have("python3") {
        return;
    }
    let folder = &forwarding_project("narrow");
    run_in_mode(folder, "keep narrow.json --name lost", "0")
        .expect(0, &["fails in 3 of 3 replays"]);
    for delay in search::sample(3, ["1", "200", "4000"]) {
        run_in_mode(folder, "replay sibcheck-plans/lost.json", delay).expect(0, &[]);
        let output = run_in_mode(folder, "replay", delay).expect(1, &["in variation", "ms longer"]);
        let saved = output
            .stdout
            .split("saved in ")
            .nth(1)
            .unwrap()
            .lines()
            .next()
            .unwrap();
        run_in_mode(folder, &format!("replay {saved}/plan.json"), delay).expect(1, &[]);
    }
    let check = "check --dialect broadcast --nodes 2 --ops 10 --runs 1 --seed 1";
    run_in_mode(folder, check, "1").expect(1, &["this is variation 1", "of the kept plan"]);
    run_in_mode(folder, "replay --only lost", "gossip").expect(0, &["1 as expected"]);
    run_in_mode(folder, "replay --only other", "gossip").expect(2, &["--list"]);
    run_in_mode(folder, "keep narrow.json --name fixed", "gossip")
        .expect(3, &["warning: this case does not fail"]);
}

#[test]
fn a_case_that_exercises_nothing_is_stale() {
    if !have("python3") {
        return;
    }
    let folder = &forwarding_project("stale");
    run_line(folder, "keep narrow.json --name lost").expect(0, &["not replayed", "--bin"]);
    run_in_mode(folder, "replay", "refuses").expect(3, &["stale: no request succeeds"]);
    fs::write(
        folder.join("sibcheck-plans/lost.json"),
        NARROW.replace("[[0, 1]]", "[[1, 0]]"),
    )
    .unwrap();
    run_in_mode(folder, "replay", "0").expect(3, &["stale: no fault touches a message"]);
}

#[test]
fn keep_takes_any_part_of_the_results_and_stores_the_original() {
    if !have("python3") {
        return;
    }
    let folder = &forwarding_project("inputs");
    run_in_mode(
        folder,
        "check --dialect broadcast --nodes 2 --ops 20 --seed 1 --runs 30",
        "0",
    )
    .expect(1, &[]);
    run_line(
        folder,
        "check --store dotted --runs 1 --seed 1 --save-first",
    )
    .expect(0, &[]);
    let finding = crate::support::results_in(folder.join("sibcheck-results"))
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let finding = finding
        .filter(|path| path.join("first-seen").exists())
        .last()
        .unwrap();
    for given in [
        finding.join("report.html"),
        finding.join("first-seen/trace.jsonl"),
        folder.join("sibcheck-results"),
    ] {
        run_line(folder, &format!("keep '{}' --name lost", given.display())).expect(0, &[]);
        for (kept, saved) in [
            ("lost.json", "plan.json"),
            ("lost.original.json", "original-plan.json"),
        ] {
            assert_eq!(
                fs::read(folder.join("sibcheck-plans").join(kept)).unwrap(),
                fs::read(finding.join(saved)).unwrap()
            );
        }
        assert_eq!(
            run_line(folder, "replay --list").stdout,
            "sibcheck-plans/lost.json\n"
        );
        fs::remove_dir_all(folder.join("sibcheck-plans")).unwrap();
    }
    run_line(folder, &format!("keep '{}' --name lost", finding.display())).expect(0, &[]);
    fs::write(
        folder.join("sibcheck-plans/lost.json"),
        NARROW.replace("[[0, 1]]", "[[1, 0]]"),
    )
    .unwrap();
    run_in_mode(folder, "replay", "0").expect(1, &["in the original plan", "1 case checked"]);
}

#[test]
fn cases_and_profiles_fall_back_without_a_tracer() {
    if !have("python3") {
        return;
    }
    let folder = &forwarding_project("fallback");
    let without_tracer = |line: &str| {
        let mut command = Command::new("python3");
        command
            .arg(root().join("tests/fixtures/container.py"))
            .args(["--without-ptrace", env!("CARGO_BIN_EXE_sibcheck")]);
        CommandOutput::capture(
            command
                .args(shell_words::split(line).unwrap())
                .env("PATH", path())
                .current_dir(folder),
        )
    };
    run_in_mode(
        folder,
        "init --nodes 2 --dialect broadcast --ops 20 --faults partition,clock",
        "gossip",
    )
    .expect(0, &["time = \"virtual\""]);
    without_tracer("check --seed 1 --runs 1 --faults none").expect(0, &["no virtual time"]);
    without_tracer("check --seed 1 --runs 1 --faults none --time virtual").expect(5, &[]);
    run_in_mode(folder, "keep narrow.json", "0").expect(0, &[]);
    without_tracer("replay --format json").expect(0, &["runs do not repeat exactly"]);
    without_tracer("replay --bin 'python3 node.py 0'").expect(1, &[]);
    without_tracer("replay --time virtual").expect(5, &["--time real"]);
}

#[test]
fn a_first_finding_can_be_kept_and_a_pass_in_real_time_has_a_caveat() {
    if !have("python3") {
        return;
    }
    let folder = &empty_folder("kept-first");
    let node = |name| format!("--bin 'python3 -B {ROOT}/examples/nodes/python/{name}.py'");
    // In real time, about one run in ten has no concurrent writes that show the bug.
    let options = "--dialect vc --seed 1 --runs 30 --ops 30 --leave-out all --time real";
    let output = run_line(
        folder,
        &format!("check {} {options} --shrink-for 0s", node("vc_store_lossy")),
    );
    let output = output.expect(1, &[]);
    let keep = output
        .stdout
        .lines()
        .find_map(|line| line.strip_prefix("  keep        sibcheck "));
    run_line(folder, keep.unwrap()).expect(0, &["kept "]);
    let plan = keep.unwrap().rsplit(' ').next().unwrap();
    run_line(folder, &format!("replay {} {plan}", node("vc_store")))
        .expect(0, &["passed once in real time"]);
}
