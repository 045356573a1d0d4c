//! What nodes log is evidence: `--log-never`, `--log-agree` and `--log-sometimes`.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use serde_json::{Value as Json, json};
use sibcheck::testing::{Check, Dialect, Outcome, ProblemKind};

use crate::support::{
    CommandOutput, ROOT, TEST_NODES, empty_folder, for_each_parallel, has_virtual_time, have,
    run_line,
};

const OWNS: &str = r"--log-agree 'owns (?<key>\S+)'";
const STEP: &str = r"--log-agree 'step (?<key>\d+) is (?<value>.*)'";

fn bin(class: &str) -> String {
    format!("--bin 'python3 -SB {TEST_NODES}/loggers.py {class}'")
}

fn check_logger(folder: &Path, class: &str, flags: &str) -> CommandOutput {
    let usual = "--dialect echo --seed 1 --ops 20";
    let faults = if flags.contains("--faults") {
        ""
    } else {
        "--faults none"
    };
    let runs = if flags.contains("--runs") {
        ""
    } else {
        "--runs 1"
    };
    run_line(
        folder,
        &format!("check {} {usual} {faults} {runs} {flags}", bin(class)),
    )
}

fn report(output: &CommandOutput) -> Json {
    serde_json::from_str::<Json>(&output.stdout).unwrap()["stores"][0].take()
}

#[test]
fn a_pattern_passes_only_if_it_was_tested() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("logs-rows");
    let all = format!("--nodes 2 {OWNS} {STEP} --log-never panicked --log-sometimes 'step 2 '");
    check_logger(&folder, "Owners", &all).expect(0, &["4 patterns held in"]);
    check_logger(&folder, "Owners", &format!("{all} --verbose"))
        .expect(0, &["log-never 'panicked': 0 of"]);
    check_logger(&folder, "Owners", "--log-sometimes snapshot")
        .expect(3, &["log-sometimes 'snapshot': no line of stderr matched"]);
    check_logger(&folder, "Renamed", OWNS).expect(3, &["no line of stderr matched"]);
    check_logger(&folder, "LongLine", "--log-never panicked")
        .expect(3, &["a line had more than 16 MiB"]);
}

#[test]
fn a_conflict_is_shrunk_kept_and_replayed() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("logs-kept");
    let store = report(
        &check_logger(
            &folder,
            "SharedLock",
            &format!("--nodes 2 {OWNS} --format json"),
        )
        .expect(1, &[]),
    );
    let finding = &store["violation"];
    let rows = store["covers"].as_array().unwrap();
    let violation = &finding["verdict"]["log_violation"];
    assert_eq!(
        [&store["outcome"], &finding["verdict"]["outcome"]],
        ["violated"; 2]
    );
    assert_eq!(
        (&violation["key"], &finding["shrunk_operations"]),
        (&json!("shared-lock"), &json!(4))
    );
    assert_ne!(violation["lines"][0]["node"], violation["lines"][1]["node"]);
    assert!(
        rows.iter().any(|row| row["state"] == "failed"
            && row["name"].as_str().unwrap().starts_with("log-agree"))
    );

    // The lines have the times of the timeline, and stay text.
    let saved = finding["saved_in"].as_str().unwrap();
    let read = |file| fs::read_to_string(folder.join(saved).join(file)).unwrap();
    for line in violation["lines"].as_array().unwrap() {
        let micros = line["ns"].as_u64().unwrap() / 1_000;
        let start = format!(
            "{}.{:03} ms  {}",
            micros / 1_000,
            micros % 1_000,
            line["node"].as_str().unwrap()
        );
        assert!(
            read("timeline.txt")
                .lines()
                .any(|row| row.contains(&start) && row.contains("owns shared-lock")),
            "{start}"
        );
    }
    assert!(
        read("report.html").contains("<title>Conflicting log lines")
            && !read("report.html").contains("\\x07<b>")
    );
    let replay = |class, path: &str| run_line(&folder, &format!("replay {} {path}", bin(class)));
    let output = replay("SharedLock", &format!("{saved}/plan.json"))
        .expect(1, &["conflicting log lines", "owns shared-lock"]);
    assert!(!output.stdout.contains(['\x1b', '\x07']));
    let output = replay(
        "Owners",
        &format!("{saved}/plan.json --log-agree 'absent (?<key>.)'"),
    )
    .expect(0, &["absent", "was not tested: no line of stderr matched"]);
    assert_eq!(
        output.stderr.matches("was not tested").count(),
        1,
        "{output:?}"
    );

    run_line(&folder, &format!("keep {} {saved}", bin("SharedLock")))
        .expect(0, &["conflicting-log-lines-", "3 of 3"]);
    check_logger(&folder, "SharedLock", "--nodes 2").expect(1, &["this is the kept plan"]);
    for path in ["sibcheck-plans", &format!("{saved}/plan.json")] {
        replay("SharedLock", path).expect(1, &[]);
        replay("Owners", path).expect(0, &[]);
        replay("Renamed", path).expect(3, &["no longer matches"]);
        replay("Refuses", path).expect(3, &["no request succeeds"]);
    }
    run_line(
        &folder,
        &format!("keep {} {saved} --known", bin("SharedLock")),
    )
    .expect(0, &[]);
    replay("SharedLock", "sibcheck-plans").expect(0, &["known"]);
    replay("Owners", "sibcheck-plans").expect(1, &[]);
}

#[test]
fn lines_agree_across_restarts_but_a_cut_line_is_not_compared() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("logs-restarts");
    let flags = format!("{STEP} --faults crash --runs 3 --shrink-for 0s");
    check_logger(&folder, "ForgetsStep", &flags).expect(1, &["step 0 is False", "step 0 is True"]);
    check_logger(&folder, "Unfinished", &flags).expect(0, &["VALID"]);
}

#[test]
fn a_forbidden_line_outranks_the_death_that_follows() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("logs-death");
    check_logger(&folder, "Panics", "--shrink-for 0s").expect(4, &[]);
    check_logger(&folder, "Panics", "--log-never 'panicked at' --verbose").expect(
        1,
        &[
            "VIOLATED (log-never)",
            "ms: panicked at the fifth",
            "shrunk",
        ],
    );
    let junit = check_logger(
        &folder,
        "Panics",
        "--log-never 'panicked at' --shrink-for 0s --format junit",
    );
    junit.expect(1, &["<failure", "forbidden log line"]);
}

#[test]
fn no_line_of_a_long_log_is_dropped() {
    if have("python3") {
        let flags = "--log-never 'panicked at' --shrink-for 0s";
        check_logger(&empty_folder("logs-long"), "Floods 40 panic", flags)
            .expect(1, &["panicked at once"]);
    }
}

#[test]
fn the_matches_of_shards_add_up() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("logs-shards");
    let flags = "--log-sometimes owns --runs 2 --format json";
    let row = |store: Json| {
        store["covers"]
            .as_array()
            .unwrap()
            .iter()
            .find(|row| row["name"] == "log-sometimes 'owns'")
            .cloned()
            .unwrap()
    };
    for shard in 1..=2 {
        let output =
            check_logger(&folder, "Owners", &format!("{flags} --shard {shard}/2")).expect(0, &[]);
        fs::write(folder.join(format!("{shard}.json")), output.stdout).unwrap();
    }
    let merged = run_line(&folder, "merge 1.json 2.json").expect(0, &[]);
    assert_eq!(
        row(report(&merged)),
        row(report(&check_logger(&folder, "Owners", flags)))
    );
}

#[test]
fn a_bad_pattern_is_refused_with_its_place() {
    let folder = empty_folder("logs-bad");
    for (flag, words) in [
        ("--log-never '('".to_owned(), "unclosed group"),
        ("--log-never ''".to_owned(), "cannot be empty"),
        ("--log-agree leader".to_owned(), "a group named key"),
        (
            "--log-agree '(?<key>a)(?<val>b)'".to_owned(),
            "rename the group val",
        ),
        (r"--log-sometimes '\w{900}'".to_owned(), "exceeds 10 MiB"),
        (
            format!("--log-never {}", "a".repeat(1_001)),
            "at most 1000 bytes",
        ),
    ] {
        run_line(&folder, &format!("check --bin absent {flag}")).expect(2, &[words]);
    }
    run_line(&folder, "check --store dotted --log-never a").expect(2, &["--log-never"]);
    let profile = "version = 1\ncommand = 'absent'\nlog-agree = ['(?<key>a{1,2})', 'b']\n";
    fs::write(folder.join("sibcheck.toml"), profile).unwrap();
    run_line(&folder, "check").expect(2, &["sibcheck.toml: line 3", "a group named key"]);
}

#[test]
fn a_rust_test_has_the_same_rules() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("logs-rust");
    let usual = || {
        Check::new()
            .nodes(2)
            .runs(1)
            .operations(20)
            .faults([])
            .no_kept()
            .results(&folder)
    };
    let run = |check: Check, class| {
        check.program(
            ["python3", "-SB", &format!("{TEST_NODES}/loggers.py"), class],
            "echo".parse::<Dialect>().unwrap(),
        )
    };
    let owners = || usual().log_agree(r"owns (?<key>\S+)");
    run(
        owners().log_never("panicked").log_sometimes("step"),
        "Owners",
    )
    .unwrap();
    let problem = run(owners(), "SharedLock").unwrap_err();
    assert_eq!(problem.kind(), ProblemKind::Violation, "{problem}");
    let replay = || usual().replay(problem.plan().unwrap());
    assert!(
        run(replay(), "SharedLock")
            .unwrap_err()
            .to_string()
            .contains("owns shared-lock")
    );
    run(replay(), "Owners").unwrap();
    for problem in [
        run(usual().log_sometimes("snapshot"), "Owners").unwrap_err(),
        run(usual().log_never("("), "Owners").unwrap_err(),
        usual().log_never("a").history(b"").unwrap_err(),
    ] {
        assert_eq!(problem.outcome, Outcome::Unknown);
        assert!(problem.to_string().contains("log-"), "{problem}");
    }
}

#[test]
fn the_profiles_of_the_examples_pass_and_catch_their_variants() {
    if !have("python3") || !have("node") || !has_virtual_time() {
        return;
    }
    let cases = [
        ("raft", "python3", "python/raft_mistakes.py two-votes"),
        ("dotted", "node", "javascript/dvv_store_dup_dots.js"),
    ];
    for_each_parallel(&cases, |(name, interpreter, variant)| {
        let folder = empty_folder(&format!("logs-{name}"));
        let check = format!(
            "check --profile {ROOT}/examples/profiles/{name}.toml --seed 1 --ops 40 --faults partition"
        );
        run_line(&folder, &format!("{check} --runs 1")).expect(0, &["held in"]);
        let variant = format!("--bin '{interpreter} {ROOT}/examples/nodes/{variant}'");
        run_line(&folder, &format!("{check} {variant} --shrink-for 0s"))
            .expect(1, &["Conflicting log lines"]);
    });
}
