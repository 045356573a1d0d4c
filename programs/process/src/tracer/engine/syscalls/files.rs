//! Syscalls that change or sync files. They are the possible crash points, and tell [`Storage`] what is durable.
//!
//! A sync is recorded at syscall entry, and the real one is skipped where possible: during a run power is lost only in
//! simulation. Writes to files that were opened for synchronous writes are recorded at syscall exit.

use std::fs::{self, File};

use nix::libc;
use sibcheck_ptrace::Alarm;

use super::{
    super::{
        Tracer,
        descriptors::{self, Descriptor},
        storage::Storage,
    },
    Action, Call, Decision,
};

/// Where a program is to crash.
#[derive(Clone, Copy, Debug)]
pub(in super::super) enum CrashPoint {
    None,
    /// At which of its next file operations; 1 is the next one.
    AtFileOperation(u32),
    /// It has reached its crash point and was killed.
    Crashed,
}

impl CrashPoint {
    /// Counts a file operation, and returns whether the program crashes before it.
    fn is_reached(&mut self) -> bool {
        let Self::AtFileOperation(remaining) = *self else {
            return false;
        };
        *self = if remaining > 1 {
            Self::AtFileOperation(remaining - 1)
        } else {
            Self::Crashed
        };
        matches!(self, Self::Crashed)
    }
}

impl Tracer {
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
    if tracer.rules.file_operations
        && matches!(tracer.crash_point, CrashPoint::AtFileOperation(_))
        && tracer.descriptor(call) == Descriptor::File
        && tracer.crash_point.is_reached()
    {
        return Ok(Action::Crash);
    }
    change_file(tracer, call, call.syscall.int(0), syncs)
}

pub(super) fn ftruncate(tracer: &mut Tracer, call: &Call) -> Decision {
    if tracer.crash_point.is_reached() {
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

pub(super) fn change_name(tracer: &mut Tracer, _: &Call) -> Decision {
    Ok(if tracer.crash_point.is_reached() {
        Action::Crash
    } else {
        Action::Pass
    })
}

/// Records and skips the sync: a killed program leaves its files as they are, synced or not.
pub(super) fn fsync(tracer: &mut Tracer, call: &Call) -> Decision {
    if tracer.crash_point.is_reached() {
        return Ok(Action::Crash);
    }
    if !tracer.descriptor(call).is_on_disk() {
        return Ok(Action::Pass);
    }
    tracer.with_storage(|storage| {
        if let Some(file) = open(storage, call.tid, call.syscall.int(0)) {
            storage.sync(file);
        }
    });
    Ok(Action::Return(0))
}

pub(super) fn sync(tracer: &mut Tracer, _: &Call) -> Decision {
    tracer.with_storage(Storage::sync_all);
    Ok(Action::Return(0))
}

pub(super) fn syncfs(tracer: &mut Tracer, _: &Call) -> Decision {
    tracer.with_storage(Storage::sync_all);
    Ok(Action::Pass)
}

pub(super) fn msync(tracer: &mut Tracer, call: &Call) -> Decision {
    if tracer.crash_point.is_reached() {
        return Ok(Action::Crash);
    }
    let [address, length, flags, ..] = call.syscall.arguments;
    if flags & libc::MS_SYNC as u64 != 0 {
        tracer.with_storage(|storage| {
            sync_mapped(storage, call.tid, address..address.saturating_add(length));
        });
    }
    Ok(Action::Pass)
}

pub(super) fn io_submit(tracer: &mut Tracer, _: &Call) -> Decision {
    tracer.with_storage(|storage| {
        storage.mark_unknown("io_submit, whose completion is not observed".to_owned());
    });
    Ok(Action::Pass)
}

/// Records a sync at the exit of a call that changes a file, if the call or the file's flags ask for one.
fn change_file(tracer: &mut Tracer, call: &Call, number: u32, syncs: bool) -> Decision {
    // `O_SYNC` includes this flag. `O_DIRECT` alone does not flush the disk's own cache, and neither does
    // `sync_file_range`, so what they write may be lost.
    let is_durable = tracer.rules.durability
        && (syncs || descriptors::flags(call.tid, number) & libc::O_DSYNC != 0)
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
fn open(storage: &mut Storage, tid: i32, number: u32) -> Option<File> {
    File::open(descriptors::path(tid, number))
        .inspect_err(|error| storage.mark_unknown(format!("a file that was synced: {error}")))
        .ok()
}

/// Records a sync of all files with shared mappings in this range of addresses.
fn sync_mapped(storage: &mut Storage, thread: i32, addresses: std::ops::Range<u64>) {
    let maps = fs::read_to_string(format!("/proc/{thread}/maps")).unwrap_or_default();
    for line in maps.lines() {
        let mut fields = line.split_ascii_whitespace();
        let (Some(range), Some(permissions), Some(path)) =
            (fields.next(), fields.next(), fields.nth(3))
        else {
            continue;
        };
        let hexadecimal = |number| u64::from_str_radix(number, 16).ok();
        let range = range
            .split_once('-')
            .and_then(|(begin, end)| Some(hexadecimal(begin)?..hexadecimal(end)?));
        let overlaps =
            range.is_some_and(|range| range.start < addresses.end && addresses.start < range.end);
        if !overlaps || !permissions.ends_with('s') || !path.starts_with('/') {
            continue;
        }
        // With more fields after it or an escape in it, the path is ambiguous.
        match File::open(format!("/proc/{thread}/root{path}")) {
            Ok(file) if fields.next().is_none() && !path.contains('\\') => storage.sync(file),
            _ => storage.mark_unknown(format!("msync of a file without a plain path, {path}")),
        }
    }
}
