//! Reads the logs of a run as they grow, and gives their lines to the checker.

use std::collections::BTreeMap;

use sibcheck_process::{StderrFile, StderrLoss};
use sibcheck_simulator::{plans::LogPattern, runner::LogLoss};

use crate::log_checker::{LineOrigin, LogChecker};

/// The longest line that is checked as a whole.
const MAX_LINE_BYTES: usize = 16 << 20;
const CHUNK_BYTES: u64 = 64 << 10;

/// How far a node's log has been read.
#[derive(Default)]
struct LogPosition {
    offset: u64,
    /// The start of the line that the node is writing.
    line: Vec<u8>,
    /// The stamp of its latest bytes.
    stamp: u32,
    /// Whether the line has lost its start.
    is_cut: bool,
}

/// The checker of a run, and its place in each log.
pub(super) struct LogReader {
    pub(super) checker: LogChecker,
    positions: BTreeMap<u32, LogPosition>,
}

impl LogReader {
    pub(super) fn new(patterns: &[LogPattern]) -> Self {
        Self {
            checker: LogChecker::new(patterns),
            positions: BTreeMap::new(),
        }
    }

    /// Notes and returns why a log may lack some lines, if it may.
    pub(super) fn check_loss(&mut self, file: &StderrFile) -> Option<LogLoss> {
        let loss = match file.loss()? {
            StderrLoss::Overwritten => LogLoss::Overwritten,
            StderrLoss::NoRoom => LogLoss::NoRoom,
            StderrLoss::Cut => LogLoss::LongLog,
        };
        self.checker.add_gap(loss);
        Some(loss)
    }

    /// Checks the lines that a log has completed up to this length.
    pub(super) fn read(&mut self, origin: LineOrigin, file: &StderrFile, length: u64) {
        let loss = self.check_loss(file);
        let position = self.positions.entry(origin.node).or_default();
        // What follows may be pieces of lines, which could match or disagree although no line does.
        if loss == Some(LogLoss::Overwritten) {
            return position.line.clear();
        }
        position.stamp = origin.stamp;
        while position.offset < length && self.checker.violation.is_none() {
            let end = length.min(position.offset + CHUNK_BYTES);
            let Some(chunk) = file.read_range(position.offset..end) else {
                let is_cut = file.loss() == Some(StderrLoss::Cut);
                self.checker.add_gap(if is_cut {
                    LogLoss::LongLog
                } else {
                    LogLoss::Overwritten
                });
                (position.offset, position.is_cut) = (length, true);
                return position.line.clear();
            };
            position.offset = end;
            // A write that has failed in part leaves a line without its end, so lines are no longer compared.
            position.is_cut |= loss == Some(LogLoss::NoRoom);
            let mut start = 0;
            for feed in memchr::memchr_iter(b'\n', &chunk) {
                let end = feed + usize::from(!position.is_cut);
                position.line.extend_from_slice(&chunk[start..end]);
                self.checker.check(origin, &position.line);
                position.line.clear();
                (start, position.is_cut) = (feed + 1, loss == Some(LogLoss::NoRoom));
            }
            position.line.extend_from_slice(&chunk[start..]);
            if position.line.len() > MAX_LINE_BYTES {
                self.checker.add_gap(LogLoss::LongLine);
                self.checker.check(origin, &position.line);
                position.line.clear();
                position.is_cut = true;
            }
        }
    }

    /// Checks the line that a node has left unfinished at its end, or at that of the run.
    pub(super) fn end_line(&mut self, node: u32) {
        let Some(position) = self.positions.get_mut(&node) else {
            return;
        };
        if !position.line.is_empty() {
            let stamp = position.stamp;
            self.checker
                .check(LineOrigin { node, stamp }, &position.line);
        }
        position.line.clear();
        position.is_cut = false;
    }
}
