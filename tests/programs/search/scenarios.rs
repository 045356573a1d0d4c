//! Scenarios that users write, those that a check generates, and upgrades.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::support::{CommandOutput, TEST_NODES, have, project, run_line, run_script};

const MISSED_DELETE: &str =
    "write cart 1 via n1\nstep 1000\npartition n2\ndelete cart via n1\nstep 8000\nheal\n";

const STORE: &str = "--dialect lin-kv+delete --claim eventual";
const SEARCH: &str = "--seed 1 --leave-out all,cas --shrink-for 0s";

/// A folder with the store and one scenario.
fn folder(name: &str, scenario: &str) -> PathBuf {
    let store = fs::read_to_string(Path::new(TEST_NODES).join("tombstones.py")).unwrap();
    project(
        &format!("scenarios-{name}"),
        &[("store.py", &store), ("case.scenario", scenario)],
    )
}

fn run(folder: &Path, command: &str, bug: &str, options: &str) -> CommandOutput {
    run_line(
        folder,
        &format!("{command} --bin 'python3 -SB store.py {bug}' {STORE} {options}"),
    )
}

/// Moves the scenario of a folder among its kept cases.
fn keep(folder: &Path) {
    let kept = folder.join("sibcheck-plans");
    fs::create_dir(&kept).unwrap();
    fs::rename(folder.join("case.scenario"), kept.join("case.scenario")).unwrap();
}

/// Runs the command that a report has in the row of this label.
fn run_row(folder: &Path, report: &CommandOutput, label: &str) -> CommandOutput {
    let row = report
        .stdout
        .lines()
        .find_map(|line| line.trim_start().strip_prefix(label));
    run_script(folder, row.unwrap())
}

#[test]
fn a_scenario_fails_on_its_bug_and_runs_first_when_it_is_kept() {
    if !have("python3") {
        return;
    }
    let folder = folder("kept", MISSED_DELETE);
    run(&folder, "replay", "", "--nodes 3 case.scenario").expect(0, &["valid"]);
    run(&folder, "replay", "forgets", "--nodes 3 case.scenario").expect(1, &["Lost write"]);
    keep(&folder);
    run(
        &folder,
        "check",
        "forgets",
        &format!("{SEARCH} --nodes 3 --runs 1"),
    )
    .expect(1, &["case.scenario"]);
}

#[test]
fn a_wrong_step_is_named_with_its_line() {
    let folder = folder("typo", "put cart milk\n\nhaul\n");
    run_line(&folder, "replay --store dynamo case.scenario").expect(2, &["line 3", "heal"]);
}

#[test]
fn requests_without_success_are_named_and_keywords_may_be_capitals() {
    let folder = folder("unanswered", "PUT a b\nKILL n1\nPUT a c BLIND VIA n1\n");
    run_line(&folder, "replay --store dotted case.scenario")
        .expect(0, &["valid, but 1 request did not succeed"]);
}

#[test]
fn a_failure_of_the_old_program_is_named() {
    if have("python3") {
        let folder = folder("old", "write k 1\nupgrade n1\n");
        let options = "--nodes 1 --upgrade-from false case.scenario";
        run(&folder, "replay", "", options).expect(4, &["--upgrade-from ran on n"]);
    }
}

#[test]
fn a_held_message_is_overtaken_and_one_that_never_comes_tests_nothing() {
    if !have("python3") {
        return;
    }
    let steps = "hold update to n1\nwrite k 1 via n2\nwrite k 2 via n2\nstep 10\nrelease\n";
    let folder = folder("held", steps);
    run(&folder, "replay", "", "--nodes 3 case.scenario").expect(0, &[]);
    run(&folder, "replay", "no-gossip", "--nodes 3 case.scenario").expect(1, &[]);
    fs::write(
        folder.join("case.scenario"),
        steps.replace("update", "updtae"),
    )
    .unwrap();
    run(&folder, "replay", "no-gossip", "--nodes 3 case.scenario").expect(3, &["line 1"]);
    keep(&folder);
    let options = format!("{SEARCH} --nodes 3 --faults reorder --runs 1 --ops 20");
    run(&folder, "check", "", &options).expect(3, &["does not happen", "program: UNKNOWN"]);
}

#[test]
fn a_check_finds_a_forgotten_tombstone_and_prints_a_scenario_that_fails_too() {
    if !have("python3") {
        return;
    }
    let folder = folder("short", "");
    let options = format!("{SEARCH} --nodes 3 --faults partition --runs 1");
    run(&folder, "check", "", &options).expect(0, &["VALID", "short scenarios"]);
    let report = run(&folder, "check", "forgets", &options).expect(1, &["step 20000"]);
    let saved = folder.join("sibcheck-results/program-seed-1/failure.scenario");
    let text = fs::read_to_string(saved).unwrap();
    let requests = text.lines().filter(|line| line.contains(" via "));
    assert!((2..=6).contains(&requests.count()), "{text}");
    run_row(&folder, &report, "scenario  ").expect(1, &[]);
}

#[test]
fn an_upgrade_that_loses_the_files_is_found_and_its_plan_needs_both_programs() {
    if !have("python3") {
        return;
    }
    let folder = folder("upgrade", "");
    let options = format!("{SEARCH} --nodes 1 --runs 1 --upgrade-from 'python3 -SB store.py'");
    run(&folder, "check", "", &options).expect(0, &["upgrade"]);
    let report = run(&folder, "check", "renamed", &options).expect(1, &["upgrade"]);
    let mut lines = report.stdout.lines();
    let step = lines.find(|line| line.contains(" upgrade")).unwrap();
    assert!(!step.contains("missed"), "{step}");
    let page = folder.join("sibcheck-results/program-seed-1/report.html");
    assert!(
        fs::read_to_string(page)
            .unwrap()
            .contains(" upgrade</tspan>")
    );
    run_row(&folder, &report, "replay").expect(1, &[]);
    let alone =
        "replay --bin 'python3 -SB store.py renamed' sibcheck-results/program-seed-1/plan.json";
    run_line(&folder, alone).expect(3, &["--upgrade-from"]);
}

/// Checks the store with a log on three nodes, which repair each other.
fn check_log(name: &str, bug: &str, options: &str) -> CommandOutput {
    let store = fs::read_to_string(Path::new(TEST_NODES).join("gossip_log.py")).unwrap();
    let folder = project(&format!("scenarios-{name}"), &[("store.py", &store)]);
    let check = "check --dialect lin-kv --claim eventual --nodes 3 --seed 1 --shrink-for 0s";
    run_line(
        &folder,
        &format!("{check} --bin 'python3 -SB store.py {bug}' {options}"),
    )
}

#[test]
fn a_log_with_two_formats_is_read_after_an_upgrade() {
    if have("python3") {
        let options =
            "--faults stop --leave-out all,cas --runs 1 --upgrade-from 'python3 -SB store.py old'";
        check_log("formats", "", options).expect(0, &["upgrade"]);
        check_log("formats", "one-format", options).expect(1, &["Lost write", "its upgrade"]);
    }
}

#[test]
fn peers_do_not_hide_the_writes_that_follow_a_torn_record() {
    if have("python3") {
        let options = "--faults partition,power-loss --leave-out cas --runs 4";
        check_log("torn", "", options).expect(0, &[]);
        check_log("torn", "keeps-torn", options).expect(1, &["Lost write", "of unsynced writes"]);
    }
}

#[test]
fn unusual_values_have_to_survive_a_restart() {
    if have("python3") {
        let options = "--faults stop --leave-out cas --runs 1";
        check_log("stored", "", options).expect(0, &[]);
        check_log("stored", "ascii-only", options).expect(1, &["Lost write"]);
    }
}

#[test]
fn input_piles_up_beyond_one_read() {
    if have("python3") {
        let options = format!("{SEARCH} --nodes 1 --faults none --runs 1");
        run(&folder("piled-up", ""), "check", "one-read", &options).expect(4, &["half a message"]);
    }
}
