//! Tests the quirks of real nodes: each quirk in `tests/fixtures/nodes/quirks.py`, with the real binary.
//!
//! A quirk is either harmless, or tolerated and counted (and a failure under `--strict`), or a failure whose
//! message names the node, the line, what was expected and what to do. None may pass without a message if it
//! is not harmless.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{path::Path, process::Output};

use sibcheck_driver::driver::Deviation;

use crate::support::{self, empty_folder, for_each_parallel, have, lossy_text, search};

/// Checks a node with a quirk, in its own folder. The accepted kinds of values are not detected, since other
/// tests cover that.
fn check_quirk(quirk: &str, flags: &[&str]) -> (Option<i32>, String) {
    let folder = empty_folder(&format!(
        "wild-{quirk}{}",
        flags.concat().replace([' ', ','], "")
    ));
    let output = check_quirk_in(&folder, quirk, flags);
    let report = lossy_text(&output.stdout) + &lossy_text(&output.stderr);
    (output.status.code(), report)
}

fn check_quirk_in(folder: &Path, quirk: &str, flags: &[&str]) -> Output {
    let node = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/nodes/quirks.py"
    );
    let bin = format!("python3 {node} {quirk}");
    let alone = ["--nodes", "1"];
    let flags = &[
        flags,
        if flags.contains(&"--nodes") {
            &[]
        } else {
            &alone
        },
    ]
    .concat();
    let check = [
        "check",
        "--bin",
        &bin,
        "--seed",
        "1",
        "--runs",
        "1",
        "--ops",
        "40",
        "--faults",
        "none",
        "--leave-out",
        "all",
    ];
    let arguments = [&check[..], flags].concat();
    support::sibcheck(folder, &arguments).output().unwrap()
}

const MESSAGES: &str = "write nothing but messages to stdout";
const VC: [&str; 2] = ["--dialect", "vc"];
const THREE: [&str; 4] = ["--dialect", "vc", "--nodes", "3"];

#[track_caller]
fn holds(quirk: &str, flags: &[&str]) -> String {
    let (code, report) = check_quirk(quirk, flags);
    assert_eq!(code, Some(0), "{quirk}: {report}");
    report
}

/// Expects exit code 4, the node's name, and these words, in no more than a screen. Failures are not shrunk,
/// since other tests cover that and it takes time.
#[track_caller]
fn fails(quirk: &str, flags: &[&str], words: &[&str]) {
    let (code, report) = check_quirk(quirk, &[flags, &["--shrink-for", "0s"]].concat());
    assert_eq!(code, Some(4), "{quirk}: {report}");
    for word in words.iter().chain(&["program: FAILED", "node n1"]) {
        assert!(
            report.contains(word),
            "{quirk}: {word:?} is missing:\n{report}"
        );
    }
    assert!(report.len() < 4_000, "{quirk}: {} bytes", report.len());
}

#[test]
fn what_the_protocol_allows_is_no_matter() {
    if !have("python3") {
        return;
    }
    let habits = [
        ("plain", &VC[..]),
        ("plain", &THREE),
        // Here the dialect is detected by asking, and the node dies of unknown requests.
        ("plain", &[]),
        ("select", &THREE),
        ("forwards", &THREE),
        ("crlf", &VC),
        ("long-lines", &VC),
        ("extra", &VC),
        ("stderr", &VC),
        ("slow-start", &[]),
        ("needs-pipe", &VC),
        ("children", &VC),
    ];
    for_each_parallel(&search::sample(2, habits), |(quirk, flags)| {
        let report = holds(quirk, &[flags, &["--strict"][..]].concat());
        assert!(!report.contains("tolerated"), "{quirk}: {report}");
    });
}

#[test]
fn what_can_be_understood_is_tolerated_and_counted_and_fails_when_strict() {
    if !have("python3") {
        return;
    }
    let habits = [
        ("merged", &VC[..], Deviation::MergedLines),
        ("pretty", &VC, Deviation::SplitLines),
        ("no-line-end", &VC, Deviation::NoLineEnd),
        ("naked", &VC, Deviation::NoEnvelope),
        ("null-dest", &VC, Deviation::NoEnvelope),
        ("without", &VC, Deviation::NoReplyTo),
        ("text-ids", &VC, Deviation::LooseId),
        ("no-type", &VC, Deviation::NoType),
        ("null", &VC, Deviation::NullForEmpty),
        ("error-without-code", &VC, Deviation::LooseErrorCode),
        ("foreign", &VC, Deviation::ForeignSender),
        ("stranger", &VC, Deviation::NoReceiver),
        ("unasked", &VC, Deviation::Unsolicited),
        ("twice", &VC, Deviation::Repeated),
        ("early-talk", &THREE, Deviation::EarlyTalk),
        ("storm", &VC, Deviation::NoReceiver),
    ];
    for_each_parallel(&habits, |(quirk, flags, deviation)| {
        let report = holds(quirk, &[flags, &["--verbose"][..]].concat());
        let expected = format!("{} (n1 line ", deviation.name());
        let flat = report.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(flat.contains(&expected), "{quirk}: {expected:?}:\n{report}");
        assert!(flat.contains(deviation.remedy()), "{quirk}:\n{report}");
        let strict = [flags, &["--strict"][..]].concat();
        if deviation.fails_when_strict() {
            fails(quirk, &strict, &["--strict: ", "line ", "remedy"]);
        } else {
            holds(quirk, &strict);
        }
    });
}

#[test]
fn what_cannot_be_understood_fails_with_its_line_and_a_remedy() {
    if !have("python3") {
        return;
    }
    let habits = [
        // The longest waits come first, so that they overlap with all others.
        ("never-init", &["did not respond to init", "flush"][..]),
        (
            "block-buffered",
            &["did not respond to init", "block-buffered", "python3 -u"],
        ),
        (
            "noise",
            &[
                "is not a message",
                "DEBUG: about",
                "more characters)",
                MESSAGES,
            ],
        ),
        ("cut-off", &["is cut off", "\"body\"", MESSAGES]),
        ("not-utf8", &["is not a message", MESSAGES]),
        (
            "no-body",
            &["\"body\" is missing or not an object", MESSAGES],
        ),
        (
            "number-dest",
            &["\"dest\" is missing or not a string", MESSAGES],
        ),
        (
            "naked-nameless",
            &["\"dest\" is missing or not a string", MESSAGES],
        ),
        ("deep", &["is not a message", "more characters)", MESSAGES]),
        ("list-line", &["an array", MESSAGES]),
        (
            "wrong-client",
            &[
                "answers the wrong client: msg_id",
                "send the response to the src",
            ],
        ),
        (
            "unheard-client",
            &["answers the wrong client", "not by c77"],
        ),
        (
            "refuses-init",
            &["refuses its init", "too few nodes", "--node-names"],
        ),
        ("dies", &["died (signal: 11", "out of luck"]),
        ("dies-midway", &["died (exit status: 3)"]),
        ("dies-at-start", &["died", "no configuration found"]),
        ("dies-after-init", &["died (exit status: 7)"]),
        ("closes-stdout", &["closed its stdout"]),
        ("endless", &["for one message", "look for a loop"]),
        (
            "endless-line",
            &["line", "end every message with a line feed"],
        ),
        ("never-answers", &["none of its first 5 requests", "flush"]),
        (
            "buffered-later",
            &["none of its first 5", "block-buffered", "python3 -u"],
        ),
    ];
    for_each_parallel(&habits, |(quirk, words)| fails(quirk, &VC, words));
}

#[test]
fn a_program_with_its_names_built_in_is_given_them() {
    if !have("python3") {
        return;
    }
    let brief = ["--shrink-for", "0s", "--response-timeout-ms", "100"];
    let (_, report) = check_quirk("hard-coded", &[&THREE[..], &brief].concat());
    assert!(report.contains("--node-names"), "{report}");
    let named = [&THREE[..], &["--node-names", "n0", "--strict"]].concat();
    let report = holds("hard-coded", &named);
    assert!(report.contains("--node-names n0"), "{report}");
    let listed = [&THREE[..], &["--node-names", "a,b,d"]].concat();
    assert!(holds("plain", &listed).contains("--node-names a,b,d"));
    let (code, report) = check_quirk("plain", &["--node-names", "a,b"]);
    assert_eq!(code, Some(2), "{report}");
    let (code, report) = check_quirk("plain", &["--node-names", "c1"]);
    assert_eq!(code, Some(2), "{report}");
}

#[test]
fn a_node_that_outlives_its_input_is_ended_and_counted() {
    if !have("python3") {
        return;
    }
    let report = holds("never-ends", &VC);
    assert!(report.contains(Deviation::StaysAlive.name()), "{report}");
    // Maelstrom ends nodes by killing them.
    holds("never-ends", &[&VC[..], &["--strict"]].concat());
}

#[test]
fn a_node_that_falls_silent_is_no_pass() {
    if !have("python3") {
        return;
    }
    let words = [
        "answered no read after all faults",
        Deviation::Silence.name(),
    ];
    // A longer patience would not help, since the node never answers.
    let brief = [&VC[..], &["--response-timeout-ms", "100"]].concat();
    fails("mute-later", &brief, &words);
}

#[test]
fn answers_out_of_order_find_their_requests() {
    if !have("python3") {
        return;
    }
    let brief = [
        &VC[..],
        &["--shrink-for", "0s", "--response-timeout-ms", "200"],
    ]
    .concat();
    let (code, report) = check_quirk("unordered", &brief);
    assert_eq!(code, Some(0), "{report}");
    assert!(!report.contains("VIOLATED"), "{report}");
}

#[test]
fn gossip_every_five_seconds_is_waited_for() {
    if !have("python3") {
        return;
    }
    let report = holds("gossip", &THREE);
    assert!(!report.contains("tolerated"), "{report}");
}
