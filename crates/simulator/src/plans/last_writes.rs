//! Aims faults at the last writes of a run.
//!
//! A node often repairs a lost update by accident, with its next one. The loss shows only if nothing is written afterwards.

use sibcheck_checkers::Claim;

use super::{PlanStep, Shape, Time, faults};
use crate::{
    choices::Choices,
    simulation::{Fault, FaultKind, FaultName, Nanos, Purpose},
};

/// For how many periods of the nodes' timers the partition outlasts the last write.
const SHORT_HOLD_PERIODS: u64 = 4;

/// The same for a long partition, which is there for nodes that give up after some retries.
const LONG_HOLD_PERIODS: u64 = 100;

/// The most that a long partition outlasts the last write. Maelstrom's partitions last up to 20 seconds.
const MAX_LONG_HOLD: Nanos = Nanos::from_millis(20_000);

/// How long the racing writes wait for operations that take longer than expected.
const RACE_MARGIN: Nanos = Nanos::from_millis(1_000);

/// In every second plan of a Maelstrom workload, lets two clients end the run with simultaneous writes of one key at one
/// node, while messages are reordered. A node that stores its whole state may then store the older one last. Other clients
/// take over the remaining steps of these two. `length_of` estimates how long operations take.
pub(super) fn race(
    shape: &Shape,
    clients: &mut [Vec<PlanStep>],
    length_of: impl Fn(&[Vec<PlanStep>]) -> Nanos,
    seed: Option<u64>,
) -> Option<Fault> {
    let dialect = shape.program.as_ref()?;
    let (others, racers) = clients.split_last_chunk_mut::<2>()?;
    let last_write = |steps: &[PlanStep]| steps.iter().rposition(|step| step.act.alone().is_some());
    let writes = [last_write(&racers[0])?, last_write(&racers[1])?];
    let applies = seed? % 2 == 0
        && dialect.is_maelstrom_workload()
        && dialect.has_shared_state()
        && shape.time == Time::Virtual
        && shape.conditions.rate.is_none()
        && shape.faults.contains(&FaultName::Reorder);
    if !applies || others.len() < 2 || others.iter().any(Vec::is_empty) {
        return None;
    }
    for (racer, write) in racers.iter_mut().zip(writes) {
        let write = racer.remove(write);
        for (index, step) in std::mem::replace(racer, vec![write])
            .into_iter()
            .enumerate()
        {
            let other = &mut others[index % others.len()];
            let node = other[0].node;
            other.push(PlanStep { node, ..step });
        }
    }
    let start = length_of(others) + RACE_MARGIN;
    let PlanStep { node, key, .. } = racers[0][0];
    for write in racers.iter_mut().flatten() {
        (write.think_ns, write.node) = (start, node);
        write.map_keys(|_, _| key);
    }
    Some(Fault {
        what: FaultKind::Reorder,
        begin_ns: start,
        end_ns: start + RACE_MARGIN,
    })
}

/// Adds a partition that covers the last writes to every second plan of a program, and makes every second one of these
/// long. The operations take about `length`.
///
/// Faults end with the last operation, so one read is delayed: meanwhile the nodes' timers fire and their retries run out,
/// while the partition still holds.
pub(super) fn partition(
    shape: &Shape,
    length: Nanos,
    clients: &mut [Vec<PlanStep>],
    faults: &mut Vec<Fault>,
    choices: &mut impl Choices,
) {
    // Stores that are linearizable or follow a leader replicate a write before they acknowledge it.
    if shape.program.is_none()
        || shape.has_leader()
        || shape.claim == Claim::Linearizable
        || shape.nodes < 2
        || !shape.faults.contains(&FaultName::Partition)
    {
        return;
    }
    let turn = choices
        .seed()
        .unwrap_or_else(|| choices.below(Purpose::Faults, 4));
    let period = if shape.time == Time::Real {
        None
    } else {
        shape.period
    };
    let short = period.unwrap_or_default().times(SHORT_HOLD_PERIODS);
    let hold = match turn % 4 {
        0 | 2 => return,
        3 if shape.time == Time::Virtual => {
            let long = period.map_or(MAX_LONG_HOLD, |period| period.times(LONG_HOLD_PERIODS));
            long.min(MAX_LONG_HOLD).max(short)
        }
        _ => short,
    };
    let pauses = |steps: &[PlanStep]| steps.iter().map(|step| step.think_ns.0).sum::<u64>();
    if let Some(steps) = clients.iter_mut().max_by_key(|steps| pauses(steps))
        && let Some(read) = steps.iter().rposition(|step| step.act.alone().is_none())
    {
        let mut read = steps.remove(read);
        read.think_ns = read.think_ns + hold;
        steps.push(read);
    }
    let begin = choices.between(Purpose::Faults, length.0 / 4, length.0 / 4 * 3);
    faults.push(Fault {
        what: faults::partition(shape.nodes, choices),
        begin_ns: Nanos(begin),
        // Operations may take longer than expected.
        end_ns: length.times(2) + hold,
    });
}
