//! Tests what docs/guide/ci.md and cluster.md promise: shards merge, and CI gets reports that it can show.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::fs;

use crate::support::{self, empty_folder, have, recipes::shell, root, run_args};

#[test]
fn shards_of_a_library_are_merged() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("ci-library-shards");
    fs::copy(
        root().join("examples/libraries/clock.py"),
        folder.join("clock.py"),
    )
    .unwrap();
    for k in 1..=2 {
        shell(&folder, &format!("sibcheck fuzz --library clock.py --first --seed 1 --shard {k}/3 --results {k} --format json --output {k}.json")).expect(1, &[]);
    }
    shell(&folder, "sibcheck merge 1.json 2.json").expect(1, &["gave no result: 3/3", "(2 found)"]);
    shell(
        &folder,
        "sibcheck replay --library clock.py sibcheck-results",
    )
    .expect(1, &[]);
    shell(&folder, "sibcheck merge 1.json 1.json").expect(2, &["the same shard"]);
    shell(
        &folder,
        "sed s/clock.py/other.py/g 2.json >3.json; sibcheck merge 1.json 3.json",
    )
    .expect(2, &["another subject"]);
    shell(
        &folder,
        "for _ in 1 2; do sibcheck keep --library clock.py 1/*; done",
    )
    .expect(0, &["kept before"]);
}

#[test]
fn a_missing_shard_is_no_success() {
    let folder = empty_folder("ci-missing-shard");
    shell(&folder, "for k in 1 2; do sibcheck fuzz --store dotted --runs 200 --seed 1 --shard $k/2 --results $k --format json --output $k.json; done").expect(0, &[]);
    shell(&folder, "sibcheck merge 1.json").expect(3, &["gave no result"]);
    shell(&folder, "sibcheck merge 1.json 2.json").expect(0, &[]);
    let plans = |results: &str| {
        shell(
            &folder,
            &format!("find {results} -type f -printf '%P\\n' | sort -u"),
        )
        .stdout
    };
    assert_eq!(plans("sibcheck-results/corpus"), plans("1/corpus 2/corpus"));
    assert_ne!(plans("sibcheck-results/corpus"), plans("1/corpus"));
    shell(&folder, "sibcheck fuzz --store dotted --runs 1 --ops 1 --faults crash,loss,pause --seed 1 --shard 2/2 --no-feedback --format json --output 2.json").expect(3, &[]);
    shell(&folder, "sibcheck merge 1.json 2.json").expect(3, &["shard 2/2 was inconclusive"]);
}

#[test]
fn a_violation_is_an_annotation_and_a_row_with_its_proof() {
    let folder = empty_folder("ci-formats");
    let report_of = |store: &str, format: &str| {
        let words = [
            "check", "--seed", "1", "--runs", "300", "--store", store, "--format", format,
        ];
        run_args(&folder, &words).stdout
    };
    let annotation = report_of("faulty:last-writer-wins", "github");
    assert!(annotation.starts_with("::error title=faulty%3Alast-writer-wins%3A VIOLATED::"));
    assert!(
        annotation.contains("%0A") && annotation.lines().count() == 1,
        "{annotation}"
    );
    assert!(report_of("dotted", "github").starts_with("sibcheck: dotted: valid; claim eventual"));

    let page = report_of("faulty:last-writer-wins", "markdown");
    for part in [
        "| ` faulty:last-writer-wins ` | VIOLATED | ` ",
        "```text\n",
        "  1. at ",
        "repeat with: ",
    ] {
        assert!(page.contains(part), "{part} is missing in {page}");
    }
    assert!(!report_of("dotted", "markdown").contains("```"));
}

#[test]
fn shells_and_man_get_what_they_need() {
    let folder = empty_folder("ci-installed");
    for shell in ["bash", "zsh", "fish"] {
        let output = run_args(&folder, &["completions", shell]);
        assert!(
            output.expect(0, &[]).stdout.contains("replica-monotonic"),
            "{shell}"
        );
    }
    run_args(&folder, &["man", "man1"]).expect(0, &[]);
    let page = fs::read_to_string(folder.join("man1/sibcheck-check.1")).unwrap();
    assert!(page.contains("replica\\-monotonic"), "{page}");
}

#[test]
fn junit_counts_skipped_tests_and_assertions() {
    let xml = support::run_line(
        &empty_folder("ci-junit-counts"),
        "check --store dotted --seed 1 --runs 9 --format junit",
    )
    .expect(0, &[])
    .stdout;
    let report = quick_junit::Report::deserialize_from_str(&xml).unwrap();
    let suite = &report.test_suites[0];
    let root = xml.lines().find(|line| line.starts_with("<testsuites "));
    let skipped = format!(" skipped=\"{}\"", suite.skipped);
    assert!(root.unwrap().contains(&skipped), "{xml}");
    let case = &suite.test_cases[0];
    let (name, checks) = (case.name.as_str(), case.assertions.unwrap());
    let property = format!("name=\"checks of {name}\" value=\"{checks}\"");
    assert!(xml.contains(&property), "{xml}");
}

/// As in `junit-10.xsd` of Jenkins's xUnit plugin.
#[test]
fn strict_junit_has_only_attributes_that_jenkins_allows() {
    let xml = support::run_line(
        &empty_folder("ci-junit"),
        "check --store dotted --seed 1 --runs 9 --format junit-strict",
    )
    .expect(0, &["checks of no thin air"])
    .stdout;
    for (tag, allowed) in [
        ("<testsuites ", "name tests failures errors"),
        ("<testsuite ", "name tests skipped errors failures time"),
        ("<testcase ", "name classname"),
    ] {
        let line = xml.split(tag).nth(1).unwrap().lines().next().unwrap();
        let names: String = line
            .split('"')
            .step_by(2)
            .filter_map(|name| name.strip_suffix('='))
            .collect();
        assert_eq!(names, allowed);
    }
}

#[test]
fn rotating_samples_take_every_case_and_are_never_empty() {
    let samples = |step| {
        [6, 7, 8].map(|rotation| {
            crate::support::search::rotated_sample(rotation, step, vec!['a', 'b', 'c'])
        })
    };
    assert_eq!(samples(2).map(String::from_iter), ["ac", "b", "ac"]);
    assert_eq!(samples(5).map(String::from_iter), ["a", "b", "c"]);
}
