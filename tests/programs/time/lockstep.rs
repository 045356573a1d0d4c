//! Tests external programs in lockstep: the example nodes, and small programs that misbehave.
//!
//! A test whose interpreter is missing is skipped with a message; continuous integration installs
//! them.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
    time::Duration,
};

use serde_json::Value as Json;
use sibcheck::workloads::Dialect;
use sibcheck_campaign::Purpose;
use sibcheck_checkers::Outcome;
use sibcheck_driver::{driver::Program, program_under_test::ProgramUnderTest};
use sibcheck_simulator::{
    plans::{SeededChoices, Shape, generate},
    simulation::{Fault, FaultKind, Nanos},
};

use crate::support::{self, SHRINK_FULLY, empty_folder, have, lossy_text, search};

fn output_of(folder: &Path, arguments: &[&str]) -> Output {
    support::sibcheck(folder, arguments).output().unwrap()
}

fn example(path: &str) -> String {
    let nodes = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/nodes/");
    format!("{nodes}{path}")
}

/// Runs `check` with a Python program, given as text, as the node.
fn check_python(name: &str, program: &str, flags: &[&str]) -> Output {
    let folder = empty_folder(&format!("programs-{name}"));
    fs::write(folder.join("node.py"), program).unwrap();
    let check = ["check", "--bin", "python3 node.py", "--seed", "1"];
    output_of(&folder, &[&check[..], flags].concat())
}

/// A correct `vc` store for one node and one key. Tests replace single lines of it.
const SMALL_NODE: &str = r#"
import json, sys
values, n, count = {}, 0, 0
def covers(a, b): return all(a.get(k, 0) >= v for k, v in b.items())
for line in sys.stdin:
    m = json.loads(line); b = m["body"]; r = {"in_reply_to": b["msg_id"]}
    count += 1
    if b["type"] == "init": me = b["node_id"]; r["type"] = "init_ok"
    elif b["type"] == "vc_write":
        old = values.get(b["key"], [])
        vc = dict(b["context"] or {})
        vc[m["src"]] = max([vc.get(m["src"], 0)] + [o["vc"].get(m["src"], 0) for o in old]) + 1
        values[b["key"]] = [o for o in old if not covers(vc, o["vc"])] + [{"value": b["value"], "vc": vc}]
        r.update(type="vc_write_ok", key=b["key"], vc=vc)
    elif b["type"] == "vc_read":
        vs = values.get(b["key"], []); r.update(type="vc_read_ok", values=vs, siblings=len(vs))
    else: sys.exit(1)
    print(json.dumps({"src": me, "dest": m["src"], "body": r}), flush=True)
"#;

#[test]
fn a_correct_node_holds_and_its_dialect_is_found_out() {
    if !have("python3") {
        return;
    }
    let output = check_python("small", SMALL_NODE, &["--runs", "3", "--verbose"]);
    let report = lossy_text(&output.stdout);
    assert_eq!(
        output.status.code(),
        Some(0),
        "{report}{}",
        lossy_text(&output.stderr)
    );
    for word in [
        "program: VALID (claim linearizable)",
        "python3 node.py (dialect vc)",
        "no faults             passed 3 runs",
    ] {
        assert!(report.contains(word), "{word:?} is missing:\n{report}");
    }
    let left = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("programs-small/sibcheck-results");
    let left = crate::support::results_in(left).map_or(0, Iterator::count);
    assert_eq!(left, 0, "a run that holds leaves nothing behind");
}

#[test]
fn the_same_seed_gives_the_same_history_bytes() {
    if !have("python3") {
        return;
    }
    let mut histories = Vec::new();
    for name in ["same-a", "same-b"] {
        check_python(name, SMALL_NODE, &["--runs", "1", "--save-first"]);
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("programs-{name}"));
        let saved = folder.join("sibcheck-results/program-seed-1/history.jsonl");
        histories.push(fs::read(saved).unwrap());
    }
    assert_eq!(histories[0], histories[1]);
}

#[test]
fn a_classic_mistake_is_caught_shrunk_saved_and_replayed() {
    if !have("python3") {
        return;
    }
    // In this version, a new value replaces everything.
    let program = SMALL_NODE.replace("[o for o in old if not covers(vc, o[\"vc\"])]", "[]");
    assert_ne!(program, SMALL_NODE);
    let output = check_python(
        "mistake",
        &program,
        &[&SHRINK_FULLY[..], &["--verbose"]].concat(),
    );
    let report = lossy_text(&output.stdout);
    assert_eq!(
        output.status.code(),
        Some(1),
        "{report}{}",
        lossy_text(&output.stderr)
    );
    assert!(report.contains("program: VIOLATED"), "{report}");
    assert!(report.contains("sibling preservation"), "{report}");
    assert!(
        report.contains("no faults             failed in run"),
        "{report}"
    );

    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("programs-mistake");
    let saved = "sibcheck-results/program-seed-1";
    let plan = fs::read(folder.join(saved).join("plan.json")).unwrap();
    let plan: Json = serde_json::from_slice(&plan).unwrap();
    let steps = plan["clients"].as_array().unwrap().iter();
    let steps: usize = steps.map(|client| client.as_array().unwrap().len()).sum();
    assert!(steps <= 6, "{plan:#}");

    let plan = format!("{saved}/plan.json");
    let again = output_of(&folder, &["replay", "--bin", "python3 node.py", &plan]);
    assert_eq!(
        again.status.code(),
        Some(1),
        "{}",
        lossy_text(&again.stdout)
    );
    fs::write(folder.join("node.py"), SMALL_NODE).unwrap();
    let mended = output_of(&folder, &["replay", "--bin", "python3 node.py", &plan]);
    assert_eq!(
        mended.status.code(),
        Some(0),
        "{}",
        lossy_text(&mended.stdout)
    );
    let without = output_of(&folder, &["replay", &plan]);
    assert_eq!(without.status.code(), Some(2));
    assert!(lossy_text(&without.stderr).contains("name it with --bin"));
}

#[test]
fn a_node_that_fails_is_reported_with_what_and_where() {
    if !have("python3") {
        return;
    }
    let count = "    count += 1\n";
    let insert = |line: &str| SMALL_NODE.replace(count, &format!("{count}    {line}\n"));
    let cases = [
        (
            "dies",
            insert("if count > 9: sys.exit(3)"),
            &["died", "exit status: 3"][..],
        ),
        (
            "traceback",
            insert("if count > 9: raise KeyError('lost my keys')"),
            &["died", "lost my keys"],
        ),
        (
            "noise",
            insert("if count == 9: print('hello from my debugger')"),
            &["is not a message", "hello from my debugger", "stderr"],
        ),
        (
            "naked",
            insert("if count == 9: print(json.dumps(b))"),
            &["\"dest\" is missing", "vc_"],
        ),
        (
            "wrong-answer",
            SMALL_NODE.replace("vc_read_ok\", values=vs", "vc_read_ok\", values=7"),
            &[
                "its response to vc_read is invalid",
                "a number, not an array",
            ],
        ),
    ];
    for (name, program, words) in cases {
        assert_ne!(program, SMALL_NODE, "{name}");
        let flags = ["--dialect", "vc", "--runs", "2", "--shrink-for", "0s"];
        let output = check_python(
            name,
            &program,
            &[&flags[..], &["--leave-out", "all"]].concat(),
        );
        let report = lossy_text(&output.stdout);
        assert_eq!(
            output.status.code(),
            Some(4),
            "{name}: {report}{}",
            lossy_text(&output.stderr)
        );
        for word in words.iter().chain(&["program: FAILED", "node n1"]) {
            assert!(
                report.contains(word),
                "{name}: {word:?} is missing:\n{report}"
            );
        }
    }
}

#[test]
fn oddities_are_tolerated_and_reported() {
    if !have("python3") {
        return;
    }
    let program = SMALL_NODE.replace(
        "    print(json.dumps({\"src\": me, \"dest\": m[\"src\"], \"body\": r}), flush=True)",
        "    if count % 3: r[\"in_reply_to\"] = str(r[\"in_reply_to\"])\n    elif count > 3: del r[\"in_reply_to\"]\n    print(json.dumps({\"src\": me, \"dest\": m[\"src\"], \"body\": r}), end=\"\\r\\n\", flush=True)",
    );
    assert_ne!(program, SMALL_NODE);
    let output = check_python("odd", &program, &["--dialect", "vc", "--runs", "2"]);
    let report = lossy_text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{report}");
    assert!(report.contains("answers without in_reply_to"), "{report}");
}

#[test]
fn a_program_that_is_not_there_is_reported_with_a_remedy() {
    let folder = empty_folder("programs-absent");
    for bin in ["no-such-program-here", "./no-such-file"] {
        let check = ["check", "--bin", bin, "--dialect", "vc"];
        let output = output_of(&folder, &check);
        assert_eq!(
            output.status.code(),
            Some(2),
            "{}",
            lossy_text(&output.stderr)
        );
        // The error is reported only once, and is the same with and without a dialect.
        let without = output_of(&folder, &check[..3]);
        assert_eq!(output.stderr, without.stderr);
        let errors = lossy_text(&output.stderr);
        let once = errors.lines().count() == 1 && errors.contains(bin);
        assert!(once && output.stdout.is_empty(), "{errors}");
    }
    let empty = output_of(&folder, &["check", "--bin", ""]);
    assert_eq!(empty.status.code(), Some(2));
}

/// Nodes that send each other their whole state again and again, but ignore what they receive.
const DEAF_NODE: &str = r#"
import json, sys, threading, time
values, lock, peers = {}, threading.Lock(), []
def send(to, **body): print(json.dumps({"src": me, "dest": to, "body": body}), flush=True)
def gossip():
    while True:
        time.sleep(float(sys.argv[1]))
        with lock:
            for peer in peers: send(peer, type="all", values=values)
for line in sys.stdin:
    with lock:
        m = json.loads(line); b = m["body"]
        if b["type"] == "init":
            me = b["node_id"]; peers = [n for n in b["node_ids"] if n != me]
            send(m["src"], type="init_ok", in_reply_to=b["msg_id"])
            threading.Thread(target=gossip, daemon=True).start()
        elif b["type"] == "vc_write":
            vc = dict(b["context"] or {}); actor = m["src"] + "@" + me
            vc[actor] = vc.get(actor, 0) + 1 + len(values.get(b["key"], []))
            values.setdefault(b["key"], []).append({"value": b["value"], "vc": vc})
            send(m["src"], type="vc_write_ok", key=b["key"], vc=vc, in_reply_to=b["msg_id"])
        elif b["type"] == "vc_read":
            send(m["src"], type="vc_read_ok", values=values.get(b["key"], []), in_reply_to=b["msg_id"])
"#;

/// The wait must be short for any frequency of messages and any patience. Earlier versions waited
/// until the patience was over, and three times as long for nodes that never paused.
#[test]
fn nodes_that_stay_apart_are_not_waited_for_long() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("programs-deaf");
    let node = folder.join("node.py");
    fs::write(&node, DEAF_NODE).unwrap();
    let shape = Shape {
        operations: 12,
        faults: Vec::new(),
        ..Shape::of_program(Dialect::Vc, 3)
    };
    let plan = generate(&shape, &mut SeededChoices::new(1), String::new());
    for (gossip, purpose, most) in [("0.25", Purpose::Search, 30), ("0.02", Purpose::Shrink, 14)] {
        let argv = support::python(node.to_str().unwrap(), &[gossip]);
        let program = Program {
            timer_timeout: Duration::from_mins(1),
            // On a busy machine a node may take long to become idle.
            response_timeout: Duration::from_secs(30),
            busy_timeout: Duration::from_mins(1),
            ..Program::new(argv, Dialect::Vc, folder.clone())
        };
        let subject = ProgramUnderTest::new(program);
        let checked_run = subject.run(&plan, purpose).unwrap().run;
        assert_eq!(checked_run.history.verdict().outcome, Outcome::Violated);
        assert_eq!(subject.real_time_because(), None);
        let reads = checked_run.history.metadata().operation_count - checked_run.record.planned;
        let rounds = reads / (plan.nodes as usize * plan.keys.len());
        // Two reads come before the wait, which takes ten rounds, or three while shrinking. On a busy machine
        // nodes may miss as many again.
        assert!((5..=most).contains(&rounds), "{gossip}: {rounds} rounds");
    }
}

/// Its timers are set by writes only, so that most of the time only a message can wake it.
#[test]
fn a_store_that_replicates_some_time_after_a_write_is_waited_for() {
    if !have("python3") {
        return;
    }
    let store = fs::read_to_string(example("python/vc_store.py")).unwrap();
    let at_once = "        self.replicate([key], self.peers)\n        return";
    assert_eq!(store.matches(at_once).count(), 2, "a write and a read");
    let later = "        threading.Timer(DELAY, self.later, [key]).start()\n        return";
    let store = store.replacen(at_once, later, 1);
    let store = store.replacen(at_once, "        return", 1);
    let store = store.replace(
        "    def replicate(",
        "    def later(self, key):
        with self.lock:
            self.replicate([key], self.peers)

    def replicate(",
    );
    let brief = ["--runs", "4", "--ops", "40", "--all-faults-at-once"];
    let three = ["--nodes", "3", "--time", "lockstep", "--faults", "none"];
    // The timers fire during the final reads, or only if they are waited for.
    for delay in ["0.005", "0.1", "1"] {
        let output = check_python(
            "later",
            &store.replace("DELAY", delay),
            &[&brief[..], &three].concat(),
        );
        assert_eq!(
            output.status.code(),
            Some(0),
            "{}",
            lossy_text(&output.stdout)
        );
    }
}

/// Earlier versions restarted all nodes in this case, and all but the first waited for an `init`
/// forever.
#[test]
fn the_first_node_may_be_restarted_before_any_request() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("programs-restarted-early");
    let shape = Shape {
        operations: 12,
        faults: Vec::new(),
        ..Shape::of_program(Dialect::Vc, 3)
    };
    let mut plan = generate(&shape, &mut SeededChoices::new(1), String::new());
    for steps in &mut plan.clients {
        if let Some(first) = steps.first_mut() {
            first.think_ns = Nanos::from_millis(50);
        }
    }
    plan.faults = vec![Fault {
        what: FaultKind::Stop { node: 0 },
        begin_ns: Nanos::from_millis(1),
        end_ns: Nanos::from_millis(2),
    }];
    let node = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/examples/nodes/python/vc_store.py"
    );
    let program = Program::new(support::python(node, &[]), Dialect::Vc, folder);
    let observed = ProgramUnderTest::new(program).run(&plan, Purpose::Search);
    let observed = observed.unwrap();
    assert!(observed.breach.is_none(), "{:?}", observed.breach);
    assert_eq!(observed.run.history.verdict().outcome, Outcome::Valid);
}

#[test]
fn conformance_cases_run_against_a_program() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("programs-conform");
    fs::write(folder.join("node.py"), SMALL_NODE).unwrap();
    let samples = ["conform", "--bin", "python3 node.py", "--dialect", "vc"];
    let output = output_of(&folder, &samples);
    assert_eq!(
        output.status.code(),
        Some(0),
        "{}",
        lossy_text(&output.stdout)
    );
    // In the samples, nodes number their own messages, which this node does not.
    let strict = output_of(&folder, &[&samples[..], &["--strict"]].concat());
    assert_eq!(
        strict.status.code(),
        Some(1),
        "{}",
        lossy_text(&strict.stdout)
    );
    let report = lossy_text(&strict.stdout);
    assert!(report.contains("at /body/msg_id"), "{report}");
    let case = "IN {\"src\":\"c0\",\"dest\":\"n1\",\"body\":{\"type\":\"init\",\"msg_id\":1,\"node_id\":\"n1\",\"node_ids\":[\"n1\"]}}\nOUT {\"src\":\"n1\",\"dest\":\"c0\",\"body\":{\"type\":\"init_ok\",\"in_reply_to\":1}}\n";
    fs::write(folder.join("case.txt"), case).unwrap();
    let own = output_of(
        &folder,
        &["conform", "--bin", "python3 node.py", "case.txt"],
    );
    assert_eq!(own.status.code(), Some(0), "{}", lossy_text(&own.stdout));
}

/// Checks an example node alone and in a cluster, and returns both exit codes.
fn check_example(name: &str, bin: &str) -> [Option<i32>; 2] {
    let folder = empty_folder(&format!("programs-{name}"));
    [["--nodes", "1"], ["--nodes", "3"]].map(|nodes| {
        let check = [
            "check",
            "--bin",
            bin,
            "--seed",
            "1",
            "--runs",
            "2",
            "--all-faults-at-once",
            "--ops",
            "40",
            "--leave-out",
            "all",
            "--shrink-for",
            "0s",
        ];
        let output = output_of(&folder, &[&check[..], &nodes].concat());
        println!(
            "{}{}",
            lossy_text(&output.stdout),
            lossy_text(&output.stderr)
        );
        output.status.code()
    })
}

const HOLDS: [Option<i32>; 2] = [Some(0), Some(0)];
const CAUGHT: [Option<i32>; 2] = [Some(1), Some(1)];

#[test]
fn the_python_examples_get_the_right_verdicts() {
    if have("python3") {
        let node = |file: &str| format!("python3 {}", example(file));
        assert_eq!(check_example("py", &node("python/vc_store.py")), HOLDS);
        assert_eq!(
            check_example("py-lossy", &node("python/vc_store_lossy.py")),
            CAUGHT
        );
    }
}

#[test]
fn the_javascript_examples_get_the_right_verdicts() {
    if have("node") {
        let node = |file: &str| format!("node {}", example(file));
        assert_eq!(check_example("js", &node("javascript/dvv_store.js")), HOLDS);
        assert_eq!(
            check_example("js-dup", &node("javascript/dvv_store_dup_dots.js")),
            CAUGHT
        );
    }
}

#[test]
fn the_go_example_gets_the_right_verdict() {
    // `go --version` is a usage error, but it shows that Go is installed.
    if have("go") {
        let binary = empty_folder("programs-go-build").join("dvv_store");
        let built = Command::new("go")
            .args(["build", "-o", binary.to_str().unwrap()])
            .arg(example("go/dvv_store.go"))
            .env("GOCACHE", empty_folder("programs-go-cache"))
            .status();
        assert!(built.unwrap().success());
        assert_eq!(check_example("go", binary.to_str().unwrap()), HOLDS);
    }
}

#[test]
fn the_rust_example_gets_the_right_verdict() {
    let binary = crate::support::rust_example("vc_store");
    assert_eq!(check_example("rust", binary.to_str().unwrap()), HOLDS);
}

#[test]
fn this_programs_own_nodes_can_be_checked_from_outside() {
    let folder = empty_folder("programs-own");
    for store in search::sample(2, ["versioned", "dotted"]) {
        let bin = format!("{} node --store {store}", env!("CARGO_BIN_EXE_sibcheck"));
        let output = output_of(
            &folder,
            &["check", "--bin", &bin, "--seed", "1", "--runs", "3"],
        );
        assert_eq!(
            output.status.code(),
            Some(0),
            "{}",
            lossy_text(&output.stdout)
        );
    }
    let bin = format!(
        "{} node --store faulty:dot-from-context",
        env!("CARGO_BIN_EXE_sibcheck")
    );
    let output = output_of(
        &folder,
        &["check", "--bin", &bin, "--seed", "1", "--verbose"],
    );
    assert_eq!(
        output.status.code(),
        Some(1),
        "{}",
        lossy_text(&output.stdout)
    );
    assert!(
        lossy_text(&output.stdout).contains("clock identity"),
        "{}",
        lossy_text(&output.stdout)
    );
}

/// The processes of this test's nodes are recognised by their folder.
#[test]
fn no_node_outlives_its_run() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("programs-orphans");
    fs::write(folder.join("node.py"), SMALL_NODE).unwrap();
    let check = [
        "check",
        "--bin",
        "python3 node.py",
        "--dialect",
        "vc",
        "--nodes",
        "3",
    ];
    let mut child = support::sibcheck(&folder, &check)
        .stdout(std::process::Stdio::null())
        .stderr(std::process::Stdio::null())
        .spawn()
        .unwrap();
    std::thread::sleep(std::time::Duration::from_millis(700));
    // The harness is killed without a chance to clean up.
    child.kill().unwrap();
    child.wait().unwrap();
    let here = folder.to_str().unwrap().to_owned();
    let orphans = || {
        let processes = fs::read_dir("/proc").unwrap().flatten();
        processes
            .filter(|entry| {
                fs::read_link(entry.path().join("cwd"))
                    .is_ok_and(|cwd| cwd.to_string_lossy().starts_with(&here))
            })
            .count()
    };
    for _ in 0..50 {
        if orphans() == 0 {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(100));
    }
    panic!("{} nodes still run", orphans());
}
