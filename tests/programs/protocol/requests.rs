//! Nodes get the requests that the manual describes.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{collections::BTreeMap, fs};

use serde_json::Value as Json;
use sibcheck::workloads::Dialect;

use crate::support::{ROOT, TEST_NODES, empty_folder, for_each_parallel, have, run_line, search};

/// The fields of each message as `sibcheck dialects` prints them, with whether they are required.
fn described(dialect: &str) -> BTreeMap<String, BTreeMap<String, bool>> {
    let text = sibcheck::workloads::messages(&dialect.parse().unwrap());
    let mut messages = BTreeMap::<_, BTreeMap<_, _>>::new();
    let mut kind = "";
    for line in text
        .lines()
        .skip(1)
        .take_while(|line| !line.starts_with("  →"))
    {
        let name = line.split_whitespace().next().unwrap();
        let is_field = line.starts_with("    ");
        if !is_field {
            kind = name;
        }
        let fields = messages.entry(kind.to_owned()).or_default();
        if is_field && !name.contains('[') {
            fields.insert(name.to_owned(), !line.contains("may be missing"));
        }
    }
    messages
}

fn node_for(dialect: &str) -> String {
    let served = |store| format!("{} node --store {store}", env!("CARGO_BIN_EXE_sibcheck"));
    let example = |program, file| format!("{program} {ROOT}/examples/nodes/{file}");
    match dialect {
        "vc" | "vv" | "kv" | "mv" => served("versioned"),
        "dvv" | "dvv-full" => served("dynamo"),
        "broadcast" => example("python3", "python/broadcast.py"),
        "kafka" => example("node", "javascript/kafka.js"),
        // It refuses Maelstrom's other workloads, whose requests do not depend on responses.
        _ => served("raft"),
    }
}

#[test]
fn every_request_has_the_fields_of_its_description() {
    if !have("python3") || !have("node") {
        return;
    }
    for_each_parallel(&search::sample(3, Dialect::all()), |dialect| {
        let name = dialect.name();
        let folder = empty_folder(&format!("requests-{name}"));
        let log = folder.join("requests");
        let bin = format!("sh -c \"tee -a {} | {}\"", log.display(), node_for(name));
        let options = "--nodes 1 --faults none --time lockstep --leave-out all --jobs 1 --seed 4 --runs 2 --ops 100 --shrink-for 0s --writable .";
        let output = run_line(
            &folder,
            &format!("check --bin '{bin}' --dialect {name} {options}"),
        );
        // The tables of these dialects list only what they add to others.
        let parts = [
            "lin-kv",
            "transactions",
            "store-occ",
            "store-mvcc",
            "store-regions",
        ];
        let is_combined = name.starts_with("store-2pc") || name == "store-mixed";
        let all = Dialect::all().iter().map(Dialect::name);
        let mixed = all.filter(|other| name == "store-mixed" && other.starts_with("store-"));
        let parts = if is_combined { &parts[..] } else { &[] };
        let tables = parts.iter().copied().chain(mixed).chain([name]);
        let mut messages: Vec<_> = tables.flat_map(described).collect();
        if name != "store-mixed" {
            // A later table replaces the message of an earlier one.
            messages = BTreeMap::from_iter(messages).into_iter().collect();
        }
        let mut requests = 0;
        for line in fs::read_to_string(log).unwrap().lines() {
            let message: Json = serde_json::from_str(line).unwrap();
            let mut body = message["body"].as_object().unwrap().clone();
            let kind = body.remove("type").unwrap();
            if kind == "init"
                || kind == "topology"
                || !message["src"].as_str().unwrap().starts_with('c')
            {
                continue;
            }
            body.remove("msg_id");
            // Any of its writes may be retried.
            if name == "store-mixed" && kind != "write" && kind != "cas" {
                body.retain(|field, _| field != "client_id" && field != "seq");
            }
            let fits = messages.iter().any(|(described, fields)| {
                kind == *described
                    && body.keys().all(|field| fields.contains_key(field))
                    && fields
                        .iter()
                        .all(|(field, is_required)| !is_required || body.contains_key(field))
            });
            assert!(fits, "{name}: {line}");
            requests += 1;
        }
        assert!(requests >= 30, "{name}: {output:?}");
    });
}

#[test]
fn a_node_that_follows_the_manual_of_dvv_full_is_detected_and_passes() {
    if have("python3") {
        let check = format!(
            "check --bin 'python3 -SB {TEST_NODES}/manual_dvv_full.py' --seed 1 --runs 8 --ops 100"
        );
        run_line(&empty_folder("requests-manual"), &check).expect(0, &["dialect dvv-full"]);
    }
}
