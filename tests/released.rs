//! Programs written against earlier releases of these libraries still compile and give the same results.
//!
//! Each release has a file of its own, which is never edited. A new one is added when users may have begun to rely on
//! more, and has only what the others lack.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::disallowed_methods
)]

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

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[rustfmt::skip]
#[path = "released/as_of_efc78a7.rs"]
mod as_of_efc78a7;

#[rustfmt::skip]
#[path = "released/as_of_46f726c.rs"]
mod as_of_46f726c;

#[rustfmt::skip]
#[path = "released/as_of_7261660.rs"]
mod as_of_7261660;

#[rustfmt::skip]
#[path = "released/as_of_4c22779.rs"]
mod as_of_4c22779;

// The other classes run in `tests/programs/`, to which continuous integration refuses namespaces.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_kept_plan_of_a_server_fails_until_the_fix() {
    use crate::support::{Said, have, path};

    if crate::namespaces::cluster().is_some() && have("python3") {
        for release in ["46f726c", "7261660"] {
            let mut python = std::process::Command::new("python3");
            python
                .args([&format!("tests/released/as_of_{release}/pins.py"), "Server"])
                .current_dir(env!("CARGO_MANIFEST_DIR"))
                .env("PATH", path())
                .env("SIBCHECK", env!("CARGO_BIN_EXE_sibcheck"));
            Said::by(&mut python).expect(0, &[]);
        }
    }
}
