//! Tests transactions and regions of the store `raft` with the real binary: campaigns, planted bugs, details in files, the
//! served node and the demo.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, time::Duration};

use serde_json::{Value as Json, json};
use sibcheck_node::Server;
use sibcheck_stores::Store;

use crate::support::{CommandOutput, empty_folder, run_words, search, sibcheck};

const STORES: [&str; 6] = [
    "raft:occ",
    "raft:snapshots",
    "raft:mvcc",
    "raft:regions",
    "raft:2pc",
    "raft:mixed",
];

const ALL_FAULTS: &str =
    "reorder,loss,client-loss,duplicate,partition,crash,pause,stop,leave,disk-loss";

fn bugs() -> impl Iterator<Item = Store> {
    Store::all().filter(|store| store.bug().is_some() && store.dialect().is_some())
}

#[test]
fn correct_stores_keep_their_levels_and_use_every_mechanism() {
    let folder = empty_folder("regions-correct");
    for (store, nodes) in STORES
        .into_iter()
        .zip([3, 5, 3, 4, 3, 3])
        .chain([("raft:occ", 1)])
    {
        let faults = if nodes > 1 { ALL_FAULTS } else { "crash" };
        let uses_all = (store, nodes) == ("raft:occ", 3);
        let runs = if uses_all {
            60
        } else {
            search::quick_or_full(8, 60)
        };
        let output = run_words(
            &folder,
            &format!("check --store {store} --seed 1 --runs {runs} --nodes {nodes} --faults {faults} --verbose"),
        )
        .expect(0, &[&format!("{runs} valid")]);
        assert!(
            !uses_all || !output.stdout.contains("warning"),
            "{output:?}"
        );
    }
    run_words(
        &folder,
        "check --store raft:snapshots --claim serializable --seed 1 --shrink-for 0s",
    )
    .expect(1, &["G2-item"]);
}

#[test]
fn a_planted_bug_gets_the_plans_of_its_correct_store() {
    let folder = empty_folder("regions-plans");
    // Without any time there is no scenario, whose failure would be saved instead.
    let plan = |store: Store| {
        run_words(
            &folder,
            &format!(
                "check --store {store} --seed 4 --for 0s --runs 1 --save-first --shrink-for 0s"
            ),
        );
        let saved =
            folder.join(format!("sibcheck-results/{store}-seed-4/plan.json").replace(':', "-"));
        let plan: Json = fs::read_to_string(saved).unwrap().parse().unwrap();
        ["program", "clients", "faults", "network"].map(|field| plan[field].clone())
    };
    for bug in search::sample(5, bugs()) {
        let correct = Store::all()
            .find(|store| store.dialect() == bug.dialect())
            .unwrap();
        assert!(
            correct.bug().is_none() && plan(bug) == plan(correct),
            "{bug}"
        );
    }
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn long_planted_bugs_are_caught_within_twenty_runs() {
    let folder = empty_folder("regions-bugs");
    for bug in bugs() {
        let check = |seed: u64, options: &str| {
            let seed = 1_000 * seed;
            run_words(
                &folder,
                &format!("check --store {bug} --seed {seed} --shrink-for 0s --verbose{options}"),
            )
        };
        let runs = search::seeds(0..50).map(|seed| {
            let output = check(seed, "").expect(1, &[]);
            let (_, row) = output.stdout.split_once("\n  runs ").unwrap();
            let runs = row.split_whitespace().next().unwrap();
            runs.replace(',', "").parse::<u32>().unwrap()
        });
        let mut runs: Vec<_> = runs.collect();
        runs.sort_unstable();
        let median = runs[runs.len() / 2];
        let worst = runs[runs.len() - 1];
        println!("{bug}: median {median}, worst {worst}");

        // Some medians are near the bound, so that other seeds would often exceed it by chance.
        let caught = (0..50).filter(|seed| check(*seed, " --runs 20").code == Some(1));
        assert_eq!(caught.take(26).count(), 26, "{bug}: the median is above 20");
    }
}

#[test]
fn versions_timestamps_and_regions_in_a_history_are_checked() {
    let folder = empty_folder("regions-details");
    let (write, read) = (json!([["w", "k", 1]]), json!([["r", "k", 1]]));
    let (empty, none) = (json!([["r", "k", null]]), json!([]));
    let at = |timestamp: u64| json!({"timestamp": timestamp});
    let listed = |ranges: Json| {
        let regions = (1..)
            .zip(ranges.as_array().unwrap())
            .map(|(id, range): (u32, _)| json!({"id": id.to_string(), "range": range}));
        json!({"regions": regions.collect::<Json>()})
    };
    let halves = listed(json!([["a", "k"], ["k", "z"]]));
    let mut unsplit = halves.clone();
    unsplit["split"] = "m".into();
    let by = |id: &str| json!({"region": {"id": id}});
    for (operations, code, words) in [
        (
            vec![(&none, unsplit), (&none, halves.clone()), (&empty, by("2"))],
            3,
            "no region was split",
        ),
        (
            vec![
                (&empty, json!({"versions": [0]})),
                (&write, json!({})),
                (&read, json!({"versions": [0]})),
            ],
            1,
            "version-reused",
        ),
        (
            vec![(&write, at(20)), (&empty, at(19)), (&read, at(20))],
            0,
            "by the timestamps",
        ),
        (vec![(&write, at(20)), (&empty, at(20))], 1, "stale-version"),
        (vec![(&write, at(20)), (&read, at(19))], 1, "future-version"),
        (vec![(&read, at(30)), (&write, at(20))], 1, "future-version"),
        (vec![(&none, halves.clone()), (&empty, by("2"))], 0, "VALID"),
        (vec![(&empty, by("1")), (&none, halves.clone())], 0, "VALID"),
        (
            vec![(&none, halves.clone()), (&empty, by("1"))],
            1,
            "wrong-region",
        ),
        (
            vec![
                (&none, listed(json!([["", "c"], ["d", ""]]))),
                (&empty, json!({})),
            ],
            1,
            "region-gap",
        ),
        (
            vec![(&none, listed(json!([["a", "k"]]))), (&empty, json!({}))],
            1,
            "region-gap",
        ),
        (
            vec![(&none, listed(json!([["", "d"], ["c", ""]])))],
            1,
            "region-overlap",
        ),
    ] {
        let header = json!({"sibcheck_history": 5, "origin": "", "isolation": "strict-serializable", "operations": operations.len()});
        let lines = (0..).zip(operations).map(|(op, (txn, details)): (u32, _)| {
            json!({"op": op, "client": "c1", "node": "n1", "invoked_ns": 2 * op, "completed_ns": 2 * op + 1, "status": "ok", "txn": txn, "details": details})
        });
        let lines: Vec<_> = [header]
            .into_iter()
            .chain(lines)
            .map(|line| line.to_string() + "\n")
            .collect();
        fs::write(folder.join("h.jsonl"), lines.concat()).unwrap();
        run_words(&folder, "verify h.jsonl --verbose").expect(code, &[words]);
    }
}

/// Sends each request to a served node, and compares the fields that the expected response has.
pub(crate) fn converse(exchanges: &[(Json, Json)]) -> Json {
    let mut server = Server::of_store("raft".parse().unwrap(), Duration::from_secs(1));
    let init = (
        json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]}),
        json!({}),
    );
    let mut response = Json::Null;
    for (request, expected) in [&init].into_iter().chain(exchanges) {
        let mut message = json!({"src": "c1", "dest": "n1", "body": request});
        message["body"]["msg_id"] = 1.into();
        server.line(message.to_string().as_bytes());
        // Long requests continue in a timer.
        while let Some(due) = server.next_timer() {
            server.advance(due);
        }
        response = server.take_output()[0].parse::<Json>().unwrap()["body"].take();
        for (field, value) in expected.as_object().unwrap() {
            assert_eq!(&response[field], value, "{request} gave {response}");
        }
    }
    response
}

#[test]
fn requests_out_of_order_get_an_error_or_the_first_answer() {
    let commit = |id: &str, keys: &[&str], value: u32| {
        let writes: Json = keys
            .iter()
            .map(|key| json!({"key": key, "value": value}))
            .collect();
        json!({"type": "occ_commit", "txn_id": id, "writes": writes})
    };
    let split =
        |id: u32, key: &str| json!({"type": "region_split", "region_id": id, "split_key": key});
    let (refused, malformed, begin) = (
        json!({"code": 22}),
        json!({"code": 12}),
        json!({"type": "occ_begin"}),
    );
    let version = |number: u32| json!({"committed": true, "new_version": number});
    let both = json!({"type": "txn_execute", "client_id": "c", "seq": 1, "operations": [{"op": "get", "key": "a"}, {"op": "put", "key": "a", "value": 7}, {"op": "delete", "key": "z"}]});
    let first_results = json!({"results": [{"value": 3}, {"ok": true}, {"ok": true}]});
    converse(&[
        (
            json!({"type": "occ_read", "txn_id": "t1", "key": "a"}),
            refused.clone(),
        ),
        (commit("nope", &["a"], 1), json!({"committed": false})),
        (begin.clone(), json!({"txn_id": "t1"})),
        (commit("t1", &["a"], 1), version(1)),
        (commit("t1", &["a"], 1), version(1)),
        (commit("t1", &["a"], 2), refused.clone()),
        (split(2, "m"), refused.clone()),
        (split(1, ""), refused.clone()),
        (
            split(1, "m"),
            json!({"new_regions": [{"id": 1, "range": ["", "m"]}, {"id": 2, "range": ["m", ""]}]}),
        ),
        (split(1, "m"), refused.clone()),
        (split(2, "c"), refused.clone()),
        (begin.clone(), json!({"txn_id": "t2"})),
        (commit("t2", &["a", "z"], 3), version(2)),
        (commit("t2", &["a", "z"], 3), version(2)),
        (commit("t2", &["a", "z"], 4), refused.clone()),
        (json!({"type": "read", "key": "z"}), json!({"value": 3})),
        (both.clone(), first_results.clone()),
        (both, first_results),
        (
            json!({"type": "region_get", "key": "z"}),
            json!({"value": null, "region_id": 2}),
        ),
        (
            json!({"type": "mvcc_get", "key": "z", "read_timestamp": 3}),
            json!({"value": 3}),
        ),
        (json!({"type": "mvcc_gc"}), json!({"type": "mvcc_gc_ok"})),
        (
            json!({"type": "mvcc_get", "key": "z", "read_timestamp": 3}),
            refused,
        ),
        (commit("t2", &["a", "z"], 3), json!({"code": 13})),
        (
            json!({"type": "region_get", "key": "a"}),
            json!({"value": 7}),
        ),
        (
            json!({"type": "mvcc_gc", "safepoint": 1}),
            malformed.clone(),
        ),
        (
            json!({"type": "mvcc_put", "key": "b", "value": 1, "timestamp": 50}),
            json!({"timestamp": 50}),
        ),
        (
            json!({"type": "mvcc_put", "key": "b", "value": 1, "timestamp": 50}),
            json!({"timestamp": 50}),
        ),
        (
            json!({"type": "mvcc_put", "key": "b", "value": 2, "timestamp": 50}),
            json!({"code": 22}),
        ),
        (
            json!({"type": "occ_commit", "txn_id": "t1", "writes": [1]}),
            malformed.clone(),
        ),
        (
            json!({"type": "mvcc_put", "key": "a", "value": 1, "timestamp": -1}),
            malformed,
        ),
    ]);
}

#[test]
fn the_first_committer_wins_in_every_region() {
    let begin = (
        json!({"type": "occ_begin", "isolation": "snapshot"}),
        json!({}),
    );
    let commit = |id: &str, committed: bool| {
        (
            json!({"type": "occ_commit", "txn_id": id, "writes": [{"key": "x", "value": id}]}),
            json!({"committed": committed}),
        )
    };
    converse(&[
        (
            json!({"type": "region_split", "region_id": 1, "split_key": "m"}),
            json!({}),
        ),
        begin.clone(),
        begin.clone(),
        begin,
        commit("t1", true),
        commit("t2", false),
        (
            json!({"type": "occ_read", "txn_id": "t3", "key": "x"}),
            json!({"value": null}),
        ),
    ]);
}

#[test]
fn keys_are_in_the_order_of_their_content() {
    let region = |key: Json, id: u32| {
        (
            json!({"type": "region_get", "key": key}),
            json!({"region_id": id}),
        )
    };
    let split = json!({"type": "region_split", "region_id": 1, "split_key": "a b"});
    // As JSON text, "a" would come after "a b", and "a\n" too.
    converse(&[
        (split, json!({})),
        region(json!("a"), 1),
        region(json!("a\n"), 1),
        region(json!("a b"), 2),
        region(json!(7), 1),
    ]);
}

#[test]
fn the_contention_benchmark_loses_no_update() {
    let request = json!({"type": "contention_benchmark", "clients": 10, "key": "hot", "ops_per_client": 5, "strategies": ["occ", "mvcc_snapshot", "serializable"]});
    let response = converse(&[(request.clone(), json!({}))]);
    for (result, aborts) in response["results"]
        .as_array()
        .unwrap()
        .iter()
        .zip([true, true, false])
    {
        assert_eq!(
            [&result["total_commits"], &result["key_increased_by"]],
            [50, 50]
        );
        assert_eq!(result["total_aborts"] != 0, aborts, "{result}");
    }
    converse(&[
        (request, json!({})),
        (json!({"type": "read", "key": "hot"}), json!({"value": 150})),
    ]);
}

#[test]
fn each_scene_shows_what_it_tells() {
    let folder = empty_folder("regions-scenes");
    for nodes in [3, 5] {
        for (scene, words) in [
            ("conflict", &["bob aborted", "stock = 7"][..]),
            ("past", &["price = 25", "below 200"]),
            (
                "write-skew",
                &["VALID (claim snapshot-isolation)", "Write skew: "],
            ),
            (
                "split",
                &["60 writes were acknowledged", "epoch 1", "VALID"],
            ),
            (
                "coordinator",
                &["rolled it back", "zoe = 40", "committed it", "VALID"],
            ),
            ("contention", &["mvcc_snapshot"]),
        ] {
            run_words(
                &folder,
                &format!("demo --store raft --nodes {nodes} --scene {scene}"),
            )
            .expect(0, words);
        }
    }
    fs::write(
        folder.join("typed"),
        "transactions\nbegin a\nput a k 1\ncommit a\ncommit a\nkill n9\nread k\n",
    )
    .unwrap();
    let mut demo = sibcheck(&folder, &["demo", "--store", "raft", "--interactive"]);
    demo.stdin(fs::File::open(folder.join("typed")).unwrap());
    CommandOutput::capture(&mut demo).expect(
        2,
        &[
            "a committed",
            "no transaction a is open",
            "no node n9",
            "k = 1",
        ],
    );
}
