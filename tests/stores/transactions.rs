//! Tests transactions with the real binary: the control stores, saved findings, files, and plain registers.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use serde_json::{Value as Json, json};

use crate::support::{empty_folder, run_words, search};

fn controls_hold_exactly_their_levels(seed: u64, runs: u64) {
    let folder = empty_folder(&format!("transactions-controls-{runs}"));
    let controls: [(&str, &str, &[&str], &[&str]); 3] = [
        (
            "read-committed",
            "strong-read-committed",
            &["monotonic-read-committed"],
            &["read-atomic", "snapshot-isolation"],
        ),
        (
            "snapshot-isolation",
            "strong-snapshot-isolation",
            &[],
            &["serializable"],
        ),
        ("serializable", "strict-serializable", &[], &[]),
    ];
    for (store, claim, holds, fails) in controls {
        let check = format!("check --store txn:{store} --seed {seed} --runs {runs}");
        run_words(&folder, &check).expect(0, &[&format!("VALID (claim {claim})")]);
        for (levels, code) in [(holds, 0), (fails, 1)] {
            for level in levels {
                run_words(&folder, &format!("{check} --claim {level}")).expect(code, &[]);
            }
        }
    }
}

#[test]
fn each_control_holds_exactly_its_levels() {
    controls_hold_exactly_their_levels(1, 100);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn long_each_control_holds_exactly_its_levels() {
    controls_hold_exactly_their_levels(search::seed() + 1, search::size(20_000));
}

#[test]
fn a_write_skew_is_shrunk_saved_drawn_and_replayed() {
    let folder = empty_folder("transactions-skew");
    let check = "check --store txn:snapshot-isolation --claim serializable --max-txn-length 6 --seed 1 --verbose";
    run_words(&folder, check).expect(
        1,
        &[
            "G2-item",
            "Write skew: ",
            "from 100 operations to 2",
            "--max-txn-length 6",
        ],
    );
    let saved = crate::support::results_in(folder.join("sibcheck-results"))
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let read = |file: &str| fs::read_to_string(saved.join(file)).unwrap();
    let plan: Json = serde_json::from_str(&read("plan.json")).unwrap();
    assert_eq!(plan["sibcheck_plan"], 5);
    assert_eq!(plan["keys"].as_array().unwrap().len(), 2);
    for client in 0..2 {
        assert_eq!(
            plan["clients"][client][0]["act"]["txn"]
                .as_array()
                .unwrap()
                .len(),
            2
        );
    }
    assert_eq!(read("report.html").matches("rw on key").count(), 2);
    for line in [
        "replay plan.json",
        "replay history.jsonl",
        "verify history.jsonl",
    ] {
        run_words(&saved, line).expect(1, &["G2-item"]);
    }
    run_words(&saved, "verify history.jsonl --claim snapshot-isolation").expect(0, &[]);
    run_words(&saved, "verify history.jsonl --strongest").expect(
        0,
        &[
            "holds strong-snapshot-isolation",
            "fails serializable (G2-item)",
            "T1 → T2 (rw)",
        ],
    );
    for (from, to, error) in [
        ("\"simulated\"", "\"namespaces\"", "setup.network"),
        ("\"append\",", "\"w\",", "does not support it"),
    ] {
        fs::write(
            saved.join("edited.json"),
            read("plan.json").replace(from, to),
        )
        .unwrap();
        run_words(&saved, "replay edited.json").expect(2, &[error]);
    }
}

#[test]
fn options_of_transactions_are_refused_elsewhere() {
    let folder = empty_folder("transactions-options");
    for (line, error) in [
        (
            "check --store dotted --claim serializable",
            "neither a choice of isolation level",
        ),
        (
            "check --store txn:serializable --claim quorum",
            "does not apply to transactions",
        ),
        ("check --store txn:serializable --nodes 3", "has one node"),
        (
            "check --store txn:serializable --max-txn-length 17",
            "from 1 to 16",
        ),
        ("node --store txn:serializable", "is not served"),
    ] {
        run_words(&folder, line).expect(2, &[error]);
    }
}

#[test]
fn a_result_folder_is_checked_at_the_level_of_its_run() {
    let folder = empty_folder("transactions-folder");
    run_words(
        &folder,
        "generate list-append --transactions 500 -o history.edn",
    )
    .expect(0, &[]);
    run_words(&folder, "verify history.edn").expect(0, &["holds strict-serializable"]);
    run_words(
        &folder,
        "generate list-append --transactions 500 --broken -o history.edn",
    )
    .expect(0, &[]);
    for (options, code, words) in [
        ("", 1, "G-single-item-realtime"),
        ("--consistency-models serializable", 0, "claim serializable"),
    ] {
        fs::write(
            folder.join("jepsen.log"),
            format!("lein run test -w txn-list-append --bin node {options}\n"),
        )
        .unwrap();
        run_words(&folder, "verify .").expect(code, &[words]);
    }
    for format in ["html", "junit", "markdown", "json", "github"] {
        run_words(
            &folder,
            &format!("verify history.edn --claim strict-serializable --format {format}"),
        )
        .expect(1, &["G-single-item-realtime"]);
    }
}

#[test]
fn small_files_are_checked_as_their_options_say() {
    let folder = empty_folder("transactions-small");
    let events = |all: &[(&str, u32, &str)]| {
        let line = |(kind, process, value): &(&str, u32, &str)| {
            format!("{{:type :{kind} :f :txn :process {process} :value {value}}}\n")
        };
        all.iter().map(line).collect::<String>()
    };
    let aborted = events(&[
        ("ok", 2, "[]"),
        ("fail", 0, "[[:w :x 1]]"),
        ("ok", 1, "[[:r :x 1]]"),
    ]);
    let zero = events(&[
        ("ok", 0, "[[:r :x 0] [:w :x 1]]"),
        ("ok", 0, "[[:r :x 1] [:r :x nil]]"),
    ]);
    let register = |all: &[(u32, &str, &str)]| {
        let lines = all.iter().flat_map(|(process, f, value)| {
            ["invoke", "ok"].map(|kind| {
                format!("{{:type :{kind} :f :{f} :process {process} :value {value}}}\n")
            })
        });
        lines.collect::<String>()
    };
    let future = register(&[(0, "read", "1"), (0, "write", "1")]);
    let back = register(&[(0, "write", "1"), (0, "read", "1"), (0, "read", "nil")]);
    let plume = "# a comment\nw(1,1,0,0)\nr(1,1,1,1)\n".to_owned();
    for (text, options, code, words) in [
        (&aborted, "--strongest", 0, "read-committed (G1a)"),
        (&aborted, "--format markdown", 3, "read-committed"),
        (
            &aborted,
            "--format junit",
            3,
            r#"name="fails" value="read-committed (G1a)""#,
        ),
        (
            &aborted,
            "--claim read-committed --format junit",
            1,
            r#"testcase name="G1a""#,
        ),
        (
            &zero,
            "--claim serializable --initial nil",
            1,
            "garbage-read",
        ),
        (&zero, "--claim serializable", 1, "internal"),
        (&zero, "--claim serializable --initial 0", 1, "internal"),
        (
            &zero,
            "--claim serializable --preloaded",
            1,
            "--preloaded applies only to registers",
        ),
        (
            &zero,
            "--claim serializable --initial 0 --null unknown",
            0,
            "VALID",
        ),
        (&future, "--claim causal", 1, "G1c-process"),
        (&future, "--claim causal --initial nil", 1, "G1c-process"),
        (&back, "--claim monotonic-reads", 1, "T1 → T2 (wr)"),
        (&plume, "--claim causal", 0, "VALID"),
        (&plume, "", 0, "undecided strong-read-uncommitted"),
        (&plume, "--initial 1", 2, "leave --initial and --null out"),
    ] {
        fs::write(folder.join("h"), text).unwrap();
        run_words(&folder, format!("verify h --verbose {options}").trim_end())
            .expect(code, &[words]);
    }
}

/// Each history is a list of `client function key value`, one after the other; `final` is a final read.
#[test]
fn plain_registers_are_checked_for_sessions_and_causality() {
    let folder = empty_folder("transactions-registers");
    let claims = [
        "monotonic-reads",
        "monotonic-writes",
        "writes-follow-reads",
        "session",
        "causal",
    ];
    for (history, codes, anomaly) in [
        (
            "a write x 1, b read x 1, b write x 2, c final x 2",
            [0, 0, 0, 0, 0],
            "VALID",
        ),
        (
            "a write x 1, b read x 1, b read x null",
            [1, 3, 3, 1, 1],
            "monotonic reads",
        ),
        (
            "a write x 1, a write x 2, b final x 1",
            [0, 1, 0, 1, 1],
            "monotonic writes",
        ),
        (
            "a write x 1, b read x 1, b write x 2, c final x 1",
            [0, 0, 1, 1, 1],
            "writes follow reads",
        ),
        (
            "a write x 1, a read x null",
            [0, 3, 3, 1, 1],
            "read your writes",
        ),
        (
            "a write x 1, a write y 1, b read y 1, b read x null",
            [0, 3, 3, 0, 1],
            "VALID",
        ),
    ] {
        let operations = history.split(", ").zip(0..).map(|(operation, op)| {
            let [client, function, key, value] = operation.split(' ').collect::<Vec<_>>().try_into().unwrap();
            let mut line = json!({"op": op, "client": client, "key": key, "invoked_ns": 2 * op, "completed_ns": 2 * op + 1, "status": "ok"});
            let value: Json = value.parse().unwrap();
            match function {
                "final" => line["read"] = json!({"value": value, "final": true}),
                function => line[function] = json!({"value": value}),
            }
            line.to_string()
        });
        let lines: Vec<String> = operations.collect();
        let header = json!({"sibcheck_history": 3, "object": "register", "origin": history, "initial": null, "operations": lines.len()});
        fs::write(
            folder.join("h.jsonl"),
            format!("{header}\n{}\n", lines.join("\n")),
        )
        .unwrap();
        let junit = run_words(&folder, "verify h.jsonl --claim session --format junit");
        assert_eq!(
            junit.stdout.contains("<failure"),
            codes[3] == 1,
            "{junit:?}"
        );
        for (claim, code) in claims.into_iter().zip(codes) {
            let output = run_words(
                &folder,
                &format!("verify h.jsonl --claim {claim} --verbose"),
            )
            .expect(code, &[claim]);
            assert!(
                claim != "session" || output.stdout.contains(anomaly),
                "{output:?}"
            );
        }
    }
}

#[test]
fn a_plan_without_a_level_is_held_to_that_of_its_store() {
    let folder = empty_folder("transactions-declared-level");
    let check = "check --store txn:snapshot-isolation --seed 4 --claim serializable";
    run_words(&folder, check).expect(1, &[]);
    let saved = folder.join("sibcheck-results/txn-snapshot-isolation-seed-4/plan.json");
    let mut plan: Json = serde_json::from_slice(&fs::read(saved).unwrap()).unwrap();
    plan["program"] = "txn-list-append".into();
    plan.as_object_mut().unwrap().remove("violated");
    fs::write(folder.join("plan.json"), plan.to_string()).unwrap();
    let replayed = run_words(&folder, "replay plan.json --format json");
    assert!(
        !replayed.stdout.contains("no profile declares"),
        "{replayed:?}"
    );
    replayed.expect(0, &[]);
}
