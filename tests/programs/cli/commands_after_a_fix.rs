//! Every command that a report prints fails while the bug is there, and passes once it is fixed.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use crate::support::{CommandOutput, have, project, run_script};

/// Unique ids. They lack the node's name until `broken` is false, and a lock until `racy` is.
const IDS: &str = r#"
import contextlib, json, os, sys, threading
broken, racy, chatty = "broken" in sys.argv, "racy" in sys.argv, False
lock, last = contextlib.nullcontext() if racy else threading.Lock(), 0

def serve(message):
    global last
    if chatty: os.write(2, b"got a request\n")
    with lock:
        number = last + 1
        os.write(2, b"issuing\n")
        last = number
    body = {"type": message["body"]["type"] + "_ok", "in_reply_to": message["body"]["msg_id"]}
    body["id"] = number if broken else f"{message['dest']}-{number}"
    os.write(1, json.dumps({"src": message["dest"], "dest": message["src"], "body": body}).encode() + b"\n")

for line in sys.stdin:
    threading.Thread(target=serve, args=(json.loads(line),)).start()
"#;

/// A map whose overwrites may lose to what they replace, by a random tie-break.
const MAP_IN_PYTHON: &str = r#"
import random
model, broken = "map", True
def new(node): return {}
def put(entries, key, value):
    update = key, (entries.get(key, (0,))[0] + (not broken), random.random(), value)
    apply(entries, update)
    return update
def apply(entries, update): entries[update[0]] = max(update[1], entries.get(*update))
def read(entries): return {key: entry[2] for key, entry in entries.items()}
"#;

const MAP_IN_JAVASCRIPT: &str = r#"
const broken = true, random = Math.random;
const apply = (entries, [key, entry]) => { if (!(entries[key]?.[0] >= entry[0])) entries[key] = entry; };
export default {
  model: "map", new: () => ({}), apply,
  put(entries, key, value) {
    const update = [key, [Math.floor(entries[key]?.[0] ?? 0) + !broken + random(), value]];
    apply(entries, update);
    return update;
  },
  read: (entries) => Object.fromEntries(Object.entries(entries).map(([key, entry]) => [key, entry[1]])),
};
"#;

/// A clock that now and then fails to advance.
const CLOCK_IN_JAVA: &str = r#"
public class Clock {
    public static String model = "process-clock";
    public static boolean detectsConcurrency = false, broken = true;
    long time;
    public static Clock create(String node) { return new Clock(); }
    public static long tick(Clock clock) { return broken && Math.random() < 0.02 ? clock.time : ++clock.time; }
    public static long receive(Clock clock, long stamp) { return clock.time = Math.max(clock.time, stamp) + 1; }
    public static String compare(long a, long b) { return a < b ? "before" : a > b ? "after" : "equal"; }
}
"#;

/// The commands behind these labels, each of which the report must have.
fn commands(report: &CommandOutput, labels: &[&str]) -> Vec<String> {
    let command = |label: &&str| {
        let mut lines = report.stdout.lines().chain(report.stderr.lines());
        let found = lines.find_map(|line| line.trim_start().strip_prefix(label));
        assert!(found.is_some(), "no {label:?} in:\n{}", report.stdout);
        found.unwrap().trim().to_owned()
    };
    labels.iter().map(command).collect()
}

/// Runs a check, and then the commands of its report and its kept case, before and after each edit.
fn follow(folder: &Path, check: &str, labels: &[&str], edits: &[(&str, i32)]) -> CommandOutput {
    let report = run_script(folder, check).expect(1, &[]);
    let mut all = commands(&report, labels);
    let keep = &commands(&report, &["keep "])[0];
    run_script(folder, keep).expect(0, &["it fails"]);
    let (selection, _) = keep.rsplit_once(' ').unwrap();
    all.push(selection.replace("sibcheck keep", "sibcheck replay"));
    for (edit, code) in [("true", 1)].iter().chain(edits) {
        run_script(folder, edit).expect(0, &[]);
        for command in &all {
            run_script(folder, command).expect(*code, &[]);
        }
    }
    report
}

fn follow_program(name: &str, bug: &str, options: &str, edits: &[(&str, i32)]) {
    if have("python3") {
        let check = format!(
            "sibcheck check --bin 'python3 -S ids.py {bug}' --dialect unique-ids --seed 1 --runs 1 --ops 30 {options}"
        );
        let folder = project(name, &[("ids.py", IDS)]);
        follow(&folder, &check, &["replay "], edits);
    }
}

const FIX: (&str, i32) = (r#"sed -i 's/"[a-z]*" in sys.argv/False/g' ids.py"#, 0);

#[test]
fn commands_for_a_node() {
    follow_program("fix-ids", "broken", "--nodes 2 --faults none", &[FIX]);
}

#[test]
fn commands_for_a_node_whose_faults_had_no_effect() {
    if !have("python3") {
        return;
    }
    let folder = project("fix-idle-faults", &[("ids.py", IDS)]);
    let check = "sibcheck check --bin 'python3 -S ids.py broken' --dialect unique-ids --seed 1 --runs 1 --ops 30 --nodes 2 \
        --faults partition --all-faults-at-once --shrink-for 0s";
    let report = follow(&folder, check, &["replay "], &[FIX]);
    assert!(!report.stdout.contains("0 of"), "{}", report.stdout);
}

#[test]
fn commands_for_a_race_also_after_an_added_print() {
    let print = ("sed -i 's/, False$/, True/' ids.py", 1);
    follow_program("fix-race", "racy", "--nodes 1 --faults none", &[print, FIX]);
}

#[test]
fn commands_for_a_server() {
    let options = "--nodes 2 --faults none --network namespaces --time virtual --shrink-for 0s";
    if have("unshare") && run_script(Path::new("."), "unshare -rn true || exit 1").code == Some(0) {
        follow_program("fix-server", "broken", options, &[FIX]);
    }
}

#[test]
fn commands_for_a_java_library_with_random_numbers() {
    if have("javac") {
        let folder = project("fix-java", &[("Clock.java", CLOCK_IN_JAVA)]);
        let check = "sibcheck check --library Clock.java --seed 1 --runs 100";
        let fix = "sed -i 's/broken = true/broken = false/' Clock.java";
        follow(&folder, check, &["replay "], &[(fix, 0)]);
    }
}

#[test]
fn commands_for_a_library_with_random_numbers() {
    for (interpreter, file, source) in [
        ("python3", "map.py", MAP_IN_PYTHON),
        ("node", "map.mjs", MAP_IN_JAVASCRIPT),
    ] {
        if !have(interpreter) {
            continue;
        }
        let folder = project(&format!("fix-{interpreter}"), &[(file, source)]);
        let check = format!("sibcheck check --library {file} --seed 1 --runs 100 --verbose");
        // The standalone test has its own copy of the adapter.
        let fix =
            format!("sed -i 's/True$/False/; s/= true/= false/' {file} sibcheck-results/*/repro.*");
        let labels = ["replay ", "test ", "repeat with:"];
        let report = follow(
            &folder,
            &check,
            &labels,
            &[("true", 1), ("true", 1), (&fix, 0)],
        );
        assert!(!report.stdout.contains("reproduced"), "{}", report.stdout);
        assert!(!report.stdout.contains("    9. "), "{}", report.stdout);
    }
}

#[test]
fn commands_for_a_store() {
    let folder = project("fix-store", &[]);
    let check = "sibcheck check --store faulty:last-writer-wins --seed 1";
    let replay = &commands(&run_script(&folder, check).expect(1, &[]), &["replay "])[0];
    run_script(&folder, replay).expect(1, &[]);
    let fix = r#"sed -i 's/"faulty:last-writer-wins"/"versioned"/' sibcheck-results/*/plan.json"#;
    run_script(&folder, fix).expect(0, &[]);
    run_script(&folder, replay).expect(0, &[]);
}

#[test]
fn commands_for_a_history() {
    let history = |kind: &str| {
        format!(
            r#"{{"who":0,"call":{{"process":0,"f":"write","key":"x","value":2,"type":"{kind}","start":1,"end":2}}}}
{{"who":1,"call":{{"process":1,"f":"read","key":"x","value":2,"type":"ok","start":3,"end":4}}}}
"#
        )
    };
    let folder = project("fix-history", &[("history", &history("fail"))]);
    let refusal = run_script(&folder, "sibcheck verify history").expect(2, &[]);
    let options = &commands(&refusal, &["a filter to start from:"])[0];
    let verify = format!("sibcheck verify history --initial null {options}");
    run_script(&folder, &verify).expect(1, &["Aborted read"]);
    fs::write(folder.join("history"), history("ok")).unwrap();
    run_script(&folder, &verify).expect(0, &[]);
}
