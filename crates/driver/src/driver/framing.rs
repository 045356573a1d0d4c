//! Splits lines into messages: a line can hold several messages or none, and a message can span
//! several lines.

use serde_json::{Map, Value as Json};
use sibcheck_process::StdoutLine;

use super::parse;

/// The maximum number of lines of one message.
const MAX_LINES: u64 = 10_000;
/// The maximum size of such a message in bytes.
const MAX_BYTES: usize = 1 << 20;

/// Buffers the lines of a node's incomplete message.
#[derive(Debug, Default)]
pub(super) struct Framer {
    /// The lines read so far of an incomplete message.
    partial: Vec<u8>,
    /// The line number at which that message starts.
    first_line: u64,
}

/// The messages of one line, or one message that spanned several lines.
#[derive(Debug, PartialEq)]
pub(super) struct Frame {
    /// The number of the line, or of the first one.
    pub(super) number: u64,
    pub(super) text: String,
    pub(super) objects: Vec<Map<String, Json>>,
    /// One message spanned several lines.
    pub(super) split: bool,
}

/// Text that is not a message.
#[derive(Debug, PartialEq)]
pub(super) struct MalformedText {
    pub(super) number: u64,
    pub(super) text: String,
    pub(super) why: String,
}

impl Framer {
    /// Adds a line. Returns `None` when the line is empty or the message is still incomplete.
    ///
    /// # Errors
    ///
    /// When the text is not a message and cannot become one with more lines.
    pub(super) fn push(&mut self, line: &StdoutLine) -> Result<Option<Frame>, MalformedText> {
        let split = !self.partial.is_empty();
        if split {
            self.partial.push(b'\n');
            self.partial.extend_from_slice(&line.bytes);
        } else if line.bytes.trim_ascii().is_empty() {
            return Ok(None);
        } else {
            self.first_line = line.number;
        }
        let bytes = if split { &self.partial } else { &line.bytes };
        let may_continue =
            line.number - self.first_line < MAX_LINES && bytes.len() < MAX_BYTES && line.ended;
        let result = match parse::objects(bytes) {
            Ok(objects) => Ok(Some(Frame {
                number: self.first_line,
                text: String::from_utf8_lossy(bytes).into_owned(),
                objects,
                split,
            })),
            Err(error) if error.is_truncated && may_continue => {
                if !split {
                    self.partial.clone_from(&line.bytes);
                }
                return Ok(None);
            }
            Err(error) => Err(MalformedText {
                number: self.first_line,
                text: String::from_utf8_lossy(bytes).into_owned(),
                why: error.why,
            }),
        };
        self.partial.clear();
        result
    }

    /// Whether there is an incomplete message.
    pub(super) fn has_partial_message(&self) -> bool {
        !self.partial.is_empty()
    }

    /// Called when the node is idle: returns an incomplete message as garbage, since it will not be
    /// completed.
    pub(super) fn take_incomplete(&mut self) -> Option<MalformedText> {
        if self.partial.is_empty() {
            return None;
        }
        let partial = std::mem::take(&mut self.partial);
        Some(MalformedText {
            number: self.first_line,
            text: String::from_utf8_lossy(&partial).into_owned(),
            why: "it is cut off: the program became idle before completing it".to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(framer: &mut Framer, number: u64, text: &str) -> Result<Option<Frame>, MalformedText> {
        framer.push(&StdoutLine {
            number,
            bytes: text.as_bytes().to_vec(),
            ended: true,
        })
    }

    #[test]
    fn a_message_may_span_lines() {
        let mut framer = Framer::default();
        assert_eq!(push(&mut framer, 1, ""), Ok(None));
        for (number, text) in [(2, "{"), (3, ""), (4, "  \"dest\": \"n2\"")] {
            assert_eq!(push(&mut framer, number, text), Ok(None));
        }
        let frame = push(&mut framer, 5, "}").unwrap().unwrap();
        assert_eq!((frame.number, frame.objects.len()), (2, 1));
        assert!(frame.split && framer.take_incomplete().is_none());
        let next = push(&mut framer, 6, "{}{}").unwrap().unwrap();
        assert_eq!((next.number, next.objects.len(), next.split), (6, 2, false));
    }

    #[test]
    fn noise_is_reported_with_its_line_number() {
        let mut framer = Framer::default();
        for noise in ["starting", "[1", "\"", "nul", "}"] {
            let malformed = push(&mut framer, 7, noise).unwrap_err();
            assert_eq!((malformed.number, malformed.text.as_str()), (7, noise));
        }
        // A bad line must not swallow the good one that follows.
        assert_eq!(push(&mut framer, 8, "{\"a\":"), Ok(None));
        let malformed = push(&mut framer, 9, "{\"dest\":\"c1\"} x").unwrap_err();
        assert_eq!(malformed.number, 8);
        assert_eq!(push(&mut framer, 10, "{\"a\""), Ok(None));
        let malformed = framer.take_incomplete().unwrap();
        assert!(malformed.number == 10 && malformed.why.contains("cut off"));
        assert!(push(&mut framer, 11, "{}").unwrap().is_some());
    }
}
