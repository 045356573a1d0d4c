//! `sibcheck.toml`: `init`, overrides, several programs, and kept plans.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use serde_json::Value as Json;

use crate::support::{empty_folder, have, run_line, storage_project};

const SMALL: &str = "dialects = ['lin-kv']\nnodes = 1\nnode-names = 'n0'\ntime = 'lockstep'\nops = 20\nleave-out = 'all,cas'\nfaults = []\n";

#[test]
fn a_full_profile_is_not_probed_and_gives_the_same_plans_with_any_jobs_or_shard() {
    if !have("python3") {
        return;
    }
    for (time, directed_runs) in [("lockstep", 3), ("virtual", 6)] {
        let folder = storage_project(&format!("profile-full-{time}"));
        let read = |file: &str| fs::read_to_string(folder.join(file)).unwrap();
        fs::write(folder.join("starts"), "").unwrap();
        let init = format!(
            "init --bin 'python3 storage.py Memory starts' --writable starts --time {time} --faults none"
        );
        run_line(&folder, &init).expect(0, &["dialects = [\"lin-kv\"]", "nodes = 1", "\"cas\""]);
        let suggested = read("sibcheck.toml");
        let (declared, probed) = suggested.split_once("saves that probe.").unwrap();
        let written = declared.to_owned() + &probed.replace("\n# ", "\n");
        fs::write(folder.join("sibcheck.toml"), &written).unwrap();
        run_line(&folder, "init --bin cat").expect(2, &["exists", "--force"]);
        assert_eq!(read("sibcheck.toml"), written);
        for (command, small_runs) in [("check", 1), ("fuzz", 0)] {
            fs::write(folder.join("starts"), "").unwrap();
            let line = format!("{command} --seed 1 --runs 3");
            let output = run_line(&folder, &line);
            let output = output.expect(0, &[&format!("sibcheck {line} --verbose")]);
            assert!(output.stderr.contains("using the profile sibcheck.toml"));
            let is_chained = command == "check" && time == "virtual";
            assert_eq!(
                read("starts").lines().count(),
                3 - usize::from(is_chained) + small_runs + directed_runs
            );
        }
        run_line(
            &folder,
            "check --seed 3 --runs 1 --ops 100 --jobs 1 --save-first --results a",
        )
        .expect(0, &[]);
        run_line(
            &folder,
            "check --seed 1 --runs 4 --ops 100 --shard 2/2 --jobs 4 --save-first --results b",
        )
        .expect(0, &[]);
        assert_eq!(
            read("a/program-seed-3/plan.json"),
            read("b/program-seed-3/plan.json")
        );
        run_line(&folder, "conform").expect(0, &[]);
    }
}

#[test]
fn a_kept_failure_fails_until_its_program_is_fixed() {
    if !have("python3") {
        return;
    }
    let folder = storage_project("profile-keep");
    let declare = |class: &str| {
        let programs = format!(
            "[program.good]\ncommand = 'python3 storage.py Memory'\n[program.bad]\ncommand = 'python3 storage.py {class}'"
        );
        fs::write(folder.join("sibcheck.toml"), format!("{SMALL}{programs}")).unwrap();
    };
    declare("KeepsFirstValue");
    run_line(&folder, "replay").expect(3, &["sibcheck keep"]);
    run_line(&folder, "check --program good --seed 1 --runs 2").expect(0, &[]);
    run_line(&folder, "check --program other").expect(2, &["good, bad"]);
    let keep = "keep --program bad sibcheck-results/program-seed-1/plan.json";
    run_line(&folder, "check --seed 1 --runs 2").expect(1, &["VALID", "VIOLATED", keep]);
    run_line(&folder, "fuzz --seed 1 --runs 2 --shrink-for 0s").expect(1, &["VALID", "VIOLATED"]);
    run_line(&folder, &format!("{keep} --name stale"))
        .expect(0, &["sibcheck-plans/bad/stale.json"]);
    run_line(
        &folder,
        &format!("{} --name stale", keep.replace("plan.", "original-plan.")),
    )
    .expect(2, &["another plan"]);
    let before = run_line(&folder, "replay");
    let before = before.expect(1, &["at n0"]);

    let kept = folder.join("sibcheck-plans/bad/stale.json");
    let mut plan: Json = serde_json::from_slice(&fs::read(&kept).unwrap()).unwrap();
    plan["origin"] = "sibcheck check --node-names x7 --network namespaces".into();
    fs::write(&kept, plan.to_string()).unwrap();
    assert_eq!(run_line(&folder, "replay").stdout, before.stdout);

    declare("Memory");
    run_line(&folder, "replay").expect(0, &["stale.json"]);
    run_line(
        &empty_folder("profile-elsewhere"),
        "replay --profile ../profile-keep/sibcheck.toml",
    )
    .expect(0, &[]);

    let foreign = kept.parent().unwrap();
    fs::write(
        foreign.join("sibcheck.toml"),
        format!(
            "command = ['touch', {}]",
            Json::from(folder.join("started").to_str())
        ),
    )
    .unwrap();
    run_line(foreign, "replay .").expect(2, &["ignoring sibcheck.toml", "--bin"]);
    run_line(foreign.parent().unwrap(), "replay bad")
        .expect(0, &["using the profile ../sibcheck.toml"]);
    assert!(!folder.join("started").exists());
}

#[test]
fn flags_override_the_file_and_paths_start_at_it() {
    if !have("python3") {
        return;
    }
    let folder = storage_project("profile-flags");
    fs::create_dir(folder.join("ci")).unwrap();
    let init = "init --bin 'python3 storage.py Memory' --dialect lin-kv --ops 20 --faults none --profile ci/sibcheck.toml";
    run_line(&folder, init).expect(0, &["python3 ../storage.py Memory"]);
    let check = |flags: &str| {
        run_line(
            &folder.join("ci"),
            &format!("check --seed 1 --runs 2 --shrink-for 0s {flags}"),
        )
    };
    check("--ops 7 --verbose").expect(0, &["14 operations", "check --seed 1 --runs 2 --ops 7"]);
    check("--bin 'python3 ../storage.py KeepsFirstValue'").expect(1, &[]);
    check("--nodes 3").expect(1, &[]);
    check("--store dotted").expect(0, &["dotted: VALID"]);
    check("--no-profile").expect(0, &["dotted: VALID", "--no-profile"]);
    run_line(&folder, "init --bin false --dialect lin-kv").expect(4, &[]);
    assert!(!folder.join("sibcheck.toml").exists());
}

#[test]
fn errors_in_a_profile_have_a_place_and_a_remedy() {
    let folder = empty_folder("profile-errors");
    for (text, message) in [
        (
            "\nfalts = []",
            "line 2, column 1: unknown key \"falts\"; did you mean faults?",
        ),
        ("\u{feff}Node_Names = 'n0'\r\n", "did you mean node-names?"),
        ("bin = 'x'", "did you mean command?"),
        ("dialect = 'vc'", "did you mean dialects"),
        (
            "nodes = 0",
            "line 1, column 9: nodes: expected an integer from 1 to 100",
        ),
        ("faults = ['fire']", "there is no fault \"fire\""),
        (
            "[dialect.vc]\nperiod = '5'",
            "line 2, column 10: period: it needs a unit",
        ),
        ("[dialect.vx]", "there is no dialect \"vx\""),
        ("[program.'../x']", "only letters"),
        (
            "dialects = ['dvv-full']\n[dialect.dvv]",
            "no dialect \"dvv\" in dialects",
        ),
        ("version = 2\nlater = 1", "newer sibcheck"),
        ("version = '1'", "the number 1, without quotes"),
        ("command = \"", "line 1, column"),
        ("", "no command"),
    ] {
        fs::write(folder.join("sibcheck.toml"), text).unwrap();
        run_line(&folder, "check").expect(2, &["sibcheck.toml: ", message]);
    }
    fs::write(
        folder.join("sibcheck.toml"),
        "command = 'false'\ndialects = ['vc', 'dvv']\ndialect.dvv.claim = 'serializable'",
    )
    .unwrap();
    run_line(&folder, "check").expect(2, &["does not fit its dialect dvv"]);
}
