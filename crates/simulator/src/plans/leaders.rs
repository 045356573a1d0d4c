//! Draws faults for clusters that follow a leader.
//!
//! Mistakes in elections and in the hand-over between leaders show only if a leader is replaced while clients
//! go on, and the old one comes back. Faults at random moments seldom do that: they spare the leader, or end
//! before the others have noticed. So here one fault follows the other, each longer than the others need to
//! go on without their leader, and most of them hit the node that is leading when they begin.

use strum::VariantArray;

use crate::{
    choices::{Choices, narrow},
    simulation::{
        Fault, FaultKind, FaultName, Latency, LeaderFault, Link, Moment, Nanos, NetworkPlan,
        Purpose,
    },
};

use super::{PlanStep, Shape, faults};

/// How long clients wait at first, in recoveries: until then a leader has most likely been elected.
pub(super) const RECOVERIES_TO_START: u64 = 2;

/// How many of ten faults hit the leader. In swarm testing each plan has a mix of its own. Some mistakes need a
/// follower that has missed something before the leader is replaced.
const SHARES: [u64; 4] = [10, 8, 6, 4];

/// The longest faults, in recoveries.
const MAX_FAULT_LENGTHS: [u64; 2] = [2, 4];

/// The most faults in a plan, and how many of them still follow each other in a very long one. Each restart costs as much as
/// the state of its node, and each write that a fault leaves open slows the checker for the rest of the run.
const MAX_FAULTS: usize = 500;
const FAULTS_IN_A_ROW: usize = 20;

/// The most moments that are repeated in a certain order.
const MAX_MOMENTS: u64 = 3;

/// The moments from which they are drawn.
const MOMENTS: [Moment; 3] = [Moment::Request, Moment::Answer, Moment::Takeover];

/// The same where there are regions. A write is then a point within a commit or a split.
const MOMENTS_WITH_REGIONS: [Moment; 3] = [Moment::Write, Moment::Write, Moment::Answer];

/// How many messages are late where only some are, in parts per million.
const LATE_PPM: u32 = 20_000;

/// Draws how long messages between nodes take; `None` for what other clusters have, too. Two nodes can stand
/// for election together only while neither has heard of the other, and what is late enough is an answer to
/// a question of an earlier term.
pub(super) fn latency(
    recovery: Nanos,
    period: Nanos,
    choices: &mut impl Choices,
) -> Option<Latency> {
    let uniform = |max_ns| Latency::Uniform {
        min_ns: Nanos::ZERO,
        max_ns,
    };
    match choices.below(Purpose::Shape, 4) {
        0 => None,
        1 => Some(uniform(Nanos(period.0 / 4))),
        2 => Some(uniform(Nanos(period.0 / 2))),
        _ => Some(Latency::SeldomLate {
            max_ns: Nanos(period.0 / 4),
            late_ns: recovery,
            late_ppm: LATE_PPM,
        }),
    }
}

/// Delays this share of the messages between nodes by up to `late_ns`, while messages are reordered.
pub(super) fn hold(network: &mut NetworkPlan, nodes: u32, late_ns: Nanos, late_ppm: u32) {
    let latency = Latency::SeldomLate {
        max_ns: network.node_latency.round_trip(),
        late_ns,
        late_ppm,
    };
    let pairs = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
    let links = pairs.filter(|(from, to)| from != to);
    network.links = links.map(|(from, to)| Link { from, to, latency }).collect();
}

/// The most periods for which a heartbeat is held, and the share of the held ones in parts per million.
const HELD_PERIODS: u64 = 3;
const HELD_PPM: u32 = 200_000;

/// Returns a fault under which heartbeats overtake each other during operations of about `length`. A leader that replicates
/// only on heartbeats has one message on each link at a time, so latencies below a period reorder nothing.
pub(super) fn reorder_heartbeats(
    network: &mut NetworkPlan,
    nodes: u32,
    period: Nanos,
    length: Nanos,
) -> Fault {
    hold(network, nodes, period.times(HELD_PERIODS), HELD_PPM);
    Fault {
        what: FaultKind::Reorder,
        begin_ns: Nanos::ZERO,
        // Each operation may wait for a heartbeat, which `length` does not include.
        end_ns: length.times(4),
    }
}

/// In how many of the plans that cut leaders off, in percent, writes are hidden from all but the leader.
const HIDDEN_PERCENT: u64 = 50;

/// The moments at which leaders are then cut off. The first leader takes a write of which nobody else hears, and so does the
/// second. Then the first one comes back and may lead again, until it has answered somebody. Now its log has what the others
/// have, and the second leader's log is newer. So it shows whether a node takes what most have for committed too early
/// (figure 8 of the Raft paper).
const HIDING: [Moment; 3] = [Moment::Write, Moment::Write, Moment::Answer];

/// How many of a hundred writes clients then replace by reads: each later write would make the earlier ones safe.
const READS_INSTEAD_PERCENT: u64 = 50;

/// How much longer clients then wait for an answer, in recoveries, so that they hear what the next leader says.
const EXTRA_TIMEOUT_RECOVERIES: u64 = 2;

/// Draws faults for a cluster that needs the time `recovery` to go on without its leader, and whose clients are
/// busy for about `length`. Clients and the faults drawn so far begin when there is a leader. Returns how much longer clients
/// wait for an answer than usual.
pub(super) fn replace_leaders(
    shape: &Shape,
    (recovery, length): (Nanos, Nanos),
    clients: &mut [Vec<PlanStep>],
    faults: &mut Vec<Fault>,
    choices: &mut impl Choices,
) -> Nanos {
    let start = recovery.times(RECOVERIES_TO_START);
    for first in clients.iter_mut().filter_map(|steps| steps.first_mut()) {
        first.think_ns = first.think_ns + start;
    }
    for fault in faults.iter_mut() {
        fault.begin_ns = fault.begin_ns + start;
        fault.end_ns = fault.end_ns + start;
    }
    let nodes = shape.nodes.max(1);
    let kinds = LeaderFault::VARIANTS.iter().copied();
    let mut kinds: Vec<_> = kinds
        .filter(|kind| shape.faults.contains(&kind.name()))
        .collect();
    // Swarm testing: some plans have one kind only, which others would weaken.
    if choices.percent(Purpose::Faults, 50) {
        kinds = choices
            .pick(Purpose::Faults, &kinds)
            .into_iter()
            .copied()
            .collect();
    }
    if kinds.is_empty() || nodes < 2 {
        return Nanos::ZERO;
    }
    if shape.faults.contains(&FaultName::Partition) && outvote(faults, nodes, recovery, choices) {
        return Nanos::ZERO;
    }
    let end = start + length;
    let start = start + Nanos(choices.below(Purpose::Faults, recovery.0.max(1)));
    let cut = [LeaderFault::Partition];
    if kinds.contains(&cut[0]) && nodes > 2 && choices.percent(Purpose::Faults, HIDDEN_PERCENT) {
        faults.extend(thinned(&relay(
            &HIDING,
            &cut,
            (start, end),
            recovery,
            choices,
        )));
        mostly_read(clients, choices);
        return recovery.times(EXTRA_TIMEOUT_RECOVERIES);
    }
    let drawn = if choices.percent(Purpose::Faults, 70) {
        // A node that restarts at once may have forgotten a promise that others still rely on.
        if kinds.contains(&LeaderFault::Crash) && choices.percent(Purpose::Faults, 50) {
            // The clients of a short plan may finish before the first fault.
            let span = start..end.max(start);
            faults::brief_crashes(faults, &span, (nodes, length), shape, choices);
        }
        let pool: &[Moment] = if shape.has_splits() {
            &MOMENTS_WITH_REGIONS
        } else {
            &MOMENTS
        };
        let moments: Vec<Moment> = (0..choices.between(Purpose::Faults, 1, MAX_MOMENTS))
            .filter_map(|_| choices.pick(Purpose::Faults, pool).copied())
            .collect();
        relay(&moments, &kinds, (start, end), recovery, choices)
    } else {
        one_by_one(shape, nodes, &kinds, (start, end), recovery, choices)
    };
    faults.extend(thinned(&drawn));
    Nanos::ZERO
}

/// At most about [`MAX_FAULTS`] of these faults, in stretches that are spread over the run.
fn thinned(faults: &[Fault]) -> Vec<Fault> {
    let step = faults.len().div_ceil(MAX_FAULTS).max(1);
    faults
        .chunks(FAULTS_IN_A_ROW)
        .step_by(step)
        .flatten()
        .cloned()
        .collect()
}

/// Replaces many writes by reads.
fn mostly_read(clients: &mut [Vec<PlanStep>], choices: &mut impl Choices) {
    for step in clients.iter_mut().flatten() {
        if choices.percent(Purpose::Faults, READS_INSTEAD_PERCENT)
            && let Some(plainest) = step.act.plainer().first()
        {
            step.act = *plainest;
        }
    }
}

/// If a node loses its disk, lets that happen at the worst time: another node has missed the latest writes, and the
/// leader is cut off, so that these two could elect the next one. Returns whether it has drawn that.
fn outvote(
    faults: &mut Vec<Fault>,
    nodes: u32,
    recovery: Nanos,
    choices: &mut impl Choices,
) -> bool {
    let found = faults.iter_mut().find_map(|fault| match fault.what {
        FaultKind::DiskLoss { node } => Some((node, fault)),
        _ => None,
    });
    let Some((node, fault)) = found else {
        return false;
    };
    if nodes <= 2 || choices.percent(Purpose::Faults, 30) {
        return false;
    }
    let before = fault.begin_ns;
    let dies = before + recovery.times(choices.between(Purpose::Faults, 1, 2));
    fault.begin_ns = dies;
    fault.end_ns = dies + Nanos(choices.below(Purpose::Faults, recovery.0 / 4));
    let other = (node + 1 + narrow(choices.below(Purpose::Faults, u64::from(nodes) - 1))) % nodes;
    faults.extend([
        Fault {
            what: LeaderFault::Partition.of(other, nodes),
            begin_ns: before,
            end_ns: dies,
        },
        Fault {
            what: FaultKind::Leader(LeaderFault::Partition),
            begin_ns: dies,
            end_ns: dies + recovery.times(MAX_FAULT_LENGTHS[1]),
        },
    ]);
    true
}

/// Draws faults that hit one leader after the other, each at a moment when it knows more than the others, and
/// relieve the one before it. Mistakes that need several changes of the leader need them in a certain order,
/// so each plan repeats a short one.
fn relay(
    moments: &[Moment],
    kinds: &[LeaderFault],
    (start, end): (Nanos, Nanos),
    recovery: Nanos,
    choices: &mut impl Choices,
) -> Vec<Fault> {
    // In some plans a leader is hit as soon as possible, in others clients have some time with it.
    let pause = recovery.times(choices.below(Purpose::Faults, 2));
    let mut drawn = Vec::new();
    let mut at = start;
    // No node takes over until a leader has been hit, and all later faults would wait for that.
    let first = moments
        .starts_with(&[Moment::Takeover])
        .then_some(&Moment::Answer);
    for moment in first.into_iter().chain(moments.iter().cycle()) {
        if at >= end {
            break;
        }
        let kind = *choices.pick(Purpose::Faults, kinds).unwrap_or(&kinds[0]);
        drawn.push(Fault {
            what: FaultKind::LeaderAt(*moment, kind),
            begin_ns: at,
            end_ns: at + recovery.times(MAX_FAULT_LENGTHS[1]),
        });
        at = at + Nanos(recovery.0 / 4 + choices.below(Purpose::Faults, pause.0));
        if kind != LeaderFault::Partition {
            // To start a process takes longer than much else in a run.
            at = at + recovery;
        }
    }
    drawn
}

/// Draws faults of which each begins after the one before it.
fn one_by_one(
    shape: &Shape,
    nodes: u32,
    kinds: &[LeaderFault],
    (start, end): (Nanos, Nanos),
    recovery: Nanos,
    choices: &mut impl Choices,
) -> Vec<Fault> {
    let mut drawn = Vec::new();
    let mut one_of = |numbers: &[u64]| choices.pick(Purpose::Faults, numbers).copied();
    let of_ten = one_of(&SHARES).unwrap_or(SHARES[0]);
    let longest = recovery.times(one_of(&MAX_FAULT_LENGTHS).unwrap_or(MAX_FAULT_LENGTHS[0]));
    // Without a pause between the faults, a leader is cut off at the moment when the one before it is back,
    // with all that the latter wrote meanwhile.
    let pause = if choices.percent(Purpose::Faults, 50) {
        recovery.times(2)
    } else {
        Nanos(recovery.0 / 20)
    };
    let mut at = start;
    while at < end {
        let span = Nanos(choices.between(Purpose::Faults, recovery.0, longest.0));
        let kind = *choices.pick(Purpose::Faults, kinds).unwrap_or(&kinds[0]);
        // A leader that crashes alone loses nothing that others have.
        let of_ten = of_ten / if kind == LeaderFault::Crash { 2 } else { 1 };
        if choices.below(Purpose::Faults, 10) < of_ten {
            drawn.push(Fault {
                what: FaultKind::Leader(kind),
                begin_ns: at,
                end_ns: at + span,
            });
        } else {
            faults::one(
                &mut drawn,
                kind.name(),
                at..at + span,
                (nodes, span),
                shape,
                choices,
            );
        }
        at = at + span + Nanos(choices.below(Purpose::Faults, pause.0.max(1)));
    }
    drawn
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        plans::{SeededChoices, generate},
        simulation::FaultName,
        workloads::Dialect,
    };

    #[test]
    fn leaders_are_replaced_while_clients_go_on() {
        let recovery = Nanos::from_millis(300);
        let shape = Shape {
            faults: vec![FaultName::Reorder, FaultName::Partition],
            period: Some(Nanos::from_millis(50)),
            recovery: Some(recovery),
            ..Shape::of_program(Dialect::LinKv, 3)
        };
        let mut of_leaders = 0;
        for seed in 0..100 {
            let plan = generate(&shape, &mut SeededChoices::new(seed), String::new());
            let first = |steps: &Vec<crate::plans::PlanStep>| steps[0].think_ns;
            assert!(plan.clients.iter().map(first).min() >= Some(recovery.times(2)));
            let first_moment = plan.faults.iter().find_map(|fault| match fault.what {
                FaultKind::LeaderAt(moment, _) => Some(moment),
                _ => None,
            });
            assert_ne!(first_moment, Some(Moment::Takeover));
            let partitions = plan
                .faults
                .iter()
                .filter(|fault| fault.what.name() == FaultName::Partition);
            for fault in partitions {
                assert!(fault.begin_ns >= recovery.times(2));
                assert!(fault.end_ns.since(fault.begin_ns) >= recovery);
                of_leaders += u32::from(fault.hits_leader());
            }
        }
        assert!(of_leaders > 200, "{of_leaders}");
    }
}
