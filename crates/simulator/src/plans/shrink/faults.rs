//! Edits that remove faults or make them milder.

use crate::simulation::{Fault, FaultKind, LeaderFault, Nanos};

use super::operations::chunks;
use super::script::TimedScript;

/// An edit that removes faults or makes one milder or plainer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaultEdit {
    /// Remove some faults.
    Drop { from: usize, count: usize },
    /// Of the outages that end together with one, keep only that one.
    Alone(usize),
    /// Remove some links from a partition.
    DropLinks {
        fault: usize,
        from: usize,
        count: usize,
    },
    /// Replace a fault of a node by a milder one, such as a crash that keeps unsynced data, or a pause.
    Gentler(usize),
    /// Let a node lose power at the beginning of the fault instead of at a file operation.
    AtOnce(usize),
    /// Reduce the error of a clock.
    Clock {
        fault: usize,
        jump_ns: i64,
        drift_ppm: i32,
    },
    /// Replace a probability by certainty, but only during one operation.
    Surely { fault: usize, line: usize },
    /// Change when a fault begins and ends.
    Span {
        fault: usize,
        begin: Nanos,
        end: Nanos,
    },
}

/// Removes faults: halves first, then quarters, down to single ones.
pub(super) fn cuts(script: &TimedScript) -> Vec<FaultEdit> {
    chunks(script.plan.faults.len())
        .map(|(from, count)| FaultEdit::Drop { from, count })
        .collect()
}

/// The edits of faults that are worth trying before most operations are gone: the large cuts, and each of several simultaneous
/// outages alone.
pub(super) fn first_cuts(script: &TimedScript) -> Vec<FaultEdit> {
    let length = script.plan.faults.len();
    let large = chunks(length).filter(|(_, count)| count * 4 >= length);
    let large = large.map(|(from, count)| FaultEdit::Drop { from, count });
    large.chain((0..length).map(FaultEdit::Alone)).collect()
}

/// One edit shortens a fault to no less than one part in this many of its span.
const MAX_SHORTENING_FACTOR: usize = 16;

/// Edits that make the remaining faults milder, more certain and shorter.
pub(super) fn milder(script: &TimedScript) -> Vec<FaultEdit> {
    let moments = script.moments();
    let mut edits = Vec::new();
    for (fault, held) in script.plan.faults.iter().enumerate() {
        match &held.what {
            FaultKind::Crash { .. }
            | FaultKind::CrashAtFileOperation { .. }
            | FaultKind::DiskLoss { .. }
            | FaultKind::OldDisk { .. }
            | FaultKind::Remove { .. }
            | FaultKind::Stop { .. }
            | FaultKind::DiskError { .. }
            | FaultKind::Corruption { .. }
            | FaultKind::Leader(LeaderFault::Crash | LeaderFault::Stop)
            | FaultKind::LeaderAt(_, LeaderFault::Crash | LeaderFault::Stop) => {
                edits.push(FaultEdit::Gentler(fault));
            }
            FaultKind::PowerLoss { nth, .. } => {
                edits.extend(nth.map(|_| FaultEdit::AtOnce(fault)));
                edits.push(FaultEdit::Gentler(fault));
            }
            FaultKind::Clock {
                jump_ns, drift_ppm, ..
            } => edits.extend(smaller_clock_errors(*jump_ns, *drift_ppm).map(
                |(jump_ns, drift_ppm)| FaultEdit::Clock {
                    fault,
                    jump_ns,
                    drift_ppm,
                },
            )),
            FaultKind::Partition { cut, .. } => {
                let parts = chunks(cut.len()).skip(1);
                edits.extend(parts.map(|(from, count)| FaultEdit::DropLinks {
                    fault,
                    from,
                    count,
                }));
            }
            what if probability(&mut what.clone()).is_some_and(|ppm| *ppm < CERTAIN) => {
                let lines = 0..script.lines.len();
                edits.extend(lines.map(|line| FaultEdit::Surely { fault, line }));
            }
            _ => {}
        }
        edits.extend(spans(&moments, held).map(|(begin, end)| FaultEdit::Span {
            fault,
            begin,
            end,
        }));
    }
    edits
}

/// Smaller errors of a clock: without drift, without a jump, or with half of the jump.
fn smaller_clock_errors(jump_ns: i64, drift_ppm: i32) -> impl Iterator<Item = (i64, i32)> {
    let far = jump_ns.unsigned_abs() > MIN_JUMP_NS;
    [
        (drift_ppm != 0 && jump_ns != 0).then_some((jump_ns, 0)),
        (drift_ppm != 0 && jump_ns != 0).then_some((0, drift_ppm)),
        far.then_some((jump_ns / 2, drift_ppm)),
    ]
    .into_iter()
    .flatten()
}

/// Shorter spans for a fault, between given moments: the whole span first, then ever smaller parts, then all
/// but the first or last part.
fn spans(moments: &[Nanos], fault: &Fault) -> impl Iterator<Item = (Nanos, Nanos)> {
    let first = moments.partition_point(|moment| *moment < fault.begin_ns);
    let last = moments
        .partition_point(|moment| *moment <= fault.end_ns)
        .saturating_sub(1);
    let moments = moments.to_vec();
    let length = last.saturating_sub(first);
    let parts = chunks(length).filter(move |(_, count)| count * MAX_SHORTENING_FACTOR >= length);
    let sides = (length > 2).then(|| [(1, length - 1), (0, length - 1)]);
    parts
        .chain(sides.into_iter().flatten())
        .map(move |(from, count)| (moments[first + from], moments[first + from + count]))
}

/// Jumps of clocks that are no longer than this are not halved, in nanoseconds.
const MIN_JUMP_NS: u64 = 1_000_000;

/// Certainty, in parts per million.
pub(super) const CERTAIN: u32 = 1_000_000;

/// The probability with which a message is affected, for kinds of fault that have one.
pub(super) fn probability(what: &mut FaultKind) -> Option<&mut u32> {
    match what {
        FaultKind::Loss { probability_ppm }
        | FaultKind::ClientLoss { probability_ppm }
        | FaultKind::ServiceLoss { probability_ppm }
        | FaultKind::Duplication { probability_ppm } => Some(probability_ppm),
        _ => None,
    }
}

impl FaultEdit {
    /// Applies the edit to a script. Returns `None` if that changes nothing.
    pub(super) fn apply(self, script: &mut TimedScript) -> Option<()> {
        match self {
            Self::Drop { from, count } => {
                let faults = &mut script.plan.faults;
                faults.drain(from..(from + count).min(faults.len()));
            }
            Self::Alone(fault) => {
                let faults = &mut script.plan.faults;
                let kept = faults.get(fault)?.clone();
                let before = faults.len();
                kept.what.death()?;
                // An outage at a file operation begins earlier than those that come with it.
                faults.retain(|other| {
                    *other == kept || other.end_ns != kept.end_ns || other.what.death().is_none()
                });
                (faults.len() < before).then_some(())?;
            }
            Self::DropLinks { fault, from, count } => {
                let FaultKind::Partition { cut, .. } = &mut script.plan.faults.get_mut(fault)?.what
                else {
                    return None;
                };
                cut.drain(from..(from + count).min(cut.len()));
            }
            Self::Gentler(fault) => {
                let what = &mut script.plan.faults.get_mut(fault)?.what;
                if let FaultKind::DiskError { outage, .. } | FaultKind::Corruption { outage, .. } =
                    what
                {
                    *outage = outage.milder()?;
                    return Some(());
                }
                *what = match *what {
                    FaultKind::CrashAtFileOperation { node, .. }
                    | FaultKind::DiskLoss { node }
                    | FaultKind::OldDisk { node, .. } => FaultKind::Crash { node },
                    FaultKind::PowerLoss { .. } => what.crash_for_power_loss()?,
                    FaultKind::Remove { node } => FaultKind::Leave { node },
                    FaultKind::Crash { node } => FaultKind::Stop { node },
                    FaultKind::Stop { node } => FaultKind::Pause { node },
                    FaultKind::Leader(fault) => FaultKind::Leader(fault.milder()?),
                    FaultKind::LeaderAt(moment, fault) => {
                        FaultKind::LeaderAt(moment, fault.milder()?)
                    }
                    _ => return None,
                };
            }
            Self::AtOnce(fault) => match &mut script.plan.faults.get_mut(fault)?.what {
                FaultKind::PowerLoss { nth, .. } => *nth = None,
                _ => return None,
            },
            Self::Clock {
                fault,
                jump_ns,
                drift_ppm,
            } => match &mut script.plan.faults.get_mut(fault)?.what {
                FaultKind::Clock {
                    jump_ns: jump,
                    drift_ppm: drift,
                    ..
                } => (*jump, *drift) = (jump_ns, drift_ppm),
                _ => return None,
            },
            Self::Surely { fault, line } => {
                let line = script.lines.get(line)?;
                let fault = script.plan.faults.get_mut(fault)?;
                (fault.begin_ns, fault.end_ns) = (line.at, line.at + line.took.times(2));
                *probability(&mut fault.what)? = CERTAIN;
            }
            Self::Span { fault, begin, end } => {
                let fault = script.plan.faults.get_mut(fault)?;
                (fault.begin_ns, fault.end_ns) = (begin, end);
            }
        }
        Some(())
    }
}
