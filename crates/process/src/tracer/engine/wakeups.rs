//! Knows which threads may be awake, so that the others cost nothing.
//!
//! **A thread that was seen blocked stays blocked until something happens that can wake it.** With strict turns, the tracer
//! sees all such events, and each wait names its [`Waker`]:
//!
//! | the thread waits for | it is looked at again |
//! | --- | --- |
//! | time, or a private futex | never: the tracer ends these waits, and keeps the thread *parked* at its stop meanwhile |
//! | a signal or a child | after a signal |
//! | a descriptor, or a shared futex | after a call on its [`Channel`], or a thread's exit |
//! | an epoll instance | the same, but it stays parked, and the tracer fetches its events |
//! | anything else | after each turn |
//!
//! A woken thread stops at the exit of its syscall, so it can wake others only by completing that call. Looks therefore
//! begin anew whenever one finds a thread awake.
//!
//! Where this knowledge ends, the caller scans all threads in `/proc`: for an unknown wait, and from a signal until all
//! threads have blocked again. Parked threads enter the kernel before a signal is sent, so that it can be delivered.
//!
//! Without strict turns there is always a scan, and only sleeping threads are parked.
//!
//! # Cost
//!
//! A turn costs O(log threads) for each stop, and its I/O one or two syscalls for each thread that waits on that channel.

use std::{cell::LazyCell, collections::BTreeSet, env, io, time::Duration};

use nix::{sys::ptrace, unistd::Pid};
use rustix::process::WaitOptions;
use sibcheck_ptrace::Alarm;

use super::{
    Tracer, ignore_esrch,
    memory::Memory,
    stops::Stop,
    thread::{Channel, Thread, ThreadState, Wait, WaitEnd, Waker},
};
use crate::{threads::Blocking, tracer::KnownActivity};

/// The environment variable with which a scan has to confirm each conclusion that all threads have blocked.
pub(super) const ORACLE_VARIABLE: &str = "SIBCHECK_TRACER_ORACLE";

/// How long a running thread is waited for at a time. It may compute, or have blocked in a syscall that is not traced.
const MAX_WAIT: Duration = Duration::from_millis(4);

/// The number of steps after which the caller can check whether it still wants to wait.
const MAX_STEPS: u32 = 2_000;

/// Each time that a program has become idle this often, it is scanned anyway to notice what comes from outside, such as a kill.
const IDLES_PER_SCAN: u64 = 64;

/// Whether the tracer knows what every thread does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Tracking {
    Complete,
    /// Not until a scan has found all threads blocked.
    Lost,
    /// Never: the program has ways to wake a thread that are not traced.
    Disabled,
}

/// The threads that may be awake.
#[derive(Debug)]
pub(super) struct Wakeups {
    tracking: Tracking,
    has_oracle: bool,
    /// The threads that were resumed or woken, and not seen stopped or blocked since. The latest comes last.
    awake: Vec<i32>,
    /// The threads that were seen waiting for I/O.
    listeners: Vec<(i32, Channel)>,
    /// Those that were not looked at since the last I/O.
    unchecked: BTreeSet<i32>,
    /// That I/O was an output, whose receivers have to stop before the sender's next stop is handled.
    has_output: bool,
    idles: u64,
}

impl Wakeups {
    pub(super) fn new(strict_turns: bool) -> Self {
        Self {
            tracking: if strict_turns {
                Tracking::Lost
            } else {
                Tracking::Disabled
            },
            has_oracle: env::var_os(ORACLE_VARIABLE).is_some_and(|value| !value.is_empty()),
            awake: Vec::new(),
            listeners: Vec::new(),
            unchecked: BTreeSet::new(),
            has_output: false,
            idles: 0,
        }
    }

    pub(super) fn are_known(&self) -> bool {
        self.tracking == Tracking::Complete
    }

    pub(super) fn are_untracked(&self) -> bool {
        self.tracking == Tracking::Disabled
    }

    pub(super) fn require_scan(&mut self) {
        self.tracking = self.tracking.max(Tracking::Lost);
    }

    pub(super) fn on_wake(&mut self, tid: i32) {
        if !self.are_untracked() {
            self.forget(tid);
            self.awake.push(tid);
        }
    }

    /// Forgets a thread that has stopped or exited.
    pub(super) fn forget(&mut self, tid: i32) {
        self.awake.retain(|other| *other != tid);
        self.listeners.retain(|(other, _)| *other != tid);
        self.unchecked.remove(&tid);
    }

    /// Notes something that may wake the threads that wait on a channel.
    pub(super) fn on_io(&mut self, channel: Channel) {
        for (tid, awaited) in &self.listeners {
            if awaited.overlaps(channel) {
                self.unchecked.insert(*tid);
            }
        }
    }

    pub(super) fn on_output(&mut self, channel: Channel) {
        self.on_io(channel);
        self.has_output = true;
    }
}

/// What a look at a thread has found.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ThreadActivity {
    /// Its stop is now pending.
    Stopped,
    Blocked,
    Runnable,
}

impl Tracer {
    /// Notes that the program has got input, or room for its output.
    pub(crate) fn on_input(&mut self) {
        self.wakeups.on_io(Channel::Pipes);
        if !self.rules.strict_turns {
            // It may have asked for `SIGIO` unnoticed. Errors only concern threads that are gone.
            let _ = self.expect_signal();
        }
    }

    /// Notes that the program's kernel has got a packet.
    pub(crate) fn on_packet(&mut self) {
        self.wakeups.on_io(Channel::Sockets);
    }

    /// Runs the program's threads in turn, for as long as their states are known without a scan.
    pub(crate) fn run(&mut self) -> io::Result<KnownActivity> {
        if self.wakeups.are_known() && !self.shares_cpu() {
            // A thread that is woken from another CPU still seems blocked for a moment.
            self.wakeups.require_scan();
        }
        let alarm = LazyCell::new(|| Alarm::start(MAX_WAIT));
        for _ in 0..MAX_STEPS {
            if !self.wakeups.are_known() {
                for tid in self.parked_listeners() {
                    self.unpark(tid)?;
                }
                return Ok(KnownActivity::Unknown);
            }
            if let Some(&tid) = self.wakeups.awake.last() {
                if !self.follow(tid, || alarm.is_some())? {
                    return Ok(KnownActivity::Busy);
                }
            } else if (self.wakeups.has_output || self.next_pending().is_none())
                && let Some(tid) = self.wakeups.unchecked.pop_last()
            {
                self.check_listener(tid)?;
            } else if let Some((tid, stop)) = self.next_pending() {
                self.wakeups.has_output = false;
                self.pending_stops.remove(&tid);
                self.handle_stop(tid, stop)?;
            } else if self.wakeups.has_oracle {
                // If one of these has events, the scan finds its stop.
                for tid in self.parked_listeners() {
                    self.look(tid)?;
                }
                return Ok(KnownActivity::ToConfirm);
            } else if !self.run_next_thread()? {
                self.wakeups.idles += 1;
                if !self.wakeups.idles.is_multiple_of(IDLES_PER_SCAN) {
                    return Ok(KnownActivity::Idle);
                }
                self.wakeups.require_scan();
            }
        }
        Ok(KnownActivity::Busy)
    }

    /// Notes that a scan has found all threads blocked.
    pub(crate) fn on_all_blocked(&mut self) {
        if self.wakeups.are_untracked() {
            return;
        }
        self.wakeups.tracking = Tracking::Complete;
        self.wakeups.unchecked.clear();
        for tid in self.wakeups.awake.clone() {
            self.on_blocked(tid);
        }
    }

    /// Whether a thread is the only one that may be executing the program's code.
    pub(super) fn runs_alone(&self, tid: i32) -> bool {
        let runs_too = |other: &i32| {
            *other != tid && matches!(self.threads.state(*other), Some(ThreadState::Running))
        };
        !self.wakeups.are_untracked() && !self.wakeups.awake.iter().any(runs_too)
    }

    /// Prepares for a signal, which may wake any thread. O(threads).
    pub(super) fn expect_signal(&mut self) -> nix::Result<()> {
        self.wakeups.require_scan();
        for tid in self.threads.ids(|thread| thread.parked_wait().is_some()) {
            self.unpark(tid)?;
        }
        Ok(())
    }

    /// Relies on scans from now on, because threads may be woken in a way that is not traced.
    pub(super) fn disable_tracking(&mut self) -> nix::Result<()> {
        self.wakeups.tracking = Tracking::Disabled;
        self.expect_signal()
    }

    /// Ends the wait of a blocked thread, which then stops at the exit of its syscall.
    pub(super) fn end_wait(&mut self, tid: i32, end: WaitEnd) -> nix::Result<()> {
        self.futexes.remove(tid);
        let Some(wait) = self.threads.end_wait(tid, end) else {
            return Ok(());
        };
        if wait.parked.is_some() {
            self.wakeups.forget(tid);
            self.pending_stops.insert(tid, Stop::Syscall);
            return Ok(());
        }
        self.wakeups.on_wake(tid);
        ignore_esrch(ptrace::interrupt(Pid::from_raw(tid)))
    }

    /// The pending stop to handle first. The threads that the running one has woken come before it.
    fn next_pending(&self) -> Option<(i32, Stop)> {
        let known = self
            .pending_stops
            .iter()
            .filter(|(tid, _)| self.threads.contains_key(tid));
        // Only one thread has the turn.
        let (tid, stop) = known
            .take(2)
            .min_by_key(|(tid, _)| self.run_queue.has_turn(**tid))?;
        Some((*tid, *stop))
    }

    /// Waits for a thread that is awake to stop or block. Returns false if it is still running after a while.
    fn follow(&mut self, tid: i32, start_alarm: impl FnOnce() -> bool) -> io::Result<bool> {
        if self.threads.get(&tid).is_some_and(Thread::will_stop) && start_alarm() {
            if self.fetch_stop(tid, WaitOptions::empty())? {
                return Ok(true);
            }
        } else if !self.is_parked(tid) {
            // A look before it has run would be wasted.
            std::thread::yield_now();
        }
        let look = self.look(tid)?;
        if look == ThreadActivity::Blocked {
            self.on_blocked(tid);
        }
        Ok(look != ThreadActivity::Runnable)
    }

    /// Looks at a thread that I/O may have woken.
    fn check_listener(&mut self, tid: i32) -> io::Result<()> {
        match self.look(tid)? {
            ThreadActivity::Blocked => return Ok(()),
            // It is the only waiter of its epoll instance, and has no wake-up to pass on.
            ThreadActivity::Stopped if self.holds(tid.cast_unsigned()) => return Ok(()),
            ThreadActivity::Stopped => {}
            ThreadActivity::Runnable => self.wakeups.on_wake(tid),
        }
        // It makes room by reading, and may wake the next waiter for what it leaves.
        if let Some(ThreadState::Blocked(Wait {
            waker: Waker::Io(channel),
            ..
        })) = self.threads.state(tid)
        {
            self.wakeups.on_io(*channel);
        }
        Ok(())
    }

    fn look(&mut self, tid: i32) -> io::Result<ThreadActivity> {
        if let Some(Wait {
            epoll: Some(epoll),
            parked: Some(registers),
            ..
        }) = self.threads.get(&tid).and_then(Thread::parked_wait)
        {
            let Some(result) = epoll.complete(registers.syscall(), Memory(Pid::from_raw(tid)))
            else {
                return Ok(ThreadActivity::Blocked);
            };
            self.end_wait(tid, WaitEnd::Returns(result))?;
            return Ok(ThreadActivity::Stopped);
        }
        match self.threads.get(&tid).map(|thread| thread.blocking(tid)) {
            Some(Blocking::Runnable) => return Ok(ThreadActivity::Runnable),
            Some(Blocking::Blocked) => {}
            Some(Blocking::Hidden) | None => self.wakeups.require_scan(),
        }
        // `/proc` shows a stopped thread as blocked.
        Ok(if self.fetch_stop(tid, WaitOptions::NOHANG)? {
            ThreadActivity::Stopped
        } else {
            ThreadActivity::Blocked
        })
    }

    fn is_parked(&self, tid: i32) -> bool {
        self.threads
            .get(&tid)
            .and_then(Thread::parked_wait)
            .is_some()
    }

    /// The threads that are parked for an epoll instance. A scan does not see their events.
    fn parked_listeners(&self) -> Vec<i32> {
        let listeners = self.wakeups.listeners.iter().map(|(tid, _)| tid);
        let threads = listeners.chain(&self.wakeups.awake).copied();
        threads.filter(|tid| self.is_parked(*tid)).collect()
    }

    /// Lets a parked thread enter the kernel.
    fn unpark(&mut self, tid: i32) -> nix::Result<()> {
        if let Some(ThreadState::Blocked(mut wait)) = self.set_state(tid, ThreadState::Running)
            && let Some(registers) = wait.parked.take()
        {
            ignore_esrch(registers.store(tid))?;
            self.resume(tid, ThreadState::Blocked(wait))?;
        }
        Ok(())
    }

    fn on_blocked(&mut self, tid: i32) {
        match self.threads.state(tid) {
            Some(ThreadState::Blocked(Wait {
                waker: Waker::Io(channel),
                end: None,
                ..
            })) => {
                self.wakeups.forget(tid);
                self.wakeups.listeners.push((tid, *channel));
            }
            Some(ThreadState::Blocked(Wait {
                waker: Waker::Tracer(_) | Waker::Signal,
                end: None,
                ..
            }))
            | None => self.wakeups.forget(tid),
            Some(_) => self.wakeups.require_scan(),
        }
    }
}
