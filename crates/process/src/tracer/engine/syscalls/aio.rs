//! The kernel's asynchronous I/O, which is made to end within `io_submit`. Virtual time would otherwise jump while a disk works.
//!
//! The kernel defers two kinds of request on files: those with `O_DIRECT`, and syncs. So the file loses that flag, and a
//! sync becomes a write of no bytes.

use std::fs::File;

use nix::libc;

use super::{
    super::{
        Tracer, descriptors,
        memory::{BorrowedMemory, Memory, TimeValue},
        processor::Syscall,
        storage::Extent,
        thread::Waker,
        timeout::WaitKind,
    },
    Call, Decision, EntryAction,
    disk_errors::FileFault,
    files, mappings,
    waits::{Limit, WaitRequest},
    written::Destination,
};

/// The operations `IOCB_CMD_PWRITE` and `PWRITEV`, and `FSYNC` and `FDSYNC`.
const WRITES: [u16; 2] = [1, 8];
const SYNCS: [u16; 2] = [2, 3];

/// Offsets in `struct iocb`.
const FLAGS_OFFSET: u64 = 12;
const OPERATION_OFFSET: u64 = 16;
const DESCRIPTOR_OFFSET: u64 = 20;
const LENGTH_OFFSET: u64 = 32;
const POSITION_OFFSET: u64 = 40;

/// The kernel's default limit of requests in flight.
const MAX_REQUESTS: u64 = 1 << 16;

/// A `struct iocb` of the program.
struct ControlBlock {
    address: u64,
    flags: i32,
    operation: u16,
    descriptor: u32,
    /// The number of bytes and their offset in the file, for `IOCB_CMD_PWRITE`.
    length: u64,
    position: u64,
}

impl ControlBlock {
    /// Reads the block to which the pointer at this address leads.
    fn read(memory: Memory, pointer: u64) -> nix::Result<Self> {
        let address = u64::from_le_bytes(memory.read(pointer)?);
        Ok(Self {
            address,
            flags: i32::from_le_bytes(memory.read(address.saturating_add(FLAGS_OFFSET))?),
            operation: u16::from_le_bytes(memory.read(address + OPERATION_OFFSET)?),
            descriptor: u32::from_le_bytes(memory.read(address + DESCRIPTOR_OFFSET)?),
            length: u64::from_le_bytes(memory.read(address + LENGTH_OFFSET)?),
            position: u64::from_le_bytes(memory.read(address + POSITION_OFFSET)?),
        })
    }

    fn writes(&self) -> bool {
        WRITES.contains(&self.operation)
    }

    /// The part of its file that it has written or synced.
    fn extent(&self, file: File, tid: i32) -> Extent {
        let destination = if self.operation == WRITES[0] {
            Destination::at(self.position, self.flags, tid, self.descriptor)
        } else {
            Destination::Unknown
        };
        let range = destination.pages(self.length, &file, tid, self.descriptor);
        Extent { file, range }
    }

    fn syncs(&self, tid: i32) -> bool {
        SYNCS.contains(&self.operation)
            || self.writes()
                && (self.flags & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0
                    || files::is_synchronous(tid, self.descriptor))
    }
}

pub(super) fn submit(tracer: &mut Tracer, call: &Call) -> Decision {
    let [_, count, list, ..] = call.syscall.arguments;
    let read = |index| ControlBlock::read(call.memory, list + 8 * index).ok();
    let blocks: Vec<_> = (0..count.min(MAX_REQUESTS)).map_while(read).collect();
    for block in &blocks {
        if block.writes() {
            // The kernel may write at any later moment.
            mappings::stop_following(tracer, call.tid, block.descriptor);
        }
        let flags = descriptors::flags(call.tid, block.descriptor);
        if flags & libc::O_DIRECT != 0 {
            let buffered = (flags & !libc::O_DIRECT).cast_unsigned();
            let arguments = [
                block.descriptor.into(),
                libc::F_SETFL as u64,
                buffered.into(),
            ];
            return Ok(EntryAction::repeat_after(
                call,
                Syscall::new(libc::SYS_fcntl, arguments),
                None,
            ));
        }
    }
    let syncs = blocks.iter().any(|block| block.syncs(call.tid));
    let changes_files = syncs || blocks.iter().any(ControlBlock::writes);
    let times = tracer.rules.work_times;
    let longest = if syncs { times.sync } else { times.write };
    if changes_files && let Some(until) = tracer.begin_work(call.tid, longest, None) {
        return Ok(EntryAction::Hold(until));
    }
    if !tracer.run_queue.admit_output() {
        return Ok(EntryAction::Defer);
    }
    if changes_files && matches!(tracer.fault_at(call), Some(FileFault::Crash)) {
        return Ok(EntryAction::Crash);
    }
    let mut changes = Vec::new();
    for block in blocks
        .iter()
        .filter(|block| SYNCS.contains(&block.operation))
    {
        if descriptors::flags(call.tid, block.descriptor) & libc::O_ACCMODE == libc::O_RDONLY {
            tracer.leaks.calls.insert(call.name);
        } else {
            changes.extend(BorrowedMemory::at(
                call.memory,
                block.address + OPERATION_OFFSET,
                &WRITES[0].to_le_bytes(),
            ));
        }
    }
    Ok(EntryAction::inspect(call, move |tracer, call| {
        drop(changes);
        let submitted = blocks
            .iter()
            .take(usize::try_from(call.registers.result()).unwrap_or(0));
        tracer.with_storage(|storage| {
            for block in submitted {
                let syncs = block.syncs(call.tid);
                if (syncs || block.writes() && storage.has_unwritten_pages())
                    && let Some(file) = files::open(storage, call.tid, block.descriptor)
                {
                    storage.record_write(block.extent(file, call.tid), syncs);
                }
            }
        });
        Ok(None)
    }))
}

pub(super) fn get_events(tracer: &mut Tracer, call: &Call) -> Decision {
    let limit = Limit::after(call, TimeValue::timespec(call.syscall.arguments[4]));
    WaitRequest::new(call, 4, limit, WaitKind::Poll(None)).block(tracer, Waker::Unknown)
}
