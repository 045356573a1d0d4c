//! Tests the formats of reports: each can be chosen for every report, and none reports an invalid result as
//! valid.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::fs;

use crate::support::{empty_folder, have, root, run_args, search};
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus};
use sibcheck_reports::FORMATS;

#[test]
fn every_format_is_named_wherever_there_is_a_report() {
    let folder = empty_folder("formats-help");
    let readme = fs::read_to_string(root().join("README.md")).unwrap();
    for format in FORMATS {
        for command in ["check", "conform", "replay", "verify"] {
            let help = run_args(&folder, &[command, "--help"]).stdout;
            let row = format!("- {}:", format.name);
            assert!(help.contains(&row), "{command}: {help}");
        }
        assert!(
            readme.contains(&format!("`{}`", format.name)),
            "README.md does not name the format {}",
            format.name
        );
    }
}

/// The test cases of a `JUnit` report, and whether all passed or were skipped.
fn cases(xml: &str) -> (Vec<TestCase>, bool) {
    let report = Report::deserialize_from_str(xml).unwrap_or_else(|error| panic!("{error}: {xml}"));
    let suites = report.test_suites.iter();
    let cases: Vec<TestCase> = suites.flat_map(|suite| suite.test_cases.clone()).collect();
    let good = cases
        .iter()
        .all(|case| !matches!(case.status, TestCaseStatus::NonSuccess { .. }));
    assert_eq!(good, report.failures + report.errors == 0);
    assert_eq!(report.tests, cases.len());
    (cases, good)
}

fn names(cases: &[TestCase], wanted: NonSuccessKind) -> Vec<&str> {
    let wrong = cases.iter().filter(|case| match &case.status {
        TestCaseStatus::NonSuccess { kind, .. } => *kind == wanted,
        _ => false,
    });
    wrong.map(|case| case.name.as_str()).collect()
}

#[test]
fn a_junit_report_of_a_history_is_good_only_with_exit_code_0() {
    let folder = empty_folder("formats-histories");
    let mut good = 0;
    let mut bad = 0;
    for case in search::sample(
        3,
        sibcheck::corpus::find(&root().join("corpora/histories")).unwrap(),
    ) {
        let file = case.path.to_str().unwrap();
        for flags in [
            &[][..],
            &["--strongest"],
            &["--claim", "causal"],
            &["--claim", "linearizable"],
        ] {
            let words = [&["verify", "--format", "junit", file][..], flags].concat();
            let output = run_args(&folder, &words);
            let (cases, passed) = cases(&output.stdout);
            assert!(!cases.is_empty());
            assert_eq!(passed, output.code == Some(0), "{words:?}: {output:?}");
            let failed = names(&cases, NonSuccessKind::Failure);
            assert_eq!(failed.is_empty(), output.code != Some(1), "{words:?}");
            *(if passed { &mut good } else { &mut bad }) += 1;
        }
    }
    assert!(good > 30 && bad > 30, "{good} good, {bad} bad");
}

/// The parts that shrinking removed may have violated other invariants as well, so these must not pass.
#[test]
fn nothing_passes_beside_a_violation_in_a_junit_report() {
    let folder = empty_folder("formats-violated");
    let words = "check --store faulty:reconcile-one-parent --seed 3 --runs 200 --format junit";
    let words: Vec<&str> = words.split(' ').collect();
    let (cases, _) = cases(&run_args(&folder, &words).stdout);
    let passed = |case: &&TestCase| matches!(case.status, TestCaseStatus::Success { .. });
    assert_eq!(cases.iter().filter(passed).count(), 0, "{cases:?}");
}

#[test]
fn a_case_that_is_not_checked_does_not_pass_in_a_junit_report() {
    let folder = empty_folder("formats-unjudged");
    let case = [
        "STORE none",
        r#"IN  {"src":"c1","dest":"n1","body":{"type":"x"}}"#,
        r#"OUT {"src":"n1","dest":"c1","body":{"type":"x_ok"}}"#,
    ];
    let case = case.join("\n") + "\n";
    fs::write(folder.join("case.txt"), case).unwrap();
    let output = run_args(&folder, &["replay", "case.txt", "--format", "junit"]);
    let (cases, _) = cases(&output.stdout);
    assert_eq!(cases.len(), 1, "{output:?}");
    let status = &cases[0].status;
    assert!(
        matches!(status, TestCaseStatus::Skipped { .. }),
        "{output:?}"
    );
}

#[test]
fn a_junit_report_of_a_check_is_good_only_with_exit_code_0() {
    let folder = empty_folder("formats-checks");
    for (words, code, failure, error) in [
        ("check --runs 40 --seed 5", 0, None, None),
        (
            "check --runs 40 --seed 5 --store faulty:last-writer-wins",
            1,
            Some("no lost update"),
            None,
        ),
        ("check --runs 3 --seed 1 --ops 1", 3, None, Some("decided")),
        (
            "check --runs 20 --seed 1 --faults clock --store dotted",
            3,
            None,
            Some("exercised"),
        ),
        ("check --nonsense", 2, None, Some("command")),
        ("replay nowhere.json", 2, None, Some("nowhere.json")),
        ("verify nowhere.jsonl", 2, None, Some("readable")),
    ] {
        let words: Vec<&str> = words.split(' ').chain(["--format", "junit"]).collect();
        let output = run_args(&folder, &words);
        assert_eq!(output.code, Some(code), "{words:?}: {output:?}");
        let (cases, good) = cases(&output.stdout);
        assert_eq!(good, code == 0, "{words:?}: {output:?}");
        for (kind, expected) in [
            (NonSuccessKind::Failure, failure),
            (NonSuccessKind::Error, error),
        ] {
            let found = names(&cases, kind);
            match expected {
                Some(name) => assert!(
                    found.iter().any(|found| found.starts_with(name)),
                    "{words:?}: {found:?}"
                ),
                None => assert!(found.is_empty(), "{words:?}: {found:?}"),
            }
        }
    }
}

#[test]
fn a_junit_report_has_saved_cases_and_demands() {
    let folder = empty_folder("formats-cases");
    let plans = root().join("corpora/plans");
    let replayed = run_args(
        &folder,
        &["replay", plans.to_str().unwrap(), "--format", "junit"],
    );
    assert_eq!(replayed.code, Some(0), "{replayed:?}");
    let (replayed, good) = cases(&replayed.stdout);
    assert!(good && replayed.len() > 5);
    if !have("python3") {
        return;
    }
    let nodes = root().join("examples/nodes/python");
    for (node, code) in [("vc_store.py", 0), ("vc_store_lossy.py", 1)] {
        let bin = format!("python3 {}/{node}", nodes.to_str().unwrap());
        let output = run_args(&folder, &["conform", "--bin", &bin, "--format", "junit"]);
        assert_eq!(output.code, Some(code), "{output:?}");
        let (cases, good) = cases(&output.stdout);
        assert_eq!(good, code == 0);
        assert!(cases.len() > 3, "{cases:?}");
    }
}
