//! Tests that failures shrink well: a planted bug is shown by the few operations and faults that it
//! needs.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a panic fails the test"
)]

use sibcheck_checkers::Invariant;
use sibcheck_simulator::{
    plans::{Plan, Shape, ShrinkResult},
    simulation::FaultName,
};
use sibcheck_stores::Store;

use crate::support::{
    bugs::{faulty, measured_bugs},
    for_each_parallel,
    runs::{Runs, checked, shrink},
    search,
};

/// Shrinks the first failure from a seed on with at most `most` tries, and returns it with its invariant.
fn shrunk(store: Store, nodes: u32, seed: u64, most: u64) -> (ShrinkResult, Invariant) {
    let mut shape = Shape::with_nodes(store, nodes);
    if store.has_registers() {
        // Changes of the members have an election in nearly every run, which other faults then depend on.
        shape.faults.retain(|fault| *fault != FaultName::Leave);
    }
    let campaign = Runs {
        store,
        shape,
        seed,
        runs: 1_000,
        threads: 1,
    };
    let (_, failure) = campaign.run();
    let failure = failure.expect("every planted bug is found");
    let invariant = failure.observed.run.gravest();
    let shrunk = shrink(store, &failure, most);
    (shrunk, invariant.expect("it failed"))
}

fn shape_of(plan: &Plan) -> (usize, usize) {
    (plan.operations(), plan.faults.len())
}

#[test]
fn every_planted_bug_ends_in_a_few_operations() {
    let stores: Vec<_> = measured_bugs()
        .filter(|store| !store.has_registers())
        .collect();
    for_each_parallel(&search::sample(5, stores), |&store| {
        let (shrunk, invariant) = shrunk(store, store.nodes(), 0, u64::MAX);
        let run = checked(store, &shrunk.plan);
        let violates = run.violates(Some(invariant));
        assert!(violates, "{store}: {invariant}");
        let size = shrunk.plan.operations();
        assert!(size <= 5, "{store}: {size} operations");
    });
}

/// The runs of a cluster with a leader are long and have dozens of faults, and who leads depends on every message.
#[test]
fn a_write_that_a_leader_answered_too_early_shrinks_to_a_few_operations() {
    let sizes = [0, 10_000, 20_000].map(|seed| {
        let (shrunk, _) = shrunk(faulty("ack-before-commit"), 3, seed, 600);
        shrunk.plan.operations()
    });
    assert!(
        sizes.iter().filter(|size| **size <= 6).count() >= 2,
        "{sizes:?}"
    );
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn mistakes_of_leaders_end_in_ten_operations_in_the_median() {
    let stores: Vec<_> = measured_bugs()
        .filter(|store| store.has_registers())
        .collect();
    for_each_parallel(&stores, |&store| {
        let sizes = search::seeds(0..3).map(|seed| {
            let (shrunk, _) = shrunk(store, store.nodes(), 10_000 * seed, 10_000);
            shrunk.plan.operations()
        });
        let mut sizes: Vec<_> = sizes.collect();
        sizes.sort_unstable();
        println!("{store}: {sizes:?}");
        assert!(sizes[sizes.len() / 2] <= 10, "{store}: {sizes:?}");
    });
}

#[test]
fn shrinking_does_not_retime_a_plan_for_ever() {
    let (shrunk, _) = shrunk(faulty("term-without-entry"), 3, 25_955_881_090_023, 600);
    assert!(
        shrunk.plan.operations() < 12,
        "{:?}",
        shape_of(&shrunk.plan)
    );
}

/// Earlier versions ended with 22 operations, because removing one moved the others away from the
/// crash.
#[test]
fn a_lost_write_shrinks_to_the_crash_that_lost_it_and_little_else() {
    let (shrunk, _) = shrunk(faulty("ack-before-durable"), 3, 77, u64::MAX);
    let (operations, faults) = shape_of(&shrunk.plan);
    assert!(
        operations <= 4 && (1..=2).contains(&faults),
        "{:#?}",
        shrunk.plan
    );
}

#[test]
fn the_same_failure_is_always_shrunk_to_the_same_plan() {
    let once = || shrunk(faulty("merge-equal-values"), 3, 5, u64::MAX);
    assert_eq!(once().0.plan, once().0.plan);
}

#[test]
fn shrinking_keeps_the_invariant_and_makes_it_small() {
    let (shrunk, invariant) = shrunk(faulty("never-supersede"), 3, 11, u64::MAX);
    assert_eq!(invariant, Invariant::Dominance);
    assert!(shrunk.plan.operations() <= 4, "{:?}", shrunk.plan.clients);
}

#[test]
fn a_node_alone_has_small_failures_too() {
    let (shrunk, _) = shrunk(faulty("last-writer-wins"), 1, 0, u64::MAX);
    assert_eq!(shape_of(&shrunk.plan), (2, 0));
}
