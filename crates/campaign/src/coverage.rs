//! The rule for VALID: a campaign without a violation proves its claim only if what the claim depends on was exercised.
//!
//! This is decided here alone, and only from what the runs recorded.

use std::{collections::BTreeMap, fmt};

use sibcheck_base::numbers::count;
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{
    facts::Fact, plans::Shape, runner::Shortfall, simulation::FaultName, workloads::Dialect,
};

use super::{FaultLevel, Tally, had_no_effect};

/// The number of runs after which a level that is still not exercised makes a check inconclusive.
const MAX_RUNS_FOR_COVERAGE: u64 = 16;

/// The same if no write or no read has succeeded.
const MAX_RUNS_WITHOUT_RESPONSES: u64 = 4;

/// Something that the claim depends on, and that no run exercised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Gap {
    /// This machine could not do something for a run. Other runs do not make up for that.
    Shortfall(Shortfall),
    /// No write was acknowledged.
    Writes,
    /// No read succeeded.
    Reads,
    /// Every write of a big value was refused.
    BigValues,
    /// The nodes share state, but not through sibcheck, so network faults cannot reach them.
    Messages,
    /// These faults affected nothing; for a program, with the name of their fault level.
    Faults(Option<&'static str>, Vec<FaultName>),
    /// Every run at this fault level was inconclusive.
    Level(&'static str),
    /// Most runs were inconclusive, for these reasons, each with its number of runs.
    MostRuns(BTreeMap<String, u64>),
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shortfall(shortfall) => shortfall.fmt(f),
            Self::Writes => f.write_str("no write was acknowledged"),
            Self::Reads => f.write_str("no read was answered"),
            Self::BigValues => f.write_str("big values: every write of one was refused"),
            Self::Messages => f.write_str(
                "replication: the nodes exchanged no message through sibcheck, so no network fault could reach them",
            ),
            Self::Faults(Some(level), faults) => write!(f, "{level}: {}", had_no_effect(faults)),
            Self::Faults(None, faults) => f.write_str(&had_no_effect(faults)),
            Self::Level(level) => write!(f, "{level}: every run was inconclusive"),
            Self::MostRuns(reasons) => {
                f.write_str("most runs were inconclusive")?;
                for (reason, runs) in reasons {
                    write!(f, "; in {}, {reason}", count(*runs, "run"))?;
                }
                Ok(())
            }
        }
    }
}

/// The coverage that a campaign requires, and the statistics of its runs.
#[derive(Clone, Copy, Debug)]
pub struct Coverage<'a> {
    /// The bounds of the plans.
    pub shape: &'a Shape,
    /// The statistics of the runs.
    pub tally: &'a Tally,
    /// The fault levels, each of which has to be exercised.
    pub levels: &'a [FaultLevel],
    /// Further faults that have to be exercised.
    pub faults: &'a [FaultName],
}

impl Coverage<'_> {
    /// Returns what was not exercised. A valid campaign with any gap is inconclusive.
    pub fn gaps(&self) -> Vec<Gap> {
        let Self { shape, tally, .. } = *self;
        let mut gaps: Vec<_> = tally
            .shortfalls
            .iter()
            .cloned()
            .map(Gap::Shortfall)
            .collect();
        if !tally.outcomes.is_empty() && tally.outcome() != Outcome::Violated {
            // Stores that start empty pass every check as long as nothing is written.
            gaps.extend((tally.writes.ok == 0).then_some(Gap::Writes));
            gaps.extend((tally.reads.ok == 0 && tally.reads.all() > 0).then_some(Gap::Reads));
        }
        let level_gaps: Vec<Gap> = self
            .levels
            .iter()
            .filter_map(|level| self.level_gap(level))
            .collect();
        let lacks_messages = |gap: &Gap| matches!(gap, Gap::Faults(_, kinds) if kinds.iter().copied().any(needs_messages));
        if self.has_no_peer_traffic() && level_gaps.iter().any(lacks_messages) {
            gaps.push(Gap::Messages);
        }
        gaps.extend(level_gaps);
        let unexercised = self
            .faults
            .iter()
            .filter(|fault| !self.was_exercised(**fault));
        gaps.extend(unexercised.map(|fault| Gap::Faults(None, vec![*fault])));
        let big = tally.big_writes;
        if shape.conditions.big_values.is_some() && big.ok == 0 && big.failed > 0 {
            gaps.push(Gap::BigValues);
        }
        if tally.outcome() == Outcome::Valid
            && tally.runs(Outcome::Unknown) > tally.runs(Outcome::Valid)
        {
            gaps.push(Gap::MostRuns(tally.unknown.clone()));
        }
        gaps
    }

    /// Whether a level has had no run, or has a gap that further runs might close.
    pub(super) fn may_gain_from_runs(&self, level: &FaultLevel) -> bool {
        if self.tally.writes.ok == 0 || self.gaps().contains(&Gap::Reads) {
            return level.done() < MAX_RUNS_WITHOUT_RESPONSES;
        }
        level.done() == 0
            || level.done() < MAX_RUNS_FOR_COVERAGE
                && self.level_gap(level).is_some()
                && !self.has_nothing_to_affect(level)
    }

    fn level_gap(&self, level: &FaultLevel) -> Option<Gap> {
        let is_finished = !level.failed && level.planned > 0 && level.done() == level.planned;
        if !is_finished || self.is_covered_by_highest_level(level) {
            return None;
        }
        let mut unexercised = level.idle();
        if self.has_no_peer_traffic() && self.needs_no_messages() {
            unexercised.retain(|fault| !needs_messages(*fault));
            if unexercised.is_empty() && level.done() > level.inconclusive {
                return None;
            }
        }
        if !unexercised.is_empty() {
            return Some(Gap::Faults(Some(level.name), unexercised));
        }
        (level.held == 0).then_some(Gap::Level(level.name))
    }

    /// Whether the highest level, which has the faults of all lower ones, has tested what this one adds.
    fn is_covered_by_highest_level(&self, level: &FaultLevel) -> bool {
        let highest = self.levels.last();
        highest.is_some_and(|highest| highest.name != level.name && highest.held > 0)
            && level.own.iter().all(|fault| self.was_exercised(*fault))
    }

    fn was_exercised(&self, fault: FaultName) -> bool {
        let count = self.tally.faults.get(&fault);
        count.is_some_and(|count| count.exercised > 0)
    }

    /// Whether the workload has state that nodes share.
    pub fn has_shared_state(&self) -> bool {
        self.shape
            .program
            .as_ref()
            .is_none_or(Dialect::has_shared_state)
    }

    /// Whether several nodes of a program have run, and none has sent a message to another.
    pub fn has_no_peer_traffic(&self) -> bool {
        let Self { shape, tally, .. } = *self;
        shape.program.is_some()
            && shape.nodes > 1
            && !tally.outcomes.is_empty()
            && tally.traffic.between == 0
    }

    /// Whether the nodes have no state to share, or share it through sibcheck's services.
    pub fn needs_no_messages(&self) -> bool {
        !self.has_shared_state() || self.uses_services()
    }

    /// Whether a node has called one of these services.
    pub fn uses_services(&self) -> bool {
        self.tally.situations.facts.has(Fact::ServiceRequest)
    }

    /// Whether the faults that a level adds can affect only messages between nodes, and there were none so far.
    pub fn has_nothing_to_affect(&self, level: &FaultLevel) -> bool {
        // Requests to services are reordered, too.
        let has_target = |fault: &FaultName| {
            !needs_messages(*fault) || *fault == FaultName::Reorder && self.uses_services()
        };
        self.has_no_peer_traffic() && !level.own.is_empty() && !level.own.iter().any(has_target)
    }
}

/// Whether a fault affects nothing but messages between nodes.
const fn needs_messages(fault: FaultName) -> bool {
    matches!(
        fault,
        FaultName::Reorder | FaultName::Partition | FaultName::Duplicate | FaultName::Loss
    )
}
