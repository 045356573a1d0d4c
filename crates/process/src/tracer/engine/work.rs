//! Lets syncs, file writes and sends within a node take virtual time.
//!
//! The thread is held at the entry of its call, which takes effect when the time is over. Meanwhile other threads and nodes
//! run, and faults strike.
//!
//! A *busy period* lasts from such a call until the program is idle with none in flight. Its length is limited: calls take no
//! time after that. So no load makes a queue grow, and a node delays a request by one busy period at most.

use std::{collections::BTreeMap, fs, io, os::unix::fs::MetadataExt, path::Path};

use sibcheck_base::{node_clock::RunTimeNs, random::mixed};

use super::{Tracer, descriptors, scheduling::Switch, storage::SyncId, thread::ThreadState};
use crate::Tracing;

/// The calls of one program that take time.
#[derive(Debug)]
pub(super) struct Work {
    random: u64,
    /// The threads whose current call has drawn its duration, with the sync that it has begun.
    in_flight: BTreeMap<i32, Option<SyncId>>,
    /// The latest end of the current busy period.
    busy_until: Option<RunTimeNs>,
    /// No call takes time for the moment.
    is_instant: bool,
    /// The device and inode of the program's stderr.
    stderr: (u64, u64),
}

impl Work {
    pub(super) fn new(tracing: Tracing, stderr_file: &Path) -> io::Result<Self> {
        Ok(Self {
            random: mixed(!tracing.seed, tracing.stream),
            in_flight: BTreeMap::new(),
            busy_until: None,
            is_instant: false,
            stderr: identity(stderr_file)?,
        })
    }

    /// Whether the current call of a thread has drawn its duration.
    pub(super) fn has_begun(&self, tid: i32) -> bool {
        self.in_flight.contains_key(&tid)
    }

    /// Forgets the call of a thread, and returns its sync.
    pub(super) fn finish(&mut self, tid: i32) -> Option<SyncId> {
        self.in_flight.remove(&tid).flatten()
    }

    /// Whether a descriptor of a thread is the program's stderr under another number.
    pub(super) fn is_stderr(&self, tid: i32, number: u32) -> bool {
        identity(descriptors::path(tid, number).as_ref()).is_ok_and(|file| file == self.stderr)
    }

    pub(super) fn on_idle(&mut self) {
        if self.in_flight.is_empty() {
            self.busy_until = None;
        }
    }
}

fn identity(file: &Path) -> io::Result<(u64, u64)> {
    fs::metadata(file).map(|file| (file.dev(), file.ino()))
}

impl Tracer {
    /// Sets whether calls take no time. Returns whether that has ended any, whose threads are then ready to run.
    pub(crate) fn set_instant_work(&mut self, is_instant: bool) -> bool {
        self.work.is_instant = is_instant;
        let mut held: Vec<i32> = self.work.in_flight.keys().copied().collect();
        held.retain(|tid| {
            is_instant && matches!(self.threads.state(*tid), Some(ThreadState::Held(_)))
        });
        for tid in &held {
            // It only joins the run queue, which cannot fail.
            let _ = self.resume_or_queue(*tid, Some(Switch::Deferred));
        }
        !held.is_empty()
    }

    /// Draws a duration up to `longest` for the call of a thread, unless it has drawn one. Returns until when to hold it.
    pub(super) fn begin_work(
        &mut self,
        tid: i32,
        longest: RunTimeNs,
        sync: Option<SyncId>,
    ) -> Option<RunTimeNs> {
        let work = &mut self.work;
        if work.has_begun(tid) {
            return None;
        }
        work.in_flight.insert(tid, sync);
        if longest == 0 || work.is_instant {
            return None;
        }
        work.random = mixed(work.random, 1);
        let limit = *work
            .busy_until
            .get_or_insert(self.now + self.rules.work_times.busy_period);
        Some(limit.min(self.now + work.random % longest)).filter(|until| *until > self.now)
    }
}
