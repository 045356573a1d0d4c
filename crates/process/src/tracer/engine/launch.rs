//! Puts a program under the tracer before it runs.
//!
//! A shell is started in place of the program. It stops itself, and later executes the program. While it is stopped it
//! is seized, and syscalls are injected through the instruction in which it stopped: they disable address
//! randomisation, make reads of the time stamp counter trap, disallow new privileges (which the kernel requires), and
//! install the seccomp filter. Child processes inherit these settings, and `exec` keeps all that the
//! tracer does not repeat there. With a shell, users of this library need no code of their own in the child process.

use std::{ffi::OsStr, io, path::Path, process::Command};

use nix::{
    libc,
    sys::{
        personality::{self, Persona},
        ptrace::{self, Options},
    },
    unistd::Pid,
};
use rustix::process::{Pid as ProcessId, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use sibcheck_ptrace::{Resume, resume};

use super::{
    Filter,
    inject::{InjectionOutcome, inject_syscall},
    log::LOG_VARIABLE,
    memory::Memory,
    processor::{Registers, SYSCALL_INSTRUCTION, Syscall, TRAP_COUNTER},
    scheduling,
    stops::{Stop, wait_for_stop},
    wakeups::ORACLE_VARIABLE,
};

/// The shell stops itself; once resumed, it executes the program.
const STOP_THEN_EXEC: &str = r#"kill -STOP "$$"; exec "$@""#;

const SHELL: &str = "/bin/sh";

/// The `personality` flag that disables address randomisation.
const ADDR_NO_RANDOMIZE: u64 = 0x0004_0000;
/// `PR_SET_NO_NEW_PRIVS`.
const SET_NO_NEW_PRIVILEGES: [u64; 2] = [38, 1];

/// The distance below the stack pointer at which data is written: far below the part that the shell uses.
const SCRATCH_OFFSET: u64 = 16 << 10;

/// Builds the command that starts the shell in place of a program.
pub(crate) fn command(program: &Path) -> Command {
    let mut command = Command::new(SHELL);
    let arguments = ["-c", STOP_THEN_EXEC, "sh"].map(OsStr::new);
    command.args(arguments).arg(program);
    // A further variable could change the run that is being examined.
    command.env_remove(LOG_VARIABLE).env_remove(ORACLE_VARIABLE);
    command
}

/// Whether this machine refuses to fix the memory addresses of traced programs, as Docker's seccomp profile does.
pub fn addresses_stay_random() -> bool {
    // The setting belongs to the calling thread, and is restored at once.
    personality::set(Persona::ADDR_NO_RANDOMIZE)
        .and_then(personality::set)
        .is_err()
}

/// Seizes the shell once it has stopped, installs the filter, and resumes it. Returns its CPU, if it was pinned to one.
pub(super) fn seize(root: Pid, filter: &Filter) -> io::Result<Option<usize>> {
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
    prepare(root, filter)?;
    resume(root.as_raw(), Resume::Run, 0)?;
    Ok(cpu)
}

/// Injects the syscalls.
fn prepare(root: Pid, filter: &Filter) -> io::Result<()> {
    let registers = Registers::of(root.as_raw())?;
    let memory = Memory(root);
    let instruction = registers.syscall_address();
    if memory.read(instruction)? != SYSCALL_INSTRUCTION {
        return Err(io::Error::other("the shell did not stop in a system call"));
    }
    let inject = |syscall| match inject_syscall(root.as_raw(), instruction, syscall, &mut 0)? {
        InjectionOutcome::Result(result) => io::Result::Ok(result),
        InjectionOutcome::Exited(_) => Err(io::ErrorKind::UnexpectedEof.into()),
    };
    // Docker refuses this personality, and some virtual machines have no accessible counter. Time is virtual without them.
    inject(Syscall::new(libc::SYS_personality, [ADDR_NO_RANDOMIZE]))?;
    inject(Syscall::new(libc::SYS_prctl, TRAP_COUNTER))?;
    let install = filter.write(memory, (registers.stack_pointer() - SCRATCH_OFFSET) & !15)?;
    for required in [
        Syscall::new(libc::SYS_prctl, SET_NO_NEW_PRIVILEGES),
        install,
    ] {
        let result = inject(required)?;
        if result < 0 {
            return Err(io::Error::from_raw_os_error(
                i32::try_from(-result).unwrap_or(libc::EINVAL),
            ));
        }
    }
    Ok(())
}
