//! Detects from outside when a program is idle, without its cooperation.
//!
//! **Definition.** A program is idle at an instant when every thread of its process and of all its descendants sleeps
//! at that instant, and its input has been read. From then on nothing happens in it until an external event wakes it.
//!
//! **How threads that are checked one after the other prove a common instant.** Two logical times are kept for each
//! thread. At the first it was *blocked* (according to `syscall`), its `schedstat` counters having been read just
//! before. The second is the latest check that found, in this order, its state sleeping and its counters unchanged. It
//! cannot have run in between, since that changes the counters; and if it had been woken, it could not be sleeping at
//! the check without having run. So it slept during the whole interval between the two times. If the latest start of
//! these intervals is before the earliest end, all intervals share an instant. Threads that have not run since the last
//! delivery keep the start of their interval, and cost one check.
//!
//! The state alone is not enough: the kernel sets it before a thread leaves the CPU, and within `wait4` it can stay set
//! for long while the thread runs. In an experiment with states and counters alone, 71 of 4,000 deliveries to a shell
//! with background jobs were reported as finished too early.
//!
//! **How no thread is missed.** Every new thread gets the next free id, and the last id assigned is known
//! ([`LastPid`]). While it does not change, the tracked threads are all there are. When it has changed, each id in
//! between is looked up while all tracked threads sleep (so that none is in the middle of `clone`). Then the tracked
//! threads are checked again, and the last id must not have changed meanwhile. If it has, the ids already looked up
//! need not be looked up again: the scan is in ascending order, and a thread that had already exited can only have left
//! children with higher ids. So new threads of other programs, however many, only cost the time of their lookups. A
//! thread belongs to the program when it is in its process group, in a tracked process or a child of one, or in a
//! process that inherited its data folder's environment variable. This also finds children that were orphaned or lead
//! their own group. Where the last id is not available (some containers present another `/proc/loadavg`), all of
//! `/proc` is listed instead, each time.
//!
//! An exiting process notifies its parent only after it appears as a zombie, so zombies must pass the same proof before
//! they are dropped.
//!
//! **Limitations.** A descendant that leaves the group, is orphaned and clears its environment, all between two checks,
//! is missed. Where `syscall` is hidden (another user's process, a program that protects its memory,
//! `kernel.yama.ptrace_scope` of 2 or more), a thread counts as blocked when its counters have not changed for
//! [`STABLE_PERIOD`]. That is slow, and misses a thread that was preempted just before it went to sleep.

use std::{
    collections::BTreeSet,
    io,
    sync::OnceLock,
    time::{Duration, Instant},
};

use sibcheck_base::sorting::Gather as _;

use super::{
    now,
    threads::{self, Blocking, LastPid, SchedStat, SchedulingState, TaskStatus, Thread},
    tracer, wakeups,
};

/// The number of passes over the tracked threads before the program counts as busy, because some of them keep running.
const MAX_PASSES: usize = 4;
/// The number of scans for new threads before the program counts as busy.
const MAX_SCAN_ROUNDS: usize = 4;
/// With more new ids than this, listing all processes is cheaper than looking up each id.
const MAX_LOOKUPS: u32 = 256;

/// More than two ticks of the slowest kernel clock (100 Hz): the `schedstat` counters of a running thread change at
/// every tick.
const STABLE_PERIOD: Duration = Duration::from_millis(25);

/// Whether idleness can be detected on this system: this needs a `/proc` with thread states and `schedstat`.
///
/// Without it [`Process::deliver`](super::Process::deliver) returns
/// [`NotIdleReason::Unobservable`](super::NotIdleReason::Unobservable), and programs have to be checked in real time.
pub fn supported() -> bool {
    static SUPPORTED: OnceLock<bool> = OnceLock::new();
    *SUPPORTED.get_or_init(threads::schedstat_is_available)
}

/// The result of a check of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    /// There was an instant after the last [`IdleDetector::invalidate`] at which all threads slept.
    Idle,
    /// There was no such instant, or it is not proved yet.
    Busy,
    /// The root process has exited.
    Dead,
}

/// A logical time: a counter, not a measured time.
type LogicalTime = u64;

#[derive(Debug)]
struct TrackedThread {
    thread: Thread,
    schedstat: Option<SchedStat>,
    /// The counters at [`IdleDetector::begin_wait`].
    initial_schedstat: Option<SchedStat>,
    /// When it was seen blocked, with the counters in `schedstat`.
    blocked_at: Option<LogicalTime>,
    /// It slept from `blocked_at` to this time. 0: not seen sleeping since.
    asleep_until: LogicalTime,
    /// Since when the counters have not changed; only kept where `syscall` is hidden.
    stable_since: Option<Instant>,
}

/// Tracks the threads of one program and its descendants, and detects when all of them sleep.
#[derive(Debug)]
pub(super) struct IdleDetector {
    root: u32,
    /// `NAME=value`, inherited by descendants.
    env_variable: Vec<u8>,
    /// The thread that ran last comes first.
    tracked: Vec<TrackedThread>,
    last_pid: Option<LastPid>,
    /// All threads with ids up to this one are tracked.
    complete_up_to: Option<u32>,
    /// The highest id and the time of the last scan, which found no new thread of the program.
    last_scan: Option<(u32, LogicalTime)>,
    /// Threads above `complete_up_to` that have exited, but may still appear as zombies.
    exited: BTreeSet<u32>,
    clock: LogicalTime,
    invalidated_at: LogicalTime,
    /// All new threads are reported through [`IdleDetector::add_spawned`].
    spawns_are_reported: bool,
}

/// Returns how long a thread has waited for a CPU.
fn run_delay(tracked: &TrackedThread) -> Duration {
    let schedstat = tracked.thread.schedstat().ok().flatten();
    schedstat.map_or(Duration::ZERO, |schedstat| schedstat.run_delay())
}

/// The last pid assigned before a program starts.
#[derive(Debug)]
pub(super) struct PidBaseline {
    last_pid: Option<(LastPid, u32)>,
}

impl PidBaseline {
    pub(super) fn now() -> Self {
        let last_pid = LastPid::open().and_then(|last| {
            let pid = last.read()?;
            Some((last, pid))
        });
        Self { last_pid }
    }
}

impl IdleDetector {
    /// Tracks process `root`, which leads its own group and was started after `baseline`. Without `baseline`, all new
    /// threads must be reported through [`IdleDetector::add_spawned`].
    pub(super) fn new(
        root: u32,
        env_variable: Vec<u8>,
        baseline: Option<PidBaseline>,
    ) -> io::Result<Self> {
        let spawns_are_reported = baseline.is_none();
        // The program's own pid shows whether the last pid is reliable.
        let baseline = baseline.and_then(|baseline| baseline.last_pid);
        let trusted = baseline.and_then(|(last, start)| {
            let end = last.read()?;
            let in_range = if start <= end {
                start < root && root <= end
            } else {
                root > start || root <= end
            };
            in_range.then_some((last, start))
        });
        let (last_pid, complete_up_to) = trusted.unzip();
        let mut detector = Self {
            root,
            env_variable,
            tracked: Vec::new(),
            last_pid,
            complete_up_to,
            last_scan: None,
            exited: BTreeSet::new(),
            clock: 0,
            invalidated_at: 0,
            spawns_are_reported,
        };
        detector.add(root, root)?;
        Ok(detector)
    }

    /// Starts a new wait for the program to become idle.
    pub(super) fn begin_wait(&mut self) {
        for tracked in &mut self.tracked {
            if self.spawns_are_reported {
                // `check_traced` does not keep the counters current. The next check reports an error.
                let _ = tracked.update_schedstat();
            }
            tracked.initial_schedstat = tracked.schedstat;
        }
        self.invalidate();
    }

    /// Returns the longest time that any thread has waited for a CPU since [`IdleDetector::begin_wait`].
    pub(super) fn run_delay(&self) -> Duration {
        let threads = self.tracked.iter();
        let waits = threads.map(|tracked| {
            let before = tracked
                .initial_schedstat
                .map_or(Duration::ZERO, |schedstat| schedstat.run_delay());
            run_delay(tracked).saturating_sub(before)
        });
        waits.max().unwrap_or_default()
    }

    /// Returns the longest time that any thread has waited for a CPU since it was started.
    pub(super) fn total_run_delay(&self) -> Duration {
        self.tracked.iter().map(run_delay).max().unwrap_or_default()
    }

    /// Returns the total CPU time of the tracked threads.
    pub(super) fn cpu_time(&self) -> Duration {
        let threads = self.tracked.iter();
        let schedstat = threads.filter_map(|tracked| tracked.thread.schedstat().ok().flatten());
        schedstat.map(|schedstat| schedstat.cpu_time()).sum()
    }

    /// Whether the program has several threads, or has used CPU time in one that was gone before it was seen.
    pub(super) fn has_had_threads(&self) -> bool {
        self.tracked.len() > 1
            || tracer::cpu_time(self.root).is_some_and(|all| all > self.cpu_time())
    }

    /// Invalidates earlier checks, because something was done to the program.
    pub(super) fn invalidate(&mut self) {
        self.clock += 1;
        self.invalidated_at = self.clock;
        self.last_scan = None;
    }

    /// Adds the threads that a tracer has seen spawn. Each spawn also drops those that it has seen exit.
    pub(super) fn add_spawned(&mut self, tracer: &mut tracer::Tracer) -> io::Result<()> {
        for (process, tid) in tracer.take_spawned_threads() {
            self.tracked.retain(|tracked| {
                tracked.thread.tid != tid && tracer.has_thread(tracked.thread.tid)
            });
            self.add(process, tid)?;
        }
        Ok(())
    }

    /// Checks whether the program is idle. This is cheap when it is not: the thread that ran last is checked first.
    /// Where spawned threads are reported, a stopped thread counts as idle only if `is_suspended` holds for it.
    pub(super) fn check(&mut self, is_suspended: &dyn Fn(u32) -> bool) -> io::Result<Activity> {
        for _ in 0..MAX_SCAN_ROUNDS {
            match self.check_tracked_threads(is_suspended)? {
                Activity::Idle => {}
                other => return Ok(other),
            }
            if self.spawns_are_reported {
                return Ok(Activity::Idle);
            }
            let last = self.last_pid.as_ref().map_or(Some(0), LastPid::read);
            let Some(last) = last else {
                self.last_pid = None;
                self.complete_up_to = None;
                continue;
            };
            if self.complete_up_to == Some(last) {
                return Ok(Activity::Idle);
            }
            if let Some((to, scanned_at)) = self.last_scan
                && self.latest_blocked_at() <= scanned_at
            {
                if self.last_pid.is_some() {
                    self.complete_up_to = Some(to);
                    self.exited.retain(|tid| *tid > to);
                }
                if to == last {
                    return Ok(Activity::Idle);
                }
            }
            self.clock += 1;
            let scanned_at = self.clock;
            if self.scan_for_new_threads(last)? {
                self.last_scan = None;
                return Ok(Activity::Busy);
            }
            self.last_scan = Some((last, scanned_at));
        }
        Ok(Activity::Busy)
    }

    /// A cheaper check for a traced program, whose caller must then find no ptrace-stop pending. If each thread is seen
    /// blocked and the CPU time of all is the same before and after, none has run to wake another.
    ///
    /// A thread that was woken from another CPU still shows its syscall until its own CPU has queued it. So unless the
    /// caller shares its CPU with the program, the state of each thread is read too. So it is during an exit.
    ///
    /// Returns `None` if it takes [`IdleDetector::check`] to tell.
    pub(super) fn check_traced(&mut self, tracer: &tracer::Tracer) -> Option<Activity> {
        let syscalls_suffice = tracer.shares_cpu() && !tracer.may_have_exits();
        let root = self.root;
        let mut free = self
            .tracked
            .iter()
            .filter(|tracked| !tracer.holds(tracked.thread.tid));
        let can_wake_each_other = free.nth(1).is_some();
        let processes = self.tracked.iter().map(|tracked| tracked.thread.process);
        let children: BTreeSet<u32> = processes.filter(|process| *process != root).gather();
        let cpu_time = || {
            if !can_wake_each_other {
                return Some(Duration::ZERO);
            }
            let all = children.iter().copied().chain([root]);
            all.map(tracer::cpu_time).sum::<Option<Duration>>()
        };
        let before = cpu_time()?;
        for index in 0..self.tracked.len() {
            let thread = &self.tracked[index].thread;
            if tracer.holds(thread.tid) {
                continue;
            }
            let awaits_event = |syscall, arguments| {
                syscalls_suffice
                    && tracer::awaits_event(syscall, arguments, tracer.reads_pipe(thread.process))
            };
            match thread.blocked_state(awaits_event).ok()? {
                Some(SchedulingState::Sleeping) => continue,
                Some(SchedulingState::Runnable) => self.tracked[..=index].rotate_right(1),
                None if thread.tid != root => drop(self.tracked.remove(index)),
                _ => return None,
            }
            return Some(Activity::Busy);
        }
        Some(if cpu_time()? == before {
            Activity::Idle
        } else {
            Activity::Busy
        })
    }

    /// Whether no thread can wake up without new input. The result is current only while the program is idle.
    pub(super) fn blocks_indefinitely(&self) -> bool {
        let children = self.descendants().into_iter().map(|child| child.process);
        let mut processes = children.chain([self.root]);
        let mut threads = self.tracked.iter();
        threads.all(|tracked| wakeups::blocks_indefinitely(&tracked.thread))
            && !processes.any(wakeups::has_wakeup_sources)
    }

    /// Whether a thread waits for the lock of a file. False if unknown.
    pub(super) fn awaits_file_lock(&self) -> bool {
        let threads = self.tracked.iter();
        let mut syscalls = threads.filter_map(|tracked| tracked.thread.blocking_syscall());
        syscalls.any(|(number, arguments)| tracer::awaits_file_lock(number, arguments))
    }

    /// Whether every thread of the root process is stopped or has exited.
    pub(super) fn poll_stopped(&mut self) -> io::Result<bool> {
        self.refresh()?;
        for tracked in &self.tracked {
            if tracked.thread.process == self.root
                && matches!(
                    tracked.thread.state()?,
                    Some(SchedulingState::Sleeping | SchedulingState::Runnable)
                )
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Scans for new threads and processes, whatever the tracked ones are doing. Returns whether there were any.
    pub(super) fn refresh(&mut self) -> io::Result<bool> {
        let last = self.last_pid.as_ref().and_then(LastPid::read);
        if self.spawns_are_reported || (last.is_some() && self.complete_up_to == last) {
            return Ok(false);
        }
        self.scan_for_new_threads(last.unwrap_or(0))
    }

    /// Returns one thread of each remaining descendant process, excluding the root.
    pub(super) fn descendants(&self) -> Vec<&Thread> {
        let mut seen = BTreeSet::from([self.root]);
        let mut processes = Vec::new();
        for tracked in &self.tracked {
            if seen.insert(tracked.thread.process) {
                processes.push(&tracked.thread);
            }
        }
        processes
    }

    fn latest_blocked_at(&self) -> LogicalTime {
        self.tracked
            .iter()
            .filter_map(|tracked| tracked.blocked_at)
            .max()
            .unwrap_or(0)
    }

    /// Tries to find an instant after the last invalidation at which all tracked threads slept.
    fn check_tracked_threads(
        &mut self,
        is_suspended: &dyn Fn(u32) -> bool,
    ) -> io::Result<Activity> {
        let spawns_are_reported = self.spawns_are_reported;
        let last_scan = self.last_scan.map_or(0, |(_, scanned_at)| scanned_at);
        let mut after = self
            .latest_blocked_at()
            .max(self.invalidated_at)
            .max(last_scan);
        // The first thread has most likely run; its counters alone show that, without a full check.
        if let Some(first) = self.tracked.first_mut()
            && first.asleep_until < self.invalidated_at
        {
            first.update_schedstat()?;
        }
        for _ in 0..MAX_PASSES {
            let mut overlap = true;
            let mut index = 0;
            while let Some(tracked) = self.tracked.get_mut(index) {
                if tracked.asleep_until >= after {
                    index += 1;
                    continue;
                }
                let had_run = tracked.blocked_at.is_none();
                let policy = if spawns_are_reported {
                    StopPolicy::Traced(is_suspended(tracked.thread.tid))
                } else {
                    StopPolicy::Idle
                };
                let mut result = tracked.check(&mut self.clock, policy)?;
                if result == ThreadCheck::Ran {
                    // It may be blocked by now.
                    result = tracked.check(&mut self.clock, policy)?;
                }
                if let Some(blocked_at) = tracked.blocked_at
                    && blocked_at > after
                {
                    // The threads before it were checked too early.
                    after = blocked_at;
                    overlap &= index == 0;
                }
                match result {
                    ThreadCheck::Asleep => {
                        if had_run {
                            self.tracked[..=index].rotate_right(1);
                        }
                        index += 1;
                    }
                    ThreadCheck::Ran | ThreadCheck::Busy => {
                        self.tracked[..=index].rotate_right(1);
                        return Ok(Activity::Busy);
                    }
                    ThreadCheck::Exited if tracked.thread.tid == self.root => {
                        return Ok(Activity::Dead);
                    }
                    ThreadCheck::Exited => {
                        // Its last action may have been to wake a thread that was already checked.
                        self.clock += 1;
                        after = self.clock;
                        overlap = false;
                        let exited = self.tracked.remove(index);
                        self.exited.insert(exited.thread.tid);
                    }
                }
            }
            if overlap {
                return Ok(Activity::Idle);
            }
        }
        Ok(Activity::Busy)
    }

    /// Looks up all ids assigned after `complete_up_to`. Returns whether any is a new thread of the program.
    fn scan_for_new_threads(&mut self, last: u32) -> io::Result<bool> {
        let mut found = false;
        match self.complete_up_to {
            Some(complete) if complete <= last && last - complete <= MAX_LOOKUPS => {
                for tid in complete + 1..=last {
                    if self.is_tracked(tid) {
                        continue;
                    }
                    if let Some(task) = TaskStatus::of(tid)
                        && self.is_ours(tid, task)
                        && !self.is_known_zombie(tid, task)
                    {
                        self.add(task.process, tid)?;
                        found = true;
                    }
                }
            }
            // The ids have wrapped around, or there are too many new ones.
            _ => {
                for process in threads::numeric_entries("/proc")? {
                    let Some(task) = TaskStatus::of(process) else {
                        continue;
                    };
                    if !self.is_ours(process, task) || self.is_known_zombie(process, task) {
                        continue;
                    }
                    for tid in threads::numeric_entries(&format!("/proc/{process}/task"))? {
                        if !self.is_tracked(tid) {
                            self.add(process, tid)?;
                            found = true;
                        }
                    }
                }
            }
        }
        Ok(found)
    }

    fn is_ours(&self, tid: u32, task: TaskStatus) -> bool {
        task.group == self.root
            || self.tracked.iter().any(|tracked| {
                tracked.thread.process == task.process || tracked.thread.process == task.parent
            })
            || (tid == task.process && threads::has_env_variable(tid, &self.env_variable))
    }

    fn is_tracked(&self, tid: u32) -> bool {
        self.tracked.iter().any(|tracked| tracked.thread.tid == tid)
    }

    fn is_known_zombie(&self, tid: u32, task: TaskStatus) -> bool {
        task.zombie && self.exited.contains(&tid)
    }

    fn add(&mut self, process: u32, tid: u32) -> io::Result<()> {
        if let Some(thread) = Thread::open(process, tid)? {
            self.tracked.push(TrackedThread {
                thread,
                schedstat: None,
                initial_schedstat: None,
                blocked_at: None,
                asleep_until: 0,
                stable_since: None,
            });
        }
        Ok(())
    }
}

/// How to interpret a stopped thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StopPolicy {
    Idle,
    /// It waits for its tracer to handle a ptrace-stop, unless it is suspended (true).
    Traced(bool),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ThreadCheck {
    Asleep,
    /// Its `schedstat` counters changed.
    Ran,
    Busy,
    Exited,
}

impl TrackedThread {
    fn check(&mut self, clock: &mut LogicalTime, policy: StopPolicy) -> io::Result<ThreadCheck> {
        if self.blocked_at.is_none() && !self.check_blocked(clock)? {
            return Ok(ThreadCheck::Busy);
        }
        *clock += 1;
        let checked_at = *clock;
        let state = self.thread.state()?;
        match (state, policy) {
            (
                Some(SchedulingState::Uninterruptible | SchedulingState::Stopped),
                StopPolicy::Traced(true),
            ) => {}
            (Some(SchedulingState::Runnable | SchedulingState::Uninterruptible), _)
            | (Some(SchedulingState::Stopped), StopPolicy::Traced(false)) => {
                return Ok(ThreadCheck::Busy);
            }
            _ => {}
        }
        if self.update_schedstat()? {
            return Ok(ThreadCheck::Ran);
        }
        match state {
            Some(SchedulingState::Zombie) | None => Ok(ThreadCheck::Exited),
            Some(_) => {
                self.asleep_until = checked_at;
                Ok(ThreadCheck::Asleep)
            }
        }
    }

    /// Rereads the `schedstat` counters, and returns whether they changed.
    fn update_schedstat(&mut self) -> io::Result<bool> {
        let schedstat = self.thread.schedstat()?;
        // A thread that is gone has notified its parent before.
        let ran = schedstat.is_some() && schedstat != self.schedstat;
        if ran {
            self.schedstat = schedstat;
            self.blocked_at = None;
            self.asleep_until = 0;
            self.stable_since = None;
        }
        Ok(ran)
    }

    fn check_blocked(&mut self, clock: &mut LogicalTime) -> io::Result<bool> {
        if self.schedstat.is_none() {
            self.update_schedstat()?;
        }
        let blocked = match self.thread.blocking() {
            Blocking::Blocked => true,
            Blocking::Runnable => false,
            Blocking::Hidden => {
                let since = *self.stable_since.get_or_insert_with(now);
                // The check that follows shows whether the counters are still the same.
                since.elapsed() >= STABLE_PERIOD
            }
        };
        if blocked {
            *clock += 1;
            self.blocked_at = Some(*clock);
        }
        Ok(blocked)
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::{BufRead, BufReader, Write},
        os::unix::process::CommandExt,
        process::{Child, Command, Stdio},
        sync::atomic::{AtomicBool, Ordering},
        thread::{self, sleep},
    };

    use super::*;

    /// Computes for 50 ms in a child process before it echoes a line.
    const SLOW_SCRIPT: &str = "while read x; do
        sh -c 'i=0; while [ $i -lt 50000 ]; do i=$((i+1)); done'; echo $x; done";

    fn start() -> Option<(Child, IdleDetector)> {
        if !supported() {
            crate::skip::skip("a system that shows the states of threads");
            return None;
        }
        let baseline = PidBaseline::now();
        let child = Command::new("sh")
            .args(["-c", SLOW_SCRIPT])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()
            .expect("start");
        let detector =
            IdleDetector::new(child.id(), b"NO=1".to_vec(), Some(baseline)).expect("watch");
        assert!(
            detector.last_pid.is_some(),
            "the last number is not to be trusted"
        );
        Some((child, detector))
    }

    /// Asserts that each line is echoed before the program is reported as idle.
    fn run(child: &mut Child, detector: &mut IdleDetector, adjust: fn(&mut IdleDetector)) {
        let mut stdin = child.stdin.take().expect("stdin");
        let mut stdout = BufReader::new(child.stdout.take().expect("stdout"));
        for number in 0..10 {
            writeln!(stdin, "{number}").expect("write");
            while rustix::io::ioctl_fionread(&stdin).expect("ask") > 0 {}
            detector.invalidate();
            loop {
                adjust(detector);
                match detector.check(&|_| false).expect("look") {
                    Activity::Idle => break,
                    Activity::Busy => sleep(Duration::from_micros(50)),
                    Activity::Dead => panic!("dead"),
                }
            }
            let waiting = rustix::io::ioctl_fionread(stdout.get_ref()).expect("ask");
            assert_eq!(waiting, 2, "rest before the answer to {number}");
            stdout.read_line(&mut String::new()).expect("read");
        }
        drop(stdin);
        child.wait().expect("wait");
        detector.invalidate();
        assert_eq!(detector.check(&|_| false).expect("look"), Activity::Dead);
    }

    #[test]
    fn idle_is_detected() {
        let Some((mut child, mut detector)) = start() else {
            return;
        };
        run(&mut child, &mut detector, |_| ());
    }

    #[test]
    fn idle_is_detected_when_syscall_files_are_hidden() {
        let Some((mut child, mut detector)) = start() else {
            return;
        };
        run(&mut child, &mut detector, |detector| {
            detector
                .tracked
                .iter_mut()
                .for_each(|tracked| tracked.thread.hide_syscall());
        });
    }

    #[test]
    fn idle_is_detected_when_the_last_pid_is_unreliable() {
        let Some((mut child, mut detector)) = start() else {
            return;
        };
        detector.last_pid = None;
        detector.complete_up_to = None;
        run(&mut child, &mut detector, |_| ());
    }

    /// Threads are spawned so fast that the last pid has changed by the end of every scan.
    #[test]
    fn idle_is_detected_while_unrelated_threads_keep_spawning() {
        let Some((mut child, mut detector)) = start() else {
            return;
        };
        let done = AtomicBool::new(false);
        thread::scope(|scope| {
            scope.spawn(|| {
                while !done.load(Ordering::Relaxed) {
                    thread::spawn(|| ()).join().expect("join");
                }
            });
            run(&mut child, &mut detector, |_| ());
            done.store(true, Ordering::Relaxed);
        });
    }

    #[test]
    fn idle_is_detected_after_pid_wraparound_or_many_new_pids() {
        let Some((mut child, mut detector)) = start() else {
            return;
        };
        // As after a wrap-around, and as after very many new threads.
        detector.complete_up_to = Some(u32::MAX);
        run(&mut child, &mut detector, |detector| {
            detector.complete_up_to = Some(if detector.clock.is_multiple_of(2) {
                u32::MAX
            } else {
                0
            });
        });
    }
}
