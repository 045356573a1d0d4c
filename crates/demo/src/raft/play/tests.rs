//! Tests that the past never changes, also while clients wait, that the saved plan repeats the demo, and that
//! refused steps change nothing.

use super::*;
use sibcheck_checkers::{Outcome, history::Status};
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

fn write(value: &str) -> What {
    What::Write(value.to_owned())
}

/// Takes a random step, which may be refused.
fn step(play: &mut Play, choices: &mut SeededChoices) {
    let mut below = |bound: u64| choices.below(Purpose::Operations, bound);
    let node = u32::try_from(below(play.nodes().into())).unwrap();
    let from = below(3).to_string();
    let to = below(3).to_string();
    let client = format!("c-{}", below(3));
    let key = format!("k{}", below(2));
    let via = (below(2) == 0).then_some(node);
    let what = match below(8) {
        0 | 1 => What::Read,
        2 => What::Delete,
        3 => What::Fill(below(5) + 1),
        4 | 5 => What::Cas { from, to },
        _ => What::Write(to),
    };
    match below(14) {
        0 => drop(play.kill(node)),
        1 => drop(play.restart(node)),
        2 => drop(play.pause(node)),
        3 => drop(play.resume(node)),
        4 => {
            let others = (0..play.nodes()).filter(|other| *other != node);
            let groups = vec![vec![node], others.collect()];
            play.partition(groups).unwrap();
        }
        5 => drop(play.heal()),
        6 | 7 => play.pass(Nanos::from_millis(below(300))).unwrap(),
        _ => drop(play.request(&client, &key, via, (&what, below(3) > 0))),
    }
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
        play.request("last", "k0", None, (&What::Read, true))
            .unwrap();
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
    let result = play.request("a", "k", None, (&write("1"), false)).unwrap();
    assert!(result.operations.is_empty());
    assert_eq!(play.open(), [0]);
    let again = play.request("a", "k", None, (&What::Read, true));
    assert!(matches!(again, Err(Refusal::Waits(_))));
    play.pass(Nanos::from_millis(500)).unwrap();
    assert_eq!(play.open(), [0; 0]);
    assert_eq!(play.operations()[0].status, Status::Ok);
    play.request("a", "k", None, (&What::Read, true)).unwrap();
}

#[test]
fn what_cannot_be_done_changes_nothing() {
    let mut play = begun("raft", 3);
    play.kill(1).unwrap();
    play.pause(2).unwrap();
    let before = (play.plan.clone(), play.now());
    for refused in [
        play.kill(1).err(),
        play.kill(2).err(),
        play.pause(1).err(),
        play.pause(2).err(),
        play.restart(0).err(),
        play.resume(0).err(),
        play.heal().err(),
        play.plan().err(),
    ] {
        refused.unwrap();
    }
    assert_eq!((play.plan.clone(), play.now()), before);
    assert!(Play::new("dynamo".parse().unwrap(), 3, 1).is_err());
}
