//! Decides the outcome of a campaign, for reports and Rust tests alike.

use sibcheck_checkers::Outcome;
use sibcheck_engine::FailureClass;
use sibcheck_simulator::{facts::Fact, simulation::FaultName};

use crate::{Coverage, Gap, Limits};

/// All that the outcome of a campaign follows from.
#[derive(Clone, Copy, Debug)]
pub struct Evidence<'a> {
    /// What its runs have exercised.
    pub coverage: Coverage<'a>,
    /// The faults that nobody has asked for, which need not have had an effect.
    pub optional_faults: &'a [FaultName],
    /// The sort of its finding, if it has one.
    pub finding: Option<FailureClass>,
    /// What the subject may cost.
    pub limits: Limits,
}

impl<'a> Evidence<'a> {
    /// The evidence of a campaign without a finding and without limits.
    pub fn new(coverage: Coverage<'a>, optional_faults: &'a [FaultName]) -> Self {
        Self {
            coverage,
            optional_faults,
            finding: None,
            limits: Limits::default(),
        }
    }

    /// A violation counts unless it is conditional. If something that was requested was not exercised, the outcome is never
    /// valid.
    pub fn outcome(&self) -> Outcome {
        match (self.finding, self.coverage.tally.outcome()) {
            (Some(FailureClass::Violation), _) => Outcome::Violated,
            // A violation beside another finding has a result of its own.
            (Some(FailureClass::Conditional), _) | (Some(_), Outcome::Violated) => Outcome::Unknown,
            (_, Outcome::Valid) if !self.untested().is_empty() => Outcome::Unknown,
            (_, outcome) => outcome,
        }
    }

    /// What was requested but not exercised.
    pub fn gaps(&self) -> Vec<Gap> {
        let are_optional = |faults: &[FaultName]| {
            !faults.is_empty()
                && faults
                    .iter()
                    .all(|fault| self.optional_faults.contains(fault))
        };
        let mut gaps = self.coverage.gaps();
        gaps.retain(|gap| match gap {
            Gap::Faults(_, faults) => !are_optional(faults),
            Gap::Level(name) => {
                let mut levels = self.coverage.levels.iter();
                !levels.any(|level| level.name == *name && are_optional(&level.own))
            }
            _ => true,
        });
        gaps
    }

    /// The gaps and the limits that could not be measured, one sentence each.
    pub fn untested(&self) -> Vec<String> {
        let latency = "latency limits: the nodes' timers do not follow the clock of lockstep; use --time virtual or --time real";
        let latency = (self.measurable_limits() != self.limits).then(|| latency.to_owned());
        self.gaps()
            .iter()
            .map(Gap::to_string)
            .chain(latency)
            .collect()
    }

    /// What costs more than it may, one sentence each.
    pub fn exceeded(&self) -> Vec<String> {
        if self.limits.are_none() || self.finding.is_some() {
            return Vec::new();
        }
        let tally = self.coverage.tally;
        let mut exceeded = self.measurable_limits().exceeded(tally.efficiency());
        exceeded.extend(self.limits.unavailable(tally));
        exceeded
    }

    fn measurable_limits(&self) -> Limits {
        if self.coverage.tally.situations.facts.has(Fact::UnseenTimers) {
            self.limits.without_latencies()
        } else {
            self.limits
        }
    }
}
