//! Keeps a thread on the CPU of the programs that it traces.
//!
//! A traced program is pinned to the CPU on which it was started, and takes turns with its tracer. If the scheduler moves
//! the tracer away, each turn has to wake another CPU, which makes a run half as slow again.

#[cfg(target_os = "linux")]
use std::sync::{Mutex, PoisonError};

#[cfg(target_os = "linux")]
use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};

/// The CPU of each pinned thread of this process.
#[cfg(target_os = "linux")]
static IN_USE: Mutex<Vec<usize>> = Mutex::new(Vec::new());

/// Pins the calling thread until it is dropped, which the same thread must do. Threads and processes that it starts
/// meanwhile inherit the CPU.
#[derive(Debug)]
pub struct CpuPin {
    cpu: usize,
    #[cfg(target_os = "linux")]
    allowed: CpuSet,
}

impl CpuPin {
    /// Pins the thread to `wanted`, or else to the CPU with the fewest pinned threads. `None` if that is not allowed.
    #[cfg(target_os = "linux")]
    pub fn new(wanted: Option<usize>) -> Option<Self> {
        // The count is taken once, and must not be that of a pinned thread.
        super::contention::cpu_count();
        let allowed = sched_getaffinity(None).ok()?;
        let mut in_use = IN_USE.lock().unwrap_or_else(PoisonError::into_inner);
        // The scheduler knows the load of other processes, so its choice breaks ties.
        let current = sched_getcpu();
        let load = |cpu: &usize| {
            let threads = in_use.iter().filter(|used| *used == cpu);
            (threads.count(), *cpu != current)
        };
        let cpus = (0..CpuSet::MAX_CPU).filter(|cpu| allowed.is_set(*cpu));
        let cpu = wanted.or_else(|| cpus.min_by_key(load))?;
        let mut only = CpuSet::new();
        only.set(cpu);
        sched_setaffinity(None, &only).ok()?;
        in_use.push(cpu);
        Some(Self { cpu, allowed })
    }

    /// Returns `None`: programs are traced on Linux only.
    #[cfg(not(target_os = "linux"))]
    pub fn new(_wanted: Option<usize>) -> Option<Self> {
        None
    }

    /// The number of the CPU.
    pub const fn cpu(&self) -> usize {
        self.cpu
    }
}

#[cfg(target_os = "linux")]
impl Drop for CpuPin {
    fn drop(&mut self) {
        // Fails only if all these CPUs were taken from the process, and then the kernel has chosen others.
        let _ = sched_setaffinity(None, &self.allowed);
        let mut in_use = IN_USE.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(position) = in_use.iter().position(|cpu| *cpu == self.cpu) {
            in_use.swap_remove(position);
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_thread_gets_its_cpus_back() {
        let before = sched_getaffinity(None).unwrap();
        let pin = CpuPin::new(None).unwrap();
        assert_eq!(sched_getaffinity(None).unwrap().count(), 1);
        assert_eq!(sched_getcpu(), pin.cpu());
        drop(pin);
        assert_eq!(sched_getaffinity(None).unwrap(), before);
    }
}
