//! A check tries the likely bug first, and says what it is doing.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::Stdio,
};

use rustix::process::{Pid, Signal, kill_process};
use sibcheck_simulator::{
    plans::{SeededChoices, Shape, generate},
    simulation::{FaultName, Nanos},
    workloads::Dialect,
};

use crate::support::{CommandOutput, have, run_line, run_script, shell, storage_project};

fn first_runs_project(name: &str) -> Option<PathBuf> {
    let folder = have("python3").then(|| storage_project(&format!("first-runs-{name}")))?;
    fs::write(
        folder.join("node.py"),
        include_str!("../../fixtures/nodes/first_runs.py"),
    )
    .unwrap();
    Some(folder)
}

fn check_class(folder: &Path, node: &str, options: &str) -> CommandOutput {
    run_line(
        folder,
        &format!("check --bin 'python3 -S node.py {node}' --shrink-for 0s {options}"),
    )
}

/// Sends Ctrl-C to a command once it has printed a text, and returns its stderr.
fn interrupt_after(folder: &Path, line: &str, text: &str) -> String {
    let mut command = shell(folder, &format!("exec sibcheck {line}"));
    let mut child = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut all = String::new();
    for line in BufReader::new(child.stderr.take().unwrap()).lines() {
        let line = line.unwrap() + "\n";
        if line.contains(text) && !all.contains(text) {
            kill_process(Pid::from_child(&child), Signal::INT).unwrap();
        }
        all += &line;
    }
    assert!(
        !child.wait().unwrap().success() && all.contains(text),
        "{all}"
    );
    all
}

#[test]
fn a_broken_broadcast_is_reached_before_other_dialects_and_probes() {
    let Some(folder) = first_runs_project("order") else {
        return;
    };
    fs::write(folder.join("starts"), "").unwrap();
    let output = check_class(&folder, "Workloads", "--seed 1 --jobs 1 --writable starts").expect(
        1,
        &["small runs", "30 operations", "not tested other dialects"],
    );
    assert!(!output.stderr.contains("dialect echo"), "{output:?}");
    let starts = fs::read(folder.join("starts")).unwrap().len();
    // The last cluster shows that the date is not to blame.
    assert!(starts <= 29, "{starts}");
}

#[test]
fn runs_grow_and_dialects_take_turns() {
    let Some(folder) = first_runs_project("turns") else {
        return;
    };
    check_class(
        &folder,
        "Workloads wraps",
        "--seed 1 --nodes 1 --runs 100000 --verbose",
    )
    .expect(
        1,
        &[
            "300 operations",
            "dialect echo, dialect broadcast: not finished",
        ],
    );
}

#[test]
fn the_command_of_a_small_failure_repeats_it_with_a_profile() {
    let Some(folder) = first_runs_project("profile") else {
        return;
    };
    run_line(
        &folder,
        "init --bin 'python3 -S node.py Workloads' --dialect broadcast --nodes 2",
    )
    .expect(0, &[]);
    let output = run_line(
        &folder,
        "check --ops 600 --seed 1 --shrink-for 0s --format json",
    )
    .expect(1, &["small runs"]);
    let history =
        || fs::read(folder.join("sibcheck-results/program-seed-1/history.jsonl")).unwrap();
    let first = history();
    fs::remove_dir_all(folder.join("sibcheck-results")).unwrap();
    let report: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
    let command = format!("{} --shrink-for 0s", report["command"].as_str().unwrap());
    let output = run_script(&folder, &command).expect(1, &["30 operations"]);
    assert!(
        !output.stderr.contains("small run") && history() == first,
        "{output:?}"
    );
}

#[test]
fn a_poll_meets_a_send_that_is_half_done() {
    let Some(folder) = first_runs_project("log") else {
        return;
    };
    for seed in 1..=3 {
        let options = format!("--dialect kafka --runs 1 --ops 100 --faults none --seed {seed}");
        check_class(&folder, "Log skips", &options).expect(1, &["complete polls"]);
        check_class(&folder, "Log", &options).expect(0, &["VALID"]);
    }
}

#[test]
fn only_plans_with_faults_have_long_latencies() {
    let longest = |faults: &[FaultName], recovery| {
        let shape = Shape {
            period: Some(Nanos::from_millis(1_000)),
            recovery,
            faults: faults.to_vec(),
            ..Shape::of_program(Dialect::Vc, 3)
        };
        let plans =
            (0..50).map(|seed| generate(&shape, &mut SeededChoices::new(seed), String::new()));
        plans.map(|plan| plan.network.longest()).max().unwrap()
    };
    for recovery in [None, Some(Nanos::from_millis(3_000))] {
        assert_eq!(longest(&[], recovery), Nanos::from_millis(25));
        assert!(longest(&[FaultName::Reorder], recovery) > Nanos::from_millis(1_000));
    }
}

#[test]
fn only_a_check_that_time_has_ended_says_how_to_search_for_longer() {
    let Some(folder) = first_runs_project("longer") else {
        return;
    };
    for (options, says_it) in [("", true), ("--verbose", true), ("--runs 1", false)] {
        let output = check_class(
            &folder,
            "Workloads",
            &format!("--seed 1 --dialect echo {options}"),
        )
        .expect(0, &[]);
        assert_eq!(
            output.stdout.contains("to search for longer"),
            says_it,
            "{output:?}"
        );
    }
}

#[test]
fn a_dialect_with_a_claim_is_not_listed_as_unchecked() {
    let Some(folder) = first_runs_project("claim") else {
        return;
    };
    let script = "sibcheck check --bin 'sibcheck node --store raft' --dialect transactions --claim serializable \
        --nodes 1 --seed 1 --runs 1 --ops 20 --faults none --verbose";
    let output = run_script(&folder, script).expect(0, &["VALID"]);
    assert!(
        !output.unwrapped().contains("not tested dialect"),
        "{output:?}"
    );
}

#[test]
fn a_death_in_a_probe_is_reported_with_its_request_and_its_log() {
    let Some(folder) = first_runs_project("death") else {
        return;
    };
    let options = "--seed 1 --dialect lin-kv --nodes 1 --runs 1 --ops 20";
    check_class(&folder, "DiesOnLists", options).expect(
        0,
        &[
            "died while sibcheck was finding out",
            "\"value\":[",
            "a list cannot be hashed",
        ],
    );
    let output = check_class(&folder, "Workloads", "--seed 1 --nodes 1 --runs 1").expect(0, &[]);
    assert!(!output.stderr.contains("died"), "{output:?}");
}

#[test]
fn a_slow_start_is_reported_and_its_interruption_keeps_the_logs() {
    let options = "--dialect broadcast --nodes 2 --node-names n1 --time real";
    let plan = "sibcheck-results/program-seed-1/plan.json";
    let commands = [
        ("check", options),
        ("init", options),
        ("replay --time real", plan),
    ];
    std::thread::scope(|scope| {
        for (number, (command, rest)) in commands.into_iter().enumerate() {
            scope.spawn(move || {
                let Some(folder) = first_runs_project(&format!("start-{number}")) else {
                    return;
                };
                check_class(
                    &folder,
                    "Workloads",
                    "--seed 1 --dialect broadcast --nodes 2 --node-names n1",
                )
                .expect(1, &[]);
                let line = format!(
                    "{command} --bin 'python3 -S node.py NeverReady' --startup-timeout 60s {rest}"
                );
                let stderr = interrupt_after(&folder, &line, "starting n2");
                assert!(
                    stderr.contains("not ready: n2; their logs are in sibcheck-results/not-ready"),
                    "{stderr}"
                );
                let log = fs::read_to_string(folder.join("sibcheck-results/not-ready/n2.stderr"))
                    .unwrap();
                assert_eq!(log, "waiting for the seed node\n");
            });
        }
    });
}

#[test]
fn the_startup_timeout_also_applies_to_a_virtual_clock() {
    let Some(folder) = first_runs_project("slow-start") else {
        return;
    };
    for (timeout, code, words) in [("80s", 4, "init"), ("100s", 0, "VALID")] {
        let options =
            format!("--seed 1 --dialect echo --time virtual --runs 1 --startup-timeout {timeout}");
        check_class(&folder, "StartsSlowly", &options).expect(code, &[words]);
    }
}

#[test]
fn a_clean_stop_is_not_cut_short_by_the_starts_of_other_runs() {
    let Some(folder) = first_runs_project("stop") else {
        return;
    };
    let line = "check --bin 'python3 -S storage.py SavesOnStop' --dialect lin-kv --nodes 1 --leave-out all,cas --ops 20 --seed 1 \
        --runs 100 --faults stop --all-faults-at-once --time virtual --jobs 6";
    run_line(&folder, line).expect(0, &["VALID"]);
}

#[test]
fn an_inferred_crash_leaves_replicas_without_messages_in_lockstep() {
    let Some(folder) = first_runs_project("files") else {
        return;
    };
    check_class(
        &folder,
        "SharesFiles",
        "--seed 1 --dialect lin-kv --nodes 2 --leave-out all,cas --runs 1 --ops 40",
    )
    .expect(
        3,
        &["exchanged no message", "crash only when they are idle"],
    );
}
