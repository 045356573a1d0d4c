//! Tests the printed reports. Each file in `tests/fixtures/reports/` has a command, its input after `<`, and its
//! output on a terminal of 80 columns. `env NAME=VALUE` before it sets a variable, such as another number of columns.
//!
//! `SIBCHECK_REGENERATE=1 cargo test --test all reports::terminal::` updates the output.

#![cfg(unix)]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{env, fmt::Write, fs, path::PathBuf};

use crate::support::{bugs::measured_bugs, root, search};

const COLUMNS: usize = 80;

/// The output of a command on a terminal of 80 columns, and its exit code.
fn printed(name: &str, command: &str, input: &str) -> String {
    printed_with(name, command, input, &[])
}

/// The same with these environment variables.
fn printed_with(name: &str, command: &str, input: &str, variables: &[(&str, &str)]) -> String {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("reports-{name}"));
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    let words = shell_words::split(command).unwrap();
    let (program, arguments) = words.split_first().unwrap();
    assert_eq!(program, "sibcheck");
    let corpora = root().join("corpora");
    std::os::unix::fs::symlink(corpora, folder.join("corpora")).unwrap();
    fs::write(folder.join("input"), input).unwrap();
    let output = crate::support::installed()
        .args(arguments)
        .current_dir(&folder)
        .env("COLUMNS", COLUMNS.to_string())
        .env("LC_ALL", "C.UTF-8")
        .envs(variables.iter().copied())
        .stdin(fs::File::open(folder.join("input")).unwrap())
        .output()
        .unwrap();
    let code = output.status.code().unwrap();
    format!(
        "{}exit code {code}\n",
        String::from_utf8(output.stdout).unwrap()
    )
}

#[test]
fn reports_are_printed_as_saved() {
    let folder = root().join("tests/fixtures/reports");
    let mut files: Vec<PathBuf> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.sort();
    assert!(files.len() >= 4, "{files:?}");
    let mut wrong = String::new();
    for file in files {
        let text = fs::read_to_string(&file).unwrap();
        let (head, saved) = text.split_once("----\n").unwrap();
        let command = head
            .lines()
            .find_map(|line| line.strip_prefix("$ "))
            .unwrap();
        let input = head.lines().filter_map(|line| line.strip_prefix("< "));
        let input = input.collect::<Vec<_>>().join("\n");
        let name = file.file_stem().unwrap().to_str().unwrap();
        let variables = head.lines().filter_map(|line| line.strip_prefix("env "));
        let variables: Vec<_> = variables.map(|set| set.split_once('=').unwrap()).collect();
        let now = printed_with(name, command, &input, &variables);
        if now == saved {
            continue;
        }
        if env::var_os("SIBCHECK_REGENERATE").is_some() {
            fs::write(&file, format!("{head}----\n{now}")).unwrap();
        } else {
            writeln!(wrong, "{} should be:\n{now}", file.display()).unwrap();
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// The number of terminal lines that a text takes.
fn height(text: &str) -> usize {
    let lines = text.lines().map(|line| line.chars().count());
    lines.map(|width| width.div_ceil(COLUMNS).max(1)).sum()
}

#[test]
fn a_proof_of_few_operations_fits_the_screen_with_its_outcome_and_its_place() {
    for store in measured_bugs()
        .step_by(3)
        .take(search::quick_or_full(4, usize::MAX))
    {
        // Shrinking ends by itself, so the proof does not depend on the machine's speed.
        let command = format!("sibcheck check --store {store} --seed 4 --shrink-for 1h");
        let report = printed(&store.to_string().replace(':', "-"), &command, "");
        let (proof, _) = report.split_once("exit code 1").unwrap();
        assert!(height(proof) <= 20, "{proof}");
        assert!(
            proof.contains("  report      sibcheck-results/faulty-"),
            "{proof}"
        );
        // Text that users copy is not wrapped.
        let whole = |line: &&str| line.contains(" sibcheck ") || line.contains("report.html");
        for line in report.lines().filter(|line| !whole(line)) {
            assert!(line.chars().count() <= COLUMNS, "{line}");
        }
    }
}

#[test]
fn a_clean_check_is_reported_in_six_lines() {
    for store in ["versioned", "dotted"] {
        let command = format!("sibcheck check --store {store} --seed 5 --runs 40");
        let report = printed(store, &command, "");
        let text = report.strip_suffix("exit code 0\n").unwrap();
        assert!(height(text) <= 6, "{text}");
        assert!(text.contains("--verbose"), "{text}");
    }
}
