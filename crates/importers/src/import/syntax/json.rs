//! Scans JSON objects: one on each line, in an array, or one after another.

use serde::de::IgnoredAny;
use serde_json::Deserializer;
use sibcheck_checkers::{numbers::long_integer, raw_json::Raw};

use crate::import::{
    LineError,
    mapping::{
        batch::{Batch, Syntax},
        event::{malformed, not_utf8},
        fields::Fields,
    },
};
use sibcheck_base::outside;

/// The syntax of a file that begins like this. The first value decides.
pub(crate) fn syntax(beginning: &[u8]) -> Syntax {
    let beginning = beginning.trim_ascii_start();
    let spans_lines = end(beginning).is_some_and(|end| {
        // Some programs end lines with a carriage return only.
        let ends = (beginning.get(end), beginning.get(end + 1));
        ends.0 == Some(&b'\r') && ends.1 != Some(&b'\n') || beginning[..end].contains(&b'\n')
    });
    if spans_lines || beginning.starts_with(b"[") {
        Syntax::Json
    } else {
        Syntax::JsonLines
    }
}

/// Scans a line. Lines that were cut out of an array end with its commas.
pub(crate) fn scan_line(batch: &mut Batch, line: &[u8], fields: &mut Fields) {
    let ([object @ .., b','] | object) = line.trim_ascii();
    if !object.is_empty() {
        scan_object(batch, object, fields);
    }
}

/// Scans objects wherever their lines end. Brackets and commas between them are skipped.
pub(crate) fn scan(batch: &mut Batch, text: &[u8], is_last: bool) {
    let mut fields = batch.layout.fields();
    while !batch.is_broken {
        batch.advance(text, batch.consumed + between(&text[batch.consumed..]));
        let rest = &text[batch.consumed..];
        let mut values = Deserializer::from_slice(rest).into_iter::<IgnoredAny>();
        let length = match values.next() {
            None => return,
            Some(Ok(_)) => values.byte_offset(),
            // A number that is cut off is invalid, too.
            Some(Err(error)) if !is_last && (error.is_eof() || !rest.contains(&b'}')) => return,
            Some(Err(_)) => {
                batch.is_broken = true;
                rest.len()
            }
        };
        scan_object(batch, &rest[..length], &mut fields);
        batch.advance(text, batch.consumed + length);
    }
}

/// The length of the white space, brackets and commas before the next object.
pub(crate) fn between(text: &[u8]) -> usize {
    let is_between = |byte: &&u8| byte.is_ascii_whitespace() || b"[],".contains(byte);
    text.iter().take_while(is_between).count()
}

fn scan_object(batch: &mut Batch, object: &[u8], fields: &mut Fields) {
    let line = batch.line;
    let Ok(object) = str::from_utf8(object) else {
        return batch.push_error(not_utf8(line));
    };
    if let Err(error) = fields.read_json(object) {
        let line = line + (error.line() as u64).saturating_sub(1);
        return batch.push_error(malformed(line, outside::json_error_message(&error)));
    }
    let in_value = |value: Raw<'_>| long_integer(value.0.as_bytes());
    let long = long_integer(object.as_bytes()).and_then(|_| fields.values().find_map(in_value));
    if let Some((problem, remedy)) = long {
        batch.push_error(LineError {
            line,
            problem,
            remedy,
        });
    }
    batch.push(line, fields);
}

/// The end of the value that a text begins with; `None` if there is none.
pub(crate) fn end(text: &[u8]) -> Option<usize> {
    let mut values = Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    Some(values.byte_offset())
}

/// The text of the object that a text begins with.
pub(crate) fn first_object(text: &[u8]) -> Option<&str> {
    let object = str::from_utf8(&text[..end(text)?]).ok()?;
    object.starts_with('{').then_some(object)
}
