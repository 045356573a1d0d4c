//! Tests that the past never changes, that the saved plan repeats the demo, and that refused steps
//! change nothing.

use super::*;
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{
    choices::{Choices, SeededChoices},
    plans::Plan,
    runner,
    simulation::{Nanos, Purpose},
    workloads::{Siblings, siblings::TaggedValue},
};
use sibcheck_stores::dynamo::Dynamo;

fn begun(store: &str, nodes: u32) -> Play {
    Play::new(store.parse().unwrap(), nodes, 3).unwrap()
}

fn put(value: &str) -> What {
    What::Put {
        value: value.to_owned(),
        blind: false,
    }
}

/// Takes a random step, which may be refused.
fn step(play: &mut Play, choices: &mut SeededChoices) {
    let mut below = |bound: u64| choices.below(Purpose::Operations, bound);
    let node = u32::try_from(below(play.nodes().into())).unwrap();
    let value = format!("v{}", below(1_000));
    let client = format!("c-{}", below(3));
    let key = format!("k{}", below(2));
    let via = (below(2) == 0).then_some(node);
    let blind = below(4) == 0;
    let what = match below(8) {
        0 | 1 => What::Get,
        2 => What::Delete { blind },
        3 => What::Resolve { value },
        _ => What::Put { value, blind },
    };
    match below(12) {
        0 => drop(play.kill(node)),
        1 => drop(play.restart(node)),
        2 => {
            let others = (0..play.nodes()).filter(|other| *other != node);
            let groups = vec![vec![node], others.collect()];
            play.partition(groups).unwrap();
        }
        3 => drop(play.heal()),
        4 => play.pass(Nanos::from_millis(below(100))).unwrap(),
        _ => drop(play.request(&client, &key, via, &what).unwrap()),
    }
}

#[test]
fn what_was_played_stays_as_it_was_and_is_what_the_plan_runs() {
    for (seed, store) in (0..).zip(
        ["dynamo", "dynamo:3-1-1-sloppy", "dynamo:2-2-1"]
            .repeat(crate::search::quick_or_full(1, 4)),
    ) {
        let mut play = begun(store, 4);
        let mut choices = SeededChoices::new(seed);
        for _ in 0..40 {
            let past = play.operations().to_vec();
            let mechanisms = play.mechanisms();
            step(&mut play, &mut choices);
            // Earlier operations stay the same, also when a user continues as a new client.
            let recorded = &play.operations()[..past.len()];
            assert_eq!(recorded, past, "{store}, seed {seed}");
            let done = mechanisms.iter().zip(play.mechanisms());
            assert!(done.clone().all(|(before, after)| before.1 <= after.1));
        }
        let mut saved = Vec::new();
        play.plan().unwrap().write(&mut saved).unwrap();
        let read = Plan::read(std::str::from_utf8(&saved).unwrap()).unwrap();
        let (run, _) =
            runner::drive_store::<Siblings, Dynamo<TaggedValue>>(play.store().into(), &read, false);
        let recorded = &run.history.operations[..play.operations().len()];
        assert_eq!(recorded, play.operations(), "{store}, seed {seed}");
        assert_eq!(
            play.check().unwrap().history.verdict().outcome,
            Outcome::Valid
        );
    }
}

#[test]
fn a_client_knows_what_it_was_answered() {
    let mut play = begun("dynamo", 3);
    let mut request = |client: &str, what: &What| play.request(client, "k", None, what).unwrap();
    let siblings = |result: &RequestResult| match &result.operations[0].action {
        history::Action::Read(read) => read.siblings.len(),
        history::Action::Write(_) => 0,
    };
    request("a", &put("1"));
    request("a", &put("2"));
    assert_eq!(siblings(&request("b", &What::Get)), 1);
    // Each write replaces what its client has seen, but not the concurrent write of the other one.
    request("a", &put("3"));
    request("b", &put("4"));
    assert_eq!(siblings(&request("c", &What::Get)), 2);
    let resolve = What::Resolve {
        value: "5".to_owned(),
    };
    assert_eq!(request("c", &resolve).operations.len(), 2);
    assert_eq!(siblings(&request("a", &What::Get)), 1);
    let blind = What::Put {
        value: "6".to_owned(),
        blind: true,
    };
    request("a", &blind);
    assert_eq!(siblings(&request("a", &What::Get)), 2);
}

#[test]
fn what_cannot_be_done_changes_nothing() {
    let mut play = begun("dynamo", 3);
    play.kill(1).unwrap();
    let before = (play.plan.clone(), play.now());
    let long = "x".repeat(20_000);
    for refused in [
        play.kill(1).err(),
        play.restart(0).err(),
        play.heal().err(),
        play.pass(Nanos::from_millis(600_001)).err(),
        play.request("a", &long, None, &What::Get).err(),
        play.plan().err(),
        play.check().err(),
    ] {
        refused.unwrap();
    }
    assert_eq!((play.plan.clone(), play.now()), before);
    assert!(Play::new("dotted".parse().unwrap(), 3, 1).is_err());
}

#[test]
fn what_happened_after_the_last_answer_is_part_of_the_plan() {
    let mut play = begun("dynamo", 3);
    play.request("a", "k", None, &put("1")).unwrap();
    assert_eq!(play.plan().unwrap().operations(), 1);
    play.kill(2).unwrap();
    play.pass(Nanos::from_millis(20)).unwrap();
    assert_eq!(play.plan().unwrap().operations(), 2);
    let run = play.check().unwrap();
    assert_eq!(run.history.metadata().faults.len(), 1);
}
