//! Splits any file into JSON values, one after the other, without regard to their meaning.
//!
//! | file | values |
//! | --- | --- |
//! | JSON | each top-level value |
//! | EDN | each top-level form; keywords are strings without their colon |
//! | a table | an object for each row, with typed cells; an empty cell is null |
//! | any other text | a string for each line that is not empty |

use std::{
    io::{self, BufRead, Read},
    ops::Range,
    sync::Arc,
};

use csv::{ByteRecord, ReaderBuilder, Terminator, Trim};
use serde::de::IgnoredAny;
use serde_json::Deserializer;
use sibcheck_checkers::{bounded, numbers::make_numbers_exact, raw_json::push_string};

use super::{
    edn,
    number_cells::NumberCells,
    table::{Table, json_of},
};
use crate::import::{
    Format, ImportError, LineError,
    mapping::{columns::Column, event::not_utf8},
};
use sibcheck_base::outside;

/// The fewest bytes that are read at once.
const CHUNK: usize = 1 << 18;
/// The deepest nesting of a JSON value.
const MAX_DEPTH: usize = 128;

/// A value as JSON text, and the line on which it begins.
#[derive(Clone, Debug, Default)]
pub(crate) struct LocatedValue {
    pub(crate) line: u64,
    pub(crate) json: String,
}

/// The values of a decoded text.
pub(crate) enum ValueReader<'r> {
    Text(ChunkReader<'r>),
    Rows(Box<Rows<'r>>),
}

impl<'r> ValueReader<'r> {
    pub(crate) fn new(mut reader: Box<dyn BufRead + 'r>) -> io::Result<Self> {
        let beginning = reader.fill_buf()?;
        let has_bracket = matches!(beginning.trim_ascii_start().first(), Some(b'{' | b'['));
        let first_values = Deserializer::from_slice(beginning)
            .into_iter::<IgnoredAny>()
            .take(2);
        let is_json = has_bracket
            && first_values
                .filter_map(Result::err)
                .all(|error| error.is_eof());
        let split = match Format::detect(beginning) {
            _ if is_json => split_json,
            Some(Format::JepsenEdn) if has_bracket || beginning.contains(&b'{') => edn::split,
            Some(Format::JepsenLog) => return Ok(Self::lines(reader)),
            Some(_) if has_bracket => split_json,
            _ if beginning.contains(&b'\r') && !beginning.contains(&b'\n') => {
                let problem =
                    r"the lines end in carriage returns only; convert them with tr '\r' '\n'";
                return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
            }
            _ => match Table::find_any(beginning) {
                Some(table) => return Ok(Self::Rows(Box::new(Rows::new(reader, table)?))),
                None => return Ok(Self::lines(reader)),
            },
        };
        Ok(Self::text(reader, split))
    }

    /// Sets how the cells of a table that have a fraction or an exponent are read.
    pub(crate) fn with_number_cells(mut self, cells: &Arc<NumberCells>) -> Self {
        if let Self::Rows(rows) = &mut self {
            rows.number_cells = Arc::clone(cells);
        }
        self
    }

    /// The lines of a text, whatever it looks like.
    pub(crate) fn lines(reader: Box<dyn BufRead + 'r>) -> Self {
        Self::text(Box::new(bounded::Lines::new(reader)), split_line)
    }

    fn text(reader: Box<dyn Read + 'r>, split: Split) -> Self {
        Self::Text(ChunkReader {
            reader,
            split,
            buffer: Vec::new(),
            at: 0,
            line: 1,
            is_last: false,
        })
    }

    /// The next value, unless the file has ended.
    pub(crate) fn next(&mut self) -> Result<Option<LocatedValue>, ImportError> {
        match self {
            Self::Text(text) => text.next(),
            Self::Rows(rows) => rows.next_from(0),
        }
    }

    /// The row or the object that begins in a later line, even within a list. The text before it is not parsed.
    pub(crate) fn object_in(&mut self, line: u64) -> Option<LocatedValue> {
        let value = match self {
            Self::Text(text) => text.skip_to_object(line).and_then(|()| text.next()),
            Self::Rows(rows) => rows.next_from(line),
        };
        value.ok()?
    }
}

/// Gives the first value of a text that begins at a line, and the bytes that it spans. `None` if it is not complete. The
/// flag says that nothing follows the text.
type Split = fn(&[u8], u64, bool) -> Result<Option<(String, Range<usize>)>, LineError>;

/// A text that is read in chunks.
pub(crate) struct ChunkReader<'r> {
    reader: Box<dyn Read + 'r>,
    split: Split,
    buffer: Vec<u8>,
    /// Where the rest begins in the buffer, and its line.
    at: usize,
    line: u64,
    is_last: bool,
}

impl ChunkReader<'_> {
    fn next(&mut self) -> Result<Option<LocatedValue>, ImportError> {
        // A value is looked for in a growing window, so that its cost does not depend on the rest of the buffer.
        let mut window = 512;
        loop {
            let rest = &self.buffer[self.at..];
            let is_last = self.is_last && rest.len() <= window;
            if let Some((json, span)) =
                (self.split)(&rest[..rest.len().min(window)], self.line, is_last)?
            {
                self.advance(span.start);
                let line = self.line;
                self.advance(span.len());
                return Ok(Some(LocatedValue { line, json }));
            } else if is_last {
                return Ok(None);
            }
            window *= 4;
            self.fill(window)?;
        }
    }

    fn skip_to_object(&mut self, line: u64) -> Result<(), ImportError> {
        loop {
            self.fill(1)?;
            let rest = &self.buffer[self.at..];
            let length = if self.line < line {
                memchr::memchr(b'\n', rest).map(|end| end + 1)
            } else {
                memchr::memchr(b'{', rest)
            };
            match length.unwrap_or(rest.len()) {
                0 => return Ok(()),
                length => self.advance(length),
            }
        }
    }

    fn advance(&mut self, bytes: usize) {
        self.line += memchr::memchr_iter(b'\n', &self.buffer[self.at..][..bytes]).count() as u64;
        self.at += bytes;
    }

    /// Reads until the rest has so many bytes, or the file has ended.
    fn fill(&mut self, bytes: usize) -> Result<(), ImportError> {
        let io = |source| ImportError::Io {
            line: self.line,
            source,
        };
        while self.buffer.len() - self.at < bytes && !self.is_last {
            self.buffer.drain(..std::mem::take(&mut self.at));
            bounded::check_whole(self.buffer.len()).map_err(io)?;
            let mut chunk = self.reader.by_ref().take(CHUNK as u64);
            self.is_last = chunk.read_to_end(&mut self.buffer).map_err(io)? < CHUNK;
        }
        Ok(())
    }
}

fn split_json(
    text: &[u8],
    line: u64,
    is_last: bool,
) -> Result<Option<(String, Range<usize>)>, LineError> {
    let line_error = |line, problem| LineError {
        line,
        problem,
        remedy: "correct the JSON, or record or copy the file again",
    };
    // A number at the end may go on.
    let is_of_number = |byte: &&u8| !is_last && (byte.is_ascii_digit() || b"+-.eE".contains(byte));
    let text = &text[..text.len() - text.iter().rev().take_while(is_of_number).count()];
    let mut values = Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    match values.next() {
        Some(Ok(_)) => {}
        Some(Err(error)) if is_last || !error.is_eof() => {
            return Err(line_error(
                line + error.line() as u64 - 1,
                outside::json_error_message(&error),
            ));
        }
        _ => return Ok(None),
    }
    let span = text.len() - text.trim_ascii_start().len()..values.byte_offset();
    let line = line + memchr::memchr_iter(b'\n', &text[..span.start]).count() as u64;
    let json = str::from_utf8(&text[span.clone()]).map_err(|_| not_utf8(line))?;
    check_depth(json.as_bytes()).map_err(|problem| line_error(line, problem))?;
    Ok(Some((json.to_owned(), span)))
}

/// Checks that a recursive parser can read a JSON text.
///
/// # Errors
///
/// When it is nested too deeply.
pub fn check_depth(json: &[u8]) -> Result<(), String> {
    if memchr::memchr2_iter(b'[', b'{', json)
        .nth(MAX_DEPTH)
        .is_some()
        && is_too_deep(json)
    {
        return Err(format!("expected values nested at most {MAX_DEPTH} deep"));
    }
    Ok(())
}

fn is_too_deep(json: &[u8]) -> bool {
    let mut bytes = json.iter();
    let mut depth = 0_usize;
    let mut is_quoted = false;
    while let Some(byte) = bytes.next().filter(|_| depth <= MAX_DEPTH) {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_quoted = !is_quoted,
            b'[' | b'{' if !is_quoted => depth += 1,
            b']' | b'}' if !is_quoted => depth = depth.saturating_sub(1),

            _ => {}
        }
    }
    depth > MAX_DEPTH
}

fn split_line(
    text: &[u8],
    line: u64,
    is_last: bool,
) -> Result<Option<(String, Range<usize>)>, LineError> {
    let mut start = 0;
    for (number, row) in (line..).zip(text.split_inclusive(|byte| *byte == b'\n')) {
        if !row.trim_ascii().is_empty() && (is_last || row.ends_with(b"\n")) {
            let row = str::from_utf8(row).map_err(|_| not_utf8(number))?;
            let mut json = String::new();
            push_string(&mut json, row.trim_end_matches(['\r', '\n']));
            return Ok(Some((json, start..start + row.len())));
        }
        start += row.len();
    }
    Ok(None)
}

/// The rows of a table.
pub(crate) struct Rows<'r> {
    reader: csv::Reader<Box<dyn Read + 'r>>,
    table: Table,
    names: ByteRecord,
    columns: Vec<Option<Column>>,
    number_cells: Arc<NumberCells>,
}

impl<'r> Rows<'r> {
    fn new(mut text: Box<dyn BufRead + 'r>, table: Table) -> io::Result<Self> {
        text.consume(table.start);
        // If every row ends in a line feed, the position after a row gives its line.
        let text: Box<dyn Read> = Box::new(bounded::Lines::new(text).chain(&b"\n"[..]));
        let mut reader = ReaderBuilder::new()
            .delimiter(table.separator)
            .terminator(Terminator::Any(b'\n'))
            .flexible(true)
            .trim(Trim::All)
            .from_reader(text);
        let names = reader.byte_headers()?.clone();
        // A filter may give another meaning to an alias such as `item`.
        let column = |name| match Column::named(&String::from_utf8_lossy(name))? {
            (column @ (Column::Key | Column::Context), 0) => Some(column),
            _ => None,
        };
        Ok(Self {
            reader,
            table,
            columns: names.iter().map(column).collect(),
            names,
            number_cells: Arc::default(),
        })
    }

    /// The next row that is not empty, from some line on.
    fn next_from(&mut self, first_line: u64) -> Result<Option<LocatedValue>, ImportError> {
        let mut row = ByteRecord::new();
        let mut line = 0;
        while line < first_line || row.iter().all(<[u8]>::is_empty) {
            let has_row = self.reader.read_byte_record(&mut row);
            line = self.table.line + self.reader.position().line() - 2;
            if !has_row.map_err(|error| ImportError::Io {
                line,
                source: error.into(),
            })? {
                return Ok(None);
            }
        }
        let text = |cell| str::from_utf8(cell).map_err(|_| not_utf8(line));
        let mut json = String::from("{");
        for ((name, column), cell) in self
            .names
            .iter()
            .zip(&self.columns)
            .zip(&row)
            .filter(|((name, _), _)| !name.is_empty())
        {
            json.extend((json.len() > 1).then_some(','));
            push_string(&mut json, text(name)?);
            let cell = if cell.is_empty() { "null" } else { text(cell)? };
            // Tools save a column of integers as fractions if it has an empty cell.
            let mut value = self
                .number_cells
                .value(cell, self.table.value_in(*column, cell));
            make_numbers_exact(&mut value);
            json.extend([":", &json_of(cell, &value)]);
        }
        json.push('}');
        Ok(Some(LocatedValue { line, json }))
    }
}
