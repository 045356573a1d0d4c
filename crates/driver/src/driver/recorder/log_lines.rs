//! Splits the end of a node's log into the lines that a trace has room for.

use std::collections::BTreeMap;

use sibcheck_base::readable;
use sibcheck_process::StderrFile;

/// The limits for all logs in a trace.
const MAX_LINES: usize = 250_000;
const MAX_BYTES: usize = 24 << 20;
const MAX_LINE_BYTES: usize = 64 << 10;

/// Reads the logs of all nodes, given with their lengths. Longer logs share the room that shorter ones leave.
pub(super) fn read(logs: &BTreeMap<u32, (StderrFile, u64)>) -> BTreeMap<u32, LogLines> {
    let mut by_length: Vec<_> = logs.iter().collect();
    by_length.sort_by_key(|(_, (_, length))| *length);
    let (mut all, mut lines_left, mut bytes_left) = (BTreeMap::new(), MAX_LINES, MAX_BYTES);
    for (node, (file, _)) in by_length {
        let shares = logs.len() - all.len();
        let log = LogLines::new(file.read(), lines_left / shares, bytes_left / shares);
        lines_left -= log.lines.len();
        bytes_left = bytes_left.saturating_sub(log.lines.iter().map(|(_, text)| text.len()).sum());
        all.insert(*node, log);
    }
    all
}

/// The last lines of a log.
pub(super) struct LogLines {
    /// Each with the offset at which it begins, the last one first.
    lines: Vec<(u64, String)>,
    /// A phrase for each limit that has left something out.
    pub(super) omissions: Vec<String>,
}

impl LogLines {
    /// Splits the bytes that follow `dropped` others, up to the limits.
    fn new((dropped, bytes): (u64, Vec<u8>), max_lines: usize, max_bytes: usize) -> Self {
        let written = dropped + bytes.len() as u64;
        let (mut lines, mut offset, mut size, mut has_long_line) = (Vec::new(), written, 0, false);
        for line in bytes.split_inclusive(|byte| *byte == b'\n').rev() {
            if lines.len() >= max_lines || size >= max_bytes {
                break;
            }
            let (start, rest) = line.split_at(line.len().min(MAX_LINE_BYTES));
            let mut text = readable::log_line(start);
            if !rest.is_empty() {
                text = format!("{text}… ({} more bytes)", rest.len());
                has_long_line = true;
            }
            offset -= line.len() as u64;
            size += text.len();
            lines.push((offset, text));
        }
        let mut omissions = Vec::new();
        if offset > 0 {
            let in_file = if dropped > 0 {
                format!("the last {} MiB", bytes.len() >> 20)
            } else {
                "all".to_owned()
            };
            omissions.push(format!("of {written} bytes, the timeline has the last {} lines, and its .stderr file has {in_file}", lines.len()));
        }
        if has_long_line {
            omissions.push(format!(
                "the timeline has the first {} KiB of each line",
                MAX_LINE_BYTES >> 10
            ));
        }
        Self { lines, omissions }
    }

    /// Takes the lines that had begun when the log had this length.
    pub(super) fn take_before(&mut self, length: u64) -> impl Iterator<Item = String> {
        std::iter::from_fn(move || self.lines.pop_if(|(offset, _)| *offset < length))
            .map(|(_, text)| text)
    }
}
