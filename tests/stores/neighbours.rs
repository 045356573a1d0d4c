//! The neighbours of a plan accuse no correct store.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    ops::Range,
    sync::atomic::{AtomicUsize, Ordering},
};

use sibcheck::corpus;
use sibcheck_campaign::{Planner as _, Purpose, Subject};
use sibcheck_simulator::{
    nodes::StoreUnderTest,
    plans::{Plan, Shape, neighbours},
};
use sibcheck_stores::Store;

use crate::support::{for_each_parallel, root, search};

/// Returns the number of neighbours, or 0 if the store fails the plan itself.
fn assert_neighbours_pass(store: Store, plan: &Plan, name: &str) -> usize {
    let subject = StoreUnderTest::from(store);
    let fails = |plan| subject.run(plan, Purpose::Shrink).unwrap().is_finding();
    if fails(plan) {
        return 0;
    }
    let all = neighbours(plan, None);
    for (description, neighbour) in &all {
        assert!(!fails(neighbour), "{store} fails {description} of {name}");
    }
    all.len()
}

#[test]
fn those_of_the_corpus() {
    let cases = corpus::find(&root().join("corpora/plans")).unwrap();
    let plans = AtomicUsize::new(0);
    let runs = AtomicUsize::new(0);
    for_each_parallel(&cases, |case| {
        let plan = Plan::read(&fs::read_to_string(&case.path).unwrap()).unwrap();
        let own = plan.store.unwrap();
        let correct = if own.bug().is_some() {
            own.base().into()
        } else {
            own
        };
        let count = assert_neighbours_pass(correct, &plan, case.path.to_str().unwrap());
        plans.fetch_add(usize::from(count > 0), Ordering::Relaxed);
        runs.fetch_add(count, Ordering::Relaxed);
    });
    assert_eq!(plans.into_inner(), cases.len());
    assert!(runs.into_inner() > 12 * cases.len());
}

fn those_of_drawn_plans(seeds: Range<u64>) {
    let stores = [
        "versioned",
        "dotted",
        "dynamo",
        "dynamo:3-2-2-blocking",
        "raft",
        "raft:2pc",
    ];
    for_each_parallel(&stores, |name| {
        let store: Store = name.parse().unwrap();
        for seed in seeds.clone() {
            let plan = StoreUnderTest::from(store).plan(seed, &Shape::new(store));
            assert!(assert_neighbours_pass(store, &plan, &format!("seed {seed}")) > 0);
        }
    });
}

#[test]
fn those_of_a_few_drawn_plans() {
    those_of_drawn_plans(0..search::quick_or_full(1, 2));
}

#[test]
#[ignore = "a long search"]
fn those_of_many_drawn_plans() {
    those_of_drawn_plans(search::seeds(2..202));
}
