//! Syscalls that change or sync files. They are the possible crash points, and tell [`Storage`] what is durable.
//!
//! A call first takes its time, and may then be a crash point. Real syncs are skipped: during a run power is lost only in
//! simulation. Writes to files that were opened for synchronous writes are recorded at syscall exit.

use std::{
    fs::{self, File},
    ops::Range,
};

use nix::libc;
use sibcheck_ptrace::Alarm;

use super::{
    super::{
        Tracer,
        descriptors::{self, Descriptor},
        storage::{Extent, Storage, SyncId},
        vdso::PAGE_BYTES,
    },
    Action, Call, Decision, sites,
};

/// Where a program is to crash.
#[derive(Clone, Debug)]
pub(in super::super) enum CrashPoint {
    None,
    /// At which of its next file operations; 1 is the next one.
    AtFileOperation(u32),
    /// It has reached this operation and was killed.
    Crashed(String),
}

impl CrashPoint {
    /// Counts a file operation, and returns whether the program crashes before it.
    fn is_reached(&mut self, call: &Call) -> bool {
        let Self::AtFileOperation(remaining) = *self else {
            return false;
        };
        *self = if remaining > 1 {
            Self::AtFileOperation(remaining - 1)
        } else {
            Self::Crashed(sites::describe(call))
        };
        matches!(self, Self::Crashed(_))
    }
}

impl Tracer {
    /// Records a file operation, and returns whether it is the crash point.
    pub(super) fn crashes_before(&mut self, call: &Call) -> bool {
        if self.rules.records_sites && !self.has_crashed() {
            self.sites.record(call, self.rules.durability);
        }
        self.crash_point.is_reached(call)
    }

    /// Calls `action` with the storage, if its durable state is tracked and known, and records a leak when that becomes
    /// unknown.
    pub(super) fn with_storage<T>(&mut self, action: impl FnOnce(&mut Storage) -> T) -> Option<T> {
        let storage = self.storage.as_mut()?;
        if storage.unknown().is_some() {
            return None;
        }
        // A signal would make a copy fail.
        let result = Alarm::suspended(|| action(storage));
        self.leaks
            .storage
            .extend(storage.unknown().map(str::to_owned));
        Some(result)
    }
}

/// A write to a descriptor, which need not be a file. With `syncs`, the call itself asks for durability.
pub(super) fn write(tracer: &mut Tracer, call: &Call, syncs: bool) -> Decision {
    let (times, number) = (tracer.rules.work_times, call.syscall.int(0));
    if times.write.max(times.sync) > 0
        && !tracer.work.has_begun(call.tid)
        && tracer.descriptor(call) == Descriptor::File
        && !tracer.work.is_stderr(call.tid, number)
    {
        let longest = if syncs || is_synchronous(call.tid, number) {
            times.sync
        } else {
            times.write
        };
        if let Some(until) = tracer.begin_work(call.tid, longest, None) {
            return Ok(Action::Hold(until));
        }
    }
    if tracer.rules.file_operations
        && tracer.descriptor(call) == Descriptor::File
        && tracer.crashes_before(call)
    {
        return Ok(Action::Crash);
    }
    change_file(tracer, call, call.syscall.int(0), syncs)
}

pub(super) fn ftruncate(tracer: &mut Tracer, call: &Call) -> Decision {
    if tracer.crashes_before(call) {
        return Ok(Action::Crash);
    }
    change(tracer, call)
}

/// A call that changes the file of its first argument, and is no crash point.
pub(super) fn change(tracer: &mut Tracer, call: &Call) -> Decision {
    change_file(tracer, call, call.syscall.int(0), false)
}

/// The same for its third argument.
pub(super) fn copy(tracer: &mut Tracer, call: &Call) -> Decision {
    change_file(tracer, call, call.syscall.int(2), false)
}

/// A call that matters only as a crash point.
pub(super) fn crash_point(tracer: &mut Tracer, call: &Call) -> Decision {
    Ok(if tracer.crashes_before(call) {
        Action::Crash
    } else {
        Action::Pass
    })
}

/// Records and skips the sync: a killed program leaves its files as they are, synced or not.
pub(super) fn fsync(tracer: &mut Tracer, call: &Call) -> Decision {
    if !tracer.work.has_begun(call.tid) && !tracer.descriptor(call).is_on_disk() {
        return crash_point(tracer, call);
    }
    let begin = |storage: &mut Storage| {
        let file = open(storage, call.tid, call.syscall.int(0));
        Some(storage.begin_sync([file?.into()]))
    };
    Ok(match begin_sync(tracer, call, begin) {
        Some(hold) => hold,
        None if tracer.crashes_before(call) => Action::Crash,
        None => end_sync(tracer, call, Action::Return(0)),
    })
}

pub(super) fn sync(tracer: &mut Tracer, call: &Call) -> Decision {
    let hold = begin_sync(tracer, call, |storage| Some(storage.begin_sync_of_all()));
    Ok(hold.unwrap_or_else(|| end_sync(tracer, call, Action::Return(0))))
}

pub(super) fn syncfs(tracer: &mut Tracer, call: &Call) -> Decision {
    match tracer.descriptor(call) {
        Descriptor::Unknown => Ok(Action::Pass),
        _ => sync(tracer, call),
    }
}

pub(super) fn msync(tracer: &mut Tracer, call: &Call) -> Decision {
    let [address, length, flags, ..] = call.syscall.arguments;
    if flags & libc::MS_SYNC as u64 == 0 {
        return crash_point(tracer, call);
    }
    let end = address
        .saturating_add(length)
        .checked_next_multiple_of(PAGE_BYTES)
        .unwrap_or(address);
    let syncs_ranges = tracer.rules.syncs_ranges;
    let begin = |storage: &mut Storage| {
        let mut extents = mapped_extents(storage, call.tid, address..end);
        for extent in &mut extents {
            extent.range.take_if(|_| !syncs_ranges);
        }
        (!extents.is_empty()).then(|| storage.begin_sync(extents))
    };
    Ok(match begin_sync(tracer, call, begin) {
        Some(hold) => hold,
        None if tracer.crashes_before(call) => Action::Crash,
        None => end_sync(tracer, call, Action::Pass),
    })
}

/// Begins the sync of a call, unless it has begun. Returns the action that holds its thread, if the sync takes time.
fn begin_sync(
    tracer: &mut Tracer,
    call: &Call,
    begin: impl FnOnce(&mut Storage) -> Option<SyncId>,
) -> Option<Action> {
    if tracer.work.has_begun(call.tid) {
        return None;
    }
    let sync = tracer.with_storage(begin).flatten();
    tracer
        .begin_work(call.tid, tracer.rules.work_times.sync, sync)
        .map(Action::Hold)
}

/// Makes durable what the sync of a call covers, and returns `then`.
fn end_sync(tracer: &mut Tracer, call: &Call, then: Action) -> Action {
    if let Some(sync) = tracer.work.finish(call.tid) {
        tracer.with_storage(|storage| storage.end_sync(sync));
    }
    then
}

/// Whether each write to a descriptor is synced.
pub(super) fn is_synchronous(tid: i32, number: u32) -> bool {
    // `O_SYNC` includes this flag. `O_DIRECT` alone does not flush the disk's own cache, and neither does
    // `sync_file_range`, so what they write may be lost.
    descriptors::flags(tid, number) & libc::O_DSYNC != 0
}

/// Records a sync at the exit of a call that changes a file, if the call or the file's flags ask for one.
fn change_file(tracer: &mut Tracer, call: &Call, number: u32, syncs: bool) -> Decision {
    let is_durable = tracer.rules.durability
        && (syncs || is_synchronous(call.tid, number))
        && Descriptor::of(call.tid, number).is_on_disk();
    if !is_durable {
        return Ok(Action::Pass);
    }
    let file = tracer.with_storage(|storage| open(storage, call.tid, number));
    let Some(file) = file.flatten() else {
        return Ok(Action::Pass);
    };
    Ok(Action::inspect(call, move |tracer, call| {
        if call.registers.result() >= 0 {
            tracer.with_storage(|storage| storage.sync(file));
        }
        Ok(None)
    }))
}

/// Opens a file or folder that a thread has open. If it cannot be read, the durable state becomes unknown.
pub(super) fn open(storage: &mut Storage, tid: i32, number: u32) -> Option<File> {
    File::open(descriptors::path(tid, number))
        .inspect_err(|error| storage.mark_unknown(format!("a file that was synced: {error}")))
        .ok()
}

/// The parts of files that have shared mappings in this range of addresses.
fn mapped_extents(storage: &mut Storage, thread: i32, addresses: Range<u64>) -> Vec<Extent> {
    let mut extents = Vec::new();
    let maps = fs::read_to_string(format!("/proc/{thread}/maps")).unwrap_or_default();
    for line in maps.lines() {
        let mut fields = line.split_ascii_whitespace();
        let (Some(range), Some(permissions), Some(offset), Some(path)) =
            (fields.next(), fields.next(), fields.next(), fields.nth(2))
        else {
            continue;
        };
        let hexadecimal = |number| u64::from_str_radix(number, 16).ok();
        let range = range
            .split_once('-')
            .and_then(|(begin, end)| Some(hexadecimal(begin)?..hexadecimal(end)?));
        let Some((mapping, offset)) = range.zip(hexadecimal(offset)) else {
            continue;
        };
        let in_file =
            |address: u64| address.clamp(mapping.start, mapping.end) - mapping.start + offset;
        let range = in_file(addresses.start)..in_file(addresses.end);
        if range.is_empty() || !permissions.ends_with('s') || !path.starts_with('/') {
            continue;
        }
        // With more fields after it or an escape in it, the path is ambiguous.
        match File::open(format!("/proc/{thread}/root{path}")) {
            Ok(file) if fields.next().is_none() && !path.contains('\\') => extents.push(Extent {
                file,
                range: Some(range),
            }),
            _ => storage.mark_unknown(format!("msync of a file without a plain path, {path}")),
        }
    }
    extents
}
