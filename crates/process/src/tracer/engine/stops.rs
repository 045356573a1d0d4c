//! Waits for ptrace-stops, handles those of a thread's life (spawn, exec, signal, exit), and resumes threads.

use std::{io, sync::Arc};

use nix::{
    errno::Errno,
    libc::{self, SIGSEGV, SIGTRAP},
    sys::ptrace,
    unistd::Pid,
};
use rustix::process::{Pid as ProcessId, WaitOptions, WaitStatus, waitpgid, waitpid};
use sibcheck_ptrace::{Resume, resume};

use super::{
    Tracer, errno, ignore_esrch,
    memory::Memory,
    processor::{Registers, VFORK},
    scheduling::Switch,
    syscalls::restart_unless_handled,
    thread::{Channel, Thread, ThreadState},
};
use crate::threads::{TaskStatus, has_signal_handler};

/// `__WALL`: children of every kind.
const WAIT_ALL: WaitOptions = WaitOptions::from_bits_retain(0x4000_0000);

/// The maximum number of stops handled before the caller can check whether it still wants to wait.
const MAX_STOPS_PER_BATCH: u32 = 10_000;

/// The signal number that marks a syscall-stop.
const SYSCALL_STOP_SIGNAL: i32 = SIGTRAP | 0x80;

/// Why a thread is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// The process, or this thread of it, has exited with this status.
    Exited(i32),
    /// It is about to make a syscall that the seccomp filter selects.
    Seccomp,
    /// It enters or exits a syscall.
    Syscall,
    /// It has spawned a thread or process; `vfork` for a child that borrows its memory.
    Spawn { vfork: bool },
    /// Its `vfork` child no longer uses its memory.
    VforkDone,
    /// It has executed another program.
    Exec,
    /// It was interrupted by the tracer, or has just been started.
    Interrupt,
    /// Its process was stopped by this signal.
    Group(i32),
    /// A signal is about to be delivered.
    Signal(i32),
}

impl Stop {
    fn from_status(status: WaitStatus) -> Self {
        let raw = status.as_raw();
        if !status.stopped() {
            return Self::Exited(raw);
        }
        let (signal, event) = (raw >> 8 & 0xff, raw >> 16);
        match event {
            1 | 3 => Self::Spawn { vfork: false },
            2 => Self::Spawn { vfork: true },
            4 => Self::Exec,
            5 => Self::VforkDone,
            7 => Self::Seccomp,
            128 if signal == SIGTRAP => Self::Interrupt,
            128 => Self::Group(signal),
            _ if signal == SYSCALL_STOP_SIGNAL => Self::Syscall,
            _ => Self::Signal(signal),
        }
    }
}

/// Waits until a thread stops.
pub(super) fn wait_for_stop(thread: Pid) -> io::Result<Stop> {
    match rustix::io::retry_on_intr(|| waitpid(ProcessId::from_raw(thread.as_raw()), WAIT_ALL))? {
        Some((_, status)) => Ok(Stop::from_status(status)),
        None => Err(io::ErrorKind::NotFound.into()),
    }
}

impl Tracer {
    /// Handles pending stops and resumes the threads. Returns whether any thread may have been woken; more stops may be
    /// pending then.
    pub(crate) fn handle_stops(&mut self) -> io::Result<bool> {
        for handled in 0..MAX_STOPS_PER_BATCH {
            let Some((tid, stop)) = self.next_stop_of_any()? else {
                return Ok(handled > 0);
            };
            self.handle_stop(tid, stop)?;
            // A wait is mostly the last thing before the program is idle, unless all I/O counts as one.
            if !self.rules.strict_turns
                && matches!(self.threads.state(tid), Some(ThreadState::Blocked(_)))
            {
                break;
            }
        }
        Ok(true)
    }

    /// Whether a stop waits to be handled. True after an error, which handling stops then reports.
    pub(crate) fn poll_pending_stop(&mut self) -> bool {
        let Ok(stop) = self.next_stop_of_any() else {
            return true;
        };
        self.pending_stops.extend(stop);
        stop.is_some()
    }

    /// One wait covers the program's process group. Only the threads that may have left it are asked one by one.
    fn next_stop_of_any(&mut self) -> io::Result<Option<(i32, Stop)>> {
        let mut known = self
            .pending_stops
            .extract_if(.., |tid, _| self.threads.contains_key(tid));
        if let found @ Some(_) = known.next() {
            return Ok(found);
        }
        drop(known);
        // After the root's exit, its id may be reused.
        let mut group = ProcessId::from_raw(self.root).filter(|_| self.status.is_none());
        while let Some(id) = group {
            match waitpgid(id, WAIT_ALL | WaitOptions::NOHANG) {
                Ok(Some((tid, status))) => {
                    let (tid, stop) = (tid.as_raw_pid(), Stop::from_status(status));
                    if self.threads.contains_key(&tid) {
                        return Ok(Some((tid, stop)));
                    }
                    if matches!(stop, Stop::Exited(_)) {
                        self.pending_stops.remove(&tid);
                    } else {
                        self.pending_stops.insert(tid, stop);
                    }
                }
                Ok(None) => break,
                Err(_) => group = None,
            }
        }
        if group.is_some() && !self.has_other_groups {
            return Ok(None);
        }
        for tid in self
            .threads
            .ids(|thread| group.is_none() || thread.process != self.root)
        {
            if let Some(stop) = self.next_stop(tid, WaitOptions::NOHANG)? {
                return Ok(Some((tid, stop)));
            }
        }
        Ok(None)
    }

    /// Waits for a thread with these options. Returns whether it has a pending stop.
    pub(super) fn fetch_stop(&mut self, tid: i32, options: WaitOptions) -> io::Result<bool> {
        if !self.pending_stops.contains_key(&tid) {
            let Some(stop) = self.next_stop(tid, options)? else {
                return Ok(false);
            };
            self.pending_stops.insert(tid, stop);
        }
        self.wakeups.forget(tid);
        Ok(true)
    }

    fn next_stop(&mut self, thread: i32, options: WaitOptions) -> io::Result<Option<Stop>> {
        match waitpid(ProcessId::from_raw(thread), WAIT_ALL | options) {
            Ok(status) => Ok(status.map(|(_, status)| Stop::from_status(status))),
            // Another thread of its process has called `exec`, or took over its tid by doing so.
            Err(rustix::io::Errno::CHILD) => {
                self.remove_thread(thread);
                self.wakeups.require_scan();
                Ok(None)
            }
            Err(rustix::io::Errno::INTR) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Handles the first stop of each new thread. On a busy machine, its parent may run for long before that arrives.
    pub(super) fn wait_for_new_threads(&mut self) {
        for tid in self
            .threads
            .ids(|thread| matches!(thread.state(), ThreadState::New) && !thread.group_stopped)
        {
            let early = self.pending_stops.remove(&tid);
            // Errors only concern threads that are gone.
            if let Some(stop) = early.or_else(|| wait_for_stop(Pid::from_raw(tid)).ok()) {
                let _ = self.handle_stop(tid, stop);
            }
        }
    }

    pub(super) fn handle_stop(&mut self, tid: i32, stop: Stop) -> nix::Result<()> {
        // A queued thread reports only its death, or the `exec` of a thread that has taken its id.
        if matches!(stop, Stop::Exited(_) | Stop::Exec) {
            self.run_queue.remove(tid);
        }
        self.wakeups.forget(tid);
        // A thread that is only woken leaves the clock to the one that runs.
        if !self.rules.strict_turns
            || self.run_queue.has_turn(tid)
            || !matches!(stop, Stop::Syscall | Stop::Interrupt)
        {
            self.collect_ticks();
        }
        if stop != Stop::Seccomp {
            self.count_stop()?;
        }
        let Some(thread) = self.threads.get_mut(tid) else {
            return Ok(());
        };
        ignore_esrch(match stop {
            Stop::Exited(status) => self.on_exit(tid, status),
            Stop::Seccomp => self.on_seccomp_stop(tid),
            Stop::Syscall => self.on_syscall_exit(tid),
            Stop::Spawn { vfork } => {
                thread.in_vfork = vfork;
                if vfork {
                    self.wakeups.require_scan();
                }
                self.on_spawn(tid)
            }
            Stop::VforkDone => {
                thread.in_vfork = false;
                self.resume_or_queue(tid, self.rules.strict_turns.then_some(Switch::Woken))
            }
            Stop::Exec => self.on_exec(tid),
            Stop::Interrupt => {
                thread.group_stopped = false;
                let is_new = matches!(thread.state(), ThreadState::New);
                self.resume_or_queue(tid, is_new.then_some(Switch::Woken))
            }
            Stop::Group(_) => {
                thread.group_stopped = true;
                self.expect_signal()?;
                self.wakeups.on_wake(tid);
                resume(tid, Resume::Listen, 0).map_err(errno)
            }
            Stop::Signal(signal) => self.on_signal(tid, signal),
        })
    }

    /// Lets a stopped thread go on in this state.
    pub(super) fn resume(&mut self, tid: i32, state: ThreadState) -> nix::Result<()> {
        let how = match state {
            ThreadState::Finishing { .. } | ThreadState::Blocked(_) => Resume::ToSyscall,
            _ => Resume::Run,
        };
        self.set_state(tid, state);
        self.wakeups.on_wake(tid);
        if how == Resume::Run {
            self.grant_ticks(tid);
        }
        let signal = self
            .threads
            .get_mut(tid)
            .map_or(0, |thread| std::mem::take(&mut thread.signal));
        ignore_esrch(resume(tid, how, signal).map_err(errno))
    }

    fn on_signal(&mut self, tid: i32, signal: i32) -> nix::Result<()> {
        let registers = Registers::of(tid)?;
        let before = self.now;
        if signal == SIGSEGV
            && let Ok(Some(instruction)) = self.emulate_instruction(tid, registers)
        {
            self.log(tid, format_args!("{instruction}"));
            return self.resume_or_queue(
                tid,
                self.yields_after_clock_read(before)
                    .then_some(Switch::Yielded),
            );
        }
        restart_unless_handled(tid, registers)?;
        let thread = self.threads.get_mut(tid).ok_or(Errno::ESRCH)?;
        thread
            .interrupted_wait
            .take_if(|_| has_signal_handler(tid, signal));
        thread.signal = signal;
        self.may_have_exits = true;
        // The mask of its handler may pass other pending signals on to other threads.
        self.expect_signal()?;
        self.log(tid, format_args!("gets signal {signal}"));
        self.resume(tid, ThreadState::Running)
    }

    /// Starts tracking the thread or process that a thread has spawned.
    fn on_spawn(&mut self, tid: i32) -> nix::Result<()> {
        let child = ptrace::getevent(Pid::from_raw(tid))?;
        let child = i32::try_from(child).map_err(|_| Errno::ESRCH)?;
        let flags = clone_flags(tid).unwrap_or(0);
        let shares = |flag: i32| flags & u64::from(flag.cast_unsigned()) != 0;
        let spawner = self.threads.get_mut(tid).ok_or(Errno::ESRCH)?;
        let parent = spawner.process;
        let process =
            TaskStatus::of(child.cast_unsigned()).map_or(child, |task| task.process.cast_signed());
        let address_space = if shares(libc::CLONE_VM) {
            spawner.address_space
        } else {
            child
        };
        spawner.has_children |= process == child;
        let thread = Thread::new(process, address_space, spawner.affinity);
        self.add_thread(child, thread);
        // Descriptors are remembered by process.
        if shares(libc::CLONE_THREAD) != shares(libc::CLONE_FILES) {
            self.disable_tracking()?;
        }
        self.log(child, format_args!("is spawned"));
        if self.rules.has_launcher && tid == self.root {
            // Saved plans must not depend on how many bytes this build of the launcher has used.
            self.randomness.rewind();
        }
        if process == child {
            if let Some(page) = self.pages.get(&parent) {
                self.pages.insert(child, Arc::clone(page));
            }
            if let Some(handler) = self.fault_handlers.get(&parent) {
                self.fault_handlers.insert(child, *handler);
            }
        }
        let switch = self.run_queue.next_wakeup();
        self.resume_or_queue(tid, Some(switch))
    }

    pub(super) fn add_thread(&mut self, tid: i32, mut thread: Thread) {
        self.last_number += 1;
        thread.number = self.last_number;
        self.spawned
            .push((thread.process.cast_unsigned(), tid.cast_unsigned()));
        self.threads.insert(tid, thread);
        self.wakeups.on_wake(tid);
    }

    fn remove_thread(&mut self, tid: i32) {
        self.threads.remove(tid);
        self.pollers.remove(tid);
        self.free_turns.remove(tid);
        self.work.finish(tid);
        self.futexes.remove(tid);
        self.pending_stops.remove(&tid);
        self.wakeups.forget(tid);
        self.wakeups.on_io(Channel::Any);
    }

    /// Handles `exec`: the process runs another program, with this thread only.
    fn on_exec(&mut self, tid: i32) -> nix::Result<()> {
        self.pages.remove(&tid);
        self.fault_handlers.remove(&tid);
        self.timers.on_exec(tid);
        self.work.finish(tid);
        self.futexes.remove(tid);
        self.descriptors.forget(tid, 0..=u32::MAX);
        self.wakeups.on_output(Channel::Any);
        for other in self.threads.ids(|thread| thread.process == tid) {
            if other != tid {
                self.remove_thread(other);
            }
        }
        let thread = self.threads.get_mut(tid).ok_or(Errno::ESRCH)?;
        thread.interrupted_wait = None;
        thread.address_space = tid;
        self.log(tid, format_args!("executes a program"));
        match self.set_up_after_exec(tid) {
            Ok(()) => {}
            // It was killed meanwhile, which was handled already.
            Err(Errno::ESRCH) => return Ok(()),
            Err(_) => {
                self.leaks.calls.insert("a program for another processor");
            }
        }
        self.resume(tid, ThreadState::Running)
    }

    fn on_exit(&mut self, tid: i32, status: i32) -> nix::Result<()> {
        let causes_signal = self
            .threads
            .get(&tid)
            .is_some_and(|thread| thread.process == tid || thread.has_children);
        self.remove_thread(tid);
        self.descriptors.forget(tid, 0..=u32::MAX);
        self.timers.remove_process(tid);
        self.random_devices.remove_process(tid);
        self.sockets.remove_thread(tid);
        self.folder.filtered.remove(&tid);
        self.folder.redirected.remove(&tid);
        self.pages.remove(&tid);
        self.fault_handlers.remove(&tid);
        if tid == self.root {
            self.status = Some(status);
        }
        if causes_signal {
            self.expect_signal()?;
        }
        Ok(())
    }
}

/// The flags of the call with which a stopped thread has spawned another.
fn clone_flags(tid: i32) -> nix::Result<u64> {
    let call = Registers::of(tid)?.syscall();
    match call.number {
        libc::SYS_clone => Ok(call.arguments[0]),
        libc::SYS_clone3 => Memory(Pid::from_raw(tid))
            .read(call.arguments[0])
            .map(u64::from_le_bytes),
        number if Some(number) == VFORK => Ok(libc::CLONE_VM as u64),
        _ => Ok(0),
    }
}
