//! Reads what the nodes of a probe cluster log.
//!
//! A line may have been caused by an earlier request that the program need not support. So it is no finding by itself: it
//! keeps its value in the runs, which prove it.

use sibcheck_process::Process;
use sibcheck_simulator::plans::LogPattern;

use super::ProbeCluster;
use crate::log_checker::{LineOrigin, LogChecker};

/// How much of a node's log is read at once.
const MAX_LOG_BYTES: u64 = 64 << 10;

/// The length of each node's log at some time.
pub(in crate::driver) struct LogLengths(Vec<u64>);

impl ProbeCluster {
    /// What the first node has logged since the last call. Nothing in real time, where that differs from run to run.
    pub(in crate::driver) fn take_log(&mut self) -> String {
        let first = self.processes().next().filter(|_| self.is_simulated());
        let Some(log) = first.map(Process::stderr) else {
            return String::new();
        };
        let start = std::mem::replace(&mut self.log_length, log.written());
        let end = self.log_length.min(start + MAX_LOG_BYTES);
        // A log that cannot be read is no evidence.
        String::from_utf8_lossy(&log.read_range(start..end).unwrap_or_default()).into_owned()
    }

    /// How much the nodes have logged so far.
    pub(in crate::driver) fn log_lengths(&self) -> LogLengths {
        let logs = self.processes().map(Process::stderr);
        LogLengths(logs.map(|log| log.written()).collect())
    }

    /// Whether the lines since then violate a pattern.
    pub(in crate::driver) fn violates_since(
        &self,
        LogLengths(lengths): &LogLengths,
        patterns: &[LogPattern],
    ) -> bool {
        let mut checker = LogChecker::new(patterns);
        for (node, (process, start)) in (0..).zip(self.processes().zip(lengths)) {
            let log = process.stderr();
            let bytes = log.read_range(*start..log.written()).unwrap_or_default();
            for line in bytes.split_inclusive(|byte| *byte == b'\n') {
                checker.check(LineOrigin { node, stamp: 0 }, line);
            }
        }
        checker.violation.is_some()
    }
}
