//! The way in: grouped help, and commands that work as printed.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, process::Command};

use crate::support::{CommandOutput, empty_folder, run_line};

const PROGRAM: &str = env!("CARGO_BIN_EXE_sibcheck");
const FAILING: &str = "check --store faulty:last-writer-wins --seed 1";

#[test]
fn a_printed_command_works_as_printed_and_leaves_git_alone() {
    let folder = empty_folder("newcomers-printed");
    let shell = |line: &str| {
        CommandOutput::capture(Command::new("sh").args(["-c", line]).current_dir(&folder))
    };
    fs::create_dir(folder.join("node_modules")).unwrap();
    fs::hard_link(PROGRAM, folder.join("node_modules/my tool")).unwrap();
    let output = shell(&format!("'node_modules/my tool' {FAILING}")).expect(1, &[]);
    let replay = output
        .stdout
        .lines()
        .find_map(|line| line.strip_prefix("  replay "));
    shell(replay.unwrap()).expect(1, &["Dropped sibling"]);
    shell(&format!(
        "npm_command=exec 'node_modules/my tool' {FAILING}"
    ))
    .expect(1, &[" npx sibcheck replay "]);
    assert_eq!(
        fs::read_to_string(folder.join("sibcheck-results/.gitignore")).unwrap(),
        "*\n"
    );
    run_line(&folder, "--help").expect(
        0,
        &["Everyday commands:\n  check", "Other commands:\n  generate"],
    );
}

#[test]
fn a_conflict_names_only_the_flags_that_were_given() {
    let folder = empty_folder("newcomers-conflict");
    for command in ["check", "fuzz"] {
        let output = run_line(&folder, &format!("{command} --store dotted --time real"));
        let output = output.expect(2, &["--store", "--time"]);
        assert!(!output.stderr.contains("--dialect"), "{output:?}");
    }
}

#[test]
fn the_short_help_of_every_command_fits_one_screen() {
    let folder = empty_folder("newcomers-help");
    // There is a page for each command.
    run_line(&folder, "man .").expect(0, &[]);
    let pages: Vec<_> = fs::read_dir(&folder)
        .unwrap()
        .map(|page| page.unwrap().path())
        .collect();
    assert!(pages.len() > 20);
    for page in pages {
        let words = page
            .file_stem()
            .unwrap()
            .to_str()
            .unwrap()
            .splitn(3, '-')
            .skip(1);
        let output = CommandOutput::capture(
            crate::support::installed()
                .args(words)
                .arg("-h")
                .env("COLUMNS", "80"),
        );
        let help = output.expect(0, &["Usage: sibcheck"]).stdout;
        assert!(
            help.lines().count() <= 24 && help.lines().all(|line| line.chars().count() <= 80),
            "{help}"
        );
    }
}

#[test]
fn more_time_for_shrinking_is_suggested_only_if_it_ran_out() {
    let folder = empty_folder("newcomers-shrinking");
    for (limit, is_suggested) in [("1ns", true), ("0s", false), ("10m", false)] {
        let line = format!("check --store faulty:last-writer-wins --seed 1 --shrink-for {limit}");
        let report = run_line(&folder, &line).expect(1, &[]).unwrapped();
        assert_eq!(
            report.contains("raise --shrink-for"),
            is_suggested,
            "{limit}: {report}"
        );
    }
}
