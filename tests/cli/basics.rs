//! Tests the real binary: its exit codes, messages and formats, and the files that it leaves.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    io::{Read, Write},
    path::Path,
    process::{Output, Stdio},
};

use serde_json::Value as Json;

use crate::support::{code, empty_folder, root, stderr, stdout};

fn output_of(folder: &Path, arguments: &[&str]) -> Output {
    crate::support::installed()
        .args(arguments)
        .current_dir(folder)
        .env_remove("NO_COLOR")
        .output()
        .unwrap()
}

#[test]
fn a_clean_check_reports_what_was_exercised_and_exits_with_0() {
    let folder = empty_folder("clean");
    let output = output_of(&folder, &["check", "--seed", "5", "--runs", "40"]);
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    let report = stdout(&output);
    let command = "for details: sibcheck check --seed 5 --runs 40 --verbose";
    assert!(report.lines().count() <= 6, "{report}");
    assert_eq!(report.matches("sibcheck check").count(), 1, "{report}");
    assert!(
        report.lines().last().unwrap().starts_with(command),
        "{report}"
    );
    for word in [
        "versioned: VALID (claim eventual)",
        "dotted: VALID (claim eventual)",
        "dynamo: VALID (claim quorum), 40 runs on 5 nodes",
        "raft: VALID (claim linearizable)",
    ] {
        assert!(report.contains(word), "{word:?} is missing:\n{report}");
    }
    let verbose = ["check", "--seed", "5", "--runs", "40", "--verbose"];
    let counts = stdout(&output_of(&folder, &verbose));
    for word in [
        "concurrent writes through one coordinator",
        "40 of 40: 40 valid",
        "checks by invariant",
        "not seen: dot discipline; context covers",
        " short scenarios passed",
    ] {
        assert!(counts.contains(word), "{word:?} is missing:\n{counts}");
    }
    assert!(!report.contains('\u{1b}'), "no colours into a pipe");
    assert!(
        fs::read_dir(&folder).unwrap().next().is_none(),
        "nothing is saved"
    );
}

#[test]
fn short_help_fits_a_screen_and_long_help_has_headings() {
    let folder = empty_folder("help-screen");
    let help = |flag| {
        let mut command = crate::support::installed();
        stdout(
            &command
                .args(["check", flag])
                .env("COLUMNS", "80")
                .output()
                .unwrap(),
        )
    };
    let short = help("-h");
    let long = help("--help");
    assert!(short.lines().count() <= 24, "{short}");
    assert_eq!(short.matches("\n      --").count(), 13, "{short}");
    let (common, others) = long.split_once("\nRuns:\n").unwrap();
    assert!(
        common.contains("--nodes <") && others.contains("\nWorkload:\n"),
        "{long}"
    );
    let listed = stdout(&output_of(&folder, &["stores"]));
    for store in sibcheck_stores::Store::all() {
        assert!(listed.contains(&format!("  {store} ")), "{store}");
    }
}

#[test]
fn a_violation_is_explained_saved_and_replayed() {
    let folder = empty_folder("violation");
    let check = ["check", "--seed", "1", "--store", "faulty:last-writer-wins"];
    let output = output_of(&folder, &check);
    assert_eq!(code(&output), 1);
    let report = stdout(&output);
    let first_five: Vec<_> = report
        .lines()
        .take(5)
        .flat_map(str::split_whitespace)
        .collect();
    let first_five = first_five.join(" ");
    for word in [
        "Dropped sibling: \"a\" and \"b\" were written concurrently",
        "1. at",
    ] {
        assert!(
            first_five.contains(word),
            "{word:?} is missing:\n{first_five}"
        );
    }
    let saved = "sibcheck-results/faulty-last-writer-wins-seed-1";
    assert!(report.contains(&format!("sibcheck replay {saved}/plan.json")));
    for file in [
        "plan.json",
        "original-plan.json",
        "history.jsonl",
        "verdict.json",
    ] {
        assert!(folder.join(saved).join(file).exists(), "{file}");
    }

    let replay = output_of(&folder, &["replay", &format!("{saved}/plan.json")]);
    assert_eq!(code(&replay), 1);
    assert!(
        stdout(&replay).starts_with("BAD   plan"),
        "{}",
        stdout(&replay)
    );
    assert!(
        stdout(&replay).contains("Dropped sibling: "),
        "{}",
        stdout(&replay)
    );
    let folder_replay = output_of(&folder, &["replay", saved]);
    assert_eq!(code(&folder_replay), 1);
    assert!(stdout(&folder_replay).contains("3 cases checked, 0 as expected\nhint: "));
    let verify = output_of(
        &folder,
        &["verify", "--verbose", &format!("{saved}/history.jsonl")],
    );
    assert_eq!(code(&verify), 1);
    let printed = stdout(&verify);
    assert!(
        printed.starts_with("VIOLATED (claim eventual)\n"),
        "{printed}"
    );
    assert!(
        printed.contains("violations  sibling preservation"),
        "{printed}"
    );
    let verdict = fs::read(folder.join(saved).join("verdict.json")).unwrap();
    let verdict: Json = serde_json::from_slice(&verdict).unwrap();
    assert_eq!(verdict["outcome"], "violated");

    fs::remove_dir_all(folder.join("sibcheck-results/replays")).unwrap();

    // The same finding is not saved twice, and a different one does not overwrite it.
    assert_eq!(code(&output_of(&folder, &check)), 1);
    assert_eq!(
        crate::support::results_in(folder.join("sibcheck-results"))
            .unwrap()
            .count(),
        1
    );
    fs::write(folder.join(saved).join("plan.json"), "mine").unwrap();
    assert_eq!(code(&output_of(&folder, &check)), 1);
    assert_eq!(
        crate::support::results_in(folder.join("sibcheck-results"))
            .unwrap()
            .count(),
        2
    );
    assert_eq!(
        fs::read(folder.join(saved).join("plan.json")).unwrap(),
        b"mine"
    );
}

#[test]
fn a_fixed_store_passes_the_plan_on_which_it_had_failed() {
    let folder = empty_folder("fixed");
    let found = output_of(
        &folder,
        &[
            "check",
            "--store",
            "faulty:write-quorum-short",
            "--seed",
            "1",
        ],
    );
    assert_eq!(code(&found), 1);
    let mut saved = crate::support::results_in(folder.join("sibcheck-results")).unwrap();
    let path = saved.next().unwrap().unwrap().path().join("plan.json");
    let replay = || output_of(&folder, &["replay", path.to_str().unwrap()]);
    assert_eq!(code(&replay()), 1);
    let mut plan: Json = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    plan["store"] = "dynamo".into();
    fs::write(&path, plan.to_string()).unwrap();
    let fixed = replay();
    assert_eq!(code(&fixed), 0, "{}", stdout(&fixed));
    let expected = "no violation; regular reads was tested";
    assert!(stdout(&fixed).contains(expected), "{}", stdout(&fixed));
    // Without the note of what was violated, so small a run decides nothing.
    plan.as_object_mut().unwrap().remove("violated");
    fs::write(&path, plan.to_string()).unwrap();
    assert_eq!(code(&replay()), 3);
}

#[test]
fn a_replay_says_if_it_could_not_check_what_its_plan_had_violated() {
    let folder = empty_folder("unchecked-invariant");
    let check = "check --store dotted --seed 1 --runs 1 --faults none --save-first";
    assert_eq!(
        code(&output_of(&folder, &check.split(' ').collect::<Vec<_>>())),
        0
    );
    let path = folder.join("sibcheck-results/dotted-seed-1/plan.json");
    let mut plan: Json = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    // This store makes no claim of regular reads.
    for (invariant, is_unchecked) in [("regular reads", true), ("no lost update", false)] {
        plan["violated"] = invariant.into();
        fs::write(&path, plan.to_string()).unwrap();
        let report = stdout(&output_of(&folder, &["replay", path.to_str().unwrap()]));
        let caveat = format!("could not check {invariant}");
        assert_eq!(report.contains(&caveat), is_unchecked, "{report}");
    }
}

#[test]
fn a_fault_belongs_to_the_proof_and_to_the_history() {
    let folder = empty_folder("fault");
    let store = "faulty:ack-before-durable";
    let output = output_of(&folder, &["check", "--seed", "9", "--store", store]);
    let crash = " crashed and lost what it had not synced (";
    assert!(stdout(&output).contains(crash), "{}", stdout(&output));
    let saved = "sibcheck-results/faulty-ack-before-durable-seed-9";
    let verify = output_of(&folder, &["verify", &format!("{saved}/history.jsonl")]);
    assert_eq!(code(&verify), 1);
    assert!(stdout(&verify).contains(crash), "{}", stdout(&verify));
    let verdict = fs::read(folder.join(saved).join("verdict.json")).unwrap();
    let verdict: Json = serde_json::from_slice(&verdict).unwrap();
    let timeline = verdict["violations"][0]["timeline"].as_array().unwrap();
    let mut faults = timeline.iter().filter(|moment| moment["fault"].is_object());
    assert!(
        faults.any(|moment| moment["fault"]["kind"] == "crash"),
        "{timeline:#?}"
    );
}

#[test]
fn the_printed_command_gives_the_same_run() {
    let folder = empty_folder("repeat");
    let store = "faulty:dot-from-context";
    let output = output_of(
        &folder,
        &["check", "--seed", "7", "--store", store, "--ops", "60"],
    );
    let report = stdout(&output);
    let found = stderr(&output);
    let found = found.lines().find(|line| line.contains("repeat with: "));
    let (_, command) = found.unwrap().split_once("repeat with: sibcheck ").unwrap();
    let words: Vec<_> = command.split_whitespace().collect();
    let again = stdout(&output_of(&folder, &words));
    let proof = |report: &str| report.split_once("  report  ").unwrap().0.to_owned();
    assert_eq!(proof(&report), proof(&again));
}

#[test]
fn the_first_run_is_saved_on_request_and_is_the_same_every_time() {
    let folder = empty_folder("first");
    let saved = |results: &str, seed: &str| {
        let store = ["--store", "dotted", "--runs", "3", "--save-first"];
        let check = ["check", "--seed", seed, "--results", results];
        assert_eq!(code(&output_of(&folder, &[&check[..], &store].concat())), 0);
        let history = format!("{results}/dotted-seed-{seed}/history.jsonl");
        fs::read(folder.join(history)).unwrap()
    };
    let history = saved("a", "8");
    assert_eq!(history, saved("b", "8"));
    assert_ne!(history, saved("c", "9"));
    let verify = output_of(&folder, &["verify", "a/dotted-seed-8/history.jsonl"]);
    assert_eq!(code(&verify), 0, "{}", stdout(&verify));
    let replay = output_of(&folder, &["replay", "a"]);
    assert_eq!(code(&replay), 0, "{}", stdout(&replay));
}

#[test]
fn histories_are_checked_against_any_claim_and_against_all() {
    let folder = empty_folder("claims");
    let histories = root().join("corpora/histories");
    let verify = |name: &str, flags: &[&str]| {
        let file = histories.join(name).to_str().unwrap().to_owned();
        output_of(&folder, &[&["verify", &file], flags].concat())
    };
    let causal = "causal-photo-before-the-new-rights.jsonl";
    let named = verify(causal, &["--verbose"]);
    assert_eq!(code(&named), 1);
    let report = stdout(&named);
    assert!(report.starts_with("VIOLATED (claim causal)\n"), "{report}");
    assert!(report.contains("causality (key acl)"), "{report}");
    assert!(report.contains("precedes step"), "{report}");
    let monotonic = verify(causal, &["--claim", "eventual", "--replica-monotonic"]);
    assert!(stdout(&monotonic).contains("(claim eventual, replica-monotonic)"));
    assert_eq!(code(&monotonic), 0, "{}", stdout(&monotonic));

    let all = verify(causal, &["--strongest"]);
    let report = stdout(&all);
    assert_eq!(code(&all), 0, "{report}");
    for line in [
        "holds: read-your-writes",
        "fails: causal",
        "undecided: session",
    ] {
        assert!(report.contains(line), "{report}");
    }
    let json = verify(causal, &["--strongest", "--format", "json"]);
    let json: Json = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!(
        json["strongest"]["failing"],
        serde_json::json!(["causal", "quorum"])
    );
    let verdicts = json["strongest"]["verdicts"].as_array().unwrap();
    let causal = verdicts
        .iter()
        .find(|verdict| verdict["claim"] == "causal")
        .unwrap();
    let links = causal["violations"][0]["links"].as_array().unwrap();
    assert!(
        links.iter().any(|link| link["relation"] == "program_order"),
        "{links:?}"
    );

    let both = verify(
        "two-reads-cross.jsonl",
        &["--strongest", "--claim", "session"],
    );
    assert_eq!(code(&both), 2);
    let lossy = verify("last-writer-wins-by-arrival.jsonl", &["--strongest"]);
    assert_eq!(code(&lossy), 1);
    assert!(
        stdout(&lossy).contains("fails: eventual"),
        "{}",
        stdout(&lossy)
    );
}

#[test]
fn json_reports_have_a_schema_version() {
    let folder = empty_folder("json");
    let format = ["--format", "json"];
    let check = [
        &["check", "--seed", "3", "--runs", "20", "--store", "dotted"][..],
        &format,
    ]
    .concat();
    let report: Json = serde_json::from_slice(&output_of(&folder, &check).stdout).unwrap();
    assert_eq!(
        (&report["schema_version"], &report["exit_code"]),
        (&2.into(), &0.into())
    );
    assert_eq!(report["stores"][0]["runs"]["valid"], 20);
    assert!(report["stores"][0]["situations"]["reads of two siblings"].as_u64() > Some(0));

    let check = [
        &["check", "--seed", "1", "--store", "faulty:never-supersede"][..],
        &format,
    ]
    .concat();
    let report: Json = serde_json::from_slice(&output_of(&folder, &check).stdout).unwrap();
    assert_eq!(report["exit_code"], 1);
    let violation = &report["stores"][0]["violation"]["verdict"]["violations"][0];
    assert_eq!(violation["invariant"], "dominance");
    assert!(
        violation["sentence"]
            .as_str()
            .unwrap()
            .starts_with("Superseded sibling: ")
    );
}

#[test]
fn a_check_in_which_nothing_happens_is_inconclusive() {
    let folder = empty_folder("nothing");
    let output = output_of(
        &folder,
        &["check", "--seed", "1", "--runs", "3", "--ops", "1"],
    );
    assert_eq!(code(&output), 3);
    assert!(stdout(&output).contains("UNKNOWN"), "{}", stdout(&output));
    assert!(
        stdout(&output).contains("inconclusive in 2 runs: nothing was written"),
        "{}",
        stdout(&output)
    );
}

#[test]
fn wrong_usage_is_reported_with_a_remedy_and_exits_with_2() {
    let folder = empty_folder("usage");
    for (arguments, words) in [
        (
            &["check", "--store", "riak"][..],
            &["no store \"riak\"", "sibcheck stores"][..],
        ),
        (
            &["check", "--claim", "strong"],
            &["no claim \"strong\"", "eventual"],
        ),
        (
            &["check", "--claim", "linearizable", "--nodes", "3"],
            &["contradict", "drop one"],
        ),
        (
            &["check", "--faults", "fire"],
            &["no fault \"fire\"", "partition"],
        ),
        (
            &["check", "--faults", "partition", "--nodes", "1"],
            &["two nodes"],
        ),
        (&["check", "--runs", "0"], &["--runs"]),
        (&["check", "--seed", "x"], &["--seed"]),
        (&["node"], &["--store"]),
        (&["verify"], &["<FILE>"]),
        (&["juggle"], &["juggle"]),
        (&[], &["Usage"]),
    ] {
        let output = output_of(&folder, arguments);
        assert_eq!(code(&output), 2, "{arguments:?}");
        for word in words {
            assert!(
                stderr(&output).contains(word),
                "{arguments:?}: {}",
                stderr(&output)
            );
        }
    }
}

#[test]
fn bad_files_are_reported_with_their_place() {
    let folder = empty_folder("files");
    let header = "{\"sibcheck_history\":1,\"origin\":\"a test\",\"tombstones\":\"shown\",\"operations\":2}\n";
    let op = "{\"op\":0,\"client\":\"c1\",\"node\":\"n1\",\"key\":\"x\",\"invoked_ns\":0,\"completed_ns\":5,\"status\":\"ok\",\"write\":{\"value\":1}}\n";
    let files = [
        ("empty.jsonl", String::new(), "line 1"),
        ("version.jsonl", header.replace(":1,", ":9,"), "version 9"),
        (
            "count.jsonl",
            format!("{header}{op}"),
            "announces 2 operations",
        ),
        ("cut.jsonl", format!("{header}{op}{}", &op[..40]), "line 3"),
        (
            "value.jsonl",
            format!("{header}{}", op.replace("\"value\":1", "\"value\":oops")),
            "line 2, column",
        ),
        (
            "field.jsonl",
            format!("{header}{}", op.replace("\"key\"", "\"kee\"")),
            "kee",
        ),
        (
            "plan.json",
            "{\"sibcheck_plan\": 6}".to_owned(),
            "version 6",
        ),
        (
            "cut.json",
            "{\"sibcheck_plan\": 1,\n \"origin\":".to_owned(),
            "line 2",
        ),
        ("case.txt", "IN {}\nOUT {\n".to_owned(), "line 2"),
        ("notes.md", String::new(), "unknown file type"),
    ];
    for (name, content, word) in files {
        fs::write(folder.join(name), content).unwrap();
        let command = if name.contains(".jsonl") {
            "verify"
        } else {
            "replay"
        };
        let output = output_of(&folder, &[command, name]);
        assert_eq!(code(&output), 2, "{name}: {}", stderr(&output));
        assert!(
            stderr(&output).contains(word),
            "{name}: {}",
            stderr(&output)
        );
        assert!(
            stderr(&output).contains(name),
            "{name}: {}",
            stderr(&output)
        );
    }
    for command in ["verify", "replay"] {
        let output = output_of(&folder, &[command, "not-there.jsonl"]);
        assert_eq!(code(&output), 2);
        assert!(
            stderr(&output).contains("not-there.jsonl"),
            "{}",
            stderr(&output)
        );
    }
}

#[test]
fn one_bad_file_does_not_hide_the_verdicts_of_the_others() {
    let folder = empty_folder("one-bad");
    fs::write(folder.join("a.json"), "{}").unwrap();
    let case = "IN {\"src\":\"c0\",\"dest\":\"n1\",\"body\":{\"type\":\"init\",\"msg_id\":1,\"node_id\":\"n1\",\"node_ids\":[\"n1\"]}}\nOUT {\"src\":\"n1\",\"dest\":\"c0\",\"body\":{\"type\":\"init_ok\",\"in_reply_to\":1,\"msg_id\":0}}\n";
    fs::write(folder.join("b.txt"), case).unwrap();
    let output = output_of(&folder, &["replay", "."]);
    assert_eq!(code(&output), 2);
    assert!(
        stdout(&output).contains("ok    conformance"),
        "{}",
        stdout(&output)
    );
    assert!(stderr(&output).contains("a.json"), "{}", stderr(&output));
}

#[test]
fn results_that_cannot_be_saved_are_still_reported() {
    let folder = empty_folder("unsaved");
    // The results folder is writable, but the finding's own folder cannot be created.
    let taken = folder.join("taken/faulty-never-supersede-seed-1");
    fs::create_dir_all(folder.join("taken")).unwrap();
    fs::write(&taken, "a file").unwrap();
    let check = [
        "check",
        "--seed",
        "1",
        "--store",
        "faulty:never-supersede",
        "--results",
        "taken",
    ];
    let output = output_of(&folder, &check);
    assert_eq!(code(&output), 1);
    assert!(
        stdout(&output).contains("not saved: failed to save it in taken"),
        "{}",
        stdout(&output)
    );
    assert_eq!(fs::read(&taken).unwrap(), b"a file");
}

#[test]
fn a_reader_that_goes_away_is_no_fault() {
    let folder = empty_folder("pipe");
    let mut child = crate::support::installed()
        .args(["check", "--seed", "1", "--runs", "20"])
        .current_dir(&folder)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    let errors = stderr(&output);
    assert_eq!(code(&output), 0);
    assert!(
        errors.lines().all(|line| line.starts_with("checking ")),
        "{errors}"
    );
}

#[test]
fn verify_reads_standard_input() {
    let folder = empty_folder("stdin");
    let mut child = crate::support::installed()
        .args(["verify", "-"])
        .current_dir(&folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let header = "{\"sibcheck_history\":1,\"origin\":\"a test\",\"tombstones\":\"shown\",\"operations\":0}\n";
    child
        .stdin
        .take()
        .unwrap()
        .write_all(header.as_bytes())
        .unwrap();
    let mut report = String::new();
    child
        .stdout
        .take()
        .unwrap()
        .read_to_string(&mut report)
        .unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(3));
    assert!(report.starts_with("UNKNOWN"), "{report}");
}

#[test]
fn colours_can_be_requested() {
    let folder = empty_folder("colour");
    let check = ["check", "--seed", "1", "--runs", "5", "--color", "always"];
    assert!(stdout(&output_of(&folder, &check)).contains('\u{1b}'));
}
