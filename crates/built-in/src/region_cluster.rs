//! Nodes of the store `raft` that are driven step by step, for the demo of transactions and for tests.
//!
//! A plan cannot leave a transaction open, or kill a node at a step of a commit. Here every message takes a millisecond.

use std::collections::BTreeMap;

use sibcheck_simulator::{
    nodes::node_name,
    simulation::{Disk, Nanos},
};
use sibcheck_stores::{
    EffectsOf, Outgoing, RequestId, Setting, Storage, Store, StoreNode, apply_effects,
    regions::{ClientRequest, Envelope, GroupPlace, GroupRecord, RegionNode, Response},
};

const LATENCY: Nanos = Nanos::from_millis(1);

/// How long a caller waits for anything.
const TIMEOUT: Nanos = Nanos::from_millis(60_000);

#[derive(Debug)]
enum ClusterEvent {
    Message { to: u32, envelope: Envelope },
    Timer(u32),
}

/// A cluster in virtual time.
#[derive(Debug)]
pub struct RegionCluster {
    store: Store,
    /// `None` for a node that is down.
    nodes: Vec<Option<RegionNode>>,
    disks: Vec<Disk<GroupPlace, GroupRecord>>,
    /// By time and then by number, each with the node that caused it.
    events: BTreeMap<(Nanos, u64), (u32, ClusterEvent)>,
    /// The last number of an event or a request.
    last: u64,
    now: Nanos,
    responses: BTreeMap<RequestId, Response>,
    messages: u64,
}

impl RegionCluster {
    /// Starts the nodes, and waits until all know a leader.
    pub fn new(store: Store, nodes: u32) -> Self {
        let mut cluster = Self {
            store,
            nodes: (0..nodes).map(|_| None).collect(),
            disks: (0..nodes).map(|_| Disk::default()).collect(),
            events: BTreeMap::new(),
            last: 0,
            now: Nanos::ZERO,
            responses: BTreeMap::new(),
            messages: 0,
        };
        (0..nodes).for_each(|node| cluster.restart(node));
        cluster.run_until(|cluster| {
            cluster
                .up()
                .all(|(_, node)| node.replicas().all(|region| region.leader.is_some()))
        });
        cluster
    }

    /// The number of nodes.
    pub fn size(&self) -> u32 {
        u32::try_from(self.nodes.len()).unwrap_or(u32::MAX)
    }

    /// The virtual time.
    pub const fn now(&self) -> Nanos {
        self.now
    }

    /// The number of messages between nodes so far.
    pub const fn messages(&self) -> u64 {
        self.messages
    }

    /// The durable records of a node.
    pub fn records(&mut self, node: u32) -> impl Iterator<Item = (&GroupPlace, &GroupRecord)> {
        self.disks[node as usize].recover()
    }

    /// The nodes that are up, with their positions.
    pub fn up(&self) -> impl Iterator<Item = (u32, &RegionNode)> {
        (0..)
            .zip(&self.nodes)
            .filter_map(|(at, node)| Some((at, node.as_ref()?)))
    }

    /// Kills a node. Its unsynced writes are lost, and so are its messages that have not arrived.
    pub fn kill(&mut self, node: u32) {
        self.nodes[node as usize] = None;
        self.disks[node as usize].crash(0);
        self.events.retain(|_, (cause, _)| *cause != node);
    }

    /// Starts a node from its disk, unless it is up.
    pub fn restart(&mut self, position: u32) {
        if self.nodes[position as usize].is_none() {
            let cluster = (0..self.size()).map(node_name).collect();
            let mut node = RegionNode::build(
                self.store,
                Setting {
                    position,
                    cluster,
                    disk: 0,
                    anti_entropy: Nanos::ZERO,
                },
            );
            let mut started = Vec::new();
            let Ok(()) = Storage::recover(&mut self.disks[position as usize], &mut |found| {
                node.start(found, &mut started);
            });
            self.nodes[position as usize] = Some(node);
            self.act(position, |_, effects| *effects = started);
        }
    }

    fn act(&mut self, at: u32, act: impl FnOnce(&mut RegionNode, &mut EffectsOf<RegionNode>)) {
        let Some(node) = &mut self.nodes[at as usize] else {
            return;
        };
        let mut effects = Vec::new();
        act(node, &mut effects);
        let Ok(()) = apply_effects::<RegionNode, _>(
            &mut effects,
            &mut self.disks[at as usize],
            &mut |outgoing| {
                let (after, event) = match outgoing {
                    Outgoing::Reply(id, response) => {
                        self.responses.insert(id, response);
                        return;
                    }
                    Outgoing::Send(to, envelope) => {
                        (LATENCY, ClusterEvent::Message { to, envelope })
                    }
                    Outgoing::SetTimer(after, timer) => (after, ClusterEvent::Timer(timer)),
                };
                self.messages += u64::from(matches!(event, ClusterEvent::Message { .. }));
                self.last += 1;
                self.events
                    .insert((self.now + after, self.last), (at, event));
            },
        );
    }

    /// Handles the next event, unless it is after `deadline`.
    fn step(&mut self, deadline: Nanos) -> bool {
        let Some(next) = self
            .events
            .first_entry()
            .filter(|next| next.key().0 <= deadline)
        else {
            self.now = deadline;
            return false;
        };
        self.now = next.key().0;
        match next.remove() {
            (from, ClusterEvent::Message { to, envelope }) => {
                self.act(to, |node, effects| node.message(from, &envelope, effects));
            }
            (at, ClusterEvent::Timer(timer)) => {
                self.act(at, |node, effects| node.timer(timer, effects));
            }
        }
        true
    }

    /// Lets time pass.
    pub fn run_for(&mut self, span: Nanos) {
        let deadline = self.now + span;
        while self.step(deadline) {}
    }

    /// Lets time pass until a condition holds, but for a minute at most.
    pub fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        let deadline = self.now + TIMEOUT;
        while !is_done(self) && self.step(deadline) {}
    }

    /// Hands a request to a node.
    pub fn send(&mut self, node: u32, request: ClientRequest) -> RequestId {
        self.last += 1;
        let id = self.last;
        let now = self.now.0;
        self.act(node, |node, effects| {
            node.request(id, request, &mut || now, effects);
        });
        id
    }

    /// Whether the response to a request has come.
    pub fn has_response(&self, id: RequestId) -> bool {
        self.responses.contains_key(&id)
    }

    /// Takes the response to a request, if it has come.
    pub fn take_response(&mut self, id: RequestId) -> Option<Response> {
        self.responses.remove(&id)
    }

    /// Hands a request to a node, and waits for the response.
    pub fn call(&mut self, node: u32, request: ClientRequest) -> Option<Response> {
        let id = self.send(node, request);
        self.run_until(|cluster| cluster.has_response(id));
        self.take_response(id)
    }
}
