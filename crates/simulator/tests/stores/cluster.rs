//! Tests what the nodes of the Dynamo-style store send and store when nothing fails.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use sibcheck_stores::{Change, SiblingAnswer, StoreNode as _};

use crate::nodes::{DynamoCluster, key};

/// A coordinator that owns the key exchanges messages with the N − 1 other owners; for a read at any other
/// node, it asks all N. A write at a node that is no owner is forwarded to one.
#[test]
fn a_put_and_a_get_take_the_documented_number_of_messages() {
    for owners in 1..=5u32 {
        let enough = owners / 2 + 1;
        let mut cluster = DynamoCluster::new(&format!("dynamo:{owners}-{enough}-{enough}"), 7);
        for number in 0..20 {
            let key = key(number);
            let owning = cluster.seen(0, &key).owners;
            assert_eq!(owning.len(), owners as usize);
            for node in 0..7 {
                let expected: u64 = if owning.contains(&node) {
                    2 * (u64::from(owners) - 1)
                } else {
                    2 * u64::from(owners)
                };
                let case = format!("N = {owners}, node {node}, owners {owning:?}");
                let value = Some(format!("{number}-{node}"));
                let put = cluster.put(node, key.clone(), None, value);
                assert!(matches!(put, Some(SiblingAnswer::Written { .. })), "{case}");
                assert_eq!(cluster.take_sent().messages, expected, "put: {case}");
                let got = cluster.get(node, key.clone());
                assert!(
                    matches!(got, Some(SiblingAnswer::Siblings { .. })),
                    "{case}"
                );
                assert_eq!(cluster.take_sent().messages, expected, "get: {case}");
            }
        }
    }
}

/// Clocks have an entry for each source of dots, and only owners assign dots. So 1,000 clients, who write
/// through every node, make no clock longer. A node that hands a key off and gets it back counts as a new
/// source.
#[test]
fn clocks_grow_with_replicas_and_epochs_and_not_with_clients() {
    let longest = |cluster: &DynamoCluster| {
        let load = cluster.nodes.iter().map(sibcheck_stores::StoreNode::load);
        load.map(|load| load.number("the most entries of a clock"))
            .max()
    };
    let mut cluster = DynamoCluster::new("dynamo:3-2-2", 5);
    let write = |cluster: &mut DynamoCluster, client: u32| {
        let key = key(client % 3);
        let read = cluster.get(client % 5, key.clone());
        let Some(SiblingAnswer::Siblings { told, .. }) = read else {
            panic!("{read:?}");
        };
        // One in three has seen nothing.
        let context = if client.is_multiple_of(3) { None } else { told };
        cluster.put(client % 5, key, context, Some(client.to_string()));
    };
    for client in 0..1_000 {
        write(&mut cluster, client);
    }
    assert!(longest(&cluster) <= Some(3), "{:?}", longest(&cluster));
    let mut sources = 3;
    for changes in 1..=3 {
        for node in 0..5 {
            cluster.change(node, Change::Leave);
            cluster.change(node, Change::Join);
        }
        for client in 0..1_000 {
            write(&mut cluster, client);
        }
        let longest = longest(&cluster).unwrap();
        assert!(
            longest > sources,
            "{longest} after {changes}: nobody was renamed"
        );
        assert!(longest <= 5 * (changes + 1), "{longest} after {changes}");
        sources = longest;
    }
}

/// A restarted node and its peers tell each other how often they have started, so that the first write that
/// one of them forwards to another succeeds. A forwarded write is only valid for one such incarnation of a node.
#[test]
fn what_is_forwarded_after_a_restart_is_done() {
    let mut cluster = DynamoCluster::new("dynamo:3-2-2", 5);
    for incarnation in 1..=3 {
        for node in 0..5 {
            cluster.restart(node, incarnation);
        }
        for number in 0..30 {
            let key = key(number);
            for node in 0..5 {
                let put = cluster.put(
                    node,
                    key.clone(),
                    None,
                    Some(format!("{incarnation}-{node}")),
                );
                assert!(
                    matches!(put, Some(SiblingAnswer::Written { .. })),
                    "{put:?} after {incarnation} restarts"
                );
            }
        }
    }
}

/// A dead member blocks every change until it is removed by force, whether it is the claimant or not. All that was
/// acknowledged stays, and the node begins anew if it comes back.
#[test]
fn a_change_goes_on_once_a_dead_member_is_removed() {
    for dead in [0, 3] {
        let mut cluster = DynamoCluster::new("dynamo:3-2-2", 5);
        cluster.change(4, Change::Leave);
        cluster.fill(60);
        cluster.cut_off.insert(dead);
        let pass = |cluster: &mut DynamoCluster| (0..100).for_each(|_| cluster.round());
        cluster.act(4, |node, effects| {
            node.change_members(Change::Join, effects);
        });
        pass(&mut cluster);
        assert!(!cluster.seen(1, &key(0)).members.contains(&4));
        cluster.act(2, |node, effects| node.remove_member(dead, effects));
        pass(&mut cluster);
        let others: Vec<u32> = (0..5).filter(|node| *node != dead).collect();
        for &node in &others {
            let seen = cluster.seen(node, &key(0));
            assert_eq!((&seen.members, seen.changes), (&others, false));
            for number in 0..60 {
                let read = cluster.get(node, key(number));
                let Some(SiblingAnswer::Siblings { siblings, .. }) = read else {
                    panic!("{read:?}");
                };
                assert_eq!(siblings.len(), 1, "key {number} at {node}");
            }
        }
        cluster.cut_off.clear();
        pass(&mut cluster);
        let notices = cluster.nodes[dead as usize].take_notices();
        assert!(notices[0].contains("was removed"), "{notices:?}");
        let has = |cluster: &DynamoCluster| {
            let has = |number: &u32| !cluster.seen(dead, &key(*number)).siblings.is_empty();
            (0..60).filter(has).count()
        };
        assert_eq!(has(&cluster), 0);
        cluster.change(dead, Change::Join);
        assert!(has(&cluster) > 20, "it owns its share again");
    }
}
