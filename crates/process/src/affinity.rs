//! Keeps a thread on the CPU of the programs that it traces.
//!
//! A traced program is pinned to the CPU on which it was started, and takes turns with its tracer. If the scheduler moves
//! the tracer away, each turn has to wake another CPU, which makes a run half as slow again.
//!
//! Pinned threads cannot be balanced by the scheduler, so they spread out by themselves, also across processes. Each takes a
//! *seat* on its CPU by binding a socket to an abstract name, which needs no file and is freed when its process dies.

#[cfg(target_os = "linux")]
use std::{
    io,
    os::{
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixDatagram},
    },
};

#[cfg(target_os = "linux")]
use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};

/// The seats on each CPU. Further threads stay where they are.
#[cfg(target_os = "linux")]
const SEATS: usize = 64;

/// Pins the calling thread until it is dropped, which the same thread must do. Threads and processes that it starts
/// meanwhile inherit the CPU.
#[derive(Debug)]
pub struct CpuPin {
    cpu: usize,
    #[cfg(target_os = "linux")]
    allowed: CpuSet,
    #[cfg(target_os = "linux")]
    _seat: Option<UnixDatagram>,
}

impl CpuPin {
    /// Pins the thread to `wanted`, or else to the CPU with the fewest pinned threads. `None` if that is not allowed.
    #[cfg(target_os = "linux")]
    pub fn new(wanted: Option<usize>) -> Option<Self> {
        // The count is taken once, and must not be that of a pinned thread.
        super::contention::cpu_count();
        let allowed = sched_getaffinity(None).ok()?;
        let mut cpus = match wanted {
            Some(cpu) => vec![cpu],
            None => (0..CpuSet::MAX_CPU)
                .filter(|cpu| allowed.is_set(*cpu))
                .collect(),
        };
        // The scheduler knows the load of other programs, so its choice breaks ties.
        let current = sched_getcpu();
        cpus.sort_by_key(|cpu| *cpu != current);
        let (cpu, seat) = reserve_free_cpu("sibcheck", &cpus).unzip();
        let cpu = cpu.or(cpus.first().copied())?;
        let mut only = CpuSet::new();
        only.set(cpu);
        sched_setaffinity(None, &only).ok()?;
        Some(Self {
            cpu,
            allowed,
            _seat: seat,
        })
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
    }
}

/// Takes the lowest free seat of these CPUs, and returns its CPU. `prefix` begins the names of the seats.
#[cfg(target_os = "linux")]
fn reserve_free_cpu(prefix: &str, cpus: &[usize]) -> Option<(usize, UnixDatagram)> {
    for seat in 0..SEATS {
        for cpu in cpus {
            let name = SocketAddr::from_abstract_name(format!("{prefix}/cpu-{cpu}/{seat}")).ok()?;
            match UnixDatagram::bind_addr(&name) {
                Ok(socket) => return Some((*cpu, socket)),
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                Err(_) => return None,
            }
        }
    }
    None
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn seats_are_spread_over_the_cpus() {
        let prefix = format!("sibcheck-test-{}", std::process::id());
        let seats = [(); 5].map(|()| reserve_free_cpu(&prefix, &[1, 0]).unwrap());
        assert_eq!(seats.map(|(cpu, _)| cpu), [1, 0, 1, 0, 1]);
    }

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
