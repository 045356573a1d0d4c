//! Seeds what a program gets from `getrandom`, `/dev/urandom` and `/dev/random`.
//!
//! The program opens the real device, so that `fstat`, `lseek`, `poll` and the lengths of reads are the kernel's. Its
//! process then gets a further seccomp filter for that descriptor, and the bytes of each read are replaced at the exit of
//! the syscall. Reads of other descriptors cost no stop. A filter cannot be removed, so each stop checks that the number
//! still refers to the device.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use nix::libc;

use super::{
    super::{Tracer, descriptors::Descriptor},
    Call, Decision, EntryAction, descriptor_filter,
};

/// How many of the node's random bytes a new descriptor reserves. Saved plans depend on this number.
const RESERVED_BYTES: u64 = 256 << 10;

/// The descriptors of random devices in the processes of a node.
#[derive(Debug, Default)]
pub(in super::super) struct RandomDevices {
    /// The processes and descriptors that have a filter.
    filtered: BTreeSet<(i32, u32)>,
    /// The unread part of the bytes that each descriptor has reserved.
    reserved: BTreeMap<u32, VecDeque<u8>>,
}

impl RandomDevices {
    /// Forgets the filters of a process that has exited.
    pub(in super::super) fn remove_process(&mut self, process: i32) {
        self.filtered.retain(|(owner, _)| *owner != process);
    }
}

pub(super) fn getrandom(tracer: &mut Tracer, call: &Call) -> Decision {
    let [buffer, length, ..] = call.syscall.arguments;
    let bytes = tracer.randomness.bytes(length);
    let count = i64::try_from(bytes.len()).unwrap_or(0);
    Ok(call.memory.write(buffer, &bytes).map(|()| count).into())
}

pub(super) fn dup(tracer: &mut Tracer, call: &Call) -> Decision {
    match tracer.descriptor(call) {
        Descriptor::RandomDevice => new_descriptor(call),
        _ => Ok(EntryAction::Pass),
    }
}

/// A call that returns a descriptor of a random device.
pub(super) fn new_descriptor(call: &Call) -> Decision {
    Ok(EntryAction::inspect(call, |tracer, call| {
        let Ok(descriptor) = u32::try_from(call.registers.result()) else {
            return Ok(None);
        };
        let reserved = tracer.randomness.bytes(RESERVED_BYTES);
        tracer
            .random_devices
            .reserved
            .insert(descriptor, reserved.into());
        if !stop_at_reads(tracer, call, descriptor)? {
            tracer.leaks.calls.insert("open of /dev/urandom");
        }
        Ok(None)
    }))
}

/// Makes the reads of a descriptor stop in the process of a thread that is at the exit of a call. Returns false if that has failed.
pub(super) fn stop_at_reads(
    tracer: &mut Tracer,
    call: &Call,
    descriptor: u32,
) -> nix::Result<bool> {
    let filtered = &mut tracer.random_devices.filtered;
    Ok(!filtered.insert((call.process, descriptor))
        || tracer.add_filter(call, &descriptor_filter(descriptor))?)
}

/// A read into one buffer.
pub(super) fn read(tracer: &mut Tracer, call: &Call) -> Decision {
    if tracer.descriptor(call) != Descriptor::RandomDevice {
        return Ok(EntryAction::Pass);
    }
    Ok(EntryAction::inspect(call, |tracer, call| {
        let length = u64::try_from(call.registers.result()).unwrap_or(0);
        fill_buffer(tracer, call, call.syscall.arguments[1], length)?;
        Ok(None)
    }))
}

/// A read into several buffers.
pub(super) fn readv(tracer: &mut Tracer, call: &Call) -> Decision {
    if tracer.descriptor(call) != Descriptor::RandomDevice {
        return Ok(EntryAction::Pass);
    }
    Ok(EntryAction::inspect(call, |tracer, call| {
        let mut iovec = call.syscall.arguments[1];
        let mut remaining = u64::try_from(call.registers.result()).unwrap_or(0);
        while remaining > 0 {
            let [buffer, capacity] = call.memory.read_word_pair(iovec)?.map(i64::cast_unsigned);
            let length = capacity.min(remaining);
            fill_buffer(tracer, call, buffer, length)?;
            remaining -= length;
            iovec += size_of::<libc::iovec>() as u64;
        }
        Ok(None)
    }))
}

/// Writes the next bytes of the call's descriptor to a buffer of the program.
fn fill_buffer(tracer: &mut Tracer, call: &Call, mut address: u64, length: u64) -> nix::Result<()> {
    let reserved = tracer
        .random_devices
        .reserved
        .entry(call.syscall.int(0))
        .or_default();
    let end = address + length;
    while address < end {
        if reserved.is_empty() {
            *reserved = tracer.randomness.bytes(RESERVED_BYTES).into();
        }
        let count = usize::try_from(end - address)
            .unwrap_or(usize::MAX)
            .min(reserved.len());
        call.memory
            .write(address, &reserved.make_contiguous()[..count])?;
        reserved.drain(..count);
        address += count as u64;
    }
    Ok(())
}
