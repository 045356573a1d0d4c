//! Schedules for measuring a program, as an alternative to the varied ones that look for bugs.
//!
//! A steady schedule is that of Maelstrom: each client stays at one node, requests come at an even rate, partitions
//! alternate with a healthy network, and the final reads follow ten seconds after the last request.

use super::{
    NetworkKind, Plan, Setup, Shape, Time, durability, faults,
    generate::{self, LOCAL},
    many_siblings, rotation, servers, upgrades, virtual_servers,
};
use crate::{
    choices::{Choices, narrow},
    simulation::{Fault, FaultKind, FaultName, Link, Nanos, PartitionShape, Purpose},
    workloads::WorkloadName,
};

/// The time from the last request to the final reads.
const FAILOVER_TIME: Nanos = Nanos::from_millis(10_000);

/// How long clients of registers wait at least, and for how many latencies.
const REGISTER_TIMEOUT: (Nanos, u64) = (Nanos::from_millis(1_000), 10);

/// After how many writes the keys of servers are replaced, for consecutive seeds. Some races need a new key.
const SERVER_WRITES_PER_KEY: [u32; 5] = [2, 16, 4, 16, 1];

/// How requests and faults are spread over a run. The default leaves all of it to chance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pacing {
    /// Whether half of the requests are reads.
    pub balanced: bool,
    /// If given, the schedule is steady, and its requests are spread over this time.
    pub steady_for: Option<Nanos>,
    /// In a steady schedule, the mean time between the start of a partition and its end, and from there to the next.
    pub fault_interval: Option<Nanos>,
    /// In a steady schedule, the number of writes after which a key is replaced by a new one.
    pub writes_per_key: Option<u32>,
}

impl Pacing {
    /// The default for [`Pacing::fault_interval`].
    pub const FAULT_INTERVAL: Nanos = Nanos::from_millis(10_000);

    /// The default for [`Pacing::writes_per_key`].
    pub const WRITES_PER_KEY: u32 = 16;

    /// Draws a plan. A steady one has no faults but partitions and reordering. Namespaces get no steady plans.
    pub fn generate(
        &self,
        shape: &Shape,
        setup: &Setup,
        choices: &mut impl Choices,
        origin: String,
    ) -> Plan {
        let mut plan = match (setup.network, self.steady_for) {
            (NetworkKind::Namespaces, _) => self.generate_for_servers(shape, choices, origin),
            (NetworkKind::Simulated, None) => {
                generate::generate_mix(shape, self.balanced, choices, origin)
            }
            (NetworkKind::Simulated, Some(duration)) => {
                return self.generate_steady(shape, duration, choices, origin);
            }
        };
        durability::expose_losses(&mut plan, shape);
        if setup.max_down.is_some() {
            // Of the faults that begin together, only the first ones happen.
            let order = faults::shuffled(narrow(plan.faults.len() as u64), choices);
            plan.faults = order
                .into_iter()
                .map(|at| plan.faults[at as usize].clone())
                .collect();
        }
        let mut plan = many_siblings::add(shape, choices.seed(), plan);
        upgrades::add(&mut plan, shape, setup.max_down, choices);
        plan
    }

    /// Fits the waits of a directed plan to the network.
    pub fn fit(plan: &mut Plan, shape: &Shape, setup: &Setup) {
        if setup.has_namespaces() {
            virtual_servers::set_waits(plan, shape);
        }
    }

    fn generate_for_servers(
        &self,
        shape: &Shape,
        choices: &mut impl Choices,
        origin: String,
    ) -> Plan {
        let mut plan = match shape.time {
            Time::Virtual => virtual_servers::draw(shape, self.balanced, choices, origin),
            Time::Lockstep | Time::Real => servers::draw(shape, self.balanced, choices, origin),
        };
        if plan.has_keys() {
            let turn = narrow(choices.seed().unwrap_or(0) % SERVER_WRITES_PER_KEY.len() as u64);
            let least = match plan.workload() {
                // What a failover has lost shows only if its key is still read afterwards.
                _ if plan.faults.iter().any(Fault::hits_leader) => Self::WRITES_PER_KEY,
                WorkloadName::Siblings => 2,
                WorkloadName::Registers | WorkloadName::Collections => 1,
            };
            rotation::rotate_each_key(&mut plan, SERVER_WRITES_PER_KEY[turn as usize].max(least));
        }
        plan
    }

    fn generate_steady(
        &self,
        shape: &Shape,
        duration: Nanos,
        choices: &mut impl Choices,
        origin: String,
    ) -> Plan {
        let calm = Shape {
            faults: Vec::new(),
            time: Time::Lockstep,
            period: None,
            recovery: None,
            groups: 1,
            ..shape.clone()
        };
        let mut plan = generate::generate_mix(&calm, true, choices, origin);
        spread(&mut plan, duration, choices);
        self.rotate_keys(&mut plan, shape.keys.max(1), choices);
        connect(&mut plan, shape);
        // Constant latencies keep messages in order, and others do not.
        if !shape.conditions.distribution.is_usual() || shape.faults.contains(&FaultName::Reorder) {
            plan.faults.push(Fault {
                what: FaultKind::Reorder,
                begin_ns: Nanos::ZERO,
                end_ns: duration,
            });
        }
        if shape.faults.contains(&FaultName::Partition) {
            self.add_partitions(&mut plan, duration, choices);
        }
        plan.settle_ns = FAILOVER_TIME;
        plan.time = shape.time;
        plan
    }

    /// The time after which the clients of a new plan begin no further step, however much timeouts have delayed them.
    pub fn time_limit(&self, plan: &Plan, setup: &Setup) -> Option<Nanos> {
        match setup.network {
            NetworkKind::Namespaces if plan.time == Time::Real && !plan.is_scenario() => {
                Some(plan.end_of_faults()? + plan.settle_ns)
            }
            _ => self.steady_for,
        }
    }

    /// Keeps this many keys in use, the first ones most, and replaces each after some writes.
    fn rotate_keys(&self, plan: &mut Plan, in_use: u32, choices: &mut impl Choices) {
        if !plan.has_keys() {
            return;
        }
        let limit = self.writes_per_key.unwrap_or(Self::WRITES_PER_KEY);
        rotation::rotate_keys(
            plan,
            in_use,
            |_| limit,
            |_| {
                let mut slot = 0;
                while slot + 1 < in_use && choices.percent(Purpose::Operations, 50) {
                    slot += 1;
                }
                slot
            },
        );
    }

    /// Starts a partition at once, and then ends and starts one in turn.
    fn add_partitions(&self, plan: &mut Plan, duration: Nanos, choices: &mut impl Choices) {
        let interval = self.fault_interval.unwrap_or(Self::FAULT_INTERVAL);
        let mut at = Nanos::ZERO;
        while at < duration {
            let [cut, healthy] =
                [(); 2].map(|()| Nanos(choices.between(Purpose::Faults, 1, interval.times(2).0)));
            plan.faults.push(Fault {
                what: symmetric_partition(plan.nodes, choices),
                begin_ns: at,
                end_ns: at + cut,
            });
            at = at + cut + healthy;
        }
    }
}

/// Binds each client to one node, and draws pauses that fill `duration` if nodes respond at once.
fn spread(plan: &mut Plan, duration: Nanos, choices: &mut impl Choices) {
    for (client, steps) in (0..).zip(&mut plan.clients) {
        let weights: Vec<u64> = steps
            .iter()
            .map(|_| choices.between(Purpose::Operations, 1, 1_000))
            .collect();
        let pauses = duration.since(LOCAL.round_trip().times(steps.len() as u64));
        let unit = pauses.0 / weights.iter().sum::<u64>().max(1);
        for (step, weight) in steps.iter_mut().zip(weights) {
            step.node = client % plan.nodes;
            step.think_ns = Nanos(unit * weight);
        }
    }
}

/// Sets latencies and the timeout. Clients are local to their nodes; services are as far away as other nodes.
fn connect(plan: &mut Plan, shape: &Shape) {
    let given = shape.conditions.latency;
    let latency = given.map_or(LOCAL, |mean| shape.conditions.distribution.around(mean));
    let to_services = |node| Link {
        from: node,
        to: node,
        latency,
    };
    plan.network.client_latency = LOCAL;
    plan.network.node_latency = latency;
    plan.network.links = (0..plan.nodes).map(to_services).collect();
    let (least, latencies) = REGISTER_TIMEOUT;
    plan.timeout_ns = match plan.workload() {
        WorkloadName::Registers => least.max(given.unwrap_or_default().times(latencies)),
        WorkloadName::Siblings | WorkloadName::Collections => generate::LONG_TIMEOUT,
    };
}

/// Draws one of Jepsen's partitions: one node alone, two halves, or a ring in which each node reaches its neighbours.
fn symmetric_partition(nodes: u32, choices: &mut impl Choices) -> FaultKind {
    let order = faults::shuffled(nodes, choices);
    let shape = match choices.below(Purpose::Faults, 4) {
        0 => PartitionShape::SingleNode,
        1 if nodes > 3 => PartitionShape::MajorityRing,
        _ => PartitionShape::Halves,
    };
    let mut cut = shape.cut(&order);
    if shape == PartitionShape::MajorityRing {
        let reach = (order.len() / 2).div_ceil(2);
        let apart =
            |one: usize, other: usize| one.abs_diff(other).min(order.len() - one.abs_diff(other));
        let pairs =
            (0..order.len()).flat_map(|one| (0..order.len()).map(move |other| (one, other)));
        let far = pairs.filter(|(one, other)| apart(*one, *other) > reach);
        cut = far.map(|(one, other)| (order[one], order[other])).collect();
        cut.sort_unstable();
    }
    FaultKind::Partition { shape, cut }
}
