//! The files that a program has mapped into its memory, as `/proc` lists them.

use std::{
    ffi::OsString,
    fs::{self, File},
    ops::Range,
    os::unix::{ffi::OsStringExt, fs::MetadataExt},
    path::PathBuf,
};

use nix::libc;

use super::{
    super::{
        Tracer, descriptors,
        memory::page_bytes,
        storage::{Extent, Storage},
        thread::Threads,
    },
    Call, Decision, EntryAction,
};

/// Handles a shared `mmap`: its file may change without a syscall from now on. A later `mprotect` can make any mapping writable.
pub(super) fn mmap(tracer: &mut Tracer, call: &Call) -> Decision {
    stop_following(tracer, call.tid, call.syscall.int(4));
    Ok(EntryAction::Pass)
}

/// Makes every later sync copy the whole file that a thread has open.
pub(super) fn stop_following(tracer: &mut Tracer, tid: i32, number: u32) {
    if let Ok(file) = fs::metadata(descriptors::path(tid, number)) {
        tracer.with_storage(|storage| storage.never_follow(file.ino()));
    }
}

/// A part of a file with a shared mapping.
#[derive(Debug)]
pub(super) struct Mapping {
    /// The file's path. The kernel escapes line feeds in it, and marks it if it was removed.
    pub(super) path: PathBuf,
    inode: u64,
    range: Range<u64>,
    is_writable: bool,
}

impl Mapping {
    /// Those that a call of `msync` syncs.
    pub(super) fn of_msync(call: &Call) -> Vec<Self> {
        let [address, length, flags, ..] = call.syscall.arguments;
        if flags & libc::MS_SYNC as u64 == 0 {
            return Vec::new();
        }
        let end = address
            .saturating_add(length)
            .checked_next_multiple_of(page_bytes());
        Self::list(call.tid, &(address..end.unwrap_or(address)))
    }

    /// Whether any of these threads can write through a mapping to a file that the thread `tid` has open.
    pub(super) fn can_write(tid: i32, number: u32, threads: &Threads) -> bool {
        let path = fs::read_link(descriptors::path(tid, number)).unwrap_or_default();
        threads
            .keys()
            .flat_map(|thread| Self::list(*thread, &(0..u64::MAX)))
            .any(|mapping| mapping.is_writable && mapping.path == path)
    }

    /// The path by which we reach the file that a thread has mapped.
    pub(super) fn path_for_tracer(&self, tid: i32) -> PathBuf {
        let mut path = OsString::from(format!("/proc/{tid}/root"));
        path.push(&self.path);
        path.into()
    }

    /// Those in a range of a thread's addresses.
    fn list(tid: i32, addresses: &Range<u64>) -> Vec<Self> {
        let maps = fs::read(format!("/proc/{tid}/maps")).unwrap_or_default();
        let lines = maps.split(|byte| *byte == b'\n');
        lines
            .filter_map(|line| Self::parse(line, addresses))
            .collect()
    }

    fn parse(line: &[u8], addresses: &Range<u64>) -> Option<Self> {
        let mut fields = line.splitn(6, |byte| *byte == b' ');
        let mut next = || str::from_utf8(fields.next()?).ok();
        let (mapped, permissions, offset, _, inode) = (next()?, next()?, next()?, next()?, next()?);
        let path = fields.next()?.trim_ascii_start();
        let hexadecimal = |number| u64::from_str_radix(number, 16).ok();
        let (start, end) = mapped.split_once('-')?;
        let (start, end, offset) = (hexadecimal(start)?, hexadecimal(end)?, hexadecimal(offset)?);
        let in_file = |address: u64| address.clamp(start, end) - start + offset;
        let range = in_file(addresses.start)..in_file(addresses.end);
        if range.is_empty() || !permissions.ends_with('s') || !path.starts_with(b"/") {
            return None;
        }
        Some(Self {
            path: OsString::from_vec(path.to_vec()).into(),
            inode: inode.parse().ok()?,
            range,
            is_writable: permissions.contains('w'),
        })
    }

    /// Opens the mapped part of the file, unless that has no name any more.
    pub(super) fn open(self, storage: &mut Storage, tid: i32) -> Option<Extent> {
        let file = File::open(self.path_for_tracer(tid)).ok();
        Some(Extent {
            file: file.or_else(|| storage.open_inode(self.inode))?,
            range: Some(self.range),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_the_rest_of_its_line() {
        let parse = |line: &str| Mapping::parse(line.as_bytes(), &(0x2000..0x9000));
        let mapping =
            parse("1000-3000 rw-s 00004000 08:01 77      /n1/my  store (deleted)").unwrap();
        assert_eq!(mapping.path, PathBuf::from("/n1/my  store (deleted)"));
        assert_eq!((mapping.inode, mapping.range), (77, 0x5000..0x6000));
        assert!(parse("1000-3000 rw-p 00000000 08:01 77      /n1/private").is_none());
        assert!(parse("1000-2000 rw-s 00000000 08:01 77      /n1/elsewhere").is_none());
    }
}
