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
    /// The kernel is left no work that it would do by its own clock: no backlog fills, and asynchronous I/O ends at once.
    pub(super) prevents_kernel_work: bool,
    /// A read of a socket sends the acknowledgement that the kernel has delayed. The routes of servers delay none.
    pub(super) acknowledges_at_reads: bool,
    /// `msync` covers its range, and not the whole file.
    pub(super) syncs_ranges: bool,
    /// So does a synchronous write. Such a sync includes earlier truncations, and needs no plain path.
    pub(super) syncs_exactly: bool,
    /// A write is a file operation by what its descriptor refers to, whatever its number.
    pub(super) follows_redirects: bool,
    /// A thread that spins on the clock sees uneven steps that grow.
    pub(super) growing_steps: bool,
    /// How often the threads of a process may read the clock without a stop while time stands still.
    pub(super) read_budget: u32,
    /// The processor seems to have no generator of random numbers.
    pub(super) hides_hardware_random: bool,
    /// A crash point can be set before a change of a file.
    pub(super) file_operations: bool,
    /// Every change of a file is seen: it is a possible crash point, and gives the file the node's time.
    pub(super) follows_files: bool,
    /// Its files are followed, and it finds some at its start.
    pub(super) starts_with_files: bool,
    /// The sites of crash points are recorded.
    pub(super) records_sites: bool,
    /// Everything that makes data durable is recorded.
    pub(super) durability: bool,
    /// `SO_RCVTIMEO` and `SO_SNDTIMEO` expire in virtual time.
    pub(super) socket_timeouts: bool,
    /// `getsockopt` returns these timeouts, and accepted sockets inherit them.
    pub(super) inherits_timeouts: bool,
    /// Sockets get their ephemeral ports in turn.
    pub(super) fixed_ports: bool,
    /// The use of CPU and memory is reported as constant.
    pub(super) hides_usage: bool,
    /// Each precise read of the wall clock takes time.
    pub(super) wall_clock_ticks: bool,
    /// The root process is a launcher, whose child is the program in its namespaces.
    pub(super) has_launcher: bool,
    /// After this much CPU time without a stop, virtual time advances: the thread may be spinning until a timer fires.
    pub(super) max_computation: Duration,
}

impl Rules {
    pub(super) fn new(tracing: Tracing, options: &SpawnOptions) -> Self {
        let (role, is_current) = (options.role, !options.has_legacy_rules);
        let is_server = role == Role::Server;
        let follows_files = is_current && !options.has_legacy_files;
        let has_current_writes = follows_files && !options.has_legacy_writes;
        // Each start takes one bit of the seed. So probes, whose seed is 0, get the cheaper order.
        let bit = mixed(0, tracing.stream) % u64::from(u64::BITS);
        Self {
            strict_turns: is_server,
            woken_runs_first: !is_server && tracing.seed >> bit & 1 == 1,
            preempts_at_writes: role == Role::PreemptibleNode,
            work_times: options.work_times,
            prevents_kernel_work: is_current,
            acknowledges_at_reads: is_current && !is_server,
            syncs_ranges: is_current,
            syncs_exactly: has_current_writes,
            follows_redirects: has_current_writes,
            growing_steps: is_current,
            read_budget: if is_current { 500 } else { 20_000 },
            hides_hardware_random: is_current,
            file_operations: tracing.file_operations || tracing.storage,
            follows_files,
            starts_with_files: false,
            records_sites: options.records_sites && tracing.file_operations,
            durability: tracing.storage,
            socket_timeouts: is_current || is_server,
            inherits_timeouts: is_current,
            fixed_ports: is_server,
            hides_usage: is_server,
            wall_clock_ticks: is_current || is_server,
            has_launcher: is_server,
            // Servers often compute for long when they start.
            max_computation: Duration::from_millis(if is_server { 1_000 } else { 50 }),
        }
    }
}
