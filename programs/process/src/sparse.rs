//! Copies and compares files without reading their holes.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    ops::Range,
    os::unix::fs::FileExt,
};

use rustix::fs::{SeekFrom as SparseSeek, seek};

/// Copies a whole file into an empty one, without its holes.
///
/// # Errors
///
/// When a file cannot be read or written.
pub fn copy(from: &mut File, to: &mut File) -> io::Result<()> {
    let length = from.metadata()?.len();
    to.set_len(length)?;
    let mut offset = next_data(from, 0, length);
    while offset < length {
        let end = match seek(&*from, SparseSeek::Hole(offset)) {
            Ok(end) => end.min(length),
            Err(_) => length,
        };
        copy_bytes(from, to, &(offset..end))?;
        offset = next_data(from, end, length);
    }
    Ok(())
}

/// Copies a range of a file to the same place in another.
pub(crate) fn copy_bytes(mut from: &File, mut to: &File, range: &Range<u64>) -> io::Result<()> {
    from.seek(SeekFrom::Start(range.start))?;
    to.seek(SeekFrom::Start(range.start))?;
    io::copy(&mut from.take(range.end - range.start), &mut to).map(drop)
}

/// Returns the offset of the first data at or after `offset` in a file of this length; the length if only a hole
/// follows.
fn next_data(file: &File, offset: u64, length: u64) -> u64 {
    match seek(file, SparseSeek::Data(offset)) {
        Ok(start) => start.min(length),
        Err(rustix::io::Errno::NXIO) => length,
        // The file system does not report holes.
        Err(_) => offset,
    }
}

/// Whether two files have the same content. Ranges that are holes in both are not read.
///
/// # Errors
///
/// When a file cannot be read.
pub fn have_same_content(left: &File, right: &File) -> io::Result<bool> {
    const CHUNK_BYTES: usize = 64 << 10;
    let length = left.metadata()?.len();
    if length != right.metadata()?.len() {
        return Ok(false);
    }
    let (mut left_chunk, mut right_chunk) = (vec![0; CHUNK_BYTES], vec![0; CHUNK_BYTES]);
    let mut offset = 0;
    loop {
        offset = next_data(left, offset, length).min(next_data(right, offset, length));
        if offset >= length {
            return Ok(true);
        }
        let remaining = usize::try_from(length - offset).unwrap_or(CHUNK_BYTES);
        let (left_chunk, right_chunk) = (
            &mut left_chunk[..remaining.min(CHUNK_BYTES)],
            &mut right_chunk[..remaining.min(CHUNK_BYTES)],
        );
        left.read_exact_at(left_chunk, offset)?;
        right.read_exact_at(right_chunk, offset)?;
        if left_chunk != right_chunk {
            return Ok(false);
        }
        offset += left_chunk.len() as u64;
    }
}
