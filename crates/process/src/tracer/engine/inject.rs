//! Makes a stopped thread execute syscalls of ours.

use std::io;

use nix::{errno::Errno, unistd::Pid};
use sibcheck_ptrace::{Resume, resume};

use super::{
    Tracer, errno,
    processor::{Registers, Syscall},
    stops::{Stop, wait_for_stop},
};

/// The outcome of an injected syscall.
pub(super) enum InjectionOutcome {
    Result(i64),
    /// The thread exited, with this status.
    Exited(i32),
}

/// Makes a stopped thread execute one syscall with the `syscall` instruction at `address`, and restores its registers. A
/// signal that arrives meanwhile is stored in `signal`.
pub(super) fn inject_syscall(
    tid: i32,
    address: u64,
    syscall: Syscall,
    signal: &mut i32,
) -> io::Result<InjectionOutcome> {
    let saved = Registers::of(tid)?;
    let mut registers = saved;
    registers.inject(address, syscall);
    registers.store(tid)?;
    // Once for syscall entry, and once for syscall exit.
    for _ in 0..2 {
        if let Some(status) = run_to_syscall_stop(tid, signal)? {
            return Ok(InjectionOutcome::Exited(status));
        }
    }
    let result = Registers::of(tid)?.result();
    saved.store(tid)?;
    Ok(InjectionOutcome::Result(result))
}

/// Resumes a stopped thread until it enters or exits a syscall. Returns its status if it exited instead.
fn run_to_syscall_stop(tid: i32, signal: &mut i32) -> io::Result<Option<i32>> {
    loop {
        resume(tid, Resume::ToSyscall, 0)?;
        match wait_for_stop(Pid::from_raw(tid))? {
            Stop::Syscall => return Ok(None),
            Stop::Exited(status) => return Ok(Some(status)),
            Stop::Signal(other) => *signal = other,
            _ => {}
        }
    }
}

impl Tracer {
    /// Makes a stopped thread execute a syscall with the instruction at `address`. Returns the result, or `None` for an error.
    pub(super) fn inject(
        &mut self,
        tid: i32,
        address: u64,
        syscall: Syscall,
    ) -> nix::Result<Option<u64>> {
        let thread = self.threads.get_mut(tid).ok_or(Errno::ESRCH)?;
        match inject_syscall(tid, address, syscall, &mut thread.signal).map_err(errno)? {
            InjectionOutcome::Result(result) => Ok(u64::try_from(result).ok()),
            InjectionOutcome::Exited(status) => self.on_exit_during_injection(tid, status),
        }
    }

    /// Runs a thread that is stopped within a syscall to the exit, where others can be injected.
    pub(super) fn complete_syscall(&mut self, tid: i32) -> nix::Result<()> {
        let thread = self.threads.get_mut(tid).ok_or(Errno::ESRCH)?;
        match run_to_syscall_stop(tid, &mut thread.signal).map_err(errno)? {
            Some(status) => self.on_exit_during_injection(tid, status),
            None => Ok(()),
        }
    }

    fn on_exit_during_injection<T>(&mut self, tid: i32, status: i32) -> nix::Result<T> {
        self.handle_stop(tid, Stop::Exited(status))?;
        Err(Errno::ESRCH)
    }
}
