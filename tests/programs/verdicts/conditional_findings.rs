//! A failure that needs an undeclared promise is shown, but is no accusation.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use serde_json::Value as Json;

use crate::support::{ROOT, empty_folder, have, run_line, search, storage_project};

fn on_storage(command: &str, class: &str) -> String {
    let runs = if command == "check" {
        search::quick_or_full(8, 24)
    } else {
        24
    };
    format!(
        "{command} --bin 'python3 storage.py {class}' --dialect lin-kv --nodes 1 --leave-out all,cas --ops 40 --seed 1 --runs {runs} --shrink-for 1s"
    )
}

fn on_served(store: &str) -> String {
    format!(
        "fuzz --bin '{} node --store {store}' --nodes 5 --seed 1 --ops 100 --shrink-for 0s",
        env!("CARGO_BIN_EXE_sibcheck")
    )
}

#[test]
fn the_printed_lines_declare_and_disclaim_a_kill() {
    if !have("python3") {
        return;
    }
    for (class, declared) in search::sample(2, [("SavesOnStop", 1), ("NeedsCleanStop", 4)]) {
        let folder = storage_project(&format!("conditional-{class}"));
        let check = on_storage("check", class);
        let output = run_line(&folder, &format!("{check} --format json"));
        let report: Json = serde_json::from_str(&output.expect(3, &[]).stdout).unwrap();
        let [found, rest] = [0, 1].map(|at| &report["stores"][at]);
        assert_eq!([&found["outcome"], &rest["outcome"]], ["unknown", "valid"]);
        assert!(found["violation"].is_null() && found["failure"].is_null());
        let found = &found["conditional"];
        assert_eq!(found["conditions"].as_array().unwrap().len(), 1);
        let repeat = found["command"]
            .as_str()
            .unwrap()
            .replacen("sibcheck ", "", 1)
            + " --shrink-for 0s";
        for line in [
            on_storage("fuzz", class),
            repeat.clone(),
            format!("{repeat} --format junit"),
            format!("{repeat} --format markdown"),
        ] {
            let output = run_line(&folder, &line);
            let output = output.expect(3, &["needs the fault crash", "to declare", "to disclaim"]);
            for accusation in ["program: VIOLATED", "FAILED", "<failure", "| VIOLATED"] {
                assert!(!format!("{output:?}").contains(accusation), "{output:?}");
            }
        }
        let replay = format!(
            "replay --bin 'python3 storage.py {class}' {}/plan.json",
            found["saved_in"].as_str().unwrap()
        );
        let broken = replay.replace(&format!("storage.py {class}"), "storage.py NoSuchClass");
        run_line(&folder, &broken).expect(4, &[]);
        for (choice, checked, replayed) in [("disclaim", 0, 0), ("declare", declared, declared)] {
            fs::write(
                folder.join("sibcheck.toml"),
                found["conditions"][0][choice]["line"].as_str().unwrap(),
            )
            .unwrap();
            run_line(&folder, &check).expect(checked, &[]);
            run_line(&folder, &replay).expect(replayed, &[]);
        }
    }
}

#[test]
fn init_declares_no_guess_and_shards_merge_as_unknown() {
    if !have("python3") {
        return;
    }
    let folder = storage_project("conditional-init");
    for part in [1, 2] {
        run_line(
            &folder,
            &format!(
                "{} --shard {part}/2 --format json --output {part}.json",
                on_storage("check", "SavesOnStop")
            ),
        );
    }
    run_line(&folder, "merge 1.json 2.json").expect(3, &["the fault crash"]);
    run_line(
        &folder,
        "init --bin 'python3 storage.py SavesOnStop' --ops 40",
    )
    .expect(0, &["TODO: add \"+crash\"", "faults = [\"+stop\"]"]);
    run_line(&folder, "check --seed 1 --runs 8 --shrink-for 0s").expect(3, &[]);
}

#[test]
fn an_observed_promise_is_demanded_even_with_runs_and_a_death_in_a_probe_is_evidence() {
    if !have("python3") {
        return;
    }
    let folder = storage_project("conditional-observed");
    run_line(&folder, &on_storage("check", "SavesOnlyNewKeys"))
        .expect(1, &["survived such a restart"]);
    run_line(&folder, &on_storage("check", "SavesInBatches")).expect(3, &["needs the fault crash"]);
    // It keeps nothing in files, so it makes no attempt to restart.
    let output = run_line(
        &folder,
        &(on_storage("check", "CannotRestart") + " --verbose"),
    );
    output.expect(
        0,
        &["does not apply crash, stop, power-loss: no file that changes"],
    );
}

#[test]
fn a_run_that_ends_at_a_stale_read_does_not_hide_a_lost_write() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("conditional-to-its-end");
    let store = fs::read_to_string(format!("{ROOT}/examples/nodes/python/vc_store.py")).unwrap();
    fs::write(folder.join("store.py"), &store).unwrap();
    let isolated = store.replace("for peer in peers:", "for peer in []:");
    fs::write(folder.join("isolated.py"), isolated).unwrap();
    let check = "check --bin 'python3 store.py' --dialect vc --nodes 3 --claim quorum --seed 1 --runs 4 --ops 100 \
                 --faults none --leave-out all --shrink-for 0s --format json";
    let output = run_line(&folder, check).expect(1, &[]);
    let report: Json = serde_json::from_str(&output.stdout).unwrap();
    let saved = report["stores"][0]["violation"]["saved_in"]
        .as_str()
        .unwrap();
    let plan = fs::read_to_string(folder.join(saved).join("plan.json")).unwrap();
    let mut plan: Json = serde_json::from_str(&plan).unwrap();
    plan["setup"]["assumes"] = ["quorum"].into();
    fs::write(folder.join("plan.json"), plan.to_string()).unwrap();
    run_line(&folder, "replay --bin 'python3 store.py' plan.json")
        .expect(3, &["only under the claim quorum"]);
    // Its timer makes the run so costly that it ends at its first violation.
    run_line(
        &folder,
        "replay --bin 'python3 isolated.py --gossip-ms 1' plan.json",
    )
    .expect(1, &["no lost update"]);
}

#[test]
#[ignore = "long; quick: known_bugs::undeclared_promises"]
fn sloppy_quorums_violate_only_a_declared_claim() {
    let folder = empty_folder("conditional-sloppy");
    let fuzz = on_served("dynamo:3-2-2-sloppy") + " --dialect dvv --faults partition --runs 8";
    run_line(&folder, &fuzz).expect(
        3,
        &[
            "UNKNOWN",
            "claim = \"quorum\"",
            "claim = \"eventual\"",
            " 1. at ",
        ],
    );
    run_line(&folder, &format!("{fuzz} --claim quorum --first")).expect(1, &[]);
}

#[test]
#[ignore = "long; quick: black_box::served_bugs_are_found_with_what_is_inferred"]
fn a_guess_does_not_hide_a_violation() {
    let fuzz = on_served("faulty:repair-overwrites") + " --dialect dvv --runs 16 --first";
    run_line(&empty_folder("conditional-hidden"), &fuzz).expect(1, &["VIOLATED (claim eventual"]);
}
