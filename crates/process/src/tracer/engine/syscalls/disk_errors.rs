//! Lets a file operation in a node's folder fail or stall.
//!
//! An error counts the same operations as a crash point. From its own on, it strikes the first one that can have it.

use nix::errno::Errno;
use sibcheck_base::{disk_error::DiskError, node_clock::RunTimeNs};

use super::{
    super::{Tracer, scheduling::Switch, thread::ThreadState},
    Call,
    mappings::Mapping,
    operands::{Change, FileEffect},
    short_write::ShortWrite,
    sites,
    sync_errors::SyncErrors,
};
use crate::{DiskReport, PlannedError};

/// The time of a call that finds the disk full, so that a loop of retries comes to an end.
const FAILED_CALL_TIME: RunTimeNs = 1_000_000;

/// The most distinct calls that are reported of a full disk.
const MAX_REFUSED: usize = 4;

/// The state of a disk that is to fail.
#[derive(Debug, Default)]
pub(in super::super) struct FailingDisk {
    /// The error that has not struck yet. Its `nth` counts down.
    planned: Option<PlannedError>,
    full_until: RunTimeNs,
    /// A write has filled the disk, and no call has failed yet. The next one does, however long that write has taken.
    has_just_filled: bool,
    pub(super) sync_errors: SyncErrors,
    /// The thread whose sync stalls.
    stalled: Option<i32>,
    /// The calls that have found the disk full since it filled.
    refused: Vec<String>,
    /// What has happened, until that is taken.
    report: DiskReport,
}

/// What a fault does to a file operation.
#[derive(Debug)]
pub(super) enum FileFault {
    /// The program dies before it.
    Crash,
    /// It fails. Only a synchronous write is executed first.
    Error(Errno),
    /// This shorter write is executed in its place.
    Short(ShortWrite),
    /// It is handled again at this time.
    Stall(RunTimeNs),
}

/// The operations that can fail.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FallibleOperation {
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

    /// Reports that a call has returned the error of an earlier sync.
    pub(super) fn report_earlier_error(&mut self, call: &str) {
        let phrase = format!("{call} reported the earlier EIO");
        self.report.failures.push(phrase);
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
        self.disk.has_just_filled = false;
        let is_held = |tid: &i32| matches!(self.threads.state(*tid), Some(ThreadState::Held(_)));
        let Some(tid) = self.disk.stalled.filter(is_held) else {
            return false;
        };
        // It only joins the run queue, which cannot fail.
        let _ = self.resume_or_queue(tid, Some(Switch::Deferred));
        true
    }

    /// Takes what has happened to the disk since the last call.
    pub(crate) fn take_disk_report(&mut self) -> DiskReport {
        std::mem::take(&mut self.disk.report)
    }

    /// Counts a file operation, and returns the error that strikes it.
    pub(super) fn disk_error_at(&mut self, call: &Call) -> Option<FileFault> {
        if self.now < self.disk.full_until || self.disk.has_just_filled {
            self.operation_of(call)
                .filter(|kind| *kind != FallibleOperation::Sync)?;
            self.disk.has_just_filled = false;
            self.advance_to(self.now + FAILED_CALL_TIME);
            let call = sites::describe(call);
            let disk = &mut self.disk;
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
        let error = planned.error;
        let until = self.now.saturating_add(planned.duration);
        let (fault, effect) = match (error, self.operation_of(call)?) {
            (DiskError::Io, FallibleOperation::Write | FallibleOperation::Sync) => {
                (FileFault::Error(Errno::EIO), "failed with EIO".to_owned())
            }
            (DiskError::NoSpace, FallibleOperation::Write | FallibleOperation::Creation) => {
                self.disk.full_until = until;
                self.disk.refused.clear();
                if let Some(part) = ShortWrite::filling_disk(call) {
                    self.disk.has_just_filled = true;
                    let effect = format!("filled the disk, and ended after byte {}", part.length);
                    (FileFault::Short(part), effect)
                } else {
                    self.disk.refused.push(sites::describe(call));
                    (
                        FileFault::Error(Errno::ENOSPC),
                        "failed with ENOSPC".to_owned(),
                    )
                }
            }
            (DiskError::ShortWrite, FallibleOperation::Write) => {
                let part = ShortWrite::half_of(call)?;
                let effect = format!("was short, and ended after byte {}", part.length);
                (FileFault::Short(part), effect)
            }
            (DiskError::Stall, FallibleOperation::Sync) => {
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
    fn operation_of(&self, call: &Call) -> Option<FallibleOperation> {
        if call.name == "msync" {
            let own = Mapping::of_msync(call)
                .iter()
                .any(|mapping| self.folder.contains(&mapping.path));
            return own.then_some(FallibleOperation::Sync);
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
            ("fsync" | "fdatasync", _) => (FallibleOperation::Sync, exists),
            ("fallocate", _) => (FallibleOperation::Creation, exists),
            (_, FileEffect::Data) => (FallibleOperation::Write, exists),
            (_, FileEffect::Open | FileEffect::Name) => (FallibleOperation::Creation, is_new()),
            (_, FileEffect::Length | FileEffect::Times) => return None,
        };
        applies.then_some(operation)
    }
}
