//! The guardian: a small watchdog process that outlives this one and kills the remaining processes of nodes.
//!
//! The kernel kills a node when the process that started it dies ([`exec_guarded`](super::exec_guarded)), but not the
//! node's children. This process cannot kill them either after a SIGKILL, so another one must: the guardian. It is
//! started with the first node, in its own process group, so that Ctrl-C does not reach it. It reads from a pipe that
//! the kernel closes when this process dies, for whatever reason. Then it scans `/proc` for processes that
//!
//! - were started with [`RUN_VARIABLE`] set to this run's token, which all descendants of nodes
//!   inherit, whatever their process group or session; or
//! - are in the process group of a node: each group is registered with the guardian while it exists.
//!
//! and kills them until none is left. It is not connected to the pipes of nodes, and plays no part in
//! a run that ends normally.
//!
//! **Limitations.** A descendant that leaves the group of its node *and* was started with a clean environment is not
//! found. If the guardian is killed too (by `kill -9 -1`, or when a container stops, which kills all its processes
//! anyway), only the nodes themselves die with this process. Without `/proc` only process groups are killed.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, RandomState},
    io::{self, BufRead, Write},
    os::unix::process::CommandExt,
    path::Path,
    process::{ChildStdin, Command, Stdio},
    sync::{Mutex, OnceLock, PoisonError},
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal};

use super::threads::{self, TaskStatus};

/// The hidden subcommand that becomes the guardian; its argument is the token.
pub const GUARDIAN_COMMAND: &str = "__guardian";

/// The environment variable with the token of this run, which nodes and all their descendants
/// inherit.
pub(super) const RUN_VARIABLE: &str = "SIBCHECK_RUN";

/// The maximum number of scans for remaining processes. Scanning stops as soon as none is found.
const MAX_SCANS: u32 = 200;
/// The pause between two scans.
const SCAN_INTERVAL: Duration = Duration::from_millis(5);

/// A connection to the guardian of this process.
#[derive(Debug)]
pub struct Guardian {
    token: String,
    pipe: Mutex<ChildStdin>,
}

impl Guardian {
    /// Returns the guardian of this process, started by the first call; `None` if it cannot be started.
    pub fn of_this_process(program: &Path) -> Option<&'static Self> {
        static GUARDIAN: OnceLock<Option<Guardian>> = OnceLock::new();
        GUARDIAN.get_or_init(|| Self::start(program)).as_ref()
    }

    fn start(program: &Path) -> Option<Self> {
        let process = std::process::id();
        let token = format!("{process}-{:016x}", RandomState::new().hash_one(process));
        let mut child = Command::new(program)
            .args([GUARDIAN_COMMAND, &token])
            .current_dir("/")
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .ok()?;
        let pipe = Mutex::new(child.stdin.take()?);
        Some(Self { token, pipe })
    }

    /// Returns the environment variable with which nodes must be started.
    pub fn env_variable(&self) -> (&'static str, &str) {
        (RUN_VARIABLE, &self.token)
    }

    /// Registers a new process group.
    pub fn register_group(&self, group: u32) {
        self.send('+', group);
    }

    /// Unregisters a process group, whose id may soon be reused.
    pub fn unregister_group(&self, group: u32) {
        self.send('-', group);
    }

    fn send(&self, operation: char, group: u32) {
        let mut pipe = self.pipe.lock().unwrap_or_else(PoisonError::into_inner);
        // Without a guardian the kernel still kills the node with this process.
        let _ = pipe.write_all(format!("{operation}{group}\n").as_bytes());
    }
}

/// Runs the guardian: returns when its parent has exited and no process of the parent's nodes is left.
pub fn run_guardian(token: &str) {
    let mut groups = BTreeSet::new();
    for line in io::stdin().lock().lines() {
        let Ok(line) = line else { break };
        let group = line.get(1..).and_then(|group| group.parse::<u32>().ok());
        match (line.chars().next(), group) {
            (Some('+'), Some(group)) => {
                groups.insert(group);
            }
            (Some('-'), Some(group)) => {
                groups.remove(&group);
            }
            _ => {}
        }
    }
    let variable = format!("{RUN_VARIABLE}={token}").into_bytes();
    for _ in 0..MAX_SCANS {
        if !kill_all(&groups, &variable) {
            break;
        }
        thread::sleep(SCAN_INTERVAL);
    }
}

/// Kills all processes of the run. Returns whether there were any.
fn kill_all(groups: &BTreeSet<u32>, variable: &[u8]) -> bool {
    let Ok(processes) = threads::numeric_entries("/proc") else {
        for &group in groups {
            if let Some(group) = pid(group) {
                let _ = rustix::process::kill_process_group(group, Signal::KILL);
            }
        }
        return false;
    };
    let own_pid = std::process::id();
    let is_ours = |process: u32| {
        process != own_pid
            && TaskStatus::of(process).is_some_and(|task| {
                !task.zombie
                    && (groups.contains(&task.group)
                        || threads::has_env_variable(process, variable))
            })
    };
    let mut any = false;
    for process in processes {
        if is_ours(process) {
            any = true;
            kill(process, || is_ours(process));
        }
    }
    any
}

fn pid(process: u32) -> Option<Pid> {
    i32::try_from(process).ok().and_then(Pid::from_raw)
}

/// Kills a process, but never another one that has reused its pid.
#[cfg(any(target_os = "linux", target_os = "android"))]
fn kill(process: u32, still_ours: impl Fn() -> bool) {
    use rustix::process::{PidfdFlags, pidfd_open, pidfd_send_signal};
    let Some(process) = pid(process) else { return };
    match pidfd_open(process, PidfdFlags::empty()) {
        Ok(pidfd) if still_ours() => {
            let _ = pidfd_send_signal(&pidfd, Signal::KILL);
        }
        // Kernels before 5.3 have no pidfds.
        Err(rustix::io::Errno::NOSYS) => {
            let _ = rustix::process::kill_process(process, Signal::KILL);
        }
        Ok(_) | Err(_) => {}
    }
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn kill(process: u32, _still_ours: impl Fn() -> bool) {
    if let Some(process) = pid(process) {
        let _ = rustix::process::kill_process(process, Signal::KILL);
    }
}
