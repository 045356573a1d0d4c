//! What is known about a program in one dialect, and how.

use std::collections::BTreeMap;

use sibcheck_base::sorting::Gather as _;
use sibcheck_driver::{driver::Inconclusive, program_under_test::Experiment};
use sibcheck_simulator::plans::Shape;

use super::Options;

/// A capability of a program, which one or more options describe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Dialects,
    Nodes,
    Values,
    Time,
}

impl Topic {
    const fn name(self) -> &'static str {
        match self {
            Self::Dialects => "support for other dialects",
            Self::Nodes => "replication",
            Self::Values => "support for unusual values",
            Self::Time => "timing",
        }
    }
}

/// Where the options of a topic come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fact {
    /// From the user, or from a default that needs no probe.
    Declared,
    /// From a probe, with its evidence.
    Observed(String),
    /// From a default, since the probe gave no answer.
    Unknown(Inconclusive),
}

/// The declared options, and what the probes have found.
#[derive(Clone, Debug)]
pub(crate) struct Facts {
    /// The declared options.
    pub(crate) options: Options,
    /// The bounds that follow from them, with all that the probes have measured, and with no inferred promise.
    pub(super) shape: Shape,
    pub(crate) topics: BTreeMap<Topic, Fact>,
    /// The experiments that were needed to suggest the other promises.
    pub(super) experiments: BTreeMap<Experiment, Result<bool, Inconclusive>>,
}

impl Facts {
    /// Whether the dialects were detected, and not declared.
    pub(super) fn has_detected_dialects(&self) -> bool {
        let fact = self.topics.get(&Topic::Dialects);
        fact.is_some_and(|fact| *fact != Fact::Declared)
    }

    /// Whether an experiment was made, and its answer was no.
    pub(crate) fn has_failed(&self, experiment: Experiment) -> bool {
        self.experiments.get(&experiment) == Some(&Ok(false))
    }

    /// A sentence for each unknown fact.
    pub(crate) fn unknowns(&self) -> Vec<String> {
        self.unknowns_of(|_| true)
    }

    /// The same without the experiments whose faults have rows in a report.
    pub(crate) fn unknowns_without_row(&self) -> Vec<String> {
        self.unknowns_of(|experiment| {
            !matches!(
                experiment,
                Experiment::Persistence
                    | Experiment::Restart
                    | Experiment::Kill
                    | Experiment::PowerLoss
            )
        })
    }

    fn unknowns_of(&self, is_wanted: fn(Experiment) -> bool) -> Vec<String> {
        let topics = self.topics.iter().filter_map(|(topic, fact)| match fact {
            Fact::Unknown(why) => Some((topic.name(), *why)),
            _ => None,
        });
        let experiments = self
            .experiments
            .iter()
            .filter(|(experiment, _)| is_wanted(**experiment))
            .filter_map(|(experiment, result)| Some((experiment.topic(), result.err()?)));
        let unknown: BTreeMap<_, _> = topics.chain(experiments).gather();
        unknown
            .iter()
            .map(|(topic, why)| format!("{topic} is unknown, since {why}"))
            .collect()
    }
}
