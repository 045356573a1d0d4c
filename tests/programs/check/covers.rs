//! A verdict lists all that a store goes through, and nothing is left out in silence.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{collections::BTreeMap, fs, path::Path};

use serde_json::Value as Json;
use sibcheck_simulator::simulation::FaultName;

use crate::support::{
    TEST_NODES, empty_folder, for_each_parallel, has_virtual_time, have, namespaces, run_line,
};

const SIBCHECK: &str = env!("CARGO_BIN_EXE_sibcheck");
const BRIEF: &str = "--seed 1 --runs 2 --ops 30 --shrink-for 0s";

fn can_run_servers() -> bool {
    have("python3") && has_virtual_time() && namespaces::cluster().is_some()
}

fn journal(class: &str) -> String {
    format!(
        "--bin 'python3 -SB {TEST_NODES}/journals.py {class}' --dialect lin-kv --nodes 1 --leave-out all,cas"
    )
}

fn served(store: &str) -> String {
    format!("--bin '{SIBCHECK} node --store {store}' --dialect vc")
}

/// The first result of a command with this exit code.
fn result(folder: &Path, line: &str, code: i32) -> Json {
    let output = run_line(folder, &format!("{line} --format json")).expect(code, &[]);
    serde_json::from_str::<Json>(&output.stdout).unwrap()["stores"][0].take()
}

/// The state of each row.
fn states(result: &Json) -> BTreeMap<&str, &str> {
    let rows = result["covers"].as_array().unwrap().iter();
    rows.map(|row| {
        (
            row["name"].as_str().unwrap(),
            row["state"].as_str().unwrap(),
        )
    })
    .collect()
}

#[test]
fn every_kind_of_subject_has_every_row_in_every_time_mode() {
    if !can_run_servers() {
        return;
    }
    let (node, server) = (
        served("versioned"),
        journal("Synced") + " --network namespaces",
    );
    let subjects = [
        (
            "--store raft --runs 50".to_owned(),
            "replication=passed crash=passed recovery=passed power-loss=does-not-apply",
        ),
        (
            "--store dotted --runs 50 --nodes 1 --recovers=false".to_owned(),
            "replication=not-requested recovery=not-requested",
        ),
        (
            format!("{node} --runs 2 --time virtual"),
            "replication=passed partition=passed recovery=passed loss=not-requested",
        ),
        (
            format!("{node} --runs 2 --time lockstep"),
            "replication=passed recovery=not-tested leave=does-not-apply",
        ),
        (
            format!("{node} --runs 1 --time real --faults none"),
            "replication=passed partition=not-requested recovery=does-not-apply",
        ),
        (
            format!("{} --runs 2 --faults -power-loss", journal("Lazy")),
            "stop=passed crash=passed power-loss=not-requested partition=does-not-apply",
        ),
        (
            format!("{server} --runs 2 --time virtual"),
            "crash=passed recovery=passed power-loss=passed",
        ),
        (
            format!("{server} --runs 1 --time real"),
            "crash=passed recovery=passed power-loss=not-tested",
        ),
    ];
    let subjects: Vec<_> = subjects.into_iter().enumerate().collect();
    for_each_parallel(&subjects, |(at, (subject, expected))| {
        let folder = empty_folder(&format!("covers-subject-{at}"));
        let result = result(&folder, &format!("check --seed 1 --ops 40 {subject}"), 0);
        let states = states(&result);
        let faults = FaultName::ALL
            .into_iter()
            .filter(|fault| !fault.is_internal() && *fault != FaultName::Upgrade);
        for name in faults
            .map(FaultName::name)
            .chain(["replication", "recovery"])
        {
            assert!(states.contains_key(name), "{subject}: {name}");
        }
        assert_eq!(states.contains_key("upgrade"), subject.starts_with("--bin"));
        let has_dialect = states
            .iter()
            .any(|(name, state)| name.starts_with("dialect ") && *state == "passed");
        assert_eq!(has_dialect, subject.starts_with("--bin"), "{subject}");
        for (name, state) in expected
            .split(' ')
            .map(|pair| pair.split_once('=').unwrap())
        {
            assert_eq!(
                states[name], state,
                "{subject}: {name} in {:#}",
                result["covers"]
            );
        }
    });
}

#[test]
fn a_bug_in_replication_is_found_without_a_number_of_nodes() {
    let folder = empty_folder("covers-replication");
    let check = format!(
        "check {} --seed 1 --runs 4 --shrink-for 0s",
        served("faulty:overwrite-on-replication").replace("--dialect vc", "--dialect dvv")
    );
    assert_eq!(states(&result(&folder, &check, 1))["replication"], "failed");
    let alone = result(&folder, &format!("{check} --nodes 1 --ops 30"), 0);
    assert_eq!(states(&alone)["replication"], "not-requested");
}

#[test]
fn a_server_is_crashed_without_a_declaration() {
    if can_run_servers() {
        let folder = empty_folder("covers-server");
        let server = journal("ForgetsAtSecondStart") + " --network namespaces --time virtual";
        let result = result(
            &folder,
            &format!("check {server} --seed 1 --runs 4 --ops 60 --shrink-for 0s"),
            1,
        );
        let states = states(&result);
        let restarts = ["stop", "crash", "power-loss"].map(|fault| states[fault]);
        assert!(restarts.contains(&"failed"), "{restarts:?}");
    }
}

#[test]
fn a_node_that_cannot_start_after_the_power_loss_of_a_probe_has_not_survived_it() {
    if have("python3") && has_virtual_time() {
        let folder = empty_folder("covers-probe");
        let check = |class, flags| {
            run_line(
                &folder,
                &format!("check {} {BRIEF} {flags}", journal(class)),
            )
        };
        check("Renames", "").expect(3, &["--faults -power-loss", "--faults +power-loss"]);
        check("Renames", "--faults +power-loss --verbose")
            .expect(1, &["crashes", "first failed with power losses"]);
        check("SyncsOnlyFolder", "").expect(3, &["needs the fault power-loss"]);
    }
}

#[test]
fn no_recovery_is_conditional_until_it_is_declared_or_declined() {
    if !have("python3") || !has_virtual_time() {
        return;
    }
    let folder = empty_folder("covers-recovery");
    let node = journal("ReadOnlyAfterRestart");
    let check = |flags| {
        run_line(
            &folder,
            &format!("check {node} --seed 1 --runs 2 --ops 30 {flags}"),
        )
    };
    let output = check("--verbose").expect(
        3,
        &[
            "No recovery",
            "--recovers=true",
            "shrunk",
            "recovery: a conditional finding needs it",
        ],
    );
    let replay = output
        .stdout
        .lines()
        .find_map(|line| line.strip_prefix("  replay      sibcheck "))
        .unwrap();
    run_line(&folder, replay).expect(3, &["the promise to recover"]);
    check("--recovers --shrink-for 0s").expect(4, &["No recovery"]);
    check("--recovers=false").expect(0, &[]);
    run_line(
        &folder,
        &format!(
            "check {} {BRIEF} --recovers --time lockstep",
            journal("Synced")
        ),
    )
    .expect(3, &["not tested recovery"]);

    let plan = replay.rsplit(' ').next().unwrap();
    for (promise, code) in [(true, 4), (false, 0)] {
        let profile = format!(
            "version = 1\ncommand = \"python3 -SB {TEST_NODES}/journals.py ReadOnlyAfterRestart\"\nrecovers = {promise}\n"
        );
        fs::write(folder.join("sibcheck.toml"), profile).unwrap();
        run_line(&folder, &format!("replay {plan}")).expect(code, &[]);
    }
}

#[test]
fn a_kept_case_runs_with_its_own_bounds_unless_a_declaration_excludes_it() {
    let folder = empty_folder("covers-kept");
    let (faulty, correct) = (served("faulty:last-writer-wins"), served("versioned"));
    let found = result(&folder, &format!("check {faulty} {BRIEF} --nodes 1"), 1);
    run_line(
        &folder,
        &format!("keep {}", found["violation"]["saved_in"].as_str().unwrap()),
    )
    .expect(0, &[]);
    let check = |subject, flags| {
        run_line(
            &folder,
            &format!("check {subject} {BRIEF} --faults none {flags}"),
        )
    };
    check(&faulty, "--nodes 3").expect(1, &["this is the kept plan"]);
    check(&correct, "--nodes 3").expect(0, &["kept cases: 1 passed"]);
    check(&correct, "--nodes 3 --claim eventual").expect(
        0,
        &["not run, since it has the claim linearizable, and eventual is declared"],
    );
    let other = correct
        .replace("--dialect vc", "--dialect dvv")
        .replace("versioned", "dotted");
    let result = result(&folder, &format!("check {other} {BRIEF} --faults none"), 0);
    assert!(
        states(&result)
            .iter()
            .any(|(name, state)| name.starts_with("kept case") && *state == "not-tested")
    );
}

/// Answers transactions that only read, and ignores those that append.
const MUTE: &str = r#"
import json, sys
data = {}
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok"}
    if body["type"] == "txn":
        if any(step[0] == "append" for step in body["txn"]):
            continue
        for step in body["txn"]:
            if step[0] == "w":
                data[step[1]] = step[2]
            else:
                step[2] = data.get(step[1])
        reply["txn"] = body["txn"]
    elif body["type"] != "init":
        reply = {"type": "error", "code": 10}
    reply["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"#;

#[test]
fn a_dialect_that_hangs_is_named_and_holds_no_level() {
    if have("python3") {
        let folder = empty_folder("covers-mute");
        fs::write(folder.join("mute.py"), MUTE).unwrap();
        let check = format!("check --bin 'python3 -S mute.py' --nodes 1 {BRIEF}");
        run_line(&folder, &check).expect(0, &["not tested dialect txn-list-append"]);
        assert_eq!(
            result(&folder, &format!("{check} --dialect txn-list-append"), 3)["isolation"],
            Json::Null
        );
    }
}

/// Only the first five merges of a process work.
const FLAKY: &str = r#"
model = "set"
merges = 0
def new(node): return set()
def add(replica, value): replica.add(value)
def read(replica): return sorted(replica)
def state(replica): return sorted(replica)
def merge(replica, other):
    global merges
    merges += 1
    if merges > 5:
        return
    replica.update(other)
"#;

#[test]
fn the_printed_replay_of_a_library_fails_although_a_new_process_passes_at_first() {
    if have("python3") {
        let folder = empty_folder("covers-library");
        fs::write(folder.join("flaky.py"), FLAKY).unwrap();
        let output = run_line(&folder, "check --library flaky.py --seed 1 --jobs 1").expect(1, &[]);
        let replay = output
            .stdout
            .lines()
            .find_map(|line| line.strip_prefix("  replay      sibcheck "));
        run_line(&folder, replay.unwrap()).expect(1, &[]);
    }
}

#[test]
fn a_node_that_dies_on_the_message_of_a_peer_is_checked_with_peers() {
    if have("python3") {
        let node = journal("DiesOnPeerMessage").replace("--nodes 1", "");
        run_line(
            &empty_folder("covers-peer-death"),
            &format!("check {node} {BRIEF}"),
        )
        .expect(4, &["a peer has written"]);
    }
}

#[test]
fn a_built_in_store_names_the_kept_cases_of_others_and_an_untested_recovery() {
    let folder = empty_folder("covers-store");
    let found = result(&folder, "check --store faulty:last-writer-wins --seed 1", 1);
    let saved = found["violation"]["saved_in"].as_str().unwrap();
    run_line(&folder, &format!("keep {saved} --name other")).expect(0, &[]);
    let check = |flags| {
        run_line(
            &folder,
            &format!("check --store dotted --seed 1 --runs 50 {flags}"),
        )
    };
    check("").expect(0, &["other.json", "not for a store that was checked"]);
    check("--recovers --faults reorder").expect(0, &[]);
    run_line(
        &folder,
        "check --store raft --seed 1 --runs 1 --ops 1 --recovers",
    )
    .expect(3, &["not tested  recovery"]);
}
