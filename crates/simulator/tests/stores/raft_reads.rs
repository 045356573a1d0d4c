//! Tests which node answers a read whose client accepts an older value, and how old that is.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::sync::Arc;

use sibcheck_clocks::Actor;
use sibcheck_simulator::simulation::{Disk, Nanos};
use sibcheck_stores::{
    EffectsOf, RegisterAct, RegisterAnswer, RegisterRequest, Setting, StoreNode as _,
    raft::freshness::{Because, Freshness, ServedResponse},
    regions::{ClientRequest, Envelope, GroupPlace, GroupRecord, RegionNode},
};

use crate::answers_of;

const TICK: Nanos = Nanos::from_millis(20);

/// Some nodes, one of which may be cut off.
struct ReadCluster {
    nodes: Vec<(RegionNode, Disk<GroupPlace, GroupRecord>)>,
    in_flight: Vec<(u32, u32, Envelope)>,
    cut_off: Option<u32>,
    wall: Nanos,
    answers: Vec<ServedResponse>,
}

impl ReadCluster {
    fn new() -> Self {
        Self::of(3)
    }

    fn of(nodes: u32) -> Self {
        let names: Arc<[Actor]> = (1..=nodes).map(|n| format!("n{n}").into()).collect();
        let node = |position| {
            let setting = Setting {
                position,
                cluster: Arc::clone(&names),
                disk: 0,
                anti_entropy: TICK,
            };
            (RegionNode::create(setting), Disk::default())
        };
        let mut cluster = Self {
            nodes: (0..nodes).map(node).collect(),
            in_flight: Vec::new(),
            cut_off: None,
            wall: Nanos(0),
            answers: Vec::new(),
        };
        for node in 0..nodes {
            cluster.act(node, |node, effects| {
                node.start(&mut std::iter::empty(), effects);
            });
        }
        cluster.pass(20);
        cluster
    }

    fn act(&mut self, at: u32, act: impl FnOnce(&mut RegionNode, &mut EffectsOf<RegionNode>)) {
        let (node, disk) = &mut self.nodes[at as usize];
        let answers = answers_of(node, at, disk, &mut self.in_flight, act);
        self.answers.extend(
            answers
                .into_iter()
                .map(|(_, answer)| ServedResponse::from(answer)),
        );
    }

    /// Delivers what can arrive.
    fn deliver(&mut self) {
        while let Some((from, to, message)) = self.in_flight.pop() {
            if self.cut_off != Some(from) && self.cut_off != Some(to) {
                self.act(to, |node, effects| node.message(from, &message, effects));
            }
        }
    }

    fn pass(&mut self, ticks: u64) {
        for _ in 0..ticks {
            self.wall = self.wall + TICK;
            // A single node sets no timer.
            for node in (0..3).take(if self.nodes.len() > 1 { 3 } else { 0 }) {
                self.act(node, |node, effects| node.timer(0, effects));
                self.deliver();
            }
        }
    }

    /// Makes a request, and returns the answer if there is one at once or within some ticks.
    fn send_request(
        &mut self,
        node: u32,
        act: RegisterAct,
        fresh: Option<Freshness>,
    ) -> Option<ServedResponse> {
        self.answers.clear();
        let request = RegisterRequest {
            fresh,
            ..RegisterRequest::new("x".into(), act)
        };
        let wall = self.wall.0;
        self.act(node, |node, effects| {
            node.request(
                wall,
                ClientRequest::Register(request),
                &mut || wall,
                effects,
            );
        });
        self.deliver();
        if self.answers.is_empty() {
            self.pass(3);
        }
        self.answers.pop()
    }

    fn write(&mut self, node: u32, value: u64) -> u64 {
        let written = self.send_request(node, RegisterAct::Write(value.into()), None);
        written.unwrap().basis.unwrap().index
    }

    /// Reads what is at most so old: the value, who has it, and why it is new enough.
    fn read(&mut self, node: u32, fresh: Freshness) -> Option<(u64, u32, Because)> {
        let answered = self.send_request(node, RegisterAct::Read, Some(fresh))?;
        let RegisterAnswer::Value(Some(value)) = answered.answer else {
            return None;
        };
        let basis = answered.basis.unwrap();
        Some((value.as_u64().unwrap(), basis.node, basis.because))
    }
}

/// The position of the leader and of another node.
fn roles(cluster: &mut ReadCluster) -> (u32, u32) {
    let index = cluster.write(0, 1);
    assert!(index > 0);
    let basis = cluster
        .send_request(0, RegisterAct::Read, None)
        .unwrap()
        .basis;
    let leader = basis.unwrap().node;
    (leader, (leader + 1) % 3)
}

#[test]
fn a_follower_answers_while_it_knows_how_new_its_state_is() {
    let mut cluster = ReadCluster::new();
    let (leader, follower) = roles(&mut cluster);
    let within = |ticks| Freshness::Within(TICK.times(ticks));
    let by_leader = Some((1, leader, Because::Confirmed));
    assert_eq!(cluster.read(follower, within(10)), by_leader, "the first");
    cluster.pass(4);
    let recent = Because::Recent(TICK.times(4));
    assert_eq!(
        cluster.read(follower, within(10)),
        Some((1, follower, recent))
    );
    assert_eq!(cluster.read(follower, within(4)), by_leader, "too old");
    assert_eq!(cluster.read(follower, within(0)), by_leader, "the latest");
    // Cut off, it answers as long as what it does not know of is new.
    cluster.cut_off = Some(follower);
    cluster.write(leader, 2);
    cluster.pass(3);
    let old = cluster.read(follower, within(10)).unwrap();
    assert_eq!((old.0, old.1), (1, follower));
    cluster.pass(10);
    assert_eq!(cluster.read(follower, within(10)), None);
}

/// A node that stands still has no ticks, but finds that its wall clock has gone on. If that was set back, it asks.
#[test]
fn time_in_which_a_node_stood_still_counts() {
    let mut cluster = ReadCluster::new();
    let (leader, follower) = roles(&mut cluster);
    let within = Freshness::Within(TICK.times(10));
    cluster.read(follower, within).unwrap();
    cluster.wall = cluster.wall + TICK.times(50);
    let by_leader = Some((1, leader, Because::Confirmed));
    assert_eq!(cluster.read(follower, within), by_leader);
    cluster.wall = Nanos(5);
    cluster.pass(1);
    assert_eq!(cluster.read(follower, within), by_leader);
}

#[test]
fn a_client_finds_its_own_write_at_a_node_that_gets_it_later() {
    let mut cluster = ReadCluster::new();
    let (leader, follower) = roles(&mut cluster);
    let reached = Some((1, follower, Because::Reached));
    assert_eq!(cluster.read(follower, Freshness::After(1)), reached);
    cluster.cut_off = Some(follower);
    let index = cluster.write(leader, 2);
    assert_eq!(cluster.read(follower, Freshness::After(index)), None);
    cluster.cut_off = None;
    cluster.pass(5);
    let reached = Some((2, follower, Because::Reached));
    assert_eq!(cluster.read(follower, Freshness::After(index)), reached);
    // An entry that does not exist yet: the leader has whatever the client can know of.
    let by_leader = Some((2, leader, Because::Confirmed));
    let later = Freshness::After(index + 50);
    assert_eq!(cluster.read(follower, later), by_leader);
    assert_eq!(cluster.read(leader, later), by_leader);
}

/// It has no ticks, so it must not wait for one.
#[test]
fn a_node_without_others_answers_at_once() {
    let mut cluster = ReadCluster::of(1);
    cluster.write(0, 7);
    let before = cluster.wall;
    let found = cluster.read(0, Freshness::After(1_000));
    assert_eq!(found, Some((7, 0, Because::Confirmed)));
    assert_eq!(cluster.wall, before);
}
