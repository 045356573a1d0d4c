//! Tests that printed commands can be pasted: a shell that runs one gets the same verdict, even if
//! names of programs and folders contain quotes and dollars.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]
#![cfg(unix)]

use std::{
    env, fs,
    path::Path,
    process::{Command, Output},
};

use serde_json::Value as Json;

use crate::support::{self, empty_folder};

/// A name that a shell would split and expand without quotes.
const NAME: &str = "a 'b' \"c\" $(touch acted) `touch acted` $HOME & ; # é";

/// Runs a printed command with a shell, in the same folder.
fn paste(folder: &Path, command: &str) -> Output {
    let program = Path::new(env!("CARGO_BIN_EXE_sibcheck"));
    let mut path = vec![program.parent().unwrap().to_owned()];
    path.extend(env::split_paths(&support::path()));
    Command::new("sh")
        .args(["-c", command])
        .env("PATH", env::join_paths(path).unwrap())
        .current_dir(folder)
        .output()
        .unwrap()
}

/// The rest of the line after these words.
fn behind<'r>(report: &'r str, words: &str) -> &'r str {
    let found = report.lines().find_map(|line| line.split_once(words));
    let Some((_, command)) = found else {
        panic!("{words:?} is missing:\n{report}");
    };
    command
}

/// Runs all commands in the reports of a violation, for people and for programs, and checks that each shows the
/// same finding.
fn assert_repeats(folder: &Path, arguments: &[&str]) {
    let report = &stdout_of(folder, arguments);
    let json = stdout_of(folder, &[arguments, &["--format", "json"]].concat());
    let json: Json = serde_json::from_str(&json).unwrap();
    let name = report.lines().nth(1).and_then(|line| line.split_once(':'));
    assert!(
        report.contains("VIOLATED"),
        "nothing is violated:\n{report}"
    );
    let Some((name, _)) = name else {
        panic!("nothing is violated:\n{report}");
    };
    assert!(
        !report.contains("repeat with"),
        "one command is enough: {report}"
    );
    for command in [
        json["command"].as_str().unwrap(),
        json["stores"][0]["violation"]["command"].as_str().unwrap(),
        behind(report, "  replay      "),
    ] {
        let again = paste(folder, command);
        let output = support::stdout(&again);
        assert_eq!(again.status.code(), Some(1), "{command}: {again:?}");
        assert!(output.contains(name), "{command}: {output}");
    }
    assert!(!folder.join("acted").exists(), "{report}");
}

fn stdout_of(folder: &Path, arguments: &[&str]) -> String {
    let mut command = support::sibcheck(folder, arguments);
    support::stdout(&command.env("COLUMNS", "100").output().unwrap())
}

#[test]
fn commands_of_a_store_can_be_pasted() {
    let folder = empty_folder("commands-store");
    let store = "faulty:last-writer-wins";
    let arguments = [
        "check",
        "--seed",
        "1",
        "--store",
        store,
        "--runs",
        "50",
        "--results",
        NAME,
    ];
    assert_repeats(&folder, &arguments);
    assert!(folder.join(NAME).is_dir());
}

#[test]
#[cfg(target_os = "linux")]
fn commands_of_a_program_can_be_pasted() {
    if !support::have("python3") {
        return;
    }
    let folder = empty_folder("commands-program");
    let node = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/nodes/gossip_store.py"
    );
    fs::copy(node, folder.join(format!("{NAME}.py"))).unwrap();
    let name = format!("{NAME}.py");
    let bin = format!("python3 {} --bug lww", shell_words::quote(&name));
    let arguments = [
        "check",
        "--bin",
        &bin,
        "--dialect",
        "vc",
        "--seed",
        "1",
        "--runs",
        "2",
        "--ops",
        "8",
        "--keys",
        "1",
        "--faults",
        "none",
        "--results",
        NAME,
        "--shrink-for",
        "1s",
        "--leave-out",
        "all",
    ];
    assert_repeats(&folder, &arguments);
}

/// Runs every command that a text prints, and those that these print in turn if they keep a case. Returns their subcommands.
fn paste_all(folder: &Path, text: &str) -> Vec<String> {
    let mut subcommands = Vec::new();
    for line in text.lines() {
        let starts = ["  sibcheck ", ": sibcheck "].map(|start| line.find(start));
        let Some(command) = starts
            .into_iter()
            .flatten()
            .map(|at| &line[at + 2..])
            .next()
        else {
            continue;
        };
        let output = paste(folder, command);
        assert!(
            matches!(output.status.code(), Some(0 | 1 | 4)),
            "{command}: {output:?}"
        );
        assert!(
            !support::stderr(&output).contains("not replayed"),
            "{command}: {output:?}"
        );
        let subcommand = command.split(' ').nth(1).unwrap();
        subcommands.push(subcommand.to_owned());
        if subcommand == "keep" {
            subcommands.extend(paste_all(folder, &support::stdout(&output)));
        }
    }
    subcommands
}

#[test]
#[cfg(target_os = "linux")]
fn every_printed_command_runs_whatever_starts_the_program() {
    if !support::have("python3") {
        return;
    }
    let start = "--env LANG=C --writable . --startup-timeout 20s --node-names node --date 2030-01-31 --max-down 1 --log-never panic";
    let search =
        "--dialect lin-kv --nodes 1 --leave-out all,cas --seed 1 --ops 20 --runs 2 --shrink-for 0s";
    let finding = ["replay", "keep", "replay"];
    let cases: [(&str, &str, &[&str]); 4] = [
        ("", "--faults none", &["check"]),
        ("--bug=forgets", "--faults none", &finding),
        ("--bug=dies", "--faults none", &finding),
        (
            "renamed.log",
            "--faults upgrade --upgrade-from 'python3 -S store.py'",
            &finding,
        ),
    ];
    support::for_each_parallel(&cases, |(arguments, faults, expected)| {
        let store = include_str!("../../fixtures/nodes/wanderer.py");
        let folder = support::project(&format!("commands{arguments}"), &[("store.py", store)]);
        let check =
            format!("check --bin 'python3 -S store.py {arguments}' {start} {search} {faults}");
        let report = support::run_line(&folder, &check);
        assert_eq!(paste_all(&folder, &report.stdout), *expected, "{report:?}");
    });
}
