//! Tests that the Dynamo-style store keeps the promises of each configuration while its mechanisms are in
//! use. `planted_bugs.rs` tests that its planted bugs are caught.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use sibcheck_campaign::Tally;
use sibcheck_checkers::{Claim, Outcome};
use sibcheck_simulator::{
    plans::{Plan, Shape},
    simulation::FaultName,
};
use sibcheck_stores::Store;

use crate::support::{
    runs::{Runs, checked},
    search,
};

/// Configurations, numbers of nodes, and the claims that hold for them.
const CONFIGURATIONS: [(&str, u32, Claim); 14] = [
    ("dynamo", 5, Claim::Quorum),
    ("dynamo", 3, Claim::Quorum),
    ("dynamo", 1, Claim::Linearizable),
    ("dynamo:3-1-3", 7, Claim::Quorum),
    ("dynamo:5-3-3", 6, Claim::Quorum),
    ("dynamo:3-2-2-sloppy", 5, Claim::Eventual),
    ("dynamo:3-1-1-sloppy", 4, Claim::Eventual),
    ("dynamo:1-1-1-sloppy", 5, Claim::Eventual),
    ("dynamo:1-1-1", 5, Claim::Quorum),
    ("dynamo:3-1-1-background", 5, Claim::Eventual),
    ("dynamo:3-2-2-blocking", 5, Claim::Quorum),
    ("dynamo:3-1-3-sloppy-blocking", 4, Claim::Eventual),
    ("dynamo:3-2-2-swim", 5, Claim::Quorum),
    ("dynamo:3-2-2-sloppy-swim", 5, Claim::Eventual),
];

fn keeps_its_claims(seed: u64, runs: u64) {
    for (number, (name, nodes, claim)) in search::sample(3, (0u64..).zip(CONFIGURATIONS)) {
        let store: Store = name.parse().unwrap();
        let shape = Shape::with_nodes(store, nodes);
        assert_eq!(shape.claim, claim, "{name} on {nodes} nodes");
        let tally = keeps(store, shape, seed + 1_000_000 * (number + 1), runs);
        for (mechanism, _) in store.mechanisms(nodes) {
            let times = tally.situations.count(mechanism);
            assert!(
                times >= runs / 20,
                "{name} on {nodes} nodes: {times} {mechanism} in {runs} runs"
            );
        }
    }
}

/// Checks that no run violates its claim.
fn keeps(store: Store, shape: Shape, seed: u64, runs: u64) -> Tally {
    let label = format!("{store} on {} nodes", shape.nodes);
    let campaign = Runs {
        store,
        shape,
        seed,
        runs,
        threads: std::thread::available_parallelism().map_or(1, Into::into),
    };
    let (tally, failure) = campaign.run();
    if let Some(failure) = failure {
        let violation = failure.observed.run.history.violations()[0];
        let seed = failure.seed;
        let sentence = violation.sentence();
        panic!("{label}, seed {seed}: {}: {sentence}", violation.invariant);
    }
    assert_eq!(
        tally.runs(Outcome::Valid),
        runs,
        "{label}: {:?}",
        tally.unknown
    );
    tally
}

/// Adds lost disks, or old copies of disks, to all other faults.
fn keeps_what_lost_disks_leave(fault: FaultName, seed: u64, runs: u64) {
    for (name, nodes) in [
        ("dynamo:3-2-2-blocking", 5),
        ("dynamo:3-2-2-blocking", 3),
        ("dynamo:3-1-3-sloppy-blocking", 5),
        ("dynamo:5-3-3-blocking", 6),
    ] {
        let store: Store = name.parse().unwrap();
        let mut shape = Shape::with_nodes(store, nodes);
        shape.faults.retain(|other| !other.loses_disks());
        shape.faults.push(fault);
        shape.claim = Claim::Eventual;
        let tally = keeps(store, shape, seed + 50_000_000, runs);
        let lost = tally.faults[&fault];
        assert!(
            lost.exercised >= runs / 4,
            "{name} on {nodes} nodes: {lost:?}"
        );
    }
}

#[test]
fn what_was_answered_outlives_the_disks_that_can_be_spared() {
    keeps_what_lost_disks_leave(FaultName::DiskLoss, 0, search::quick_or_full(8, 24));
    keeps_what_lost_disks_leave(FaultName::OldDisk, 0, search::quick_or_full(8, 24));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn what_was_answered_outlives_them_over_many_runs() {
    keeps_what_lost_disks_leave(FaultName::DiskLoss, search::seed(), search::size(5_000));
    keeps_what_lost_disks_leave(FaultName::OldDisk, search::seed(), search::size(5_000));
}

#[test]
fn without_blocking_reads_what_was_read_is_lost_with_a_disk() {
    assert_needs_blocking_reads(include_str!(
        "../../corpora/plans/dynamo-what-was-read-outlives-a-disk.json"
    ));
}

#[test]
fn without_blocking_reads_a_later_read_can_see_less() {
    assert_needs_blocking_reads(include_str!(
        "../../corpora/plans/dynamo-blocking-reads-are-monotonic.json"
    ));
}

fn assert_needs_blocking_reads(plan: &str) {
    let mut plan = Plan::read(plan).unwrap();
    for (store, outcome) in [
        ("dynamo:3-2-2-blocking", Outcome::Valid),
        ("dynamo:3-2-2", Outcome::Violated),
    ] {
        let store: Store = store.parse().unwrap();
        plan.store = Some(store);
        let run = checked(store, &plan);
        assert_eq!(run.history.verdict().outcome, outcome, "{store}");
    }
}

#[test]
fn quorums_keep_a_clients_writes_and_blocking_reads_keep_causality() {
    let held = |store: &str, claim, seed, runs| {
        let store: Store = store.parse().unwrap();
        let shape = Shape {
            claim,
            ..Shape::new(store)
        };
        let campaign = Runs {
            store,
            shape,
            seed,
            runs,
            threads: 1,
        };
        let (_, failure) = campaign.run();
        failure.is_none()
    };
    for claim in [Claim::ReadYourWrites, Claim::MonotonicWrites] {
        assert!(
            held("dynamo", claim, 60_000, search::quick_or_full(10, 60)),
            "{claim}"
        );
    }
    assert!(held(
        "dynamo:3-2-2-blocking",
        Claim::Causal,
        60_000,
        search::quick_or_full(10, 60)
    ));
}

#[test]
fn every_configuration_keeps_what_it_promises() {
    keeps_its_claims(0, 20);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn every_configuration_keeps_it_over_many_runs() {
    keeps_its_claims(search::seed(), search::size(10_000));
}
