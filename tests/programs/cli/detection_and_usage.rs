//! Tests the experience of a new user: how a program's dialect and workload are detected, and how mistakes on
//! the command line are reported: the cause first, only once, and as one document in machine-readable
//! formats.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::Value as Json;

use crate::support::{
    CHECK_NODE, CommandOutput, ROOT, TEST_NODES, for_each_parallel, have, root, run_args, search,
};

/// Runs `sibcheck` in an empty folder of the test's own.
fn run_in(name: &str, arguments: &[&str]) -> CommandOutput {
    run_args(&persistent_folder(name), arguments)
}

fn persistent_folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("first-hour-{name}"));
    let _ = fs::create_dir_all(&folder);
    folder
}

fn node(name: &str) -> String {
    format!("python3 {TEST_NODES}/{name}")
}

/// Half of all programs die of a request that they do not know.
#[test]
fn maelstroms_workloads_are_found_out() {
    if !have("python3") {
        return;
    }
    let workloads = [
        "echo",
        "unique-ids",
        "broadcast",
        "g-set",
        "g-counter",
        "kafka",
        "txn-list-append",
        "txn-rw-register",
    ];
    for_each_parallel(&search::sample(2, workloads), |workload| {
        let bin = node(&format!("workloads.py {workload}"));
        let brief = ["--nodes", "1", "--runs", "1", "--leave-out", "all"];
        let check = [&["check", "--bin", &bin][..], &brief].concat();
        let output = run_in(&format!("workloads-{workload}"), &check);
        output.expect(0, &[&format!("dialect {workload},")]);
    });
}

/// Many programs answer what they do not know with an error that has no code.
#[test]
fn an_error_without_a_code_is_no_sign_of_a_dialect() {
    if !have("python3") {
        return;
    }
    // The words are split, since they are looked for in the program's files, too.
    let text = r#"
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    answer = {"type": "error", "text": "what is " + body["type"] + "?"}
    if body["type"] == "init":
        answer = {"type": "init_ok"}
    elif body["type"] == "ec" "ho":
        answer = {"type": "ec" "ho_ok", "ec" "ho": body["ec" "ho"]}
    answer["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
"#;
    fs::write(persistent_folder("uncoded").join("node.py"), text).unwrap();
    let check = [
        "check",
        "--bin",
        "python3 node.py",
        "--nodes",
        "1",
        "--runs",
        "1",
    ];
    run_in("uncoded", &check).expect(0, &["dialect echo,"]);
}

#[test]
fn a_program_that_dies_at_its_start_is_reported_once_and_first() {
    if !have("python3") {
        return;
    }
    fs::write(
        persistent_folder("start").join("node.py"),
        "import no_such_module\n",
    )
    .unwrap();
    let bin = "python3 node.py";
    let output = run_in("start", &["check", "--bin", bin]);
    assert_eq!(output.code, Some(4), "{output:?}");
    let mentions = output.stderr.matches("ModuleNotFoundError").count();
    assert_eq!(
        (mentions, output.stderr.lines().count() < 9),
        (1, true),
        "{output:?}"
    );
    assert!(
        output.stderr.starts_with("error: node n1 died"),
        "{output:?}"
    );
    for command in [
        &["check", "--bin", bin, "--dialect", "vc"][..],
        &["conform", "--bin", bin, "--dialect", "vc"],
    ] {
        let output = run_in("start", command);
        assert_eq!(output.code, Some(4), "{output:?}");
        assert_eq!(output.stdout.matches("ModuleNotFoundError").count(), 1);
        assert!(!output.stdout.contains("-texts"), "{output:?}");
    }
}

#[test]
fn what_answers_nothing_is_reported_in_few_lines() {
    let output = run_in(
        "cat",
        &["check", "--bin", "cat", "--response-timeout-ms", "50"],
    );
    assert_eq!(output.code, Some(4), "{output:?}");
    assert!(output.stderr.lines().count() <= 3, "{output:?}");
    assert!(
        output
            .stderr
            .contains("it did not respond to init, although it writes other messages")
    );
}

#[test]
fn a_folder_and_a_command_without_quotes_are_reported_as_such() {
    let output = run_in("folder", &["check", "--bin", ROOT]);
    assert_eq!(output.code, Some(2), "{output:?}");
    assert!(output.stderr.contains("it is a folder"), "{output:?}");
    for command in [
        &["check", "--bin", "python3", "x.py", "--seed", "1"][..],
        &["conform", "--bin", "python3", "x.py"],
    ] {
        let output = run_in("quotes", command);
        assert_eq!(output.code, Some(2), "{output:?}");
        let hint = "a command of several words is given in quotes: --bin 'python3 x.py'";
        assert!(output.stderr.contains(hint), "{output:?}");
    }
}

#[test]
fn a_program_that_reads_the_report_always_gets_one_document() {
    let history = format!("{ROOT}/corpora/histories/none.jsonl");
    let folder_bin = ["conform", "--bin", ROOT, "--format", "json"];
    for (command, code) in [
        (
            &["check", "--format", "json", "--bin", "no-such-program"][..],
            2,
        ),
        (&["check", "--format=json", "--no-such-flag"], 2),
        (
            &[
                "check",
                "--format",
                "json",
                "--nodes",
                "1",
                "--faults",
                "partition",
            ],
            2,
        ),
        (
            &[
                "check", "--format", "json", "--seed", "1", "--runs", "5", "--store", "dotted",
            ],
            0,
        ),
        (&folder_bin, 2),
        (&["verify", "--format", "json", &history], 2),
        (&["replay", "--format", "json", &history], 2),
        (&["replay", "--format", "json", "."], 3),
    ] {
        let output = run_in("document", command);
        assert_eq!(output.code, Some(code), "{command:?}: {output:?}");
        let document: Json = serde_json::from_str(&output.stdout).unwrap();
        assert_eq!(document["schema_version"], 2, "{document:#}");
        let reported = document["exit_code"].as_i64();
        assert!(
            reported.is_none_or(|reported| reported == i64::from(code)),
            "{document:#}"
        );
    }
}

#[test]
fn how_many_runs_and_nodes_there_are_is_reported() {
    let bin = node("kv_store.py");
    let store = ["check", "--store", "dotted"];
    let too_many = [
        "check",
        "--bin",
        &bin,
        "--nodes",
        "3",
        "--runs",
        "1,2,3,4,5",
    ];
    let output = run_in("runs", &too_many);
    assert_eq!(output.code, Some(2), "{output:?}");
    let expected = "5 numbers, and there are 3 fault levels (no faults, reordering, partitions)";
    assert!(output.stderr.contains(expected), "{output:?}");
    // The result of a run depends only on its seed, not on what ended the check.
    let timed = run_in(
        "runs",
        &[&store[..], &["--seed", "5", "--for", "300ms"]].concat(),
    );
    assert_eq!(timed.code, Some(0), "{timed:?}");
    let (_, runs) = timed.stdout.split_once("--runs ").unwrap();
    let runs = runs.split_whitespace().next().unwrap();
    let again = run_in(
        "runs",
        &[&store[..], &["--seed", "5", "--runs", runs]].concat(),
    );
    // If the time has not sufficed for all directed runs, only the verdict and the faults can be equal.
    let compared = if timed.stdout.contains("no time for:") {
        2
    } else {
        usize::MAX
    };
    let results = timed
        .stdout
        .lines()
        .filter(|line| !line.starts_with("to search for longer"));
    assert!(
        results
            .take(compared)
            .eq(again.stdout.lines().take(compared)),
        "{timed:?} {again:?}"
    );
    let both = [&store[..], &["--for", "1h", "--runs", "5"]].concat();
    run_in("runs", &both).expect(0, &["VALID", "5 runs on"]);
    if have("python3") {
        let bin = node("gossip_store.py");
        let claimed = ["check", "--bin", &bin, "--seed", "1", "--claim", "eventual"];
        let brief = [
            "--verbose",
            "--runs",
            "2",
            "--leave-out",
            "all",
            "--ops",
            "20",
        ];
        let output = run_in("runs", &[&claimed[..], &brief].concat());
        assert_eq!(output.code, Some(0), "{output:?}");
        let expected =
            "nodes       3, as --claim eventual needs replicas; use --nodes N for another number";
        assert!(output.stdout.contains(expected), "{output:?}");
    }
}

/// Each store has its own number of runs, so the printed command of a timed check repeats exactly what was
/// run.
#[test]
fn each_store_is_run_as_often_as_the_command_says() {
    let stores = ["--store", "versioned", "--store", "dotted"];
    let check = |flags: &[&str]| {
        let all = [&["check", "--verbose", "--seed", "5"], &stores[..], flags].concat();
        run_in("each-store", &all)
    };
    let runs = |output: &CommandOutput| -> Vec<String> {
        let rows = output.stdout.lines();
        let rows = rows.filter_map(|row| row.trim().strip_prefix("runs "));
        let runs = rows.map(|row| row.trim().split(" of ").next().unwrap());
        runs.map(|runs| runs.replace(',', "")).collect()
    };
    let each = check(&["--runs", "40,30"]).expect(0, &["--runs 40,30"]);
    assert_eq!(runs(&each), ["40", "30"]);
    let both = check(&["--runs", "30"]).expect(0, &["--runs 30"]);
    assert_eq!(runs(&both), ["30", "30"]);
    let expected = "--runs gives 3 numbers, and there are 2 stores (versioned, dotted)";
    check(&["--runs", "1,2,3"]).expect(2, &[expected]);
    let timed = check(&["--for", "400ms"]).expect(0, &[]);
    let (_, rest) = timed.stdout.split_once("--runs ").unwrap();
    let counts: Vec<_> = rest.split_whitespace().next().unwrap().split(',').collect();
    // Equal numbers are written only once.
    assert_eq!(
        [counts[0], counts[counts.len() - 1]],
        *runs(&timed),
        "{timed:?}"
    );
}

/// A missing program is a usage error in every command.
#[test]
fn a_program_that_is_not_there_is_wrong_usage_everywhere() {
    let plan = format!("{ROOT}/tests/fixtures/plans/version-1");
    for program in ["no-such-program", "./no-such-program", ROOT] {
        for command in [
            &["check", "--bin", program][..],
            &["check", "--bin", program, "--dialect", "vc"],
            &["conform", "--bin", program],
            &["conform", "--bin", program, "--dialect", "vc"],
            &["replay", "--bin", program, &plan],
        ] {
            run_in("not-there", command).expect(2, &["cannot start"]);
        }
    }
    for dialect in ["no-such-dialect", "no-such-file.toml"] {
        for command in ["check", "conform"] {
            let arguments = [command, "--bin", "true", "--dialect", dialect];
            run_in("not-there", &arguments).expect(2, &[dialect]);
        }
    }
}

/// A `vc` store for one node that handles each message in its own thread, and takes no lock between reading
/// the siblings and writing them.
const RACING_NODE: &str = r#"
import json, sys, threading
sys.setswitchinterval(1e-5)
values, lock, me = {}, threading.Lock(), None
def covers(a, b): return all(a.get(k, 0) >= v for k, v in b.items())
def answer(m):
    b = m["body"]; r = {"in_reply_to": b["msg_id"]}
    if b["type"] == "vc_write":
        old = list(values.get(b["key"], []))
        vc = dict(b["context"] or {})
        vc[m["src"]] = max([vc.get(m["src"], 0)] + [o["vc"].get(m["src"], 0) for o in old]) + 1
        kept = [o for o in old if not covers(vc, o["vc"])]
        for _ in range(3000): vc.get("x")
        values[b["key"]] = kept + [{"value": b["value"], "vc": vc}]
        r.update(type="vc_write_ok", vc=vc)
    elif b["type"] == "vc_read": r.update(type="vc_read_ok", values=values.get(b["key"], []))
    else: r.update(type="error", code=10)
    with lock: print(json.dumps({"src": me, "dest": m["src"], "body": r}), flush=True)
for line in sys.stdin:
    m = json.loads(line)
    if m["body"]["type"] == "init":
        me = m["body"]["node_id"]
        print(json.dumps({"src": me, "dest": m["src"], "body": {"type": "init_ok", "in_reply_to": m["body"]["msg_id"]}}), flush=True)
    else: threading.Thread(target=answer, args=(m,)).start()
"#;

#[test]
fn handlers_that_race_are_seen_in_bursts_only() {
    if !have("python3") {
        return;
    }
    fs::write(persistent_folder("race").join("node.py"), RACING_NODE).unwrap();
    let check = [&CHECK_NODE[..], &["3"]].concat();
    // Virtual time preempts a thread only at a system call, and this race has none.
    let brief = [
        "--time",
        "lockstep",
        "--faults",
        "none",
        "--leave-out",
        "all",
        "--keys",
        "1",
        "--shrink-for",
        "0s",
    ];
    let one_by_one = run_in("race", &[&check[..], &brief, &["--runs", "2"]].concat());
    assert_eq!(one_by_one.code, Some(0), "{one_by_one:?}");
    let bursts = run_in(
        "race",
        &[&check[..], &brief, &["--runs", "1,8", "--bursts"]].concat(),
    );
    assert_eq!(bursts.code, Some(1), "{bursts:?}");
    assert!(
        bursts.stdout.contains("found with bursts")
            || bursts.stdout.contains("first failed with bursts"),
        "{bursts:?}"
    );
    let json = [
        &check[..],
        &brief,
        &["--runs", "1,8", "--bursts", "--format", "json"],
    ]
    .concat();
    let json = run_in("race", &json);
    assert!(
        json.stdout
            .contains("--keys 1 --leave-out all --time lockstep --bursts"),
        "{bursts:?}"
    );
    // Correct stores hold.
    let correct = [
        "check",
        "--bin",
        &node("gossip_store.py"),
        "--dialect",
        "vc",
        "--seed",
        "3",
    ];
    let three = [
        "--nodes",
        "3",
        "--all-faults-at-once",
        "--bursts",
        "--runs",
        "2",
        "--leave-out",
        "all",
    ];
    let holds = run_in(
        "race",
        &[&correct[..], &three, &["--faults", "none"]].concat(),
    );
    assert_eq!(holds.code, Some(0), "{holds:?}");
}

#[test]
fn what_a_fuzzer_left_is_replayed() {
    let artifacts = persistent_folder("artifacts").join("fuzz/artifacts/protocol_decode");
    fs::create_dir_all(&artifacts).unwrap();
    fs::write(artifacts.join("crash-0123"), b"{\"src\":").unwrap();
    let crash = "fuzz/artifacts/protocol_decode/crash-0123";
    let output = run_in("artifacts", &["replay", crash]);
    assert_eq!(output.code, Some(0), "{output:?}");
    assert!(
        output.stdout.contains("ok    protocol_decode"),
        "{output:?}"
    );
}

#[test]
fn a_second_init_ok_is_seen() {
    if !have("python3") {
        return;
    }
    let text = fs::read_to_string(root().join("tests/fixtures/nodes/gossip_store.py")).unwrap();
    let once = "send(src, type=\"init_ok\", in_reply_to=mid)";
    let twice = text.replace(once, &format!("{once}; {once}"));
    assert_ne!(text, twice);
    fs::write(persistent_folder("twice").join("node.py"), twice).unwrap();
    let check = [&CHECK_NODE[..], &["1"]].concat();
    let brief = [
        "--runs",
        "1",
        "--all-faults-at-once",
        "--faults",
        "none",
        "--leave-out",
        "all",
    ];
    let tolerant = run_in("twice", &[&check[..], &brief].concat());
    assert_eq!(tolerant.code, Some(0), "{tolerant:?}");
    assert!(
        tolerant.stdout.contains("requests answered more than once"),
        "{tolerant:?}"
    );
    let strict = run_in("twice", &[&check[..], &brief, &["--strict"]].concat());
    assert_eq!(strict.code, Some(4), "{strict:?}");
}
