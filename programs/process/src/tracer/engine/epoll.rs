//! Fetches the events of a program's epoll instance on its behalf, so that its waiter need not enter the kernel.

use std::{fs, os::fd::OwnedFd, sync::Arc};

use rustix::{
    buffer::spare_capacity,
    event::{Timespec, epoll},
    process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open},
};

use super::{
    memory::Memory,
    x86_64::{Syscall, failure},
};

/// A wait for more events than this is left to the kernel.
pub(super) const MAX_EVENTS: u32 = 1 << 16;

/// Our duplicate of an epoll instance. A thread that waits for it has a clone.
#[derive(Clone, Debug)]
pub(super) struct Epoll(Arc<OwnedFd>);

impl Epoll {
    /// `None` for another kind of descriptor, and where `pidfd_getfd` is refused.
    pub(super) fn duplicate(process: i32, number: u32) -> Option<Self> {
        fs::read_link(format!("/proc/{process}/fd/{number}"))
            .ok()
            .filter(|target| target == "anon_inode:[eventpoll]")?;
        let pidfd = pidfd_open(Pid::from_raw(process)?, PidfdFlags::empty()).ok()?;
        let duplicate = pidfd_getfd(pidfd, number.cast_signed(), PidfdGetfdFlags::empty()).ok()?;
        Some(Self(Arc::new(duplicate)))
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
            bytes.extend(data.u64().to_le_bytes());
        }
        Some(
            memory
                .write(call.arguments[1], &bytes)
                .map_or_else(failure, |()| count),
        )
    }
}
