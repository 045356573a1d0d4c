//! Makes a write take only its first bytes.

use std::fs;

use nix::libc;

use super::{
    super::{
        descriptors,
        memory::{BorrowedMemory, page_bytes},
        processor::Syscall,
    },
    Call,
};

/// The size of a `struct iovec`, and the offset of its length.
const VECTOR_BYTES: u64 = 16;
const LENGTH_OFFSET: u64 = 8;

/// A write that is executed in place of a longer one.
#[derive(Debug)]
pub(super) struct ShortWrite {
    pub(super) syscall: Syscall,
    /// The number of bytes that it writes.
    pub(super) length: u64,
    /// The length of its last buffer in the program's memory, which is restored when this is dropped.
    _last_length: Option<BorrowedMemory>,
}

impl ShortWrite {
    /// A write of the first half of a call's first buffer.
    pub(super) fn half_of(call: &Call) -> Option<Self> {
        let write =
            WriteCall::of(call).filter(|write| !matches!(write.source, DataSource::File(_)))?;
        write.cut(call, write.lengths.first()? / 2)
    }

    /// The part of a write that fits on a disk which it fills, if any does.
    ///
    /// Linux runs out of room at the end of a page. A test's files are too short for most appends to cross one, so these are
    /// cut in their middle. An overwrite keeps to the pages, since programs rely on that for their headers.
    pub(super) fn filling_disk(call: &Call) -> Option<Self> {
        let write = WriteCall::of(call)?;
        let file_length = file_length(call, write.descriptor)?;
        let start = write.offset.unwrap_or(file_length);
        let end = write
            .lengths
            .iter()
            .try_fold(start, |end, length| end.checked_add(*length))?;
        let cut = if end > file_length {
            start.max(file_length).midpoint(end)
        } else {
            (start + 1).next_multiple_of(page_bytes())
        };
        write.cut(call, cut - start)
    }
}

/// Where a call has the bytes that it writes.
enum DataSource {
    Buffer,
    Vectors,
    /// In another file. The argument at this position limits their number.
    File(usize),
}

/// A write that can be short.
struct WriteCall {
    descriptor: u32,
    /// Where it begins; `None` if it appends.
    offset: Option<u64>,
    source: DataSource,
    /// The length of each of its buffers.
    lengths: Vec<u64>,
}

impl WriteCall {
    fn of(call: &Call) -> Option<Self> {
        let arguments = call.syscall.arguments;
        let (source, lengths) = match call.name {
            "write" | "pwrite64" => (DataSource::Buffer, vec![arguments[2]]),
            "writev" | "pwritev" | "pwritev2" => (DataSource::Vectors, vector_lengths(call)?),
            "sendfile" => (
                DataSource::File(3),
                vec![unread(call, 1)?.min(arguments[3])],
            ),
            "copy_file_range" => (
                DataSource::File(4),
                vec![unread(call, 0)?.min(arguments[4])],
            ),
            _ => return None,
        };
        let is_copy = call.name == "copy_file_range";
        let descriptor = call.syscall.int(if is_copy { 2 } else { 0 });
        let flags = descriptors::flags(call.tid, descriptor);
        // Such a write would have to be aligned.
        if flags & libc::O_DIRECT != 0 {
            return None;
        }
        let offset = match call.name {
            _ if flags & libc::O_APPEND != 0 => None,
            "pwritev2" if call.syscall.int(5).cast_signed() & libc::RWF_APPEND != 0 => None,
            "pwrite64" | "pwritev" | "pwritev2" if arguments[3] != u64::MAX => Some(arguments[3]),
            "copy_file_range" => Some(offset_of(call, 2)?),
            _ => Some(descriptors::position(call.tid, descriptor)?),
        };
        Some(Self {
            descriptor,
            offset,
            source,
            lengths,
        })
    }

    /// A write of its first `length` bytes, unless these are none or all.
    fn cut(&self, call: &Call, length: u64) -> Option<ShortWrite> {
        let total = self.lengths.iter().copied().fold(0, u64::saturating_add);
        if length == 0 || length >= total {
            return None;
        }
        let mut last_length = None;
        let syscall = match self.source {
            DataSource::Buffer => call.syscall.with_argument(2, length),
            DataSource::File(position) => call.syscall.with_argument(position, length),
            DataSource::Vectors => {
                let mut last = 0;
                let mut rest = length;
                for whole in &self.lengths {
                    if rest <= *whole {
                        break;
                    }
                    rest -= whole;
                    last += 1;
                }
                let address = call.syscall.arguments[1] + last * VECTOR_BYTES + LENGTH_OFFSET;
                last_length =
                    Some(BorrowedMemory::at(call.memory, address, &rest.to_le_bytes()).ok()?);
                call.syscall.with_argument(2, last + 1)
            }
        };
        Some(ShortWrite {
            syscall,
            length,
            _last_length: last_length,
        })
    }
}

/// The lengths of the buffers of a call such as `writev`.
fn vector_lengths(call: &Call) -> Option<Vec<u64>> {
    let [_, vectors, count, ..] = call.syscall.arguments;
    if count > libc::UIO_MAXIOV as u64 {
        return None;
    }
    let length = |index| {
        let address = vectors.checked_add(index * VECTOR_BYTES + LENGTH_OFFSET)?;
        call.memory.read(address).ok().map(u64::from_le_bytes)
    };
    (0..count).map(length).collect()
}

/// The offset for the descriptor in this argument: that to which the next argument points, or else its position.
fn offset_of(call: &Call, argument: usize) -> Option<u64> {
    match call.syscall.arguments[argument + 1] {
        0 => descriptors::position(call.tid, call.syscall.int(argument)),
        pointer => call.memory.read(pointer).ok().map(u64::from_le_bytes),
    }
}

/// How many bytes a copy can read from the descriptor in this argument.
fn unread(call: &Call, argument: usize) -> Option<u64> {
    file_length(call, call.syscall.int(argument))?.checked_sub(offset_of(call, argument)?)
}

fn file_length(call: &Call, descriptor: u32) -> Option<u64> {
    let file = fs::metadata(descriptors::path(call.tid, descriptor)).ok()?;
    Some(file.len())
}
