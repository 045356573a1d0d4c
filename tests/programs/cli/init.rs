//! A profile from `init` is never weaker than no profile.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::support::{
    TEST_NODES, empty_folder, for_each_parallel, has_virtual_time, have, run_line,
};

const CHECK: &str = "check --seed 1 --runs 3 --jobs 1 --shrink-for 0s";

fn bin(class: &str) -> String {
    format!("--bin 'python3 -SB gains.py {class}'")
}

/// A folder with the profile that `init` writes for a class, and with these flags.
fn project(name: &str, class: &str, flags: &str) -> Option<PathBuf> {
    if !have("python3") || !has_virtual_time() {
        return None;
    }
    let folder = empty_folder(&format!("init-{name}"));
    for file in ["gains.py", "event_loop.py"] {
        fs::copy(Path::new(TEST_NODES).join(file), folder.join(file)).unwrap();
    }
    run_line(&folder, &format!("init {} {flags}", bin(class))).expect(0, &[]);
    Some(folder)
}

/// The lines of a profile that are no comments, after its version, command and plans.
fn keys(folder: &Path) -> Vec<String> {
    let text = fs::read_to_string(folder.join("sibcheck.toml")).unwrap();
    let lines = text.lines();
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.skip(3).map(str::to_owned).collect()
}

#[test]
fn the_profile_of_an_earlier_program_passes_no_later_one_that_fails_without_it() {
    // The exit codes without the profile and with it.
    let versions = [
        ("First", "First", 0, 0),
        ("First", "Durable", 0, 0),
        ("First", "Replication", 1, 1),
        ("First", "Timer", 1, 1),
        ("First", "Cas", 1, 1),
        ("First", "Delete", 1, 1),
        ("First", "Ids", 1, 1),
        ("First", "Texts", 1, 1),
        ("First", "IgnoresJournal", 3, 3),
        ("NeverSyncs", "NeverSyncs", 3, 3),
        ("Durable", "Durable", 0, 0),
        ("Durable", "DurableReplication", 1, 1),
        ("Durable", "IgnoresJournal", 3, 1),
        ("Durable", "First", 0, 1),
    ];
    for_each_parallel(&versions, |(earlier, later, without, with)| {
        if let Some(folder) = project(&format!("{earlier}-{later}"), earlier, "") {
            let check = format!("{CHECK} {}", bin(later));
            run_line(&folder, &format!("{check} --no-profile")).expect(*without, &[]);
            run_line(&folder, &check).expect(*with, &[]);
        }
    });
}

#[test]
fn init_writes_only_declarations_and_additions() {
    let Some(folder) = project("nothing", "First", "") else {
        return;
    };
    assert_eq!(keys(&folder), [""; 0]);
    let flags = "--dialect lin-kv --ops 20 --faults +pause,-stop,-power-loss";
    let folder = project("declared", "Durable", flags).unwrap();
    assert_eq!(
        keys(&folder),
        [
            r#"dialects = ["lin-kv"]"#,
            "ops = 20",
            r#"faults = ["+crash", "+pause", "-stop", "-power-loss"]"#
        ]
    );
}

#[test]
fn signs_in_a_profile_and_in_flags_add_and_decline_single_faults() {
    let Some(folder) = project("signs", "NeverSyncs", "") else {
        return;
    };
    let start = "command = 'python3 -SB gains.py NeverSyncs'\ndialects = ['lin-kv']\nops = 30";
    for (faults, flags, code) in [
        ("faults = ['+crash']", "", 3),
        ("faults = ['+crash', '-power-loss']", "", 0),
        ("faults = ['-power-loss']", "--faults +power-loss", 1),
        ("faults = ['+power-loss']", "", 1),
        ("faults = ['+power-loss']", "--faults +pause", 1),
        ("faults = ['+power-loss']", "--faults -power-loss", 0),
        ("faults = ['+power-loss']", "--faults crash", 0),
        ("faults = ['power-loss']", "--faults -power-loss", 0),
        (
            "faults = ['+power-loss']\ndialect.lin-kv.faults = ['-power-loss']",
            "",
            0,
        ),
        ("faults = ['crash', '-stop']", "", 2),
    ] {
        fs::write(folder.join("sibcheck.toml"), format!("{start}\n{faults}")).unwrap();
        run_line(&folder, &format!("{CHECK} {flags}")).expect(code, &[]);
    }
}
