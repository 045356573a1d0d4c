//! Checks what the nodes of a probe cluster log.
//!
//! A line may have been caused by an earlier request that the program need not support. So it is no finding by itself: it
//! keeps its value in the runs, which prove it.

use sibcheck_simulator::plans::LogPattern;

use super::ProbeCluster;
use crate::log_checker::{LineOrigin, LogChecker};

/// The length of each node's log at some time.
pub(in crate::driver) struct LogLengths(Vec<u64>);

impl ProbeCluster {
    /// How much the nodes have logged so far.
    pub(in crate::driver) fn log_lengths(&self) -> LogLengths {
        let logs = self
            .members
            .iter()
            .map(|member| member.node.process.stderr());
        LogLengths(logs.map(|log| log.written()).collect())
    }

    /// Whether the lines since then violate a pattern.
    pub(in crate::driver) fn violates_since(
        &self,
        LogLengths(lengths): &LogLengths,
        patterns: &[LogPattern],
    ) -> bool {
        let mut checker = LogChecker::new(patterns);
        for (node, (member, start)) in (0..).zip(self.members.iter().zip(lengths)) {
            let log = member.node.process.stderr();
            let bytes = log.read_range(*start..log.written()).unwrap_or_default();
            for line in bytes.split_inclusive(|byte| *byte == b'\n') {
                checker.check(LineOrigin { node, stamp: 0 }, line);
            }
        }
        checker.violation.is_some()
    }
}
