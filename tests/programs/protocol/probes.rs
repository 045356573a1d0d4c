//! Probes read a node as runs do, and demand no more of it than it has shown.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use sibcheck_driver::driver::Deviation;

use crate::support::{self, CommandOutput, TEST_NODES, empty_folder, for_each_parallel, run_line};

fn can_run() -> bool {
    support::have("python3") && support::has_virtual_time()
}

/// The habit of `deviant.py` that has a deviation.
const fn habit_of(deviation: Deviation) -> &'static str {
    match deviation {
        Deviation::MergedLines => "merged-lines",
        Deviation::SplitLines => "split-lines",
        Deviation::NoLineEnd => "no-line-end",
        Deviation::NoEnvelope => "no-envelope",
        Deviation::NoReplyTo => "no-reply-to",
        Deviation::LooseId => "loose-id",
        Deviation::NoType => "no-type",
        Deviation::NullForEmpty => "null-for-empty",
        Deviation::LooseErrorCode => "loose-error-code",
        Deviation::ExtraField => "extra-field",
        Deviation::ForeignSender => "foreign-sender",
        Deviation::NoReceiver => "no-receiver",
        Deviation::Unsolicited => "unsolicited",
        Deviation::Repeated => "repeated",
        Deviation::EarlyTalk => "early-talk",
        Deviation::StaysAlive => "stays-alive",
        Deviation::Silence => "silence",
        // Every one of these nodes refuses to join.
        Deviation::RefusedMembership => "plain",
    }
}

/// All that the probes infer of a node with a habit: its profile without the command.
fn inferences(name: &str, (node, flags): (&str, &str), habit: &str) -> String {
    let folder = empty_folder(&format!("probes-{name}-{habit}"));
    let init = format!("init --bin 'python3 -S {TEST_NODES}/deviant.py {habit} {node}' {flags}");
    run_line(&folder, &init).expect(0, &[]);
    let profile = fs::read_to_string(folder.join("sibcheck.toml")).unwrap();
    let lines = profile.lines().filter(|line| !line.starts_with("command"));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn no_tolerated_deviation_changes_what_the_probes_infer() {
    if !can_run() {
        return;
    }
    let small = |kind: &str| format!("{TEST_NODES}/small_stores.py {kind}");
    let raft = support::root().join("examples/nodes/python/raft_kv.py");
    // Together these get every probe: of dialects, nodes, values, requests, timers, failovers, restarts and decrements.
    let failovers = "--dialect lin-kv --leave-out all --faults none";
    let nodes: [(&str, String, &str, &[&str]); 3] = [
        (
            "register",
            small("register"),
            "",
            &["nodes = 1\n", "lin-kv+delete", "faults = [\"+crash\""],
        ),
        (
            "counter",
            small("counter"),
            "",
            &["period = \"200ms\"", "pn-counter"],
        ),
        (
            "raft",
            raft.display().to_string(),
            failovers,
            &["period = \"50ms\"", "recovery = \"1"],
        ),
    ];
    for (name, node, flags, expected) in nodes {
        let node = (node.as_str(), flags);
        let plain = inferences(name, node, "none");
        assert!(expected.iter().all(|text| plain.contains(text)), "{plain}");
        let mut habits = Deviation::ALL.map(habit_of).to_vec();
        habits.retain(|habit| *habit != "plain");
        habits.push("loopback");
        if name == "register" {
            // These are attempts to replicate.
            habits.retain(|habit| !["no-receiver", "early-talk"].contains(habit));
            habits.push("slow");
        }
        for_each_parallel(&habits, |habit| {
            assert_eq!(inferences(name, node, habit), plain, "{name}, {habit}");
        });
    }
}

fn check_counter(folder: &Path, kind: &str, flags: &str) -> CommandOutput {
    let bin = format!("python3 -S {TEST_NODES}/small_stores.py {kind}");
    let search = "--seed 1 --runs 2 --ops 40 --jobs 1 --shrink-for 0s";
    run_line(folder, &format!("check --bin '{bin}' {search} {flags}"))
}

#[test]
fn a_counter_gets_negative_numbers_only_if_all_its_nodes_subtract() {
    if !can_run() {
        return;
    }
    let cases = [
        ("counter", "", true),
        ("counter", "--dialect g-counter", false),
        ("grow-only", "", false),
        ("unsigned", "", false),
    ];
    for_each_parallel(&cases, |(kind, flags, subtracts)| {
        let folder = empty_folder(&format!("probes-{kind}-{subtracts}"));
        let output = check_counter(&folder, kind, &format!("{flags} --save-first"));
        let output = output.expect(0, &[]);
        assert!(!output.stdout.contains("died"), "{output:?}");
        assert_eq!(
            output.stdout.contains("negative additions"),
            flags.is_empty(),
            "{output:?}"
        );
        let negative = "grep -r '\"delta\":-' sibcheck-results";
        support::run_script(&folder, negative).expect((!subtracts).into(), &[]);
    });
}

#[test]
fn a_failure_that_needs_negative_numbers_is_conditional() {
    if !can_run() {
        return;
    }
    let folder = empty_folder("probes-loses-minus");
    let remedies = ["--dialect pn-counter", "--dialect g-counter"];
    let output = check_counter(&folder, "loses-minus", "").expect(3, &remedies);
    let mut lines = output.stdout.lines();
    let replay = lines.find_map(|line| line.strip_prefix("  replay "));
    support::run_script(&folder, replay.unwrap()).expect(3, &["negative additions"]);
    check_counter(&folder, "loses-minus", remedies[0]).expect(1, &[]);
    check_counter(&folder, "loses-minus", remedies[1]).expect(0, &[]);
    check_counter(&folder, "loses-plus", "").expect(1, &[]);
}

#[test]
fn a_counter_that_gets_negative_numbers_keeps_its_pool() {
    if !can_run() {
        return;
    }
    let folder = empty_folder("probes-pool");
    let bin = format!("python3 -S {TEST_NODES}/small_stores.py counter");
    let fuzz = format!("fuzz --bin '{bin}' --seed 1 --runs 6 --ops 6 --jobs 1 --corpus pools");
    run_line(&folder, &format!("{fuzz} --dialect g-counter"));
    let resumed = run_line(&folder, &fuzz).stderr;
    assert!(resumed.contains("negative additions") && resumed.contains("resuming with"));
    assert!(!resumed.contains("skipping"), "{resumed}");
}
