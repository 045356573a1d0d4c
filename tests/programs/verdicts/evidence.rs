//! Tests that what was not exercised is never valid, that the first finding is kept, and that
//! nothing that was cut short passes.
//!
//! A test whose interpreter is missing is skipped with a message; continuous integration installs
//! it.

#![cfg(target_os = "linux")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "a panic fails the test"
)]

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use crate::support::{
    self, CHECK_NODE, CommandOutput, SHRINK_FULLY, TEST_NODES, empty_folder, for_each_parallel,
    have, read_json, run_args,
};

fn piped_command(folder: &Path, arguments: &[&str]) -> Command {
    let mut command = support::sibcheck(folder, arguments);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

/// Checks a node of `tests/fixtures/nodes` with seed 1.
fn check_node(folder: &Path, node: &str, flags: &[&str]) -> CommandOutput {
    let bin = format!("python3 {TEST_NODES}/{node}");
    let check = ["check", "--bin", &bin, "--seed", "1"];
    run_args(folder, &[&check[..], flags].concat())
}

/// A correct `vc` node whose cluster shares a file instead of sending messages, so that no fault of
/// the network affects anything. The same happens in lockstep with nodes that send messages only on
/// timers.
const SHARES_A_FILE: &str = r#"
import json, os, sys
def covers(a, b): return all(a.get(k, 0) >= v for k, v in b.items())
for line in sys.stdin:
    m = json.loads(line); b = m["body"]; r = {"in_reply_to": b["msg_id"]}
    values = json.load(open("../values")) if os.path.exists("../values") else {}
    if b["type"] == "init": me = b["node_id"]; r["type"] = "init_ok"
    elif b["type"] == "vc_write":
        old = values.get(b["key"], [])
        vc = dict(b["context"] or {})
        vc[m["src"]] = max([vc.get(m["src"], 0)] + [o["vc"].get(m["src"], 0) for o in old]) + 1
        values[b["key"]] = [o for o in old if not covers(vc, o["vc"])] + [{"value": b["value"], "vc": vc}]
        json.dump(values, open("../values", "w"))
        r.update(type="vc_write_ok", vc=vc)
    else: r.update(type="vc_read_ok", values=values.get(b["key"], []))
    print(json.dumps({"src": me, "dest": m["src"], "body": r}), flush=True)
"#;

#[test]
fn faults_that_affect_nothing_are_not_held_against() {
    if !have("python3") {
        return;
    }
    let flags = ["--nodes", "3", "--faults", "partition,loss", "--runs", "2"];
    let (_, output) = check_text("shared-file", SHARES_A_FILE, &flags);
    output.expect(
        3,
        &[
            "program: UNKNOWN (claim eventual",
            "no faults passed 2 runs",
            "partitions not exercised in 2",
            "loss not exercised in 2",
            "loss: no message was affected by loss",
            "--time real --ops 2000",
        ],
    );
}

#[test]
fn gossip_in_real_time_gets_the_advice_to_leave_reordering_out() {
    if !have("python3") {
        return;
    }
    // This node sends all writes of so short a run in one message, which no other can overtake.
    let node = "gossip_store.py --gossip 1 --bug delta";
    let flags = "--dialect vc --leave-out all --nodes 2 --time real --period 100ms --faults reorder --runs 1 --ops 8 --keys 1";
    let flags: Vec<_> = flags.split(' ').collect();
    check_node(&empty_folder("evidence-rare-gossip"), node, &flags)
        .expect(3, &["leave reorder out"]);
}

#[test]
fn a_named_fault_that_affects_nothing_leaves_stores_inside_unknown_too() {
    let folder = empty_folder("evidence-named");
    let one_run = |seed, faults: &[&str]| {
        let check = ["check", "--seed", seed, "--runs", "1", "--store", "dotted"];
        run_args(&folder, &[&check[..], faults].concat())
    };
    let loss = ["--faults", "loss"];
    one_run("1", &loss).expect(0, &["dotted: VALID", "faults loss"]);
    // The plan of this seed has no loss.
    let none = [
        "dotted: UNKNOWN",
        "not tested no message was affected by loss",
        "--runs 200",
    ];
    one_run("2", &loss).expect(3, &none);
    // Faults that are not named need not occur.
    one_run("2", &[]).expect(0, &["dotted: VALID"]);
    one_run("2", &["--faults", "none"]).expect(0, &["dotted: VALID"]);
    // The store reads no clock, however many runs there are.
    let clock = [
        "dotted: UNKNOWN",
        "not tested no node used its clock while it was wrong",
        "hint if the store reads no clock, leave clock out of --faults",
    ];
    one_run("2", &["--faults", "clock"]).expect(3, &clock);
}

#[test]
fn overtaking_is_not_required_of_one_node() {
    let folder = empty_folder("evidence-one-node");
    let arguments = ["check", "--nodes", "1", "--faults", "reorder"];
    let output = run_args(&folder, &arguments);
    assert_eq!(output.code, Some(2), "{}", output.stdout);
    assert!(
        output.stderr.contains("needs at least two nodes"),
        "{}",
        output.stderr
    );
}

#[test]
fn a_race_that_does_not_come_back_is_reported_with_all_its_evidence() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("evidence-race");
    // All runs share the node's marker, so a write is lost only once.
    let mark = folder.join("mark").display().to_string();
    let output = check_node(
        &folder,
        &format!("loses_once.py {mark}"),
        &["--writable", "."],
    );
    let output = output.expect(
        1,
        &[
            "program: VIOLATED",
            "in 0 of 5 replays (the program is not deterministic)",
        ],
    );
    assert!(output.stderr.contains("VIOLATED ("), "{}", output.stderr);
    let results = folder.join("sibcheck-results/program-seed-1");
    for file in ["plan.json", "history.jsonl", "trace.jsonl", "verdict.json"] {
        assert!(results.join("first-seen").join(file).exists(), "{file}");
    }
    assert_eq!(
        read_json(&results.join("first-seen/verdict.json"))["outcome"],
        "violated"
    );
    assert_eq!(
        read_json(&results.join("verdict.json"))["outcome"],
        "violated"
    );
}

/// The node forgets everything when it is restarted, although no message reached it while it was
/// down.
#[test]
fn an_end_of_a_node_that_explains_a_loss_is_part_of_its_proof() {
    if !have("python3") {
        return;
    }
    let brief = "--dialect vc --nodes 1 --runs 8 --ops 40 --leave-out all --shrink-for 5s --verbose --faults";
    let brief: Vec<&str> = brief.split(' ').collect();
    // A crash may be shrunk to an orderly stop, which explains the loss as well.
    for_each_parallel(&["crash", "stop"], |fault| {
        let folder = empty_folder(&format!("evidence-forgets-{fault}"));
        let flags = [&brief[..], &[*fault]].concat();
        let output = check_node(&folder, "gossip_store.py", &flags);
        let output = output.expect(1, &["no lost update", "s n1 ", "; it restarted at "]);
        assert!(
            !output.stdout.contains("without any fault"),
            "{}",
            output.stdout
        );
    });
}

#[test]
fn a_node_that_dies_in_a_repeat_takes_nothing_back() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("evidence-dies-later");
    let count = folder.join("count").display().to_string();
    let output = check_node(
        &folder,
        &format!("dies_later.py {count}"),
        &["--writable", "."],
    );
    output.expect(
        1,
        &["VIOLATED", "in a repeat, node n1 died (exit status: 3)"],
    );
    let results = folder.join("sibcheck-results/program-seed-1");
    assert_eq!(
        read_json(&results.join("first-seen/verdict.json"))["outcome"],
        "violated"
    );
}

/// A `vc` node that keeps one version only (last writer wins), and dies at its fifth write.
const LOSES_AND_DIES: &str = r#"
import json, sys
values, writes = {}, 0
for line in sys.stdin:
    m = json.loads(line); b = m["body"]; r = {"in_reply_to": b["msg_id"]}
    if b["type"] == "init": me = b["node_id"]; r["type"] = "init_ok"
    elif b["type"] == "vc_write":
        writes += 1
        if writes == WRITES: raise RuntimeError("no room for write %d" % writes)
        vc = dict(b["context"] or {}); vc[m["src"]] = vc.get(m["src"], 0) + 1
        values[b["key"]] = [{"value": b["value"], "vc": vc}]
        r.update(type="vc_write_ok", vc=vc)
    else: r.update(type="vc_read_ok", values=values.get(b["key"], []))
    print(json.dumps({"src": me, "dest": m["src"], "body": r}), flush=True)
"#;

fn check_text(name: &str, program: &str, flags: &[&str]) -> (PathBuf, CommandOutput) {
    let folder = empty_folder(&format!("evidence-{name}"));
    fs::write(folder.join("node.py"), program).unwrap();
    let output = run_args(&folder, &[&CHECK_NODE[..], &["1"], flags].concat());
    (folder, output)
}

#[test]
fn a_failing_node_is_shrunk_saved_and_checked_on_what_it_did_before() {
    if !have("python3") {
        return;
    }
    let program = LOSES_AND_DIES.replace("WRITES", "2");
    let (folder, output) = check_text(
        "dies",
        &program,
        &[&["--clients", "1", "--ops", "10"][..], &SHRINK_FULLY].concat(),
    );
    let output = output.expect(
        4,
        &[
            "program: FAILED",
            "RuntimeError: no room for write 2",
            "it failed after 2 operations:",
            "1. at",
            "2. at",
        ],
    );
    assert!(!output.stdout.contains("VIOLATED"), "{}", output.stdout);
    let results = folder.join("sibcheck-results/program-seed-1");
    let verdict = read_json(&results.join("verdict.json"));
    assert!(verdict["node_failure"].as_str().unwrap().contains("died"));
    let log = fs::read_to_string(results.join("n1.stderr")).unwrap();
    assert!(log.contains("no room for write 2"), "{log}");

    // A write that was lost before the node died counts for more than its death.
    let program = LOSES_AND_DIES.replace("WRITES", "20");
    let (_, output) = check_text("loses-and-dies", &program, &["--shrink-for", "2s"]);
    output.expect(1, &["program: VIOLATED"]);
}

#[test]
fn a_store_that_refuses_every_write_is_reported_as_such() {
    if !have("python3") {
        return;
    }
    let refuses = LOSES_AND_DIES.replace("writes == WRITES", "False").replace(
        "r.update(type=\"vc_write_ok\", vc=vc)",
        "values.clear(); r.update(type=\"error\", code=11)",
    );
    let (_, output) = check_text("refuses", &refuses, &["--runs", "2"]);
    let output = output.expect(
        3,
        &["every write was refused, so nothing could be lost", "0 of "],
    );
    assert!(
        !output.stdout.contains("nothing was tested"),
        "{}",
        output.stdout
    );
}

/// Waits until a file contains `word`.
fn await_word(file: &Path, word: &str) {
    let began = Instant::now();
    while !fs::read_to_string(file).is_ok_and(|text| text.contains(word)) {
        assert!(began.elapsed() < Duration::from_mins(1), "no {word:?} came");
        sleep(Duration::from_millis(20));
    }
}

fn start(folder: &Path, arguments: &[&str]) -> Child {
    let stderr = fs::File::create(folder.join("stderr")).unwrap();
    piped_command(folder, arguments)
        .stderr(stderr)
        .spawn()
        .unwrap()
}

fn signal(child: &Child, name: &str) {
    let pid = child.id().to_string();
    let killed = Command::new("kill").args([name, &pid]).status().unwrap();
    assert!(killed.success());
}

#[test]
fn an_interrupt_during_shrinking_keeps_the_smallest_within_a_moment() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("evidence-interrupt-shrinking");
    // The node is slow, so that every try takes seconds.
    let slow = LOSES_AND_DIES.replace("writes == WRITES", "False").replace(
        "    m = json",
        "    import time; time.sleep(0.05); m = json",
    );
    fs::write(folder.join("node.py"), slow).unwrap();
    let brief = ["--ops", "60", "--leave-out", "all"];
    let check = [&CHECK_NODE[..], &["1"], &brief].concat();
    let child = start(&folder, &check);
    await_word(
        &folder.join("stderr"),
        "shrinking; Ctrl-C keeps the smallest",
    );
    sleep(Duration::from_secs(2));
    signal(&child, "-INT");
    let signalled = Instant::now();
    let output = CommandOutput::new(child.wait_with_output().unwrap());
    // A second would be enough, but the machine may be busy.
    assert!(
        signalled.elapsed() < Duration::from_secs(5),
        "{:?}",
        signalled.elapsed()
    );
    output.expect(
        1,
        &[
            "program: VIOLATED",
            "sibcheck-results/program-seed-1/report.html",
        ],
    );
}

#[test]
fn what_was_interrupted_is_never_reported_as_valid() {
    for_each_parallel(&[("-INT", 130), ("-TERM", 143)], |&(name, code)| {
        let folder = empty_folder(&format!("evidence-interrupt{name}"));
        let child = start(
            &folder,
            &[
                "check",
                "--seed",
                "1",
                "--runs",
                "100000000",
                "--store",
                "dotted",
            ],
        );
        // The first line of progress shows that the runs have begun.
        await_word(&folder.join("stderr"), "s: dotted: ");
        signal(&child, name);
        let output = CommandOutput::new(child.wait_with_output().unwrap());
        output.expect(
            code,
            &[
                "dotted: UNKNOWN",
                "interrupted after",
                "of 100,000,000 runs",
            ],
        );
    });
}
