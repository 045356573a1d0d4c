//! Syscalls that create, set and read timers. A call with invalid arguments is left to the kernel, which refuses it.

use nix::libc;
use sibcheck_base::node_clock::{Reading, SECOND};

use super::{
    super::{
        Tracer,
        descriptors::Descriptor,
        device, errno,
        memory::TimeValue,
        timeout::clock_kind,
        timers::{Setting, SigEvent, TimerId},
    },
    Call, Decision, EntryAction, NO_DEVICES, open_instead,
};
use crate::namespaces::PRIVATE_FOLDER;

/// `TIMER_ABSTIME` and `TFD_TIMER_ABSTIME`.
const ABSOLUTE: u64 = 1;

pub(super) fn alarm(tracer: &mut Tracer, call: &Call) -> Decision {
    let setting = Setting {
        value: u64::from(call.syscall.int(0)) * SECOND,
        interval: 0,
    };
    let remaining = replace(tracer, TimerId::alarm(call.process), setting, None).value;
    // At least one second while the timer is armed.
    let seconds = ((remaining + SECOND / 2) / SECOND).max(u64::from(remaining > 0));
    Ok(EntryAction::Return(seconds.cast_signed()))
}

pub(super) fn setitimer(tracer: &mut Tracer, call: &Call) -> Decision {
    let [_, new, old, ..] = call.syscall.arguments;
    let setting = if new == 0 {
        Some(Setting::default())
    } else {
        read(call, TimeValue::timeval(new))
    };
    let Some(setting) = setting else {
        return Ok(EntryAction::Pass);
    };
    let previous = replace(tracer, TimerId::alarm(call.process), setting, None);
    respond(call, TimeValue::timeval(old), previous)
}

pub(super) fn getitimer(tracer: &mut Tracer, call: &Call) -> Decision {
    let setting = tracer
        .timers
        .setting(TimerId::alarm(call.process), &tracer.clock, tracer.now);
    respond(call, TimeValue::timeval(call.syscall.arguments[1]), setting)
}

/// Opens a pipe of ours instead.
pub(super) fn timerfd_create(tracer: &mut Tracer, call: &Call) -> Decision {
    const FLAGS: u64 = (libc::O_CLOEXEC | libc::O_NONBLOCK) as u64;
    let [clock, flags, ..] = call.syscall.arguments;
    // The kernel rejects other clocks and flags, or needs privileges for them.
    if !matches!(clock, 0 | 1 | 7) || flags & !FLAGS != 0 || tracer.leaks.calls.contains(NO_DEVICES)
    {
        return Ok(EntryAction::Pass);
    }
    let name = tracer
        .rules
        .has_launcher
        .then(|| format!("{PRIVATE_FOLDER}/timerfd"));
    let from_outside = name
        .as_ref()
        .map(|name| format!("/proc/{}/root{name}", call.tid));
    let pipe = tracer
        .timers
        .create_timerfd(clock, from_outside.as_deref())
        .map_err(errno)?;
    let path = name.unwrap_or_else(|| device::path_of(&pipe, tracer.descriptor_owner));
    open_instead(call, &path, flags, Some(pipe))
}

pub(super) fn timerfd_settime(tracer: &mut Tracer, call: &Call) -> Decision {
    match tracer.descriptor(call) {
        Descriptor::Pipe(inode) => settime(tracer, call, TimerId::timerfd(inode)),
        _ => Ok(EntryAction::Pass),
    }
}

pub(super) fn timerfd_gettime(tracer: &mut Tracer, call: &Call) -> Decision {
    match tracer.descriptor(call) {
        Descriptor::Pipe(inode) => gettime(tracer, call, TimerId::timerfd(inode)),
        _ => Ok(EntryAction::Pass),
    }
}

pub(super) fn timer_create(tracer: &mut Tracer, call: &Call) -> Decision {
    let [clock, event, id_address, ..] = call.syscall.arguments;
    // The ids of CPU-time clocks are 2, 3 and negative.
    if matches!(clock, 2 | 3 | 0x8000_0000..) {
        tracer.leaks.calls.insert("a timer of CPU time");
        tracer.disable_tracking()?;
        return Ok(EntryAction::Pass);
    }
    Ok(match SigEvent::read(call.memory, event, clock) {
        Ok(sigevent) => EntryAction::inspect(call, move |tracer, call| {
            if call.registers.result() == 0 {
                tracer
                    .timers
                    .register(call.process, id_address, sigevent, call.memory);
            }
            Ok(None)
        }),
        Err(errno) => Err(errno).into(),
    })
}

pub(super) fn timer_settime(tracer: &mut Tracer, call: &Call) -> Decision {
    settime(
        tracer,
        call,
        TimerId::posix(call.process, call.syscall.int(0).cast_signed()),
    )
}

pub(super) fn timer_gettime(tracer: &mut Tracer, call: &Call) -> Decision {
    gettime(
        tracer,
        call,
        TimerId::posix(call.process, call.syscall.int(0).cast_signed()),
    )
}

pub(super) fn timer_delete(tracer: &mut Tracer, call: &Call) -> Decision {
    tracer
        .timers
        .delete(call.process, call.syscall.int(0).cast_signed());
    Ok(EntryAction::Pass)
}

fn settime(tracer: &mut Tracer, call: &Call, id: TimerId) -> Decision {
    let [_, flags, new, old, ..] = call.syscall.arguments;
    let Some(clock) = tracer.timers.clock_id(id) else {
        return Ok(EntryAction::Pass);
    };
    let Some(setting) = read(call, TimeValue::timespec(new)) else {
        return Ok(EntryAction::Pass);
    };
    let previous = replace(
        tracer,
        id,
        setting,
        (flags & ABSOLUTE != 0).then_some(clock),
    );
    respond(call, TimeValue::timespec(old), previous)
}

fn gettime(tracer: &Tracer, call: &Call, id: TimerId) -> Decision {
    if tracer.timers.clock_id(id).is_none() {
        return Ok(EntryAction::Pass);
    }
    let setting = tracer.timers.setting(id, &tracer.clock, tracer.now);
    respond(
        call,
        TimeValue::timespec(call.syscall.arguments[1]),
        setting,
    )
}

/// Sets a timer, and returns its previous setting. With the id of a `clock`, the value is a time of that clock.
fn replace(tracer: &mut Tracer, id: TimerId, setting: Setting, clock: Option<u64>) -> Setting {
    let previous = tracer.timers.setting(id, &tracer.clock, tracer.now);
    let due = (setting.value > 0).then(|| match clock {
        Some(clock) => Reading {
            kind: clock_kind(clock),
            ns: setting.value,
        },
        None => tracer.clock.after(tracer.now, setting.value),
    });
    tracer
        .timers
        .set(id, due, setting.interval, &mut tracer.last_number);
    previous
}

/// Reads an interval, and the value that follows it.
fn read(call: &Call, interval: TimeValue) -> Option<Setting> {
    let value = TimeValue {
        address: interval.address.checked_add(16)?,
        ..interval
    };
    Some(Setting {
        value: value.read(call.memory)?,
        interval: interval.read(call.memory)?,
    })
}

/// Writes a setting, unless its address is null, and returns from the call.
fn respond(call: &Call, to: TimeValue, setting: Setting) -> Decision {
    let words = [setting.interval, setting.value].map(|ns| [ns / SECOND, ns % SECOND / to.unit]);
    let written = call
        .memory
        .write_words_if_non_null(to.address, words.as_flattened());
    Ok(written.map(|()| 0).into())
}
