//! Tests that the past never changes, that the saved plan repeats the demo, and that refused steps
//! change nothing.

use super::*;
use crate::{cluster::OperationOf, session::Playable};
use sibcheck_checkers::Outcome;
use sibcheck_simulator::scenario::{Command, Step};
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

/// Takes the step of a line, and returns the operations of its request.
fn take(play: &mut Play, line: &str) -> Result<Vec<OperationOf<Dynamo<TaggedValue>>>, Refusal> {
    let nodes = play.node_names();
    match <Dynamo<TaggedValue>>::grammar(&nodes).read(line).unwrap() {
        Some(Command::Step(Step::Request(request))) => Ok(play.request("a", &request)?.operations),
        Some(Command::Step(Step::Change(change))) => play.change(&change).map(|()| Vec::new()),
        other => panic!("{other:?}"),
    }
}

/// Takes a random step, which may be refused.
fn step(play: &mut Play, choices: &mut SeededChoices) {
    let mut below = |bound: u64| choices.below(Purpose::Operations, bound);
    let node = 1 + below(play.nodes().into());
    let (value, client, key) = (below(1_000), below(3), below(2));
    let via = if below(2) == 0 {
        format!("via n{node}")
    } else {
        String::new()
    };
    let blind = if below(4) == 0 { "blind" } else { "" };
    let request = match below(8) {
        0 | 1 => format!("get k{key}"),
        2 => format!("delete k{key} {blind}"),
        3 => format!("resolve k{key} v{value}"),
        _ => format!("put k{key} v{value} {blind}"),
    };
    match below(12) {
        0 => drop(take(play, &format!("kill n{node}"))),
        1 => drop(take(play, &format!("restart n{node}"))),
        2 => drop(take(play, &format!("partition n{node}")).unwrap()),
        3 => drop(take(play, "heal")),
        4 => play.pass(Nanos::from_millis(below(100))).unwrap(),
        _ => drop(take(play, &format!("{request} {via} as c-{client}")).unwrap()),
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
    let mut request = |line: &str| take(&mut play, line).unwrap();
    let siblings = |operations: Vec<SiblingOperation>| match &operations[0].action {
        history::Action::Read(read) => read.siblings.len(),
        history::Action::Write(_) => 0,
    };
    request("put k 1");
    request("put k 2");
    assert_eq!(siblings(request("get k as b")), 1);
    // Each write replaces what its client has seen, but not the concurrent write of the other one.
    request("put k 3");
    request("put k 4 as b");
    assert_eq!(siblings(request("get k as c")), 2);
    assert_eq!(request("resolve k 5 as c").len(), 2);
    assert_eq!(siblings(request("get k")), 1);
    request("put k 6 blind");
    assert_eq!(siblings(request("get k")), 2);
}

#[test]
fn what_cannot_be_done_changes_nothing() {
    let mut play = begun("dynamo", 3);
    take(&mut play, "kill n2").unwrap();
    let before = (play.plan.clone(), play.now());
    let long = "x".repeat(20_000);
    for refused in [
        take(&mut play, "kill n2").err(),
        take(&mut play, "restart n1").err(),
        take(&mut play, "heal").err(),
        play.pass(Nanos::from_millis(600_001)).err(),
        take(&mut play, &format!("get {long}")).err(),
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
    take(&mut play, "put k 1").unwrap();
    assert_eq!(play.plan().unwrap().operations(), 1);
    take(&mut play, "kill n3").unwrap();
    play.pass(Nanos::from_millis(20)).unwrap();
    assert_eq!(play.plan().unwrap().operations(), 2);
    let run = play.check().unwrap();
    assert_eq!(run.history.metadata().faults.len(), 1);
}
