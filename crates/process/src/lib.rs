//! Runs external programs that use a line-based protocol: starts them, writes to them, detects when they are idle, and
//! terminates them.
//!
//! [`Process`] is one such program. It does not interpret messages: a line goes in, lines come out.
//! Lockstep is possible because one can see from outside when the program is *idle* (module
//! `idle`): once it is idle, the input so far causes no further output, and virtual time may jump
//! to the next event.
//!
//! # What lockstep cannot see
//!
//! A program counts as idle when all its threads sleep. A thread that sleeps **with a timeout** looks the same as one
//! that waits for the next request. So output that follows a worker's `sleep(5 ms)`, a timer, or a response from a
//! socket or from a disk through `io_uring` arrives after [`Idle::Reached`]. Nothing is lost: the next call returns
//! these lines, and [`Process::wait`] lets real time pass for programs that need it.
//!
//! This crate is internal: users depend on `sibcheck`.

mod affinity;
mod confinement;
mod contention;
mod descriptors;
mod file_use;
mod files;
mod guardian;
mod idle;
mod launch;
mod lines;
mod namespaces;
pub mod node_folder;
mod running;
mod shims;
#[cfg(test)]
#[path = "../../../tests/support/skip.rs"]
mod skip;
pub mod sparse;
mod stderr;
mod threads;
mod tracer;
mod wakeups;

pub use affinity::CpuPin;
pub use confinement::{Confinement, NodeConfinement, Refusal, can_confine};
pub use file_use::{FileUse, SharedFiles};
pub use files::StderrTail;
pub use files::locate;
pub use guardian::{GUARDIAN_COMMAND, Guardian, run_guardian};
pub use idle::supported;
pub use lines::{
    Limits, MAX_BYTES_PER_BURST, MAX_BYTES_PER_RUN, MAX_LINE_BYTES, MAX_LINES_PER_BURST,
    MAX_LINES_PER_RUN, StdoutLine, Storm,
};
pub use namespaces::{NAMESPACE_COMMAND, Namespaces, run_namespace_helper};
pub use running::{Process, Termination, await_any, await_startup};
pub use tracer::{FileSite, Leaks, Tracing};
pub use tracer::{addresses_stay_random, forced_steps};
pub use {
    launch::SpawnOptions,
    namespaces::Tap,
    stderr::{StderrFile, StderrLoss},
    tracer::{DiskReport, PlannedError, Role, WorkTimes},
};

use std::{
    ffi::OsString,
    io,
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Command, ExitStatus},
    time::{Duration, Instant},
};

use sibcheck_base::{
    interrupt::Interrupt,
    outside::{self, Outside},
};

/// The environment variable in which a program finds the folder for its data.
pub const DATA_DIR_VARIABLE: &str = "SIBCHECK_DATA_DIR";

/// The hidden subcommand of [`Launch::guard`]. The guard is called with this subcommand, the expected parent's pid, and
/// the program with its arguments; it passes them to [`exec_guarded`].
pub const GUARD_COMMAND: &str = "__exec-guarded";

/// How long a program may take to become idle before [`Idle::Never`] is returned, unless [`Process::set_idle_timeout`] sets
/// another timeout. It usually takes 20 to 100 microseconds.
pub const DEFAULT_IDLE_TIMEOUT: Duration = Duration::from_millis(500);

/// The configuration for starting a program.
#[derive(Clone, Debug)]
pub struct Launch {
    /// The program and its arguments. A program with a `/` in its name is resolved against the
    /// caller's working folder, any other is searched in `PATH`. Arguments are passed unchanged:
    /// the program resolves relative paths among them, in its working folder [`Launch::folder`].
    pub argv: Vec<String>,
    /// The program's working folder, also passed in [`DATA_DIR_VARIABLE`]; created when missing.
    /// Running nodes must not share one, since their descendants are identified by it.
    pub folder: PathBuf,
    /// The variables that it gets in any case.
    pub variables: &'static [(&'static str, &'static str)],
    /// The file to which its stderr is appended; parent folders are created when missing.
    pub stderr_file: PathBuf,
    /// The node's name in messages, such as `n1`.
    pub name: String,
    /// A program that passes its arguments to [`exec_guarded`], normally `/proc/self/exe`. It ensures that the node
    /// dies with this process. It also becomes the guardian ([`run_guardian`]) that kills the node's children when this
    /// process dies. `None` starts the program directly.
    pub guard: Option<PathBuf>,
    /// Aborts every wait for the program once it is raised.
    pub interrupt: Interrupt,
    /// The simulated clock and randomness of the program. All calls must then be made by the thread
    /// that called [`Process::spawn`]. `None`: it uses the machine's clock.
    pub tracing: Option<Tracing>,
    /// Where it may write. It then also gets a `TMPDIR` of its own. `None`: anywhere.
    pub confinement: Option<NodeConfinement>,
}

/// The outcome of waiting for a program to become idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Idle {
    /// All input is read and every thread sleeps: there is no more output until more input arrives, real time passes,
    /// or an external event occurs.
    Reached,
    /// The program did not become idle within the idle timeout. All output so far was returned.
    Never(NotIdleReason),
    /// The program is paused by [`Process::pause`]. It reads the line after [`Process::resume`].
    Paused,
}

/// Why a program did not become idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotIdleReason {
    /// A thread kept running or waiting for a disk, or output kept coming.
    Running,
    /// Every thread sleeps, but input was left unread.
    InputUnread,
    /// This system does not expose thread states: see [`supported`].
    Unobservable,
}

/// The outcome of [`Process::wait`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitOutcome {
    /// The program wrote at least one line and is idle again.
    Wrote,
    /// The wait, or the idle timeout after a first line, expired while the program was still running.
    Busy,
    /// The wait timed out without any output.
    Silent,
    /// No timeout would be long enough: the program is paused, or idle until it gets new input.
    ForEver,
}

/// What the confinement of a program has to do with its death.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfinementRole {
    /// Nothing.
    None,
    /// It may have refused something that was not seen.
    Unknown,
    /// This refusal is the cause.
    Cause(Box<Refusal>),
}

/// A failure of an external program. Every message names the node, what happened and what to do about it.
#[derive(Debug, thiserror::Error)]
pub enum ExternalError {
    /// No program was given.
    #[error("node {name}: no program was given; name one, as in `--bin './my-node --flag'`")]
    NoProgram {
        /// The node.
        name: String,
    },
    /// There is no such program.
    #[error(
        "node {name}: cannot start `{}`: no such file {place}; check the spelling, build it{}",
        Outside(program),
        if place == "in PATH" { format!(", or give a path such as `./{}`", Outside(program)) } else { String::new() }
    )]
    NotFound {
        /// The node.
        name: String,
        /// The program as it was given.
        program: String,
        /// Where it was searched for.
        place: String,
    },
    /// The path names a folder.
    #[error(
        "node {name}: cannot start `{0}`: it is a folder; name the program in it, or the interpreter and the script, as in `python3 {0}/node.py`",
        Outside(program)
    )]
    Folder {
        /// The node.
        name: String,
        /// The program as it was given.
        program: String,
    },
    /// The file cannot be executed.
    #[error(
        "node {name}: cannot start `{0}`: not an executable file; run `chmod +x` on it, or name its interpreter, as in `python3 {0}`",
        Outside(program)
    )]
    NotExecutable {
        /// The node.
        name: String,
        /// The program as it was given.
        program: String,
    },
    /// The operating system could not spawn the program.
    #[error(
        "node {name}: cannot start `{}`: {source}; a script needs a first line such as `#!/usr/bin/env python3`, a binary must be built for this machine",
        Outside(program)
    )]
    Spawn {
        /// The node.
        name: String,
        /// The program as it was given.
        program: String,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A folder or file for the node could not be created.
    #[error(
        "node {name}: cannot create {}: {source}; choose a results folder that can be written",
        outside::path(path)
    )]
    Create {
        /// The node.
        name: String,
        /// The folder or file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The program is dead.
    #[error(
        "node {name} died ({}){}{}",
        format_status(*status), rule_of_exit(*status), format_stderr_tail(stderr_tail)
    )]
    Died {
        /// The node.
        name: String,
        /// Its exit status, if known.
        status: Option<ExitStatus>,
        /// The last lines of its stderr.
        stderr_tail: StderrTail,
        /// The file with its stderr.
        stderr_file: PathBuf,
        /// What its confinement has to do with it.
        confinement: ConfinementRole,
    },
    /// The program is running but has closed its stdin or stdout.
    #[error(
        "node {name} closed its {stream} but is still running; a node reads requests on stdin and writes responses on stdout until stdin ends"
    )]
    Closed {
        /// The node.
        name: String,
        /// `stdin` or `stdout`.
        stream: &'static str,
    },
    /// The program exceeded an output limit.
    #[error("node {name}: {storm}")]
    Storm {
        /// The node.
        name: String,
        /// Which limit was reached.
        storm: Storm,
    },
    /// This process was interrupted while it waited for the program.
    #[error("node {name}: stopped waiting, because sibcheck was interrupted")]
    Interrupted {
        /// The node.
        name: String,
    },
    /// An operation on a pipe, `/proc` or the process failed.
    #[error("node {name}: cannot {action}: {source}; {remedy}")]
    System {
        /// The node.
        name: String,
        /// The operation that failed.
        action: &'static str,
        /// The underlying error.
        source: io::Error,
        /// The suggested remedy.
        remedy: &'static str,
    },
}

impl ExternalError {
    /// Whether the machine has failed or run out of something, as opposed to the program.
    pub fn is_of_machine(&self) -> bool {
        use rustix::io::Errno;
        match self {
            Self::Spawn { source, .. } => matches!(
                Errno::from_io_error(source),
                Some(Errno::AGAIN | Errno::NOMEM | Errno::MFILE | Errno::NFILE)
            ),
            _ => matches!(self, Self::Create { .. } | Self::System { .. }),
        }
    }
}

/// The rule that a node has broken if it ended on purpose.
fn rule_of_exit(status: Option<ExitStatus>) -> &'static str {
    match status {
        Some(status) if !status.success() => "",
        _ => "; a node or shim must not exit until its stdin closes",
    }
}

fn format_status(status: Option<ExitStatus>) -> String {
    status.map_or_else(|| "status unknown".to_owned(), |status| status.to_string())
}

fn format_stderr_tail(stderr: &StderrTail) -> String {
    if stderr.tail.is_empty() {
        return "; it wrote nothing to stderr".to_owned();
    }
    let error = stderr.error.iter().map(|line| format!("{line}\n  …\n  "));
    let error: String = error.collect();
    format!("; last on stderr:\n  {error}{}\n", stderr.tail.join("\n  "))
}

/// Replaces this process by the program `argv`, which the kernel then kills when the thread that started this process
/// exits. Returns only on failure.
///
/// `expected_parent` is the pid of the process that started this one. If that has already exited, nothing is executed.
///
/// The kernel ties this to the **thread** that called [`Process::spawn`], not to its process: spawn from a thread that
/// lives as long as the nodes are needed. It applies to the program alone. Its own children do not inherit it (the
/// guardian kills them, see [`run_guardian`]), and a program with set-user-id or file capabilities loses it.
pub fn exec_guarded(expected_parent: u32, argv: &[OsString]) -> io::Error {
    let Some((program, arguments)) = argv.split_first() else {
        return io::Error::new(io::ErrorKind::InvalidInput, "no program to execute");
    };
    #[cfg(any(target_os = "linux", target_os = "android"))]
    if let Err(error) =
        rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))
    {
        return error.into();
    }
    // The parent may have died before the call above; then no signal will come.
    if std::os::unix::process::parent_id() != expected_parent {
        return io::Error::new(
            io::ErrorKind::NotConnected,
            "the thread that spawns nodes has exited",
        );
    }
    Command::new(program).args(arguments).exec()
}

/// Returns the real time. Only for timeouts and waiting, never for anything that is recorded.
#[expect(clippy::disallowed_methods, reason = "patience is real time")]
pub fn now() -> Instant {
    Instant::now()
}
