//! Estimates CPU contention from other programs on this machine, which may be why a program times out.
//!
//! The kernel reports a thread's run delay (its time on a run queue), but not after the thread has exited, and many
//! programs are started by several short-lived ones. So the number of runnable threads is sampled too.

use std::{fs, sync::OnceLock, thread, time::Duration};

/// How long a program was waited for, and how much of that time it lost to other programs.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Contention {
    waited: Duration,
    lost: Duration,
    /// The last wait for idleness timed out although the program had not had its share of CPU time.
    pub(super) starved: bool,
}

impl Contention {
    /// Records an interval of waiting for the program, given the current number of runnable threads.
    pub(super) fn add(&mut self, elapsed: Duration, runnable: u32, cpus: u32) {
        self.waited += elapsed;
        let excess = runnable.saturating_sub(cpus);
        self.lost += elapsed * excess / runnable.max(1);
    }

    /// Returns the time that the program lost to other programs.
    pub(super) fn lost(&self) -> Duration {
        self.lost
    }

    /// Whether the program lost more than half of the time that it was waited for.
    pub(super) fn was_mostly_starved(&self) -> bool {
        self.lost > self.waited / 2
    }
}

/// Returns the number of runnable threads on this machine, excluding the caller; 0 if unknown.
pub(super) fn runnable_threads() -> u32 {
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let counts = load.split_whitespace().nth(3);
    let runnable = counts.and_then(|counts| counts.split('/').next()?.parse().ok());
    runnable.map_or(0, |runnable: u32| runnable.saturating_sub(1))
}

/// Returns the number of CPUs that this process may use.
pub(super) fn cpu_count() -> u32 {
    static COUNT: OnceLock<u32> = OnceLock::new();
    *COUNT.get_or_init(|| {
        let count = thread::available_parallelism().map_or(1, usize::from);
        u32::try_from(count).unwrap_or(u32::MAX)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_time_grows_with_excess_runnable_threads() {
        let mut contention = Contention::default();
        contention.add(Duration::from_secs(4), 2, 2);
        assert_eq!(contention.lost(), Duration::ZERO);
        contention.add(Duration::from_secs(10), 10, 2);
        assert_eq!(contention.lost(), Duration::from_secs(8));
        assert!(contention.was_mostly_starved());
        contention.add(Duration::from_secs(3), 0, 2);
        assert!(!contention.was_mostly_starved());
    }
}
