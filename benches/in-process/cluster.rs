//! `cargo bench --bench cluster`: measures what rebalancing, anti-entropy and rounds over all keys cost the
//! nodes of the store `dynamo`, without network and disks. Runs with 1,000, 10,000 and 100,000 keys, or with
//! a given number: `cargo bench --bench cluster -- 1000`.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a bench prints figures of this machine, and ends where something is wrong"
)]

#[path = "../../crates/simulator/tests/stores/nodes.rs"]
mod cluster;

use std::time::{Duration, Instant};

use cluster::{DynamoCluster, key};
use sibcheck_stores::{Change, StoreNode};

/// Lets the last node of five leave and join again.
fn rebalance(keys: u32) {
    let mut cluster = DynamoCluster::new("dynamo:3-2-2", 5);
    cluster.fill(keys);
    for change in [Change::Leave, Change::Join] {
        // One pass measures the time; a second one, from the same state, counts the bytes.
        for sized in [false, true] {
            if sized {
                let back = match change {
                    Change::Leave => Change::Join,
                    Change::Join => Change::Leave,
                };
                cluster.change(4, back);
                cluster.sent.clear();
            }
            cluster.sized = sized;
            let begin = Instant::now();
            let rounds = cluster.change(4, change);
            let span = begin.elapsed();
            let hints = cluster.of("messages that hand off hints");
            let all = cluster.take_sent();
            cluster.sized = false;
            if sized {
                println!(
                    "| {keys} | {change:?} | {rounds} | {} | {} | {} |",
                    all.messages, hints.messages, all.bytes
                );
            } else {
                println!("| {keys} | {change:?} | {rounds} | CPU time {span:.1?} | | |");
            }
        }
    }
}

/// Three nodes own all keys, and one has missed ten writes. Measures the anti-entropy until it has them.
fn differences(keys: u32) {
    let mut cluster = DynamoCluster::new("dynamo:3-2-2-background", 3);
    cluster.fill(keys);
    cluster.cut_off.insert(2);
    let missed: Vec<u32> = (0..10).map(|number| number * (keys / 10)).collect();
    for &number in &missed {
        let value = Some("news".to_owned());
        cluster.put(0, key(number), None, value);
    }
    for _ in 0..6 {
        cluster.round();
    }
    cluster.cut_off.clear();
    cluster.sent.clear();
    cluster.sized = true;
    let mut rounds = 0;
    let mut slowest = Duration::ZERO;
    let lacks = |cluster: &DynamoCluster| {
        let lacks = |number: &&u32| cluster.seen(2, &key(**number)).siblings.len() < 2;
        missed.iter().filter(lacks).count()
    };
    while lacks(&cluster) > 0 {
        let begin = Instant::now();
        cluster.round();
        slowest = slowest.max(begin.elapsed());
        rounds += 1;
        assert!(rounds < 100, "it never ends");
    }
    let sent = cluster.of("messages of anti-entropy and read repair");
    println!(
        "| {keys} | {rounds} | {} | {} | {slowest:.2?} |",
        sent.messages, sent.bytes
    );
}

/// Measures the median and the slowest timer round of a node, and how long it takes to adopt a new view.
fn looks(keys: u32) {
    let mut cluster = DynamoCluster::new("dynamo:3-2-2", 5);
    cluster.fill(keys);
    let mut measure = |spans: &mut Vec<Duration>| {
        let begin = Instant::now();
        let mut effects = Vec::new();
        cluster.nodes[1].timer(0, &mut effects);
        spans.push(begin.elapsed());
    };
    let mut times = Vec::new();
    for _ in 0..64 {
        measure(&mut times);
    }
    times.sort_unstable();
    let usual = times[times.len() / 2];
    let slowest = times[times.len() - 1];
    let begin = Instant::now();
    let mut effects = Vec::new();
    cluster.nodes[0].change_members(Change::Leave, &mut effects);
    println!(
        "| {keys} | {usual:.1?} | {slowest:.1?} | {:.1?} |",
        begin.elapsed()
    );
}

/// Measures the cost of computing the size of messages.
fn sizes() {
    let mut spans = Vec::new();
    for sized in [false, true] {
        let mut cluster = DynamoCluster::new("dynamo:3-2-2", 5);
        cluster.sized = sized;
        let begin = Instant::now();
        cluster.fill(20_000);
        spans.push(begin.elapsed());
    }
    println!(
        "20,000 puts: {:.0?}; with the bytes of each message: {:.0?}",
        spans[0], spans[1]
    );
}

fn main() {
    let keys = std::env::args().find_map(|word| word.parse().ok());
    let keys: Vec<u32> = keys.map_or(vec![1_000, 10_000, 100_000], |keys| vec![keys]);
    println!("| keys | change of 5 nodes | rounds | messages | of hints | bytes |");
    println!("| --- | --- | --- | --- | --- | --- |");
    for &keys in &keys {
        rebalance(keys);
    }
    println!(
        "\n| keys | rounds until 10 differing keys are the same | messages | bytes | slowest round |"
    );
    println!("| --- | --- | --- | --- | --- |");
    for &keys in &keys {
        differences(keys);
    }
    println!("\n| keys | usual round of a node | slowest | takes up a view |");
    println!("| --- | --- | --- | --- |");
    for &keys in &keys {
        looks(keys);
    }
    println!();
    sizes();
}
