//! Syscalls on sockets and pipes, through which threads wait for and wake each other.

use nix::{errno::Errno, libc};

use super::{
    super::{
        Tracer,
        descriptors::Descriptor,
        thread::{Channel, Wait, Waker},
        timeout::{Timeout, WaitKind},
    },
    Call, Decision, EntryAction, socket_options, waits,
};

/// An event loop is woken by a write of at most this many bytes to its `eventfd`, pipe or socket.
const MAX_WAKEUP_BYTES: u64 = 8;

/// A call that waits for input.
pub(super) fn receive(tracer: &mut Tracer, call: &Call) -> Decision {
    input(tracer, call, 0)
}

pub(super) fn accept(tracer: &mut Tracer, call: &Call) -> Decision {
    if let Descriptor::Socket(listener) = tracer.descriptor(call)
        && tracer.sockets.on_accept(call.tid, listener)
    {
        let timeout = timeout(tracer, call, libc::SO_RCVTIMEO, Errno::EAGAIN);
        return Ok(EntryAction::Block(
            call.syscall,
            Wait::new(Waker::Io(Channel::Sockets), timeout),
        ));
    }
    receive(tracer, call)
}

pub(super) fn recvfrom(tracer: &mut Tracer, call: &Call) -> Decision {
    input(tracer, call, call.syscall.int(3).cast_signed())
}

pub(super) fn recvmsg(tracer: &mut Tracer, call: &Call) -> Decision {
    input(tracer, call, call.syscall.int(2).cast_signed())
}

pub(super) fn recvmmsg(tracer: &mut Tracer, call: &Call) -> Decision {
    let has_own_timeout = call.syscall.arguments[4] != 0;
    if has_own_timeout && timeout(tracer, call, libc::SO_RCVTIMEO, Errno::EAGAIN).is_none() {
        tracer.wakeups.on_io(Channel::Other);
        return waits::in_real_time(tracer, call);
    }
    input(tracer, call, libc::MSG_WAITALL)
}

fn input(tracer: &mut Tracer, call: &Call, flags: i32) -> Decision {
    if !tracer.rules.strict_turns {
        if is_socket(tracer, call)
            && let Some(action) = socket_options::acknowledge(tracer, call)
        {
            return Ok(action);
        }
        return Ok(timed_wait(tracer, call, libc::SO_RCVTIMEO, Errno::EAGAIN));
    }
    if !tracer.descriptor(call).is_on_disk() {
        // It makes room.
        tracer.wakeups.on_io(Channel::Other);
    }
    let waker = if flags & libc::MSG_DONTWAIT != 0 || never_blocks(tracer, call) {
        Waker::NonBlocking
    } else if flags & libc::MSG_WAITALL != 0 || tracer.descriptor(call) == Descriptor::Unknown {
        // It may take data, and so wake a sender, without coming to a stop.
        Waker::Unknown
    } else {
        Waker::Io(Channel::of(tracer.descriptor(call)))
    };
    let timeout = timeout(tracer, call, libc::SO_RCVTIMEO, Errno::EAGAIN);
    Ok(EntryAction::Block(call.syscall, Wait::new(waker, timeout)))
}

/// Whether a `write` or `sendto` affects the order of threads, unless it goes to a file.
pub(super) fn is_scheduled_output(tracer: &Tracer, call: &Call) -> bool {
    let length = call.syscall.arguments[2];
    tracer.rules.strict_turns || tracer.rules.woken_runs_first && length <= MAX_WAKEUP_BYTES
}

/// Whether a call is on a socket, in a program that is stopped for those.
pub(super) fn is_socket(tracer: &mut Tracer, call: &Call) -> bool {
    tracer.sockets.are_filtered && matches!(tracer.descriptor(call), Descriptor::Socket(_))
}

/// A call that sends one buffer.
pub(super) fn sendto(tracer: &mut Tracer, call: &Call) -> Decision {
    match send(tracer, call)? {
        EntryAction::Pass if is_scheduled_output(tracer, call) => waits::wake(tracer, call),
        action => Ok(action),
    }
}

/// A call that wakes the other end, and may wait for it.
pub(super) fn send(tracer: &mut Tracer, call: &Call) -> Decision {
    if tracer.sockets.has_called_outside == Some(false)
        && socket_options::leads_outside(tracer, call) == Some(true)
    {
        tracer.sockets.has_called_outside = Some(true);
    }
    let longest = tracer.rules.work_times.send;
    if longest > 0
        && let Descriptor::Socket(inode) = tracer.descriptor(call)
        && tracer.sockets.query_local(call, inode)
        && let Some(until) = tracer.begin_work(call.tid, longest, None)
    {
        return Ok(EntryAction::Hold(until));
    }
    output(tracer, call, Errno::EAGAIN)
}

pub(super) fn connect(tracer: &mut Tracer, call: &Call) -> Decision {
    output(tracer, call, Errno::EINPROGRESS)
}

/// A call that wakes those who wait for its descriptor or the other end, without waiting itself.
pub(super) fn notify(tracer: &mut Tracer, call: &Call) -> Decision {
    if !tracer.run_queue.admit_output() {
        return Ok(EntryAction::Defer);
    }
    let channel = Channel::of(tracer.descriptor(call));
    if channel == Channel::Sockets {
        tracer.sockets.before_output();
    }
    tracer.wakeups.on_output(channel);
    Ok(EntryAction::Pass)
}

fn output(tracer: &mut Tracer, call: &Call, at_timeout: Errno) -> Decision {
    if !tracer.rules.strict_turns {
        return Ok(timed_wait(tracer, call, libc::SO_SNDTIMEO, at_timeout));
    }
    if matches!(notify(tracer, call)?, EntryAction::Defer) {
        return Ok(EntryAction::Defer);
    }
    // A blocked sender goes on whenever there is room, without coming to a stop.
    let waker = if never_blocks(tracer, call) {
        Waker::NonBlocking
    } else {
        Waker::Unknown
    };
    let timeout = timeout(tracer, call, libc::SO_SNDTIMEO, at_timeout);
    Ok(EntryAction::Block(call.syscall, Wait::new(waker, timeout)))
}

/// Without strict turns, a call is followed to its end only if it has a timeout.
fn timed_wait(tracer: &mut Tracer, call: &Call, option: i32, error: Errno) -> EntryAction {
    match timeout(tracer, call, option, error) {
        None => EntryAction::Pass,
        timeout => EntryAction::Block(call.syscall, Wait::new(Waker::Unknown, timeout)),
    }
}

/// Whether no call on the descriptor waits for another thread or node.
fn never_blocks(tracer: &mut Tracer, call: &Call) -> bool {
    tracer.descriptor(call).is_on_disk()
        || tracer
            .descriptors
            .query_non_blocking(call.process, call.tid, call.syscall.int(0))
}

/// The timeout that an option of its socket gives a call, which then fails with this error.
fn timeout(tracer: &mut Tracer, call: &Call, option: i32, error: Errno) -> Option<Timeout> {
    let Descriptor::Socket(inode) = tracer.descriptor(call) else {
        return None;
    };
    let duration = tracer.sockets.timeout(inode, option)?;
    Some(Timeout {
        deadline: tracer.clock.after(tracer.now, duration),
        started: tracer.now,
        kind: WaitKind::Fails(error),
        syscall: call.syscall,
        is_poll: false,
    })
}
