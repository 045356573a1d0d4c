//! The lines of a history, and the errors that name them.

use std::io::{self, BufRead};

use memchr::memchr;
use serde::Deserialize;
use serde_json::Value as Json;

use super::{FormatError, OBJECT_OF_REGISTERS, VERSION_OF_REGISTERS, lines::OperationLine};
use crate::{
    bounded,
    history::{OpId, Operation},
    interned::NameTables,
    numbers::long_integer,
    outside::{self, Outside},
    pieces::{Piece, Pieces},
};

/// The lines of a file that are not blank.
pub(super) struct Lines<R> {
    reader: R,
    /// The number of the latest line, from 1.
    pub(super) line: u64,
    /// The current line, if it does not lie contiguously in the reader's buffer.
    text: Vec<u8>,
    /// How many bytes of the reader's buffer the latest line took.
    used: usize,
}

/// One line and its number.
pub(super) struct Line<'t> {
    number: u64,
    pub(super) text: &'t [u8],
    /// Whether a newline ends it.
    pub(super) ended: bool,
}

impl<R: BufRead> Lines<R> {
    pub(super) fn new(reader: R) -> Self {
        Self {
            reader,
            line: 0,
            text: Vec::new(),
            used: 0,
        }
    }

    /// The lines that were not read yet.
    pub(super) fn pieces(mut self) -> Pieces<R> {
        self.reader.consume(self.used);
        Pieces::after(self.line, self.reader)
    }

    /// The header's line.
    pub(super) fn first(&mut self) -> Result<Line<'_>, FormatError> {
        self.read()?.ok_or_else(|| FormatError::MissingHeader {
            found: "an empty file".to_owned(),
        })
    }

    /// The next line that is not blank.
    pub(super) fn read(&mut self) -> Result<Option<Line<'_>>, FormatError> {
        loop {
            let line = self.line + 1;
            let failed = |source| FormatError::Io { line, source };
            self.reader.consume(std::mem::take(&mut self.used));
            let buffer = match self.reader.fill_buf() {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                filled => filled.map_err(failed)?,
            };
            let end = memchr(b'\n', buffer);
            let blank = if let Some(end) = end {
                self.used = end + 1;
                buffer[..end].trim_ascii().is_empty()
            } else {
                self.text.clear();
                let read = bounded::read_line(&mut self.reader, &mut self.text).map_err(failed)?;
                if read == 0 {
                    return Ok(None);
                }
                self.text.trim_ascii().is_empty()
            };
            self.line = line;
            if blank {
                continue;
            }
            let text = match end {
                // Nothing was consumed from the buffer since, so this returns the same bytes.
                Some(end) => &self.reader.fill_buf().map_err(failed)?[..end],
                None => self.text.as_slice(),
            };
            return Ok(Some(Line {
                number: line,
                text: text.trim_ascii_end(),
                ended: end.is_some() || text.ends_with(b"\n"),
            }));
        }
    }
}

impl<'t> Line<'t> {
    /// The lines of a piece that are not blank.
    pub(super) fn all(piece: &'t Piece) -> impl Iterator<Item = Self> {
        let lines = piece.lines().map(|(number, text)| Self {
            number,
            text: text.trim_ascii_end(),
            ended: text.ends_with(b"\n"),
        });
        lines.filter(|line| !line.text.is_empty())
    }
}

impl Line<'_> {
    /// The version that a header declares.
    pub(super) fn version(&self) -> Option<u64> {
        let header: Json = serde_json::from_slice(self.text).ok()?;
        header.get("sibcheck_history")?.as_u64()
    }

    /// The object that a header declares.
    pub(super) fn object(&self) -> Result<Option<String>, FormatError> {
        let probe: Json = serde_json::from_slice(self.text).unwrap_or_default();
        let newest =
            probe.get("sibcheck_history").and_then(Json::as_u64) == Some(VERSION_OF_REGISTERS);
        match probe.get("object") {
            Some(Json::String(object)) if newest && object == OBJECT_OF_REGISTERS => {
                Ok(Some(object.clone()))
            }
            Some(object) if newest => Err(self.malformed(
                format!(
                    "expected a history of a \"register\", found {}",
                    Outside(object)
                ),
                "use a build that reads histories of it, or correct the \"object\"",
            )),
            _ => Ok(None),
        }
    }

    /// Parses the line as the operation number `expected`, in any valid form. This is the full
    /// definition of such a line; [`plain::operation`] agrees with it on every line that it
    /// accepts.
    pub(super) fn operation(
        &self,
        expected: u64,
        names: &mut NameTables,
    ) -> Result<Operation, FormatError> {
        let read: OperationLine = self.parse()?;
        self.expect_number(expected, read.number())?;
        let operation = read.operation(names);
        operation.map_err(|problem| self.malformed(problem.0.to_owned(), problem.1))
    }

    /// Checks the number of an operation.
    pub(super) fn expect_number(&self, expected: u64, found: OpId) -> Result<(), FormatError> {
        if u64::from(found.0) == expected {
            return Ok(());
        }
        Err(self.malformed(
            format!("expected operation {expected}, found operation {found}"),
            "number operations from 0 in the order of their lines",
        ))
    }

    pub(super) fn parse<'de, T: Deserialize<'de>>(&'de self) -> Result<T, FormatError> {
        let parsed = serde_json::from_slice(self.text).map_err(|error| self.explain(&error))?;
        match long_integer(self.text) {
            Some((problem, remedy)) => Err(self.malformed(problem, remedy)),
            None => Ok(parsed),
        }
    }

    pub(super) fn explain(&self, error: &serde_json::Error) -> FormatError {
        if error.is_eof() && !self.ended {
            return FormatError::Truncated { line: self.number };
        }
        let remedy = match error.classify() {
            serde_json::error::Category::Data => {
                "correct the field as described in docs/reference/history-formats.md"
            }
            _ => "write one JSON object per line",
        };
        FormatError::Malformed {
            line: self.number,
            column: error.column(),
            problem: outside::json_error_message(error),
            remedy,
        }
    }

    pub(super) fn malformed(&self, problem: String, remedy: &'static str) -> FormatError {
        FormatError::Malformed {
            line: self.number,
            column: self.text.len(),
            problem,
            remedy,
        }
    }
}
