//! Estimates how much other processes slow a campaign down, so that a busy machine gets more time instead of fewer runs.

use std::fs;

/// The largest factor by which time limits are extended on a busy machine. Runs in real time get no extension.
const MAX_SLOWDOWN: f64 = 3.0;

/// CPU time in clock ticks.
#[derive(Clone, Copy, Debug)]
struct Ticks {
    /// Of all CPUs together, idle or not.
    total: f64,
    idle: f64,
    /// Of this process and its finished children.
    own: f64,
    cpus: f64,
}

impl Ticks {
    /// `None` on systems without `/proc`.
    fn read() -> Option<Self> {
        let sum = |line: &str, skip, take| -> Option<f64> {
            let fields = line.split_whitespace().skip(skip).take(take);
            fields.map(|field| field.parse::<f64>().ok()).sum()
        };
        let machine = fs::read_to_string("/proc/stat").ok()?;
        let process = fs::read_to_string("/proc/self/stat").ok()?;
        let mut cpus = machine.lines().filter(|line| line.starts_with("cpu"));
        let all = cpus.next()?;
        Some(Self {
            // From `user` to `steal`; `idle` and `iowait`; from `utime` to `cstime`. See proc(5).
            total: sum(all, 1, 8)?,
            idle: sum(all, 4, 2)?,
            own: sum(process.rsplit_once(')')?.1, 11, 4)?,
            cpus: cpus.map(|_| 1.0).sum(),
        })
    }

    /// The CPU time that `jobs` could have had on an idle machine since `start`, over what other processes left.
    fn slowdown_since(self, start: Self, jobs: u32) -> f64 {
        let wanted = (self.total - start.total) * (f64::from(jobs) / self.cpus).min(1.0);
        let available = (self.idle - start.idle) + (self.own - start.own);
        (wanted / available.max(1.0)).clamp(1.0, MAX_SLOWDOWN)
    }
}

/// Measures the load from its start on.
#[derive(Clone, Copy, Debug)]
pub(super) struct LoadMeter(Option<Ticks>);

impl LoadMeter {
    pub(super) fn start() -> Self {
        Self(Ticks::read())
    }

    /// The factor by which this many parallel jobs have been slowed down: 1 on an idle machine, or if it is unknown.
    pub(super) fn slowdown(self, jobs: usize) -> f64 {
        let jobs = u32::try_from(jobs).unwrap_or(u32::MAX);
        let ticks = self.0.zip(Ticks::read());
        ticks.map_or(1.0, |(start, now)| now.slowdown_since(start, jobs))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_cpu_time_that_the_jobs_miss_counts() {
        let ticks = |total, idle, own| Ticks {
            total,
            idle,
            own,
            cpus: 4.0,
        };
        for (idle, own, jobs, expected) in [
            (0.0, 400.0, 4, 1.0),
            (390.0, 10.0, 4, 1.0),
            (0.0, 100.0, 1, 1.0),
            (0.0, 200.0, 8, 2.0),
            (0.0, 0.0, 4, MAX_SLOWDOWN),
        ] {
            let slowdown = ticks(400.0, idle, own).slowdown_since(ticks(0.0, 0.0, 0.0), jobs);
            assert!((slowdown - expected).abs() < 1e-9, "{idle} {own} {jobs}");
        }
    }
}
