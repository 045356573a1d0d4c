//! Seeds what a program reads from `/dev/urandom` and `/dev/random`.
//!
//! The program opens the real device, so that `fstat`, `lseek`, `poll` and the lengths of reads are the kernel's. Its
//! process then gets a further seccomp filter for that descriptor, and the bytes of each read are replaced at the exit of
//! the syscall. Reads of other descriptors cost no stop. A filter cannot be removed, so each stop checks that the number
//! still refers to the device.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fs,
    os::unix::fs::{FileTypeExt, MetadataExt},
};

use nix::{errno::Errno, libc, unistd::Pid};

use super::{
    ExitFixup, Tracer, filter,
    memory::Memory,
    x86_64::{self as syscalls, Registers},
};

/// The longer path comes first: its length bounds how much is read.
const PATHS: [&str; 2] = ["/dev/urandom", "/dev/random"];

/// Their device numbers.
const DEVICES: [u64; 2] = [libc::makedev(1, 9), libc::makedev(1, 8)];

/// How many of the node's random bytes a new descriptor reserves. Saved plans depend on this number.
const RESERVED_BYTES: u64 = 256 << 10;

/// The descriptors of random devices in the processes of a node.
#[derive(Debug, Default)]
pub(super) struct RandomDevices {
    /// The processes and descriptors that have a filter.
    filtered: BTreeSet<(i32, u32)>,
    /// The unread part of the bytes that each descriptor has reserved.
    reserved: BTreeMap<u32, VecDeque<u8>>,
}

impl RandomDevices {
    /// Forgets the filters of a process that has exited.
    pub(super) fn remove_process(&mut self, process: i32) {
        self.filtered.retain(|(owner, _)| *owner != process);
    }
}

/// Returns the fixup for a syscall that is about to open, duplicate or read a random device.
pub(super) fn fixup_for(tid: i32, registers: &Registers) -> Option<ExitFixup> {
    let [first, second, ..] = registers.arguments();
    let is_device_path = |address| {
        let path = Memory(Pid::from_raw(tid)).read_c_string(address, PATHS[0].len() + 1);
        path.is_ok_and(|path| PATHS.iter().any(|device| device.as_bytes() == path))
    };
    let is_device = || {
        fs::metadata(format!("/proc/{tid}/fd/{first}"))
            .is_ok_and(|file| file.file_type().is_char_device() && DEVICES.contains(&file.rdev()))
    };
    let returns_device = match registers.syscall() {
        syscalls::OPEN => is_device_path(first),
        syscalls::OPENAT => is_device_path(second),
        syscalls::FCNTL => {
            matches!(
                i32::try_from(second),
                Ok(libc::F_DUPFD | libc::F_DUPFD_CLOEXEC)
            ) && is_device()
        }
        syscall if syscalls::DUPS.contains(&syscall) => is_device(),
        syscall
            if syscalls::READS.contains(&syscall) || syscalls::VECTOR_READS.contains(&syscall) =>
        {
            return is_device().then_some(ExitFixup::RandomRead);
        }
        _ => false,
    };
    returns_device.then_some(ExitFixup::RandomDescriptor)
}

impl Tracer {
    /// Traces the descriptor that a syscall has returned. Returns a signal that arrived meanwhile, or 0.
    pub(super) fn trace_random_descriptor(
        &mut self,
        process: i32,
        tid: i32,
        registers: &Registers,
    ) -> Result<i32, Errno> {
        let Ok(descriptor) = u32::try_from(registers.result()) else {
            return Ok(0);
        };
        let reserved = self.randomness.bytes(RESERVED_BYTES);
        self.random_devices
            .reserved
            .insert(descriptor, reserved.into());
        let mut signal = 0;
        if self.random_devices.filtered.insert((process, descriptor)) {
            let filter = filter::for_descriptor(descriptor);
            let address = registers.scratch(filter.size());
            filter.write(Memory(Pid::from_raw(tid)), address)?;
            let arguments = [
                libc::SECCOMP_SET_MODE_FILTER.into(),
                libc::SECCOMP_FILTER_FLAG_TSYNC,
                address,
                0,
                0,
                0,
            ];
            let result = self.inject(
                tid,
                registers.syscall_address(),
                (syscalls::SECCOMP, arguments),
                &mut signal,
            )?;
            if result != Some(0) {
                self.leaks.calls.insert("open of /dev/urandom");
            }
        }
        Ok(signal)
    }

    /// Replaces the bytes that a syscall has read from a random device.
    pub(super) fn replace_random_bytes(
        &mut self,
        registers: &Registers,
        memory: Memory,
    ) -> Result<(), Errno> {
        const IOVEC_BYTES: u64 = size_of::<libc::iovec>() as u64;
        let [descriptor, mut address, ..] = registers.arguments();
        let descriptor = u32::try_from(descriptor).unwrap_or(u32::MAX);
        let mut remaining = u64::try_from(registers.result()).unwrap_or(0);
        if syscalls::READS.contains(&registers.syscall()) {
            return self.fill_buffer(descriptor, memory, address, remaining);
        }
        while remaining > 0 {
            let [buffer, capacity] = memory.read_word_pair(address)?.map(i64::cast_unsigned);
            let length = capacity.min(remaining);
            self.fill_buffer(descriptor, memory, buffer, length)?;
            remaining -= length;
            address += IOVEC_BYTES;
        }
        Ok(())
    }

    /// Writes the next bytes of a descriptor to a buffer of the program.
    fn fill_buffer(
        &mut self,
        descriptor: u32,
        memory: Memory,
        mut address: u64,
        length: u64,
    ) -> Result<(), Errno> {
        let reserved = self.random_devices.reserved.entry(descriptor).or_default();
        let end = address + length;
        while address < end {
            if reserved.is_empty() {
                *reserved = self.randomness.bytes(RESERVED_BYTES).into();
            }
            let count = usize::try_from(end - address)
                .unwrap_or(usize::MAX)
                .min(reserved.len());
            memory.write(address, &reserved.make_contiguous()[..count])?;
            reserved.drain(..count);
            address += count as u64;
        }
        Ok(())
    }
}
