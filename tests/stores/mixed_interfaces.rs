//! Tests the store `raft` when its interfaces share keys, and the checker of such histories.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, time::Duration};

use serde_json::{Value as Json, json};
use sibcheck_node::Server;

use crate::{
    stores::regions::converse,
    support::{empty_folder, run_args},
};

/// Takes a list of requests, each with the fields that its response must have.
fn exchange(pairs: Json) -> Json {
    converse(&serde_json::from_value::<Vec<_>>(pairs).unwrap())
}

fn split() -> Json {
    json!([{"type": "region_split", "region_id": 1, "split_key": "m"}, {}])
}

#[test]
fn each_operation_is_held_to_its_own_promise() {
    let folder = empty_folder("mixed-promises");
    let skew = |second| {
        json!([
            ["a", 0, "optimistic", [["r", "x", null], ["w", "y", 1]]],
            ["b", 0, second, [["r", "y", null], ["w", "x", 1]]]
        ])
    };
    let stale = |write, client, ms, read| {
        json!([
            ["a", 0, write, [["w", "x", 1]]],
            [client, ms, read, [["r", "x", null]]]
        ])
    };
    for (operations, code) in [
        (skew("snapshot"), 0),
        (skew("execute"), 1),
        (stale("register", "b", 50, "snapshot"), 1),
        (stale("register", "b", 50, "timestamp"), 1),
        (stale("register", "a", 50, "follower"), 0),
        (stale("register", "b", 150, "follower"), 1),
        (stale("execute", "b", 150, "own-writes"), 0),
        (stale("execute", "a", 50, "own-writes"), 1),
        (stale("optimistic", "a", 50, "own-writes"), 0),
        (
            json!([
                ["a", 0, "follower", [["r", "x", 1]]],
                ["b", 5, "register", [["w", "x", 1]]]
            ]),
            1,
        ),
    ] {
        let mut lines = vec![json!({"sibcheck_history": 5, "origin": "", "isolation": "strict-serializable", "operations": 2}).to_string()];
        for (op, each) in operations.as_array().unwrap().iter().enumerate() {
            let at = each[1].as_u64().unwrap() * 1_000_000;
            let details = json!({"interface": each[2], "max_staleness_ms": (each[2] == "follower").then_some(100)});
            lines.push(json!({"op": op, "client": each[0], "node": "n1", "invoked_ns": at, "completed_ns": at + 9, "status": "ok", "txn": each[3], "details": details}).to_string());
        }
        println!("{operations}");
        fs::write(folder.join("h.jsonl"), lines.join("\n") + "\n").unwrap();
        run_args(&folder, &["verify", "h.jsonl"]).expect(code, &[]);
    }
}

#[test]
fn a_snapshot_neither_sees_nor_overwrites_a_later_write() {
    for key in ["a", "z"] {
        for write in ["write", "region_put", "txn_execute"] {
            exchange(json!([
                split(),
                [{"type": "occ_begin", "isolation": "snapshot"}, {"txn_id": "t1"}],
                [{"type": write, "key": key, "value": 1, "operations": [{"op": "put", "key": key, "value": 1}]}, {}],
                [{"type": "occ_read", "txn_id": "t1", "key": key}, {"version": 0}],
                [{"type": "occ_commit", "txn_id": "t1", "writes": [{"key": key, "value": 2}]}, {"committed": false}],
            ]));
        }
    }
}

#[test]
fn every_version_stays_at_its_timestamp() {
    for key in ["a", "z"] {
        let commit = |id, value| json!([{"type": "occ_commit", "txn_id": id, "writes": [{"key": "a", "value": value}, {"key": "z", "value": value}]}, {"committed": true}]);
        let write = |value| json!([{"type": "write", "key": key, "value": value}, {}]);
        let begin = json!([{"type": "occ_begin"}, {}]);
        let at = |timestamp| {
            let read = json!([{"type": "mvcc_get", "key": key, "read_timestamp": timestamp}, {}]);
            exchange(json!([
                begin,
                begin,
                begin,
                commit("t1", 1),
                write(2),
                split(),
                commit("t2", 3),
                write(4),
                write(5),
                commit("t3", 6),
                read
            ]))["value"]
                .as_u64()
        };
        let mut values: Vec<_> = (0..20).filter_map(at).collect();
        values.dedup();
        assert_eq!(values, [1, 2, 3, 4, 5, 6], "{key}");
    }
}

#[test]
fn a_retried_region_put_runs_once() {
    let put = |seq, value| json!({"type": "region_put", "key": "z", "value": value, "client_id": "c", "seq": seq});
    exchange(json!([
        [put(1, 1), {}], [put(2, 2), {}], split(),
        [{"type": "write", "key": "z", "value": 3}, {}],
        [put(2, 2), {"type": "region_put_ok"}],
        [put(1, 1), {"code": 13}],
        [{"type": "region_get", "key": "z"}, {"value": 3, "key_range": ["m", ""]}],
    ]));
}

#[test]
fn collections_leave_other_keys_alone() {
    let commit = |id, key, version| json!({"type": "occ_commit", "txn_id": id, "writes": [{"key": key, "value": 1}], "read_versions": [{"key": key, "version": version}]});
    exchange(json!([
        [{"type": "write", "key": "gone", "value": 1}, {}],
        [{"type": "delete", "key": "gone"}, {}],
        [{"type": "mvcc_gc"}, {}],
        [{"type": "occ_begin"}, {"txn_id": "t3"}],
        [{"type": "occ_begin"}, {"txn_id": "t4"}],
        [commit("t3", "new", 0), {"committed": true}],
        [commit("t4", "gone", 1), {"committed": false}],
        [{"type": "mvcc_put", "key": "x", "value": "old", "timestamp": 100}, {}],
        [{"type": "mvcc_put", "key": "x", "value": "new", "timestamp": 200}, {}],
        [{"type": "contention_benchmark", "clients": 100, "key": "hot", "ops_per_client": 100, "strategies": ["serializable"]}, {}],
        [{"type": "mvcc_get", "key": "hot", "read_timestamp": 300}, {"code": 22}],
        [{"type": "mvcc_get", "key": "x", "read_timestamp": 150}, {"value": "old"}],
        [{"type": "mvcc_put", "key": "y", "value": 1, "timestamp": 100}, {"timestamp": 100}],
    ]));
}

#[test]
fn every_served_store_refuses_an_integer_that_it_would_round() {
    for (store, write) in [
        ("raft", "write"),
        ("dynamo", "dvv_update"),
        ("dotted", "dvv_update"),
    ] {
        let mut server = Server::of_store(store.parse().unwrap(), Duration::from_secs(1));
        let mut send = |body: &str| {
            server.line(
                format!(r#"{{"src":"c1","dest":"n1","body":{{"msg_id":1,{body}}}}}"#).as_bytes(),
            );
            server.take_output().concat()
        };
        send(r#""type":"init","node_id":"n1","node_ids":["n1"]"#);
        for (value, words) in [
            ("18446744073709551615", "_ok"),
            ("[18446744073709551617]", "64 bits"),
            ("1e30", "_ok"),
        ] {
            let response = send(&format!(r#""type":"{write}","key":"k","value":{value}"#));
            assert!(response.contains(words), "{store}: {response}");
        }
    }
}
