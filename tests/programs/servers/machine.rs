//! In virtual time, work takes time, and nodes and servers see a machine that behaves like Linux.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use sibcheck_campaign::Purpose;
use sibcheck_driver::{driver::Program, program_under_test::ProgramUnderTest};
use sibcheck_simulator::{
    plans::{Machine, Plan},
    simulation::{Fault, FaultKind, Nanos},
};

use crate::support::{
    ROOT, TEST_NODES, compiled, empty_folder, have, namespaces, run_script, search,
};

const CHECK: &str = "sibcheck check --seed 1 --shrink-for 0s --all-faults-at-once";
const NODE: &str = "--time virtual";
const SERVER: &str = "--time virtual --network namespaces";
const ECHO: &str = "--dialect echo --nodes 1 --faults none --ops 2 --runs 1";

fn machine_project(name: &str) -> Option<PathBuf> {
    if namespaces::cluster().is_none() || !have("python3") {
        return None;
    }
    let folder = empty_folder(&format!("machine-{name}"));
    fs::copy(format!("{TEST_NODES}/machine.py"), folder.join("node.py")).unwrap();
    Some(folder)
}

fn bin(arguments: &str) -> String {
    format!("--bin 'python3 -S node.py {arguments}'")
}

fn subject_for(folder: &Path, name: &str, plan: &Plan) -> ProgramUnderTest {
    let argv = [
        "python3",
        "-S",
        folder.join("node.py").to_str().unwrap(),
        name,
    ]
    .map(String::from);
    let mut program = Program::new(
        argv.into(),
        plan.program.clone().unwrap(),
        folder.join("nodes"),
    );
    program.guard = Some(env!("CARGO_BIN_EXE_sibcheck").into());
    ProgramUnderTest::for_replay(program, plan).unwrap()
}

fn saved(folder: &Path, results: &str, file: &str) -> String {
    run_script(folder, &format!("cat {results}/program-*/{file}"))
        .expect(0, &[])
        .stdout
}

#[test]
fn small_programs_agree_natively_as_nodes_and_as_servers() {
    let Some(folder) = machine_project("table") else {
        return;
    };
    let source = format!("{TEST_NODES}/machine.c");
    let node = folder.join("node");
    if !compiled(
        "cc",
        &[
            &source,
            "-Wall",
            "-Wextra",
            "-Werror",
            "-pthread",
            "-o",
            node.to_str().unwrap(),
        ],
    ) {
        return;
    }
    let init = r#"{"src":"c0","dest":"n1","body":{"type":"init","msg_id":1}}"#;
    for name in run_script(&folder, "./node")
        .expect(0, &["killed_peer"])
        .stdout
        .lines()
    {
        run_script(&folder, &format!("./node {name} <<<'{init}'")).expect(0, &["init_ok"]);
        for role in search::sample(2, [NODE, SERVER]) {
            let check = format!(
                "{CHECK} {role} --dialect echo --nodes 1 --faults none --ops 2 --runs 3 --bin './node {name}' --verbose"
            );
            let output = run_script(&folder, &format!("SIBCHECK_TRACER_ORACLE=1 {check}"))
                .expect(0, &["VALID", "--time virtual"]);
            assert!(
                !output.stdout.contains("not virtualized"),
                "{}",
                output.stdout
            );
        }
    }
}

fn only_the_broken_node_fails(name: &str, options: &str) {
    let Some(folder) = machine_project(name) else {
        return;
    };
    let check = format!("{CHECK} --dialect unique-ids --nodes 1 --ops 60 {options}");
    let broken = bin(&format!("{name} broken"));
    run_script(&folder, &format!("{check} {}", bin(name))).expect(0, &["VALID"]);
    run_script(&folder, &format!("{check} {broken}")).expect(1, &["Duplicate id"]);
    assert!(saved(&folder, "sibcheck-results", "plan.json").contains(r#""time": "virtual""#));
    run_script(
        &folder,
        &format!("sibcheck replay {broken} sibcheck-results/*/plan.json"),
    )
    .expect(1, &["Duplicate id"]);
}

#[test]
fn a_sync_does_not_cover_what_is_written_while_it_runs() {
    only_the_broken_node_fails("GroupCommit", "--faults power-loss --runs 40");
}

#[test]
fn requests_overlap_inside_a_server() {
    only_the_broken_node_fails("Counter", &format!("{SERVER} --faults none --runs 4"));
}

#[test]
fn msync_covers_only_its_pages() {
    only_the_broken_node_fails("Mapped", "--faults power-loss --runs 6");
}

#[test]
fn a_node_that_reads_the_wall_clock_gets_virtual_time() {
    only_the_broken_node_fails("Stamps", "--faults none --runs 2");
}

#[test]
fn what_the_first_start_has_written_survives_a_power_loss() {
    let Some(folder) = machine_project("configured") else {
        return;
    };
    for role in [NODE, SERVER] {
        let node = bin("Configured");
        let options = "--dialect echo --nodes 1 --ops 20 --runs 2 --faults power-loss";
        run_script(&folder, &format!("{CHECK} {role} {options} {node}")).expect(0, &["VALID"]);
    }
}

#[test]
fn a_crash_strikes_before_any_change_of_a_file() {
    let Some(folder) = machine_project("changes") else {
        return;
    };
    for role in search::sample(2, [NODE, SERVER]) {
        let check = format!(
            "{CHECK} {role} --dialect unique-ids --nodes 1 --ops 20 --runs 4 --faults crash"
        );
        run_script(&folder, &format!("{check} {}", bin("Publisher"))).expect(0, &["VALID"]);
        for call in search::sample(3, ["sendfile", "copy_file_range", "linkat"]) {
            let node = bin(&format!("Publisher broken {call}"));
            run_script(&folder, &format!("{check} {node}")).expect(1, &["Duplicate id"]);
        }
    }
}

#[test]
fn a_file_that_a_power_loss_brings_back_keeps_its_time() {
    only_the_broken_node_fails("Newest", "--faults power-loss --runs 6");
}

#[test]
fn opening_stderr_again_keeps_the_log() {
    let Some(folder) = machine_project("stderr") else {
        return;
    };
    fs::write(
        folder.join("logs"),
        "echo first >&2; echo second >/dev/stderr; echo third >&2",
    )
    .unwrap();
    for role in [NODE, SERVER] {
        let node = bin("Command sh logs");
        run_script(
            &folder,
            &format!("rm -rf out; {CHECK} {role} {ECHO} {node} --save-first --results out"),
        )
        .expect(0, &[]);
        assert_eq!(saved(&folder, "out", "*.stderr"), "first\nsecond\nthird\n");
    }
}

#[test]
fn the_thread_that_starts_the_server_of_a_shim_lives_on() {
    let Some(folder) = machine_project("embedded") else {
        return;
    };
    let shim = "import shim, threading
class Store(shim.Shim):
    def start(self): self.owner = threading.current_thread()
    def ready(self): return True
    def on_echo(self, body): return {'echo': self.owner.is_alive() and body['echo']}
Store().run()";
    fs::write(folder.join("store.py"), shim).unwrap();
    let check = format!("{CHECK} {SERVER} {ECHO} --bin 'python3 store.py'");
    run_script(
        &folder,
        &format!("sibcheck init --shim unused.py && {check}"),
    )
    .expect(0, &["VALID"]);
}

#[test]
fn an_interrupted_keep_leaves_no_temporary_folder() {
    let Some(folder) = machine_project("keep") else {
        return;
    };
    fs::write(
        folder.join("interrupt"),
        "kill -TERM $(cat $(dirname $0)/pid); sleep 1",
    )
    .unwrap();
    let script = format!(
        "{CHECK} {NODE} {ECHO} {} --save-first --results out && mkdir tmp && export TMPDIR=$PWD/tmp &&
        echo $$ >pid && exec sibcheck keep out/*/plan.json {}",
        bin("Command true"),
        bin("Command sh interrupt"),
    );
    run_script(&folder, &script).expect(143, &[]);
    assert_eq!(fs::read_dir(folder.join("tmp")).unwrap().count(), 0);
}

#[test]
fn a_generator_that_is_seeded_from_the_clock_draws_anew_in_each_run() {
    let Some(folder) = machine_project("seeded") else {
        return;
    };
    let check = format!(
        "sibcheck check {NODE} --dialect unique-ids --nodes 2 --faults none --ops 20 --runs 1 --shrink-for 0s"
    );
    for (node, codes) in [("Seeded", "0\n"), ("Seeded broken", "0\n1\n")] {
        let script = format!(
            "for seed in $(seq 10); do {check} --seed $seed {} >report && echo 0 || echo $?; done | sort -u",
            bin(node)
        );
        assert_eq!(run_script(&folder, &script).stdout, codes);
    }
}

#[test]
fn writes_without_contexts_are_observed_on_a_slow_disk() {
    let Some(folder) = machine_project("observed") else {
        return;
    };
    let dialect = fs::read_to_string(format!("{ROOT}/examples/dialects/register.toml")).unwrap();
    fs::write(
        folder.join("siblings.toml"),
        dialect.replace("[read]", "siblings = true\n[read]"),
    )
    .unwrap();
    let check = format!(
        "{CHECK} {NODE} --dialect siblings.toml --claim eventual --nodes 1 --leave-out all --faults none --ops 100 --runs 4"
    );
    run_script(&folder, &format!("{check} {}", bin("Siblings"))).expect(0, &["VALID"]);
    run_script(&folder, &format!("{check} {}", bin("Siblings broken"))).expect(1, &["dominance"]);
}

#[test]
fn prints_take_no_time() {
    let Some(folder) = machine_project("prints") else {
        return;
    };
    for seed in 1..4 {
        let [quiet, printing] = ["quiet", "prints"].map(|mode| {
            let node = bin(&format!("GroupCommit {mode}"));
let results = format!("{mode}{seed}");
            run_script(&folder, &format!("sibcheck check {SERVER} --dialect unique-ids --nodes 1 --faults none --ops 20 --runs 1 --seed {seed} {node} --save-first --results {results}")).expect(0, &[]);
            saved(&folder, &results, "trace.jsonl")
        });
        assert!(quiet.contains("generate_ok"));
        assert_eq!(quiet, printing);
    }
}

#[test]
fn peers_see_a_crash_at_once_and_a_power_loss_when_they_send() {
    let Some(folder) = machine_project("peers") else {
        return;
    };
    let text = fs::read_to_string(format!(
        "{ROOT}/tests/fixtures/stored/plans/revision-1-peers.json"
    ));
    let mut plan = Plan::read(&text.unwrap()).unwrap();
    plan.setup.machine = Some(Machine::default());
    for (what, ends) in [
        (
            FaultKind::Crash { node: 0 },
            &[
                "idle closed",
                "keepalive closed",
                "sending reset",
                "unread reset",
            ][..],
        ),
        (
            FaultKind::PowerLoss {
                node: 0,
                nth: None,
                keeps_names: false,
            },
            &["keepalive reset", "sending reset"],
        ),
    ] {
        plan.faults = vec![Fault {
            what,
            begin_ns: Nanos::from_millis(1_000),
            end_ns: Nanos::from_millis(3_000),
        }];
        plan.settle_ns = Nanos::from_millis(4_000);
        let observed = subject_for(&folder, "Peers", &plan)
            .run(&plan, Purpose::Repeat)
            .unwrap();
        let logs: String = observed
            .logs
            .iter()
            .map(|(_, log)| String::from_utf8_lossy(log))
            .collect();
        assert_eq!(
            logs.lines().collect::<BTreeSet<_>>(),
            ends.iter().copied().collect()
        );
    }
}

#[test]
fn a_flood_of_datagrams_arrives_whole() {
    let Some(folder) = machine_project("flood") else {
        return;
    };
    run_script(
        &folder,
        &format!(
            "{CHECK} {SERVER} --dialect echo --nodes 2 --runs 1 --ops 2 --faults none {}",
            bin("Flood")
        ),
    )
    .expect(0, &["VALID"]);
}

#[test]
fn a_timeout_during_a_wait_in_real_time_is_no_finding() {
    let Some(folder) = machine_project("semaphore") else {
        return;
    };
    run_script(
        &folder,
        &format!("{CHECK} {SERVER} {ECHO} {}", bin("Semaphore")),
    )
    .expect(5, &["semtimedop", "--time real"]);
}

#[test]
fn a_death_at_a_restart_is_not_blamed_on_the_date() {
    let Some(folder) = machine_project("date-restart") else {
        return;
    };
    let node = bin("Command mkdir once");
    let check = "sibcheck check --seed 1 --dialect echo --nodes 1 --faults crash --ops 20";
    // Only the smallest plan has no operation, and the default time for shrinking may end before it.
    let output = run_script(&folder, &format!("{check} --shrink-for 10m {node}"))
        .expect(4, &["before the first operation", "restart"]);
    assert!(!output.stdout.contains("--date"), "{}", output.stdout);
}

#[test]
fn the_date_is_fixed_unless_it_is_given_and_plans_record_it() {
    let Some(folder) = machine_project("date") else {
        return;
    };
    fs::write(
        folder.join("recent"),
        "test $(date -u +%Y) -gt 2023 && date -u +%F",
    )
    .unwrap();
    let node = bin("Command sh recent");
    for (role, by_default, code) in [(NODE, 3, 4), (SERVER, 5, 5)] {
        let check = format!("rm -rf out; {CHECK} {role} {ECHO} {node} --save-first --results out");
        run_script(&folder, &check).expect(by_default, &["2023-11-14", "--date"]);
        let output = run_script(&folder, &format!("{check} --date now")).expect(0, &["--date 2"]);
        assert!(!output.stdout.contains("--date now"));
        run_script(&folder, &format!("{check} --date 2031-02-03"))
            .expect(0, &["--date 2031-02-03T00:00:00Z"]);
        assert!(saved(&folder, "out", "trace.jsonl").contains("2031-02-03"));
        let replay = format!("sibcheck replay {node} out/*/plan.json");
        run_script(&folder, &replay).expect(0, &[]);
        run_script(&folder, &format!("{replay} --date 1999-12-31")).expect(code, &["1999-12-31"]);
    }
    for date in ["tomorrow", "2031-02-30", "1969-12-31", "2200-01-01"] {
        run_script(&folder, &format!("{CHECK} {node} --date {date}")).expect(2, &["1970 to 2199"]);
    }
    run_script(&folder, &format!(r#"sed 's/"revision": [0-9]*/"revision": 9/' out/*/plan.json >plan.json; sibcheck replay {node} plan.json"#)).expect(2, &["revision is 9", "upgrade"]);
}

#[test]
fn env_restricts_the_variables_and_no_inherited_value_is_saved() {
    let Some(folder) = machine_project("env") else {
        return;
    };
    fs::write(
        folder.join("expects"),
        r#"test "$TOKEN,$MODE,$OTHER" = "hunter2,a b,""#,
    )
    .unwrap();
    let node = bin("Command sh expects");
    let outer = "export TOKEN=hunter2 MODE=outer OTHER=1";
    for role in [
        "--time lockstep",
        "--time real --network namespaces",
        NODE,
        SERVER,
    ] {
        let check =
            format!("{outer}; rm -rf out; {CHECK} {role} {ECHO} {node} --save-first --results out");
        run_script(&folder, &check).expect(4, &[]);
        let output = run_script(&folder, &format!("{check} --env 'TOKEN,MODE=a b'"))
            .expect(0, &["--env 'MODE=a b,TOKEN'"]);
        assert!(!(output.stdout + &saved(&folder, "out", "*")).contains("hunter2"));
        run_script(
            &folder,
            &format!("{outer}; sibcheck replay {node} out/*/plan.json"),
        )
        .expect(0, &[]);
    }
    run_script(&folder, &format!("{CHECK} {node} --env =1")).expect(2, &["NAME=VALUE"]);
    let init = format!("sibcheck init {node} --dialect echo --env 'TOKEN,MODE=a b' --date now");
    run_script(
        &folder,
        &format!(
            "{outer}; {init} && cat sibcheck.toml && sibcheck check --seed 1 --runs 1 --faults none"
        ),
    )
    .expect(
        0,
        &[r#"only-env = ["MODE=a b", "TOKEN"]"#, r#"date = "now""#],
    );
}

#[test]
fn random_device_repeats_or_the_report_says_otherwise() {
    let Some(folder) = machine_project("random") else {
        return;
    };
    if !have("c++") {
        return;
    }
    let source = "#include <cstdio>\n#include <random>\nint main() { std::printf(\"drawn %u\", std::random_device()()); }";
    fs::write(folder.join("draw.cpp"), source).unwrap();
    let build = r#"c++ -c -fPIC draw.cpp && c++ draw.o -o plain && c++ -s -static-libstdc++ draw.o -o stripped &&
        c++ -shared draw.o -o libdraw.so && c++ "$PWD/libdraw.so" -o linked"#;
    run_script(&folder, build).expect(0, &[]);
    for program in ["plain", "stripped", "linked"] {
        let check = format!(
            "rm -rf out; {CHECK} {NODE} {ECHO} {} --save-first --results out",
            bin(&format!("Command {program}"))
        );
        let [first, second] = [(); 2].map(|()| {
            let is_reported = run_script(&folder, &check)
                .expect(0, &[])
                .stdout
                .contains("std::random_device");
            let trace = saved(&folder, "out", "trace.jsonl");
            assert!(trace.contains("drawn"));
            (!is_reported).then_some(trace)
        });
        assert_eq!(first, second, "{program}");
    }
}

#[test]
fn as_process_one_sibcheck_reaps_orphans_and_keeps_its_exit_code() {
    let Some(folder) = machine_project("init") else {
        return;
    };
    if !have("unshare") {
        return;
    }
    // A zombie can still be signalled.
    let script = "orphan=$(sleep 0.1 & echo $!); while kill -0 $orphan; do sleep 0.01; done";
    fs::write(folder.join("orphan"), script).unwrap();
    let check = format!("unshare -rpf --mount-proc {CHECK} --time real {ECHO}");
    run_script(&folder, &format!("{check} {}", bin("Command sh orphan"))).expect(0, &["VALID"]);
    run_script(&folder, &format!("{check} {}", bin("Command false"))).expect(4, &[]);
}
