//! Lets a file operation in a node's folder fail or stall.
//!
//! An error counts the same operations as a crash point. From its own on, it strikes the first one that can have it.

use nix::{errno::Errno, libc};
use sibcheck_base::{extra_fault::DiskError, node_clock::Run};

use super::{
    super::{Tracer, descriptors, processor::Syscall, scheduling::Switch, thread::State},
    Call,
    mappings::Mapping,
    operands::{Change, Effect},
    sites,
};
use crate::{DiskReport, PlannedError};

/// The time of a call that finds the disk full, so that a loop of retries comes to an end.
const FAILED_CALL_TIME: Run = 1_000_000;

/// The most distinct calls that are reported of a full disk.
const MAX_REFUSED: usize = 4;

/// The state of a disk that is to fail.
#[derive(Debug, Default)]
pub(in super::super) struct FailingDisk {
    /// The error that has not struck yet. Its `nth` counts down.
    planned: Option<PlannedError>,
    full_until: Run,
    /// The thread whose sync stalls.
    stalled: Option<i32>,
    /// The calls that have found the disk full since it filled.
    refused: Vec<String>,
    /// What has happened, until that is taken.
    report: DiskReport,
}

/// What a fault does to a file operation.
#[derive(Clone, Copy, Debug)]
pub(super) enum FileFault {
    /// The program dies before it.
    Crash,
    /// It is not executed, and fails.
    Error(Errno),
    /// This shorter write is executed in its place.
    Short(Syscall),
    /// It is handled again at this time.
    Stall(Run),
}

/// The operations that can fail.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Write,
    Sync,
    /// One that needs room for a name or for data.
    Creation,
}

impl FailingDisk {
    /// Whether a thread comes back from a stall. Its operation was counted before.
    pub(super) fn ends_stall(&mut self, tid: i32) -> bool {
        self.stalled.take_if(|stalled| *stalled == tid).is_some()
    }
}

impl Tracer {
    /// Replaces the error that has not struck. `None` also repairs the disk. Returns whether that has ended a stall, whose thread is then ready to run.
    pub(crate) fn set_disk_error(&mut self, planned: Option<PlannedError>) -> bool {
        self.disk.planned = planned;
        if planned.is_some() {
            return false;
        }
        self.disk.full_until = 0;
        let is_held = |tid: &i32| matches!(self.threads.state(*tid), Some(State::Held(_)));
        let Some(tid) = self.disk.stalled.filter(is_held) else {
            return false;
        };
        // It only joins the run queue, which cannot fail.
        let _ = self.go_on(tid, Some(Switch::Deferred));
        true
    }

    /// Takes what has happened to the disk since the last call.
    pub(crate) fn take_disk_report(&mut self) -> DiskReport {
        std::mem::take(&mut self.disk.report)
    }

    /// Counts a file operation, and returns the error that strikes it.
    pub(super) fn disk_error_at(&mut self, call: &Call) -> Option<FileFault> {
        if self.now < self.disk.full_until {
            self.operation_of(call)
                .filter(|kind| *kind != Operation::Sync)?;
            self.advance_to(self.now + FAILED_CALL_TIME);
            let (call, disk) = (sites::describe(call), &mut self.disk);
            if disk.refused.len() < MAX_REFUSED && !disk.refused.contains(&call) {
                disk.report
                    .failures
                    .push(format!("{call} failed with ENOSPC"));
                disk.refused.push(call);
            }
            return Some(FileFault::Error(Errno::ENOSPC));
        }
        let planned = self.disk.planned.as_mut()?;
        if planned.nth > 1 {
            planned.nth -= 1;
            return None;
        }
        let (error, until) = (planned.error, self.now.saturating_add(planned.duration));
        let (fault, effect) = match (error, self.operation_of(call)?) {
            (DiskError::Io, Operation::Write | Operation::Sync) => {
                (FileFault::Error(Errno::EIO), "failed with EIO".to_owned())
            }
            (DiskError::NoSpace, Operation::Write | Operation::Creation) => {
                (self.disk.full_until, self.disk.refused) = (until, vec![sites::describe(call)]);
                (
                    FileFault::Error(Errno::ENOSPC),
                    "failed with ENOSPC".to_owned(),
                )
            }
            (DiskError::ShortWrite, Operation::Write) => {
                let shorter = shortened(call)?;
                let written = shorter.arguments[2];
                (
                    FileFault::Short(shorter),
                    format!("was short, and ended after byte {written}"),
                )
            }
            (DiskError::Stall, Operation::Sync) => {
                self.disk.stalled = Some(call.tid);
                (FileFault::Stall(until), "stalled".to_owned())
            }
            _ => return None,
        };
        self.disk.planned = None;
        self.disk.report.has_struck = true;
        self.disk
            .report
            .failures
            .push(format!("{} {effect}", sites::describe(call)));
        Some(fault)
    }

    /// The kind of a call, if it concerns the node's folder and can fail.
    fn operation_of(&self, call: &Call) -> Option<Operation> {
        if call.name == "msync" {
            let own = Mapping::of_msync(call)
                .iter()
                .any(|mapping| self.folder.contains(&mapping.path));
            return own.then_some(Operation::Sync);
        }
        let Change { effect, file, .. } = Change::of(call);
        let exists = file.within(&self.folder, call.tid).is_some();
        let is_new = || {
            !exists
                && file
                    .parent()
                    .is_some_and(|parent| parent.within(&self.folder, call.tid).is_some())
        };
        let (operation, applies) = match (call.name, effect) {
            ("io_submit" | "unlink" | "unlinkat" | "rmdir", _) => return None,
            ("fsync" | "fdatasync", _) => (Operation::Sync, exists),
            ("fallocate", _) => (Operation::Creation, exists),
            (_, Effect::Data) => (Operation::Write, exists),
            (_, Effect::Open | Effect::Name) => (Operation::Creation, is_new()),
            (_, Effect::Length | Effect::Times) => return None,
        };
        applies.then_some(operation)
    }
}

/// A write of the first half of a call's first buffer.
fn shortened(call: &Call) -> Option<Syscall> {
    let [descriptor, mut buffer, mut length, offset, ..] = call.syscall.arguments;
    let has_flags = call.syscall.int(5) != 0;
    let number = match call.name {
        "write" | "writev" => libc::SYS_write,
        "pwrite64" | "pwritev" => libc::SYS_pwrite64,
        "pwritev2" if !has_flags && offset == u64::MAX => libc::SYS_write,
        "pwritev2" if !has_flags => libc::SYS_pwrite64,
        _ => return None,
    };
    if call.name.contains('v') && length > 0 {
        [buffer, length] = call
            .memory
            .read_word_pair(buffer)
            .ok()?
            .map(i64::cast_unsigned);
    }
    // Such a write would have to be aligned.
    let is_direct = descriptors::flags(call.tid, call.syscall.int(0)) & libc::O_DIRECT != 0;
    (length > 1 && !is_direct)
        .then(|| Syscall::new(number, [descriptor, buffer, length / 2, offset]))
}
