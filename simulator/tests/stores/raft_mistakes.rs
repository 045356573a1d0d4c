//! The bugs planted in the store `raft`: each is found soon in runs with default settings, under its own name, and the
//! correct store passes where a bug is found.

#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a panic fails the test, and a long test prints its figures"
)]

use sibcheck_checkers::{Invariant, Object, Outcome, transactions::from_calls};
use sibcheck_simulator::{
    nodes::InProcess,
    plans::{Plan, SeededChoices, Shape, generate},
    runner::{Recorded, drive, run_registers, run_transactions},
    stores::{
        StoreName,
        faulty::{Basis, Flaw},
        raft::Raft,
    },
    workloads::Registers,
};

fn plan(shape: &Shape, seed: u64) -> Plan {
    generate(shape, &mut SeededChoices::new(seed), String::new())
}

/// The outcome of a run, and the invariants that it violates.
fn judged<A: Object>(plan: &Plan, recorded: &Recorded<A>) -> (Outcome, Vec<Invariant>) {
    let verdict = A::judge(&recorded.history, plan.promise()).unwrap();
    let violated = verdict.violations.iter().map(|found| found.invariant);
    (verdict.outcome, violated.collect())
}

fn run(store: StoreName, plan: &Plan) -> (Outcome, Vec<Invariant>) {
    if store.takes_transactions() {
        let Recorded { history, run } = run_transactions(store, plan);
        let history = from_calls(&history, None, false).unwrap();
        judged(plan, &Recorded { history, run })
    } else {
        judged(plan, &run_registers(store, plan))
    }
}

/// After how many runs from a seed on a bug is found under its name.
fn runs_until_found(flaw: Flaw, seed: u64, most: u64) -> u64 {
    let store = StoreName::Faulty(flaw);
    let shape = Shape::new(store);
    let found = (0..most).find(|run_number| {
        let (_, violated) = run(store, &plan(&shape, seed + run_number));
        violated.contains(&flaw.breaks())
    });
    found.unwrap_or(most) + 1
}

fn flaws() -> impl Iterator<Item = Flaw> {
    let named = std::env::var("SIBCHECK_FLAWS").unwrap_or_default();
    let is_asked_for =
        move |flaw: &Flaw| named.is_empty() || named.split(' ').any(|name| name == flaw.name());
    let all = Flaw::ALL.into_iter();
    all.filter(|flaw| flaw.basis() == Basis::Raft)
        .filter(is_asked_for)
}

/// `cargo test --release -p sibcheck-simulator --test stores raft_mistakes:: -- --ignored --nocapture`
#[test]
#[ignore = "takes minutes"]
fn mistakes_are_found_within_twenty_runs_in_the_median() {
    let mut late = Vec::new();
    for flaw in flaws() {
        let mut runs: Vec<u64> = (0..50)
            .map(|start| runs_until_found(flaw, start * 1_000, 200))
            .collect();
        runs.sort_unstable();
        println!(
            "{}: median {}, worst {} runs",
            flaw.name(),
            runs[25],
            runs[49]
        );
        late.extend((runs[25] > 20).then_some(flaw));
    }
    assert_eq!(late, [], "found too late");
}

#[test]
fn transactions_of_the_correct_store_are_whole() {
    let shape = Shape::new(StoreName::RaftTransactions);
    for seed in 0..60 {
        let (outcome, violated) = run(StoreName::RaftTransactions, &plan(&shape, seed));
        assert_eq!(outcome, Outcome::Valid, "seed {seed}: {violated:?}");
    }
}

#[test]
fn what_clients_send_again_is_carried_out_once() {
    let store = "raft".parse().unwrap();
    let shape = Shape::new(store);
    for seed in 0..60 {
        let plan = plan(&shape, seed);
        let mut nodes = InProcess::<Registers, Raft>::new(store, &plan).asked_again();
        let (outcome, violated) = judged(&plan, &drive(&plan, &mut nodes));
        assert_eq!(outcome, Outcome::Valid, "seed {seed}: {violated:?}");
    }
}
