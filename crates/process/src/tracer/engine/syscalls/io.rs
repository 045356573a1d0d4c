//! Syscalls on descriptors of any kind. What the descriptor is decides which family handles the call.

use nix::libc;

use super::{
    super::{Tracer, descriptors::Descriptor, preemption, processor, thread::Channel},
    Call, Decision, EntryAction, files, machine, open_instead, random, redirect_filter,
    row::Condition,
    signals, sockets, sync_errors, waits,
};

/// The requests of `ioctl` that set `O_NONBLOCK` and `O_ASYNC`.
pub(super) const FIONBIO: u32 = 0x5421;
pub(super) const FIOASYNC: u32 = 0x5452;

/// No path that the tracer looks for is longer.
const MAX_PATH_BYTES: usize = 256;

/// The paths that open a descriptor again, with its number.
const STANDARD_OUTPUTS: [(&str, u32); 6] = [
    ("/dev/stdout", 1),
    ("/dev/fd/1", 1),
    ("/proc/self/fd/1", 1),
    ("/dev/stderr", 2),
    ("/dev/fd/2", 2),
    ("/proc/self/fd/2", 2),
];

pub(super) fn open(tracer: &mut Tracer, call: &Call) -> Decision {
    open_path(tracer, call, 0)
}

pub(super) fn openat(tracer: &mut Tracer, call: &Call) -> Decision {
    open_path(tracer, call, 1)
}

/// A call that has a path at this position, and flags at the next.
fn open_path(tracer: &mut Tracer, call: &Call, position: usize) -> Decision {
    let address = call.syscall.arguments[position];
    let path = call
        .memory
        .read_c_string(address, MAX_PATH_BYTES)
        .unwrap_or_default();
    if path == b"/dev/urandom" || path == b"/dev/random" {
        return random::new_descriptor(call);
    }
    if tracer.rules.hides_usage
        && let Some(copy) = machine::copy_statistics(call.tid, &path)
    {
        return open_instead(call, &copy, libc::O_CLOEXEC as u64, None);
    }
    if let Some(trap) = processor::trap_at_open(call.tid, &path) {
        return Ok(EntryAction::inspect(call, move |tracer, call| {
            tracer.set_trap(call.tid, call.registers.syscall_address(), trap)?;
            Ok(None)
        }));
    }
    let flags = call.syscall.int(position + 1).cast_signed();
    let opens_log = STANDARD_OUTPUTS
        .iter()
        .any(|(name, number)| path == name.as_bytes() && tracer.work.is_stderr(call.tid, *number));
    if opens_log {
        // The log is a file, but behaves like the pipe or terminal that programs expect.
        let flags = (flags & !libc::O_TRUNC | libc::O_APPEND).cast_unsigned();
        return Ok(EntryAction::with_argument(call, position + 1, flags.into()));
    }
    if files::changes_by_opening(tracer, call, flags) {
        return files::change(tracer, call);
    }
    Ok(sync_errors::pass_open(tracer, call))
}

/// Passes a call after which the descriptor at this position may be a file, and sees to it that writes to it stop.
fn pass_redirect(tracer: &mut Tracer, call: &Call, position: u8) -> EntryAction {
    // With strict turns, all writes stop anyway.
    let needs_filter = !tracer.rules.strict_turns
        && Condition::Stdio(position).holds(&call.syscall)
        && tracer.folder.redirected.insert(call.process);
    if !needs_filter {
        return EntryAction::Pass;
    }
    EntryAction::inspect(call, |tracer, call| {
        if !tracer.add_filter(call, &redirect_filter())? {
            tracer.leaks.calls.insert("writes to a redirected stdout");
        }
        Ok(None)
    })
}

pub(super) fn close(tracer: &mut Tracer, call: &Call) -> Decision {
    if !tracer.rules.strict_turns {
        return Ok(pass_redirect(tracer, call, 0));
    }
    let action = match tracer.descriptor(call) {
        Descriptor::File => EntryAction::Pass,
        _ if waits::defers_to_epoll_waiter(tracer, call) => EntryAction::Defer,
        _ => sockets::notify(tracer, call)?,
    };
    if matches!(action, EntryAction::Pass) {
        let number = call.syscall.int(0);
        tracer.descriptors.forget(call.process, number..=number);
    }
    Ok(action)
}

pub(super) fn close_range(tracer: &mut Tracer, call: &Call) -> Decision {
    tracer.descriptors.forget(call.process, 0..=u32::MAX);
    tracer.wakeups.on_output(Channel::Any);
    Ok(pass_redirect(tracer, call, 0))
}

/// A call that closes its second descriptor, and makes it a duplicate of the first.
pub(super) fn dup2(tracer: &mut Tracer, call: &Call) -> Decision {
    let number = call.syscall.int(1);
    tracer.descriptors.forget(call.process, number..=number);
    tracer.wakeups.on_output(Channel::Any);
    match tracer.descriptor(call) {
        Descriptor::File => Ok(pass_redirect(tracer, call, 1)),
        _ => random::dup(tracer, call),
    }
}

pub(super) fn unshare(tracer: &mut Tracer, call: &Call) -> Decision {
    // Descriptors are remembered by process.
    if call.syscall.int(0).cast_signed() & libc::CLONE_FILES != 0 {
        tracer.disable_tracking()?;
    }
    Ok(EntryAction::Pass)
}

/// A call that may change whether its descriptor blocks.
fn set_flags(tracer: &mut Tracer, call: &Call) -> Decision {
    let descriptor = tracer.descriptor(call);
    tracer.descriptors.forget_flags(descriptor);
    Ok(EntryAction::Pass)
}

pub(super) fn ioctl(tracer: &mut Tracer, call: &Call) -> Decision {
    match call.syscall.int(1) {
        FIOASYNC => signals::subscribe(tracer, call),
        _ => set_flags(tracer, call),
    }
}

/// A call that may wake the other end of a descriptor, but is not scheduled.
pub(super) fn transfer(tracer: &mut Tracer, _: &Call) -> Decision {
    tracer.wakeups.on_output(Channel::Any);
    Ok(EntryAction::Pass)
}

pub(super) fn splice(tracer: &mut Tracer, call: &Call) -> Decision {
    tracer.wakeups.on_output(Channel::Any);
    files::change(tracer, call)
}

pub(super) fn fcntl(tracer: &mut Tracer, call: &Call) -> Decision {
    match call.syscall.int(1).cast_signed() {
        libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => random::dup(tracer, call),
        libc::F_SETFL if call.syscall.int(2).cast_signed() & libc::O_ASYNC != 0 => {
            signals::subscribe(tracer, call)
        }
        libc::F_SETFL => set_flags(tracer, call),
        _ => Ok(EntryAction::Pass),
    }
}

pub(super) fn read(tracer: &mut Tracer, call: &Call) -> Decision {
    match tracer.descriptor(call) {
        Descriptor::RandomDevice => random::read(tracer, call),
        _ => sockets::receive(tracer, call),
    }
}

pub(super) fn readv(tracer: &mut Tracer, call: &Call) -> Decision {
    match tracer.descriptor(call) {
        Descriptor::RandomDevice => random::readv(tracer, call),
        _ => sockets::receive(tracer, call),
    }
}

pub(super) fn write(tracer: &mut Tracer, call: &Call) -> Decision {
    write_or(tracer, call, |tracer| {
        if sockets::is_scheduled_output(tracer, call) && tracer.descriptor(call) != Descriptor::File
            || sockets::is_socket(tracer, call)
        {
            sockets::sendto(tracer, call)
        } else {
            files::change(tracer, call)
        }
    })
}

pub(super) fn writev(tracer: &mut Tracer, call: &Call) -> Decision {
    write_or(tracer, call, |tracer| {
        if tracer.rules.strict_turns && tracer.descriptor(call) != Descriptor::File
            || sockets::is_socket(tracer, call)
        {
            sockets::send(tracer, call)
        } else {
            files::change(tracer, call)
        }
    })
}

pub(super) fn pwrite(tracer: &mut Tracer, call: &Call) -> Decision {
    write_or(tracer, call, |tracer| files::change(tracer, call))
}

pub(super) fn pwritev2(tracer: &mut Tracer, call: &Call) -> Decision {
    // With an offset of -1, it writes to pipes and sockets too.
    tracer.wakeups.on_io(Channel::Any);
    pwrite(tracer, call)
}

/// Preempts a write if that is due, and passes one to stdout or stderr unless that is a file. `otherwise` decides on any other.
fn write_or(
    tracer: &mut Tracer,
    call: &Call,
    otherwise: impl FnOnce(&mut Tracer) -> Decision,
) -> Decision {
    if tracer.threads.len() > 1
        && !tracer.work.has_begun(call.tid)
        && tracer.preemptions.count_write()
    {
        Ok(EntryAction::Hold(tracer.now + preemption::DURATION))
    } else if Condition::NotStdio.holds(&call.syscall) {
        otherwise(tracer)
    } else if tracer.descriptor(call) == Descriptor::File {
        files::change(tracer, call)
    } else if tracer.rules.strict_turns {
        let channel = Channel::of(tracer.descriptor(call));
        tracer.wakeups.on_output(channel);
        Ok(EntryAction::Pass)
    } else {
        Ok(EntryAction::Pass)
    }
}

pub(super) fn sendfile(tracer: &mut Tracer, call: &Call) -> Decision {
    let copies_file = tracer.descriptor(call) == Descriptor::File;
    if tracer.rules.strict_turns && !copies_file {
        sockets::send(tracer, call)
    } else {
        files::change(tracer, call)
    }
}
