//! Histories of stores without contexts, with observations of their replicas.

use std::collections::BTreeSet;

use sibcheck_checkers::{
    Claim, History, Invariant, ObjectModel,
    format::read_history,
    history::{Action, Observation, ReportedClock},
};

use crate::{
    agreement::seeds,
    search,
    support::{
        self,
        definitions::{agree, lines},
        model::Dice,
        notation::history,
        random_cases::random_case,
        tally::violations,
    },
};

fn observe(history: &mut History, mut change: impl FnMut(u64, &mut Observation)) {
    history.header.model = ObjectModel::Replica;
    for op in &mut history.operations {
        if let Action::Write(write) = &mut op.action {
            let mut observation = Observation::default();
            change(op.invoked, &mut observation);
            write.sources = write.sources.clone().with_observation(Some(observation));
        }
    }
}

fn violated(text: &str, change: impl Fn(&mut Observation)) -> Vec<&'static str> {
    let mut history = history(&text.replace(';', "\n"));
    observe(&mut history, |_, observation| change(observation));
    agree(&history).unwrap_or_else(|error| panic!("{error}"));
    let verdict = support::verdict(&history, Claim::Eventual);
    verdict
        .violations
        .iter()
        .map(|v| v.invariant.name())
        .collect()
}

const NONE: [&str; 0] = [];
const LOST: [&str; 1] = ["no lost update"];
const DROPPED: [&str; 2] = ["sibling preservation", "no lost update"];

#[test]
fn a_write_supersedes_what_its_replica_returned() {
    let kept = "c1@n1 write a; c2@n2 read a; c3@n2 write b after 1; c4@n1 final a b";
    assert_eq!(violated(kept, |_| {}), ["dominance"]);
    let ignored = "hidden; c1@n1 write a; c2@n2 read a; c3@n2 delete after 1; c4@n1 final a";
    assert_eq!(violated(ignored, |_| {}), LOST);
    let unobserved = history(&format!("replica;{kept}").replace(';', "\n"));
    assert_eq!(
        support::verdict(&unobserved, Claim::Eventual).violations,
        []
    );
}

#[test]
fn each_upper_bound_proves_a_dropped_sibling_if_siblings_are_kept() {
    let text = "c1@n1 write a; c2@n2 read; c3@n2 write b after 1; c4@n1 final b";
    let with_siblings =
        format!("{text}; c1@n1 key=y write c; c2@n2 key=y write d; c4@n1 key=y final c d");
    let bounds: [fn(&mut Observation); 2] = [
        |observation| observation.is_exact = true,
        |observation| observation.horizon = Some(ReportedClock::from_entries([])),
    ];
    for bound in bounds {
        let check = |text, declared| {
            violated(text, |observation| {
                bound(observation);
                observation.keeps_siblings = declared;
            })
        };
        assert_eq!(check(text, Some(true)), DROPPED);
        assert_eq!(check(text, None), NONE);
        assert_eq!(check(&with_siblings, None), DROPPED);
        assert_eq!(check(&with_siblings, Some(false)), NONE);
    }
    assert_eq!(violated(&with_siblings, |_| {}), NONE);
}

#[test]
fn a_register_may_prefer_an_older_write_only_if_it_can_be_concurrent() {
    let check = |text| violated(text, |_| {});
    assert_eq!(check("c1@n1 write a; c2@n2 write b; c3@n1 final a"), NONE);
    assert_eq!(check("c1@n1 write a; c2@n1 write b; c3@n1 final a"), LOST);
    assert_eq!(
        check("c1@n1 write a; c2@n2 read a; c2@n2 write b after 1; c3@n1 final a"),
        LOST
    );
    let with_clocks = "c1@n1 write a -> {n1:1}; c2@n2 write b -> {n2:1}; c3@n1 final b";
    assert_eq!(check(with_clocks), LOST);
    assert_eq!(
        violated(with_clocks, |each| each.keeps_siblings = Some(false)),
        NONE
    );
}

#[test]
fn checkers_and_definitions_agree_on_random_observations() {
    let mut fired = BTreeSet::new();
    for seed in seeds(search::quick_or_full(2_500, 10_000)) {
        let mut history = random_case(seed).history;
        let mut dice = Dice::new(seed);
        let nodes = history.nodes.clone();
        let declared = [None, None, Some(true), Some(false)][dice.roll(4)];
        observe(&mut history, |invoked, observation| {
            observation.keeps_siblings = declared;
            observation.is_exact = dice.once_in(2);
            observation.horizon = dice.once_in(2).then(|| {
                let limit = |node: &_| (Clone::clone(node), invoked * dice.roll(6) as u64 / 4);
                ReportedClock::from_entries(nodes.iter().map(limit))
            });
        });
        let comparison = agree(&history).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        for violation in violations(&comparison.all_claims) {
            assert!(violation.to_json(&history)["sentence"].is_string());
            fired.insert(violation.invariant);
        }
        let text = lines(&history);
        assert_eq!(
            text.contains("\"sibcheck_history\":6"),
            text.contains("\"replica\":{")
        );
        assert_eq!(lines(&read_history(text.as_bytes()).unwrap()), text);
    }
    assert_eq!(fired, Invariant::OF_SIBLINGS.into());
}
