//! The timeout of a wait, and what its syscall returns when the wait ends.
//!
//! The thread blocks without a timeout, so that data, signals and wake-ups by other threads end the wait
//! as usual. At its deadline it is interrupted, and the syscall returns the result of a timeout. In both cases the
//! registers whose timeout was removed are restored, since programs may rely on them.

use nix::errno::Errno;
use sibcheck_base::node_clock::{ClockKind, NodeClock, Reading, RunTimeNs};

use super::{
    memory::{Memory, TimeValue},
    processor::{Registers, Syscall, failure},
};

/// Kernel-internal results that never reach a program: the syscall is restarted, or returns `EINTR`.
pub(super) const ERESTARTSYS: i64 = -512;
const ERESTARTNOINTR: i64 = -513;
pub(super) const ERESTARTNOHAND: i64 = -514;
const ERESTART_RESTARTBLOCK: i64 = -516;

/// The maximum sleep between two polls of a thread that counts as busy-polling.
const MAX_SHORT_SLEEP: u64 = 10_000_000;

/// The timeout of a thread's wait.
#[derive(Clone, Debug)]
pub(super) struct Timeout {
    pub(super) deadline: Reading,
    /// When the wait began.
    pub(super) started: RunTimeNs,
    pub(super) kind: WaitKind,
    /// The syscall as the program made it.
    pub(super) syscall: Syscall,
    /// The program passed a zero timeout.
    pub(super) is_poll: bool,
}

/// How a syscall reports the end of its wait. A time value is where it writes the remaining time.
#[derive(Clone, Copy, Debug)]
pub(super) enum WaitKind {
    /// It returns 0 at its deadline, and the remaining time if it is interrupted.
    Sleep(Option<TimeValue>),
    /// It returns 0 at its deadline.
    Poll(Option<TimeValue>),
    /// It also clears its sets of descriptors.
    Select(TimeValue),
    /// It fails with this error at its deadline.
    Fails(Errno),
}

/// A wait that a signal interrupted, and that is restarted unless a handler ran.
#[derive(Clone, Copy, Debug)]
pub(super) struct InterruptedWait {
    pub(super) syscall: Syscall,
    pub(super) deadline: Reading,
}

/// Returns the node's clock for a clock id. CPU-time clocks count as the steady clock.
pub(super) fn clock_kind(clock: u64) -> ClockKind {
    // REALTIME, REALTIME_COARSE, REALTIME_ALARM, TAI.
    if matches!(clock, 0 | 5 | 8 | 11) {
        ClockKind::Wall
    } else {
        ClockKind::Steady
    }
}

impl Timeout {
    /// The time of the run at which it expires.
    pub(super) fn when(&self, clock: &NodeClock) -> RunTimeNs {
        clock.when(self.deadline).max(self.started)
    }

    /// Whether the wait is a sleep of at most [`MAX_SHORT_SLEEP`].
    pub(super) fn is_short_sleep(&self, clock: &NodeClock) -> bool {
        matches!(self.kind, WaitKind::Sleep(_))
            && self.when(clock) - self.started <= MAX_SHORT_SLEEP
    }

    /// Adjusts the registers at syscall exit, however the wait ended. `timed_out` means that it was interrupted at its
    /// deadline.
    pub(super) fn end(
        &self,
        registers: &mut Registers,
        memory: Memory,
        clock: &NodeClock,
        now: RunTimeNs,
        timed_out: bool,
    ) -> Option<InterruptedWait> {
        let result = registers.result();
        let interrupted = matches!(
            result,
            ERESTARTSYS | ERESTARTNOINTR | ERESTARTNOHAND | ERESTART_RESTARTBLOCK
        ) || result == failure(Errno::EINTR);
        if interrupted && timed_out {
            registers.skip(self.write_timeout_result(memory));
            return None;
        }
        let remaining = if self.is_poll {
            0
        } else {
            clock.lacks(self.deadline, now)
        };
        match self.kind {
            WaitKind::Sleep(Some(slot)) if interrupted => slot.write(memory, remaining),
            WaitKind::Poll(Some(slot)) | WaitKind::Select(slot) => slot.write(memory, remaining),
            _ => {}
        }
        if !interrupted {
            return None;
        }
        // With a timeout, all these syscalls return `EINTR` if a handler has run, and are restarted otherwise.
        if matches!(result, ERESTARTSYS | ERESTART_RESTARTBLOCK) {
            registers.set_result(ERESTARTNOHAND);
        }
        Some(InterruptedWait {
            syscall: self.syscall,
            deadline: self.deadline,
        })
    }

    /// Writes the outputs of a timeout, and returns the syscall's return value.
    fn write_timeout_result(&self, memory: Memory) -> i64 {
        match self.kind {
            WaitKind::Fails(errno) => return failure(errno),
            WaitKind::Sleep(_) | WaitKind::Poll(None) => {}
            WaitKind::Poll(Some(remaining)) => remaining.write(memory, 0),
            WaitKind::Select(remaining) => {
                remaining.write(memory, 0);
                let [count, sets @ ..] = self.syscall.arguments;
                let words = count.min(1 << 20).div_ceil(64);
                let zeros = vec![0; usize::try_from(words).unwrap_or(0)];
                for set in sets.into_iter().take(3) {
                    let _ = memory.write_words_if_non_null(set, &zeros);
                }
            }
        }
        0
    }
}
