//! Builds up many siblings on one key, since stores may drop them silently beyond some limit.
//!
//! Each needs a client of its own: a store may let a blind write supersede its client's earlier ones.

use super::{Plan, PlanStep, Shape, fewest_runs};
use crate::{
    simulation::Nanos,
    workloads::{
        AnySchema, Dialect, WorkloadName,
        siblings::{Act, ContextChoice, Contexts},
    },
};

/// The number of concurrent writes. It stays below Riak's default limit of 100 siblings.
const WRITERS: u32 = 48;

/// The number of them that one node accepts, so that it holds as many siblings however slowly nodes replicate.
const AT_ONE_NODE: u32 = 42;

/// The time between two of the writes.
const INTERVAL: Nanos = Nanos::from_micros(200);

/// Stores in process get many runs, of which one in so many is changed.
const IN_PROCESS_PERIOD: u64 = 64;

/// From this many operations on, the writes are a small part of a program's run, and every run has them.
const LARGE_RUN: u32 = 1_000;

/// For some seeds, replaces operations by blind writes of further clients to the last key, which the others only read.
pub(super) fn add(shape: &Shape, seed: Option<u64>, mut plan: Plan) -> Plan {
    let period = match shape.program.as_ref().map(Dialect::schema) {
        Some(AnySchema::Siblings(schema)) if schema.contexts() != Contexts::Absent => {
            if shape.operations >= LARGE_RUN {
                1
            } else {
                fewest_runs(shape.groups)
            }
        }
        None if shape.workload() == WorkloadName::Siblings => IN_PROCESS_PERIOD,
        _ => return plan,
    };
    // The offset selects a seed whose stratum is free.
    if shape.is_restricted()
        || !seed.is_some_and(|seed| seed.wrapping_add(2).is_multiple_of(period))
    {
        return plan;
    }
    let mut writers = 0;
    while writers < WRITERS
        && let Some(steps) = plan.clients.iter_mut().max_by_key(|steps| steps.len())
        && let Some(step) = steps.pop()
    {
        writers += step.act.operations();
    }
    let key = shape.keys - 1;
    for step in plan.clients.iter_mut().flatten() {
        if step.key == key && step.act != Act::Read.into() {
            step.key -= 1;
        }
    }
    plan.drop_unused_values();
    for writer in 1..=writers {
        let value = plan.add_plain_value();
        let context = ContextChoice::Blind;
        plan.clients.push(vec![PlanStep {
            think_ns: INTERVAL.times(writer.into()),
            node: writer.saturating_sub(AT_ONE_NODE) % plan.nodes,
            key,
            act: Act::Write { value, context }.into(),
            nowait: false,
        }]);
    }
    plan
}
