//! The scenario in which all nodes go down, and a majority returns long before the rest.
//!
//! The majority goes on from what it has saved. If it has forgotten a term or a version, the old state of the others may look
//! newer, and wins as soon as a further fault gives it the chance.

use strum::VariantArray;

use super::{Plan, Shape, reshape::pick, restarts::DOWNTIME};
use crate::simulation::Outage;
use crate::{
    choices::narrow,
    simulation::{Fault, FaultKind, LeaderFault, Nanos, Random},
};

/// The length of the plan in *ticks*, each at least as long as a failover.
const TICKS: u64 = 20;

/// The tick at which all nodes go down, and that at which the minority returns.
const OUTAGE: u64 = 8;
const RETURN: u64 = 14;

/// The ticks at which a single node is hit, and for how many. The early faults raise the term that may be forgotten.
const SINGLE_FAULTS: [u64; 4] = [2, 5, RETURN, RETURN + 3];
const SINGLE_FAULT_LENGTH: u64 = 2;

/// Replaces the faults of a plan by these. Does nothing unless there are three or more nodes that may go down, in virtual time.
pub fn delay_minority(plan: &mut Plan, shape: &Shape, random: &mut Random) {
    let nodes = plan.nodes;
    let Some(&outage) = pick(&Outage::allowed(shape), random).filter(|_| nodes > 2) else {
        return;
    };
    let tick = Nanos(plan.planned_length().0 / TICKS).max(shape.recovery.unwrap_or(DOWNTIME));
    for steps in &mut plan.clients {
        let pause = Nanos(tick.times(TICKS).0 / steps.len().max(1) as u64);
        for step in steps {
            step.think_ns = Nanos(pause.0 / 2 + random.below(pause.0));
        }
    }
    // Clients that wait for the minority would miss the time in which it is down.
    plan.timeout_ns = plan.timeout_ns.min(tick.max(plan.settle_ns));
    let first = narrow(random.below(nodes.into()));
    let majority = nodes / 2 + 1;
    let down = |offset| Fault {
        what: outage.of((first + offset) % nodes, None),
        begin_ns: tick.times(OUTAGE),
        end_ns: if offset < majority {
            tick.times(OUTAGE) + DOWNTIME
        } else {
            tick.times(RETURN)
        },
    };
    plan.faults = (0..nodes).map(down).collect();
    let mut of_leaders = LeaderFault::VARIANTS.to_vec();
    of_leaders.retain(|kind| shape.has_leader() && shape.faults.contains(&kind.name()));
    for begin in SINGLE_FAULTS {
        let what = match pick(&of_leaders, random) {
            Some(&kind) => FaultKind::Leader(kind),
            None => outage.of(
                (first + narrow(random.below(majority.into()))) % nodes,
                None,
            ),
        };
        plan.faults.push(Fault {
            what,
            begin_ns: tick.times(begin),
            end_ns: tick.times(begin + SINGLE_FAULT_LENGTH),
        });
    }
}
