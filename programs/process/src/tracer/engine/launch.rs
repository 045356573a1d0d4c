//! Puts a program under the tracer before it runs.
//!
//! A shell is started in place of the program. It stops itself, and later becomes the program. While it is
//! stopped it is seized, and made to execute four calls with the instruction in which it stopped: they
//! disable address randomisation, forbid reading the processor's counter, disallow new privileges (which the
//! kernel demands), and install the filter. All four settings are inherited, also across `exec`, so they need
//! not be repeated for child processes. With a shell, users of this library need no code of their own in the
//! child process.
//!
//! The program also stays on one processor, although it is shown several. Then only one of its threads runs at a time. Go
//! is told to use one, which makes its programs repeatable; its scheduler does not starve a task for that.

use std::{ffi::OsStr, io, path::Path, process::Command};

use nix::{
    errno::Errno,
    sys::ptrace::{self, Options},
    unistd::Pid,
};
use rustix::{
    process::{Pid as ProcessId, Signal, WaitId, WaitIdOptions, kill_process, waitid},
    thread::{CpuSet, sched_getcpu, sched_setaffinity},
};
use sibcheck_ptrace::{Resume, resume};

use super::{
    Stop, filter,
    memory::Memory,
    wait_for,
    x86_64::{self as calls, Registers, SYSCALL_INSTRUCTION},
};

/// The shell stops itself; once resumed, it becomes the program.
const STOP_THEN_BECOME: &str = r#"kill -STOP "$$"; exec "$@""#;

const SHELL: &str = "/bin/sh";

/// The variable with the number of processors that a Go program uses.
const GO_PROCESSORS: &str = "GOMAXPROCS";

/// `ADDR_NO_RANDOMIZE`.
const FIXED_ADDRESSES: u64 = 0x0004_0000;
/// `PR_SET_TSC`, `PR_TSC_SIGSEGV`.
const SET_COUNTER: [u64; 2] = [26, 2];
/// `PR_SET_NO_NEW_PRIVS`.
const SET_NO_NEW_PRIVILEGES: [u64; 2] = [38, 1];
/// `SECCOMP_SET_MODE_FILTER`.
const SET_FILTER: u64 = 1;

/// The distance below the stack pointer at which data is written: far below the part that the shell uses.
const BELOW_THE_STACK: u64 = 16 << 10;

/// The command that starts the shell in place of a program.
pub(crate) fn command(program: &Path) -> Command {
    let mut command = Command::new(SHELL);
    let words = ["-c", STOP_THEN_BECOME, "sh"].map(OsStr::new);
    command.args(words).arg(program);
    if std::env::var_os(GO_PROCESSORS).is_none() {
        command.env(GO_PROCESSORS, "1");
    }
    command
}

/// Seizes the shell once it has stopped, prepares it, and resumes it. With `file_operations` it will stop
/// before each change of a file, with `syncs` also in all other calls that matter to storage.
pub(super) fn seize(root: Pid, file_operations: bool, syncs: bool) -> io::Result<()> {
    let Some(process) = ProcessId::from_raw(root.as_raw()) else {
        return Err(io::ErrorKind::InvalidInput.into());
    };
    let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    let status = waitid(WaitId::Pid(process), options)?;
    if !status.is_some_and(|status| status.stopped()) {
        return Err(io::Error::other(
            "the shell ended before it could be traced",
        ));
    }
    let options = Options::PTRACE_O_TRACESECCOMP
        | Options::PTRACE_O_TRACECLONE
        | Options::PTRACE_O_TRACEFORK
        | Options::PTRACE_O_TRACEVFORK
        | Options::PTRACE_O_TRACEVFORKDONE
        | Options::PTRACE_O_TRACEEXEC
        | Options::PTRACE_O_TRACESYSGOOD
        | Options::PTRACE_O_EXITKILL;
    ptrace::seize(root, options)?;
    stay_on_one_processor(process);
    loop {
        match wait_for(root)? {
            Stop::Group(_) => break,
            Stop::Ended(_) => return Err(io::ErrorKind::UnexpectedEof.into()),
            _ => resume(root.as_raw(), Resume::Run, 0)?,
        }
    }
    kill_process(process, Signal::CONT)?;
    prepare(root, file_operations, syncs)?;
    resume(root.as_raw(), Resume::Run, 0)
}

/// Pins the program and all its children to our current processor: then only one thread runs at a time, and
/// stops are handled without delay between processors. If this is not allowed, it is skipped.
fn stay_on_one_processor(process: ProcessId) {
    let mut here = CpuSet::new();
    here.set(sched_getcpu());
    let _ = sched_setaffinity(Some(process), &here);
}

/// Executes the four calls, and restores the registers.
fn prepare(root: Pid, file_operations: bool, syncs: bool) -> io::Result<()> {
    let before = Registers(ptrace::getregs(root)?);
    let memory = Memory(root);
    if memory.read(before.place())? != SYSCALL_INSTRUCTION {
        return Err(io::Error::other("the shell did not stop in a system call"));
    }
    let (count, program) = filter::bytes(file_operations, syncs);
    let header = (before.stack() - BELOW_THE_STACK) & !15;
    let filter = header + 16;
    memory.write_words(header, &[count.into(), filter])?;
    memory.write(filter, &program)?;
    let [counter, forbidden] = SET_COUNTER;
    let [privileges, none] = SET_NO_NEW_PRIVILEGES;
    for (call, arguments) in [
        (calls::PERSONALITY, [FIXED_ADDRESSES, 0, 0, 0, 0, 0]),
        (calls::PRCTL, [counter, forbidden, 0, 0, 0, 0]),
        (calls::PRCTL, [privileges, none, 0, 0, 0, 0]),
        (calls::SECCOMP, [SET_FILTER, 0, header, 0, 0, 0]),
    ] {
        let Made::Result(result) = make(root, before, before.place(), (call, arguments))?.0 else {
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        // This call may fail where the counter is not accessible anyway, as on some virtual machines.
        if result < 0 && (call, arguments[0]) != (calls::PRCTL, counter) {
            let code = i32::try_from(-result).unwrap_or(Errno::EINVAL as i32);
            return Err(io::Error::from_raw_os_error(code));
        }
    }
    ptrace::setregs(root, before.0)?;
    Ok(())
}

/// The outcome of an injected call.
pub(super) enum Made {
    Result(i64),
    /// The thread ended, with this status.
    Ended(i32),
}

/// Makes a stopped thread execute one call with the `syscall` instruction at `place`. Its registers are left
/// as they are after the call. Also returns the last signal that came meanwhile, or 0.
pub(super) fn make(
    thread: Pid,
    before: Registers,
    place: u64,
    (call, arguments): (u32, [u64; 6]),
) -> io::Result<(Made, i32)> {
    let mut registers = before;
    registers.inject(place, call, arguments);
    ptrace::setregs(thread, registers.0)?;
    let mut signal = 0;
    // Once for entering the call, and once for leaving it.
    for _ in 0..2 {
        if let Some(status) = go_to_call(thread, &mut signal)? {
            return Ok((Made::Ended(status), signal));
        }
    }
    let result = Registers(ptrace::getregs(thread)?).result();
    Ok((Made::Result(result), signal))
}

/// Resumes a stopped thread until it enters or leaves a call. Returns its status if it ended instead.
pub(super) fn go_to_call(thread: Pid, signal: &mut i32) -> io::Result<Option<i32>> {
    loop {
        resume(thread.as_raw(), Resume::ToSyscall, 0)?;
        match wait_for(thread)? {
            Stop::Call => return Ok(None),
            Stop::Ended(status) => return Ok(Some(status)),
            Stop::Signal(other) => *signal = other,
            _ => {}
        }
    }
}
