//! The tracer itself: the traced threads, their stops, and the pending waits and timers.

mod filter;
mod launch;
mod memory;
mod randomness;
mod storage;
mod syncs;
mod timers;
mod vdso;
mod waits;
mod x86_64;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use sibcheck_base::{
    node_clock::{ClockKind, NodeClock, Run, SECOND},
    sorting::Order,
};
use sibcheck_ptrace::{Resume, resume};

use nix::{errno::Errno, sys::ptrace, unistd::Pid};
use rustix::process::{
    Pid as ProcessId, Signal, WaitId, WaitIdOptions, WaitOptions, WaitStatus, kill_process, waitid,
    waitpid,
};

use super::{
    super::threads::{Kinship, is_caught},
    Leaks, Tracing,
};
pub(crate) use launch::command;
use launch::{Made, go_to_call, make};
use memory::Memory;
use randomness::{RandomFiles, Randomness};
use storage::Storage;
use timers::{Due, Notice, Timers};
use vdso::Page;
use waits::{BrokenOff, Invocation, Wait};
pub(crate) use x86_64::waits_for_ever;
use x86_64::{self as calls, Registers};

/// `__WALL`: children of every kind.
const ALL_KINDS: WaitOptions = WaitOptions::from_bits_retain(0x4000_0000);

/// `__WALL | __WNOTHREAD`: children of every kind, but only those of this thread.
const OF_THIS_THREAD: WaitIdOptions = WaitIdOptions::from_bits_retain(0x6000_0000);

/// The number of stops handled before the caller can check whether it still wants to wait.
const MOST_STOPS: u32 = 10_000;

/// How often a thread may read the clock from one place before the program is idle. Each further reading
/// advances time, so that a loop that polls the clock comes to an end.
const MOST_READINGS: u32 = 1_000;

/// The same limit for all threads of a process that reads the clock without stops, and the limit after each
/// further advance of time.
const MOST_CHEAP_READINGS: u32 = 20_000;
const FURTHER_CHEAP_READINGS: u32 = 20;

/// How often a thread may look for input without waiting before the program is idle. If it does so more often, it
/// polls all the time, and from then on each of its polls waits for a moment.
const MOST_POLLS: u32 = 200;

/// The name for 32-bit system calls in reports: none of them is simulated.
const CALLS_OF_32_BITS: &str = "calls of 32 bits";

/// How far such a reading advances time, in nanoseconds.
const STEP: Run = 20_000;

/// How long after its deadline a wait ends or a timer fires, in nanoseconds. A real clock has always passed the deadline by
/// then, and some runtimes wait again until it has.
const TIMER_SLACK: Run = 1_000;

/// The set of processors that a program is shown: four, on every machine. Runtimes start a worker for each, and a single
/// worker starves as soon as one task blocks.
const VISIBLE_PROCESSORS: u64 = 0b1111;

const SIGTRAP: i32 = 5;
const SIGSEGV: i32 = 11;
/// The signal number that marks a stop at a system call.
const AT_CALL: i32 = SIGTRAP | 0x80;

const AT_IGNORE: u64 = 1;
const AT_RANDOM: u64 = 25;
/// The entry with the address of the vDSO, the kernel's code for reading clocks without a call.
const AT_SYSINFO_EHDR: u64 = 33;

/// Why a thread is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// The process, or this thread of it, has ended with this status.
    Ended(i32),
    /// It is about to make a call that the filter selects.
    Filtered,
    /// It enters or leaves a call.
    Call,
    /// It has started a thread or process; `borrowed` for one that uses its memory (`vfork`).
    Birth { borrowed: bool },
    /// Its `vfork` child no longer uses its memory.
    Returned,
    /// It has executed another program.
    Exec,
    /// It was interrupted by the tracer, or has just been started.
    Interrupt,
    /// Its process was stopped by this signal.
    Group(i32),
    /// A signal is about to be delivered.
    Signal(i32),
}

impl Stop {
    fn of(status: WaitStatus) -> Self {
        let raw = status.as_raw();
        if !status.stopped() {
            return Self::Ended(raw);
        }
        let (signal, event) = (raw >> 8 & 0xff, raw >> 16);
        match event {
            1 | 3 => Self::Birth { borrowed: false },
            2 => Self::Birth { borrowed: true },
            4 => Self::Exec,
            5 => Self::Returned,
            7 => Self::Filtered,
            128 if signal == SIGTRAP => Self::Interrupt,
            128 => Self::Group(signal),
            _ if signal == AT_CALL => Self::Call,
            _ => Self::Signal(signal),
        }
    }
}

/// Waits until a thread stops.
pub(super) fn wait_for(thread: Pid) -> io::Result<Stop> {
    match waitpid(ProcessId::from_raw(thread.as_raw()), ALL_KINDS)? {
        Some((_, status)) => Ok(Stop::of(status)),
        None => Err(io::ErrorKind::NotFound.into()),
    }
}

/// What a thread is doing, as far as the tracer is concerned.
#[derive(Debug)]
enum Doing {
    /// Something else.
    Else,
    /// It waits for a time.
    Waiting(Wait),
    /// Its wait has ended because its time has come.
    WakingUp(Wait),
    /// It is in a call that needs a correction at its end.
    Calling(Afterwards),
}

/// The correction after a call.
#[derive(Debug)]
enum Afterwards {
    /// Replace the uptime in the first word at this address.
    Uptime(u64),
    /// Read the new timer's number from this address.
    Timer(u64, Notice),
    /// Record that this file was synced.
    Synced(File),
    /// Restore the arguments of `open`, of which one was replaced, and remove the temporary file.
    Opened { arguments: [u64; 6], file: PathBuf },
}

#[derive(Debug)]
struct Thread {
    /// The id of its process.
    process: i32,
    /// Its place in the order of creation of all threads and timers of the node.
    order: u64,
    doing: Doing,
    broken_off: Option<BrokenOff>,
    /// It is stopped together with its process.
    stopped: bool,
    /// It is suspended until its `vfork` child releases its memory.
    lends: bool,
    /// How often it has read the clock since the program was last idle, by stack pointer: a loop that polls
    /// the clock always has the same one.
    readings: BTreeMap<u64, u32>,
    /// How often it has looked for input without waiting since then.
    polls: u32,
    /// If it polls all the time: the number of its last polls without input.
    in_vain: Option<u32>,
}

/// Whether a program is to crash.
#[derive(Clone, Copy, Debug)]
enum PlannedCrash {
    None,
    /// At which of its next file operations; 1 is the next one.
    AtFileOperation(u32),
    /// It was made to crash.
    Happened,
}

/// A traced program with all its descendants.
#[derive(Debug)]
pub(crate) struct Tracer {
    root: i32,
    tracing_file_operations: bool,
    /// The state of its files on storage, if its machine can lose power.
    storage: Option<Storage>,
    threads: BTreeMap<i32, Thread>,
    /// The last place given in the order of creation.
    order: u64,
    timers: Timers,
    clock: NodeClock,
    now: Run,
    /// A thread has used the clock since the last query, apart from readings through the pages.
    clock_used: bool,
    randomness: Randomness,
    /// The pages from which processes read the clock without a stop.
    pages: BTreeMap<i32, Page>,
    /// A process has used up its readings since the program was last idle.
    used_up: bool,
    random_files: RandomFiles,
    /// New threads since [`Tracer::take_births`], each with its process.
    births: Vec<(u32, u32)>,
    /// How the program ended.
    status: Option<i32>,
    planned_crash: PlannedCrash,
    leaks: Leaks,
}

impl Tracer {
    /// Seizes a program that was started by [`command`]; from now on only this thread may use the tracer.
    /// `files` is the path prefix for the tracer's own files; `folder` holds the program's files.
    pub(crate) fn seize(
        root: u32,
        tracing: Tracing,
        files: &Path,
        folder: &Path,
    ) -> io::Result<Self> {
        let root = i32::try_from(root).map_err(|_| io::ErrorKind::InvalidInput)?;
        let begin = || {
            let mut copies = files.to_owned().into_os_string();
            copies.push(".synced");
            Storage::begin(folder, copies.into())
        };
        let storage = tracing.storage.then(begin).transpose()?;
        launch::seize(
            Pid::from_raw(root),
            tracing.file_operations,
            tracing.storage,
        )?;
        let mut tracer = Self {
            root,
            tracing_file_operations: tracing.file_operations || tracing.storage,
            storage,
            threads: BTreeMap::new(),
            order: 0,
            timers: Timers::default(),
            clock: tracing.clock,
            now: 0,
            clock_used: false,
            randomness: Randomness::new(tracing.seed, tracing.stream),
            pages: BTreeMap::new(),
            used_up: false,
            random_files: RandomFiles::new(files),
            births: Vec::new(),
            status: None,
            planned_crash: PlannedCrash::None,
            leaks: Leaks::default(),
        };
        tracer.adopt(root, root);
        Ok(tracer)
    }

    /// The current time of the run, as the node knows it.
    pub(crate) fn now(&self) -> Run {
        self.now
    }

    /// Advances the time to `now`, unless that is earlier.
    pub(crate) fn pass_to(&mut self, now: Run) {
        if now > self.now {
            self.now = now;
            self.show(MOST_CHEAP_READINGS);
        }
    }

    /// Updates all pages.
    fn show(&mut self, readings: u32) {
        let (clock, now) = (&self.clock, self.now);
        // Pages of processes that are gone are dropped.
        self.pages
            .retain(|_, page| page.show(clock, now, readings).is_ok());
    }

    /// Replaces the node's clock.
    pub(crate) fn set_clock(&mut self, clock: NodeClock) {
        self.clock = clock;
        self.show(MOST_CHEAP_READINGS);
    }

    /// Whether the program has used its clock since the last call.
    pub(crate) fn clock_was_used(&mut self) -> bool {
        let drifts = self.clock.drifts();
        // All pages are queried, so that all counters are reset.
        let read = self.pages.values().map(|page| page.take_uses(drifts));
        let read = read.fold(false, |any, read| any | read);
        std::mem::take(&mut self.clock_used) | read
    }

    /// Notes that the program uses one of the node's clocks.
    fn use_clock(&mut self, kind: ClockKind) {
        self.clock_used |= kind == ClockKind::Wall || self.clock.drifts();
    }

    /// The program's wait status (wait(2)), once it has ended.
    pub(crate) fn status(&self) -> Option<i32> {
        self.status
    }

    /// Makes the program crash just before its n-th file operation from now; `None` cancels that.
    pub(crate) fn crash_at_file_operation(&mut self, nth: Option<u32>) {
        self.planned_crash = nth.map_or(PlannedCrash::None, PlannedCrash::AtFileOperation);
    }

    /// Whether one of its threads polls all the time.
    pub(crate) fn polls_constantly(&self) -> bool {
        self.threads.values().any(|thread| thread.in_vain.is_some())
    }

    /// Whether it was made to crash.
    pub(crate) fn has_crashed(&self) -> bool {
        matches!(self.planned_crash, PlannedCrash::Happened)
    }

    /// Simulates a loss of power for a program that is already dead. Returns how many of its files were set
    /// back; `None` where that cannot be known and nothing was changed.
    pub(crate) fn lose_power(&mut self, keeps_names: bool) -> io::Result<Option<u64>> {
        match &mut self.storage {
            Some(storage) => storage.lose_power(keeps_names),
            None => Ok(None),
        }
    }

    pub(crate) fn leaks(&self) -> &Leaks {
        &self.leaks
    }

    /// Takes the new threads since the last call, with their processes.
    pub(crate) fn take_births(&mut self) -> Vec<(u32, u32)> {
        std::mem::take(&mut self.births)
    }

    /// Whether a thread counts as idle although it is not asleep: it is stopped with its process, or waits
    /// for a `vfork` child.
    pub(crate) fn is_held(&self, thread: u32) -> bool {
        let thread = i32::try_from(thread).ok();
        let thread = thread.and_then(|thread| self.threads.get(&thread));
        thread.is_some_and(|thread| thread.stopped || thread.lends)
    }

    /// Called when the program is idle: resets the limits for reading the clock.
    pub(crate) fn rested(&mut self) {
        for thread in self.threads.values_mut() {
            thread.readings.clear();
            // A loop that naps between its polls still polls all the time.
            if !matches!(&thread.doing, Doing::Waiting(wait) if wait.is_nap(&self.clock)) {
                thread.polls = 0;
            }
        }
        if std::mem::take(&mut self.used_up) {
            self.show(MOST_CHEAP_READINGS);
        }
    }

    /// Advances the time because a thread is computing.
    pub(crate) fn creep(&mut self, by: Run) -> io::Result<()> {
        self.leaks.crept += by;
        self.move_on(by)
    }

    /// When the first timer or wait is due, but not before the current time. O(threads + timers).
    pub(crate) fn due(&self) -> Option<Run> {
        self.first().map(|(when, _, _)| when.max(self.now))
    }

    fn first(&self) -> Option<(Run, u64, Either)> {
        let threads = self.threads.iter().filter_map(|(number, thread)| {
            let Doing::Waiting(wait) = &thread.doing else {
                return None;
            };
            let when = self.clock.when(wait.until).max(wait.began);
            Some((when, thread.order, Either::Thread(*number)))
        });
        let timer = self.timers.first(&self.clock);
        let timer = timer.map(|(when, order, due)| (when, order, Either::Timer(due)));
        let all = threads.chain(timer);
        let (when, order, which) = all.min_by_key(|(when, order, _)| (*when, *order))?;
        Some((when.saturating_add(TIMER_SLACK), order, which))
    }

    /// Lets the first timer or wait that is due now go off. Returns false if there is none.
    pub(crate) fn fire(&mut self) -> io::Result<bool> {
        let Some((_, _, which)) = self.first().filter(|(when, _, _)| *when <= self.now) else {
            return Ok(false);
        };
        match which {
            Either::Timer(due) => {
                let processes = in_order_of_birth(&self.threads);
                if let Some(kind) = self.timers.clock_kind(due) {
                    self.use_clock(kind);
                }
                self.timers
                    .fire(due, processes.into_iter(), &self.clock, self.now);
            }
            Either::Thread(number) => {
                if let Some(thread) = self.threads.get_mut(&number)
                    && let Doing::Waiting(wait) = std::mem::replace(&mut thread.doing, Doing::Else)
                {
                    let kind = wait.until.kind;
                    thread.doing = Doing::WakingUp(wait);
                    self.use_clock(kind);
                    unless_gone(ptrace::interrupt(Pid::from_raw(number)))?;
                }
            }
        }
        Ok(true)
    }

    /// Kills all processes of the program.
    pub(crate) fn kill(&self) {
        let processes: BTreeSet<i32> = self.threads.values().map(|thread| thread.process).collect();
        for process in processes.into_iter().filter_map(ProcessId::from_raw) {
            // The id is not reused before the process's end was reported to this thread.
            let _ = kill_process(process, Signal::KILL);
        }
    }

    /// Whether no thread of the program is left. Those whose end was not reported here yet are zombies.
    pub(crate) fn is_over(&self) -> bool {
        self.threads.is_empty()
    }

    /// Advances the time while the program runs, and lets everything go off that is due.
    fn move_on(&mut self, by: Run) -> io::Result<()> {
        self.now += by;
        self.show(MOST_CHEAP_READINGS);
        while self.fire()? {}
        Ok(())
    }

    /// Handles all present stops and resumes the threads. Returns whether there were any.
    pub(crate) fn pump(&mut self) -> io::Result<bool> {
        self.random_files.grow();
        let mut stops = 0;
        while has_stopped() {
            let before = stops;
            let threads: Vec<i32> = self.threads.keys().copied().collect();
            for thread in threads {
                while let Some(stop) = self.next_stop(thread)? {
                    stops += 1;
                    self.handle(thread, stop)?;
                    if stops == MOST_STOPS {
                        return Ok(true);
                    }
                }
            }
            if stops == before {
                break;
            }
        }
        Ok(stops > 0)
    }

    fn next_stop(&mut self, thread: i32) -> io::Result<Option<Stop>> {
        match waitpid(ProcessId::from_raw(thread), ALL_KINDS | WaitOptions::NOHANG) {
            Ok(status) => Ok(status.map(|(_, status)| Stop::of(status))),
            // Another thread of its process has executed another program, or took over its number by doing
            // so.
            Err(rustix::io::Errno::CHILD) => {
                self.threads.remove(&thread);
                Ok(None)
            }
            Err(rustix::io::Errno::INTR) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    fn handle(&mut self, number: i32, stop: Stop) -> io::Result<()> {
        let pid = Pid::from_raw(number);
        match stop {
            Stop::Ended(status) => {
                self.threads.remove(&number);
                self.timers.forget(number);
                self.pages.remove(&number);
                if number == self.root {
                    self.status = Some(status);
                }
                Ok(())
            }
            Stop::Filtered => unless_gone(self.enter(number)),
            Stop::Call => unless_gone(self.leave(number)),
            Stop::Birth { borrowed } => {
                if let Ok(child) = ptrace::getevent(pid)
                    && let Ok(child) = i32::try_from(child)
                {
                    self.welcome(child, number);
                }
                if let Some(thread) = self.threads.get_mut(&number) {
                    thread.lends = borrowed;
                }
                go_on(number, Resume::Run, 0)
            }
            Stop::Returned => {
                if let Some(thread) = self.threads.get_mut(&number) {
                    thread.lends = false;
                }
                go_on(number, Resume::Run, 0)
            }
            Stop::Exec => {
                self.become_another(number);
                match self.furnish(number) {
                    Ok(signal) => go_on(number, Resume::Run, signal),
                    // It was killed meanwhile, which was handled already.
                    Err(Errno::ESRCH) => Ok(()),
                    // A 32-bit program, whose memory is laid out differently.
                    Err(_) => {
                        self.leaks.calls.insert("a program that is not for x86-64");
                        go_on(number, Resume::Run, 0)
                    }
                }
            }
            Stop::Interrupt => {
                if let Some(thread) = self.threads.get_mut(&number) {
                    thread.stopped = false;
                }
                go_on(number, Resume::Run, 0)
            }
            Stop::Group(_) => {
                if let Some(thread) = self.threads.get_mut(&number) {
                    thread.stopped = true;
                }
                go_on(number, Resume::Listen, 0)
            }
            Stop::Signal(SIGSEGV) if self.read_counter(pid).unwrap_or(false) => {
                go_on(number, Resume::Run, 0)
            }
            Stop::Signal(signal) => {
                if let Some(thread) = self.threads.get_mut(&number)
                    && thread.broken_off.is_some()
                    && is_caught(number, signal)
                {
                    thread.broken_off = None;
                }
                go_on(number, Resume::Run, signal)
            }
        }
    }

    /// Takes charge of a new thread or process, `child`, which the thread `parent` has made.
    fn welcome(&mut self, child: i32, parent: i32) {
        let process = u32::try_from(child).ok().and_then(Kinship::of);
        let process = process.and_then(|kinship| i32::try_from(kinship.process).ok());
        let process = process.unwrap_or(child);
        self.adopt(process, child);
        if process == child {
            self.inherit_page(parent, child);
        }
    }

    fn adopt(&mut self, process: i32, number: i32) {
        self.order += 1;
        let thread = Thread {
            process,
            order: self.order,
            doing: Doing::Else,
            broken_off: None,
            stopped: false,
            lends: false,
            readings: BTreeMap::new(),
            polls: 0,
            in_vain: None,
        };
        self.threads.insert(number, thread);
        if let (Ok(process), Ok(number)) = (u32::try_from(process), u32::try_from(number)) {
            self.births.push((process, number));
        }
    }

    /// Gives a new process its inherited copy of the parent's page.
    fn inherit_page(&mut self, parent: i32, child: i32) {
        let parent = self.threads.get(&parent).map(|thread| thread.process);
        let page = parent.and_then(|parent| self.pages.get(&parent));
        let page = page.and_then(|page| Page::of(child, page.at()).ok());
        if let Some(page) = page {
            self.pages.insert(child, page);
        }
    }

    /// Handles `exec`: the process runs another program, with this thread only.
    fn become_another(&mut self, number: i32) {
        self.pages.remove(&number);
        self.threads
            .retain(|other, thread| *other == number || thread.process != number);
        if let Some(thread) = self.threads.get_mut(&number) {
            thread.doing = Doing::Else;
            thread.broken_off = None;
        }
    }

    /// Gives a starting program simulated random bytes, and code to read the simulated clock without a
    /// stop; if the latter fails, hides the kernel's code for reading clocks. Returns a signal that came
    /// meanwhile.
    fn furnish(&mut self, number: i32) -> Result<i32, Errno> {
        let pid = Pid::from_raw(number);
        if Registers(ptrace::getregs(pid)?).is_of_32_bits() {
            // Its memory is laid out differently.
            self.leaks.calls.insert(CALLS_OF_32_BITS);
            return Ok(0);
        }
        let memory = Memory(pid);
        let word = |at: u64| memory.read::<8>(at).map(u64::from_le_bytes);
        let mut at = Registers(ptrace::getregs(pid)?).stack();
        // The stack holds the number of arguments, the arguments, a zero, the environment, a zero, and the
        // auxiliary vector.
        at += 8 * (word(at)? + 2);
        while word(at)? != 0 {
            at += 8;
        }
        at += 8;
        let mut vdso = None;
        loop {
            match word(at)? {
                0 => break,
                AT_SYSINFO_EHDR => vdso = Some((at, word(at + 8)?)),
                AT_RANDOM => memory.write(word(at + 8)?, &self.randomness.bytes(16))?,
                _ => {}
            }
            at += 16;
        }
        let Some((entry, vdso)) = vdso else {
            return Ok(0);
        };
        let mut signal = 0;
        if !self.replace_vdso(number, vdso, &mut signal)? {
            memory.write_words(entry, &[AT_IGNORE])?;
        }
        Ok(signal)
    }

    /// Replaces the vDSO. Returns false if that is not possible.
    fn replace_vdso(&mut self, number: i32, vdso: u64, signal: &mut i32) -> Result<bool, Errno> {
        const READ_WRITE_EXECUTE: u64 = 7;
        const PRIVATE_ANONYMOUS: u64 = 0x22;
        let pid = Pid::from_raw(number);
        let Some(offsets) = vdso::image(number, vdso)
            .ok()
            .and_then(|image| vdso::offsets(&image))
        else {
            return Ok(false);
        };
        // First leave the `exec` call.
        if let Some(status) = go_to_call(pid, signal).map_err(errno)? {
            return self.ended_meanwhile(number, status);
        }
        let before = Registers(ptrace::getregs(pid)?);
        let arguments = [
            0,
            vdso::PAGES_BYTES,
            READ_WRITE_EXECUTE,
            PRIVATE_ANONYMOUS,
            u64::MAX,
            0,
        ];
        let map = (calls::MMAP, arguments);
        let (made, other) = make(pid, before, vdso + offsets.call, map).map_err(errno)?;
        if other != 0 {
            *signal = other;
        }
        let at = match made {
            Made::Result(at) => at,
            Made::Ended(status) => return self.ended_meanwhile(number, status),
        };
        ptrace::setregs(pid, before.0)?;
        let Ok(at) = u64::try_from(at) else {
            return Ok(false);
        };
        let page = Page::install(number, at, vdso, offsets);
        let shown = page.and_then(|page| {
            page.show(&self.clock, self.now, MOST_CHEAP_READINGS)?;
            Ok(page)
        });
        let installed = shown.is_ok();
        self.pages.extend(shown.ok().map(|page| (number, page)));
        Ok(installed)
    }

    fn ended_meanwhile<T>(&mut self, number: i32, status: i32) -> Result<T, Errno> {
        self.handle(number, Stop::Ended(status)).map_err(errno)?;
        Err(Errno::ESRCH)
    }

    /// Emulates the instruction of a thread that reads the processor's counter. Returns false if that is
    /// not why it was stopped.
    fn read_counter(&mut self, pid: Pid) -> Result<bool, Errno> {
        let mut registers = Registers(ptrace::getregs(pid)?);
        let mut code = [0; 3];
        // The last byte may lie on a page that is not mapped.
        Memory(pid).read_some(registers.instruction(), &mut code)?;
        let counter = self.clock.shows(ClockKind::Steady, self.now);
        let answered = registers.answer_counter(code, counter);
        if answered {
            self.use_clock(ClockKind::Steady);
            ptrace::setregs(pid, registers.0)?;
        }
        Ok(answered)
    }

    /// Handles a thread that is about to make a call that the filter selects.
    fn enter(&mut self, number: i32) -> Result<(), Errno> {
        let pid = Pid::from_raw(number);
        let (memory, mut registers) = (Memory(pid), Registers(ptrace::getregs(pid)?));
        if ptrace::getevent(pid)? == i64::from(filter::OTHER_CALLS) {
            self.leaks.calls.insert(CALLS_OF_32_BITS);
            self.look_at_storage(|storage| storage.lose_sight(CALLS_OF_32_BITS.to_owned()));
            return resumed(resume(number, Resume::Run, 0));
        }
        let Some(thread) = self.threads.get_mut(&number) else {
            return resumed(resume(number, Resume::Run, 0));
        };
        let process = thread.process;
        let broken_off = thread.broken_off.take();
        let [first, second, ..] = registers.arguments();
        let answer = match registers.call() {
            calls::CLOCK_GETTIME | calls::GETTIMEOFDAY | calls::TIME | calls::TIMES => {
                Some(self.tell_time(number, &registers, memory))
            }
            calls::GETRANDOM => {
                let bytes = self.randomness.bytes(second);
                let count = i64::try_from(bytes.len()).unwrap_or(0);
                Some(memory.write(first, &bytes).map(|()| count))
            }
            calls::SCHED_GETAFFINITY if second < 8 => Some(Err(Errno::EINVAL)),
            calls::SCHED_GETAFFINITY => {
                let [_, _, mask, ..] = registers.arguments();
                Some(memory.write_words(mask, &[VISIBLE_PROCESSORS]).map(|()| 8))
            }
            // Runtimes then fall back to other calls.
            calls::IO_URING_SETUP => Some(Err(Errno::ENOSYS)),
            calls::SYSINFO => return self.call_and(number, Afterwards::Uptime(first)),
            calls::TIMER_CREATE => match Notice::asked(&registers, memory) {
                Ok(notice) => {
                    let [_, _, at, ..] = registers.arguments();
                    return self.call_and(number, Afterwards::Timer(at, notice));
                }
                Err(errno) => Some(Err(errno)),
            },
            calls::OPEN => return self.open(number, registers, 0),
            calls::OPENAT => return self.open(number, registers, 1),
            call if calls::ONLY_SYNC.contains(&call)
                || self.tracing_file_operations && changes_files(call) =>
            {
                return self.change_file(number, registers);
            }
            _ => {
                let (clock, now) = (&self.clock, self.now);
                let order = &mut self.order;
                self.timers
                    .call(&registers, process, memory, clock, now, order)
            }
        };
        if let Some(answer) = answer {
            registers.skip(answer.unwrap_or_else(|errno| -i64::from(errno as i32)));
            return set_and_run(number, registers);
        }
        self.wait(number, registers, broken_off)
    }

    /// Answers a call that asks for the time.
    fn tell_time(
        &mut self,
        number: i32,
        registers: &Registers,
        memory: Memory,
    ) -> Result<i64, Errno> {
        let [first, second, ..] = registers.arguments();
        match registers.call() {
            calls::CLOCK_GETTIME => {
                let shown = self.look_at_clock(number, registers, waits::clock_kind(first));
                memory.write_words(second, &[shown / SECOND, shown % SECOND])?;
                Ok(0)
            }
            calls::TIMES => {
                // In hundredths of a second. All processor times are reported as 0.
                let ticks =
                    self.look_at_clock(number, registers, ClockKind::Steady) / (SECOND / 100);
                memory.offer_words(first, &[0; 4])?;
                Ok(ticks.cast_signed())
            }
            calls::TIME => {
                let seconds = self.look_at_clock(number, registers, ClockKind::Wall) / SECOND;
                memory.offer_words(first, &[seconds])?;
                Ok(seconds.cast_signed())
            }
            _ => {
                let shown = self.look_at_clock(number, registers, ClockKind::Wall);
                memory.offer_words(first, &[shown / SECOND, shown % SECOND / 1_000])?;
                memory.offer_words(second, &[0])?;
                Ok(0)
            }
        }
    }

    /// Handles a thread that is about to make a call that may wait.
    fn wait(
        &mut self,
        number: i32,
        mut registers: Registers,
        broken_off: Option<BrokenOff>,
    ) -> Result<(), Errno> {
        let (pid, memory) = (Pid::from_raw(number), Memory(Pid::from_raw(number)));
        let in_vain = self.threads.get_mut(&number).and_then(|thread| {
            if thread.polls >= MOST_POLLS {
                thread.in_vain.get_or_insert(0);
            }
            thread.in_vain
        });
        let (clock, now) = (&self.clock, self.now);
        match waits::begin(&mut registers, memory, clock, now, broken_off, in_vain) {
            Invocation::Over(result) => {
                registers.skip(result);
                set_and_run(number, registers)
            }
            Invocation::Waits(wait) => {
                ptrace::setregs(pid, registers.0)?;
                if let Some(thread) = self.threads.get_mut(&number) {
                    thread.doing = Doing::Waiting(wait);
                }
                resumed(resume(number, Resume::ToSyscall, 0))
            }
            Invocation::Polls => {
                if let Some(thread) = self.threads.get_mut(&number) {
                    thread.polls += 1;
                }
                resumed(resume(number, Resume::Run, 0))
            }
            Invocation::Through => {
                let call = registers.call();
                let name = calls::NOT_COVERED
                    .iter()
                    .find(|(number, _)| *number == call);
                self.leaks.calls.extend(name.map(|(_, name)| *name));
                resumed(resume(number, Resume::Run, 0))
            }
        }
    }

    /// Handles a thread that is about to change or sync a file.
    fn change_file(&mut self, number: i32, mut registers: Registers) -> Result<(), Errno> {
        if is_file_operation(registers.call()) && self.falls(number, &registers) {
            return Ok(());
        }
        let seen = self.look_at_storage(|storage| syncs::see(storage, number, &registers));
        if let Some(file) = seen.flatten() {
            return self.call_and(number, Afterwards::Synced(file));
        }
        if syncs::only_waits(number, &registers) {
            registers.skip(0);
            return set_and_run(number, registers);
        }
        resumed(resume(number, Resume::Run, 0))
    }

    /// Calls `look` with the state of storage, if that is tracked and known, and notes when it becomes
    /// unknown.
    fn look_at_storage<T>(&mut self, look: impl FnOnce(&mut Storage) -> T) -> Option<T> {
        let storage = self.storage.as_mut()?;
        if storage.unknown().is_some() {
            return None;
        }
        let seen = look(storage);
        self.leaks
            .storage
            .extend(storage.unknown().map(str::to_owned));
        Some(seen)
    }

    /// Decides whether the program crashes before this file operation, and kills it if so.
    fn falls(&mut self, number: i32, registers: &Registers) -> bool {
        let PlannedCrash::AtFileOperation(left) = self.planned_crash else {
            return false;
        };
        let [descriptor, ..] = registers.arguments();
        if calls::WRITES.contains(&registers.call()) && !is_file(number, descriptor) {
            return false;
        }
        if left > 1 {
            self.planned_crash = PlannedCrash::AtFileOperation(left - 1);
            return false;
        }
        self.planned_crash = PlannedCrash::Happened;
        self.kill();
        true
    }

    fn call_and(&mut self, number: i32, afterwards: Afterwards) -> Result<(), Errno> {
        if let Some(thread) = self.threads.get_mut(&number) {
            thread.doing = Doing::Calling(afterwards);
        }
        resumed(resume(number, Resume::ToSyscall, 0))
    }

    /// Lets a program that opens a random device open a temporary file of simulated random bytes instead.
    fn open(&mut self, number: i32, registers: Registers, argument: u32) -> Result<(), Errno> {
        let pid = Pid::from_raw(number);
        let memory = Memory(pid);
        let at = registers.arguments()[argument as usize];
        let path = memory.text(at, RANDOM_PATHS[0].len() + 1);
        if !path.is_ok_and(|path| RANDOM_PATHS.iter().any(|random| random.as_bytes() == path)) {
            return resumed(resume(number, Resume::Run, 0));
        }
        let Ok(file) = self.random_files.write(&mut self.randomness) else {
            self.leaks.calls.insert("open of /dev/urandom");
            return resumed(resume(number, Resume::Run, 0));
        };
        let mut path = file.as_os_str().as_encoded_bytes().to_vec();
        path.push(0);
        // Below the stack's red zone, which functions use without moving the stack pointer.
        let place = (registers.stack() - 256 - path.len() as u64) & !15;
        memory.write(place, &path)?;
        let mut replaced = registers;
        replaced.set_argument(argument, place);
        ptrace::setregs(pid, replaced.0)?;
        self.call_and(
            number,
            Afterwards::Opened {
                arguments: registers.arguments(),
                file,
            },
        )
    }

    /// Returns the clock for a thread that reads it, and enforces the limits on readings.
    fn look_at_clock(&mut self, number: i32, registers: &Registers, kind: ClockKind) -> u64 {
        self.use_clock(kind);
        let process = self.threads.get(&number).map(|thread| thread.process);
        let page = process.and_then(|process| self.pages.get(&process));
        if page.is_some_and(Page::is_used_up) {
            return self.clock_used_up(kind);
        }
        if let Some(thread) = self.threads.get_mut(&number) {
            let readings = thread.readings.entry(registers.stack()).or_default();
            *readings = readings.saturating_add(1);
            if *readings > MOST_READINGS {
                // Errors only concern threads that are gone.
                let _ = self.move_on(STEP);
            }
        }
        self.clock.shows(kind, self.now)
    }

    /// Handles a process that has used up its readings without a stop.
    fn clock_used_up(&mut self, kind: ClockKind) -> u64 {
        if std::mem::replace(&mut self.used_up, true) {
            // Errors only concern threads that are gone.
            let _ = self.move_on(STEP);
            self.show(FURTHER_CHEAP_READINGS);
        } else {
            self.show(MOST_CHEAP_READINGS);
        }
        self.clock.shows(kind, self.now)
    }

    /// Applies the correction at the end of a thread's call.
    fn leave(&mut self, number: i32) -> Result<(), Errno> {
        let pid = Pid::from_raw(number);
        let Some(thread) = self.threads.get_mut(&number) else {
            return Ok(());
        };
        let doing = std::mem::replace(&mut thread.doing, Doing::Else);
        let mut registers = Registers(ptrace::getregs(pid)?);
        let memory = Memory(pid);
        match doing {
            Doing::Else => {}
            Doing::Waiting(ref wait) | Doing::WakingUp(ref wait) => {
                let due = matches!(doing, Doing::WakingUp(_));
                if wait.polls {
                    thread.in_vain = thread
                        .in_vain
                        .filter(|_| due)
                        .map(|times| times + 1)
                        .or(Some(0));
                }
                let (clock, now) = (&self.clock, self.now);
                thread.broken_off = wait.end(&mut registers, memory, clock, now, due);
                ptrace::setregs(pid, registers.0)?;
            }
            Doing::Calling(Afterwards::Uptime(at)) => {
                let uptime = self.look_at_clock(number, &registers, ClockKind::Steady) / SECOND;
                if registers.result() == 0 {
                    memory.write_words(at, &[uptime])?;
                }
            }
            Doing::Calling(Afterwards::Timer(at, notice)) => {
                if registers.result() == 0 {
                    let process = thread.process;
                    self.timers.made(process, at, notice, memory);
                }
            }
            Doing::Calling(Afterwards::Synced(file)) => {
                if registers.result() >= 0 {
                    self.look_at_storage(|storage| storage.sync(file));
                }
            }
            Doing::Calling(Afterwards::Opened { arguments, file }) => {
                registers.set_arguments(arguments);
                ptrace::setregs(pid, registers.0)?;
                let process = thread.process;
                self.random_files.opened(&file, process, registers.result());
            }
        }
        resumed(resume(number, Resume::Run, 0))
    }
}

/// The processes of a node, ordered by the creation of their oldest remaining threads.
fn in_order_of_birth(threads: &BTreeMap<i32, Thread>) -> Vec<i32> {
    let mut births = BTreeMap::new();
    for thread in threads.values() {
        let birth = births.entry(thread.process).or_insert(thread.order);
        *birth = thread.order.min(*birth);
    }
    let mut processes: Vec<_> = births.into_iter().collect();
    processes.order_by_key(|(_, birth)| *birth);
    processes.into_iter().map(|(process, _)| process).collect()
}

/// The longer path comes first: its length bounds how much is read.
const RANDOM_PATHS: [&str; 2] = ["/dev/urandom", "/dev/random"];

/// Whether a call changes a file or matters to storage in another way.
fn changes_files(call: u32) -> bool {
    is_file_operation(call) || syncs::SYNCS.iter().any(|(sync, _)| *sync == call)
}

fn is_file_operation(call: u32) -> bool {
    calls::FILE_OPERATIONS
        .iter()
        .any(|(operation, _)| *operation == call)
}

/// Whether a descriptor refers to a regular file.
fn is_file(thread: i32, descriptor: u64) -> bool {
    fs::metadata(format!("/proc/{thread}/fd/{descriptor}")).is_ok_and(|data| data.is_file())
}

/// Whether any program that this thread traces may have stopped. This single query covers all their
/// threads, and usually no other is needed.
fn has_stopped() -> bool {
    // This consumes no event that others wait for.
    let options = WaitIdOptions::EXITED | WaitIdOptions::STOPPED | WaitIdOptions::NOWAIT;
    let options = options | WaitIdOptions::NOHANG | OF_THIS_THREAD;
    !matches!(waitid(WaitId::All, options), Ok(None))
}

/// The next thing to go off.
enum Either {
    Thread(i32),
    Timer(Due),
}

fn set_and_run(number: i32, registers: Registers) -> Result<(), Errno> {
    ptrace::setregs(Pid::from_raw(number), registers.0)?;
    resumed(resume(number, Resume::Run, 0))
}

fn resumed(result: io::Result<()>) -> Result<(), Errno> {
    result.map_err(errno)
}

#[expect(clippy::needless_pass_by_value, reason = "what maps errors takes them")]
fn errno(error: io::Error) -> Errno {
    Errno::from_raw(error.raw_os_error().unwrap_or(Errno::EIO as i32))
}

/// Ignores that a thread is gone: it may be killed at any time, and then there is nothing left to do.
fn unless_gone(result: Result<(), Errno>) -> io::Result<()> {
    match result {
        Ok(()) | Err(Errno::ESRCH) => Ok(()),
        Err(errno) => Err(errno.into()),
    }
}

fn go_on(thread: i32, how: Resume, signal: i32) -> io::Result<()> {
    unless_gone(resumed(resume(thread, how, signal)))
}
