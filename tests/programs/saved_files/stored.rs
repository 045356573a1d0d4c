//! Files that users have saved still open, and their adapters still work. The tests are in `tests/fixtures/stored/`.

use crate::support::{have, test_stored};

#[test]
fn plans_of_each_version_keep_their_meaning() {
    test_stored("plans", "Portable");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn plans_of_earlier_revisions_fail_until_the_fix() {
    test_stored("plans", "Machine");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn plans_keep_the_options_of_the_machine() {
    test_stored("plans", "Options");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_plan_of_a_race_fails_until_the_fix() {
    if have("rustc") {
        test_stored("plans", "Race");
    }
}

#[test]
fn profiles_open_with_their_kept_plans() {
    test_stored("kept", "Profiles");
}

#[test]
fn kept_scripts_fail_until_the_fix() {
    test_stored("kept", "Scripts");
}

#[test]
fn kept_cases_keep_their_originals_and_marks() {
    test_stored("kept", "Marks");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_kept_plan_of_revision_4_fails_until_the_fix() {
    test_stored("kept", "Revision4");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn each_kind_of_known_bug_stays_known() {
    test_stored("kept", "Revision5");
}

#[test]
fn pools_of_stores_are_found() {
    test_stored("pools", "Pools.test_stores");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn pools_of_programs_are_found() {
    test_stored("pools", "Pools.test_programs");
}

#[test]
fn histories_keep_their_verdicts() {
    test_stored("histories", "Histories");
}

#[test]
fn recorded_commands_with_a_users_model_keep_their_exit_codes() {
    if have("node") {
        test_stored("histories", "Verify");
    }
}

#[test]
fn a_users_host_is_understood() {
    test_stored("adapters", "Hosts");
}

#[test]
fn go_adapters_work() {
    if have("go") {
        test_stored("adapters", "Go");
    }
}

#[test]
fn java_adapters_work() {
    if have("javac") {
        test_stored("adapters", "Java");
    }
}

#[test]
fn the_python_module_works() {
    test_stored("modules", "Python");
}

#[test]
fn the_npm_module_works() {
    if have("node") {
        test_stored("modules", "Npm");
    }
}

#[test]
fn shims_work() {
    test_stored("modules", "Shim");
}

// Recorded on this platform, where programs have virtual time.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn reports_keep_their_fields() {
    test_stored("reports", "Fields");
}

#[test]
fn reports_of_shards_merge() {
    test_stored("reports", "Shards");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn reports_name_broken_promises() {
    test_stored("reports", "Probes");
}
