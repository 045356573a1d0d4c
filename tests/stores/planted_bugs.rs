//! Positive controls: every planted bug is caught under its invariant, and the correct stores have no
//! violation. The long campaigns are ignored by default; `.ci/long` runs them.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a panic fails the test"
)]

use sibcheck_campaign::Tally;
use sibcheck_checkers::{Claim, Outcome};
use sibcheck_simulator::{
    plans::{Plan, SeededChoices, Shape, generate, plans},
    simulation::{FaultKind, FaultName, Nanos},
};
use sibcheck_stores::Store;

use crate::support::{
    bugs::{faulty, measured_bugs},
    runs::{Runs, checked},
    search,
};

fn campaign(store: Store, nodes: u32, seed: u64, runs: u64) -> Runs {
    let mut shape = Shape::new(store);
    shape.nodes = nodes;
    if nodes == 1 {
        shape.claim = Claim::Linearizable;
    }
    Runs {
        store,
        shape,
        seed,
        runs,
        threads: std::thread::available_parallelism().map_or(1, Into::into),
    }
}

fn tally_of(campaign: &Runs) -> Tally {
    campaign.run().0
}

fn assert_clean(nodes: u32, seed: u64, runs: u64) {
    for store in Store::REPLICATED {
        let campaign = campaign(store, nodes, seed + 1_000_000 * u64::from(nodes), runs);
        let (tally, failure) = campaign.run();
        if let Some(failure) = failure {
            let violation = failure.observed.run.history.violations()[0];
            panic!(
                "{store} is correct, but with seed {}: {}: {}",
                failure.seed,
                violation.invariant,
                violation.sentence()
            );
        }
        assert_eq!(tally.runs(Outcome::Valid), runs, "{:?}", tally.unknown);
    }
}

#[test]
fn correct_stores_are_clean_alone_and_in_clusters() {
    assert_clean(1, 0, search::quick_or_full(50, 300));
    assert_clean(2, 0, search::quick_or_full(30, 200));
    assert_clean(3, 0, search::quick_or_full(80, 500));
    assert_clean(5, 0, search::quick_or_full(20, 100));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn correct_stores_are_clean_over_many_runs() {
    for (nodes, runs) in [(3, 10_000), (1, 10_000), (5, 3_000)] {
        assert_clean(nodes, search::seed(), search::size(runs));
    }
}

/// From each of these seeds on, every bug must be caught under its invariant within [`RUNS_TO_CATCH`] runs.
const STARTS: [u64; 2] = [0, 1_000];
const RUNS_TO_CATCH: u64 = 1_000;

#[test]
#[ignore = "long; quick: corpora::plans_get_their_verdicts"]
fn every_planted_bug_is_caught_and_its_invariant_named() {
    for store in measured_bugs() {
        for start in STARTS {
            let campaign = campaign(store, store.nodes(), start, RUNS_TO_CATCH);
            let caught = (start..start + RUNS_TO_CATCH).find(|seed| {
                checked(campaign.store, &campaign.plan(*seed))
                    .violates(Some(store.breaks().unwrap()))
            });
            assert!(
                caught.is_some(),
                "{store} did not break {} in {RUNS_TO_CATCH} runs from seed {start} on",
                store.breaks().unwrap()
            );
        }
    }
}

#[test]
fn a_faulty_store_gets_the_plans_of_its_correct_store() {
    for store in Store::all().filter(|store| store.bug().is_some()) {
        let correct = Store::from(store.base());
        for (seed, nodes) in (0..24).zip([1, 3, 5, 4, 2].into_iter().cycle()) {
            let plan = |store| {
                let shape = Shape::with_nodes(store, nodes);
                let plan = generate(&shape, &mut SeededChoices::new(seed), String::new());
                Plan {
                    store: None,
                    ..plan
                }
            };
            assert_eq!(plan(store), plan(correct), "{store}, seed {seed}");
        }
    }
}

#[test]
fn correct_stores_get_all_that_they_survive() {
    let kinds = |store: &str| {
        let shape = Shape::new(store.parse().unwrap());
        let plans =
            (0..60).map(|seed| generate(&shape, &mut SeededChoices::new(seed), String::new()));
        let faults = plans
            .flat_map(|plan| plan.faults)
            .map(|fault| fault.what.name());
        let rare = faults
            .filter(|name| name.is_on_request())
            .map(FaultName::name);
        Vec::from_iter(rare.collect::<std::collections::BTreeSet<_>>())
    };
    assert_eq!(kinds("dotted"), ["clock"]);
    assert_eq!(
        kinds("dynamo:5-3-3-blocking"),
        ["clock", "disk-loss", "leave", "old-disk"]
    );
    assert_eq!(kinds("raft"), ["clock", "disk-loss", "leave"]);
    assert_eq!(kinds("raft:lease"), ["disk-loss", "leave"]);
    let mut raft = campaign("raft".parse().unwrap(), 3, 0, 12);
    raft.threads = 1;
    assert!(
        tally_of(&raft)
            .situations
            .facts
            .has(sibcheck_simulator::facts::Fact::RetriedWrite)
    );
}

/// Bugs that need nothing rare violate their invariant in the very first failure.
#[test]
fn the_first_failure_names_the_invariant() {
    for store in [
        faulty("last-writer-wins"),
        faulty("server-id-clock"),
        faulty("never-supersede"),
        faulty("dot-from-context"),
        faulty("reconcile-one-parent"),
        faulty("overwrite-on-replication"),
    ] {
        for start in STARTS {
            let campaign = campaign(store, store.nodes(), start, RUNS_TO_CATCH);
            let (_, failure) = campaign.run();
            let run = failure.unwrap().observed.run;
            let violations = run.history.violations();
            let named: Vec<_> = violations.iter().map(|v| v.invariant).collect();
            assert!(
                named.contains(&store.breaks().unwrap()),
                "{store}: {named:?}"
            );
        }
    }
}

#[test]
fn bugs_of_handoff_and_anti_entropy_have_thresholds() {
    let folder = crate::support::empty_folder("thresholds");
    for name in ["handoff-truncated", "leaf-truncated"] {
        for (keys, code) in [(50, 0), (1_200, 1)] {
            let scenario =
                format!("partition n1\nrepeat {keys} put k{{n}} v{{n}} via n2 by 16\nstep 1s\n");
            std::fs::write(folder.join("keys.scenario"), scenario).unwrap();
            let line = format!("replay --store faulty:{name} keys.scenario");
            crate::support::run_line(&folder, &line).expect(code, &[]);
        }
    }
}

#[test]
#[ignore = "long; quick: bugs_of_handoff_and_anti_entropy_have_thresholds"]
fn bugs_behind_thresholds_need_a_backlog() {
    let folder = crate::support::empty_folder("backlogs");
    for name in [
        "handoff-truncated",
        "leaf-truncated",
        "large-snapshot-skipped",
    ] {
        let store = faulty(name);
        for (store, more, code) in [
            (store, "", 1),
            (store, "--skip-source backlogs", 0),
            (store.base().into(), "", 0),
        ] {
            let line = format!("check --store {store} --seed 1 --runs 8 --shrink-for 0s {more}");
            crate::support::run_line(&folder, &line).expect(code, &[]);
        }
    }
}

#[test]
fn a_bug_that_needs_a_crash_is_not_seen_without_one() {
    let mut campaign = campaign(faulty("ack-before-durable"), 3, 0, 200);
    campaign.shape.faults.clear();
    assert_eq!(tally_of(&campaign).outcome(), Outcome::Valid);
}

/// A bug that needs a clock to jump back does not show with correct clocks, nor with clocks that only jump
/// ahead and are correct again at the end of every run.
#[test]
fn a_bug_that_needs_a_wrong_clock_is_not_seen_without_one() {
    let runs = search::quick_or_full(80, 500);
    let mut campaign = campaign(faulty("wall-clock-dots"), 3, 0, runs);
    campaign
        .shape
        .faults
        .retain(|fault| *fault != FaultName::Clock);
    assert_eq!(tally_of(&campaign).outcome(), Outcome::Valid);
    campaign.shape.faults = vec![FaultName::Clock];
    for seed in 0..runs {
        let mut plan = campaign.plan(seed);
        for fault in &mut plan.faults {
            if let FaultKind::Clock { jump_ns, .. } = &mut fault.what {
                *jump_ns = jump_ns.abs();
                fault.end_ns = Nanos(u64::MAX);
            }
        }
        let run = checked(campaign.store, &plan);
        assert_ne!(
            run.history.verdict().outcome,
            Outcome::Violated,
            "seed {seed}"
        );
    }
}

/// Correct stores do not use the clock, so a clock fault counts as not exercised.
#[test]
fn a_wrong_clock_that_no_node_uses_is_not_exercised() {
    for store in Store::REPLICATED {
        let mut campaign = campaign(store, 3, 0, 50);
        campaign.shape.faults = vec![FaultName::Clock];
        let tally = tally_of(&campaign);
        assert_ne!(tally.outcome(), Outcome::Violated);
        assert_eq!(tally.faults[&FaultName::Clock].exercised, 0);
    }
}

#[test]
fn the_number_of_threads_changes_nothing() {
    for store in ["dotted", "faulty:last-writer-wins"] {
        let outcome = |threads| {
            let mut campaign = campaign(store.parse().unwrap(), 3, 11, 150);
            campaign.threads = threads;
            let (tally, failure) = campaign.run();
            (format!("{tally:?}"), failure.map(|failure| failure.seed))
        };
        assert_eq!(outcome(1), outcome(3));
    }
}

#[test]
fn a_failing_run_is_reproduced_by_its_seed_alone() {
    let store = "faulty:last-writer-wins".parse().unwrap();
    let failure = campaign(store, 3, 11, 150).run().1.unwrap();
    let (tally, replayed) = campaign(store, 3, failure.seed, 1).run();
    assert_eq!(tally.outcome(), Outcome::Violated);
    assert_eq!(replayed.map(|failure| failure.plan), Some(failure.plan));
}

#[test]
fn a_campaign_in_which_nothing_happens_is_unknown() {
    let mut campaign = campaign("dotted".parse().unwrap(), 3, 11, 150);
    campaign.shape.operations = 1;
    campaign.shape.clients = 1;
    let tally = tally_of(&campaign);
    assert_eq!(tally.outcome(), Outcome::Unknown);
    assert!(!tally.unknown.is_empty());
}

mod property {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 100,
            rng_seed: proptest::test_runner::RngSeed::Fixed(0),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        /// The same test with proptest, whose failures shrink as those of `check` do.
        #[test]
        fn correct_stores_are_valid(versioned in plans(Shape::new(Store::VERSIONED)), dotted in plans(Shape::new(Store::DOTTED))) {
            for (store, plan) in [(Store::VERSIONED, versioned), (Store::DOTTED, dotted)] {
                let history = checked(store, &plan).history;
                prop_assert_eq!(history.verdict().outcome, Outcome::Valid, "{}", history.to_json());
            }
        }
    }

    #[test]
    fn proptest_shrinks_a_failing_plan() {
        use proptest::test_runner::{TestCaseError, TestError, TestRunner};

        let mut runner = TestRunner::deterministic();
        let store = faulty("last-writer-wins");
        let failed = runner.run(&plans(Shape::new(store)), |plan| {
            match checked(store, &plan).history.verdict().outcome {
                Outcome::Violated => Err(TestCaseError::fail("violated")),
                _ => Ok(()),
            }
        });
        match failed {
            Err(TestError::Fail(_, plan)) => {
                assert!(plan.operations() <= 3, "{:?}", plan.clients);
            }
            other => panic!("the bug should have been found: {other:?}"),
        }
    }
}
