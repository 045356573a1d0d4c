//! Which pages of a file a write changes.

use std::{fs::File, ops::Range};

use nix::libc;

use super::{
    super::{descriptors, memory::page_bytes},
    Call,
};

/// Where a call writes, as far as its entry shows that.
#[derive(Clone, Copy, Debug)]
pub(super) enum Destination {
    /// At this offset.
    Offset(u64),
    /// At the position of its descriptor.
    Position,
    /// At the end of the file.
    End,
    /// Anywhere.
    Unknown,
}

impl Destination {
    /// That of a call that writes to the descriptor with this number.
    pub(super) fn of(call: &Call, number: u32) -> Self {
        let offset = call.syscall.arguments[3];
        match call.name {
            "write" | "writev" | "sendfile" => Self::Position,
            "pwrite64" | "pwritev" => Self::at(offset, 0, call.tid, number),
            "pwritev2" if offset == u64::MAX => Self::Position,
            "pwritev2" => Self::at(offset, call.syscall.int(5).cast_signed(), call.tid, number),
            _ => Self::Unknown,
        }
    }

    /// That of a write with an offset and `RWF_` flags. Linux ignores the offset if the write appends.
    pub(super) fn at(offset: u64, flags: i32, tid: i32, number: u32) -> Self {
        if flags & libc::RWF_APPEND != 0 || descriptors::flags(tid, number) & libc::O_APPEND != 0 {
            Self::End
        } else {
            Self::Offset(offset)
        }
    }

    /// The whole pages that a finished write of `length` bytes has changed, in bytes. `None` stands for the whole file.
    pub(super) fn pages(
        self,
        length: u64,
        file: &File,
        tid: i32,
        number: u32,
    ) -> Option<Range<u64>> {
        let end = match self {
            Self::Offset(offset) => offset.checked_add(length)?,
            Self::Position => descriptors::position(tid, number)?,
            Self::End => file.metadata().ok()?.len(),
            Self::Unknown => return None,
        };
        let start = end.checked_sub(length)?;
        Some(start - start % page_bytes()..end.checked_next_multiple_of(page_bytes())?)
    }
}
