//! Reads the state, scheduler statistics and parentage of threads from `/proc`.

use std::{
    fmt::Display,
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    time::Duration,
};

/// `stat` is about 350 bytes, at most 52 numbers and a name of 64 bytes.
const STAT_BYTES: usize = 1024;
/// `schedstat` is three numbers of at most 20 digits.
const SCHEDSTAT_BYTES: usize = 64;

/// `syscall` is `running` or at most nine numbers of at most 18 digits.
const SYSCALL_BYTES: usize = 256;

const ESRCH: i32 = 3;

/// The scheduling state of a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SchedulingState {
    /// In an interruptible sleep: it waits for something other than a disk.
    Sleeping,
    /// Stopped by SIGSTOP or a tracer.
    Stopped,
    /// Exited, and its process has not been reaped yet.
    Zombie,
    /// In an uninterruptible sleep: it waits for a disk, or for a `vfork` child that uses its memory.
    Uninterruptible,
    /// Running, or ready to run.
    Runnable,
}

impl SchedulingState {
    /// Parses a `stat` line: `pid (name) S …`. The name may hold anything, also `)`.
    fn parse(stat: &[u8]) -> Option<Self> {
        /// Position of the number of threads after the name: field 20 of `proc_pid_stat(5)`.
        const NUM_THREADS_FIELD: usize = 17;
        let name_end = memchr::memrchr(b')', stat)?;
        let rest = stat.get(name_end + 2..)?;
        Some(match rest.first()? {
            // `I` and `P` are idle kernel threads.
            b'S' | b'I' | b'P' => Self::Sleeping,
            b'T' | b't' => Self::Stopped,
            b'D' => Self::Uninterruptible,
            // The main thread of a process may exit before the others: it then stays a zombie, and a later `exec` by
            // another thread takes over its tid.
            b'Z' => match rest.split(|byte| *byte == b' ').nth(NUM_THREADS_FIELD)? {
                b"0" | b"1" => Self::Zombie,
                _ => Self::Sleeping,
            },
            _ => Self::Runnable,
        })
    }
}

/// Whether a thread is blocked, that is off the CPU until something wakes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Blocking {
    /// Blocked, or exited.
    Blocked,
    /// Running, or waiting for a CPU.
    Runnable,
    /// Not visible: it belongs to another user, or protects its memory.
    Hidden,
}

impl Blocking {
    /// Reads a thread's `syscall` file, if that could be opened.
    pub(super) fn read(syscall: Option<&File>) -> Self {
        let mut buffer = [0; SYSCALL_BYTES];
        match syscall.map(|file| file.read_at(&mut buffer, 0)) {
            // The content is `running`, or the syscall in which it is blocked, or `-1 …` when it is blocked outside of
            // a syscall.
            Some(Ok(length)) if length > 0 => {
                if buffer[0] == b'r' {
                    Self::Runnable
                } else {
                    Self::Blocked
                }
            }
            Some(Err(error)) if error.raw_os_error() == Some(ESRCH) => Self::Blocked,
            Some(Ok(_) | Err(_)) | None => Self::Hidden,
        }
    }
}

/// A thread's CPU time, run delay (time waiting for a CPU) and number of timeslices. They are compared as a whole: the
/// first changes when the thread leaves the CPU, and the third when it is scheduled again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SchedStat {
    text: [u8; SCHEDSTAT_BYTES],
}

impl SchedStat {
    /// Returns the total time spent waiting for a CPU.
    pub(super) fn run_delay(&self) -> Duration {
        self.nanos(1)
    }

    /// Returns the total time spent on a CPU.
    pub(super) fn cpu_time(&self) -> Duration {
        self.nanos(0)
    }

    fn nanos(&self, position: usize) -> Duration {
        let text = str::from_utf8(&self.text).unwrap_or_default();
        let nanos = text.split_whitespace().nth(position);
        Duration::from_nanos(nanos.and_then(|nanos| nanos.parse().ok()).unwrap_or(0))
    }
}

/// A thread with its `/proc` files kept open. They stay bound to this thread: once it is gone, reading them fails, even
/// when another thread reuses its tid.
#[derive(Debug)]
pub(super) struct Thread {
    pub(super) tid: u32,
    pub(super) process: u32,
    stat: File,
    schedstat: File,
    syscall: Option<File>,
}

impl Thread {
    /// Opens the files of a thread; `None` if it has already exited.
    pub(super) fn open(process: u32, tid: u32) -> io::Result<Option<Self>> {
        let open = |file| none_if_gone(File::open(format!("/proc/{process}/task/{tid}/{file}")));
        let (Some(stat), Some(schedstat)) = (open("stat")?, open("schedstat")?) else {
            return Ok(None);
        };
        let syscall = match open("syscall") {
            Ok(syscall) => syscall,
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => None,
            Err(error) => return Err(error),
        };
        Ok(Some(Self {
            tid,
            process,
            stat,
            schedstat,
            syscall,
        }))
    }

    /// Hides its `syscall` file, as if it belonged to another user.
    #[cfg(test)]
    pub(super) fn hide_syscall(&mut self) {
        self.syscall = None;
    }

    /// Reads the thread's state; `None` if it is gone.
    pub(super) fn state(&self) -> io::Result<Option<SchedulingState>> {
        let mut buffer = [0; STAT_BYTES];
        let Some(length) = none_if_gone(self.stat.read_at(&mut buffer, 0))? else {
            return Ok(None);
        };
        match SchedulingState::parse(&buffer[..length]) {
            Some(state) => Ok(Some(state)),
            None => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "malformed `stat` in /proc",
            )),
        }
    }

    /// Reads whether the thread is blocked. The state `S` does not prove that: the kernel sets it before it rechecks
    /// the wait condition, and `wait4` keeps it set while it reaps children, even with `WNOHANG`.
    pub(super) fn blocking(&self) -> Blocking {
        Blocking::read(self.syscall.as_ref())
    }

    /// Returns the number and arguments of the syscall in which the thread is blocked. `None` if it is not blocked in
    /// one, or this is not visible.
    pub(super) fn blocking_syscall(&self) -> Option<(u32, [u64; 6])> {
        let mut buffer = [0; SYSCALL_BYTES];
        let length = self.syscall.as_ref()?.read_at(&mut buffer, 0).ok()?;
        Self::parse_syscall(&buffer[..length])
    }

    /// Reads whether the thread is runnable or sleeps, mostly with one syscall; `None` if it is gone. A thread in a
    /// ptrace-stop may pass for sleeping.
    pub(super) fn blocked_state(
        &self,
        awaits_event: impl Fn(u32, [u64; 1]) -> bool,
    ) -> io::Result<Option<SchedulingState>> {
        let mut buffer = [0; SYSCALL_BYTES];
        let file = self
            .syscall
            .as_ref()
            .ok_or(io::ErrorKind::PermissionDenied)?;
        let Some(length) = none_if_gone(file.read_at(&mut buffer, 0))? else {
            return Ok(None);
        };
        match Self::parse_syscall(&buffer[..length]) {
            None if buffer[0] == b'r' => Ok(Some(SchedulingState::Runnable)),
            Some((syscall, arguments)) if awaits_event(syscall, arguments) => {
                Ok(Some(SchedulingState::Sleeping))
            }
            _ => self.state(),
        }
    }

    fn parse_syscall<const N: usize>(text: &[u8]) -> Option<(u32, [u64; N])> {
        let mut fields = str::from_utf8(text).ok()?.split_ascii_whitespace();
        let syscall = fields.next()?.parse().ok()?;
        let mut arguments = [0; N];
        for argument in &mut arguments {
            *argument = u64::from_str_radix(fields.next()?.strip_prefix("0x")?, 16).ok()?;
        }
        Some((syscall, arguments))
    }

    /// Reads the thread's scheduler statistics; `None` if it is gone.
    pub(super) fn schedstat(&self) -> io::Result<Option<SchedStat>> {
        let mut text = [0; SCHEDSTAT_BYTES];
        Ok(none_if_gone(self.schedstat.read_at(&mut text, 0))?.map(|_| SchedStat { text }))
    }
}

fn none_if_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error)
            if error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(ESRCH) =>
        {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// The process, parent and process group of a thread, from its `status` file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TaskStatus {
    pub(super) process: u32,
    pub(super) parent: u32,
    /// 0 if the kernel does not report it.
    pub(super) group: u32,
    /// It has exited and has not been reaped yet.
    pub(super) zombie: bool,
}

impl TaskStatus {
    /// Looks up a thread or process. `None` if the id does not exist or is not visible.
    pub(super) fn of(tid: u32) -> Option<Self> {
        Self::parse(&read_status(tid).ok()?)
    }

    fn parse(status: &[u8]) -> Option<Self> {
        let field = |name: &[u8]| {
            let line = status
                .split(|byte| *byte == b'\n')
                .find_map(|line| line.strip_prefix(name))?;
            str::from_utf8(line).ok()?.split_whitespace().next()
        };
        let number = |name| field(name)?.parse().ok();
        Some(Self {
            process: number(b"Tgid:")?,
            parent: number(b"PPid:")?,
            group: number(b"NSpgid:").unwrap_or(0),
            zombie: field(b"State:") == Some("Z"),
        })
    }
}

/// Reads a thread's `status`. The file has no size, so `fs::read` would take it in seven small pieces.
fn read_status(tid: impl Display) -> io::Result<Vec<u8>> {
    let mut status = Vec::with_capacity(4 << 10);
    io::Read::read_to_end(&mut File::open(format!("/proc/{tid}/status"))?, &mut status)?;
    Ok(status)
}

/// Our id of the thread that another of its process knows as `inner`. They differ in a PID namespace.
#[allow(dead_code, reason = "some builds have no tracer")]
pub(super) fn sibling_thread(thread: i32, inner: i32) -> Option<i32> {
    let ending = format!("\t{inner}");
    let has_id = |sibling: &u32| {
        let status = read_status(sibling).unwrap_or_default();
        String::from_utf8_lossy(&status)
            .lines()
            .any(|line| line.starts_with("NSpid:") && line.ends_with(&ending))
    };
    numeric_entries(&format!("/proc/{thread}/task"))
        .ok()?
        .into_iter()
        .find(has_id)
        .map(u32::cast_signed)
}

/// Whether a program has a handler for a signal.
pub(super) fn has_signal_handler(process: impl Display, signal: i32) -> bool {
    let status = read_status(process).unwrap_or_default();
    let status = String::from_utf8_lossy(&status);
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let caught = caught.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    caught.is_some_and(|mask| mask >> (signal - 1) & 1 == 1)
}

/// Whether a process was started with this `NAME=value` in its environment.
pub(super) fn has_env_variable(process: u32, variable: &[u8]) -> bool {
    fs::read(format!("/proc/{process}/environ")).is_ok_and(|environ| {
        environ
            .split(|byte| *byte == 0)
            .any(|entry| entry == variable)
    })
}

/// Lists the numeric entries of a folder in `/proc`.
pub(super) fn numeric_entries(folder: &str) -> io::Result<Vec<u32>> {
    let Some(entries) = none_if_gone(fs::read_dir(folder))? else {
        return Ok(Vec::new());
    };
    let mut numeric_entries = Vec::new();
    for entry in entries {
        let Some(entry) = none_if_gone(entry)? else {
            break;
        };
        numeric_entries.extend(
            entry
                .file_name()
                .to_str()
                .and_then(|name| name.parse::<u32>().ok()),
        );
    }
    Ok(numeric_entries)
}

/// The id most recently assigned to a process or thread in our PID namespace.
///
/// It is the last field of `/proc/loadavg`. Every new thread gets the next free id, so while this one does not change,
/// there is no new thread: one short read replaces listing all directories.
#[derive(Debug)]
pub(super) struct LastPid {
    file: File,
}

impl LastPid {
    pub(super) fn open() -> Option<Self> {
        let file = File::open("/proc/loadavg").ok()?;
        Some(Self { file })
    }

    pub(super) fn read(&self) -> Option<u32> {
        let mut buffer = [0; 128];
        let length = self.file.read_at(&mut buffer, 0).ok()?;
        str::from_utf8(&buffer[..length])
            .ok()?
            .split_whitespace()
            .last()?
            .parse()
            .ok()
    }
}

/// Whether the kernel exposes thread states and scheduler statistics, checked with the calling thread.
pub(super) fn schedstat_is_available() -> bool {
    let schedstat = fs::read_to_string("/proc/thread-self/schedstat").ok();
    let counts = schedstat
        .as_deref()
        .and_then(|schedstat| schedstat.split_whitespace().nth(2));
    let state = fs::read("/proc/thread-self/stat").ok();
    // Kernels without `CONFIG_SCHED_INFO` print zeros.
    counts.is_some_and(|count| count != "0")
        && state
            .is_some_and(|stat| SchedulingState::parse(&stat) == Some(SchedulingState::Runnable))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stat(name: &str, state: char, threads: u32) -> String {
        format!("7 ({name}) {state} 1 7 7 0 -1 4194560 1 2 0 5 1 0 19 16 20 0 {threads} 0 4914 5 9")
    }

    #[test]
    fn state_is_parsed_after_any_name() {
        for name in ["sh", "a) R 1 (b", "x y", "", ")"] {
            for (letter, threads, expected) in [
                ('S', 1, SchedulingState::Sleeping),
                ('R', 1, SchedulingState::Runnable),
                ('D', 3, SchedulingState::Uninterruptible),
                ('T', 1, SchedulingState::Stopped),
                ('t', 1, SchedulingState::Stopped),
                ('Z', 1, SchedulingState::Zombie),
                ('Z', 2, SchedulingState::Sleeping),
                ('X', 1, SchedulingState::Runnable),
            ] {
                let line = stat(name, letter, threads);
                assert_eq!(
                    SchedulingState::parse(line.as_bytes()),
                    Some(expected),
                    "{line}"
                );
            }
        }
        assert_eq!(SchedulingState::parse(b""), None);
        assert_eq!(SchedulingState::parse(b"7 (sh)"), None);
    }

    #[test]
    fn task_status_is_parsed() {
        let status =
            b"Name:\tsh\nState:\tS (sleeping)\nTgid:\t12\nPid:\t13\nPPid:\t7\nNSpgid:\t12\t1\n";
        let expected = TaskStatus {
            process: 12,
            parent: 7,
            group: 12,
            zombie: false,
        };
        assert_eq!(TaskStatus::parse(status), Some(expected));
        assert_eq!(TaskStatus::parse(b"Name:\tsh\n"), None);
    }

    #[test]
    fn a_new_thread_gets_the_next_id() {
        if !schedstat_is_available() {
            crate::skip::skip("schedstat in /proc");
            return;
        }
        let last = LastPid::open().expect("open");
        let before = last.read().expect("a number");
        let spawned = std::thread::spawn(|| {
            let link = fs::read_link("/proc/thread-self").expect("a link");
            let tid = link
                .file_name()
                .and_then(|name| name.to_str()?.parse::<u32>().ok());
            tid.expect("a number")
        });
        let tid = spawned.join().expect("join");
        let after = last.read().expect("a number");
        assert!(
            after < before || (before < tid && tid <= after),
            "{before} < {tid} <= {after}"
        );
    }
}
