//! Tests that users can check their own stores from Rust tests.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use sibcheck::{
    stores::raft::Raft,
    testing::{Check, Replica, Value},
    workloads::Dialect,
};
use sibcheck_checkers::{Claim, Outcome};

#[path = "../examples/data_types.rs"]
#[allow(dead_code, unreachable_pub, missing_docs)]
mod data_types;

#[path = "../examples/register_node.rs"]
#[allow(dead_code, unreachable_pub)]
mod register_node;

use data_types::{DottedMap, RegisterMap};

#[test]
fn a_correct_type_holds_and_one_for_other_uses_is_caught_with_a_proof() {
    for nodes in [1, 3] {
        let held = Check::new().nodes(nodes).replicas::<DottedMap>().unwrap();
        assert_eq!(held.outcome(), Outcome::Valid);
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
        text.contains("cargo test testing::a_correct_type"),
        "{text}"
    );
}

/// A map that never tells others what it has.
#[derive(Clone)]
struct Isolated(DottedMap);

impl Replica for Isolated {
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
            .replicas::<Isolated>()
            .is_ok()
    );
    assert!(
        Check::new()
            .nodes(2)
            .runs(50)
            .replicas::<Isolated>()
            .is_err()
    );
}

#[test]
fn a_cluster_of_registers_is_checked() {
    let held = Check::new().runs(30).registers::<Raft>().unwrap();
    assert!(held.runs(Outcome::Valid) > 0);
}

#[test]
fn a_users_node_responds_with_register_answers() {
    let check = || Check::new().runs(100);
    let held = check().registers::<register_node::Node<true>>().unwrap();
    assert_eq!(held.outcome(), Outcome::Valid);
    let problem = check()
        .registers::<register_node::Node<false>>()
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
