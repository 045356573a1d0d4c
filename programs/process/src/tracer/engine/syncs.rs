//! Tracks the calls with which a program syncs files, for [`Storage`].
//!
//! A sync is recorded when the call begins, and the real one is skipped where possible: during a run power is
//! lost only in simulation. Writes to files that were opened for synchronous writes are recorded when the
//! call is done.

use std::fs::{self, File};

use super::{
    storage::Storage,
    x86_64::{self as calls, Registers, When},
};

/// The calls that matter to storage, apart from [`FILE_OPERATIONS`](calls::FILE_OPERATIONS).
pub(super) const SYNCS: [(u32, When); 7] = [
    (calls::SYNC, When::Always),
    (calls::SYNCFS, When::Always),
    (calls::SENDFILE, When::Always),
    (calls::SPLICE, When::Always),
    (calls::COPY_FILE_RANGE, When::Always),
    (calls::FALLOCATE, When::Always),
    (calls::IO_SUBMIT, When::Always),
];

const MS_SYNC: u64 = 4;
/// `RWF_DSYNC | RWF_SYNC`.
const SYNCED_WRITE: u64 = 2 | 4;
/// `O_DSYNC`, which `O_SYNC` includes. `O_DIRECT` alone does not flush the disk's own cache, and neither does
/// `sync_file_range`, so what they write may be lost.
const SYNCED_AT_EACH_WRITE: u32 = 0o10_000;

/// Records what a call syncs that a thread is about to make. Returns the file that it syncs only once it is done.
pub(super) fn see(storage: &mut Storage, thread: i32, registers: &Registers) -> Option<File> {
    let arguments = registers.arguments();
    let [first, second, third, .., last] = arguments;
    let written = match registers.call() {
        calls::FSYNC | calls::FDATASYNC => {
            let file = open(storage, thread, first)?;
            storage.sync(file);
            return None;
        }
        calls::SYNC | calls::SYNCFS => {
            storage.sync_all();
            return None;
        }
        calls::MSYNC => {
            if third & MS_SYNC != 0 {
                sync_mapped(storage, thread, first..first.saturating_add(second));
            }
            return None;
        }
        calls::IO_SUBMIT => {
            storage.lose_sight("io_submit, whose end is not seen".to_owned());
            return None;
        }
        calls::PWRITEV2 if last & SYNCED_WRITE != 0 => return open(storage, thread, first),
        calls::COPY_FILE_RANGE | calls::SPLICE => third,
        calls::SENDFILE | calls::FALLOCATE | calls::FTRUNCATE => first,
        call if calls::WRITES.contains(&call) => first,
        _ => return None,
    };
    if flags(thread, written) & SYNCED_AT_EACH_WRITE == 0 {
        return None;
    }
    open(storage, thread, written)
}

/// Whether a call does nothing but wait for a disk. It can be skipped: a killed program leaves its files as they are, synced
/// or not. A call with a wrong descriptor is left to the kernel.
pub(super) fn only_waits(thread: i32, registers: &Registers) -> bool {
    let [descriptor, ..] = registers.arguments();
    match registers.call() {
        calls::SYNC => true,
        calls::FSYNC | calls::FDATASYNC => path_of(thread, descriptor).is_some(),
        _ => false,
    }
}

/// The path under which the kernel shows a file or folder that a thread has open.
fn path_of(thread: i32, descriptor: u64) -> Option<String> {
    // Only the lower 32 bits of the argument count.
    let descriptor = u32::try_from(descriptor & u64::from(u32::MAX)).ok()?;
    let path = format!("/proc/{thread}/fd/{descriptor}");
    let kind = fs::metadata(&path).ok()?;
    (kind.is_file() || kind.is_dir()).then_some(path)
}

/// Opens a file or folder that a thread has open; `None` if the descriptor is neither. If it cannot be read,
/// the state of storage becomes unknown.
fn open(storage: &mut Storage, thread: i32, descriptor: u64) -> Option<File> {
    match File::open(path_of(thread, descriptor)?) {
        Ok(file) => Some(file),
        Err(error) => {
            storage.lose_sight(format!("a file that was synced: {error}"));
            None
        }
    }
}

/// The flags with which a file was opened.
fn flags(thread: i32, descriptor: u64) -> u32 {
    let descriptor = descriptor & u64::from(u32::MAX);
    let told = fs::read_to_string(format!("/proc/{thread}/fdinfo/{descriptor}"));
    let told = told.unwrap_or_default();
    let flags = told.lines().find_map(|line| line.strip_prefix("flags:"));
    let flags = flags.and_then(|flags| u32::from_str_radix(flags.trim(), 8).ok());
    flags.unwrap_or_default()
}

/// Records a sync of all files with shared mappings in this range of addresses.
fn sync_mapped(storage: &mut Storage, thread: i32, addresses: std::ops::Range<u64>) {
    let maps = fs::read_to_string(format!("/proc/{thread}/maps")).unwrap_or_default();
    for line in maps.lines() {
        let mut words = line.split_ascii_whitespace();
        let (Some(span), Some(permissions), Some(path)) =
            (words.next(), words.next(), words.nth(3))
        else {
            continue;
        };
        let hexadecimal = |number| u64::from_str_radix(number, 16).ok();
        let span = span
            .split_once('-')
            .and_then(|(begin, end)| Some(hexadecimal(begin)?..hexadecimal(end)?));
        let overlaps =
            span.is_some_and(|span| span.start < addresses.end && addresses.start < span.end);
        if !overlaps || !permissions.ends_with('s') || !path.starts_with('/') {
            continue;
        }
        // With more words after it or an escape in it, the path is ambiguous.
        match File::open(path) {
            Ok(file) if words.next().is_none() && !path.contains('\\') => storage.sync(file),
            _ => storage.lose_sight(format!("msync of a file without a plain path, {path}")),
        }
    }
}
