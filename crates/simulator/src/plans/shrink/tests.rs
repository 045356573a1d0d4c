use super::super::{SeededChoices, Shape, generate};
use super::*;
use sibcheck_stores::Store;

/// Shrinks a failing plan, with the hints of its run. `fails` runs a plan and, if it still fails, returns the hints of that
/// run. `go_on` gets the number of tries so far and returns whether to continue.
pub(super) fn shrink(
    network: NetworkKind,
    failing: Plan,
    hints: &ShrinkHints,
    mut fails: impl FnMut(&Plan) -> Option<ShrinkHints>,
    mut go_on: impl FnMut(u64) -> bool,
) -> ShrinkResult {
    let mut tries = 0;
    let mut shrinker = Shrinker::on(network, failing, hints);
    while go_on(tries) {
        let Some(plan) = shrinker.propose() else {
            break;
        };
        tries += 1;
        if let Some(hints) = fails(plan) {
            shrinker.accept(&hints);
        }
    }
    ShrinkResult {
        plan: shrinker.best,
        tries,
    }
}

fn plan() -> Plan {
    let shape = Shape::new(Store::DOTTED);
    generate(&shape, &mut SeededChoices::new(5), String::new())
}

fn deletes(plan: &Plan) -> usize {
    let steps = plan.clients.iter().flatten();
    steps
        .filter(|step| step.act.write_in_place_of_delete(0).is_some())
        .count()
}

#[test]
fn shrinking_leaves_only_what_the_failure_needs() {
    assert!(deletes(&plan()) >= 2, "the seed should give two deletes");
    let fails = |plan: &Plan| (deletes(plan) >= 2).then(ShrinkHints::default);
    let shrunk = shrink(
        NetworkKind::Simulated,
        plan(),
        &ShrinkHints::default(),
        fails,
        |_| true,
    );
    assert_eq!(shrunk.plan.operations(), 2);
    assert!(shrunk.plan.faults.is_empty());
    assert!(shrunk.plan.clients.len() <= 2);
    assert_eq!((shrunk.plan.nodes, shrunk.plan.keys.len()), (1, 1));
}

#[test]
fn work_takes_no_time_unless_the_failure_needs_that() {
    let shape = Shape {
        time: Time::Virtual,
        ..Shape::of_program(crate::workloads::Dialect::LinKv, 1)
    };
    let mut plan = generate(&shape, &mut SeededChoices::new(5), String::new());
    plan.network.seed = 0xe4 << 56;
    let slowness = |plan: &Plan| crate::plans::Machine::default().slowness(plan);
    for network in [NetworkKind::Simulated, NetworkKind::Namespaces] {
        for needed in [[0; 3], [3, 2, 1]] {
            let fails = |plan: &Plan| (slowness(plan) >= needed).then(ShrinkHints::default);
            let shrunk = shrink(
                network,
                plan.clone(),
                &ShrinkHints::default(),
                fails,
                |_| true,
            );
            assert_eq!(slowness(&shrunk.plan), needed);
        }
    }
}

#[test]
fn one_of_several_simultaneous_outages_is_tried_before_the_operations() {
    use crate::simulation::{Fault, FaultKind};
    let shape = Shape::of_program(crate::workloads::Dialect::LinKv, 5);
    let mut plan = generate(&shape, &mut SeededChoices::new(5), String::new());
    let crash = |node| Fault {
        what: FaultKind::Crash { node },
        begin_ns: Nanos(1),
        end_ns: Nanos(2),
    };
    plan.faults = (0..5).map(crash).collect();
    let fails = |plan: &Plan| plan.faults.contains(&crash(3)).then(ShrinkHints::default);
    let shrunk = shrink(
        NetworkKind::Simulated,
        plan,
        &ShrinkHints::default(),
        fails,
        |tries| tries < 8,
    );
    assert_eq!(shrunk.plan.faults, [crash(3)]);
}

#[test]
fn a_bound_on_tries_is_kept() {
    let fails = |_: &Plan| Some(ShrinkHints::default());
    assert_eq!(
        shrink(
            NetworkKind::Simulated,
            plan(),
            &ShrinkHints::default(),
            fails,
            |tries| tries < 7
        )
        .tries,
        7
    );
}
