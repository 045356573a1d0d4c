//! Syscalls about the machine and its processes. What the kernel has measured is hidden: Redis, for one, reads
//! `/proc/self/stat` and sends its peers the figures.

use std::fs;

use nix::{errno::Errno, libc};

use super::{
    super::{Tracer, cpu::VISIBLE_CPU_MASK},
    Call, Decision, EntryAction,
};
use crate::namespaces::PRIVATE_FOLDER;

/// The resident size that every process has, in pages. Programs divide by it.
const RESIDENT_PAGES: &str = "4096";

pub(super) fn get_affinity(tracer: &mut Tracer, call: &Call) -> Decision {
    let [_, size, address, ..] = call.syscall.arguments;
    if size < 8 {
        return Ok(Err(Errno::EINVAL).into());
    }
    let mask = tracer
        .threads
        .get(&target(call))
        .map_or(VISIBLE_CPU_MASK, |thread| thread.affinity);
    Ok(call.memory.write_words(address, &[mask]).map(|()| 8).into())
}

/// Records the mask. The thread stays on its one real CPU.
pub(super) fn set_affinity(tracer: &mut Tracer, call: &Call) -> Decision {
    let [_, size, address, ..] = call.syscall.arguments;
    let first_byte = if size == 0 {
        Ok([0])
    } else {
        call.memory.read(address)
    };
    let result = first_byte.and_then(|[byte]| {
        let mask = u64::from(byte) & VISIBLE_CPU_MASK;
        if mask == 0 {
            return Err(Errno::EINVAL);
        }
        if let Some(thread) = tracer.threads.get_mut(target(call)) {
            thread.affinity = mask;
        }
        Ok(0)
    });
    Ok(result.into())
}

/// The thread that a call's first argument names.
fn target(call: &Call) -> i32 {
    match call.syscall.int(0).cast_signed() {
        ..=0 => call.tid,
        other => other,
    }
}

pub(super) fn getrusage(_: &mut Tracer, call: &Call) -> Decision {
    let written = call
        .memory
        .write(call.syscall.arguments[1], &[0; size_of::<libc::rusage>()]);
    Ok(written.map(|()| 0).into())
}

pub(super) fn sigaction(tracer: &mut Tracer, call: &Call) -> Decision {
    tracer.record_fault_handler(call.process, &call.registers, call.memory);
    Ok(EntryAction::Pass)
}

/// Keeps the process dumpable: otherwise it could be inspected only with `CAP_SYS_PTRACE`.
pub(super) fn set_dumpable(_: &mut Tracer, call: &Call) -> Decision {
    Ok(if call.syscall.arguments[1] == 0 {
        EntryAction::Return(0)
    } else {
        EntryAction::Pass
    })
}

/// A call that the machine lacks, so that runtimes fall back to others.
pub(super) fn unavailable(_: &mut Tracer, _: &Call) -> Decision {
    Ok(Err(Errno::ENOSYS).into())
}

pub(super) fn change_group(tracer: &mut Tracer, _: &Call) -> Decision {
    tracer.has_other_groups = true;
    Ok(EntryAction::Pass)
}

/// If a path is the `stat` of a process, writes a copy without measurements, and returns its path in the node.
pub(super) fn copy_statistics(tid: i32, path: &[u8]) -> Option<String> {
    let process = match str::from_utf8(path)
        .ok()?
        .strip_circumfix("/proc/", "/stat")?
    {
        "self" => own_id(tid)?,
        other => other.parse().ok()?,
    };
    let stat = fs::read_to_string(format!("/proc/{tid}/root/proc/{process}/stat")).ok()?;
    let copy = format!("{PRIVATE_FOLDER}/stat-{process}");
    fs::write(
        format!("/proc/{tid}/root{copy}"),
        without_measurements(&stat)?,
    )
    .ok()?;
    Some(copy)
}

/// The id by which a thread knows its process.
fn own_id(tid: i32) -> Option<u32> {
    let status = fs::read_to_string(format!("/proc/{tid}/status")).ok()?;
    status
        .lines()
        .find(|line| line.starts_with("NStgid:"))?
        .rsplit('\t')
        .next()?
        .parse()
        .ok()
}

/// Fields are numbered as in `proc_pid_stat(5)`.
fn without_measurements(stat: &str) -> Option<String> {
    let (name, fields) = stat.rsplit_once(") ")?;
    let fields = (3..)
        .zip(fields.split(' '))
        .map(|(number, field)| match number {
            // Page faults, CPU times, the start time and the processor.
            10..=17 | 22 | 39 => "0",
            24 => RESIDENT_PAGES,
            _ => field,
        });
    Some(format!("{name}) {}", fields.collect::<Vec<_>>().join(" ")))
}
