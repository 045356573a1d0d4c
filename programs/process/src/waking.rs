//! Decides whether a sleeping program can wake by itself.
//!
//! Threads that wait without a time limit are only woken by other threads, by input, or by timers and
//! connections of their process. If all threads of a program wait like this and there are no such timers and
//! connections, only new input makes it act again.

use std::fs;

use rustix::process::Signal;

use super::{
    threads::{Thread, is_caught, numbers},
    tracer,
};

/// Whether a thread is blocked without a time limit. False if that is not known.
pub(super) fn waits_for_ever(thread: &Thread) -> bool {
    let call = thread.call();
    call.is_some_and(|(call, arguments)| tracer::waits_for_ever(call, arguments))
}

/// Whether a process has timers, connections or other sources of events that may wake its threads.
pub(super) fn can_be_woken(process: u32) -> bool {
    let folder = format!("/proc/{process}/fd");
    let Ok(descriptors) = numbers(&folder) else {
        return true;
    };
    // Anonymous pipes lead to us, or to a process of the same program.
    let harmless = [
        "pipe:",
        "anon_inode:[eventfd]",
        "anon_inode:[eventpoll]",
        "/dev/null",
    ];
    let wakes = |descriptor: &u32| {
        let path = format!("{folder}/{descriptor}");
        let target = fs::read_link(&path).unwrap_or_default();
        let target = target.to_string_lossy();
        let is_file = || fs::metadata(&path).is_ok_and(|data| data.is_file() || data.is_dir());
        !harmless.iter().any(|start| target.starts_with(start)) && !is_file()
    };
    // The kernel may have been built without a list of timers.
    let timers = fs::read_to_string(format!("/proc/{process}/timers"));
    // `alarm` and `setitimer` are not in that list.
    is_caught(process, Signal::ALARM.as_raw())
        || timers.is_ok_and(|timers| !timers.is_empty())
        || descriptors.iter().any(wakes)
}
