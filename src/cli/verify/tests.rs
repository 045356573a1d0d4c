//! The `verify` commands that the tests of efc78a7 ran still give their exit codes.
//!
//! `tests/fixtures/stored/verify/README.md` describes the records. `tests/fixtures/decided-commands.txt` lists those
//! that were refused or unknown because of a guess, and now have a verdict, or the reverse. `tests/fixtures/undecided-commands.txt` lists those that may have any.

use std::{collections::BTreeMap, fs, path::Path};

use clap::{CommandFactory, FromArgMatches};
use serde::Deserialize;
use sibcheck_base::temporary::Temporary;

use super::{Arguments, Exit, exit_for, verify_path};
use crate::property_tests::search;

const RECORDS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/stored/verify");

const UNDECIDED: &str = include_str!("../../../tests/fixtures/undecided-commands.txt");

/// The present exit code of each such command, by its place.
fn decided() -> BTreeMap<&'static str, u8> {
    let lines = include_str!("../../../tests/fixtures/decided-commands.txt").lines();
    let rows = lines.filter(|line| !line.starts_with('#'));
    rows.map(|row| row.split_once(' ').unwrap())
        .map(|(place, exit)| (place, exit.parse().unwrap()))
        .collect()
}

#[derive(Deserialize)]
struct TestRecord {
    test: String,
    commands: Vec<RecordedCommand>,
    files: BTreeMap<String, FileContent>,
}

#[derive(Deserialize)]
struct RecordedCommand {
    exit: u8,
    arguments: Vec<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum FileContent {
    Text(String),
    Stored { copy: String },
}

fn write_files(files: &BTreeMap<String, FileContent>, folder: &Path) {
    for (name, content) in files {
        let path = folder.join(name);
        if name.ends_with('/') {
            fs::create_dir_all(path).unwrap();
            continue;
        }
        let bytes = match content {
            FileContent::Text(text) => text.clone().into_bytes(),
            FileContent::Stored { copy } => fs::read(Path::new(RECORDS).join(copy)).unwrap(),
        };
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
}

/// Runs a command on the files of a folder, without printing its report.
fn run(parser: &mut clap::Command, words: &[String], folder: &Path) -> Exit {
    let matches = match parser.try_get_matches_from_mut(words) {
        Ok(matches) => matches,
        Err(error) if error.use_stderr() => return Exit::Usage,
        Err(_help) => return Exit::Holds,
    };
    let matches = matches.subcommand_matches("verify").unwrap();
    let arguments = Arguments::from_arg_matches(matches).unwrap();
    let verify = |file| exit_for(&verify_path(arguments.options(), &folder.join(file)));
    arguments
        .files
        .iter()
        .map(verify)
        .fold(Exit::Holds, Exit::and)
}

/// Replays a file of records. Quick runs take one of every `step` records.
fn assert_exit_codes(file: &str, step: usize) {
    let mut parser = crate::cli::Arguments::command().no_binary_name(true);
    let records = fs::read_to_string(Path::new(RECORDS).join(file)).unwrap();
    assert!(!records.is_empty());
    let decided = decided();
    let mut changed = Vec::new();
    for (number, line) in search::sample(step, (1..).zip(records.lines())) {
        let record: TestRecord = serde_json::from_str(line).unwrap();
        let folder = Temporary::new("test").unwrap();
        write_files(&record.files, folder.path());
        for (
            position,
            RecordedCommand {
                mut exit,
                arguments,
            },
        ) in (1..).zip(record.commands)
        {
            let place = format!("{file}:{number}:{position}");
            if let Some(verdict) = decided.get(&*place) {
                assert!(exit >= 2 || *verdict == 3, "{place} changed its verdict");
                exit = *verdict;
            }
            let actual = run(&mut parser, &arguments, folder.path()).code();
            let is_free = exit == 3 && actual <= 1 && UNDECIDED.lines().any(|line| line == place);
            if actual != exit && !is_free {
                let test = &record.test;
                changed.push(format!(
                    "{place}: {arguments:?} of {test} exits with {actual}, not {exit}"
                ));
            }
        }
    }
    assert!(changed.is_empty(), "{}", changed.join("\n"));
}

#[test]
fn recorded_commands_keep_their_exit_codes() {
    assert_exit_codes("small.jsonl", 1);
}

#[test]
fn recorded_commands_on_large_inputs_keep_their_exit_codes() {
    assert_exit_codes("large.jsonl", 11);
}
