//! Puts a program under the tracer before it runs.
//!
//! A shell is started in place of the program. It stops itself, and later executes the program. While it is stopped it
//! is seized, and syscalls are injected through the instruction in which it stopped: they disable address
//! randomisation, make reads of the time stamp counter trap, disallow new privileges (which the kernel requires), and
//! install the seccomp filters. All these settings are inherited, also across `exec`, so they need not be repeated for
//! child processes. With a shell, users of this library need no code of their own in the child process.
//!
//! Go is configured to use one CPU, which makes its programs repeatable; its scheduler does not starve a task for that.

use std::{ffi::OsStr, io, path::Path, process::Command};

use nix::{
    errno::Errno,
    sys::{
        personality::{self, Persona},
        ptrace::{self, Options},
    },
    unistd::Pid,
};
use rustix::process::{Pid as ProcessId, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use sibcheck_ptrace::{Resume, resume};

use super::{
    Stop,
    filter::Filter,
    memory::Memory,
    scheduling, wait_for_stop,
    x86_64::{self as syscalls, Registers, SYSCALL_INSTRUCTION},
};

/// The shell stops itself; once resumed, it executes the program.
const STOP_THEN_EXEC: &str = r#"kill -STOP "$$"; exec "$@""#;

const SHELL: &str = "/bin/sh";

/// The environment variable with the number of CPUs that a Go program uses.
const GOMAXPROCS: &str = "GOMAXPROCS";

/// The `personality` flag that disables address randomisation.
const ADDR_NO_RANDOMIZE: u64 = 0x0004_0000;
/// `PR_SET_TSC`, `PR_TSC_SIGSEGV`.
const TRAP_TSC_READS: [u64; 2] = [26, 2];
/// `PR_SET_NO_NEW_PRIVS`.
const SET_NO_NEW_PRIVILEGES: [u64; 2] = [38, 1];
/// The `seccomp` operation that installs a filter.
const SECCOMP_SET_MODE_FILTER: u64 = 1;

/// The distance below the stack pointer at which data is written: far below the part that the shell uses.
const SCRATCH_OFFSET: u64 = 16 << 10;

/// Builds the command that starts the shell in place of a program.
pub(crate) fn command(program: &Path) -> Command {
    let mut command = Command::new(SHELL);
    let arguments = ["-c", STOP_THEN_EXEC, "sh"].map(OsStr::new);
    command.args(arguments).arg(program);
    if std::env::var_os(GOMAXPROCS).is_none() {
        command.env(GOMAXPROCS, "1");
    }
    command
}

/// Whether this machine refuses to fix the memory addresses of traced programs, as Docker's seccomp profile does.
pub fn addresses_stay_random() -> bool {
    // The setting belongs to the calling thread, and is restored at once.
    personality::set(Persona::ADDR_NO_RANDOMIZE)
        .and_then(personality::set)
        .is_err()
}

/// Seizes the shell once it has stopped, installs the filters, and resumes it. Returns its CPU, if it was pinned to one.
pub(super) fn seize(root: Pid, filters: &[Filter]) -> io::Result<Option<usize>> {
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
    let cpu = scheduling::configure(process);
    loop {
        match wait_for_stop(root)? {
            Stop::Group(_) => break,
            Stop::Exited(_) => return Err(io::ErrorKind::UnexpectedEof.into()),
            _ => resume(root.as_raw(), Resume::Run, 0)?,
        }
    }
    kill_process(process, Signal::CONT)?;
    prepare(root, filters)?;
    resume(root.as_raw(), Resume::Run, 0)?;
    Ok(cpu)
}

/// Injects the syscalls, and restores the registers.
fn prepare(root: Pid, filters: &[Filter]) -> io::Result<()> {
    let saved = Registers(ptrace::getregs(root)?);
    let memory = Memory(root);
    if memory.read(saved.syscall_address())? != SYSCALL_INSTRUCTION {
        return Err(io::Error::other("the shell did not stop in a system call"));
    }
    let [set_tsc, sigsegv] = TRAP_TSC_READS;
    let [no_new_privs, enable] = SET_NO_NEW_PRIVILEGES;
    let mut calls = vec![
        (syscalls::PERSONALITY, [ADDR_NO_RANDOMIZE, 0, 0, 0, 0, 0]),
        (syscalls::PRCTL, [set_tsc, sigsegv, 0, 0, 0, 0]),
        (syscalls::PRCTL, [no_new_privs, enable, 0, 0, 0, 0]),
    ];
    let mut address = (saved.stack_pointer() - SCRATCH_OFFSET) & !15;
    for filter in filters {
        filter.write(memory, address)?;
        calls.push((
            syscalls::SECCOMP,
            [SECCOMP_SET_MODE_FILTER, 0, address, 0, 0, 0],
        ));
        address += filter.size() as u64;
    }
    for (syscall, arguments) in calls {
        let InjectionOutcome::Result(result) =
            inject_syscall(root, saved, saved.syscall_address(), (syscall, arguments))?.0
        else {
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        // Docker refuses this personality, and some virtual machines have no accessible counter. Time is virtual without them.
        let is_optional = syscall == syscalls::PERSONALITY
            || (syscall, arguments[0]) == (syscalls::PRCTL, set_tsc);
        if result < 0 && !is_optional {
            let code = i32::try_from(-result).unwrap_or(Errno::EINVAL as i32);
            return Err(io::Error::from_raw_os_error(code));
        }
    }
    ptrace::setregs(root, saved.0)?;
    Ok(())
}

/// The outcome of an injected syscall.
pub(super) enum InjectionOutcome {
    Result(i64),
    /// The thread exited, with this status.
    Exited(i32),
}

/// Makes a stopped thread execute one syscall with the `syscall` instruction at `address`. Its registers are left as
/// they are after the syscall. Also returns the last signal that arrived meanwhile, or 0.
pub(super) fn inject_syscall(
    thread: Pid,
    saved: Registers,
    address: u64,
    (syscall, arguments): (u32, [u64; 6]),
) -> io::Result<(InjectionOutcome, i32)> {
    let mut registers = saved;
    registers.inject(address, syscall, arguments);
    ptrace::setregs(thread, registers.0)?;
    let mut signal = 0;
    // Once for syscall entry, and once for syscall exit.
    for _ in 0..2 {
        if let Some(status) = run_to_syscall_stop(thread, &mut signal)? {
            return Ok((InjectionOutcome::Exited(status), signal));
        }
    }
    let result = Registers(ptrace::getregs(thread)?).result();
    Ok((InjectionOutcome::Result(result), signal))
}

/// Resumes a stopped thread until it enters or exits a syscall. Returns its status if it exited instead.
pub(super) fn run_to_syscall_stop(thread: Pid, signal: &mut i32) -> io::Result<Option<i32>> {
    loop {
        resume(thread.as_raw(), Resume::ToSyscall, 0)?;
        match wait_for_stop(thread)? {
            Stop::Syscall => return Ok(None),
            Stop::Exited(status) => return Ok(Some(status)),
            Stop::Signal(other) => *signal = other,
            _ => {}
        }
    }
}
