//! Tests what regions and versions cost, and splits that runs with short values do not reach.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use serde_json::{Value as Json, json};
use sibcheck_built_in::RegionCluster;
use sibcheck_simulator::simulation::Nanos;
use sibcheck_stores::{
    Key, RegisterAct, RegisterRequest,
    regions::{ClientRequest, Decision, Mode, MvccValue, RegionStatus, Response, key_of},
};

const SECOND: Nanos = Nanos::from_millis(1_000);

fn cluster(nodes: u32) -> RegionCluster {
    RegionCluster::new("raft".parse().unwrap(), nodes)
}

fn key(number: u32) -> Key {
    key_of(&format!("{number:06}").into())
}

fn access(
    cluster: &mut RegionCluster,
    node: u32,
    number: u32,
    value: Option<Json>,
) -> Option<Json> {
    match cluster.call(
        node,
        ClientRequest::InRegion {
            key: key(number),
            value,
            numbered: None,
        },
    ) {
        Some(Response::InRegion(_, value)) => value,
        other => panic!("{other:?}"),
    }
}

fn regions(cluster: &mut RegionCluster, node: u32) -> Vec<RegionStatus> {
    let Some(Response::Regions(regions)) = cluster.call(node, ClientRequest::Regions) else {
        panic!()
    };
    regions
}

fn split(cluster: &mut RegionCluster, region: u32) {
    let response = cluster.call(
        0,
        ClientRequest::Split {
            region: region.into(),
            key: key(region),
        },
    );
    assert!(matches!(response, Some(Response::Split(_))), "{response:?}");
}

#[test]
fn a_hundred_idle_regions_cost_at_most_three_times_the_messages_of_one() {
    for nodes in [3, 5] {
        let mut cluster = cluster(nodes);
        let idle = |cluster: &mut RegionCluster| {
            cluster.run_for(SECOND.times(2));
            let before = cluster.messages();
            cluster.run_for(SECOND);
            cluster.messages() - before
        };
        let one = idle(&mut cluster);
        (1..100).for_each(|region| split(&mut cluster, region));
        let hundred = idle(&mut cluster);
        println!("{nodes} nodes: {one} messages a second with one region, {hundred} with 100");
        assert!(hundred <= 3 * one);
        let regions = regions(&mut cluster, 0);
        for node in 0..nodes {
            let led = regions
                .iter()
                .filter(|region| region.leader == Some(node))
                .count();
            assert!(
                led.abs_diff(100 / nodes as usize) <= 1,
                "{node} leads {led}"
            );
        }
    }
}

#[test]
fn a_large_region_splits_by_itself_and_a_node_that_missed_it_takes_over() {
    let mut cluster = cluster(3);
    cluster.kill(2);
    cluster.run_for(SECOND);
    let value = |number: u32| json!(format!("{number:020000}"));
    for number in 0..200 {
        access(&mut cluster, 0, number, Some(value(number)));
    }
    cluster.run_for(SECOND);
    let all = regions(&mut cluster, 0);
    assert!(
        all.len() >= 4 && all.iter().all(|region| region.bytes <= 1 << 20),
        "{all:?}"
    );
    cluster.restart(2);
    cluster.run_for(SECOND);
    cluster.kill(0);
    cluster.kill(2);
    cluster.restart(2);
    cluster.run_for(SECOND);
    for number in 0..200 {
        assert_eq!(access(&mut cluster, 2, number, None), Some(value(number)));
    }
    assert_eq!(cluster.up().last().unwrap().1.replicas().count(), all.len());
}

#[test]
fn overwrites_and_deletes_leave_a_bounded_state() {
    let overwrite = |cluster: &mut RegionCluster, number: u32| {
        let Some(Response::Begun(transaction)) =
            cluster.call(0, ClientRequest::Begin(Mode::Optimistic))
        else {
            panic!()
        };
        let writes = vec![(key(0), MvccValue::Present(number.into()))];
        let response = cluster.call(
            0,
            ClientRequest::Commit {
                transaction,
                reads: Vec::new(),
                writes,
            },
        );
        assert!(matches!(
            response,
            Some(Response::Decided(Decision::Committed { .. }))
        ));
    };
    let delete = |cluster: &mut RegionCluster, number: u32| {
        // Every entry adds a key.
        let parts = vec![
            (key(number + 1), RegisterAct::Write(1.into())),
            (key(number), RegisterAct::Delete),
        ];
        cluster.call(
            0,
            ClientRequest::Register(RegisterRequest::new(
                key(number),
                RegisterAct::Transaction(parts),
            )),
        );
    };
    for work in [overwrite, delete] {
        let mut cluster = cluster(1);
        let mut peak = |numbers: std::ops::Range<u32>| {
            let sizes = numbers.filter_map(|number| {
                work(&mut cluster, number);
                (number % 1_000 == 0).then(|| {
                    cluster
                        .records(0)
                        .map(|(_, record)| serde_json::to_vec(record).unwrap().len())
                        .sum::<usize>()
                })
            });
            sizes.max().unwrap()
        };
        let early = peak(0..20_000);
        let late = peak(20_000..60_000);
        assert!(late < early * 3 / 2, "{early}, then {late} bytes");
    }
}

fn register(number: u32, act: RegisterAct) -> ClientRequest {
    ClientRequest::Register(RegisterRequest::new(key(number), act))
}

#[test]
fn a_write_outside_the_first_region_takes_three_entries() {
    let mut cluster = cluster(3);
    split(&mut cluster, 1);
    cluster.run_for(SECOND);
    let messages = [0, 1].map(|region| {
        let leader = regions(&mut cluster, 0)[region as usize].leader.unwrap();
        let without_heartbeats = (0..50).map(|_| {
            let before = cluster.messages();
            access(&mut cluster, leader, region, Some(1.into()));
            cluster.messages() - before
        });
        without_heartbeats.min().unwrap()
    });
    assert_eq!(messages, [4, 14]);
}

#[test]
fn concurrent_writers_and_readers_of_one_key_all_succeed() {
    let mut cluster = cluster(3);
    split(&mut cluster, 1);
    cluster.run_for(SECOND);
    let requests: Vec<_> = (0..600)
        .map(|at| {
            cluster.run_for(Nanos::from_micros(100));
            let act = if at % 4 == 0 {
                RegisterAct::Read
            } else {
                RegisterAct::Write(at.into())
            };
            cluster.send(at % 3, register(1, act))
        })
        .collect();
    cluster.run_for(Nanos::from_millis(20));
    for id in requests {
        assert!(matches!(
            cluster.take_response(id),
            Some(Response::Register(_))
        ));
    }
}

#[test]
fn the_index_of_a_transaction_covers_each_of_its_regions() {
    let mut cluster = cluster(1);
    split(&mut cluster, 1);
    let mut index = |request| match cluster.call(0, request) {
        Some(Response::Register(answered)) => answered.basis.unwrap().index,
        other => panic!("{other:?}"),
    };
    let write = RegisterAct::Write(1.into());
    let before = (0..30).map(|_| index(register(1, write.clone()))).max();
    let both = RegisterAct::Transaction(vec![(key(0), write.clone()), (key(1), write)]);
    assert!(Some(index(register(0, both))) > before);
}

#[test]
fn a_snapshot_sees_no_write_that_a_later_read_has_missed() {
    let mut cluster = cluster(3);
    split(&mut cluster, 1);
    cluster.run_for(SECOND);
    let [oracle, owner] = [0, 1].map(|at| regions(&mut cluster, 0)[at].leader.unwrap());
    for round in 0..150 {
        cluster.send(round % 3, register(1, RegisterAct::Write(round.into())));
        cluster.run_for(Nanos::from_micros(100).times(round.into()));
        let Some(Response::Begun(transaction)) =
            cluster.call(oracle, ClientRequest::Begin(Mode::Snapshot))
        else {
            panic!()
        };
        let later = access(&mut cluster, owner, 1, None);
        cluster.run_for(Nanos::from_millis(20));
        let Some(Response::Version(seen)) = cluster.call(
            0,
            ClientRequest::Read {
                transaction,
                key: key(1),
            },
        ) else {
            panic!()
        };
        let [seen, later] =
            [seen.value.json(), later.as_ref()].map(|value| value.and_then(Json::as_u64));
        assert!(seen <= later, "round {round}");
    }
}
