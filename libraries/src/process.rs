//! The process of a host, and the exchange of lines with it.

use std::{
    ffi::OsString,
    io::{self, Read, Write},
    os::unix::process::CommandExt,
    path::Path,
    process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::ioctl_fionbio,
    process::{Pid, Signal, kill_process_group},
};
use sibcheck_base::{interrupt::Interrupt, stopwatch::Stopwatch};

use crate::{
    adapter::{Adapter, Language, Watchdog},
    compiled::{Crash, LibraryError},
    output::panic_in,
};

/// How long a process gets to print its traceback.
const GRACE: Duration = Duration::from_millis(300);

/// How often a wait looks for an interrupt.
const POLL_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 20_000_000,
};

/// The most bytes of a response, of the end of stderr that is kept, and of what is shown of that.
const MAX_RESPONSE: usize = 64 << 20;
const MAX_STDERR: usize = 64 << 10;
const STDERR_EXCERPT_BYTES: usize = 4 << 10;

/// Why there is no response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Silence {
    Timeout,
    Exit,
}

/// A running host. Its pipes do not block.
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
    /// Keeps the thread alive that started the child.
    _parent: mpsc::Receiver<io::Result<Child>>,
    requests: ChildStdin,
    responses: ChildStdout,
    stderr: Option<ChildStderr>,
    pub(crate) stderr_tail: Vec<u8>,
    pub(crate) started: Stopwatch,
    pub(crate) has_thrown: bool,
    interrupt: Interrupt,
    watchdog: &'static dyn Watchdog,
    /// Whether it was reaped, so that its id may be another's.
    has_ended: bool,
}

impl Process {
    pub(crate) fn spawn(adapter: &Adapter, program: &[OsString]) -> io::Result<Self> {
        // Responses move to descriptor 3, out of the way of whatever a library prints.
        let shell = ["/bin/sh", "-c", "exec \"$@\" 3>&1 >/dev/null", "sh"].map(OsString::from);
        let words = [&adapter.guard[..], &shell, program].concat();
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        if Language::of(&adapter.path) == Some(Language::Python) {
            command.env("PYTHONHASHSEED", adapter.hash_seed());
            command.envs(std::env::var_os("SIBCHECK_PYTHONPATH").map(|path| ("PYTHONPATH", path)));
        }
        command
            .envs(&adapter.env)
            .envs(adapter.watchdog.mark())
            .current_dir(Path::new(".").join(&adapter.folder))
            .process_group(0);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        // A guarded process dies with the thread that started it, and a worker's thread ends with each batch.
        let (sender, parent) = mpsc::sync_channel(0);
        thread::Builder::new().spawn(move || {
            let _ = sender.send(command.spawn());
            // Nobody receives this, so it blocks until the receiver is dropped.
            let _ = sender.send(Err(io::ErrorKind::Other.into()));
        })?;
        let mut child = parent.recv().map_err(io::Error::other)??;
        adapter.watchdog.watch(child.id(), true);
        let pipes = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .zip(child.stderr.take());
        let ((requests, responses), stderr) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        ioctl_fionbio(&requests, true)
            .and(ioctl_fionbio(&responses, true))
            .and(ioctl_fionbio(&stderr, true))?;
        Ok(Self {
            child,
            _parent: parent,
            requests,
            responses,
            stderr: Some(stderr),
            stderr_tail: Vec::new(),
            started: Stopwatch::start(),
            has_thrown: false,
            interrupt: adapter.interrupt.clone(),
            watchdog: adapter.watchdog,
            has_ended: false,
        })
    }

    /// Sends a request, which may be empty, and waits for a line.
    pub(crate) fn exchange(
        &mut self,
        mut request: &[u8],
        timeout: Duration,
    ) -> Result<Result<Vec<u8>, Silence>, LibraryError> {
        let (watch, mut response, mut chunk) = (Stopwatch::start(), Vec::new(), [0; 16_000]);
        while !self.interrupt.is_raised() {
            request = &request[self.requests.write(request).unwrap_or(0)..];
            // The pipes are read once more after the deadline, in case this process was the one that was held up.
            let is_late = watch.elapsed() > timeout;
            let mut pipes = vec![PollFd::new(&self.responses, PollFlags::IN)];
            pipes.extend(
                self.stderr
                    .iter()
                    .map(|stderr| PollFd::new(stderr, PollFlags::IN)),
            );
            pipes
                .extend((!request.is_empty()).then(|| PollFd::new(&self.requests, PollFlags::OUT)));
            // An interrupted wait is only a shorter one.
            let _ = poll(&mut pipes, Some(&POLL_INTERVAL));
            let received = self.responses.read(&mut chunk).ok();
            response.extend(&chunk[..received.unwrap_or(0)]);
            self.read_stderr();
            match received {
                Some(0) => return Ok(Err(Silence::Exit)),
                _ if response.ends_with(b"\n") => return Ok(Ok(response)),
                _ if response.len() > MAX_RESPONSE => {
                    return Err(LibraryError::Adapter(format!(
                        "the results of one script exceed {MAX_RESPONSE} bytes; let read return less"
                    )));
                }
                None if is_late => return Ok(Err(Silence::Timeout)),
                _ => {}
            }
        }
        Err(LibraryError::Interrupted)
    }

    fn read_stderr(&mut self) {
        let read = self
            .stderr
            .as_mut()
            .map(|stderr| stderr.take(1 << 16).read_to_end(&mut self.stderr_tail));
        if matches!(read, Some(Ok(0))) {
            self.stderr = None;
        }
        self.stderr_tail
            .drain(..self.stderr_tail.len().saturating_sub(MAX_STDERR));
    }

    pub(crate) fn stderr(&self) -> String {
        let start = self.stderr_tail.len().saturating_sub(STDERR_EXCERPT_BYTES);
        let log = String::from_utf8_lossy(&self.stderr_tail[start..]);
        sibcheck_base::secrets::masked(log.trim())
    }

    fn signal(&self, signal: Signal) {
        // It may have exited already.
        let _ = kill_process_group(Pid::from_child(&self.child), signal);
    }

    /// Ends a process that does not respond. Returns how it ended, and its last output.
    pub(crate) fn terminate(mut self, silence: Silence, timeout: Duration) -> Crash {
        let (kind, message) = if silence == Silence::Timeout {
            self.signal(Signal::INT);
            let _ = self.exchange(&[], GRACE);
            ("hang", format!("a call did not return within {timeout:?}"))
        } else {
            self.has_ended = true;
            self.signal(Signal::KILL);
            (
                "crash",
                self.child.wait().map_or_else(
                    |error| error.to_string(),
                    |status| format!("the process ended with {status}"),
                ),
            )
        };
        let panic = panic_in(&String::from_utf8_lossy(&self.stderr_tail));
        Crash {
            call: 0,
            kind,
            message: panic.map_or(message, |(text, _)| text),
            traceback: self.stderr(),
            origin: None,
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.watchdog.watch(self.child.id(), false);
        if !self.has_ended {
            self.signal(Signal::KILL);
            let _ = self.child.wait();
        }
    }
}
