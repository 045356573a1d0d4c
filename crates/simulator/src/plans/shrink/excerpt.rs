//! Random excerpts of a plan with regions or interactive transactions.
//!
//! With many Raft groups, removing any operation changes who leads what afterwards, so a long plan can hardly be cut step
//! by step. An excerpt keeps the evidence and a little of what overlapped it, and moves that to the start of a run. It
//! runs so fast that hundreds can be tried.

use std::collections::BTreeSet;

use sibcheck_base::sorting::Gather as _;

use super::{
    StepPosition,
    script::{TimedLine, TimedScript},
};
use crate::{
    simulation::{Fault, FaultKind, Moment, Nanos, Purpose, Random},
    workloads::{Act, collections},
};

/// When the excerpt's splits begin: by then there is a leader.
const START: Nanos = Nanos::from_millis(500);

/// The time between two splits, in which a new region elects its leader.
const SPLIT_TIME: Nanos = Nanos::from_millis(100);

/// The most operations that are kept besides the evidence and splits.
const MAX_OTHERS: usize = 4;

fn act(line: &mut TimedLine) -> Option<&mut collections::Act> {
    match &mut line.step.act {
        Act::Collections(act) => Some(act),
        _ => None,
    }
}

/// Replaces a script by the excerpt that a seed selects. Returns `None` unless that has fewer operations.
pub(super) fn excerpt(
    script: &mut TimedScript,
    evidence: &BTreeSet<StepPosition>,
    seed: u64,
) -> Option<()> {
    let random = &mut Random::new(seed, Purpose::Shape);
    let (mut kept, rest): (Vec<TimedLine>, Vec<TimedLine>) = script
        .lines
        .iter()
        .cloned()
        .partition(|line| evidence.contains(&line.origin));
    let end = kept.iter().map(|line| line.at + line.took).max()?;
    let keys: BTreeSet<u32> = kept.iter().flat_map(|line| line.step.keys()).gather();
    let mut splits = Vec::new();
    let mut others = Vec::new();
    for mut line in rest {
        let overlaps = kept.iter().any(|other| {
            line.at <= other.at + other.took + SPLIT_TIME
                && other.at <= line.at + line.took + SPLIT_TIME
        });
        let shares_key = line.step.keys().iter().any(|key| keys.contains(key));
        let is_earlier = line.at < end;
        let act = act(&mut line)?;
        if overlaps && (act.is_gc() || shares_key) {
            others.push(line);
        } else if act.is_split() && is_earlier {
            act.fault_point = None;
            splits.push(line);
        }
    }
    let count = random.below(MAX_OTHERS as u64 + 1);
    kept.extend((0..count).filter_map(|_| take_any(&mut others, random)));
    let mut splits: Vec<TimedLine> = (0..random.below(3))
        .filter_map(|_| take_any(&mut splits, random))
        .collect();
    let first = kept.iter().map(|line| line.at).min()?;
    let mut start = START;
    for split in &mut splits {
        // A split at a key of the evidence is the most likely to divide its keys.
        let mut key = take_any(&mut keys.iter().copied().collect(), random);
        if key.is_some() && random.below(2) != 0 {
            key = None;
        }
        split.step.map_keys(|own, _| key.unwrap_or(own));
        (split.at, split.took) = (start, Nanos(SPLIT_TIME.0 / 2));
        start = start + SPLIT_TIME;
    }
    let moved = |at: Nanos| start + at.since(first);
    let redraws_points = random.below(2) == 0;
    for line in &mut kept {
        line.at = moved(line.at);
        if let Some(point) = act(line)?.fault_point.as_mut()
            && redraws_points
        {
            point.delay = u32::try_from(random.below(collections::MAX_FAULT_DELAY)).ok()?;
        }
    }
    let faults = &mut script.plan.faults;
    match random.below(3) {
        0 => faults.clear(),
        1 => faults.retain(|fault| fault.begin_ns <= end && first <= fault.end_ns),
        _ => {
            faults.retain(|fault| matches!(fault.what, FaultKind::LeaderAt(Moment::Write, _)));
            let begin_ns = take_any(&mut kept.iter().map(|line| line.at).collect(), random)?
                .since(start)
                + first;
            let aimed = take_any(faults, random).map(|fault| Fault {
                begin_ns,
                end_ns: begin_ns + fault.end_ns.since(fault.begin_ns),
                ..fault
            });
            *faults = aimed.into_iter().collect();
        }
    }
    for fault in faults {
        (fault.begin_ns, fault.end_ns) = (moved(fault.begin_ns), moved(fault.end_ns));
    }
    script.plan.network.seed = script.plan.network.seed.wrapping_add(seed);
    splits.append(&mut kept);
    (splits.len() < script.lines.len()).then(|| script.lines = splits)
}

fn take_any<T>(items: &mut Vec<T>, random: &mut Random) -> Option<T> {
    let at = usize::try_from(random.below(items.len().max(1) as u64)).ok()?;
    (at < items.len()).then(|| items.swap_remove(at))
}
