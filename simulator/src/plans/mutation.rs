//! Changes plans for a search.
//!
//! A correct store must pass a changed plan, too. So faults that lose data or change the members, which the generator
//! draws within what a cluster can spare, stay as they are.

use super::{Plan, Shape, Step, leaders::RECOVERIES_TO_START};
use crate::{
    choices::narrow,
    simulation::{Fault, FaultKind, FaultName, Latency, Link, Nanos, Random},
};

/// No fault is added to a plan with this many.
const MAX_FAULTS: usize = 60;

/// The longest time for which a message is held, in failovers.
const HOLD_TIMES: [u64; 3] = [3, 6, 12];

/// The share of messages that are held, in parts per million.
const HOLD_PPM: [u32; 3] = [5_000, 20_000, 60_000];

/// The factor by which the pauses of a condensed plan are shorter.
const CONDENSATION: u64 = 16;

fn pick<'a, T>(items: &'a [T], random: &mut Random) -> Option<&'a T> {
    items.get(usize::try_from(random.below(items.len() as u64)).ok()?)
}

/// The time that the slowest client spends in its pauses.
fn length(plan: &Plan) -> Nanos {
    let pauses = plan
        .clients
        .iter()
        .map(|steps| steps.iter().map(|step| step.think_ns.0).sum());
    Nanos(pauses.max().unwrap_or(0))
}

/// Holds a few messages between nodes back across several elections, as in PCT (Burckhardt et al. 2010). Does nothing
/// unless nodes follow a leader and messages may be reordered.
pub fn hold_messages(plan: &mut Plan, shape: &Shape, random: &mut Random) {
    let Some(recovery) = shape.recovery else {
        return;
    };
    if !shape.faults.contains(&FaultName::Reorder) || shape.conditions.latency.is_some() {
        return;
    }
    let late_ns = recovery.times(pick(&HOLD_TIMES, random).copied().unwrap_or(1));
    hold(plan, late_ns, pick(&HOLD_PPM, random).copied().unwrap_or(0));
    plan.faults.push(Fault {
        what: FaultKind::Reorder,
        begin_ns: Nanos::ZERO,
        end_ns: length(plan).times(2),
    });
}

/// Delays this share of the messages between nodes by up to `late_ns`, while messages are reordered.
pub(super) fn hold(plan: &mut Plan, late_ns: Nanos, late_ppm: u32) {
    let latency = Latency::SeldomLate {
        max_ns: plan.network.node_latency.round_trip(),
        late_ns,
        late_ppm,
    };
    let pairs = (0..plan.nodes).flat_map(|from| (0..plan.nodes).map(move |to| (from, to)));
    let links = pairs.filter(|(from, to)| from != to);
    plan.network.links = links.map(|(from, to)| Link { from, to, latency }).collect();
}

/// Removes the faults of a plan for transactions with a leader, and shortens the pauses that were to outlast elections. More
/// transactions then overlap, and the run has few heartbeats. Does nothing to other plans.
pub fn condense(plan: &mut Plan, shape: &Shape) {
    let Some(recovery) = shape.recovery.filter(|_| plan.transactions().is_some()) else {
        return;
    };
    plan.faults.clear();
    for steps in &mut plan.clients {
        let mut start = recovery.times(RECOVERIES_TO_START);
        for step in steps {
            step.think_ns = std::mem::take(&mut start) + Nanos(step.think_ns.0 / CONDENSATION);
        }
    }
}

/// Replaces the disk of a node by an empty one or a backup, at a time when the others have all its data: the first half of
/// each client's steps runs without faults, and the cluster settles. New clients then take the other steps, with the plan's
/// faults. So no store loses data, on however few disks it acknowledges a write. Does nothing to a plan without faults.
pub fn replace_disk(plan: &mut Plan, random: &mut Random) {
    // Such plans have a timeout of seconds, which would make the wait long.
    if plan.faults.is_empty() {
        return;
    }
    let halves = plan
        .clients
        .iter_mut()
        .map(|steps| steps.split_off(steps.len() / 2));
    let mut later: Vec<_> = halves.filter(|steps| !steps.is_empty()).collect();
    plan.clients.retain(|steps| !steps.is_empty());
    let operations = |steps: &Vec<Step>| steps.iter().map(|step| step.act.operations()).sum();
    let operations: u32 = plan.clients.iter().map(operations).max().unwrap_or(0);
    let lost = length(plan) + plan.timeout_ns.times(operations.into()) + plan.settle_ns;
    let node = narrow(random.below(plan.nodes.into()));
    let age_ns = lost.since(Nanos(random.below(length(plan).0)));
    for fault in &mut plan.faults {
        (fault.begin_ns, fault.end_ns) = (fault.begin_ns + lost, fault.end_ns + lost);
    }
    plan.faults.push(Fault {
        what: match random.below(2) {
            0 => FaultKind::DiskLoss { node },
            _ => FaultKind::OldDisk { node, age_ns },
        },
        begin_ns: lost,
        end_ns: lost + Nanos(1),
    });
    for steps in &mut later {
        // The node must take writes before it has heard from the others.
        let is_write = |step: &Step| step.act.values().len() == 1 && step.act.operations() == 1;
        let first_write = steps.iter().position(is_write).unwrap_or(0);
        steps.rotate_left(first_write);
        (steps[0].think_ns, steps[0].node) = (lost + Nanos(2), node);
    }
    plan.clients.append(&mut later);
}

/// Changes what happens in a plan from about the time `at` on, so that its run takes another course from there. New
/// faults come from `donor`, a plan within the same bounds.
pub fn mutate(plan: &mut Plan, at: Nanos, donor: &Plan, random: &mut Random) {
    let is_free =
        |fault: &Fault| !fault.what.name().loses_disks() && fault.what.name() != FaultName::Leave;
    // A program's disk may be replaced only after a time without faults.
    let replaced = plan
        .faults
        .iter()
        .filter(|fault| plan.store.is_none() && fault.what.name().loses_disks());
    let at = replaced.fold(at.min(length(plan)), |at, fault| at.max(fault.begin_ns));
    let soon = length(plan).0 / 16;
    let donated: Vec<&Fault> = donor.faults.iter().filter(|fault| is_free(fault)).collect();
    if random.below(2) == 0 {
        plan.faults
            .retain(|fault| !is_free(fault) || fault.begin_ns < at || random.below(2) == 0);
    }
    let mut begin_ns = at;
    for _ in 0..=random.below(3) {
        begin_ns = begin_ns + Nanos(random.below(soon));
        if let Some(fault) = pick(&donated, random).filter(|_| plan.faults.len() < MAX_FAULTS) {
            plan.faults.push(Fault {
                what: fault.what.clone(),
                begin_ns,
                end_ns: begin_ns + fault.end_ns.since(fault.begin_ns),
            });
        }
    }
    // Clients of Maelstrom's workloads stay at their nodes.
    let may_roam = !plan
        .program
        .as_ref()
        .is_some_and(crate::workloads::Dialect::is_maelstrom_workload);
    for steps in &mut plan.clients {
        let mut time = Nanos::ZERO;
        for step in steps {
            time = time + step.think_ns;
            if time > at && may_roam && random.below(4) == 0 {
                step.node = narrow(random.below(plan.nodes.into()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        plans::{SeededChoices, generate},
        simulation::Purpose,
        workloads::Dialect,
    };

    #[test]
    fn no_fault_precedes_a_replaced_disk_even_after_mutation() {
        let shape = Shape::of_program(Dialect::Dvv, 3);
        let draw = |seed| generate(&shape, &mut SeededChoices::new(seed), String::new());
        for seed in (0..50).filter(|seed| !draw(*seed).faults.is_empty()) {
            let (mut plan, random) = (draw(seed), &mut Random::new(seed, Purpose::Faults));
            replace_disk(&mut plan, random);
            mutate(&mut plan, Nanos::ZERO, &draw(seed + 1), random);
            assert_eq!(plan.operations(), draw(seed).operations());
            let replaced = plan
                .faults
                .iter()
                .find(|fault| fault.what.name().loses_disks());
            let lost = replaced.unwrap().begin_ns;
            assert!(lost > plan.settle_ns);
            assert!(plan.faults.iter().all(|fault| fault.begin_ns >= lost));
        }
    }
}
