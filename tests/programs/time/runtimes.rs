//! Event loops and threads in virtual time.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{collections::BTreeSet, fs};

use crate::support::{
    CommandOutput, check_test_node, compiled, empty_folder, have, run_line, search,
};

fn check_demanding_node(node: &str, options: &str) -> CommandOutput {
    check_test_node(
        &empty_folder(&format!("runtimes-{}", node.replace(' ', "-"))),
        &format!("demanding.py {node}"),
        &format!(
            "--dialect echo --time virtual --period none --recovery none --nodes 1 --faults none --leave-out all --shrink-for 0s {options}"
        ),
    )
}

#[test]
fn a_handler_may_yield_many_times() {
    if have("python3") {
        check_demanding_node(
            "yields 6000",
            search::quick_or_full("--runs 1 --ops 1", "--runs 1 --ops 6"),
        )
        .expect(0, &[]);
    }
}

#[test]
#[ignore = "long; quick: runtimes::a_handler_may_yield_many_times"]
fn a_handler_may_yield_thirty_thousand_times() {
    if have("python3") {
        check_demanding_node("yields 30000", "--runs 1 --ops 1").expect(0, &[]);
    }
}

#[test]
fn the_stderr_of_a_silent_node_is_printed() {
    if have("python3") {
        check_demanding_node("loses_reader 9999", "--runs 1").expect(
            4,
            &[
                "has not read its input",
                "never returns",
                "KeyError: 'missing field'",
            ],
        );
    }
}

#[test]
fn a_race_that_needs_preemption_is_found_and_replays() {
    let folder = empty_folder("runtimes-race");
    let source = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/nodes/early_wakeup.c"
    );
    if !compiled(
        "cc",
        &[
            source,
            "-pthread",
            "-o",
            folder.join("node").to_str().unwrap(),
        ],
    ) {
        return;
    }
    let options = "--dialect echo --time virtual --nodes 1 --clients 1 --faults none --leave-out all --runs 8 --ops 5 --seed 1";
    for how in search::sample(2, ["wake", "spawn"]) {
        run_line(
            &folder,
            &format!("check --bin './node {how} locked' {options}"),
        )
        .expect(0, &[]);
        run_line(
            &folder,
            &format!("check --bin './node {how}' {options} --results {how}"),
        )
        .expect(1, &["Altered echo"]);
        let saved = fs::read_dir(folder.join(how))
            .unwrap()
            .next()
            .unwrap()
            .unwrap()
            .path();
        for _ in 0..10 {
            run_line(
                &folder,
                &format!(
                    "replay --bin './node {how}' '{}/plan.json'",
                    saved.display()
                ),
            )
            .expect(1, &[]);
        }
    }
}

#[test]
fn a_go_program_with_random_timers_repeats() {
    let folder = empty_folder("runtimes-go");
    let source = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/examples/nodes/go/gossip_store.go"
    );
    if !compiled(
        "go",
        &["build", "-o", folder.join("node").to_str().unwrap(), source],
    ) {
        return;
    }
    let options = "--dialect vc --time virtual --nodes 3 --faults none --leave-out all --runs 1 --ops 40 --steady-for 2s";
    let traces = (0..search::quick_or_full(2, 5)).map(|run| {
        run_line(
            &folder,
            &format!("check --bin ./node {options} --seed 1 --save-first --results {run}"),
        )
        .expect(0, &[]);
        fs::read(folder.join(format!("{run}/program-seed-1/trace.jsonl"))).unwrap()
    });
    assert_eq!(traces.collect::<BTreeSet<_>>().len(), 1);
}
