//! What a program's runs have shown together, for its report.

use std::collections::BTreeMap;

use sibcheck_base::{outside::Outside, registry::lock};
use sibcheck_process::Leaks;
use sibcheck_simulator::{
    with_schema,
    workloads::{Dialect, Schema as _},
};

use super::{ProgramFacts, ProgramUnderTest};
use crate::driver::Deviation;

impl ProgramUnderTest {
    /// Reads the statistics of all runs so far.
    pub(super) fn with_stats<T>(&self, read: impl FnOnce(&ProgramFacts) -> T) -> T {
        read(&lock(&self.stats))
    }

    /// Why plans for virtual time run in real time: the program never becomes idle, or this system cannot
    /// show whether it is idle.
    pub fn real_time_because(&self) -> Option<String> {
        self.with_stats(|stats| stats.real_time_because.clone())
    }

    /// Makes all runs use real time, since the program was observed never to become idle.
    pub fn expect_real_time(&self) {
        let mut stats = lock(&self.stats);
        let why = || "the program is never idle".to_owned();
        stats.real_time_because.get_or_insert_with(why);
    }

    /// The behaviour that could not be bound to virtual time in any run.
    pub fn leaks(&self) -> Leaks {
        self.with_stats(|stats| stats.leaks.clone())
    }

    /// The deviations that were tolerated in all runs: each kind with its count and its first instance.
    pub fn tolerated(&self) -> Vec<(Deviation, u64, String)> {
        self.with_stats(|stats| stats.tolerated.iter().collect())
    }

    /// What its nodes get from the working directory, if anything.
    pub fn provided_files(&self) -> Option<String> {
        self.program.files.description()
    }

    /// The dialect of the program.
    pub fn dialect(&self) -> &Dialect {
        &self.program.dialect
    }

    /// What was not exercised with this number of nodes because the dialect cannot express it, one sentence
    /// each.
    pub fn not_exercised(&self, nodes: u32) -> Vec<String> {
        let opaque = self.with_stats(|stats| stats.has_opaque_clock);
        with_schema!(self.program.dialect.schema(), W, schema => schema.not_exercised(nodes, opaque))
    }

    /// The number of messages that were delivered to nodes in all runs.
    pub fn delivered(&self) -> u64 {
        self.with_stats(|stats| stats.delivered)
    }

    /// The distinct file operations of all runs, each with whether a node has crashed at it.
    pub fn crash_sites(&self) -> BTreeMap<u64, bool> {
        self.with_stats(|stats| stats.crash_sites.hits())
    }

    /// The first error that a client got in any run.
    pub fn first_error(&self) -> Option<String> {
        self.with_stats(|stats| stats.first_error.clone())
    }

    /// How many messages of each type its nodes have sent to each other in all runs.
    pub fn sent(&self) -> BTreeMap<String, u64> {
        self.with_stats(|stats| stats.sent.clone())
    }

    /// A sentence on each action whose responses were all errors.
    pub fn refused_actions(&self) -> Vec<String> {
        let sentence = |(name, error): (&String, &Option<String>)| {
            Some(format!(
                "the action {} got only errors, such as {}",
                Outside(name),
                error.as_ref()?
            ))
        };
        self.with_stats(|stats| stats.action_errors.iter().filter_map(sentence).collect())
    }
}
