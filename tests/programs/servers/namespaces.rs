//! Tests of `--network namespaces`. All traffic stays between the namespaces that a test has made.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value as Json;
use sibcheck_process::{Launch, Namespaces};

use crate::support::{
    code, empty_folder, have, namespaces::cluster, python, sibcheck_as_given, stderr, stdout,
};

const SIBCHECK: &str = env!("CARGO_BIN_EXE_sibcheck");
const STORE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/nodes/tcp_store.py"
);

fn at_node(cluster: &Namespaces, node: usize, argv: &[&str]) -> Command {
    let launch = Launch {
        argv: argv.iter().map(|word| (*word).to_owned()).collect(),
        folder: PathBuf::new(),
        variables: &[],
        stderr_file: PathBuf::new(),
        name: String::new(),
        guard: None,
        confinement: None,
        interrupt: sibcheck_base::interrupt::Interrupt::default(),
        tracing: None,
    };
    let argv = cluster.wrap(node, launch).unwrap().argv;
    let mut command = Command::new(&argv[0]);
    command
        .args(&argv[1..])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    command
}

fn check_in_namespaces(folder: &Path, flags: &[&str], options: &str) -> Command {
    let program = shell_words::join(python(STORE, flags));
    let words = [
        "check",
        "--network",
        "namespaces",
        "--seed",
        "1",
        "--bin",
        &program,
    ];
    let mut command = sibcheck_as_given(folder, &words);
    command.args(options.split_whitespace());
    command
}

fn report(output: &Output) -> Json {
    serde_json::from_slice::<Json>(&output.stdout).unwrap()["stores"][0].take()
}

/// The pids of the processes whose working directory is below a folder.
fn processes_in(folder: &Path) -> Vec<i32> {
    let entries = fs::read_dir("/proc").unwrap().flatten();
    let inside = entries.filter(|entry| {
        fs::read_link(entry.path().join("cwd")).is_ok_and(|cwd| cwd.starts_with(folder))
    });
    inside
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect()
}

fn proc_file(pid: i32, name: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/{name}")).unwrap_or_default()
}

#[track_caller]
fn eventually(mut holds: impl FnMut() -> bool) {
    let held = (0..3_000).any(|_| {
        thread::sleep(Duration::from_millis(20));
        holds()
    });
    assert!(held, "not within a minute");
}

#[test]
fn a_node_has_routes_to_its_peers_only_and_cannot_add_any() {
    let Some(mut cluster) = cluster() else { return };
    cluster.set_cut(1, 2, true).unwrap();
    let run = |script| {
        stdout(
            &at_node(&cluster, 1, &["sh", "-c", script])
                .output()
                .unwrap(),
        )
    };
    let routes = run("cat /proc/net/route");
    let rows = routes
        .lines()
        .skip(1)
        .map(|row| row.split_whitespace().collect::<Vec<_>>());
    let routes: Vec<_> = rows
        .map(|row| [row[0], row[1], row[2], row[7]].join(" "))
        .collect();
    let hex = |last| format!("{:08X}", u32::from_ne_bytes([10, 77, 0, last]));
    let expected = [
        format!("peer1 {} 00000000 FFFFFFFF", hex(1)),
        format!("peer3 {} {} FFFFFFFF", hex(3), hex(254)),
    ];
    assert_eq!(routes, expected);
    let ipv6 = run("cat /proc/net/if_inet6");
    assert!(ipv6.lines().all(|row| row.ends_with(" lo")), "{ipv6}");
    assert!(run("cat /proc/self/status").contains("CapPrm:\t0000000000000000"));
    assert_eq!(
        run("echo $SIBCHECK_ADDRESS $SIBCHECK_ADDRESSES"),
        "10.77.0.2 n1=10.77.0.1,n2=10.77.0.2,n3=10.77.0.3\n"
    );
}

#[test]
fn a_cut_drops_packets_in_one_direction_and_counts_them() {
    const PEER: &str = "
import socket, sys
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(('', 7000))
print('ready', flush=True)
for line in sys.stdin:
    if line == 'receive\\n':
        print(udp.recv(99).decode(), flush=True)
    else:
        udp.sendto(line.strip().encode(), (sys.argv[1], 7000))
        print('sent', flush=True)";
    let Some(mut cluster) = cluster().filter(|_| have("python3")) else {
        return;
    };
    let mut peers = [(0, "10.77.0.2"), (1, "10.77.0.1")].map(|(node, other)| {
        let mut peer = at_node(&cluster, node, &["python3", "-c", PEER, other])
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(peer.stdout.take().unwrap()).lines();
        assert_eq!(lines.next().unwrap().unwrap(), "ready");
        (peer, lines)
    });
    let mut tell = |node: usize, line: &str| {
        let (peer, lines) = &mut peers[node];
        writeln!(peer.stdin.as_mut().unwrap(), "{line}").unwrap();
        lines.next().unwrap().unwrap()
    };
    cluster.set_cut(0, 1, true).unwrap();
    assert_eq!(tell(0, "lost"), "sent");
    tell(1, "reverse");
    assert_eq!(tell(0, "receive"), "reverse");
    cluster.set_cut(0, 1, false).unwrap();
    tell(0, "healed");
    assert_eq!(tell(1, "receive"), "healed");
    assert_eq!(cluster.packets_sent().unwrap(), [0, 2, 0, 1, 0, 0, 0, 0, 0]);
    for (mut peer, _) in peers {
        peer.wait().unwrap();
    }
}

#[test]
fn pauses_and_kills_reach_the_daemons_of_one_node() {
    let Some(mut cluster) = cluster().filter(|_| have("setsid")) else {
        return;
    };
    let folders = ["namespaces-hit", "namespaces-spared"].map(empty_folder);
    for (node, folder) in folders.iter().enumerate() {
        let mut daemon = at_node(&cluster, node, &["sh", "-c", "setsid env -i sleep 600 &"]);
        assert!(daemon.current_dir(folder).status().unwrap().success());
    }
    let stopped = |node: usize| -> Vec<bool> {
        let pids = processes_in(&folders[node]).into_iter();
        pids.map(|pid| proc_file(pid, "status").contains("State:\tT"))
            .collect()
    };
    cluster.set_paused(0, true).unwrap();
    eventually(|| stopped(0) == [true]);
    assert_eq!(stopped(1), [false]);
    cluster.set_paused(0, false).unwrap();
    eventually(|| stopped(0) == [false]);
    cluster.kill(0).unwrap();
    assert_eq!((stopped(0), stopped(1)), (vec![], vec![false]));
    drop(cluster);
    eventually(|| stopped(1).is_empty());
}

#[test]
fn a_correct_store_passes_faults_that_reach_its_sockets() {
    if cluster().is_none() || !have("python3") {
        return;
    }
    let options = "--faults partition,pause,stop,crash --all-faults-at-once --runs 1 --ops 200 --recovery 400ms --format json";
    let folder = empty_folder("namespaces-correct");
    let output = check_in_namespaces(&folder, &[], options).output().unwrap();
    assert_eq!(code(&output), 0, "{}{}", stdout(&output), stderr(&output));
    assert_eq!(report(&output)["program"]["dialect"], "lin-kv");
    assert!(processes_in(&folder).is_empty());
}

#[test]
fn a_stale_read_is_caught_and_its_plan_replays_in_namespaces() {
    if cluster().is_none() || !have("python3") {
        return;
    }
    let folder = empty_folder("namespaces-stale");
    let options =
        "--dialect lin-kv --all-faults-at-once --runs 3 --ops 200 --recovery 400ms --shrink-for 0s";
    let output = check_in_namespaces(&folder, &["--local-reads"], options)
        .output()
        .unwrap();
    assert_eq!(code(&output), 1, "{}{}", stdout(&output), stderr(&output));
    let saved = crate::support::results_in(folder.join("sibcheck-results"))
        .unwrap()
        .next();
    let plan = saved.unwrap().unwrap().path().join("plan.json");
    let replay = |options: &[&str]| {
        let program = shell_words::join(python(STORE, &["--local-reads"]));
        sibcheck_as_given(&folder, &["replay", "--bin", &program])
            .arg(&plan)
            .args(options)
            .output()
            .unwrap()
    };
    assert_eq!(code(&replay(&[])), 1);
    let simulated = replay(&["--network", "simulated"]);
    assert_eq!(code(&simulated), 4);
    assert!(stderr(&simulated).contains("add --network namespaces"));
}

#[test]
fn nothing_is_left_after_a_signal() {
    if cluster().is_none() || !have("python3") {
        return;
    }
    let send = |pid, signal| kill_process(Pid::from_raw(pid).unwrap(), signal);
    // The last case is `pkill -9 sibcheck`.
    for (signal, hits_helpers) in [
        (Signal::INT, false),
        (Signal::KILL, false),
        (Signal::KILL, true),
    ] {
        let folder = empty_folder("namespaces-signal");
        let mut command = check_in_namespaces(
            &folder,
            &[],
            "--dialect lin-kv --time real --all-faults-at-once --for 10m",
        );
        let mut run: Child = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let named = |word: &str| {
            let mut pids = processes_in(&folder);
            pids.retain(|pid| proc_file(*pid, "cmdline").contains(word));
            pids
        };
        eventually(|| named("--serve").len() == 3);
        let helpers = named(sibcheck_process::NAMESPACE_COMMAND);
        send(run.id().cast_signed(), signal).unwrap();
        if hits_helpers {
            for helper in helpers {
                let _ = send(helper, signal);
            }
        }
        run.wait().unwrap();
        eventually(|| processes_in(&folder).is_empty());
        let results = folder.join("sibcheck-results");
        if signal == Signal::KILL {
            // Each later check of a program does this.
            drop(sibcheck_base::temporary::Temporary::for_nodes(&results).unwrap());
        }
        let entries = crate::support::results_in(results).into_iter().flatten();
        let mut left: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
        // On a busy machine the signal finds nodes that have been starting for long, and their logs are saved.
        left.retain(|name| name != "not-ready");
        assert!(left.is_empty(), "{signal:?}: {left:?}");
    }
}

#[test]
fn without_user_namespaces_the_error_explains_how_to_allow_them() {
    if cluster().is_none() || !have("unshare") {
        return;
    }
    // A user without a mapping may not create any.
    let output = Command::new("unshare")
        .args([
            "--user",
            SIBCHECK,
            "check",
            "--network",
            "namespaces",
            "--bin",
            "cat",
        ])
        .current_dir(empty_folder("namespaces-off"))
        .output()
        .unwrap();
    assert_eq!(code(&output), 5);
    assert!(
        stderr(&output).contains("user.max_user_namespaces"),
        "{}",
        stderr(&output)
    );
}

#[test]
fn options_of_the_simulated_network_are_refused() {
    let folder = empty_folder("namespaces-options");
    for (options, word) in [
        ("--bin cat --time real --faults loss", "partition, pause"),
        ("--bin cat --time lockstep", "leave --time lockstep out"),
        ("--bin cat --time real --latency 5ms", "leave --latency out"),
        ("--bin cat --nodes 17", "16 nodes"),
        ("--store raft", "--store"),
    ] {
        let mut command = sibcheck_as_given(&folder, &["check", "--network", "namespaces"]);
        let output = command.args(options.split(' ')).output().unwrap();
        assert_eq!(code(&output), 2, "{options}");
        assert!(stderr(&output).contains(word), "{}", stderr(&output));
    }
}
