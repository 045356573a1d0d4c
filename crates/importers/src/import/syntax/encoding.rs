//! Decodes the bytes of a file to UTF-8: decompresses gzip, converts UTF-16, and removes byte-order
//! marks.

use std::io::{BufRead, BufReader, Cursor, Read};

#[cfg(feature = "foreign-formats")]
use flate2::bufread::MultiGzDecoder;
use serde::de::IgnoredAny;
use serde_json::Deserializer;
use sibcheck_base::files;
use sibcheck_checkers::bounded;

use super::wrapped::{self, IsOperation, OWN};
use crate::import::ImportError;

/// How much of a file is examined to detect its encoding and format.
const BEGINNING: u64 = 1 << 20;

/// How much text is decoded at once.
const BUFFER_BYTES: usize = 1 << 16;

/// The first bytes of gzip files.
const GZIP: &[u8] = b"\x1f\x8b";

/// The first bytes of compressed files, the name of the compression, and the command that
/// decompresses it. gzip is listed for files that were compressed twice.
const PACKED: [(&[u8], &str, &str); 5] = [
    (GZIP, "gzip", "gunzip -c"),
    (b"\x28\xb5\x2f\xfd", "zstd", "zstd -dc"),
    (b"\xfd7zXZ\0", "xz", "xz -dc"),
    (b"BZh", "bzip2", "bunzip2 -c"),
    (b"PK\x03\x04", "zip", "unzip -p"),
];

/// The text of a file as UTF-8, without a byte-order mark. UTF-16 is converted if it begins with a
/// byte-order mark, and gzip is decompressed while reading. The first [`BufRead::fill_buf`] returns
/// as much of the text as [`crate::import::Format::detect`] needs.
///
/// # Errors
///
/// When reading fails, or the file has another compression.
pub fn open<'r>(reader: impl BufRead + 'r) -> Result<Box<dyn BufRead + 'r>, ImportError> {
    open_with(reader, &|_| false)
}

/// The same as [`open`], which also finds a list of the operations that the user has described within an object.
pub(crate) fn open_with<'r>(
    reader: impl BufRead + 'r,
    is_described: IsOperation<'_>,
) -> Result<Box<dyn BufRead + 'r>, ImportError> {
    let io = |source| ImportError::Io { line: 1, source };
    let mut reader = decode(reader)?;
    let mut head = head(&mut reader)?;
    let tests: [IsOperation<'_>; 2] = [is_described, &wrapped::has_usual_names];
    if let Some(test) = tests
        .into_iter()
        .find(|test| wrapped::is_wrapped(&head, test))
    {
        bounded::read_whole(&mut reader, &mut head).map_err(io)?;
        head = wrapped::unwrap(&head, test)?;
    }
    if spans_lines(&head) {
        bounded::read_whole(&mut reader, &mut head).map_err(io)?;
        head = on_lines(&head);
    }
    Ok(Box::new(Cursor::new(head).chain(reader)))
}

/// The text of a file as UTF-8, with its values as they stand.
///
/// # Errors
///
/// As [`open`].
pub fn decode<'r>(mut reader: impl BufRead + 'r) -> Result<Box<dyn BufRead + 'r>, ImportError> {
    let head = head(&mut reader)?;
    #[cfg(feature = "foreign-formats")]
    if head.starts_with(GZIP) {
        // Several gzip members in a row form one file.
        let unpacked = MultiGzDecoder::new(Cursor::new(head).chain(reader));
        return text(unpacked);
    }
    text(Cursor::new(head).chain(reader))
}

fn head(reader: &mut impl Read) -> Result<Vec<u8>, ImportError> {
    let mut head = Vec::new();
    let beginning = reader.take(BEGINNING).read_to_end(&mut head);
    beginning.map_err(|source| ImportError::Io { line: 1, source })?;
    Ok(head)
}

/// Decodes what is not compressed. The first [`BufRead::fill_buf`] returns the whole beginning.
fn text<'r>(reader: impl Read + 'r) -> Result<Box<dyn BufRead + 'r>, ImportError> {
    let decoded = files::decoded(reader).map_err(|source| ImportError::Io { line: 1, source })?;
    let mut reader = BufReader::with_capacity(BUFFER_BYTES, decoded);
    let head = head(&mut reader)?;
    if let Some((_, name, unpack)) = PACKED.iter().find(|(magic, ..)| head.starts_with(magic)) {
        return Err(ImportError::NoHistory {
            found: format!("a {name} file"),
            remedy: format!("unpack it: {unpack} FILE | sibcheck verify -"),
        });
    }
    Ok(Box::new(Cursor::new(head).chain(reader)))
}

/// Whether a text begins with a JSON object that spans lines, as `jq .` and editors write it, or with an array of this
/// project's own lines, as `jq --slurp` makes it.
fn spans_lines(text: &[u8]) -> bool {
    let text = text.trim_ascii_start();
    if let Some(rest) = text.strip_prefix(b"[") {
        let first = rest.trim_ascii_start().strip_prefix(b"{");
        return first.is_some_and(|first| first.trim_ascii_start().starts_with(OWN));
    }
    let rest = text.strip_prefix(b"{").unwrap_or_default();
    let blank = rest.iter().take_while(|byte| byte.is_ascii_whitespace());
    let begins = rest.trim_ascii_start().starts_with(b"\"");
    begins && blank.copied().any(|byte| byte == b'\n')
}

/// The same JSON values, each on one line: that on which it began. What follows an error stays as it is.
fn on_lines(text: &[u8]) -> Vec<u8> {
    let mut lines = Vec::with_capacity(text.len());
    let mut rest = text;
    let in_array = text.trim_ascii_start().starts_with(b"[");
    let is_between =
        |byte: &u8| byte.is_ascii_whitespace() || in_array && matches!(byte, b'[' | b',' | b']');
    loop {
        let between = rest.iter().take_while(|byte| is_between(byte)).count();
        let (before, value) = rest.split_at(between);
        lines.extend(before.iter().map(|byte| match byte {
            b'[' | b',' | b']' => b' ',
            blank => *blank,
        }));
        let mut values = Deserializer::from_slice(value).into_iter::<IgnoredAny>();
        let Some(Ok(_)) = values.next() else {
            lines.extend_from_slice(value);
            return lines;
        };
        let (value, after) = value.split_at(values.byte_offset());
        // Strings of JSON hold no line feeds.
        let is_break = |byte: &u8| matches!(byte, b'\n' | b'\r');
        lines.extend(
            value
                .iter()
                .map(|byte| if is_break(byte) { b' ' } else { *byte }),
        );
        let breaks = memchr::memchr_iter(b'\n', value).count();
        let needs_one = usize::from(!after.is_empty() && !after.starts_with(b"\n") && breaks == 0);
        lines.extend(std::iter::repeat_n(b'\n', breaks + needs_one));
        rest = after;
    }
}

/// The first line that is not UTF-8. O(length).
pub(crate) fn foreign_line(text: &[u8]) -> Option<u64> {
    let valid = std::str::from_utf8(text).err()?.valid_up_to();
    Some(1 + memchr::memchr_iter(b'\n', &text[..valid]).count() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_span_lines_keep_their_places() {
        let text = b"{\n \"a\": [1,\n 2]\n}\n{\"b\":\"{\"}{\"c\":3}\n\n{";
        assert!(spans_lines(text));
        let lines = String::from_utf8(on_lines(text)).unwrap();
        let lines: Vec<_> = lines.split('\n').collect();
        assert_eq!(
            lines,
            [
                "{  \"a\": [1,  2] }",
                "",
                "",
                "",
                "{\"b\":\"{\"}",
                "{\"c\":3}",
                "",
                "{"
            ]
        );
        assert!(!spans_lines(b"{\"a\":1}\n{"));
        assert!(!spans_lines(b"{\n:a 1}"), "EDN");
    }
}
