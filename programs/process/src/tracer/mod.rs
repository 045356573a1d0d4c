//! The tracer runs an unmodified program with simulated clocks, waits and randomness.
//!
//! The program runs under ptrace(2) with a filter that stops it in calls that read the clock, wait for a
//! time, or ask for randomness. Clocks show the node's clock ([`NodeClock`]) at the current time of the
//! run. A thread that waits for a time waits in the kernel without a limit, and timers of a process are
//! kept here. Nothing happens by itself: the runner asks when the next of them is due ([`Tracer::due`]),
//! and lets it go off ([`Tracer::fire`]) when all nodes are idle. So timers, messages and faults happen
//! in one order, and virtual time costs only the work done in it. Waits that end at the same time end one after
//! the other, ordered by node and by the creation of threads and timers: process ids differ from run to run.
//!
//! The tracer is written here because the library `reverie-ptrace` links libunwind and adds 168 crates, while
//! sibcheck has to build with nothing but Rust.
//!
//! # Constraints
//!
//! - Only the thread that seized a program may act on it and wait for it. It waits for known thread
//!   ids only: a wait for any child would take events that others wait for.
//! - A thread whose call needs a correction at its end is stopped there again.
//! - A thread stays stopped until its stop is handled. All stops are handled while someone waits for
//!   the program; between two waits it is idle.

#[cfg(all(feature = "virtual-time", target_os = "linux", target_arch = "x86_64"))]
mod engine;
#[cfg(not(all(feature = "virtual-time", target_os = "linux", target_arch = "x86_64")))]
#[path = "absent.rs"]
mod engine;

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize};
use sibcheck_base::node_clock::NodeClock;

pub(super) use engine::{Tracer, command, waits_for_ever};

/// The sources of a program's time and randomness.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tracing {
    /// The seed.
    pub seed: u64,
    /// The random stream under that seed; each start of a node has its own.
    pub stream: u64,
    /// The node's clock.
    pub clock: NodeClock,
    /// Whether the program can be made to crash before a file operation ([`Process::doom`]), which costs
    /// a stop at each of them.
    ///
    /// [`Process::doom`]: super::Process::doom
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
    /// Calls that wait in real time, by name.
    #[serde(deserialize_with = "kept")]
    pub calls: BTreeSet<&'static str>,
    /// How far time advanced because a thread computed for long, in nanoseconds: the maximum over all
    /// programs and starts.
    pub crept: u64,
    /// Why it is not known which data is on storage, so that a loss of power loses nothing.
    pub storage: BTreeSet<String>,
}

/// The names are kept for as long as the process runs: they are few.
fn kept<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeSet<&'static str>, D::Error> {
    let names = Vec::<String>::deserialize(deserializer)?;
    Ok(names.into_iter().map(|name| &*name.leak()).collect())
}

impl Leaks {
    /// Adds those of another program.
    pub fn add(&mut self, other: &Self) {
        self.calls.extend(&other.calls);
        self.crept = self.crept.max(other.crept);
        self.storage.extend(other.storage.iter().cloned());
    }
}
