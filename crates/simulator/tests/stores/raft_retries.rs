//! The store `raft` applies transactions whole, and retried requests once.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use sibcheck_built_in::{AnyRecordedRun, run_store};
use sibcheck_checkers::{Invariant, Object, Outcome, transactions::from_calls};
use sibcheck_simulator::{
    facts::Fact,
    nodes::{InProcess, SimulatedRegionNode},
    plans::{Plan, SeededChoices, Shape, generate},
    runner::{RecordedRun, drive},
    workloads::Registers,
};
use sibcheck_stores::{Base, Store};

fn plan(shape: &Shape, seed: u64) -> Plan {
    generate(shape, &mut SeededChoices::new(seed), String::new())
}

/// The outcome of a run, and the invariants that it violates.
fn check_run<A: Object>(plan: &Plan, recorded: &RecordedRun<A>) -> (Outcome, Vec<Invariant>) {
    let verdict = A::check(&recorded.history, plan.promise()).unwrap();
    let violated = verdict.violations.iter().map(|found| found.invariant);
    (verdict.outcome, violated.collect())
}

fn run(store: Store, plan: &Plan) -> (Outcome, Vec<Invariant>) {
    let (AnyRecordedRun::Transactions(RecordedRun { history, run }), _) =
        run_store(store.into(), plan, false)
    else {
        unreachable!("{store} takes transactions");
    };
    let history = from_calls(&history, None, false).unwrap();
    check_run(plan, &RecordedRun { history, run })
}

#[test]
fn transactions_of_the_correct_store_are_whole() {
    let shape = Shape::new(Base::RaftTransactions.into());
    for seed in 0..60 {
        let (outcome, violated) = run(Base::RaftTransactions.into(), &plan(&shape, seed));
        assert_eq!(outcome, Outcome::Valid, "seed {seed}: {violated:?}");
    }
}

#[test]
fn retried_requests_are_applied_once() {
    let store: Store = "raft".parse().unwrap();
    let shape = Shape::new(store);
    let mut runs_with_retries = 0;
    for seed in 0..60 {
        let plan = plan(&shape, seed);
        let mut nodes =
            InProcess::<Registers, SimulatedRegionNode>::of_store(store, &plan).with_retries();
        let recorded = drive(&plan, &mut nodes);
        let (outcome, violated) = check_run(&plan, &recorded);
        assert_eq!(outcome, Outcome::Valid, "seed {seed}: {violated:?}");
        runs_with_retries += u32::from(recorded.run.facts.has(Fact::RetriedWrite));
    }
    assert!(runs_with_retries >= 10, "{runs_with_retries} of 60 runs");
}
