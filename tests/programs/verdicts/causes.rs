//! Tests of what a report names as a cause, and of what a finding's folder keeps.

use std::{fs, path::PathBuf};

use crate::support::{CommandOutput, has_virtual_time, have, project, read_json, run_line};

/// The main loop of a grow-only set on one node. A test defines `start`, `on_add` and `on_read` before it.
const SET: &str = r#"
elements = []
for message in map(json.loads, sys.stdin):
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        start()
    elif body["type"] == "add":
        elements.append(body["element"])
        on_add()
    elif body["type"] == "read":
        reply["value"] = on_read()
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"#;

const DEFAULTS: &str = "
import json, os, sys, threading, time
def start(): pass
def on_add(): pass
def on_read(): return elements
";

const CHECK: &str = "check --bin 'python3 -S node.py' --seed 1 --jobs 1 --faults none";

/// Checks the set with these functions. Returns the folder that a finding would have.
fn check_set(name: &str, functions: &str, flags: &str) -> (PathBuf, CommandOutput) {
    let folder = project(name, &[("node.py", &[DEFAULTS, functions, SET].concat())]);
    let check = format!("{CHECK} --dialect g-set --nodes 1 --runs 1 {flags}");
    let output = run_line(&folder, &check);
    (folder.join("sibcheck-results/program-seed-1"), output)
}

#[test]
fn only_an_error_before_the_end_of_the_proof_is_its_cause() {
    if !have("python3") {
        return;
    }
    for (fails_at, is_cause) in [(2, true), (12, false)] {
        let functions = format!(
            "reads = 0
def on_read():
    global reads
    reads += 1
    if reads == {fails_at}:
        thread = threading.Thread(target=lambda: 1 / 0)
        thread.start()
        thread.join()
    return [-7] if reads == 3 else elements"
        );
        let flags = "--ops 60 --clients 1 --shrink-for 0s";
        let (_, output) = check_set("late-error", &functions, flags);
        let report = output.expect(1, &["-7"]).stdout;
        let mut causes = report.lines().filter(|line| line.starts_with("  cause"));
        let is_named = causes.any(|line| line.contains("ZeroDivisionError"));
        assert_eq!(is_named, is_cause, "{report}");
    }
}

#[test]
fn the_steps_after_a_death_are_dropped() {
    if !have("python3") {
        return;
    }
    // It is too slow for more than a few tries of shrinking.
    let functions = "def start(): sum(range(20_000_000))\ndef on_add(): assert len(elements) < 2";
    let flags = "--ops 200 --clients 1 --shrink-for 5s";
    let (finding, output) = check_set("slow-death", functions, flags);
    output.expect(4, &["AssertionError"]);
    let plan = read_json(&finding.join("plan.json"));
    let steps = plan["clients"][0].as_array().unwrap();
    assert!(steps.len() <= 10, "{plan}");
}

#[test]
fn a_finding_has_the_files_of_its_nodes_up_to_a_size() {
    if !have("python3") {
        return;
    }
    let functions = r#"def start():
    os.makedirs("data", exist_ok=True)
    open("data/large", "w").truncate(5 << 20)
def on_read():
    with open("data/last", "w") as file: file.write("a read")
    return [-7]"#;
    let (finding, output) = check_set("final-files", functions, "--ops 10");
    output.expect(1, &["-7"]);
    let text = |name: &str| fs::read_to_string(finding.join("n0.files").join(name)).ok();
    assert_eq!(text("data/last").unwrap(), "a read");
    let left_out = text("sibcheck-left-out.txt").unwrap();
    assert_eq!(left_out, "data/large: 5242880 bytes\n");
    assert_eq!((text("data/large"), text("node.py")), (None, None));
    let project = finding.ancestors().nth(2).unwrap();
    let replay = "replay --bin 'python3 -S node.py' sibcheck-results";
    run_line(project, replay).expect(1, &[]);
}

#[test]
fn virtual_time_passes_for_a_thread_that_only_watches_the_clock() {
    if !have("python3") || !has_virtual_time() {
        return;
    }
    let functions = "def watch():
    while True:
        due = time.monotonic() + 0.2
        while time.monotonic() < due: pass
def start(): threading.Thread(target=watch, daemon=True).start()";
    let (_, output) = check_set("watcher", functions, "--ops 10 --verbose");
    output.expect(0, &["VALID", "time virtual"]);
}

#[test]
fn a_node_that_only_logs_fails() {
    if !have("python3") {
        return;
    }
    let functions = "def on_add():
    while len(elements) > 3: os.write(2, b'still waiting\\n' * 5000)";
    for time in ["virtual", "lockstep", "real"] {
        if time != "virtual" || has_virtual_time() {
            let flags = format!("--time {time} --shrink-for 0s");
            let (_, output) = check_set("endless-log", functions, &flags);
            output.expect(4, &["logged more than 128 MiB", "still waiting"]);
        }
    }
}

#[test]
fn a_livelock_between_nodes_is_blamed_on_their_messages() {
    // From its fourth read on, a node passes `ask` on without end, and reads a service each time.
    const NODE: &str = r#"
import json, sys
reads = 0
def send(dest, **body): print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)
for message in map(json.loads, sys.stdin):
    body, me = message["body"], message["dest"]
    kind = body["type"]
    reads += kind == "read"
    if kind == "init":
        others = [node for node in body["node_ids"] if node != me]
    if kind == "ask" or kind == "read" and reads > 3:
        send("seq-kv", type="read", key="k", msg_id=1)
    elif message["src"] == "seq-kv":
        send(others[0], type="ask")
    else:
        value = {"value": 0} if kind == "read" else {}
        send(message["src"], type=kind + "_ok", in_reply_to=body["msg_id"], **value)
"#;
    if have("python3") {
        let folder = project("livelock", &[("node.py", NODE)]);
        let check = format!("{CHECK} --dialect g-counter --nodes 2 --runs 1 --shrink-for 0s");
        let output = run_line(&folder, &check);
        let report = output.unwrapped();
        assert!(report.contains("of type ask"), "{report}");
        assert!(!report.contains("compare-and-set"), "{report}");
    }
}
