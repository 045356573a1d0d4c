//! Reads input with size limits: a file may be an endless device, or decompress to far more than
//! anybody wrote.
//!
//! Most input is read line by line, with a limit on the length of a line. Input that is not split
//! into lines is held in memory as a whole, with a limit on its size. Both limits are far above any
//! real recording, and the error message names them.

use std::io::{self, BufRead, ErrorKind, Read};

/// The longest line, in bytes.
pub(crate) const MAX_LINE_BYTES: u64 = 256 << 20;

/// The largest file that is held in memory as a whole, in bytes.
pub(crate) const MAX_FILE_BYTES: u64 = 1 << 30;

/// Appends the next line to `text`, with its line feed. Returns its length, or 0 at the end of the
/// input. O(its length).
///
/// # Errors
///
/// When reading fails or the line is too long.
pub(crate) fn read_line(reader: &mut impl BufRead, text: &mut Vec<u8>) -> io::Result<usize> {
    let read = reader.take(MAX_LINE_BYTES + 1).read_until(b'\n', text)?;
    check_line(read)?;
    Ok(read)
}

fn check_line(bytes: usize) -> io::Result<()> {
    if bytes as u64 > MAX_LINE_BYTES {
        return Err(too_long(&format!(
            "a line is longer than {MAX_LINE_BYTES} bytes, which is the limit: end lines with line feeds"
        )));
    }
    Ok(())
}

/// A reader that fails within a line that is too long.
#[derive(Debug)]
pub struct Lines<R> {
    reader: R,
    /// The length of the current line so far.
    length: usize,
}

impl<R> Lines<R> {
    /// Limits the lines of a reader.
    pub const fn new(reader: R) -> Self {
        Self { reader, length: 0 }
    }
}

impl<R: Read> Read for Lines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.reader.read(buffer)?;
        self.length = memchr::memrchr(b'\n', &buffer[..count])
            .map_or(self.length + count, |end| count - end - 1);
        check_line(self.length).map(|()| count)
    }
}

/// Appends the rest of the input to `text`. O(its length).
///
/// # Errors
///
/// When reading fails or `text` gets too long.
pub fn read_whole(reader: &mut impl Read, text: &mut Vec<u8>) -> io::Result<()> {
    reader.take(MAX_FILE_BYTES + 1).read_to_end(text)?;
    check_whole(text.len())
}

/// Checks the size of what is held in memory as a whole.
///
/// # Errors
///
/// When it is too long.
pub fn check_whole(bytes: usize) -> io::Result<()> {
    if bytes as u64 > MAX_FILE_BYTES {
        return Err(too_long(&format!(
            "a file that is loaded at once is limited to {MAX_FILE_BYTES} bytes: split it by key, or write it as plain JSON lines, which are read one by one"
        )));
    }
    Ok(())
}

fn too_long(what: &str) -> io::Error {
    io::Error::new(ErrorKind::FileTooLarge, what)
}

#[cfg(test)]
mod tests {
    use std::io::{BufReader, repeat};

    use super::*;

    #[test]
    fn a_line_without_an_end_is_refused() {
        let error = io::copy(&mut Lines::new(repeat(b'x')), &mut io::sink()).unwrap_err();
        assert!(error.to_string().contains(&MAX_LINE_BYTES.to_string()));
    }

    #[test]
    fn what_has_no_end_is_an_error_that_names_the_bound() {
        let mut endless = BufReader::new(repeat(b'x'));
        let error = read_line(&mut endless, &mut Vec::new()).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::FileTooLarge);
        assert!(error.to_string().contains("268435456 bytes"), "{error}");
        let mut lines = &b"one\ntwo"[..];
        let mut text = Vec::new();
        assert_eq!(read_line(&mut lines, &mut text).unwrap(), 4);
        assert_eq!(read_line(&mut lines, &mut text).unwrap(), 3);
        assert_eq!(read_line(&mut lines, &mut text).unwrap(), 0);
        assert_eq!(text, b"one\ntwo");
        let mut whole = b"a".to_vec();
        read_whole(&mut &b"bc"[..], &mut whole).unwrap();
        assert_eq!(whole, b"abc");
    }
}
