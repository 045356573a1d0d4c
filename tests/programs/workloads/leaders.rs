//! Tests checks of stores that agree before they answer: they are asked as a cluster, their leaders are replaced
//! while clients go on, and what they do wrong gets its own name.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    env,
    path::Path,
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};

use sibcheck::workloads::Dialect;
use sibcheck_campaign::Purpose;
use sibcheck_checkers::Outcome;
use sibcheck_driver::{driver::Program, program_under_test::ProgramUnderTest};
use sibcheck_simulator::{
    plans::{SeededChoices, Shape, Time, generate},
    simulation::{FaultName, Nanos},
};

use crate::support::{
    CommandOutput, ROOT, TEST_NODES, empty_folder, for_each_parallel, have, python, run_args,
    search,
};

/// How many runs a default check makes before the first one with partitions.
const LOWER_RUNS: u64 = 2;

/// Checks `raft_mistakes.py` as a default check does on its highest level, or with crashes, too. Returns the
/// number of the first run that violates linearizability, of `most`.
fn first_violation(mistake: &str, seed: u64, most: u64) -> Option<u64> {
    let node = format!("{ROOT}/examples/nodes/python/raft_mistakes.py");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("leaders-{mistake}-{seed}"));
    let arguments: Vec<&str> = mistake.split_whitespace().collect();
    let program = Program::new(python(&node, &arguments), Dialect::LinKv, folder);
    let subject = ProgramUnderTest::new(program);
    let mut shape = Shape {
        time: Time::Virtual,
        period: Some(Nanos::from_millis(50)),
        recovery: Some(Nanos::from_millis(300)),
        faults: vec![FaultName::Reorder, FaultName::Partition],
        ..Shape::of_program(Dialect::LinKv, 3)
    };
    if mistake.starts_with("lost") || mistake == "late-log" || mistake == "applies-all" {
        shape.faults.push(FaultName::Crash);
    }
    (LOWER_RUNS..most).find_map(|run| {
        let seed = seed.wrapping_add(run - LOWER_RUNS);
        let plan = generate(&shape, &mut SeededChoices::new(seed), String::new());
        let checked_run = subject.run(&plan, Purpose::Search).unwrap().run;
        (checked_run.history.verdict().outcome == Outcome::Violated).then_some(run + 1)
    })
}

#[test]
fn classic_mistakes_are_found_in_the_first_runs() {
    if !have("python3") {
        return;
    }
    for_each_parallel(&["early-ack", "any-vote"], |mistake| {
        let found = first_violation(mistake, 1, 12);
        assert!(found.is_some(), "{mistake}");
    });
    assert_eq!(first_violation("", 1, 4), None);
}

/// Takes an hour at full size. `SIBCHECK_SEEDS` sets the number of seeds, and `SIBCHECK_MISTAKES` the mistakes.
#[test]
#[ignore = "long: .ci/long runs it"]
fn medians_of_the_runs_until_a_mistake_is_found() {
    const MAX_RUNS: u64 = 30;
    let seeds = search::number("SIBCHECK_SEEDS").unwrap_or_else(|| search::size(20));
    let all = "local-reads follower-reads long-lease new-leader-reads early-ack half-commits \
        match-at-answer old-terms any-vote longest-log vote-by-commit two-votes votes-kept half-votes \
        stale-leader keeps-leading unchecked-previous commits-behind conflicts-kept always-truncates \
        commits-anyway drops-unknown answers-by-index applied-twice early-cas false-failure lost-vote \
        lost-term lost-log late-log applies-all";
    let mistakes = env::var("SIBCHECK_MISTAKES").unwrap_or_else(|_| all.to_owned());
    let tasks: Vec<(&str, u64)> = mistakes
        .split_whitespace()
        .flat_map(|mistake| (0..seeds).map(move |seed| (mistake, search::seed() + 1_000 * seed)))
        .collect();
    let next = AtomicUsize::new(0);
    let found = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().unwrap().get() {
            scope.spawn(|| {
                while let Some((mistake, seed)) = tasks.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let run = first_violation(mistake, *seed, MAX_RUNS).unwrap_or(u64::MAX);
                    println!("{mistake}, seed {seed}: run {run}");
                    found.lock().unwrap().push((*mistake, run));
                }
            });
        }
    });
    let found = found.into_inner().unwrap();
    let mut soon = 0;
    for mistake in mistakes.split_whitespace() {
        let of_it = found.iter().filter(|(name, _)| *name == mistake);
        let mut runs: Vec<u64> = of_it.map(|(_, run)| *run).collect();
        runs.sort_unstable();
        let median = runs[(runs.len() - 1) / 2];
        let missed = runs.iter().filter(|run| **run == u64::MAX).count();
        soon += u32::from(median <= 10);
        let median = if median == u64::MAX {
            "-".to_owned()
        } else {
            median.to_string()
        };
        println!("{mistake:<20} median run {median:<3} not found with {missed} of {seeds} seeds");
    }
    assert!(soon >= 12, "only {soon} are found in ten runs");
}

#[test]
fn a_store_without_compare_and_set_is_checked_without_it() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("leaders-without-cas");
    let owner = std::fs::read_to_string(format!("{TEST_NODES}/owner.py")).unwrap();
    for (name, refusal) in search::sample(
        2,
        [
            ("refuses", "r = {'type': 'error', 'code': 10}"),
            ("dies", "sys.exit(1)"),
        ],
    ) {
        let with = "    elif t == \"answer\":";
        let refusal = format!(
            "    elif t == 'cas': {refusal}; send(m['src'], {{**r, 'in_reply_to': b['msg_id']}})\n"
        );
        let text = owner.replace("\"write\", \"cas\")", "\"write\")");
        let text = text.replace(with, &(refusal + with));
        std::fs::write(folder.join(format!("{name}.py")), text).unwrap();
        let bin = format!("python3 {name}.py");
        let check = [
            "check", "--bin", &bin, "--nodes", "3", "--seed", "1", "--faults", "none",
        ];
        let output = run_args(
            &folder,
            &[&check[..], &["--runs", "4", "--ops", "60", "--verbose"]].concat(),
        );
        // It does not die on other unknown requests.
        let (code, words) = match name {
            "dies" => (4, "request cas failed in a probe"),
            _ => (0, "request cas: error 10"),
        };
        output.expect(code, &[words, "--leave-out cas"]);
    }
}

#[test]
#[ignore = "long; quick: black_box::a_raft_that_syncs_its_votes_but_not_its_log_is_crashed"]
fn nodes_that_sync_also_crash() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("leaders-durable");
    let node = format!("{ROOT}/examples/nodes/python/raft_kv.py");
    let text = std::fs::read_to_string(&node).unwrap();
    let forgets = text.replace("\"a+b\"", "\"w+b\"");
    std::fs::write(folder.join("forgets.py"), forgets).unwrap();
    for (node, code, words) in [
        (node.as_str(), 0, "distinct file operations"),
        ("forgets.py", 3, "persists its state"),
    ] {
        let bin = format!("python3 {node}");
        let check = ["check", "--bin", &bin, "--nodes", "3", "--seed", "1"];
        let brief = [
            "--dialect",
            "lin-kv",
            "--runs",
            "1",
            "--ops",
            "20",
            "--leave-out",
            "all",
            "--shrink-for",
            "0s",
        ];
        let output = run_args(&folder, &[&check[..], &brief].concat());
        let output = output.expect(code, &[words, "power-loss"]);
        assert!(!output.stdout.contains("without any fault"), "{output:?}");
    }
}

#[test]
fn the_command_for_details_demands_no_fault_that_was_only_inferred() {
    if !have("python3") {
        return;
    }
    let output = check_node("durable_store", &["--runs", "1", "--ops", "8"])
        .expect(0, &["not tested crash"]);
    let (_, command) = output.stdout.split_once("for details: ").unwrap();
    assert!(!command.contains("--faults"), "{output:?}");
}

/// Checks one of the small nodes of others' habits, with default settings but fewer runs.
fn check_node(node: &str, arguments: &[&str]) -> CommandOutput {
    let folder = empty_folder(&format!("leaders-{node}"));
    let bin = format!("python3 {TEST_NODES}/{node}.py");
    let check = ["check", "--bin", &bin, "--seed", "1"];
    run_args(&folder, &[&check[..], arguments].concat())
}

#[test]
fn nodes_are_probed_with_their_peers_and_their_mistakes_are_named() {
    if !have("python3") {
        return;
    }
    let brief = [
        "--runs",
        "1",
        "--ops",
        "20",
        "--faults",
        "none",
        "--leave-out",
        "all",
    ];
    let nodes = [
        ("owner", "3", 0, "dialect lin-kv"),
        ("duel", "3", 0, "dialect lin-kv"),
        ("heartbeat", "3", 4, "although it writes other messages"),
        ("init_seqkv", "3", 1, "Wrong sum: "),
        ("spin", "1", 0, "dialect g-set"),
        ("topology", "3", 0, "dialect broadcast"),
    ];
    for_each_parallel(&search::sample(3, nodes), |(node, many, code, expected)| {
        let output = check_node(
            node,
            &[&["--nodes", *many, "--shrink-for", "0s"], &brief[..]].concat(),
        );
        assert_eq!(output.code, Some(*code), "{node}: {output:?}");
        let text = format!("{}{}", output.stdout, output.stderr);
        assert!(text.contains(expected), "{node}: {output:?}");
        assert!(!text.contains("block-buffered"), "{node}: {output:?}");
    });
}
