//! Lets different clients of a program write equal values, where versions tell the writes apart.

use std::collections::BTreeMap;

use super::{DataKinds, Plan, Shape};
use crate::{
    simulation::{Purpose, Random},
    workloads::{Act, AnySchema, Dialect, siblings},
};

/// Whether responses identify a write by its version.
pub(crate) fn are_distinguished(dialect: &Dialect) -> bool {
    matches!(dialect.schema(), AnySchema::Siblings(schema) if schema.reports_versions())
}

/// In half of the plans, gives a third of the writes the value of another client's earlier write of the key. No value
/// is written more than twice.
pub(super) fn draw(shape: &Shape, plan: &mut Plan) {
    if shape.left_out == DataKinds::ALL || !shape.program.as_ref().is_some_and(are_distinguished) {
        return;
    }
    let mut random = Random::new(plan.network.seed, Purpose::Names);
    if random.below(2) == 0 {
        return;
    }
    // The client and the value of the latest write of each key, in the order of the steps' positions.
    let mut latest = BTreeMap::new();
    let longest = plan.clients.iter().map(Vec::len).max().unwrap_or(0);
    for position in 0..longest {
        for (client, steps) in plan.clients.iter_mut().enumerate() {
            let Some(step) = steps.get_mut(position) else {
                continue;
            };
            if let Act::Siblings(siblings::Act::Write { value, .. }) = &mut step.act {
                match latest.remove(&step.key) {
                    Some((other, earlier)) if other != client && random.below(3) == 0 => {
                        *value = earlier;
                    }
                    _ => drop(latest.insert(step.key, (client, *value))),
                }
            }
        }
    }
}
