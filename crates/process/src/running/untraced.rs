//! Waits for a program that runs on the machine's clock.

use std::time::{Duration, Instant};

use super::{
    Activity, ExternalError, Idle, IdleDetector, MAX_EXTENSION_FACTOR, Process, SPIN_DURATION,
    StdoutLine, backoff, now,
};
use crate::{NotIdleReason, WaitOutcome, contention};

impl Process {
    /// Waits until no thread of the program can run.
    pub(super) fn settle_untraced(
        &mut self,
        deadline: Instant,
        out: &mut Vec<StdoutLine>,
    ) -> Result<Idle, ExternalError> {
        let spin_until = deadline.min(now() + SPIN_DURATION);
        let mut deadline = self.begin_wait(deadline);
        let mut was_unread = false;
        let mut spinning = true;
        let mut last_active = now();
        loop {
            if self.exchange(out)? {
                last_active = now();
            }
            let unread = self
                .has_unread_input()
                .map_err(|source| self.system_error("check for unread input", source))?;
            // Checks made while there was unread input prove nothing about the time after it was read.
            if std::mem::replace(&mut was_unread, unread)
                && let Some(detector) = &mut self.detector
            {
                detector.invalidate();
            }
            // While spinning, a program with unread input need not be checked: it is busy.
            let unsettled = if unread && spinning && self.detector.is_some() {
                NotIdleReason::InputUnread
            } else {
                match self.check_activity()? {
                    None => return Ok(Idle::Never(NotIdleReason::Unobservable)),
                    Some(Activity::Dead) => return Err(self.on_exit(out)),
                    Some(Activity::Busy) => NotIdleReason::Running,
                    Some(Activity::Idle) if unread => NotIdleReason::InputUnread,
                    // Everything written before it became idle is in the pipe.
                    Some(Activity::Idle) if self.exchange(out)? => continue,
                    Some(Activity::Idle) => return Ok(Idle::Reached),
                }
            };
            let Some(left) = self.time_left(&mut deadline, false) else {
                return Ok(Idle::Never(unsettled));
            };
            self.check_wait()?;
            spinning = now() < spin_until;
            if spinning {
                std::thread::yield_now();
            } else if self.poll_exited() {
                return Err(self.on_exit(out));
            } else {
                self.sleep(backoff(last_active.elapsed()).min(left));
            }
        }
    }

    /// Lets real time pass until the program has written a line and is idle again, `up_to` has elapsed, or it is clear
    /// that no output can come: for programs with timers of their own. A program that writes but does not become idle
    /// is given the idle timeout.
    ///
    /// # Errors
    ///
    /// As [`Process::deliver`].
    pub fn wait(
        &mut self,
        up_to: Duration,
        out: &mut Vec<StdoutLine>,
    ) -> Result<WaitOutcome, ExternalError> {
        let deadline = now() + up_to;
        let outcome = self.wait_for_line(up_to, out)?;
        if outcome != WaitOutcome::Wrote {
            return Ok(outcome);
        }
        Ok(
            match self.settle_until(deadline.min(now() + self.idle_timeout), out)? {
                Idle::Reached | Idle::Paused => WaitOutcome::Wrote,
                Idle::Never(_) => WaitOutcome::Busy,
            },
        )
    }

    /// Like [`Process::wait`], but returns as soon as there is a line. In real time a program need never become idle.
    ///
    /// # Errors
    ///
    /// As [`Process::wait`].
    pub fn wait_for_line(
        &mut self,
        up_to: Duration,
        out: &mut Vec<StdoutLine>,
    ) -> Result<WaitOutcome, ExternalError> {
        self.check_alive()?;
        self.lines.begin_burst();
        if let Some(detector) = &mut self.detector {
            detector.begin_wait();
        }
        let deadline = now() + up_to;
        let mut extension = Duration::ZERO;
        let contention = self.contention;
        let before = out.len();
        loop {
            // Checked first, so that any earlier output is read next.
            let idle_indefinitely = self.poll_idle_indefinitely()?;
            self.exchange(out)?;
            if out.len() > before {
                return Ok(WaitOutcome::Wrote);
            }
            if self.poll_exited() {
                return Err(self.on_exit(out));
            }
            self.check_wait()?;
            if idle_indefinitely {
                return Ok(WaitOutcome::ForEver);
            }
            let mut remaining = (deadline + extension).saturating_duration_since(now());
            if remaining.is_zero() && !up_to.is_zero() {
                extension = self.run_delay(contention).min(up_to * MAX_EXTENSION_FACTOR);
                remaining = (deadline + extension).saturating_duration_since(now());
            }
            if remaining.is_zero() {
                let idle = matches!(self.recheck_activity(), Ok(None | Some(Activity::Idle)));
                // It may have finished a line since the last read.
                if idle && self.exchange(out)? {
                    continue;
                }
                return Ok(if idle {
                    WaitOutcome::Silent
                } else {
                    WaitOutcome::Busy
                });
            }
            let sleep_start = now();
            self.sleep(remaining);
            self.contention.add(
                sleep_start.elapsed(),
                contention::runnable_threads(),
                contention::cpu_count(),
            );
        }
    }

    /// Whether the program is paused, or idle until it gets new input. False if unknown.
    ///
    /// # Errors
    ///
    /// When `/proc` cannot be read.
    fn poll_idle_indefinitely(&mut self) -> Result<bool, ExternalError> {
        if self.paused {
            return Ok(true);
        }
        if !self.unsent.is_empty() || self.is_traced() {
            return Ok(false);
        }
        let idle = self.recheck_activity()? == Some(Activity::Idle);
        Ok(idle
            && self
                .detector
                .as_ref()
                .is_some_and(IdleDetector::blocks_indefinitely))
    }

    /// Checks whether the program is idle, discarding the results of earlier checks.
    pub(super) fn recheck_activity(&mut self) -> Result<Option<Activity>, ExternalError> {
        if self.is_traced() {
            return self.run_traced();
        }
        if let Some(detector) = &mut self.detector {
            detector.invalidate();
        }
        self.check_activity()
    }

    /// Checks whether the program is idle; `None` if this system does not expose that.
    fn check_activity(&mut self) -> Result<Option<Activity>, ExternalError> {
        let activity = self
            .detector
            .as_mut()
            .map(|detector| detector.check(&|_| false));
        activity
            .transpose()
            .map_err(|source| self.system_error("read /proc", source))
    }
}
