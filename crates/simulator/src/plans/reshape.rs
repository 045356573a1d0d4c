//! Reshapes plans for a search, into situations that faults at random times seldom bring about.
//!
//! Each scenario has only faults that the bounds allow, or that its caller has inferred.

use super::{
    LONG_TIMEOUT, Plan, PlanStep, Shape, Time,
    leaders::{RECOVERIES_TO_START, hold},
    validation::MAX_PLAN_KEYS,
};
use crate::{
    choices::narrow,
    simulation::{Fault, FaultKind, FaultName, LeaderFault, Nanos, Random},
    workloads::{Dialect, collections::TransactionOptions, registers},
};

/// The number of pauses that stall commits. Those after the last operation do not happen.
const STALLS: usize = 60;

/// The longest time for which a message is held, in failovers.
const HOLD_TIMES: [u64; 3] = [3, 6, 12];

/// The share of messages that are held, in parts per million.
const HOLD_PPM: [u32; 3] = [5_000, 20_000, 60_000];

/// The number of requests for each key that are lost to force retries; so are about as many responses. Retried operations
/// overlap all others, so more would make the history too expensive to check.
const LOSSES_PER_KEY: u64 = 3;

/// The factor by which the pauses of a condensed plan are shorter.
const CONDENSATION: u64 = 16;

/// The most transactions that race for new keys at a time, and the number of these keys.
const RACERS: u32 = 6;
const RACED_KEYS: u32 = 2;

/// The time within which they begin, and the time from one race to the next.
const RACE_SPREAD: Nanos = Nanos::from_millis(6);
const RACE_INTERVAL: Nanos = Nanos::from_millis(60);

fn pick<'a, T>(items: &'a [T], random: &mut Random) -> Option<&'a T> {
    items.get(usize::try_from(random.below(items.len() as u64)).ok()?)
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
    hold(
        &mut plan.network,
        plan.nodes,
        late_ns,
        pick(&HOLD_PPM, random).copied().unwrap_or(0),
    );
    plan.faults.push(Fault {
        what: FaultKind::Reorder,
        begin_ns: Nanos::ZERO,
        end_ns: plan.planned_length().times(2),
    });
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

/// Condenses a plan for transactions with a leader, and pauses one node after the other for less than a failover. Its
/// clients are always busy, so each pause catches a commit halfway, and others meet its locks.
pub fn stall_commits(plan: &mut Plan, shape: &Shape, random: &mut Random) {
    condense(plan, shape);
    let Some(recovery) = shape
        .recovery
        .filter(|_| shape.faults.contains(&FaultName::Pause))
    else {
        return;
    };
    let mut end_ns = recovery.times(RECOVERIES_TO_START);
    for _ in 0..STALLS {
        let begin_ns = end_ns + Nanos(random.below(recovery.0 / 4));
        end_ns = begin_ns + Nanos(recovery.0 / 4 + random.below(recovery.0 / 2));
        let node = narrow(random.below(plan.nodes.into()));
        plan.faults.push(Fault {
            what: FaultKind::Pause { node },
            begin_ns,
            end_ns,
        });
    }
}

/// Keeps only the transactions of a plan that read and write, and lets a few at a time race for new keys, without faults.
/// Each gets a client of its own, since clients drift apart and would miss keys that last so briefly. Does nothing unless
/// the plan is for a program whose keys are replaced as they are written.
pub fn race_for_new_keys(plan: &mut Plan, shape: &Shape, random: &mut Random) {
    if !plan
        .transactions()
        .is_some_and(TransactionOptions::rotates_keys)
        || shape.store.is_some()
        || shape.conditions.rate.is_some()
    {
        return;
    }
    let mut steps = plan.clients.concat();
    steps.retain_mut(reads_and_writes);
    if steps.is_empty() {
        return;
    }
    plan.clients.clear();
    plan.faults.clear();
    plan.timeout_ns = plan.timeout_ns.max(LONG_TIMEOUT);
    plan.slow_only_sends();
    let mut start = shape
        .recovery
        .unwrap_or_default()
        .times(RECOVERIES_TO_START);
    let mut keys = 0;
    for race in steps
        .chunks_mut(shape.clients.clamp(1, RACERS) as usize)
        .take((MAX_PLAN_KEYS / RACED_KEYS) as usize)
    {
        // Most races invite write skew: each transaction writes one key, and reads the other.
        let is_crosswise = random.below(4) > 0;
        for step in race {
            let read = narrow(random.below(RACED_KEYS.into()));
            step.think_ns = start + Nanos(random.below(RACE_SPREAD.0));
            step.map_keys(|_, is_write| {
                let is_other = if is_crosswise {
                    is_write
                } else {
                    random.below(2) == 0
                };
                keys + (read + u32::from(is_other)) % RACED_KEYS
            });
            plan.clients.push(vec![step.clone()]);
        }
        (start, keys) = (start + RACE_INTERVAL, keys + RACED_KEYS);
    }
    plan.keys = (0..keys as usize).map(|at| plan.plain_key(at)).collect();
}

fn reads_and_writes(step: &mut PlanStep) -> bool {
    let mut reads = false;
    let mut writes = false;
    step.map_keys(|key, is_write| {
        reads |= !is_write;
        writes |= is_write;
        key
    });
    reads && writes
}

/// Lets clients retry their writes only after many other writes and a restart of all nodes, or else a change of the leader.
/// Each request gets a client of its own, and half of the reads wait for the retries. Does nothing unless nodes follow a
/// leader and clients retry.
pub fn delay_retries(plan: &mut Plan, shape: &Shape, random: &mut Random) {
    let allows = |fault| shape.faults.contains(&fault);
    let has_own_timing = plan.time != Time::Real && shape.conditions.latency.is_none();
    let retries = plan
        .program
        .as_ref()
        .map_or(plan.setup.client_retries, Dialect::retries_writes);
    let Some(recovery) = shape
        .recovery
        .filter(|_| retries && has_own_timing && allows(FaultName::ClientLoss))
    else {
        return;
    };
    let (start, span) = (recovery.times(RECOVERIES_TO_START), recovery.times(4));
    plan.timeout_ns = span.times(2);
    for mut step in std::mem::take(&mut plan.clients).concat() {
        let waits = step.act == registers::Act::Read.into() && random.below(2) == 0;
        step.think_ns = start + Nanos(random.below(span.0)) + plan.timeout_ns.times(waits.into());
        plan.clients.push(vec![step]);
    }
    let written = start + span;
    let ppm =
        1_000_000 * LOSSES_PER_KEY * plan.keys.len() as u64 / plan.clients.len().max(1) as u64;
    let what = FaultKind::ClientLoss {
        probability_ppm: narrow(ppm.min(200_000)),
    };
    plan.faults = vec![Fault {
        what,
        begin_ns: start,
        end_ns: written,
    }];
    let between = |what| Fault {
        what,
        begin_ns: written,
        end_ns: written + recovery.times(2),
    };
    if allows(FaultName::Crash) {
        plan.faults
            .extend((0..plan.nodes).map(|node| between(FaultKind::Crash { node })));
    } else if allows(FaultName::Partition) {
        plan.faults
            .push(between(FaultKind::Leader(LeaderFault::Partition)));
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
    let operations = |steps: &Vec<PlanStep>| steps.iter().map(|step| step.act.operations()).sum();
    let operations: u32 = plan.clients.iter().map(operations).max().unwrap_or(0);
    let lost = plan.planned_length() + plan.timeout_ns.times(operations.into()) + plan.settle_ns;
    let node = narrow(random.below(plan.nodes.into()));
    let age_ns = lost.since(Nanos(random.below(plan.planned_length().0)));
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
        let is_write = |step: &PlanStep| step.act.values().len() == 1 && step.act.operations() == 1;
        let first_write = steps.iter().position(is_write).unwrap_or(0);
        steps.rotate_left(first_write);
        (steps[0].think_ns, steps[0].node) = (lost + Nanos(2), node);
    }
    plan.clients.append(&mut later);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        plans::{SeededChoices, generate},
        simulation::Purpose,
    };

    #[test]
    fn scenarios_are_valid_and_have_only_the_allowed_faults() {
        use FaultName::{ClientLoss, Crash, Partition, Pause};
        type Scenario = fn(&mut Plan, &Shape, &mut Random);
        let cases: [(Scenario, &str, &[FaultName]); 5] = [
            (delay_retries, "store-retries", &[ClientLoss, Crash]),
            (delay_retries, "store-retries", &[ClientLoss, Partition]),
            (delay_retries, "store-retries", &[]),
            (stall_commits, "store-occ", &[Pause]),
            (stall_commits, "store-occ", &[]),
        ];
        for (seed, (scenario, dialect, faults)) in (0..50).zip(cases.iter().cycle()) {
            let shape = Shape {
                faults: faults.to_vec(),
                recovery: Some(Nanos::from_millis(300)),
                ..Shape::of_program(dialect.parse().unwrap(), 3)
            };
            let mut plan = generate(&shape, &mut SeededChoices::new(seed), String::new());
            scenario(&mut plan, &shape, &mut Random::new(seed, Purpose::Faults));
            plan.validated().unwrap();
            let mut names: Vec<_> = plan.faults.iter().map(|fault| fault.what.name()).collect();
            names.dedup();
            assert_eq!(names, *faults);
        }
    }

    #[test]
    fn no_fault_precedes_a_replaced_disk() {
        let shape = Shape::of_program(Dialect::Dvv, 3);
        let draw = |seed| generate(&shape, &mut SeededChoices::new(seed), String::new());
        for seed in (0..50).filter(|seed| !draw(*seed).faults.is_empty()) {
            let (mut plan, random) = (draw(seed), &mut Random::new(seed, Purpose::Faults));
            replace_disk(&mut plan, random);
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
