//! The rules by which one program is traced. No other file of the tracer asks what kind of program that is.

use std::time::Duration;

use sibcheck_base::random::mixed;

use crate::{Role, SpawnOptions, Tracing, WorkTimes};

/// What the tracer does for a program besides simulating its clocks, timeouts and randomness.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Rules {
    /// Every call that may block or wake is traced, so that only one thread runs at a time.
    pub(super) strict_turns: bool,
    /// A woken thread runs before the one that woke it.
    pub(super) woken_runs_first: bool,
    /// A write may hold its thread for some virtual time.
    pub(super) preempts_at_writes: bool,
    /// How long calls take.
    pub(super) work_times: WorkTimes,
    /// A read of a socket sends the acknowledgement that the kernel has delayed. The routes of servers delay none.
    pub(super) acknowledges_at_reads: bool,
    /// A crash point can be set before a change of a file.
    pub(super) file_operations: bool,
    /// It finds files at its start.
    pub(super) starts_with_files: bool,
    /// The sites of crash points are recorded.
    pub(super) records_sites: bool,
    /// The files that it reads are recorded.
    pub(super) records_reads: bool,
    /// Everything that makes data durable is recorded.
    pub(super) durability: bool,
    /// Sockets get their ephemeral ports in turn.
    pub(super) fixed_ports: bool,
    /// The use of CPU and memory is reported as constant.
    pub(super) hides_usage: bool,
    /// The root process is a launcher, whose child is the program in its namespaces.
    pub(super) has_launcher: bool,
    /// After this much CPU time without a stop, virtual time advances: the thread may be spinning until a timer fires.
    pub(super) max_computation: Duration,
}

impl Rules {
    pub(super) fn new(tracing: Tracing, options: &SpawnOptions) -> Self {
        let role = options.role;
        let is_server = role == Role::Server;
        // Each start takes one bit of the seed. So probes, whose seed is 0, get the cheaper order.
        let bit = mixed(0, tracing.stream) % u64::from(u64::BITS);
        Self {
            strict_turns: is_server,
            woken_runs_first: !is_server && tracing.seed >> bit & 1 == 1,
            preempts_at_writes: role == Role::PreemptibleNode,
            work_times: options.work_times,
            acknowledges_at_reads: !is_server,
            file_operations: tracing.file_operations || tracing.storage,
            starts_with_files: false,
            records_sites: options.records_sites && tracing.file_operations,
            records_reads: options.file_use.is_some(),
            durability: tracing.storage,
            fixed_ports: is_server,
            hides_usage: is_server,
            has_launcher: is_server,
            // Servers often compute for long when they start.
            max_computation: Duration::from_millis(if is_server { 1_000 } else { 50 }),
        }
    }
}
