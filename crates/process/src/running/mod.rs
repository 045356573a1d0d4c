//! One external program: its state, how it is spawned and paused, and its errors.

mod controls;
mod deadline;
mod empty_reads;
mod ending;
mod pipes;
mod refusals;
mod traced;
mod untraced;

use std::{
    collections::{BTreeSet, VecDeque},
    fmt, io,
    net::SocketAddr,
    os::fd::OwnedFd,
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, ExitStatus},
    time::{Duration, Instant},
};

use rustix::{
    io::ioctl_fionbio,
    process::{Pid, Signal, kill_process_group},
};
use sibcheck_base::interrupt::Interrupt;

use super::{
    DATA_DIR_VARIABLE, DEFAULT_IDLE_TIMEOUT, ExternalError, Idle, Launch, Limits, SpawnOptions,
    StderrFile, StdoutLine, Tracing,
    confinement::{ConfinedThread, NodeConfinement, NodeTemporary, TMPDIR},
    contention::Contention,
    descriptors,
    files::{locate, read_stderr_tail},
    guardian::Guardian,
    idle::{self, Activity, IdleDetector, PidBaseline},
    lines::{LineSplitter, MAX_SILENT_LOG_BYTES, Storm},
    namespaces, now,
    tracer::Tracer,
};
use empty_reads::EmptyReads;
pub use ending::Termination;
use ending::open_pidfd;
use pipes::PendingLine;
pub use pipes::await_any;
pub use traced::await_startup;

/// The bytes read at once: as much as a pipe holds by default.
const CHUNK_BYTES: usize = 64 << 10;
/// How long to busy-wait, checking the program without sleeping: most programs are idle by then.
const SPIN_DURATION: Duration = Duration::from_micros(200);
/// The bounds of a sleep between checks, see [`backoff`].
const MIN_SLEEP: Duration = Duration::from_micros(20);
const MAX_SLEEP: Duration = Duration::from_millis(1);
/// The maximum sleep while waiting for a traced program's output or exit, since ptrace-stops do not interrupt it.
const MAX_TRACED_SLEEP: Duration = Duration::from_micros(40);

/// The maximum extension of a timeout for CPU contention, as a multiple of the timeout.
const MAX_EXTENSION_FACTOR: u32 = 9;
/// The maximum time from SIGSTOP until all threads are stopped.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
const TRACE_REMEDY: &str = "it needs ptrace and seccomp (Docker's default profile allows both); without them: `--time real`, or `--time lockstep` for a program without timers";
const OPEN_LOG: &str = "create the tracer's log";
const LOG_REMEDY: &str = "set SIBCHECK_TRACER_LOG to a folder that can be written, or unset it";
const CONFIRM: &str = "confirm that all threads are blocked";
const CONFIRM_REMEDY: &str =
    "the tracer has missed a wake-up; SIBCHECK_TRACER_LOG shows the calls before it";
const READ_REMEDY: &str = "this is a system error; run again with `--time real`";
const DESCRIPTORS_REMEDY: &str =
    "sibcheck ran out of file descriptors; raise `ulimit -n`, or lower --jobs";

/// How much a program had written at some time.
struct LogMark {
    stdout_lines: u64,
    stderr_bytes: u64,
}

/// A running program. Dropping it kills it, its process group and its known descendants.
pub struct Process {
    name: String,
    stderr_file: PathBuf,
    stderr: StderrFile,
    /// Where its stderr stood when it last wrote a line to stdout.
    last_message: LogMark,
    child: Child,
    group: Pid,
    /// Kills the process group if this process dies.
    guardian: Option<&'static Guardian>,
    /// Becomes readable when the process exits; `None` on kernels before 5.3.
    pidfd: Option<OwnedFd>,
    stdin: Option<ChildStdin>,
    empty_reads: EmptyReads,
    stdout: ChildStdout,
    stdout_closed: bool,
    /// Input for which the pipe had no room.
    unsent: VecDeque<PendingLine>,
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
    /// Whether a wait for the lock of a file counts as idle, and if so, whether the program was last idle for that reason.
    is_locked_out: Option<bool>,
    /// The process has exited and was reaped, so its pid may have been reused.
    reaped: bool,
    status: Option<ExitStatus>,
    /// Aborts every wait for the program once it is raised.
    interrupt: Interrupt,
    _temporary: Option<NodeTemporary>,
    /// The thread that has started it, if that was confined.
    thread: Option<ConfinedThread>,
    confinement: Option<NodeConfinement>,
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
    pub fn spawn(launch: &Launch, options: &SpawnOptions) -> Result<Self, ExternalError> {
        let name = &launch.name;
        let (program, arguments) = launch
            .argv
            .split_first()
            .ok_or_else(|| ExternalError::NoProgram { name: name.clone() })?;
        let executable = locate(name, program)?;
        let (folder, stderr, watched) = launch.create_files()?;
        if options.keeps_whole_stderr {
            watched.keep_whole();
        }
        let mut command = launch.command(&executable, &folder, options);
        command.args(arguments).stderr(stderr);
        let temporary = launch.create_temporary(&folder)?;
        if let Some(temporary) = &temporary
            && !options.sets_variable(TMPDIR)
        {
            command.env(TMPDIR, temporary.path());
        }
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
        let (mut child, thread) = launch.start(command).map_err(spawn_error)?;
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
            last_message: LogMark {
                stdout_lines: 0,
                stderr_bytes: watched.written(),
            },
            stderr: watched,
            pidfd: open_pidfd(group),
            group,
            guardian,
            child,
            stdin: Some(stdin),
            empty_reads: EmptyReads::default(),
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
            is_locked_out: None,
            reaped: false,
            status: None,
            interrupt: launch.interrupt.clone(),
            _temporary: temporary,
            thread,
            confinement: launch.confinement.clone(),
        };
        // From here on an error drops the process, which kills it.
        if let Some(tracing) = launch.tracing {
            let tracer = process.seize(tracing, options, &folder);
            let tracer = tracer.map_err(|source| process.system_error(Self::TRACE, source))?;
            process.tracer = Some(tracer);
        }
        process
            .prepare(&folder, baseline)
            .map_err(|source| process.system_error("watch the process", source))?;
        Ok(process)
    }

    fn seize(&self, tracing: Tracing, options: &SpawnOptions, folder: &Path) -> io::Result<Tracer> {
        if cfg!(target_os = "linux") && !crate::supported() {
            return Err(io::Error::other(
                "/proc is missing, or does not show whether a program is idle",
            ));
        }
        let mut tracer = Tracer::seize(self.id(), tracing, options, &self.stderr_file, folder)?;
        if let Some(confinement) = &self.confinement {
            tracer.watch_outside(confinement, self.thread.as_ref().map(|thread| thread.id));
        }
        Ok(tracer)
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

    /// Whether the program has had more than one thread. False if unknown.
    pub fn has_had_threads(&self) -> bool {
        self.detector
            .as_ref()
            .is_some_and(IdleDetector::has_had_threads)
    }

    /// The program's stderr.
    pub fn stderr(&self) -> StderrFile {
        self.stderr.clone()
    }

    /// The end of the program's stderr so far, as the last part of a message; empty if it has written none.
    pub fn stderr_excerpt(&self) -> String {
        let stderr = read_stderr_tail(&self.stderr_file);
        if stderr.tail.is_empty() {
            return String::new();
        }
        super::format_stderr_tail(&stderr)
    }

    /// Where a node in namespaces accepts TCP connections; `None` for any other.
    pub fn listeners(&self) -> Option<BTreeSet<SocketAddr>> {
        namespaces::listeners(self.id())
    }

    /// The local and remote ports of the connections on which a node in namespaces sends keepalive probes.
    pub fn keepalive_ports(&self) -> BTreeSet<(u16, u16)> {
        namespaces::keepalive_ports(self.id())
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
    pub fn set_idle_timeout(&mut self, timeout: Duration) {
        self.idle_timeout = timeout;
    }

    /// The real time since the program was started.
    pub fn age(&self) -> Duration {
        self.started.elapsed()
    }

    /// Whether the program spent most of its lifetime waiting for a CPU, because others kept all CPUs busy. False if
    /// unknown.
    pub fn was_held_up(&self) -> bool {
        let detector = self.detector.as_ref();
        detector.is_some_and(|detector| detector.total_run_delay() > self.started.elapsed() / 2)
            || self.contention.was_mostly_starved()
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

    /// Returns the CPU time of a traced program's processes, with one syscall for each.
    pub fn cpu_time(&self) -> Duration {
        self.processes().filter_map(super::tracer::cpu_time).sum()
    }

    /// The ids of its known processes.
    fn processes(&self) -> impl Iterator<Item = u32> {
        let descendants = self.detector.iter().flat_map(IdleDetector::descendants);
        descendants.map(|thread| thread.process).chain([self.id()])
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
    pub fn take_unfinished(&mut self, out: &mut Vec<StdoutLine>) {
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
    pub fn deliver(
        &mut self,
        line: &str,
        out: &mut Vec<StdoutLine>,
    ) -> Result<Idle, ExternalError> {
        self.send(line, out)?;
        self.settle(out)
    }

    /// Waits until the program is idle, and returns its output: after a start, after [`Process::resume`], or
    /// after [`Process::send`].
    ///
    /// # Errors
    ///
    /// As [`Process::deliver`].
    pub fn settle(&mut self, out: &mut Vec<StdoutLine>) -> Result<Idle, ExternalError> {
        let deadline = now() + self.idle_timeout;
        self.settle_until(deadline, out)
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
            match detector.poll_stopped() {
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

    /// Like [`Process::settle`], with a deadline in place of the idle timeout.
    ///
    /// # Errors
    ///
    /// As [`Process::settle`].
    pub fn settle_until(
        &mut self,
        deadline: Instant,
        out: &mut Vec<StdoutLine>,
    ) -> Result<Idle, ExternalError> {
        self.check_alive()?;
        if self.paused {
            self.handle_stops()?;
            self.exchange(out)?;
            Ok(Idle::Paused)
        } else if self.is_traced() {
            self.settle_traced(deadline, out)
        } else {
            self.settle_untraced(deadline, out)
        }
    }

    fn signal(&self, signal: Signal) -> Result<(), ExternalError> {
        kill_process_group(self.group, signal)
            .map_err(|source| self.system_error("signal the process group", source.into()))
    }

    fn check_alive(&mut self) -> Result<(), ExternalError> {
        self.check_wait()?;
        if self.reaped {
            Err(self.died_error())
        } else {
            Ok(())
        }
    }

    /// Whether to go on waiting: not after an interrupt, nor for a program that only logs.
    fn check_wait(&mut self) -> Result<(), ExternalError> {
        if self.interrupt.is_raised() {
            let name = self.name.clone();
            return Err(ExternalError::Interrupted { name });
        }
        let current = LogMark {
            stdout_lines: self.lines.count(),
            stderr_bytes: self.stderr.written_at_last_check(),
        };
        if current.stdout_lines != self.last_message.stdout_lines {
            self.last_message = current;
        } else if current.stderr_bytes > self.last_message.stderr_bytes + MAX_SILENT_LOG_BYTES {
            let excerpt = self.stderr_excerpt();
            return Err(self.storm_error(Storm::Log { excerpt }));
        }
        Ok(())
    }

    fn died_error(&self) -> ExternalError {
        ExternalError::Died {
            name: self.name.clone(),
            status: self.status,
            stderr_tail: read_stderr_tail(&self.stderr_file),
            stderr_file: self.stderr_file.clone(),
            confinement: self.role_of_confinement(),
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
            CONFIRM => (action, CONFIRM_REMEDY),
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
