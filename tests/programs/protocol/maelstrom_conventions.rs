//! Tests the rule for VALID, and that programs which rely on Maelstrom's behaviour are judged right.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path};

use serde_json::Value as Json;
use sibcheck_simulator::plans::{SeededChoices, Shape, generate};

use crate::support::{CommandOutput, empty_folder, for_each_parallel, have, run_args, search};

const NODE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/nodes/conventions.py"
);

/// Runs a command line in which `NODE` stands for the program with these traits.
fn run_with_traits(folder: &Path, line: &str, traits: &str) -> CommandOutput {
    let bin = format!("python3 {NODE} {traits}");
    let words = line.split_whitespace();
    let words: Vec<&str> = words
        .map(|word| if word == "NODE" { &bin } else { word })
        .collect();
    run_args(folder, &words)
}

/// Checks the program with these traits, with few and small runs unless the options say otherwise.
fn check_with_traits(traits: &str, options: &str) -> CommandOutput {
    let name: String = [traits, options]
        .concat()
        .chars()
        .filter(char::is_ascii_alphanumeric)
        .collect();
    let mut line = format!("check --bin NODE --verbose {options}");
    for (option, value) in [
        ("--seed", "1"),
        ("--runs", "2"),
        ("--ops", "30"),
        ("--shrink-for", "0s"),
        ("--leave-out", "all,cas"),
    ] {
        if !options.contains(option) {
            line += &[" ", option, " ", value].concat();
        }
    }
    run_with_traits(&empty_folder(&format!("conventions-{name}")), &line, traits)
}

fn first_store(output: &CommandOutput) -> Json {
    serde_json::from_str::<Json>(&output.stdout).unwrap()["stores"][0].take()
}

/// Checks each program with its options, and expects an exit code and some words.
fn expect_all(cases: &[(&str, &str, i32, &[&str])]) {
    if have("python3") {
        for_each_parallel(cases, |(traits, options, code, words)| {
            check_with_traits(traits, options).expect(*code, words);
        });
    }
}

#[test]
fn what_was_not_exercised_is_not_valid() {
    let silent = "the nodes exchanged no message through sibcheck";
    expect_all(&[
        (
            "registers files",
            "--dialect lin-kv --nodes 3",
            3,
            &[silent, "--faults pause,crash"],
        ),
        (
            "registers files",
            "--dialect lin-kv --nodes 3 --faults none",
            0,
            &[silent],
        ),
        (
            "kafka refuses",
            "--dialect kafka --faults none",
            3,
            &["no write was acknowledged", "refused every write"],
        ),
        (
            "ids",
            "--faults partition",
            0,
            &["network faults had no effect"],
        ),
        // Its nodes talk only when a client reads.
        ("counter", "--runs 4", 0, &["partitions passed"]),
    ]);
}

#[test]
fn levels_without_messages_to_act_on_get_one_run() {
    if !have("python3") {
        return;
    }
    let line = "check --bin NODE --dialect unique-ids --seed 1 --ops 10 --format json";
    let output = run_with_traits(&empty_folder("conventions-dormant"), line, "ids").expect(0, &[]);
    let levels = first_store(&output)["program"]["rungs"].take();
    let planned = [0, 1, 2].map(|level| levels[level]["planned"].as_u64());
    assert!(
        matches!(planned, [Some(8..), Some(1), Some(1)]),
        "{planned:?}"
    );
}

#[test]
fn a_refusal_of_every_unknown_request_is_no_further_dialect() {
    if have("python3") {
        let output = check_with_traits("ids unavailable", "--faults none")
            .expect(0, &["dialect unique-ids"]);
        assert!(!output.stdout.contains("lin-kv"), "{}", output.stdout);
    }
}

#[test]
fn programs_that_poll_their_input_get_virtual_time() {
    let cases = [
        ("registers polls", "--runs 1", 0, &["time virtual"][..]),
        ("registers naps", "--runs 1", 0, &["time virtual"][..]),
    ];
    expect_all(&search::sample(2, cases));
}

#[test]
fn steady_runs_get_virtual_time() {
    expect_all(&[(
        "ids",
        "--dialect unique-ids --steady-for 1s",
        0,
        &["time virtual"],
    )]);
}

#[test]
fn a_message_storm_ends_the_run() {
    let rare = "--dialect broadcast --faults none --ops 4 --period 5s";
    let storm: &[&str] = &["message storm", "type values"];
    let cases = [
        ("broadcast forwards-again", rare, 4, storm),
        (
            "broadcast forwards-again from-timers",
            "--dialect broadcast --faults none --ops 100",
            4,
            storm,
        ),
        (
            "broadcast ping-pong",
            rare,
            4,
            &["message storm", "type ping"],
        ),
    ];
    expect_all(&search::sample(3, cases));
}

#[test]
fn in_lockstep_only_nodes_without_timers_are_accused_of_a_storm() {
    let options = "--dialect broadcast --faults none --nodes 3 --runs 1 --ops 100 --time lockstep";
    expect_all(&[
        ("broadcast forwards-again", options, 4, &["message storm: "]),
        (
            "broadcast forwards-again from-timers",
            options,
            3,
            &["faster than lockstep"],
        ),
    ]);
}

#[test]
fn the_last_writes_race_to_a_service() {
    expect_all(&[(
        "counter stores-total",
        "--dialect g-counter --runs 16",
        1,
        &["exact sum"],
    )]);
}

#[test]
fn a_read_that_waits_for_its_buffer_is_no_silence() {
    let options = "--dialect echo --faults none --time virtual --runs 8";
    expect_all(&[("echo cold-pages", options, 0, &["VALID"])]);
}

#[test]
fn envelopes_have_an_id_as_in_maelstrom() {
    expect_all(&[
        (
            "broadcast gossip needs-id",
            "--faults none",
            0,
            &["timers fire about every 500ms"],
        ),
        (
            "counter stores-total needs-id",
            "--faults none",
            0,
            &["dialect g-counter"],
        ),
    ]);
}

#[test]
fn the_report_names_the_option_for_a_program_for_one_node() {
    expect_all(&[("kafka", "--faults none", 1, &["use --nodes 1"])]);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_program_slower_than_real_time_gets_fewer_requests() {
    let (seed, runs) = (search::seed() + 1, search::size(1));
    let options = format!(
        "--dialect echo --faults none --seed {seed} --runs {runs} --steady-for 10s --ops 10000"
    );
    expect_all(&[("echo computes", &options, 0, &["slower than real time"])]);
}

#[test]
fn heavy_traffic_that_ends_is_no_storm() {
    let options = "--dialect broadcast --faults none --runs 1 --ops 200";
    expect_all(&[
        ("broadcast wasteful", options, 0, &["clients stopped early"]),
        ("broadcast stop-and-wait", options, 0, &["200 operations"]),
    ]);
}

#[test]
fn a_node_that_stops_reading_after_a_probe_is_started_again() {
    expect_all(&[(
        "broadcast goes-deaf",
        "--faults none --nodes 1",
        0,
        &["dialect broadcast"],
    )]);
}

#[test]
fn every_dialect_is_checked() {
    expect_all(&[
        (
            "echo+ids+broadcast",
            "--faults none",
            0,
            &["dialects checked: echo, unique-ids, broadcast"],
        ),
        (
            "echo+ids+broadcast same-ids",
            "--faults none",
            1,
            &[
                "violations  unique ids",
                "dialect echo, dialect broadcast: not finished",
            ],
        ),
        (
            "echo+ids+broadcast same-ids",
            "",
            1,
            &[
                "violations  no lost update",
                "unique-ids (--dialect unique-ids)",
            ],
        ),
        (
            "echo+ids",
            "--faults none --format junit",
            0,
            &[
                "echo+ids (dialect echo)\"",
                "echo+ids (dialect unique-ids)\"",
            ],
        ),
        ("echo agreeable", "", 0, &["(dialect echo)"]),
        ("nothing agreeable", "", 4, &["any known dialect"]),
    ]);
}

#[test]
#[ignore = "long; quick: known_bugs::rafts_in_python"]
fn a_retry_that_is_recognized_by_its_message_id_alone_is_found() {
    if !have("python3") {
        return;
    }
    let bin = concat!(
        "python3 ",
        env!("CARGO_MANIFEST_DIR"),
        "/examples/nodes/python/retries_kv.py --by-message"
    );
    let check = [
        "check",
        "--bin",
        bin,
        "--seed",
        "1",
        "--runs",
        "20",
        "--leave-out",
        "all",
        "--shrink-for",
        "0s",
    ];
    run_args(&empty_folder("conventions-retries"), &check).expect(
        1,
        &[
            "(dialect store-retries)",
            "twice in this run, after a timeout",
        ],
    );
}

#[test]
fn nodes_get_the_names_that_they_need() {
    expect_all(&[
        ("kafka leader=n0", "--faults none", 0, &["--node-names n0"]),
        ("kafka leader=n3", "--faults none --dialect kafka", 0, &[]),
        (
            "registers leader=n0",
            "--faults none",
            0,
            &["--node-names n0", "on 3 nodes"],
        ),
        (
            "registers",
            "",
            0,
            &["on 1 node", "replication is NOT checked"],
        ),
    ]);
}

#[test]
fn a_saved_plan_is_replayed_with_its_names() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("conventions-replay");
    let check = "check --bin NODE --dialect kafka --seed 1 --ops 30 --shrink-for 0s";
    run_with_traits(&folder, check, "kafka leader=n0 first-key").expect(1, &["but the final poll"]);
    let replay = "replay --bin NODE sibcheck-results/program-seed-1/plan.json";
    run_with_traits(&folder, replay, "kafka leader=n0 first-key").expect(1, &[]);
    run_with_traits(&folder, replay, "kafka leader=n0").expect(0, &[]);
}

#[test]
fn nodes_start_together_and_clients_wait_for_them() {
    for time in ["virtual", "lockstep", "real"] {
        let options = format!("--faults none --runs 1 --nodes 3 --time {time}");
        expect_all(&[("broadcast init-asks-peer late-topology", &options, 0, &[])]);
    }
}

#[test]
fn slow_nodes_get_their_time() {
    expect_all(&[
        (
            "broadcast stop-and-wait",
            "--faults none --latency 50ms",
            0,
            &[],
        ),
        (
            "broadcast stop-and-wait",
            "--faults none --latency 50ms --time lockstep",
            0,
            &[],
        ),
        (
            "broadcast gossip past-deadline processors",
            "--faults none",
            0,
            &["every 500ms"],
        ),
    ]);
    if have("python3") {
        let slow = check_with_traits("kafka slow", "--dialect kafka --nodes 1 --format json")
            .expect(0, &[]);
        let store = first_store(&slow);
        assert_eq!(store["maelstrom"]["ok_fraction"], 1.0, "{store}");
        assert!(!slow.stdout.contains("no answer in time"), "{store}");
    }
}

#[test]
fn in_lockstep_a_response_from_a_timer_is_no_timeout() {
    let options = "--dialect unique-ids --faults none --runs 1 --ops 6 --time lockstep --limits availability=1";
    expect_all(&[("ids deferred", options, 0, &[])]);
}

#[test]
#[ignore = "long; quick: known_bugs::gossip"]
fn a_batch_that_is_sent_once_is_lost_in_the_first_runs() {
    expect_all(&[
        (
            "broadcast gossip once",
            "--dialect broadcast --runs 4",
            1,
            &["first failed with partitions"],
        ),
        ("broadcast gossip", "--dialect broadcast --runs 4", 0, &[]),
    ]);
}

#[test]
fn a_second_round_of_final_reads_does_not_hide_a_stale_service() {
    if !have("python3") {
        return;
    }
    let options = "--runs 20 --faults none --time virtual --format json";
    for traits in ["counter seq-kv", "counter seq-kv buffered"] {
        let store = first_store(&check_with_traits(traits, options).expect(1, &[]));
        let runs = store["runs"]["valid"].as_u64().unwrap() + 1;
        assert_eq!(store["final_reads"], 3 * runs, "{store}");
    }
    check_with_traits("counter seq-kv", "--runs 20 --faults none --time real")
        .expect(1, &["seq-kv returned an old value"]);
}

#[test]
fn offsets_are_understood_or_refused_with_their_form() {
    let options = "--dialect kafka --nodes 1 --faults none --ops 100";
    expect_all(&[
        ("kafka minus-one", options, 0, &[]),
        ("kafka null", options, 0, &[]),
        ("kafka text", options, 4, &["an integer for each log"]),
        ("kafka negative", options, 4, &["an integer from 0"]),
        ("kafka bare-messages", options, 4, &["[offset, message]"]),
    ]);
}

#[test]
fn clients_of_maelstroms_workloads_stay_at_one_node() {
    for dialect in ["g-counter", "broadcast", "kafka"] {
        let shape = Shape::of_program(dialect.parse().unwrap(), 3);
        for seed in 0..32 {
            for steps in generate(&shape, &mut SeededChoices::new(seed), String::new()).clients {
                assert!(steps.iter().all(|step| step.node == steps[0].node));
            }
        }
    }
}

#[test]
fn findings_name_their_causes() {
    expect_all(&[
        (
            "counter seq-kv",
            "--runs 20 --faults none",
            1,
            &["the final read at", "seq-kv returned an old value"],
        ),
        (
            "broadcast duplicates",
            "--faults none",
            1,
            &["Maelstrom does not check this."],
        ),
        (
            "registers crossed",
            "--ops 200",
            4,
            &["belongs to another request, a write"],
        ),
    ]);
}

#[test]
fn a_weaker_claim_is_offered_only_if_the_shrunk_run_keeps_it() {
    let folder = empty_folder("conventions-weaker");
    let check = "check --store faulty:stale-leader --seed 11 --runs 1";
    run_with_traits(&folder, check, "").expect(1, &["check that with --claim eventual"]);
    let history = "sibcheck-results/faulty-stale-leader-seed-11/history.jsonl";
    for (claim, code) in [("eventual", 0), ("read-your-writes", 1)] {
        run_with_traits(&folder, &format!("verify --claim {claim} {history}"), "")
            .expect(code, &[]);
    }
}

#[test]
fn costs_do_not_depend_on_the_seed() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("conventions-costs");
    for seed in 1..=3 {
        let line = format!(
            "check --bin NODE --dialect broadcast --seed {seed} --runs 1 --faults none --nodes 3 --ops 40 --limits messages=9 --format json"
        );
        let store = first_store(&run_with_traits(&folder, &line, "broadcast").expect(0, &[]));
        assert_eq!(store["messages"]["between_nodes"], 40, "{store}");
    }
}

#[test]
fn maelstroms_line_is_translated_and_its_figures_are_reported() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("conventions-test");
    let line = format!(
        "test -w broadcast --bin python3 --node-count 3 --time-limit 5 --rate 40 --concurrency 2n --latency 100 \
         --topology tree --availability total --seed 1 --log-stderr --log-net-recv -- {NODE} broadcast stderr"
    );
    let logged = [
        "n0: got topology",
        r#""event":"delivered""#,
        "ok-fraction 1.000",
        "on 3 nodes",
    ];
    let output = run_with_traits(&folder, &line, "").expect(0, &logged);
    assert!(!output.stderr.contains(r#""event":"sent""#));
    let equivalent = output
        .stdout
        .lines()
        .next()
        .unwrap()
        .strip_prefix("equivalent to: sibcheck ")
        .unwrap();
    let words = shell_words::split(&format!("{equivalent} --format json")).unwrap();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let store = first_store(&run_args(&folder, &words).expect(0, &[]));
    assert_eq!((&store["clients"], &store["nodes"]), (&6.into(), &3.into()));
    assert!(
        (190..=200).contains(&store["operations"].as_u64().unwrap()),
        "{store}"
    );
    // Each broadcast costs two messages, and arrives everywhere after one latency.
    let servers = store["maelstrom"]["msgs_per_op"]["servers"]
        .as_f64()
        .unwrap();
    assert!((0.95..=1.05).contains(&servers), "{store}");
    let longest = store["maelstrom"]["stable_latencies_ms"]["p100"]
        .as_u64()
        .unwrap();
    assert!((80..=100).contains(&longest), "{store}");
    output.expect(
        0,
        &[
            &format!("servers {servers:.2}"),
            &format!(", 1 {longest}}} ms"),
        ],
    );
}

#[test]
fn maelstroms_options_have_their_meaning() {
    if !have("python3") {
        return;
    }
    let partitions = "--node-count 3 --time-limit 20 --nemesis partition --nemesis-interval 2";
    let cases: [(&str, String, i32, &[&str]); 8] = [
        (
            "broadcast",
            format!("-w broadcast {partitions} --shrink-for 0s"),
            1,
            &["no lost update"],
        ),
        (
            "counter",
            format!("-w g-counter {partitions} --availability 0.99"),
            1,
            &["UNAVAILABLE"],
        ),
        (
            "ids",
            format!("-w unique-ids {partitions} --availability total --test-count 2"),
            0,
            &["2 of 2"],
        ),
        (
            "echo",
            "-w echo --time-limit 2".to_owned(),
            0,
            &["--nodes 5 --node-names n1", "--ops 10 "],
        ),
        (
            "echo",
            "-w echo --nodes-file names -n c --rate 0.5".to_owned(),
            2,
            &["--node-names a,b,c", "clients"],
        ),
        (
            "kafka slow",
            "-w kafka --nodes n1 --rate 100 --time-limit 5".to_owned(),
            0,
            &["3 operations"],
        ),
        (
            "echo",
            "-w txn-list-append --consistency-models causal,serializable".to_owned(),
            2,
            &["neither causal nor serializable implies the other"],
        ),
        (
            "echo",
            "-w echo --rate 10000".to_owned(),
            2,
            &["--rate 10000 with --time-limit 60"],
        ),
    ];
    let folder = empty_folder("conventions-options");
    fs::write(folder.join("names"), "a\nb\n\n").unwrap();
    for_each_parallel(&cases, |(traits, options, code, words)| {
        run_with_traits(
            &folder,
            &format!("test --bin NODE --seed 1 --verbose {options}"),
            traits,
        )
        .expect(*code, words);
    });
}

#[test]
fn check_answers_maelstroms_options_with_a_hint() {
    let folder = empty_folder("conventions-hints");
    for (option, hint) in [
        ("--node-count 3", "--nodes N"),
        ("-w echo", "--dialect NAME"),
        ("--nemesis=partition", "--faults partition"),
        ("--log-net-send", "sibcheck test"),
        ("--latency 100", "as in 100ms"),
    ] {
        run_with_traits(&folder, &format!("check --bin NODE {option}"), "echo").expect(2, &[hint]);
    }
}
