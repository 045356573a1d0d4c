//! A store that means to be durable is tested for it, by plans that do not heal what they break.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::support::{CommandOutput, ROOT, TEST_NODES, empty_folder, have, run_line, search};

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
        ("CannotRestart", PLAIN),
        ("SetIgnoresJournal", "--dialect g-set --nodes 1"),
    ] {
        let output =
            run_on_journal(BRIEF, class, options).expect(3, &["needs the fault crash", "synced"]);
        assert_eq!(
            output.stdout.matches("fails only under").count(),
            1,
            "{output:?}"
        );
    }
    run_on_journal("init", "IgnoresJournal", PLAIN)
        .expect(0, &["TODO: add \"crash\"", "TODO: add \"power-loss\""]);
    run_on_journal(
        "fuzz --seed 1 --runs 4 --ops 30 --shrink-for 0s",
        "IgnoresJournal",
        PLAIN,
    )
    .expect(3, &["synced"]);
    run_on_journal(BRIEF, "IgnoresJournal", &format!("{PLAIN} --faults none")).expect(0, &[]);
}

#[test]
fn a_lazy_store_passes_and_fails_with_the_printed_flag() {
    if !have("python3") {
        return;
    }
    for (class, loss) in [
        ("Lazy", "survive a power loss"),
        ("SyncsOnlyStderr", "survive a restart"),
    ] {
        let output = run_on_journal(BRIEF, class, PLAIN).expect(0, &[loss]);
        let text = output.unwrapped();
        let (_, rest) = text.split_once("to demand it: --faults ").unwrap();
        run_on_journal(
            BRIEF,
            class,
            &format!("{PLAIN} --faults {}", rest.split(' ').next().unwrap()),
        )
        .expect(1, &[]);
    }
    assert!(
        !run_on_journal(BRIEF, "SyncsAfterResponse", PLAIN)
            .expect(0, &["crash"])
            .stdout
            .contains("faults      crash, power-loss")
    );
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
                &["--faults crash,power-loss"],
            ),
        ];
        for (class, options, code, words, words_of_control) in search::sample(2, cases) {
            run_on_journal(LONGER, class, options).expect(code, words);
            run_on_journal(LONGER, "Synced", options).expect(0, words_of_control);
        }
        run_on_journal(BRIEF, "Set", "--dialect g-set --nodes 1").expect(0, &["crash, power-loss"]);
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
