//! Reads histories, as a whole or operation by operation.

use std::io::BufRead;

use serde_json::Value as Json;

use super::{
    FormatError, VERSION_OF_REGISTERS, VERSIONS,
    faults::FaultLine,
    lines::HeaderLine,
    operations::{LineFormat, Operations},
    plain::{self, SiblingParserState},
    text::{Line, Lines},
};
use crate::{
    history::{Action, FaultRecord, Header, History, Name, Operation},
    interned::NameTables,
};

/// What to do with a file that has no header.
const OTHER_FORMATS: &str = "docs/reference/foreign-formats.md shows which other files can be checked, and how --field names their fields";

/// Reads a history of any version that this build knows.
///
/// # Errors
///
/// When the reader fails, or the bytes are not a history: with the line, the column, what was
/// expected and what to do.
pub fn read_history(reader: impl BufRead) -> Result<History, FormatError> {
    let read = read_what_is_readable(reader)?;
    read.error.map_or(Ok(read.history), Err)
}

/// Reads a history up to the first error, so that the intact part of a damaged file is not lost.
///
/// # Errors
///
/// When there is no header.
pub fn read_what_is_readable(reader: impl BufRead) -> Result<ReadableHistory, FormatError> {
    Ok(HistoryReader::new(reader)?.read_all())
}

/// The readable part of a history, and the error that ended it.
#[derive(Debug)]
pub struct ReadableHistory {
    /// The operations before the error.
    pub history: History,
    /// The error that ended reading, if there was one.
    pub error: Option<FormatError>,
}

/// Reads a history operation by operation.
pub struct HistoryReader<R> {
    lines: Lines<R>,
    header: Header,
    announced: u64,
    found: u64,
    faults: Vec<FaultLine>,
    names: NameTables,
    state: SiblingParserState,
}

impl<R: BufRead> HistoryReader<R> {
    /// Reads the header and the faults.
    ///
    /// # Errors
    ///
    /// When the reader fails, there is no header, or a fault is malformed or missing.
    pub fn new(reader: R) -> Result<Self, FormatError> {
        let mut lines = Lines::new(reader);
        let first = lines.first()?;
        let header = read_header(&first)?;
        Self::after(header, lines)
    }

    /// Reads the faults after a header.
    pub(super) fn after(header: HeaderLine, mut lines: Lines<R>) -> Result<Self, FormatError> {
        let (header, announced, faults) = header.header();
        let faults = read_faults(&mut lines, faults)?;
        Ok(Self {
            lines,
            header,
            announced,
            found: 0,
            faults,
            names: NameTables::default(),
            state: SiblingParserState::default(),
        })
    }

    /// Reads all operations up to the first error.
    pub(super) fn read_all(mut self) -> ReadableHistory {
        let mut operations = Operations::after(
            self.found,
            std::mem::take(&mut self.names),
            std::mem::take(&mut self.state),
        );
        let error = operations.read_all(self.lines, self.announced).err();
        let history = operations.into_history(self.header, self.faults, |_| ());
        ReadableHistory { history, error }
    }

    /// What the history says about itself.
    pub fn header(&self) -> &Header {
        &self.header
    }

    /// The faults. They may name nodes and clients that no operation names, so call this after the
    /// last operation. A second call returns none.
    pub fn faults(&mut self) -> Vec<FaultRecord> {
        let lines = std::mem::take(&mut self.faults).into_iter();
        lines.map(|line| line.fault(&mut self.names)).collect()
    }

    /// The clients named so far; [`Operation::client`] indexes them.
    pub fn clients(&self) -> &[Name] {
        &self.names.clients.names
    }

    /// The nodes named so far; [`Operation::node`] indexes them.
    pub fn nodes(&self) -> &[Name] {
        &self.names.nodes.names
    }

    /// The keys named so far; [`Operation::key`] indexes them.
    pub fn keys(&self) -> &[Name] {
        &self.names.keys.names
    }

    /// The next operation, `None` after the last.
    ///
    /// # Errors
    ///
    /// When the reader fails, a line is not an operation, or there are more or fewer operations
    /// than the header says.
    pub fn next_operation(&mut self) -> Result<Option<Operation>, FormatError> {
        let expected = self.found;
        let Some(line) = self.lines.read()? else {
            if self.found != self.announced {
                return Err(FormatError::WrongCount {
                    line: self.lines.line,
                    announced: self.announced,
                    found: self.found,
                });
            }
            return Ok(None);
        };
        let operation = Action::operation(&line, expected, &mut self.names, &mut self.state)?;
        self.found += 1;
        Ok(Some(operation))
    }
}

impl LineFormat for Action {
    type ParserState = SiblingParserState;

    fn operation(
        line: &Line<'_>,
        expected: u64,
        names: &mut NameTables,
        state: &mut SiblingParserState,
    ) -> Result<Operation, FormatError> {
        let plain = plain::operation(line.text, expected, names, state);
        plain.map_or_else(|| line.operation(expected, names), Ok)
    }

    fn join(_: &mut SiblingParserState, _: SiblingParserState, _: &mut [Operation]) -> bool {
        true
    }
}

/// Reads the announced number of fault lines, which come before the operations.
pub(super) fn read_faults<R: BufRead>(
    lines: &mut Lines<R>,
    announced: u64,
) -> Result<Vec<FaultLine>, FormatError> {
    let mut faults = Vec::new();
    for expected in 0..announced {
        let Some(line) = lines.read()? else {
            return Err(FormatError::MissingFaults {
                line: lines.line,
                announced,
                found: expected,
            });
        };
        let fault: FaultLine = line.parse()?;
        let number = fault.number();
        if number != expected {
            return Err(line.malformed(
                format!("expected fault {expected}, found fault {number}"),
                "number faults from 0 in the order of their lines",
            ));
        }
        if let Some((problem, remedy)) = fault.problem() {
            return Err(line.malformed(problem.to_owned(), remedy));
        }
        faults.push(fault);
    }
    Ok(faults)
}

pub(super) fn read_header(line: &Line<'_>) -> Result<HeaderLine, FormatError> {
    let probe: Json = match serde_json::from_slice(line.text) {
        Ok(probe) => probe,
        Err(error) if error.is_eof() && !line.ended => return Err(line.explain(&error)),
        Err(_) => {
            return Err(FormatError::MissingHeader {
                found: format!("a line that is not JSON; {OTHER_FORMATS}"),
            });
        }
    };
    match probe.get("sibcheck_history") {
        Some(version) if VERSIONS.map(Some).contains(&version.as_u64()) => {}
        Some(version) if version.as_u64() == Some(VERSION_OF_REGISTERS) => {
            return Err(line.malformed(
                "expected a history of siblings, found one of version 3, which is of registers"
                    .to_owned(),
                "check it with sibcheck verify, which takes both",
            ));
        }
        Some(version) => {
            return Err(FormatError::UnknownVersion {
                found: version.clone(),
            });
        }
        None => {
            let (found, remedy) = match &probe {
                Json::Object(fields) if fields.contains_key("sibcheck_plan") => {
                    ("a plan", "run it with sibcheck replay")
                }
                Json::Object(fields) if fields.get("op").is_some_and(Json::is_number) => (
                    "an operation",
                    "the header was cut off: copy the file again",
                ),
                Json::Object(_) => ("an object without \"sibcheck_history\"", OTHER_FORMATS),
                _ => ("something other than an object", OTHER_FORMATS),
            };
            return Err(FormatError::MissingHeader {
                found: format!("{found}; {remedy}"),
            });
        }
    }
    let header: HeaderLine = line.parse()?;
    if header.has_faults_too_early() {
        return Err(line.malformed(
            "there are no \"faults\" in version 1".to_owned(),
            "make it version 2",
        ));
    }
    Ok(header)
}
