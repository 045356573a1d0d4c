//! Draws a partition that covers the last writes of a run, and outlasts them.
//!
//! A node that sends each update only once often repairs a loss by accident, with its next update. The loss shows only if
//! nothing is written afterwards. Faults end with the last operation, so one read is delayed: meanwhile the nodes' timers
//! fire and their retries run out, while the partition still holds.

use sibcheck_checkers::Claim;

use super::{Shape, Step, Time, faults};
use crate::{
    choices::Choices,
    simulation::{Fault, FaultName, Nanos, Purpose},
};

/// For how many periods of the nodes' timers the partition outlasts the last write.
const SHORT_HOLD_PERIODS: u64 = 4;

/// The same for a long partition, which is there for nodes that give up after some retries.
const LONG_HOLD_PERIODS: u64 = 100;

/// The most that a long partition outlasts the last write. Maelstrom's partitions last up to 20 seconds.
const MAX_LONG_HOLD: Nanos = Nanos::from_millis(20_000);

/// Adds such a partition to every second plan of a program, and makes every second one of these long. The operations
/// take about `length`.
pub(super) fn partition(
    shape: &Shape,
    length: Nanos,
    clients: &mut [Vec<Step>],
    faults: &mut Vec<Fault>,
    choices: &mut impl Choices,
) {
    // Stores that are linearizable or follow a leader replicate a write before they acknowledge it.
    if shape.program.is_none()
        || shape.recovery.is_some()
        || shape.claim == Claim::Linearizable
        || shape.nodes < 2
        || !shape.faults.contains(&FaultName::Partition)
    {
        return;
    }
    let turn = choices
        .seed()
        .unwrap_or_else(|| choices.below(Purpose::Faults, 4));
    let period = shape.period.filter(|_| shape.time != Time::Real);
    let short = period.unwrap_or_default().times(SHORT_HOLD_PERIODS);
    let hold = match turn % 4 {
        0 | 2 => return,
        3 if shape.time == Time::Virtual => {
            let long = period.map_or(MAX_LONG_HOLD, |period| period.times(LONG_HOLD_PERIODS));
            long.min(MAX_LONG_HOLD).max(short)
        }
        _ => short,
    };
    let pauses = |steps: &[Step]| steps.iter().map(|step| step.think_ns.0).sum::<u64>();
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
