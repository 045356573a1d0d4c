//! `check` and `fuzz` make one sequence of runs, and time decides only how far they get.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::Value as Json;

use crate::support::{ROOT, TEST_NODES, have, run_script, storage_project};

const REGISTER: &str = "--dialect lin-kv --nodes 1 --leave-out all,cas --faults none --seed 1";
const IDS: &str = "--dialect unique-ids --nodes 1 --faults none --ops 30 --seed 1";

fn races_and_crashes_project(name: &str) -> Option<PathBuf> {
    let folder = have("python3").then(|| storage_project(&format!("schedule-{name}")))?;
    for (file, text) in [
        ("ids.py", include_str!("../../fixtures/nodes/races/ids.py")),
        (
            "crashes.py",
            include_str!("../../fixtures/nodes/crashes.py"),
        ),
    ] {
        fs::write(folder.join(file), text).unwrap();
    }
    Some(folder)
}

#[track_caller]
fn report(folder: &Path, command: &str, code: i32) -> Json {
    let command = format!("{command} --shrink-for 0s --format json");
    serde_json::from_str(&run_script(folder, &command).expect(code, &[]).stdout).unwrap()
}

fn runs_of(report: &Json, source: &str) -> u64 {
    let mut all = report["work"].as_array().unwrap().iter();
    all.find(|work| work["name"] == source)
        .map_or(0, |work| work["runs"].as_u64().unwrap())
}

/// Both printed commands give the same history again.
#[track_caller]
fn assert_repeats(folder: &Path, first: &Json) {
    let history = |report: &Json| {
        let saved = report["stores"][0]["violation"]["saved_in"]
            .as_str()
            .unwrap();
        fs::read_to_string(folder.join(saved).join("history.jsonl")).unwrap()
    };
    let commands = [
        &first["command"],
        &first["stores"][0]["violation"]["command"],
    ];
    for (command, jobs) in commands.into_iter().zip([1, 5]) {
        let command = format!("{} --jobs {jobs}", command.as_str().unwrap());
        assert!(
            history(&report(folder, &command, 1)) == history(first),
            "{command}"
        );
    }
}

#[test]
fn bursts_come_early_and_keep_coming() {
    let Some(folder) = races_and_crashes_project("bursts") else {
        return;
    };
    // Two first calls, and then a fifth of the cost of the random runs, which are a little cheaper.
    for command in ["check", "fuzz --first"] {
        let search =
            |mode| format!("sibcheck {command} --bin 'python3 -S ids.py {mode}' {IDS} --runs 20");
        assert!(runs_of(&report(&folder, &search("racy"), 1), "random runs") <= 4);
        assert_eq!(runs_of(&report(&folder, &search("locked"), 0), "bursts"), 3);
    }
}

#[test]
fn a_check_gets_scenarios_on_top_of_its_runs() {
    let Some(folder) = races_and_crashes_project("scenarios") else {
        return;
    };
    let check = |store| format!("sibcheck check --store {store} --seed 1 --runs 50");
    assert_repeats(
        &folder,
        &report(&folder, &check("faulty:late-heartbeat"), 1),
    );
    let passed = report(&folder, &check("raft"), 0);
    assert_eq!(passed["stores"][0]["runs_asked"], 50);
    assert_eq!(runs_of(&passed, "random runs"), 50);
    assert!(runs_of(&passed, "leader schedule") > 10);
}

#[test]
fn the_commands_of_an_aimed_crash_repeat_it() {
    let Some(folder) = races_and_crashes_project("aimed") else {
        return;
    };
    let command = "sibcheck check --bin 'python3 -S crashes.py journal checkpoint' --dialect g-set --nodes 1 --faults crash --seed 1";
    let found = report(&folder, command, 1);
    assert!(runs_of(&found, "crash sites") > 0);
    assert_repeats(&folder, &found);
}

#[test]
fn runs_grow_unless_their_size_is_declared() {
    let Some(folder) = races_and_crashes_project("sizes") else {
        return;
    };
    let bin = "--bin 'python3 -S storage.py KeepsTwentyKeys'";
    report(
        &folder,
        &format!("sibcheck check {bin} {REGISTER} --runs 8 --ops 100 --skip-source backlogs"),
        0,
    );
    assert_repeats(
        &folder,
        &report(
            &folder,
            &format!("sibcheck check {bin} {REGISTER} --runs 8"),
            1,
        ),
    );
    let init = format!("sibcheck init {bin} {}", REGISTER.replace("--seed 1", ""));
    run_script(&folder, &init).expect(0, &[]);
    assert_repeats(
        &folder,
        &report(&folder, "sibcheck check --seed 1 --runs 8", 1),
    );
}

#[test]
fn later_runs_share_a_cluster_and_a_failure_keeps_only_the_parts_that_it_needs() {
    let Some(folder) = races_and_crashes_project("chains") else {
        return;
    };
    let check = |class, code| {
        let bin = format!("--bin 'python3 -S storage.py {class}'");
        let flags = "--runs 4 --skip-source 'short scenarios'";
        report(
            &folder,
            &format!("sibcheck check {bin} {REGISTER} {flags}"),
            code,
        )
    };
    let passed = check("Memory", 0);
    assert_eq!(passed["stores"][0]["runs"]["valid"], 4);
    assert_eq!(runs_of(&passed, "random runs"), 2);
    assert_eq!(runs_of(&passed, "short scenarios"), 0);
    // The three parts have 9, 9 and 30 keys.
    for (class, is_chain) in [("KeepsTwentyKeys", false), ("KeepsFortyKeys", true)] {
        let found = check(class, 1);
        let saved = found["stores"][0]["violation"]["saved_in"]
            .as_str()
            .unwrap();
        let plan = fs::read_to_string(folder.join(saved).join("plan.json")).unwrap();
        assert_eq!(plan.contains("\"parts\""), is_chain, "{class}");
        let replay =
            format!("sibcheck replay --bin 'python3 -S storage.py {class}' {saved}/plan.json");
        run_script(&folder, &replay).expect(1, &[]);
        assert_repeats(&folder, &found);
    }
}

#[test]
fn a_workload_without_shared_state_gets_four_runs() {
    let Some(folder) = races_and_crashes_project("stateless") else {
        return;
    };
    let command = "sibcheck check --bin 'python3 -S ids.py locked' --dialect unique-ids --nodes 1 --faults none --seed 1";
    assert_eq!(report(&folder, command, 0)["stores"][0]["runs"]["valid"], 4);
}

#[test]
fn a_node_that_ignores_requests_and_still_responds_is_not_restarted_for_each_dialect() {
    let Some(folder) = races_and_crashes_project("detection") else {
        return;
    };
    let [named, detected] = ["--dialect lin-kv", ""].map(|dialect| {
        let bin = "--bin 'python3 -S storage.py TimesOutAlone'";
        let command =
            format!("sibcheck check {bin} {dialect} --faults none --runs 1 --ops 10 --seed 1");
        let output = run_script(&folder, &format!("{command} --shrink-for 0s --format json"));
        runs_of(&serde_json::from_str(&output.stdout).unwrap(), "probes")
    });
    assert!(named > 0 && detected <= named + 8, "{named}, {detected}");
}

#[test]
fn reordering_keeps_its_runs_if_partitions_have_nothing_to_affect() {
    let Some(folder) = races_and_crashes_project("services") else {
        return;
    };
    let node = format!("{ROOT}/examples/nodes/python/txn_list_append.py");
    let command =
        format!("sibcheck check --bin 'python3 -SB {node}' --dialect txn-list-append --seed 1");
    let passed = report(&folder, &command, 0);
    let planned = |level: usize| passed["stores"][0]["program"]["rungs"][level]["planned"].as_u64();
    assert!(planned(1) >= Some(4), "{passed}");
    assert_eq!(planned(2), Some(1), "{passed}");
}

#[test]
fn a_slow_start_changes_no_run() {
    let Some(folder) = races_and_crashes_project("slow") else {
        return;
    };
    let [fast, slow] = ["0", "0.3"].map(|delay| {
        let bin = format!("--bin 'sh -c \"sleep {delay}; exec python3 -S storage.py Memory\"'");
        let passed = report(
            &folder,
            &format!("sibcheck check {bin} {REGISTER} --runs 3 --time lockstep"),
            0,
        );
        ["operations", "situations"].map(|field| passed["stores"][0][field].clone())
    });
    assert_eq!(fast, slow);
}

#[test]
fn after_the_limit_there_are_only_the_runs_for_a_verdict() {
    let Some(folder) = races_and_crashes_project("limit") else {
        return;
    };
    let search = format!("sibcheck fuzz --bin 'python3 -S ids.py locked' {IDS} --for 0s");
    let passed = report(&folder, &search, 0);
    assert_eq!(
        ["small runs", "random runs", "bursts"].map(|source| runs_of(&passed, source)),
        [0, 1, 0]
    );
    let caveats = passed["stores"][0]["caveats"].to_string();
    assert!(caveats.contains("no time for: bursts"), "{caveats}");
    // The first run of this seed does not exercise all of these faults.
    let command = "sibcheck check --store dynamo --faults crash,loss,pause,partition --ops 10 --seed 1 --for 0s";
    report(&folder, &format!("{command} --runs 1"), 3);
    assert!(runs_of(&report(&folder, command, 0), "random runs") <= 16);
}

#[test]
fn an_isolation_level_that_a_chain_keeps_holds_for_all_its_runs() {
    let Some(folder) = races_and_crashes_project("chained-levels") else {
        return;
    };
    let flags =
        "--dialect txn-list-append --nodes 1 --time virtual --faults none --runs 3 --seed 1";
    let output = run_script(
        &folder,
        &format!("sibcheck check --bin 'python3 -SB {TEST_NODES}/absent_keys.py' {flags}"),
    );
    output.expect(0, &["VALID (claim strict-serializable)"]);
}

#[test]
fn a_check_that_the_limit_ends_before_its_first_runs_is_unknown() {
    let Some(folder) = races_and_crashes_project("deadline") else {
        return;
    };
    // Without the limit, the second check would wait for its node for an hour.
    let check = "sibcheck check --bin 'sleep 3600' --startup-timeout 1h --seed 1";
    run_script(&folder, &format!("{check} --for 0s")).expect(3, &["UNKNOWN", "during its probes"]);
    let declared = "--dialect echo --nodes 1 --node-names n1 --time lockstep --faults none --leave-out all --ops 10 --runs 1";
    run_script(&folder, &format!("{check} {declared} --for 3s")).expect(3, &["UNKNOWN", "--for"]);
}

#[test]
fn the_limit_leaves_out_no_kept_case_and_no_later_program() {
    let Some(folder) = races_and_crashes_project("deadline-kept") else {
        return;
    };
    let profile = |class: &str| {
        let program =
            |name| format!("[program.{name}]\ncommand = 'python3 -S storage.py {class}'\n");
        let text = format!(
            "dialects = ['lin-kv']\nnodes = 1\n{}{}",
            program("a"),
            program("b")
        );
        fs::write(folder.join("sibcheck.toml"), text).unwrap();
    };
    fs::create_dir_all(folder.join("sibcheck-plans/b")).unwrap();
    let steps = "put a 0 via n1\nget a via n1\n";
    fs::write(folder.join("sibcheck-plans/b/zero.scenario"), steps).unwrap();
    let check = "sibcheck check --seed 1 --for 0s";
    profile("LosesZero");
    run_script(&folder, check).expect(1, &["zero.scenario", "during its probes"]);
    profile("Memory");
    run_script(&folder, check).expect(3, &["the verdict of a is UNKNOWN", "during its probes"]);
}

#[test]
fn a_check_is_unknown_if_the_limit_leaves_a_dialect_without_runs() {
    let Some(folder) = races_and_crashes_project("deadline-dialects") else {
        return;
    };
    // The kept case lets the first dialect begin, however late that is.
    let profile = "command = 'sibcheck node --store raft'\ndialects = ['lin-kv', 'txn-list-append']\nnodes = 1\n";
    fs::write(folder.join("sibcheck.toml"), profile).unwrap();
    fs::create_dir_all(folder.join("sibcheck-plans")).unwrap();
    fs::write(
        folder.join("sibcheck-plans/one.scenario"),
        "put a 1 via n1\n",
    )
    .unwrap();
    run_script(&folder, "sibcheck check --seed 1 --for 0s").expect(
        3,
        &["dialect txn-list-append", "no time for its first runs"],
    );
}

#[test]
fn after_the_limit_no_further_dialect_begins() {
    let Some(folder) = races_and_crashes_project("dialects") else {
        return;
    };
    let command = "sibcheck fuzz --bin 'sibcheck node --store raft' --nodes 1 --faults none --seed 1 --for 0s";
    let passed = report(&folder, command, 0);
    assert_eq!(passed["stores"].as_array().unwrap().len(), 1);
    assert!(passed.to_string().contains(": not begun"));
    run_script(&folder, command).expect(0, &["not tested dialect ", ": not begun"]);
}

#[test]
fn the_account_has_every_start_of_a_program() {
    let Some(folder) = races_and_crashes_project("account") else {
        return;
    };
    let bin = format!(
        "--bin 'sh -c \"echo >>{0}/starts; exec python3 -S {0}/storage.py Memory\"'",
        folder.display()
    );
    let passed = report(
        &folder,
        &format!("sibcheck check {bin} {REGISTER} --runs 2 --writable ."),
        0,
    );
    let runs = passed["work"]
        .as_array()
        .unwrap()
        .iter()
        .map(|work| work["runs"].as_u64().unwrap());
    assert_eq!(
        runs.sum::<u64>(),
        fs::metadata(folder.join("starts")).unwrap().len()
    );
}
