//! Notices the exit of a program, and ends one with all its descendants.

use std::{
    os::{fd::OwnedFd, unix::process::ExitStatusExt},
    process::ExitStatus,
    time::Duration,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    process::{Pid, Signal, WaitId, WaitIdOptions, WaitIdStatus, kill_process_group, waitid},
};

use super::{
    ExternalError, MAX_SLEEP, MAX_TRACED_SLEEP, MIN_SLEEP, Process, StdoutLine, Tracer, now,
};

/// How much virtual time a traced program may take to exit when its input is closed.
const VIRTUAL_EXIT_TIMEOUT: Duration = Duration::from_mins(1);
/// The maximum time from a closed pipe to the exit of the process that closed it.
const EXIT_TIMEOUT: Duration = Duration::from_millis(500);
/// The maximum time from SIGKILL to the exit. A process that takes longer hangs in a system call.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of rounds of killing descendants that were started meanwhile.
const MAX_KILL_ROUNDS: usize = 8;

/// How a program terminated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Termination {
    /// Its exit status, if known.
    pub status: Option<ExitStatus>,
    /// Whether it had to be killed.
    pub killed: bool,
}

impl Process {
    /// Kills the process group and the known descendants immediately (SIGKILL), and waits for the exit.
    pub fn kill(&mut self) -> Termination {
        let killed = !self.poll_exited();
        self.kill_all();
        Termination {
            status: self.status,
            killed,
        }
    }

    /// Shuts the program down gracefully: closes stdin, waits up to `grace` for its exit, then kills what is left of
    /// the group. Returns its remaining output, as far as the limits allow.
    pub fn stop(&mut self, grace: Duration, out: &mut Vec<StdoutLine>) -> Termination {
        if self.paused {
            // An error means that it has exited already.
            let _ = self.resume();
        }
        self.close_input();
        let deadline = now() + grace;
        // The run's time stands still meanwhile, so queued requests would be served in its future.
        self.set_instant_work(true);
        let exit_deadline = self.time().unwrap_or_default() + VIRTUAL_EXIT_TIMEOUT;
        while !self.poll_exited()
            && now() < deadline
            && !self.interrupt.is_raised()
            && !self.ignores_end_of_input()
        {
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
                    _ if !self.poll_exited() && idle => break,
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
        if !self.reaped && self.poll_exited() {
            self.drain_stdout(out);
        }
        self.kill()
    }

    /// Whether it keeps reading its closed input.
    pub(super) fn ignores_end_of_input(&mut self) -> bool {
        if self.stdin.is_some() {
            return false;
        }
        let processes: Vec<u32> = self.processes().collect();
        self.empty_reads.are_endless(processes.into_iter())
    }

    /// Whether the process has exited. It is not reaped here, so that its pid is not reused.
    pub(super) fn poll_exited(&mut self) -> bool {
        if self.tracer.is_some() && !self.reaped {
            // The exit is reported to the tracer like a ptrace-stop.
            if let Err(error) = self.handle_stops() {
                self.tracer_error = Some(error);
                return true;
            }
            let tracer = self.tracer.as_ref();
            return tracer.is_some_and(|tracer| tracer.status().is_some());
        }
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        self.reaped || is_exit(&waitid(WaitId::Pid(self.group), options))
    }

    fn await_exit(&mut self, timeout: Duration) -> bool {
        let deadline = now() + timeout;
        loop {
            if self.poll_exited() {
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

    /// Kills a traced server, and lets its launcher run until that exits.
    fn end_launcher(&mut self) {
        let deadline = now() + KILL_TIMEOUT;
        while self.has_launcher() && !self.poll_exited() && now() < deadline {
            if let Some(tracer) = &mut self.tracer {
                tracer.kill_program();
            }
            if !matches!(self.run_next_thread(), Ok(true)) {
                std::thread::sleep(MIN_SLEEP);
            }
        }
    }

    fn has_launcher(&self) -> bool {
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

    /// Handles a closed pipe, which most likely means that the process is exiting.
    pub(super) fn on_pipe_closed(
        &mut self,
        stream: &'static str,
        out: &mut Vec<StdoutLine>,
    ) -> ExternalError {
        let deadline = now() + EXIT_TIMEOUT;
        while !self.poll_exited() {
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
    pub(super) fn on_exit(&mut self, out: &mut Vec<StdoutLine>) -> ExternalError {
        self.drain_stdout(out);
        let tracer_error = self.tracer_error.take();
        self.kill_all();
        tracer_error.unwrap_or_else(|| self.died_error())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill_all();
    }
}

/// Whether the result of `waitid` means that the child has ended. macOS also reports a child that is only stopped.
fn is_exit(result: &Result<Option<WaitIdStatus>, Errno>) -> bool {
    match result {
        Ok(Some(status)) => status.exited() || status.killed() || status.dumped(),
        Ok(None) | Err(Errno::INTR) => false,
        Err(_) => true,
    }
}

#[cfg(any(target_os = "linux", target_os = "android"))]
pub(super) fn open_pidfd(process: Pid) -> Option<OwnedFd> {
    use rustix::process::{PidfdFlags, pidfd_open};
    pidfd_open(process, PidfdFlags::empty()).ok()
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
pub(super) fn open_pidfd(_process: Pid) -> Option<OwnedFd> {
    None
}

/// Kills the process of this thread, but never another one that has reused its pid.
#[cfg(any(target_os = "linux", target_os = "android"))]
fn kill_process(thread: &crate::threads::Thread) {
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
fn kill_process(_thread: &crate::threads::Thread) {}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_stopped_child_has_not_exited() {
        let mut child = Command::new("sleep").arg("60").spawn().unwrap();
        let pid = Pid::from_child(&child);
        let wait = |options| waitid(WaitId::Pid(pid), options | WaitIdOptions::NOWAIT);
        rustix::process::kill_process(pid, Signal::STOP).unwrap();
        let stopped = wait(WaitIdOptions::STOPPED);
        child.kill().unwrap();
        let killed = wait(WaitIdOptions::EXITED);
        child.wait().unwrap();
        assert!(matches!(stopped, Ok(Some(_))) && !is_exit(&stopped));
        assert!(is_exit(&killed));
    }
}
