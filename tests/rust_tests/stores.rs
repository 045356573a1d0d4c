//! Tests that users can check their own stores from Rust tests.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use sibcheck::{
    testing::{Check, Level, ProblemKind, Replica, Value},
    workloads::Dialect,
};
use sibcheck_checkers::{Claim, Outcome};
use sibcheck_simulator::nodes::SimulatedRegionNode;

#[path = "../../examples/data_types.rs"]
#[allow(dead_code, unreachable_pub, missing_docs)]
mod data_types;

#[path = "../../examples/register_node.rs"]
#[allow(dead_code, unreachable_pub)]
mod register_node;

use data_types::{DottedMap, RegisterMap};

#[test]
fn a_correct_type_holds_and_one_for_other_uses_is_caught_with_a_proof() {
    for nodes in [1, 3] {
        let held = Check::new().nodes(nodes).replicas::<DottedMap>().unwrap();
        assert!(held.outcomes[&Outcome::Valid] > 0);
        assert!(held.operations > 10_000, "{}", held.operations);
    }
    let problem = Check::new().replicas::<RegisterMap>().unwrap_err();
    assert_eq!(problem.outcome, Outcome::Violated);
    let text = format!("{problem:?}");
    for part in [
        "sibling preservation",
        " 1. at ",
        " 2. at ",
        "repeat with: SIBCHECK_SEED=",
    ] {
        assert!(text.contains(part), "{part} is missing in {text}");
    }
    assert!(
        text.contains("cargo test rust_tests::stores::a_correct_type"),
        "{text}"
    );
}

#[test]
fn a_shrunk_plan_fails_again_and_passes_on_a_correct_type() {
    let problem = Check::new()
        .seed(700)
        .shrink_for(std::time::Duration::from_hours(1))
        .replicas::<RegisterMap>()
        .unwrap_err();
    assert!(problem.seed() >= Some(700));
    let replay = Check::new().replay(problem.plan().unwrap());
    let again = replay.replicas::<RegisterMap>().unwrap_err();
    assert_eq!(
        (again.kind(), again.plan()),
        (ProblemKind::Violation, problem.plan())
    );
    assert!(replay.replicas::<DottedMap>().unwrap().operations < 5);
    assert_eq!(
        replay
            .registers::<SimulatedRegionNode>()
            .unwrap_err()
            .kind(),
        ProblemKind::Inconclusive
    );
}

#[test]
fn a_history_is_held_to_an_isolation_level() {
    let write_skew = b"{:process 0 :type :invoke :f :txn :value [[:r 1 nil] [:append 2 1]]}
{:process 1 :type :invoke :f :txn :value [[:r 2 nil] [:append 1 1]]}
{:process 0 :type :ok :f :txn :value [[:r 1 []] [:append 2 1]]}
{:process 1 :type :ok :f :txn :value [[:r 2 []] [:append 1 1]]}
{:process 2 :type :invoke :f :txn :value [[:r 1 nil] [:r 2 nil]]}
{:process 2 :type :ok :f :txn :value [[:r 1 [1]] [:r 2 [1]]]}";
    let check = |level: &str| Check::new().isolation(level.parse::<Level>().unwrap());
    check("snapshot-isolation").history(write_skew).unwrap();
    assert_eq!(
        check("serializable")
            .history(write_skew)
            .unwrap_err()
            .kind(),
        ProblemKind::Violation
    );
    assert_eq!(
        check("serializable")
            .replicas::<DottedMap>()
            .unwrap_err()
            .kind(),
        ProblemKind::Inconclusive
    );
}

/// A map that never tells others what it has.
#[derive(Clone)]
struct IsolatedMap(DottedMap);

impl Replica for IsolatedMap {
    type Context = <DottedMap as Replica>::Context;

    fn new(node: &str) -> Self {
        Self(DottedMap::new(node))
    }

    fn read(&self, key: &str) -> (Vec<Value>, Self::Context) {
        self.0.read(key)
    }

    fn write(&mut self, key: &str, value: Value, context: Option<Self::Context>) {
        self.0.write(key, value, context);
    }
}

#[test]
fn replicas_that_do_not_merge_are_right_alone_and_wrong_together() {
    assert!(
        Check::new()
            .nodes(1)
            .runs(50)
            .replicas::<IsolatedMap>()
            .is_ok()
    );
    assert!(
        Check::new()
            .nodes(2)
            .runs(50)
            .replicas::<IsolatedMap>()
            .is_err()
    );
}

#[test]
fn a_cluster_of_registers_is_checked() {
    let held = Check::new()
        .runs(30)
        .registers::<SimulatedRegionNode>()
        .unwrap();
    assert!(held.outcomes[&Outcome::Valid] > 0);
}

#[test]
fn a_users_node_responds_with_register_answers() {
    let check = || Check::new().runs(100);
    let held = check()
        .registers::<register_node::RegisterNode<true>>()
        .unwrap();
    assert!(held.outcomes[&Outcome::Valid] > 0);
    let problem = check()
        .registers::<register_node::RegisterNode<false>>()
        .unwrap_err();
    assert!(problem.to_string().contains("linearizability"), "{problem}");
}

#[test]
fn a_program_and_a_history_are_checked() {
    let node = |store| [env!("CARGO_BIN_EXE_sibcheck"), "node", "--store", store];
    let check = Check::new().runs(1).nodes(2);
    check.program(node("dotted"), Dialect::Dvv).unwrap();
    let wrong = node("faulty:last-writer-wins");
    let problem = check.runs(3).program(wrong, Dialect::Vc).unwrap_err();
    assert_eq!(problem.outcome, Outcome::Violated, "{problem}");

    let lost = r#"{"client":"a","op":"write","key":"x","value":1,"start":0,"end":1}
{"client":"b","op":"read","key":"x","value":null,"start":2,"end":3}
"#;
    let problem = Check::new().history(lost.as_bytes()).unwrap_err();
    assert!(problem.to_string().contains("linearizab"), "{problem}");
    let kept = lost.replace("null", "1");
    Check::new().history(kept.as_bytes()).unwrap();
    let unreadable = Check::new()
        .claim(Claim::Eventual)
        .history(b"?")
        .unwrap_err();
    assert_eq!(unreadable.outcome, Outcome::Unknown);
}

#[test]
fn a_kept_plan_runs_first_with_its_neighbours() {
    let folder = crate::support::empty_folder("testing-kept");
    let problem = Check::new().replicas::<RegisterMap>().unwrap_err();
    assert!(problem.to_string().contains("SIBCHECK_KEEP=1"), "{problem}");
    std::fs::write(folder.join("lost.json"), problem.plan().unwrap()).unwrap();
    let check = Check::new().kept(&folder).runs(50);
    let again = check.replicas::<RegisterMap>().unwrap_err().to_string();
    assert!(
        again.contains("lost.json: fails with") && again.contains("this is the kept plan"),
        "{again}"
    );
    check.replicas::<DottedMap>().unwrap();
}
