//! Stores whose writes carry no context, and keys with many siblings.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::PathBuf};

use crate::support::{
    CommandOutput, check_test_node, check_test_node_from, empty_folder, have, root, run_args,
    run_line, search,
};

const REPLICA: &str = include_str!("../../../examples/dialects/replica.toml");
const CLUSTER: &str = "--nodes 3 --time virtual --period 100ms --leave-out all --shrink-for 0s --all-faults-at-once --faults reorder,partition,loss,duplicate,pause";
/// Correct and broken stores get the same number.
const RUNS: u64 = 40;
const CONTEXTS: &str = r#"
name = "contexts"
clocks = "opaque"
read = { request = { type = "mv_read", key = "${key}" }, values = "/values", value = "", context = "/context" }
write = { request = { type = "mv_write", key = "${key}", value = "${value}", context = "${context}" } }
"#;

fn check_replica(class: &str, dialect: &str, options: &str) -> (CommandOutput, PathBuf) {
    check_from(1, class, dialect, options)
}

fn check_from(seed: u64, class: &str, dialect: &str, options: &str) -> (CommandOutput, PathBuf) {
    let folder = empty_folder(&format!("replicas-{class}-{}", options.len()));
    fs::write(folder.join("dialect.toml"), dialect).unwrap();
    let options = format!("--dialect ./dialect.toml {options}");
    (
        check_test_node_from(seed, &folder, &format!("replicas.py {class}"), &options),
        folder,
    )
}

/// Checks correct stores, each given with whether its replicas can be observed.
fn assert_correct(stores: &[(&str, bool)], seed: u64, runs: u64) {
    if !have("python3") {
        return;
    }
    for &(class, is_observable) in stores {
        let (output, _) = check_from(seed, class, REPLICA, &format!("{CLUSTER} --runs {runs}"));
        print!("{}", output.stdout);
        let text = output
            .expect(0, &["not checked", "all clock invariants"])
            .unwrapped();
        assert!(
            text.replace(',', "").contains(&format!(" {runs} runs")),
            "{text}"
        );
        assert_eq!(text.contains("dominance"), !is_observable, "{text}");
        assert_eq!(
            text.contains("sibling preservation was not checked"),
            !is_observable,
            "{text}"
        );
    }
}

#[test]
fn correct_stores_pass_and_say_what_was_not_checked() {
    // Each broken store is this one with a bug, so it always runs.
    assert_correct(&[("State", true)], 1, RUNS);
    let others = [
        ("Operations", true),
        ("StaleReads", true),
        ("Quorum", false),
        ("SharedFiles", false),
    ];
    assert_correct(&search::sample(4, others), 1, RUNS);
}

#[test]
fn a_lone_scenario_accuses_no_store_that_shares_files() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("replicas-lone-scenario");
    fs::write(folder.join("dialect.toml"), REPLICA).unwrap();
    // No read shows that n1 has seen the other write when it resumes.
    let scenario = "partition n1\npause n1\nput k b via n1 nowait\nstep 10\nput k c via n2\nresume n1\nstep 10\n";
    fs::write(folder.join("split.scenario"), scenario).unwrap();
    let replay = |class: &str| {
        let node = root().join("tests/fixtures/nodes/replicas.py");
        let bin = format!("python3 -S {} {class}", node.display());
        let flags = format!("--dialect ./dialect.toml --nodes 3 --bin '{bin}'");
        run_line(&folder, &format!("replay split.scenario {flags}"))
    };
    replay("OneWinner").expect(1, &["sibling preservation"]);
    replay("SharedFiles").expect(0, &[]);
    let plan = fs::read_to_string(folder.join("sibcheck-results/replays/split.2/plan.json"));
    assert!(plan.unwrap().contains("has_side_channel"));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn long_correct_stores_pass_many_runs() {
    let stores = [("State", true), ("Operations", true), ("Quorum", false)];
    assert_correct(&stores, search::seed() + 1, search::size(1_000));
}

#[test]
fn broken_stores_fail_and_so_do_their_saved_histories() {
    if !have("python3") {
        return;
    }
    let undeclared = REPLICA.replace("siblings = true", "");
    for (class, dialect, invariant) in search::sample(
        4,
        [
            ("OneWinner", REPLICA, "sibling preservation"),
            ("KeepsPeerValues", &undeclared, "dominance"),
            ("IgnoresDeletes", &undeclared, "no lost update"),
            ("OneClockForAllKeys", &undeclared, "no lost update"),
        ],
    ) {
        let (output, folder) = check_replica(
            class,
            dialect,
            &format!("{CLUSTER} --runs {RUNS} --verbose"),
        );
        output.expect(1, &[invariant]);
        let saved = crate::support::results_in(folder.join("sibcheck-results"))
            .unwrap()
            .next()
            .unwrap()
            .unwrap()
            .path();
        run_args(&saved, &["verify", "history.jsonl", "--verbose"]).expect(1, &[invariant]);
        let plan = fs::read_to_string(saved.join("plan.json")).unwrap();
        assert_eq!(plan.contains("\"siblings\": true"), dialect == REPLICA);
    }
}

#[test]
fn a_store_without_siblings_passes_as_a_register() {
    if !have("python3") {
        return;
    }
    let options = format!("{CLUSTER} --runs {RUNS}");
    let detected = check_test_node(
        &empty_folder("replicas-mv"),
        "replicas.py OneWinner",
        &options,
    )
    .expect(0, &["dialect mv"]);
    let first = detected.stdout.lines().next().unwrap();
    assert!(
        first.contains("sibling preservation was not checked: require it with siblings = true"),
        "{first}"
    );
    let (declared, _) = check_replica("OneWinner", &REPLICA.replace("= true", "= false"), &options);
    declared.expect(0, &["the dialect says siblings = false"]);
    let (with_contexts, _) = check_replica("OneWinner", &format!("siblings = false{CONTEXTS}"), "");
    with_contexts.expect(2, &["has to keep siblings"]);
}

#[test]
fn a_limit_on_siblings_must_not_be_silent() {
    if !have("python3") {
        return;
    }
    let options = "--runs 8 --leave-out all --shrink-for 0s --time lockstep";
    check_replica("SilentLimit", CONTEXTS, options)
        .0
        .expect(1, &["Dropped sibling"]);
    check_replica("RefusesAtLimit", CONTEXTS, options)
        .0
        .expect(0, &[]);
}

#[test]
fn values_are_not_mistaken_for_the_protocol() {
    if !have("python3") {
        return;
    }
    check_replica(
        "Contexts",
        CONTEXTS,
        &format!(
            "--runs {} --ops 1000 --strict --time lockstep",
            search::quick_or_full(4, 24)
        ),
    )
    .0
    .expect(0, &[]);
    let (output, _) = check_replica(
        "WrapsValues",
        CONTEXTS,
        "--runs 1 --leave-out all --time lockstep",
    );
    output.expect(1, &[r#"mangled copy of "v1""#, r#"write "v1""#]);
}
