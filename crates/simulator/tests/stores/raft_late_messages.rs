//! Fixed schedules of the store `raft` in which a message outlives the term or the disk that it was meant for.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use serde_json::{Value as Json, from_value, json};
use sibcheck_clocks::Actor;
use sibcheck_simulator::simulation::{Disk, Nanos};
use sibcheck_stores::{
    EffectsOf, RegisterAct, RegisterAnswer, RegisterRequest, Setting, StoreNode as _,
    raft::{Message, NodeRole, freshness::ServedResponse, message::Consensus},
    regions::{ClientRequest, Envelope, GroupPlace, GroupRecord, RegionNode},
};

use crate::answers_of;

/// The sender, the receiver and the message.
type InFlightMessage = (u32, u32, Envelope);

const ALL: [u32; 3] = [0, 1, 2];

/// Three nodes whose clocks and network the test controls.
#[derive(Default)]
struct ManualCluster {
    nodes: Vec<(RegionNode, Disk<GroupPlace, GroupRecord>)>,
    /// The nodes that can reach each other. Messages from or to others are lost.
    connected: Vec<u32>,
    in_flight: Vec<InFlightMessage>,
    /// Every message so far, delivered or lost.
    sent: Vec<InFlightMessage>,
    responses: Vec<RegisterAnswer>,
    requests: u64,
}

fn new_node(position: u32, disk: u64) -> (RegionNode, Disk<GroupPlace, GroupRecord>) {
    let setting = Setting {
        position,
        cluster: ["n1", "n2", "n3"].map(Actor::from).into(),
        disk,
        anti_entropy: Nanos::from_millis(20),
    };
    (RegionNode::create(setting), Disk::default())
}

impl ManualCluster {
    /// A cluster in which node 0 leads and the value is 1.
    fn new() -> Self {
        let mut cluster = Self {
            nodes: ALL.map(|node| new_node(node, 0)).into(),
            ..Self::default()
        };
        for node in ALL {
            cluster.start(node);
        }
        cluster.connected = ALL.into();
        cluster.elect(0);
        cluster.write(0, 1);
        cluster
    }

    /// Runs a step of a node, and delivers messages until none is in flight.
    fn step(&mut self, at: u32, step: impl FnOnce(&mut RegionNode, &mut EffectsOf<RegionNode>)) {
        let (node, disk) = &mut self.nodes[at as usize];
        let responses = answers_of(node, at, disk, &mut self.in_flight, step);
        self.responses.extend(
            responses
                .into_iter()
                .map(|(_, response)| ServedResponse::from(response).answer),
        );
        while !self.in_flight.is_empty() {
            let sent = self.in_flight.remove(0);
            self.sent.push(sent.clone());
            if self.connected.contains(&sent.0) && self.connected.contains(&sent.1) {
                self.deliver(&sent);
            }
        }
    }

    fn deliver(&mut self, (from, to, message): &InFlightMessage) {
        self.step(*to, |node, effects| node.message(*from, message, effects));
    }

    fn start(&mut self, node: u32) {
        self.step(node, |node, effects| {
            node.start(&mut std::iter::empty(), effects);
        });
    }

    /// Lets time pass for these nodes. The others are paused.
    fn tick(&mut self, nodes: &[u32], ticks: usize) {
        for node in nodes.repeat(ticks) {
            self.step(node, |node, effects| node.timer(0, effects));
        }
    }

    /// Cuts all links until these nodes have timed out, and then connects only them.
    fn time_out(&mut self, nodes: &[u32]) {
        self.connected.clear();
        self.tick(nodes, 15);
        self.connected = nodes.into();
    }

    fn role(&self, node: u32) -> NodeRole {
        self.nodes[node as usize].0.inspected(&"x".into()).role
    }

    fn elect(&mut self, node: u32) {
        self.tick(&[node], 12);
        assert_eq!(self.role(node), NodeRole::Leader);
    }

    /// Returns the response to a request, if there is one before the next tick.
    fn request(&mut self, node: u32, act: RegisterAct) -> Option<RegisterAnswer> {
        self.responses.clear();
        self.requests += 1;
        let id = self.requests;
        let request = RegisterRequest::new("x".into(), act);
        self.step(node, |node, effects| {
            node.request(id, ClientRequest::Register(request), &mut || 0, effects);
        });
        self.responses.pop()
    }

    fn write(&mut self, node: u32, value: u64) {
        let response = self.request(node, RegisterAct::Write(value.into()));
        assert_eq!(response, Some(RegisterAnswer::Done));
    }

    /// The latest message of the consensus protocol from one node to another that matches.
    fn last_sent(
        &self,
        link: (u32, u32),
        matches: fn(&Consensus<Json, Json>) -> bool,
    ) -> InFlightMessage {
        let found = self.sent.iter().rfind(|(from, to, message)| {
            let message: Message<Json, Json, Json> =
                from_value(json!(message)["told"].take()).unwrap();
            (*from, *to) == link
                && matches!(message, Message::Consensus { body, .. } if matches(&body))
        });
        found.unwrap().clone()
    }
}

/// Node 0 leads for many heartbeat rounds, steps down and is elected again. Returns a heartbeat of its first term.
fn reelect(cluster: &mut ManualCluster) -> InFlightMessage {
    cluster.tick(&ALL, 100);
    let heartbeat = cluster.last_sent((0, 1), |body| matches!(body, Consensus::Append { .. }));
    cluster.time_out(&ALL);
    cluster.elect(0);
    heartbeat
}

/// Replaces node 0 as the leader without its knowledge. It cannot confirm a read then.
fn assert_no_stale_read(cluster: &mut ManualCluster) {
    cluster.time_out(&[1, 2]);
    cluster.elect(1);
    cluster.write(1, 2);
    assert_eq!(cluster.role(0), NodeRole::Leader);
    assert_eq!(cluster.request(0, RegisterAct::Read), None);
}

#[test]
fn a_rejected_heartbeat_of_an_earlier_term_confirms_no_read() {
    let mut cluster = ManualCluster::new();
    let heartbeat = reelect(&mut cluster);
    cluster.deliver(&heartbeat);
    assert_no_stale_read(&mut cluster);
    // A leader of an earlier release would count any other round.
    cluster.last_sent((1, 0), |body| {
        *body == Consensus::Mismatch { from: 0, round: 0 }
    });
}

#[test]
fn the_old_round_in_a_rejection_by_an_earlier_release_is_ignored() {
    let mut cluster = ManualCluster::new();
    reelect(&mut cluster);
    let rejection: Message<Json, Json, Json> = Message::Consensus {
        term: 2,
        disk: 0,
        body: Consensus::Mismatch {
            from: 0,
            round: 100,
        },
    };
    cluster.deliver(&(1, 0, from_value(json!({"told": rejection})).unwrap()));
    assert_no_stale_read(&mut cluster);
}

/// A vote names its term, but not the candidate's disk.
#[test]
fn a_vote_for_a_lost_disk_does_not_elect_its_replacement() {
    let mut cluster = ManualCluster::new();
    // While the leader of term 1 is paused, node 1 wins term 2 and commits a write.
    cluster.time_out(&[1, 2]);
    cluster.elect(1);
    cluster.write(1, 2);
    let pre_vote = cluster.last_sent((2, 1), |body| *body == Consensus::WouldVote);
    let vote = cluster.last_sent((2, 1), |body| *body == Consensus::Vote { granted: true });
    // Node 1 loses its disk, and asks the old leader to let it join.
    cluster.nodes[1] = new_node(1, 7);
    cluster.connected = vec![0, 1];
    cluster.start(1);
    cluster.tick(&[0, 1], 14);
    assert_ne!(cluster.role(0), NodeRole::Leader);
    // Duplicates of the votes arrive while the new disk could stand for term 2.
    cluster.tick(&[1], 12);
    cluster.deliver(&pre_vote);
    cluster.deliver(&vote);
    assert_ne!(cluster.role(1), NodeRole::Leader, "two leaders in term 2");
    cluster.connected = ALL.into();
    cluster.tick(&ALL, 40);
    let latest = RegisterAnswer::Value(Some(2.into()));
    assert_eq!(cluster.request(1, RegisterAct::Read), Some(latest));
}
