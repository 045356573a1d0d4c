//! Copies and compares files without reading their holes.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    ops::Range,
};

use rustix::fs::{SeekFrom as SparseSeek, seek};

/// The number of bytes that a disk writes atomically.
pub(crate) const SECTOR_BYTES: u64 = 512;

/// The number of bytes that are compared at a time.
const CHUNK_BYTES: u64 = 64 << 10;

/// Copies a whole file into an empty one, without its holes.
///
/// # Errors
///
/// When a file cannot be read or written.
pub fn copy(from: &mut File, to: &mut File) -> io::Result<()> {
    copy_from(from, to, 0)
}

/// Gives a file that ends at `start` the rest of another, without its holes.
pub(crate) fn copy_from(from: &File, to: &File, start: u64) -> io::Result<()> {
    let length = from.metadata()?.len();
    to.set_len(length.max(start))?;
    let mut offset = next_data(from, start, length);
    while offset < length {
        let end = match seek(from, SparseSeek::Hole(offset)) {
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
    Ok(left.metadata()?.len() == right.metadata()?.len()
        && differing_sectors(left, Some(right))?.is_none())
}

/// The first and the last sector of a file that differ from `other`, whose missing bytes count as zeros.
pub(crate) fn differing_sectors(
    file: &File,
    other: Option<&File>,
) -> io::Result<Option<(u64, u64)>> {
    let mut found = None;
    for_each_difference(file, other, 0..file.metadata()?.len(), |offset| {
        let sector = offset / SECTOR_BYTES;
        found.get_or_insert((sector, sector)).1 = sector;
    })?;
    Ok(found)
}

/// Visits the offsets of the bytes of a file that are not zero.
///
/// # Errors
///
/// When the file cannot be read.
pub fn for_each_nonzero(file: &File, visit: impl FnMut(u64)) -> io::Result<()> {
    for_each_difference(file, None, 0..file.metadata()?.len(), visit)
}

/// Visits the offsets within a range at which a file differs from `other`, whose missing bytes count as zeros.
pub(crate) fn for_each_difference(
    file: &File,
    other: Option<&File>,
    range: Range<u64>,
    mut visit: impl FnMut(u64),
) -> io::Result<()> {
    let (mut offset, length) = (range.start, range.end);
    loop {
        let in_other = other.map_or(length, |other| next_data(other, offset, length));
        offset = next_data(file, offset, length).min(in_other);
        if offset >= length {
            return Ok(());
        }
        let ours = read_range(file, offset, CHUNK_BYTES)?;
        let mut theirs = other.map_or(Ok(Vec::new()), |other| {
            read_range(other, offset, CHUNK_BYTES)
        })?;
        theirs.resize(ours.len(), 0);
        if ours != theirs {
            let pairs = (offset..length).zip(ours.iter().zip(&theirs));
            pairs
                .filter(|(_, (ours, theirs))| ours != theirs)
                .for_each(|(offset, _)| visit(offset));
        }
        offset += CHUNK_BYTES;
    }
}

/// Reads `length` bytes from an offset, or what the file has of them.
pub(crate) fn read_range(mut file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(usize::try_from(length).unwrap_or(0));
    file.seek(SeekFrom::Start(offset))?;
    file.take(length).read_to_end(&mut bytes)?;
    Ok(bytes)
}
