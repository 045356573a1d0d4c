//! Tests `--shard auto`, the recipes in `examples/cluster/`, and the ways in which schedulers end a job.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::{Child, Stdio},
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value as Json;

use crate::support::{CommandOutput, empty_folder, have, root, run_line, run_script, shell};

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples");

/// The tests themselves may run under a scheduler.
const UNSET: &str = "unset SLURM_ARRAY_TASK_ID CI_NODE_INDEX CI_NODE_TOTAL JOB_COMPLETION_INDEX";

fn slurm(id: u32, [min, max, step, count]: [u32; 4]) -> String {
    [
        ("ID", id),
        ("MIN", min),
        ("MAX", max),
        ("STEP", step),
        ("COUNT", count),
    ]
    .map(|(name, value)| format!("SLURM_ARRAY_TASK_{name}={value} "))
    .concat()
}

fn with_variables(folder: &Path, variables: &str, script: &str) -> CommandOutput {
    run_script(folder, &format!("{UNSET}; export {variables}\n{script}"))
}

#[test]
fn the_shard_comes_from_the_scheduler() {
    let folder = empty_folder("schedulers-auto");
    let cases = root().join("corpora/histories");
    std::os::unix::fs::symlink(cases, folder.join("cases")).unwrap();
    for (variables, value, shard) in [
        (&*slurm(0, [0, 3, 1, 4]), "auto", "1/4"),
        (&slurm(4, [1, 4, 1, 4]), "auto/4", "4/4"),
        (&slurm(15, [10, 20, 5, 3]), "auto", "2/3"),
        ("CI_NODE_INDEX=1 CI_NODE_TOTAL=5", "auto", "1/5"),
        ("JOB_COMPLETION_INDEX=19 CI_NODE_INDEX=", "auto/20", "20/20"),
        ("JOB_COMPLETION_INDEX=7", "2/3", "2/3"),
    ] {
        for command in ["check --store dotted --seed 1 --runs 20", "replay cases"] {
            let script = format!("sibcheck {command} --format json --shard {value}");
            let output = with_variables(&folder, variables, &script);
            let report: Json = serde_json::from_str(&output.stdout).unwrap();
            assert_eq!(report["part"]["shard"], shard, "{variables}: {output:?}");
            // A printed command must work outside the scheduler.
            assert!(!output.stdout.contains("--shard auto"));
        }
    }
}

#[test]
fn a_shard_is_never_guessed() {
    let folder = empty_folder("schedulers-refused");
    for (variables, value, message) in [
        ("CI_NODE_TOTAL=1", "auto", "none of SLURM_ARRAY_TASK_ID"),
        ("JOB_COMPLETION_INDEX=0", "auto", "write --shard auto/N"),
        ("JOB_COMPLETION_INDEX=20", "auto/20", "not between 1 and 20"),
        ("JOB_COMPLETION_INDEX=-1", "auto/20", "whole number"),
        ("JOB_COMPLETION_INDEX=0", "auto/x", "write K/N"),
        (
            "JOB_COMPLETION_INDEX=0 CI_NODE_INDEX=1",
            "auto/2",
            "different schedulers",
        ),
        ("CI_NODE_INDEX=1", "auto", "CI_NODE_TOTAL"),
        (&slurm(2, [1, 9, 1, 3]), "auto", "not one range"),
        (&slurm(2, [1, 3, 0, 3]), "auto", "not one range"),
        (
            &slurm(7, [7, 7, 1, 1]),
            "auto/20",
            "the scheduler's number of shards is 1",
        ),
    ] {
        let script = format!("sibcheck fuzz --runs 1 --shard {value}");
        with_variables(&folder, variables, &script).expect(2, &[message]);
    }
}

/// Sends SIGTERM once a line of stderr has this text.
fn terminate_after(child: &mut Child, text: &str) {
    signal_after(child, text, Signal::TERM);
}

fn signal_after(child: &mut Child, text: &str, signal: Signal) {
    let mut lines = BufReader::new(child.stderr.as_mut().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains(text)));
    kill_process(Pid::from_child(child), signal).unwrap();
}

/// The shell script in a recipe, which the key `next` follows.
fn script_of(recipe: &str, next: &str) -> String {
    let text = fs::read_to_string(format!("{EXAMPLES}/cluster/{recipe}")).unwrap();
    let (_, rest) = text.split_once("- |\n").unwrap();
    rest.split_once(next)
        .unwrap()
        .0
        .replace("/shards", "shards")
        // The tests search a built-in store instead.
        .replace(" --profile sibcheck.toml", "")
}

#[test]
fn the_recipes_write_reports_that_merge_even_after_an_eviction() {
    let folder = empty_folder("schedulers-recipes");
    let search = "--store faulty:last-writer-wins --seed 1 --jobs 1";
    let first = format!("{search} --first");

    let task = slurm(2, [1, 20, 1, 20]) + "SLURM_ARRAY_JOB_ID=.";
    with_variables(
        &folder,
        &task,
        &format!("sh '{EXAMPLES}/cluster/slurm.sh' {first}"),
    )
    .expect(1, &[]);
    let job = script_of("gitlab-ci.yml", "artifacts:").replace("--for 30m", &first);
    with_variables(&folder, "CI_NODE_INDEX=3 CI_NODE_TOTAL=20", &job).expect(1, &[]);

    let script =
        script_of("kubernetes.yaml", "volumeMounts:").replace("30m", &format!("5m {search}"));
    // Without a command after the script, Bash would use `exec` by itself.
    let mut pod = shell(
        &folder,
        &format!("{UNSET}; export JOB_COMPLETION_INDEX=0\n{script}\nexit"),
    );
    let mut pod = pod.stderr(Stdio::piped()).spawn().unwrap();
    terminate_after(&mut pod, "VIOLATED");
    CommandOutput::new(pod.wait_with_output().unwrap()).expect(1, &["report written"]);

    let [merge, _] = crate::support::recipes::recipes();
    run_script(&folder, &merge.replace("/shards", "shards")).expect(
        1,
        &[
            "shard 1/20 was interrupted",
            "no result: 4/20, 5/20",
            "(3 found): merged/",
        ],
    );
    run_line(&folder, "replay merged").expect(1, &["Dropped sibling"]);
}

/// `timeout` signals its command, and then the command's process group.
#[test]
fn a_duplicate_of_sigterm_loses_no_report() {
    // The full pipe keeps the process alive until its report is read.
    let script = "head -c 65536 /dev/zero; exec sibcheck fuzz --store faulty:last-writer-wins --seed 1 --for 5m";
    let mut command = shell(&empty_folder("schedulers-duplicate"), script);
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    terminate_after(&mut child, "VIOLATED");
    terminate_after(&mut child, "stopping");
    thread::sleep(Duration::from_millis(200));
    CommandOutput::new(child.wait_with_output().unwrap()).expect(1, &["interrupted by SIGTERM"]);
}

/// Slurm signals every process of a job, so a node can die before sibcheck has its own signal.
#[test]
fn a_node_that_dies_with_the_job_is_no_finding() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("schedulers-death");
    // It closes stdout first, so that sibcheck notices the death before the signal.
    let node = r#"
import json, os, signal, sys, time
for count, line in enumerate(sys.stdin):
    message = json.loads(line)
    body = message["body"]
    if count == 250:
        os.close(1)
        time.sleep(0.02)
        for pid in int(sys.argv[1]), os.getpid():
            os.kill(pid, signal.SIGTERM)
    body.update(type=body["type"] + "_ok", in_reply_to=body["msg_id"])
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;
    fs::write(folder.join("node.py"), node).unwrap();
    let check = "exec sibcheck check --bin \"python3 node.py $$\" --dialect echo --time lockstep \
                 --seed 1 --runs 1 --ops 300";
    run_script(&folder, check).expect(143, &["program: UNKNOWN"]);
}

#[test]
fn a_hang_up_ends_a_search_with_its_report_unless_it_is_ignored() {
    let search = "sibcheck fuzz --store faulty:last-writer-wins --seed 1 --for 5m";
    for (start, last) in [("env --default-signal=HUP", "SIGHUP"), ("nohup", "SIGTERM")] {
        let mut command = shell(
            &empty_folder("schedulers-hang-up"),
            &format!("exec {start} {search}"),
        );
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        signal_after(&mut child, "VIOLATED", Signal::HUP);
        if last == "SIGTERM" {
            kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
        }
        let output = CommandOutput::new(child.wait_with_output().unwrap());
        output.expect(1, &[&format!("interrupted by {last}")]);
    }
}
