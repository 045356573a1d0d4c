//! The directed runs that follow a campaign's random ones.

use super::{FaultLevel, FirstFailure, RunError, Subject, Tally};
use sibcheck_simulator::plans::{Shape, directed::LONG_IDLE_SEEDS};

/// Runs the subject's directed plans with the faults of the highest level that had runs. Only a failure is counted, at the
/// lowest level that has its faults.
pub(super) fn run(
    subject: &impl Subject,
    seed: u64,
    shape: &Shape,
    levels: &mut [FaultLevel],
    tally: &mut Tally,
) -> Result<Option<FirstFailure>, RunError> {
    let Some(highest) = levels.iter().rfind(|level| level.planned > 0) else {
        return Ok(None);
    };
    let shape = Shape {
        faults: highest.faults.clone(),
        ..shape.clone()
    };
    let rounds = levels.iter().map(|level| level.planned).max().unwrap_or(0);
    let mut seeds = (0..rounds).map(|round| seed.wrapping_add(round));
    let seed = seeds
        .find(|seed| seed.is_multiple_of(LONG_IDLE_SEEDS))
        .unwrap_or(seed);
    let Some(failure) = subject.run_directed(seed, &shape)? else {
        return Ok(None);
    };
    count_failure(&failure, levels, tally);
    Ok(Some(failure))
}

/// Counts a failure outside of the rounds, at the lowest level that has its faults.
pub(super) fn count_failure(failure: &FirstFailure, levels: &mut [FaultLevel], tally: &mut Tally) {
    let has_its_faults = |level: &&mut FaultLevel| {
        failure
            .plan
            .faults
            .iter()
            .all(|fault| level.faults.contains(&fault.what.name()))
    };
    if let Some(level) = levels.iter_mut().find(has_its_faults) {
        level.planned += 1;
        level.failed = true;
    }
    if failure.observed.is_violation() {
        tally.count(&failure.plan, &failure.observed.judged);
    }
}
