//! Simulates timers that are not a thread's wait: `timerfd`s, and timers that send signals.
//!
//! They are kept here and never armed in the kernel before they are due. Then a `timerfd` is armed to
//! expire at once, through our own descriptor for the same timer, and a signal is sent as the kernel
//! would.

use std::{collections::BTreeMap, fs, os::fd::OwnedFd};

use nix::errno::Errno;
use rustix::{
    event::{PollFd, PollFlags, poll},
    process::{Pid, PidfdFlags, PidfdGetfdFlags, Signal, kill_process, pidfd_getfd, pidfd_open},
    time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_settime},
};

use sibcheck_base::node_clock::{ClockKind, NodeClock, Reading, Run, SECOND};
use sibcheck_ptrace::signal_of_timer;

use super::{
    super::super::threads,
    memory::Memory,
    waits::{clock_kind, nanos},
    x86_64::{self as calls, Registers},
};

/// How long to wait, in real time, for a kernel timer that was armed to expire at once.
const AT_ONCE: Timespec = Timespec {
    tv_sec: 1,
    tv_nsec: 0,
};

/// The minimum interval of periodic timers, in nanoseconds.
const SHORTEST_INTERVAL: u64 = 100_000;

/// `ITIMER_REAL`; the other two measure processor time.
const ITIMER_REAL: u64 = 0;

/// `TFD_TIMER_ABSTIME`.
const ABSOLUTE: u64 = 1;

/// The owner under which `timerfd`s are stored, since several processes can share one.
const NOBODY: i32 = 0;

/// A `timerfd` is identified by a mark: its interval is set to this many seconds plus its number, which
/// no program would use. Descriptors are copied, inherited, closed and their numbers reused, but every
/// descriptor of the timer shows this mark.
const MARK: i64 = 1 << 32;

/// Identifies a timer of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Which {
    Alarm,
    /// A `timerfd`, by its mark. Only its descriptors tell which processes have it.
    Marked(u32),
    /// A timer of `timer_create`, by its number.
    Numbered(i32),
}

/// How a timer of `timer_create` notifies its process (sigevent(3type)).
#[derive(Clone, Copy, Debug)]
pub(super) struct Notice {
    /// The signal to send; 0 for none.
    signal: i32,
    thread: Option<i32>,
    /// The value sent with the signal; `None` for the timer's number.
    value: Option<u64>,
    clock: u64,
}

impl Notice {
    /// `SIGEV_NONE`, `SIGEV_THREAD_ID`.
    const NONE: i32 = 1;
    const TO_A_THREAD: i32 = 4;
    const SIGALRM: i32 = 14;

    /// Reads the notification that a call of `timer_create` requests.
    pub(super) fn asked(registers: &Registers, memory: Memory) -> Result<Self, Errno> {
        let [clock, event, ..] = registers.arguments();
        let usual = Self {
            signal: Self::SIGALRM,
            thread: None,
            value: None,
            clock,
        };
        if event == 0 {
            return Ok(usual);
        }
        let bytes: [u8; 20] = memory.read(event)?;
        let number = |at: usize| {
            let bytes = bytes[at..at + 4].try_into().unwrap_or_default();
            i32::from_le_bytes(bytes)
        };
        let value = bytes[..8].try_into().unwrap_or_default();
        let (signal, kind, thread) = (number(8), number(12), number(16));
        Ok(Self {
            signal: if kind == Self::NONE { 0 } else { signal },
            thread: (kind == Self::TO_A_THREAD).then_some(thread),
            value: Some(u64::from_le_bytes(value)),
            clock,
        })
    }
}

#[derive(Clone, Copy, Debug)]
struct Timer {
    /// Its place in the order of creation of all threads and timers of the node.
    order: u64,
    /// When it is due; `None` if it is not armed.
    due: Option<Reading>,
    interval: u64,
}

/// The timers of a node.
#[derive(Debug, Default)]
pub(super) struct Timers {
    set: BTreeMap<(i32, Which), Timer>,
    /// The process and descriptor where each `timerfd` was last found, indexed by its mark.
    marked: Vec<(i32, i32)>,
    /// The notifications of timers, by process and timer number.
    notices: BTreeMap<(i32, i32), Notice>,
}

/// A timer that is due.
#[derive(Clone, Copy, Debug)]
pub(super) struct Due(i32, Which);

impl Timers {
    /// The timer that is due first: the time, its place in the order of creation, and which timer it is.
    pub(super) fn first(&self, clock: &NodeClock) -> Option<(Run, u64, Due)> {
        let armed = self.set.iter().filter_map(|((process, which), timer)| {
            Some((clock.when(timer.due?), timer.order, Due(*process, *which)))
        });
        armed.min_by_key(|(when, order, _)| (*when, *order))
    }

    /// The clock that a timer uses.
    pub(super) fn clock_kind(&self, Due(process, which): Due) -> Option<ClockKind> {
        Some(self.set.get(&(process, which))?.due?.kind)
    }

    /// Lets a timer go off. A periodic one is next due at its first time that is still to come: missed
    /// times are reported once, as with signals.
    pub(super) fn fire(
        &mut self,
        Due(process, which): Due,
        processes: impl Iterator<Item = i32>,
        clock: &NodeClock,
        now: Run,
    ) {
        let Some(timer) = self.set.get_mut(&(process, which)) else {
            return;
        };
        let interval = timer.interval;
        timer.due = timer.due.filter(|_| interval > 0).map(|due| {
            let late = clock.shows(due.kind, now).saturating_sub(due.ns);
            let steps = (late / interval).saturating_add(1);
            Reading {
                ns: due.ns.saturating_add(interval.saturating_mul(steps)),
                ..due
            }
        });
        let gone_off = match which {
            Which::Alarm => Pid::from_raw(process)
                .is_some_and(|process| kill_process(process, Signal::ALARM).is_ok()),
            Which::Marked(mark) => self
                .descriptor_of(mark, processes)
                .is_some_and(|(process, fd)| go_off(process, fd, mark).is_some()),
            Which::Numbered(number) => self.notices.get(&(process, number)).is_some_and(|notice| {
                let value = notice.value.unwrap_or(u64::from(number.cast_unsigned()));
                notice.signal == 0
                    || signal_of_timer(process, notice.thread, notice.signal, number, value).is_ok()
            }),
        };
        if !gone_off {
            self.set.remove(&(process, which));
        }
    }

    /// Removes the timers of a process that has ended.
    pub(super) fn forget(&mut self, process: i32) {
        self.set.retain(|(owner, _), _| *owner != process);
        self.notices.retain(|(owner, _), _| *owner != process);
    }

    /// A process and descriptor for a `timerfd`; `None` once all its descriptors are closed.
    fn descriptor_of(
        &mut self,
        mark: u32,
        processes: impl Iterator<Item = i32>,
    ) -> Option<(i32, i32)> {
        let last = self.marked.get_mut(mark as usize)?;
        let is_it = |(process, fd): (i32, i32)| {
            Descriptor::of(process, fd).is_some_and(|found| found.mark == Some(mark))
        };
        if !is_it(*last) {
            // Processes are searched in the order of their creation.
            let all = processes.flat_map(|process| {
                let folder = format!("/proc/{process}/fdinfo");
                let descriptors = threads::numbers(&folder).unwrap_or_default();
                let descriptors = descriptors
                    .into_iter()
                    .filter_map(|fd| i32::try_from(fd).ok());
                descriptors.map(move |fd| (process, fd))
            });
            *last = all.into_iter().find(|place| is_it(*place))?;
        }
        Some(*last)
    }

    /// The mark of a `timerfd` that a process uses; assigns one if it has none.
    fn mark(&mut self, process: i32, fd: i32, descriptor: Descriptor) -> Option<u32> {
        let mark = match descriptor.mark {
            Some(mark) if (mark as usize) < self.marked.len() => mark,
            _ => {
                self.marked.push((process, fd));
                u32::try_from(self.marked.len() - 1).ok()?
            }
        };
        self.marked[mark as usize] = (process, fd);
        Some(mark)
    }

    /// Registers a new timer of `timer_create`, whose number is at this address.
    pub(super) fn made(&mut self, process: i32, at: u64, notice: Notice, memory: Memory) {
        if let Ok(number) = memory.read::<4>(at) {
            let number = i32::from_le_bytes(number);
            self.set.remove(&(process, Which::Numbered(number)));
            self.notices.insert((process, number), notice);
        }
    }

    /// Simulates a call that sets or reads a timer. `None`: the call is let through unchanged.
    pub(super) fn call(
        &mut self,
        registers: &Registers,
        process: i32,
        memory: Memory,
        clock: &NodeClock,
        now: Run,
        order: &mut u64,
    ) -> Option<Result<i64, Errno>> {
        let [first, second, third, fourth, ..] = registers.arguments();
        let mut set = |timers: &mut Self, which, due, interval: u64| {
            let owner = match which {
                Which::Marked(_) => NOBODY,
                Which::Alarm | Which::Numbered(_) => process,
            };
            let timer = timers.set.entry((owner, which)).or_insert_with(|| {
                *order += 1;
                Timer {
                    order: *order,
                    due: None,
                    interval: 0,
                }
            });
            // As with short sleeps, no program can rely on a timer with such a short interval.
            let interval = if interval == 0 {
                0
            } else {
                interval.max(SHORTEST_INTERVAL)
            };
            (timer.due, timer.interval) = (due, interval);
        };
        match registers.call() {
            calls::ALARM => {
                let left = self.left((process, Which::Alarm), clock, now);
                let seconds = first & u64::from(u32::MAX);
                let due = (seconds > 0).then(|| clock.after(now, seconds * SECOND));
                set(self, Which::Alarm, due, 0);
                // At least one second while the timer is armed.
                let seconds = (left.0 + SECOND / 2) / SECOND;
                let seconds = seconds.max(u64::from(left.0 > 0));
                Some(Ok(seconds.cast_signed()))
            }
            calls::SETITIMER if first & u64::from(u32::MAX) == ITIMER_REAL => {
                let old = self.left((process, Which::Alarm), clock, now);
                if second != 0 {
                    let (interval, value) = (
                        nanos(memory, second, true)?,
                        nanos(memory, second + 16, true)?,
                    );
                    let due = (value > 0).then(|| clock.after(now, value));
                    set(self, Which::Alarm, due, interval);
                } else {
                    set(self, Which::Alarm, None, 0);
                }
                Some(write(memory, third, old, 1_000))
            }
            calls::GETITIMER if first & u64::from(u32::MAX) == ITIMER_REAL => {
                let old = self.left((process, Which::Alarm), clock, now);
                Some(write(memory, second, old, 1_000))
            }
            calls::TIMERFD_SETTIME => {
                let fd = i32::try_from(first).ok()?;
                let descriptor = Descriptor::of(process, fd)?;
                let (interval, value) = (
                    nanos(memory, third, false)?,
                    nanos(memory, third + 16, false)?,
                );
                let mark = self.mark(process, fd, descriptor)?;
                let which = Which::Marked(mark);
                let old = self.left((NOBODY, which), clock, now);
                let due = due(second & ABSOLUTE != 0, descriptor.clock, value, clock, now);
                // This discards expirations that were not read.
                settime(process, fd, mark, 0)?;
                set(self, which, due, interval);
                Some(write(memory, fourth, old, 1))
            }
            calls::TIMERFD_GETTIME => {
                let fd = i32::try_from(first).ok()?;
                let descriptor = Descriptor::of(process, fd)?;
                let old = descriptor.mark.map_or((0, 0), |mark| {
                    self.left((NOBODY, Which::Marked(mark)), clock, now)
                });
                Some(write(memory, second, old, 1))
            }
            calls::TIMER_SETTIME | calls::TIMER_GETTIME => {
                let number = i32::try_from(first).ok()?;
                let clock_id = self.notices.get(&(process, number))?.clock;
                let which = Which::Numbered(number);
                let old = self.left((process, which), clock, now);
                if registers.call() == calls::TIMER_GETTIME {
                    return Some(write(memory, second, old, 1));
                }
                let (interval, value) = (
                    nanos(memory, third, false)?,
                    nanos(memory, third + 16, false)?,
                );
                let due = due(second & ABSOLUTE != 0, clock_id, value, clock, now);
                set(self, which, due, interval);
                Some(write(memory, fourth, old, 1))
            }
            calls::TIMER_DELETE => {
                let number = i32::try_from(first).ok()?;
                self.set.remove(&(process, Which::Numbered(number)));
                self.notices.remove(&(process, number));
                None
            }
            _ => None,
        }
    }

    /// The time until a timer goes off, and its interval; zeros for one that is not armed.
    fn left(&self, which: (i32, Which), clock: &NodeClock, now: Run) -> (u64, u64) {
        let Some(timer) = self.set.get(&which) else {
            return (0, 0);
        };
        let left = |due| clock.lacks(due, now).max(1);
        (timer.due.map_or(0, left), timer.interval)
    }
}

/// The due time of a timer that is set to this value; `None` if the value disarms it.
fn due(absolute: bool, clock_id: u64, value: u64, clock: &NodeClock, now: Run) -> Option<Reading> {
    let due = if absolute {
        Reading {
            kind: clock_kind(clock_id),
            ns: value,
        }
    } else {
        clock.after(now, value)
    };
    (value > 0).then_some(due)
}

/// Writes a timer's interval and remaining time, unless the address is null.
fn write(memory: Memory, at: u64, (left, interval): (u64, u64), unit: u64) -> Result<i64, Errno> {
    let words = [interval, left].map(|ns| [ns / SECOND, ns % SECOND / unit]);
    memory.offer_words(at, words.as_flattened()).map(|()| 0)
}

/// The kernel's information about a `timerfd`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Descriptor {
    /// The id of the clock that it uses.
    clock: u64,
    mark: Option<u32>,
}

impl Descriptor {
    /// Reads the information about a descriptor; `None` if it is not a `timerfd`.
    fn of(process: i32, fd: i32) -> Option<Self> {
        Self::parse(&fs::read_to_string(format!("/proc/{process}/fdinfo/{fd}")).ok()?)
    }

    fn parse(info: &str) -> Option<Self> {
        let field = |name| info.lines().find_map(|line| line.strip_prefix(name));
        let interval = field("it_interval: (").and_then(|rest| rest.split(',').next());
        let interval: Option<i64> = interval.and_then(|seconds| seconds.parse().ok());
        let mark = interval.and_then(|seconds| u32::try_from(seconds.checked_sub(MARK)?).ok());
        let clock = field("clockid:")?.trim().parse().ok()?;
        Some(Self { clock, mark })
    }
}

/// A duplicate of another process's descriptor.
pub(super) fn duplicate(process: i32, fd: i32) -> Option<OwnedFd> {
    let process = pidfd_open(Pid::from_raw(process)?, PidfdFlags::empty()).ok()?;
    pidfd_getfd(process, fd, PidfdGetfdFlags::empty()).ok()
}

/// Arms a `timerfd` to expire in `ns` nanoseconds, or disarms it if that is 0, and sets its mark.
fn settime(process: i32, fd: i32, mark: u32, ns: i64) -> Option<OwnedFd> {
    let timer = duplicate(process, fd)?;
    let [it_interval, it_value] = [(MARK + i64::from(mark), 0), (0, ns)]
        .map(|(tv_sec, tv_nsec)| Timespec { tv_sec, tv_nsec });
    let value = Itimerspec {
        it_interval,
        it_value,
    };
    timerfd_settime(&timer, TimerfdTimerFlags::empty(), &value).ok()?;
    Some(timer)
}

/// Makes a `timerfd` expire, and waits until it has.
fn go_off(process: i32, fd: i32, mark: u32) -> Option<()> {
    let timer = settime(process, fd, mark, 1)?;
    poll(&mut [PollFd::new(&timer, PollFlags::IN)], Some(&AT_ONCE)).ok()?;
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timer_is_known_by_its_mark() {
        let info = |interval: i64| {
            format!(
                "pos:\t0\nflags:\t02\nmnt_id:\t15\nino:\t1\nclockid: 1\nticks: 0\nsettime flags: 00\n\
                 it_value: (0, 0)\nit_interval: ({interval}, 0)\n"
            )
        };
        let parsed = |interval, mark| {
            let expected = Descriptor { clock: 1, mark };
            assert_eq!(Descriptor::parse(&info(interval)), Some(expected));
        };
        parsed(0, None);
        parsed(MARK - 1, None);
        parsed(MARK, Some(0));
        parsed(MARK + 17, Some(17));
        assert_eq!(Descriptor::parse("pos:\t0\nflags:\t02\n"), None);
    }
}
