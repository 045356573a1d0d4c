//! Plants secrets in every way that the manual shows, and looks for them in all files and in the formats for CI.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]
#![cfg(target_os = "linux")]

use std::{fs, path::Path};

use crate::support::{self, for_each_parallel, project, run_script};

const STORE: &str = include_str!("../../fixtures/nodes/wanderer.py");
const QUICK: &str = "--dialect lin-kv --nodes 1 --leave-out all,cas --seed 1 --ops 20 --runs 1 --jobs 1 --shrink-for 0s";

/// Every secret has this word.
const SECRET: &str = "hunter2";

/// The flags that give a store with a bug its secrets. The variables of the test and the profile add more.
fn planted(bug: &str) -> String {
    let store = "python3 -S store.py --tells";
    let secrets = "--password=d-hunter2 --api-key=e-hunter2 --peer=kv://me:f-hunter2@host";
    format!(
        "--bin \"env STORE_SECRET='c hunter2' {store} {secrets} --bug={bug}\" \
         --upgrade-from 'env STORE_SECRET=g-hunter2 {store}' \
         --env STORE_TOKEN,STORE_PASSWORD=a-hunter2,STORE_URL=kv://me:b-hunter2@host"
    )
}

fn secret_project(name: &str) -> std::path::PathBuf {
    let profile = "command = 'true'\nenv = { STORE_CREDENTIALS = 'h-hunter2' }\n";
    project(
        &format!("secrets-{name}"),
        &[("store.py", STORE), ("sibcheck.toml", profile)],
    )
}

#[track_caller]
fn assert_no_secret(folder: &Path) {
    let grep = format!("grep -ra {SECRET} $(ls -A | grep -vx sibcheck.toml)");
    run_script(folder, &grep).expect(1, &[]);
}

#[test]
fn no_file_and_no_format_for_ci_has_a_secret() {
    if !support::have("python3") {
        return;
    }
    let cases = [
        (
            "json",
            "forgets",
            "--faults none --log-sometimes starting",
            1,
        ),
        ("junit", "forgets", "--faults upgrade", 1),
        ("markdown", "dies", "--faults none", 4),
        ("github", "forgets", "--faults none --log-never starting", 1),
        ("html", "dies-at-start", "--faults none", 4),
        (
            "json",
            "dies-at-start",
            "--no-such-flag STORE_TOKEN=hunter2",
            2,
        ),
    ];
    for_each_parallel(&cases, |(format, bug, flags, code)| {
        let folder = secret_project(&format!("{format}-{bug}"));
        let check = format!("sibcheck check {} {QUICK} {flags}", planted(bug));
        let script = format!("STORE_TOKEN=i-hunter2 {check} --format {format} --output report");
        let output = run_script(&folder, &script).expect(*code, &[]);
        assert!(!output.stderr.contains(SECRET), "{output:?}");
        assert!(!fs::read(folder.join("report")).unwrap().is_empty());
        assert_no_secret(&folder);
    });
}

#[test]
fn a_terminal_has_whole_commands_and_a_kept_plan_only_names() {
    if !support::have("python3") {
        return;
    }
    let folder = secret_project("kept");
    let check = format!(
        "sibcheck check {} {QUICK} --faults none",
        planted("forgets")
    );
    let report = run_script(&folder, &format!("STORE_TOKEN=i-hunter2 {check}")).expect(1, &[]);
    let mut lines = report.stdout.lines();
    let keep = lines.find_map(|line| line.strip_prefix("  keep ")).unwrap();
    assert!(
        keep.contains("a-hunter2") && keep.contains("c hunter2"),
        "{keep}"
    );
    run_script(&folder, keep).expect(0, &["it fails in"]);
    run_script(
        &folder,
        "grep -r 'starting with.*\\*\\*\\*' sibcheck-results",
    )
    .expect(0, &["n1.stderr"]);
    assert_no_secret(&folder);

    let replay = "sibcheck replay --bin 'python3 -S store.py --tells --bug=forgets'";
    run_script(&folder, replay).expect(1, &["variable STORE_PASSWORD from the environment"]);
    // The pattern is matched before the line is masked.
    let script = format!(
        "STORE_PASSWORD=exported {} --log-never \"'exported'\"",
        replay.replace(" --bug=forgets", "")
    );
    let output = run_script(&folder, &script).expect(1, &["starting with"]);
    assert!(!output.stderr.contains("STORE_PASSWORD"), "{output:?}");
}

#[test]
fn init_writes_no_secret_into_a_profile() {
    if !support::have("python3") {
        return;
    }
    let folder = project("secrets-init", &[("store.py", STORE)]);
    let bin = "env MODE=a STORE_TOKEN=a-hunter2 python3 -S store.py";
    let script = format!(
        "sibcheck init --bin '{bin}' --env STORE_SECRET=b-hunter2 --dialect lin-kv --nodes 1 --faults none"
    );
    run_script(&folder, &script).expect(0, &["export the variables"]);
    let profile = fs::read_to_string(folder.join("sibcheck.toml")).unwrap();
    assert!(
        !profile.contains(SECRET) && !profile.contains("***"),
        "{profile}"
    );
    assert!(
        profile.contains("MODE=a") && profile.contains("STORE_SECRET"),
        "{profile}"
    );
}
