//! Follows the README and the short tutorials. `programs/manual/tutorials.rs` follows the others.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use crate::support::{have, tutorials::follow};

#[test]
fn fuzz_a_clock() {
    if have("python3") {
        follow("fuzz-clock", 3);
    }
}

#[test]
fn write_a_scenario() {
    follow("scenarios", 2);
}

#[test]
fn the_uses_in_the_readme() {
    if have("python3") {
        follow("README", 4);
    }
}
