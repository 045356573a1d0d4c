//! A node gets virtual time, unless it does not work there.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{io, net::TcpListener, thread};

use crate::support::{TEST_NODES, empty_folder, have, run_line};

fn echo_server() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || io::copy(&mut &stream, &mut &stream));
        }
    });
    port
}

#[test]
fn only_a_node_that_depends_on_its_surroundings_runs_in_lockstep() {
    if !have("python3") {
        return;
    }
    let calls_server = format!("CallsServer {}", echo_server());
    for (node, options, time) in [
        ("Memory", "--nodes 1", "virtual"),
        ("Memory", "--nodes 1 --period 500ms", "virtual"),
        ("CallsOwnThread", "--nodes 1", "virtual"),
        (&calls_server, "--nodes 1", "lockstep"),
        ("SharesFiles", "--nodes 3", "lockstep"),
        ("RefusesTracer", "--nodes 1", "lockstep"),
    ] {
        let check = format!(
            "check --bin 'python3 -SB {TEST_NODES}/surroundings.py {node}' {options} --dialect lin-kv \
             --leave-out all,cas --faults none --seed 1 --runs 2 --ops 30"
        );
        run_line(&empty_folder("default-time"), &check).expect(0, &[&format!("--time {time}")]);
    }
}
