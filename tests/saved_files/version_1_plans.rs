//! Tests saved plans: those of version 1 must run as they did when they were saved.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{fs, path::PathBuf};

use sibcheck_checkers::{
    Outcome,
    format::{read_history, write_history},
    history::History,
};
use sibcheck_simulator::{
    plans::{Plan, SeededChoices, Shape, generate},
    simulation::Nanos,
};
use sibcheck_stores::Store;

use crate::support::runs::{checked, history_of};

fn saved(name: &str) -> PathBuf {
    let folder = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/plans/version-1"
    );
    PathBuf::from(folder).join(name)
}

/// A plan of version 1, and the history that was recorded at that time.
fn old(name: &str) -> (Plan, History) {
    let text = fs::read_to_string(saved(&format!("{name}.json"))).unwrap();
    assert!(text.contains("\"sibcheck_plan\": 1,"));
    let plan = Plan::read(&text).unwrap();
    let history = fs::read(saved(&format!("{name}.jsonl"))).unwrap();
    (plan, read_history(&history[..]).unwrap())
}

fn again(plan: &Plan) -> Plan {
    let mut bytes = Vec::new();
    plan.write(&mut bytes).unwrap();
    let text = String::from_utf8(bytes).unwrap();
    assert!(text.contains("\"sibcheck_plan\": 5,"));
    Plan::read(&text).unwrap()
}

/// Asserts that two histories are equal after both were written and read. Faults are ignored, since
/// they were not recorded then, and so is the origin, which then had the program's command line.
fn assert_same(now: &History, then: &History) {
    let mut bytes = Vec::new();
    write_history(now, &mut bytes).unwrap();
    let mut now = read_history(&bytes[..]).unwrap();
    now.faults.clear();
    now.header.origin.clone_from(&then.header.origin);
    assert_eq!(&now, then);
}

#[test]
fn plans_of_version_1_for_stores_run_as_they_did() {
    for store in ["versioned", "dotted"] {
        let (plan, then) = old(store);
        assert_eq!(plan.keys, ["k1", "k2"]);
        assert_same(&history_of(plan.store.unwrap(), &plan), &then);
        assert_same(&history_of(plan.store.unwrap(), &again(&plan)), &then);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn plans_of_version_1_for_programs_run_as_they_did() {
    use sibcheck_campaign::Purpose;
    use sibcheck_checkers::history::Action;
    use sibcheck_driver::{driver::Program, program_under_test::ProgramUnderTest};

    if std::process::Command::new("python3")
        .arg("--version")
        .output()
        .is_err()
    {
        crate::support::skip("python3");
        return;
    }
    for (name, node) in [
        ("basket", "tests/fixtures/nodes/basket_store.py"),
        ("vc", "examples/nodes/python/vc_store.py"),
    ] {
        let (mut plan, then) = old(name);
        let node = format!("{}/{node}", env!("CARGO_MANIFEST_DIR"));
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("plans-{name}"));
        let program = Program::new(
            crate::support::python(&node, &[]),
            plan.program.clone().unwrap(),
            folder,
        );
        let subject = ProgramUnderTest::new(program);
        assert_eq!(again(&plan), plan);
        let first = subject.run(&plan, Purpose::Repeat).unwrap().run;
        assert_eq!(first.history.verdict().outcome, Outcome::Valid);
        // Each value was then named after its operation.
        for (op, (client, step)) in first.record.steps.iter().enumerate() {
            for value in plan.clients[*client][*step].act.values() {
                plan.values[value as usize] = format!("v{op}").into();
            }
        }
        let history = subject.run(&plan, Purpose::Repeat).unwrap().run.history;
        assert_same(&history.of::<Action>().unwrap().history, &then);
    }
}

/// Settings that are harmless alone can make a run endless, such as anti-entropy every 100 µs for
/// an hour.
#[test]
fn a_run_without_end_is_ended_and_undecided() {
    let mut plan = generate(
        &Shape::new(Store::DOTTED),
        &mut SeededChoices::new(1),
        "a test".into(),
    );
    plan.clients.truncate(1);
    plan.clients[0].truncate(2);
    plan.faults.clear();
    plan.anti_entropy_ns = Nanos(100_000);
    plan.settle_ns = Nanos(3_600_000_000_000);
    let checked_run = checked(Store::DOTTED, &again(&plan));
    let history = &checked_run.history;
    let events = checked_run.record.cut_short.unwrap();
    assert!(events >= plan.max_events());
    assert!(events < 10_000_000);
    assert_eq!(history.verdict().outcome, Outcome::Unknown);
    let why = history.why(&history.verdict().unknown[0]);
    let words = format!("the run was ended after {events} simulated events");
    assert!(why.starts_with(&words), "{why}");
    plan.settle_ns = Nanos(1_000_000);
    assert_eq!(checked(Store::DOTTED, &plan).record.cut_short, None);
}
