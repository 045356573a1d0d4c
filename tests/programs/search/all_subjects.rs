//! A store, a program and a library get the same promises from a search.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a panic fails the test"
)]

use std::{
    fs,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value as Json;

use crate::support::{
    CommandOutput, empty_folder, for_each_parallel, have, path, run_line, search,
    sibcheck_as_given, with_few_replicas,
};

/// A clock that keeps ten entries, unless it is fixed.
const CLOCK: &str = r#"
import os, time
model = "clock"
def new(): return {}
def increment(clock, actor):
    time.sleep(float(os.environ.get("DELAY", 0)))
    return {**clock, actor: clock.get(actor, 0) + 1}
def merge(a, b):
    actors = sorted({*a, *b})[: None if os.path.exists("fixed") or os.environ.get("FIXED") else 10]
    return {k: max(a.get(k, 0), b.get(k, 0)) for k in actors}
def compare(a, b):
    ahead, behind = (any(n > y.get(k, 0) for k, n in x.items()) for x, y in [(a, b), (b, a)])
    return [["equal", "before"], ["after", "concurrent"]][ahead][behind]
"#;

/// A counter with a common exception, and a rare one of the same type in the same function.
const THROWS: &str = r#"
import os
model = "counter"
duplicates = False
def new(node): return [0]
def increment(replica, amount):
    if amount == 2 and not os.path.exists("fixed"): raise ValueError("common")
    if amount > 280 and os.path.exists("rare"): raise ValueError("rare")
    replica[0] += amount
    return amount
def read(replica): return replica[0]
def apply(replica, amount): replica[0] += amount
"#;

const THROWS_IN_JAVASCRIPT: &str = r#"
export default {
  model: "counter",
  duplicates: false,
  new: () => [0],
  increment(replica, amount) {
    if (amount === 2) throw new RangeError("common");
    if (amount > 280) throw new RangeError("rare");
    replica[0] += amount;
    return amount;
  },
  read: (replica) => replica[0],
  apply: (replica, amount) => (replica[0] += amount),
};
"#;

struct SubjectFlags {
    name: &'static str,
    /// The flags of `keep` and `replay`.
    selection: &'static str,
    /// The flags of a search that fails.
    buggy: &'static str,
    /// Those of one that passes once the subject is fixed.
    correct: &'static str,
    /// Whether the file `fixed` repairs the buggy one.
    can_be_fixed: bool,
}

const SUBJECTS: [SubjectFlags; 3] = [
    SubjectFlags {
        name: "store",
        selection: "",
        buggy: "--store faulty:last-writer-wins",
        correct: "--store dotted",
        can_be_fixed: false,
    },
    SubjectFlags {
        name: "program",
        selection: "--bin 'sh node.sh'",
        buggy: "--bin 'sh node.sh' --dialect vc --nodes 1 --ops 30 --faults none --time lockstep --leave-out all",
        correct: "--bin 'sh node.sh' --dialect vc --nodes 1 --ops 30 --faults none --time lockstep --leave-out all",
        can_be_fixed: true,
    },
    SubjectFlags {
        name: "library",
        selection: "--library clock.py",
        buggy: "--library clock.py",
        correct: "--library clock.py",
        can_be_fixed: true,
    },
];

fn subjects_project(name: &str) -> PathBuf {
    let folder = empty_folder(&format!("search-{name}"));
    let node = format!(
        "ulimit -S -f unlimited\n\
         test -e \"$(dirname \"$0\")/fixed\" -o -n \"$FIXED\" && store=versioned || store=faulty:last-writer-wins\n\
         exec '{}' node --store $store\n",
        env!("CARGO_BIN_EXE_sibcheck")
    );
    // In quick runs the clock keeps two entries, so that small scripts show its bug.
    let clock =
        with_few_replicas(&CLOCK.replace("else 10", search::quick_or_full("else 2", "else 10")));
    for (file, text) in [
        ("clock.py", clock.as_str()),
        ("throws.py", THROWS),
        ("throws.mjs", THROWS_IN_JAVASCRIPT),
        ("node.sh", &node),
    ] {
        fs::write(folder.join(file), text).unwrap();
    }
    folder
}

fn for_each_subject(promise: &str, test: impl Fn(&SubjectFlags, &Path) + Sync) {
    if have("python3") {
        for_each_parallel(&SUBJECTS, |subject| {
            test(
                subject,
                &subjects_project(&format!("{promise}-{}", subject.name)),
            );
        });
    }
}

fn touch(folder: &Path, name: &str) {
    fs::write(folder.join(name), "").unwrap();
}

/// The JSON report, without what depends on the machine.
#[track_caller]
fn report(folder: &Path, line: &str, code: i32) -> Json {
    let format = if line.starts_with("merge") {
        ""
    } else {
        "--format json"
    };
    let output = run_line(folder, &format!("{line} {format}")).expect(code, &[]);
    let mut report: Json = serde_json::from_str(&output.stdout).unwrap();
    report.as_object_mut().unwrap().remove("threads");
    for work in report
        .get_mut("work")
        .and_then(Json::as_array_mut)
        .into_iter()
        .flatten()
    {
        work["elapsed_s"].take();
    }
    for store in report
        .get_mut("stores")
        .and_then(Json::as_array_mut)
        .into_iter()
        .flatten()
    {
        store
            .as_object_mut()
            .unwrap()
            .retain(|field, _| !field.ends_with("_s"));
    }
    report
}

/// The folder of a report's first finding.
fn saved(report: &Json) -> String {
    let folder = report["findings"][0]["saved_in"].as_str();
    folder
        .or(report["stores"][0]["violation"]["saved_in"].as_str())
        .unwrap()
        .to_owned()
}

fn merged(folder: &Path, line: &str, code: i32) -> Json {
    for k in 1..=3 {
        run_line(
            folder,
            &format!("{line} --shard {k}/3 --format json --output {k}.json"),
        );
    }
    report(folder, "merge 3.json 1.json 2.json", code)
}

#[test]
fn jobs_and_shards_change_no_result() {
    for_each_subject("jobs", |subject, folder| {
        for (flags, code) in [(subject.buggy, 1), (subject.correct, 0)] {
            let line = format!("check {flags} --seed 1 --runs 24 --shrink-for 0s");
            let whole = report(folder, &format!("{line} --jobs 1"), code);
            assert_eq!(report(folder, &format!("{line} --jobs 3"), code), whole);
            let mut parts = merged(folder, &line, code);
            // The command of a whole check of a library ends at its finding.
            parts["command"] = whole["command"].clone();
            // Each shard has probes of its own, and may have a finding.
            if let Some(work) = whole.get("work") {
                parts["work"] = work.clone();
            }
            assert_eq!(parts, whole);
            touch(folder, "fixed");
        }
    });
}

#[test]
fn shards_of_earlier_releases_merge() {
    let runs = search::quick_or_full(9, 30);
    for_each_subject("old", |subject, folder| {
        for command in ["check", "fuzz"] {
            let mut expected = merged(
                folder,
                &format!(
                    "{command} {} --seed 1 --runs {runs} --shrink-for 0s",
                    subject.buggy
                ),
                1,
            );
            for file in ["1.json", "2.json", "3.json"].map(|name| folder.join(name)) {
                let mut part: Json = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
                part.as_object_mut()
                    .unwrap()
                    .retain(|field, _| field != "job" && field != "kept");
                fs::write(file, part.to_string()).unwrap();
            }
            expected.get_mut("job").map(Json::take);
            assert_eq!(report(folder, "merge 3.json 1.json 2.json", 1), expected);
            run_line(folder, "merge 1.json 1.json").expect(2, &["the same shard"]);
        }
    });
}

#[test]
fn an_interrupted_check_is_not_valid() {
    for_each_subject("interrupt", |subject, folder| {
        touch(folder, "fixed");
        let line =
            shell_words::split(&format!("check {} --runs 100000000", subject.correct)).unwrap();
        let mut command =
            sibcheck_as_given(folder, &line.iter().map(String::as_str).collect::<Vec<_>>());
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        let announcement = lines.find(|line| line.as_ref().unwrap().starts_with("checking"));
        assert!(announcement.unwrap().unwrap().contains("100,000,000"));
        kill_process(Pid::from_child(&child), Signal::INT).unwrap();
        CommandOutput::new(child.wait_with_output().unwrap())
            .expect(130, &["UNKNOWN", "interrupted"]);
    });
}

#[test]
fn the_first_of_both_limits_counts() {
    for_each_subject("limits", |subject, folder| {
        touch(folder, "fixed");
        let line = format!("check {} --seed 1", subject.correct);
        run_line(folder, &format!("{line} --runs 21 --for 1h")).expect(0, &["--runs 21"]);
        let output = run_line(folder, &format!("{line} --runs 100000000 --for 0s"));
        // Only a store in this process always gets the runs that a verdict needs.
        output.expect(if subject.name == "store" { 0 } else { 3 }, &[]);
    });
}

#[test]
fn a_finding_is_reported_if_it_cannot_be_saved() {
    for_each_subject("disk", |subject, folder| {
        // Like a full disk, this limit fails every write of more than a block.
        let line = format!(
            "trap '' XFSZ; ulimit -S -f 1; exec \"$0\" check {} --seed 1 --runs 20 --shrink-for 0s",
            subject.buggy
        );
        let mut command = Command::new("sh");
        command
            .args(["-c", &line, env!("CARGO_BIN_EXE_sibcheck")])
            .env("PATH", path())
            .current_dir(folder);
        CommandOutput::capture(&mut command).expect(1, &["VIOLATED", "File too large"]);
    });
}

#[test]
fn kept_failures_run_first_in_every_format() {
    for_each_subject("kept", |subject, folder| {
        let SubjectFlags {
            selection, buggy, ..
        } = subject;
        let finding = saved(&report(
            folder,
            &format!("check {buggy} --seed 1 --runs 20"),
            1,
        ));
        run_line(
            folder,
            &format!("keep {selection} {finding} --name regression"),
        )
        .expect(0, &[]);
        run_line(folder, &format!("replay {selection} --jobs 2")).expect(1, &["regression.json"]);
        let line = format!("{buggy} --seed 5 --runs 3 --shrink-for 0s");
        for format in sibcheck_reports::FORMATS {
            run_line(folder, &format!("check {line} --format {}", format.name))
                .expect(1, &[])
                .unwrapped()
                .find("regression.json")
                .unwrap();
        }
        for command in ["check", "fuzz"] {
            let first = report(folder, &format!("{command} {line}"), 1);
            assert_eq!(first["kept"][0]["state"], "violated");
            let findings = first["findings"].as_array().or(first["stores"].as_array());
            assert_eq!(findings.unwrap().len(), 1, "{first}");
        }
        let timed = run_line(folder, &format!("check {line} --format json")).expect(1, &[]);
        let timed: Json = serde_json::from_str(&timed.stdout).unwrap();
        for store in timed["stores"].as_array().into_iter().flatten() {
            assert_eq!(store["operations_per_s"], 0.0, "{timed}");
        }
        let verbose = run_line(folder, &format!("check {line} --verbose")).expect(1, &[]);
        assert!(
            !verbose.stdout.contains("operations a second"),
            "{verbose:?}"
        );
        assert_eq!(
            merged(folder, &format!("check {line}"), 1)["kept"][0]["state"],
            "violated"
        );
        let output = run_line(folder, &format!("check {line} --no-kept"));
        assert!(!output.stdout.contains("regression.json"), "{output:?}");

        run_line(
            folder,
            &format!("keep {selection} {finding} --name regression --known"),
        )
        .expect(0, &[]);
        run_line(folder, &format!("replay {selection}")).expect(0, &["known bug"]);
        // The invariant is not excused.
        assert_eq!(
            report(folder, &format!("check {buggy} --seed 1 --runs 20"), 1)["kept"][0]["state"],
            "known"
        );
        if subject.can_be_fixed {
            touch(folder, "fixed");
            let check = format!("check {buggy} --seed 1 --runs 20");
            for line in [&check, &format!("replay {selection}")] {
                run_line(folder, line).expect(1, &["passes now", "regression.known"]);
            }
            run_line(
                folder,
                &format!("keep {selection} {finding} --name regression"),
            )
            .expect(3, &["no longer marked"]);
            run_line(folder, &check).expect(0, &["kept cases: 1 passed"]);
        }
    });
}

#[test]
fn a_kept_plan_accuses_no_program_of_what_was_not_required() {
    let folder = &subjects_project("other");
    let cluster = format!(
        "--bin '{} node --store faulty:last-writer-wins' --dialect vc --ops 30",
        env!("CARGO_BIN_EXE_sibcheck")
    );
    let found = report(
        folder,
        &format!("check {cluster} --nodes 3 --claim eventual --seed 1 --runs 4 --shrink-for 0s"),
        1,
    );
    run_line(folder, &format!("keep {}", saved(&found))).expect(0, &[]);
    touch(folder, "fixed");
    let line = format!("check {} --seed 1 --runs 8", SUBJECTS[1].correct);
    run_line(folder, &line).expect(0, &["not run, since it has more nodes"]);
    fs::write(
        folder.join("sibcheck-plans/cut.json"),
        "{\"sibcheck_plan\": 5",
    )
    .unwrap();
    run_line(folder, &line).expect(2, &["cut.json", "--no-kept"]);
}

#[test]
fn twenty_scripts_reach_every_size_at_any_speed() {
    if !have("python3") {
        return;
    }
    let folder = &subjects_project("sizes");
    fs::write(folder.join("clock.py"), CLOCK).unwrap();
    for seed in 1..=search::quick_or_full(2, 8) {
        run_line(
            folder,
            &format!("check --library clock.py --seed {seed}000 --runs 20 --shrink-for 0s"),
        )
        .expect(1, &[]);
    }
    fs::write(
        folder.join("sibcheck.toml"),
        "library = 'clock.py'\nenv.DELAY = '0.001'",
    )
    .unwrap();
    let slow = report(folder, "check --seed 1 --shrink-for 0s", 1);
    assert_eq!(
        slow["statistics"],
        report(
            folder,
            "check --library clock.py --no-profile --seed 1 --shrink-for 0s",
            1
        )["statistics"]
    );
    let line = "check --library clock.py --no-profile --seed 1";
    run_line(folder, &format!("{line} --runs 5"))
        .expect(0, &["not reached scripts with many replicas, long scripts"]);
    run_line(folder, &format!("{line} --for 0s")).expect(3, &["not reached"]);
}

#[test]
fn exceptions_are_distinguished_by_their_place() {
    for (adapter, runtime) in [("throws.py", "python3"), ("throws.mjs", "node")] {
        if have(runtime) {
            let folder = &subjects_project(&format!("exceptions-{runtime}"));
            touch(folder, "rare");
            let found = report(
                folder,
                &format!("fuzz --library {adapter} --seed 1 --runs 200"),
                4,
            );
            let findings = found["findings"].as_array().unwrap();
            let mut messages: Vec<_> = findings
                .iter()
                .map(|found| {
                    found["summary"]
                        .as_str()
                        .unwrap()
                        .split(' ')
                        .next_back()
                        .unwrap()
                })
                .collect();
            messages.sort_unstable();
            assert_eq!(messages, ["common", "rare"]);
            assert!(
                findings[0]["cause"]
                    .as_str()
                    .unwrap()
                    .contains(&format!("increment of {adapter}, line"))
            );
        }
    }
}

#[test]
fn a_known_exception_excuses_only_itself() {
    if !have("python3") {
        return;
    }
    let folder = &subjects_project("known");
    let line = "check --library throws.py --seed 1 --runs 300";
    let keep = format!(
        "keep --library throws.py --known {}",
        saved(&report(folder, line, 4))
    );
    run_line(folder, &keep).expect(0, &[]);
    // The mark outlasts an edit that moves the line.
    fs::write(folder.join("throws.py"), format!("\n\n{THROWS}")).unwrap();
    run_line(folder, line).expect(
        0,
        &[
            "known bug: ValueError in increment of throws.py",
            "ended early",
        ],
    );
    assert_eq!(merged(folder, line, 0), report(folder, line, 0));
    touch(folder, "rare");
    run_line(folder, line).expect(4, &["ValueError: rare"]);
    fs::remove_file(folder.join("rare")).unwrap();
    fs::write(
        folder.join("throws.py"),
        THROWS.replace("return [0]", "return 1 / 0"),
    )
    .unwrap();
    run_line(folder, line).expect(4, &["but is known for ValueError"]);
    run_line(folder, "replay --library throws.py").expect(4, &["ZeroDivisionError"]);
    fs::write(folder.join("throws.py"), THROWS).unwrap();
    run_line(folder, &keep.replace("throws.py --known", "clock.py"))
        .expect(2, &["for the model counter"]);
    let gone = r#"{"sibcheck_script": 1, "model": "counter", "steps": [
        {"replica": 0, "key": 0, "action": {"update": {"function": "decrement", "n": 0, "context": "current"}}}]}"#;
    fs::write(folder.join("throws.scripts/gone.json"), gone).unwrap();
    for line in [line, "replay --library throws.py"] {
        run_line(folder, line).expect(3, &["stale: step 1 calls decrement"]);
    }
    touch(folder, "fixed");
    run_line(folder, &keep).expect(2, &["does not fail"]);
}

#[test]
fn state_that_an_exception_has_damaged_gives_no_finding() {
    if have("python3") {
        let folder = &subjects_project("damaged");
        let adapter = THROWS
            .replace(
                "raise ValueError(\"common\")",
                "damage.append(1); raise ValueError()",
            )
            .replace("return replica[0]", "return replica[0] + len(damage)");
        fs::write(folder.join("throws.py"), adapter + "damage = []\n").unwrap();
        let found = report(folder, "fuzz --library throws.py --seed 1 --runs 20", 4);
        assert_eq!(found["findings"].as_array().unwrap().len(), 1);
    }
}

#[test]
fn one_profile_serves_all_subjects_from_a_subfolder() {
    if !have("python3") {
        return;
    }
    let root = subjects_project("profile");
    let folder = &root.join("src/deep");
    fs::create_dir_all(folder).unwrap();
    fs::create_dir(root.join(".git")).unwrap();
    let profile = "library = ['clock.py']\nseed = 7\nruns = 20\n\
                   [program.node]\ncommand = 'sh node.sh'\ndialects = ['vc']\nnodes = 1\nops = 30\nfaults = []\nruns = 8\n";
    fs::write(root.join("sibcheck.toml"), profile).unwrap();
    let found = report(folder, "check --shrink-for 0s", 1);
    assert_eq!(found["seed"], 7);
    let output = run_line(folder, "check --shrink-for 0s");
    let test = output
        .stdout
        .lines()
        .find_map(|line| line.trim().strip_prefix("test "))
        .unwrap();
    CommandOutput::capture(
        Command::new("sh")
            .args(["-c", test])
            .env("PATH", path())
            .current_dir(folder),
    )
    .expect(1, &["AssertionError"]);
    for result in [&found["libraries"][0], &found] {
        run_line(folder, &format!("keep {}", saved(result))).expect(0, &["kept ../../"]);
    }
    assert_eq!(
        report(folder, "replay --jobs 2", 1)["cases"]
            .as_array()
            .unwrap()
            .len(),
        2
    );
    fs::write(
        root.join("sibcheck.toml"),
        format!("env.FIXED = 'a b'\n{profile}"),
    )
    .unwrap();
    let passed = report(folder, "check", 0);
    assert_eq!(
        (
            &passed["libraries"][0]["statistics"]["scripts"],
            &passed["stores"][0]["runs"]["valid"]
        ),
        (&20.into(), &8.into())
    );
    let mut parts = merged(folder, "check", 0);
    parts["work"] = passed["work"].clone();
    assert_eq!(parts, passed);
    assert_eq!(
        report(folder, "fuzz --runs 20 --seed 1", 0)["kept"]
            .as_array()
            .unwrap()
            .len(),
        2
    );
    run_line(folder, "replay").expect(0, &["2 as expected"]);
    run_line(&root, "check --library clock.py").expect(0, &["20 scripts"]);
    // The search ends at the root of a repository.
    fs::create_dir(root.join("src/.git")).unwrap();
    run_line(folder, "check --runs 8").expect(0, &["dynamo"]);
}

#[test]
fn errors_of_a_profile_name_its_keys() {
    let folder = &subjects_project("keys");
    for (profile, flags, words) in [
        (
            "command = 'sh node.sh'\ndialects = ['vc']\nkeys = 2\ngroups = 30",
            "",
            "sibcheck.toml: `groups` 30",
        ),
        (
            "command = 'sh node.sh'\ndialects = ['vc']\nkeys = 2",
            "--groups 30",
            "--groups 30",
        ),
        (
            "command = 'no-such-cd .. && node'",
            "",
            "sibcheck.toml: command: there is no shell",
        ),
        ("command = 'A=1 node'", "", "env = { A"),
        (
            "[program]\ncommand = 'node'",
            "",
            "command stands directly in [program]",
        ),
        ("library = 'clock.py'\nenv.A = 1", "", "env: the value of A"),
        (
            "library = 'clock.py'\nseed = -1",
            "",
            "seed: expected an integer",
        ),
        (
            "library = 'clock.py'",
            "--nodes 3",
            "--nodes does not apply to a library",
        ),
    ] {
        fs::write(folder.join("sibcheck.toml"), profile).unwrap();
        run_line(folder, &format!("check {flags}")).expect(2, &[words]);
    }
}
