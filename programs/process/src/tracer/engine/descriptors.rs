//! What a program's file descriptors refer to.

use std::{
    fs,
    os::unix::fs::{FileTypeExt, MetadataExt},
};

use nix::libc;

/// The device numbers of `/dev/urandom` and `/dev/random`.
const RANDOM_DEVICES: [u64; 2] = [libc::makedev(1, 9), libc::makedev(1, 8)];

/// What a descriptor refers to. Pipes and sockets are identified by their inode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Descriptor {
    File,
    Folder,
    RandomDevice,
    Pipe(u64),
    Socket(u64),
    /// Something else, such as an `eventfd`.
    Other,
    /// It is not open, or not visible.
    Unknown,
}

impl Descriptor {
    /// Asks the kernel. It takes a thread, since `/proc` lists no descriptors for a process whose main thread has exited.
    pub(super) fn of(tid: i32, number: u32) -> Self {
        let Ok(file) = fs::metadata(path(tid, number)) else {
            return Self::Unknown;
        };
        match file.file_type() {
            kind if kind.is_file() => Self::File,
            kind if kind.is_dir() => Self::Folder,
            kind if kind.is_fifo() => Self::Pipe(file.ino()),
            kind if kind.is_socket() => Self::Socket(file.ino()),
            kind if kind.is_char_device() && RANDOM_DEVICES.contains(&file.rdev()) => {
                Self::RandomDevice
            }
            _ => Self::Other,
        }
    }

    pub(super) const fn is_on_disk(self) -> bool {
        matches!(self, Self::File | Self::Folder)
    }
}

/// The path by which we open a thread's descriptor.
pub(super) fn path(tid: i32, number: u32) -> String {
    format!("/proc/{tid}/fd/{number}")
}

/// Returns the flags of an open file, or 0.
pub(super) fn flags(tid: i32, number: u32) -> i32 {
    let fdinfo = fs::read_to_string(format!("/proc/{tid}/fdinfo/{number}")).unwrap_or_default();
    let flags = fdinfo.lines().find_map(|line| line.strip_prefix("flags:"));
    flags
        .and_then(|flags| i32::from_str_radix(flags.trim(), 8).ok())
        .unwrap_or_default()
}
