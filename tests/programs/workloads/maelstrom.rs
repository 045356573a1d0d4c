//! Tests Maelstrom's workloads end to end: each example node is judged right with default settings, and its mistake is
//! caught, shrunk, saved and replayed.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use serde_json::Value as Json;

use crate::support::{compiled, empty_folder, for_each_parallel, have, run_args, search};

const NODES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/nodes");

/// The command lines of the example nodes whose languages are installed, each with its dialect, and with flags for a
/// mistake and the invariant that it breaks.
fn examples(folder: &Path) -> Vec<(String, &'static str, &'static str, &'static str)> {
    let mut all = Vec::new();
    let built = crate::support::rust_example("unique_ids");
    let ids = built.display().to_string();
    all.push((ids, "unique-ids", "--time", "unique ids"));
    if have("python3") {
        all.push((format!("python3 {NODES}/python/echo.py"), "echo", "", ""));
        let broadcast = format!("python3 {NODES}/python/broadcast.py");
        all.push((broadcast.clone(), "broadcast", "--once", "no lost update"));
        all.push((broadcast, "broadcast", "--again", "no repeated element"));
        let transactions = format!("python3 {NODES}/python/transactions.py");
        all.push((transactions, "transactions", "--halves", "G"));
        let lists = format!("python3 {NODES}/python/txn_list_append.py");
        all.push((lists, "txn-list-append", "--blind", "lost-write"));
        let registers = format!("python3 {NODES}/python/txn_rw_register.py");
        for (mistake, anomaly) in [("--silent", "lost-write"), ("--arrival-wins", "divergence")] {
            all.push((registers.clone(), "txn-rw-register", mistake, anomaly));
        }
    }
    if have("node") {
        let node = |file: &str| format!("node {NODES}/javascript/{file}.js");
        all.push((node("g_set"), "g-set", "--replace", "no lost update"));
        all.push((node("kafka"), "kafka", "--blind", "stable offsets"));
    }
    let counter = folder.join("counter").display().to_string();
    if compiled(
        "go",
        &["build", "-o", &counter, &format!("{NODES}/go/counter.go")],
    ) {
        all.push((counter, "g-counter", "-stale", "exact sum"));
    }
    all
}

/// Each of these examples once, with its dialect.
fn correct(examples: &[(String, &'static str, &str, &str)]) -> Vec<(String, &'static str)> {
    let all = examples
        .iter()
        .map(|(bin, dialect, ..)| (bin.clone(), *dialect));
    let mut all: Vec<_> = all.collect();
    all.dedup();
    all
}

#[test]
fn example_nodes_hold_and_their_mistakes_are_caught() {
    let folder = empty_folder("workloads-examples");
    let check = |bin: &str, more: &[&str]| {
        let check = [
            "check", "--bin", bin, "--seed", "1", "--ops", "40", "--runs", "6",
        ];
        run_args(&folder, &[&check[..], more].concat())
    };
    let examples = search::sample(3, examples(&folder));
    for_each_parallel(&correct(&examples), |(bin, dialect)| {
        let claim: &[&str] = if *dialect == "txn-rw-register" {
            &["--claim", "causal"]
        } else {
            &[]
        };
        let right = check(bin, claim);
        assert_eq!(right.code, Some(0), "{bin}: {right:?}");
        assert!(
            right.stdout.contains(&format!("dialect {dialect}")),
            "{right:?}"
        );
    });
    for_each_parallel(&examples, |(bin, dialect, mistake, invariant)| {
        if mistake.is_empty() {
            return;
        }
        let faults: &[&str] = if *mistake == "--time" {
            &["--faults", "clock"]
        } else {
            &[]
        };
        // Only compiled programs start quickly enough to be shrunk in a moment.
        let shrink = if Path::new(bin).is_file() { "1s" } else { "0s" };
        let wrong = check(
            &format!("{bin} {mistake}"),
            &[
                faults,
                &["--dialect", dialect, "--shrink-for", shrink, "--verbose"],
            ]
            .concat(),
        );
        assert_eq!(wrong.code, Some(1), "{bin} {mistake}: {wrong:?}");
        assert!(
            wrong.stdout.contains(&format!("violations  {invariant}")),
            "{wrong:?}"
        );
    });
}

#[test]
fn names_and_runs_are_counted_against_the_nodes_of_the_workload() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("workloads-counted");
    let bin = format!("python3 {NODES}/python/broadcast.py");
    let check = ["check", "--bin", &bin, "--seed", "1", "--ops", "20"];
    let with = |more: &[&str]| run_args(&folder, &[&check[..], more].concat());
    let output = with(&["--node-names", "x,y,z", "--runs", "2,1,1"]);
    assert!(output.stdout.contains("4 runs on 3 nodes"), "{output:?}");
    with(&["--node-names", "x,y"]).expect(2, &["2 names for 5 nodes"]);
    with(&["--runs", "1,1,1,1"]).expect(2, &["there are 3 fault levels"]);
}

#[test]
fn costs_are_measured_and_limited() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("workloads-costs");
    let bin = format!("python3 {NODES}/python/broadcast.py");
    let check = |topology: &str, limits: &str| {
        let check = [
            "check",
            "--bin",
            &bin,
            "--dialect",
            "broadcast",
            "--seed",
            "1",
        ];
        let sized = [
            "--nodes", "4", "--runs", "1", "--ops", "200", "--faults", "none",
        ];
        let given = ["--latency", "50ms", "--rate", "100", "--topology", topology];
        let limited = ["--limits", limits, "--format", "json"];
        let all = [&check[..], &sized, &given, &limited].concat();
        let output = run_args(&folder, &all);
        let report: Json = serde_json::from_str(&output.stdout).unwrap();
        (output.code, report["stores"][0].clone())
    };
    let longest = |store: &Json| store["costs"]["delays"]["longest_ns"].as_u64().unwrap();
    // A value needs three steps along a line, and one if all nodes are neighbours.
    let (code, line) = check("line", "longest=150ms,messages=100");
    assert_eq!(
        (code, &line["too_much"]),
        (Some(0), &Json::Array(Vec::new()))
    );
    let (code, total) = check("total", "longest=10ms");
    assert_eq!(
        (code, total["too_much"].as_array().unwrap().len()),
        (Some(1), 1)
    );
    assert!(longest(&total) <= 50_000_000, "{total}");
    assert!(
        total["program"]["messages_between_nodes"]["pass_on"].as_u64() > Some(0),
        "{total}"
    );
    assert!(
        (51_000_000..=150_000_000).contains(&longest(&line)),
        "{line}"
    );
}

#[test]
fn a_finding_is_saved_verified_and_replayed() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("workloads-saved");
    let bin = format!("python3 {NODES}/python/broadcast.py --again");
    let run = |arguments: &[&str]| run_args(&folder, arguments);
    let check = [
        "check",
        "--bin",
        &bin,
        "--seed",
        "1",
        "--dialect",
        "broadcast",
        "--ops",
        "20",
        "--shrink-for",
        "1s",
    ];
    assert_eq!(run(&check).code, Some(1));
    let saved = "sibcheck-results/program-seed-1";
    let history = format!("{saved}/history.jsonl");
    run(&["verify", "--verbose", &history]).expect(1, &["violations  no repeated element"]);
    run(&["replay", &history]).expect(1, &[]);
    let plan = format!("{saved}/plan.json");
    run(&["replay", "--bin", &bin, &plan]).expect(1, &[]);
    let mended = bin.replace(" --again", "");
    run(&["replay", "--bin", &mended, &plan]).expect(0, &[]);
    let verdict = fs::read(folder.join(saved).join("verdict.json")).unwrap();
    let verdict: Json = serde_json::from_slice(&verdict).unwrap();
    assert_eq!(verdict["object"], "broadcast");
}

#[test]
fn example_nodes_conform() {
    let folder = empty_folder("workloads-conform");
    for_each_parallel(&correct(&examples(&folder)), |(bin, dialect)| {
        for nodes in search::sample(2, ["1", "3"]) {
            let conform = [
                "conform",
                "--bin",
                bin,
                "--dialect",
                dialect,
                "--nodes",
                nodes,
            ];
            let output = run_args(&folder, &conform);
            assert_eq!(output.code, Some(0), "{bin} on {nodes}: {output:?}");
        }
    });
}

/// By the stronger promises, the same node is accused of what Maelstrom allows.
#[test]
fn stronger_promises_are_tested_on_request() {
    if !have("node") {
        return;
    }
    let folder = empty_folder("workloads-claims");
    let bin = format!("node {NODES}/javascript/g_set.js");
    let check = ["check", "--bin", &bin, "--seed", "1", "--faults", "none"];
    let with = |more: &[&str]| run_args(&folder, &[&check[..], more].concat());
    let brief = ["--runs", "2", "--ops", "40", "--shrink-for", "0s"];
    with(
        &[
            &["--claim", "quorum", "--nodes", "3", "--verbose"],
            &brief[..],
        ]
        .concat(),
    )
    .expect(1, &["violations  regular reads"]);
    with(&[&["--replica-monotonic"], &brief[..]].concat()).expect(0, &[]);
    with(&["--claim", "causal"]).expect(2, &["does not apply"]);
}

#[test]
fn lost_requests_to_services_show_who_does_things_twice() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("workloads-service-loss");
    let root = env!("CARGO_MANIFEST_DIR");
    let check = |flag: &str, faults: &str| {
        let bin = format!("python3 {root}/tests/fixtures/nodes/service_counter.py {flag}");
        let check = [
            "check",
            "--bin",
            &bin,
            "--dialect",
            "g-counter",
            "--seed",
            "1",
        ];
        let sized = [
            "--nodes",
            "2",
            "--runs",
            if faults == "none" { "4" } else { "1,4" },
            "--ops",
            "60",
            "--shrink-for",
            "0s",
        ];
        let all = [
            &check[..],
            &sized,
            &["--time", "virtual", "--faults", faults, "--verbose"],
        ]
        .concat();
        run_args(&folder, &all)
    };
    check("", "service-loss").expect(0, &["silent services", "passed 4 runs"]);
    check("--twice", "none").expect(0, &[]);
    let expected = ["violations  exact sum", "and a service was lost"];
    check("--twice", "service-loss").expect(1, &expected);
    let store = ["check", "--store", "dotted", "--faults", "service-loss"];
    run_args(&folder, &store).expect(2, &["uses no services"]);
}

/// A queue in words of its own.
const LINE: &str = r#"
name = "line"
object = "queue"

[enqueue]
request = { type = "join", who = "${value}" }

[dequeue]
request = { type = "next" }
value = "/who"
"#;

#[test]
fn programs_with_other_words_are_checked_by_a_file() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("workloads-other-words");
    fs::write(folder.join("line.toml"), LINE).unwrap();
    let root = env!("CARGO_MANIFEST_DIR");
    let described = |name: &str| format!("{root}/examples/dialects/{name}.toml");
    let all = [
        ("chat", described("chat"), "3", "no lost update"),
        ("feed", described("feed"), "1", "no lost update"),
        ("line", "./line.toml".to_owned(), "1", "no lost update"),
    ];
    for_each_parallel(&all, |(kind, dialect, nodes, invariant)| {
        let bin = format!("python3 {root}/tests/fixtures/nodes/other_words.py {kind}");
        let run = |command: &str, bin: &str, more: &[&str]| {
            let run = [
                command,
                "--bin",
                bin,
                "--dialect",
                dialect,
                "--nodes",
                nodes,
            ];
            run_args(&folder, &[&run[..], more].concat())
        };
        let brief = [
            "--seed",
            "1",
            "--runs",
            "4",
            "--faults",
            "none",
            "--shrink-for",
            "0s",
        ];
        run("check", &bin, &brief).expect(0, &[&format!("dialect {kind}")]);
        run("conform", &bin, &[]).expect(0, &["passed"]);
        let wrong = format!("{bin} --lose");
        run("check", &wrong, &[&brief[..], &["--verbose"]].concat())
            .expect(1, &[&format!("violations  {invariant}")]);
    });
}
