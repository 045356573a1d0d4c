//! What the machine could not test is never a pass, and neither a secret nor a finding ends up in the wrong place.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::{Value as Json, json};
use sibcheck::testing::{Check, Dialect, ProblemKind};

use crate::support::{
    CommandOutput, ROOT, TEST_NODES, empty_folder, has_virtual_time, have, python, run_script,
};

/// The flags of a short check of the node.
const SHORT: &str =
    "--dialect g-set --nodes 1 --leave-out all --ops 30 --runs 2 --seed 1 --shrink-for 0s";

/// A plan in which the node loses power between an add and a read.
fn power_loss() -> Json {
    let step = |think_ns: u64, act| json!({"think_ns": think_ns, "node": 0, "key": 0, "act": act});
    let latency = json!({"constant": {"ns": 100_000}});
    json!({
        "sibcheck_plan": 5, "origin": "", "program": "g-set", "time": "virtual", "claim": "eventual", "nodes": 1,
        "keys": ["k"], "values": [1], "timeout_ns": 5_000_000_000_u64, "anti_entropy_ns": 50_000_000, "settle_ns": 150_000_000,
        "network": {"seed": 1, "client_latency": latency, "node_latency": latency},
        "clients": [[step(0, json!({"call": "add", "value": 0})), step(90_000_000, json!({"call": "read"}))]],
        "faults": [{"what": {"power-loss": {"node": 0, "keeps_names": false}}, "begin_ns": 40_000_000, "end_ns": 50_000_000}],
        "violated": "no lost update",
    })
}

/// A folder with the node, unless this machine cannot run it.
fn journal_project(name: &str) -> Option<PathBuf> {
    if !have("python3") || !has_virtual_time() {
        return None;
    }
    let folder = empty_folder(&format!("shortfalls-{name}"));
    fs::copy(format!("{TEST_NODES}/journal.py"), folder.join("node.py")).unwrap();
    Some(folder)
}

fn keep(folder: &Path, name: &str, plan: &Json) {
    let plans = folder.join("sibcheck-plans");
    fs::create_dir_all(&plans).unwrap();
    fs::write(plans.join(format!("{name}.json")), plan.to_string()).unwrap();
}

/// Runs a script, in which `untraced` starts a command that may not use ptrace.
fn run_untraced_script(folder: &Path, script: &str) -> CommandOutput {
    let untraced = format!("python3 '{ROOT}/tests/fixtures/container.py' --without-ptrace");
    run_script(folder, &script.replace("untraced", &untraced))
}

#[test]
fn a_saved_power_loss_does_not_pass_without_virtual_time() {
    let Some(folder) = &journal_project("time") else {
        return;
    };
    keep(folder, "lost", &power_loss());
    let why = "the fault power-loss needs virtual time";
    let check = format!("check {SHORT} --faults power-loss");
    run_untraced_script(folder, "sibcheck replay --bin 'python3 node.py syncs'").expect(0, &[]);
    run_untraced_script(folder, &format!("sibcheck {check} --bin 'python3 node.py'"))
        .expect(1, &["kept plan"]);
    for command in [
        "untraced sibcheck replay",
        "sibcheck replay --time lockstep sibcheck-plans/lost.json",
        &format!("untraced sibcheck check {SHORT}"),
    ] {
        run_untraced_script(folder, &format!("{command} --bin 'python3 node.py'"))
            .expect(3, &[why]);
    }
}

#[test]
fn a_declared_fault_is_not_left_out_without_virtual_time() {
    let Some(folder) = &journal_project("profile") else {
        return;
    };
    for fault in ["power-loss", "disk-error"] {
        let profile = format!(
            "command = 'python3 node.py syncs'\ntime = 'virtual'\nfaults = ['crash', '{fault}']\n"
        );
        fs::write(folder.join("sibcheck.toml"), profile).unwrap();
        let check = format!("untraced sibcheck check {SHORT}");
        run_untraced_script(folder, &check)
            .expect(3, &[&format!("the fault {fault} needs virtual time")]);
        run_untraced_script(folder, &format!("{check} --faults none")).expect(0, &[]);
    }
}

#[test]
fn a_power_loss_that_cannot_be_tracked_is_no_pass() {
    let Some(folder) = &journal_project("descriptors") else {
        return;
    };
    // Only a node that is started on its files has them all tracked, so some power losses do work.
    let check = format!(
        "sibcheck check {SHORT} --jobs 1 --faults power-loss --bin 'python3 node.py syncs hoards'"
    );
    run_untraced_script(folder, &check).expect(0, &[]);
    run_untraced_script(folder, &format!("ulimit -n 100; {check}"))
        .expect(3, &["Too many open files", "ulimit -n"]);
}

#[test]
fn an_inferred_power_loss_that_cannot_be_tracked_is_no_pass() {
    let Some(folder) = &journal_project("inferred") else {
        return;
    };
    let check = format!("sibcheck check {SHORT} --jobs 1 --bin 'python3 node.py syncs hoards'");
    run_untraced_script(folder, &check).expect(0, &["power-loss"]);
    run_untraced_script(folder, &format!("ulimit -n 100; {check}"))
        .expect(3, &["Too many open files", "ulimit -n"]);
}

#[test]
fn a_log_that_may_lack_lines_is_no_pass() {
    let Some(folder) = &journal_project("logs") else {
        return;
    };
    let check = |limit: &str, habits: &str, time: &str| {
        let flags = format!("{SHORT} --faults none --log-never alarm --time {time}");
        run_untraced_script(
            folder,
            &format!("ulimit -f {limit}; sibcheck check {flags} --bin 'python3 node.py {habits}'"),
        )
    };
    for time in ["lockstep", "virtual"] {
        check("unlimited", "truncates alarms", time)
            .expect(3, &["truncated or overwrote its stderr"]);
        check("unlimited", "appends alarms", time).expect(1, &[]);
        check("unlimited", "appends", time).expect(0, &[]);
    }
    check("64", "floods", "lockstep").expect(3, &["no room for a node's stderr"]);
    check("2048", "floods", "lockstep").expect(0, &[]);
}

#[test]
fn a_rust_test_does_not_pass_a_fault_that_was_not_injected() {
    if journal_project("rust").is_none() {
        return;
    }
    let node = python(&format!("{TEST_NODES}/journal.py"), &["syncs"]);
    let replay = |plan: &Json| {
        Check::new()
            .replay(plan.to_string())
            .program(&node, "g-set".parse::<Dialect>().unwrap())
    };
    let mut plan = power_loss();
    replay(&plan).unwrap();
    plan["time"] = "lockstep".into();
    let problem = replay(&plan).unwrap_err();
    assert_eq!(problem.kind(), ProblemKind::Inconclusive);
    assert!(
        problem.to_string().contains("needs virtual time"),
        "{problem}"
    );
}

#[test]
fn a_kept_case_runs_in_a_dialect_that_is_not_detected() {
    let Some(folder) = &journal_project("dialect") else {
        return;
    };
    let mut plan = power_loss();
    // The probes detect only echo, since the node refuses every element but that of the plan.
    let node = fs::read_to_string(folder.join("node.py")).unwrap();
    let node = node.replace(
        r#"if body["type"] == "add":"#,
        "if body['type'] == 'echo':\n        fields = {'echo': body['echo']}\n    elif body.get('element') == 4242:",
    );
    let node = node.replace(r#"== "read":"#, "== 'read' and os.path.exists('journal'):");
    fs::write(folder.join("node.py"), node).unwrap();
    plan["values"] = json!([4242]);
    plan["faults"][0]["what"]["power-loss"]["keeps_names"] = true.into();
    keep(folder, "lost", &plan);
    let check = "sibcheck check --seed 1 --runs 1 --ops 10 --shrink-for 0s --bin 'python3 node.py";
    run_untraced_script(folder, &format!("{check}'")).expect(1, &["kept plan"]);
    run_untraced_script(folder, &format!("{check} syncs'")).expect(0, &["1 passed"]);
    run_untraced_script(folder, &format!("{check}' --dialect echo")).expect(0, &["not run"]);
}

#[test]
fn no_saved_file_has_the_command_line() {
    let Some(folder) = &journal_project("secret") else {
        return;
    };
    let bin = "--bin 'env KEY=sesame python3 node.py alarms'";
    let mut old = power_loss();
    old["origin"] = format!("sibcheck check {bin} --seed 9").into();
    for name in ["old.json", "old.original.json"] {
        fs::write(folder.join(name), old.to_string()).unwrap();
    }
    run_untraced_script(
        folder,
        &format!("sibcheck check {SHORT} --log-never alarm {bin}"),
    )
    .expect(1, &[]);
    run_untraced_script(
        folder,
        "sibcheck keep sibcheck-results; sibcheck keep old.json --name old",
    )
    .expect(0, &[]);
    run_untraced_script(folder, &format!("sibcheck replay old.json {bin}")).expect(1, &[]);
    let plans = "--include '*.json' --include '*.jsonl' sibcheck-plans sibcheck-results";
    run_untraced_script(folder, &format!("grep -rl sesame {plans}")).expect(1, &[]);
    run_untraced_script(folder, "grep origin sibcheck-plans/old.json")
        .expect(0, &["sibcheck check --seed 9"]);
}

#[test]
fn an_interrupted_replay_reports_what_it_has() {
    let Some(folder) = &journal_project("interrupt") else {
        return;
    };
    keep(folder, "a", &power_loss());
    let mut hanging = power_loss();
    hanging["values"] = json!([7]);
    hanging["faults"] = json!([]);
    hanging["time"] = "real".into();
    keep(folder, "b", &hanging);
    keep(folder, "c", &power_loss());
    for (habit, code, first) in [("", 1, "violated"), ("syncs", 143, "valid")] {
        let script = format!(
            "rm -f hung; mkdir -p tmp
             HANG=$PWD/hung TMPDIR=$PWD/tmp sibcheck replay --writable . --bin 'python3 node.py hangs {habit}' &
             until [ -e hung ]; do kill -0 $!; sleep 0.05; done
             kill $!; wait $!"
        );
        run_untraced_script(folder, &script).expect(code, &[first, "no verdict on 2 cases"]);
        assert_eq!(fs::read_dir(folder.join("tmp")).unwrap().count(), 0);
    }
}
