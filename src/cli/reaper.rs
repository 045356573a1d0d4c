//! Reaps orphans where sibcheck is process 1, as in a container.
//!
//! A wait for any child would take the events that tracers wait for. So the command runs in a child process.

use std::{env, ffi::OsString, io, os::unix::process::CommandExt, process::Command};

use rustix::process::{Pid, Signal, WaitOptions, kill_process, wait};
use signal_hook::{
    consts::{SIGCHLD, SIGHUP, SIGINT, SIGTERM},
    iterator::{SignalsInfo, exfiltrator::WithRawSiginfo},
};

/// The `si_code` of a signal that the kernel sends, as a terminal's Ctrl-C. It goes to the whole process group.
const SI_KERNEL: i32 = 0x80;

/// As process 1, runs this command line in a child, and exits with it. Returns otherwise, and if no child can be started.
pub(super) fn run_as_init(words: &[OsString]) {
    if std::process::id() == 1
        && let Ok(code) = supervise(words)
    {
        std::process::exit(code);
    }
}

/// Passes signals on, and reaps processes until the child exits. Returns its exit code as a shell does.
fn supervise(words: &[OsString]) -> io::Result<i32> {
    let mut command = Command::new(env::current_exe()?);
    if let Some((first, arguments)) = words.split_first() {
        command.arg0(first).args(arguments);
    }
    let mut signals = SignalsInfo::<WithRawSiginfo>::new([SIGCHLD, SIGHUP, SIGINT, SIGTERM])?;
    let child = Pid::from_child(&command.spawn()?);
    loop {
        for info in signals.wait() {
            let has_reached_child = info.si_signo == SIGINT && info.si_code == SI_KERNEL;
            if let Some(signal) = Signal::from_named_raw(info.si_signo)
                && signal != Signal::CHILD
                && !has_reached_child
            {
                // It may have exited already.
                let _ = kill_process(child, signal);
            }
        }
        while let Ok(Some((process, status))) = wait(WaitOptions::NOHANG) {
            if process == child {
                return Ok(status
                    .exit_status()
                    .unwrap_or(128 + status.terminating_signal().unwrap_or(0)));
            }
        }
    }
}
