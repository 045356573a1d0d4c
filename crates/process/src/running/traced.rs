//! Waits for a traced program, which runs only while its stops are handled.
//!
//! Mostly it handles one event within moments, and sleeps again. Only a longer wait pays for watching the timeout, the
//! pipes and the CPU time.

use std::{
    io,
    time::{Duration, Instant},
};

use sibcheck_base::time::nanos;

use super::{
    Activity, CONFIRM, ExternalError, Idle, IdleDetector, MAX_EXTENSION_FACTOR, MAX_SLEEP, Process,
    SPIN_DURATION, StdoutLine, Tracer, backoff, now,
};
use crate::{NotIdleReason, tracer::KnownActivity};

/// How long a program runs before the wait counts as long.
const SHORT_WAIT: Duration = Duration::from_millis(20);

/// How often the CPU time of a program is read while it makes no progress.
const CPU_SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

/// How long a program that keeps reading its clock may be busy, even beyond its idle timeout.
const MAX_MEASURING_TIME: Duration = Duration::from_secs(30);
const MAX_TIME_BETWEEN_READS: Duration = Duration::from_millis(500);

/// The time since a program last made progress that the tracer can see.
struct Stall {
    /// The value of [`Tracer::progress`].
    progress: u64,
    since: Instant,
    sampled_at: Instant,
    /// The CPU time from which its computation is measured; `None` before the first sample.
    cpu_time: Option<Duration>,
}

impl Stall {
    fn begin(progress: u64) -> Self {
        let since = now();
        Self {
            progress,
            since,
            sampled_at: since,
            cpu_time: None,
        }
    }

    /// Begins anew after progress, and otherwise sleeps once the stall has become long.
    fn update(&mut self, progress: u64) {
        if progress != self.progress {
            *self = Self::begin(progress);
        } else if self.since.elapsed() >= SPIN_DURATION {
            std::thread::sleep(backoff(self.since.elapsed()));
        }
    }
}

impl Process {
    /// Lets the program run until none of its threads can.
    pub(super) fn settle_traced(
        &mut self,
        until: Instant,
        out: &mut Vec<StdoutLine>,
    ) -> Result<Idle, ExternalError> {
        let lines_before = out.len();
        let mut stall = Stall::begin(self.progress());
        let began = stall.since;
        let mut checked_at = began + SHORT_WAIT;
        let mut deadline = None;
        let mut reads = 0;
        let mut read_at = None;
        let mut looked_again_at = None;
        loop {
            let activity = self.run_traced()?;
            if self.is_locked_out.is_some() {
                self.is_locked_out = Some(activity == Some(Activity::Idle) && self.awaits_lock());
            }
            let unsettled = match activity {
                None => return Ok(Idle::Never(NotIdleReason::Unobservable)),
                Some(Activity::Dead) => return Err(self.on_exit(out)),
                Some(Activity::Busy) => NotIdleReason::Running,
                Some(Activity::Idle) if self.exchange_with_idle(out)? => NotIdleReason::Running,
                // A thread that waits for a page of memory within its `read` seems blocked. It holds the pipe, so the
                // question for unread input waits for it, and a second look finds it awake.
                Some(Activity::Idle)
                    if self.new_inputs > 0
                        && out.len() == lines_before
                        && looked_again_at != Some(self.progress())
                        && !self.leaves_input_unread() =>
                {
                    looked_again_at = Some(self.progress());
                    self.on_input();
                    NotIdleReason::Running
                }
                // It may be in a timed wait before it reads.
                Some(Activity::Idle)
                    if self.due().is_some()
                        || self.is_locked_out()
                        || !self.leaves_input_unread() =>
                {
                    break;
                }
                Some(Activity::Idle) => NotIdleReason::InputUnread,
            };
            stall.update(self.progress());
            if checked_at.elapsed() < MAX_SLEEP {
                continue;
            }
            self.exchange(out)?;
            self.advance_for_cpu_time(&mut stall)?;
            let count = self
                .tracer
                .as_ref()
                .map_or(0, Tracer::reads_towards_deadline);
            if count > reads {
                (reads, read_at) = (count, Some(now()));
            }
            let is_measuring = read_at.is_some_and(|at| at.elapsed() < MAX_TIME_BETWEEN_READS)
                && began.elapsed() < MAX_MEASURING_TIME;
            let deadline = deadline.get_or_insert_with(|| self.begin_wait(until));
            if self.time_left(deadline, stall.since > checked_at).is_none() && !is_measuring
                || self.ignores_end_of_input()
            {
                return Ok(Idle::Never(unsettled));
            }
            self.check_wait()?;
            checked_at = now();
        }
        if let Some(tracer) = &mut self.tracer {
            tracer.on_idle(
                std::mem::take(&mut self.new_inputs),
                out.len() - lines_before,
            );
        }
        Ok(Idle::Reached)
    }

    /// Whether the lock of a file may keep the program from its input.
    fn awaits_lock(&self) -> bool {
        self.leaves_input_unread()
            && self
                .detector
                .as_ref()
                .is_some_and(IdleDetector::awaits_file_lock)
    }

    /// Handles stops, and starts the next thread if all others have blocked. `None` if this system does not show that.
    pub(super) fn run_traced(&mut self) -> Result<Option<Activity>, ExternalError> {
        let activity = match self.with_tracer(Tracer::run)? {
            KnownActivity::Busy => return Ok(Some(Activity::Busy)),
            KnownActivity::Idle => return Ok(Some(Activity::Idle)),
            KnownActivity::ToConfirm => self
                .confirm()
                .map_err(|source| self.system_error(CONFIRM, source))?,
            KnownActivity::Unknown => {
                self.handle_stops()?;
                self.scan()
                    .map_err(|source| self.system_error("read /proc", source))?
            }
        };
        if activity == Some(Activity::Idle) {
            self.tracer.iter_mut().for_each(Tracer::on_all_blocked);
            if self.run_next_thread()? {
                return Ok(Some(Activity::Busy));
            }
        }
        Ok(activity)
    }

    /// Scans a program whose threads the tracer takes to be blocked. It is an error if one of them stops or keeps running.
    fn confirm(&mut self) -> io::Result<Option<Activity>> {
        let began = now();
        loop {
            // One scan may fail to prove it, as when a thread has just exited.
            let activity = self.scan()?;
            if activity != Some(Activity::Busy) {
                return Ok(activity);
            }
            if self.tracer.as_mut().is_some_and(Tracer::poll_pending_stop)
                || began.elapsed() > self.idle_timeout
            {
                return Err(io::Error::other("a scan has found one awake"));
            }
        }
    }

    /// Looks at every thread in `/proc`, to see whether all have blocked. If one is runnable, it gets the CPU.
    fn scan(&mut self) -> io::Result<Option<Activity>> {
        let (Some(detector), Some(tracer)) = (&mut self.detector, &mut self.tracer) else {
            return Ok(None);
        };
        if tracer.status().is_some() {
            return Ok(Some(Activity::Dead));
        }
        let activity = match detector.check_traced(tracer) {
            Some(activity) => activity,
            None if tracer.poll_pending_stop() => return Ok(Some(Activity::Busy)),
            None => {
                detector.invalidate();
                detector.check(&|thread| tracer.is_suspended(thread))?
            }
        };
        if activity == Activity::Busy {
            std::thread::yield_now();
        }
        let has_stopped = activity == Activity::Idle && tracer.poll_pending_stop();
        Ok(Some(if has_stopped {
            Activity::Busy
        } else {
            activity
        }))
    }

    /// Handles the ptrace-stops of a traced program, and resumes its threads. Returns whether there were any.
    pub(super) fn handle_stops(&mut self) -> Result<bool, ExternalError> {
        self.with_tracer(Tracer::handle_stops)
    }

    /// Resumes a thread of the tracer's run queue. Returns false if there is none.
    pub(super) fn run_next_thread(&mut self) -> Result<bool, ExternalError> {
        self.with_tracer(Tracer::run_next_thread)
    }

    /// Calls the tracer, if there is one, and tells the idle detector of new threads.
    fn with_tracer<T: Default>(
        &mut self,
        action: impl FnOnce(&mut Tracer) -> io::Result<T>,
    ) -> Result<T, ExternalError> {
        let Some(tracer) = &mut self.tracer else {
            return Ok(T::default());
        };
        let result = action(tracer);
        if let Some(detector) = &mut self.detector {
            detector
                .add_spawned(tracer)
                .map_err(|source| self.system_error("read /proc", source))?;
        }
        result.map_err(|source| self.system_error(Self::TRACE, source))
    }

    fn progress(&self) -> u64 {
        self.tracer.as_ref().map_or(0, Tracer::progress)
    }

    /// Advances virtual time for a program that computes without reading the clock, by the CPU time it has used.
    fn advance_for_cpu_time(&mut self, stall: &mut Stall) -> Result<(), ExternalError> {
        if stall.sampled_at.elapsed() < CPU_SAMPLE_INTERVAL {
            return Ok(());
        }
        stall.sampled_at = now();
        let cpu_time = self.computed();
        let used = cpu_time.saturating_sub(*stall.cpu_time.get_or_insert(cpu_time));
        self.with_tracer(|tracer| {
            if used < tracer.max_computation() {
                return Ok(());
            }
            stall.cpu_time = Some(cpu_time);
            tracer.advance_for_cpu_time(nanos(used))
        })
    }
}

/// Lets newly started traced programs run in parallel until each is idle for the first time, or the timeout expires. A
/// program that is still busy then is dealt with at its first message.
///
/// # Errors
///
/// When a program can no longer be traced.
pub fn await_startup<'p>(
    processes: impl IntoIterator<Item = &'p mut Process>,
    timeout: Duration,
) -> Result<(), ExternalError> {
    /// After this long without a ptrace-stop, the programs are CPU-bound and need not be waited for together.
    const MAX_TIME_WITHOUT_STOPS: Duration = Duration::from_secs(1);
    let mut stall = Stall::begin(0);
    let began = stall.since;
    // On a busy machine, a limit lasts until the programs have had that much CPU time.
    let is_within = |limit: Duration, since: Instant, starting: &[&mut Process]| {
        let detectors = starting
            .iter()
            .filter_map(|process| process.detector.as_ref());
        let elapsed = now() - since;
        elapsed < limit
            || elapsed < limit * MAX_EXTENSION_FACTOR
                && detectors.map(IdleDetector::cpu_time).sum::<Duration>() < limit
    };
    let mut starting: Vec<&mut Process> = processes.into_iter().collect();
    while !starting.is_empty()
        && is_within(timeout, began, &starting)
        && is_within(MAX_TIME_WITHOUT_STOPS, stall.since, &starting)
    {
        let mut position = 0;
        while position < starting.len() {
            let process = &mut *starting[position];
            process.check_wait()?;
            if process.recheck_activity()? == Some(Activity::Busy) {
                position += 1;
            } else {
                starting.swap_remove(position);
            }
        }
        stall.update(starting.iter().map(|process| process.progress()).sum());
    }
    Ok(())
}
