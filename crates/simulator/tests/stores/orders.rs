//! Tests the Dynamo-style store under random orders of events. The simulator draws times, so it mostly
//! produces likely orders. Here the next event itself is drawn: a message arrives, late, twice or never, a
//! timer fires, a node crashes, leaves, joins or is removed by force. The checkers check the clients' results.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::cast_possible_truncation,
    reason = "a panic fails the test, and all numbers are small"
)]

use std::{collections::BTreeMap, fmt::Write as _, path::Path, sync::Arc};

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use sibcheck_checkers::{Claim, Invariant, Outcome, Verdict, format::read_history, judge};
use sibcheck_oracles::SplitMix64;

use crate::{answers_of, next_message, recovered, search};
use sibcheck_clocks::{Actor, DottedVersionVector, VectorClock};
use sibcheck_simulator::simulation::{Disk, Nanos};
use sibcheck_stores::{
    Change, Key, MaybeTombstone, Setting, SiblingAnswer, SiblingRequest, Store, StoreNode,
    dynamo::{Dynamo, Message, Place, Record},
};

/// A value, tagged with the operation that wrote it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct TaggedWrite {
    tag: u64,
    deleted: bool,
}

impl MaybeTombstone for TaggedWrite {
    fn is_tombstone(&self) -> bool {
        self.deleted
    }
}

type TaggedNode = Dynamo<TaggedWrite>;
type TaggedResponse = SiblingAnswer<TaggedWrite, DottedVersionVector>;

/// The number of steps after which a client stops waiting for an answer.
const TIMEOUT_STEPS: usize = 400;

/// An operation and its result, as seen by its client.
struct ClientOperation {
    client: String,
    node: usize,
    key: usize,
    invoked: usize,
    /// When it ended, and with which status.
    ended: Option<(usize, &'static str)>,
    /// `write`, `delete` or `read`, and its data.
    action: (&'static str, Json),
}

#[derive(Default)]
struct RandomClient {
    incarnation: u32,
    waiting: Option<usize>,
    /// The last successful read of each key, and its context.
    read: BTreeMap<usize, (usize, VectorClock)>,
}

struct World {
    store: Store,
    names: Arc<[Actor]>,
    random: SplitMix64,
    /// `None` while a node is down.
    nodes: Vec<Option<TaggedNode>>,
    disks: Vec<Disk<Place, Record<TaggedWrite>>>,
    in_flight: Vec<(u32, u32, Message<TaggedWrite>)>,
    /// The last change of membership that was requested of each node.
    requested_changes: Vec<Change>,
    /// Earlier copies of their disks.
    copies: Vec<Option<Disk<Place, Record<TaggedWrite>>>>,
    /// How many more nodes may be removed by force or get an old copy of their disk.
    spare: u32,
    claim: Claim,
    /// The number of the last start, if nodes get these numbers.
    starts: Option<u64>,
    clients: Vec<RandomClient>,
    operations: Vec<ClientOperation>,
    now: usize,
}

const KEYS: [&str; 2] = ["x", "y"];

impl World {
    fn new(store: &str, nodes: u32, seed: u64) -> Self {
        let store: Store = store.parse().unwrap();
        let mut world = Self {
            spare: store.spare_disks(nodes),
            claim: store.claim(nodes),
            starts: None,
            store,
            names: (1..=nodes).map(|n| format!("n{n}").into()).collect(),
            random: SplitMix64::new(seed),
            nodes: (0..nodes).map(|_| None).collect(),
            disks: (0..nodes).map(|_| Disk::default()).collect(),
            copies: vec![None; nodes as usize],
            in_flight: Vec::new(),
            requested_changes: vec![Change::Join; nodes as usize],
            clients: (0..4).map(|_| RandomClient::default()).collect(),
            operations: Vec::new(),
            now: 0,
        };
        for node in 0..nodes as usize {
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
            disk: 0,
            anti_entropy: Nanos::from_millis(48),
        };
        let node = self.nodes[at].insert(TaggedNode::build(self.store, setting));
        if let Some(starts) = &mut self.starts {
            *starts += 1;
            node.mark_start(*starts);
        }
        let found = recovered(&mut self.disks[at]);
        self.act(at, |node, effects| {
            node.start(&mut found.into_iter(), effects);
        });
    }

    /// Lets a node do something, unless it is down.
    fn act(
        &mut self,
        at: usize,
        act: impl FnOnce(&mut TaggedNode, &mut sibcheck_stores::EffectsOf<TaggedNode>),
    ) {
        let Some(node) = &mut self.nodes[at] else {
            return;
        };
        let disk = &mut self.disks[at];
        let in_flight = &mut self.in_flight;
        for (id, answer) in answers_of(node, at as u32, disk, in_flight, act) {
            self.record_response(id as usize, answer);
        }
    }

    /// Sends a request from an idle client to a node that is up.
    fn send_request(&mut self, client: usize, last: Option<(usize, usize)>) {
        let (key, node) = last.unwrap_or((self.below(KEYS.len()), self.below(self.nodes.len())));
        if self.clients[client].waiting.is_some() || self.nodes[node].is_none() {
            return;
        }
        let op = self.operations.len();
        let what = if last.is_some() { 0 } else { self.below(10) };
        let seen = self.clients[client].read.get(&key).cloned();
        let seen = if what == 9 { None } else { seen };
        let name: Key = KEYS[key].into();
        let (action, request) = if what < 4 {
            let read = json!({"siblings": [], "final": last.is_some()});
            let get = SiblingRequest::Get {
                key: name,
                quorum: None,
            };
            (("read", read), get)
        } else {
            let deleted = what < 6 && seen.is_some();
            let (sources, parents): (Vec<usize>, Vec<VectorClock>) = seen.into_iter().unzip();
            let put = SiblingRequest::Put {
                client: "c".into(),
                key: name,
                parents,
                value: TaggedWrite {
                    tag: op as u64,
                    deleted,
                },
                quorum: None,
            };
            let mut write = json!({"tag": op, "sources": sources});
            if !deleted {
                write["value"] = op.into();
            }
            ((if deleted { "delete" } else { "write" }, write), put)
        };
        self.operations.push(ClientOperation {
            client: format!("c{client}.{}", self.clients[client].incarnation),
            node,
            key,
            invoked: self.now,
            ended: None,
            action,
        });
        self.clients[client].waiting = Some(op);
        self.act(node, |node, effects| {
            node.request(op as u64, request, &mut || 0, effects);
        });
    }

    fn record_response(&mut self, op: usize, answer: TaggedResponse) {
        let waits = |client: &&mut RandomClient| client.waiting == Some(op);
        let Some(client) = self.clients.iter_mut().find(waits) else {
            return;
        };
        client.waiting = None;
        let operation = &mut self.operations[op];
        let status = match answer {
            SiblingAnswer::Written { stamp, .. } => {
                let dot = stamp.dot();
                operation.action.1["dot"] = json!([dot.actor().as_str(), dot.counter()]);
                "ok"
            }
            SiblingAnswer::Siblings { siblings, told, .. } => {
                let sibling =
                    |sibling: &sibcheck_stores::Sibling<TaggedWrite, DottedVersionVector>| {
                        let value = &sibling.value;
                        let dot = sibling.stamp.dot();
                        let dot = json!([dot.actor().as_str(), dot.counter()]);
                        if value.deleted {
                            json!({"tombstone": true, "tag": value.tag, "dot": dot})
                        } else {
                            json!({"value": value.tag, "tag": value.tag, "dot": dot})
                        }
                    };
                operation.action.1["siblings"] = siblings.iter().map(sibling).collect();
                let context = told.unwrap_or_default();
                client.read.insert(operation.key, (op, context));
                "ok"
            }
            SiblingAnswer::Refused(_) => "fail",
            SiblingAnswer::Unknown if operation.action.0 == "read" => "fail",
            SiblingAnswer::Unknown => {
                client.incarnation += 1;
                "info"
            }
        };
        operation.ended = Some((self.now, status));
    }

    /// Ends requests that have waited too long.
    fn time_out_requests(&mut self, timeout: usize) {
        for client in 0..self.clients.len() {
            if let Some(op) = self.clients[client].waiting
                && self.operations[op].invoked + timeout <= self.now
            {
                self.record_response(op, SiblingAnswer::Unknown);
            }
        }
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

    fn request_change(&mut self, at: usize, change: Change) {
        if self.nodes[at].is_some() {
            self.requested_changes[at] = change;
            self.act(at, |node, effects| node.change_members(change, effects));
        }
    }

    /// Tells another node that this one never comes back, whether it is down or not.
    fn remove(&mut self, node: usize) {
        let by = self.below(self.nodes.len());
        if by != node && self.nodes[by].is_some() {
            self.spare -= 1;
            self.requested_changes[node] = Change::Leave;
            self.act(by, |by, effects| by.remove_member(node as u32, effects));
        }
    }

    /// A node that is down gets the copy of its disk that was made last, if there is one.
    fn put_back_a_copy(&mut self, node: usize) {
        if let Some(copy) = self.copies[node].take() {
            self.spare -= 1;
            self.disks[node] = copy;
            // Two quorums may have shared only this disk.
            self.claim = Claim::Eventual;
        }
    }

    fn step(&mut self) {
        self.now += 1;
        let node = self.below(self.nodes.len());
        match self.below(1_000) {
            0..720 => self.deliver(true),
            720..850 => {
                let client = self.below(self.clients.len());
                self.send_request(client, None);
            }
            850..984 => self.act(node, |node, effects| node.timer(0, effects)),
            984 => self.copies[node] = Some(self.disks[node].clone()),
            985..990 if self.nodes[node].is_some() => {
                let survive = self.below(self.disks[node].unsynced() + 1);
                self.disks[node].crash(survive);
                self.nodes[node] = None;
            }
            985..995 if self.nodes[node].is_none() => {
                if self.spare > 0 && self.below(4) == 0 {
                    self.put_back_a_copy(node);
                }
                self.start(node);
            }
            995.. if self.spare > 0 && self.below(2) == 0 => self.remove(node),
            995.. => {
                let leaves = self.requested_changes[node] == Change::Join;
                let change = if leaves { Change::Leave } else { Change::Join };
                self.request_change(node, change);
            }
            _ => {}
        }
        self.time_out_requests(TIMEOUT_STEPS);
    }

    /// Lets time pass without faults.
    fn settle(&mut self) {
        for _ in 0..400 {
            for node in 0..self.nodes.len() {
                self.now += 1;
                self.act(node, |node, effects| node.timer(0, effects));
                self.deliver_all();
            }
        }
    }

    /// Ends all faults, lets the nodes settle, and reads each key at each node.
    fn heal(&mut self) {
        for node in 0..self.nodes.len() {
            if self.nodes[node].is_none() {
                self.start(node);
            }
            self.request_change(node, Change::Join);
        }
        self.settle();
        self.time_out_requests(0);
        for node in 0..self.nodes.len() {
            let seen = self.nodes[node].as_ref().unwrap().inspected(&"x".into());
            assert_eq!(
                seen.members.len(),
                self.nodes.len(),
                "all were told to join"
            );
            for key in 0..KEYS.len() {
                self.now += 1;
                self.send_request(0, Some((key, node)));
                while !self.in_flight.is_empty() {
                    self.deliver(false);
                }
            }
        }
    }

    /// The clients' history in sibcheck's own format.
    fn history(&self) -> String {
        let header = json!({
            "sibcheck_history": 2,
            "origin": "crates/simulator/tests/stores/orders.rs",
            "claim": self.claim.name(),
            "tombstones": "reaped",
            "operations": self.operations.len(),
        });
        let mut text = format!("{header}\n");
        for (op, operation) in self.operations.iter().enumerate() {
            let (ended, status) = operation.ended.unwrap_or((0, "info"));
            let mut line = json!({
                "op": op,
                "client": operation.client,
                "node": self.names[operation.node].as_str(),
                "key": KEYS[operation.key],
                "invoked_ns": operation.invoked,
                "status": status,
            });
            if status != "info" {
                line["completed_ns"] = ended.into();
            }
            line[operation.action.0] = operation.action.1.clone();
            writeln!(text, "{line}").unwrap();
        }
        text
    }
}

/// Runs one random world to its end and checks its history.
fn play(store: &str, nodes: u32, seed: u64) -> (String, Verdict) {
    let mut world = World::new(store, nodes, seed);
    // As in the simulator and the server. A node with an old copy of its disk needs them to name its dots.
    world.starts = Some(1);
    for _ in 0..3_000 {
        world.step();
    }
    world.heal();
    let text = world.history();
    let history = read_history(text.as_bytes()).unwrap();
    let claim = history.header.claim.unwrap();
    let verdict = judge(&history, claim).unwrap();
    (text, verdict)
}

fn violated(verdict: &Verdict) -> Vec<Invariant> {
    let violations = verdict.violations.iter();
    violations.map(|violation| violation.invariant).collect()
}

/// Runs a world for each seed and returns how many were valid.
fn run(store: &str, nodes: u32, seeds: std::ops::Range<u64>) -> u64 {
    let mut valid = 0;
    for seed in seeds {
        let (text, verdict) = play(store, nodes, seed);
        if verdict.outcome == Outcome::Violated {
            let file =
                Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("dynamo-orders-{seed}.jsonl"));
            std::fs::write(&file, text).unwrap();
            let violated = violated(&verdict);
            panic!(
                "{store} on {nodes} nodes, seed {seed}: {violated:?}; see {}",
                file.display()
            );
        }
        valid += u64::from(verdict.outcome == Outcome::Valid);
    }
    valid
}

impl World {
    /// A client's blind write, or one with a context. Returns its tag once it is acknowledged.
    fn put(&mut self, node: usize, key: usize, parents: Vec<VectorClock>) -> u64 {
        let op = self.operations.len();
        self.operations.push(ClientOperation {
            client: format!("c{op}"),
            node,
            key,
            invoked: self.now,
            ended: None,
            action: ("write", json!({})),
        });
        self.clients[0].waiting = Some(op);
        let value = TaggedWrite {
            tag: op as u64,
            deleted: false,
        };
        let put = SiblingRequest::Put {
            client: "c".into(),
            key: KEYS[key].into(),
            parents,
            value,
            quorum: None,
        };
        self.act(node, |node, effects| {
            node.request(op as u64, put, &mut || 0, effects);
        });
        self.deliver_all();
        let ended = self.operations[op].ended;
        assert_eq!(ended.map(|(_, status)| status), Some("ok"));
        op as u64
    }

    fn deliver_all(&mut self) {
        while !self.in_flight.is_empty() {
            self.deliver(false);
        }
    }

    /// The values that a key has at a node in the end.
    fn values(&mut self, node: usize, key: usize) -> Vec<u64> {
        self.heal();
        let reads = self.operations.iter().rev();
        let mut reads = reads.filter(|operation| (operation.node, operation.key) == (node, key));
        let siblings = reads.next().unwrap().action.1["siblings"].clone();
        let siblings = siblings.as_array().unwrap().iter();
        siblings
            .map(|sibling| sibling["tag"].as_u64().unwrap())
            .collect()
    }
}

#[test]
fn what_is_written_after_an_old_copy_of_a_disk_was_put_back_stays() {
    cov_mark::check!(others_know_dots_that_a_node_forgot);
    let mut world = World::new("dynamo:3-2-2", 3, 1);
    world.deliver_all();
    world.put(0, 0, Vec::new());
    let copy = world.disks[0].clone();
    world.put(0, 0, Vec::new());
    let third = world.put(0, 0, Vec::new());
    world.disks[0] = copy;
    world.start(0);
    let fourth = world.put(0, 0, Vec::new());
    for node in 0..3 {
        let values = world.values(node, 0);
        assert!(
            values.contains(&third) && values.contains(&fourth),
            "{values:?}"
        );
        let once = values.iter().filter(|value| **value == fourth);
        assert_eq!(once.count(), 1, "{values:?}");
    }
}

/// The node cannot learn from the others which dots it has forgotten.
#[test]
fn no_dot_is_reused_on_an_old_copy_while_a_member_is_down() {
    let mut world = World::new("dynamo:3-2-2", 3, 1);
    world.starts = Some(1);
    world.deliver_all();
    world.nodes[2] = None;
    let copy = world.disks[0].clone();
    world.start(0);
    let first = world.put(0, 0, Vec::new());
    world.disks[0] = copy;
    world.start(0);
    let second = world.put(0, 0, Vec::new());
    let mut values = world.values(1, 0);
    values.sort_unstable();
    assert_eq!(values, [first, second]);
}

/// Since the copy was made, the others may have dropped the tombstones of values that are in it.
#[test]
fn a_copy_from_before_the_members_changed_brings_nothing_back() {
    cov_mark::check!(an_old_copy_is_forgotten);
    let mut world = World::new("dynamo:3-2-2", 4, 1);
    world.settle();
    let written = world.put(0, 0, Vec::new());
    let copy = world.disks[0].clone();
    for change in [Change::Leave, Change::Join] {
        world.request_change(3, change);
        world.settle();
    }
    world.disks[0] = copy;
    world.start(0);
    for node in 0..4 {
        assert_eq!(world.values(node, 0), [written]);
    }
}

#[test]
fn the_context_of_another_key_makes_no_write_vanish() {
    let mut world = World::new("dynamo:3-2-2", 3, 1);
    world.deliver_all();
    let foreign = VectorClock::from_entries([("n1".into(), 5)]).unwrap();
    world.put(1, 1, vec![foreign]);
    let written = world.put(0, 1, Vec::new());
    assert!(world.values(2, 1).contains(&written));
}

#[test]
fn a_node_is_heard_although_its_disk_seems_older_than_the_one_before() {
    cov_mark::check!(others_know_a_later_incarnation);
    let mut world = World::new("dynamo:3-2-2", 3, 1);
    world.deliver_all();
    for _ in 0..3 {
        world.start(0);
        world.deliver_all();
    }
    // An empty disk: its first incarnation counts less than those that the others know.
    world.disks[0] = Disk::default();
    world.start(0);
    world.deliver_all();
    let written = world.put(0, 0, Vec::new());
    assert!(world.values(1, 0).contains(&written));
}

#[test]
#[ignore = "long; quick: corpora::plans_get_their_verdicts"]
fn the_same_orders_find_planted_bugs() {
    for bug in [
        "write-quorum-short",
        "sloppy-quorum-strict",
        "repair-overwrites",
        "hint-in-memory",
        "hint-written-anew",
        "actor-reused",
        "counter-lost",
        "views-disagree",
        "reaped-early",
        "tree-without-deletes",
    ] {
        let store = format!("faulty:{bug}");
        let breaks = store.parse::<Store>().unwrap().breaks().unwrap();
        let found = (0..400).find(|seed| violated(&play(&store, 4, *seed).1).contains(&breaks));
        assert!(found.is_some(), "{store} is never found out");
    }
}

#[test]
fn no_order_of_events_breaks_a_promise() {
    cov_mark::check!(others_know_dots_that_a_node_forgot);
    cov_mark::check!(a_written_key_was_handed_off);
    keeps_promises(0, search::quick_or_full(30, 60));
}

fn keeps_promises(seed: u64, runs: u64) {
    for (store, nodes) in STORES {
        let valid = run(store, nodes, seed..seed + runs);
        assert!(
            valid > runs * 5 / 6,
            "{store} is hardly tested: {valid} of {runs} runs are valid"
        );
    }
}

const STORES: [(&str, u32); 4] = [
    ("dynamo:3-2-2", 4),
    ("dynamo:3-2-2", 3),
    ("dynamo:3-2-2-blocking", 5),
    ("dynamo:3-2-2-sloppy", 5),
];

#[test]
#[ignore = "long: .ci/long runs it"]
fn no_order_of_events_breaks_a_promise_in_many_runs() {
    let runs = search::number("SIBCHECK_HISTORIES").unwrap_or_else(|| search::size(20_000));
    keeps_promises(search::seed() + 1_000, runs);
}
