//! Splits a program's output into lines, and enforces limits on its amount.
//!
//! Lines are bytes; the callers decide what they mean and whether they are valid text. A line ends
//! with a line feed, or with a carriage return and a line feed. Text after the last line feed
//! becomes a line when the output ends.

use std::mem;

/// The maximum length of a line, which bounds the memory used. Whole databases have been seen on
/// one line.
pub const MAX_LINE_BYTES: usize = 64 << 20;

/// The maximum number of lines over a program's lifetime. Legitimate gossip of 669,000 lines has been seen.
pub const MAX_LINES_PER_RUN: u64 = 5_000_000;

/// The maximum number of bytes over a program's lifetime.
pub const MAX_BYTES_PER_RUN: u64 = 1 << 30;

/// The maximum number of lines in response to one message. Legitimate bursts of 10,000 have been seen; they are all
/// held in memory.
pub const MAX_LINES_PER_BURST: u64 = 250_000;

/// The maximum number of bytes in response to one message.
pub const MAX_BYTES_PER_BURST: u64 = 128 << 20;

/// One line of a program's stdout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StdoutLine {
    /// Its number in the program's output, from 1.
    pub number: u64,
    /// Its content without the line ending.
    pub bytes: Vec<u8>,
    /// Whether it had a line ending: false for the incomplete last line of a dying program.
    pub ended: bool,
}

/// Limits for the output of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum length of a line, in bytes.
    pub line_bytes: usize,
    /// Total number of lines.
    pub lines: u64,
    /// Total number of bytes.
    pub bytes: u64,
    /// Lines between two deliveries.
    pub burst_lines: u64,
    /// Bytes between two deliveries.
    pub burst_bytes: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            line_bytes: MAX_LINE_BYTES,
            lines: MAX_LINES_PER_RUN,
            bytes: MAX_BYTES_PER_RUN,
            burst_lines: MAX_LINES_PER_BURST,
            burst_bytes: MAX_BYTES_PER_BURST,
        }
    }
}

/// An output limit was exceeded. The lines before that were returned.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Storm {
    /// A line is too long.
    #[error(
        "line {number} of its stdout is longer than {limit} bytes; end every message with a line feed"
    )]
    LongLine {
        /// The line number, from 1.
        number: u64,
        /// The limit.
        limit: usize,
    },
    /// Too many lines.
    #[error(
        "wrote more than {limit} lines to stdout; look for an endless loop of messages and replies, or run fewer operations"
    )]
    Lines {
        /// The limit.
        limit: u64,
    },
    /// Too many bytes.
    #[error(
        "wrote more than {limit} bytes to stdout, {lines} lines; look for messages that grow with every request, or run fewer operations"
    )]
    Bytes {
        /// The limit.
        limit: u64,
        /// Lines so far.
        lines: u64,
    },
    /// Too much output in response to one message.
    #[error(
        "wrote {lines} lines and {bytes} bytes for one message; look for a loop that writes, or for messages that a node sends to itself"
    )]
    Burst {
        /// Lines since the message.
        lines: u64,
        /// Bytes since the message.
        bytes: u64,
    },
    /// Too much was logged since the last line.
    #[error(
        "logged more than {} MiB without sending a message; look for a loop that has no end{excerpt}",
        MAX_SILENT_LOG_BYTES >> 20
    )]
    Log {
        /// The end of the log, as the last part of a message.
        excerpt: String,
    },
}

/// The most that a program may write to its stderr between two lines on its stdout.
pub(crate) const MAX_SILENT_LOG_BYTES: u64 = 128 << 20;

/// Splits bytes into lines.
#[derive(Debug, Default)]
pub(super) struct LineSplitter {
    limits: Limits,
    /// The incomplete last line.
    partial: Vec<u8>,
    /// The number of lines so far.
    count: u64,
    /// The number of bytes so far.
    bytes: u64,
    /// The numbers of lines and bytes before the current delivery.
    burst_start: (u64, u64),
    /// The last line was returned before its line ending arrived.
    expects_line_ending: bool,
}

impl LineSplitter {
    pub(super) fn set_limits(&mut self, limits: Limits) {
        self.limits = limits;
    }

    /// The number of lines so far.
    pub(super) const fn count(&self) -> u64 {
        self.count
    }

    /// Starts counting the output for another message.
    pub(super) fn begin_burst(&mut self) {
        self.burst_start = (self.count, self.bytes);
    }

    /// Returns the text after the last line ending.
    pub(super) fn unfinished(&self) -> &[u8] {
        &self.partial
    }

    /// Adds output that was read. On an error the current line and the rest of the chunk are dropped, since the program
    /// will be killed.
    pub(super) fn push(&mut self, chunk: &[u8], out: &mut Vec<StdoutLine>) -> Result<(), Storm> {
        let result = self.split(chunk, out);
        if result.is_err() {
            self.partial = Vec::new();
        }
        result
    }

    fn split(&mut self, mut chunk: &[u8], out: &mut Vec<StdoutLine>) -> Result<(), Storm> {
        self.bytes += chunk.len() as u64;
        if self.expects_line_ending && !chunk.is_empty() {
            self.expects_line_ending = false;
            let rest = chunk.strip_prefix(b"\r").unwrap_or(chunk);
            chunk = rest.strip_prefix(b"\n").unwrap_or(chunk);
        }
        while let Some(end) = memchr::memchr(b'\n', chunk) {
            self.extend(&chunk[..end])?;
            chunk = &chunk[end + 1..];
            if self.count >= self.limits.lines {
                return Err(Storm::Lines {
                    limit: self.limits.lines,
                });
            }
            let mut bytes = mem::take(&mut self.partial);
            if bytes.last() == Some(&b'\r') {
                bytes.pop();
            }
            self.emit(bytes, true, out);
        }
        self.extend(chunk)?;
        if self.bytes > self.limits.bytes {
            return Err(Storm::Bytes {
                limit: self.limits.bytes,
                lines: self.count,
            });
        }
        let lines = self.count - self.burst_start.0;
        let bytes = self.bytes - self.burst_start.1;
        if lines > self.limits.burst_lines || bytes > self.limits.burst_bytes {
            return Err(Storm::Burst { lines, bytes });
        }
        Ok(())
    }

    /// Returns the incomplete line as a line. A line ending that comes later does not start another
    /// line.
    pub(super) fn take_unfinished(&mut self, out: &mut Vec<StdoutLine>) {
        self.expects_line_ending = !self.partial.is_empty();
        self.finish(out);
    }

    /// Returns the incomplete line as the last one, since the output has ended.
    pub(super) fn finish(&mut self, out: &mut Vec<StdoutLine>) {
        if !self.partial.is_empty() {
            let bytes = mem::take(&mut self.partial);
            self.emit(bytes, false, out);
        }
    }

    fn emit(&mut self, bytes: Vec<u8>, ended: bool, out: &mut Vec<StdoutLine>) {
        self.count += 1;
        out.push(StdoutLine {
            number: self.count,
            bytes,
            ended,
        });
    }

    fn extend(&mut self, part: &[u8]) -> Result<(), Storm> {
        if self.partial.len() + part.len() > self.limits.line_bytes {
            return Err(Storm::LongLine {
                number: self.count + 1,
                limit: self.limits.line_bytes,
            });
        }
        self.partial.extend_from_slice(part);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(chunks: &[&str], limits: Limits) -> (Vec<(u64, String, bool)>, Option<Storm>) {
        let mut lines = LineSplitter::default();
        lines.set_limits(limits);
        let mut out = Vec::new();
        let storm = chunks
            .iter()
            .find_map(|chunk| lines.push(chunk.as_bytes(), &mut out).err());
        lines.finish(&mut out);
        let actual = out
            .into_iter()
            .map(|line| {
                let text = String::from_utf8(line.bytes).expect("text");
                (line.number, text, line.ended)
            })
            .collect();
        (actual, storm)
    }

    fn line(number: u64, text: &str, ended: bool) -> (u64, String, bool) {
        (number, text.to_owned(), ended)
    }

    #[test]
    fn lines_do_not_depend_on_chunk_boundaries() {
        let text = "a\r\n\nbc\r\r\nlast\r";
        let expected = vec![
            line(1, "a", true),
            line(2, "", true),
            line(3, "bc\r", true),
            line(4, "last\r", false),
        ];
        for first in 0..=text.len() {
            for second in first..=text.len() {
                let chunks = [&text[..first], &text[first..second], &text[second..]];
                assert_eq!(
                    split(&chunks, Limits::default()),
                    (expected.clone(), None),
                    "{chunks:?}"
                );
            }
        }
    }

    #[test]
    fn each_limit_has_its_own_error() {
        let limits = Limits {
            line_bytes: 4,
            lines: 3,
            bytes: 20,
            ..Limits::default()
        };
        let (lines, storm) = split(&["1234\n12", "345"], limits);
        assert_eq!(lines[0], line(1, "1234", true));
        assert_eq!(
            storm,
            Some(Storm::LongLine {
                number: 2,
                limit: 4
            })
        );
        let (lines, storm) = split(&["1\n2\n3\n4\n"], limits);
        assert_eq!((lines.len(), storm), (3, Some(Storm::Lines { limit: 3 })));
        let many = Limits {
            lines: 99,
            ..limits
        };
        let (lines, storm) = split(&["1\n2\n3\n4\n", "1\n2\n3\n4\n", "1\n2\n3\n"], many);
        assert_eq!(lines.len(), 11);
        assert_eq!(
            storm,
            Some(Storm::Bytes {
                limit: 20,
                lines: 11
            })
        );
    }

    #[test]
    fn burst_limits_apply_per_message() {
        let mut lines = LineSplitter::default();
        lines.set_limits(Limits {
            burst_lines: 2,
            burst_bytes: 9,
            ..Limits::default()
        });
        let mut out = Vec::new();
        for _ in 0..9 {
            lines.begin_burst();
            assert_eq!(lines.push(b"1\n2\n", &mut out), Ok(()));
        }
        let storm = lines.push(b"3\n", &mut out);
        assert_eq!(storm, Err(Storm::Burst { lines: 3, bytes: 6 }));
        lines.begin_burst();
        let storm = lines.push(b"0123456789", &mut out);
        let expected = Storm::Burst {
            lines: 0,
            bytes: 10,
        };
        assert_eq!(storm, Err(expected));
    }

    #[test]
    fn a_line_taken_before_its_line_ending_counts_once() {
        for end in ["\n", "\r\n", ""] {
            let mut lines = LineSplitter::default();
            let mut out = Vec::new();
            lines.push(b"a\nb", &mut out).expect("no storm");
            assert_eq!(lines.unfinished(), b"b");
            lines.take_unfinished(&mut out);
            let more = format!("{end}c\n");
            lines.push(more.as_bytes(), &mut out).expect("no storm");
            let texts: Vec<_> = out.iter().map(|line| line.bytes.as_slice()).collect();
            assert_eq!(texts, [b"a", b"b", b"c"], "{end:?}");
            assert_eq!(out[2].number, 3);
        }
    }
}
