//! Syscalls that read a clock.

use sibcheck_base::node_clock::{ClockKind, SECOND};

use super::{
    super::{Tracer, processor::failure, timeout::clock_kind},
    Call, Decision, EntryAction,
};

pub(super) fn clock_gettime(tracer: &mut Tracer, call: &Call) -> Decision {
    let [clock, time, ..] = call.syscall.arguments;
    read(tracer, call, clock_kind(clock), |ns| {
        call.memory.write_words(time, &[ns / SECOND, ns % SECOND])?;
        Ok(0)
    })
}

pub(super) fn gettimeofday(tracer: &mut Tracer, call: &Call) -> Decision {
    let [time, zone, ..] = call.syscall.arguments;
    read(tracer, call, ClockKind::Wall, |ns| {
        call.memory
            .write_words_if_non_null(time, &[ns / SECOND, ns % SECOND / 1_000])?;
        call.memory.write_words_if_non_null(zone, &[0])?;
        Ok(0)
    })
}

pub(super) fn time(tracer: &mut Tracer, call: &Call) -> Decision {
    let [time, ..] = call.syscall.arguments;
    read(tracer, call, ClockKind::Wall, |ns| {
        call.memory.write_words_if_non_null(time, &[ns / SECOND])?;
        Ok(ns / SECOND)
    })
}

/// Returns hundredths of a second. All CPU times are reported as 0.
pub(super) fn times(tracer: &mut Tracer, call: &Call) -> Decision {
    let [cpu_times, ..] = call.syscall.arguments;
    read(tracer, call, ClockKind::Steady, |ns| {
        call.memory.write_words_if_non_null(cpu_times, &[0; 4])?;
        Ok(ns / (SECOND / 100))
    })
}

/// Replaces the uptime, which is the first word of the result.
pub(super) fn sysinfo(_: &mut Tracer, call: &Call) -> Decision {
    Ok(EntryAction::inspect(call, |tracer, call| {
        let uptime = tracer.read_clock(call.tid, &call.registers, ClockKind::Steady) / SECOND;
        if call.registers.result() == 0 {
            call.memory
                .write_words(call.syscall.arguments[0], &[uptime])?;
        }
        Ok(None)
    }))
}

/// Reads a clock, and lets `respond` turn its nanoseconds into the result of the call.
fn read(
    tracer: &mut Tracer,
    call: &Call,
    kind: ClockKind,
    respond: impl FnOnce(u64) -> nix::Result<u64>,
) -> Decision {
    if let Some(until) = tracer.clock_read_blocks_until(call.tid, &call.registers) {
        return Ok(EntryAction::Hold(until));
    }
    let before = tracer.now;
    let ns = tracer.read_clock(call.tid, &call.registers, kind);
    let result = respond(ns).map_or_else(failure, u64::cast_signed);
    Ok(if tracer.yields_after_clock_read(before) {
        EntryAction::Yield(result)
    } else {
        EntryAction::Return(result)
    })
}
