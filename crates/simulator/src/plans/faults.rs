//! Draws the faults of a plan.

use std::ops::Range;

use sibcheck_stores::Store;

use crate::{
    choices::{Choices, narrow},
    simulation::{Fault, FaultKind, FaultName, Nanos, PartitionShape, Purpose},
};

use super::{Plan, Shape, Time};

/// Draws the faults of a plan whose operations take about `length`.
pub(super) fn faults(
    shape: &Shape,
    nodes: u32,
    length: Nanos,
    choices: &mut impl Choices,
) -> Vec<Fault> {
    let mut faults = Vec::new();
    for &name in &shape.faults {
        // For clusters that follow a leader, some are drawn elsewhere.
        let elsewhere = shape.has_leader() && name.is_of_leaders();
        if name.needs_peers() && nodes < 2 || elsewhere {
            continue;
        }
        // In clusters that follow a leader, `leaders.rs` chooses when a disk is lost.
        let forgets = name.loses_disks() && !shape.has_leader();
        // Swarm testing: each plan has about half of the kinds, some of them several times. Rare events, such
        // as those by timers, need more faults and longer ones.
        let (latest, shortest) = match shape.period {
            None => (length.0, length.0 / 20),
            Some(_) => (length.0 / 2, length.0 / 5),
        };
        let rare = shape.time == Time::Virtual || name == FaultName::Leave;
        let counts = if forgets {
            [0, 1, 2, 2, 2]
        } else if rare {
            [0, 1, 1, 1, 2]
        } else {
            [0, 0, 1, 1, 2]
        };
        let drawn = counts[usize::try_from(choices.below(Purpose::Faults, 5)).unwrap_or(0)];
        for _ in 0..drawn.min(max_faults_of(name, shape, &faults)) {
            // Most disks are lost early and briefly: to reuse a dot, a node must take writes before and after.
            // The others are drawn like any fault, since some mistakes need a late loss or a long one.
            let (begin, span) = if forgets && choices.percent(Purpose::Faults, 75) {
                (
                    choices.between(Purpose::Faults, length.0 / 8, length.0 / 2),
                    choices.between(Purpose::Faults, length.0 / 100, length.0 / 5),
                )
            } else {
                (
                    choices.below(Purpose::Faults, latest),
                    choices.between(Purpose::Faults, shortest, length.0 / 2),
                )
            };
            let span = Nanos(begin)..Nanos(begin.saturating_add(span));
            one(&mut faults, name, span, (nodes, length), shape, choices);
        }
    }
    faults
}

/// Draws what happens during `span` for one occurrence of a kind of fault. That may be several faults.
pub(super) fn one(
    faults: &mut Vec<Fault>,
    name: FaultName,
    span: Range<Nanos>,
    (nodes, length): (u32, Nanos),
    shape: &Shape,
    choices: &mut impl Choices,
) {
    match name {
        FaultName::Crash if several_may_crash(shape) && nodes > 1 => {
            crashes(faults, span, (nodes, length), shape, choices);
        }
        FaultName::Leave => leaves(faults, span, (nodes, length), shape, choices),
        FaultName::PowerLoss => power_losses(faults, span, (nodes, length), choices),
        _ => faults
            .extend(fault(name, (nodes, length), shape, choices).map(|what| during(span, what))),
    }
}

/// The most faults of a kind that are drawn beside these. Disks may only be lost while another disk still has
/// each acknowledged write, even with the fewest members.
fn max_faults_of(name: FaultName, shape: &Shape, beside: &[Fault]) -> u32 {
    match (name, shape.store) {
        (FaultName::OldDisk, Some(store)) if !store.notices_old_disks() => 0,
        (FaultName::DiskLoss | FaultName::OldDisk, Some(store)) => {
            spare_disks(store, shape.nodes, beside).saturating_sub(lost_disks(beside))
        }
        (FaultName::DiskLoss | FaultName::OldDisk, None) => 1 - lost_disks(beside).min(1),
        _ => u32::MAX,
    }
}

/// How many disks are lost, or replaced by an old copy. The data of a node that is removed by force is lost, too.
fn lost_disks(faults: &[Fault]) -> u32 {
    let loses =
        |what: &FaultKind| what.name().loses_disks() || matches!(what, FaultKind::Remove { .. });
    narrow(faults.iter().filter(|fault| loses(&fault.what)).count() as u64)
}

/// How many disks may be lost while some nodes may have left.
fn spare_disks(store: Store, nodes: u32, beside: &[Fault]) -> u32 {
    let left = |fault: &&Fault| fault.what.name() == FaultName::Leave;
    let left = narrow(beside.iter().filter(left).count() as u64);
    store.spare_disks(nodes.saturating_sub(left))
}

/// Whether a smaller plan loses more disks than its nodes can spare, so that a correct store would fail,
/// too. How many a program can spare is unknown, so it has to keep all its nodes.
pub(super) fn loses_too_many_disks(smaller: &Plan, plan: &Plan) -> bool {
    let lost = lost_disks(&smaller.faults);
    lost > 0
        && match smaller.store.filter(|_| smaller.program.is_none()) {
            Some(store) => lost > spare_disks(store, smaller.nodes, &smaller.faults),
            None => smaller.nodes < plan.nodes,
        }
}

/// Whether several nodes may crash together or in turn. That can reveal nothing in stores where every node is
/// a replica of all others and keeps no other state.
fn several_may_crash(shape: &Shape) -> bool {
    shape.program.is_some() || shape.store.is_some_and(Store::has_cluster_state)
}

fn during(span: Range<Nanos>, what: FaultKind) -> Fault {
    Fault {
        what,
        begin_ns: span.start,
        end_ns: span.end,
    }
}

/// Draws a crash of one node, or of several: only the latter can lose what the nodes have agreed on.
fn crashes(
    faults: &mut Vec<Fault>,
    span: Range<Nanos>,
    (nodes, length): (u32, Nanos),
    shape: &Shape,
    choices: &mut impl Choices,
) {
    let mut push = |what, span| faults.push(during(span, what));
    match choices.below(Purpose::Faults, 4) {
        0 | 1 => push(crash(nodes, shape, choices), span),
        // All nodes crash at the same time, as in a power failure, and restart one after the other.
        2 => {
            for node in 0..nodes {
                let late = choices.below(Purpose::Faults, (length.0 / 20).max(1));
                push(
                    FaultKind::Crash { node },
                    span.start..span.end + Nanos(late),
                );
            }
        }
        _ => brief_crashes(faults, &span, (nodes, length), shape, choices),
    }
}

/// Draws nodes that crash one after the other, each for a shorter time than the others need to notice. In half of
/// the plans, another node is down all the while.
pub(super) fn brief_crashes(
    faults: &mut Vec<Fault>,
    span: &Range<Nanos>,
    (nodes, length): (u32, Nanos),
    shape: &Shape,
    choices: &mut impl Choices,
) {
    let mut push = |what, span| faults.push(during(span, what));
    let node = |choices: &mut _| narrow(Choices::below(choices, Purpose::Faults, nodes.into()));
    if choices.percent(Purpose::Faults, 50) {
        push(
            FaultKind::Crash {
                node: node(choices),
            },
            span.clone(),
        );
    }
    let longest = shape.period.unwrap_or(Nanos(length.0 / 4)).0 / 20;
    let count = crashes_in_turn(nodes, shape, choices);
    let gap = 2 * (span.end.0 - span.start.0) / count;
    let mut at = span.start;
    for _ in 0..count {
        at = at + Nanos(choices.below(Purpose::Faults, gap.max(1)));
        let down = choices.between(Purpose::Faults, 1, longest.max(1));
        push(
            FaultKind::Crash {
                node: node(choices),
            },
            at..at + Nanos(down),
        );
    }
}

/// Draws a node that leaves and joins again. In half of the plans it joins when other faults end. In the
/// others, it is requested to join while it is still leaving, or it crashes while leaving, if crashes are allowed.
fn leaves(
    faults: &mut Vec<Fault>,
    span: Range<Nanos>,
    (nodes, length): (u32, Nanos),
    shape: &Shape,
    choices: &mut impl Choices,
) {
    let node = narrow(choices.below(Purpose::Faults, nodes.into()));
    let soon = shape.period.unwrap_or(Nanos(length.0 / 4)).0.max(1);
    let spare = |faults: &[Fault]| {
        shape.store.map_or(0, |store| {
            spare_disks(store, nodes.saturating_sub(1), faults)
        })
    };
    // The disks that can be spared are left to the fault that loses them, if there is one.
    let removes = !shape.faults.iter().any(|fault| fault.loses_disks());
    if removes && spare(faults) > lost_disks(faults) && choices.percent(Purpose::Faults, 40) {
        removal(faults, span, node, soon, shape, choices);
        return;
    }
    let before = shape
        .store
        .map_or(0, |store| spare_disks(store, nodes, faults));
    if !removes && before > 0 && spare(faults) == 0 && choices.percent(Purpose::Faults, 70) {
        // If the node left, no disk could be lost any more.
        return;
    }
    if lost_disks(faults) > spare(faults) {
        // With fewer members, the removed one had the only copy of something.
        return;
    }
    let way = choices.below(Purpose::Faults, 4);
    let end = if way == 2 {
        span.start + Nanos(choices.below(Purpose::Faults, soon))
    } else {
        span.end
    };
    faults.push(Fault {
        what: FaultKind::Leave { node },
        begin_ns: span.start,
        end_ns: end,
    });
    if way == 3 && shape.faults.contains(&FaultName::Crash) {
        let begin = span.start + Nanos(choices.below(Purpose::Faults, 3 * soon));
        let down = choices.between(Purpose::Faults, 1, (length.0 / 2).max(1));
        faults.push(Fault {
            what: FaultKind::Crash { node },
            begin_ns: begin,
            end_ns: begin + Nanos(down),
        });
    }
}

/// Draws a node that is removed by force. In most plans it is down meanwhile, if crashes are allowed.
fn removal(
    faults: &mut Vec<Fault>,
    span: Range<Nanos>,
    node: u32,
    soon: u64,
    shape: &Shape,
    choices: &mut impl Choices,
) {
    let mut begin = span.start;
    if shape.faults.contains(&FaultName::Crash) && choices.percent(Purpose::Faults, 75) {
        faults.push(during(span.clone(), FaultKind::Crash { node }));
        begin = begin + Nanos(choices.below(Purpose::Faults, soon));
    }
    let end = span.end.max(begin);
    faults.push(during(begin..end, FaultKind::Remove { node }));
}

/// Draws a power loss of one node, half of the time when it is about to change a file, or of all nodes at the
/// same time. Only the latter loses what a majority has not synced.
fn power_losses(
    faults: &mut Vec<Fault>,
    span: Range<Nanos>,
    (nodes, length): (u32, Nanos),
    choices: &mut impl Choices,
) {
    let keeps_names = choices.percent(Purpose::Faults, 50);
    let mut push = |node, nth, late| {
        faults.push(Fault {
            what: FaultKind::PowerLoss {
                node,
                nth,
                keeps_names,
            },
            begin_ns: span.start,
            end_ns: span.end + Nanos(late),
        });
    };
    if nodes > 1 && choices.percent(Purpose::Faults, 50) {
        for node in 0..nodes {
            let late = choices.below(Purpose::Faults, (length.0 / 20).max(1));
            push(node, None, late);
        }
        return;
    }
    let node = narrow(choices.below(Purpose::Faults, nodes.into()));
    let at_a_file_operation = choices.percent(Purpose::Faults, 50);
    let nth = at_a_file_operation
        .then(|| narrow(choices.between(Purpose::Faults, 1, MAX_FILE_OPERATIONS)));
    push(node, nth, 0);
}

/// Draws the number of successive crashes. For a program, each of them starts a process, which takes longer
/// than the rest of the run.
fn crashes_in_turn(nodes: u32, shape: &Shape, choices: &mut impl Choices) -> u64 {
    let nodes = u64::from(nodes);
    let max_starts = if shape.program.is_some() {
        (2 * nodes).min(MAX_STARTS_IN_TURN).max(nodes)
    } else {
        4 * nodes
    };
    choices.between(Purpose::Faults, nodes, max_starts)
}

/// The most processes that successive crashes start, unless there are more nodes.
const MAX_STARTS_IN_TURN: u64 = 6;

/// The most file changes that a crash waits for.
pub(super) const MAX_FILE_OPERATIONS: u64 = 5;

/// The most that a clock drifts, in parts per million. Several drifts may add up.
const MAX_DRIFT_PPM: u64 = 200_000;

/// Draws a fault of this kind, unless it is an internal one or an upgrade.
pub(super) fn fault(
    name: FaultName,
    (nodes, length): (u32, Nanos),
    shape: &Shape,
    choices: &mut impl Choices,
) -> Option<FaultKind> {
    let mut probability_ppm =
        |low, high| narrow(choices.between(Purpose::Faults, low, high) * 10_000);
    Some(match name {
        FaultName::Reorder => FaultKind::Reorder,
        FaultName::Loss => FaultKind::Loss {
            // With timers there are few messages, so more of them must be lost.
            probability_ppm: probability_ppm(shape.period.map_or(1, |_| 20), 50),
        },
        FaultName::ClientLoss => FaultKind::ClientLoss {
            probability_ppm: probability_ppm(1, 10),
        },
        // A service may be out of reach altogether.
        FaultName::ServiceLoss => FaultKind::ServiceLoss {
            probability_ppm: probability_ppm(20, 100),
        },
        FaultName::Duplicate => FaultKind::Duplication {
            probability_ppm: probability_ppm(5, 60),
        },
        FaultName::Partition => partition(nodes, choices),
        FaultName::Crash => crash(nodes, shape, choices),
        FaultName::PowerLoss => FaultKind::PowerLoss {
            node: narrow(choices.below(Purpose::Faults, u64::from(nodes))),
            nth: None,
            keeps_names: false,
        },
        FaultName::DiskLoss => FaultKind::DiskLoss {
            node: narrow(choices.below(Purpose::Faults, u64::from(nodes))),
        },
        FaultName::OldDisk => FaultKind::OldDisk {
            node: narrow(choices.below(Purpose::Faults, u64::from(nodes))),
            age_ns: Nanos(choices.between(Purpose::Faults, length.0 / 20, length.0 / 2)),
        },
        FaultName::Stop => FaultKind::Stop {
            node: narrow(choices.below(Purpose::Faults, u64::from(nodes))),
        },
        FaultName::Pause => FaultKind::Pause {
            node: narrow(choices.below(Purpose::Faults, u64::from(nodes))),
        },
        FaultName::Leave => FaultKind::Leave {
            node: narrow(choices.below(Purpose::Faults, u64::from(nodes))),
        },
        FaultName::Clock => wrong_clock(nodes, length, choices),
        FaultName::DiskError | FaultName::Corruption | FaultName::Actions | FaultName::Upgrade => {
            return None;
        }
    })
}

/// Draws a crash. In virtual time, a node can be killed at a file operation, and so between an answer and a write that should
/// have come before it.
fn crash(nodes: u32, shape: &Shape, choices: &mut impl Choices) -> FaultKind {
    let is_aimed = shape.time == Time::Virtual && choices.percent(Purpose::Faults, 75);
    let node = narrow(choices.below(Purpose::Faults, u64::from(nodes)));
    if is_aimed {
        let nth = narrow(choices.between(Purpose::Faults, 1, MAX_FILE_OPERATIONS));
        FaultKind::CrashAtFileOperation { node, nth }
    } else {
        FaultKind::Crash { node }
    }
}

/// Draws a partition of any shape.
pub(super) fn partition(nodes: u32, choices: &mut impl Choices) -> FaultKind {
    let shape = *choices
        .pick(Purpose::Faults, &PartitionShape::ALL)
        .unwrap_or(&PartitionShape::Halves);
    FaultKind::Partition {
        shape,
        cut: shape.cut(&shuffled(nodes, choices)),
    }
}

/// Draws an order of the nodes.
pub(super) fn shuffled(nodes: u32, choices: &mut impl Choices) -> Vec<u32> {
    let mut order: Vec<u32> = (0..nodes).collect();
    for last in (1..order.len()).rev() {
        let other = choices.below(Purpose::Faults, last as u64 + 1);
        order.swap(last, usize::try_from(other).unwrap_or(last));
    }
    order
}

/// Draws a node whose clock jumps, and half of the time also drifts.
fn wrong_clock(nodes: u32, length: Nanos, choices: &mut impl Choices) -> FaultKind {
    let node = narrow(choices.below(Purpose::Faults, u64::from(nodes)));
    let shortest = length.0 / 20;
    let longest = length.0 / 2;
    let jump = choices.between(Purpose::Faults, shortest, longest);
    let jump = i64::try_from(jump).unwrap_or(i64::MAX);
    let back = choices.percent(Purpose::Faults, 50);
    let drift = if choices.percent(Purpose::Faults, 50) {
        choices.between(Purpose::Faults, 0, 2 * MAX_DRIFT_PPM)
    } else {
        MAX_DRIFT_PPM
    };
    FaultKind::Clock {
        node,
        jump_ns: if back { -jump } else { jump },
        drift_ppm: narrow(drift).cast_signed() - narrow(MAX_DRIFT_PPM).cast_signed(),
    }
}
