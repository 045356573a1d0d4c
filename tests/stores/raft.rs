//! Tests the store `raft`: it is linearizable with each way to read, as long as its clocks keep what a lease assumes,
//! and each of its mechanisms is at work.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    io::Write as _,
    process::{Command, Stdio},
};

use serde_json::{Value as Json, json};
use sibcheck_campaign::Tally;
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{plans::Shape, simulation::FaultName};
use sibcheck_stores::Store;

use crate::support::{self, run_args, runs::Runs, search};

/// Runs a campaign, with these faults in place of the usual ones if there are any.
fn tally(store: &str, nodes: u32, faults: &[FaultName], seed: u64, runs: u64) -> Tally {
    let store: Store = store.parse().unwrap();
    let mut shape = Shape::with_nodes(store, nodes);
    if !faults.is_empty() {
        shape.faults = faults.to_vec();
    }
    let campaign = Runs {
        store,
        shape,
        seed,
        runs,
        threads: 2,
    };
    campaign.run().0
}

#[test]
fn every_way_to_read_is_linearizable_under_all_faults() {
    let runs = search::quick_or_full(15, 50);
    assert_linearizable(0, &[(1, runs), (2, runs), (3, 3 * runs), (5, runs)]);
}

/// Tests each way to read on clusters, which are given as numbers of nodes and of runs.
fn assert_linearizable(seed: u64, clusters: &[(u32, u64)]) {
    for store in ["raft", "raft:log", "raft:lease"] {
        for &(nodes, runs) in clusters {
            let tally = tally(store, nodes, &[], seed, runs);
            let valid = tally.runs(Outcome::Valid);
            assert_eq!(
                valid, runs,
                "{store} on {nodes} nodes: {:?}",
                tally.outcomes
            );
            if nodes < 3 {
                continue;
            }
            let wanted = store.parse::<Store>().unwrap().mechanisms(nodes);
            for (mechanism, lacks) in wanted {
                assert_ne!(
                    tally.situations.count(mechanism),
                    0,
                    "{nodes} nodes: {lacks}"
                );
            }
        }
    }
}

#[test]
fn what_was_answered_outlives_a_minority_of_the_disks() {
    let faults = [
        FaultName::Loss,
        FaultName::Partition,
        FaultName::Crash,
        FaultName::Leave,
        FaultName::DiskLoss,
    ];
    for nodes in [3, 5] {
        let tally = tally("raft", nodes, &faults, 0, 100);
        assert_eq!(tally.runs(Outcome::Valid), 100, "{:?}", tally.outcomes);
        let replaced = tally.situations.count("new disks in place of lost ones");
        assert!(replaced > 10, "{replaced} on {nodes} nodes");
    }
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn many_runs_are_linearizable() {
    let clusters = [3, 4, 5, 6, 7].map(|nodes| (nodes, search::size(7_000)));
    assert_linearizable(search::seed(), &clusters);
}

#[test]
fn a_clock_that_jumps_back_makes_a_lease_last_too_long() {
    let faults = [FaultName::Partition, FaultName::Clock];
    let tally = |store| tally(store, 3, &faults, 6_000, 200);
    assert_eq!(tally("raft:lease").runs(Outcome::Violated), 1);
    assert_eq!(tally("raft").runs(Outcome::Valid), 200);
}

#[test]
fn claims_about_siblings_are_refused() {
    let folder = support::empty_folder("raft-claims");
    for flags in [&["--claim", "causal"][..], &["--replica-monotonic"]] {
        let check = [&["check", "--store", "raft"], flags].concat();
        let output = run_args(&folder, &check);
        output.expect(2, &["supports only linearizable, quorum"]);
    }
}

/// What a single served node answers to these requests, one after the other.
fn conversation(requests: &[Json]) -> Vec<Json> {
    let mut node = Command::new(env!("CARGO_BIN_EXE_sibcheck"))
        .args(["node", "--store", "raft"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = node.stdin.take().unwrap();
    let init = json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]});
    for (id, body) in std::iter::once(&init).chain(requests).enumerate() {
        let mut body = body.clone();
        body["msg_id"] = id.into();
        writeln!(
            input,
            "{}",
            json!({"src": "c1", "dest": "n1", "body": body})
        )
        .unwrap();
    }
    drop(input);
    let output = String::from_utf8(node.wait_with_output().unwrap().stdout).unwrap();
    let lines = output.lines().skip(1);
    lines
        .map(|line| {
            let line: Json = serde_json::from_str(line).unwrap();
            let mut body = line["body"].clone();
            let fields = body.as_object_mut().unwrap();
            for field in ["msg_id", "in_reply_to", "text"] {
                fields.remove(field);
            }
            body
        })
        .collect()
}

#[test]
fn a_served_node_speaks_maelstroms_lin_kv() {
    let error = |code: u64| json!({"type": "error", "code": code});
    let cas = |from: u64, to: u64| json!({"type": "cas", "key": 1, "from": from, "to": to});
    let read = json!({"type": "read", "key": 1});
    let (requests, answers): (Vec<Json>, Vec<Json>) = [
        (read.clone(), error(20)),
        (cas(1, 2), error(20)),
        (
            json!({"type": "write", "key": 1, "value": 1}),
            json!({"type": "write_ok"}),
        ),
        (cas(1, 2), json!({"type": "cas_ok"})),
        (cas(1, 3), error(22)),
        (read.clone(), json!({"type": "read_ok", "value": 2})),
        (
            json!({"type": "delete", "key": 1}),
            json!({"type": "delete_ok"}),
        ),
        (read, error(20)),
        (json!({"type": "write", "key": 1}), error(12)),
    ]
    .into_iter()
    .unzip();
    assert_eq!(conversation(&requests), answers);
}

#[test]
fn a_retry_that_cannot_be_answered_gets_an_indefinite_error() {
    let write =
        |seq: u64| json!({"type": "write", "key": 1, "value": seq, "client_id": "a", "seq": seq});
    let responses = conversation(&[write(1), write(2), write(1)]);
    assert_eq!(responses[2], json!({"type": "error", "code": 13}));
}

#[test]
fn a_lease_configuration_is_only_evaluated() {
    let responses = conversation(&[json!({
        "type": "lease_read_config",
        "lease_duration_ms": 3000, "election_timeout_ms": 5000, "max_clock_skew_ms": 500,
    })]);
    assert_eq!(responses[0]["effective_lease_ms"], 2500);
    assert_eq!(responses[0]["applied"], false);
}
