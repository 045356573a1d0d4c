//! Tests the kind of time for programs: it is chosen by their behaviour, and runs are repeatable.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path, process::Command};

use serde_json::Value as Json;

use crate::support::{
    self, CommandOutput, SHRINK_FULLY, TEST_NODES, compiled, empty_folder, have, run_args, search,
};

/// The command that checks a `vc` program with seed 1 and plain keys and values.
fn check_command(folder: &Path, bin: &str, nodes: &str, flags: &[&str]) -> Command {
    check_from(1, folder, bin, nodes, flags)
}

fn check_from(seed: u64, folder: &Path, bin: &str, nodes: &str, flags: &[&str]) -> Command {
    let check = ["check", "--bin", bin, "--dialect", "vc", "--nodes", nodes];
    let plain = ["--leave-out", "all", "--seed", &seed.to_string()];
    support::sibcheck(folder, &[&check[..], &plain, flags].concat())
}

/// Checks the gossip store with these options.
fn check_gossip(folder: &Path, options: &str, flags: &[&str]) -> CommandOutput {
    let bin = format!("python3 {TEST_NODES}/gossip_store.py {options}");
    CommandOutput::capture(&mut check_command(folder, &bin, "3", flags))
}

fn program(output: &CommandOutput) -> Json {
    let report: Json = serde_json::from_str(&output.stdout).unwrap();
    report["stores"][0]["program"].clone()
}

#[test]
fn a_program_is_run_in_virtual_time_with_the_period_of_its_timers() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("time-chosen");
    let brief = [
        "--runs", "1", "--faults", "none", "--ops", "9", "--format", "json",
    ];
    for (options, time, period) in [
        ("--gossip 0.25", "virtual", Json::from(250_000_000)),
        ("--gossip 5", "virtual", Json::from(5_000_000_000_u64)),
        ("", "virtual", Json::Null),
    ] {
        let output = check_gossip(&folder, options, &brief);
        assert_eq!(output.code, Some(0), "{output:?}");
        let program = program(&output);
        assert_eq!(program["time"], time, "{options}");
        assert_eq!(program["period_ns"], period, "{options}");
        assert_eq!(program["agrees_first"], false, "{options}");
    }
    let in_lockstep = [&brief[..], &["--time", "lockstep"]].concat();
    let output = check_gossip(&folder, "--gossip 0.25", &in_lockstep);
    assert_eq!(program(&output)["time"], "lockstep");
}

#[test]
fn a_declined_period_is_in_the_command_that_repeats_a_check_in_real_time() {
    if !have("python3") {
        return;
    }
    let flags = "--time real --period none --runs 1 --faults none --ops 9 --format json";
    let flags: Vec<_> = flags.split(' ').collect();
    let output = check_gossip(&empty_folder("time-declined"), "", &flags);
    let report: Json = serde_json::from_str(&output.stdout).unwrap();
    let command = report["command"].as_str().unwrap();
    assert!(command.contains(" --period none"), "{output:?}");
}

#[test]
fn timers_fire_on_time_while_messages_are_lost() {
    if have("python3") {
        let bin = format!("python3 {TEST_NODES}/punctual.py");
        let flags = "--dialect broadcast --nodes 3 --faults partition --all-faults-at-once --runs 6 --ops 6 --seed 1";
        let words: Vec<_> = ["check", "--bin", &bin]
            .into_iter()
            .chain(flags.split(' '))
            .collect();
        let mut check = support::sibcheck(&empty_folder("time-punctual"), &words);
        CommandOutput::capture(&mut check).expect(0, &["VALID"]);
    }
}

#[test]
#[ignore = "long; quick: data_folder::crashes_lose_nothing_in_virtual_time"]
fn a_store_that_hears_from_others_before_it_answers_is_answered_in_every_run() {
    let folder = empty_folder("time-agrees-first");
    let bin = format!("{} node --store dynamo", env!("CARGO_BIN_EXE_sibcheck"));
    let check = ["check", "--bin", &bin, "--nodes", "5", "--faults", "none"];
    let runs = [
        "--runs",
        "2",
        "--ops",
        "30",
        "--leave-out",
        "all",
        "--seed",
        "100",
        "--format",
        "json",
    ];
    let output = run_args(&folder, &[&check[..], &runs].concat());
    let report: Json = serde_json::from_str(&output.stdout).unwrap();
    let store = &report["stores"][0];
    assert_eq!(store["program"]["agrees_first"], true, "{output:?}");
    assert_eq!(store["runs"]["valid"], 2, "{output:?}");
}

#[test]
#[ignore = "long; quick: known_bugs::gossip"]
fn gossip_is_tested_under_faults_and_what_is_sent_once_is_found_lost() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("time-gossip");
    let flags = [
        "--faults",
        "partition,loss",
        "--all-faults-at-once",
        "--ops",
        "30",
    ];
    let flags = [&flags[..], &SHRINK_FULLY].concat();
    let correct = check_gossip(
        &folder,
        "--gossip 0.25",
        &[&flags[..], &["--runs", "4"]].concat(),
    );
    assert_eq!(correct.code, Some(0), "{correct:?}");
    assert!(correct.stdout.contains("VALID"), "{correct:?}");
    let found = check_gossip(
        &folder,
        "--gossip 0.25 --bug delta",
        &[&flags[..], &["--runs", "20", "--format", "json"]].concat(),
    );
    assert_eq!(found.code, Some(1), "{found:?}");
    let report: Json = serde_json::from_str(&found.stdout).unwrap();
    let plan = find(&folder.join("sibcheck-results"));
    let plan: Json = serde_json::from_slice(&fs::read(&plan).unwrap()).unwrap();
    assert_eq!(plan["time"], "virtual");
    let clients = plan["clients"].as_array().unwrap();
    let steps: usize = clients
        .iter()
        .map(|steps| steps.as_array().unwrap().len())
        .sum();
    assert!(steps <= 4, "{steps} operations are left: {report:#}");
}

/// The shrunk plan of the only finding.
fn find(results: &Path) -> std::path::PathBuf {
    let mut findings = crate::support::results_in(results).unwrap();
    findings.next().unwrap().unwrap().path().join("plan.json")
}

#[test]
fn the_same_seed_gives_the_same_run_with_timers_and_randomness() {
    let rust = concat!(
        env!("CARGO_TARGET_TMPDIR"),
        "/../debug/examples/gossip_store"
    );
    let nodes = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/nodes");
    for (interpreter, bin) in search::sample(
        3,
        [
            ("cargo", rust.to_owned()),
            ("python3", format!("python3 {nodes}/python/gossip_store.py")),
            ("node", format!("node {nodes}/javascript/gossip_store.js")),
        ],
    ) {
        if !have(interpreter) {
            continue;
        }
        let probe = "import ctypes; exit(ctypes.CDLL(None).personality(0x40000) == -1)";
        let has_random_addresses = have("python3")
            && !Command::new("python3")
                .args(["-c", probe])
                .status()
                .unwrap()
                .success();
        // Where runs differ, a rare fault has an effect only by chance.
        let faults = if has_random_addresses && interpreter == "node" {
            "partition"
        } else {
            "partition,loss,reorder"
        };
        let runs: Vec<[Vec<u8>; 2]> = (0..2)
            .map(|run| {
                let folder = empty_folder(&format!("time-same-{interpreter}-{run}"));
                let flags = [
                    "--runs",
                    "4",
                    "--all-faults-at-once",
                    "--faults",
                    faults,
                    "--save-first",
                    "--time",
                    "virtual",
                    "--period",
                    "300ms",
                ];
                let output = CommandOutput::capture(&mut check_command(&folder, &bin, "3", &flags));
                assert_eq!(output.code, Some(0), "{output:?}");
                assert_eq!(
                    output.stdout.contains("Node.js's"),
                    has_random_addresses,
                    "{output:?}"
                );
                let saved = folder.join("sibcheck-results/program-seed-1");
                ["history.jsonl", "trace.jsonl"].map(|file| fs::read(saved.join(file)).unwrap())
            })
            .collect();
        assert!(
            runs[0] == runs[1] || interpreter == "node" && has_random_addresses,
            "{bin}"
        );
    }
}

#[test]
fn a_crash_falls_between_an_answer_and_the_file_that_should_have_come_before_it() {
    if !have("python3") {
        return;
    }
    let run = |bug: &str, time: &str| {
        let folder = empty_folder(&format!("time-crash{bug}-{time}"));
        let bin = format!("python3 {TEST_NODES}/durable_store.py {bug}");
        let flags = [
            "--runs",
            "16",
            "--all-faults-at-once",
            "--faults",
            "crash",
            "--time",
            time,
            "--shrink-for",
            "0s",
        ];
        CommandOutput::capture(&mut check_command(&folder, &bin, "1", &flags))
    };
    let correct = run("", "virtual");
    assert_eq!(correct.code, Some(0), "{correct:?}");
    let found = run("--reply-first", "virtual");
    assert_eq!(found.code, Some(1), "{found:?}");
    assert!(found.stdout.contains("n1 was killed"), "{found:?}");
    // In lockstep, everything that follows an answer is finished before a crash can happen.
    let missed = run("--reply-first", "lockstep");
    assert_eq!(missed.code, Some(0), "{missed:?}");
}

#[test]
fn a_program_that_goes_on_for_ever_ends_virtual_time_and_that_is_reported() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("time-for-ever");
    for what in search::sample(2, ["pass", "os.urandom(1)"]) {
        let node = format!("{SPINNER}        while True: {what}\n{SPINNER_ANSWERS}");
        fs::write(folder.join("node.py"), node).unwrap();
        let brief = ["--runs", "1", "--ops", "9", "--faults", "none"];
        let time = [
            "--time",
            "virtual",
            "--period",
            "100ms",
            "--response-timeout-ms",
            "200",
        ];
        let flags = [&brief[..], &time].concat();
        let output =
            CommandOutput::capture(&mut check_command(&folder, "python3 node.py", "1", &flags));
        let report = output.unwrapped();
        assert!(report.contains("it was still busy"), "{what}: {output:?}");
        assert!(
            report.contains("real instead of virtual"),
            "{what}: {output:?}"
        );
    }
}

/// A node that refuses writes, but has a thread that never rests in virtual time, in which programs are traced.
/// Otherwise it rests, so that the test is short.
const SPINNER: &str = "
import json, os, sys, threading, time
def for_ever():
    while True:
";
const SPINNER_ANSWERS: &str = r#"
for line in sys.stdin:
    m = json.loads(line); b = m["body"]; r = {"in_reply_to": b["msg_id"]}
    if b["type"] == "init":
        me = b["node_id"]; r["type"] = "init_ok"
        if "TracerPid:\t0" not in open("/proc/self/status").read():
            threading.Thread(target=for_ever, daemon=True).start()
    elif "read" in b["type"]: r.update(type="vc_read_ok", values=[])
    else: r.update(type="error", code=11, text="busy")
    print(json.dumps({"src": me, "dest": m["src"], "body": r}), flush=True)
"#;

/// The command lines of a correct store in each kind of runtime that is installed.
fn runtimes(folder: &Path) -> Vec<String> {
    let folder = folder.display();
    let mut bins = Vec::new();
    if have("python3") {
        bins.push(format!("python3 {TEST_NODES}/runtimes.py threads"));
        bins.push(format!("python3 {TEST_NODES}/runtimes.py asyncio"));
    }
    if have("node") {
        bins.push(format!("node {TEST_NODES}/runtimes.js"));
    }
    let go = format!("{folder}/go");
    if compiled(
        "go",
        &["build", "-o", &go, &format!("{TEST_NODES}/runtimes.go")],
    ) {
        bins.push(go);
    }
    bins
}

#[test]
fn every_kind_of_runtime_passes_a_plan_with_all_faults() {
    for bin in runtimes(&empty_folder("time-runtimes-saved")) {
        let output = support::replay_saved("four-faults", &bin).expect(0, &["valid"]);
        assert!(!output.stdout.contains("real time"), "{bin}: {output:?}");
    }
}

#[test]
#[ignore = "long; quick: time::modes::every_kind_of_runtime_passes_a_plan_with_all_faults"]
fn every_kind_of_runtime_is_tested_in_virtual_time_under_all_faults() {
    let folder = empty_folder("time-runtimes");
    support::for_each_parallel(&runtimes(&folder), |bin| {
        check_runtime(&folder, bin, 1, 2);
    });
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn so_is_java() {
    let folder = empty_folder("time-java");
    let classes = folder.display().to_string();
    if compiled(
        "javac",
        &["-d", &classes, &format!("{TEST_NODES}/Runtimes.java")],
    ) {
        let bin = format!("java -cp {classes} Runtimes");
        // Fewer runs may leave a fault without any effect.
        let runs = search::size(8).max(4);
        check_runtime(&folder, &bin, search::seed() + 1, runs);
    }
}

fn check_runtime(folder: &Path, bin: &str, seed: u64, runs: u64) {
    let runs = runs.to_string();
    let time = ["--time", "virtual", "--period", "200ms"];
    let brief = ["--runs", &runs, "--all-faults-at-once", "--format", "json"];
    let faults = ["--faults", "partition,loss,pause,crash"];
    let flags = [&time[..], &brief, &faults].concat();
    let output = CommandOutput::capture(&mut check_from(seed, folder, bin, "3", &flags));
    assert_eq!(output.code, Some(0), "{bin}: {output:?}");
    let program = program(&output);
    assert_eq!(program["real_time_because"], Json::Null, "{bin}");
    assert_eq!(program["failure"], Json::Null, "{bin}");
    assert_eq!(program["leaks"]["calls"], Json::Array(Vec::new()), "{bin}");
}

#[test]
fn counters_from_the_time_of_day_are_found_out_by_a_clock_that_jumps_back() {
    if !have("node") {
        return;
    }
    let folder = empty_folder("time-wrong-clocks");
    let nodes = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/nodes/javascript");
    let check = |node: &str, flags: &[&str]| {
        let bin = format!("node {nodes}/{node}");
        let check = ["check", "--bin", &bin, "--dialect", "dvv", "--nodes", "2"];
        let brief = ["--seed", "1", "--leave-out", "all", "--shrink-for", "0s"];
        let words = [&check[..], &brief, flags].concat();
        run_args(&folder, &words)
    };
    let wrong = ["--faults", "clock", "--runs", "8", "--all-faults-at-once"];
    let found = check("dvv_store_wall_clock.js", &wrong);
    assert_eq!(found.code, Some(1), "{found:?}");
    assert!(found.stdout.contains("the clock of n"), "{found:?}");
    let right = check(
        "dvv_store_wall_clock.js",
        &[
            "--faults",
            "reorder",
            "--time",
            "virtual",
            "--runs",
            "2",
            "--all-faults-at-once",
        ],
    );
    assert_eq!(right.code, Some(0), "{right:?}");
    let other_time = check("dvv_store.js", &["--faults", "clock", "--time", "lockstep"]);
    assert_eq!(other_time.code, Some(2), "{other_time:?}");
    assert!(
        other_time.stderr.contains("leave clock out of --faults"),
        "{other_time:?}"
    );
}

/// Uses the dialect of the reference store, with deletes and with members that are told to leave and to join.
#[test]
#[ignore = "long; quick: known_bugs::served_stores"]
fn members_of_a_program_leave_and_join_and_a_store_that_mistakes_them_is_found() {
    let folder = empty_folder("time-members");
    let dialect = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/dialects/dynamo.toml");
    let check = |store: &str, faults: &str, runs: &str| {
        let bin = format!("{} node --store {store}", env!("CARGO_BIN_EXE_sibcheck"));
        let check = ["check", "--bin", &bin, "--dialect", dialect, "--nodes", "5"];
        let drawn = [
            "--claim",
            "quorum",
            "--faults",
            faults,
            "--all-faults-at-once",
            "--seed",
            "7000",
        ];
        let rest = [
            "--runs",
            runs,
            "--leave-out",
            "all",
            "--shrink-for",
            "0s",
            "--format",
            "json",
        ];
        let output = run_args(&folder, &[&check[..], &drawn, &rest].concat());
        let report: Json = serde_json::from_str(&output.stdout).unwrap();
        (output.code, report["stores"][0].clone())
    };
    let (code, correct) = check("dynamo", "leave", "1");
    assert_eq!(
        (code, &correct["runs"]["violated"]),
        (Some(0), &Json::from(0)),
        "{correct:#}"
    );
    let left = &correct["faults"]["leave"];
    assert!(left["exercised"].as_u64() > Some(0), "{left:#}");
    let (code, _) = check("faulty:views-disagree", "leave", "10");
    assert_eq!(code, Some(1));
    // A disk is lost or replaced by an old copy, and its node continues with other dots.
    for fault in ["disk-loss", "old-disk"] {
        let (code, correct) = check("dynamo:3-2-2-blocking", fault, "1");
        assert_eq!(code, Some(0), "{correct:#}");
        let lost = &correct["faults"][fault];
        assert!(lost["exercised"].as_u64() > Some(0), "{lost:#}");
    }
}

#[test]
fn a_program_whose_dialect_does_not_say_how_gets_no_request_to_leave() {
    let folder = empty_folder("time-no-members");
    let bin = format!("{} node --store dynamo", env!("CARGO_BIN_EXE_sibcheck"));
    let check = [
        "check",
        "--bin",
        &bin,
        "--dialect",
        "dvv",
        "--nodes",
        "3",
        "--faults",
        "leave",
    ];
    let output = run_args(&folder, &check);
    assert_eq!(output.code, Some(2), "{output:?}");
    assert!(output.stderr.contains("[members]"), "{output:?}");
}
