//! Simulates timers other than a thread's timed wait: `timerfd`s, and timers that send signals.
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
    x86_64::{self as syscalls, Registers},
};

/// How long to wait, in real time, for a kernel timer that was armed to expire at once.
const EXPIRY_TIMEOUT: Timespec = Timespec {
    tv_sec: 1,
    tv_nsec: 0,
};

/// The minimum interval of periodic timers, in nanoseconds.
const MIN_INTERVAL: u64 = 100_000;

/// The real-time interval timer; the other two measure CPU time.
const ITIMER_REAL: u64 = 0;

/// `TFD_TIMER_ABSTIME`.
const ABSOLUTE: u64 = 1;

/// The owner under which `timerfd`s are stored, since several processes can share one.
const SHARED_OWNER: i32 = 0;

/// A `timerfd` is identified by a tag: its interval is set to this many seconds plus the tag, which no program would
/// use. Descriptors are duplicated, inherited, closed and their numbers reused, but every descriptor of the timer shows
/// this interval.
const TAG_BASE: i64 = 1 << 32;

/// Identifies a timer of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TimerKey {
    Alarm,
    /// A `timerfd`, by its tag. Only its descriptors show which processes have it.
    Timerfd(u32),
    /// A timer of `timer_create`, by its id.
    Posix(i32),
}

/// How a timer of `timer_create` notifies its process (sigevent(3type)).
#[derive(Clone, Copy, Debug)]
pub(super) struct SigEvent {
    /// The signal to send; 0 for none.
    signal: i32,
    thread: Option<i32>,
    /// The value sent with the signal; `None` for the timer's id.
    value: Option<u64>,
    clock: u64,
}

impl SigEvent {
    /// Values of `sigev_notify`.
    const SIGEV_NONE: i32 = 1;
    const SIGEV_THREAD_ID: i32 = 4;
    const SIGALRM: i32 = 14;

    /// Reads the notification that a call of `timer_create` requests.
    pub(super) fn from_timer_create(registers: &Registers, memory: Memory) -> Result<Self, Errno> {
        let [clock, event, ..] = registers.arguments();
        let default = Self {
            signal: Self::SIGALRM,
            thread: None,
            value: None,
            clock,
        };
        if event == 0 {
            return Ok(default);
        }
        let bytes: [u8; 20] = memory.read(event)?;
        let int_at = |offset: usize| {
            let bytes = bytes[offset..offset + 4].try_into().unwrap_or_default();
            i32::from_le_bytes(bytes)
        };
        let value = bytes[..8].try_into().unwrap_or_default();
        let (signal, kind, thread) = (int_at(8), int_at(12), int_at(16));
        Ok(Self {
            signal: if kind == Self::SIGEV_NONE { 0 } else { signal },
            thread: (kind == Self::SIGEV_THREAD_ID).then_some(thread),
            value: Some(u64::from_le_bytes(value)),
            clock,
        })
    }
}

#[derive(Clone, Copy, Debug)]
struct Timer {
    /// Its position in the creation order of all threads and timers of the node.
    order: u64,
    /// When it is due; `None` if it is not armed.
    due: Option<Reading>,
    interval: u64,
}

/// The timers of a node.
#[derive(Debug, Default)]
pub(super) struct Timers {
    by_id: BTreeMap<(i32, TimerKey), Timer>,
    /// The process and descriptor where each `timerfd` was last found, indexed by its tag.
    timerfd_locations: Vec<(i32, i32)>,
    /// The notification settings of timers, by process and timer id.
    sigevents: BTreeMap<(i32, i32), SigEvent>,
}

/// Identifies a timer of a node by its owner and key.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimerId(i32, TimerKey);

impl Timers {
    /// Returns the timer that expires first: the time, its position in the creation order, and its id.
    pub(super) fn next_expiry(&self, clock: &NodeClock) -> Option<(Run, u64, TimerId)> {
        let armed = self.by_id.iter().filter_map(|((process, key), timer)| {
            Some((clock.when(timer.due?), timer.order, TimerId(*process, *key)))
        });
        armed.min_by_key(|(when, order, _)| (*when, *order))
    }

    /// Returns the clock that a timer uses.
    pub(super) fn clock_kind(&self, TimerId(process, key): TimerId) -> Option<ClockKind> {
        Some(self.by_id.get(&(process, key))?.due?.kind)
    }

    /// Fires a timer. A periodic one is rearmed for its first expiry in the future: overruns are coalesced, as with
    /// signals.
    pub(super) fn fire(
        &mut self,
        TimerId(process, key): TimerId,
        processes: impl Iterator<Item = i32>,
        clock: &NodeClock,
        now: Run,
    ) {
        let Some(timer) = self.by_id.get_mut(&(process, key)) else {
            return;
        };
        let interval = timer.interval;
        timer.due = timer.due.filter(|_| interval > 0).map(|due| {
            let overdue = clock.shows(due.kind, now).saturating_sub(due.ns);
            let steps = (overdue / interval).saturating_add(1);
            Reading {
                ns: due.ns.saturating_add(interval.saturating_mul(steps)),
                ..due
            }
        });
        let fired = match key {
            TimerKey::Alarm => Pid::from_raw(process)
                .is_some_and(|process| kill_process(process, Signal::ALARM).is_ok()),
            TimerKey::Timerfd(tag) => self
                .find_timerfd(tag, processes)
                .is_some_and(|(process, fd)| expire_timerfd(process, fd, tag).is_some()),
            TimerKey::Posix(id) => self.sigevents.get(&(process, id)).is_some_and(|sigevent| {
                let value = sigevent.value.unwrap_or(u64::from(id.cast_unsigned()));
                sigevent.signal == 0
                    || signal_of_timer(process, sigevent.thread, sigevent.signal, id, value).is_ok()
            }),
        };
        if !fired {
            self.by_id.remove(&(process, key));
        }
    }

    /// Removes the timers of a process that has exited.
    pub(super) fn remove_process(&mut self, process: i32) {
        self.by_id.retain(|(owner, _), _| *owner != process);
        self.sigevents.retain(|(owner, _), _| *owner != process);
    }

    /// Finds a process and descriptor for a `timerfd`; `None` once all its descriptors are closed.
    fn find_timerfd(
        &mut self,
        tag: u32,
        processes: impl Iterator<Item = i32>,
    ) -> Option<(i32, i32)> {
        let last = self.timerfd_locations.get_mut(tag as usize)?;
        let has_tag = |(process, fd): (i32, i32)| {
            TimerfdInfo::of(process, fd).is_some_and(|found| found.tag == Some(tag))
        };
        if !has_tag(*last) {
            // Processes are searched in the order of their creation.
            let all = processes.flat_map(|process| {
                let folder = format!("/proc/{process}/fdinfo");
                let descriptors = threads::numeric_entries(&folder).unwrap_or_default();
                let descriptors = descriptors
                    .into_iter()
                    .filter_map(|fd| i32::try_from(fd).ok());
                descriptors.map(move |fd| (process, fd))
            });
            *last = all.into_iter().find(|location| has_tag(*location))?;
        }
        Some(*last)
    }

    /// Returns the tag of a `timerfd` that a process uses; assigns one if it has none.
    fn assign_tag(&mut self, process: i32, fd: i32, timerfd: TimerfdInfo) -> Option<u32> {
        let tag = match timerfd.tag {
            Some(tag) if (tag as usize) < self.timerfd_locations.len() => tag,
            _ => {
                self.timerfd_locations.push((process, fd));
                u32::try_from(self.timerfd_locations.len() - 1).ok()?
            }
        };
        self.timerfd_locations[tag as usize] = (process, fd);
        Some(tag)
    }

    /// Registers a new timer of `timer_create`, whose id is at this address.
    pub(super) fn register(
        &mut self,
        process: i32,
        address: u64,
        sigevent: SigEvent,
        memory: Memory,
    ) {
        if let Ok(id) = memory.read::<4>(address) {
            let id = i32::from_le_bytes(id);
            self.by_id.remove(&(process, TimerKey::Posix(id)));
            self.sigevents.insert((process, id), sigevent);
        }
    }

    /// Emulates a syscall that sets or reads a timer. `None`: the syscall is passed through unchanged.
    pub(super) fn emulate_syscall(
        &mut self,
        registers: &Registers,
        process: i32,
        memory: Memory,
        clock: &NodeClock,
        now: Run,
        order: &mut u64,
    ) -> Option<Result<i64, Errno>> {
        let [first, second, third, fourth, ..] = registers.arguments();
        let mut set = |timers: &mut Self, key, due, interval: u64| {
            let owner = match key {
                TimerKey::Timerfd(_) => SHARED_OWNER,
                TimerKey::Alarm | TimerKey::Posix(_) => process,
            };
            let timer = timers.by_id.entry((owner, key)).or_insert_with(|| {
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
                interval.max(MIN_INTERVAL)
            };
            (timer.due, timer.interval) = (due, interval);
        };
        match registers.syscall() {
            syscalls::ALARM => {
                let remaining = self.remaining((process, TimerKey::Alarm), clock, now);
                let seconds = first & u64::from(u32::MAX);
                let due = (seconds > 0).then(|| clock.after(now, seconds * SECOND));
                set(self, TimerKey::Alarm, due, 0);
                // At least one second while the timer is armed.
                let seconds = (remaining.0 + SECOND / 2) / SECOND;
                let seconds = seconds.max(u64::from(remaining.0 > 0));
                Some(Ok(seconds.cast_signed()))
            }
            syscalls::SETITIMER if first & u64::from(u32::MAX) == ITIMER_REAL => {
                let old = self.remaining((process, TimerKey::Alarm), clock, now);
                if second != 0 {
                    let (interval, value) = (
                        nanos(memory, second, true)?,
                        nanos(memory, second + 16, true)?,
                    );
                    let due = (value > 0).then(|| clock.after(now, value));
                    set(self, TimerKey::Alarm, due, interval);
                } else {
                    set(self, TimerKey::Alarm, None, 0);
                }
                Some(write_timer_value(memory, third, old, 1_000))
            }
            syscalls::GETITIMER if first & u64::from(u32::MAX) == ITIMER_REAL => {
                let old = self.remaining((process, TimerKey::Alarm), clock, now);
                Some(write_timer_value(memory, second, old, 1_000))
            }
            syscalls::TIMERFD_SETTIME => {
                let fd = i32::try_from(first).ok()?;
                let timerfd = TimerfdInfo::of(process, fd)?;
                let (interval, value) = (
                    nanos(memory, third, false)?,
                    nanos(memory, third + 16, false)?,
                );
                let tag = self.assign_tag(process, fd, timerfd)?;
                let key = TimerKey::Timerfd(tag);
                let old = self.remaining((SHARED_OWNER, key), clock, now);
                let due = expiry_time(second & ABSOLUTE != 0, timerfd.clock, value, clock, now);
                // This discards expirations that were not read.
                set_timerfd(process, fd, tag, 0)?;
                set(self, key, due, interval);
                Some(write_timer_value(memory, fourth, old, 1))
            }
            syscalls::TIMERFD_GETTIME => {
                let fd = i32::try_from(first).ok()?;
                let timerfd = TimerfdInfo::of(process, fd)?;
                let old = timerfd.tag.map_or((0, 0), |tag| {
                    self.remaining((SHARED_OWNER, TimerKey::Timerfd(tag)), clock, now)
                });
                Some(write_timer_value(memory, second, old, 1))
            }
            syscalls::TIMER_SETTIME | syscalls::TIMER_GETTIME => {
                let id = i32::try_from(first).ok()?;
                let clock_id = self.sigevents.get(&(process, id))?.clock;
                let key = TimerKey::Posix(id);
                let old = self.remaining((process, key), clock, now);
                if registers.syscall() == syscalls::TIMER_GETTIME {
                    return Some(write_timer_value(memory, second, old, 1));
                }
                let (interval, value) = (
                    nanos(memory, third, false)?,
                    nanos(memory, third + 16, false)?,
                );
                let due = expiry_time(second & ABSOLUTE != 0, clock_id, value, clock, now);
                set(self, key, due, interval);
                Some(write_timer_value(memory, fourth, old, 1))
            }
            syscalls::TIMER_DELETE => {
                let id = i32::try_from(first).ok()?;
                self.by_id.remove(&(process, TimerKey::Posix(id)));
                self.sigevents.remove(&(process, id));
                None
            }
            _ => None,
        }
    }

    /// Returns the time until a timer expires, and its interval; zeros for one that is not armed.
    fn remaining(&self, key: (i32, TimerKey), clock: &NodeClock, now: Run) -> (u64, u64) {
        let Some(timer) = self.by_id.get(&key) else {
            return (0, 0);
        };
        let remaining = |due| clock.lacks(due, now).max(1);
        (timer.due.map_or(0, remaining), timer.interval)
    }
}

/// Returns the expiry time of a timer that is set to this value; `None` if the value disarms it.
fn expiry_time(
    absolute: bool,
    clock_id: u64,
    value: u64,
    clock: &NodeClock,
    now: Run,
) -> Option<Reading> {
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
fn write_timer_value(
    memory: Memory,
    address: u64,
    (remaining, interval): (u64, u64),
    unit: u64,
) -> Result<i64, Errno> {
    let words = [interval, remaining].map(|ns| [ns / SECOND, ns % SECOND / unit]);
    memory
        .write_words_if_non_null(address, words.as_flattened())
        .map(|()| 0)
}

/// The kernel's information about a `timerfd`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TimerfdInfo {
    /// The id of the clock that it uses.
    clock: u64,
    tag: Option<u32>,
}

impl TimerfdInfo {
    /// Reads the information about a descriptor; `None` if it is not a `timerfd`.
    fn of(process: i32, fd: i32) -> Option<Self> {
        Self::parse(&fs::read_to_string(format!("/proc/{process}/fdinfo/{fd}")).ok()?)
    }

    fn parse(info: &str) -> Option<Self> {
        let field = |name| info.lines().find_map(|line| line.strip_prefix(name));
        let interval = field("it_interval: (").and_then(|rest| rest.split(',').next());
        let interval: Option<i64> = interval.and_then(|seconds| seconds.parse().ok());
        let tag = interval.and_then(|seconds| u32::try_from(seconds.checked_sub(TAG_BASE)?).ok());
        let clock = field("clockid:")?.trim().parse().ok()?;
        Some(Self { clock, tag })
    }
}

/// Duplicates another process's descriptor.
pub(super) fn duplicate_fd(process: i32, fd: i32) -> Option<OwnedFd> {
    let process = pidfd_open(Pid::from_raw(process)?, PidfdFlags::empty()).ok()?;
    pidfd_getfd(process, fd, PidfdGetfdFlags::empty()).ok()
}

/// Arms a `timerfd` to expire in `ns` nanoseconds, or disarms it if that is 0, and sets its tag.
fn set_timerfd(process: i32, fd: i32, tag: u32, ns: i64) -> Option<OwnedFd> {
    let timer = duplicate_fd(process, fd)?;
    let [it_interval, it_value] = [(TAG_BASE + i64::from(tag), 0), (0, ns)]
        .map(|(tv_sec, tv_nsec)| Timespec { tv_sec, tv_nsec });
    let value = Itimerspec {
        it_interval,
        it_value,
    };
    timerfd_settime(&timer, TimerfdTimerFlags::empty(), &value).ok()?;
    Some(timer)
}

/// Makes a `timerfd` expire, and waits until it has.
fn expire_timerfd(process: i32, fd: i32, tag: u32) -> Option<()> {
    let timer = set_timerfd(process, fd, tag, 1)?;
    poll(
        &mut [PollFd::new(&timer, PollFlags::IN)],
        Some(&EXPIRY_TIMEOUT),
    )
    .ok()?;
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timerfd_is_identified_by_its_tag() {
        let info = |interval: i64| {
            format!(
                "pos:\t0\nflags:\t02\nmnt_id:\t15\nino:\t1\nclockid: 1\nticks: 0\nsettime flags: 00\n\
                 it_value: (0, 0)\nit_interval: ({interval}, 0)\n"
            )
        };
        let parsed = |interval, tag| {
            let expected = TimerfdInfo { clock: 1, tag };
            assert_eq!(TimerfdInfo::parse(&info(interval)), Some(expected));
        };
        parsed(0, None);
        parsed(TAG_BASE - 1, None);
        parsed(TAG_BASE, Some(0));
        parsed(TAG_BASE + 17, Some(17));
        assert_eq!(TimerfdInfo::parse("pos:\t0\nflags:\t02\n"), None);
    }
}
