//! Situations that a check reaches however few and small its random runs are.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use sibcheck::testing::Dialect;
use sibcheck_driver::{
    driver::{Inconclusive, Program},
    program_under_test::{Experiment, ProgramUnderTest},
};
use sibcheck_simulator::plans::Shape;

use crate::support::{
    CommandOutput, TEST_NODES, empty_folder, have, python, run_line, search, storage_project,
};

fn run_once(command: &str, node: &str, options: &str) -> CommandOutput {
    let folder = empty_folder(&format!("directed-{}", node.replace(' ', "-")));
    run_line(
        &folder,
        &format!(
            r#"{command} --bin "python3 -B '{TEST_NODES}'/{node}" --dialect lin-kv --runs 1 --shrink-for 0s {options}"#
        ),
    )
}

const TINY: &str = "--seed 3 --ops 12 --faults none --nodes 1";

#[test]
fn an_acknowledged_value_may_not_be_lost() {
    if !have("python3") {
        return;
    }
    run_once("check", "storage.py LosesZero", TINY).expect(1, &["write of 0"]);
    run_once("fuzz", "storage.py LosesFalse", TINY).expect(1, &["write of false"]);
    run_once("check", "storage.py RefusesEmptyText", TINY)
        .expect(0, &["does not apply request cas, empty-texts"]);
    run_once("check", "storage.py LosesAllArrays", TINY)
        .expect(0, &["does not apply request cas, arrays"]);
}

#[test]
fn a_new_profile_does_not_hide_a_lost_value() {
    if have("python3") {
        let folder = storage_project("directed-profile");
        run_line(
            &folder,
            "init --bin 'python3 storage.py LosesZero' --dialect lin-kv --nodes 1",
        )
        .expect(0, &[]);
        run_line(&folder, &format!("check --runs 1 {TINY}")).expect(1, &["write of 0"]);
    }
}

#[test]
fn slow_timers_fire() {
    if !have("python3") {
        return;
    }
    let probed = format!("{TINY} --leave-out all,cas");
    let declared = format!("{probed} --time virtual --period 10ms");
    for options in [&probed, &declared] {
        run_once("check", "storage.py DiesAfterAMinute", options).expect(4, &["compaction failed"]);
    }
    run_once("check", "storage.py ExpiresAfterFiveMinutes", &declared).expect(1, &["Stale read"]);
    run_once("check", "storage.py Memory", &declared).expect(0, &[]);
}

const RAFT: &str =
    "--time virtual --period 50ms --recovery 250ms --leave-out all --all-faults-at-once";

#[test]
fn a_deposed_leader_gets_only_reads() {
    if !have("python3") {
        return;
    }
    for (seed, nodes) in search::sample(4, [(1, 3), (2, 3), (3, 3), (4, 5)]) {
        let options = format!("{RAFT} --faults partition --ops 1 --seed {seed} --nodes {nodes}");
        run_once("check", "raft_variants.py ReadsLocallyWhenIdle", &options)
            .expect(1, &["Stale read"]);
    }
    let options = format!("{RAFT} --faults partition --ops 50 --seed 1 --nodes 3");
    run_once("check", "raft_variants.py Redirects", &options).expect(0, &[]);
}

#[test]
fn heartbeats_are_reordered() {
    if have("python3") {
        let options = format!("{RAFT} --faults reorder --ops 50 --seed 1 --nodes 3");
        run_once("check", "raft_variants.py ReplicatesOnHeartbeats", &options).expect(0, &[]);
    }
}

#[test]
fn a_refused_write_has_not_survived_a_restart() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("directed-restart");
    let argv = python(&format!("{TEST_NODES}/storage.py"), &["HasNoLeader"]);
    let subject = ProgramUnderTest::new(Program::new(argv, Dialect::LinKv, folder));
    let result = Experiment::Restart.run(&subject, &Shape::of_program(Dialect::LinKv, 1));
    assert_eq!(result, Err(Inconclusive::Unavailable));
}
