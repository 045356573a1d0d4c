//! How a node's time passes: when the runner says so, when a thread reads the clock in a loop, and when it computes for long.
//! Also fires the timeouts and timers that are then due.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, atomic::Ordering},
};

use sibcheck_base::node_clock::{ClockKind, NodeClock, RunTimeNs};

use super::{
    Tracer, ignore_esrch, preemption,
    processor::Registers,
    scheduling::Switch,
    steps::Steps,
    thread::{Channel, Thread, ThreadState, WaitEnd},
    timers::TimerId,
    vdso::{ClockPage, READ_BUDGET},
};
use crate::tracer::FORCED_STEPS;

/// How often a thread may read the clock from one call site before the program is idle. Each further read advances
/// time, so that a loop that polls the clock terminates.
const MAX_CLOCK_READS: u32 = 1_000;

/// The same while steps grow quickly: a program that measures one speed often measures others.
const MAX_FURTHER_READS: u32 = 200;

/// The further budgets of reads through a clock page, once the first is exhausted.
const VDSO_READ_REFILL: u32 = 20;

/// How long after its deadline a wait times out or a timer fires, in nanoseconds. A real clock has always passed the
/// deadline by then, and some runtimes wait again until it has.
const TIMER_SLACK: RunTimeNs = 1_000;

/// How a program has read its clock.
#[derive(Debug, Default)]
pub(super) struct ClockReads {
    /// The reads since the program was last idle, by thread and stack pointer: a loop that polls the clock always has the same.
    by_site: BTreeMap<(i32, u64), u32>,
    /// A process has exhausted its budget of vDSO reads since the program was last idle.
    has_exhausted_budget: bool,
    /// A thread has used the clock since the last query, apart from reads through the clock pages.
    was_used: bool,
    /// The highest count in `by_site`.
    most_at_one_site: u32,
    steps: Steps,
    grant: Option<Grant>,
}

/// The ticks that a running thread may take from its page: reads of the wall clock that advance the time.
#[derive(Debug)]
struct Grant {
    tid: i32,
    page: Arc<ClockPage>,
    ticks: u32,
}

impl ClockReads {
    /// The ticks that were taken and not yet collected.
    pub(super) fn ticks_so_far(&self) -> u64 {
        self.grant
            .as_ref()
            .map_or(0, |grant| grant.page.ticks_taken(grant.ticks).into())
    }

    /// Counts reads, and returns the number of all from their site.
    fn count(&mut self, tid: i32, stack_pointer: u64, reads: u32) -> u32 {
        let count = self.by_site.entry((tid, stack_pointer)).or_default();
        *count = count.saturating_add(reads);
        self.most_at_one_site = self.most_at_one_site.max(*count);
        *count
    }
}

/// What expires next.
enum Expiry {
    Thread(i32),
    Timer(TimerId),
}

impl Tracer {
    /// Returns the current virtual time of this node.
    pub(crate) fn now(&self) -> RunTimeNs {
        self.now
    }

    /// Advances the time to `now`, unless that is earlier.
    pub(crate) fn advance_to(&mut self, now: RunTimeNs) {
        if now > self.now {
            self.now = now;
            self.update_pages(READ_BUDGET);
        }
    }

    /// Writes the current time and this budget of reads to all clock pages.
    pub(super) fn update_pages(&self, read_budget: u32) {
        // Only a read that stops the thread can advance the time.
        let read_budget = if self.preemptions.has_begun() {
            0
        } else if self.clock_reads.steps.have_begun() {
            read_budget.min(VDSO_READ_REFILL)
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
        self.update_pages(READ_BUDGET);
    }

    /// Whether the program has used its clock since the last call.
    pub(crate) fn take_clock_used(&mut self) -> bool {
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
    pub(super) fn reset_clock_reads(&mut self, has_written: bool) {
        self.clock_reads.by_site.clear();
        self.clock_reads.most_at_one_site = 0;
        self.clock_reads.steps.on_idle(has_written);
        if std::mem::take(&mut self.clock_reads.has_exhausted_budget) {
            self.update_pages(READ_BUDGET);
        }
    }

    /// Lets a thread that is about to run read the wall clock without a stop, as often as it certainly stays within all limits.
    pub(super) fn grant_ticks(&mut self, tid: i32) {
        self.collect_ticks();
        if !self.clock.drifts()
            && !self.preemptions.has_begun()
            && (self.threads.len() == 1 && !self.rules.strict_turns
                || self.run_queue.has_turn(tid) && self.runs_alone(tid))
            && let Some(thread) = self.threads.get(&tid)
            && let Some(page) = self.pages.get(&thread.process)
        {
            let reads_left = MAX_CLOCK_READS.saturating_sub(self.clock_reads.most_at_one_site);
            let ticks = page.grant_ticks(reads_left.min(self.run_queue.stops_left()));
            self.clock_reads.grant = Some(Grant {
                tid,
                page: Arc::clone(page),
                ticks,
            });
        }
    }

    /// Ends the grant, and accounts for its ticks as [`Tracer::read_clock`] would have.
    pub(super) fn collect_ticks(&mut self) {
        let Some(Grant { tid, page, ticks }) = self.clock_reads.grant.take() else {
            return;
        };
        let before = self.now;
        for stack_pointer in page.revoke_ticks(ticks) {
            self.clock_reads.count(tid, stack_pointer, 1);
            self.run_queue.count_stop();
            self.progress += 1;
            self.now += preemption::CLOCK_TICK;
        }
        if self.now == before {
            return;
        }
        self.record_clock_use(ClockKind::Wall);
        if let Some(thread) = self.threads.get_mut(tid) {
            thread.interrupted_wait = None;
        }
        for other in self
            .pages
            .values()
            .filter(|other| !Arc::ptr_eq(other, &page))
        {
            other.update(&self.clock, self.now, READ_BUDGET);
        }
    }

    /// The time until which a read of the clock blocks, if its thread polls the clock in a loop.
    pub(super) fn clock_read_blocks_until(
        &mut self,
        tid: i32,
        registers: &Registers,
    ) -> Option<RunTimeNs> {
        let site = (tid, registers.stack_pointer());
        let reads = self.clock_reads.by_site.get(&site);
        let is_frequent = reads.is_some_and(|reads| *reads > MAX_CLOCK_READS);
        if is_frequent && self.clock_reads.steps.are_many() {
            self.watchers.add(site);
        }
        let take_turn = || self.free_turns.take(tid, self.now);
        Some(self.now + self.watchers.on_read(site, is_frequent, take_turn)?)
    }

    /// Returns the clock's value for a thread that reads it, and enforces the limits on reads.
    pub(super) fn read_clock(&mut self, tid: i32, registers: &Registers, kind: ClockKind) -> u64 {
        self.record_clock_use(kind);
        let process = self.threads.get(&tid).map(|thread| thread.process);
        let page = process.and_then(|process| self.pages.get(&process));
        let mut reads = 1;
        if self.preemptions.has_begun() {
            self.now += preemption::CLOCK_TICK;
        } else if kind == ClockKind::Wall {
            // Requests that have waited in a pause would otherwise get equal timestamps.
            self.advance_to(self.now + preemption::CLOCK_TICK);
        } else if page.is_some_and(|page| page.is_budget_exhausted()) {
            // This read is a sample of those that did not stop.
            reads += VDSO_READ_REFILL;
            self.update_pages(VDSO_READ_REFILL);
            self.clock_reads.has_exhausted_budget = true;
        }
        let limit = if self.clock_reads.steps.grow_quickly() {
            MAX_FURTHER_READS
        } else {
            MAX_CLOCK_READS
        };
        if self
            .clock_reads
            .count(tid, registers.stack_pointer(), reads)
            > limit
        {
            self.advance_for_busy_wait();
        }
        self.clock.shows(kind, self.now)
    }

    /// Advances the time for a thread that reads the clock in a loop.
    fn advance_for_busy_wait(&mut self) {
        self.wait_for_new_threads();
        let step = self.clock_reads.steps.draw(self.now);
        // The kernel decides at which of these steps an untracked thread runs, unless this one yields to a queued one.
        let may_wake =
            !self.rules.strict_turns || self.due().is_some_and(|due| due <= self.now + step);
        if may_wake
            && !self.wakeups.are_known()
            && self.threads.len() > 1
            && self.run_queue.is_empty()
        {
            self.leaks
                .calls
                .insert("the order of threads while one reads the clock in a loop");
        }
        // Errors only concern threads that are gone.
        let _ = self.advance_and_fire(step);
        // Each further read has to stop.
        self.update_pages(0);
        self.clock_reads.has_exhausted_budget = true;
    }

    /// The reads of the clock pages that bring a thread closer to its first growing step.
    pub(super) fn page_reads(&self) -> u64 {
        self.pages.values().map(|page| page.reads()).sum()
    }

    /// A count that grows while a thread works towards a time that it will soon read, as one does to measure its speed.
    pub(crate) fn reads_towards_deadline(&self) -> u64 {
        let reads = &self.clock_reads;
        if reads.steps.are_many() || self.leaks.crept > 0 {
            return 0;
        }
        self.page_reads()
            + reads.ticks_so_far()
            + reads
                .by_site
                .values()
                .map(|count| u64::from(*count))
                .sum::<u64>()
    }

    /// Advances the time because a thread is CPU-bound.
    pub(crate) fn advance_for_cpu_time(&mut self, by: RunTimeNs) -> io::Result<()> {
        self.wakeups.require_scan();
        self.handle_stops()?;
        // It may be spinning until a queued thread goes on.
        if self.run_next_thread()? {
            return Ok(());
        }
        self.leaks.crept += by;
        self.advance_and_fire(by)
    }

    /// Advances the time while the program runs, and fires everything that is due.
    pub(super) fn advance_and_fire(&mut self, by: RunTimeNs) -> io::Result<()> {
        // A thread may be spinning on a lock of the preempted one, which takes much real time.
        if self
            .threads
            .values()
            .any(|thread| matches!(thread.state(), ThreadState::Held(_)))
        {
            self.preemptions.end();
        }
        FORCED_STEPS.fetch_add(1, Ordering::Relaxed);
        self.now += by;
        self.update_pages(READ_BUDGET);
        while self.fire()? {}
        Ok(())
    }

    /// Returns when the next timer or wait expires, but not before the current time. O(timers).
    pub(crate) fn due(&self) -> Option<RunTimeNs> {
        self.next_expiry().map(|(when, _, _)| when.max(self.now))
    }

    fn next_expiry(&self) -> Option<(RunTimeNs, u64, Expiry)> {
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
                if id.sends_signal() {
                    self.expect_signal()?;
                }
                self.wakeups.on_output(Channel::Pipes);
                self.timers.fire(id, &self.clock, self.now);
            }
            Expiry::Thread(tid) => ignore_esrch(self.on_deadline(tid))?,
        }
        Ok(true)
    }

    /// Ends the timed wait of a thread, or the time for which it is held.
    fn on_deadline(&mut self, tid: i32) -> nix::Result<()> {
        let Some(timeout) = self.threads.get(&tid).and_then(Thread::timeout) else {
            if self.work.has_begun(tid) {
                return self.resume_or_queue(tid, Some(Switch::Deferred));
            }
            self.set_state(tid, ThreadState::Running);
            return self.on_syscall_entry(tid);
        };
        self.record_clock_use(timeout.deadline.kind);
        self.end_wait(tid, WaitEnd::TimesOut)
    }
}
