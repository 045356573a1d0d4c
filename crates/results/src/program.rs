//! What a search has found out about an external program.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sibcheck_base::names::as_text;
use sibcheck_campaign::FaultLevel;
#[cfg(feature = "programs")]
use sibcheck_driver::driver::{Deviation, UnknownRequest, UnsupportedKind};
#[cfg(feature = "programs")]
use sibcheck_process::Leaks;
use sibcheck_simulator::{plans::Time, workloads::Dialect};

/// What a report says about an external program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ProgramFigures {
    /// Its command line.
    pub command_line: String,
    /// The flag for the names of its nodes, empty for the default names.
    pub names_flag: String,
    /// The flag `--upgrade-from` after a space, if it was given.
    #[serde(default)]
    pub upgrade_flag: String,
    /// The given flags that `replay` and `keep` need to start it, each after a space.
    #[serde(default)]
    pub start_flags: String,
    /// The further flags with which `replay` runs a scenario on it, each after a space.
    #[serde(default)]
    pub scenario_flags: String,
    /// Its dialect.
    pub dialect: Dialect,
    /// The kind of time in which it ran.
    #[serde(with = "as_text")]
    pub time: Time,
    /// Why the program's clock could not be replaced, if that was tried.
    pub clock_refused: Option<String>,
    /// What could not be kept in virtual time.
    #[cfg(feature = "programs")]
    pub leaks: Leaks,
    /// Why it ran in real time although virtual time was requested.
    pub real_time_because: Option<String>,
    /// Why this number of nodes was chosen, if none was given.
    pub nodes_because: Option<String>,
    /// The fault levels, with their results.
    #[serde(rename = "rungs")]
    pub levels: Vec<FaultLevel>,
    /// The number of messages that were delivered to it.
    pub messages: u64,
    /// How many messages of each type its nodes have sent to each other.
    pub sent: BTreeMap<String, u64>,
    /// The first error that it gave to a client.
    pub first_error: Option<String>,
    /// The kinds of keys and values that it does not accept, which were therefore left out.
    #[cfg(feature = "programs")]
    pub not_taken: Vec<UnsupportedKind>,
    /// What its nodes get from the working directory, if anything.
    pub provided_files: Option<String>,
    /// The request that it does not know, which was therefore left out.
    #[cfg(feature = "programs")]
    pub unknown_request: Option<UnknownRequest>,
    /// Always false, since nodes that talk to each other are checked together.
    pub replicates: bool,
    /// What was not exercised because the dialect cannot express it, one sentence each.
    pub not_exercised: Vec<String>,
    /// The deviations from the protocol that were tolerated.
    #[cfg(feature = "programs")]
    pub tolerated: Vec<ToleratedDeviation>,
    /// The error of the operating system that ended the check, if any.
    pub refused: Option<String>,
}

/// A deviation of a program from the protocol that was tolerated.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[cfg(feature = "programs")]
pub struct ToleratedDeviation {
    /// The kind of deviation.
    pub deviation: Deviation,
    /// How often.
    pub count: u64,
    /// The first instance: node, line number, and the line.
    pub first: String,
}

#[cfg(feature = "command-line")]
impl ProgramFigures {
    /// Adds the figures of a later part; only how many runs it was to have, if they do not count.
    pub(super) fn add(&mut self, other: &Self, counts: bool) {
        for (level, more) in self.levels.iter_mut().zip(&other.levels) {
            level.planned += more.planned;
            if counts {
                level.add(more.clone());
            }
        }
        if !counts {
            return;
        }
        self.leaks.add(&other.leaks);
        self.messages += other.messages;
        sibcheck_campaign::add_counts(&mut self.sent, &other.sent);
        let text = |one: &mut Option<String>, other: &Option<String>| {
            *one = one.take().or_else(|| other.clone());
        };
        text(&mut self.first_error, &other.first_error);
        text(&mut self.real_time_because, &other.real_time_because);
        text(&mut self.refused, &other.refused);

        let mut tolerated: BTreeMap<_, ToleratedDeviation> = BTreeMap::new();
        for entry in self
            .tolerated
            .drain(..)
            .chain(other.tolerated.iter().cloned())
        {
            let count = entry.count;
            let known = tolerated
                .entry(entry.deviation)
                .or_insert(ToleratedDeviation { count: 0, ..entry });
            known.count += count;
        }
        self.tolerated = tolerated.into_values().collect();
    }
}
