//! Simulates timers other than a thread's timed wait: `timerfd`s, and timers that send signals.
//!
//! They are kept here and never armed in the kernel. A `timerfd` is a [`Device`] that holds the number of expirations,
//! and a signal is sent as the kernel would.

use std::{
    collections::BTreeMap,
    io::{self, PipeReader},
};

use nix::errno::Errno;
use rustix::process::{Pid, Signal, kill_process};

use sibcheck_base::node_clock::{ClockKind, NodeClock, Reading, RunTimeNs};
use sibcheck_ptrace::signal_of_timer;

use super::{device::Device, memory::Memory};
use crate::threads::sibling_thread;

/// The minimum interval of periodic timers, in nanoseconds.
const MIN_INTERVAL: u64 = 100_000;

/// The owner under which `timerfd`s are stored, since several processes can share one.
const SHARED_OWNER: i32 = 0;

/// Identifies a timer of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TimerKey {
    Alarm,
    /// A `timerfd`, by its inode. Only its descriptors show which processes have it.
    Timerfd(u64),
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
    pub(super) fn read(memory: Memory, event: u64, clock: u64) -> Result<Self, Errno> {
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
            thread: (kind == Self::SIGEV_THREAD_ID)
                .then(|| sibling_thread(memory.0.as_raw(), thread).unwrap_or(thread)),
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
    /// Each `timerfd` with the id of its clock, by inode.
    timerfds: BTreeMap<u64, (Device, u64)>,
    /// The notification settings of timers, by process and timer id.
    sigevents: BTreeMap<(i32, i32), SigEvent>,
}

/// Identifies a timer of a node by its owner and key.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimerId(i32, TimerKey);

impl TimerId {
    pub(super) const fn sends_signal(self) -> bool {
        !matches!(self.1, TimerKey::Timerfd(_))
    }

    pub(super) const fn alarm(process: i32) -> Self {
        Self(process, TimerKey::Alarm)
    }

    pub(super) const fn timerfd(inode: u64) -> Self {
        Self(SHARED_OWNER, TimerKey::Timerfd(inode))
    }

    pub(super) const fn posix(process: i32, id: i32) -> Self {
        Self(process, TimerKey::Posix(id))
    }
}

/// What a timer is set to, in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Setting {
    /// When it expires next; 0 if it is not armed.
    pub(super) value: u64,
    /// The time between further expiries; 0 for none.
    pub(super) interval: u64,
}

impl Timers {
    /// Returns the timer that expires first: the time, its position in the creation order, and its id.
    pub(super) fn next_expiry(&self, clock: &NodeClock) -> Option<(RunTimeNs, u64, TimerId)> {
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
        clock: &NodeClock,
        now: RunTimeNs,
    ) {
        let Some(timer) = self.by_id.get_mut(&(process, key)) else {
            return;
        };
        let interval = timer.interval;
        let mut steps = 1;
        let repeating = if interval > 0 { timer.due } else { None };
        timer.due = repeating.map(|due| {
            let overdue = clock.shows(due.kind, now).saturating_sub(due.ns);
            steps = (overdue / interval).saturating_add(1);
            Reading {
                ns: due.ns.saturating_add(interval.saturating_mul(steps)),
                ..due
            }
        });
        let fired = match key {
            TimerKey::Alarm => Pid::from_raw(process)
                .is_some_and(|process| kill_process(process, Signal::ALARM).is_ok()),
            TimerKey::Timerfd(inode) => self.timerfds.get(&inode).is_some_and(|(device, _)| {
                let expirations = steps.saturating_add(device.take_word().unwrap_or(0));
                device.has_room().is_some() && device.write(&expirations.to_ne_bytes()) > 0
            }),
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

    /// Removes the timers that do not survive `exec`.
    pub(super) fn on_exec(&mut self, process: i32) {
        self.by_id
            .retain(|(owner, key), _| *owner != process || *key == TimerKey::Alarm);
        self.sigevents.retain(|(owner, _), _| *owner != process);
    }

    /// Creates a `timerfd` on the clock with this id, and drops those that were closed.
    pub(super) fn create_timerfd(
        &mut self,
        clock: u64,
        name: Option<&str>,
    ) -> io::Result<PipeReader> {
        for (inode, _) in self
            .timerfds
            .extract_if(.., |_, (device, _)| device.has_room().is_none())
        {
            self.by_id.remove(&(SHARED_OWNER, TimerKey::Timerfd(inode)));
        }
        let (device, reader) = Device::new(size_of::<u64>(), name)?;
        self.timerfds.insert(device.inode()?, (device, clock));
        Ok(reader)
    }

    /// The id of the clock on which a timer was created; `None` if no call has created it.
    pub(super) fn clock_id(&self, TimerId(owner, key): TimerId) -> Option<u64> {
        match key {
            TimerKey::Alarm => None,
            TimerKey::Timerfd(inode) => self.timerfds.get(&inode).map(|(_, clock)| *clock),
            TimerKey::Posix(id) => self
                .sigevents
                .get(&(owner, id))
                .map(|sigevent| sigevent.clock),
        }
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

    /// Removes a timer of `timer_create`.
    pub(super) fn delete(&mut self, process: i32, id: i32) {
        self.by_id.remove(&(process, TimerKey::Posix(id)));
        self.sigevents.remove(&(process, id));
    }

    /// Arms or disarms a timer. The first time, it takes the next position in the creation order.
    pub(super) fn set(
        &mut self,
        TimerId(owner, key): TimerId,
        due: Option<Reading>,
        interval: u64,
        last_number: &mut u64,
    ) {
        if let TimerKey::Timerfd(inode) = key
            && let Some((device, _)) = self.timerfds.get(&inode)
        {
            // This discards expirations that were not read.
            device.take_word();
        }
        let timer = self.by_id.entry((owner, key)).or_insert_with(|| {
            *last_number += 1;
            Timer {
                order: *last_number,
                due: None,
                interval: 0,
            }
        });
        timer.due = due;
        // As with short sleeps, no program can rely on a timer with such a short interval.
        timer.interval = if interval == 0 {
            0
        } else {
            interval.max(MIN_INTERVAL)
        };
    }

    /// Returns the time until a timer expires, and its interval.
    pub(super) fn setting(
        &self,
        TimerId(owner, key): TimerId,
        clock: &NodeClock,
        now: RunTimeNs,
    ) -> Setting {
        self.by_id
            .get(&(owner, key))
            .map_or_else(Setting::default, |timer| Setting {
                value: timer.due.map_or(0, |due| clock.lacks(due, now).max(1)),
                interval: timer.interval,
            })
    }
}
