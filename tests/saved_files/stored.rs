//! Saved plans of servers still open. `programs/saved_files/stored.rs` has the other stored files: it runs without namespaces in
//! continuous integration.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use crate::support::namespaces;

#[test]
fn plans_of_a_server_fail_until_the_fix() {
    if namespaces::cluster().is_some() {
        crate::support::test_stored("plans", "Server");
    }
}
