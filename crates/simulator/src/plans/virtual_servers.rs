//! Fits the ordinary plans to servers in virtual time.
//!
//! No probe has measured their timers or confirmed their leader, and they get too few runs to leave a kind of fault to chance.

use sibcheck_base::sorting::Order;
use sibcheck_checkers::Claim;
use strum::VariantArray;

use super::{NetworkKind, Plan, Shape, faults, generate::generate_mix};
use crate::{
    choices::{Choices, narrow},
    simulation::{Fault, FaultKind, FaultName, Latency, LeaderFault, Nanos, Purpose},
};

/// The period that is assumed of their timers. It bounds latencies, so it is at the short end.
const PERIOD: Nanos = Nanos::from_millis(20);

/// The number of periods in a failover time, for plans that assume no leader.
const PERIODS_PER_RECOVERY: u64 = 8;

/// The most failover times for which the clients of a plan pause, unless a rate is given. A cluster that fails over
/// faster than is assumed gets the same time, and so more failovers.
const MAX_RECOVERIES: u64 = 12;

/// One in so many seeds aims its faults at each node in turn.
const IN_TURN_SEEDS: u64 = 4;

/// The shortest latencies with which connections overtake each other. They are well below the timeouts of servers.
const OVERTAKING: Latency = Latency::Exponential {
    mean_ns: Nanos::from_millis(2),
};

/// Draws a plan.
pub(super) fn draw(
    shape: &Shape,
    balanced: bool,
    choices: &mut impl Choices,
    origin: String,
) -> Plan {
    let seed = choices.seed().unwrap_or(0);
    let mut plan = generate_mix(&bounds(shape, seed), balanced, choices, origin);
    if let Latency::SeldomLate { max_ns, .. } = plan.network.node_latency {
        // These delays never end, and are sized by a failover time that may be far above the election timeout.
        plan.network.node_latency = Latency::Uniform {
            min_ns: Nanos::ZERO,
            max_ns,
        };
    }
    if shape.conditions.rate.is_none() && shape.has_leader() {
        shorten(
            &mut plan,
            recovery(shape)
                .max(NetworkKind::RECOVERY)
                .times(MAX_RECOVERIES),
        );
    }
    if seed % IN_TURN_SEEDS == IN_TURN_SEEDS - 1 {
        aim_in_turn(&mut plan, seed / IN_TURN_SEEDS, recovery(shape).times(2));
    }
    if shape.faults.contains(&FaultName::Reorder) {
        reorder_throughout(&mut plan, shape);
    }
    add_missing_faults(&mut plan, shape, choices);
    set_waits(&mut plan, shape);
    plan
}

fn recovery(shape: &Shape) -> Nanos {
    shape.recovery.unwrap_or(NetworkKind::RECOVERY)
}

/// Gives clients time for a server's work. Final reads come soon, since they are repeated until they agree.
pub(super) fn set_waits(plan: &mut Plan, shape: &Shape) {
    plan.settle_ns = Nanos(recovery(shape).0 / 2);
    plan.timeout_ns = plan.timeout_ns.max(plan.settle_ns);
}

/// The bounds of a seed's plan, with assumptions in place of probes.
fn bounds(shape: &Shape, seed: u64) -> Shape {
    let may_lack_leader = shape.claim != Claim::Linearizable && seed.is_multiple_of(2);
    let (period, recovery) = if shape
        .faults
        .iter()
        .all(|fault| *fault == FaultName::Reorder)
    {
        // With no outage to outlast, clients send as fast as they can, which makes them contend.
        (None, None)
    } else if may_lack_leader || !shape.has_leader() {
        (Some(Nanos(recovery(shape).0 / PERIODS_PER_RECOVERY)), None)
    } else {
        (Some(PERIOD), shape.recovery)
    };
    Shape {
        period: shape.period.or(period),
        recovery,
        agrees_first: shape.agrees_first || shape.period.is_none(),
        ..shape.clone()
    }
}

/// Lets clients take their steps within about `limit`, and drops the later faults. Each second costs many heartbeats.
fn shorten(plan: &mut Plan, limit: Nanos) {
    let factor = plan.planned_length().0.div_ceil(limit.0.max(1));
    if factor > 1 {
        for step in plan
            .clients
            .iter_mut()
            .flat_map(|steps| steps.iter_mut().skip(1))
        {
            step.think_ns.0 /= factor;
        }
        let end = plan.planned_length();
        plan.faults.retain(|fault| fault.begin_ns < end);
        for fault in plan.faults.iter_mut().filter(|fault| !fault.hits_leader()) {
            fault.end_ns = fault.end_ns.min(end);
        }
    }
}

/// Lets the faults for the leader hit one node after the other instead, each for `span`. The busiest node need not lead.
fn aim_in_turn(plan: &mut Plan, mut turn: u64, span: Nanos) {
    let (nodes, mut free) = (plan.nodes, Nanos::ZERO);
    plan.faults.order_by_key(|fault| fault.begin_ns);
    plan.faults.retain_mut(|fault| {
        let (FaultKind::Leader(kind) | FaultKind::LeaderAt(_, kind)) = fault.what else {
            return true;
        };
        if fault.begin_ns < free {
            return false;
        }
        turn += 1;
        free = fault.begin_ns + span;
        (fault.what, fault.end_ns) = (kind.of(narrow(turn % u64::from(nodes)), nodes), free);
        true
    });
}

/// Reorders messages during the whole run. Only those of different sockets can overtake each other, which is rare.
fn reorder_throughout(plan: &mut Plan, shape: &Shape) {
    if shape.conditions.latency.is_none()
        && plan.network.node_latency.round_trip() < OVERTAKING.round_trip()
    {
        plan.network.node_latency = OVERTAKING;
    }
    plan.faults.retain(|fault| fault.what != FaultKind::Reorder);
    plan.faults.push(Fault {
        what: FaultKind::Reorder,
        begin_ns: Nanos::ZERO,
        end_ns: plan.planned_length() + recovery(shape).times(MAX_RECOVERIES),
    });
}

/// Adds a late fault of each kind that is not certain to occur otherwise, one after the other.
fn add_missing_faults(plan: &mut Plan, shape: &Shape, choices: &mut impl Choices) {
    let is_certain = |what: &&FaultKind| {
        !matches!(
            what,
            FaultKind::LeaderAt(..)
                | FaultKind::CrashAtFileOperation { .. }
                | FaultKind::PowerLoss { nth: Some(_), .. }
        )
    };
    let length = plan.planned_length();
    let span = Nanos(length.0 / 2 / shape.faults.len().max(1) as u64);
    let mut end_ns = Nanos(length.0 / 8 * 7);
    for &name in shape
        .faults
        .iter()
        .filter(|name| shape.nodes > 1 || !name.needs_peers())
    {
        let mut drawn = plan
            .faults
            .iter()
            .map(|fault| &fault.what)
            .filter(is_certain)
            .map(FaultKind::name);
        // The cluster may have acknowledged a write that is on two disks only.
        if drawn.any(|other| other == name || other.loses_disks() && name.loses_disks()) {
            continue;
        }
        let what = match LeaderFault::VARIANTS
            .iter()
            .find(|kind| kind.name() == name)
        {
            Some(kind) => kind.of(
                narrow(choices.below(Purpose::Faults, plan.nodes.into())),
                plan.nodes,
            ),
            None => match faults::fault(name, (plan.nodes, length), shape, choices) {
                Some(what) => what,
                None => continue,
            },
        };
        let begin_ns = end_ns.since(span);
        plan.faults.push(Fault {
            what,
            begin_ns,
            end_ns,
        });
        end_ns = begin_ns;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::{
        plans::{Pacing, SeededChoices, Setup, Time},
        workloads::Dialect,
    };

    fn plan(dialect: &Dialect, faults: &[FaultName], seed: u64) -> Plan {
        let shape = Shape {
            faults: faults.to_vec(),
            time: Time::Virtual,
            recovery: Some(NetworkKind::RECOVERY),
            operations: 200,
            ..Shape::of_program(dialect.clone(), 3)
        };
        let setup = Setup {
            network: NetworkKind::Namespaces,
            ..Setup::default()
        };
        Pacing::default().generate(&shape, &setup, &mut SeededChoices::new(seed), String::new())
    }

    #[test]
    fn each_plan_is_valid_and_has_each_kind_of_fault() {
        use FaultName::{Crash, DiskLoss, Partition, PowerLoss, Reorder};
        let kinds = [Reorder, Partition, Crash, PowerLoss, DiskLoss];
        for dialect in Dialect::all() {
            for seed in 0..12 {
                let plan = plan(dialect, &kinds, seed);
                plan.validated().unwrap();
                assert!(plan.network.node_latency.longest() < Nanos::from_millis(100));
                let names = plan.faults.iter().map(|fault| fault.what.name());
                assert_eq!(names.clone().filter(|name| name.loses_disks()).count(), 1);
                assert_eq!(names.collect::<BTreeSet<_>>(), kinds.into());
            }
        }
    }

    #[test]
    fn any_few_seeds_pause_each_node_for_a_failover() {
        for first in 0..40 {
            let plans =
                (first..first + 8).map(|seed| plan(&Dialect::LinKv, &[FaultName::Pause], seed));
            let faults = plans.flat_map(|plan| plan.faults);
            let long =
                faults.filter(|fault| fault.end_ns.since(fault.begin_ns) >= NetworkKind::RECOVERY);
            assert_eq!(
                long.flat_map(|fault| fault.what.nodes())
                    .collect::<BTreeSet<_>>()
                    .len(),
                3,
                "{first}"
            );
        }
    }

    #[test]
    fn the_seed_varies_the_writes_of_a_key() {
        let max_writes = |seed| {
            let steps = plan(&Dialect::LinKv, &[], seed).clients.concat();
            let writes = |key| {
                steps
                    .iter()
                    .filter(|step| step.key == key && !step.act.values().is_empty())
                    .count()
            };
            (0..Shape::KEYS).map(writes).max().unwrap()
        };
        assert_eq!(
            (7..12).map(max_writes).collect::<BTreeSet<_>>(),
            [1, 2, 4, 16].into()
        );
    }
}
