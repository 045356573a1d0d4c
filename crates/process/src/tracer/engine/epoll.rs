//! Fetches the events of a program's epoll instance on its behalf, so that its waiter need not enter the kernel.

use std::{
    fs,
    os::fd::{AsRawFd, OwnedFd},
    sync::Arc,
};

use rustix::{
    buffer::spare_capacity,
    event::{Timespec, epoll},
};

use super::{
    memory::Memory,
    processor::{Syscall, failure},
};

/// A wait for more events than this is left to the kernel.
pub(super) const MAX_EVENTS: u32 = 1 << 16;

/// The size of an event's flags and data.
const PACKED_EVENT_BYTES: usize = 12;

/// Our duplicate of an epoll instance. A thread that waits for it has a clone.
#[derive(Clone, Debug)]
pub(super) struct Epoll(Arc<OwnedFd>);

impl Epoll {
    /// `None` for another kind of descriptor.
    pub(super) fn new(duplicate: OwnedFd) -> Option<Self> {
        let target = fs::read_link(format!("/proc/self/fd/{}", duplicate.as_raw_fd())).ok()?;
        (target.as_os_str() == "anon_inode:[eventpoll]").then(|| Self(Arc::new(duplicate)))
    }

    pub(super) fn has_waiter(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    /// Completes a call of `epoll_wait` if there are events, and returns its result.
    pub(super) fn complete(&self, call: Syscall, memory: Memory) -> Option<i64> {
        let mut events = Vec::with_capacity(call.int(2) as usize);
        let count = epoll::wait(
            &self.0,
            spare_capacity(&mut events),
            Some(&Timespec::default()),
        )
        .ok()?;
        let count = i64::try_from(count).ok().filter(|count| *count > 0)?;
        let mut bytes = Vec::with_capacity(size_of_val(&*events));
        for epoll::Event { flags, data } in events {
            bytes.extend(flags.bits().to_le_bytes());
            // Some processors align the data.
            bytes.resize(
                bytes.len() + size_of::<epoll::Event>() - PACKED_EVENT_BYTES,
                0,
            );
            bytes.extend(data.u64().to_le_bytes());
        }
        Some(
            memory
                .write(call.arguments[1], &bytes)
                .map_or_else(failure, |()| count),
        )
    }
}
