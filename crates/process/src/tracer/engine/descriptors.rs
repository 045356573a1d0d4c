//! What a program's file descriptors refer to.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::Read,
    ops::RangeInclusive,
    os::fd::OwnedFd,
    sync::OnceLock,
};

use nix::libc;
use rustix::{
    fs::{FileType, stat},
    io::retry_on_intr,
    process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open},
};

use super::epoll::Epoll;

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
        let Ok(file) = retry_on_intr(|| stat(path(tid, number))) else {
            return Self::Unknown;
        };
        match FileType::from_raw_mode(file.st_mode) {
            FileType::RegularFile => Self::File,
            FileType::Directory => Self::Folder,
            FileType::Fifo => Self::Pipe(file.st_ino),
            FileType::Socket => Self::Socket(file.st_ino),
            FileType::CharacterDevice if RANDOM_DEVICES.contains(&file.st_rdev) => {
                Self::RandomDevice
            }
            _ => Self::Other,
        }
    }

    pub(super) const fn is_on_disk(self) -> bool {
        matches!(self, Self::File | Self::Folder)
    }
}

/// What is remembered of a descriptor.
#[derive(Debug)]
struct DescriptorInfo {
    descriptor: Descriptor,
    /// Whether it has `O_NONBLOCK`, once that was asked.
    is_non_blocking: Option<bool>,
    epoll: OnceLock<Option<Epoll>>,
}

/// The open descriptors that were looked up, by process and number. It is valid only while all calls that close or change
/// a descriptor are traced.
#[derive(Debug, Default)]
pub(super) struct Descriptors {
    entries: BTreeMap<(i32, u32), DescriptorInfo>,
    /// The program has a `signalfd`, whose events only its own threads can fetch.
    pub(super) has_signalfd: bool,
}

impl Descriptors {
    /// What a descriptor of a thread in this process refers to.
    pub(super) fn get(&mut self, process: i32, tid: i32, number: u32) -> Descriptor {
        if let Some(entry) = self.entries.get(&(process, number)) {
            return entry.descriptor;
        }
        let descriptor = Descriptor::of(tid, number);
        if descriptor != Descriptor::Unknown {
            self.entries.insert(
                (process, number),
                DescriptorInfo {
                    descriptor,
                    is_non_blocking: None,
                    epoll: OnceLock::new(),
                },
            );
        }
        descriptor
    }

    /// Whether a descriptor that was looked up has `O_NONBLOCK`.
    pub(super) fn query_non_blocking(&mut self, process: i32, tid: i32, number: u32) -> bool {
        let read_flag = || flags(tid, number) & libc::O_NONBLOCK != 0;
        self.entries
            .get_mut(&(process, number))
            .is_some_and(|entry| *entry.is_non_blocking.get_or_insert_with(read_flag))
    }

    /// The epoll instance of a descriptor that was looked up. A thread counts as its waiter while it has the result.
    pub(super) fn epoll(&self, process: i32, number: u32) -> Option<Epoll> {
        let entry = self
            .entries
            .get(&(process, number))
            .filter(|_| !self.has_signalfd)?;
        entry
            .epoll
            .get_or_init(|| Epoll::new(duplicate(process, number)?))
            .clone()
    }

    /// If a descriptor is an epoll instance that has a waiter, leaves its waits to the kernel from now on, and returns true.
    pub(super) fn give_up_epoll_in_use(&mut self, process: i32, number: u32) -> bool {
        let epoll = self
            .entries
            .get_mut(&(process, number))
            .and_then(|entry| entry.epoll.get_mut());
        epoll
            .and_then(|epoll| epoll.take_if(|epoll| epoll.has_waiter()))
            .is_some()
    }

    /// Forgets descriptors that are being closed.
    pub(super) fn forget(&mut self, process: i32, numbers: RangeInclusive<u32>) {
        let keys = (process, *numbers.start())..=(process, *numbers.end());
        self.entries.extract_if(keys, |_, _| true).for_each(drop);
    }

    /// Forgets the flags of an open file, which its duplicates in all processes share.
    pub(super) fn forget_flags(&mut self, descriptor: Descriptor) {
        for entry in self
            .entries
            .values_mut()
            .filter(|entry| entry.descriptor == descriptor)
        {
            entry.is_non_blocking = None;
        }
    }
}

/// The path by which we open a thread's descriptor.
pub(super) fn path(tid: i32, number: u32) -> String {
    format!("/proc/{tid}/fd/{number}")
}

/// The descriptors that a thread has open, in ascending order.
pub(super) fn numbers(tid: i32) -> BTreeSet<u32> {
    let entries = fs::read_dir(format!("/proc/{tid}/fd"))
        .into_iter()
        .flatten();
    entries
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
        .collect()
}

/// Our own duplicate of a descriptor of a process; `None` where `pidfd_getfd` is refused.
pub(super) fn duplicate(process: i32, number: u32) -> Option<OwnedFd> {
    let pidfd = pidfd_open(Pid::from_raw(process)?, PidfdFlags::empty()).ok()?;
    pidfd_getfd(pidfd, number.cast_signed(), PidfdGetfdFlags::empty()).ok()
}

/// Returns the flags of an open file, or 0.
pub(super) fn flags(tid: i32, number: u32) -> i32 {
    let flags = field(tid, number, "flags:", 8);
    flags
        .and_then(|flags| flags.try_into().ok())
        .unwrap_or_default()
}

/// The offset at which an open file is written next.
pub(super) fn position(tid: i32, number: u32) -> Option<u64> {
    field(tid, number, "pos:", 10)
}

/// The number in one of the first two lines that `/proc` has on a descriptor.
fn field(tid: i32, number: u32, name: &str, radix: u32) -> Option<u64> {
    let mut start = [0; 64];
    let length = fs::File::open(format!("/proc/{tid}/fdinfo/{number}"))
        .and_then(|mut file| file.read(&mut start));
    let fdinfo = String::from_utf8_lossy(&start[..length.unwrap_or(0)]);
    let value = fdinfo.lines().find_map(|line| line.strip_prefix(name))?;
    u64::from_str_radix(value.trim(), radix).ok()
}
