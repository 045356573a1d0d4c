//! The tracer of one program, as its [`Process`](crate::Process) calls it.
//!
//! A thread stops (`stops`), mostly at a syscall. The call's row in `syscalls/table` names a handler, which returns an
//! action. The action sets the thread's state (`thread`), and `scheduling` and `time` decide when it goes on. `wakeups`
//! knows when all threads have blocked.
//!
//! The kernel does the I/O, and a seccomp filter selects the system calls that stop.
//!
//! | file | job |
//! | --- | --- |
//! | `rules.rs` | turns the mode into named rules; a change of what a saved plan does raises `REVISION` in the simulator's `plans/machine.rs` |
//! | `work.rs` | holds a thread at a sync, a file write or a local send |
//! | `storage/` | what is durable; `syscalls/disk_errors.rs` lets a file operation fail, and `sync_errors.rs` reports a failed sync to each open file |
//! | `stops.rs` | waits for stops; spawn, exec, signals and exit |
//! | `syscalls/table.rs` | a row for each call, from which the filter is built; the handlers are beside it |
//! | `thread.rs` | a thread is running, ready, held until a time, or blocked on something |
//! | `scheduling.rs` | who runs next; `preemption.rs` holds a thread during bursts |
//! | `wakeups.rs` | which blocked threads may have woken; where it cannot tell, `running/traced.rs` scans `/proc` |
//! | `time.rs` | how time passes, and what is due; `polling.rs` and `watchers.rs` let it pass for threads that never block, after their `free_turns.rs` |
//! | `vdso.rs` | a shared page, from which programs read the clock without a stop |
//! | `processor/` | registers and machine code, in one module for each processor |
//! | `log.rs` | a line for each decision |

mod cpu;
mod descriptors;
mod device;
mod epoll;
mod exec;
mod file_times;
mod free_turns;
mod futexes;
mod inject;
mod launch;
mod log;
mod memory;
mod polling;
mod preemption;
mod processor;
mod randomness;
mod rules;
mod scheduling;
mod steps;
mod stops;
mod storage;
mod syscalls;
mod thread;
mod time;
mod timeout;
mod timers;
mod vdso;
mod wakeups;
mod watchers;
mod work;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, fs, io,
    path::Path,
    sync::Arc,
    time::Duration,
};

use nix::{errno::Errno, unistd::Pid};
use rustix::process::{Pid as ProcessId, Signal, kill_process};
use sibcheck_base::{
    node_clock::{NodeClock, RunTimeNs},
    random::mixed,
    sorting::Gather as _,
};

use super::{FileSite, Leaks, Tracing};
use crate::{NodeConfinement, SpawnOptions, confinement::Refusals};
pub(crate) use cpu::cpu_time;
use cpu::{FaultHandler, VISIBLE_CPU_MASK};
use descriptors::Descriptors;
use file_times::Folder;
use free_turns::FreeTurns;
use futexes::Futexes;
pub use launch::addresses_stay_random;
pub(crate) use launch::command;
use log::Log;
use polling::Pollers;
use preemption::Preemptions;
use randomness::Randomness;
use rules::Rules;
use scheduling::RunQueue;
use stops::Stop;
use storage::Storage;
use syscalls::{
    CrashPoint, ExitHandler, FailingDisk, Filter, Outside, RandomDevices, Sites, Sockets,
};
pub(crate) use syscalls::{awaits_event, awaits_file_lock, blocks_indefinitely};
use thread::{Thread, ThreadState, Threads};
use time::ClockReads;
use timers::Timers;
use vdso::ClockPage;
use wakeups::Wakeups;
use watchers::Watchers;
use work::Work;

/// The name for 32-bit syscalls in reports: none of them is simulated.
const SYSCALLS_32_BIT: &str = "32-bit system calls";

/// A traced program with all its descendants.
#[derive(Debug)]
pub(crate) struct Tracer {
    root: i32,
    /// The CPU to which all its threads are pinned.
    cpu: Option<usize>,
    rules: Rules,
    log: Option<Log>,

    threads: Threads,
    /// The last position assigned in the creation order of threads and timers.
    last_number: u64,
    /// The pid and tid of each thread spawned since [`Tracer::take_spawned_threads`].
    spawned: Vec<(u32, u32)>,
    /// Stops that were not handled yet, such as those of threads whose creation has not been reported.
    pending_stops: BTreeMap<i32, Stop>,
    /// Whether a process may have left the root's process group.
    has_other_groups: bool,
    /// Whether an exit has begun or a signal was sent since the program was last idle.
    may_have_exits: bool,
    /// The wait status of the root process, once it has exited.
    status: Option<i32>,

    /// The number of stops and turns so far.
    progress: u64,
    run_queue: RunQueue,
    preemptions: Preemptions,
    work: Work,
    pollers: Pollers,
    watchers: Watchers,
    free_turns: FreeTurns,
    wakeups: Wakeups,
    futexes: Futexes,

    now: RunTimeNs,
    clock: NodeClock,
    clock_reads: ClockReads,
    /// The pages from which processes read the clock without a stop.
    pages: BTreeMap<i32, Arc<ClockPage>>,
    fault_handlers: BTreeMap<i32, FaultHandler>,
    timers: Timers,

    randomness: Randomness,
    random_devices: RandomDevices,
    descriptors: Descriptors,
    sockets: Sockets,
    folder: Folder,
    /// The durable state of its files, if its machine can lose power.
    storage: Option<Storage>,
    /// The files that it has read, if they are recorded.
    read_files: Option<crate::SharedFiles>,
    /// What it has done outside its folder, if it is confined.
    outside: Option<Outside>,
    /// The thread of ours through whose folder in `/proc` it opens our descriptors.
    descriptor_owner: u32,
    crash_point: CrashPoint,
    disk: FailingDisk,
    sites: Sites,
    leaks: Leaks,
}

impl Tracer {
    /// Seizes a program that was started by [`command`]; from now on only this thread may use the tracer. Its own files
    /// are next to `stderr_file`; `folder` holds the program's files.
    pub(crate) fn seize(
        root: u32,
        tracing: Tracing,
        options: &SpawnOptions,
        stderr_file: &Path,
        folder: &Path,
    ) -> io::Result<Self> {
        let root = i32::try_from(root).map_err(|_| io::ErrorKind::InvalidInput)?;
        let mut rules = Rules::new(tracing, options);
        rules.starts_with_files = fs::read_dir(folder)?.next().is_some();
        let begin = || {
            let mut copies = stderr_file.to_owned().into_os_string();
            copies.push(".synced");
            let mut storage = Storage::begin(folder, copies.into())?;
            storage.tear_seed = options
                .tears_writes
                .then(|| mixed(tracing.seed, tracing.stream));
            storage.synced_files = options.file_use.as_ref().map(|files| files.synced.clone());
            io::Result::Ok(storage)
        };
        let storage = tracing.storage.then(begin).transpose()?;
        let cpu = launch::seize(Pid::from_raw(root), &syscalls::program_filter(&rules))?;
        let mut tracer = Self {
            root,
            cpu,
            rules,
            log: None,
            threads: Threads::default(),
            last_number: 0,
            spawned: Vec::new(),
            pending_stops: BTreeMap::new(),
            has_other_groups: false,
            may_have_exits: false,
            status: None,
            progress: 0,
            run_queue: RunQueue::default(),
            preemptions: Preemptions::new(tracing),
            work: Work::new(tracing, stderr_file)?,
            pollers: Pollers::default(),
            watchers: Watchers::default(),
            free_turns: FreeTurns::default(),
            wakeups: Wakeups::new(rules.strict_turns),
            futexes: Futexes::default(),
            now: 0,
            clock: tracing.clock,
            clock_reads: ClockReads::default(),
            pages: BTreeMap::new(),
            fault_handlers: BTreeMap::new(),
            timers: Timers::default(),
            randomness: Randomness::new(tracing.seed, tracing.stream),
            random_devices: RandomDevices::default(),
            descriptors: Descriptors::default(),
            sockets: Sockets::new(tracing.stream, options.tap.clone()),
            folder: Folder::new(folder, rules.has_launcher)?,
            storage,
            read_files: options.file_use.as_ref().map(|files| files.read.clone()),
            outside: None,
            descriptor_owner: std::process::id(),
            crash_point: CrashPoint::None,
            disk: FailingDisk::default(),
            sites: Sites::default(),
            leaks: Leaks::default(),
        };
        tracer.add_thread(root, Thread::new(root, root, VISIBLE_CPU_MASK));
        tracer.set_state(root, ThreadState::Running);
        Ok(tracer)
    }

    /// Watches what a confined program does outside its folder. `thread` has started it, if that is confined too.
    pub(crate) fn watch_outside(&mut self, confinement: &NodeConfinement, thread: Option<u32>) {
        self.outside = Some(Outside::new(confinement.clone(), self.rules.has_launcher));
        self.descriptor_owner = thread.unwrap_or(self.descriptor_owner);
    }

    /// The pending refusals of a confined program.
    pub(crate) fn refusals(&self) -> Option<&Refusals> {
        Some(&self.outside.as_ref()?.refusals)
    }

    /// Does the same as [`Tracer::refusals`], so that they can be changed.
    pub(crate) fn refusals_mut(&mut self) -> Option<&mut Refusals> {
        Some(&mut self.outside.as_mut()?.refusals)
    }

    /// Starts the log of the program whose files are in `folder`, if logs were asked for.
    pub(crate) fn open_log(&mut self, folder: &Path) -> io::Result<()> {
        self.log = Log::open(folder)?;
        Ok(())
    }

    /// Returns the program's wait status (wait(2)), once it has exited.
    pub(crate) fn status(&self) -> Option<i32> {
        self.status
    }

    /// Sets the crash point just before the program's n-th file operation from now; `None` clears it.
    pub(crate) fn crash_at_file_operation(&mut self, nth: Option<u32>) {
        self.crash_point = nth.map_or(CrashPoint::None, CrashPoint::AtFileOperation);
    }

    /// Takes the sites of the file operations since the last call.
    pub(crate) fn take_sites(&mut self) -> Vec<FileSite> {
        std::mem::take(&mut self.sites.recorded)
    }

    /// Makes all that the program has written so far durable.
    pub(crate) fn sync_files(&mut self) {
        self.with_storage(Storage::sync_all);
    }

    /// Whether a process may be exiting. Its threads then show their last syscall while they wait for the kernel.
    pub(crate) const fn may_have_exits(&self) -> bool {
        self.may_have_exits
    }

    /// Whether it has sent anything to a server outside it since the last call. The first call starts to watch for that.
    pub(crate) fn take_outside_call(&mut self) -> bool {
        self.sockets.has_called_outside.replace(false) == Some(true)
    }

    /// Lets one of the next few writes preempt its thread.
    pub(crate) fn schedule_preemption(&mut self) {
        self.preemptions.schedule();
        self.update_pages(0);
    }

    /// Whether one of the program's threads is busy-polling.
    pub(crate) fn is_busy_polling(&self) -> bool {
        self.pollers.any_slowed()
    }

    /// Notes that the latest output of the program had a response.
    pub(crate) fn on_response(&mut self) {
        self.free_turns.on_response();
    }

    /// Whether a thread is held in the midst of its work: it is preempted, or its call takes time.
    pub(crate) fn has_held_thread(&self) -> bool {
        let held = self
            .threads
            .ids(|thread| matches!(thread.state(), ThreadState::Held(_)));
        held.into_iter().any(|tid| !self.watchers.is_looping(tid))
    }

    /// Whether the program crashed at its crash point.
    pub(crate) fn has_crashed(&self) -> bool {
        self.crashed_call().is_some()
    }

    /// The file operation at which it crashed.
    pub(crate) fn crashed_call(&self) -> Option<&str> {
        match &self.crash_point {
            CrashPoint::Crashed(call) => Some(call),
            _ => None,
        }
    }

    /// A phrase for each file that a power loss has reverted.
    pub(crate) fn reverted_files(&self) -> Vec<String> {
        let files = self.storage.iter().flat_map(|storage| &storage.reverted);
        files
            .map(|(path, change)| format!("{} {change}", path.to_string_lossy()))
            .collect()
    }

    /// Simulates a power loss for a program that is already dead. Returns how many of its files were reverted; `None`
    /// if the durable state is unknown and nothing was changed.
    pub(crate) fn lose_power(&mut self, keeps_names: bool) -> io::Result<Option<u64>> {
        match &mut self.storage {
            Some(storage) => {
                // The state may have been unknown since the start, which no call has recorded.
                let unknown = storage.unknown().map(str::to_owned);
                self.leaks.storage.extend(unknown);
                storage.lose_power(keeps_names)
            }
            None => Ok(None),
        }
    }

    pub(crate) fn leaks(&self) -> &Leaks {
        &self.leaks
    }

    /// Takes the pid and tid of each thread spawned since the last call.
    pub(crate) fn take_spawned_threads(&mut self) -> Vec<(u32, u32)> {
        std::mem::take(&mut self.spawned)
    }

    /// Whether a thread belongs to the program, and has not exited.
    pub(crate) fn has_thread(&self, thread: u32) -> bool {
        self.threads.contains_key(&thread.cast_signed())
    }

    /// A number that changes whenever a thread stops, is started or makes time pass, but not while it only computes.
    pub(crate) fn progress(&self) -> u64 {
        self.progress + self.clock_reads.ticks_so_far() + self.page_reads()
    }

    /// Whether a thread is kept in a ptrace-stop.
    pub(crate) fn holds(&self, thread: u32) -> bool {
        self.threads
            .get(&thread.cast_signed())
            .is_some_and(Thread::is_kept_stopped)
    }

    /// Whether a thread counts as idle although it is not sleeping: it is held, is in a group-stop, or waits for
    /// a `vfork` child.
    pub(crate) fn is_suspended(&self, thread: u32) -> bool {
        let state = self.threads.get(&thread.cast_signed());
        state.is_some_and(|state| state.group_stopped || state.in_vfork) || self.holds(thread)
    }

    /// Called when the program is idle: resets the limits on clock reads and polls. The arguments count its lines
    /// since it was last idle.
    pub(crate) fn on_idle(&mut self, inputs: usize, outputs: usize) {
        self.collect_ticks();
        self.may_have_exits = false;
        self.run_queue.on_idle();
        let timeout_of = |tid| self.threads.get(&tid)?.timeout();
        self.pollers
            .on_idle(inputs, outputs, &self.clock, timeout_of);
        let is_held = |tid| matches!(self.threads.state(tid), Some(ThreadState::Held(_)));
        self.watchers.on_idle(inputs > 0, is_held);
        self.free_turns.on_idle(inputs, outputs, self.now);
        self.reset_clock_reads(outputs > 0);
        self.work.on_idle();
        if let Some(outside) = &mut self.outside {
            outside.is_serving |= outputs > 0;
        }
        if self.sockets.take_overflow() {
            self.leaks.calls.insert(super::DROPPED_PACKETS);
        }
    }

    /// Whether the root process is a launcher, whose child is the program.
    pub(crate) const fn has_launcher(&self) -> bool {
        self.rules.has_launcher
    }

    /// The CPU time without a stop after which [`Tracer::advance_for_cpu_time`] is due.
    pub(crate) const fn max_computation(&self) -> Duration {
        self.rules.max_computation
    }

    /// Whether a process is the first of the program, whose stdin is our pipe. That of a child may be a file.
    pub(crate) fn reads_pipe(&self, process: u32) -> bool {
        self.threads
            .get(&process.cast_signed())
            .is_some_and(|thread| thread.number == 1 + u64::from(self.has_launcher()))
    }

    /// Kills all traced processes.
    pub(crate) fn kill(&self) {
        self.kill_except(None);
    }

    /// Kills all processes of the program, but not a launcher: the cluster cannot end before that has reaped its child.
    pub(crate) fn kill_program(&mut self) {
        // The kernel decides in which order the processes die.
        self.log = None;
        self.kill_except((self.has_launcher() && self.last_number > 1).then_some(self.root));
    }

    fn kill_except(&self, spared: Option<i32>) {
        let processes = self.threads.values().map(|thread| thread.process);
        let processes: BTreeSet<i32> = processes
            .filter(|process| Some(*process) != spared)
            .gather();
        for process in processes.into_iter().filter_map(ProcessId::from_raw) {
            // The pid is not reused before the process's exit was reported to this thread.
            let _ = kill_process(process, Signal::KILL);
        }
    }

    /// Whether no thread of the program is left. Those whose exit was not reported here yet are zombies.
    pub(crate) fn all_reaped(&self) -> bool {
        self.threads.is_empty()
    }

    /// Changes the state of a thread, and returns the previous one.
    fn set_state(&mut self, tid: i32, state: ThreadState) -> Option<ThreadState> {
        self.threads.set_state(tid, state, &self.clock)
    }

    /// Logs a decision about a thread.
    fn log(&mut self, tid: i32, decision: fmt::Arguments<'_>) {
        if let Some(log) = &mut self.log
            && let Some(thread) = self.threads.get(&tid)
        {
            log.write(self.now, thread.number, decision);
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "what maps errors takes them")]
fn errno(error: io::Error) -> Errno {
    Errno::from_raw(error.raw_os_error().unwrap_or(Errno::EIO as i32))
}

/// Ignores that a thread is gone: it may be killed at any time, and then there is nothing left to do.
fn ignore_esrch(result: nix::Result<()>) -> nix::Result<()> {
    match result {
        Err(Errno::ESRCH) => Ok(()),
        other => other,
    }
}
