//! What the tracer knows of a server's threads agrees with `/proc` and with Linux, and its log repeats.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::PathBuf};

use crate::support::{compiled, empty_folder, namespaces, run_script};

const CHECK: &str = "sibcheck check --network namespaces --time virtual --dialect echo --faults none --leave-out all \
    --seed 1 --runs 1 --ops 2 --shrink-for 0s";

fn build(name: &str) -> Option<PathBuf> {
    namespaces::cluster()?;
    let folder = empty_folder(&format!("tracer-{name}"));
    let source = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/nodes/wakeups.c"
    );
    let node = folder.join("node");
    compiled(
        "cc",
        &[
            source,
            "-Wall",
            "-Wextra",
            "-Werror",
            "-pthread",
            "-o",
            node.to_str().unwrap(),
        ],
    )
    .then_some(folder)
}

#[test]
fn threads_wake_as_on_linux_and_the_oracle_agrees() {
    let Some(folder) = build("wakeups") else {
        return;
    };
    let init = r#"{"src":"c0","dest":"n1","body":{"type":"init","msg_id":1}}"#;
    run_script(&folder, &format!("./node <<<'{init}'")).expect(0, &["init_ok"]);
    for oracle in ["", "1"] {
        run_script(
            &folder,
            &format!("SIBCHECK_TRACER_ORACLE={oracle} {CHECK} --nodes 1 --bin ./node"),
        )
        .expect(0, &["VALID"]);
    }
}

#[test]
fn the_oracle_reports_a_wakeup_from_outside() {
    let Some(folder) = build("oracle") else {
        return;
    };
    let check = format!(
        r#"SIBCHECK_TRACER_ORACLE=1 {CHECK} --nodes 2 --writable . --bin "./node '$PWD/fifo'""#
    );
    run_script(&folder, &check).expect(5, &["missed a wake-up"]);
}

#[test]
fn one_plan_gives_one_log() {
    let Some(folder) = build("log") else { return };
    let check = |logs| {
        run_script(
            &folder,
            &format!("SIBCHECK_TRACER_LOG={logs} {CHECK} --nodes 1 --bin ./node"),
        )
    };
    let [first, second] = ["a", "a-longer-path"].map(|logs| {
        check(logs).expect(0, &["VALID"]);
        // The random run, the one with bursts, and two idle periods.
        assert_eq!(fs::read_dir(folder.join(logs)).unwrap().count(), 4);
        fs::read_to_string(folder.join(logs).join("run-1/n1.log")).unwrap()
    });
    assert_eq!(first, second);
    // The launcher only waits for the program, until the log has ended.
    assert!(!first.contains("#1 gets signal 17"));
    for decision in [
        "#3 runs",
        "#3 futex: may block",
        "#2 futex: return 2",
        "#2 is due",
        "gets signal 10",
    ] {
        assert!(first.contains(decision), "{decision}");
    }
    check("node/logs").expect(5, &["node/logs", "set SIBCHECK_TRACER_LOG"]);
}
