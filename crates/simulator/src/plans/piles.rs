//! Piled-up input: many requests wait for one node at once, and fill its buffers and queues.

use super::{
    Plan, PlanStep, Shape,
    directed::{FAST, on_fast_network, plain_bounds, start_time},
    generate::MAX_HEALTHY_LATENCY,
};
use crate::{choices::narrow, simulation::Latency, workloads::WorkloadName};

/// The requests of the first pile. So many have more than 4 KB in any dialect.
const FIRST_PILE: u32 = 80;

/// The number of piles in the first plan, and the most in a later one.
const MIN_PILES: u64 = 3;
const MAX_PILES: u64 = 7;

/// The events that the requests of the first plan may cost beyond being cheap.
const BUDGET: u64 = 1_500;

/// A plan in which each pile is twice as large as the one before, as long as requests stay cheap. Each further `turn` has one
/// pile more.
pub fn piled_up_input(shape: &Shape, seed: u64, turn: u64) -> Option<Plan> {
    // Reads do not contend, unless each needs consensus without a leader. Each then gets a key, and so final reads.
    let has_rivals =
        shape.workload() == WorkloadName::Registers && shape.nodes > 1 && !shape.has_leader();
    let count = (MIN_PILES + turn.min(MAX_PILES) - u64::from(has_rivals)).min(MAX_PILES);
    let piles: Vec<u32> = (0..count).map(|doubling| FIRST_PILE << doubling).collect();
    let bounds = Shape {
        bursts: true,
        ..plain_bounds(shape, FIRST_PILE + piles.iter().sum::<u32>())
    };
    let mut plan = on_fast_network(&bounds, seed);
    plan.network.client_latency = Latency::Constant { ns: FAST };
    let steps = std::mem::take(&mut plan.clients).concat();
    let (mut writes, reads): (Vec<_>, Vec<_>) = steps
        .into_iter()
        .partition(|step| step.act.alone().is_some());
    let node = narrow(seed % u64::from(plan.nodes));
    let alone = |step: &PlanStep, think_ns| PlanStep {
        think_ns,
        node,
        act: step.act.alone().unwrap_or(step.act),
        ..step.clone()
    };
    let mut at = start_time(shape);
    plan.clients.push(vec![alone(&writes.pop()?, at)]);
    at = at + MAX_HEALTHY_LATENCY;
    // Some workloads have no reads.
    let mut requests = reads.iter().cycle().chain(&writes);
    for pile in piles {
        for (key, step) in (1..=pile).zip(&mut requests) {
            let mut step = alone(step, at);
            if has_rivals {
                step.key = if (key as usize) < plan.keys.len() {
                    key
                } else {
                    plan.add_key()?
                };
            }
            plan.clients.push(vec![step]);
        }
        at = at + plan.timeout_ns + MAX_HEALTHY_LATENCY;
    }
    plan.drop_unused_values();
    plan.budget = Some(BUDGET << count.saturating_sub(MIN_PILES));
    Some(plan)
}
