//! A program that is only late is not accused, and one that stays wrong or silent is.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::PathBuf};

use serde_json::Value as Json;

use crate::support::{empty_folder, have, run_line};

const NODES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/nodes");
const SET: &str = "--dialect g-set --nodes 3 --time virtual --node-names n1 --seed 1";
const SMALL: &str = "--leave-out all --ops 30 --runs 1 --jobs 1";
const CUT_OFF: &str = "partition n2\nadd 7 via n1\nstep 100\nheal\n";

struct Case(PathBuf);

impl Case {
    fn new(name: &str) -> Option<Self> {
        have("python3").then(|| Self(empty_folder(&format!("late-{name}"))))
    }

    fn run(&self, command: &str, program: &str, flags: &str, code: i32) -> String {
        let line = format!("{command} --bin 'python3 -SB {NODES}/{program}' {flags}");
        let output = run_line(&self.0, &line).expect(code, &[]);
        let words = output.stdout.split_whitespace();
        let words: Vec<_> = words.chain(output.stderr.split_whitespace()).collect();
        words.join(" ")
    }

    fn replay(&self, scenario: &str, habits: &str, flags: &str, code: i32) -> String {
        fs::write(self.0.join("case.scenario"), scenario).unwrap();
        let needs_quorum = habits.contains("ignores");
        let profile = format!(
            "version = 1\nperiod = \"100ms\"\nneeds-quorum = {needs_quorum}\ncommand = \"node\""
        );
        fs::write(self.0.join("case.toml"), profile).unwrap();
        let flags = format!("{SET} --profile case.toml {flags} case.scenario");
        self.run("replay", &format!("late_set.py {habits}"), &flags, code)
    }

    fn check(&self, habits: &str, flags: &str, code: i32) -> String {
        let flags = format!("{SET} {SMALL} {flags}");
        self.run("check", &format!("late_set.py {habits}"), &flags, code)
    }

    fn saved(&self, file: &str) -> String {
        let mut folders = fs::read_dir(self.0.join("sibcheck-results")).unwrap();
        let text =
            folders.find_map(|folder| fs::read_to_string(folder.unwrap().path().join(file)).ok());
        text.unwrap()
    }

    fn saved_plan(&self) -> Json {
        serde_json::from_str(&self.saved("plan.json")).unwrap()
    }
}

#[track_caller]
fn assert_says(report: &str, phrase: &str) {
    assert!(report.contains(phrase), "no {phrase:?} in: {report}");
}

#[test]
fn nodes_get_ten_minutes_or_the_declared_time() {
    let Some(case) = Case::new("limits") else {
        return;
    };
    for habits in ["retry=11", "retry=590", "retry=1 flush=300", "service=200"] {
        case.replay(CUT_OFF, habits, "", 0);
    }
    let report = case.replay(CUT_OFF, "retry=700", "", 1);
    assert_says(&report, "the nodes had 10m without faults to catch up;");
    assert_says(&report, "--converges-within");
    case.replay(CUT_OFF, "retry=700", "--converges-within 12m", 0);
    let report = case.replay(CUT_OFF, "retry=60", "--converges-within 30s", 1);
    assert_says(&report, "the nodes had 30s");
}

#[test]
fn a_costly_wait_is_cut_short_unless_it_is_declared() {
    let Some(case) = Case::new("cost") else {
        return;
    };
    let habits = "retry=120 tick=0.01";
    assert_says(&case.replay(CUT_OFF, habits, "", 1), "had cost too much");
    case.replay(CUT_OFF, habits, "--converges-within 130s", 0);
}

#[test]
fn nodes_without_timers_are_not_awaited() {
    let Some(case) = Case::new("no-timers") else {
        return;
    };
    let report = case.replay(CUT_OFF, "", "", 1);
    assert!(!report.contains("--converges-within"), "{report}");
}

#[test]
fn a_store_that_converges_at_once_gets_no_long_wait() {
    let Some(case) = Case::new("prompt") else {
        return;
    };
    let flags = "--nodes 3 --time virtual --period 100ms --faults none --seed 1 --save-first";
    case.run(
        "check",
        "replicas.py OneWinner",
        &format!("{flags} {SMALL}"),
        0,
    );
    let history = case.saved("history.jsonl");
    let events = history
        .lines()
        .map(|line| serde_json::from_str::<Json>(line).unwrap());
    let end = events
        .filter_map(|event| event["invoked_ns"].as_u64())
        .max();
    assert!(end.unwrap() < 30_000_000_000, "{history}");
}

#[test]
fn slow_links_end_with_the_faults() {
    if let Some(case) = Case::new("latency") {
        case.check(
            "retry=1 patience=0.1",
            "--period 1s --faults none --latency 500ms",
            0,
        );
    }
}

#[test]
fn reads_that_repair_do_not_hide_a_loss_from_nodes_with_timers() {
    if let Some(case) = Case::new("repairs") {
        assert_says(&case.replay(CUT_OFF, "repairs tick=5", "", 1), "Lost write");
        case.replay(CUT_OFF, "repairs retry=100", "", 0);
    }
}

#[test]
fn the_smallest_plan_of_a_late_program_is_wrong_and_not_just_late() {
    let Some(case) = Case::new("shrinks") else {
        return;
    };
    let flags = "--period 1s --faults partition --runs 4 --shrink-for 10m";
    let flags = format!("{SET} --leave-out all --ops 30 --jobs 1 {flags}");
    let report = case.run("check", "late_set.py retry=100 forgets tick=20", &flags, 1);
    assert!(!report.contains("not shrunk"), "{report}");
    let plan = case.saved_plan();
    let values = plan["values"].as_array().unwrap();
    assert!(
        values.iter().any(|value| value.as_u64().unwrap() % 7 == 0),
        "{plan}"
    );
    assert!(plan["setup"]["needed_wait_ns"].as_u64().unwrap() > 60_000_000_000);
}

#[test]
fn a_test_keeps_the_wait_of_maelstrom() {
    let Some(case) = Case::new("maelstrom") else {
        return;
    };
    let flags = "--period 100ms --faults none --shrink-for 0s";
    case.check("retry=1 flush=60", flags, 0);
    case.check("retry=1 flush=60", &format!("{flags} --steady-for 1s"), 1);
    assert_eq!(case.saved_plan()["setup"]["has_maelstrom_wait"], true);
}

#[test]
fn a_failure_that_goes_away_today_is_conditional() {
    let Some(case) = Case::new("date") else {
        return;
    };
    let flags = "--period none --faults none --shrink-for 0s";
    assert_says(&case.check("year=2025", flags, 3), "--date now");
    assert_eq!(case.saved_plan()["setup"]["assumes"][0], "past-date");
    case.check("year=2025", &format!("{flags} --date now"), 0);
    case.check(
        "year=2025",
        &format!("{flags} --date 2023-11-14T22:13:20Z"),
        1,
    );
    case.check("year=2190", flags, 1);
    assert_says(
        &case.replay("add 1 via n1\n", "year=2025", "", 3),
        "--date now",
    );
}

#[test]
fn a_healthy_cluster_owes_a_response_unless_it_needs_a_quorum() {
    let Some(case) = Case::new("silence") else {
        return;
    };
    let flags = "--period none --faults none --shrink-for 0s --ops 90 --leave-out all --runs 1";
    let check = |more: &str, code| {
        case.run(
            "check",
            "late_set.py ignores",
            &format!("{SET} {flags} {more}"),
            code,
        )
    };
    assert_says(
        &check("", 3),
        "No response: n2 never responded to the request add",
    );
    assert_eq!(case.saved_plan()["setup"]["needs_no_quorum"], true);
    check("--recovers", 4);
    check("--recovers=false", 0);
    check("--needs-quorum", 0);

    let alone = [1, 2, 3, 4, 5, 6]
        .map(|element| format!("add {element} via n2\n"))
        .concat();
    assert_says(&case.replay(&alone, "ignores", "", 3), "n2 never responded");
    case.replay(&alone, "", "", 0);
    case.replay(&format!("partition n3\nheal\n{alone}"), "ignores", "", 0);
}

#[test]
fn a_storm_in_a_probe_is_a_finding_however_short_the_search() {
    if let Some(case) = Case::new("storm") {
        let flags =
            "--dialect g-set --nodes 3 --time lockstep --ops 3 --runs 1 --seed 1 --shrink-for 0s";
        assert_says(
            &case.run("check", "late_set.py echoes", flags, 4),
            "message storm",
        );
    }
}

#[test]
fn the_machine_accuses_no_program_that_is_correct_on_linux() {
    let Some(case) = Case::new("machine") else {
        return;
    };
    let cache = case.0.join("cache").display().to_string();
    let flags = "--dialect echo --time virtual --strict --leave-out all --faults none --runs 1 --seed 1 --writable .";
    for (habit, more) in [
        ("clock".to_owned(), "--nodes 1 --ops 10"),
        ("select".to_owned(), "--nodes 1 --ops 10"),
        ("two-writes".to_owned(), "--nodes 1 --ops 100"),
        (format!("flock {cache}"), "--nodes 3 --ops 10"),
        (format!("lockf {cache}"), "--nodes 3 --ops 10"),
    ] {
        case.run(
            "check",
            &format!("busy_machine.py {habit}"),
            &format!("{flags} {more}"),
            0,
        );
    }
}
