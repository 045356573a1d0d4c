//! Tests the store `raft` under random orders of events, as `orders.rs` does for `dynamo`: a message arrives, late,
//! twice or never, a timer fires, a node crashes, loses its disk, leaves, joins or is removed by force.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::cast_possible_truncation,
    reason = "a panic fails the test, and all numbers are small"
)]

use std::{fmt::Write as _, sync::Arc};

use serde_json::json;
use sibcheck_checkers::{
    Outcome,
    format::{AnyHistory, read_recorded},
    registers,
};
use sibcheck_oracles::SplitMix64;

use crate::{answers_of, next_message, recovered, search};
use sibcheck_clocks::Actor;
use sibcheck_simulator::simulation::{Disk, Nanos};
use sibcheck_stores::{
    Change, EffectsOf, RegisterAct, RegisterAnswer, RegisterRequest, Setting, Store,
    StoreNode as _,
    raft::freshness::ServedResponse,
    regions::{ClientRequest, Envelope, GroupPlace, GroupRecord, RegionNode},
};

/// The number of steps after which a client stops waiting for an answer.
const TIMEOUT_STEPS: usize = 600;

/// A client's operation.
struct ClientOperation {
    client: String,
    node: usize,
    invoked: usize,
    ended: Option<usize>,
    status: &'static str,
    what: (&'static str, serde_json::Value),
}

struct World {
    store: Store,
    names: Arc<[Actor]>,
    random: SplitMix64,
    /// `None` while a node is down.
    nodes: Vec<Option<RegionNode>>,
    disks: Vec<Disk<GroupPlace, GroupRecord>>,
    /// The numbers of the disks.
    numbers: Vec<u64>,
    in_flight: Vec<(u32, u32, Envelope)>,
    /// How many more disks may be lost, or nodes be removed by force.
    spare: u32,
    /// Whether members leave and join.
    changes: bool,
    /// The operation for which each client waits.
    clients: Vec<Option<usize>>,
    operations: Vec<ClientOperation>,
    now: usize,
}

impl World {
    /// A new cluster. If the first disks are not numbered from 0, as in a real one, nodes must find out that they are the
    /// first.
    fn new(store: &str, nodes: usize, first_disk: u64, seed: u64) -> Self {
        let store: Store = store.parse().unwrap();
        let mut world = Self {
            spare: if seed % 3 == 1 {
                0
            } else {
                store.spare_disks(nodes as u32)
            },
            changes: !seed.is_multiple_of(3),
            store,
            names: (1..=nodes).map(|n| format!("n{n}").into()).collect(),
            random: SplitMix64::new(seed),
            nodes: (0..nodes).map(|_| None).collect(),
            disks: (0..nodes).map(|_| Disk::default()).collect(),
            numbers: vec![first_disk; nodes],
            in_flight: Vec::new(),
            clients: vec![None; 4],
            operations: Vec::new(),
            now: 0,
        };
        for node in 0..nodes {
            world.start(node);
        }
        world
    }

    fn below(&mut self, bound: usize) -> usize {
        self.random.below(bound as u64) as usize
    }

    fn start(&mut self, at: usize) {
        let setting = Setting {
            position: at as u32,
            cluster: Arc::clone(&self.names),
            disk: self.numbers[at],
            anti_entropy: Nanos::from_millis(48),
        };
        self.nodes[at] = Some(RegionNode::build(self.store, setting));
        let found = recovered(&mut self.disks[at]);
        self.act(at, |node, effects| {
            node.start(&mut found.into_iter(), effects);
        });
    }

    /// Lets a node do something, unless it is down.
    fn act(&mut self, at: usize, act: impl FnOnce(&mut RegionNode, &mut EffectsOf<RegionNode>)) {
        let Some(node) = &mut self.nodes[at] else {
            return;
        };
        let disk = &mut self.disks[at];
        let in_flight = &mut self.in_flight;
        for (id, answer) in answers_of(node, at as u32, disk, in_flight, act) {
            self.record_response(id as usize, ServedResponse::from(answer).answer);
        }
    }

    /// Sends a request from an idle client to a node that is up.
    fn send_request(&mut self, client: usize, node: usize, reads: bool) {
        if self.clients[client].is_some() || self.nodes[node].is_none() {
            return;
        }
        let op = self.operations.len();
        let (act, what) = if reads {
            (RegisterAct::Read, ("read", json!({})))
        } else {
            let write = RegisterAct::Write(op.into());
            (write, ("write", json!({"value": op})))
        };
        self.operations.push(ClientOperation {
            client: format!("c{op}"),
            node,
            invoked: self.now,
            ended: None,
            status: "info",
            what,
        });
        self.clients[client] = Some(op);
        let request = RegisterRequest::new("x".into(), act);
        self.act(node, |node, effects| {
            node.request(
                op as u64,
                ClientRequest::Register(request),
                &mut || 0,
                effects,
            );
        });
    }

    fn record_response(&mut self, op: usize, answer: RegisterAnswer) {
        let Some(client) = self.clients.iter_mut().find(|client| **client == Some(op)) else {
            return;
        };
        *client = None;
        let operation = &mut self.operations[op];
        operation.status = match answer {
            RegisterAnswer::Value(value) => {
                operation.what.1["value"] = value.unwrap_or_default();
                "ok"
            }
            RegisterAnswer::Done | RegisterAnswer::Mismatch(_) | RegisterAnswer::Each { .. } => {
                "ok"
            }
            RegisterAnswer::Unavailable => "fail",
            RegisterAnswer::Unknown => "info",
        };
        operation.ended = (operation.status != "info").then_some(self.now);
    }

    /// Delivers a message, usually the oldest one. It may be lost, or delivered twice.
    fn deliver(&mut self, faulty: bool) {
        let next = next_message(&mut self.in_flight, &mut self.random, faulty);
        let Some((from, to, message)) = next else {
            return;
        };
        self.act(to as usize, |node, effects| {
            node.message(from, &message, effects);
        });
    }

    fn crash(&mut self, node: usize) {
        let survive = self.below(self.disks[node].unsynced() + 1);
        self.disks[node].crash(survive);
        self.nodes[node] = None;
    }

    fn lose_disk(&mut self, node: usize) {
        self.disks[node] = Disk::default();
        self.numbers[node] += 1;
    }

    fn step(&mut self) {
        self.now += 1;
        let node = self.below(self.nodes.len());
        match self.below(2_000) {
            0..1_500 => self.deliver(true),
            1_500..1_600 => {
                let client = self.below(self.clients.len());
                let reads = self.below(2) == 0;
                self.send_request(client, node, reads);
            }
            1_600..1_980 => self.act(node, |node, effects| node.timer(0, effects)),
            1_980..1_985 if self.nodes[node].is_some() => self.crash(node),
            1_980..1_992 if self.nodes[node].is_none() => {
                if self.spare > 0 && self.below(2) == 0 {
                    self.spare -= 1;
                    self.lose_disk(node);
                }
                self.start(node);
            }
            1_992.. if !self.changes => {}
            1_992..1_994 => {
                let by = self.below(self.nodes.len());
                self.act(by, |by, effects| by.remove_member(node as u32, effects));
            }
            1_994.. => {
                let leaves = self.below(2) == 0;
                let change = if leaves { Change::Leave } else { Change::Join };
                self.act(node, |node, effects| node.change_members(change, effects));
            }
            _ => {}
        }
        for client in 0..self.clients.len() {
            if let Some(op) = self.clients[client]
                && self.operations[op].invoked + TIMEOUT_STEPS <= self.now
            {
                self.record_response(op, RegisterAnswer::Unknown);
            }
        }
    }

    /// Lets time pass without faults.
    fn settle(&mut self, rounds: usize) {
        for _ in 0..rounds {
            for node in 0..self.nodes.len() {
                self.now += 1;
                self.act(node, |node, effects| node.timer(0, effects));
                while !self.in_flight.is_empty() {
                    self.deliver(false);
                }
            }
        }
    }

    /// The positions of the members, as far as a node knows.
    fn members(&self, node: usize) -> Vec<u32> {
        let known = self.nodes[node]
            .as_ref()
            .and_then(RegionNode::membership)
            .unwrap();
        assert_eq!(known.next, None);
        known.members
    }

    fn read(&mut self, node: usize) -> serde_json::Value {
        assert!(self.can_read(node), "a read at node {node}");
        let operation = self.operations.last().unwrap();
        operation.what.1["value"].clone()
    }

    /// Whether a read at this node is answered.
    fn can_read(&mut self, node: usize) -> bool {
        self.clients[0] = None;
        self.send_request(0, node, true);
        self.settle(10);
        self.operations
            .last()
            .is_some_and(|operation| operation.status == "ok")
    }

    /// Ends all faults, and reads at each node. Whether the cluster goes on, which it need not if most of the members
    /// have lost their disks.
    fn heal(&mut self) -> bool {
        for node in 0..self.nodes.len() {
            if self.nodes[node].is_none() {
                self.start(node);
            }
            self.act(node, |node, effects| {
                node.change_members(Change::Join, effects);
            });
        }
        self.settle(100);
        let all: Vec<u32> = (0..self.nodes.len() as u32).collect();
        let known =
            |node: &Option<RegionNode>| node.as_ref().and_then(RegionNode::membership).unwrap();
        let are_in = self.nodes.iter().all(|node| known(node).members == all);
        are_in && (0..self.nodes.len()).all(|node| self.can_read(node))
    }

    /// The clients' history in sibcheck's own format.
    fn history(&self) -> String {
        let header = json!({
            "sibcheck_history": 3,
            "object": "register",
            "origin": "crates/simulator/tests/stores/raft_orders.rs",
            "claim": "linearizable",
            "operations": self.operations.len(),
        });
        let mut text = format!("{header}\n");
        for (op, operation) in self.operations.iter().enumerate() {
            let mut line = json!({
                "op": op,
                "client": operation.client,
                "node": self.names[operation.node].as_str(),
                "key": "x",
                "invoked_ns": operation.invoked,
                "status": operation.status,
            });
            if let Some(ended) = operation.ended {
                line["completed_ns"] = ended.into();
            }
            line[operation.what.0] = operation.what.1.clone();
            writeln!(text, "{line}").unwrap();
        }
        text
    }
}

/// Runs a random world to its end. Returns the verdict, and whether the cluster went on in the end.
fn play(store: &str, nodes: usize, first_disk: u64, seed: u64) -> (Outcome, bool) {
    let mut world = World::new(store, nodes, first_disk, seed);
    if first_disk > 0 {
        // A cluster begins once all nodes have met.
        world.settle(1);
    }
    for _ in 0..8_000 {
        world.step();
    }
    let goes_on = world.heal();
    let text = world.history();
    let AnyHistory::Registers(history) = read_recorded(text.as_bytes()).unwrap() else {
        panic!("no registers: {text}");
    };
    let verdict = registers::check(&history, registers::Budget::default()).unwrap();
    (verdict.outcome, goes_on)
}

#[test]
fn no_order_of_events_makes_the_store_forget() {
    orders(0..search::quick_or_full(20, 60));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn no_order_of_events_makes_the_store_forget_in_many_runs() {
    orders(search::seeds(1_000..3_000));
}

fn orders(seeds: std::ops::Range<u64>) {
    for (store, nodes, first_disk) in [
        ("raft", 3, 0),
        ("raft", 5, 0),
        ("raft:log", 4, 0),
        ("raft", 3, 100),
        ("raft", 5, 100),
    ] {
        for seed in seeds.clone() {
            let (outcome, goes_on) = play(store, nodes, first_disk, seed);
            let case = format!("{store} on {nodes} nodes, disks from {first_disk}, seed {seed}");
            // A cluster that ends leaves many writes of which nobody knows whether they took effect.
            assert!(
                outcome == Outcome::Valid || outcome == Outcome::Unknown && !goes_on,
                "{case}: {outcome:?}"
            );
            // With few members left, a lost disk can be one too many.
            assert!(goes_on || seed % 3 == 2, "{case} does not go on");
        }
    }
}

#[test]
fn a_vote_that_was_forgotten_is_found_out() {
    let found =
        (0..400).find(|seed| play("faulty:double-vote", 3, 0, *seed).0 == Outcome::Violated);
    assert!(found.is_some(), "never found out");
}

#[test]
fn a_node_leaves_and_joins_and_the_last_one_stays() {
    cov_mark::check!(a_leader_has_left);
    let mut world = World::new("raft", 3, 0, 1);
    world.settle(20);
    for (node, members) in [(0, vec![1, 2]), (2, vec![1]), (1, vec![1])] {
        world.act(node, |node, effects| {
            node.change_members(Change::Leave, effects);
        });
        world.settle(40);
        for node in 0..3 {
            assert_eq!(world.members(node), members);
            world.read(node);
        }
    }
    // It counts again, and the one that was alone can go.
    world.act(0, |node, effects| {
        node.change_members(Change::Join, effects);
    });
    world.settle(60);
    for node in 0..3 {
        assert_eq!(world.members(node), [0]);
        world.read(node);
    }
}

#[test]
fn a_lost_disk_is_replaced_and_a_lost_majority_ends_everything() {
    let mut world = World::new("raft", 3, 100, 1);
    world.settle(20);
    for node in 0..3 {
        world.send_request(0, node, false);
        world.settle(10);
        let written = world.operations.len() - 1;
        world.crash(node);
        world.lose_disk(node);
        world.start(node);
        world.settle(40);
        assert_eq!(world.members(node), [0, 1, 2]);
        assert_eq!(world.read(node), written);
    }
    for node in 0..2 {
        world.crash(node);
        world.lose_disk(node);
    }
    (0..2).for_each(|node| world.start(node));
    world.settle(60);
    world.send_request(0, 2, true);
    world.settle(40);
    assert_eq!(world.operations.last().unwrap().status, "fail");
}

/// The change would need the node that is down, and nothing could be committed until it is back.
#[test]
fn a_node_that_leaves_waits_until_all_others_can_go_on_without_it() {
    cov_mark::check!(too_few_are_up_to_end_a_change);
    let mut world = World::new("raft", 3, 0, 1);
    world.settle(20);
    world.crash(1);
    world.settle(20);
    world.act(2, |node, effects| {
        node.change_members(Change::Leave, effects);
    });
    world.settle(40);
    assert_eq!(world.members(0), [0, 1, 2]);
    assert!(world.can_read(0) && world.can_read(2));
    world.lose_disk(1);
    world.start(1);
    world.settle(80);
    for node in 0..3 {
        assert_eq!(world.members(node), [0, 1]);
        world.read(node);
    }
}

#[test]
fn a_dead_member_is_removed_and_may_come_back() {
    let mut world = World::new("raft", 4, 0, 1);
    world.settle(20);
    world.crash(3);
    world.act(1, |node, effects| node.remove_member(3, effects));
    world.settle(40);
    assert_eq!(world.members(0), [0, 1, 2]);
    world.start(3);
    world.settle(40);
    assert_eq!(world.members(0), [0, 1, 2, 3]);
}
