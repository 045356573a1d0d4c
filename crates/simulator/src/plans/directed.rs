//! Directed plans: situations that a check of a program must reach, and that its few random plans often miss.

use sibcheck_checkers::{Claim, collections::Call};

use super::{
    Conditions, DataKind, DataKinds, Plan, PlanStep, SeededChoices, Shape, Table, Time,
    durability::expose_losses,
    generate::{LOCAL, LONG_TIMEOUT, MAX_HEALTHY_LATENCY, generate_mix},
    leaders::RECOVERIES_TO_START,
    restarts::{AfterRestart, Ending},
    rotation::in_order_of_time,
};
use crate::simulation::Outage;
use crate::{
    choices::narrow,
    simulation::{Fault, FaultKind, FaultName, Latency, LeaderFault, Link, Nanos},
    workloads::{Act, Schema as _, WorkloadName, collections, registers, siblings, with_schema},
};

/// The most operations around an idle period.
const OPERATIONS_AROUND_IDLE: u32 = 12;

/// For each round of isolations, the pause between the start of a partition and the first write, in half failovers. A late
/// write is not redirected to the old leader; an early one comes before that can have stepped down.
const WRITE_DELAYS: [u64; 3] = [4, 4, 1];

/// The most nodes that a round isolates or restarts, and that get writes meanwhile.
pub(super) const MAX_NODES_PER_ROUND: u32 = 7;

/// The steps of each client before a short plan's restart, and those that a long plan keeps for the writes around it.
const STEPS_BEFORE_RESTART: usize = 4;
const SPARE_STEPS: usize = 12;

/// The fewest operations of that long plan, unless runs are small. Rare file operations need many writes.
const OPERATIONS_BEFORE_RESTART: u32 = 3 * Shape::OPERATIONS;

/// The number from which they are chosen.
const DRAWN_BEFORE_RESTART: u32 = 4 * OPERATIONS_BEFORE_RESTART;

/// A plan with a slow writer has so many times the operations of a run, up to this number.
const SLOW_WRITER_OPERATIONS: (u32, u32) = (6, 300);

/// The latency of its fast messages, and that of a link on which three messages in ten stall.
pub(super) const FAST: Nanos = Nanos::from_micros(100);
const STALLING: Latency = Latency::SeldomLate {
    max_ns: FAST,
    late_ns: MAX_HEALTHY_LATENCY,
    late_ppm: 300_000,
};

/// The writes at each node whose messages to the services overtake each other.
const OVERTAKING_WRITES: u32 = 5;

/// The pause of the other clients. They complete a few operations during a stall.
const PAUSE_BESIDE_STALLS: Nanos = Nanos::from_millis(8);

/// A plan on one key, with plain values, a fast network and no faults.
pub(super) fn plain_plan(shape: &Shape, seed: u64, operations: u32) -> Plan {
    on_fast_network(&plain_bounds(shape, operations), seed)
}

pub(super) fn plain_bounds(shape: &Shape, operations: u32) -> Shape {
    Shape {
        faults: Vec::new(),
        bursts: false,
        left_out: DataKinds::ALL.and_cas(),
        conditions: Conditions {
            topology: shape.conditions.topology,
            ..Conditions::default()
        },
        operations,
        clients: shape.clients.min(Shape::NODES).min(operations),
        keys: 1,
        groups: 1,
        ..shape.clone()
    }
}

pub(super) fn on_fast_network(shape: &Shape, seed: u64) -> Plan {
    let mut plan = generate_mix(shape, true, &mut SeededChoices::new(seed), String::new());
    plan.network.node_latency = LOCAL;
    plan.network.links.clear();
    plan
}

/// When the nodes have most likely elected a leader, if they need one.
pub(crate) fn start_time(shape: &Shape) -> Nanos {
    shape
        .recovery
        .unwrap_or_default()
        .times(RECOVERIES_TO_START)
}

/// A plan in which the nodes get no request for about `length`, so that slow timers fire. `None` outside virtual time.
pub fn idle_period(shape: &Shape, seed: u64, length: Nanos) -> Option<Plan> {
    if shape.time != Time::Virtual {
        return None;
    }
    let mut plan = plain_plan(shape, seed, shape.operations.min(OPERATIONS_AROUND_IDLE));
    let read = plan
        .clients
        .iter()
        .flatten()
        .find(|step| step.act.alone().is_none())
        .cloned();
    let steps = plan.clients.first_mut()?;
    let middle = steps.len() / 2;
    // A read comes first afterwards, since a write would hide a loss.
    steps.splice(middle..middle, read);
    steps.get_mut(middle)?.think_ns = length;
    Some(plan)
}

/// A plan in virtual time whose clients all use one key at one node without a pause, in bursts. `None` if the bounds
/// allow no such load.
pub fn bursts(shape: &Shape, seed: u64) -> Option<Plan> {
    if shape.time == Time::Real || shape.clients < 2 || shape.conditions.rate.is_some() {
        return None;
    }
    let bounds = Shape {
        time: Time::Virtual,
        bursts: true,
        left_out: if shape.left_out.has_cas() {
            DataKinds::ALL.and_cas()
        } else {
            DataKinds::ALL
        },
        clients: shape.clients.min(Shape::CLIENTS),
        ..plain_bounds(shape, 2 * shape.operations.min(Shape::OPERATIONS))
    };
    let mut plan = on_fast_network(&bounds, seed);
    // Clients move on together, so that they meet any leader.
    let stays = plan.binds_clients();
    let nodes = u64::from(plan.nodes);
    for steps in &mut plan.clients {
        let length = steps.len() as u64;
        for (at, step) in (0..).zip(steps) {
            step.node = narrow(if stays {
                seed % nodes
            } else {
                at * nodes / length
            });
            step.think_ns = if at == 0 {
                start_time(shape)
            } else {
                Nanos::ZERO
            };
        }
    }
    Some(plan)
}

/// A plan in which one node only writes, and stalls between its requests to the services. Meanwhile the others use the same key,
/// and so meet its writes half done. `None` if the bounds allow no such load.
pub fn slow_writer(shape: &Shape, seed: u64) -> Option<Plan> {
    let Conditions { rate, latency, .. } = shape.conditions;
    if shape.nodes < 2 || shape.clients < 2 || rate.is_some() || latency.is_some() {
        return None;
    }
    let (factor, max_operations) = SLOW_WRITER_OPERATIONS;
    // Each client keeps about half of its steps.
    let mut plan = plain_plan(
        shape,
        seed,
        2 * shape.operations.saturating_mul(factor).min(max_operations),
    );
    let slow = narrow(seed % u64::from(plan.nodes));
    plan.network.client_latency = Latency::Constant { ns: FAST };
    plan.network.links = vec![Link {
        from: slow,
        to: slow,
        latency: STALLING,
    }];
    plan.settle_ns = plan.settle_ns + MAX_HEALTHY_LATENCY.times(4);
    for (client, steps) in (0..).zip(&mut plan.clients) {
        let node = (slow + client.min(plan.nodes - 1)) % plan.nodes;
        let pause = if node == slow {
            steps.retain(|step| step.act.alone().is_some());
            Nanos::ZERO
        } else {
            steps.truncate(steps.len() / 2);
            PAUSE_BESIDE_STALLS
        };
        let mut start = start_time(shape);
        for step in steps {
            (step.node, step.think_ns) = (node, std::mem::take(&mut start) + pause);
        }
    }
    Some(plan)
}

/// A plan in which several clients write at each node at once, and the messages of their handlers to the services overtake each
/// other. No later write repairs what the overtaken ones destroy. `None` unless the bounds allow that.
pub fn overtaken_writes(shape: &Shape, seed: u64) -> Option<Plan> {
    let Conditions { rate, latency, .. } = shape.conditions;
    if !shape.faults.contains(&FaultName::Reorder)
        || shape.clients < 2
        || rate.is_some()
        || latency.is_some()
    {
        return None;
    }
    let mut plan = plain_plan(shape, seed, Shape::OPERATIONS);
    plan.network.client_latency = Latency::Constant { ns: FAST };
    let latency = Latency::Uniform {
        min_ns: Nanos::ZERO,
        max_ns: MAX_HEALTHY_LATENCY,
    };
    plan.network.links = (0..plan.nodes)
        .map(|node| Link {
            from: node,
            to: node,
            latency,
        })
        .collect();
    plan.timeout_ns = plan.timeout_ns.max(LONG_TIMEOUT);
    plan.settle_ns = plan.settle_ns + MAX_HEALTHY_LATENCY.times(4);
    let steps = std::mem::take(&mut plan.clients).concat();
    let writes = steps.into_iter().filter_map(|step| {
        Some(PlanStep {
            act: step.act.alone()?,
            ..step
        })
    });
    let think_ns = start_time(shape);
    for (client, step) in (0..plan.nodes * OVERTAKING_WRITES).zip(writes) {
        let node = client % plan.nodes;
        plan.clients.push(vec![PlanStep {
            think_ns,
            node,
            ..step
        }]);
    }
    plan.faults.push(Fault {
        what: FaultKind::Reorder,
        begin_ns: Nanos::ZERO,
        end_ns: think_ns + LONG_TIMEOUT,
    });
    plan.drop_unused_values();
    Some(plan)
}

/// Plans that end with a quick restart: of one node, and of all. The outages that the bounds allow take `turn`s, the harshest and
/// the mildest first. With the harshest, all nodes restart after a long run. In the first turn each node restarts in a plan of its
/// own, since nodes may have fixed roles.
pub fn restarts(shape: &Shape, seed: u64, turn: u64) -> Vec<Plan> {
    let mut outages = Outage::allowed(shape);
    if let Some(others) = outages.get_mut(1..) {
        others.reverse();
    }
    let Some(&outage) = outages.get(narrow(turn % outages.len().max(1) as u64) as usize) else {
        return Vec::new();
    };
    let operations = (3 * shape.operations)
        .min(OPERATIONS_BEFORE_RESTART)
        .max(shape.operations);
    let bounds = Shape {
        keys: shape.keys.min(Shape::KEYS),
        ..plain_bounds(shape, operations.max(DRAWN_BEFORE_RESTART))
    };
    let mut calm = on_fast_network(&bounds, seed);
    let steps_per_client = (operations as usize).div_ceil(calm.clients.len().max(1));
    for steps in &mut calm.clients {
        // Only writes fill a log until it is compacted.
        steps.dedup_by(|step, previous| step.act.alone().or(previous.act.alone()).is_none());
        steps.truncate(steps_per_client);
    }
    calm.network.seed = calm.seed_for_instant_work().unwrap_or(calm.network.seed);
    if let Some(recovery) = shape.recovery {
        // Heartbeats make waits expensive.
        calm.timeout_ns = recovery;
        for step in calm
            .clients
            .iter_mut()
            .flat_map(|steps| steps.iter_mut().skip(1))
        {
            step.think_ns = step.think_ns.min(Nanos(recovery.0 / 30));
        }
    }
    expose_losses(&mut calm, shape);
    let node = narrow(seed % u64::from(calm.nodes));
    let ending = Ending {
        outage,
        hits_all: false,
        is_cut_off: shape.may_cut_off_writer(),
        after_restart: AfterRestart::SecondOutage,
    };
    let singles = match turn {
        0 => calm.nodes.min(MAX_NODES_PER_ROUND),
        _ => 1,
    };
    let of_one = |offset| {
        let mut plan = calm.clone();
        ending.after_steps(
            &mut plan,
            shape,
            (node + offset) % calm.nodes,
            STEPS_BEFORE_RESTART,
        );
        plan
    };
    let mut plans: Vec<Plan> = (0..singles).map(of_one).collect();
    let mut of_all = calm;
    let mut steps = STEPS_BEFORE_RESTART;
    if turn.is_multiple_of(outages.len() as u64) {
        let all_steps = of_all.clients.first().map_or(0, Vec::len);
        steps = steps.max(all_steps.saturating_sub(SPARE_STEPS));
        use_nodes_in_turn(&mut of_all, node);
    }
    let ending = Ending {
        outage,
        hits_all: true,
        is_cut_off: false,
        after_restart: AfterRestart::Writes,
    };
    ending.after_steps(&mut of_all, shape, node, steps);
    plans.push(of_all);
    plans
}

/// Lets all clients use one node at a time, since news from its peers would make a restarted node write again. Clients of
/// Maelstrom's workloads stay at their nodes.
fn use_nodes_in_turn(plan: &mut Plan, first: u32) {
    if plan.binds_clients() {
        return;
    }
    let length = plan.clients.iter().flatten().count() as u64;
    for (at, step) in (0..).zip(in_order_of_time(&mut plan.clients)) {
        step.node = (first + narrow(at * u64::from(plan.nodes) / length)) % plan.nodes;
    }
}

/// A plan that writes each unusual value to a key of its own, so that the final reads show which are lost. It has all that a
/// probe sends to registers, too. `None` if the bounds allow no such value.
pub fn unusual_values(shape: &Shape, seed: u64) -> Option<Plan> {
    let dialect = shape.program.as_ref()?;
    let is_free = with_schema!(dialect.schema(), W, schema => schema.sends_anything());
    let has_keys = dialect.has_keys();
    let write: fn(u32) -> Act = match shape.workload() {
        WorkloadName::Siblings => |value| {
            let context = siblings::ContextChoice::Blind;
            siblings::Act::Write { value, context }.into()
        },
        WorkloadName::Registers => |value| registers::Act::Write { value }.into(),
        // Of these, only echoes carry such values.
        WorkloadName::Collections => |value| collections::Act::of(Call::Echo, value).into(),
    };
    let values: Vec<_> = shape
        .left_out
        .other_members_of(Table::Values)
        // To a register they are equal to integers.
        .filter(|(kind, _)| {
            *kind != DataKind::WholeFloats || shape.workload() != WorkloadName::Registers
        })
        .map(|(_, value)| value)
        .filter(|value| shape.left_out.permits(value))
        .collect();
    if !is_free || values.is_empty() {
        return None;
    }
    let mut plan = plain_plan(shape, seed, 1);
    let count = narrow(values.len() as u64);
    plan.values = values;
    let mut acts: Vec<_> = (0..count).map(|value| vec![write(value)]).collect();
    if shape.workload() == WorkloadName::Registers {
        add_optional_requests(&mut acts, &mut plan, shape.left_out);
    }
    if has_keys {
        plan.keys = (0..acts.len()).map(|at| plan.plain_key(at)).collect();
    }
    let writes_at = |node| {
        let mut think_ns = start_time(shape);
        let mut steps = Vec::new();
        for (key, acts) in (0..).zip(&acts) {
            steps.extend(acts.iter().map(|&act| PlanStep {
                // Without a pause, an operation would count as concurrent with the one before it.
                think_ns: std::mem::replace(&mut think_ns, Nanos::from_micros(1)),
                node,
                key: if has_keys { key } else { 0 },
                act,
                nowait: false,
            }));
        }
        steps
    };
    // Followers may refuse writes.
    let has_followers = shape.has_leader() && shape.workload() == WorkloadName::Registers;
    plan.clients = (0..if has_followers { plan.nodes } else { 1 })
        .map(writes_at)
        .collect();
    if plan.time == Time::Virtual
        && let Some(recovery) = shape.recovery
    {
        // A refused request is retried after half the timeout, and heartbeats make that wait expensive.
        plan.timeout_ns = recovery;
    }
    Some(plan)
}

/// Adds to the write of each key a compare-and-set of its value. A further key gets a plain value, a compare-and-set that does
/// not match, one that does, and a delete. Only the requests that the dialect and the bounds allow remain.
fn add_optional_requests(acts: &mut Vec<Vec<Act>>, plan: &mut Plan, left_out: DataKinds) {
    let cas = |value| {
        let from = registers::Expectation::Value(value);
        Act::from(registers::Act::Cas { from, value })
    };
    let dialect = plan.program.as_ref();
    let supports = |act| dialect.is_some_and(|dialect| dialect.lacks(act).is_none());
    let tries_cas = supports(cas(0)) && !left_out.has_cas();
    let tries_delete = supports(registers::Act::Delete.into());
    if !tries_cas && !tries_delete {
        return;
    }
    let value = plan.add_plain_value();
    let mut further = vec![registers::Act::Write { value }.into()];
    if tries_cas {
        for (value, acts) in (0..).zip(acts.iter_mut()) {
            acts.push(cas(value));
        }
        further.extend([cas(plan.add_plain_value()), cas(value)]);
    }
    if tries_delete {
        further.push(registers::Act::Delete.into());
    }
    acts.push(further);
}

/// A short plan in which one node leaves and joins again. `None` unless the bounds have that fault.
pub fn membership_change(shape: &Shape, seed: u64) -> Option<Plan> {
    if !shape.faults.contains(&FaultName::Leave) || shape.nodes < 2 {
        return None;
    }
    let mut plan = plain_plan(shape, seed, shape.operations.min(OPERATIONS_AROUND_IDLE));
    let begin_ns = start_time(shape) + MAX_HEALTHY_LATENCY;
    let length = shape.recovery.or(shape.period);
    plan.faults.push(Fault {
        what: FaultKind::Leave {
            node: narrow(seed % u64::from(plan.nodes)),
        },
        begin_ns,
        end_ns: begin_ns + length.unwrap_or(MAX_HEALTHY_LATENCY),
    });
    // The run lasts until the node has been asked to join.
    let last = plan.clients.first_mut()?.last_mut()?;
    last.think_ns = begin_ns + length.unwrap_or(MAX_HEALTHY_LATENCY);
    Some(plan)
}

/// Whether nodes follow a leader, may be partitioned, and must not serve stale reads.
pub(super) fn can_isolate(shape: &Shape) -> bool {
    shape.recovery.is_some()
        && shape.faults.contains(&FaultName::Partition)
        && shape.nodes > 2
        && shape.time == Time::Virtual
        && shape.claim != Claim::Eventual
}

/// A plan that isolates one node after the other, and sends it only reads while the others get writes. A deposed leader
/// that reads locally may stop doing so at the first write that it cannot commit. `None` unless nodes follow a leader and
/// may be partitioned.
pub fn isolated_reads(shape: &Shape, seed: u64) -> Option<Plan> {
    let recovery = shape.recovery?;
    if !can_isolate(shape) {
        return None;
    }
    let round = shape.nodes.min(MAX_NODES_PER_ROUND);
    // The generator supplies requests that the dialect can express, with unique values.
    let mut plan = plain_plan(shape, seed, Shape::OPERATIONS * round);
    let steps = std::mem::take(&mut plan.clients).concat();
    let read = steps.iter().find(|step| step.act.alone().is_none())?;
    let mut writes = steps.iter().filter_map(|step| step.act.alone());
    let step = |act, node, think_ns| {
        let mut step = PlanStep {
            think_ns,
            node,
            key: 0,
            act,
            nowait: false,
        };
        step.map_keys(|_, _| 0);
        step
    };
    let interval = Nanos(recovery.0 / 2);
    let mut begin_ns = start_time(shape);
    let delays = WRITE_DELAYS
        .into_iter()
        .flat_map(|delay| (0..round).map(move |_| delay));
    for (delay, isolated) in delays.zip((0..shape.nodes).cycle()) {
        let others = (1..round).map(|offset| (isolated + offset) % shape.nodes);
        let pauses =
            std::iter::once(begin_ns + interval.times(delay)).chain(std::iter::repeat(interval));
        let client = others
            .zip(pauses)
            .zip(&mut writes)
            .map(|((node, pause), act)| step(act, node, pause));
        plan.clients.push(client.collect());
        // Each write may take its timeout. Each read has its own client, since a correct node lets it time out.
        let length = delay + 2 * u64::from(round);
        let readers = (delay + 1..length)
            .map(|at| vec![step(read.act, isolated, begin_ns + interval.times(at))]);
        plan.clients.extend(readers);
        let end_ns = begin_ns + interval.times(length);
        plan.faults.push(Fault {
            what: LeaderFault::Partition.of(isolated, shape.nodes),
            begin_ns,
            end_ns,
        });
        begin_ns = end_ns;
    }
    plan.timeout_ns = recovery;
    plan.drop_unused_keys();
    plan.drop_unused_values();
    Some(plan)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workloads::Dialect;

    #[test]
    fn each_node_gets_a_restart_of_its_own() {
        let shape = Shape {
            time: Time::Virtual,
            faults: vec![FaultName::Crash],
            ..Shape::of_program(Dialect::Dvv, 5)
        };
        for seed in 0..5 {
            let plans = restarts(&shape, seed, 0);
            for node in 0..5 {
                let hits_only_it =
                    |plan: &Plan| plan.faults.iter().all(|fault| fault.what.nodes() == [node]);
                assert_eq!(plans.iter().filter(|plan| hits_only_it(plan)).count(), 1);
            }
        }
    }

    #[test]
    fn directed_plans_can_be_saved_in_every_dialect() {
        let mut counts = [0; 5];
        for (seed, dialect) in (0..).zip(Dialect::all()) {
            let shape = Shape {
                time: Time::Virtual,
                recovery: Some(Nanos::from_millis(300)),
                faults: vec![FaultName::Partition, FaultName::Stop],
                ..Shape::of_program(dialect.clone(), 5)
            };
            let idle = idle_period(&shape, seed, Nanos::from_millis(9_000));
            let plans = [
                idle,
                unusual_values(&shape, seed),
                super::super::values_across_restart(&shape, seed),
                isolated_reads(&shape, seed),
                super::super::piled_up_input(&shape, seed, 0),
            ];
            for (count, plan) in counts.iter_mut().zip(plans) {
                if let Some(plan) = plan {
                    plan.validated().unwrap();
                    *count += 1;
                }
            }
        }
        assert!(counts.iter().all(|count| *count > 3), "{counts:?}");
    }
}
