//! Resumes traced threads with any signal and in any mode, and sends signals as POSIX timers do.
//!
//! The safe wrappers of ptrace support only signals with names, so they cannot pass on the real-time
//! signals that thread libraries use. They also lack `PTRACE_LISTEN` and signals that carry a timer's
//! data. This crate adds that, register sets, time slices, socket statistics, an alarm, shared memory and an allocator, and holds
//! all the `unsafe` code of this repository.
#![cfg(target_os = "linux")]
//!
//! This crate is internal: users depend on `sibcheck`.

mod alarm;
mod allocator;
mod shared;

use std::{
    io,
    os::fd::{AsRawFd, BorrowedFd},
    time::Duration,
};

pub use alarm::Alarm;
pub use allocator::ExitingAllocator;
pub use shared::SharedWords;

/// How a stopped thread is resumed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resume {
    /// Run until something stops it.
    Run,
    /// Run until something stops it, or until it enters or leaves a system call.
    ToSyscall,
    /// Do not run: it stays stopped with its process (`SIGSTOP`), and reports when that stop ends.
    Listen,
}

/// Resumes a stopped thread that the calling thread traces, and delivers `signal` to it unless that is 0.
///
/// # Errors
///
/// `ESRCH` when the thread is gone, not stopped, or not traced by the calling thread; `EIO` for an
/// invalid signal number.
pub fn resume(thread: i32, how: Resume, signal: i32) -> io::Result<()> {
    let request = match how {
        Resume::Run => libc::PTRACE_CONT,
        Resume::ToSyscall => libc::PTRACE_SYSCALL,
        Resume::Listen => libc::PTRACE_LISTEN,
    };
    let nowhere = std::ptr::null_mut::<libc::c_void>();
    let data = libc::c_long::from(signal);
    // SAFETY: for these three requests the kernel ignores the address and treats the data as a number,
    // never as a pointer (ptrace(2)), so no memory of this process is read or written. For any thread
    // that the caller does not trace, the kernel returns an error.
    let result = unsafe { libc::ptrace(request, thread, nowhere, data) };
    check(result)
}

/// Reads a register set of a stopped thread as far as it fits, and returns the number of bytes.
///
/// # Errors
///
/// `ESRCH` as for [`resume`]; `EINVAL` if the thread has no such set, or the buffer ends within a register.
pub fn read_registers(thread: i32, set: u32, buffer: &mut [u8]) -> io::Result<usize> {
    let mut vector = libc::iovec {
        iov_base: buffer.as_mut_ptr().cast(),
        iov_len: buffer.len(),
    };
    // SAFETY: the kernel writes at most `iov_len` bytes, which `buffer` has, and then their number to `vector` (ptrace(2)).
    let result = unsafe {
        libc::ptrace(
            libc::PTRACE_GETREGSET,
            thread,
            set as usize,
            &raw mut vector,
        )
    };
    check(result).map(|()| vector.iov_len)
}

/// Replaces a register set of a stopped thread.
///
/// # Errors
///
/// As for [`read_registers`], and `EINVAL` for values that the kernel rejects.
pub fn write_registers(thread: i32, set: u32, bytes: &[u8]) -> io::Result<()> {
    let mut vector = libc::iovec {
        iov_base: bytes.as_ptr().cast_mut().cast(),
        iov_len: bytes.len(),
    };
    // SAFETY: the kernel only reads the `iov_len` bytes, and writes their number to `vector` (ptrace(2)).
    check(unsafe {
        libc::ptrace(
            libc::PTRACE_SETREGSET,
            thread,
            set as usize,
            &raw mut vector,
        )
    })
}

/// Sets the niceness and the time slice of a thread and its future children; 0 is the calling thread. Kernels before 6.12
/// ignore the slice.
///
/// # Errors
///
/// `ESRCH` when the thread is gone, `EPERM` when this would raise its priority.
pub fn set_time_slice(thread: i32, nice: i32, slice: Duration) -> io::Result<()> {
    let attributes = libc::sched_attr {
        // Zero stands for the first version of the struct, which this is.
        size: 0,
        sched_policy: 0,
        sched_flags: libc::SCHED_FLAG_KEEP_POLICY as u64,
        sched_nice: nice,
        sched_priority: 0,
        sched_runtime: u64::try_from(slice.as_nanos()).unwrap_or(u64::MAX),
        sched_deadline: 0,
        sched_period: 0,
    };
    // SAFETY: the kernel reads the 48 bytes of the struct, which lives until the call has returned. It writes to it only if
    // the size is invalid (sched_setattr(2)). The other arguments are numbers.
    let result =
        unsafe { libc::syscall(libc::SYS_sched_setattr, thread, &raw const attributes, 0) };
    check(result)
}

/// Returns how many packets a packet socket has dropped since the last call.
///
/// # Errors
///
/// When the descriptor is no packet socket.
pub fn take_dropped_packets(socket: BorrowedFd<'_>) -> io::Result<u32> {
    // `struct tpacket_stats`: the packets that have arrived, and those that were dropped.
    let mut counts = [0_u32; 2];
    let mut length: libc::socklen_t = 8;
    // SAFETY: the kernel writes at most `length` bytes, which `counts` has, and any bits are valid there (packet(7)).
    let result = unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::SOL_PACKET,
            libc::PACKET_STATISTICS,
            counts.as_mut_ptr().cast(),
            &raw mut length,
        )
    };
    check(result.into()).map(|()| counts[1])
}

/// Turns the result of a syscall into its error, if it has one.
fn check(result: libc::c_long) -> io::Result<()> {
    if result == -1 {
        Err(io::Error::last_os_error())
    } else {
        Ok(())
    }
}

/// The C struct `siginfo_t` (sigaction(2)), with the fields that a timer's signal uses, and padding up to
/// the full size.
#[repr(C, align(8))]
struct SignalInfo {
    signal: i32,
    error: i32,
    code: i32,
    /// Padding: the union after it is aligned to eight bytes.
    gap: i32,
    timer: i32,
    overrun: i32,
    value: u64,
    rest: [u64; 12],
}

/// `SI_TIMER`.
const OF_A_TIMER: i32 = -2;

/// Sends a signal as a POSIX timer of the process would, to one of its threads or to the process as a
/// whole. `timer` is the kernel's number of the timer, `value` the data that its owner attached to it.
///
/// # Errors
///
/// `ESRCH` when there is no such process or thread, `EPERM` when it may not be signalled, `EINVAL` for an
/// invalid signal number, `EAGAIN` when too many signals are pending.
pub fn signal_of_timer(
    process: i32,
    thread: Option<i32>,
    signal: i32,
    timer: i32,
    value: u64,
) -> io::Result<()> {
    let info = SignalInfo {
        signal,
        error: 0,
        code: OF_A_TIMER,
        gap: 0,
        timer,
        overrun: 0,
        value,
        rest: [0; 12],
    };
    let info: *const SignalInfo = &raw const info;
    // SAFETY: the kernel reads one `siginfo_t` of 128 bytes behind the pointer, and writes nothing
    // (rt_sigqueueinfo(2)). `info` has that size, which the test below asserts, is initialised, and lives
    // until the call has returned. All other arguments are numbers.
    let result = unsafe {
        match thread {
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, process, signal, info),
            Some(thread) => {
                libc::syscall(libc::SYS_rt_tgsigqueueinfo, process, thread, signal, info)
            }
        }
    };
    check(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_comes_with_a_signal_is_as_big_as_the_kernel_takes_it() {
        assert_eq!(size_of::<SignalInfo>(), size_of::<libc::siginfo_t>());
        assert_eq!(size_of::<SignalInfo>(), 128);
    }

    #[test]
    fn nobody_is_signalled_by_mistake() {
        let error = signal_of_timer(i32::MAX, None, 0, 0, 0).expect_err("there is no such process");
        assert_eq!(error.raw_os_error(), Some(libc::ESRCH));
    }

    #[test]
    fn what_is_not_traced_is_refused() {
        for how in [Resume::Run, Resume::ToSyscall, Resume::Listen] {
            let error = resume(1, how, 0).expect_err("process 1 is not ours");
            assert_eq!(error.raw_os_error(), Some(libc::ESRCH));
        }
    }
}
