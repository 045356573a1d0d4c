//! The timeout of a wait for idleness. Time that a program loses to a busy machine does not count.

use std::time::{Duration, Instant};

use super::{IdleDetector, MAX_EXTENSION_FACTOR, MAX_SLEEP, Process, now};
use crate::contention::{self, Contention};

/// The maximum time between two checks that counts towards the timeout. In a longer gap this process was not scheduled,
/// and most likely neither was the program.
const MAX_CHECK_GAP: Duration = Duration::from_millis(5);
/// Like [`MAX_CHECK_GAP`], if ptrace-stops were handled in between, which may take long.
const MAX_CHECK_GAP_AFTER_STOPS: Duration = Duration::from_secs(2);

/// When a wait ends.
pub(super) struct Deadline {
    /// The end, postponed by the time for which this process was not scheduled.
    at: Instant,
    /// The time that the program has waited for a CPU.
    extension: Duration,
    /// The contention when the wait began.
    contention: Contention,
    last_check: Instant,
    last_sample: Instant,
}

impl Process {
    /// Begins to measure how long the program waits for a CPU.
    pub(super) fn begin_wait(&mut self, at: Instant) -> Deadline {
        if let Some(detector) = &mut self.detector {
            detector.begin_wait();
        }
        Deadline {
            at,
            extension: Duration::ZERO,
            contention: self.contention,
            last_check: now(),
            last_sample: now(),
        }
    }

    /// Returns the time that is left, if any. `had_stops` says that ptrace-stops were handled since the last call.
    pub(super) fn time_left(
        &mut self,
        deadline: &mut Deadline,
        had_stops: bool,
    ) -> Option<Duration> {
        let instant = now();
        let max_gap = if had_stops {
            MAX_CHECK_GAP_AFTER_STOPS
        } else {
            MAX_CHECK_GAP
        };
        deadline.at += (instant - deadline.last_check).saturating_sub(max_gap);
        deadline.last_check = instant;
        if instant - deadline.last_sample >= MAX_SLEEP {
            self.contention.add(
                instant - deadline.last_sample,
                contention::runnable_threads(),
                contention::cpu_count(),
            );
            deadline.last_sample = instant;
        }
        let max_extension = self.idle_timeout * MAX_EXTENSION_FACTOR;
        if deadline.at + deadline.extension <= instant {
            deadline.extension = self.run_delay(deadline.contention).min(max_extension);
        }
        let left = (deadline.at + deadline.extension).saturating_duration_since(instant);
        if left.is_zero() {
            self.contention.starved =
                !max_extension.is_zero() && deadline.extension == max_extension;
            return None;
        }
        Some(left)
    }

    /// Returns how long the program has waited for a CPU since the current wait began, at contention `before`.
    pub(super) fn run_delay(&self, before: Contention) -> Duration {
        let waited = self
            .detector
            .as_ref()
            .map_or(Duration::ZERO, IdleDetector::run_delay);
        waited.max(self.contention.lost().saturating_sub(before.lost()))
    }
}
