//! Programs written against earlier releases of these libraries still compile and give the same results.
//!
//! Each release has a file of its own, which is never edited. A new one is added when users may have begun to rely on
//! more.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::disallowed_methods
)]

use std::process::Command;

use crate::support::{Said, have, path};

#[path = "released/as_of_1205d08.rs"]
mod as_of_1205d08;

// Generated on this platform, where the API is largest.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[rustfmt::skip]
#[path = "released/as_of_0ceaf82.rs"]
mod as_of_0ceaf82;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[rustfmt::skip]
#[path = "released/as_of_b63fba9.rs"]
mod as_of_b63fba9;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[rustfmt::skip]
#[path = "released/as_of_a1e07d5.rs"]
mod as_of_a1e07d5;

/// Runs a class of the tests that pin what a release has besides its Rust API.
fn pinned(release: &str, class: &str) {
    if have("python3") {
        let mut python = Command::new("python3");
        python
            .args([&format!("tests/released/as_of_{release}/pins.py"), class])
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .env("PATH", path())
            .env("SIBCHECK", env!("CARGO_BIN_EXE_sibcheck"));
        Said::by(&mut python).expect(0, &[]);
    }
}

#[test]
fn released_files_keep_their_meaning() {
    pinned("a1e07d5", "Files");
}

#[test]
fn a_released_host_is_understood() {
    pinned("a1e07d5", "Hosts");
}

#[test]
fn the_python_module_works_as_released() {
    pinned("a1e07d5", "Module");
}

// Recorded on this platform, where programs have virtual time.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn reports_keep_their_released_fields() {
    pinned("a1e07d5", "Reports");
}
