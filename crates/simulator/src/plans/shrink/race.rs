//! Tries to repeat a race with the operations of its proof.
//!
//! Removing an operation changes the latencies and preemptions of all later ones, so a race seldom survives a cut. The proof's
//! operations and their rivals are few, and meet again under one of a few other seeds.

use std::collections::BTreeSet;

use super::{
    StepPosition,
    script::{TimedLine, TimedScript},
};
use crate::{plans::Plan, workloads::Dialect};

/// How many seeds are tried.
const SEEDS: u64 = 12;

/// The seeds that are worth trying for a plan. Races need threads, or handlers that wait for services.
pub(super) fn seeds(plan: &Plan) -> std::ops::Range<u64> {
    let may_race = plan.allows_preemption()
        || plan
            .program
            .as_ref()
            .is_some_and(Dialect::is_maelstrom_workload);
    0..if may_race { SEEDS } else { 0 }
}

/// Keeps the evidence and, for odd seeds, the writes to its keys that overlap it. Returns `None` unless that halves the script.
pub(super) fn isolate(
    script: &mut TimedScript,
    evidence: &BTreeSet<StepPosition>,
    seed: u64,
) -> Option<()> {
    let mut proof = script.lines.clone();
    proof.retain(|line| evidence.contains(&line.origin));
    let is_rival = |line: &TimedLine| {
        line.step.act.alone().is_some()
            && proof.iter().any(|other| {
                line.step.key == other.step.key
                    && line.at <= other.at + other.took
                    && other.at <= line.at + line.took
            })
    };
    let before = script.lines.len();
    script
        .lines
        .retain(|line| evidence.contains(&line.origin) || seed % 2 == 1 && is_rival(line));
    script.plan.network.seed = script.plan.network.seed.wrapping_add(seed);
    script.plan.network.steady = true;
    (script.lines.len() * 2 <= before).then_some(())
}
