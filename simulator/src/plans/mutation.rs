//! Changes plans for a search.
//!
//! A correct store must pass a changed plan, too. So faults that lose data or change the members, which the generator
//! draws within what a cluster can spare, stay as they are.

use super::{Plan, Shape, Time, faults::shuffled, leaders::RECOVERIES_TO_START};
use crate::{
    choices::{SeededChoices, narrow},
    simulation::{Fault, FaultKind, FaultName, Latency, Link, Nanos, PartitionShape, Random},
};

/// No fault is added to a plan with this many.
const MAX_FAULTS: usize = 60;

/// The longest time for which a message is held, in failovers.
const HOLD_TIMES: [u64; 3] = [3, 6, 12];

/// The share of messages that are held, in parts per million.
const HOLD_PPM: [u32; 3] = [5_000, 20_000, 60_000];

/// How long two candidates are paused, in failovers. A failover waits only for the shortest of the nodes' timeouts.
const PAUSE_RECOVERIES: u64 = 3;

/// The share of messages that arrive twice or late in a contested election, in parts per million.
const CONTESTED_PPM: u32 = 400_000;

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
}

/// Delays this share of the messages between nodes by up to `late_ns`.
fn hold(plan: &mut Plan, late_ns: Nanos, late_ppm: u32) {
    let latency = Latency::SeldomLate {
        max_ns: plan.network.node_latency.round_trip(),
        late_ns,
        late_ppm,
    };
    let pairs = (0..plan.nodes).flat_map(|from| (0..plan.nodes).map(move |to| (from, to)));
    let links = pairs.filter(|(from, to)| from != to);
    plan.network.links = links.map(|(from, to)| Link { from, to, latency }).collect();
    plan.faults.push(Fault {
        what: FaultKind::Reorder,
        begin_ns: Nanos::ZERO,
        end_ns: length(plan).times(2),
    });
}

/// Replaces the faults of a plan by contested elections, which random timeouts make rare. Again and again, two nodes are
/// paused until both their timers have expired, and resume at the same time without hearing each other. Meanwhile the
/// others restart, or messages arrive twice or late, as far as the bounds allow. Does nothing unless three or more nodes
/// follow a leader, and may be paused and partitioned.
pub fn contest_elections(plan: &mut Plan, shape: &Shape, random: &mut Random) {
    let allows = |fault| shape.faults.contains(&fault);
    let is_possible = plan.nodes > 2 && allows(FaultName::Pause) && allows(FaultName::Partition);
    let Some(recovery) = shape
        .recovery
        .filter(|_| is_possible && plan.time != Time::Real)
    else {
        return;
    };
    let mut extras = vec![FaultName::Crash, FaultName::Duplicate, FaultName::Reorder];
    extras.retain(|fault| allows(*fault));
    let extra = pick(&extras, random).copied();
    // A voter restarts within about one message delay, so between the two requests for its vote.
    let latency = plan.network.node_latency.round_trip().0 / 2;
    let choices = &mut SeededChoices::new(random.below(u64::MAX));
    // Timeouts make clients take longer than their pauses.
    let (mut at, end) = (recovery.times(RECOVERIES_TO_START), length(plan).times(3));
    plan.faults.clear();
    while at < end && plan.faults.len() < 2 * MAX_FAULTS {
        let order = shuffled(plan.nodes, choices);
        let (one, other, resume) = (order[0], order[1], at + recovery.times(PAUSE_RECOVERIES));
        let heal = resume + recovery + Nanos(random.below(recovery.times(2).0));
        let mut add = |what, begin_ns, end_ns| {
            plan.faults.push(Fault {
                what,
                begin_ns,
                end_ns,
            });
        };
        for node in [one, other] {
            add(FaultKind::Pause { node }, at, resume);
        }
        // A message that waits for the end of a pause could reset the timer.
        let cut = (0..plan.nodes).flat_map(|from| [(from, one), (from, other)]);
        let mut cut: Vec<_> = cut.filter(|(from, to)| from != to).collect();
        cut.sort_unstable();
        add(
            FaultKind::Partition {
                shape: PartitionShape::OneWay,
                cut,
            },
            at,
            resume,
        );
        let cut = vec![
            (one.min(other), one.max(other)),
            (one.max(other), one.min(other)),
        ];
        add(
            FaultKind::Partition {
                shape: PartitionShape::MajorityRing,
                cut,
            },
            resume,
            heal,
        );
        match extra {
            Some(FaultName::Crash) => {
                // If the voter got writes during the pause, it would reject both candidates.
                add(FaultKind::Crash { node: order[2] }, at, resume);
                let down = resume + Nanos(1) + Nanos(random.below(2 * latency));
                add(FaultKind::Crash { node: order[2] }, down, down + Nanos(1));
            }
            Some(FaultName::Duplicate) => {
                let probability_ppm = CONTESTED_PPM;
                add(FaultKind::Duplication { probability_ppm }, resume, heal);
            }
            _ => {}
        }
        at = heal + Nanos(random.below(recovery.0));
    }
    if extra == Some(FaultName::Reorder) && shape.conditions.latency.is_none() {
        hold(plan, recovery, CONTESTED_PPM);
    }
}

/// Changes what happens in a plan from about the time `at` on, so that its run takes another course from there. New
/// faults come from `donor`, a plan within the same bounds.
pub fn mutate(plan: &mut Plan, at: Nanos, donor: &Plan, random: &mut Random) {
    let is_free =
        |fault: &Fault| !fault.what.name().loses_disks() && fault.what.name() != FaultName::Leave;
    let at = at.min(length(plan));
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
