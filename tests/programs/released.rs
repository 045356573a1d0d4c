//! The files, adapters and reports of earlier releases keep working. `tests/released.rs` pins their Rust API.

use std::process::Command;

use crate::support::{Said, have, path};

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

#[test]
fn kept_cases_keep_their_originals_and_marks() {
    pinned("efc78a7", "Kept");
}

#[test]
fn released_go_adapters_work() {
    if have("go") {
        pinned("efc78a7", "Go");
    }
}

#[test]
fn released_java_adapters_work() {
    if have("javac") {
        pinned("efc78a7", "Java");
    }
}

#[test]
fn recorded_commands_with_a_users_model_keep_their_exit_codes() {
    if have("node") {
        pinned("efc78a7", "Verify");
    }
}

#[test]
fn the_npm_module_works_as_released() {
    if have("node") {
        pinned("46f726c", "Npm");
    }
}

#[test]
fn released_shims_work() {
    pinned("46f726c", "Shim");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_kept_plan_of_a_race_fails_until_the_fix() {
    if have("rustc") {
        pinned("46f726c", "Race");
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn kept_plans_keep_the_rules_of_their_revision() {
    pinned("7261660", "Kept");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn the_options_of_the_machine_work_as_released() {
    pinned("7261660", "Options");
}

#[test]
fn raw_input_and_the_commit_of_shims_work_as_released() {
    pinned("7261660", "Portable");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_kept_plan_of_revision_4_fails_until_the_fix() {
    pinned("4c22779", "Kept");
}

#[test]
fn seeds_of_scripts_and_reports_of_shards_work_as_released() {
    pinned("4c22779", "Portable");
}
