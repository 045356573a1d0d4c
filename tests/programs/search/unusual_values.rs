//! Tests unusual keys and values: the kinds that a program does not accept are detected and left out, and
//! confusing two of them is a violation.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{fs, ops::Range, path::PathBuf, process::Output};

use serde_json::Value as Json;
use sibcheck::workloads::Dialect;
use sibcheck_campaign::Purpose;
use sibcheck_checkers::Outcome;
use sibcheck_driver::{driver::Program, program_under_test::ProgramUnderTest};
use sibcheck_simulator::plans::{DataKinds, SeededChoices, Shape, generate};

use crate::support::{for_each_parallel, have, python, sibcheck};

/// Checks `tests/fixtures/nodes/picky_store.py`, which gets these flags.
fn check_picky_store(test: &str, flags: &str, arguments: &[&str]) -> Output {
    let name = format!("vocabulary-{test}");
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::create_dir_all(&folder).unwrap();
    let node = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/nodes/picky_store.py"
    );
    let bin = format!("python3 '{node}' {flags}");
    let check = [&["check", "--bin", &bin], arguments].concat();
    sibcheck(&folder, &check).output().unwrap()
}

fn report(output: &Output) -> Json {
    serde_json::from_slice(&output.stdout).unwrap()
}

/// A report with its lines joined.
fn unwrapped(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn values_that_are_lost_for_their_size_are_found_with_or_without_the_flag() {
    if !have("python3") {
        return;
    }
    for size in [None, Some("100000")] {
        let arguments = size.map_or(vec![], |size| vec!["--big-values", size]);
        let rest = [
            "--seed",
            "1",
            "--runs",
            "3",
            "--shrink-for",
            "0s",
            "--format",
            "json",
        ];
        let output = check_picky_store("big", "--forget-big", &[&arguments[..], &rest].concat());
        assert_eq!(output.status.code(), Some(1), "{}", unwrapped(&output));
        let command = report(&output)["command"].as_str().unwrap().to_owned();
        assert_eq!(command.contains("--big-values 100000"), size.is_some());
    }
}

#[test]
fn what_was_refused_or_cut_off_is_reported() {
    let brief = [
        "--seed",
        "1",
        "--runs",
        "2",
        "--shrink-for",
        "1s",
        "--leave-out",
        "all",
    ];
    let big = [&brief[..], &["--big-values", "20000"]].concat();
    let refused = "it refused every write, the first with";
    for_each_parallel(
        &[
            (
                "--refuse-all",
                &brief[..],
                3,
                &[refused, "the disk is full"][..],
            ),
            (
                "--refuse-big",
                &big[..],
                3,
                &["big values: every write of one was refused"],
            ),
            (
                "--cut-big",
                &big[..],
                1,
                &["It is only the beginning of what c"],
            ),
        ],
        |(flag, arguments, code, words)| {
            if !have("python3") {
                return;
            }
            let output = check_picky_store(&format!("refused{flag}"), flag, arguments);
            let report = unwrapped(&output);
            assert_eq!(output.status.code(), Some(*code), "{flag}: {report}");
            for word in *words {
                assert!(report.contains(word), "{flag}: {word:?} is not in {report}");
            }
        },
    );
}

/// The served cluster binds each context to its key; the simple stores cannot tell whose it is.
#[test]
fn a_context_of_another_key_replaces_nothing() {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("vocabulary-contexts");
    fs::create_dir_all(&folder).unwrap();
    let dynamo = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/dialects/dynamo.toml");
    for (store, dialect, flag, code) in [
        ("dynamo", dynamo, true, Some(0)),
        ("dotted", "dvv", true, Some(1)),
        ("dotted", "dvv", false, Some(0)),
    ] {
        let bin = format!("'{}' node --store {store}", env!("CARGO_BIN_EXE_sibcheck"));
        let mut check = vec!["check", "--bin", &bin, "--seed", "1", "--runs", "4"];
        check.extend([
            "--all-faults-at-once",
            "--faults",
            "none",
            "--leave-out",
            "all",
        ]);
        check.extend(["--nodes", "1", "--format", "json", "--dialect", dialect]);
        check.extend(["--shrink-for", "0s"]);
        check.extend(flag.then_some("--mix-contexts"));
        let output = sibcheck(&folder, &check).output().unwrap();
        assert_eq!(
            output.status.code(),
            code,
            "{store}: {}",
            unwrapped(&output)
        );
        let report = report(&output);
        let situations = &report["stores"][0]["situations"];
        let passed = situations["writes with the context of another key"].as_u64();
        assert_eq!(
            passed.is_some_and(|passed| passed > 0),
            flag,
            "{situations}"
        );
        assert_eq!(
            report["command"]
                .as_str()
                .unwrap()
                .contains("--mix-contexts"),
            flag
        );
    }
}

#[test]
fn what_a_program_does_not_take_is_reported_and_not_drawn() {
    if !have("python3") {
        return;
    }
    let long = "--response-timeout-ms";
    for (flag, kind, how) in [
        ("--refuse-empty", "empty-keys", "write: error 12"),
        ("--drop-nulls", "nulls", "was not returned"),
        ("--hang-on-paths", "path-keys", "got no response"),
    ] {
        let arguments = [
            "--seed", "1", "--runs", "6", "--format", "json", long, "200",
        ];
        let output = check_picky_store(flag, flag, &arguments);
        assert_eq!(output.status.code(), Some(0), "{flag}");
        let store = &report(&output)["stores"][0];
        let not_taken = store["program"]["not_taken"].as_object().unwrap();
        assert_eq!(not_taken.len(), 1, "{flag}: {not_taken:?}");
        assert_eq!(not_taken[kind], how, "{flag}");
        assert_eq!(store["left_out"], kind);
    }
    let output = check_picky_store(
        "floats",
        "--round-floats",
        &["--seed", "1", "--runs", "3", "--verbose"],
    );
    let text = unwrapped(&output);
    for expected in [
        "fractions: returned 1.5 as 1",
        "whole-floats: returned 1.0 as 1",
    ] {
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn a_store_that_takes_texts_must_take_all_of_them() {
    if !have("python3") {
        return;
    }
    let brief = ["--seed", "1", "--runs", "1", "--shrink-for", "0s"];
    for (flag, code, words) in [
        ("--die-on-long", 4, "--leave-out long-texts"),
        ("--normalise-values", 1, "--leave-out unicode-texts"),
    ] {
        let output = check_picky_store(&format!("texts{flag}"), flag, &brief);
        let text = unwrapped(&output);
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(text.contains(words), "{text}");
    }
}

#[test]
fn the_printed_command_draws_the_same_without_finding_out_again() {
    if !have("python3") {
        return;
    }
    let arguments = ["--seed", "5", "--runs", "12", "--format", "json"];
    let first = report(&check_picky_store(
        "again",
        "--drop-nulls --refuse-empty",
        &arguments,
    ));
    let command = first["command"].as_str().unwrap();
    assert!(
        command.contains(" --leave-out empty-keys,nulls"),
        "{command}"
    );
    let words = shell_words::split(command).unwrap();
    let again = sibcheck(env!("CARGO_TARGET_TMPDIR").as_ref(), &[])
        .args(&words[1..])
        .args(["--format", "json"])
        .output()
        .unwrap();
    let again = report(&again);
    for what in [
        "messages",
        "situations",
        "exercised",
        "left_out",
        "operations",
    ] {
        assert_eq!(again["stores"][0][what], first["stores"][0][what], "{what}");
    }
    assert_eq!(
        again["stores"][0]["program"]["not_taken"],
        serde_json::json!({})
    );
}

/// The first seed in the range whose run on one node violates its claim.
fn first_violation(name: &str, flag: &str, seeds: Range<u64>, left_out: DataKinds) -> Option<u64> {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let node = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/nodes/picky_store.py"
    );
    let argv = python(node, &[flag]);
    let subject = ProgramUnderTest::new(Program::new(argv, Dialect::Vc, folder));
    let shape = Shape {
        faults: Vec::new(),
        left_out,
        ..Shape::of_program(Dialect::Vc, 1)
    };
    seeds.into_iter().find(|seed| {
        let plan = generate(&shape, &mut SeededChoices::new(*seed), String::new());
        let run = subject.run(&plan, Purpose::Search).unwrap().run;
        run.history.verdict().outcome == Outcome::Violated
    })
}

/// With plain keys and values all of these nodes pass. With unusual ones each is caught.
#[test]
fn what_a_program_confuses_is_a_violation() {
    if !have("python3") {
        return;
    }
    let flags = [
        "--equal-numbers",
        "--fold-case",
        "--normalise-keys",
        "--trim",
        "--cut-keys",
        "--same-prefix",
    ];
    for_each_parallel(&flags, |flag| {
        let name = format!("vocabulary-confused{flag}");
        let found = first_violation(&name, flag, 1..81, DataKinds::NONE);
        println!("{flag}: {found:?}");
        assert!(found.is_some(), "{flag}");
        let plain = first_violation(&name, flag, 1..4, DataKinds::ALL);
        assert_eq!(plain, None, "{flag} with plain keys and values");
    });
}

#[test]
fn evidence_shows_what_was_confused_and_nothing_else_that_is_odd() {
    if !have("python3") {
        return;
    }
    let output = check_picky_store(
        "evidence",
        "--normalise-keys",
        &[
            "--seed",
            "1",
            "--runs",
            "60",
            "--faults",
            "none",
            "--verbose",
        ],
    );
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(text.contains(r#"(key "\u212b")"#), "{text}");
    assert!(text.contains("wrote it to key"), "{text}");
    // Shrinking has made the values plain again, since the failure did not need unusual ones.
    let evidence = text.lines().filter(|line| line.contains(": write "));
    for line in evidence {
        assert!(line.contains(": write \"v"), "{line}");
    }
}
