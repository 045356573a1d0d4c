//! Decides whether an idle program can wake up without new input.
//!
//! Threads that block without a timeout are woken only by other threads, by input, or by timers and connections of
//! their process. If all threads of a program block like this and there are no such timers and connections, only new
//! input wakes it.

use std::fs;

use rustix::process::Signal;

use super::{
    threads::{Thread, has_signal_handler, numeric_entries},
    tracer,
};

/// Whether a thread is blocked without a timeout. False if unknown.
pub(super) fn blocks_indefinitely(thread: &Thread) -> bool {
    let syscall = thread.blocking_syscall();
    syscall.is_some_and(|(syscall, arguments)| tracer::blocks_indefinitely(syscall, arguments))
}

/// Whether a process has timers, connections or other sources of events that may wake its threads.
pub(super) fn has_wakeup_sources(process: u32) -> bool {
    let folder = format!("/proc/{process}/fd");
    let Ok(descriptors) = numeric_entries(&folder) else {
        return true;
    };
    // Anonymous pipes lead to us, or to a process of the same program.
    let internal = [
        "pipe:",
        "anon_inode:[eventfd]",
        "anon_inode:[eventpoll]",
        "/dev/null",
    ];
    let can_wake = |descriptor: &u32| {
        let path = format!("{folder}/{descriptor}");
        let target = fs::read_link(&path).unwrap_or_default();
        let target = target.to_string_lossy();
        let is_file =
            || fs::metadata(&path).is_ok_and(|metadata| metadata.is_file() || metadata.is_dir());
        !internal.iter().any(|prefix| target.starts_with(prefix)) && !is_file()
    };
    // The kernel may have been built without a list of timers.
    let timers = fs::read_to_string(format!("/proc/{process}/timers"));
    // `alarm` and `setitimer` are not in that list.
    has_signal_handler(process, Signal::ALARM.as_raw())
        || timers.is_ok_and(|timers| !timers.is_empty())
        || descriptors.iter().any(can_wake)
}
