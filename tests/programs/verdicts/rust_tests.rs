//! A Rust test of a program infers what the command line infers.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, time::Duration};

use sibcheck::testing::{Check, Dialect, FaultName, Problem, ProblemKind, Tally};

use crate::support::{TEST_NODES, empty_folder, has_virtual_time, have, python};

fn short_check(name: &str) -> Option<Check> {
    let check = Check::new()
        .runs(3)
        .shrink_for(Duration::ZERO)
        .results(empty_folder(&format!("rust-{name}")));
    (have("python3") && has_virtual_time()).then_some(check)
}

fn run(check: &Check, class: &str) -> Result<Tally, Problem> {
    let node = python(&format!("{TEST_NODES}/gains.py"), &[class]);
    check.program(node, Dialect::LinKv)
}

#[test]
fn a_rust_test_infers_replication_and_values() {
    let Some(check) = short_check("infers") else {
        return;
    };
    run(&check, "First").unwrap();
    for (class, declined) in [
        ("Replication", check.clone().nodes(1)),
        ("Texts", check.clone().leave_out("all,cas")),
    ] {
        let problem = run(&check, class).unwrap_err();
        assert_eq!(problem.kind(), ProblemKind::Violation, "{problem}");
        let again = check.clone().seed(problem.seed().unwrap()).runs(1);
        run(&again, class).unwrap_err();
        run(&declined, class).unwrap();
    }
    let too_short = check.clone().converges_within(std::time::Duration::ZERO);
    let problem = run(&too_short, "First").unwrap_err().to_string();
    assert!(problem.contains("converges_within: "), "{problem}");
    let problem = run(&check.clone().date("soon"), "First").unwrap_err();
    assert!(problem.to_string().contains("date: "), "{problem}");
    let problem = run(&check.leave_out("fire"), "First").unwrap_err();
    assert!(problem.to_string().contains("leave_out: "), "{problem}");
}

#[test]
fn a_conditional_finding_fails_a_rust_test_and_names_both_calls() {
    let Some(check) = short_check("conditional") else {
        return;
    };
    let check = check.operations(30);
    run(&check, "Durable").unwrap();
    let problem = run(&check, "NeverSyncs").unwrap_err();
    assert_eq!(problem.kind(), ProblemKind::Inconclusive, "{problem}");
    for call in ["with_fault", "without_fault"] {
        let call = format!(".{call}(FaultName::PowerLoss)");
        assert!(problem.to_string().contains(&call), "{problem}");
    }
    let declined = check.clone().without_fault(FaultName::PowerLoss);
    run(&declined, "NeverSyncs").unwrap();

    let plan = problem.plan().unwrap();
    let demanded = check.clone().with_fault(FaultName::PowerLoss);
    for (check, kind) in [
        (demanded.clone(), ProblemKind::Violation),
        (demanded.clone().replay(plan), ProblemKind::Violation),
        (check.clone().replay(plan), ProblemKind::Inconclusive),
    ] {
        let problem = run(&check, "NeverSyncs").unwrap_err();
        assert_eq!(problem.kind(), kind, "{problem}");
    }

    let kept = empty_folder("rust-conditional-kept");
    fs::write(kept.join("lost.json"), plan).unwrap();
    let problem = run(&demanded.kept(kept), "NeverSyncs").unwrap_err();
    assert!(problem.to_string().contains("this is "), "{problem}");
}
