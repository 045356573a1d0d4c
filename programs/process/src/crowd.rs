//! Other programs that want to run on this machine: what a program did not do in time may be their fault.
//!
//! The kernel tells how long a thread has waited for a processor, but not for those that have ended, and many
//! programs are started by several short ones. So the number of threads that want to run is looked at, too.

use std::{fs, sync::OnceLock, thread, time::Duration};

/// How long a program was waited for, and how much of that others took from it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Crowd {
    waited: Duration,
    lacked: Duration,
    /// The last wait for it to become idle was given up although it had not had its time.
    pub(super) starved: bool,
}

impl Crowd {
    /// Adds a span in which the program was waited for, given the present number of threads that want to run.
    pub(super) fn add(&mut self, span: Duration, running: u32, processors: u32) {
        self.waited += span;
        let too_many = running.saturating_sub(processors);
        self.lacked += span * too_many / running.max(1);
    }

    /// How much time others took from the program.
    pub(super) fn lacked(&self) -> Duration {
        self.lacked
    }

    /// Whether that was most of the time.
    pub(super) fn took_most(&self) -> bool {
        self.lacked > self.waited / 2
    }
}

/// The number of threads on this machine that want to run, without the one that asks; 0 if that is not known.
pub(super) fn running() -> u32 {
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let counts = load.split_whitespace().nth(3);
    let running = counts.and_then(|counts| counts.split('/').next()?.parse().ok());
    running.map_or(0, |running: u32| running.saturating_sub(1))
}

/// The number of processors that this process may use.
pub(super) fn processors() -> u32 {
    static NUMBER: OnceLock<u32> = OnceLock::new();
    *NUMBER.get_or_init(|| {
        let number = thread::available_parallelism().map_or(1, usize::from);
        u32::try_from(number).unwrap_or(u32::MAX)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_lacks_what_others_take() {
        let mut crowd = Crowd::default();
        crowd.add(Duration::from_secs(4), 2, 2);
        assert_eq!(crowd.lacked(), Duration::ZERO);
        crowd.add(Duration::from_secs(10), 10, 2);
        assert_eq!(crowd.lacked(), Duration::from_secs(8));
        assert!(crowd.took_most());
        crowd.add(Duration::from_secs(3), 0, 2);
        assert!(!crowd.took_most());
    }
}
