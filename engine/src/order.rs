//! Divides a search among several targets, each of which gets all processors for a while.
//!
//! Subjects share the time equally. The dialects of one subject are ordered by the counted cost of their runs, so the order of its runs
//! does not depend on the machine's speed.

use std::time::Duration;

use crate::{Progress, SearchPolicy, Shard, StopRule};

/// What the probes of a dialect are assumed to cost: as much as eight runs of a small cluster.
const PROBE_COST: u64 = 20_000;

/// Whether the dialect at this position is covered before others get any runs. A check
/// treats all dialects alike. An open search has many more, of which the first few cover most of the others.
pub const fn is_required(policy: SearchPolicy, dialect: usize) -> bool {
    policy.plans_runs || dialect == 0
}

/// The positions of the subject and of its dialect that runs next. A dialect has no progress until it has begun.
pub fn next_target(
    rule: &StopRule,
    policy: SearchPolicy,
    shard: Shard,
    subjects: &[Vec<Option<Progress>>],
) -> Option<(usize, usize)> {
    let is_active = |&(subject, dialect): &(usize, usize)| match subjects[subject][dialect] {
        Some(progress) => !progress.is_finished,
        None if dialect == 0 => true,
        None if rule.interrupt.signal().is_some() => false,
        // All shards of a check have to list the same dialects.
        None => shard != Shard::WHOLE || !rule.is_over(),
    };
    let priority = |&(subject, dialect): &(usize, usize)| {
        let progress = subjects[subject][dialect].unwrap_or_default();
        let is_required = is_required(policy, dialect);
        let time: Duration = subjects[subject]
            .iter()
            .flatten()
            .map(|each| each.elapsed)
            .sum();
        let factor = match dialect {
            _ if is_required => 1,
            ..5 => 2,
            later => 2 * later as u64,
        };
        (
            progress.is_covered || !is_required,
            time,
            (progress.cost + PROBE_COST) * factor,
        )
    };
    (0..subjects.len())
        .flat_map(|subject| (0..subjects[subject].len()).map(move |dialect| (subject, dialect)))
        .filter(is_active)
        .min_by_key(priority)
}

#[cfg(test)]
mod tests {
    use sibcheck_base::interrupt::Interrupt;

    use super::*;

    #[test]
    fn the_second_dialect_of_an_open_search_begins_after_a_few_runs_of_the_first() {
        let rule = StopRule::until_finding(Interrupt::default());
        let next = |cost, is_covered| {
            let first = Progress {
                cost,
                is_covered,
                ..Progress::default()
            };
            next_target(
                &rule,
                SearchPolicy::FUZZ,
                Shard::WHOLE,
                &[vec![Some(first), None]],
            )
        };
        assert_eq!(next(PROBE_COST, true), Some((0, 0)));
        assert_eq!(next(PROBE_COST + 1, true), Some((0, 1)));
        assert_eq!(next(100 * PROBE_COST, false), Some((0, 0)));
    }
}
