//! Imports histories that other tools recorded: Jepsen's, and plain lines of invocations and
//! completions.
//!
//! Every format and object takes the same four steps:
//!
//! 1. `syntax` turns EDN, JSON, log lines or the rows of a table into records, whose values stay JSON text.
//! 2. `mapping` gives their fields a meaning, which makes them events.
//! 3. `pairing` pairs invocations with completions, and orders them by time.
//! 4. `objects` decides from all operations what the history is about, and interprets the values.
//!
//! Only the text formats of `sessions` have no events, and are read by themselves.
//!
//! Reading stops at the first error, and what came before it is kept and can be checked. Leaving out later events cannot
//! make a correct store look wrong, since the operations in progress at that point get an unknown outcome.
//!
//! [`Remark`]s list what a format cannot express, so that a verdict does not claim more than was
//! tested.

#![cfg_attr(
    not(feature = "foreign-formats"),
    allow(
        unused_imports,
        dead_code,
        reason = "the formats that are left out use the rest"
    )
)]

pub(crate) mod mapping;
pub(crate) mod objects;
pub(crate) mod pairing;
pub(crate) mod pipeline;
mod remark;
pub(crate) mod syntax;

use std::{
    fmt,
    io::{self, BufRead},
    ops::ControlFlow,
};

use serde_json::Value as Json;
use sibcheck_checkers::{format::AnyHistory, history::Tombstones, raw_json::Raw};

pub use mapping::outcome_rules::OutcomeRule;
pub(crate) use mapping::outcome_rules::is_result_field;
pub use objects::described::DeclaredObject;
pub use remark::Remark;
pub use sibcheck_checkers::numbers::make_numbers_exact;
pub use syntax::encoding::{decode, open};
pub use syntax::plain::write_registers;
#[cfg(feature = "foreign-formats")]
pub use syntax::values::check_depth;

pub use mapping::roles::{FieldRole, OtherRoles, Role};
use mapping::{columns::Column, fields::Fields};
use mapping::{layout, records};
use pairing::paired;
use pipeline::ImportSettings;
use syntax::{edn, json, log_lines, table};

/// A format that can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Format {
    /// The format of this project: see [`sibcheck_checkers::format`].
    Sibcheck,
    /// EDN maps, one on each line or in a vector: Jepsen, Knossos, Porcupine's key-value tests.
    JepsenEdn,
    /// Lines of a Jepsen log or of its `history.txt`: Porcupine's tests of etcd.
    JepsenLog,
    /// Invocations and completions in JSON, one on each line or in an array.
    Plain,
    /// A record or a row for each operation, with its start and its end; or a row for each event.
    Records,
}

impl Format {
    /// The name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sibcheck => "sibcheck history",
            Self::JepsenEdn => "Jepsen EDN",
            Self::JepsenLog => "Jepsen log",
            Self::Plain => "plain JSON lines",
            Self::Records => "records of operations",
        }
    }

    /// Detects the format of a file from its first bytes; `None` if it is unknown.
    ///
    /// JSON objects in an array are events. So is a single object that has `type` or
    /// `sibcheck_events`, or is an operation of another tool's report. Any other object is left to
    /// the reader of this project's own format, which reports what is wrong with it.
    pub fn detect(beginning: &[u8]) -> Option<Self> {
        let text = beginning.trim_ascii_start();
        let then = |bytes: &[u8]| bytes.trim_ascii_start().first().copied();
        let is_log = || {
            let mut lines = text.split(|byte| *byte == b'\n');
            let log = lines.any(log_lines::is_event).then_some(Self::JepsenLog);
            log.or_else(|| {
                table::Table::find(text, &layout::Layout::default()).map(|_| Self::Records)
            })
        };
        match text.first()? {
            b'{' if matches!(then(&text[1..]), Some(b'"' | b'}') | None) => {
                Some(Self::of_object(text))
            }
            b'[' => {
                let first = text[1..].trim_ascii_start();
                let object = first.first() == Some(&b'{') && then(&first[1..]) == Some(b'"');
                // Keys may be strings in EDN too, but then no colon follows them.
                let json = object && Self::of_object(first) != Self::JepsenEdn;
                let edn = matches!(
                    first.first(),
                    None | Some(b'{' | b'[' | b'(' | b'#' | b';' | b']')
                );
                match (json, edn) {
                    (true, _) if Self::of_object(first) == Self::Records => Some(Self::Records),
                    (true, _) => Some(Self::Plain),
                    (false, true) => Some(Self::JepsenEdn),
                    (false, false) => is_log(),
                }
            }
            // A console log may begin with the command behind a prompt.
            b'#' if text.get(1).is_none_or(u8::is_ascii_whitespace) => is_log(),
            b'{' | b'(' | b';' | b'#' => Some(Self::JepsenEdn),
            _ => is_log(),
        }
    }

    /// The format of a text that begins with an object which may be JSON.
    fn of_object(text: &[u8]) -> Self {
        let line = text.split(|byte| *byte == b'\n').next().unwrap_or(text);
        let first = json::first_object(text).map(Raw);
        let holds = |word: &[u8]| line.windows(word.len()).any(|part| part == word);
        // Only the name of a field counts, not the same word as a value.
        let names = |word: &str| {
            if let Some(object) = first {
                return object.fields().any(|(name, _)| name == word);
            }
            let word = format!("\"{word}\"");
            let mut places = line.windows(word.len()).enumerate();
            places.any(|(at, part)| {
                let after = line[at + word.len()..].trim_ascii_start();
                part == word.as_bytes() && after.starts_with(b":")
            })
        };
        let mut fields = first.map(Fields::of);
        fields.iter_mut().for_each(records::settle_function);
        if names("sibcheck_history") {
            Self::Sibcheck
        } else if names("sibcheck_events") {
            Self::Plain
        } else if fields.as_ref().is_some_and(records::is_record) {
            Self::Records
        } else if fields.map_or(names("type"), |fields| fields.columns().has(Column::Type)) {
            Self::Plain
        } else if first.is_none() && holds(b":type") {
            Self::JepsenEdn
        } else {
            Self::Sibcheck
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// Turns the values of a file into events or records, as a jq filter does.
pub trait Filter {
    /// Gives each output to `take`, until that breaks. Inputs and outputs are JSON texts.
    ///
    /// # Errors
    ///
    /// When the filter fails on an input.
    fn run(
        &self,
        inputs: &mut dyn Iterator<Item = String>,
        take: &mut dyn FnMut(&str) -> ControlFlow<()>,
    ) -> Result<(), String>;
}

/// What the user knows about a file. What is not set is detected, or assumed and reported in a [`Remark`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Options {
    /// What it is a history of.
    pub object: Option<DeclaredObject>,
    /// Whether values are pairs of a key and a value.
    pub keyed: Option<bool>,
    /// Whether reads of siblings show tombstones.
    pub tombstones: Option<Tombstones>,
    /// What all registers held at first.
    pub initial: Option<Json>,
    /// Whether a read that returned null found out nothing, as in Knossos. Otherwise it found no value.
    pub null_is_unknown: bool,
    /// Whether a put with an empty `expected` requires that its key is absent.
    pub expects_absent: Option<bool>,
    /// Whether a context that a write returned names only that write.
    pub revisions: Option<bool>,
}

/// The result of an import.
#[derive(Debug, PartialEq)]
pub struct ImportedHistory<H = AnyHistory> {
    /// The format.
    pub format: Format,
    /// What could be read.
    pub history: H,
    /// Why reading stopped before the end, and where.
    pub error: Option<LineError>,
    /// What was assumed, and what could not be checked.
    pub remarks: Vec<Remark>,
}

impl<H> From<pipeline::ParsedFile<H>> for ImportedHistory<H> {
    fn from(file: pipeline::ParsedFile<H>) -> Self {
        Self {
            format: file.source.format,
            history: file.history,
            error: file.source.error,
            remarks: file.source.remarks,
        }
    }
}

/// A line that does not have the form required by its format.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}; {remedy}")]
pub struct LineError {
    /// The line, from 1.
    pub line: u64,
    /// What is wrong, and what was expected.
    pub problem: String,
    /// What to do.
    pub remedy: &'static str,
}

/// Why nothing could be read from a file.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// Reading the bytes failed.
    #[error("line {line}: reading failed: {source}")]
    Io {
        /// The line, from 1.
        line: u64,
        /// The cause.
        source: io::Error,
    },
    /// The first operation already has an error.
    #[error(transparent)]
    Line(#[from] LineError),
    /// An operation that no known object has, or not the one that the others are about. A verdict on the rest would be wrong.
    #[error(
        "line {line}: {function:?} is not an operation of a register, siblings, a set, a counter, a queue, a log, ids, echoes, transactions or a bank, or does not fit the other operations; so this is the history of another object and nothing was checked. Say what it means, as in --function put=NAME, get=NAME, cas=NAME, setnx=NAME (a put if absent), acquire=NAME, contains=NAME or generate=NAME (an id or a timestamp), or choose a --model, such as mutex, counter, set or stream; docs/reference/foreign-formats.md and docs/models/sequential.md list the functions"
    )]
    OtherObject {
        /// The line, from 1.
        line: u64,
        /// The function of the operation.
        function: String,
    },
    /// It is unclear whether values are pairs of a key and a value.
    #[error(
        "line {line}: other values look like pairs of a key and a value, and this operation has none, so it is not clear what to check; use --keyed yes or --keyed no"
    )]
    Unclear {
        /// The first line with evidence against keys.
        line: u64,
    },
    /// A file of a known kind that is not a history.
    #[error("this is {found}, not a history; {remedy}")]
    NoHistory {
        /// The kind of file.
        found: String,
        /// What to do.
        remedy: String,
    },
    /// The format is unknown.
    #[error(
        "line 1: no known format begins like this: {found}; expected a sibcheck history, Jepsen's EDN, log or history.txt, JSON with \"type\":\"invoke\", a table or JSON with the start and the end of each operation, or the text of Plume, AWDIT or dbcop"
    )]
    Unrecognised {
        /// The beginning of the file.
        found: String,
    },
}

/// Imports a file of a foreign format.
///
/// # Errors
///
/// When reading fails, the format is unknown, or not even the first operation can be read. When the
/// file is the history of an unknown object, or it is unclear whether values are pairs. An error in a
/// later line is part of the result.
pub fn import(
    reader: impl BufRead,
    origin: &str,
    options: &Options,
) -> Result<ImportedHistory, ImportError> {
    Ok(pipeline::read(open(reader)?, origin, options)?.into())
}

/// Imports a file for a [sequential model](sibcheck_checkers::sequential). Events keep their fields, and also have `f`, `process`,
/// `key` and `value` if the file has them under other names.
///
/// # Errors
///
/// When reading fails, the format is unknown, or not even the first operation can be read.
pub fn import_verbatim(
    reader: impl BufRead,
    options: &Options,
) -> Result<ImportedHistory<sibcheck_checkers::sequential::SequentialHistory>, ImportError> {
    let mut paired = paired::PairedFile::new(true, &[]);
    paired.add_text(open(reader)?)?;
    Ok(pipeline::keep_verbatim(paired, options)?.into())
}

/// The first form of an EDN text, such as Jepsen's `results.edn`, as JSON; `None` if there is none. Keywords become
/// strings with their colon.
pub fn edn_to_json(text: &str) -> Option<Json> {
    let mut json = String::new();
    let has_form = edn::Reader::new(text).next_form(&mut json).ok()?;
    has_form.then(|| Raw(&json).to_json())
}
