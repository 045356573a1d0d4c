//! Splits lines into messages: a line can hold several messages or none, and a message can span
//! several lines.

use serde_json::{Map, Value as Json};
use sibcheck_process::Line;

use super::speech;

/// The maximum number of lines of one message.
const MAX_LINES: u64 = 10_000;
/// The maximum size of such a message in bytes.
const MAX_BYTES: usize = 1 << 20;

/// The incomplete message of a node.
#[derive(Debug, Default)]
pub(super) struct Intake {
    /// The lines read so far of an incomplete message.
    open: Vec<u8>,
    /// The number of the first of them.
    first: u64,
}

/// Messages that were read.
#[derive(Debug, PartialEq)]
pub(super) struct Taken {
    /// The number of the line, or of the first one.
    pub(super) number: u64,
    pub(super) text: String,
    pub(super) objects: Vec<Map<String, Json>>,
    /// One message spanned several lines.
    pub(super) split: bool,
}

/// Text that is not a message.
#[derive(Debug, PartialEq)]
pub(super) struct Garbage {
    pub(super) number: u64,
    pub(super) text: String,
    pub(super) why: String,
}

impl Intake {
    /// Adds a line. Returns `None` when the line is empty or the message is still incomplete.
    ///
    /// # Errors
    ///
    /// When the text is not a message and cannot become one with more lines.
    pub(super) fn push(&mut self, line: &Line) -> Result<Option<Taken>, Garbage> {
        let split = !self.open.is_empty();
        if split {
            self.open.push(b'\n');
            self.open.extend_from_slice(&line.bytes);
        } else if line.bytes.trim_ascii().is_empty() {
            return Ok(None);
        } else {
            self.first = line.number;
        }
        let bytes = if split { &self.open } else { &line.bytes };
        let may_go_on =
            line.number - self.first < MAX_LINES && bytes.len() < MAX_BYTES && line.ended;
        let result = match speech::objects(bytes) {
            Ok(objects) => Ok(Some(Taken {
                number: self.first,
                text: String::from_utf8_lossy(bytes).into_owned(),
                objects,
                split,
            })),
            Err(unreadable) if unreadable.cut_off && may_go_on => {
                if !split {
                    self.open.clone_from(&line.bytes);
                }
                return Ok(None);
            }
            Err(unreadable) => Err(Garbage {
                number: self.first,
                text: String::from_utf8_lossy(bytes).into_owned(),
                why: unreadable.why,
            }),
        };
        self.open.clear();
        result
    }

    /// Whether there is an incomplete message.
    pub(super) fn has_begun(&self) -> bool {
        !self.open.is_empty()
    }

    /// Called when the node is idle: returns an incomplete message as garbage, since it will not be
    /// completed.
    pub(super) fn rest(&mut self) -> Option<Garbage> {
        if self.open.is_empty() {
            return None;
        }
        let open = std::mem::take(&mut self.open);
        Some(Garbage {
            number: self.first,
            text: String::from_utf8_lossy(&open).into_owned(),
            why: "it is cut off: the program rests, and the rest of it did not come".to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(intake: &mut Intake, number: u64, text: &str) -> Result<Option<Taken>, Garbage> {
        intake.push(&Line {
            number,
            bytes: text.as_bytes().to_vec(),
            ended: true,
        })
    }

    #[test]
    fn a_message_may_be_spread_over_lines() {
        let mut intake = Intake::default();
        assert_eq!(push(&mut intake, 1, ""), Ok(None));
        for (number, text) in [(2, "{"), (3, ""), (4, "  \"dest\": \"n2\"")] {
            assert_eq!(push(&mut intake, number, text), Ok(None));
        }
        let taken = push(&mut intake, 5, "}").unwrap().unwrap();
        assert_eq!((taken.number, taken.objects.len()), (2, 1));
        assert!(taken.split && intake.rest().is_none());
        let next = push(&mut intake, 6, "{}{}").unwrap().unwrap();
        assert_eq!((next.number, next.objects.len(), next.split), (6, 2, false));
    }

    #[test]
    fn noise_is_told_with_its_line() {
        let mut intake = Intake::default();
        for noise in ["starting", "[1", "\"", "nul", "}"] {
            let garbage = push(&mut intake, 7, noise).unwrap_err();
            assert_eq!((garbage.number, garbage.text.as_str()), (7, noise));
        }
        // A bad line must not swallow the good one that follows.
        assert_eq!(push(&mut intake, 8, "{\"a\":"), Ok(None));
        let garbage = push(&mut intake, 9, "{\"dest\":\"c1\"} x").unwrap_err();
        assert_eq!(garbage.number, 8);
        assert_eq!(push(&mut intake, 10, "{\"a\""), Ok(None));
        let garbage = intake.rest().unwrap();
        assert!(garbage.number == 10 && garbage.why.contains("cut off"));
        assert!(push(&mut intake, 11, "{}").unwrap().is_some());
    }
}
