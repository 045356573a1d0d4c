//! Crashes reach every file operation of a program, and respect what it has declared.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::PathBuf};

use crate::support::{
    CommandOutput, TEST_NODES, empty_folder, have, namespaces, run_script, search,
};

const CHECK: &str =
    "sibcheck check --dialect g-set --seed 4 --runs 1 --all-faults-at-once --shrink-for 0s";
const SERVER_FLAGS: &str = "--network namespaces --time virtual";

struct Folder(PathBuf);

impl Folder {
    fn new(name: &str) -> Option<Self> {
        if namespaces::cluster().is_none() || !have("python3") {
            return None;
        }
        let folder = empty_folder(&format!("crashes-{name}"));
        for file in ["crashes.py", "over_tcp.py"] {
            fs::copy(format!("{TEST_NODES}/{file}"), folder.join(file)).unwrap();
        }
        Some(Self(folder))
    }

    fn run(&self, script: &str) -> CommandOutput {
        run_script(&self.0, script)
    }
}

fn bin(arguments: &str) -> String {
    format!("--bin 'python3 -S crashes.py {arguments}'")
}

#[test]
fn a_check_of_one_run_reaches_rare_operations_and_starts() {
    let Some(folder) = Folder::new("sweep") else {
        return;
    };
    // One run reaches the append across a sector once, and a power loss tears it for about every second seed.
    for (mistake, fault, seed, code) in [
        ("early-response", "crash", 4, 1),
        ("checkpoint", "crash", 4, 1),
        ("start", "crash", 4, 1),
        ("keeps-tail", "crash", 4, 1),
        ("trusts-tail", "power-loss", 2, 4),
    ] {
        let check = CHECK.replace("--seed 4", &format!("--seed {seed}"));
        let (broken, plan) = (
            bin(&format!("journal {mistake}")),
            format!("of-{mistake}/program-*/plan.json"),
        );
        folder
            .run(&format!(
                "{check} {broken} --nodes 1 --ops 100 --faults {fault} --results of-{mistake}"
            ))
            .expect(code, &[]);
        folder
            .run(&format!("sibcheck replay {broken} {plan}"))
            .expect(code, &[]);
        folder
            .run(&format!("sibcheck replay {} {plan}", bin("journal")))
            .expect(0, &[]);
    }
}

#[test]
fn all_nodes_crash_at_the_end_of_a_compaction() {
    let Some(folder) = Folder::new("compaction") else {
        return;
    };
    for (store, code) in [("numbered forgets", 1), ("numbered", 0)] {
        let check = format!("{CHECK} {} --nodes 3 --ops 100 --faults crash", bin(store));
        folder.run(&check).expect(code, &[]);
    }
}

#[test]
fn a_correct_journal_survives_a_crash_at_each_operation() {
    let Some(folder) = Folder::new("correct") else {
        return;
    };
    let command = format!(
        "{CHECK} {} --nodes 1 --ops 100 --faults crash,power-loss --format json",
        bin("journal")
    );
    let report = folder
        .run(&command.replace("--runs 1", "--runs 4"))
        .expect(0, &[])
        .stdout;
    let count = |field: &str| -> u32 {
        let rest = report.split(&format!("\"{field}\":")).nth(1).unwrap();
        rest.split(',').next().unwrap().trim().parse().unwrap()
    };
    assert!(count("file_operations") > 16, "{report}");
    assert_eq!(count("file_operations_hit"), count("file_operations"));
}

#[test]
fn a_short_search_hits_every_file_operation_in_each_dialect() {
    let Some(folder) = Folder::new("dialects") else {
        return;
    };
    let profile = "version = 1\ncommand = 'python3 -S crashes.py journal'\ndialects = ['g-set', 'broadcast']\n";
    fs::write(folder.0.join("sibcheck.toml"), profile).unwrap();
    let output = folder
        .run("sibcheck fuzz --seed 4 --runs 4 --nodes 1 --ops 100 --faults crash --format json");
    let report: serde_json::Value = serde_json::from_str(&output.expect(0, &[]).stdout).unwrap();
    let has_hit_all = [0, 1].map(|dialect| {
        let count = |field| {
            report["stores"][dialect]["program"][field]
                .as_u64()
                .unwrap()
        };
        count("file_operations_hit") == count("file_operations")
    });
    assert_eq!(has_hit_all, [true, true], "{report}");
}

#[test]
fn a_dot_that_was_sent_before_it_was_saved_is_used_twice() {
    let Some(folder) = Folder::new("dots") else {
        return;
    };
    let check = |store| {
        folder.run(&format!(
            "{CHECK} {} --nodes 2 --ops 30 --faults crash",
            bin(store)
        ))
    };
    check("dots early").expect(1, &["VIOLATED"]);
    check("dots").expect(0, &["distinct file operations"]);
}

#[test]
fn crashes_in_lockstep_get_a_warning() {
    let Some(folder) = Folder::new("time") else {
        return;
    };
    let node = format!("--bin 'python3 {TEST_NODES}/durable_store.py'");
    let check = |options| {
        folder.run(&format!(
            "sibcheck check {node} --seed 1 --runs 3 --ops 30 {options}"
        ))
    };
    check("--faults crash").expect(0, &["--time virtual"]);
    check("--faults crash --time lockstep").expect(0, &["only when"]);
}

#[test]
fn a_node_is_down_until_it_has_responded_to_init() {
    let Some(folder) = Folder::new("max-down") else {
        return;
    };
    let (node, server) = (
        bin("memory"),
        "--bin 'python3 -S over_tcp.py python3 -S crashes.py memory'",
    );
    let check = |options: String| {
        folder.run(&format!(
            "{CHECK} --nodes 3 --ops 30 --faults crash {options}"
        ))
    };
    check(format!("{node} --max-down 3")).expect(1, &["VIOLATED"]);
    check(format!("{node} --max-down 1")).expect(0, &["--max-down 1"]);
    check(format!("{server} {SERVER_FLAGS} --max-down 1")).expect(0, &["VALID"]);
    check(format!("{server} {SERVER_FLAGS} --results all"))
        .expect(1, &["several nodes were down", "--max-down 1"]);
    let replay = format!("sibcheck replay {server} all/program-*/plan.json");
    folder.run(&replay).expect(1, &[]);
    folder.run(&format!("{replay} --max-down 1")).expect(0, &[]);
    check(format!("{node} --max-down 0")).expect(2, &["from 1 to 100"]);
}

#[test]
fn a_brief_stop_of_a_server_is_no_crash() {
    let Some(folder) = Folder::new("stop") else {
        return;
    };
    let check = |fault| {
        folder.run(&format!(
            "{CHECK} {} {SERVER_FLAGS} --nodes 1 --ops 30 --faults {fault}",
            bin("slow")
        ))
    };
    check("stop").expect(0, &["VALID"]);
    check("crash").expect(1, &["VIOLATED"]);
}

fn fuzz() -> String {
    let seeds = search::seeds(1..101);
    format!(
        "sibcheck fuzz --first --shrink-for 0s --ops 100 --seed {} --runs {}",
        seeds.start,
        (seeds.end - seeds.start).max(8)
    )
}

#[test]
#[ignore = "long; quick: a_correct_journal_survives_a_crash_at_each_operation"]
fn sqlite_and_lmdb_survive_power_losses_if_they_sync() {
    let Some(folder) = Folder::new("engines") else {
        return;
    };
    for (store, code) in [
        ("sqlite", 0),
        ("sqlite lazy", 1),
        ("lmdb", 0),
        ("lmdb lazy", 1),
    ] {
        let options = "--dialect g-set --nodes 1 --faults crash,power-loss";
        folder
            .run(&format!(
                "{} --bin 'python3 crashes.py {store}' {options}",
                fuzz()
            ))
            .expect(code, &[]);
    }
}

#[test]
#[ignore = "long; quick: a_node_is_down_until_it_has_responded_to_init"]
fn our_stores_survive_the_whole_search_over_tcp() {
    let Some(folder) = Folder::new("stores") else {
        return;
    };
    for (store, dialect) in [("raft", "lin-kv"), ("dynamo", "dvv")] {
        let server = format!(
            "--bin 'python3 -S over_tcp.py sibcheck node --store {store}' --dialect {dialect}"
        );
        let faults = "reorder,partition,loss,pause,stop,crash,power-loss";
        folder
            .run(&format!(
                "{} {server} {SERVER_FLAGS} --recovery 200ms --faults {faults}",
                fuzz()
            ))
            .expect(0, &["VALID"]);
    }
}
