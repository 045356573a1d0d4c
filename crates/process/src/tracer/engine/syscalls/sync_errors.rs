//! Reports a failed sync once to each open file description that the file had then, as Linux does with its `errseq_t`.
//!
//! A file counts its failed syncs, and each description remembers the count that it has seen: when it was opened, or at its
//! last sync. A sync fails if the two differ.
//!
//! The kernel keeps that *mark* for us, as the description's signal (`F_SETSIG`), which on a regular file only leases use. So it
//! follows the description through `dup`, `fork` and sockets, and ends with it. Comparing descriptors would take `kcmp`, which
//! containers refuse. A description that was opened unseen has no mark, and at worst gets an error too many.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::{fd::OwnedFd, unix::fs::MetadataExt},
    path::PathBuf,
};

use nix::{errno::Errno, libc};
use rustix::fs::{Mode, OFlags, open};

use super::{
    super::{
        Tracer, descriptors,
        processor::{Syscall, failure},
    },
    Call, EntryAction,
    mappings::Mapping,
    operands::Change,
    sites,
};

/// The commands of `fcntl` that set and get the signal of a description.
const F_SETSIG: u64 = 10;
const F_GETSIG: u64 = 11;

/// The greatest signal number. Marks begin at 1 again after it.
const LAST_MARK: u64 = 64;

/// The device and inode of a file.
type FileId = (u64, u64);

/// The failed syncs of one program.
#[derive(Debug, Default)]
pub(super) struct SyncErrors {
    files: BTreeMap<FileId, FailedFile>,
    /// One has failed since the last `syncfs`.
    is_new_to_syncfs: bool,
}

/// A file of which a sync has failed.
#[derive(Debug)]
struct FailedFile {
    /// Kept open so that its inode number is not reused.
    _handle: Option<OwnedFd>,
    /// The mark of the descriptions that have seen its latest failure.
    mark: u64,
    /// The processes that have seen it through a mapping without a descriptor.
    seen_by_mappings: BTreeSet<i32>,
}

impl SyncErrors {
    /// Whether any sync has failed.
    pub(super) fn exist(&self) -> bool {
        !self.files.is_empty()
    }

    /// Whether a sync of a file has failed since the last call.
    pub(super) fn take_for_syncfs(&mut self) -> bool {
        std::mem::take(&mut self.is_new_to_syncfs)
    }

    fn record(&mut self, description: &Description) {
        let new = || FailedFile {
            _handle: open(
                &description.path,
                OFlags::PATH | OFlags::CLOEXEC,
                Mode::empty(),
            )
            .ok(),
            mark: 0,
            seen_by_mappings: BTreeSet::new(),
        };
        let file = self.files.entry(description.file).or_insert_with(new);
        file.mark = file.mark % LAST_MARK + 1;
        file.seen_by_mappings.clear();
        self.is_new_to_syncfs = true;
    }
}

/// An open description of a regular file.
#[derive(Debug)]
struct Description {
    file: FileId,
    /// A path by which we reach the file.
    path: PathBuf,
    /// Its descriptor. That of a mapping may have been closed.
    number: Option<u32>,
}

impl Description {
    fn new(path: PathBuf, number: Option<u32>) -> Option<Self> {
        let metadata = fs::metadata(&path).ok().filter(fs::Metadata::is_file)?;
        Some(Self {
            file: (metadata.dev(), metadata.ino()),
            path,
            number,
        })
    }

    fn of_descriptor(tid: i32, number: u32) -> Option<Self> {
        Self::new(descriptors::path(tid, number).into(), Some(number))
    }

    /// `/proc` does not show the description of a mapping. It is taken for the first of its file that can read and write.
    fn of_mapping(tid: i32, mapping: &Mapping) -> Option<Self> {
        let mut mapped = Self::new(mapping.path_for_tracer(tid), None)?;
        mapped.number = descriptors::numbers(tid).into_iter().find(|number| {
            Self::of_descriptor(tid, *number).is_some_and(|other| other.file == mapped.file)
                && descriptors::flags(tid, *number) & libc::O_ACCMODE == libc::O_RDWR
        });
        Some(mapped)
    }

    /// Those through which a call syncs.
    fn of_sync(call: &Call) -> Vec<Self> {
        if call.name == "msync" {
            let mappings = Mapping::of_msync(call);
            let of_mapping = |mapping| Self::of_mapping(call.tid, mapping);
            mappings.iter().filter_map(of_mapping).collect()
        } else {
            Self::of_descriptor(call.tid, call.syscall.int(0))
                .into_iter()
                .collect()
        }
    }
}

/// How a sync ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SyncOutcome {
    Succeeds,
    /// It returns `EIO`. If it `drops_pages`, later syncs leave out what it should have written.
    Fails {
        drops_pages: bool,
    },
}

/// A sync or synchronous write that may fail. The exit of its call decides that, since only there can a mark be read.
#[derive(Debug)]
pub(super) struct DoubtfulSync {
    descriptions: Vec<Description>,
    /// How it ends by itself, whatever earlier syncs have done.
    own_outcome: SyncOutcome,
    /// The call in words.
    name: String,
}

impl DoubtfulSync {
    /// That of a call at its entry, if an error `strikes` it, or has struck an earlier sync of its file.
    pub(super) fn of(tracer: &Tracer, call: &Call, strikes: bool) -> Option<Self> {
        let failed = &tracer.disk.sync_errors.files;
        if !strikes && failed.is_empty() {
            return None;
        }
        let descriptions = Description::of_sync(call);
        let has_failed = |description: &Description| failed.contains_key(&description.file);
        let own_outcome = if strikes {
            // Through a mapping, the same bytes could be written again unseen.
            let is_mapped = call.name == "msync"
                || Mapping::can_write(call.tid, call.syscall.int(0), &tracer.threads);
            SyncOutcome::Fails {
                drops_pages: !is_mapped,
            }
        } else if descriptions.iter().any(has_failed) {
            SyncOutcome::Succeeds
        } else {
            return None;
        };
        Some(Self {
            descriptions,
            own_outcome,
            name: sites::describe(call),
        })
    }

    /// Decides how it ends, at the exit of its call.
    pub(super) fn decide(&self, tracer: &mut Tracer, call: &Call) -> nix::Result<SyncOutcome> {
        if self.own_outcome != SyncOutcome::Succeeds {
            for description in &self.descriptions {
                tracer.disk.sync_errors.record(description);
            }
        }
        let mut has_news = false;
        for description in &self.descriptions {
            has_news |= catch_up(tracer, call, description)?;
        }
        if self.own_outcome == SyncOutcome::Succeeds && has_news {
            tracer.disk.report_earlier_error(&self.name);
            return Ok(SyncOutcome::Fails { drops_pages: false });
        }
        Ok(self.own_outcome)
    }
}

impl SyncOutcome {
    /// Ends a call at its exit: with this `result` if the sync succeeds, and with the registers of the `original`.
    pub(super) fn finish(self, call: &Call, original: Syscall, result: i64) -> nix::Result<()> {
        let mut registers = call.registers;
        registers.set_syscall(original);
        registers.set_result(match self {
            Self::Succeeds => result,
            Self::Fails { .. } => failure(Errno::EIO),
        });
        registers.store(call.tid)
    }
}

/// Passes a call that opens a file without changing it, and marks the new description if a sync of that file has failed.
pub(super) fn pass_open(tracer: &Tracer, call: &Call) -> EntryAction {
    let failed = &tracer.disk.sync_errors.files;
    if failed.is_empty() {
        return EntryAction::Pass;
    }
    let file = Change::of(call).file.within(&tracer.folder, call.tid);
    match file.and_then(|file| file.metadata()) {
        Some(file) if failed.contains_key(&(file.dev(), file.ino())) => {
            EntryAction::inspect(call, |tracer, call| on_open(tracer, call).map(|()| None))
        }
        _ => EntryAction::Pass,
    }
}

/// Marks the description that a call has opened, so that it gets no earlier error.
pub(super) fn on_open(tracer: &mut Tracer, call: &Call) -> nix::Result<()> {
    if tracer.disk.sync_errors.exist()
        && let Ok(number) = u32::try_from(call.registers.result())
        && let Some(description) = Description::of_descriptor(call.tid, number)
    {
        catch_up(tracer, call, &description)?;
    }
    Ok(())
}

/// Lets a description see the latest failure of its file, at the exit of a call. Returns whether that was new to it.
fn catch_up(tracer: &mut Tracer, call: &Call, description: &Description) -> nix::Result<bool> {
    let Some(file) = tracer.disk.sync_errors.files.get_mut(&description.file) else {
        return Ok(false);
    };
    let Some(number) = description.number else {
        return Ok(file.seen_by_mappings.insert(call.process));
    };
    let mark = file.mark;
    let mut fcntl = |command, argument| {
        let syscall = Syscall::new(libc::SYS_fcntl, [number.into(), command, argument]);
        tracer.inject(call.tid, call.registers.syscall_address(), syscall)
    };
    Ok(fcntl(F_GETSIG, 0)? != Some(mark) && fcntl(F_SETSIG, mark)?.is_some())
}
