//! Translates [EDN](https://github.com/edn-format/edn), in which Jepsen writes histories, to JSON text in one pass.
//!
//! Keywords and symbols become strings (a keyword keeps its colon). Lists, vectors and sets become arrays. Maps become
//! objects if all keys are keywords or strings, and arrays of pairs otherwise. Sets and pairs are sorted, so that equal ones
//! get equal JSON. Tags are dropped.
//!
//! Jepsen prints whatever Clojure has, such as exceptions and Java objects, and not all of that is EDN. So a token that
//! makes no sense is only a *flaw*, which matters if the field is used. Brackets and quotes must match everywhere.

use std::fmt::Write as _;

use serde_json::Number;
use sibcheck_checkers::{
    numbers::integer,
    raw_json::{Raw, needs_escape, push_string},
};

use crate::import::{
    ImportError, LineError,
    mapping::{
        batch::Batch,
        columns::{Column, Columns},
        event::{is_nemesis, malformed, not_utf8},
        fields::Fields,
    },
};

/// The deepest nesting that is accepted. With maps as pairs the JSON is nested twice as deeply, and `serde_json` accepts
/// at most 127 levels.
const DEEPEST: usize = 60;

/// The tag that marks a vector as a key and a value.
const TUPLE: &str = "#jepsen.independent/tuple";

const CUT_OFF: &str = "expected the end of this form; the file was cut off";

/// What is wrong, and at which byte.
#[derive(Debug)]
pub(crate) struct Error {
    at: usize,
    problem: String,
}

impl Error {
    /// The error, if `text` begins at this line.
    pub(crate) fn at_line(self, line: u64, text: &[u8]) -> LineError {
        LineError {
            line: line + memchr::memchr_iter(b'\n', &text[..self.at]).count() as u64,
            problem: self.problem,
            remedy: "correct the EDN, or record or copy the file again",
        }
    }
}

/// Scans maps. Tags, and brackets around the maps, are skipped.
pub(crate) fn scan(batch: &mut Batch, bytes: &[u8], is_last: bool) {
    let (text, is_foreign) = match str::from_utf8(bytes) {
        Ok(text) => (text, false),
        Err(error) => {
            let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
            (valid, is_last || error.error_len().is_some())
        }
    };
    let first_line = batch.line;
    let mut reader = Reader::new(text);
    let mut fields = batch.layout.fields();
    let mut end = 0;
    let error = loop {
        let (start, flaw) = match reader.next_event(&mut fields) {
            Ok(Some(event)) => event,
            other => break other.err(),
        };
        batch.advance(bytes, start);
        let is_results = || {
            fields
                .unknown()
                .iter()
                .any(|name| name.as_str() == "valid?")
        };
        if fields.get(Column::Type).is_none()
            && first_line == 1
            && batch.events.is_empty()
            && is_results()
        {
            batch.events.push(Err(ImportError::NoHistory {
                found: "a map with :valid?, the results of a test of Jepsen".to_owned(),
                remedy: "give the folder, or the history.edn in it".to_owned(),
            }));
        } else if bytes[start] != b'{' {
            batch.push_error(malformed(batch.line, "expected a map"));
        } else if let Some(mut flaw) = flaw
            && !is_nemesis(&fields, true)
        {
            flaw.at -= start;
            batch.push_error(flaw.at_line(batch.line, &bytes[start..]));
        } else {
            if reader.has_set && !is_nemesis(&fields, true) {
                batch.extras.first_set.get_or_insert(batch.line);
            }
            batch.push(batch.line, &mut fields);
        }
        end = reader.at;
    };
    batch.advance(bytes, end);
    batch.extras.tuples = reader.tuples;
    match error {
        Some(error) if error.problem != CUT_OFF || is_last && !is_foreign => {
            batch.push_error(error.at_line(first_line, bytes));
        }
        _ if is_foreign => {
            batch.advance(bytes, text.len());
            batch.push_error(not_utf8(batch.line));
        }
        None if bytes.ends_with(b"\n") => return batch.advance(bytes, bytes.len()),
        // A form, a tag or a comment goes on in the next piece.
        _ => return,
    }
    batch.is_broken = true;
}

/// The first form of a text as JSON, without the colons of keywords, and the bytes that it spans. `None` if it is not complete.
pub(crate) fn split(
    bytes: &[u8],
    line: u64,
    is_last: bool,
) -> Result<Option<(String, std::ops::Range<usize>)>, LineError> {
    let text = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    // The last character may be cut off.
    let is_foreign = bytes.len() - text.len() > if is_last { 0 } else { 3 };
    let is_last = is_last && !is_foreign;
    let mut reader = Reader {
        strips_colons: true,
        ..Reader::new(text)
    };
    let mut json = String::new();
    let start = reader.peek(0).map(|_| reader.at);
    match start.and_then(|start| Ok(reader.next_form(&mut json)?.then_some(start))) {
        Ok(Some(start)) if is_last || reader.at < text.len() => match reader.flaw {
            Some(flaw) if !json.contains("\"nemesis\"") => Err(flaw.at_line(line, bytes)),
            _ => Ok(Some((json, start..reader.at))),
        },
        Err(error) if is_last || error.problem != CUT_OFF => Err(error.at_line(line, bytes)),
        _ if is_foreign => Err(not_utf8(line + text.matches('\n').count() as u64)),
        _ => Ok(None),
    }
}

/// Reads one form after another.
pub(crate) struct Reader<'t> {
    text: &'t str,
    at: usize,
    /// Whether a tag marked a vector as a key and a value.
    pub(crate) tuples: bool,
    /// Whether the value of the latest event has a set of several elements.
    pub(crate) has_set: bool,
    /// The first flaw since this was last taken.
    pub(crate) flaw: Option<Error>,
    /// Where the items of the sets and maps that are open begin in the output.
    starts: Vec<usize>,
    /// Whether keywords lose their colon.
    strips_colons: bool,
}

/// Whether a byte ends a token.
const fn is_delimiter(byte: u8) -> bool {
    const TABLE: [bool; 256] = {
        let (mut table, mut byte) = ([false; 256], 0);
        while byte < 128 {
            table[byte as usize] = matches!(
                byte,
                0..=b' ' | b',' | b'"' | b';' | b'(' | b')' | b'[' | b']' | b'{' | b'}'
            );
            byte += 1;
        }
        table
    };
    TABLE[byte as usize]
}

impl<'t> Reader<'t> {
    pub(crate) const fn new(text: &'t str) -> Self {
        Self {
            text,
            at: 0,
            tuples: false,
            has_set: false,
            flaw: None,
            starts: Vec::new(),
            strips_colons: false,
        }
    }

    /// Appends the next form as JSON. Returns false at the end of the text.
    pub(crate) fn next_form(&mut self, out: &mut String) -> Result<bool, Error> {
        if self.peek(0)?.is_none() {
            return Ok(false);
        }
        self.form(out, 0).map(|()| true)
    }

    /// Whether the text ends with the last form, and one more character might have continued it.
    pub(crate) fn may_be_cut_off(&self) -> bool {
        self.at == self.text.len() && !self.text.bytes().next_back().is_none_or(is_delimiter)
    }

    /// Reads the fields of the next map, or skips another form. Returns where it began, and the first flaw in a field
    /// that is used.
    fn next_event(&mut self, fields: &mut Fields) -> Result<Option<(usize, Option<Error>)>, Error> {
        loop {
            match self.peek(0)? {
                None => return Ok(None),
                Some(b'[' | b']' | b'(' | b')') => self.at += 1,
                Some(b'#') if self.byte(1).is_none_or(|next| next.is_ascii_alphabetic()) => {
                    self.token();
                }
                Some(_) => break,
            }
        }
        let (start, mut flaw, mut other) = (self.at, None, String::new());
        fields.clear();
        let mut value_has_set = false;
        if self.byte(0) != Some(b'{') {
            return self.form(&mut other, 0).map(|()| Some((start, None)));
        }
        self.at += 1;
        while !self.closes(b'}', 1)? {
            let name = if self.byte(0) == Some(b':') {
                self.token()
            } else {
                other.clear();
                self.form(&mut other, 1)?;
                other.trim_matches('"')
            };
            if self.peek(1)? == Some(b'}') {
                return Err(self.error("expected a value for every key of a map"));
            }
            let column = fields.column_of(name);
            (self.flaw, self.has_set) = (None, false);
            if !fields.add_with(name, column, |out| self.form(out, 1))? {
                self.flaw = Some(self.error("expected each key of a map once"));
            }
            value_has_set |= self.has_set && matches!(column, Some((Column::Value, _)));
            if column
                .is_some_and(|(column, _)| column != Column::Error && !Columns::ASIDES.has(column))
            {
                flaw = flaw.or(self.flaw.take());
            }
        }
        self.has_set = value_has_set;
        Ok(Some((start, flaw)))
    }

    fn byte(&self, ahead: usize) -> Option<u8> {
        self.text.as_bytes().get(self.at + ahead).copied()
    }

    fn error(&self, problem: impl Into<String>) -> Error {
        Error {
            at: self.at.min(self.text.len()),
            problem: problem.into(),
        }
    }

    fn note_flaw(&mut self, problem: impl Into<String>) {
        self.flaw = self.flaw.take().or_else(|| Some(self.error(problem)));
    }

    /// Skips white space, commas, comments and discarded forms, and returns the next byte.
    #[expect(
        clippy::inline_always,
        reason = "it is called several times for each token"
    )]
    #[inline(always)]
    fn peek(&mut self, depth: usize) -> Result<Option<u8>, Error> {
        loop {
            match self.byte(0) {
                Some(..=b' ' | b',') => self.at += 1,
                Some(b';') => self.skip_to(b'\n'),
                Some(b'#') if self.byte(1) == Some(b'_') => self.discard(depth)?,
                next => return Ok(next),
            }
        }
    }

    #[cold]
    fn discard(&mut self, depth: usize) -> Result<(), Error> {
        self.at += 2;
        self.form(&mut String::new(), depth + 1)
    }

    fn skip_to(&mut self, byte: u8) {
        let rest = &self.text.as_bytes()[self.at..];
        self.at += memchr::memchr(byte, rest).unwrap_or(rest.len());
    }

    /// Skips the closing bracket if it comes next.
    #[inline]
    fn closes(&mut self, bracket: u8, depth: usize) -> Result<bool, Error> {
        let closes = self.peek(depth)? == Some(bracket);
        self.at += usize::from(closes);
        Ok(closes)
    }

    /// Takes the next byte, and those after it up to a delimiter.
    #[inline]
    fn token(&mut self) -> &'t str {
        let (start, rest) = (self.at, &self.text.as_bytes()[self.at + 1..]);
        self.at += 1 + rest
            .iter()
            .position(|byte| is_delimiter(*byte))
            .unwrap_or(rest.len());
        &self.text[start..self.at]
    }

    fn form(&mut self, out: &mut String, depth: usize) -> Result<(), Error> {
        if depth > DEEPEST {
            return Err(self.error(format!("expected forms nested at most {DEEPEST} deep")));
        }
        match (self.peek(depth)?, self.byte(1)) {
            (None, _) => return Err(self.error(CUT_OFF)),
            (Some(b'['), _) => self.items(out, b']', depth, false)?,
            (Some(b'('), _) => self.items(out, b')', depth, false)?,
            (Some(b'{'), _) => self.unordered(out, depth, true)?,
            (Some(b'"'), _) => self.string(out)?,
            (Some(close @ (b']' | b')' | b'}')), _) => {
                return Err(self.error(format!("expected a value, found {}", char::from(close))));
            }
            (Some(b'#'), Some(b'{')) => {
                self.at += 1;
                self.unordered(out, depth, false)?;
            }
            // Old versions of Clojure print objects as #<Class text>.
            (Some(b'#'), Some(b'<')) => {
                let start = self.at;
                self.skip_to(b'>');
                push_string(out, &self.text[start..self.at]);
                self.at = self.text.len().min(self.at + 1);
            }
            (Some(b'#'), next) if !matches!(next, Some(b'#' | b'\'')) => {
                self.tuples |= self.token() == TUPLE;
                self.form(out, depth + 1)?;
            }
            (Some(b'\\'), Some(_)) => {
                self.at += 1;
                let character = match self.token() {
                    "newline" => "\n",
                    "return" => "\r",
                    "space" => " ",
                    "tab" => "\t",
                    other => other,
                };
                push_string(out, character);
            }
            (Some(b'0'..=b'9'), _) | (Some(b'+' | b'-'), Some(b'0'..=b'9')) => self.number(out),
            _ => {
                let word = self.token();
                match word.as_bytes() {
                    b"nil" => out.push_str("null"),
                    b"true" | b"false" => out.push_str(word),
                    [b':', ..] if self.strips_colons => push_string(out, &word[1..]),
                    _ => push_string(out, word),
                }
            }
        }
        Ok(())
    }

    /// Writes the items up to a closing bracket as an array, and notes where each begins if `marks` is set.
    fn items(
        &mut self,
        out: &mut String,
        close: u8,
        depth: usize,
        marks: bool,
    ) -> Result<(), Error> {
        self.at += 1;
        out.push('[');
        while !self.closes(close, depth + 1)? {
            if marks {
                self.starts.push(out.len());
            }
            self.form(out, depth + 1)?;
            out.push(',');
        }
        close_list(out, ']');
        Ok(())
    }

    /// Writes a set or a map.
    fn unordered(&mut self, out: &mut String, depth: usize, is_map: bool) -> Result<(), Error> {
        let (start, outer) = (out.len(), self.starts.len());
        self.items(out, b'}', depth, true)?;
        self.starts.push(out.len());
        let array = out.split_off(start);
        let bounds = self.starts[outer..].windows(2);
        let items: Vec<&str> = bounds
            .map(|item| &array[item[0] - start..item[1] - start - 1])
            .collect();
        self.starts.truncate(outer);
        if is_map && items.len() % 2 == 1 {
            self.note_flaw("expected a value for every key of a map");
        }
        self.has_set |= !is_map && items.len() > 1;
        let mut entries: Vec<&[&str]> = items.chunks_exact(1 + usize::from(is_map)).collect();
        // This is the order of natural numbers.
        entries.sort_unstable_by_key(|entry| (entry[0].len(), entry[0]));
        if entries.windows(2).any(|pair| pair[0][0] == pair[1][0]) {
            self.note_flaw("expected each key of a map, and each element of a set, once");
        }
        let is_object = is_map && entries.iter().all(|entry| Raw(entry[0]).is_string());
        out.push(if is_object { '{' } else { '[' });
        for entry in entries {
            match *entry {
                [key, value] if is_object => out.extend([key, ":", value, ","]),
                [key, value] => out.extend(["[", key, ",", value, "],"]),
                _ => out.extend([entry[0], ","]),
            }
        }
        close_list(out, if is_object { '}' } else { ']' });
        Ok(())
    }

    fn string(&mut self, out: &mut String) -> Result<(), Error> {
        self.at += 1;
        out.push('"');
        loop {
            let rest = &self.text[self.at..];
            let plain = rest.bytes().position(needs_escape);
            let plain = plain.ok_or_else(|| self.error(CUT_OFF))?;
            out.push_str(&rest[..plain]);
            let length = match rest.as_bytes()[plain..] {
                [b'"', ..] => {
                    self.at += plain + 1;
                    out.push('"');
                    return Ok(());
                }
                [b'\\', b'"' | b'\\' | b'n' | b'r' | b't' | b'b' | b'f', ..] => 2,
                [b'\\', b'u', a, b, c, d, ..] if [a, b, c, d].iter().all(u8::is_ascii_hexdigit) => {
                    6
                }
                _ => 0,
            };
            out.push_str(&rest[plain..plain + length]);
            self.at += plain + length.max(1);
            if length == 0 {
                let byte = rest.as_bytes()[plain];
                let _ = write!(out, "\\u{byte:04x}");
                if byte == b'\\' {
                    self.note_flaw(
                        "expected one of the escapes \\n \\t \\r \\b \\f \\uXXXX \\\\ \\\"",
                    );
                }
            }
        }
    }

    fn number(&mut self, out: &mut String) {
        let rest = &self.text.as_bytes()[self.at..];
        let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let is_plain = digits == 1 || (2..19).contains(&digits) && rest[0] != b'0';
        if is_plain && rest.get(digits).is_some_and(|next| is_delimiter(*next)) {
            self.at += digits;
            return out.push_str(&self.text[self.at - digits..self.at]);
        }
        let token = self.token();
        if let Some(number) = unusual_number(token) {
            out.push_str(&number);
        } else {
            self.note_flaw(format!("expected a number, found {token:?}"));
            push_string(out, token);
        }
    }
}

/// Puts a closing bracket in place of the comma after the last item, if there is one.
fn close_list(out: &mut String, bracket: char) {
    out.truncate(out.len() - usize::from(out.as_bytes().last() == Some(&b',')));
    out.push(bracket);
}

/// The JSON of a number in any of Clojure's notations. What JSON would round becomes a string.
fn unusual_number(token: &str) -> Option<String> {
    let token = token.strip_prefix('+').unwrap_or(token);
    let unsigned = token.strip_prefix('-').unwrap_or(token);
    let sign = &token[..token.len() - unsigned.len()];
    let whole = unsigned.strip_suffix('N').unwrap_or(unsigned);
    let is_decimal =
        |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let in_radix = |digits: &str, radix| {
        let number = u128::from_str_radix(digits, radix).ok()?;
        Some(format!("{sign}{number}"))
    };
    let decimal = if let Some(digits) = whole.strip_prefix("0x").or(whole.strip_prefix("0X")) {
        in_radix(digits, 16)?
    } else if let Some((radix, digits)) = unsigned.split_once(['r', 'R']) {
        in_radix(
            digits,
            radix
                .parse()
                .ok()
                .filter(|radix| (2..=36).contains(radix))?,
        )?
    } else if is_decimal(whole) && whole.starts_with('0') {
        in_radix(whole, 8)?
    } else if is_decimal(whole) {
        format!("{sign}{whole}")
    } else if let Some(number) = token.parse().ok().and_then(Number::from_f64) {
        return Some(number.to_string());
    } else {
        let is_ratio = unsigned
            .split_once('/')
            .is_some_and(|(a, b)| is_decimal(a) && is_decimal(b));
        let is_exact = token
            .strip_suffix('M')
            .unwrap_or(token)
            .parse::<f64>()
            .is_ok();
        return (is_ratio || is_exact).then(|| format!("\"{token}\""));
    };
    Some(integer(&decimal).map_or_else(|| format!("\"{decimal}N\""), |number| number.to_string()))
}

#[cfg(test)]
mod tests;
