//! One outside program: starting it, its pipes, waiting for it, and ending it.

use std::{
    collections::VecDeque,
    fmt,
    io::{self, Read, Write},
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
    crowd::{self, Crowd},
    files::{last_words, locate},
    guardian::Guardian,
    idle::{self, Activity, Before, Watch},
    lines::{Lines, Storm},
    now,
    tracer::{Leaks, Tracer},
};

/// The bytes read at once: as much as a pipe holds by default.
const CHUNK_BYTES: usize = 64 << 10;
/// The number of chunks read before the deadline and the input are checked again.
const CHUNKS_PER_TURN: usize = 16;
/// How long the program is checked without sleeping in between: most programs are idle by then.
const EAGER: Duration = Duration::from_micros(200);
/// The bounds of a sleep between checks, see [`nap_after`]. Output or the end of the program interrupts it.
const SHORTEST_NAP: Duration = Duration::from_micros(20);
const LONGEST_NAP: Duration = Duration::from_millis(1);
/// The longest sleep while output or the end of a traced program is awaited, since its stops do not interrupt it.
const LONGEST_TRACED_NAP: Duration = Duration::from_micros(40);
/// If a traced program computes for this long without reading the clock, virtual time advances: it may depend
/// on other threads that wait for a time.
const COMPUTING: Duration = Duration::from_millis(100);
/// How much virtual time a traced program may take to exit when its input is closed.
const TIME_TO_END: Duration = Duration::from_mins(1);
/// The longest sleep, so that an interrupt, or an end that cannot wake us, is noticed.
const LONGEST_DEAFNESS: Duration = Duration::from_millis(50);
/// The longest time between two checks that counts as patience. If there is more, this process could not run
/// either, and the program most likely neither.
const LONGEST_CHECK: Duration = Duration::from_millis(5);
/// The same if stops of a traced program were handled in between, which may take long.
const LONGEST_PUMP: Duration = Duration::from_secs(2);
/// By how many times its patience a program's time is extended at most when others kept it from running.
const MOST_HELD_UP: u32 = 9;
/// The maximum time from a closed pipe to the end of the process that closed it.
const DEATH_NOTICE: Duration = Duration::from_millis(500);
/// The maximum time from SIGKILL to the end. A process that takes longer hangs in a system call.
const KILL_NOTICE: Duration = Duration::from_secs(5);
/// The maximum time from SIGSTOP until all threads are stopped.
const STOP_NOTICE: Duration = Duration::from_secs(1);
/// The maximum number of rounds of killing descendants that were started meanwhile.
const KILL_ROUNDS: usize = 8;
const TRACE_REMEDY: &str = "it needs ptrace and seccomp (in a container: `--cap-add SYS_PTRACE`, and a profile that allows both); without them: `--time lockstep` or `--time real`";
const READ_REMEDY: &str = "this is the machine's fault; raise `ulimit -n` if files ran out, else run again with `--time real`";

/// How a program was ended.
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
    /// Ends the process group if this process dies.
    guardian: Option<&'static Guardian>,
    /// A pidfd, which becomes readable when the process ends; `None` on kernels before 5.3.
    end: Option<OwnedFd>,
    stdin: Option<ChildStdin>,
    stdout: ChildStdout,
    stdout_ended: bool,
    /// Input for which the pipe had no room.
    unsent: VecDeque<Unsent>,
    lines: Lines,
    line: Vec<u8>,
    chunk: Box<[u8]>,
    watch: Option<Watch>,
    /// The tracer, if the program is on a simulated clock.
    tracer: Option<Tracer>,
    patience: Duration,
    started: Instant,
    crowd: Crowd,
    paused: bool,
    /// It has ended and was waited for, so its process id may belong to another process by now.
    gone: bool,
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
            .field("gone", &self.gone)
            .finish_non_exhaustive()
    }
}

/// A line that has not been written completely.
struct Unsent {
    bytes: Vec<u8>,
    written: usize,
}

/// Tracks whether a traced program computes without reading the clock.
struct Computing {
    /// The time of the last check.
    looked: Instant,
    /// Its processor time at that check; `None` before the first.
    computed: Option<Duration>,
}

impl Computing {
    fn since(moment: Instant) -> Self {
        Self {
            looked: moment,
            computed: None,
        }
    }
}

/// The result of one turn of reading and writing.
enum Turn {
    /// Nothing was read.
    Quiet,
    /// Output came.
    Read,
    /// The program closed a pipe.
    Closed(&'static str),
}

impl Process {
    /// The action named in errors when a program cannot be put on a simulated clock.
    pub const TRACE: &str = "take over the program's clock";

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
        let name = &launch.name;
        let (program, arguments) = launch
            .argv
            .split_first()
            .ok_or_else(|| ExternalError::NoProgram { name: name.clone() })?;
        let found = locate(name, program)?;
        let (folder, stderr) = launch.create_files()?;
        let mut command = launch.command(&found, &folder);
        command.args(arguments).stderr(stderr);
        let guardian = launch.guard.as_deref().and_then(Guardian::of_this_process);
        if let Some(guardian) = guardian {
            let (name, token) = guardian.variable();
            command.env(name, token);
        }
        let before = Before::now();
        let failed = |source| ExternalError::Spawn {
            name: name.clone(),
            program: program.clone(),
            source,
        };
        let mut child = command.spawn().map_err(failed)?;
        let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
            return Err(failed(io::ErrorKind::BrokenPipe.into()));
        };
        let group = Pid::from_child(&child);
        if let Some(guardian) = guardian {
            guardian.begin(child.id());
        }
        let mut process = Self {
            name: name.clone(),
            stderr_file: launch.stderr_file.clone(),
            end: end_of(group),
            group,
            guardian,
            child,
            stdin: Some(stdin),
            stdout,
            stdout_ended: false,
            unsent: VecDeque::new(),
            lines: Lines::default(),
            line: Vec::new(),
            chunk: vec![0; CHUNK_BYTES].into_boxed_slice(),
            watch: None,
            tracer: None,
            patience: DEFAULT_IDLE_TIMEOUT,
            started: now(),
            crowd: Crowd::default(),
            paused: false,
            gone: false,
            status: None,
            interrupt: launch.interrupt.clone(),
        };
        // From here on an error drops the process, which ends it.
        if let Some(tracing) = launch.tracing {
            let files = launch.stderr_file.as_path();
            process.tracer = match Tracer::seize(process.id(), tracing, files, &folder) {
                Ok(tracer) => Some(tracer),
                Err(source) => return Err(process.system(Self::TRACE, source)),
            };
        }
        process
            .prepare(&folder, before)
            .map_err(|source| process.system("watch the process", source))?;
        Ok(process)
    }

    fn prepare(&mut self, folder: &Path, before: Before) -> io::Result<()> {
        if let Some(stdin) = &self.stdin {
            ioctl_fionbio(stdin, true)?;
        }
        ioctl_fionbio(&self.stdout, true)?;
        if idle::supported() {
            let mut variable = format!("{DATA_DIR_VARIABLE}=").into_bytes();
            variable.extend_from_slice(folder.as_os_str().as_encoded_bytes());
            let before = self.tracer.is_none().then_some(before);
            self.watch = Some(Watch::new(self.child.id(), variable, before)?);
        }
        Ok(())
    }

    /// Whether it is traced, that is on a simulated clock.
    pub fn is_traced(&self) -> bool {
        self.tracer.is_some()
    }

    /// The current time since the start of the run, for a program on a simulated clock. It can be later than
    /// the time last set, if the program polled its clock or computed for long.
    pub fn time(&self) -> Option<Duration> {
        let tracer = self.tracer.as_ref()?;
        Some(Duration::from_nanos(tracer.now()))
    }

    /// Sets the current time of the run, which never goes back.
    pub fn pass_to(&mut self, time: Duration) {
        if let Some(tracer) = &mut self.tracer {
            tracer.pass_to(nanos(time));
        }
    }

    /// Replaces its clock, if it is on a simulated clock.
    pub fn set_clock(&mut self, clock: NodeClock) {
        if let Some(tracer) = &mut self.tracer {
            tracer.set_clock(clock);
        }
    }

    /// Whether a program on a simulated clock has used it since the last call in a way that a wrong clock
    /// affects: it read the wall clock, or a wait for a time of the wall clock ended; or, while the clock
    /// runs at a wrong rate, it read any clock, or any wait for a time ended. Readings without further effect
    /// count too.
    pub fn clock_was_used(&mut self) -> bool {
        self.tracer.as_mut().is_some_and(Tracer::clock_was_used)
    }

    /// When the first of its timers and waits is due, if it is on a simulated clock; `None` while it is
    /// paused.
    pub fn due(&self) -> Option<Duration> {
        let tracer = self
            .tracer
            .as_ref()
            .filter(|_| !self.paused && !self.gone)?;
        tracer.due().map(Duration::from_nanos)
    }

    /// Lets the first of its timers and waits that is due now go off. Call [`Process::settle`] next.
    ///
    /// # Errors
    ///
    /// When the program is gone.
    pub fn fire(&mut self) -> Result<(), ExternalError> {
        self.check_alive()?;
        let Some(tracer) = &mut self.tracer else {
            return Ok(());
        };
        let fired = tracer.fire();
        fired
            .map(drop)
            .map_err(|source| self.system("wake the program", source))
    }

    /// Makes the program crash just before its n-th write, sync, rename or removal of a file from now; `None`
    /// cancels that. Returns false where this is not supported.
    pub fn doom(&mut self, nth: Option<u32>) -> bool {
        match &mut self.tracer {
            Some(tracer) => {
                tracer.crash_at_file_operation(nth);
                true
            }
            None => false,
        }
    }

    /// Whether it polls for input all the time, so that only a simulated clock lets it become idle.
    #[doc(hidden)]
    pub fn polls_constantly(&self) -> bool {
        self.tracer.as_ref().is_some_and(Tracer::polls_constantly)
    }

    /// Whether it died because of [`Process::doom`].
    pub fn fell(&self) -> bool {
        self.tracer.as_ref().is_some_and(Tracer::has_crashed)
    }

    /// Simulates a loss of power after it was killed: resets its folder to what is guaranteed to be on
    /// storage. Returns how many files were set back; `None` where that cannot be known and nothing was
    /// changed.
    ///
    /// # Errors
    ///
    /// When the folder cannot be read or written to.
    pub fn lose_power(&mut self, keeps_names: bool) -> Result<Option<u64>, ExternalError> {
        let Some(tracer) = &mut self.tracer else {
            return Ok(None);
        };
        let lost = tracer.lose_power(keeps_names);
        lost.map_err(|source| self.system("set back the node's files", source))
    }

    /// What the program did that could not be bound to virtual time.
    pub fn leaks(&self) -> Option<&Leaks> {
        self.tracer.as_ref().map(Tracer::leaks)
    }

    /// Handles the stops of a traced program, and resumes its threads. Returns whether there were any.
    fn pump(&mut self) -> Result<bool, ExternalError> {
        let Some(tracer) = &mut self.tracer else {
            return Ok(false);
        };
        let pumped = tracer.pump();
        let births = tracer.take_births();
        let any = match pumped {
            Ok(any) => any,
            Err(source) => return Err(self.system(Self::TRACE, source)),
        };
        if any && let Some(watch) = &mut self.watch {
            watch.stir();
            for (process, thread) in births {
                if let Err(source) = watch.learn(process, thread) {
                    return Err(self.system("read /proc", source));
                }
            }
        }
        Ok(any)
    }

    /// The node's name in messages.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its process id, which is also the id of its process group.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// How long to wait for the program to become idle before [`Idle::Never`]. Allow more for a first
    /// request: some languages take seconds to start.
    pub fn set_patience(&mut self, patience: Duration) {
        self.patience = patience;
    }

    /// Whether it could not run for most of its life although it wanted to, because others kept all processors
    /// busy. False if that is not known.
    pub fn was_held_up(&self) -> bool {
        let watch = self.watch.as_ref();
        watch.is_some_and(|watch| watch.held_up_ever() > self.started.elapsed() / 2)
            || self.crowd.took_most()
    }

    /// After [`Idle::Never`]: whether others kept it from running for so long that nothing is known about it.
    pub fn was_starved(&self) -> bool {
        self.crowd.starved
    }

    /// Its processor time so far, without that of threads that have ended. 0 if that is not known.
    pub fn computed(&self) -> Duration {
        self.watch.as_ref().map_or(Duration::ZERO, Watch::computed)
    }

    /// By how much a patience has to be extended, since others kept the program from running while it was waited
    /// for.
    pub fn extension(&self, patience: Duration) -> Duration {
        self.crowd.lacked().min(patience * MOST_HELD_UP)
    }

    /// Sets the limits for the program's output.
    pub fn set_limits(&mut self, limits: Limits) {
        self.lines.set_limits(limits);
    }

    /// The program's output after the last line ending.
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
        let deadline = now() + self.patience;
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
                Err(self.closed("stdin", out))
            }
            Err(error) => Err(self.system("write to stdin", error)),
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
        match self.turn(out)? {
            Turn::Closed(stream) => Err(self.closed(stream, out)),
            Turn::Quiet if self.has_ended() => Err(self.died(out)),
            Turn::Read | Turn::Quiet => Ok(()),
        }
    }

    /// Lets real time pass until the program has written a line and is idle again, `up_to` is over, or it is
    /// clear that waiting is in vain: for programs with timers of their own. A program that writes but does not
    /// become idle is given its patience.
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
        if let Some(watch) = &mut self.watch {
            watch.begin();
        }
        let deadline = now() + up_to;
        let mut held_up_for = Duration::ZERO;
        let crowd = self.crowd;
        let before = out.len();
        loop {
            // What it wrote before is read next.
            let for_ever = self.rests_for_ever()?;
            match self.turn(out)? {
                Turn::Closed(stream) => return Err(self.closed(stream, out)),
                Turn::Read | Turn::Quiet => {}
            }
            if out.len() > before {
                let deadline = deadline + held_up_for;
                let settled = self.settle_until(deadline.min(now() + self.patience), out)?;
                return Ok(match settled {
                    Idle::Reached | Idle::Paused => WaitOutcome::Wrote,
                    Idle::Never(_) => WaitOutcome::Busy,
                });
            }
            if self.has_ended() {
                return Err(self.died(out));
            }
            self.check_interrupt()?;
            if for_ever {
                return Ok(WaitOutcome::ForEver);
            }
            let mut left = (deadline + held_up_for).saturating_duration_since(now());
            if left.is_zero() && !up_to.is_zero() {
                held_up_for = self.held_up(crowd).min(up_to * MOST_HELD_UP);
                left = (deadline + held_up_for).saturating_duration_since(now());
            }
            if left.is_zero() {
                let rests = matches!(self.look_anew(), Ok(None | Some(Activity::Asleep)));
                return Ok(if rests {
                    WaitOutcome::Silent
                } else {
                    WaitOutcome::Busy
                });
            }
            let moment = now();
            self.nap(left);
            self.crowd
                .add(moment.elapsed(), crowd::running(), crowd::processors());
        }
    }

    /// Whether the program is paused, or idle until it gets new input. False if that is not known.
    ///
    /// # Errors
    ///
    /// When `/proc` cannot be read.
    fn rests_for_ever(&mut self) -> Result<bool, ExternalError> {
        if self.paused {
            return Ok(true);
        }
        if !self.unsent.is_empty() || self.is_traced() {
            return Ok(false);
        }
        let rests = self.look_anew()? == Some(Activity::Asleep);
        Ok(rests && self.watch.as_ref().is_some_and(Watch::waits_for_ever))
    }

    /// Stops the process group (SIGSTOP), and returns once all its threads are stopped.
    ///
    /// # Errors
    ///
    /// When the program is gone.
    pub fn pause(&mut self) -> Result<(), ExternalError> {
        self.check_alive()?;
        if self.is_traced() {
            // It is idle, and it gets no input, timers or wake-ups while it is paused.
            self.paused = true;
            return Ok(());
        }
        self.signal(Signal::STOP)?;
        self.paused = true;
        let deadline = now() + STOP_NOTICE;
        while let Some(watch) = &mut self.watch
            && now() < deadline
        {
            match watch.is_stopped() {
                Ok(false) => std::thread::sleep(SHORTEST_NAP),
                Ok(true) => break,
                Err(source) => return Err(self.system("read /proc", source)),
            }
        }
        Ok(())
    }

    /// Lets it continue (SIGCONT). Call [`Process::settle`] next.
    ///
    /// # Errors
    ///
    /// When the program is gone.
    pub fn resume(&mut self) -> Result<(), ExternalError> {
        self.check_alive()?;
        self.paused = false;
        if self.is_traced() {
            return Ok(());
        }
        self.signal(Signal::CONT)
    }

    /// Kills the process group and the known descendants immediately (SIGKILL), and waits for the end.
    pub fn kill(&mut self) -> Ended {
        let killed = !self.has_ended();
        self.kill_all();
        Ended {
            status: self.status,
            killed,
        }
    }

    /// Closes its stdin, which tells a program to exit. [`Process::stop`] waits for that.
    pub fn close_input(&mut self) {
        // Unsent input is dropped: waiting for it would keep stdin open for ever.
        self.unsent.clear();
        self.stdin = None;
    }

    /// Ends it gracefully: closes stdin, waits up to `grace` for its end, then kills what is left of the
    /// group. Returns its remaining output, as far as the limits allow.
    pub fn stop(&mut self, grace: Duration, out: &mut Vec<Line>) -> Ended {
        if self.paused {
            // An error means that it is gone already.
            let _ = self.resume();
        }
        let deadline = now() + grace;
        self.close_input();
        let end = self.time().unwrap_or_default() + TIME_TO_END;
        while !self.has_ended() && now() < deadline && !self.interrupt.is_raised() {
            if self.is_traced() {
                // Virtual time passes, since it may wait for a timer before it exits.
                let rests = self.settle_until(deadline, out).is_ok();
                let due = self.due().filter(|due| *due <= end);
                match due {
                    Some(due) if rests => {
                        self.pass_to(due);
                        let _ = self.fire();
                        continue;
                    }
                    _ if !self.has_ended() && rests => break,
                    _ => {}
                }
            }
            if self.read(out).is_err() {
                break;
            }
            self.nap(
                deadline
                    .saturating_duration_since(now())
                    .min(LONGEST_NAP * 10),
            );
        }
        if !self.gone && self.has_ended() {
            self.read_rest(out);
        }
        self.kill()
    }

    fn settle_until(
        &mut self,
        deadline: Instant,
        out: &mut Vec<Line>,
    ) -> Result<Idle, ExternalError> {
        self.check_alive()?;
        if let Some(watch) = &mut self.watch {
            watch.begin();
        }
        let mut was_unread = false;
        let mut held_up_for = Duration::ZERO;
        let crowd = self.crowd;
        let (mut checked, mut unseen) = (now(), Duration::ZERO);
        let mut eager_until = deadline.min(now() + EAGER);
        let mut eager = true;
        let mut active = now();
        let mut computing = Computing::since(now());
        loop {
            let mut longest = LONGEST_CHECK;
            if self.pump()? {
                (active, longest) = (now(), LONGEST_PUMP);
                computing = Computing::since(active);
                eager_until = active + EAGER;
            }
            match self.turn(out)? {
                Turn::Closed(stream) => return Err(self.closed(stream, out)),
                Turn::Read => active = now(),
                Turn::Quiet => {}
            }
            if self.paused {
                return Ok(Idle::Paused);
            }
            let unread = self
                .has_unread_input()
                .map_err(|source| self.system("ask for unread input", source))?;
            // Checks made while there was unread input prove nothing about the time after it was read.
            if std::mem::replace(&mut was_unread, unread)
                && let Some(watch) = &mut self.watch
            {
                watch.stir();
            }
            let is_due = unread && self.due().is_some();
            // In the first phase without sleeps, a program with unread input need not be checked: it is busy.
            let looked = if unread && eager && self.watch.is_some() {
                Some(Activity::Busy)
            } else {
                self.look()?
            };
            let unsettled = match looked {
                None => return Ok(Idle::Never(Unsettled::Unobservable)),
                Some(Activity::Dead) => return Err(self.died(out)),
                // A program on a simulated clock may wait for a time before it reads.
                Some(Activity::Asleep) if unread && !is_due => Unsettled::InputUnread,
                // Everything written before it became idle is in the pipe.
                Some(Activity::Asleep) => match self.turn(out)? {
                    // A thread that was stopped may just have been resumed.
                    Turn::Quiet if self.pump()? => continue,
                    Turn::Quiet => {
                        if let Some(tracer) = &mut self.tracer {
                            tracer.rested();
                        }
                        return Ok(Idle::Reached);
                    }
                    Turn::Closed(stream) => return Err(self.closed(stream, out)),
                    Turn::Read => continue,
                },
                Some(Activity::Busy) if unread && eager => Unsettled::InputUnread,
                Some(Activity::Busy) => Unsettled::Running,
            };
            let moment = now();
            unseen += (moment - checked).saturating_sub(longest);
            if !eager {
                self.crowd
                    .add(moment - checked, crowd::running(), crowd::processors());
            }
            checked = moment;
            if unsettled == Unsettled::Running && self.is_traced() {
                self.creep(&mut computing, moment)?;
            }
            eager = moment < eager_until;
            // Endless stops keep this phase going for ever, but the patience still ends.
            let mut left = (deadline + held_up_for + unseen).saturating_duration_since(moment);
            if left.is_zero() {
                // On a busy machine the program could not run all that time.
                held_up_for = self.held_up(crowd).min(self.patience * MOST_HELD_UP);
                left = (deadline + held_up_for + unseen).saturating_duration_since(moment);
            }
            if left.is_zero() {
                self.crowd.starved =
                    !held_up_for.is_zero() && held_up_for == self.patience * MOST_HELD_UP;
                return Ok(Idle::Never(unsettled));
            }
            self.check_interrupt()?;
            if eager {
                std::thread::yield_now();
            } else {
                if self.has_ended() {
                    return Err(self.died(out));
                }
                await_any(&[self], nap_after(moment - active).min(left));
            }
        }
    }

    /// How long others kept it from running since the present wait for it began, when the crowd was `before`.
    fn held_up(&self, before: Crowd) -> Duration {
        let waited = self.watch.as_ref().map_or(Duration::ZERO, Watch::held_up);
        waited.max(self.crowd.lacked().saturating_sub(before.lacked()))
    }

    /// Checks whether it is idle from now on, whatever was seen before.
    fn look_anew(&mut self) -> Result<Option<Activity>, ExternalError> {
        if let Some(watch) = &mut self.watch {
            watch.stir();
        }
        self.look()
    }

    /// Checks whether it is idle; `None` if this system does not show that.
    fn look(&mut self) -> Result<Option<Activity>, ExternalError> {
        let tracer = self.tracer.as_ref();
        let held = |thread| tracer.is_some_and(|tracer| tracer.is_held(thread));
        let looked = self.watch.as_mut().map(|watch| watch.look(&held));
        looked
            .transpose()
            .map_err(|source| self.system("read /proc", source))
    }

    /// Advances virtual time for a program that computes without reading the clock, by the processor time it
    /// has used.
    fn creep(&mut self, computing: &mut Computing, moment: Instant) -> Result<(), ExternalError> {
        if moment - computing.looked < COMPUTING {
            return Ok(());
        }
        computing.looked = moment;
        let computed = self.computed();
        let before = *computing.computed.get_or_insert(computed);
        let by = computed.saturating_sub(before);
        if by < COMPUTING / 2 {
            return Ok(());
        }
        computing.computed = Some(computed);
        let crept = self.tracer.as_mut().map(|tracer| tracer.creep(nanos(by)));
        crept
            .transpose()
            .map(drop)
            .map_err(|source| self.system("wake the program", source))
    }

    /// Writes unsent input and reads available output, both without waiting. Reading makes room in a full
    /// pipe, which may wake the program, so it invalidates earlier checks for idleness.
    fn turn(&mut self, out: &mut Vec<Line>) -> Result<Turn, ExternalError> {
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
                    return Ok(Turn::Closed("stdin"));
                }
                Err(error) => return Err(self.system("write to stdin", error)),
            }
        }
        let read = self.read(out)?;
        if read && let Some(watch) = &mut self.watch {
            watch.stir();
        }
        Ok(if self.stdout_ended {
            Turn::Closed("stdout")
        } else if read {
            Turn::Read
        } else {
            Turn::Quiet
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

    /// Reads until no output is left, or up to the limit of one turn. Returns whether anything came.
    fn read(&mut self, out: &mut Vec<Line>) -> Result<bool, ExternalError> {
        let mut any = false;
        for _ in 0..CHUNKS_PER_TURN {
            if self.stdout_ended {
                break;
            }
            match self.stdout.read(&mut self.chunk) {
                Ok(0) => {
                    self.stdout_ended = true;
                    self.lines.finish(out);
                }
                Ok(count) => {
                    any = true;
                    self.lines
                        .push(&self.chunk[..count], out)
                        .map_err(|storm| self.storm(storm))?;
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(self.system("read stdout", error)),
            }
        }
        Ok(any)
    }

    /// Reads, after the program's end, all that is still in the pipe, and the last line without a line
    /// ending.
    fn read_rest(&mut self, out: &mut Vec<Line>) {
        // Too much output or a broken pipe does not matter for a dead program.
        while let Ok(true) = self.read(out) {}
        self.lines.finish(out);
    }

    /// Whether it has not read all of its input yet. False if that is not known.
    pub fn leaves_input_unread(&self) -> bool {
        !self.gone && self.has_unread_input().unwrap_or(false)
    }

    fn has_unread_input(&self) -> io::Result<bool> {
        Ok(!self.unsent.is_empty()
            || match &self.stdin {
                Some(stdin) => ioctl_fionread(stdin)? > 0,
                None => false,
            })
    }

    /// Sleeps until output comes, the process ends, unsent input finds room, or `span` is over.
    fn nap(&self, span: Duration) {
        let longest = if self.is_traced() {
            LONGEST_TRACED_NAP
        } else {
            span
        };
        await_any(&[self], span.min(longest));
    }

    /// Adds the events that interrupt a sleep. Returns false when the end of the process is not one of them.
    fn wakers<'p>(&'p self, sources: &mut Vec<PollFd<'p>>) -> bool {
        if !self.stdout_ended {
            sources.push(PollFd::new(&self.stdout, PollFlags::IN));
        }
        if let Some(end) = &self.end {
            sources.push(PollFd::new(end, PollFlags::IN));
        }
        if let Some(stdin) = &self.stdin
            && !self.unsent.is_empty()
        {
            sources.push(PollFd::new(stdin, PollFlags::OUT));
        }
        self.end.is_some()
    }

    /// Whether the process has ended. It is not reaped here, so that its process id is not reused.
    fn has_ended(&mut self) -> bool {
        if self.tracer.is_some() && !self.gone {
            // The tracer reports its end like other stops.
            let failed = self.pump().is_err();
            let tracer = self.tracer.as_ref();
            return failed || tracer.is_some_and(|tracer| tracer.status().is_some());
        }
        self.gone
            || !matches!(
                waitid(
                    WaitId::Pid(self.group),
                    WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT,
                ),
                Ok(None) | Err(Errno::INTR)
            )
    }

    fn await_end(&mut self, span: Duration) -> bool {
        let deadline = now() + span;
        loop {
            if self.has_ended() {
                return true;
            }
            let left = deadline.saturating_duration_since(now());
            if left.is_zero() {
                return false;
            }
            let longest = if self.is_traced() {
                LONGEST_TRACED_NAP
            } else {
                LONGEST_NAP * 10
            };
            let span = Timespec::try_from(left.min(longest)).unwrap_or_default();
            let mut end: Vec<_> = self
                .end
                .iter()
                .map(|end| PollFd::new(end, PollFlags::IN))
                .collect();
            let _ = poll(&mut end, Some(&span));
        }
    }

    /// Waits for the ends of all killed processes of a traced program: each is reported to the tracer, and
    /// stays a zombie until then.
    fn await_end_of_all(&mut self, span: Duration) {
        let deadline = now() + span;
        while self.tracer.as_ref().is_some_and(|tracer| !tracer.is_over()) && now() < deadline {
            match self.pump() {
                Ok(true) => {
                    // There may be new ones, started while the others were killed.
                    if let Some(tracer) = &self.tracer {
                        tracer.kill();
                    }
                }
                Ok(false) => std::thread::sleep(SHORTEST_NAP),
                Err(_) => break,
            }
        }
    }

    fn signal(&self, signal: Signal) -> Result<(), ExternalError> {
        kill_process_group(self.group, signal)
            .map_err(|source| self.system("signal the process group", source.into()))
    }

    fn kill_all(&mut self) {
        for _ in 0..KILL_ROUNDS {
            if !self.gone {
                // It was not reaped yet, so the id still belongs to this group. An error means that the group
                // is empty.
                let _ = kill_process_group(self.group, Signal::KILL);
            }
            let Some(watch) = &mut self.watch else { break };
            let born = watch.refresh().unwrap_or(false);
            for thread in watch.descendants() {
                kill_process(thread);
            }
            if let Some(tracer) = &self.tracer {
                tracer.kill();
            }
            if !born {
                break;
            }
        }
        self.stdin = None;
        if !self.gone {
            // A process that hangs in the kernel is left alone: nothing can end it.
            let ended = self.await_end(KILL_NOTICE);
            self.await_end_of_all(KILL_NOTICE);
            if let Some(guardian) = self.guardian {
                guardian.end(self.child.id());
            }
            self.status = match &self.tracer {
                // The tracer has reaped it already.
                Some(tracer) => tracer.status().map(ExitStatus::from_raw),
                None => ended.then(|| self.child.wait().ok()).flatten(),
            };
            self.gone = true;
        }
    }

    fn check_alive(&self) -> Result<(), ExternalError> {
        self.check_interrupt()?;
        if self.gone { Err(self.dead()) } else { Ok(()) }
    }

    fn check_interrupt(&self) -> Result<(), ExternalError> {
        if self.interrupt.is_raised() {
            let name = self.name.clone();
            return Err(ExternalError::Interrupted { name });
        }
        Ok(())
    }

    /// A pipe was closed, most likely by the end of the process.
    fn closed(&mut self, stream: &'static str, out: &mut Vec<Line>) -> ExternalError {
        let deadline = now() + DEATH_NOTICE;
        while !self.has_ended() {
            // It may be unable to exit before its last output is read.
            if now() > deadline || self.read(out).is_err() {
                return ExternalError::Closed {
                    name: self.name.clone(),
                    stream,
                };
            }
            self.await_end(LONGEST_NAP);
        }
        self.died(out)
    }

    /// Handles the end of the process: returns its last output, and ends what is left of its group.
    fn died(&mut self, out: &mut Vec<Line>) -> ExternalError {
        self.read_rest(out);
        self.kill_all();
        self.dead()
    }

    fn dead(&self) -> ExternalError {
        ExternalError::Died {
            name: self.name.clone(),
            status: self.status,
            last_words: last_words(&self.stderr_file),
            stderr_file: self.stderr_file.clone(),
        }
    }

    fn storm(&self, storm: Storm) -> ExternalError {
        ExternalError::Storm {
            name: self.name.clone(),
            storm,
        }
    }

    fn system(&self, action: &'static str, source: io::Error) -> ExternalError {
        ExternalError::System {
            name: self.name.clone(),
            action,
            source,
            remedy: if action == Self::TRACE {
                TRACE_REMEDY
            } else {
                READ_REMEDY
            },
        }
    }
}

/// How long to sleep before the next check of a program that has been busy for so long without a stop or output.
/// Checks take processor time from the programs, so they get rarer; the end of the work is seen a quarter late at most.
fn nap_after(busy: Duration) -> Duration {
    (busy / 4).clamp(SHORTEST_NAP, LONGEST_NAP)
}

/// Sleeps until one of the processes writes output, ends, or has room for unsent input, or `span` is over. It
/// may return early, so check again.
pub fn await_any(processes: &[&Process], span: Duration) {
    let mut sources = Vec::with_capacity(3 * processes.len());
    let mut span = span.min(LONGEST_DEAFNESS);
    for process in processes {
        if !process.wakers(&mut sources) {
            span = span.min(LONGEST_NAP);
        }
    }
    let span = Timespec::try_from(span).unwrap_or_default();
    // An interruption only shortens the sleep.
    let _ = poll(&mut sources, Some(&span));
}

/// Lets newly started traced programs run in parallel until each is idle for the first time. This takes
/// `patience` at most; a program that is still busy then is dealt with at its first message.
///
/// # Errors
///
/// When a program can no longer be traced.
pub fn await_startup<'p>(
    processes: impl IntoIterator<Item = &'p mut Process>,
    patience: Duration,
) -> Result<(), ExternalError> {
    /// If no thread was stopped for so long, the programs compute, and need not be waited for together.
    const COMPUTES: Duration = Duration::from_secs(1);
    let mut stopped = now();
    let deadline = stopped + patience;
    let mut starting: Vec<&mut Process> = processes.into_iter().collect();
    while !starting.is_empty() && now() < deadline && (now() - stopped) < COMPUTES {
        let mut stops = false;
        let mut position = 0;
        while position < starting.len() {
            let process = &mut *starting[position];
            process.check_interrupt()?;
            if process.pump()? {
                stops = true;
                position += 1;
            } else if process.look()? != Some(Activity::Busy) {
                starting.swap_remove(position);
            } else {
                position += 1;
            }
        }
        if stops {
            stopped = now();
        } else {
            std::thread::sleep(nap_after(now() - stopped));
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
fn end_of(process: Pid) -> Option<OwnedFd> {
    use rustix::process::{PidfdFlags, pidfd_open};
    pidfd_open(process, PidfdFlags::empty()).ok()
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn end_of(_process: Pid) -> Option<OwnedFd> {
    None
}

/// Kills the process of this thread, but never another one that has reused its number.
#[cfg(any(target_os = "linux", target_os = "android"))]
fn kill_process(thread: &super::threads::Thread) {
    use rustix::process::pidfd_send_signal;
    let process = i32::try_from(thread.process).ok().and_then(Pid::from_raw);
    let Some(handle) = process.and_then(end_of) else {
        return;
    };
    // The thread still exists, so the handle opened before refers to its process.
    if let Ok(Some(_)) = thread.state() {
        let _ = pidfd_send_signal(&handle, Signal::KILL);
    }
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn kill_process(_thread: &super::threads::Thread) {}
