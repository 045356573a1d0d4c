//! Excerpts of plans for real servers.
//!
//! Each try starts a cluster and takes seconds, so there is time for a few only. An excerpt removes at once nearly all
//! operations, the faults that are far from them, and the time before them. Without the load of the other operations
//! servers lag less, so some excerpts move their operations closer together.

use std::collections::BTreeSet;

use super::{
    Position,
    script::{Line, Script},
};
use crate::simulation::Nanos;

/// The time that an excerpt keeps before its first event, in which the cluster finishes its start.
const LEAD_TIME: Nanos = Nanos::from_millis(500);

/// A fault that ended this long before the first operation may still have an effect: TCP backs off while a link is cut.
const AFTERMATH: Nanos = Nanos::from_millis(3_000);

/// How often each excerpt is tried, since a race is not lost every time.
const ATTEMPTS: u64 = 2;

/// The faults and the times that an excerpt keeps. Faults that begin after its last operation never stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Timing {
    /// The faults that are active during its operations.
    Overlapping,
    /// Also those that ended shortly before.
    Recent,
    /// All earlier faults.
    Earlier,
    /// No faults, and one client sends each request upon the previous response.
    BackToBack,
    /// No faults, and all requests are sent at once.
    AtOnce,
}

/// The evidence of a failure with a little of its surroundings.
#[derive(Clone, Copy, Debug)]
pub(super) struct Excerpt {
    /// The number of earlier writes to the keys of the evidence that stay. The evidence may have read them.
    earlier_writes: usize,
    timing: Timing,
    attempt: u64,
}

/// All excerpts, the most promising first.
pub(super) fn excerpts() -> Vec<Excerpt> {
    let kinds = [
        (1, Timing::Overlapping),
        (1, Timing::Recent),
        (0, Timing::AtOnce),
        (1, Timing::BackToBack),
        (0, Timing::Overlapping),
        (3, Timing::Earlier),
    ];
    let of_attempt = |attempt| {
        kinds.map(|(earlier_writes, timing)| Excerpt {
            earlier_writes,
            timing,
            attempt,
        })
    };
    (0..ATTEMPTS).flat_map(of_attempt).collect()
}

impl Excerpt {
    /// Replaces a script by this excerpt. Returns `None` unless that has fewer operations.
    pub(super) fn apply(self, script: &mut Script, evidence: &BTreeSet<Position>) -> Option<()> {
        let before = script.lines.len();
        self.select(&mut script.lines, evidence)?;
        let first = script.lines.first()?.at;
        let end = script.lines.iter().map(|line| line.at + line.took).max()?;
        let since = match self.timing {
            Timing::Recent => first.since(AFTERMATH),
            Timing::Earlier => Nanos::ZERO,
            _ => first,
        };
        let faults = &mut script.plan.faults;
        faults.retain(|fault| fault.begin_ns <= end && since <= fault.end_ns);
        if matches!(self.timing, Timing::BackToBack | Timing::AtOnce) {
            if !faults.is_empty() {
                return None;
            }
            for (position, line) in script.lines.iter_mut().enumerate() {
                let client = if self.timing == Timing::AtOnce {
                    position
                } else {
                    0
                };
                (line.at, line.client) = (first, client);
            }
        }
        let begins = faults.iter().map(|fault| fault.begin_ns);
        let skipped = begins.fold(first, Nanos::min).since(LEAD_TIME);
        for fault in faults {
            fault.begin_ns = fault.begin_ns.since(skipped);
            fault.end_ns = fault.end_ns.since(skipped);
        }
        for line in &mut script.lines {
            line.at = line.at.since(skipped);
        }
        // No plan is tried twice, so it needs a difference.
        script.plan.network.seed = script.plan.network.seed.wrapping_add(self.attempt);
        (script.lines.len() < before).then_some(())
    }

    /// Keeps the evidence, and the latest writes to its keys that began before it.
    fn select(self, lines: &mut Vec<Line>, evidence: &BTreeSet<Position>) -> Option<()> {
        let is_evidence = |line: &Line| evidence.contains(&line.origin);
        let first = lines.iter().position(is_evidence)?;
        let of_evidence = lines.iter().filter(|line| is_evidence(line));
        let keys: BTreeSet<u32> = of_evidence.flat_map(|line| line.step.keys()).collect();
        let writes = lines[..first].iter().rev().filter(|line| {
            !line.step.act.values().is_empty()
                && line.step.keys().iter().any(|key| keys.contains(key))
        });
        let writes: Vec<Position> = writes
            .take(self.earlier_writes)
            .map(|line| line.origin)
            .collect();
        lines.retain(|line| is_evidence(line) || writes.contains(&line.origin));
        Some(())
    }
}
