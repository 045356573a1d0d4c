//! What a command or a test asks of a search.

use std::ops::Range;

use sibcheck_engine::{SearchPolicy, Shard};
use sibcheck_simulator::{
    plans::{Plan, STRATA, Shape, Time},
    simulation::{Fault, FaultName, Outage},
};

use super::{kind::SourceKind, sizes::Sizes};

/// The number of rounds in which every source that applies is called.
pub(super) const FIRST_ROUNDS: u64 = 4;

/// All that decides the sequence of runs, besides the campaign's seed, bounds and fault levels.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct ScheduleRequest {
    /// That of the command, or of its small runs.
    pub policy: SearchPolicy,
    /// The number of counted runs at each fault level; the last one applies to all that follow. Empty if only time limits them.
    pub runs: Vec<u64>,
    /// Which part of these runs is made.
    pub shard: Shard,
    /// How their size varies.
    pub sizes: Sizes,
    /// Whether some plans replace a disk, at a time when the other nodes have its acknowledged writes.
    pub replaces_disks: bool,
    /// The kinds of internal fault. Those that damage files have the highest fault levels.
    pub internal_faults: Vec<FaultName>,
    /// The faults that the subject is only guessed to survive.
    pub guessed_faults: Vec<FaultName>,
    /// The names of the sources that are not called, for a measurement of what they add.
    pub skipped_sources: Vec<String>,
    /// Whether an earlier dialect of the program runs in virtual time. That one has the idle periods and the early directed runs.
    pub follows_virtual_dialect: bool,
    /// As [`Subject::has_long_runs`](crate::Subject::has_long_runs).
    pub(super) has_long_runs: bool,
    /// Whether the subject is a program, for which a run of short scenarios costs as much as several others.
    pub(super) is_program: bool,
}

impl ScheduleRequest {
    /// The rounds of its shard. A round has one run at each level.
    pub fn rounds(&self) -> Range<u64> {
        self.shard
            .share(self.runs.iter().max().copied().unwrap_or(u64::MAX))
    }

    /// How many of the first rounds its number of runs covers.
    pub(super) fn first_rounds(&self) -> u64 {
        let rounds = self.runs.iter().max();
        rounds.map_or(FIRST_ROUNDS, |rounds| FIRST_ROUNDS.min(*rounds))
    }

    /// Whether it permits the internal faults of a plan that an earlier search has saved.
    pub(super) fn permits(&self, plan: &Plan) -> bool {
        plan.faults.iter().all(|Fault { what, .. }| {
            let rests_on_guess = |outage: Outage| {
                outage != Outage::Stop && self.guessed_faults.contains(&outage.name())
            };
            !what.name().is_internal()
                || self.internal_faults.contains(&what.name())
                    && !what.outage().is_some_and(rests_on_guess)
        })
    }

    /// Bounds for the faults of disks. These restart their nodes, and no guess is to decide how.
    pub(crate) fn without_guesses(&self, shape: &Shape) -> Shape {
        let mut shape = shape.clone();
        shape
            .faults
            .retain(|fault| !self.guessed_faults.contains(fault));
        shape
    }

    /// The number of rounds by which the sources of a kind come later. Without fault levels a round has a single random run, so
    /// directed runs would otherwise take most of the first minute. Servers get too few runs to wait that long.
    pub(super) fn delay(&self, kind: SourceKind) -> u64 {
        let comes_early = match kind {
            SourceKind::Reshaped => true,
            SourceKind::Short | SourceKind::Large => !self.is_program,
            SourceKind::Early => !self.follows_virtual_dialect,
            SourceKind::Directed | SourceKind::Aimed | SourceKind::Idle => false,
        };
        if self.policy.mixes_faults && !comes_early && !self.has_long_runs {
            STRATA
        } else {
            0
        }
    }

    /// The number of rounds after which every source has had its first calls.
    pub(super) fn end_of_first_calls(&self) -> u64 {
        FIRST_ROUNDS + self.delay(SourceKind::Directed)
    }

    /// The round from which the weights of the sources apply. A check always completes its first pass, so that has only the
    /// first calls.
    pub(super) fn first_weighted_round(&self, shape: &Shape) -> u64 {
        if self.policy.plans_runs {
            self.sizes.fewest_runs(shape)
        } else {
            FIRST_ROUNDS
        }
    }

    /// Whether a level whose faults have had no effect may get more runs than were given. The user has not chosen their size
    /// then, and they are cheap.
    pub(crate) fn may_add_runs(&self, shape: &Shape) -> bool {
        let waits_for_timers = shape.time == Time::Real && shape.period.is_some();
        self.shard == Shard::WHOLE
            && !matches!(self.sizes, Sizes::Fixed | Sizes::Servers)
            && !waits_for_timers
    }

    /// Whether runs may share a cluster. Those of a declared size do not, so that a seed alone repeats each.
    pub(super) fn allows_chains(&self, shape: &Shape) -> bool {
        self.policy.plans_runs
            && !matches!(self.sizes, Sizes::Fixed | Sizes::Servers)
            && shape.time == Time::Virtual
    }

    /// The round before which the runs of a level end, if their number is given.
    pub(super) fn end_of_level(&self, level: usize) -> Option<u64> {
        let runs = self.runs.get(level).or(self.runs.last())?;
        Some(self.rounds().end.min(*runs))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_search_delays_the_short_scenarios_of_programs() {
        let delays = [false, true].map(|is_program| {
            let request = ScheduleRequest {
                policy: SearchPolicy::FUZZ,
                is_program,
                ..ScheduleRequest::default()
            };
            request.delay(SourceKind::Short)
        });
        assert_eq!(delays, [0, 8]);
    }

    #[test]
    fn an_open_search_delays_all_but_reshaped_runs_and_its_first_early_ones() {
        let delays = |policy, follows_virtual_dialect| {
            let request = ScheduleRequest {
                policy,
                follows_virtual_dialect,
                ..ScheduleRequest::default()
            };
            [SourceKind::Reshaped, SourceKind::Early, SourceKind::Aimed]
                .map(|kind| request.delay(kind))
        };
        assert_eq!(delays(SearchPolicy::CHECK, true), [0, 0, 0]);
        assert_eq!(delays(SearchPolicy::FUZZ, false), [0, 0, 8]);
        assert_eq!(delays(SearchPolicy::FUZZ, true), [0, 8, 8]);
    }
}
