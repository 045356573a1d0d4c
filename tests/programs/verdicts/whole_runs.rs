//! All that a program does is checked: in probes, in the step of recovery, at its exit, and in runs that serve nothing.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::path::Path;

use crate::support::{TEST_NODES, empty_folder, has_virtual_time, have, run_line};

const PLAIN: &str = "--dialect lin-kv --leave-out all,cas --ops 20";
const RESTARTS: &str = "--faults crash --runs 2 --period 3s";

fn can_run() -> bool {
    have("python3") && has_virtual_time()
}

fn program(class: &str) -> String {
    format!("--bin 'python3 -SB {TEST_NODES}/moods.py {class}'")
}

/// Checks a class on one node, and returns the report.
fn check(folder: &Path, class: &str, flags: &str, code: i32, texts: &[&str]) -> String {
    let line = format!(
        "check {} --seed 1 --nodes 1 --time virtual --shrink-for 0s {flags}",
        program(class)
    );
    run_line(folder, &line).expect(code, texts).stdout
}

/// Replays the plan that a report names.
fn replay(folder: &Path, report: &str, class: &str, code: i32, text: &str) {
    let mut words = report.split_whitespace();
    let plan = words.find(|word| word.ends_with("plan.json")).unwrap();
    run_line(folder, &format!("replay {} {plan}", program(class))).expect(code, &[text]);
}

#[test]
fn the_step_of_recovery_is_checked_like_the_rest_of_its_run() {
    if !can_run() {
        return;
    }
    let folder = empty_folder("whole-runs-recovery");
    let flags = format!("{PLAIN} {RESTARTS} --log-never Traceback");
    for (class, code, text) in [
        ("DropsLastWrite", 1, "Stale read"),
        ("DiesAtLastWrite", 4, "the lease has expired"),
        ("LogsAtLastWrite", 1, "Forbidden log line"),
    ] {
        let report = check(&folder, class, &flags, code, &[text]);
        replay(&folder, &report, class, code, text);
    }
    check(&folder, "Synced", &flags, 0, &[]);
    let declined = format!("{flags} --recovers=false");
    check(&folder, "DropsLastWrite", &declined, 0, &[]);

    // A set may lag, so a read that misses a write violates nothing.
    let flags = format!("--dialect g-set --leave-out all --ops 20 {RESTARTS}");
    check(&folder, "SetDropsLastWrite", &flags, 3, &["No recovery"]);
    check(&folder, "Set", &flags, 0, &[]);
}

#[test]
fn a_line_at_the_exit_counts() {
    if !can_run() {
        return;
    }
    let folder = empty_folder("whole-runs-exit");
    let flags = format!("{PLAIN} --runs 1 --log-never Traceback");
    let report = check(&folder, "LogsAtExit", &flags, 1, &["the last flush failed"]);
    replay(&folder, &report, "LogsAtExit", 1, "the last flush failed");
    check(&folder, "Registers", &flags, 0, &[]);
}

#[test]
fn a_run_that_serves_nothing_is_a_conditional_finding_if_others_serve() {
    if !can_run() {
        return;
    }
    let folder = empty_folder("whole-runs-service");
    let flags = format!("{PLAIN} --runs 12");
    let seed_of_finding = |jobs: u32| {
        let flags = format!("{flags} --jobs {jobs}");
        let texts = ["No service", "--recovers=false"];
        let report = check(&folder, "MayNeverStart", &flags, 3, &texts);
        replay(&folder, &report, "MayNeverStart", 3, "no service");
        let plan = report
            .split_whitespace()
            .find(|word| word.ends_with("plan.json"));
        let seed = plan.unwrap().split_once("seed-").unwrap().1;
        seed.split(['-', '/']).next().unwrap().to_owned()
    };
    assert_eq!(seed_of_finding(1), seed_of_finding(4));
    let demanded = format!("{flags} --recovers");
    check(&folder, "MayNeverStart", &demanded, 4, &["No service"]);
    check(&folder, "MayStartLate", &demanded, 0, &[]);
    let report = check(&folder, "NeverStarts", &demanded, 3, &[]);
    assert!(!report.contains("No service"), "{report}");
}

#[test]
fn a_check_with_mostly_inconclusive_runs_is_unknown() {
    if !can_run() {
        return;
    }
    let folder = empty_folder("whole-runs-inconclusive");
    let flags = format!("{PLAIN} --runs 12 --recovers=false");
    let texts = ["most runs were inconclusive; in"];
    check(&folder, "SeldomStarts", &flags, 3, &texts);
    check(&folder, "MayNeverStart", &flags, 0, &["inconclusive"]);
}

#[test]
fn a_lone_node_has_to_respond_to_the_requests_that_it_supports() {
    if !can_run() {
        return;
    }
    let folder = empty_folder("whole-runs-responses");
    let flags = format!("{PLAIN} --runs 2");
    let report = check(&folder, "SkipsSomeWrites", &flags, 3, &["No response"]);
    replay(&folder, &report, "SkipsSomeWrites", 3, "no response");
    let demanded = format!("{flags} --recovers");
    check(
        &folder,
        "SkipsSomeWrites",
        &demanded,
        4,
        &["the request write"],
    );
    let declined = format!("{flags} --recovers=false");
    check(&folder, "SkipsSomeWrites", &declined, 0, &[]);
    check(&folder, "DelaysSomeWrites", &flags, 0, &[]);
    let with_cas = "--dialect lin-kv --leave-out all --ops 20 --runs 2";
    check(&folder, "IgnoresUnknown", with_cas, 0, &[]);
}

#[test]
fn a_forbidden_line_in_a_probe_counts_unless_something_unsupported_caused_it() {
    if !can_run() {
        return;
    }
    let folder = empty_folder("whole-runs-probes");
    let flags = "--runs 2 --log-never Traceback";
    check(&folder, "ThrowsOnEmptyText", flags, 1, &["out of range"]);
    for class in ["RefusesEmptyText", "ThrowsOnTexts", "LogsUnknown"] {
        check(&folder, class, flags, 0, &[]);
    }
}
