//! The generator of plans.
//!
//! Swarm testing (Groce et al. 2012): each plan draws its own mix of operations, its own kinds of
//! fault and its own hot keys, because uniform mixes hide the bugs that need many of one thing.

use sibcheck_checkers::Claim;
use sibcheck_stores::Key;

use crate::{
    choices::{Choices, narrow},
    simulation::{
        Distribution, Fault, FaultKind, FaultName, Latency, Link, Nanos, NetworkPlan, Purpose,
    },
    workloads::{
        Act, Dialect, PlanValues, Schema, Workload, collections::TransactionOptions, siblings,
        with_schema, with_workload,
    },
};

use super::{
    Plan, PlanStep, Setup, Shape, Stratum, Time,
    clients::{Group, clients},
    equal_values, faults, last_writes, leaders, many_siblings, rotation,
    variants::Variant,
    vocabulary,
};

/// How long a client waits for a node whose work takes no virtual time, without the network's latencies.
const VIRTUAL_TIMEOUT: Nanos = Nanos::from_millis(40);

/// How long a client of Maelstrom waits for a response.
pub const LONG_TIMEOUT: Nanos = Nanos::from_millis(5_000);

/// The time between two rounds of anti-entropy at a node.
pub(super) const ANTI_ENTROPY: Nanos = Nanos::from_millis(50);

/// How much longer a client waits for a node in real time, on a machine that may be busy.
pub(super) const REAL_TIMEOUT: Nanos = Nanos::from_millis(1_000);

/// The latency of pipes on one machine. With none at all, no two requests would overlap.
pub(super) const LOCAL: Latency = Latency::Uniform {
    min_ns: Nanos::from_micros(100),
    max_ns: Nanos::from_micros(500),
};

/// The longest latency between the nodes of a program without faults. A longer one may exceed their timeouts, which is a fault.
pub(super) const MAX_HEALTHY_LATENCY: Nanos = Nanos::from_millis(25);

/// The time between two deliveries if nodes get several messages at once. It is longer than most latencies,
/// so most clients and peers have a message under way.
const BURSTS: Nanos = Nanos::from_millis(2);

/// After how many writes the keys of transactions are replaced, where they are.
const WRITES_PER_KEY: [u32; 3] = [8, 16, 32];

/// Draws a plan.
pub fn generate(shape: &Shape, choices: &mut impl Choices, origin: String) -> Plan {
    let plan = generate_mix(shape, false, choices, origin);
    many_siblings::add(shape, choices.seed(), plan)
}

/// Draws a plan. If it is `balanced`, or the shape gives a rate, half of its requests are reads.
pub(super) fn generate_mix(
    shape: &Shape,
    balanced: bool,
    choices: &mut impl Choices,
    origin: String,
) -> Plan {
    let balanced = balanced || shape.conditions.rate.is_some();
    let variant = Variant::draw(shape, choices);
    let given = shape;
    let shape = &*variant.bounds(shape);
    let mut plan = match &shape.program {
        Some(dialect) => with_schema!(dialect.schema(), W, schema => {
            let fewer = shape.left_out.has_cas().then(|| schema.without_cas());
            generate_of::<W>((shape, balanced), Some(fewer.as_ref().unwrap_or(schema)), choices, origin)
        }),
        None => with_workload!(shape.workload(), W => {
            generate_of::<W>((shape, balanced), W::in_process_schema().as_ref(), choices, origin)
        }),
    };
    variant.apply(given, &mut plan);
    equal_values::draw(shape, &mut plan);
    plan
}

/// Draws latencies that suit the program's timers, unless they are given.
fn network_for<W: Workload>(
    shape: &Shape,
    stratum: Stratum,
    choices: &mut impl Choices,
) -> NetworkPlan {
    let mut network = network(shape.nodes.max(1), choices);
    if let (Some(recovery), Some(period)) = (shape.recovery, shape.period) {
        network.node_latency =
            leaders::latency(recovery, period, choices).unwrap_or(network.node_latency);
    } else if let Some(period) = shape.period
        && shape.program.is_some()
        && choices.percent(Purpose::Shape, 40)
    {
        network.node_latency = overtaking::<W>(shape, period);
    }
    if shape.store.is_none()
        && shape.faults.is_empty()
        && network.node_latency.longest() > MAX_HEALTHY_LATENCY
    {
        network.node_latency = Latency::Uniform {
            min_ns: Nanos::ZERO,
            max_ns: network
                .node_latency
                .usually_longest()
                .min(MAX_HEALTHY_LATENCY),
        };
    }
    if shape.bursts {
        network.together_ns = BURSTS;
    }
    stratum.slow_down(&mut network);
    if let Some(latency) = shape.conditions.latency {
        network.node_latency = shape.conditions.distribution.around(latency);
        network.links.clear();
    } else if shape
        .program
        .as_ref()
        .is_some_and(Dialect::is_maelstrom_workload)
        && choices.percent(Purpose::Shape, 60)
    {
        network.links.extend(slow_services(shape.nodes, choices));
    }
    network
}

/// Draws another latency to the services for each node, up to much longer than a handler takes. Races between requests
/// of several steps need one of them to be held up.
fn slow_services(nodes: u32, choices: &mut impl Choices) -> impl Iterator<Item = Link> {
    (0..nodes).map(|node| {
        let mean = choices.pick(Purpose::Shape, &[200, 2_000, 10_000]).copied();
        let mean_ns = Nanos::from_micros(mean.unwrap_or_default());
        Link {
            from: node,
            to: node,
            latency: Latency::Exponential { mean_ns },
        }
    })
}

/// Draws the faults, and fits the clients and the network to them. Also returns how much longer clients have to wait for
/// answers.
fn add_faults<W: Workload>(
    shape: &Shape,
    clients: &mut [Vec<PlanStep>],
    network: &mut NetworkPlan,
    choices: &mut impl Choices,
) -> (Vec<Fault>, Nanos) {
    let mut length = expected_length(clients, network);
    let race = last_writes::race(
        shape,
        clients,
        |clients| expected_length(clients, network),
        choices.seed(),
    );
    if let Some(period) = shape.period {
        // Faults that end before a timer fires cannot affect what it does.
        length = length.max(period);
    }
    let mut faults = faults::faults(shape, shape.nodes.max(1), length, choices);
    faults.extend(race);
    // Nodes with a leader get a single run at the level of reordering.
    let is_only_chance = shape.store.is_none() && shape.faults == [FaultName::Reorder];
    if shape.program.is_some()
        && (!shape.has_leader() || is_only_chance)
        && shape.conditions.latency.is_none()
        && faults.iter().any(|fault| fault.what == FaultKind::Reorder)
    {
        network.node_latency = match (shape.period, network.node_latency) {
            // Messages of one period would hardly ever overtake others.
            (Some(period), _) => overtaking::<W>(shape, period),
            // Nor do messages with equal latencies.
            (None, Latency::Constant { ns }) => Distribution::Uniform.around(ns),
            (None, latency) => latency,
        };
    }
    // Heartbeats are reordered in every plan of the fault level "reordering", and in some plans of later levels.
    if let Some(period) = shape.period
        && shape.store.is_none()
        && shape.has_leader()
        && shape.faults.contains(&FaultName::Reorder)
        && shape.conditions.latency.is_none()
        && (is_only_chance || choices.seed().is_some_and(|seed| seed % 3 == 0))
    {
        faults.push(leaders::reorder_heartbeats(
            network,
            shape.nodes,
            period,
            length,
        ));
    }
    last_writes::partition(shape, length, clients, &mut faults, choices);
    let extra_timeout = shape.recovery.map_or(Nanos::ZERO, |recovery| {
        leaders::replace_leaders(shape, (recovery, length), clients, &mut faults, choices)
    });
    (faults, extra_timeout)
}

/// Replaces plain keys and values by unusual ones.
fn draw_vocabulary(plan: &mut Plan, shape: &Shape, stratum: Stratum, choices: &mut impl Choices) {
    let always = stratum == Stratum::Alike && shape.program.is_some();
    vocabulary::draw(plan, shape.left_out, always, choices);
    if let Some(bytes) = shape.conditions.big_values {
        vocabulary::enlarge(plan, 4, bytes);
    }
}

fn generate_of<W: Workload>(
    (shape, balanced): (&Shape, bool),
    schema: Option<&W::Schema>,
    choices: &mut impl Choices,
    origin: String,
) -> Plan {
    let has_keys = schema.is_none_or(Schema::has_keys);
    let keys = if has_keys { shape.keys.max(1) } else { 1 };
    let nodes = shape.nodes.max(1);
    let groups = shape.groups.clamp(1, keys.min(shape.clients.max(1)));
    let strata = strata(groups, shape, choices);
    let stratum = strata[0];
    let first = Group::<W>::draw((stratum, balanced), shape, schema, choices);
    let mut network = network_for::<W>(shape, stratum, choices);
    let mut values = if schema.is_some() {
        PlanValues::unique(|at| W::plain_value(at, true))
    } else {
        PlanValues::shared()
    };
    let mut client_groups = vec![first];
    for &stratum in &strata[1..] {
        let mut group = Group::draw((stratum, balanced), shape, schema, choices);
        // All groups are active during the whole run, so that all of them meet its faults.
        group.style.think_ns = client_groups[0].style.think_ns;
        client_groups.push(group);
    }
    let mut clients = clients(shape, (nodes, keys), &client_groups, &mut values, choices);
    let (faults, extra_timeout) = add_faults::<W>(shape, &mut clients, &mut network, choices);
    let mut plan = Plan {
        setup: Setup::default(),
        origin,
        store: shape.store,
        program: shape.program.clone(),
        time: Time::Lockstep,
        claim: shape.claim,
        replica_monotonic: shape.replica_monotonic,
        nodes,
        keys: plain_keys::<W>(schema, keys as usize),
        values: values.into_table(),
        timeout_ns: Nanos::ZERO,
        anti_entropy_ns: ANTI_ENTROPY,
        settle_ns: Nanos::ZERO,
        scenario_ns: None,
        parts: Vec::new(),
        budget: None,
        in_bulk: false,
        network,
        topology: shape.conditions.topology,
        clients,
        faults,
        expect: None,
        violated: None,
    };
    if plan
        .transactions()
        .is_some_and(TransactionOptions::rotates_keys)
    {
        let limit = choices.pick(Purpose::Shape, &WRITES_PER_KEY).copied();
        rotation::rotate_each_key(&mut plan, limit.unwrap_or(u32::MAX));
    }
    plan.wait_for(shape);
    plan.timeout_ns = plan.timeout_ns + extra_timeout;
    if shape.has_splits() {
        // A commit across regions takes a round of consensus for each, and waits for locks.
        plan.timeout_ns = plan.timeout_ns.times(3);
    }
    if schema.is_none_or(Schema::sends_anything) {
        draw_vocabulary(&mut plan, shape, stratum, choices);
    }
    if shape.conditions.mixes_contexts {
        mix_contexts(&mut plan.clients);
    }
    match shape.time {
        Time::Lockstep => plan,
        Time::Virtual => Plan {
            time: Time::Virtual,
            ..plan
        },
        Time::Real => plan.in_real_time(),
    }
}

impl Plan {
    /// Lets clients and the end of the run wait for what nodes do in their own time.
    fn wait_for(&mut self, shape: &Shape) {
        self.fit_timeouts_to_network();
        if let Some(period) = shape.period {
            self.fit_timeouts_to_period(period, shape.time);
        }
        if let Some(recovery) = shape.recovery {
            self.settle_ns = self.settle_ns + recovery.times(leaders::RECOVERIES_TO_START);
        }
    }
}

/// Lets every fourth write pass the context of another key, unless it passes none.
fn mix_contexts(clients: &mut [Vec<PlanStep>]) {
    let acts = clients.iter_mut().flatten().map(|step| &mut step.act);
    let writes = acts.filter_map(|act| match act {
        Act::Siblings(act) if *act != siblings::Act::Read => Some(act),
        _ => None,
    });
    writes
        .step_by(4)
        .for_each(siblings::Act::use_other_key_context);
}

/// The stratum of each group of clients. Consecutive seeds go through all of them.
fn strata(groups: u32, shape: &Shape, choices: &impl Choices) -> Vec<Stratum> {
    // Stores without timers get so many runs that random choices cover everything.
    let laid_down = shape.program.is_some() || shape.period.is_some();
    let seed = choices.seed().filter(|_| laid_down);
    let stratum = |group: u32| {
        seed.map_or(Stratum::Free, |seed| {
            Stratum::of(seed.wrapping_add(group.into()), shape)
        })
    };
    (0..groups).map(stratum).collect()
}

/// Latencies of up to four periods, with which messages of one period overtake those of an earlier one. If nodes
/// exchange messages before they answer, latencies stay below a quarter of a period, so that they can still answer.
/// So they do in real time, where waiting is not free.
fn overtaking<W: Workload>(shape: &Shape, period: Nanos) -> Latency {
    let agrees = W::AGREES_FIRST && (shape.claim == Claim::Linearizable || shape.has_leader());
    Latency::Uniform {
        min_ns: Nanos::ZERO,
        max_ns: if shape.agrees_first || agrees || shape.time == Time::Real {
            Nanos(period.0 / 4)
        } else {
            period.times(4)
        },
    }
}

/// The first keys of a workload, or a nameless one if there is only one object.
pub(crate) fn plain_keys<W: Workload>(schema: Option<&W::Schema>, count: usize) -> Vec<Key> {
    if schema.is_none_or(Schema::has_keys) {
        let own = |at| schema.and_then(|schema| schema.plain_key(at));
        (0..count)
            .map(|at| own(at).unwrap_or_else(|| W::plain_key(at)))
            .collect()
    } else {
        vec!["".into()]
    }
}

/// How many periods the healed cluster gets to settle, for each of the first nodes. Even if nodes gossip with random
/// peers, all of them have most likely heard everything by then.
pub(crate) const PERIODS_TO_SETTLE: u64 = 3;

/// How many nodes these are. Each further one makes the way between two nodes longer by one step at most.
const FEW_NODES: u64 = 8;

/// How many periods a cluster of this size gets to settle. In real time it gets those of one node, and then more for as long as
/// its final reads differ.
fn periods_to_settle(nodes: u32, time: Time) -> u64 {
    if time == Time::Real {
        return PERIODS_TO_SETTLE;
    }
    let (nodes, few) = (u64::from(nodes), u64::from(nodes).min(FEW_NODES));
    PERIODS_TO_SETTLE * few + (nodes - few)
}

/// How many more periods a client waits, since nodes may only answer when a timer fires.
const PERIODS_TO_ANSWER: u64 = 2;

impl Plan {
    /// Lengthens the timeout and the time to settle for nodes with timers of this period.
    pub(super) fn fit_timeouts_to_period(&mut self, period: Nanos, time: Time) {
        self.settle_ns = self.settle_ns + period.times(periods_to_settle(self.nodes, time));
        self.timeout_ns = self.timeout_ns + period.times(PERIODS_TO_ANSWER);
    }

    /// Sets the timeout of clients and the time to settle as the network needs them. If they were shorter,
    /// correct stores would seem to have lost writes that are still on their way.
    pub(super) fn fit_timeouts_to_network(&mut self) {
        let longest = self.network.longest();
        self.timeout_ns = VIRTUAL_TIMEOUT + self.network.usually_longest().times(2);
        // Programs may be slow, and virtual time is free. Under faults, clients of stores give up early all the same, so
        // that they go on while a fault lasts.
        if let Some(dialect) = &self.program
            && (self.faults.is_empty() || dialect.is_maelstrom_workload())
        {
            self.timeout_ns = self.timeout_ns.max(LONG_TIMEOUT);
        }
        // By then, every pair of nodes has exchanged its state in both directions.
        self.settle_ns = self.anti_entropy_ns.times(u64::from(self.nodes)) + longest.times(4);
    }
}

impl NetworkPlan {
    /// The longest time that a message can take.
    pub fn longest(&self) -> Nanos {
        self.longest_of(Latency::longest)
    }

    /// The longest time that a message takes if it is not an exception.
    fn usually_longest(&self) -> Nanos {
        self.longest_of(Latency::usually_longest)
    }

    fn longest_of(&self, longest: impl Fn(Latency) -> Nanos) -> Nanos {
        let links = self.links.iter().map(|link| link.latency);
        links
            .chain([self.client_latency, self.node_latency])
            .map(longest)
            .max()
            .unwrap_or_default()
            + self.together_ns
    }
}

fn network(nodes: u32, choices: &mut impl Choices) -> NetworkPlan {
    let seed = choices.below(Purpose::Shape, u64::MAX);
    let client_latency = latency(200, choices);
    let node_latency = latency(1_000, choices);
    // In some plans, one direction of one link is slow, so replicas see writes in different orders.
    let links = if nodes > 1 && choices.percent(Purpose::Shape, 20) {
        let from = choices.below(Purpose::Shape, u64::from(nodes));
        let to =
            (from + choices.between(Purpose::Shape, 1, u64::from(nodes) - 1)) % u64::from(nodes);
        vec![Link {
            from: narrow(from),
            to: narrow(to),
            latency: Latency::Constant {
                ns: Nanos::from_millis(choices.between(Purpose::Shape, 5, 20)),
            },
        }]
    } else {
        Vec::new()
    };
    NetworkPlan {
        seed,
        client_latency,
        node_latency,
        links,
        together_ns: Nanos::ZERO,
        steady: false,
    }
}

fn latency(typical_micros: u64, choices: &mut impl Choices) -> Latency {
    let typical = Nanos::from_micros(choices.between(Purpose::Shape, 1, 2 * typical_micros));
    match choices.below(Purpose::Shape, 3) {
        0 => Latency::Constant { ns: typical },
        1 => Latency::Uniform {
            min_ns: Nanos(typical.0 / 4),
            max_ns: typical.times(2),
        },
        _ => Latency::Exponential { mean_ns: typical },
    }
}

/// The approximate duration of all operations, within which faults are placed.
pub(super) fn expected_length(clients: &[Vec<PlanStep>], network: &NetworkPlan) -> Nanos {
    let round_trip = network.client_latency.round_trip();
    // An interactive transaction has about two.
    let pauses = |step: &PlanStep| match step.act {
        Act::Collections(act) => act.pause_ns.unwrap_or_default().times(2),
        _ => Nanos::ZERO,
    };
    let length = |steps: &Vec<PlanStep>| {
        steps.iter().fold(Nanos::ZERO, |sum, step| {
            sum + step.think_ns + round_trip + pauses(step)
        })
    };
    clients.iter().map(length).max().unwrap_or_default()
}
