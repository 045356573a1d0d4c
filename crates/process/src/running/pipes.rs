//! Writes to a program's stdin and reads its stdout, without ever blocking.

use std::{
    fs::File,
    io::{self, Read, Write},
    os::fd::AsRawFd as _,
    process::ChildStdin,
    time::Duration,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::{ioctl_fionread, retry_on_intr},
};

use super::{ExternalError, MAX_SLEEP, MAX_TRACED_SLEEP, Process, StdoutLine};

/// The number of chunks read before the deadline and the input are checked again.
const MAX_CHUNKS_PER_READ: usize = 16;
/// The maximum timeout of one `poll`, so that an interrupt, or an exit that cannot wake us, is noticed.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A pipe that held fewer bytes and lines than this was not full, so reading it has woken nobody.
const FEW_BYTES: usize = 2_048;
const FEW_LINES: usize = 16;

/// A line that has not been written completely.
pub(super) struct PendingLine {
    bytes: Vec<u8>,
    written: usize,
}

/// Closes a pipe, and waits until its reader can see the end. A child that another thread is starting holds a copy of it until
/// it executes its program. Meanwhile the reader would look idle, as if it ignored the end of its input.
fn close_completely(stdin: ChildStdin) {
    const TIMEOUT: Timespec = Timespec {
        tv_sec: 2,
        tv_nsec: 0,
    };
    let reader = File::open(format!("/proc/self/fd/{}", stdin.as_raw_fd()));
    drop(stdin);
    if let Ok(reader) = reader {
        // Only a hang-up ends this wait.
        let _ = retry_on_intr(|| {
            poll(
                &mut [PollFd::new(&reader, PollFlags::empty())],
                Some(&TIMEOUT),
            )
        });
    }
}

impl Process {
    /// Writes a line without waiting, for runs in real time. If the pipe is full, later calls write the rest.
    ///
    /// # Errors
    ///
    /// As [`Process::deliver`].
    pub fn send(&mut self, line: &str, out: &mut Vec<StdoutLine>) -> Result<(), ExternalError> {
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
                    self.unsent.push_back(PendingLine { bytes, written });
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
    pub fn collect(&mut self, out: &mut Vec<StdoutLine>) -> Result<(), ExternalError> {
        self.check_alive()?;
        if !self.exchange(out)? && self.poll_exited() {
            return Err(self.on_exit(out));
        }
        Ok(())
    }

    /// Closes the program's stdin, which asks it to exit. [`Process::stop`] waits for that.
    pub fn close_input(&mut self) {
        // Unsent input is dropped: waiting for it would keep stdin open for ever.
        self.unsent.clear();
        if let Some(stdin) = self.stdin.take()
            && self.is_traced()
        {
            close_completely(stdin);
        }
        self.on_input();
    }

    /// Writes unsent input and reads available output, both without waiting. Reading makes room in a full
    /// pipe, which may wake the program, so it invalidates earlier checks for idleness. Returns whether there was output.
    pub(super) fn exchange(&mut self, out: &mut Vec<StdoutLine>) -> Result<bool, ExternalError> {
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
                    return Err(self.on_pipe_closed("stdin", out));
                }
                Err(error) => return Err(self.system_error("write to stdin", error)),
            }
        }
        let read = self.read(out)?;
        if read && let Some(detector) = &mut self.detector {
            detector.invalidate();
        }
        if self.stdout_closed {
            return Err(self.on_pipe_closed("stdout", out));
        }
        Ok(read)
    }

    /// The same for a program that is idle, mostly with one syscall. Returns whether that may have woken it.
    pub(super) fn exchange_with_idle(
        &mut self,
        out: &mut Vec<StdoutLine>,
    ) -> Result<bool, ExternalError> {
        if !self.unsent.is_empty() {
            let unsent = self.unsent_bytes();
            return Ok(self.exchange(out)? || self.unsent_bytes() < unsent);
        }
        let count = match self.stdout.read(&mut self.chunk) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
            Ok(0) | Err(_) => return self.exchange(out),
            Ok(count) => count,
        };
        let lines = out.len();
        let pushed = self.lines.push(&self.chunk[..count], out);
        pushed.map_err(|storm| self.storm_error(storm))?;
        let may_have_woken = count >= FEW_BYTES || out.len() - lines >= FEW_LINES;
        if may_have_woken {
            self.on_input();
        }
        Ok(may_have_woken)
    }

    /// Notes that a change of its pipes may wake the program.
    pub(super) fn on_input(&mut self) {
        if let Some(tracer) = &mut self.tracer {
            tracer.on_input();
        }
    }

    fn unsent_bytes(&self) -> usize {
        self.unsent
            .iter()
            .map(|line| line.bytes.len() - line.written)
            .sum()
    }

    /// Writes as much as there is room for.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.on_input();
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
    pub(super) fn read(&mut self, out: &mut Vec<StdoutLine>) -> Result<bool, ExternalError> {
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
                    self.on_input();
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
    pub(super) fn drain_stdout(&mut self, out: &mut Vec<StdoutLine>) {
        // Too much output or a broken pipe does not matter for a dead program.
        while let Ok(true) = self.read(out) {}
        self.lines.finish(out);
    }

    /// Whether the program has not read all of its input yet. False if unknown.
    pub fn leaves_input_unread(&self) -> bool {
        !self.reaped && self.has_unread_input().unwrap_or(false)
    }

    pub(super) fn has_unread_input(&self) -> io::Result<bool> {
        Ok(!self.unsent.is_empty()
            || match &self.stdin {
                Some(stdin) => ioctl_fionread(stdin)? > 0,
                None => false,
            })
    }

    /// Sleeps until output arrives, the process exits, stdin has room for unsent input, or the timeout expires.
    pub(super) fn sleep(&self, timeout: Duration) {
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
