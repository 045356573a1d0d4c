//! A built-in store serves again after its faults, unless a planted bug prevents that.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use serde_json::Value as Json;
use sibcheck_stores::Store;

use crate::support::{empty_folder, for_each_parallel, run_line, search};

#[test]
fn planted_bugs_are_found_shrunk_and_replayed() {
    let is_stuck = |store: &Store| store.bug().is_some() && store.breaks().is_none();
    let stores: Vec<_> = Store::all().filter(is_stuck).collect();
    assert_eq!(stores.len(), 2);
    for_each_parallel(&stores, |store| {
        let name = store.to_string();
        let folder = empty_folder(&name.replace(':', "-"));
        let check = format!("check --store {store} --seed 1 --runs 50 --verbose");
        let output = run_line(&folder, &check).expect(4, &["No recovery", "shrunk from"]);
        let replay = output
            .stdout
            .lines()
            .find_map(|line| line.strip_prefix("  replay      sibcheck "))
            .unwrap();
        run_line(&folder, replay).expect(4, &["No recovery"]);

        // A plan of an earlier release has no such step.
        let plan = folder.join(replay.rsplit(' ').next().unwrap());
        let text = fs::read_to_string(&plan).unwrap();
        fs::write(
            &plan,
            text.replace("\"checks_recovery\": true", "\"checks_recovery\": false"),
        )
        .unwrap();
        assert!(!run_line(&folder, replay).stderr.contains("No recovery"));
        assert!(
            !run_line(&folder, &format!("{check} --recovers=false"))
                .stdout
                .contains("No recovery")
        );
    });
}

#[test]
fn correct_stores_recover() {
    for_each_parallel(
        &["dotted", "dynamo", "dynamo:3-1-3", "raft", "raft:2pc"],
        |store| {
            let folder = empty_folder(&format!("recovers-{}", store.replace(':', "-")));
            let runs = search::quick_or_full(20, 2_000);
            let check =
                format!("check --store {store} --seed 1 --runs {runs} --faults all --format json");
            let report: Json =
                serde_json::from_str(&run_line(&folder, &check).expect(0, &[]).stdout).unwrap();
            let recovered =
                &report["stores"][0]["situations"]["runs that recovered from their faults"];
            assert!(recovered.as_u64() > Some(0), "{store}");
        },
    );
}

#[test]
fn transactions_without_clients_keep_no_level_of_sessions() {
    let folder = empty_folder("sessions-without-clients");
    let history = r#"{"origin":7,"value":[["append","a",10]],"start":1,"end":2,"f":"txn"}
{"origin":7,"value":[["r","a",[]]],"start":3,"end":4,"f":"txn"}
{"origin":7,"value":[["r","a",[10]]],"start":5,"end":6,"f":"txn"}
"#;
    fs::write(folder.join("h.jsonl"), history).unwrap();
    let verify = |flags| run_line(&folder, &format!("verify h.jsonl {flags}"));
    verify("--claim serializable").expect(0, &[]);
    verify("--claim strong-session-serializable").expect(3, &["no session"]);
    verify("--claim strong-session-serializable --field client=origin").expect(1, &[]);
}
