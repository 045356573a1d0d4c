//! Decides how long the runs of a program wait for healed nodes.

use sibcheck_campaign::Purpose;
use sibcheck_simulator::{
    nodes::WaitLimits,
    plans::{Plan, Time},
    simulation::Nanos,
};

use super::{ProgramFacts, ProgramUnderTest};

/// How long nodes in virtual time may take to converge, unless that is declared.
const LONGEST_WAIT: Nanos = Nanos::from_millis(600_000);

/// The events after which that wait is cut short. A program in Python needs about three CPU seconds for that many.
const MAX_COST: u64 = 25_000;

/// The limit of events for each run that narrows or confirms a failure. It is lower, since the whole wait has not helped
/// the first failing run.
const MAX_FOLLOW_UP_COST: u64 = MAX_COST / 5;

impl ProgramUnderTest {
    /// The limits of a run's long wait. Returns `None` if it keeps Maelstrom's wait.
    pub(super) fn wait_limits(
        &self,
        plan: &Plan,
        purpose: Purpose,
        known: &ProgramFacts,
        is_quiet: bool,
    ) -> Option<WaitLimits> {
        let declared = self.setup.converges_within_ns;
        if declared.is_none() && self.setup.has_maelstrom_wait {
            return None;
        }
        let needed = self.needed_wait(known);
        let (expected, longest) = match declared {
            // Another run confirms the smallest plan.
            _ if purpose == Purpose::Shrink => (needed, Nanos::ZERO),
            Some(declared) => (declared, Nanos::ZERO),
            None if plan.time == Time::Virtual => (needed, LONGEST_WAIT),
            None => (needed, Nanos::ZERO),
        };
        let is_follow_up = purpose == Purpose::Repeat && !self.is_replay;
        Some(WaitLimits {
            expected,
            longest,
            is_declared: declared.is_some(),
            max_cost: if is_follow_up {
                MAX_FOLLOW_UP_COST
            } else {
                MAX_COST
            },
            is_quiet,
        })
    }

    /// The longest wait that has helped the program, in this search or in the one that saved its plan.
    pub(super) fn needed_wait(&self, known: &ProgramFacts) -> Nanos {
        let saved = self.setup.needed_wait_ns.unwrap_or_default();
        known.needed_wait.max(saved)
    }
}
