//! Tests registers end to end: detection, generation, judging, shrinking, saving and replaying.

#![cfg(target_os = "linux")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a panic fails the test"
)]

use std::{fs, path::Path};

use crate::support::{
    ROOT, SHRINK_FULLY, empty_folder, for_each_parallel, have, read_json, search, sibcheck,
};

const PYTHON: &str = "examples/nodes/python/lin_kv.py";
const JAVASCRIPT: &str = "examples/nodes/javascript/lin_kv.js";
const LAST_WRITER_WINS: &str = "examples/nodes/python/lww_kv.py";
const RETRIES: &str = "examples/nodes/python/retries_kv.py";
const RAFT: &str = "examples/nodes/python/raft_kv.py";

/// The command line of a node, with flags.
fn bin(node: &str) -> String {
    let interpreter = if node.contains(".js") {
        "node"
    } else {
        "python3"
    };
    format!("{interpreter} {ROOT}/{node}")
}

/// Runs a command in a folder, and returns its exit code and output.
fn code_and_output(folder: &Path, arguments: &[&str]) -> (Option<i32>, String) {
    let output = sibcheck(folder, arguments).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(text).unwrap())
}

#[test]
#[ignore = "long; quick: known_bugs::registers_in_javascript"]
fn correct_stores_are_linearizable_on_one_node_and_on_three() {
    for_each_parallel(
        &[(PYTHON, "python3"), (JAVASCRIPT, "node")],
        |&(node, interpreter)| {
            if !have(interpreter) {
                return;
            }
            let folder = empty_folder(&format!("registers-correct-{interpreter}"));
            let node = bin(node);
            let check = ["check", "--bin", &node, "--seed", "1", "--leave-out", "all"];
            let (code, report) = code_and_output(&folder, &[&check[..], &["--runs", "2"]].concat());
            assert_eq!(code, Some(0), "{report}");
            assert!(
                report.contains("VALID (claim linearizable)") && report.contains("dialect lin-kv")
            );
            // Not every partition meets a message.
            let faults = [
                "--faults",
                "partition,stop",
                "--all-faults-at-once",
                "--runs",
                "4",
            ];
            let three = [&["--nodes", "3"], &faults[..]].concat();
            let (code, report) = code_and_output(&folder, &[&check[..], &three].concat());
            assert_eq!(code, Some(0), "{report}");
            assert!(report.contains("VALID (claim linearizable)"), "{report}");
            let (code, report) =
                code_and_output(&folder, &["conform", "--bin", &node, "--nodes", "3"]);
            assert_eq!(code, Some(0), "{report}");
        },
    );
}

#[test]
fn faulty_stores_are_caught_shrunk_saved_and_replayed() {
    let nodes = [
        (format!("{PYTHON} --stale"), "python3", "3"),
        (format!("{JAVASCRIPT} --lost-cas"), "node", "2"),
    ];
    for_each_parallel(&search::sample(2, nodes), |(node, interpreter, many)| {
        if !have(interpreter) {
            return;
        }
        let folder = empty_folder(&format!("registers-faulty-{many}"));
        let node = bin(node);
        let check = ["check", "--bin", &node, "--seed", "1", "--nodes", many];
        let brief = ["--ops", "60", "--leave-out", "all", "--verbose"];
        let check = [&check[..], &brief, &SHRINK_FULLY].concat();
        let (code, report) = code_and_output(&folder, &check);
        assert_eq!(code, Some(1), "{report}");
        assert!(report.contains("violations  linearizability"), "{report}");
        let results = crate::support::results_in(folder.join("sibcheck-results")).unwrap();
        let found = results.last().unwrap().unwrap().file_name();
        let saved = format!("sibcheck-results/{}", found.display());
        let plan = read_json(&folder.join(format!("{saved}/plan.json")));
        let clients = plan["clients"].as_array().unwrap();
        let steps: usize = clients.iter().map(|c| c.as_array().unwrap().len()).sum();
        assert!(steps <= 12, "{steps} steps: {report}");
        assert!(
            plan.get("store").is_none(),
            "it is for no store in this process"
        );
        let verdict = read_json(&folder.join(format!("{saved}/verdict.json")));
        assert_eq!(
            (&verdict["object"], &verdict["outcome"]),
            (&"register".into(), &"violated".into())
        );
        let history = format!("{saved}/history.jsonl");
        let (code, report) = code_and_output(&folder, &["verify", &history, "--verbose"]);
        assert_eq!(code, Some(1), "{report}");
        assert!(report.contains("linearizability (key 0)"), "{report}");
        let plan = format!("{saved}/plan.json");
        let (code, report) = code_and_output(&folder, &["replay", "--bin", &node, &plan]);
        assert_eq!(code, Some(1), "{report}");
        let (code, report) = code_and_output(&folder, &["replay", &history]);
        assert_eq!(code, Some(1), "{report}");
    });
}

/// A store in which the last writer wins is not linearizable. It is told which claim it keeps, and is right by that.
#[test]
fn stores_that_promise_less_are_checked_against_what_they_promise() {
    let cases = [
        (
            "",
            "linearizable",
            "violations linearizability",
            "satisfies a weaker claim: eventual",
        ),
        (
            " --no-stamps",
            "convergent",
            "violations convergence",
            "after all faults have healed",
        ),
        (
            " --larger",
            "eventual",
            "violations no lost update",
            "satisfies a weaker claim: convergent",
        ),
    ];
    let control = ("", "eventual", "VALID (claim eventual)", "no lost update");
    for_each_parallel(
        &[vec![control], search::sample(3, cases)].concat(),
        |&(flag, claim, expected, also)| {
            if !have("python3") {
                return;
            }
            let folder = empty_folder(&format!(
                "registers-weaker{}-{claim}",
                flag.replace(' ', "")
            ));
            let node = format!("{}{flag}", bin(LAST_WRITER_WINS));
            let check = [
                "check", "--bin", &node, "--seed", "1", "--nodes", "3", "--claim", claim,
            ];
            let brief = [
                "--runs",
                "3",
                "--ops",
                "100",
                "--verbose",
                "--leave-out",
                "all",
                "--shrink-for",
                "0s",
            ];
            let faults = ["--faults", "partition", "--all-faults-at-once"];
            let (code, report) = code_and_output(&folder, &[&check[..], &brief, &faults].concat());
            let report = report.split_whitespace().collect::<Vec<_>>().join(" ");
            assert!(
                report.contains(expected) && report.contains(also),
                "{report}"
            );
            if code == Some(0) {
                let checked = ["no thin air", "no lost update", "convergence"];
                assert!(checked.iter().all(|name| report.contains(name)), "{report}");
            }
            assert_eq!(
                code,
                Some(i32::from(expected.starts_with("violations"))),
                "{report}"
            );
        },
    );
}

/// Clients follow nodes that name the leader, and send writes without an answer again.
#[test]
#[ignore = "long; quick: known_bugs::rafts_in_python"]
fn writes_that_are_carried_out_twice_are_caught() {
    if !have("python3") || !cfg!(target_arch = "x86_64") {
        return;
    }
    let folder = empty_folder("registers-retries");
    let check = |flag: &str, more: &[&str]| {
        let node = format!("{}{flag}", bin(RETRIES));
        let check = ["check", "--bin", &node, "--nodes", "3", "--seed", "1"];
        let brief = ["--runs", "40", "--ops", "60", "--leave-out", "all"];
        let faults = ["--faults", "partition", "--all-faults-at-once"];
        // How long an election takes differs from one to the next, and the plans follow from it.
        let times = [
            "--time",
            "virtual",
            "--period",
            "50ms",
            "--recovery",
            "350ms",
        ];
        code_and_output(
            &folder,
            &[&check[..], &brief, &faults, &times, more].concat(),
        )
    };
    let (code, report) = check("", &[]);
    assert_eq!(code, Some(0), "{report}");
    assert!(report.contains("dialect store-retries"), "{report}");
    let more = ["--dialect", "store-retries", "--shrink-for", "0s"];
    let (code, report) = check(" --by-message", &more);
    assert_eq!(code, Some(1), "{report}");
}

/// Reads say how old their answer may be. A store that answers from copies keeps no bound.
#[test]
fn answers_that_are_too_old_are_caught() {
    if !have("python3") || !cfg!(target_arch = "x86_64") {
        return;
    }
    let folder = empty_folder("registers-stale");
    let dialect = folder.join("bounded.toml");
    let words = r#"
name = "bounded"
object = "register"
keys = "numbers"
[read]
request = { type = "read", key = "${key}", max_staleness_ms = "${most_stale_ms}" }
value = "/value"
[write]
request = { type = "write", key = "${key}", value = "${value}" }
"#;
    fs::write(&dialect, words).unwrap();
    let dialect = dialect.to_str().unwrap();
    for (flag, expected, code) in [
        ("", "VALID (claim bounded-staleness)", 0),
        (" --stale", "violations  bounded staleness", 1),
    ] {
        let node = format!("{}{flag}", bin(PYTHON));
        let check = ["check", "--bin", &node, "--nodes", "3", "--seed", "1"];
        let brief = ["--runs", "4", "--ops", "100", "--leave-out", "all"];
        let how = [
            "--faults",
            "none",
            "--time",
            "virtual",
            "--dialect",
            dialect,
        ];
        let shrink = ["--shrink-for", "0s", "--verbose"];
        let (actual_code, report) =
            code_and_output(&folder, &[&check[..], &brief, &how, &shrink].concat());
        assert!(report.contains(expected), "{report}");
        assert_eq!(actual_code, Some(code), "{report}");
    }
}

#[test]
#[ignore = "long; quick: registers::faulty_stores_are_caught_shrunk_saved_and_replayed"]
fn nodes_that_do_not_talk_to_each_other_are_caught() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("registers-apart");
    let node = bin("tests/fixtures/nodes/lin_kv.py");
    let check = [
        "check",
        "--bin",
        &node,
        "--seed",
        "1",
        "--nodes",
        "3",
        "--verbose",
    ];
    let (code, report) = code_and_output(&folder, &[&check[..], &SHRINK_FULLY].concat());
    assert_eq!(code, Some(1), "{report}");
    assert!(
        report.contains("shrunk      from 30 operations to 1 "),
        "{report}"
    );
    let (code, report) = code_and_output(&folder, &["conform", "--bin", &node, "--nodes", "3"]);
    assert_eq!(code, Some(1), "{report}");
}

#[test]
fn claims_that_speak_of_siblings_are_refused() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("registers-claims");
    let node = bin(PYTHON);
    let check = ["check", "--bin", &node, "--nodes", "3"];
    for (flags, words) in [
        (&["--claim", "causal"][..], "whose claims are linearizable"),
        (
            &["--replica-monotonic"],
            "--replica-monotonic applies only to siblings",
        ),
    ] {
        let (code, report) = code_and_output(&folder, &[&check[..], flags].concat());
        assert_eq!(code, Some(2), "{report}");
        assert!(report.contains(words), "{report}");
    }
}

#[test]
fn a_described_dialect_of_registers_is_spoken() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("registers-described");
    let dialect = format!("{ROOT}/examples/dialects/lease.toml");
    let with = |flags: &str| bin(&format!("tests/fixtures/nodes/lease_store.py{flags}"));
    let check = |node: &str| {
        let check = [
            "check",
            "--bin",
            node,
            "--dialect",
            &dialect,
            "--seed",
            "1",
            "--runs",
            "8",
            "--shrink-for",
            "0s",
        ];
        code_and_output(&folder, &check)
    };
    let (code, report) = check(&with(""));
    assert_eq!(code, Some(0), "{report}");
    assert!(
        report.contains("dialect lease") && !report.contains("deletes:"),
        "{report}"
    );
    for (flag, word) in [
        (" --keeps-released", "read"),
        (" --ignores-from", "compare"),
    ] {
        let (code, report) = check(&with(flag));
        assert_eq!(code, Some(1), "{flag}: {report}");
        assert!(report.contains(word), "{flag}: {report}");
    }
}

/// The store holds elections by timers, in virtual time. Only the lowest rungs are run, since each run takes
/// a while.
#[test]
#[ignore = "long; quick: known_bugs::rafts_in_python"]
fn a_raft_store_is_linearizable_in_virtual_time() {
    if !have("python3") || !cfg!(target_arch = "x86_64") {
        return;
    }
    let folder = empty_folder("registers-raft");
    let node = bin(RAFT);
    let check = [
        "check", "--bin", &node, "--seed", "9", "--nodes", "3", "--runs", "2", "--ops", "100",
    ];
    let faults = [
        "--faults",
        "partition,crash",
        "--all-faults-at-once",
        "--time",
        "virtual",
    ];
    let (code, report) = code_and_output(&folder, &[&check[..], &faults].concat());
    assert_eq!(code, Some(0), "{report}");
    assert!(report.contains("VALID (claim linearizable"), "{report}");
}

#[test]
fn a_cas_that_rejects_the_current_value_is_checked() {
    if !have("python3") {
        return;
    }
    for flag in ["--inverted", "--unseen"] {
        let folder = empty_folder(&format!("registers-cas{flag}"));
        let node = bin(&format!("tests/fixtures/nodes/odd_registers.py {flag}"));
        let check = ["check", "--bin", &node, "--seed", "1", "--shrink-for", "0s"];
        let (code, report) = code_and_output(&folder, &check);
        assert_eq!(code, Some(1), "{report}");
        assert!(report.contains("linearizability"), "{report}");
        assert!(!report.contains("--leave-out cas"), "{report}");
    }
}

/// Differences between languages in numbers and equality are not faults of a store. If no read was ever
/// answered with a value, the report says so.
#[test]
fn quirks_of_languages_are_no_errors() {
    if !have("python3") {
        return;
    }
    for (flag, exit, words) in [
        ("--floats", 0, &["VALID"][..]),
        (
            "--identity",
            0,
            &["VALID", "compare-and-set found another value"],
        ),
        ("--dumb", 3, &["no read was answered", "refused every read"]),
    ] {
        let folder = empty_folder(&format!("registers-habits{flag}"));
        let node = bin(&format!("tests/fixtures/nodes/odd_registers.py {flag}"));
        let check = [
            "check",
            "--bin",
            &node,
            "--dialect",
            "lin-kv",
            "--seed",
            "1",
        ];
        let check = [&check[..], &["--runs", "6", "--verbose"]].concat();
        let (code, report) = code_and_output(&folder, &check);
        assert_eq!(code, Some(exit), "{report}");
        for word in words {
            assert!(report.contains(word), "{flag}, {word}: {report}");
        }
        let loose = report.contains("tolerated") && flag != "--floats";
        assert!(!loose, "{report}");
    }
}
