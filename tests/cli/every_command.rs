//! One short, real check for each command that starts programs or servers. `tests/programs/` has the thorough tests, and
//! `manual/tutorials.rs` follows the README, which checks a program and a library, and keeps and replays a failure.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use crate::support::{CommandOutput, bin_flag, empty_folder, have, namespaces, run_line};

const ONE_RUN: &str = "--seed 1 --runs 1 --ops 30 --faults none --leave-out all --shrink-for 0s";

fn run_on_example(command: &str, example: &str) -> CommandOutput {
    let name = command.split(' ').next().unwrap_or_default();
    let folder = empty_folder(&format!("every-command-{name}"));
    let bin = bin_flag(&format!("examples/nodes/python/{example}"), "");
    run_line(&folder, &format!("{command} {bin}"))
}

#[test]
fn conform_tells_a_correct_store_from_a_lossy_one() {
    if have("python3") {
        run_on_example("conform --dialect vc", "vc_store.py").expect(0, &[]);
        run_on_example("conform --dialect vc", "vc_store_lossy.py").expect(1, &[]);
    }
}

#[test]
fn fuzz_tells_a_correct_store_from_a_lossy_one() {
    if have("python3") {
        let fuzz = format!("fuzz --dialect vc --nodes 1 --first {ONE_RUN}");
        run_on_example(&fuzz, "vc_store.py").expect(0, &["VALID"]);
        run_on_example(&fuzz, "vc_store_lossy.py").expect(1, &["VIOLATED"]);
    }
}

#[test]
fn test_takes_the_options_of_maelstrom() {
    if have("python3") {
        let test = "test -w echo --node-count 1 --time-limit 2 --seed 1";
        run_on_example(test, "echo.py").expect(0, &["VALID"]);
    }
}

#[test]
fn init_writes_a_profile_that_check_uses() {
    if have("python3") {
        let folder = empty_folder("every-command-init");
        let bin = bin_flag("examples/nodes/python/vc_store_lossy.py", "");
        run_line(&folder, &format!("init {bin} --dialect vc --nodes 1")).expect(0, &[]);
        run_line(&folder, &format!("check {ONE_RUN}")).expect(1, &["VIOLATED"]);
    }
}

#[test]
fn a_stale_read_of_a_server_is_found() {
    if namespaces::cluster().is_some() && have("python3") {
        let folder = empty_folder("every-command-server");
        let check = |arguments| {
            let bin = bin_flag("tests/fixtures/nodes/tcp_store.py", arguments);
            let server = "--network namespaces --time virtual --dialect lin-kv --nodes 2";
            run_line(&folder, &format!("check {bin} {server} {ONE_RUN}"))
        };
        check("").expect(0, &["VALID"]);
        check("--local-reads").expect(1, &["Stale read"]);
    }
}
