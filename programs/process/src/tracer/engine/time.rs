//! How a node's time passes: when the runner says so, when a thread reads the clock in a loop, and when it computes for long.
//! Also fires the timeouts and timers that are then due.

use std::{collections::BTreeMap, io};

use nix::{sys::ptrace, unistd::Pid};
use sibcheck_base::node_clock::{ClockKind, NodeClock, Run};

use super::{Tracer, ignore_esrch, preemption, thread::State, timers::TimerId, x86_64::Registers};

/// How often a thread may read the clock from one call site before the program is idle. Each further read advances
/// time, so that a loop that polls the clock terminates.
const MAX_CLOCK_READS: u32 = 1_000;

/// The same limit for all threads of a process that reads the clock through the vDSO, without stops, and the limit
/// after each further advance of time.
pub(super) const VDSO_READ_BUDGET: u32 = 20_000;
const VDSO_READ_REFILL: u32 = 20;

/// How far a clock read beyond these limits advances time, in nanoseconds.
pub(super) const BUSY_WAIT_STEP: Run = 20_000;

/// How long after its deadline a wait times out or a timer fires, in nanoseconds. A real clock has always passed the
/// deadline by then, and some runtimes wait again until it has.
const TIMER_SLACK: Run = 1_000;

/// How a program has read its clock.
#[derive(Debug, Default)]
pub(super) struct ClockReads {
    /// The reads since the program was last idle, by thread and stack pointer: a loop that polls the clock always has the same.
    by_site: BTreeMap<(i32, u64), u32>,
    /// A process has exhausted its budget of vDSO reads since the program was last idle.
    has_exhausted_budget: bool,
    /// A thread has used the clock since the last query, apart from reads through the clock pages.
    was_used: bool,
}

/// What expires next.
enum Expiry {
    Thread(i32),
    Timer(TimerId),
}

impl Tracer {
    /// Returns the current virtual time of this node.
    pub(crate) fn now(&self) -> Run {
        self.now
    }

    /// Advances the time to `now`, unless that is earlier.
    pub(crate) fn advance_to(&mut self, now: Run) {
        if now > self.now {
            self.now = now;
            self.update_pages(VDSO_READ_BUDGET);
        }
    }

    /// Writes the current time and this budget of reads to all clock pages.
    pub(super) fn update_pages(&self, read_budget: u32) {
        // Only a read that stops the thread can advance the time.
        let read_budget = if self.preemptions.has_begun() {
            0
        } else {
            read_budget
        };
        for page in self.pages.values() {
            page.update(&self.clock, self.now, read_budget);
        }
    }

    /// Replaces the node's clock.
    pub(crate) fn set_clock(&mut self, clock: NodeClock) {
        self.clock = clock;
        self.threads.on_clock_change(&clock);
        self.update_pages(VDSO_READ_BUDGET);
    }

    /// Whether the program has used its clock since the last call.
    pub(crate) fn clock_was_used(&mut self) -> bool {
        let drifts = self.clock.drifts();
        // All pages are queried, so that all counters are reset.
        let read = self.pages.values().map(|page| page.take_was_read(drifts));
        let read = read.fold(false, |any, read| any | read);
        std::mem::take(&mut self.clock_reads.was_used) | read
    }

    /// Records that the program uses one of the node's clocks.
    fn record_clock_use(&mut self, kind: ClockKind) {
        self.clock_reads.was_used |= kind == ClockKind::Wall || self.clock.drifts();
    }

    /// Lifts the limits on the clock reads of a program that has become idle.
    pub(super) fn reset_clock_reads(&mut self) {
        self.clock_reads.by_site.clear();
        if std::mem::take(&mut self.clock_reads.has_exhausted_budget) {
            self.update_pages(VDSO_READ_BUDGET);
        }
    }

    /// Returns the clock's value for a thread that reads it, and enforces the limits on reads.
    pub(super) fn read_clock(&mut self, tid: i32, registers: &Registers, kind: ClockKind) -> u64 {
        self.record_clock_use(kind);
        let process = self.threads.get(&tid).map(|thread| thread.process);
        let page = process.and_then(|process| self.pages.get(&process));
        if self.preemptions.has_begun() {
            self.now += preemption::CLOCK_TICK;
        } else if kind == ClockKind::Wall && self.rules.wall_clock_ticks {
            // Requests that have waited in a pause would otherwise get equal timestamps.
            self.advance_to(self.now + preemption::CLOCK_TICK);
        } else if page.is_some_and(|page| page.is_budget_exhausted()) {
            return self.on_vdso_budget_exhausted(kind);
        }
        let count = self
            .clock_reads
            .by_site
            .entry((tid, registers.stack_pointer()))
            .or_default();
        *count = count.saturating_add(1);
        if *count > MAX_CLOCK_READS {
            self.advance_for_busy_wait();
        }
        self.clock.shows(kind, self.now)
    }

    /// Advances the time for a thread that reads the clock in a loop.
    fn advance_for_busy_wait(&mut self) {
        self.wait_for_new_threads();
        // The kernel decides at which of these steps any other thread runs, unless this one yields to a queued one.
        if self.threads.len() > 1 && self.run_queue.is_empty() {
            self.leaks
                .calls
                .insert("the order of threads while one reads the clock in a loop");
        }
        // Errors only concern threads that are gone.
        let _ = self.advance_and_fire(BUSY_WAIT_STEP);
    }

    /// Handles a process that has exhausted its budget of vDSO reads, and returns the clock's value.
    fn on_vdso_budget_exhausted(&mut self, kind: ClockKind) -> u64 {
        if std::mem::replace(&mut self.clock_reads.has_exhausted_budget, true) {
            self.advance_for_busy_wait();
            self.update_pages(VDSO_READ_REFILL);
        } else {
            self.update_pages(VDSO_READ_BUDGET);
        }
        self.clock.shows(kind, self.now)
    }

    /// Advances the time because a thread is CPU-bound.
    pub(crate) fn advance_for_cpu_time(&mut self, by: Run) -> io::Result<()> {
        // It may be spinning until a queued thread goes on.
        if self.run_next_thread()? {
            return Ok(());
        }
        self.leaks.crept += by;
        self.advance_and_fire(by)
    }

    /// Advances the time while the program runs, and fires everything that is due.
    pub(super) fn advance_and_fire(&mut self, by: Run) -> io::Result<()> {
        // A thread may be spinning on a lock of the preempted one, which takes much real time.
        if self
            .threads
            .values()
            .any(|thread| matches!(thread.state(), State::Held(_)))
        {
            self.preemptions.end();
        }
        self.now += by;
        self.update_pages(VDSO_READ_BUDGET);
        while self.fire()? {}
        Ok(())
    }

    /// Returns when the next timer or wait expires, but not before the current time. O(timers).
    pub(crate) fn due(&self) -> Option<Run> {
        self.next_expiry().map(|(when, _, _)| when.max(self.now))
    }

    fn next_expiry(&self) -> Option<(Run, u64, Expiry)> {
        let thread = self
            .threads
            .next_deadline()
            .map(|(when, number, tid)| (when, number, Expiry::Thread(tid)));
        let timer = self
            .timers
            .next_expiry(&self.clock)
            .map(|(when, number, id)| (when, number, Expiry::Timer(id)));
        let (when, number, expiry) = thread
            .into_iter()
            .chain(timer)
            .min_by_key(|(when, number, _)| (*when, *number))?;
        Some((when.saturating_add(TIMER_SLACK), number, expiry))
    }

    /// Fires the first timer or wait that is due now. Returns false if there is none.
    pub(crate) fn fire(&mut self) -> io::Result<bool> {
        let Some((_, number, expiry)) = self.next_expiry().filter(|(when, _, _)| *when <= self.now)
        else {
            return Ok(false);
        };
        if let Some(log) = &mut self.log {
            log.write(self.now, number, format_args!("is due"));
        }
        match expiry {
            Expiry::Timer(id) => {
                if let Some(kind) = self.timers.clock_kind(id) {
                    self.record_clock_use(kind);
                }
                self.timers.fire(id, &self.clock, self.now);
            }
            Expiry::Thread(tid) => ignore_esrch(self.on_deadline(tid))?,
        }
        Ok(true)
    }

    /// Ends the timed wait of a thread, or the time for which it is held.
    fn on_deadline(&mut self, tid: i32) -> nix::Result<()> {
        let Some(State::Blocked(mut wait)) = self.set_state(tid, State::Running) else {
            return self.on_syscall_entry(tid);
        };
        if let Some(timeout) = &wait.timeout {
            self.record_clock_use(timeout.deadline.kind);
        }
        wait.has_timed_out = true;
        self.set_state(tid, State::Blocked(wait));
        ptrace::interrupt(Pid::from_raw(tid))
    }
}
