//! Event loops and threads in virtual time.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use crate::support::{Said, check_test_node, empty_folder, have};

fn check(node: &str, options: &str) -> Said {
    check_test_node(
        &empty_folder(&format!("runtimes-{}", node.replace(' ', "-"))),
        &format!("demanding.py {node}"),
        &format!(
            "--dialect echo --time virtual --period none --recovery none --nodes 1 --faults none --shrink-for 0s {options}"
        ),
    )
}

#[test]
fn a_handler_may_yield_many_times() {
    if have("python3") {
        check("yields 6000", "--runs 1 --ops 6").expect(0, &[]);
        check("yields 30000", "--runs 1 --ops 1").expect(0, &[]);
    }
}

#[test]
fn the_stderr_of_a_silent_node_is_shown() {
    if have("python3") {
        check("loses_reader 9999", "--runs 1")
            .expect(4, &["has not read its input", "KeyError: 'missing field'"]);
    }
}
