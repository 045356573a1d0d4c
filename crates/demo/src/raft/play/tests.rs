//! Tests that the past never changes, also while clients wait, that the saved plan repeats the demo, and that
//! refused steps change nothing.

use super::*;
use crate::{cluster::OperationOf, session::Playable};
use sibcheck_checkers::{Outcome, history::Status};
use sibcheck_simulator::scenario::{Command, Step};
use sibcheck_simulator::{
    choices::{Choices, SeededChoices},
    nodes::SimulatedRegionNode,
    plans::Plan,
    runner,
    simulation::Purpose,
    workloads::Registers,
};

fn begun(store: &str, nodes: u32) -> Play {
    Play::new(store.parse().unwrap(), nodes, 3).unwrap()
}

/// Takes the step of a line, and returns the operations of its request.
fn take(play: &mut Play, line: &str) -> Result<Vec<OperationOf<SimulatedRegionNode>>, Refusal> {
    let nodes = play.node_names();
    match <SimulatedRegionNode>::grammar(&nodes).read(line).unwrap() {
        Some(Command::Step(Step::Request(request))) => Ok(play.request("a", &request)?.operations),
        Some(Command::Step(Step::Change(change))) => play.change(&change).map(|()| Vec::new()),
        other => panic!("{other:?}"),
    }
}

/// Takes a random step, which may be refused.
fn step(play: &mut Play, choices: &mut SeededChoices) {
    let mut below = |bound: u64| choices.below(Purpose::Operations, bound);
    let node = 1 + below(play.nodes().into());
    let (from, to, client, key) = (below(3), below(3), below(3), below(2));
    let via = if below(2) == 0 {
        format!("via n{node}")
    } else {
        String::new()
    };
    let nowait = if below(3) == 0 { "nowait" } else { "" };
    let request = match below(8) {
        0 | 1 => format!("read k{key} {nowait}"),
        2 => format!("delete k{key} {nowait}"),
        3 => format!("fill k{key} {}", below(5) + 1),
        4 | 5 => format!("cas k{key} {from} {to} {nowait}"),
        _ => format!("write k{key} {to} {nowait}"),
    };
    let line = match below(14) {
        0 => format!("kill n{node}"),
        1 => format!("restart n{node}"),
        2 => format!("pause n{node}"),
        3 => format!("resume n{node}"),
        4 => format!("partition n{node}"),
        5 => "heal".to_owned(),
        6 | 7 => return play.pass(Nanos::from_millis(below(300))).unwrap(),
        _ => format!("{request} {via} as c-{client}"),
    };
    drop(take(play, &line));
}

#[test]
fn what_was_played_stays_as_it_was_and_is_what_the_plan_runs() {
    for (seed, store) in
        (0..).zip(["raft", "raft:log", "raft:lease"].repeat(crate::search::quick_or_full(1, 3)))
    {
        let mut play = begun(store, 3 + seed % 3);
        let mut choices = SeededChoices::new(seed.into());
        for _ in 0..40 {
            let past = play.operations().to_vec();
            let open = play.open();
            step(&mut play, &mut choices);
            for (position, before) in past.iter().enumerate() {
                let now = &play.operations()[position];
                let may_change = open.contains(&position);
                assert!(may_change || now == before, "{store}, seed {seed}");
            }
        }
        // Then nobody waits for an answer any more.
        play.pass(play.timeout()).unwrap();
        take(&mut play, "read k0 as last").unwrap();
        let mut saved = Vec::new();
        play.plan().unwrap().write(&mut saved).unwrap();
        let read = Plan::read(std::str::from_utf8(&saved).unwrap()).unwrap();
        let (run, _) = runner::drive_store::<Registers, SimulatedRegionNode>(
            play.store().into(),
            &read,
            false,
        );
        let recorded = &run.history.operations[..play.operations().len()];
        assert_eq!(recorded, play.operations(), "{store}, seed {seed}");
        let checked = play.check().unwrap().history;
        assert_eq!(
            checked.verdict().outcome,
            Outcome::Valid,
            "{store}, seed {seed}"
        );
    }
}

#[test]
fn a_client_that_does_not_wait_gets_its_answer_later() {
    let mut play = begun("raft", 3);
    let result = take(&mut play, "write k 1 nowait").unwrap();
    assert!(result.is_empty());
    assert_eq!(play.open(), [0]);
    let again = take(&mut play, "read k");
    assert!(matches!(again, Err(Refusal::Waits(_))));
    play.pass(Nanos::from_millis(500)).unwrap();
    assert_eq!(play.open(), [0; 0]);
    assert_eq!(play.operations()[0].status, Status::Ok);
    take(&mut play, "read k").unwrap();
}

#[test]
fn what_cannot_be_done_changes_nothing() {
    let mut play = begun("raft", 3);
    take(&mut play, "kill n2").unwrap();
    take(&mut play, "pause n3").unwrap();
    let before = (play.plan.clone(), play.now());
    for refused in [
        take(&mut play, "kill n2").err(),
        take(&mut play, "kill n3").err(),
        take(&mut play, "pause n2").err(),
        take(&mut play, "pause n3").err(),
        take(&mut play, "restart n1").err(),
        take(&mut play, "resume n1").err(),
        take(&mut play, "heal").err(),
        play.plan().err(),
    ] {
        refused.unwrap();
    }
    assert_eq!((play.plan.clone(), play.now()), before);
    assert!(Play::new("dynamo".parse().unwrap(), 3, 1).is_err());
}
