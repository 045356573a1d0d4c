//! Decides which thread of a program runs when one wakes or starts another.
//!
//! Left to the kernel, that depends on the machine's load, and runs do not repeat: Go, for one, has a random generator in
//! each thread. So the tracer keeps one of the two stopped, in a run queue, until all other threads have blocked. Some races
//! need the waker to go on, and others need the woken thread to preempt it: the plan's seed chooses for each start of a node.
//! A switch between threads costs two stops and a check for idleness.
//!
//! The tracer does not see every wake-up, such as those by signals. So all threads also share one CPU. `SCHED_BATCH` is
//! no substitute for the queue: the kernel still chooses after each stop, and each resumed thread waits for the tracer to yield.
//!
//! # Strict turns
//!
//! Threads may also wake each other through sockets. With strict turns, every syscall that may block stops its thread at the
//! exit, where a woken thread joins the run queue. The kernel completes that syscall whenever it likes, so a read might return
//! one write or two. The running thread's next output therefore waits until all threads that the last one has woken have stopped.

use std::{collections::BTreeSet, io, time::Duration};

use rustix::{
    process::{Pid, getpriority_process},
    thread::{CpuSet, sched_getcpu, sched_setaffinity},
};
use sibcheck_base::node_clock::RunTimeNs;
use sibcheck_ptrace::set_time_slice;

use super::{Tracer, ignore_esrch, steps::BUSY_WAIT_STEP, thread::ThreadState};

/// The shortest time slice that the kernel grants. On a busy machine, a woken thread with a short slice runs at once; otherwise
/// each stop would wait for the slice of another process to end.
const TIME_SLICE: Duration = Duration::from_micros(100);

/// After this many stops without a switch, the next thread runs too: the current one may be spinning until it does.
const MAX_STOPS_PER_TURN: u32 = 10_000;

/// After this many switches without idleness, each further one takes time: the threads may be spinning until a timer fires.
const MAX_FREE_SWITCHES: i64 = 5_000;

/// After this many syscalls that did not block, the running thread yields: it may be polling for another.
const MAX_CALLS_PER_TURN: u32 = 1_000;

/// Pins a program to our current CPU, where its stops are handled fastest, and shortens its time slice and ours. What is
/// not allowed is skipped. Returns the CPU, if the program was pinned.
pub(super) fn configure(process: Pid) -> Option<usize> {
    let (cpu, mut cpu_set) = (sched_getcpu(), CpuSet::new());
    cpu_set.set(cpu);
    let is_pinned = sched_setaffinity(Some(process), &cpu_set).is_ok();
    let nice = getpriority_process(Some(process)).unwrap_or(0);
    for thread in [process.as_raw_pid(), 0] {
        let _ = set_time_slice(thread, nice, TIME_SLICE);
    }
    is_pinned.then_some(cpu)
}

/// Why a thread that could run has to wait.
#[derive(Clone, Copy, Debug)]
pub(super) enum Switch {
    /// It has woken or started another, and goes on as soon as that blocks. With the number of this wake-up.
    Preempted(i64),
    /// It was woken or started, and runs after those that were before.
    Woken,
    /// It has yielded, and runs after all others.
    Yielded,
    /// It goes on as soon as the threads that it has woken have stopped.
    Deferred,
}

/// A strict turn: the time for which one thread runs.
#[derive(Debug)]
struct Turn {
    thread: i32,
    /// The number of its syscalls that might have blocked.
    calls: u32,
    has_output: bool,
}

/// The threads of a node that are ready to run, and the one that runs.
#[derive(Debug, Default)]
pub(super) struct RunQueue {
    /// The rank, number and id of each thread. The kernel decides in which order the stops of one turn arrive, so that
    /// order is not used.
    threads: BTreeSet<(i64, u64, i32)>,
    turn: Option<Turn>,
    /// The number of switches since the program was idle.
    switches: i64,
    /// The number of stops since the last switch during which another thread was ready.
    stops_in_turn: u32,
    wakeups: i64,
}

impl RunQueue {
    pub(super) fn is_empty(&self) -> bool {
        self.threads.is_empty()
    }

    pub(super) fn remove(&mut self, tid: i32) {
        self.threads.retain(|(.., queued)| *queued != tid);
    }

    pub(super) fn on_idle(&mut self) {
        self.switches = 0;
        self.turn = None;
    }

    pub(super) fn has_turn(&self, tid: i32) -> bool {
        self.turn.as_ref().is_some_and(|turn| turn.thread == tid)
    }

    /// Whether a thread still has its turn after one more call that does not block.
    pub(super) fn keeps_turn(&self, tid: i32) -> bool {
        self.stops_left() > 0
            && self
                .turn
                .as_ref()
                .is_some_and(|turn| turn.thread == tid && turn.calls < MAX_CALLS_PER_TURN)
    }

    /// How many more stops the current turn may have.
    pub(super) const fn stops_left(&self) -> u32 {
        MAX_STOPS_PER_TURN.saturating_sub(self.stops_in_turn)
    }

    /// Counts a stop, or a call that was spared one.
    pub(super) fn count_stop(&mut self) {
        if !self.is_empty() {
            self.stops_in_turn += 1;
        }
    }

    /// Numbers a wake-up before it happens: afterwards, the woken thread's next stop may arrive before the waker's.
    pub(super) fn next_wakeup(&mut self) -> Switch {
        self.wakeups += 1;
        Switch::Preempted(self.wakeups)
    }

    /// Counts an output, unless it has to wait because the current turn has had one.
    pub(super) fn admit_output(&mut self) -> bool {
        self.turn
            .as_mut()
            .is_none_or(|turn| !std::mem::replace(&mut turn.has_output, true))
    }
}

impl Tracer {
    /// Whether the calling thread runs on the CPU to which the program is pinned.
    pub(crate) fn shares_cpu(&self) -> bool {
        self.cpu == Some(sched_getcpu())
    }

    /// Counts a stop, and lets the next thread run too if the current one has had too many.
    pub(super) fn count_stop(&mut self) -> nix::Result<()> {
        self.progress += 1;
        self.run_queue.count_stop();
        if self.run_queue.stops_in_turn > MAX_STOPS_PER_TURN {
            self.wakeups.require_scan();
            self.run_next_thread().map_err(super::errno)?;
        }
        Ok(())
    }

    /// Puts a stopped thread in the run queue if the node's order asks for that at this switch, and resumes it otherwise.
    pub(super) fn resume_or_queue(&mut self, tid: i32, switch: Option<Switch>) -> nix::Result<()> {
        let has_others = self.threads.len() > 1;
        let switches = self.run_queue.switches;
        let (rank, state) = match switch {
            Some(Switch::Preempted(wakeup)) if has_others && self.rules.woken_runs_first => {
                (-wakeup, ThreadState::Ready)
            }
            Some(Switch::Woken) if has_others && !self.rules.woken_runs_first => {
                (switches, ThreadState::Ready)
            }
            Some(Switch::Yielded) => (switches + 1, ThreadState::Ready),
            Some(Switch::Deferred) => (i64::MIN, ThreadState::Deferred),
            Some(Switch::Preempted(_) | Switch::Woken) | None => {
                return self.resume(tid, ThreadState::Running);
            }
        };
        if let Some(thread) = self.threads.get(&tid) {
            self.run_queue.threads.insert((rank, thread.number, tid));
            self.set_state(tid, state);
        }
        Ok(())
    }

    /// Resumes or queues a thread at the exit of a syscall that may have blocked.
    pub(super) fn resume_or_queue_after_wait(
        &mut self,
        tid: i32,
        timed_out: bool,
    ) -> nix::Result<()> {
        let switch = match &mut self.run_queue.turn {
            Some(turn) if turn.thread == tid => {
                turn.calls += 1;
                (turn.calls > MAX_CALLS_PER_TURN).then_some(Switch::Yielded)
            }
            // Timeouts of an idle program come one by one.
            None if timed_out => {
                self.begin_turn(tid);
                None
            }
            _ => Some(Switch::Woken),
        };
        self.resume_or_queue(tid, switch)
    }

    /// Whether a thread yields after it has read the clock. If that has advanced the time by a step since `before`, it reads in a
    /// loop and may be waiting for a queued thread, as a JVM does at a safepoint.
    pub(super) fn yields_after_clock_read(&self, before: RunTimeNs) -> bool {
        self.now >= before + BUSY_WAIT_STEP && !self.run_queue.is_empty()
    }

    fn begin_turn(&mut self, thread: i32) {
        self.run_queue.turn = self.rules.strict_turns.then_some(Turn {
            thread,
            calls: 0,
            has_output: false,
        });
    }

    /// Resumes the first thread of the run queue. Returns false if that is empty.
    pub(crate) fn run_next_thread(&mut self) -> io::Result<bool> {
        self.collect_ticks();
        self.run_queue.stops_in_turn = 0;
        let Some((.., tid)) = self.run_queue.threads.pop_first() else {
            return Ok(false);
        };
        self.begin_turn(tid);
        self.progress += 1;
        self.log(tid, format_args!("runs"));
        if let Some(ThreadState::Deferred) = self.set_state(tid, ThreadState::Running) {
            ignore_esrch(self.on_syscall_entry(tid))?;
            return Ok(true);
        }
        self.run_queue.switches += 1;
        if self.run_queue.switches > MAX_FREE_SWITCHES {
            self.leaks.crept += BUSY_WAIT_STEP;
            self.advance_and_fire(BUSY_WAIT_STEP)?;
        }
        self.resume(tid, ThreadState::Running)?;
        if !self.wakeups.are_known() {
            // A scan before it has run would be wasted.
            std::thread::yield_now();
        }
        Ok(true)
    }
}
