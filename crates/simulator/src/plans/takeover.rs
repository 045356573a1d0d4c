//! A directed plan that reads at a node in the moment in which it takes over.
//!
//! A new leader learns what its predecessor has committed only a round trip after its election. So the old one is cut off while
//! its last write is being acknowledged, and the others get a read in every round trip until one of them must have taken over.

use super::{
    Plan, PlanStep, Shape,
    directed::{MAX_NODES_PER_ROUND, can_isolate, plain_plan, start_time},
    generate::MAX_HEALTHY_LATENCY,
};
use crate::simulation::{Fault, Latency, LeaderFault, Nanos};

/// The most reads at a node during one failover.
const MAX_READS: u64 = 100;

/// The node that is cut off gets one in so many reads.
const ISOLATED_READS: u64 = 8;

/// A plan that does this to one node after the other, each with a key of its own. `None` unless nodes follow a leader and may be
/// partitioned.
pub fn takeover_reads(shape: &Shape, seed: u64) -> Option<Plan> {
    let recovery = shape.recovery?;
    if !can_isolate(shape) {
        return None;
    }
    let round = shape.nodes.min(MAX_NODES_PER_ROUND);
    // The generator supplies requests that the dialect can express, with unique values.
    let mut plan = plain_plan(shape, seed, Shape::OPERATIONS * round);
    let steps = std::mem::take(&mut plan.clients).concat();
    let read = steps.iter().find(|step| step.act.alone().is_none())?.act;
    let mut writes = steps.iter().filter_map(|step| step.act.alone());

    // The slowest links on which the cluster still works give the longest round trip.
    let limits = [
        shape.period.map(|period| Nanos(period.0 / 4)),
        shape.conditions.latency,
    ];
    let latency = limits
        .into_iter()
        .flatten()
        .fold(MAX_HEALTHY_LATENCY, Nanos::min);
    plan.network.node_latency = Latency::Constant { ns: latency };
    plan.network.client_latency = Latency::Constant {
        ns: Nanos(latency.0 / 20),
    };
    plan.timeout_ns = recovery;
    let failover = Nanos(recovery.0 * 3 / 2);
    let interval = (latency.0 * 9 / 5).max(failover.0 / MAX_READS).max(1);

    let mut at = start_time(shape);
    for isolated in 0..round {
        let key = plan.add_key().unwrap_or(0);
        let mut add = |act, node, think_ns| {
            let mut step = PlanStep {
                think_ns,
                node,
                key,
                act,
                nowait: false,
            };
            step.map_keys(|_, _| key);
            plan.clients.push(vec![step]);
        };
        // The leader has then heard from its followers, and its news of the commit is on the way.
        let begin_ns = at + Nanos(latency.0 * 5 / 2);
        for node in 0..round {
            add(writes.next()?, node, at);
            for number in 1..=failover.0 / interval {
                if node != isolated || number % ISOLATED_READS == 0 {
                    add(read, node, begin_ns + Nanos(interval * number));
                }
            }
        }
        let end_ns = begin_ns + failover;
        plan.faults.push(Fault {
            what: LeaderFault::Partition.of(isolated, shape.nodes),
            begin_ns,
            end_ns,
        });
        at = end_ns + recovery;
    }
    plan.drop_unused_keys();
    plan.drop_unused_values();
    Some(plan)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{plans::Time, workloads::Dialect};

    #[test]
    fn the_plan_can_be_saved_in_every_dialect() {
        let of_dialect = |dialect: &Dialect| {
            let shape = Shape {
                time: Time::Virtual,
                recovery: Some(Nanos::from_millis(300)),
                ..Shape::of_program(dialect.clone(), 5)
            };
            takeover_reads(&shape, 1)
        };
        let plans: Vec<_> = Dialect::all().iter().filter_map(of_dialect).collect();
        assert!(plans.len() > 3);
        for plan in plans {
            plan.validated().unwrap();
        }
    }
}
