//! What a program tries to do decides which requests and values are tested, and not how well it does that.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use crate::support::{CommandOutput, TEST_NODES, empty_folder, have, run_line};

/// Checks `habits.py` with these classes, in a single small random run.
fn check(classes: &str, options: &str) -> CommandOutput {
    let folder = empty_folder(&format!("habits-{}", classes.replace(' ', "-")));
    run_line(
        &folder,
        &format!(
            r#"check --bin "python3 -SB '{TEST_NODES}/habits.py' {classes}" --seed 1 --runs 1 --ops 12 --shrink-for 0s {options}"#
        ),
    )
}

#[test]
fn a_request_that_is_handled_badly_is_a_finding_that_can_be_declined() {
    if !have("python3") {
        return;
    }
    for (classes, code, flag) in [
        ("DiesOnSwap", 4, "--leave-out cas"),
        ("CatchesError", 3, "--leave-out cas"),
        ("IgnoresDelete", 1, "--dialect lin-kv"),
        ("DiesOnDelete DiesOnUnknown Cas", 4, "--dialect lin-kv"),
    ] {
        let note = format!("to check without that: {flag}");
        check(classes, "--nodes 1").expect(code, &[&note]);
        check(classes, &format!("--nodes 1 {flag}")).expect(0, &[]);
    }
    let restarts = "does not apply crash, stop, power-loss";
    check("Cas Delete", "--nodes 1").expect(0, &["dialect lin-kv+delete", restarts]);
}

#[test]
fn a_node_that_dies_on_join_is_asked_to_join() {
    if have("python3") {
        check("DiesOnJoin", "--nodes 3").expect(4, &["has no attribute 'add'"]);
        check("Members", "").expect(0, &["dialect lin-kv+join"]);
    }
}

#[test]
fn a_request_that_is_treated_like_a_made_up_one_does_not_apply() {
    if !have("python3") {
        return;
    }
    for (classes, how) in [
        ("AcknowledgesAnything", "got a response"),
        ("IgnoresUnknown", "got no response"),
        ("DiesOnUnknown", "crashed the node"),
    ] {
        let row =
            format!("request delete, request join, request cas: {how}, like a made-up request");
        check(classes, "--nodes 1 --verbose").expect(0, &[&row]);
    }
    // Its effect shows that the request is handled.
    check("AcknowledgesAnything Delete", "--nodes 1").expect(0, &["dialect lin-kv+delete"]);
}

#[test]
fn one_intact_value_demands_its_type_and_no_other() {
    if !have("python3") {
        return;
    }
    let options = "--nodes 1 --dialect lin-kv --verbose";
    check("CutsTexts Cas", options).expect(1, &["to check without that: --leave-out long-texts"]);
    check("DiesOnZero Cas", options).expect(4, &["to check without that: --leave-out integers"]);
    check("Doubles Cas", options).expect(0, &["does not apply big-integers: returned"]);
    check("Naturals Cas", options).expect(
        0,
        &[
            "negative-integers, big-integers",
            "the probe had lost 5 clusters",
        ],
    );
    check(
        "CutsTexts Cas",
        &format!("{options} --leave-out long-texts"),
    )
    .expect(0, &["not requested long-texts: named by --leave-out"]);
}
