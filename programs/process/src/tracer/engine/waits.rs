//! Simulates calls that wait for a time.
//!
//! The thread waits in the kernel without a limit, so that data, signals and wake-ups by other threads
//! end the wait as usual. When its time comes it is interrupted, and the call returns the result of a
//! timeout. In both cases the registers whose limit was removed are restored, since programs may rely
//! on them.

use nix::errno::Errno;
use sibcheck_base::node_clock::{ClockKind, NodeClock, Reading, Run, SECOND};

use super::{
    memory::Memory,
    x86_64::{self as calls, Registers},
};

/// Kernel results that never reach a program: the call is restarted, or returns `EINTR`.
const RESTART_SYS: i64 = -512;
const RESTART_NO_INTERRUPT: i64 = -513;
const RESTART_NO_HANDLER: i64 = -514;
const RESTART_BLOCK: i64 = -516;

/// `FUTEX_CLOCK_REALTIME`: absolute times refer to the wall clock.
const FUTEX_WALL: u64 = 256;
/// `TIMER_ABSTIME` of `clock_nanosleep`: the time is absolute.
const ABSOLUTE: u64 = 1;

/// A sleep shorter than [`SHORT`] lasts [`SHORTEST`]: the kernel only guarantees a minimum. Runtimes
/// that repeatedly sleep for 20 µs while they are busy would otherwise be woken a thousand times per
/// request for nothing.
const SHORT: u64 = 100_000;
const SHORTEST: u64 = 1_500_000;

/// How long a poll without waiting lasts for a thread that polls all the time, unless there is input: it would
/// never let time pass. The first one may have something to do after it; each further one in vain lasts twice as
/// long, up to the last of these.
const FIRST_POLL: u64 = 2_000_000;
const MOST_DOUBLINGS: u32 = 4;

/// The longest sleep between two polls of a thread that polls all the time.
const LONGEST_NAP: u64 = 10_000_000;

/// A thread's wait for a time, with the original call.
#[derive(Clone, Debug)]
pub(super) struct Wait {
    pub(super) until: Reading,
    /// When the wait began.
    pub(super) began: Run,
    kind: Kind,
    /// The call's number as the program made it.
    call: u32,
    arguments: [u64; 6],
    /// The program did not want to wait.
    pub(super) polls: bool,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    /// The remaining time is written to this address, unless it is 0.
    Sleep {
        left: u64,
    },
    Futex,
    /// The remaining time is written over the limit.
    Poll {
        left: Option<Left>,
    },
    Select {
        left: Left,
    },
    Epoll,
    Signal,
}

/// Where a call writes the remaining time of its limit.
#[derive(Clone, Copy, Debug)]
struct Left {
    at: u64,
    /// Whether the unit is microseconds instead of nanoseconds.
    micros: bool,
}

impl Left {
    fn write(self, memory: Memory, ns: u64) {
        let unit = if self.micros { 1_000 } else { 1 };
        // The kernel also ignores a failed write here.
        let _ = memory.write_words(self.at, &[ns / SECOND, ns % SECOND / unit]);
    }
}

/// A call that a signal interrupted, and that is restarted unless a handler ran.
#[derive(Clone, Debug)]
pub(super) struct BrokenOff {
    call: u32,
    arguments: [u64; 6],
    until: Reading,
}

/// What to do with a call that may wait.
pub(super) enum Invocation {
    /// It waits, without its limit in the kernel.
    Waits(Wait),
    /// It does not wait for a time: let it through unchanged.
    Through,
    /// It only looks whether there is input: let it through unchanged.
    Polls,
    /// Skip it and return this result.
    Over(i64),
}

/// The node's clock for a clock id. Clocks of processor time count as the steady clock.
pub(super) fn clock_kind(clock: u64) -> ClockKind {
    // REALTIME, REALTIME_COARSE, REALTIME_ALARM, TAI.
    if matches!(clock, 0 | 5 | 8 | 11) {
        ClockKind::Wall
    } else {
        ClockKind::Steady
    }
}

/// Reads a duration or time in nanoseconds; `None` for one that the kernel would refuse.
pub(super) fn nanos(memory: Memory, at: u64, micros: bool) -> Option<u64> {
    let [seconds, parts] = memory.pair(at).ok()?;
    let unit = if micros { 1_000 } else { 1 };
    let (seconds, parts) = (u64::try_from(seconds).ok()?, u64::try_from(parts).ok()?);
    let valid = parts < SECOND / unit;
    valid.then(|| seconds.saturating_mul(SECOND).saturating_add(parts * unit))
}

/// Decides what to do with a call that may wait for a time, and removes its limit if it will wait. A poll does so
/// only if the thread polls all the time; `in_vain` is then the number of its last polls without input.
pub(super) fn begin(
    registers: &mut Registers,
    memory: Memory,
    clock: &NodeClock,
    now: Run,
    broken_off: Option<BrokenOff>,
    in_vain: Option<u32>,
) -> Invocation {
    let (call, arguments) = (registers.call(), registers.arguments());
    let mut inside = *registers;
    let Some((limit, kind)) = without_limit(&mut inside, memory) else {
        return Invocation::Through;
    };
    let polls = matches!(limit, Some(Limit::Span(0)))
        && matches!(kind, Kind::Poll { .. } | Kind::Select { .. } | Kind::Epoll);
    let again = broken_off.filter(|broken| broken.call == call && broken.arguments == arguments);
    let until = match (again, limit) {
        (Some(broken), _) => broken.until,
        (None, Some(Limit::Span(0))) if matches!(kind, Kind::Sleep { .. }) => {
            return Invocation::Over(0);
        }
        (None, _) if polls => match in_vain {
            Some(times) => clock.after(now, FIRST_POLL << times.min(MOST_DOUBLINGS)),
            None => return Invocation::Polls,
        },
        // It does not wait, or the kernel will return the right error.
        (None, None | Some(Limit::Span(0))) => return Invocation::Through,
        (None, Some(Limit::Span(span))) if span < SHORT && matches!(kind, Kind::Sleep { .. }) => {
            clock.after(now, SHORTEST)
        }
        (None, Some(Limit::Span(span))) => clock.after(now, span),
        (None, Some(Limit::Time(time))) => time,
    };
    if let Kind::Sleep { .. } = kind {
        if clock.when(until) <= now {
            return Invocation::Over(0);
        }
        inside.set_call(calls::PAUSE);
    }
    *registers = inside;
    Invocation::Waits(Wait {
        until,
        began: now,
        kind,
        call,
        arguments,
        polls,
    })
}

/// Removes the limit of a call from the registers. Returns the limit, unless it is missing or wrong, and the kind of
/// the call; `None` if it does not wait for a time.
fn without_limit(inside: &mut Registers, memory: Memory) -> Option<(Option<Limit>, Kind)> {
    let (call, arguments) = (inside.call(), inside.arguments());
    let [first, second, third, fourth, fifth, sixth] = arguments;
    Some(match call {
        calls::NANOSLEEP => (
            nanos(memory, first, false).map(Limit::Span),
            Kind::Sleep { left: second },
        ),
        calls::CLOCK_NANOSLEEP => {
            let ns = nanos(memory, third, false);
            if second & ABSOLUTE == 0 {
                (ns.map(Limit::Span), Kind::Sleep { left: fourth })
            } else {
                let time = ns.map(|ns| Limit::at(clock_kind(first), ns));
                (time, Kind::Sleep { left: 0 })
            }
        }
        calls::POLL | calls::EPOLL_WAIT | calls::EPOLL_PWAIT => {
            let (argument, kind) = if call == calls::POLL {
                (2, Kind::Poll { left: None })
            } else {
                (3, Kind::Epoll)
            };
            inside.set_argument(argument, u32::MAX.into());
            let millis = arguments[argument as usize] & u64::from(u32::MAX);
            (Some(Limit::Span(millis * 1_000_000)), kind)
        }
        calls::PPOLL => {
            inside.set_argument(2, 0);
            let left = Left {
                at: third,
                micros: false,
            };
            let span = nanos(memory, third, false).map(Limit::Span);
            (span, Kind::Poll { left: Some(left) })
        }
        calls::SELECT | calls::PSELECT6 => {
            inside.set_argument(4, 0);
            let micros = call == calls::SELECT;
            let left = Left { at: fifth, micros };
            let span = nanos(memory, fifth, micros).map(Limit::Span);
            (span, Kind::Select { left })
        }
        calls::EPOLL_PWAIT2 => {
            inside.set_argument(3, 0);
            (nanos(memory, fourth, false).map(Limit::Span), Kind::Epoll)
        }
        calls::RT_SIGTIMEDWAIT => {
            inside.set_argument(2, 0);
            (nanos(memory, third, false).map(Limit::Span), Kind::Signal)
        }
        calls::FUTEX => {
            inside.set_argument(3, 0);
            let ns = nanos(memory, fourth, false);
            let limit = ns.map(|ns| match second & 0x7f {
                0 => Limit::Span(ns),
                6 => Limit::at(ClockKind::Wall, ns),
                _ if second & FUTEX_WALL != 0 => Limit::at(ClockKind::Wall, ns),
                _ => Limit::at(ClockKind::Steady, ns),
            });
            (limit, Kind::Futex)
        }
        calls::FUTEX_WAITV => {
            inside.set_argument(3, 0);
            let ns = nanos(memory, fourth, false);
            (ns.map(|ns| Limit::at(clock_kind(fifth), ns)), Kind::Futex)
        }
        calls::FUTEX_WAIT => {
            inside.set_argument(4, 0);
            let ns = nanos(memory, fifth, false);
            (ns.map(|ns| Limit::at(clock_kind(sixth), ns)), Kind::Futex)
        }
        _ => return None,
    })
}

enum Limit {
    Span(u64),
    Time(Reading),
}

impl Limit {
    fn at(kind: ClockKind, ns: u64) -> Self {
        Self::Time(Reading { kind, ns })
    }
}

impl Wait {
    /// Whether it is a short sleep.
    pub(super) fn is_nap(&self, clock: &NodeClock) -> bool {
        matches!(self.kind, Kind::Sleep { .. })
            && clock.when(self.until).saturating_sub(self.began) <= LONGEST_NAP
    }

    /// Adjusts the registers at the end of the call, however it ended. `due` means that it was
    /// interrupted because its time had come.
    pub(super) fn end(
        &self,
        registers: &mut Registers,
        memory: Memory,
        clock: &NodeClock,
        now: Run,
        due: bool,
    ) -> Option<BrokenOff> {
        let result = registers.result();
        registers.set_arguments(self.arguments);
        registers.set_call(self.call);
        let interrupted = matches!(
            result,
            RESTART_SYS | RESTART_NO_INTERRUPT | RESTART_NO_HANDLER | RESTART_BLOCK
        ) || result == -i64::from(Errno::EINTR as i32);
        if interrupted && due {
            registers.skip(self.times_out(memory));
            return None;
        }
        let left = if self.polls {
            0
        } else {
            clock.lacks(self.until, now)
        };
        match self.kind {
            Kind::Sleep { left: at } if at != 0 && interrupted => {
                let at = Left { at, micros: false };
                at.write(memory, left);
            }
            Kind::Poll { left: Some(at) } | Kind::Select { left: at } => at.write(memory, left),
            _ => {}
        }
        if !interrupted {
            return None;
        }
        // With a limit, all these calls return `EINTR` if a handler has run, and are restarted
        // otherwise.
        if matches!(result, RESTART_SYS | RESTART_BLOCK) {
            registers.set_result(RESTART_NO_HANDLER);
        }
        Some(BrokenOff {
            call: self.call,
            arguments: self.arguments,
            until: self.until,
        })
    }

    /// Writes the results of a timeout, and returns the call's return value.
    fn times_out(&self, memory: Memory) -> i64 {
        let errno = |errno: Errno| -i64::from(errno as i32);
        match self.kind {
            Kind::Sleep { .. } | Kind::Epoll => 0,
            Kind::Futex => errno(Errno::ETIMEDOUT),
            Kind::Signal => errno(Errno::EAGAIN),
            Kind::Poll { left } => {
                if let Some(left) = left {
                    left.write(memory, 0);
                }
                0
            }
            Kind::Select { left } => {
                left.write(memory, 0);
                let [count, sets @ ..] = self.arguments;
                let words = count.min(1 << 20).div_ceil(64);
                let nothing = vec![0; usize::try_from(words).unwrap_or(0)];
                for set in sets.into_iter().take(3).filter(|set| *set != 0) {
                    let _ = memory.write_words(set, &nothing);
                }
                0
            }
        }
    }
}
