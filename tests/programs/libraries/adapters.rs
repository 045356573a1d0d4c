//! `--library` with adapters in Python, JavaScript and Go.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::Value as Json;

use crate::support::{
    CommandOutput, compiled, empty_folder, have, path, project, run_line, search,
};

const PYTHON: &str = r#"
import os
model, policy = "set", "add-wins"
def new(node): return set()
def add(replica, element): print("noise"); os.write(1, b"noise"); replica.add(element)
def read(replica): return replica
def state(replica): return replica
def merge(replica, state):
    if replica and state - replica: BUG
    replica |= state
"#;

const JAVASCRIPT: &str = r#"export default {
  model: "set", new: () => new Set(), read: (replica) => replica, state: async (replica) => replica,
  add(replica, element) { console.log("noise"); replica.add(element); },
  merge(replica, state) {
    if (replica.size && [...state].some((element) => !replica.has(element))) { BUG }
    state.forEach((element) => replica.add(element));
  },
};"#;

pub(crate) fn adapter_project(name: &str, file: &str, source: &str) -> PathBuf {
    project(&format!("adapters-{name}"), &[(file, source)])
}

/// Runs the command in a row of a report.
pub(crate) fn follow(folder: &Path, output: &CommandOutput, label: &str) -> CommandOutput {
    let line = output
        .stdout
        .lines()
        .find_map(|line| line.trim().strip_prefix(label))
        .unwrap()
        .trim();
    match line.strip_prefix("sibcheck ") {
        Some(line) => run_line(folder, line),
        None => CommandOutput::capture(
            Command::new("sh")
                .args(["-c", line])
                .env("PATH", path())
                .current_dir(folder),
        ),
    }
}

#[test]
fn the_printed_commands_fail_until_the_bug_is_fixed() {
    for (interpreter, file, source, bug, code, words) in search::sample(
        3,
        [
            (
                "python3",
                "my set.py",
                PYTHON,
                "return",
                1,
                "AssertionError",
            ),
            (
                "python3",
                "set.py",
                PYTHON,
                "raise KeyError(7)",
                4,
                "KeyError: 7",
            ),
            (
                "node",
                "my set.mjs",
                JAVASCRIPT,
                "return",
                1,
                "ERR_ASSERTION",
            ),
            (
                "node",
                "set.mjs",
                JAVASCRIPT,
                "throw new RangeError('seven')",
                4,
                "seven",
            ),
        ],
    ) {
        if !have(interpreter) {
            continue;
        }
        let (library, adapter) = match interpreter {
            "node" => (
                "library.mjs",
                "import library from './library.mjs';\nexport default library;",
            ),
            _ => ("library.py", "from library import *"),
        };
        let folder = adapter_project("commands", library, &source.replace("BUG", bug));
        fs::write(folder.join(file), adapter).unwrap();
        let output = run_line(
            &folder,
            &format!("check --library '{file}' --seed 1 --runs 200"),
        )
        .expect(code, &[" 3. n"]);
        assert!(!output.stdout.contains("noise"), "{output:?}");
        follow(&folder, &output, "test ").expect(1, &[words]);
        follow(&folder, &output, "replay ").expect(code, &[" 3. n"]);
        let kept = follow(&folder, &output, "keep ").expect(0, &[]);
        follow(&folder, &kept, "run all kept scripts with:").expect(code, &[]);
        run_line(&folder, "replay sibcheck-results").expect(2, &["add --library"]);
        fs::write(folder.join(library), source.replace("BUG", "0")).unwrap();
        follow(&folder, &output, "test ").expect(0, &[]);
        follow(&folder, &kept, "run all kept scripts with:").expect(0, &[]);
        run_line(
            &folder,
            &format!("fuzz --library '{file}' --seed 1 --runs 300"),
        )
        .expect(0, &["VALID", "remove, apply"]);
    }
}

#[test]
fn a_hang_and_a_crash_show_their_place() {
    for (interpreter, file, source, words) in [
        (
            "python3",
            "a.py",
            PYTHON.replace("BUG", "__import__('time').sleep(999)"),
            ["Hang", "merge(n"],
        ),
        (
            "python3",
            "a.py",
            PYTHON.replace("BUG", "os.abort()"),
            ["Crash", "line 9 in merge"],
        ),
        (
            "node",
            "a.mjs",
            JAVASCRIPT.replace("BUG", "for (;;);"),
            ["Hang", "merge(n"],
        ),
    ] {
        if have(interpreter) {
            let line = format!(
                "check --library {file} --seed 1 --jobs 1 --call-timeout 1s --shrink-for 0s"
            );
            run_line(&adapter_project("hang", file, &source), &line).expect(4, &words);
        }
    }
}

#[test]
fn mistakes_in_an_adapter_are_no_findings() {
    if !have("python3") {
        return;
    }
    for (more, code, words) in [
        ("del merge", 2, "merge(replica, state) changes"),
        ("del model", 2, "add model ="),
        ("delivery = 'fifo'", 2, "`causal`"),
        (
            "def read(replica): return 7",
            2,
            "read returned 7, but read(replica) returns the list",
        ),
        ("def add(replica): pass", 2, "add(replica, element)"),
        ("def new(node): pass", 2, "returned None"),
        ("import no_such_module", 2, "ModuleNotFoundError"),
        ("duplicate = False", 0, "did you mean duplicates?"),
        (
            "def read(replica): return [*replica] * 2",
            1,
            "Duplicate element",
        ),
        ("max_replicas = 1", 3, "concurrent"),
    ] {
        let folder = adapter_project("mistakes", "a.py", &(PYTHON.replace("BUG", "pass") + more));
        run_line(&folder, "check --library a.py --seed 1 --runs 20").expect(code, &[words]);
    }
    let folder = adapter_project(
        "closure",
        "a.mjs",
        &JAVASCRIPT.replace(
            "async (replica) => replica",
            "(replica) => ({ all: () => replica })",
        ),
    );
    if have("node") {
        run_line(&folder, "check --library a.mjs --seed 1").expect(2, &["copy(value)"]);
    }
    run_line(&folder, "check --library a.py").expect(2, &["init --library"]);
    run_line(&folder, "check --library a.py --nodes 3").expect(2, &["--nodes"]);
}

#[test]
#[ignore = "long; quick: all_subjects::jobs_and_shards_change_no_result"]
fn shards_jobs_and_formats_agree() {
    if !have("python3") {
        return;
    }
    for (bug, code, words) in [("pass", 0, "60 scripts"), ("return", 1, "3. n")] {
        let folder = adapter_project("shards", "a.py", &PYTHON.replace("BUG", bug));
        let check = "check --library a.py --seed 1 --runs 60";
        let json = |line: &str| {
            serde_json::from_str::<Json>(&run_line(&folder, line).expect(code, &[]).stdout).unwrap()
        };
        let whole = json(&format!("{check} --jobs 1 --format json"));
        for part in 1..=2 {
            run_line(
                &folder,
                &format!("{check} --jobs 3 --shard {part}/2 --format json --output {part}.json"),
            );
        }
        let merged = json("merge 2.json 1.json");
        for field in ["statistics", "findings", "exit_code"] {
            assert_eq!(merged[field], whole[field]);
        }
        for format in ["html", "junit", "markdown", "github"] {
            let output =
                run_line(&folder, &format!("{check} --format {format}")).expect(code, &[words]);
            assert_eq!(
                output.stdout.contains(">replica</text>"),
                format == "html" && code == 1
            );
        }
    }
}

#[test]
fn fuzz_keeps_a_second_bug_of_the_same_kind() {
    if !have("python3") {
        return;
    }
    let source = format!("{PYTHON}def remove(replica, element): pass\n");
    let folder = adapter_project("variants", "a.py", &source.replace("BUG", "return"));
    let output = run_line(&folder, "fuzz --library a.py --seed 1 --runs 1000 --jobs 1")
        .expect(1, &["variants"]);
    follow(&folder, &output, "replay ").expect(1, &["must be present", "must be absent"]);
    run_line(
        &folder,
        "replay --library a.py --shrink sibcheck-results/a-seed-1/variant-1.json",
    )
    .expect(1, &["script.json"]);
}

#[test]
fn templates_load_and_are_not_overwritten() {
    let folder = empty_folder("adapters-init");
    for (interpreter, extension, step) in [
        ("python3", "py", 1),
        ("node", "mjs", 2),
        ("go", "go", 6),
        ("javac", "java", 6),
    ] {
        let models = [
            "clock",
            "process-clock",
            "siblings",
            "map",
            "text",
            "opaque",
        ];
        for model in search::sample(step, models)
            .into_iter()
            .filter(|_| have(interpreter))
        {
            let file = format!("{}.{extension}", model.replace('-', "_"));
            let init = format!("init --library {file} --model {model}");
            run_line(&folder, &init).expect(0, &[]);
            run_line(&folder, &init).expect(2, &["--force"]);
            run_line(
                &folder,
                &format!("check --library {file} --jobs 1 --shrink-for 0s"),
            )
            .expect(2, &["fill in the adapter"]);
        }
    }
}

#[test]
fn a_host_in_go_is_checked() {
    let source = include_str!("../../../examples/libraries/host.go");
    for (condition, code) in [
        ("counter > a[actor]", 0),
        ("counter > 0", 1),
        ("1/(counter-2) < 9", 4),
    ] {
        let folder = adapter_project(
            "go",
            "host.go",
            &source.replace("counter > a[actor]", condition),
        );
        if compiled(
            "go",
            &[
                "build".into(),
                "-o".into(),
                folder.join("host"),
                folder.join("host.go"),
            ],
        ) {
            run_line(&folder, "check --library host --seed 1 --runs 100").expect(code, &[]);
        }
    }
}
