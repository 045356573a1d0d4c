//! Reads from `/proc` the state, run counts and parentage of threads.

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

const NO_SUCH_PROCESS: i32 = 3;

/// What a thread is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// It waits for something other than a disk.
    Asleep,
    /// It is stopped by SIGSTOP or a tracer.
    Stopped,
    /// It has ended, and its process is a zombie that nobody has waited for.
    Dead,
    /// It is in an uninterruptible wait: for a disk, or for a `vfork` child that uses its memory.
    Stuck,
    /// It runs, or is about to.
    Busy,
}

impl State {
    /// Reads a `stat` line: `pid (name) S …`. The name may hold anything, also `)`.
    fn parse(stat: &[u8]) -> Option<Self> {
        /// Position of the number of threads after the name: field 20 of `proc_pid_stat(5)`.
        const THREADS: usize = 17;
        let name_end = memchr::memrchr(b')', stat)?;
        let rest = stat.get(name_end + 2..)?;
        Some(match rest.first()? {
            // `I` and `P` are idle kernel threads.
            b'S' | b'I' | b'P' => Self::Asleep,
            b'T' | b't' => Self::Stopped,
            b'D' => Self::Stuck,
            // The first thread of a process may end before the others: it then stays a zombie,
            // and a later `exec` by another thread revives its number.
            b'Z' => match rest.split(|byte| *byte == b' ').nth(THREADS)? {
                b"0" | b"1" => Self::Dead,
                _ => Self::Asleep,
            },
            _ => Self::Busy,
        })
    }
}

/// Whether a thread is off its processor until something wakes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// It is blocked, or has ended.
    Off,
    /// It runs or waits for a processor.
    On,
    /// Not visible: it belongs to another user, or protects its memory.
    Hidden,
}

/// A thread's time on a processor, time waiting for one, and number of times it got one. They are
/// compared as a whole: after the thread has left the processor the first differs, and after it has
/// come back the third.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Runs {
    text: [u8; SCHEDSTAT_BYTES],
}

impl Runs {
    /// The total time it has waited for a processor.
    pub(super) fn waited(&self) -> Duration {
        self.nanos(1)
    }

    /// The total time it has been on a processor.
    pub(super) fn computed(&self) -> Duration {
        self.nanos(0)
    }

    fn nanos(&self, position: usize) -> Duration {
        let text = str::from_utf8(&self.text).unwrap_or_default();
        let nanos = text.split_whitespace().nth(position);
        Duration::from_nanos(nanos.and_then(|nanos| nanos.parse().ok()).unwrap_or(0))
    }
}

/// A thread with its `/proc` files kept open. They stay bound to this thread: once it is gone,
/// reading them fails, even when another thread gets its number.
#[derive(Debug)]
pub(super) struct Thread {
    pub(super) number: u32,
    pub(super) process: u32,
    stat: File,
    schedstat: File,
    syscall: Option<File>,
}

impl Thread {
    /// Opens the files of a thread; `None` when it has already ended.
    pub(super) fn open(process: u32, number: u32) -> io::Result<Option<Self>> {
        let open = |file| gone_is_none(File::open(format!("/proc/{process}/task/{number}/{file}")));
        let (Some(stat), Some(schedstat)) = (open("stat")?, open("schedstat")?) else {
            return Ok(None);
        };
        let syscall = match open("syscall") {
            Ok(syscall) => syscall,
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => None,
            Err(error) => return Err(error),
        };
        Ok(Some(Self {
            number,
            process,
            stat,
            schedstat,
            syscall,
        }))
    }

    /// Hides its `syscall` file, as if it belonged to another user.
    #[cfg(test)]
    pub(super) fn hide(&mut self) {
        self.syscall = None;
    }

    /// `None` when it has ended.
    pub(super) fn state(&self) -> io::Result<Option<State>> {
        let mut buffer = [0; STAT_BYTES];
        let Some(length) = gone_is_none(self.stat.read_at(&mut buffer, 0))? else {
            return Ok(None);
        };
        match State::parse(&buffer[..length]) {
            Some(state) => Ok(Some(state)),
            None => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "malformed `stat` in /proc",
            )),
        }
    }

    /// Whether it is blocked. The state `S` does not prove that: the kernel sets it before checking
    /// once more whether there is a reason to sleep, and `wait4` keeps it set while it collects
    /// children, even when told not to wait.
    pub(super) fn place(&self) -> Place {
        let mut buffer = [0; SYSCALL_BYTES];
        match self
            .syscall
            .as_ref()
            .map(|file| file.read_at(&mut buffer, 0))
        {
            // The content is `running`, or the call in which it is blocked, or `-1 …` when it is
            // blocked outside of a call.
            Some(Ok(length)) if length > 0 => {
                if buffer[0] == b'r' {
                    Place::On
                } else {
                    Place::Off
                }
            }
            Some(Err(error)) if error.raw_os_error() == Some(NO_SUCH_PROCESS) => Place::Off,
            Some(Ok(_) | Err(_)) | None => Place::Hidden,
        }
    }

    /// The system call in which it is blocked, by number, with its arguments. `None` if it is not blocked in
    /// one, or this is not visible.
    pub(super) fn call(&self) -> Option<(u32, [u64; 6])> {
        let mut buffer = [0; SYSCALL_BYTES];
        let length = self.syscall.as_ref()?.read_at(&mut buffer, 0).ok()?;
        let mut words = str::from_utf8(&buffer[..length]).ok()?.split_whitespace();
        let call = words.next()?.parse().ok()?;
        let mut arguments = [0; 6];
        for argument in &mut arguments {
            *argument = u64::from_str_radix(words.next()?.strip_prefix("0x")?, 16).ok()?;
        }
        Some((call, arguments))
    }

    /// `None` when it has ended.
    pub(super) fn runs(&self) -> io::Result<Option<Runs>> {
        let mut text = [0; SCHEDSTAT_BYTES];
        Ok(gone_is_none(self.schedstat.read_at(&mut text, 0))?.map(|_| Runs { text }))
    }
}

fn gone_is_none<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error)
            if error.kind() == io::ErrorKind::NotFound
                || error.raw_os_error() == Some(NO_SUCH_PROCESS) =>
        {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// The process, parent and group of a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Kinship {
    pub(super) process: u32,
    pub(super) parent: u32,
    /// 0 when the kernel does not say.
    pub(super) group: u32,
    /// It has ended, and nobody has waited for it yet.
    pub(super) zombie: bool,
}

impl Kinship {
    /// Looks up a thread or process. `None` when the number does not exist or is not visible.
    pub(super) fn of(number: u32) -> Option<Self> {
        Self::parse(&fs::read(format!("/proc/{number}/status")).ok()?)
    }

    fn parse(status: &[u8]) -> Option<Self> {
        let word = |name: &[u8]| {
            let line = status
                .split(|byte| *byte == b'\n')
                .find_map(|line| line.strip_prefix(name))?;
            str::from_utf8(line).ok()?.split_whitespace().next()
        };
        let number = |name| word(name)?.parse().ok();
        Some(Self {
            process: number(b"Tgid:")?,
            parent: number(b"PPid:")?,
            group: number(b"NSpgid:").unwrap_or(0),
            zombie: word(b"State:") == Some("Z"),
        })
    }
}

/// Whether a program has a handler for a signal.
pub(super) fn is_caught(process: impl Display, signal: i32) -> bool {
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let caught = caught.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    caught.is_some_and(|mask| mask >> (signal - 1) & 1 == 1)
}

/// Whether a process was started with this `NAME=value` in its environment.
pub(super) fn has_variable(process: u32, variable: &[u8]) -> bool {
    fs::read(format!("/proc/{process}/environ")).is_ok_and(|environ| {
        environ
            .split(|byte| *byte == 0)
            .any(|entry| entry == variable)
    })
}

/// The numbers among the entries of a folder in `/proc`.
pub(super) fn numbers(folder: &str) -> io::Result<Vec<u32>> {
    let Some(entries) = gone_is_none(fs::read_dir(folder))? else {
        return Ok(Vec::new());
    };
    let mut numbers = Vec::new();
    for entry in entries {
        let Some(entry) = gone_is_none(entry)? else {
            break;
        };
        numbers.extend(
            entry
                .file_name()
                .to_str()
                .and_then(|name| name.parse::<u32>().ok()),
        );
    }
    Ok(numbers)
}

/// The number that was last given to a process or thread in our process namespace.
///
/// It is the last word of `/proc/loadavg`. Every new thread takes the next free number, so while
/// this one does not change, there is no new thread: one short read replaces listing all
/// directories.
#[derive(Debug)]
pub(super) struct LastNumber {
    file: File,
}

impl LastNumber {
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

/// Whether the kernel shows thread states and run counts, checked once with our own thread.
pub(super) fn are_shown() -> bool {
    let runs = fs::read_to_string("/proc/thread-self/schedstat").ok();
    let counts = runs
        .as_deref()
        .and_then(|runs| runs.split_whitespace().nth(2));
    let state = fs::read("/proc/thread-self/stat").ok();
    // Kernels without `CONFIG_SCHED_INFO` print zeros.
    counts.is_some_and(|count| count != "0")
        && state.is_some_and(|stat| State::parse(&stat) == Some(State::Busy))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stat(name: &str, state: char, threads: u32) -> String {
        format!("7 ({name}) {state} 1 7 7 0 -1 4194560 1 2 0 5 1 0 19 16 20 0 {threads} 0 4914 5 9")
    }

    #[test]
    fn states_are_read_behind_any_name() {
        for name in ["sh", "a) R 1 (b", "x y", "", ")"] {
            for (letter, threads, expected) in [
                ('S', 1, State::Asleep),
                ('R', 1, State::Busy),
                ('D', 3, State::Stuck),
                ('T', 1, State::Stopped),
                ('t', 1, State::Stopped),
                ('Z', 1, State::Dead),
                ('Z', 2, State::Asleep),
                ('X', 1, State::Busy),
            ] {
                let line = stat(name, letter, threads);
                assert_eq!(State::parse(line.as_bytes()), Some(expected), "{line}");
            }
        }
        assert_eq!(State::parse(b""), None);
        assert_eq!(State::parse(b"7 (sh)"), None);
    }

    #[test]
    fn kinship_is_read_from_status() {
        let status =
            b"Name:\tsh\nState:\tS (sleeping)\nTgid:\t12\nPid:\t13\nPPid:\t7\nNSpgid:\t12\t1\n";
        let expected = Kinship {
            process: 12,
            parent: 7,
            group: 12,
            zombie: false,
        };
        assert_eq!(Kinship::parse(status), Some(expected));
        assert_eq!(Kinship::parse(b"Name:\tsh\n"), None);
    }

    #[test]
    fn a_new_thread_takes_the_next_number() {
        if !are_shown() {
            eprintln!("skipped: no /proc here");
            return;
        }
        let last = LastNumber::open().expect("open");
        let before = last.read().expect("a number");
        let of_thread = std::thread::spawn(|| {
            let link = fs::read_link("/proc/thread-self").expect("a link");
            let number = link
                .file_name()
                .and_then(|name| name.to_str()?.parse::<u32>().ok());
            number.expect("a number")
        });
        let number = of_thread.join().expect("join");
        let after = last.read().expect("a number");
        assert!(
            after < before || (before < number && number <= after),
            "{before} < {number} <= {after}"
        );
    }
}
