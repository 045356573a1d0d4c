//! A directed plan in which unusual keys and values have to survive a restart. Random plans seldom have both at once.

use std::collections::BTreeSet;

use serde_json::Value as Json;
use sibcheck_base::sorting::Gather as _;

use super::{
    Plan, PlanStep, Shape, Table,
    directed::{start_time, unusual_values},
    generate::{MAX_HEALTHY_LATENCY, expected_length},
};
use crate::{
    simulation::{Fault, Outage},
    workloads::{WorkloadName, registers, siblings},
};

/// The plan of [`unusual_values`] on unusual keys, after which all nodes restart in the mildest way. `None` if the bounds allow no
/// such value or no restart.
pub fn values_across_restart(shape: &Shape, seed: u64) -> Option<Plan> {
    let outage = *Outage::allowed(shape).last()?;
    let mut plan = unusual_values(shape, seed)?;
    if plan.has_keys() {
        use_unusual_keys(&mut plan, shape);
    }
    let begin_ns = expected_length(&plan.clients, &plan.network) + plan.settle_ns;
    // Messages in flight would repair a loss.
    let end_ns = begin_ns + MAX_HEALTHY_LATENCY;
    plan.faults.extend((0..plan.nodes).map(|node| Fault {
        what: outage.of(node, None),
        begin_ns,
        end_ns,
    }));
    // Faults end with the last request.
    let act = match shape.workload() {
        WorkloadName::Siblings => siblings::Act::Read.into(),
        WorkloadName::Registers => registers::Act::Read.into(),
        WorkloadName::Collections => return None,
    };
    plan.clients.push(vec![PlanStep {
        think_ns: end_ns + start_time(shape),
        node: 0,
        key: 0,
        act,
        nowait: false,
    }]);
    Some(plan)
}

/// Replaces the first keys of a plan by the unusual ones that the bounds allow.
fn use_unusual_keys(plan: &mut Plan, shape: &Shape) {
    let members = shape.left_out.other_members_of(Table::Keys);
    let mut taken: BTreeSet<_> = plan.keys.iter().map(|key| key.as_str().to_owned()).gather();
    let unusual = members.filter_map(|(_, member)| match member {
        Json::String(text) if taken.insert(text.clone()) => Some(text),
        _ => None,
    });
    for (key, text) in plan.keys.iter_mut().zip(unusual) {
        *key = text.into();
    }
}
