//! A check without options does not look away.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use crate::support::{CommandOutput, check_test_node, empty_folder, have, search};

fn check_with_defaults(node: &str, options: &str) -> CommandOutput {
    let name = node.replace(|letter: char| !letter.is_alphanumeric(), "-");
    check_test_node(&empty_folder(&format!("defaults-{name}")), node, options)
}

const BRIEF: &str = "--runs 1 --ops 30 --faults none --leave-out all";

#[test]
fn a_broken_workload_beside_a_working_one_is_reported() {
    if !have("python3") {
        return;
    }
    for (handlers, broken, code) in [
        (
            "refuses echo topology read broadcast=ignores",
            "broadcast",
            3,
        ),
        (
            "ignores echo topology read broadcast=ignores",
            "broadcast",
            3,
        ),
        (
            "refuses echo topology=crashes read broadcast",
            "broadcast",
            4,
        ),
        ("exits echo generate=crashes", "unique-ids", 4),
        ("ignores echo generate=throws", "unique-ids", 4),
        ("refuses topology read broadcast send=crashes", "kafka", 4),
    ] {
        check_with_defaults(
            &format!("grown.py {handlers}"),
            &format!("{BRIEF} --nodes 1"),
        )
        .expect(code, &["has a handler", &format!("dialect {broken}")]);
    }
}

#[test]
fn other_handlers_are_no_broken_workloads() {
    if !have("python3") {
        return;
    }
    for handlers in [
        "exits echo",
        "refuses echo topology",
        "ignores echo generate=refuses",
        // The request types of all its author's programs.
        "refuses echo generate=ignores send=ignores",
        "refuses add read topology broadcast=internal",
    ] {
        check_with_defaults(
            &format!("grown.py {handlers}"),
            &format!("{BRIEF} --nodes 1"),
        )
        .expect(0, &[]);
    }
}

#[test]
fn ids_get_five_nodes_unless_a_number_is_given() {
    if !have("python3") {
        return;
    }
    let node = "grown.py refuses generate=narrow";
    check_with_defaults(node, "--runs 1").expect(1, &["Duplicate id"]);
    for given in ["--nodes 3", "--node-names n1,n2,n3 --dialect unique-ids"] {
        check_with_defaults(node, &format!("{BRIEF} {given}")).expect(0, &["on 3 nodes"]);
    }
}

#[test]
fn naming_the_default_claim_changes_nothing() {
    if !have("python3") {
        return;
    }
    for faults in search::sample(2, ["none", "partition"]) {
        let [plain, named] = ["", "--claim linearizable"].map(|claim| {
            let options = format!("--runs 1 --ops 50 --leave-out all --faults {faults} {claim}");
            check_with_defaults("../../../examples/nodes/python/lin_kv.py", &options)
                .expect(0, &["on 3 nodes"])
        });
        assert_eq!(plain.stdout, named.stdout);
    }
}

#[test]
fn errors_before_the_first_election_hide_no_dialect() {
    if have("python3") {
        check_with_defaults("raft_variants.py ThrowsWithoutLeader", BRIEF)
            .expect(0, &["dialect lin-kv", "on 3 nodes"]);
    }
}
