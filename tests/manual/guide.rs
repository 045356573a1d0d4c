//! Tests that the guide is up to date: its table comes from the code, its output is what the
//! program prints, and its command lines are valid.
//!
//! `SIBCHECK_REGENERATE=1 cargo test --test all guide::` updates the blocks.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use sibcheck_driver::driver::{Deviation, Treatment};
use sibcheck_simulator::simulation::FaultName;

use crate::support::{empty_folder, root};

fn guide(page: &str) -> PathBuf {
    root().join(format!("docs/guide/{page}.md"))
}

fn output_of(folder: &Path, arguments: &[String]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_sibcheck"))
        .args(arguments)
        .current_dir(folder)
        .output()
        .unwrap()
}

#[test]
fn every_fault_stands_in_the_guide_and_in_the_help() {
    let guide = fs::read_to_string(root().join("docs/reference/faults.md")).unwrap();
    let help = output_of(root(), &["check".to_owned(), "--help".to_owned()]);
    let help = String::from_utf8(help.stdout).unwrap();
    for fault in FaultName::ALL {
        let name = fault.name();
        assert!(
            guide.contains(&format!("| `{name}` |")),
            "the guide lacks {name}"
        );
        let words = help.split([' ', ',', '.', ';', '\n']);
        assert!(
            words.into_iter().any(|word| word == name),
            "the help lacks {name}"
        );
    }
}

#[test]
fn the_manual_names_every_flag_of_the_everyday_commands() {
    let pages = crate::support::manual().into_iter();
    let pages = pages.filter(|page| !page.parent().unwrap().ends_with("development"));
    let text: String = pages
        .map(|page| fs::read_to_string(page).unwrap())
        .collect();
    let is_gap = |letter: char| !letter.is_ascii_alphanumeric() && letter != '-';
    let words: Vec<_> = text.split(is_gap).collect();
    let mut missing = Vec::new();
    for command in ["check", "fuzz", "verify", "keep", "replay"] {
        let help = output_of(root(), &[command.to_owned(), "--help".to_owned()]);
        let help = String::from_utf8(help.stdout).unwrap();
        let flags: Vec<_> = help
            .split(is_gap)
            .filter(|word| word.starts_with("--"))
            .collect();
        assert!(flags.len() > 5, "{help}");
        missing.extend(
            flags
                .into_iter()
                .filter(|flag| !words.contains(flag))
                .map(str::to_owned),
        );
    }
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn the_table_of_what_is_tolerated_is_the_codes() {
    let mut table =
        "| what a program does | what to do | `--strict` | `sibcheck test` |\n| --- | --- | --- | --- |\n".to_owned();
    for deviation in Deviation::ALL {
        let strict = if deviation.fails_when_strict() {
            "fails"
        } else {
            "counted"
        };
        let in_test = match deviation.in_maelstrom() {
            Treatment::Counted => "counted",
            Treatment::Lost => "lost",
            Treatment::Fails => "fails",
        };
        table += &[
            "| ",
            deviation.name(),
            " | ",
            &deviation.remedy().replace('|', "\\|"),
            " | ",
            strict,
            " | ",
            in_test,
            " |\n",
        ]
        .concat();
    }
    crate::support::blocks::compare(
        &guide("troubleshooting"),
        "deviations",
        &table,
        |is, should| is == should,
    );
}

/// A folder with the files that the guide's commands name.
fn folder_with_examples(name: &str) -> PathBuf {
    let folder = empty_folder(&format!("guide-{name}"));
    for name in ["examples", "corpora"] {
        std::os::unix::fs::symlink(root().join(name), folder.join(name)).unwrap();
    }
    folder
}

/// Every command can be parsed: if an unknown flag is added, the error is about that flag.
#[test]
fn the_commands_in_the_guide_are_understood() {
    let text = fs::read_to_string(guide("first-check")).unwrap();
    let folder = folder_with_examples("commands");
    let commands: Vec<&str> = text
        .split("```sh\n")
        .skip(1)
        .filter_map(|rest| rest.split("```").next())
        .flat_map(str::lines)
        .filter_map(|line| line.strip_prefix("sibcheck "))
        .collect();
    assert!(commands.len() >= 8, "{commands:#?}");
    for command in commands {
        let mut words = shell_words::split(command).unwrap();
        for file in words.iter().filter(|word| word.starts_with("corpora/")) {
            assert!(root().join(file).exists(), "{file}");
        }
        words.push("--no-such-flag".to_owned());
        let output = output_of(&folder, &words);
        let errors = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{command}: {errors}");
        let complaint = "unexpected argument '--no-such-flag'";
        assert!(errors.contains(complaint), "{command}: {errors}");
        words.pop();
        // The rest of the command must be valid, too, so `--help` succeeds without the unknown
        // flag.
        words.push("--help".to_owned());
        assert!(output_of(&folder, &words).status.success(), "{command}");
    }
}

#[test]
fn the_examples_of_histories_are_quoted_whole_and_get_their_verdicts() {
    let text = fs::read_to_string(guide("histories")).unwrap();
    let blocks = text
        .split("```sh\n")
        .filter_map(|rest| rest.split("```").next());
    let commands: Vec<_> = blocks
        .filter(|block| block.starts_with("sibcheck verify examples/"))
        .collect();
    let codes = [1, 0, 0, 0, 1, 1];
    assert_eq!(commands.len(), codes.len());
    for (command, code) in commands.into_iter().zip(codes) {
        let words = shell_words::split(command).unwrap();
        for file in words.iter().filter(|word| word.contains("examples/")) {
            let content = fs::read_to_string(root().join(file.trim_start_matches('@'))).unwrap();
            assert!(text.contains(&content), "{file}");
        }
        if !command.contains(".py") || crate::support::have("python3") {
            crate::support::CommandOutput::new(output_of(root(), &words[1..])).expect(code, &[]);
        }
    }
}
