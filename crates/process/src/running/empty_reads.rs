//! Notices a program that reads the end of its input again and again, and so will not exit.

use std::fs;

/// So many reads in a row that return nothing are a loop.
const MAX_EMPTY_READS: u64 = 500;

/// The reads of a program, as `/proc` counts them.
#[derive(Debug, Default)]
pub(super) struct EmptyReads {
    /// The bytes that it had read at the last look.
    bytes: Option<u64>,
    /// The number of its reads when that was first seen.
    calls: u64,
}

impl EmptyReads {
    /// Looks at the processes of the program. False if this system does not count reads.
    pub(super) fn are_endless(&mut self, processes: impl Iterator<Item = u32>) -> bool {
        let text: String = processes
            .filter_map(|process| fs::read_to_string(format!("/proc/{process}/io")).ok())
            .collect();
        let sum = |name: &str| -> u64 {
            text.lines()
                .filter_map(|line| line.strip_prefix(name)?.parse::<u64>().ok())
                .sum()
        };
        let (bytes, calls) = (sum("rchar: "), sum("syscr: "));
        if self.bytes.replace(bytes) != Some(bytes) {
            self.calls = calls;
        }
        calls > self.calls + MAX_EMPTY_READS
    }
}
