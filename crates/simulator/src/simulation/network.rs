//! The network: latency, loss, duplication, reordering and cut links.
//!
//! Only messages between nodes are duplicated. A client's request that arrived twice would be a second
//! operation, which the history does not contain.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use sibcheck_base::{
    random::{Purpose, Random, mixed},
    time::Nanos,
};

use super::{
    Address, Link, MessageEffect, NetworkPlan, faults::FaultKind, latency::Latency, nemesis::Epoch,
};

/// Message counts of one run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// Messages handed to the network, copies not counted.
    pub sent: u64,
    /// Of those, the messages from one node to another.
    pub between: u64,
    /// Messages that arrived, copies counted.
    pub delivered: u64,
    /// Messages lost at random.
    pub lost: u64,
    /// Messages lost at a cut link.
    pub cut: u64,
    /// Messages that arrived at a dead node.
    pub at_dead_node: u64,
    /// Messages that were delivered twice.
    pub duplicated: u64,
    /// Messages that arrived after one that was sent later on the same link.
    pub reordered: u64,
}

impl Traffic {
    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Self) {
        self.sent += other.sent;
        self.between += other.between;
        self.delivered += other.delivered;
        self.lost += other.lost;
        self.cut += other.cut;
        self.at_dead_node += other.at_dead_node;
        self.duplicated += other.duplicated;
        self.reordered += other.reordered;
    }
}

/// The outcome of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendOutcome {
    /// It is lost at a cut link.
    Cut,
    /// It is lost at random.
    Lost,
    /// It is in flight.
    InFlight {
        /// When it arrives.
        first: Nanos,
        /// When its duplicate arrives, if there is one.
        second: Option<Nanos>,
        /// Identifies the message on arrival.
        tag: MessageTag,
    },
}

/// Identifies a message on arrival, to detect duplicates and reordering.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MessageTag {
    /// Its number on its link, from 1; a duplicate has the same.
    number: u32,
    /// The epoch in which it was sent.
    pub(super) epoch: Epoch,
    /// Whether it was duplicated.
    duplicated: bool,
}

impl MessageTag {
    /// The message's number on its link, from 1.
    pub(super) const fn number(self) -> u32 {
        self.number
    }
}

/// Whether an arriving message was overtaken or is a duplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Arrival {
    /// If a message sent later on the same link has arrived before: the epoch in which that one was
    /// sent.
    pub(super) overtaken_by: Option<Epoch>,
    /// Whether the same message has arrived before.
    pub(super) is_duplicate: bool,
}

/// A directed link between two nodes, or between a client and a node.
#[derive(Clone, Copy, Debug, Default)]
struct LinkState {
    /// The latest arrival time so far; without reordering, later messages arrive no earlier.
    latest: Nanos,
    /// The number of messages sent and not lost at sending; the next message gets the next number.
    sent: u32,
    /// The greatest message number that has arrived, and the epoch in which that message was sent.
    arrived: (u32, Epoch),
}

/// Derives a seed for each message, so that its fate does not depend on unrelated messages.
#[derive(Clone, Copy, Debug, Default)]
struct MessageSeeder {
    seed: u64,
    /// The time and link of the last message, and the number of consecutive messages before it with the same ones.
    last: (Nanos, [u64; 2], u64),
}

impl MessageSeeder {
    /// Returns the seed for the next message. All clients hash alike, since shrinking renumbers them.
    fn next_seed(&mut self, now: Nanos, from: Address, to: Address) -> u64 {
        let link = [from, to].map(|end| match end {
            Address::Node(node) => u64::from(node) + 1,
            Address::Client(_) => 0,
        });
        let (last_time, last_link, sequence) = self.last;
        let sequence = if (last_time, last_link) == (now, link) {
            sequence + 1
        } else {
            0
        };
        self.last = (now, link, sequence);
        [now.0, link[0], link[1], sequence]
            .into_iter()
            .fold(self.seed, mixed)
    }
}

/// The state of all links.
#[derive(Debug)]
pub(super) struct Network {
    nodes: usize,
    client_latency: Latency,
    batch_interval: Nanos,
    /// The latency of each link, at index sender × nodes + receiver.
    node_latency: Vec<Latency>,
    /// Whether each link holds messages back, with the same index.
    holds: Vec<bool>,
    /// The number of active partitions that cut each link, with the same index.
    partition_counts: Vec<u32>,
    /// Every link; see [`Network::link`].
    links: Vec<LinkState>,
    /// Duplicated messages of which exactly one copy has arrived, by link and number.
    arrived_once: BTreeSet<(usize, u32)>,
    /// The number of active reordering faults.
    reorder: u32,
    loss_ppm: u32,
    client_loss_ppm: u32,
    service_loss_ppm: u32,
    duplication_ppm: u32,
    latency: Random,
    loss: Random,
    duplication: Random,
    /// The source of per-message seeds, if the network is [steady](NetworkPlan::steady).
    seeder: Option<MessageSeeder>,
    /// The message counts so far.
    pub(super) traffic: Traffic,
}

impl Network {
    /// A network without faults among `nodes` nodes.
    pub(super) fn new(plan: &NetworkPlan, nodes: u32) -> Self {
        let nodes = nodes as usize;
        let mut network = Self {
            nodes,
            client_latency: plan.client_latency,
            batch_interval: plan.together_ns,
            node_latency: Vec::new(),
            holds: Vec::new(),
            partition_counts: vec![0; nodes * nodes],
            links: vec![LinkState::default(); nodes * nodes],
            arrived_once: BTreeSet::new(),
            reorder: 0,
            loss_ppm: 0,
            client_loss_ppm: 0,
            service_loss_ppm: 0,
            duplication_ppm: 0,
            latency: Random::new(plan.seed, Purpose::Latency),
            loss: Random::new(plan.seed, Purpose::Loss),
            duplication: Random::new(plan.seed, Purpose::Duplication),
            seeder: plan.steady.then(|| MessageSeeder {
                seed: plan.seed,
                ..MessageSeeder::default()
            }),
            traffic: Traffic::default(),
        };
        network.set_latencies(plan.client_latency, plan.node_latency, &plan.links);
        network
    }

    /// Sets the latencies of the messages that are sent from now on.
    pub(super) fn set_latencies(&mut self, of_clients: Latency, of_nodes: Latency, links: &[Link]) {
        let nodes = self.nodes;
        self.client_latency = of_clients;
        self.node_latency = vec![of_nodes; nodes * nodes];
        // A node's link to itself leads to the services.
        for own in self.node_latency.iter_mut().step_by(nodes + 1) {
            *own = of_clients;
        }
        self.holds = vec![false; nodes * nodes];
        for link in links {
            let (from, to) = (link.from as usize, link.to as usize);
            if from < nodes && to < nodes {
                self.node_latency[from * nodes + to] = link.latency;
                self.holds[from * nodes + to] =
                    from != to && matches!(link.latency, Latency::SeldomLate { .. });
            }
        }
    }

    /// Applies the start or end of a network fault; ignores faults of nodes.
    pub(super) fn apply(&mut self, fault: &FaultKind, begins: bool) {
        let adjust = |total: &mut u32, by: u32| {
            *total = if begins {
                total.saturating_add(by)
            } else {
                total.saturating_sub(by)
            };
        };
        match fault {
            FaultKind::Reorder => adjust(&mut self.reorder, 1),
            FaultKind::Loss { probability_ppm } => adjust(&mut self.loss_ppm, *probability_ppm),
            FaultKind::ClientLoss { probability_ppm } => {
                adjust(&mut self.client_loss_ppm, *probability_ppm);
            }
            FaultKind::ServiceLoss { probability_ppm } => {
                adjust(&mut self.service_loss_ppm, *probability_ppm);
            }
            FaultKind::Duplication { probability_ppm } => {
                adjust(&mut self.duplication_ppm, *probability_ppm);
            }
            FaultKind::Partition { cut, .. } => {
                for &(from, to) in cut {
                    let link = from as usize * self.nodes + to as usize;
                    if let Some(total) = self.partition_counts.get_mut(link) {
                        adjust(total, 1);
                    }
                }
            }
            FaultKind::Crash { .. }
            | FaultKind::CrashAtFileOperation { .. }
            | FaultKind::PowerLoss { .. }
            | FaultKind::DiskLoss { .. }
            | FaultKind::OldDisk { .. }
            | FaultKind::Stop { .. }
            | FaultKind::Upgrade { .. }
            | FaultKind::Message(_)
            | FaultKind::Pause { .. }
            | FaultKind::Leave { .. }
            | FaultKind::Remove { .. }
            | FaultKind::Clock { .. }
            | FaultKind::Suspend { .. }
            | FaultKind::DiskError { .. }
            | FaultKind::Corruption { .. }
            | FaultKind::Action { .. }
            | FaultKind::Leader(_)
            | FaultKind::LeaderAt(..) => {}
        }
    }

    /// True when a partition cuts the link from one node to the other.
    pub(super) fn is_cut(&self, from: Address, to: Address) -> bool {
        match (from, to) {
            (Address::Node(from), Address::Node(to)) => {
                self.partition_counts[from as usize * self.nodes + to as usize] > 0
            }
            _ => false,
        }
    }

    /// Sends a message at time `now` in this epoch, and decides when its copies arrive. An `effect` is certain.
    pub(super) fn send(
        &mut self,
        now: Nanos,
        epoch: Epoch,
        from: Address,
        to: Address,
        effect: Option<MessageEffect>,
    ) -> SendOutcome {
        self.traffic.sent += 1;
        if let Some(seeder) = &mut self.seeder {
            let seed = seeder.next_seed(now, from, to);
            self.latency = Random::new(seed, Purpose::Latency);
            self.loss = Random::new(seed, Purpose::Loss);
            self.duplication = Random::new(seed, Purpose::Duplication);
        }
        let between =
            matches!((from, to), (Address::Node(one), Address::Node(other)) if one != other);
        self.traffic.between += u64::from(between);
        if self.is_cut(from, to) {
            self.traffic.cut += 1;
            return SendOutcome::Cut;
        }
        let (loss_ppm, duplication_ppm) = match (from, to) {
            // A message from a node to itself is for a service.
            (Address::Node(from), Address::Node(to)) if from == to => (self.service_loss_ppm, 0),
            (Address::Node(_), Address::Node(_)) => (self.loss_ppm, self.duplication_ppm),
            _ => (self.client_loss_ppm, 0),
        };
        if self.loss.chance_ppm(loss_ppm) || effect == Some(MessageEffect::Drop) {
            self.traffic.lost += 1;
            return SendOutcome::Lost;
        }
        let link = self.link(from, to);
        let latency = match (from, to) {
            (Address::Node(_), Address::Node(_)) => self.node_latency[link],
            _ => self.client_latency,
        };
        let batch_interval = match to {
            Address::Node(_) => self.batch_interval.0.max(1),
            Address::Client(_) => 1,
        };
        // Rounding up keeps the order of arrivals.
        let at = |arrival: Nanos| {
            Nanos(
                arrival
                    .0
                    .div_ceil(batch_interval)
                    .saturating_mul(batch_interval),
            )
        };
        let first = at(self.draw_arrival_time(now, link, latency));
        let duplicated = self.duplication.chance_ppm(duplication_ppm)
            || effect == Some(MessageEffect::Duplicate);
        let second = duplicated.then(|| at(self.draw_arrival_time(now, link, latency)));
        let tag = self.next_tag(link, epoch, duplicated);
        SendOutcome::InFlight { first, second, tag }
    }

    /// Makes every slow link fast from now on.
    pub(super) fn speed_up(&mut self) {
        self.client_latency.speed_up();
        self.node_latency.iter_mut().for_each(Latency::speed_up);
    }

    /// Counts a message that arrives at once, past all faults.
    pub(super) fn bypass(&mut self, epoch: Epoch, from: Address, to: Address) -> MessageTag {
        self.traffic.sent += 1;
        self.traffic.delivered += 1;
        let link = self.link(from, to);
        self.next_tag(link, epoch, false)
    }

    fn next_tag(&mut self, link: usize, epoch: Epoch, duplicated: bool) -> MessageTag {
        let number = &mut self.links[link].sent;
        *number += 1;
        MessageTag {
            number: *number,
            epoch,
            duplicated,
        }
    }

    fn draw_arrival_time(&mut self, now: Nanos, link: usize, latency: Latency) -> Nanos {
        let mut drawn = now + latency.draw(&mut self.latency);
        let usual = now + latency.usually_longest();
        if drawn > usual && self.holds.get(link) == Some(&true) {
            if self.reorder > 0 {
                return drawn;
            }
            drawn = usual;
        }
        let latest = &mut self.links[link].latest;
        if self.reorder > 0 && drawn < *latest {
            return drawn;
        }
        *latest = drawn.max(*latest);
        *latest
    }

    /// Records the delivery of a message. O(1), or O(log duplicates) for a duplicated one.
    pub(super) fn arrive(&mut self, from: Address, to: Address, tag: MessageTag) -> Arrival {
        self.traffic.delivered += 1;
        let link = self.link(from, to);
        let is_duplicate = tag.duplicated && {
            let copy = (link, tag.number);
            !self.arrived_once.insert(copy) && self.arrived_once.remove(&copy)
        };
        let arrived = &mut self.links[link].arrived;
        let overtaken_by = (tag.number < arrived.0).then_some(arrived.1);
        if overtaken_by.is_none() {
            *arrived = (tag.number, tag.epoch);
        }
        self.traffic.duplicated += u64::from(is_duplicate);
        self.traffic.reordered += u64::from(overtaken_by.is_some());
        Arrival {
            overtaken_by,
            is_duplicate,
        }
    }

    /// The index of a link in [`Network::links`]: first the links between nodes, then those between each
    /// client and every node, in both directions.
    fn link(&mut self, from: Address, to: Address) -> usize {
        let nodes = self.nodes;
        let client_link = |client: u32, other: Address, direction: usize| {
            // Clients never send messages to clients.
            let node = match other {
                Address::Node(node) => node as usize,
                Address::Client(_) => 0,
            };
            nodes * nodes + 2 * (client as usize * nodes + node) + direction
        };
        let link = match (from, to) {
            (Address::Node(from), Address::Node(to)) => from as usize * nodes + to as usize,
            (Address::Client(client), other) => client_link(client, other, 0),
            (other, Address::Client(client)) => client_link(client, other, 1),
        };
        if link >= self.links.len() {
            self.links.resize(link + 1, LinkState::default());
        }
        link
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network() -> Network {
        let latency = Latency::Uniform {
            min_ns: Nanos(10),
            max_ns: Nanos(1_000),
        };
        let plan = NetworkPlan {
            seed: 1,
            client_latency: Latency::Constant { ns: Nanos(5) },
            node_latency: latency,
            together_ns: Nanos::ZERO,
            steady: false,
            links: vec![Link {
                from: 1,
                to: 0,
                latency: Latency::Constant { ns: Nanos(77) },
            }],
        };
        Network::new(&plan, 2)
    }

    const ONE: Address = Address::Node(0);
    const TWO: Address = Address::Node(1);
    const CERTAIN: u32 = 1_000_000;

    impl Network {
        /// Sends a message and returns the arrival times of its copies; `None` if it is lost.
        fn send_at(
            &mut self,
            at: u64,
            from: Address,
            to: Address,
        ) -> Option<(Nanos, Option<Nanos>)> {
            match self.send(Nanos(at), Epoch::default(), from, to, None) {
                SendOutcome::InFlight { first, second, .. } => Some((first, second)),
                _ => None,
            }
        }
    }

    #[test]
    fn a_link_delivers_in_order_unless_reordering_is_on() {
        let mut network = network();
        let arrivals = |network: &mut Network| -> Vec<Nanos> {
            (0..200)
                .filter_map(|at| network.send_at(at, ONE, TWO))
                .map(|(first, _)| first)
                .collect()
        };
        assert!(arrivals(&mut network).is_sorted());
        network.apply(&FaultKind::Reorder, true);
        assert!(!arrivals(&mut network).is_sorted());
    }

    #[test]
    fn a_held_message_delays_no_other_and_needs_reordering() {
        let mut network = network();
        network.holds[1] = true;
        network.node_latency[1] = Latency::SeldomLate {
            max_ns: Nanos(10),
            late_ns: Nanos(1_000_000),
            late_ppm: CERTAIN / 10,
        };
        let late = |network: &mut Network| {
            let arrivals = (0..200).filter_map(|_| network.send_at(0, ONE, TWO));
            arrivals.filter(|(first, _)| *first > Nanos(10)).count()
        };
        network.apply(&FaultKind::Reorder, true);
        assert!((10..40).contains(&late(&mut network)));
        network.apply(&FaultKind::Reorder, false);
        assert_eq!(late(&mut network), 0);
    }

    #[test]
    fn links_have_their_own_latency_and_direction() {
        let mut network = network();
        assert_eq!(network.send_at(100, TWO, ONE), Some((Nanos(177), None)));
        let cut = FaultKind::Partition {
            shape: super::super::faults::PartitionShape::OneWay,
            cut: vec![(0, 1)],
        };
        network.apply(&cut, true);
        assert_eq!(network.send_at(0, ONE, TWO), None);
        assert!(network.send_at(200, TWO, ONE).is_some());
        network.apply(&cut, false);
        assert!(network.send_at(0, ONE, TWO).is_some());
        assert_eq!(network.traffic.cut, 1);
    }

    #[test]
    fn loss_and_duplication_affect_only_their_links() {
        let mut network = network();
        let loss = FaultKind::Loss {
            probability_ppm: CERTAIN,
        };
        let client = Address::Client(3);
        network.apply(&loss, true);
        assert_eq!(network.send_at(0, ONE, TWO), None);
        assert_eq!(network.send_at(0, client, ONE), Some((Nanos(5), None)));
        network.apply(&loss, false);
        let duplication = FaultKind::Duplication {
            probability_ppm: CERTAIN,
        };
        network.apply(&duplication, true);
        let copies = network.send_at(0, ONE, TWO);
        assert!(copies.is_some_and(|(_, second)| second.is_some()));
        assert_eq!(network.send_at(0, ONE, client), Some((Nanos(5), None)));
    }

    #[test]
    fn only_service_loss_drops_requests_to_services() {
        let mut network = network();
        let certain = |probability_ppm| {
            [
                FaultKind::Loss { probability_ppm },
                FaultKind::ClientLoss { probability_ppm },
                FaultKind::ServiceLoss { probability_ppm },
            ]
        };
        let [loss, client_loss, service_loss] = certain(CERTAIN);
        network.apply(&loss, true);
        network.apply(&client_loss, true);
        assert!(network.send_at(0, ONE, ONE).is_some());
        network.apply(&loss, false);
        network.apply(&client_loss, false);
        network.apply(&service_loss, true);
        assert_eq!(network.send_at(0, ONE, ONE), None);
        assert!(network.send_at(0, ONE, TWO).is_some());
        assert!(network.send_at(0, ONE, Address::Client(0)).is_some());
    }

    #[test]
    fn the_links_of_a_client_to_different_nodes_are_independent() {
        let mut network = network();
        let client = Address::Client(0);
        network.client_latency = Latency::Constant { ns: Nanos(900) };
        assert_eq!(network.send_at(0, client, ONE), Some((Nanos(900), None)));
        network.client_latency = Latency::Constant { ns: Nanos(5) };
        assert_eq!(network.send_at(1, client, TWO), Some((Nanos(6), None)));
        assert_eq!(network.send_at(1, client, ONE), Some((Nanos(900), None)));
    }
}
