//! Tests of `--network namespaces --time virtual`. All traffic stays between the namespaces that a test has made.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use sibcheck_simulator::plans::{Plan, Time};

use crate::support::{
    CommandOutput, TEST_NODES, bin_flag, empty_folder, have, namespaces, run_line, search,
};

const VIRTUAL: &str = "check --network namespaces --time virtual --all-faults-at-once";

fn server_folder(name: &str) -> Option<PathBuf> {
    (namespaces::cluster().is_some() && have("python3"))
        .then(|| empty_folder(&format!("sockets-{name}")))
}

fn case(folder: &Path, name: &str, options: &str) -> CommandOutput {
    let node = bin_flag("tests/fixtures/nodes/socket_cases.py", name);
    run_line(
        folder,
        &format!(
            "check --network namespaces {node} --dialect echo --nodes 2 --seed 1 --runs 1 --shrink-for 0s {options}"
        ),
    )
}

const ONCE: &str = "--time virtual --faults none --ops 1";

#[test]
fn sockets_behave_as_on_a_real_network() {
    let Some(folder) = server_folder("semantics") else {
        return;
    };
    case(&folder, "semantics", ONCE).expect(0, &["VALID"]);
}

#[test]
fn streams_survive_all_faults_and_one_seed_gives_one_trace() {
    let Some(folder) = server_folder("faults") else {
        return;
    };
    let faults = "partition,reorder,duplicate,loss,pause,stop,crash,power-loss,clock";
    let [first, second] = ["a", "a-longer-path"].map(|results| {
        let options = format!("--time virtual --faults {faults} --all-faults-at-once --ops 200 --save-first --results {results}");
        case(&folder, "faults", &options).expect(0, &["VALID"]);
        fs::read_to_string(folder.join(results).join("program-seed-1/trace.jsonl")).unwrap()
    });
    assert_eq!(
        first
            .lines()
            .zip(second.lines())
            .find(|(one, other)| one != other),
        None
    );
    assert_eq!(first.len(), second.len());
    for word in [
        "cut",
        "by-chance",
        "again",
        "late",
        "at-dead-node",
        "refuse",
    ] {
        assert!(first.contains(&format!("\"{word}\"")), "{word}");
    }
}

#[test]
fn a_server_reaches_its_peers_while_it_shuts_down() {
    let Some(folder) = server_folder("farewell") else {
        return;
    };
    let output = case(
        &folder,
        "farewell",
        "--time virtual --faults stop --all-faults-at-once --ops 30 --save-first",
    )
    .expect(0, &[]);
    assert!(!output.stdout.contains("tolerated"), "{}", output.stdout);
    let trace =
        fs::read_to_string(folder.join("sibcheck-results/program-seed-1/trace.jsonl")).unwrap();
    assert!(
        trace
            .lines()
            .any(|line| line.contains("delivered") && line.contains("farewell to n"))
    );
}

#[test]
fn peers_are_found_on_localhost_and_by_name_in_both_times() {
    let Some(folder) = server_folder("localhost") else {
        return;
    };
    for time in ["real", "virtual"] {
        let options = format!(
            "--time {time} --faults none --ops 4 --node-names db-1 --localhost-ports 7001,7002 --save-first --results {time}"
        );
        case(&folder, "localhost", &options).expect(0, &["--localhost-ports 7001,7002"]);
    }
    let node = bin_flag("tests/fixtures/nodes/socket_cases.py", "localhost");
    run_line(
        &folder,
        &format!("replay {node} virtual/program-seed-1/plan.json"),
    )
    .expect(0, &[]);
    case(&folder, "localhost", "--localhost-ports 1,2,3").expect(2, &["3 ports for 2 nodes"]);
    case(&folder, "localhost", "--localhost-ports 1,1").expect(2, &["different ports"]);
}

#[test]
fn the_report_says_where_an_unreachable_server_listens() {
    let Some(folder) = server_folder("unreachable") else {
        return;
    };
    case(&folder, "unreachable", ONCE).expect(
        4,
        &["cannot reach it at 10.77.0.", "listens on 127.0.0.1:7000"],
    );
    case(&folder, "unready", &format!("{ONCE} --startup-timeout 3s"))
        .expect(4, &["listens on 127.0.0.1:7000"]);
}

#[test]
fn a_runtime_that_needs_real_time_is_no_finding() {
    let Some(folder) = server_folder("untraceable") else {
        return;
    };
    case(&folder, "untraceable", ONCE).expect(5, &["--time real", "refuses a tracer"]);
    case(
        &folder,
        "untraceable_later",
        "--time virtual --faults reorder --all-faults-at-once --ops 1",
    )
    .expect(5, &["--time real"]);
    let node = bin_flag("tests/fixtures/nodes/socket_cases.py", "untraceable");
    run_line(
        &folder,
        &format!("init --network namespaces --nodes 2 --dialect echo {node}"),
    )
    .expect(0, &["time = \"real\""]);
}

#[test]
fn a_stale_read_shrinks_and_replays_in_virtual_time() {
    let Some(folder) = server_folder("stale") else {
        return;
    };
    let store = bin_flag("tests/fixtures/nodes/tcp_store.py", "--local-reads");
    let options =
        "--dialect lin-kv --nodes 2 --seed 1 --runs 1 --ops 30 --faults none --shrink-for 10m";
    run_line(&folder, &format!("{VIRTUAL} {store} {options}")).expect(1, &["Stale read"]);
    let plan = "sibcheck-results/program-seed-1/plan.json";
    let saved = Plan::read(&fs::read_to_string(folder.join(plan)).unwrap()).unwrap();
    assert!(saved.time == Time::Virtual && saved.operations() <= 4);
    run_line(&folder, &format!("replay {store} {plan}")).expect(1, &["Stale read"]);
}

#[test]
fn the_shim_of_init_passes_clocks() {
    let Some(folder) = server_folder("clocks") else {
        return;
    };
    fs::write(
        folder.join("server.py"),
        include_str!("../../fixtures/nodes/clock_server.py"),
    )
    .unwrap();
    run_line(&folder, "init --shim store.py").expect(0, &[]);
    let check = |flags: &str| {
        let options = "--dialect store.toml --nodes 1 --seed 1 --runs 1 --ops 20 --faults none --shrink-for 0s --verbose";
        run_line(
            &folder,
            &format!(
                "check --network namespaces --time virtual --bin 'python3 store.py {flags}' {options}"
            ),
        )
    };
    // Beside opaque contexts, of which all are null.
    let output = check("--stuck").expect(1, &["VIOLATED (clock"]);
    assert!(
        !output.unwrapped().contains("null for an empty"),
        "{output:?}"
    );
    let mut dialect = fs::read_to_string(folder.join("store.toml")).unwrap();
    for part in [
        "clocks = \"opaque\"",
        "context = \"/context\"",
        ", context = \"${context}\"",
    ] {
        dialect = dialect.replace(part, "");
    }
    fs::write(folder.join("store.toml"), dialect).unwrap();
    let output = check("").expect(0, &["VALID"]);
    assert!(
        !output.unwrapped().contains("null for an empty"),
        "{output:?}"
    );
    check("--stuck").expect(1, &["VIOLATED (clock"]);
}

#[test]
fn the_shim_of_init_checks_a_store_with_slow_anti_entropy() {
    let Some(folder) = server_folder("init") else {
        return;
    };
    fs::copy(
        format!("{TEST_NODES}/gossip_server.py"),
        folder.join("server.py"),
    )
    .unwrap();
    let next = "init --network namespaces --bin 'python3 store.py' --dialect store.toml";
    run_line(&folder, "init --shim store.py").expect(0, &[next]);
    run_line(&folder, "init --shim store.py").expect(2, &["--force"]);
    run_line(&folder, "init --shim shim.py").expect(2, &["store_shim.py"]);
    run_line(&folder, &format!("{next} --nodes 2")).expect(0, &["time = \"virtual\""]);
    let check = "check --seed 1 --runs 1 --ops 60 --faults none --shrink-for 0s";
    run_line(&folder, check).expect(0, &["VALID"]);
    run_line(
        &folder,
        &format!("{check} --bin 'python3 store.py --never-sync'"),
    )
    .expect(1, &["Dropped sibling"]);
}

#[test]
fn an_upgrade_is_an_action_of_the_shim_for_registers() {
    let Some(folder) = server_folder("upgrade") else {
        return;
    };
    fs::write(
        folder.join("server.py"),
        include_str!("../../fixtures/nodes/register_server.py"),
    )
    .unwrap();
    run_line(&folder, "init --shim store.py --dialect lin-kv").expect(0, &["--dialect lin-kv"]);
    let guide = include_str!("../../../docs/guide/disks.md");
    let action = guide
        .split("def action_upgrade")
        .nth(1)
        .unwrap()
        .split("```")
        .next()
        .unwrap();
    let shim = fs::read_to_string(folder.join("store.py"))
        .unwrap()
        .replace(
            "*sys.argv[1:]",
            "*sys.argv[1:], '--version-2' if Path('upgraded').exists() else ''",
        )
        .replace(
            "    def ready",
            &format!(
                "    def action_upgrade{}\n    def ready",
                action.replace("\n ", "\n     ")
            ),
        );
    fs::write(folder.join("store.py"), shim).unwrap();
    let check = |flag: &str| {
        let options = "--dialect lin-kv --nodes 1 --seed 1 --runs 1 --ops 20 --leave-out all --faults actions --shrink-for 0s";
        run_line(
            &folder,
            &format!(
                "check --network namespaces --time virtual --bin 'python3 store.py {flag}' {options}"
            ),
        )
    };
    check("--migrate").expect(0, &["faults actions"]);
    check("").expect(1, &["was asked for the action upgrade"]);
}

#[test]
#[ignore = "long; quick: streams_survive_all_faults_and_one_seed_gives_one_trace"]
fn etcd_survives_all_faults() {
    let Some(folder) = server_folder("etcd") else {
        return;
    };
    if !have("etcd") {
        return;
    }
    let etcd = bin_flag("examples/servers/etcd.py", "");
    // Fewer runs may leave a fault without any effect.
    let seed = search::seed();
    let runs = search::size(200).max(8);
    let faults = "partition,reorder,loss,pause,stop,crash,power-loss,clock";
    let options = format!("--dialect lin-kv --faults {faults} --seed {seed} --runs {runs}");
    run_line(&folder, &format!("{VIRTUAL} {etcd} {options}")).expect(0, &["VALID"]);
}

#[test]
#[ignore = "long; quick: a_pattern_passes_only_if_it_was_tested"]
fn etcd_logs_one_leader_in_each_term() {
    let Some(folder) = server_folder("etcd-logs") else {
        return;
    };
    if !have("etcd") {
        return;
    }
    let seed = search::seed();
    let runs = search::size(50).max(8);
    let options = format!("--all-faults-at-once --seed {seed} --runs {runs}");
    let profile = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/profiles/etcd.toml");
    run_line(&folder, &format!("check --profile {profile} {options}")).expect(0, &["VALID"]);
}
