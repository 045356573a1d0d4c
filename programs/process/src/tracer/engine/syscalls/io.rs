//! Syscalls on descriptors of any kind. What the descriptor is decides which family handles the call.

use nix::libc;

use super::{
    super::{Tracer, descriptors::Descriptor, preemption},
    Action, Call, Decision, files, machine, open_instead, random,
    row::Condition,
    sockets,
};

/// No path that the tracer looks for is longer.
const MAX_PATH_BYTES: usize = 32;

pub(super) fn open(tracer: &mut Tracer, call: &Call) -> Decision {
    open_path(tracer, call, call.syscall.arguments[0])
}

pub(super) fn openat(tracer: &mut Tracer, call: &Call) -> Decision {
    open_path(tracer, call, call.syscall.arguments[1])
}

fn open_path(tracer: &Tracer, call: &Call, address: u64) -> Decision {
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
    Ok(Action::Pass)
}

pub(super) fn close(tracer: &mut Tracer, call: &Call) -> Decision {
    match tracer.descriptor(call) {
        Descriptor::File => Ok(Action::Pass),
        _ => sockets::notify(tracer, call),
    }
}

pub(super) fn fcntl(tracer: &mut Tracer, call: &Call) -> Decision {
    match call.syscall.int(1).cast_signed() {
        libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => random::dup(tracer, call),
        _ => Ok(Action::Pass),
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
        {
            sockets::sendto(tracer, call)
        } else {
            files::write(tracer, call, false)
        }
    })
}

pub(super) fn writev(tracer: &mut Tracer, call: &Call) -> Decision {
    write_or(tracer, call, |tracer| {
        if tracer.rules.strict_turns && tracer.descriptor(call) != Descriptor::File {
            sockets::send(tracer, call)
        } else {
            files::write(tracer, call, false)
        }
    })
}

pub(super) fn pwrite(tracer: &mut Tracer, call: &Call) -> Decision {
    write_or(tracer, call, |tracer| files::write(tracer, call, false))
}

pub(super) fn pwritev2(tracer: &mut Tracer, call: &Call) -> Decision {
    let syncs = call.syscall.int(5).cast_signed() & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0;
    write_or(tracer, call, |tracer| files::write(tracer, call, syncs))
}

/// Preempts a write if that is due, and passes one to stdout or stderr. `otherwise` decides on any other.
fn write_or(
    tracer: &mut Tracer,
    call: &Call,
    otherwise: impl FnOnce(&mut Tracer) -> Decision,
) -> Decision {
    if tracer.threads.len() > 1 && tracer.preemptions.is_due() {
        Ok(Action::Hold(tracer.now + preemption::DURATION))
    } else if Condition::NotStdio.holds(&call.syscall) {
        otherwise(tracer)
    } else {
        Ok(Action::Pass)
    }
}

pub(super) fn sendfile(tracer: &mut Tracer, call: &Call) -> Decision {
    if tracer.rules.strict_turns {
        sockets::send(tracer, call)
    } else {
        files::change(tracer, call)
    }
}
