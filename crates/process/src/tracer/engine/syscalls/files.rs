//! Syscalls that change or sync files. They are the possible crash points, and tell [`Storage`] what is durable.
//!
//! A call first takes its time, and may then be a crash point. Real syncs are skipped: during a run power is lost only in
//! simulation. What a change has done is recorded at syscall exit.

use std::{cell::LazyCell, fs::File, os::unix::fs::MetadataExt};

use nix::{errno::Errno, libc};
use sibcheck_ptrace::Alarm;

use super::{
    super::{
        Tracer,
        descriptors::{self, Descriptor},
        preemption::CLOCK_TICK,
        processor::Syscall,
        storage::{Extent, Storage, SyncId},
    },
    Call, Decision, EntryAction, ExitHandler,
    disk_errors::FileFault,
    mappings::Mapping,
    operands::{Change, FileEffect, Operand},
    sites, status,
    sync_errors::{self, DoubtfulSync, SyncOutcome},
    written::Destination,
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
    fn count_file_operation(&mut self, call: &Call) -> bool {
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
    /// Records the file in the node's folder that a call reads, or opens only for reading.
    pub(super) fn record_read(&self, call: &Call) {
        let Some(files) = &self.read_files else {
            return;
        };
        let is_read = match call.name {
            "open" | "openat" => {
                open_flags(call) & (libc::O_ACCMODE | libc::O_PATH) == libc::O_RDONLY
            }
            name => READS.contains(&name),
        };
        if is_read
            && let Some(file) = Change::of(call).file.within(&self.folder, call.tid)
            && let Some(metadata) = file.metadata()
        {
            files.insert(metadata.ino());
        }
    }

    /// Records a file operation, and returns the fault that strikes it.
    pub(super) fn fault_at(&mut self, call: &Call) -> Option<FileFault> {
        if self.disk.ends_stall(call.tid) {
            return None;
        }
        if self.rules.records_sites && !self.has_crashed() {
            self.sites.record(call, self.rules.durability);
        }
        if self.crash_point.count_file_operation(call) {
            return Some(FileFault::Crash);
        }
        self.disk_error_at(call)
    }

    /// Calls `action` with the storage, if its durable state is tracked and known, and records a leak when that becomes
    /// unknown.
    pub(in super::super) fn with_storage<T>(
        &mut self,
        action: impl FnOnce(&mut Storage) -> T,
    ) -> Option<T> {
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

/// The calls that read from their first argument.
pub(super) const READS: [&str; 5] = ["read", "readv", "pread64", "preadv", "preadv2"];

/// The flags with which a call opens a file; none for any other call.
pub(super) fn open_flags(call: &Call) -> i32 {
    match call.name {
        "open" => call.syscall.int(1).cast_signed(),
        "openat" => call.syscall.int(2).cast_signed(),
        "creat" => libc::O_WRONLY | libc::O_CREAT | libc::O_TRUNC,
        _ => 0,
    }
}

/// The calls that write from the program's memory. If they are synchronous, their sync can fail after they have written.
const PLAIN_WRITES: [&str; 5] = ["write", "writev", "pwrite64", "pwritev", "pwritev2"];

/// Handles every call that changes a file: it takes its time, may be the crash point, and is recorded at its exit.
pub(super) fn change(tracer: &mut Tracer, call: &Call) -> Decision {
    let change = Change::of(call);
    let descriptor = match change.file {
        Operand::Descriptor(number) if change.effect != FileEffect::Times => Some(number),
        _ => None,
    };
    let is_synced = LazyCell::new(|| {
        descriptor.is_some_and(|number| has_sync_flag(call) || is_synchronous(call.tid, number))
    });
    if let Some(number) = descriptor
        && change.effect == FileEffect::Data
    {
        if tracer.descriptor_at(call, number) != Descriptor::File {
            return Ok(EntryAction::Pass);
        }
        let times = tracer.rules.work_times;
        let takes_time = times.write.max(times.sync) > 0;
        let is_log =
            (takes_time || tracer.rules.file_operations) && tracer.work.is_stderr(call.tid, number);
        if is_log {
            return Ok(EntryAction::Pass);
        }
        if takes_time && !tracer.work.has_begun(call.tid) {
            let longest = if *is_synced { times.sync } else { times.write };
            if let Some(until) = tracer.begin_work(call.tid, longest, None) {
                return Ok(EntryAction::Hold(until));
            }
        }
    }
    let fault = tracer.rules.file_operations.then(|| tracer.fault_at(call));
    let writes_and_syncs = || PLAIN_WRITES.contains(&call.name) && *is_synced;
    let mut short_write = None;
    let mut fails_to_sync = false;
    match fault.flatten() {
        None => {}
        Some(FileFault::Short(part)) => short_write = Some(part),
        Some(FileFault::Error(Errno::EIO)) if writes_and_syncs() => fails_to_sync = true,
        Some(FileFault::Error(errno)) => return Ok(Err(errno).into()),
        Some(FileFault::Stall(until)) => return Ok(EntryAction::Hold(until)),
        Some(FileFault::Crash) => return Ok(EntryAction::Crash),
    }
    let original = call.syscall;
    let executed = short_write.as_ref().map_or(original, |part| part.syscall);
    let doubtful = if fails_to_sync || tracer.disk.sync_errors.exist() && writes_and_syncs() {
        let position = descriptors::position(call.tid, original.int(0));
        DoubtfulSync::of(tracer, call, fails_to_sync).map(|sync| (sync, position))
    } else {
        None
    };
    let is_own = prepare(tracer, call, &change);
    let syncs = tracer.rules.durability && *is_synced;
    let is_followed = |storage: &Storage| is_own || storage.has_unwritten_pages();
    let is_write =
        change.effect == FileEffect::Data && tracer.storage.as_ref().is_some_and(is_followed);
    let written = descriptor
        .filter(|number| (syncs || is_write) && Descriptor::of(call.tid, *number).is_on_disk())
        .and_then(|number| {
            let file = tracer.with_storage(|storage| open(storage, call.tid, number))??;
            Some((file, number, Destination::of(call, number)))
        });
    if !is_own && written.is_none() && short_write.is_none() && doubtful.is_none() {
        return Ok(EntryAction::Pass);
    }
    let at_exit = move |tracer: &mut Tracer, call: &Call| {
        drop(short_write);
        call.replace(original)?;
        let Ok(length) = u64::try_from(call.registers.result()) else {
            return Ok(None);
        };
        if is_own {
            record(tracer, call, &change)?;
        }
        let extent = written.map(|(file, number, destination)| {
            let range = destination.pages(length, &file, call.tid, number);
            Extent { file, range }
        });
        let outcome = match doubtful {
            Some((sync, position)) => end_doubtful_write(tracer, call, original, &sync, position)?,
            None => SyncOutcome::Succeeds,
        };
        if let Some(extent) = extent {
            tracer.with_storage(|storage| match outcome {
                SyncOutcome::Succeeds => storage.record_write(extent, syncs),
                SyncOutcome::Fails { drops_pages } => {
                    storage.record_failed_write(extent, drops_pages);
                }
            });
        }
        Ok(None)
    };
    Ok(EntryAction::Inspect(
        executed,
        ExitHandler(Box::new(at_exit)),
    ))
}

/// Decides whether a synchronous write fails, after it has written. If so, its descriptor is back at its earlier `position`.
fn end_doubtful_write(
    tracer: &mut Tracer,
    call: &Call,
    original: Syscall,
    sync: &DoubtfulSync,
    position: Option<u64>,
) -> nix::Result<SyncOutcome> {
    let outcome = sync.decide(tracer, call)?;
    if let (SyncOutcome::Fails { .. }, Some(position)) = (outcome, position) {
        let arguments = [original.arguments[0], position, libc::SEEK_SET as u64];
        let seek = Syscall::new(libc::SYS_lseek, arguments);
        tracer.inject(call.tid, call.registers.syscall_address(), seek)?;
    }
    outcome.finish(call, original, call.registers.result())?;
    Ok(outcome)
}

/// Whether a call that opens a file with these flags creates or empties one in the node's folder.
pub(super) fn changes_by_opening(tracer: &Tracer, call: &Call, flags: i32) -> bool {
    if flags & (libc::O_CREAT | libc::O_TRUNC) == 0 {
        return false;
    }
    let file = Change::of(call).file;
    let is_own = |file: &Operand| file.within(&tracer.folder, call.tid).is_some();
    if is_own(&file) {
        flags & libc::O_TRUNC != 0
    } else {
        flags & libc::O_CREAT != 0 && file.parent().is_some_and(|parent| is_own(&parent))
    }
}

/// Whether a write itself asks for durability.
fn has_sync_flag(call: &Call) -> bool {
    call.name == "pwritev2"
        && call.syscall.int(5).cast_signed() & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0
}

/// Returns whether a change may concern the node's folder. A rename would hide an unseen change, so its file is stamped.
fn prepare(tracer: &Tracer, call: &Call, change: &Change) -> bool {
    if let Some(old_name) = &change.old_name
        && let Some(file) = old_name.within(&tracer.folder, call.tid)
    {
        tracer.stamp(&file);
    }
    matches!(change.effect, FileEffect::Name | FileEffect::Open)
        || change.file.within(&tracer.folder, call.tid).is_some()
}

/// Stamps the file and the folders that a call has changed, and notes a truncation.
fn record(tracer: &mut Tracer, call: &Call, change: &Change) -> nix::Result<()> {
    let opened = if change.effect == FileEffect::Open {
        u32::try_from(call.registers.result())
            .ok()
            .map(Operand::Descriptor)
    } else {
        None
    };
    if opened.is_some() {
        sync_errors::on_open(tracer, call)?;
    }
    if !matches!(change.effect, FileEffect::Data | FileEffect::Length) {
        tracer.with_storage(Storage::on_name_change);
    }
    let file = opened.as_ref().unwrap_or(&change.file);
    if let Some(file) = file.within(&tracer.folder, call.tid) {
        tracer.stamp(&file);
        if matches!(change.effect, FileEffect::Length | FileEffect::Open) {
            tracer.with_storage(|storage| {
                if let Some(file) = file.metadata() {
                    storage.on_truncate(file.ino(), file.len());
                    if call.name == "fallocate" {
                        storage.on_allocate(file.ino());
                    }
                }
            });
        }
        // The next change gets a later time.
        tracer.advance_to(tracer.now + CLOCK_TICK);
        status::watch(tracer, call)?;
    }
    if matches!(change.effect, FileEffect::Name | FileEffect::Open) {
        let names = change.old_name.iter().chain([&change.file]);
        for parent in names.filter_map(Operand::parent) {
            if let Some(parent) = parent.within(&tracer.folder, call.tid) {
                tracer.stamp(&parent);
            }
        }
    }
    Ok(())
}

/// A call that matters only as a crash point.
fn crash_point(tracer: &mut Tracer, call: &Call) -> Decision {
    Ok(if matches!(tracer.fault_at(call), Some(FileFault::Crash)) {
        EntryAction::Crash
    } else {
        EntryAction::Pass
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
    let hold = begin_sync(tracer, call, begin);
    Ok(hold.unwrap_or_else(|| end_or_fail_sync(tracer, call, EntryAction::Return(0))))
}

pub(super) fn sync(tracer: &mut Tracer, call: &Call) -> Decision {
    let hold = begin_sync(tracer, call, |storage| Some(storage.begin_sync_of_all()));
    Ok(hold.unwrap_or_else(|| end_sync(tracer, call, EntryAction::Return(0))))
}

pub(super) fn syncfs(tracer: &mut Tracer, call: &Call) -> Decision {
    let descriptor = tracer.descriptor(call);
    if descriptor == Descriptor::Unknown {
        return Ok(EntryAction::Pass);
    }
    let action = sync(tracer, call)?;
    let has_ended = !matches!(action, EntryAction::Hold(_));
    if has_ended && descriptor.is_on_disk() && tracer.disk.sync_errors.take_for_syncfs() {
        tracer.disk.report_earlier_error(call.name);
        return Ok(Err(Errno::EIO).into());
    }
    Ok(action)
}

pub(super) fn msync(tracer: &mut Tracer, call: &Call) -> Decision {
    if call.syscall.arguments[2] & libc::MS_SYNC as u64 == 0 {
        return crash_point(tracer, call);
    }
    let is_needed = tracer.rules.durability && !tracer.work.has_begun(call.tid);
    let mappings = if is_needed {
        Mapping::of_msync(call)
    } else {
        Vec::new()
    };
    // The sync of a removed file still covers the names.
    let is_own = |mapping: &Mapping| tracer.folder.contains(&mapping.path);
    let covers_names = mappings.iter().any(is_own);
    let begin = |storage: &mut Storage| {
        let open = |mapping: Mapping| mapping.open(storage, call.tid);
        let extents: Vec<_> = mappings.into_iter().filter_map(open).collect();
        (covers_names || !extents.is_empty()).then(|| storage.begin_sync(extents))
    };
    let hold = begin_sync(tracer, call, begin);
    Ok(hold.unwrap_or_else(|| end_or_fail_sync(tracer, call, EntryAction::Pass)))
}

/// Begins the sync of a call, unless it has begun. Returns the action that holds its thread, if the sync takes time.
fn begin_sync(
    tracer: &mut Tracer,
    call: &Call,
    begin: impl FnOnce(&mut Storage) -> Option<SyncId>,
) -> Option<EntryAction> {
    if tracer.work.has_begun(call.tid) {
        return None;
    }
    let sync = tracer.with_storage(begin).flatten();
    tracer
        .begin_work(call.tid, tracer.rules.work_times.sync, sync)
        .map(EntryAction::Hold)
}

/// Like [`end_sync`], for a sync that is a file operation and may have a fault.
fn end_or_fail_sync(tracer: &mut Tracer, call: &Call, then: EntryAction) -> EntryAction {
    let fails = match tracer.fault_at(call) {
        None | Some(FileFault::Short(_)) => false,
        Some(FileFault::Error(_)) => true,
        Some(FileFault::Crash) => return EntryAction::Crash,
        Some(FileFault::Stall(until)) => return EntryAction::Hold(until),
    };
    let Some(doubtful) = DoubtfulSync::of(tracer, call, fails) else {
        return end_sync(tracer, call, then);
    };
    let original = call.syscall;
    let sync = tracer.work.finish(call.tid);
    let at_exit = move |tracer: &mut Tracer, call: &Call| {
        let outcome = doubtful.decide(tracer, call)?;
        if let Some(sync) = sync {
            tracer.with_storage(|storage| match outcome {
                SyncOutcome::Succeeds => storage.end_sync(sync),
                SyncOutcome::Fails { drops_pages } => storage.fail_sync(sync, drops_pages),
            });
        }
        outcome.finish(call, original, 0).map(|()| None)
    };
    // A call without an effect leads to the exit.
    let nothing = Syscall::new(libc::SYS_getpid, []);
    EntryAction::Inspect(nothing, ExitHandler(Box::new(at_exit)))
}

/// Makes durable what the sync of a call covers, and returns `then`.
fn end_sync(tracer: &mut Tracer, call: &Call, then: EntryAction) -> EntryAction {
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

/// Opens a file or folder that a thread has open. If it cannot be read, the durable state becomes unknown.
pub(super) fn open(storage: &mut Storage, tid: i32, number: u32) -> Option<File> {
    File::open(descriptors::path(tid, number))
        .inspect_err(|error| storage.mark_unknown(format!("a file that was synced: {error}")))
        .ok()
}
