//! Excerpts of plans for real servers.
//!
//! Each try starts a cluster and takes seconds, so there is time for a few only. An excerpt removes at once nearly all
//! operations, the faults that are far from them, and the time before them. Without the load of the other operations
//! servers lag less, so some excerpts move their operations closer together.

use std::collections::BTreeSet;

use sibcheck_base::sorting::Gather as _;

use super::{
    StepPosition,
    script::{TimedLine, TimedScript},
};
use crate::{
    plans::Time,
    simulation::{FaultKind, Latency, Link, Nanos},
};

/// The time that an excerpt keeps before its first event, in which the cluster finishes its start.
const LEAD_TIME: Nanos = Nanos::from_millis(500);

/// A fault that ended this long before the first operation may still have an effect: TCP backs off while a link is cut.
const FAULT_AFTER_EFFECT: Nanos = Nanos::from_millis(3_000);

/// The latency that stands in for the load of the removed operations.  
const LAG: Nanos = Nanos::from_millis(100);

/// The time between the requests of such an excerpt: enough for a response, but not for the lagging node.
const GAP: Nanos = Nanos::from_millis(30);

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
    /// The same, and every operation on the keys of the evidence.
    WholeKeys,
    /// No faults, and one client sends each request upon the previous response.
    BackToBack,
    /// No faults, and evenly spaced requests. The last goes to a node with slow links, this many positions after its own.
    Lagging(u32),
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

/// The earlier writes and the timing of each excerpt.
const KINDS: [(usize, Timing); 6] = [
    (1, Timing::Overlapping),
    (usize::MAX, Timing::Recent),
    (0, Timing::AtOnce),
    (1, Timing::BackToBack),
    (0, Timing::Overlapping),
    (usize::MAX, Timing::Earlier),
];

/// The same in virtual time, where a large excerpt can be cut further.
const REPEATABLE_KINDS: [(usize, Timing); 9] = [
    (0, Timing::Overlapping),
    (1, Timing::Overlapping),
    (0, Timing::AtOnce),
    (1, Timing::BackToBack),
    (0, Timing::Lagging(0)),
    (0, Timing::Lagging(1)),
    (0, Timing::Lagging(2)),
    (usize::MAX, Timing::Earlier),
    (0, Timing::WholeKeys),
];

/// All excerpts, the most promising first.
pub(super) fn excerpts(time: Time) -> Vec<Excerpt> {
    let (kinds, attempts) = if time == Time::Virtual {
        (&REPEATABLE_KINDS[..], 1)
    } else {
        (&KINDS[..], ATTEMPTS)
    };
    let of_attempt = |attempt| {
        kinds.iter().map(move |&(earlier_writes, timing)| Excerpt {
            earlier_writes,
            timing,
            attempt,
        })
    };
    (0..attempts).flat_map(of_attempt).collect()
}

impl Excerpt {
    /// Replaces a script by this excerpt. Returns `None` unless that has fewer operations.
    pub(super) fn apply(
        self,
        script: &mut TimedScript,
        evidence: &BTreeSet<StepPosition>,
    ) -> Option<()> {
        let before = script.lines.len();
        self.select(&mut script.lines, evidence)?;
        let first = script.lines.first()?.at;
        let end = script.lines.iter().map(|line| line.at + line.took).max()?;
        let since = match self.timing {
            Timing::Recent => first.since(FAULT_AFTER_EFFECT),
            Timing::Earlier | Timing::WholeKeys => Nanos::ZERO,
            _ => first,
        };
        let faults = &mut script.plan.faults;
        faults.retain(|fault| fault.begin_ns <= end && since <= fault.end_ns);
        if matches!(
            self.timing,
            Timing::BackToBack | Timing::Lagging(_) | Timing::AtOnce
        ) {
            faults.retain(|fault| fault.what != FaultKind::Reorder);
            if !faults.is_empty() {
                return None;
            }
            for (position, line) in script.lines.iter_mut().enumerate() {
                (line.at, line.client) = match self.timing {
                    Timing::BackToBack => (first, 0),
                    Timing::Lagging(_) => (first + GAP.times(position as u64), position),
                    _ => (first, position),
                };
            }
        }
        let begins = faults.iter().map(|fault| fault.begin_ns);
        // In virtual time, the timers of servers keep their place among the operations.
        let skipped = if script.plan.time == Time::Virtual && since == Nanos::ZERO {
            Nanos::ZERO
        } else {
            begins.fold(first, Nanos::min).since(LEAD_TIME)
        };
        for fault in faults {
            fault.begin_ns = fault.begin_ns.since(skipped);
            fault.end_ns = fault.end_ns.since(skipped);
        }
        for line in &mut script.lines {
            line.at = line.at.since(skipped);
        }
        if let Timing::Lagging(shift) = self.timing {
            let last = &mut script.lines.last_mut()?.step;
            let nodes = script.plan.nodes;
            last.node = (last.node + shift) % nodes;
            let peers = (0..nodes).filter(|peer| *peer != last.node);
            script.plan.network.links = peers
                .map(|from| Link {
                    from,
                    to: last.node,
                    latency: Latency::Constant { ns: LAG },
                })
                .collect();
        }
        // No plan is tried twice, so it needs a difference.
        script.plan.network.seed = script.plan.network.seed.wrapping_add(self.attempt);
        (script.lines.len() < before).then_some(())
    }

    /// Keeps the evidence, and the latest writes to its keys that began before its last operation.
    fn select(self, lines: &mut Vec<TimedLine>, evidence: &BTreeSet<StepPosition>) -> Option<()> {
        let is_evidence = |line: &TimedLine| evidence.contains(&line.origin);
        let last = lines.iter().rposition(is_evidence)?;
        let of_evidence = lines.iter().filter(|line| is_evidence(line));
        let keys: BTreeSet<u32> = of_evidence.flat_map(|line| line.step.keys()).gather();
        if self.timing == Timing::WholeKeys {
            lines.retain(|line| line.step.keys().iter().any(|key| keys.contains(key)));
            return Some(());
        }
        let writes = lines[..last].iter().rev().filter(|line| {
            !is_evidence(line)
                && !line.step.act.values().is_empty()
                && line.step.keys().iter().any(|key| keys.contains(key))
        });
        let writes: Vec<StepPosition> = writes
            .take(self.earlier_writes)
            .map(|line| line.origin)
            .collect();
        lines.retain(|line| is_evidence(line) || writes.contains(&line.origin));
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::{ShrinkHints, tests::shrink};
    use super::*;
    use crate::{
        plans::{NetworkKind, Pacing, Plan, SeededChoices, Setup, Shape},
        simulation::FaultName,
        workloads::Dialect,
    };

    #[test]
    fn a_slow_link_stands_in_for_the_load_in_virtual_time() {
        let shape = Shape {
            faults: vec![FaultName::Reorder],
            time: Time::Virtual,
            ..Shape::of_program(Dialect::LinKv, 3)
        };
        let setup = Setup {
            network: NetworkKind::Namespaces,
            ..Setup::default()
        };
        let plan =
            Pacing::default().generate(&shape, &setup, &mut SeededChoices::new(1), String::new());
        let hints = ShrinkHints {
            suspects: vec![[(0, 0), (1, 0)].into()],
            ..ShrinkHints::default()
        };
        for follower in 0..3 {
            let fails = |plan: &Plan| {
                let lags = plan
                    .network
                    .links
                    .iter()
                    .any(|link| link.to == follower && link.latency.longest() > GAP);
                (lags && plan.clients.get(1)?[0].node == follower).then(ShrinkHints::default)
            };
            let shrunk = shrink(setup.network, plan.clone(), &hints, fails, |tries| {
                tries < 7
            });
            assert_eq!(shrunk.plan.size(), (2, 0));
        }
    }

    #[test]
    fn the_first_try_is_short_and_keeps_the_evidence_within_its_fault() {
        let shape = Shape {
            faults: vec![FaultName::Partition],
            operations: 400,
            ..Shape::of_program(Dialect::LinKv, 3)
        };
        let setup = Setup {
            network: NetworkKind::Namespaces,
            ..Setup::default()
        };
        let plan =
            Pacing::default().generate(&shape, &setup, &mut SeededChoices::new(1), String::new());
        let fault = plan.faults[2].clone();
        let lines = TimedScript::new(&plan, &ShrinkHints::default()).lines;
        let line = lines.iter().find(|line| line.at > fault.begin_ns).unwrap();
        let hints = ShrinkHints {
            suspects: vec![[line.origin].into()],
            ..ShrinkHints::default()
        };
        let fails = |_: &Plan| Some(ShrinkHints::default());
        let excerpt = shrink(setup.network, plan, &hints, fails, |tries| tries < 1).plan;
        assert!(excerpt.operations() <= 2);
        let [kept] = &excerpt.faults[..] else {
            panic!("{:?}", excerpt.faults)
        };
        assert_eq!(kept.what, fault.what);
        let moved = TimedScript::new(&excerpt, &ShrinkHints::default()).lines;
        assert_eq!(moved[0].at.min(kept.begin_ns), LEAD_TIME);
        let offset = moved[moved.len() - 1].at.since(kept.begin_ns);
        assert_eq!(offset, line.at.since(fault.begin_ns));
    }
}
