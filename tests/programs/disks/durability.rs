//! A store that means to be durable is tested for it, by plans that do not heal what they break.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::support::{self, CommandOutput, ROOT, TEST_NODES, empty_folder, have, run_line, search};

const PLAIN: &str = "--dialect lin-kv --nodes 1 --leave-out all,cas";
const BRIEF: &str = "check --seed 1 --runs 1 --ops 30 --shrink-for 0s";
const LONGER: &str = "check --seed 1 --runs 4 --ops 100 --shrink-for 0s";

fn run_on_journal(command: &str, class: &str, options: &str) -> CommandOutput {
    let folder = empty_folder(&format!("durability-{class}"));
    run_line(
        &folder,
        &format!("{command} --bin 'python3 -SB {TEST_NODES}/journals.py {class}' {options}"),
    )
}

#[test]
fn a_store_that_syncs_and_forgets_has_one_conditional_finding() {
    if !have("python3") {
        return;
    }
    for (class, options) in [
        ("IgnoresJournal", PLAIN),
        ("IgnoresSynchronousJournal", PLAIN),
        ("SyncsEmptyJournal", PLAIN),
        ("CannotRestart", PLAIN),
        ("SetIgnoresJournal", "--dialect g-set --nodes 1"),
    ] {
        let output = run_on_journal(BRIEF, class, options).expect(
            3,
            &["needs the fault stop", "--faults -stop,-crash,-power-loss"],
        );
        assert_eq!(
            output.stdout.matches("fails only under").count(),
            1,
            "{output:?}"
        );
    }
    run_on_journal("init", "IgnoresJournal", PLAIN)
        .expect(0, &["TODO: add \"+crash\"", "TODO: add \"+power-loss\""]);
    run_on_journal(
        "fuzz --seed 1 --runs 4 --ops 30 --shrink-for 0s",
        "IgnoresJournal",
        PLAIN,
    )
    .expect(3, &["persists its state"]);
    run_on_journal(BRIEF, "IgnoresJournal", &format!("{PLAIN} --faults none")).expect(0, &[]);
}

#[test]
fn a_store_that_never_syncs_fails_until_power_losses_are_declined() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("durability-declined");
    let node = format!("--bin 'python3 -SB {TEST_NODES}/journals.py Lazy'");
    let check = |flags: &str| run_line(&folder, &format!("{BRIEF} {node} {PLAIN} {flags}"));
    let output = check("").expect(
        3,
        &[
            "--faults +power-loss",
            "--faults -power-loss",
            "other runs passed",
        ],
    );
    assert!(!output.stdout.contains("VALID"), "{output:?}");
    let mut lines = output.stdout.lines();
    let replay = lines
        .find_map(|line| line.strip_prefix("  replay      sibcheck "))
        .unwrap();
    for (flags, code) in [
        ("", 3),
        ("--faults +power-loss", 1),
        ("--faults -power-loss", 0),
        ("--faults crash", 2),
    ] {
        run_line(&folder, &format!("{replay} {flags}")).expect(code, &[]);
    }
    check("--faults +power-loss").expect(1, &[]);
    check("--faults +pause,-power-loss --verbose").expect(
        0,
        &[
            "not requested power-loss: it was declined",
            "pauses",
            "crashes",
        ],
    );
    check("--faults +crash,-crash").expect(2, &["both added and declined"]);
    // Its writes survive the power loss of a probe, in which a sync takes no time.
    run_on_journal(LONGER, "SyncsAfterResponse", PLAIN).expect(1, &["power-loss"]);
}

#[test]
fn a_file_that_is_read_at_a_restart_brings_restarts_and_a_log_does_not() {
    if !have("python3") {
        return;
    }
    let set = "--dialect g-set --nodes 1";
    for (class, options) in [
        ("LoadsNothing", PLAIN),
        ("DiesWhileLoading", PLAIN),
        ("SetLoadsNothing", set),
    ] {
        run_on_journal(BRIEF, class, options).expect(3, &["needs the fault stop"]);
        run_on_journal(
            BRIEF,
            class,
            &format!("{options} --faults -stop,crash,power-loss"),
        )
        .expect(0, &[]);
    }
    for (class, options) in [
        ("OnlyLogs", PLAIN),
        ("SyncsOnlyStderr", PLAIN),
        ("SetOnlyLogs", set),
    ] {
        run_on_journal(BRIEF, class, &format!("{options} --verbose")).expect(
            0,
            &["does not apply crash, stop, power-loss: no file that changes"],
        );
    }
}

#[test]
fn a_stale_read_of_a_probe_is_reported() {
    if have("python3") {
        let check = format!(
            "{BRIEF} --bin 'python3 {ROOT}/examples/nodes/python/vc_store.py' --dialect vc --nodes 3 --faults none"
        );
        let folder = empty_folder("durability-quorum");
        run_line(&folder, &check).expect(
            0,
            &["a trial run had a stale read; to forbid that: --claim quorum"],
        );
        assert!(
            !run_line(&folder, &format!("{check} --claim eventual"))
                .expect(0, &[])
                .stdout
                .contains("a probe saw")
        );
    }
}

#[test]
fn old_keys_and_long_values_show_a_damaged_file() {
    if have("python3") {
        let options = "--dialect lin-kv --nodes 1";
        let crashes = format!("{PLAIN} --faults crash");
        let cases: [(_, _, _, &[&str], &[&str]); 2] = [
            ("OverwritesSnapshot", crashes.as_str(), 1, &[], &[]),
            (
                "TrustsTail",
                options,
                4,
                &["power-loss"],
                &["--faults crash,stop,power-loss"],
            ),
        ];
        for (class, options, code, words, words_of_control) in search::sample(2, cases) {
            run_on_journal(LONGER, class, options).expect(code, words);
            run_on_journal(LONGER, "Synced", options).expect(0, words_of_control);
        }
        run_on_journal(BRIEF, "Set", "--dialect g-set --nodes 1")
            .expect(0, &["crash, stop, power-loss"]);
    }
}

#[test]
fn a_restart_without_a_write_shows_what_was_never_sent() {
    if have("python3") {
        let options =
            "--dialect lin-kv --claim eventual --nodes 3 --leave-out all,cas --faults crash";
        for (class, code) in [("SilentAfterStart", 1), ("GossipsChanges", 0)] {
            run_on_journal(LONGER, class, options).expect(code, &[]);
        }
    }
}

#[test]
fn crashes_of_a_served_store_lose_nothing_in_virtual_time() {
    if !support::has_virtual_time() {
        return;
    }
    let folder = support::empty_folder("durable-virtual");
    let bin = format!("{} node --store dynamo", env!("CARGO_BIN_EXE_sibcheck"));
    let check = |bin: &str, expected: i32| {
        let words = ["check", "--bin", bin, "--dialect", "dvv", "--nodes", "3"];
        let more = [
            "--faults",
            "crash",
            "--time",
            "virtual",
            "--runs",
            "2",
            "--leave-out",
            "all",
            "--seed",
            "1",
        ];
        let claim = [
            "--claim",
            "quorum",
            "--shrink-for",
            "0s",
            "--all-faults-at-once",
        ];
        let output = support::sibcheck(&folder, &[&words[..], &more, &claim].concat())
            .output()
            .unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        let errors = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(expected), "{printed}{errors}");
    };
    check(&bin, 0);
    // A node that forgets its state assigns the same dots again.
    check(&format!("env -u SIBCHECK_DATA_DIR {bin}"), 1);
}
