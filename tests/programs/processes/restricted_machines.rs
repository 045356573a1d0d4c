//! Tests machines that refuse something: a container's seccomp profile, no ptrace at all, too few descriptors.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::process::Command;

use crate::support::{CommandOutput, empty_folder, have, path};

const GOSSIP: &str =
    r#"--bin "python3 '$ROOT/tests/fixtures/nodes/gossip_store.py' --gossip 0.25" --dialect vc"#;
const BROADCAST: &str = r#"--bin "python3 '$ROOT/examples/nodes/python/broadcast.py'" --dialect broadcast --limits median=1s"#;
const ECHO: &str = r#"--bin "python3 '$ROOT/examples/nodes/python/echo.py'" --dialect echo"#;
const CONTAINER: &str = r#"python3 "$ROOT/tests/fixtures/container.py""#;

fn check_under(test: &str, prefix: &str, options: &str) -> CommandOutput {
    let line = format!(
        r#"{prefix} "$0" check {options} --nodes 3 --seed 1 --runs 1 --ops 20 --faults none --leave-out all --verbose"#
    );
    let mut shell = Command::new("sh");
    shell
        .args(["-c", &line, env!("CARGO_BIN_EXE_sibcheck")])
        .env("PATH", path())
        .env("ROOT", env!("CARGO_MANIFEST_DIR"));
    CommandOutput::capture(shell.current_dir(empty_folder(test)))
}

#[test]
fn a_container_has_virtual_time() {
    if have("python3") {
        check_under("machine-container", CONTAINER, GOSSIP)
            .expect(0, &["time virtual; timers fire about every 250ms"]);
    }
}

#[test]
fn every_format_warns_of_random_addresses() {
    if !have("python3") {
        return;
    }
    let root = env!("CARGO_MANIFEST_DIR");
    let bin =
        format!("python3 '{root}/examples/nodes/python/gossip_store.py' --send-once --spread 0");
    for format in ["human", "json", "junit", "html", "markdown", "github"] {
        let options = format!("{ECHO} --time virtual --format {format}");
        check_under("machine-addresses", CONTAINER, &options).expect(0, &["personality(0x40000)"]);
        let mut replay = Command::new("python3");
        replay
            .args([
                "tests/fixtures/container.py",
                env!("CARGO_BIN_EXE_sibcheck"),
                "replay",
            ])
            .args([
                "examples/plans/lost-gossip.json",
                "--bin",
                &bin,
                "--format",
                format,
            ]);
        CommandOutput::capture(replay.env("PATH", path()).current_dir(root))
            .expect(1, &["personality(0x40000)"]);
    }
}

#[test]
fn without_ptrace_timers_run_in_real_time() {
    if !have("python3") {
        return;
    }
    let check = |options: &str| {
        check_under(
            "machine-no-ptrace",
            &format!("{CONTAINER} --without-ptrace"),
            options,
        )
    };
    let why = "it needs ptrace and seccomp";
    check(GOSSIP).expect(0, &["chose --time real", "Operation not permitted", why]);
    check(ECHO).expect(0, &["chose --time lockstep"]);
    check(&format!("{GOSSIP} --time virtual")).expect(5, &[why]);
    check(&format!("{BROADCAST} --time lockstep")).expect(3, &["latency limits"]);
}

#[test]
fn a_lack_of_descriptors_is_not_blamed_on_the_node() {
    check_under(
        "machine-descriptors",
        "ulimit -n 16;",
        r#"--bin "'$0' node --store dotted""#,
    )
    .expect(5, &["Too many open files"]);
}

#[test]
fn each_node_may_use_the_descriptors_of_its_own_limit() {
    if have("python3") {
        let node = r#"--bin "python3 '$ROOT/tests/fixtures/nodes/demanding.py' timers 200" --dialect echo --time virtual"#;
        check_under("machine-soft-limit", "ulimit -Sn 200;", node).expect(0, &[]);
        check_under("machine-hard-limit", "ulimit -n 200;", node)
            .expect(5, &["sibcheck ran out of file descriptors"]);
    }
}
