//! One external program: spawning it, its pipes, waiting for it, and terminating it.

mod hand_off;

use std::{
    collections::{BTreeSet, VecDeque},
    fmt,
    io::{self, Read, Write},
    net::SocketAddr,
    os::{fd::OwnedFd, unix::process::ExitStatusExt},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, ExitStatus},
    time::{Duration, Instant},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::{Errno, ioctl_fionbio, ioctl_fionread},
    process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid},
};
use sibcheck_base::{interrupt::Interrupt, node_clock::NodeClock, time::nanos};

use super::{
    DATA_DIR_VARIABLE, DEFAULT_IDLE_TIMEOUT, ExternalError, Idle, Launch, Limits, Line, Unsettled,
    WaitOutcome,
    contention::{self, Contention},
    descriptors,
    files::{locate, read_stderr_tail},
    guardian::Guardian,
    idle::{self, Activity, IdleDetector, PidBaseline},
    lines::{LineSplitter, Storm},
    namespaces, now,
    tracer::{Leaks, Role, Tracer},
};

/// The bytes read at once: as much as a pipe holds by default.
const CHUNK_BYTES: usize = 64 << 10;
/// The number of chunks read before the deadline and the input are checked again.
const MAX_CHUNKS_PER_READ: usize = 16;
/// How long to busy-wait, checking the program without sleeping: most programs are idle by then.
const SPIN_DURATION: Duration = Duration::from_micros(200);
/// The bounds of a sleep between checks, see [`backoff`]. Output or the program's exit interrupts it.
const MIN_SLEEP: Duration = Duration::from_micros(20);
const MAX_SLEEP: Duration = Duration::from_millis(1);
/// The maximum sleep while waiting for a traced program's output or exit, since ptrace-stops do not interrupt it.
const MAX_TRACED_SLEEP: Duration = Duration::from_micros(40);
/// If a traced program computes for this long without reading the clock, virtual time advances: it may depend on other
/// threads that are in a timed wait.
const CPU_BOUND_THRESHOLD: Duration = Duration::from_millis(100);

/// How much virtual time a traced program may take to exit when its input is closed.
const VIRTUAL_EXIT_TIMEOUT: Duration = Duration::from_mins(1);
/// The maximum timeout of one `poll`, so that an interrupt, or an exit that cannot wake us, is noticed.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum time between two checks that counts towards the timeout. In a longer gap this process was not scheduled,
/// and most likely neither was the program.
const MAX_CHECK_GAP: Duration = Duration::from_millis(5);
/// Like [`MAX_CHECK_GAP`], if ptrace-stops were handled in between, which may take long.
const MAX_CHECK_GAP_AFTER_STOPS: Duration = Duration::from_secs(2);
/// The maximum extension of a timeout for CPU contention, as a multiple of the timeout.
const MAX_EXTENSION_FACTOR: u32 = 9;
/// The maximum time from a closed pipe to the exit of the process that closed it.
const EXIT_TIMEOUT: Duration = Duration::from_millis(500);
/// The maximum time from SIGKILL to the exit. A process that takes longer hangs in a system call.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum time from SIGSTOP until all threads are stopped.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of rounds of killing descendants that were started meanwhile.
const MAX_KILL_ROUNDS: usize = 8;
const TRACE_REMEDY: &str = "it needs ptrace and seccomp (Docker's default profile allows both); without them: `--time real`, or `--time lockstep` for a program without timers";
const OPEN_LOG: &str = "create the tracer's log";
const LOG_REMEDY: &str = "set SIBCHECK_TRACER_LOG to a folder that can be written, or unset it";
const READ_REMEDY: &str = "this is a system error; run again with `--time real`";
const DESCRIPTORS_REMEDY: &str =
    "sibcheck ran out of file descriptors; raise `ulimit -n`, or lower --jobs";

/// How a program terminated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ended {
    /// Its exit status, if known.
    pub status: Option<ExitStatus>,
    /// Whether it had to be killed.
    pub killed: bool,
}

/// A running program. Dropping it kills it, its process group and its known descendants.
pub struct Process {
    name: String,
    stderr_file: PathBuf,
    child: Child,
    group: Pid,
    /// Kills the process group if this process dies.
    guardian: Option<&'static Guardian>,
    /// Becomes readable when the process exits; `None` on kernels before 5.3.
    pidfd: Option<OwnedFd>,
    stdin: Option<ChildStdin>,
    stdout: ChildStdout,
    stdout_closed: bool,
    /// Input for which the pipe had no room.
    unsent: VecDeque<Unsent>,
    lines: LineSplitter,
    line: Vec<u8>,
    chunk: Box<[u8]>,
    detector: Option<IdleDetector>,
    /// The tracer, if the program is on a simulated clock.
    tracer: Option<Tracer>,
    /// An error of the tracer during a check for the program's exit. It is reported in place of the exit.
    tracer_error: Option<ExternalError>,
    idle_timeout: Duration,
    started: Instant,
    contention: Contention,
    paused: bool,
    /// The number of lines that were sent since the program was last idle.
    new_inputs: usize,
    /// The process has exited and was reaped, so its pid may have been reused.
    reaped: bool,
    status: Option<ExitStatus>,
    /// Aborts every wait for the program once it is raised.
    interrupt: Interrupt,
}

impl fmt::Debug for Process {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Process")
            .field("name", &self.name)
            .field("id", &self.child.id())
            .field("gone", &self.reaped)
            .finish_non_exhaustive()
    }
}

/// A line that has not been written completely.
struct Unsent {
    bytes: Vec<u8>,
    written: usize,
}

/// A sample of CPU time, to detect a traced program that computes without reading the clock.
struct CpuSample {
    /// The time of the last check.
    sampled_at: Instant,
    /// The program's CPU time at that check; `None` before the first.
    cpu_time: Option<Duration>,
}

impl CpuSample {
    fn since(instant: Instant) -> Self {
        Self {
            sampled_at: instant,
            cpu_time: None,
        }
    }
}

/// The result of one round of non-blocking writes and reads.
enum Transfer {
    /// Nothing was read.
    NoOutput,
    /// Output was read.
    Output,
    /// The program closed a pipe.
    Closed(&'static str),
}

impl Process {
    /// The action named in errors when a program cannot be put on a simulated clock.
    pub const TRACE: &str = "virtualize the program's clock";

    /// Starts a program in its own process group.
    ///
    /// With [`Launch::guard`] it dies with the calling **thread**, see
    /// [`exec_guarded`](super::exec_guarded).
    ///
    /// # Errors
    ///
    /// When the program does not exist or cannot be executed, or a file cannot be created. With a guard,
    /// errors that only `exec` detects (such as a script without `#!`) appear as the program's death instead.
    pub fn spawn(launch: &Launch) -> Result<Self, ExternalError> {
        Self::spawn_with(launch, Role::Node)
    }

    /// Like [`Process::spawn`], with the role in which the program is traced.
    #[doc(hidden)]
    pub fn spawn_with(launch: &Launch, role: Role) -> Result<Self, ExternalError> {
        let name = &launch.name;
        let (program, arguments) = launch
            .argv
            .split_first()
            .ok_or_else(|| ExternalError::NoProgram { name: name.clone() })?;
        let executable = locate(name, program)?;
        let (folder, stderr) = launch.create_files()?;
        let mut command = launch.command(&executable, &folder);
        command.args(arguments).stderr(stderr);
        let guardian = launch.guard.as_deref().and_then(Guardian::of_this_process);
        if let Some(guardian) = guardian {
            let (name, token) = guardian.env_variable();
            command.env(name, token);
        }
        let baseline = PidBaseline::now();
        let spawn_error = |source| ExternalError::Spawn {
            name: name.clone(),
            program: program.clone(),
            source,
        };
        let mut child = command.spawn().map_err(spawn_error)?;
        let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
            return Err(spawn_error(io::ErrorKind::BrokenPipe.into()));
        };
        let group = Pid::from_child(&child);
        descriptors::raise_limit_except_for(group);
        if let Some(guardian) = guardian {
            guardian.register_group(child.id());
        }
        let mut process = Self {
            name: name.clone(),
            stderr_file: launch.stderr_file.clone(),
            pidfd: open_pidfd(group),
            group,
            guardian,
            child,
            stdin: Some(stdin),
            stdout,
            stdout_closed: false,
            unsent: VecDeque::new(),
            lines: LineSplitter::default(),
            line: Vec::new(),
            chunk: vec![0; CHUNK_BYTES].into_boxed_slice(),
            detector: None,
            tracer: None,
            tracer_error: None,
            idle_timeout: DEFAULT_IDLE_TIMEOUT,
            started: now(),
            contention: Contention::default(),
            paused: false,
            new_inputs: 0,
            reaped: false,
            status: None,
            interrupt: launch.interrupt.clone(),
        };
        // From here on an error drops the process, which kills it.
        if let Some(tracing) = launch.tracing {
            let path_prefix = launch.stderr_file.as_path();
            let tracer = Tracer::seize(process.id(), tracing, role, path_prefix, &folder);
            let tracer = tracer.map_err(|source| process.system_error(Self::TRACE, source))?;
            let opened = process.tracer.insert(tracer).open_log(&folder);
            opened.map_err(|source| process.system_error(OPEN_LOG, source))?;
        }
        process
            .prepare(&folder, baseline)
            .map_err(|source| process.system_error("watch the process", source))?;
        Ok(process)
    }

    fn prepare(&mut self, folder: &Path, baseline: PidBaseline) -> io::Result<()> {
        if let Some(stdin) = &self.stdin {
            ioctl_fionbio(stdin, true)?;
        }
        ioctl_fionbio(&self.stdout, true)?;
        if idle::supported() {
            let mut variable = format!("{DATA_DIR_VARIABLE}=").into_bytes();
            variable.extend_from_slice(folder.as_os_str().as_encoded_bytes());
            let baseline = self.tracer.is_none().then_some(baseline);
            self.detector = Some(IdleDetector::new(self.child.id(), variable, baseline)?);
        }
        Ok(())
    }

    /// Whether the program is traced, that is on a simulated clock.
    pub fn is_traced(&self) -> bool {
        self.tracer.is_some()
    }

    /// Returns the virtual time since the start of the run, for a traced program. It can be later than the time last
    /// set, if the program polled its clock or computed for long.
    pub fn time(&self) -> Option<Duration> {
        let tracer = self.tracer.as_ref()?;
        Some(Duration::from_nanos(tracer.now()))
    }

    /// Advances virtual time to `time`; it never goes back.
    pub fn pass_to(&mut self, time: Duration) {
        if let Some(tracer) = &mut self.tracer {
            tracer.advance_to(nanos(time));
        }
    }

    /// Replaces the clock of a traced program.
    pub fn set_clock(&mut self, clock: NodeClock) {
        if let Some(tracer) = &mut self.tracer {
            tracer.set_clock(clock);
        }
    }

    /// Whether a traced program has used its clock since the last call in a way that a clock fault affects: it read the
    /// wall clock, or a wait with a wall-clock deadline timed out; or, while the clock drifts, it read any clock, or
    /// any wait timed out. Reads without further effect count too.
    pub fn clock_was_used(&mut self) -> bool {
        self.tracer.as_mut().is_some_and(Tracer::clock_was_used)
    }

    /// Returns when the next timer or timed wait of a traced program expires; `None` while it is paused.
    pub fn due(&self) -> Option<Duration> {
        let tracer = self
            .tracer
            .as_ref()
            .filter(|_| !self.paused && !self.reaped)?;
        tracer.due().map(Duration::from_nanos)
    }

    /// Fires the first timer or timed wait that is due now. Call [`Process::settle`] next.
    ///
    /// # Errors
    ///
    /// When the program has exited.
    pub fn fire(&mut self) -> Result<(), ExternalError> {
        self.check_alive()?;
        let Some(tracer) = &mut self.tracer else {
            return Ok(());
        };
        let fired = tracer.fire();
        fired
            .map(drop)
            .map_err(|source| self.system_error("wake the program", source))
    }

    /// Sets a crash point: the program crashes just before its n-th write, sync, rename or removal of a file from now;
    /// `None` clears it. Returns false where this is not supported.
    pub fn doom(&mut self, nth: Option<u32>) -> bool {
        match &mut self.tracer {
            Some(tracer) => {
                tracer.crash_at_file_operation(nth);
                true
            }
            None => false,
        }
    }

    /// Lets one of the next few writes of a preemptible program stop its thread for some virtual time.
    #[doc(hidden)]
    pub fn schedule_preemption(&mut self) {
        if let Some(tracer) = &mut self.tracer {
            tracer.schedule_preemption();
        }
    }

    /// Whether the program has had more than one thread. False if unknown.
    #[doc(hidden)]
    pub fn has_had_threads(&self) -> bool {
        self.detector
            .as_ref()
            .is_some_and(IdleDetector::has_had_threads)
    }

    /// Whether the program busy-polls for input, so that only a simulated clock lets it become idle.
    pub fn is_busy_polling(&self) -> bool {
        self.tracer.as_ref().is_some_and(Tracer::is_busy_polling)
    }

    /// Whether the program crashed at the crash point set by [`Process::doom`].
    pub fn fell(&self) -> bool {
        self.tracer.as_ref().is_some_and(Tracer::has_crashed)
    }

    /// Simulates a power loss after the program was killed: reverts its folder to the durable state. Returns how many
    /// files were reverted; `None` if the durable state is unknown and nothing was changed.
    ///
    /// # Errors
    ///
    /// When the folder cannot be read or written to.
    pub fn lose_power(&mut self, keeps_names: bool) -> Result<Option<u64>, ExternalError> {
        let Some(tracer) = &mut self.tracer else {
            return Ok(None);
        };
        let lost = tracer.lose_power(keeps_names);
        lost.map_err(|source| self.system_error("roll back the node's files", source))
    }

    /// Returns what the program did that could not be bound to virtual time.
    pub fn leaks(&self) -> Option<&Leaks> {
        self.tracer.as_ref().map(Tracer::leaks)
    }

    /// Handles the ptrace-stops of a traced program, and resumes its threads. Returns whether there were any.
    fn handle_stops(&mut self) -> Result<bool, ExternalError> {
        let Some(tracer) = &mut self.tracer else {
            return Ok(false);
        };
        let handled = tracer.handle_stops();
        let spawned = tracer.take_spawned_threads();
        let any = match handled {
            Ok(any) => any,
            Err(source) => return Err(self.system_error(Self::TRACE, source)),
        };
        if any && let Some(detector) = &mut self.detector {
            detector.invalidate();
            for (process, thread) in spawned {
                if let Err(source) = detector.add_spawned(process, thread) {
                    return Err(self.system_error("read /proc", source));
                }
            }
        }
        Ok(any)
    }

    /// The end of the program's stderr so far, as the last part of a message; empty if it has written none.
    #[doc(hidden)]
    pub fn stderr_excerpt(&self) -> String {
        let stderr = read_stderr_tail(&self.stderr_file);
        if stderr.tail.is_empty() {
            return String::new();
        }
        super::format_stderr_tail(&stderr)
    }

    /// Where a node in namespaces accepts TCP connections; `None` for any other.
    #[doc(hidden)]
    pub fn listeners(&self) -> Option<BTreeSet<SocketAddr>> {
        namespaces::listeners(self.id())
    }

    /// The node's name in messages.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The program's pid, which is also the id of its process group.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sets the idle timeout: how long to wait for the program to become idle before [`Idle::Never`]. Allow more for a
    /// first request: some languages take seconds to start.
    pub fn set_patience(&mut self, timeout: Duration) {
        self.idle_timeout = timeout;
    }

    /// Whether the program spent most of its lifetime waiting for a CPU, because others kept all CPUs busy. False if
    /// unknown.
    pub fn was_held_up(&self) -> bool {
        let detector = self.detector.as_ref();
        detector.is_some_and(|detector| detector.total_run_delay() > self.started.elapsed() / 2)
            || self.contention.lost_most()
    }

    /// After [`Idle::Never`]: whether the program was starved of CPU time for so long that the timeout proves nothing.
    pub fn was_starved(&self) -> bool {
        self.contention.starved
    }

    /// Returns the program's CPU time so far, without that of exited threads; 0 if unknown.
    pub fn computed(&self) -> Duration {
        self.detector
            .as_ref()
            .map_or(Duration::ZERO, IdleDetector::cpu_time)
    }

    /// Returns by how much a timeout has to be extended for the time that the program lost to CPU contention while it
    /// was waited for.
    pub fn extension(&self, timeout: Duration) -> Duration {
        self.contention.lost().min(timeout * MAX_EXTENSION_FACTOR)
    }

    /// Sets the limits for the program's output.
    pub fn set_limits(&mut self, limits: Limits) {
        self.lines.set_limits(limits);
    }

    /// Returns the program's output after the last line ending.
    pub fn unfinished(&self) -> &[u8] {
        self.lines.unfinished()
    }

    /// Returns the unfinished output as a line; a line ending that comes later does not start another line.
    pub fn take_unfinished(&mut self, out: &mut Vec<Line>) {
        self.lines.take_unfinished(out);
    }

    /// Writes a line, waits until the program is idle, and returns its output in order.
    ///
    /// The line is written separately, with a line feed added. After [`Idle::Reached`] the program has read
    /// it. After [`Idle::Never`] part of it may not be written yet, which the next call continues.
    ///
    /// # Errors
    ///
    /// When the program died, closed a pipe or wrote too much. Earlier lines are still added to `out`.
    /// Afterwards only [`Process::kill`] and similar calls are useful.
    pub fn deliver(&mut self, line: &str, out: &mut Vec<Line>) -> Result<Idle, ExternalError> {
        self.send(line, out)?;
        self.settle(out)
    }

    /// Waits until the program is idle, and returns its output: after a start, after [`Process::resume`], or
    /// after [`Process::send`].
    ///
    /// # Errors
    ///
    /// As [`Process::deliver`].
    pub fn settle(&mut self, out: &mut Vec<Line>) -> Result<Idle, ExternalError> {
        let deadline = now() + self.idle_timeout;
        self.settle_until(deadline, out)
    }

    /// Writes a line without waiting, for runs in real time. If the pipe is full, later calls write the rest.
    ///
    /// # Errors
    ///
    /// As [`Process::deliver`].
    pub fn send(&mut self, line: &str, out: &mut Vec<Line>) -> Result<(), ExternalError> {
        self.check_alive()?;
        self.lines.begin_burst();
        self.new_inputs += line.lines().count().max(1);
        let mut bytes = std::mem::take(&mut self.line);
        bytes.clear();
        bytes.extend_from_slice(line.as_bytes());
        bytes.push(b'\n');
        let written = if self.unsent.is_empty() {
            self.write(&bytes)
        } else {
            Ok(0)
        };
        let result = match written {
            Ok(written) => {
                if written < bytes.len() {
                    let bytes = std::mem::take(&mut bytes);
                    self.unsent.push_back(Unsent { bytes, written });
                }
                Ok(())
            }
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                Err(self.on_pipe_closed("stdin", out))
            }
            Err(error) => Err(self.system_error("write to stdin", error)),
        };
        self.line = bytes;
        result
    }

    /// Returns the output so far without waiting.
    ///
    /// # Errors
    ///
    /// As [`Process::deliver`].
    pub fn collect(&mut self, out: &mut Vec<Line>) -> Result<(), ExternalError> {
        self.check_alive()?;
        match self.transfer(out)? {
            Transfer::Closed(stream) => Err(self.on_pipe_closed(stream, out)),
            Transfer::NoOutput if self.has_exited() => Err(self.on_exit(out)),
            Transfer::Output | Transfer::NoOutput => Ok(()),
        }
    }

    /// Lets real time pass until the program has written a line and is idle again, `up_to` has elapsed, or it is clear
    /// that no output can come: for programs with timers of their own. A program that writes but does not become idle
    /// is given the idle timeout.
    ///
    /// # Errors
    ///
    /// As [`Process::deliver`].
    pub fn wait(
        &mut self,
        up_to: Duration,
        out: &mut Vec<Line>,
    ) -> Result<WaitOutcome, ExternalError> {
        self.check_alive()?;
        self.lines.begin_burst();
        if let Some(detector) = &mut self.detector {
            detector.begin_wait();
        }
        let deadline = now() + up_to;
        let mut extension = Duration::ZERO;
        let contention = self.contention;
        let before = out.len();
        loop {
            // Checked first, so that any earlier output is read next.
            let idle_indefinitely = self.is_idle_indefinitely()?;
            match self.transfer(out)? {
                Transfer::Closed(stream) => return Err(self.on_pipe_closed(stream, out)),
                Transfer::Output | Transfer::NoOutput => {}
            }
            if out.len() > before {
                let deadline = deadline + extension;
                let settled = self.settle_until(deadline.min(now() + self.idle_timeout), out)?;
                return Ok(match settled {
                    Idle::Reached | Idle::Paused => WaitOutcome::Wrote,
                    Idle::Never(_) => WaitOutcome::Busy,
                });
            }
            if self.has_exited() {
                return Err(self.on_exit(out));
            }
            self.check_interrupt()?;
            if idle_indefinitely {
                return Ok(WaitOutcome::ForEver);
            }
            let mut remaining = (deadline + extension).saturating_duration_since(now());
            if remaining.is_zero() && !up_to.is_zero() {
                extension = self.run_delay(contention).min(up_to * MAX_EXTENSION_FACTOR);
                remaining = (deadline + extension).saturating_duration_since(now());
            }
            if remaining.is_zero() {
                let idle = matches!(self.recheck_activity(), Ok(None | Some(Activity::Idle)));
                return Ok(if idle {
                    WaitOutcome::Silent
                } else {
                    WaitOutcome::Busy
                });
            }
            let sleep_start = now();
            self.sleep(remaining);
            self.contention.add(
                sleep_start.elapsed(),
                contention::runnable_threads(),
                contention::cpu_count(),
            );
        }
    }

    /// Whether the program is paused, or idle until it gets new input. False if unknown.
    ///
    /// # Errors
    ///
    /// When `/proc` cannot be read.
    fn is_idle_indefinitely(&mut self) -> Result<bool, ExternalError> {
        if self.paused {
            return Ok(true);
        }
        if !self.unsent.is_empty() || self.is_traced() {
            return Ok(false);
        }
        let idle = self.recheck_activity()? == Some(Activity::Idle);
        Ok(idle
            && self
                .detector
                .as_ref()
                .is_some_and(IdleDetector::blocks_indefinitely))
    }

    /// Stops the process group (SIGSTOP), and returns once all its threads are stopped.
    ///
    /// # Errors
    ///
    /// When the program has exited.
    pub fn pause(&mut self) -> Result<(), ExternalError> {
        self.check_alive()?;
        if self.is_traced() {
            // It is idle, and it gets no input, timers or wake-ups while it is paused.
            self.paused = true;
            return Ok(());
        }
        self.signal(Signal::STOP)?;
        self.paused = true;
        let deadline = now() + STOP_TIMEOUT;
        while let Some(detector) = &mut self.detector
            && now() < deadline
        {
            match detector.is_stopped() {
                Ok(false) => std::thread::sleep(MIN_SLEEP),
                Ok(true) => break,
                Err(source) => return Err(self.system_error("read /proc", source)),
            }
        }
        Ok(())
    }

    /// Resumes the program (SIGCONT). Call [`Process::settle`] next.
    ///
    /// # Errors
    ///
    /// When the program has exited.
    pub fn resume(&mut self) -> Result<(), ExternalError> {
        self.check_alive()?;
        self.paused = false;
        if self.is_traced() {
            return Ok(());
        }
        self.signal(Signal::CONT)
    }

    /// Kills the process group and the known descendants immediately (SIGKILL), and waits for the exit.
    pub fn kill(&mut self) -> Ended {
        let killed = !self.has_exited();
        self.kill_all();
        Ended {
            status: self.status,
            killed,
        }
    }

    /// Closes the program's stdin, which asks it to exit. [`Process::stop`] waits for that.
    pub fn close_input(&mut self) {
        // Unsent input is dropped: waiting for it would keep stdin open for ever.
        self.unsent.clear();
        self.stdin = None;
    }

    /// Shuts the program down gracefully: closes stdin, waits up to `grace` for its exit, then kills what is left of
    /// the group. Returns its remaining output, as far as the limits allow.
    pub fn stop(&mut self, grace: Duration, out: &mut Vec<Line>) -> Ended {
        if self.paused {
            // An error means that it has exited already.
            let _ = self.resume();
        }
        let deadline = now() + grace;
        self.close_input();
        let exit_deadline = self.time().unwrap_or_default() + VIRTUAL_EXIT_TIMEOUT;
        while !self.has_exited() && now() < deadline && !self.interrupt.is_raised() {
            if self.is_traced() {
                // Virtual time passes, since it may wait for a timer before it exits.
                let idle = self.settle_until(deadline, out).is_ok();
                let due = self.due().filter(|due| *due <= exit_deadline);
                match due {
                    Some(due) if idle => {
                        self.pass_to(due);
                        let _ = self.fire();
                        continue;
                    }
                    _ if !self.has_exited() && idle => break,
                    _ => {}
                }
            }
            if self.read(out).is_err() {
                break;
            }
            self.sleep(
                deadline
                    .saturating_duration_since(now())
                    .min(MAX_SLEEP * 10),
            );
        }
        if !self.reaped && self.has_exited() {
            self.drain_stdout(out);
        }
        self.kill()
    }

    fn settle_until(
        &mut self,
        deadline: Instant,
        out: &mut Vec<Line>,
    ) -> Result<Idle, ExternalError> {
        let lines_before = out.len();
        let idle = self.await_idle(deadline, out)?;
        if idle == Idle::Reached
            && let Some(tracer) = &mut self.tracer
        {
            tracer.on_idle(
                std::mem::take(&mut self.new_inputs),
                out.len() - lines_before,
            );
        }
        Ok(idle)
    }

    /// Waits until no thread of the program can run.
    fn await_idle(
        &mut self,
        deadline: Instant,
        out: &mut Vec<Line>,
    ) -> Result<Idle, ExternalError> {
        self.check_alive()?;
        if self.hand_off(out)? {
            return Ok(Idle::Reached);
        }
        if let Some(detector) = &mut self.detector {
            detector.begin_wait();
        }
        let mut was_unread = false;
        let mut extension = Duration::ZERO;
        let contention = self.contention;
        let (mut last_check, mut stalled) = (now(), Duration::ZERO);
        let mut spin_until = deadline.min(now() + SPIN_DURATION);
        let mut spinning = true;
        let mut last_sample = last_check;
        let mut last_active = now();
        let mut cpu_sample = CpuSample::since(now());
        loop {
            let mut max_gap = MAX_CHECK_GAP;
            if self.handle_stops()? {
                (last_active, max_gap) = (now(), MAX_CHECK_GAP_AFTER_STOPS);
                cpu_sample = CpuSample::since(last_active);
                spin_until = last_active + SPIN_DURATION;
            }
            match self.transfer(out)? {
                Transfer::Closed(stream) => return Err(self.on_pipe_closed(stream, out)),
                Transfer::Output => last_active = now(),
                Transfer::NoOutput => {}
            }
            if self.paused {
                return Ok(Idle::Paused);
            }
            let unread = self
                .has_unread_input()
                .map_err(|source| self.system_error("check for unread input", source))?;
            // Checks made while there was unread input prove nothing about the time after it was read.
            if std::mem::replace(&mut was_unread, unread)
                && let Some(detector) = &mut self.detector
            {
                detector.invalidate();
            }
            let is_due = unread && self.due().is_some();
            // While spinning, a program with unread input need not be checked: it is busy.
            let activity = if unread && spinning && self.detector.is_some() {
                Some(Activity::Busy)
            } else {
                self.check_activity()?
            };
            let unsettled = match activity {
                None => return Ok(Idle::Never(Unsettled::Unobservable)),
                Some(Activity::Dead) => return Err(self.on_exit(out)),
                // A traced program may be in a timed wait before it reads.
                Some(Activity::Idle) if unread && !is_due => Unsettled::InputUnread,
                // Everything written before it became idle is in the pipe.
                Some(Activity::Idle) => match self.transfer(out)? {
                    // A thread that was stopped may just have been resumed.
                    Transfer::NoOutput if self.handle_stops()? => continue,
                    Transfer::NoOutput => return Ok(Idle::Reached),
                    Transfer::Closed(stream) => return Err(self.on_pipe_closed(stream, out)),
                    Transfer::Output => continue,
                },
                Some(Activity::Busy) if unread && spinning => Unsettled::InputUnread,
                Some(Activity::Busy) => Unsettled::Running,
            };
            let instant = now();
            stalled += (instant - last_check).saturating_sub(max_gap);
            // Also while ptrace-stops keep this loop spinning: the program then waits for a tracer that waits for a CPU.
            if instant - last_sample >= MAX_SLEEP {
                self.contention.add(
                    instant - last_sample,
                    contention::runnable_threads(),
                    contention::cpu_count(),
                );
                last_sample = instant;
            }
            last_check = instant;
            if unsettled == Unsettled::Running && self.is_traced() {
                self.advance_for_cpu_time(&mut cpu_sample, instant)?;
            }
            spinning = instant < spin_until;
            // Endless ptrace-stops keep this loop spinning, but the timeout still applies.
            let mut remaining = (deadline + extension + stalled).saturating_duration_since(instant);
            if remaining.is_zero() {
                // On a busy machine the program may have waited for a CPU all that time.
                extension = self
                    .run_delay(contention)
                    .min(self.idle_timeout * MAX_EXTENSION_FACTOR);
                remaining = (deadline + extension + stalled).saturating_duration_since(instant);
            }
            if remaining.is_zero() {
                self.contention.starved =
                    !extension.is_zero() && extension == self.idle_timeout * MAX_EXTENSION_FACTOR;
                return Ok(Idle::Never(unsettled));
            }
            self.check_interrupt()?;
            if spinning {
                std::thread::yield_now();
            } else {
                if self.has_exited() {
                    return Err(self.on_exit(out));
                }
                await_any(&[self], backoff(instant - last_active).min(remaining));
            }
        }
    }

    /// Returns how long the program has waited for a CPU since the current wait began, at contention `before`.
    fn run_delay(&self, before: Contention) -> Duration {
        let waited = self
            .detector
            .as_ref()
            .map_or(Duration::ZERO, IdleDetector::run_delay);
        waited.max(self.contention.lost().saturating_sub(before.lost()))
    }

    /// Checks whether the program is idle, discarding the results of earlier checks.
    fn recheck_activity(&mut self) -> Result<Option<Activity>, ExternalError> {
        if let Some(detector) = &mut self.detector {
            detector.invalidate();
        }
        self.check_activity()
    }

    /// Checks whether the program is idle; `None` if this system does not expose that.
    fn check_activity(&mut self) -> Result<Option<Activity>, ExternalError> {
        if self.keeps_running()? {
            return Ok(Some(Activity::Busy));
        }
        let tracer = self.tracer.as_ref();
        let is_suspended = |thread| tracer.is_some_and(|tracer| tracer.is_suspended(thread));
        let activity = self
            .detector
            .as_mut()
            .map(|detector| detector.check(&is_suspended));
        let activity = activity
            .transpose()
            .map_err(|source| self.system_error("read /proc", source))?;
        if activity == Some(Activity::Idle) && self.run_next_thread()? {
            return Ok(Some(Activity::Busy));
        }
        Ok(activity)
    }

    /// Resumes a thread of the tracer's run queue, once all others have blocked. Returns false if there is none.
    fn run_next_thread(&mut self) -> Result<bool, ExternalError> {
        let resumed = self
            .tracer
            .as_mut()
            .map_or(Ok(false), Tracer::run_next_thread);
        let resumed = resumed.map_err(|source| self.system_error(Self::TRACE, source))?;
        if resumed && let Some(detector) = &mut self.detector {
            detector.invalidate();
        }
        Ok(resumed)
    }

    /// Advances virtual time for a program that computes without reading the clock, by the CPU time it has used.
    fn advance_for_cpu_time(
        &mut self,
        cpu_sample: &mut CpuSample,
        instant: Instant,
    ) -> Result<(), ExternalError> {
        if instant - cpu_sample.sampled_at < CPU_BOUND_THRESHOLD {
            return Ok(());
        }
        cpu_sample.sampled_at = instant;
        let cpu_time = self.computed();
        let before = *cpu_sample.cpu_time.get_or_insert(cpu_time);
        let used = cpu_time.saturating_sub(before);
        let allowed = self
            .tracer
            .as_ref()
            .map_or(Duration::MAX, Tracer::max_computation);
        if used < allowed {
            return Ok(());
        }
        cpu_sample.cpu_time = Some(cpu_time);
        let advanced = self
            .tracer
            .as_mut()
            .map(|tracer| tracer.advance_for_cpu_time(nanos(used)));
        advanced
            .transpose()
            .map(drop)
            .map_err(|source| self.system_error("wake the program", source))
    }

    /// Writes unsent input and reads available output, both without waiting. Reading makes room in a full
    /// pipe, which may wake the program, so it invalidates earlier checks for idleness.
    fn transfer(&mut self, out: &mut Vec<Line>) -> Result<Transfer, ExternalError> {
        while let Some(mut next) = self.unsent.pop_front() {
            match self.write(&next.bytes[next.written..]) {
                Ok(written) => {
                    next.written += written;
                    if next.written < next.bytes.len() {
                        self.unsent.push_front(next);
                        break;
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                    return Ok(Transfer::Closed("stdin"));
                }
                Err(error) => return Err(self.system_error("write to stdin", error)),
            }
        }
        let read = self.read(out)?;
        if read && let Some(detector) = &mut self.detector {
            detector.invalidate();
        }
        Ok(if self.stdout_closed {
            Transfer::Closed("stdout")
        } else if read {
            Transfer::Output
        } else {
            Transfer::NoOutput
        })
    }

    /// Writes as much as there is room for.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(stdin) = &mut self.stdin else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        let mut written = 0;
        while written < bytes.len() {
            match stdin.write(&bytes[written..]) {
                Ok(count) => written += count,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(written)
    }

    /// Reads until no output is left, or up to [`MAX_CHUNKS_PER_READ`] chunks. Returns whether anything was read.
    fn read(&mut self, out: &mut Vec<Line>) -> Result<bool, ExternalError> {
        let mut any = false;
        for _ in 0..MAX_CHUNKS_PER_READ {
            if self.stdout_closed {
                break;
            }
            match self.stdout.read(&mut self.chunk) {
                Ok(0) => {
                    self.stdout_closed = true;
                    self.lines.finish(out);
                }
                Ok(count) => {
                    any = true;
                    self.lines
                        .push(&self.chunk[..count], out)
                        .map_err(|storm| self.storm_error(storm))?;
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(self.system_error("read stdout", error)),
            }
        }
        Ok(any)
    }

    /// Reads, after the program's exit, all that is still in the pipe, and the last line without a line ending.
    fn drain_stdout(&mut self, out: &mut Vec<Line>) {
        // Too much output or a broken pipe does not matter for a dead program.
        while let Ok(true) = self.read(out) {}
        self.lines.finish(out);
    }

    /// Whether the program has not read all of its input yet. False if unknown.
    pub fn leaves_input_unread(&self) -> bool {
        !self.reaped && self.has_unread_input().unwrap_or(false)
    }

    fn has_unread_input(&self) -> io::Result<bool> {
        Ok(!self.unsent.is_empty()
            || match &self.stdin {
                Some(stdin) => ioctl_fionread(stdin)? > 0,
                None => false,
            })
    }

    /// Sleeps until output arrives, the process exits, stdin has room for unsent input, or the timeout expires.
    fn sleep(&self, timeout: Duration) {
        let max_sleep = if self.is_traced() {
            MAX_TRACED_SLEEP
        } else {
            timeout
        };
        await_any(&[self], timeout.min(max_sleep));
    }

    /// Adds the descriptors that interrupt a sleep. Returns false if there is none for the exit of the process.
    fn add_poll_fds<'p>(&'p self, poll_fds: &mut Vec<PollFd<'p>>) -> bool {
        if !self.stdout_closed {
            poll_fds.push(PollFd::new(&self.stdout, PollFlags::IN));
        }
        if let Some(pidfd) = &self.pidfd {
            poll_fds.push(PollFd::new(pidfd, PollFlags::IN));
        }
        if let Some(stdin) = &self.stdin
            && !self.unsent.is_empty()
        {
            poll_fds.push(PollFd::new(stdin, PollFlags::OUT));
        }
        self.pidfd.is_some()
    }

    /// Whether the process has exited. It is not reaped here, so that its pid is not reused.
    fn has_exited(&mut self) -> bool {
        if self.tracer.is_some() && !self.reaped {
            // The exit is reported to the tracer like a ptrace-stop.
            if let Err(error) = self.handle_stops() {
                self.tracer_error = Some(error);
                return true;
            }
            let tracer = self.tracer.as_ref();
            return tracer.is_some_and(|tracer| tracer.status().is_some());
        }
        self.reaped
            || !matches!(
                waitid(
                    WaitId::Pid(self.group),
                    WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT,
                ),
                Ok(None) | Err(Errno::INTR)
            )
    }

    fn await_exit(&mut self, timeout: Duration) -> bool {
        let deadline = now() + timeout;
        loop {
            if self.has_exited() {
                return true;
            }
            let remaining = deadline.saturating_duration_since(now());
            if remaining.is_zero() {
                return false;
            }
            let max_sleep = if self.is_traced() {
                MAX_TRACED_SLEEP
            } else {
                MAX_SLEEP * 10
            };
            let timeout = Timespec::try_from(remaining.min(max_sleep)).unwrap_or_default();
            let mut poll_fds: Vec<_> = self
                .pidfd
                .iter()
                .map(|pidfd| PollFd::new(pidfd, PollFlags::IN))
                .collect();
            let _ = poll(&mut poll_fds, Some(&timeout));
        }
    }

    /// Reaps all killed processes of a traced program: each stays a zombie until its exit is reported to the tracer.
    fn reap_tracees(&mut self, timeout: Duration) {
        let deadline = now() + timeout;
        while self
            .tracer
            .as_ref()
            .is_some_and(|tracer| !tracer.all_reaped())
            && now() < deadline
        {
            match self.handle_stops() {
                Ok(true) => {
                    // There may be new ones, started while the others were killed.
                    if let Some(tracer) = &self.tracer {
                        tracer.kill();
                    }
                }
                Ok(false) => std::thread::sleep(MIN_SLEEP),
                Err(_) => break,
            }
        }
    }

    fn signal(&self, signal: Signal) -> Result<(), ExternalError> {
        kill_process_group(self.group, signal)
            .map_err(|source| self.system_error("signal the process group", source.into()))
    }

    /// Kills a traced server, and lets its launcher run until that exits.
    fn end_launcher(&mut self) {
        let deadline = now() + KILL_TIMEOUT;
        while self.is_traced_server() && !self.has_exited() && now() < deadline {
            if let Some(tracer) = &self.tracer {
                tracer.kill_program();
            }
            if !matches!(self.run_next_thread(), Ok(true)) {
                std::thread::sleep(MIN_SLEEP);
            }
        }
    }

    fn is_traced_server(&self) -> bool {
        self.tracer.as_ref().is_some_and(Tracer::has_launcher)
    }

    fn kill_all(&mut self) {
        self.end_launcher();
        for _ in 0..MAX_KILL_ROUNDS {
            if !self.reaped {
                // It was not reaped yet, so the id still belongs to this group. An error means that the group
                // is empty.
                let _ = kill_process_group(self.group, Signal::KILL);
            }
            let Some(detector) = &mut self.detector else {
                break;
            };
            let found_new = detector.refresh().unwrap_or(false);
            for thread in detector.descendants() {
                kill_process(thread);
            }
            if let Some(tracer) = &self.tracer {
                tracer.kill();
            }
            if !found_new {
                break;
            }
        }
        self.stdin = None;
        if !self.reaped {
            // A process that hangs in the kernel is left alone: nothing can kill it.
            let exited = self.await_exit(KILL_TIMEOUT);
            self.reap_tracees(KILL_TIMEOUT);
            if let Some(guardian) = self.guardian {
                guardian.unregister_group(self.child.id());
            }
            self.status = match &self.tracer {
                // The tracer has reaped it already.
                Some(tracer) => tracer.status().map(ExitStatus::from_raw),
                None => exited.then(|| self.child.wait().ok()).flatten(),
            };
            self.reaped = true;
        }
    }

    fn check_alive(&self) -> Result<(), ExternalError> {
        self.check_interrupt()?;
        if self.reaped {
            Err(self.died_error())
        } else {
            Ok(())
        }
    }

    fn check_interrupt(&self) -> Result<(), ExternalError> {
        if self.interrupt.is_raised() {
            let name = self.name.clone();
            return Err(ExternalError::Interrupted { name });
        }
        Ok(())
    }

    /// Handles a closed pipe, which most likely means that the process is exiting.
    fn on_pipe_closed(&mut self, stream: &'static str, out: &mut Vec<Line>) -> ExternalError {
        let deadline = now() + EXIT_TIMEOUT;
        while !self.has_exited() {
            // It may be unable to exit before its last output is read.
            if now() > deadline || self.read(out).is_err() {
                return ExternalError::Closed {
                    name: self.name.clone(),
                    stream,
                };
            }
            self.await_exit(MAX_SLEEP);
        }
        self.on_exit(out)
    }

    /// Handles the exit of the process: returns its last output, and kills what is left of its group.
    fn on_exit(&mut self, out: &mut Vec<Line>) -> ExternalError {
        self.drain_stdout(out);
        let tracer_error = self.tracer_error.take();
        self.kill_all();
        tracer_error.unwrap_or_else(|| self.died_error())
    }

    fn died_error(&self) -> ExternalError {
        ExternalError::Died {
            name: self.name.clone(),
            status: self.status,
            last_words: read_stderr_tail(&self.stderr_file),
            stderr_file: self.stderr_file.clone(),
        }
    }

    fn storm_error(&self, storm: Storm) -> ExternalError {
        ExternalError::Storm {
            name: self.name.clone(),
            storm,
        }
    }

    fn system_error(&self, action: &'static str, source: io::Error) -> ExternalError {
        let (action, remedy) = match action {
            _ if descriptors::are_exhausted(&source) => ("watch the process", DESCRIPTORS_REMEDY),
            Self::TRACE => (action, TRACE_REMEDY),
            OPEN_LOG => (action, LOG_REMEDY),
            _ => (action, READ_REMEDY),
        };
        ExternalError::System {
            name: self.name.clone(),
            action,
            source,
            remedy,
        }
    }
}

/// Returns how long to sleep before the next check of a program that has been `busy` without a ptrace-stop or output.
/// Checks take CPU time from the programs, so they back off; idleness is detected at most a quarter of `busy` late.
fn backoff(busy: Duration) -> Duration {
    (busy / 4).clamp(MIN_SLEEP, MAX_SLEEP)
}

/// Sleeps until one of the processes writes output, exits, or has room for unsent input, or the timeout expires. It may
/// return early, so check again.
pub fn await_any(processes: &[&Process], timeout: Duration) {
    let mut poll_fds = Vec::with_capacity(3 * processes.len());
    let mut timeout = timeout.min(MAX_POLL_INTERVAL);
    for process in processes {
        if !process.add_poll_fds(&mut poll_fds) {
            timeout = timeout.min(MAX_SLEEP);
        }
    }
    let timeout = Timespec::try_from(timeout).unwrap_or_default();
    // An interruption only shortens the sleep.
    let _ = poll(&mut poll_fds, Some(&timeout));
}

/// Lets newly started traced programs run in parallel until each is idle for the first time, or the timeout expires. A
/// program that is still busy then is dealt with at its first message.
///
/// # Errors
///
/// When a program can no longer be traced.
pub fn await_startup<'p>(
    processes: impl IntoIterator<Item = &'p mut Process>,
    timeout: Duration,
) -> Result<(), ExternalError> {
    /// After this long without a ptrace-stop, the programs are CPU-bound and need not be waited for together.
    const MAX_TIME_WITHOUT_STOPS: Duration = Duration::from_secs(1);
    let mut last_stop = now();
    let began = last_stop;
    // On a busy machine, a limit lasts until the programs have had that much CPU time.
    let is_within = |limit: Duration, since: Instant, starting: &[&mut Process]| {
        let detectors = starting
            .iter()
            .filter_map(|process| process.detector.as_ref());
        let elapsed = now() - since;
        elapsed < limit
            || elapsed < limit * MAX_EXTENSION_FACTOR
                && detectors.map(IdleDetector::cpu_time).sum::<Duration>() < limit
    };
    let mut starting: Vec<&mut Process> = processes.into_iter().collect();
    while !starting.is_empty()
        && is_within(timeout, began, &starting)
        && is_within(MAX_TIME_WITHOUT_STOPS, last_stop, &starting)
    {
        let mut stops = false;
        let mut position = 0;
        while position < starting.len() {
            let process = &mut *starting[position];
            process.check_interrupt()?;
            if process.handle_stops()? {
                stops = true;
                position += 1;
            } else if process.check_activity()? != Some(Activity::Busy) {
                starting.swap_remove(position);
            } else {
                position += 1;
            }
        }
        if stops {
            last_stop = now();
        } else {
            hand_off::give_way(now() - last_stop);
        }
    }
    Ok(())
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill_all();
    }
}

#[cfg(any(target_os = "linux", target_os = "android"))]
fn open_pidfd(process: Pid) -> Option<OwnedFd> {
    use rustix::process::{PidfdFlags, pidfd_open};
    pidfd_open(process, PidfdFlags::empty()).ok()
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn open_pidfd(_process: Pid) -> Option<OwnedFd> {
    None
}

/// Kills the process of this thread, but never another one that has reused its pid.
#[cfg(any(target_os = "linux", target_os = "android"))]
fn kill_process(thread: &super::threads::Thread) {
    use rustix::process::pidfd_send_signal;
    let process = i32::try_from(thread.process).ok().and_then(Pid::from_raw);
    let Some(pidfd) = process.and_then(open_pidfd) else {
        return;
    };
    // The thread still exists, so the pidfd opened before refers to its process.
    if let Ok(Some(_)) = thread.state() {
        let _ = pidfd_send_signal(&pidfd, Signal::KILL);
    }
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn kill_process(_thread: &super::threads::Thread) {}
