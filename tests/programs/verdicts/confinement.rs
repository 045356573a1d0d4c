//! Tests that a node changes no file of the user's, and is accused neither of a refusal nor of state outside its folder.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]
#![cfg(target_os = "linux")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use sibcheck::testing::{Check, Dialect};
use sibcheck_base::temporary::Temporary;

use crate::support::{self, CommandOutput, for_each_parallel, project, run_script};

const STORE: &str = include_str!("../../fixtures/nodes/wanderer.py");
const QUICK: &str = "--dialect lin-kv --nodes 1 --leave-out all,cas --seed 1 --ops 20 --runs 2 --jobs 1 --faults none --shrink-for 0s";
const REMEDIES: [&str; 2] = ["a relative path", "--writable"];

/// A project with the store and an empty journal, unless this machine cannot run the test.
fn store_project(name: &str) -> Option<PathBuf> {
    if !sibcheck_process::can_confine() {
        support::skip("Landlock");
        return None;
    }
    let files = [("store.py", STORE), ("data.log", ""), ("home/notes", "")];
    let can_run = support::have("python3") && support::has_virtual_time();
    can_run.then(|| project(&format!("confinement-{name}"), &files))
}

fn check(folder: &Path, arguments: &str, flags: &str) -> CommandOutput {
    let check = format!("sibcheck check --bin 'python3 -S store.py {arguments}' {QUICK} {flags}");
    run_script(folder, &format!("HOME=$PWD/home {check}"))
}

fn assert_unchanged(folder: &Path) {
    assert_eq!(fs::read_to_string(folder.join("data.log")).unwrap(), "");
    assert!(!folder.join("new.log").exists() && !folder.join("home/new.log").exists());
}

#[test]
fn a_failure_after_a_refusal_names_the_file_and_the_remedies() {
    let Some(folder) = store_project("refusals") else {
        return;
    };
    let cases = [
        ("data.log", "", "/data.log"),
        ("./data.log", "--time lockstep", "/data.log"),
        ("data.log", "--time real", "/data.log"),
        ("@script/new.log", "", "/new.log"),
        ("@home/new.log", "", "home/new.log"),
        ("@script/new.log --sqlite", "", "/new.log"),
        ("data.log --late=dies", "", "/data.log"),
        ("data.log --late=error", "", "storage failure"),
        ("data.log --late=thread", "", "did not respond"),
    ];
    for_each_parallel(&cases, |(arguments, flags, named)| {
        check(&folder, arguments, flags).expect(2, &[&[*named], &REMEDIES[..]].concat());
    });
    assert_unchanged(&folder);
}

#[test]
fn every_command_that_starts_nodes_confines_them() {
    let Some(folder) = store_project("commands") else {
        return;
    };
    fs::write(folder.join("case.scenario"), "write k 1\nread k\n").unwrap();
    let commands = [
        "check",
        "fuzz --for 60s",
        "init",
        "conform",
        "replay case.scenario",
        "test -w lin-kv --node-count 1 --time-limit 1",
    ];
    for_each_parallel(&commands, |command| {
        let script = format!("sibcheck {command} --bin 'python3 -S store.py data.log --late=dies'");
        run_script(&folder, &script).expect(2, &REMEDIES);
    });
    assert_unchanged(&folder);
}

#[test]
fn a_tolerated_refusal_changes_no_verdict() {
    let Some(folder) = store_project("tolerated") else {
        return;
    };
    let log = format!("--log={}/new.log", folder.display());
    check(&folder, &log, "").expect(0, &["not allowed to change", "new.log"]);
    check(&folder, &format!("{log} --bug=forgets"), "").expect(1, &[]);
    check(&folder, &format!("{log} --bug=dies"), "").expect(4, &["exit status: 7"]);
    // Python tries to write the compiled module beside its source.
    fs::write(folder.join("main.py"), "import store").unwrap();
    let bin = "python3 -S main.py --bug=dies-at-start";
    let script = format!("env -u PYTHONDONTWRITEBYTECODE sibcheck check --bin '{bin}' {QUICK}");
    run_script(&folder, &script).expect(4, &["a bug of its own"]);
    assert!(!folder.join("__pycache__").exists());
    assert_unchanged(&folder);
}

#[test]
fn state_outside_a_run_makes_a_failure_inconclusive() {
    let Some(folder) = store_project("state") else {
        return;
    };
    check(&folder, "data.log", "--writable data.log").expect(3, &["no finding", "/data.log"]);
    assert_ne!(fs::read_to_string(folder.join("data.log")).unwrap(), "");
    check(&folder, "@home/.cache/journal", "").expect(3, &[".cache/journal"]);
    let shared = Temporary::new("shared").unwrap();
    let journal = shared.path().join("journal").display().to_string();
    for time in ["virtual", "lockstep", "real"] {
        check(&folder, &journal, &format!("--time {time}")).expect(3, &[&journal]);
    }
}

#[test]
fn a_log_that_nobody_reads_is_no_state() {
    let Some(folder) = store_project("log") else {
        return;
    };
    let arguments = format!("--log={}/home/new.log --bug=forgets", folder.display());
    let report = check(&folder, &arguments, "--writable home").expect(1, &[]);
    assert!(folder.join("home/new.log").exists());
    assert_eq!(
        report.stdout.matches(" --writable home ").count(),
        2,
        "{report:?}"
    );
}

#[test]
fn each_node_has_a_temporary_folder_that_ends_with_its_run() {
    let Some(folder) = store_project("temporary") else {
        return;
    };
    let script = format!(
        "mkdir tmp; TMPDIR=$PWD/tmp sibcheck check --bin 'python3 -S store.py @tmp/new.log' {}",
        QUICK.replace("none", "crash").replace("20", "100")
    );
    run_script(&folder, &script).expect(0, &["crash"]);
    assert_eq!(fs::read_dir(folder.join("tmp")).unwrap().count(), 0);
}

#[test]
fn a_launcher_that_changes_to_the_project_gets_a_copy_of_it() {
    let Some(folder) = store_project("launcher") else {
        return;
    };
    let launcher =
        r#"while [ ! -e store.py ]; do cd ..; done; exec python3 -S store.py new.log "$@""#;
    fs::write(folder.join("task"), launcher).unwrap();
    for arguments in ["", "--late=error"] {
        let script = format!("sibcheck check --bin 'sh task {arguments}' {QUICK}");
        let output = run_script(&folder, &script).expect(0, &["its own copy of"]);
        assert!(!output.stderr.contains("warning"), "{output:?}");
    }
    assert_unchanged(&folder);
}

#[test]
fn a_tagged_cache_is_writable_unless_it_is_a_virtual_environment() {
    let Some(folder) = store_project("caches") else {
        return;
    };
    run_script(
        &folder,
        "mkdir target .venv; touch {target,.venv}/CACHEDIR.TAG .venv/pyvenv.cfg",
    )
    .expect(0, &[]);
    let log = format!("--log={}/target/log", folder.display());
    check(&folder, &log, "").expect(0, &[]);
    assert!(folder.join("target/log").exists());
    check(&folder, "@script/.venv/log", "").expect(2, &["--no-sync"]);
}

#[test]
fn a_profile_and_a_rust_test_name_writable_paths() {
    let Some(folder) = store_project("declared") else {
        return;
    };
    let log = format!("--log={}/home/new.log", folder.display());
    let profile = format!("command = 'python3 -S store.py {log}'\nwritable = ['home']\n");
    fs::write(folder.join("sibcheck.toml"), profile).unwrap();
    run_script(
        &folder,
        &format!("cd home; sibcheck check --profile ../sibcheck.toml {QUICK}"),
    )
    .expect(0, &[]);
    fs::remove_file(folder.join("home/new.log")).unwrap();
    check(&folder, "", "--writable missing").expect(2, &["missing does not exist"]);

    let store = folder.join("store.py").display().to_string();
    let check = Check::new()
        .nodes(1)
        .runs(1)
        .faults([])
        .leave_out("all,cas");
    let checked = check.writable(folder.join("home"));
    checked
        .program(support::python(&store, &[&log]), Dialect::LinKv)
        .unwrap();
    assert!(folder.join("home/new.log").exists());
}
