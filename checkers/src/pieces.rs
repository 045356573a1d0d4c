//! Reads text in pieces of whole lines, and parses them on all cores.
//!
//! The pieces do not depend on the number of cores, and their results are joined in their order. So neither does what
//! comes of them.

use std::io::{self, BufRead, Read as _};

use crate::{bounded, parallel};

/// The size of a piece in bytes, without the rest of its last line. What is parsed from it should still be cached when it
/// is joined.
const PIECE: usize = 1 << 18;

/// The fewest bytes that are parsed together. Threads wait for the last piece of each batch.
const BATCH: usize = 8 * PIECE;

/// Some whole lines.
pub struct Piece {
    /// Its bytes.
    pub text: Vec<u8>,
    /// The number of lines before it.
    pub line: u64,
    /// Whether nothing follows it.
    pub is_last: bool,
    /// Why reading ended behind it, if it failed, and on which line.
    pub failure: Option<(u64, io::Error)>,
}

impl Piece {
    /// The lines with their numbers and their line feeds.
    pub(crate) fn lines(&self) -> impl Iterator<Item = (u64, &[u8])> {
        let mut rest = self.text.as_slice();
        let lines = std::iter::from_fn(move || {
            let end = memchr::memchr(b'\n', rest).map_or(rest.len(), |end| end + 1);
            let (line, after) = rest.split_at(end);
            rest = after;
            (!line.is_empty()).then_some(line)
        });
        (self.line + 1..).zip(lines)
    }
}

/// The pieces of a text.
pub struct Pieces<R> {
    reader: R,
    /// The number of lines so far.
    pub(crate) line: u64,
    /// Whether a piece may end within a line that is very long. Otherwise lines have a limit.
    pub splits_long_lines: bool,
    is_over: bool,
}

impl<R: BufRead> Pieces<R> {
    /// The rest of a text of which some lines were read.
    pub fn after(line: u64, reader: R) -> Self {
        Self {
            reader,
            line,
            splits_long_lines: false,
            is_over: false,
        }
    }

    fn next(&mut self) -> Option<Piece> {
        if self.is_over {
            return None;
        }
        let mut text = Vec::with_capacity(PIECE + (PIECE >> 4));
        let line = self.line;
        let read = self
            .reader
            .by_ref()
            .take(PIECE as u64)
            .read_to_end(&mut text);
        let whole = read.and_then(|read| {
            self.is_over = read < PIECE;
            if self.is_over || text.ends_with(b"\n") {
                return Ok(());
            }
            if self.splits_long_lines {
                self.reader
                    .by_ref()
                    .take(BATCH as u64)
                    .read_until(b'\n', &mut text)?;
            } else {
                bounded::read_line(&mut self.reader, &mut text)?;
            }
            Ok(())
        });
        if whole.is_err() {
            self.is_over = true;
            let whole = memchr::memrchr(b'\n', &text).map_or(0, |end| end + 1);
            text.truncate(whole);
        }
        self.line += memchr::memchr_iter(b'\n', &text).count() as u64;
        self.line += u64::from(self.is_over && !text.is_empty() && !text.ends_with(b"\n"));
        let failure = whole.err().map(|error| (self.line + 1, error));
        Some(Piece {
            text,
            line,
            is_last: self.is_over,
            failure,
        })
    }

    /// The next pieces, at least one for each thread.
    fn batch(&mut self) -> Vec<Piece> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while (batch.len() < parallel::threads() || bytes < BATCH)
            && let Some(piece) = self.next()
        {
            bytes += piece.text.len();
            batch.push(piece);
        }
        batch
    }

    /// Gives each piece to `parse`, several at a time, and then to `join` with what came of it, one after the other.
    ///
    /// # Errors
    ///
    /// The first of `join`, after which nothing is joined.
    pub fn parse<T: Send, E>(
        &mut self,
        parse: impl Fn(&Piece) -> T + Sync,
        mut join: impl FnMut(Piece, T) -> Result<(), E>,
    ) -> Result<(), E> {
        let parse = &parse;
        let mut next = self.next().into_iter().collect::<Vec<_>>();
        if self.is_over {
            // Other threads would only cost time.
            return next.into_iter().try_for_each(|piece| {
                let parsed = parse(&piece);
                join(piece, parsed)
            });
        }
        let mut parsed = Vec::new();
        while !next.is_empty() || !parsed.is_empty() {
            let mut joined = Ok(());
            let parsing = std::mem::take(&mut next);
            let mut join_and_read = || {
                joined = parsed
                    .drain(..)
                    .try_for_each(|(result, piece)| join(piece, result));
                if joined.is_ok() {
                    next = self.batch();
                }
            };
            parsed =
                parallel::map_beside(parsing, |piece| (parse(&piece), piece), &mut join_and_read);
            joined?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    /// The lines before each piece and the number of its bytes, and how reading ended.
    fn pieces(reader: impl BufRead) -> (Vec<(u64, usize)>, Option<String>, u64) {
        let mut found = Vec::new();
        let mut failure = None;
        let mut pieces = Pieces::after(1, reader);
        let joined: Result<(), ()> = pieces.parse(
            |piece| piece.text.len(),
            |piece, bytes| {
                found.push((piece.line, bytes));
                failure = piece
                    .failure
                    .map(|(line, error)| format!("{line}: {error}"));
                Ok(())
            },
        );
        assert_eq!(joined, Ok(()));
        (found, failure, pieces.line)
    }

    #[test]
    fn pieces_are_whole_lines_in_their_order() {
        let line = [&[b'x'; 999][..], b"\n"].concat();
        let text = line.repeat(10_000);
        let (found, failure, lines) = pieces(&text[..]);
        assert!(found.len() > 3 && failure.is_none());
        let mut before = 1;
        for (line, bytes) in found {
            assert_eq!((line, bytes % 1000), (before, 0));
            before += bytes as u64 / 1000;
        }
        assert_eq!((before, lines), (10_001, 10_001));
        assert_eq!(pieces(&b"a\n\nb"[..]), (vec![(1, 4)], None, 4));
        assert_eq!(pieces(&b""[..]), (vec![(1, 0)], None, 1));
    }

    #[test]
    fn what_was_read_before_a_failure_is_there() {
        struct Fails;
        impl io::Read for Fails {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::Error::other("no disk"))
            }
        }
        let text = b"one\ntwo\nthr".chain(BufReader::new(Fails));
        assert_eq!(
            pieces(text),
            (vec![(1, 8)], Some("4: no disk".to_owned()), 3)
        );
    }
}
