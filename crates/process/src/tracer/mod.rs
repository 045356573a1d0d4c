//! The tracer runs an unmodified program with simulated clocks, waits and randomness.
//!
//! The program runs under ptrace(2) with a seccomp filter that stops it in syscalls that read the clock, wait with a
//! timeout, or request randomness. Its clocks return the node's clock ([`NodeClock`]) at the current virtual time. A
//! thread in a timed wait blocks without a timeout, and the timers of a process are kept here. Nothing
//! expires by itself: the runner queries the next expiry ([`Tracer::due`]), and fires it ([`Tracer::fire`]) when all
//! nodes are idle. So timers, messages and faults happen in one order, and virtual time costs only the work done in it.
//! Waits with the same deadline time out one after the other, ordered by node and by the creation of threads and
//! timers: pids differ from run to run.
//!
//! The tracer is written here because the library `reverie-ptrace` links libunwind and adds 168 crates, while
//! sibcheck has to build with nothing but Rust.
//!
//! # Constraints
//!
//! - Only the thread that seized a program may act on it and wait for it. It waits for its process group and known tids
//!   only: a wait for any child would consume events that others wait for.
//! - A thread whose syscall may block, or has a result to be changed, is stopped again at syscall exit.
//! - A thread stays stopped until its stop is handled. All stops are handled while someone waits for
//!   the program; between two waits it is idle.

#[cfg(all(
    feature = "virtual-time",
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
mod engine;
#[cfg(not(all(
    feature = "virtual-time",
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
)))]
#[path = "absent.rs"]
mod engine;

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicU64, Ordering},
};

use serde::{Deserialize, Deserializer, Serialize};
use sibcheck_base::{disk_error::DiskError, node_clock::NodeClock, sorting::Gather as _};

pub use engine::addresses_stay_random;
pub(super) use engine::{
    Tracer, awaits_event, awaits_file_lock, blocks_indefinitely, command, cpu_time,
};

static FORCED_STEPS: AtomicU64 = AtomicU64::new(0);

/// How often virtual time had to advance because a thread of any program would not block. No run depends on it.
pub fn forced_steps() -> u64 {
    FORCED_STEPS.load(Ordering::Relaxed)
}

/// What a traced program is, which decides where its threads stop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// A node that uses only stdin and stdout.
    #[default]
    Node,
    /// Such a node that is stopped at each write, so that its threads can be preempted.
    PreemptibleNode,
    /// The launcher of a node in namespaces.
    Server,
}

/// The kind of a file operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileSite {
    /// A number that is equal for operations of one kind.
    pub hash: u64,
    /// Whether it follows an append across sectors, which a power loss may tear.
    pub can_tear: bool,
}

/// The longest virtual times that a program's calls take, in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkTimes {
    /// A sync, or a synchronous write.
    pub sync: u64,
    /// Any other write to a file.
    pub write: u64,
    /// A send to a socket of the same node.
    pub send: u64,
    /// All such calls in a row, until the program has caught up.
    pub busy_period: u64,
}

/// An error that is to strike a program's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlannedError {
    /// What happens.
    pub error: DiskError,
    /// From which of the next file operations on it may strike; 1 is the next one.
    pub nth: u32,
    /// How long the disk stays full or the sync stalls, in nanoseconds.
    pub duration: u64,
}

/// What has happened to a program's disk.
#[derive(Clone, Debug, Default)]
pub struct DiskReport {
    /// Whether the planned error has struck.
    pub has_struck: bool,
    /// A phrase for each call that has failed, with its file and its error.
    pub failures: Vec<String>,
}

/// The name in reports for packets that did not fit into a tap.
const DROPPED_PACKETS: &str = "packets that the kernel dropped (raise net.core.rmem_max)";

/// The leaks that make a program wait in real time, while virtual time jumps ahead.
const REAL_TIME_WAITS: [&str; 6] = [
    DROPPED_PACKETS,
    "io_submit",
    "mq_timedsend",
    "mq_timedreceive",
    "recvmmsg",
    "semtimedop",
];

/// What the tracer knows of a program that it has run for a while.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(dead_code, reason = "some builds have no tracer")]
pub(super) enum KnownActivity {
    /// A thread can run.
    Busy,
    /// No thread can run.
    Idle,
    /// All threads are blocked or queued, which a scan of `/proc` is to confirm.
    ToConfirm,
    /// Only a scan can tell.
    #[default]
    Unknown,
}

/// The sources of a program's time and randomness.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tracing {
    /// The seed.
    pub seed: u64,
    /// The random stream under that seed; each incarnation of a node has its own.
    pub stream: u64,
    /// The node's clock.
    pub clock: NodeClock,
    /// Whether crash points can be set before file operations ([`Process::set_crash_point`]), which costs a ptrace-stop at each of
    /// them.
    ///
    /// [`Process::set_crash_point`]: super::Process::set_crash_point
    pub file_operations: bool,
    /// Whether its machine can lose power ([`Process::lose_power`]), which costs a copy of each file
    /// that is synced, and of its whole folder at the start.
    ///
    /// [`Process::lose_power`]: super::Process::lose_power
    pub storage: bool,
}

/// The behaviour of one program that could not be bound to virtual time, or not be observed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leaks {
    /// The names of syscalls that wait in real time.
    #[serde(deserialize_with = "deserialize_static_names")]
    pub calls: BTreeSet<&'static str>,
    /// How far virtual time advanced because a thread was CPU-bound, in nanoseconds: the maximum over all programs and
    /// incarnations.
    pub crept: u64,
    /// The reasons why the durable state is unknown, so that a power loss loses nothing.
    pub storage: BTreeSet<String>,
}

/// Deserializes names as `&'static str` by leaking them: they are few.
fn deserialize_static_names<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeSet<&'static str>, D::Error> {
    let names = Vec::<String>::deserialize(deserializer)?;
    Ok(names.into_iter().map(|name| &*name.leak()).gather())
}

impl Leaks {
    /// Something for which the program has waited in real time, so that its timeouts prove nothing.
    pub fn real_time_wait(&self) -> Option<&'static str> {
        REAL_TIME_WAITS
            .into_iter()
            .find(|wait| self.calls.contains(wait))
    }

    /// Merges in the leaks of another program.
    pub fn add(&mut self, other: &Self) {
        self.calls.extend(&other.calls);
        self.crept = self.crept.max(other.crept);
        self.storage.extend(other.storage.iter().cloned());
    }
}
