//! Tests programs with transactions: the levels that are found, Maelstrom's options, and nodes that answer wrongly.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use crate::support::{empty_folder, for_each_parallel, have, results_in, run_args, search};

const NODES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/nodes/python");

#[test]
fn levels_are_found_and_required() {
    if !have("python3") {
        return;
    }
    let check = "check --seed 1 --ops 60 --runs 3 --faults none --shrink-for 0s";
    let test = "test -w txn-rw-register --seed 1 --node-count 2 --concurrency 2n --time-limit 2 --rate 100 --shrink-for 0s";
    let cases: [(&str, String, i32, &[&str]); 9] = [
("txn_rw_register.py --key-clocks", "check --seed 1 --ops 300 --clients 15 --keys 9 --groups 3 --runs 20 --faults none --shrink-for 0s --verbose".to_owned(), 1, &["violations  G0"]),
        (
            "txn_list_append.py",
            check.to_owned(),
            0,
            &["VALID (claim strict-serializable)"],
        ),
        (
            "txn_list_append.py --cached",
            format!("{check} --claim serializable"),
            0,
            &["VALID (claim serializable)", "--claim serializable"],
        ),
        (
            "txn_list_append.py --cached",
            format!("{check} --claim strict-serializable"),
            1,
            &["G-single-item-realtime"],
        ),
        ("txn_rw_register.py", check.to_owned(), 3, &["holds causal", "--claim read-uncommitted"]),
        ("txn_rw_register.py", format!("{check} --claim causal"), 0, &["VALID (claim causal)"]),
        (
            "txn_rw_register.py",
            test.to_owned(),
            1,
            &["VIOLATED (claim strict-serializable)"],
        ),
        (
            "txn_rw_register.py",
            format!(
                "{test} --consistency-models read-committed --availability total --nemesis partition --key-count 3 --max-txn-length 8"
            ),
            0,
            &[
                "VALID (claim read-committed)",
                "--keys 3",
                "--max-txn-length 8",
                "ok-fraction 1.000",
            ],
        ),
        (
            "txn_rw_register.py --silent",
            format!("{test} --consistency-models read-uncommitted"),
            1,
            &["Maelstrom does not check this"],
        ),
    ];
    let folder = empty_folder("transactions-levels");
    // The cases of one program go together.
    let programs = search::sample(2, ["txn_list_append.py", "txn_rw_register.py"]);
    let is_sampled = |node: &str| programs.iter().any(|program| node.starts_with(program));
    let cases: Vec<_> = cases
        .into_iter()
        .filter(|case| is_sampled(case.0))
        .collect();
    for_each_parallel(&cases, |(node, line, code, words)| {
        let bin = format!("python3 {NODES}/{node}");
        let line: Vec<&str> = line.split(' ').chain(["--bin", &bin]).collect();
        run_args(&folder, &line).expect(*code, words);
    });
}

#[test]
fn an_anomaly_of_an_undeclared_level_is_conditional() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("transactions-undeclared");
    let run = |line: &str, flag: &str| {
        let bin = format!("python3 {NODES}/txn_list_append.py {flag}");
        let line: Vec<&str> = line.split(' ').chain(["--bin", &bin]).collect();
        run_args(&folder, &line)
    };
    let check =
        "check --dialect txn-list-append --seed 1 --ops 60 --runs 3 --faults none --shrink-for 0s";
    let words = [
        "G-single-item-realtime",
        "--claim strict-serializable",
        "--claim read-uncommitted",
    ];
    run(check, "--cached").expect(3, &words);
    let mut saved = results_in(folder.join("sibcheck-results")).unwrap();
    let plan = saved.next().unwrap().unwrap().path().join("plan.json");
    let replay = format!("replay {}", plan.strip_prefix(&folder).unwrap().display());
    // Without a size, the small runs find it, and the later runs no longer demand the level.
    let unsized_check =
        "check --dialect txn-list-append --seed 1 --runs 3 --faults none --shrink-for 0s";
    run(unsized_check, "--cached").expect(3, &words[1..]);
    run(&replay, "--cached").expect(3, &["a level above read-uncommitted"]);
    run(&replay, "").expect(0, &[]);
    for (level, code) in [("strict-serializable", 1), ("serializable", 0)] {
        let profile =
            format!("command = \"python3 {NODES}/txn_list_append.py\"\nclaim = \"{level}\"\n");
        fs::write(folder.join("sibcheck.toml"), profile).unwrap();
        run(&replay, "--cached").expect(code, &[]);
    }
    fs::remove_file(folder.join("sibcheck.toml")).unwrap();
    run(check, "--blind").expect(1, &["VIOLATED (claim read-uncommitted)", "Lost write"]);
}

#[test]
fn shrinking_moves_no_client_to_break_a_level_that_holds() {
    if !have("python3") {
        return;
    }
    let bin = format!("python3 {NODES}/txn_rw_register.py");
    let check = "check --dialect txn-rw-register --seed 1 --runs 3 --faults none --shrink-for 5s";
    let line: Vec<&str> = check.split(' ').chain(["--bin", &bin]).collect();
    run_args(&empty_folder("transactions-bound-clients"), &line).expect(
        3,
        &["UNKNOWN (claim strong-read-uncommitted,", "holds causal"],
    );
}

#[test]
fn mistakes_in_a_correct_node_are_named() {
    if !have("python3") {
        return;
    }
    // The compare-and-set cannot succeed and is retried for ever, and meanwhile the node takes no other transaction.
    let retry = [
        (r#""from": before"#, r#""from": None"#),
        (
            r#"reply(request, {"type": "error", "code": 30, "text": "conflict"})"#,
            "on_read(read)",
        ),
        (
            r#"call({"type": "read"}, on_read)"#,
            r#"callbacks or call({"type": "read"}, on_read)"#,
        ),
    ];
    let cases: [(_, &[_], _, _); 3] = [
        (
            "altered",
            &[(r#""txn": done}"#, r#""txn": done[::-1]}"#)],
            1,
            "mismatched-response",
        ),
        (
            "scalar",
            &[(
                "else database.get(str(key))",
                "else database.get(str(key), 0)",
            )],
            4,
            "should return a list, or null",
        ),
        ("retry", &retry, 4, "livelock"),
    ];
    // A livelock takes long to show.
    for_each_parallel(
        search::quick_or_full(&cases[..2], &cases),
        |(name, edits, code, words)| {
            let folder = empty_folder(&format!("transactions-{name}"));
            let mut text = fs::read_to_string(format!("{NODES}/txn_list_append.py")).unwrap();
            for (right, wrong) in *edits {
                assert!(text.contains(right), "{right}");
                text = text.replace(right, wrong);
            }
            fs::write(folder.join("node.py"), text).unwrap();
            let line = "check --dialect txn-list-append --seed 1 --ops 30 --runs 2 --faults none --shrink-for 0s --bin";
            let line: Vec<&str> = line.split(' ').chain(["python3 node.py"]).collect();
            run_args(&folder, &line).expect(*code, &[words]);
        },
    );
}
