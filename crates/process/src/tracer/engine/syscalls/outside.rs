//! Watches what a node does outside the folder of its run: which changes the kernel refuses, and how it uses shared files.
//!
//! This only observes. A call has the same effect and takes the same time as without it.

use std::{
    fs,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
};

use nix::{errno::Errno, libc};
use rustix::fs::{Mode, OFlags};

use super::{
    super::{Tracer, descriptors, processor::failure},
    Call, EntryAction, ExitHandler, files,
    operands::{Change, FileEffect, Operand},
    random,
};
use crate::{
    confinement::{NodeConfinement, Refusals, is_optional},
    namespaces::PRIVATE_FOLDER,
};

/// The calls that write to a file.
const WRITES: [&str; 8] = [
    "write",
    "writev",
    "pwrite64",
    "pwritev",
    "pwritev2",
    "sendfile",
    "splice",
    "copy_file_range",
];

/// What a node has done outside the folder of its run.
#[derive(Debug)]
pub(in super::super) struct Outside {
    confinement: NodeConfinement,
    pub(in super::super) refusals: Refusals,
    /// Whether it has sent a message.
    pub(in super::super) is_serving: bool,
    /// Whether it has opened a shared file for writing. Until then, its reads and writes need no look.
    has_shared_file: bool,
    /// Whether it has a folder in memory for itself.
    has_private_folder: bool,
}

impl Outside {
    pub(in super::super) fn new(confinement: NodeConfinement, has_private_folder: bool) -> Self {
        Self {
            confinement,
            refusals: Refusals::default(),
            is_serving: false,
            has_shared_file: false,
            has_private_folder,
        }
    }

    fn is_own(&self, path: &Path) -> bool {
        path.starts_with(&self.confinement.run_folder)
            || self.has_private_folder && path.starts_with(PRIVATE_FOLDER)
    }

    fn is_shared(&self, path: &Path) -> bool {
        !self.is_own(path)
            && !path.starts_with("/proc")
            && !is_optional(path)
            && self.confinement.program.is_shared(path)
    }

    /// The path and the length of the shared regular file to which a link in `/proc` leads, if it leads to one.
    fn shared_file(&self, link: &str) -> Option<(PathBuf, u64)> {
        let path = fs::read_link(link)
            .ok()
            .filter(|path| self.is_shared(path))?;
        let file = fs::metadata(link).ok().filter(fs::Metadata::is_file)?;
        Some((path, file.len()))
    }

    /// The same for a name in a call.
    fn shared_file_at(&self, file: &Operand, tid: i32) -> Option<(PathBuf, u64)> {
        // Most are paths of libraries.
        let path = absolute(file, tid).filter(|path| self.is_shared(path) || has_parent(path))?;
        let flags = OFlags::PATH | OFlags::CLOEXEC;
        let opened = rustix::fs::open(path, flags, Mode::empty()).ok()?;
        self.shared_file(&format!("/proc/self/fd/{}", opened.as_raw_fd()))
    }

    fn on_read(&self, file: Option<(PathBuf, u64)>) {
        if let Some((path, 1..)) = file {
            self.confinement.on_read(&path);
        }
    }

    fn on_write(&self, path: &Path) {
        if self.is_serving {
            self.confinement.on_write_while_serving(path);
        }
    }

    /// Records a change that has failed for lack of permission, unless the node may write there.
    fn on_denial(&mut self, change: &Change, tid: i32) {
        let program = &self.confinement.program;
        let names = change
            .old_name
            .iter()
            .chain(&change.linked)
            .chain([&change.file]);
        let mut paths = names.filter_map(|name| absolute(name, tid)).map(resolved);
        let refused = paths.find(|path| !self.is_own(path) && !program.is_shared(path));
        if let Some(path) = refused.filter(|_| program.is_enforced()) {
            self.refusals.add(program, path);
        }
    }
}

/// Looks at a call for which a handler has chosen this action. Returns the action that also looks at its result.
pub(super) fn watch(tracer: &Tracer, call: &Call, action: EntryAction) -> EntryAction {
    let Some(outside) = &tracer.outside else {
        return action;
    };
    let is_read = files::READS.contains(&call.name);
    if is_read || WRITES.contains(&call.name) {
        if outside.has_shared_file
            && let Operand::Descriptor(number) = Change::of(call).file
            && let Some(file) = outside.shared_file(&descriptors::path(call.tid, number))
        {
            if is_read {
                outside.on_read(Some(file));
            } else {
                outside.on_write(&file.0);
            }
        }
        return action;
    }
    let change = Change::of(call);
    let flags = files::open_flags(call);
    let is_change = match change.effect {
        FileEffect::Open if flags & libc::O_PATH != 0 => false,
        FileEffect::Open if flags & (libc::O_ACCMODE | libc::O_CREAT) == libc::O_RDONLY => {
            outside.on_read(outside.shared_file_at(&change.file, call.tid));
            false
        }
        FileEffect::Open => !may_block(tracer, call, &change.file),
        FileEffect::Name | FileEffect::Length => matches!(change.file, Operand::Path(..)),
        FileEffect::Data | FileEffect::Times => false,
    };
    let (syscall, then) = match action {
        EntryAction::Pass if is_change => (call.syscall, None),
        EntryAction::Inspect(syscall, then) if is_change => (syscall, Some(then)),
        action => return action,
    };
    let at_exit = move |tracer: &mut Tracer, call: &Call| {
        on_result(tracer, call, &change, flags)?;
        then.map_or(Ok(None), |ExitHandler(then)| then(tracer, call))
    };
    EntryAction::Inspect(syscall, ExitHandler(Box::new(at_exit)))
}

/// Whether a call opens something other than a regular file, such as a named pipe, and may wait for its other end.
fn may_block(tracer: &Tracer, call: &Call, file: &Operand) -> bool {
    let metadata = match file.within(&tracer.folder, call.tid) {
        Some(own) => own.metadata().filter(|own| !own.is_symlink()),
        None => absolute(file, call.tid).and_then(|path| fs::metadata(path).ok()),
    };
    metadata.is_some_and(|file| !file.is_file())
}

/// Records the result of a change that was made by a name. `flags` are those of an `open`.
fn on_result(tracer: &mut Tracer, call: &Call, change: &Change, flags: i32) -> nix::Result<()> {
    let Some(outside) = &mut tracer.outside else {
        return Ok(());
    };
    let result = call.registers.result();
    // Landlock refuses a hard link to a file outside as if that were on another device.
    if result == failure(Errno::EACCES) || result == failure(Errno::EXDEV) {
        outside.on_denial(change, call.tid);
    }
    let Ok(number) = u32::try_from(result) else {
        return Ok(());
    };
    let is_open = change.effect == FileEffect::Open;
    let file = if is_open {
        outside.shared_file(&descriptors::path(call.tid, number))
    } else {
        outside.shared_file_at(&change.file, call.tid)
    };
    let Some((path, length)) = file else {
        return Ok(());
    };
    if length == 0 || change.effect == FileEffect::Name {
        outside.confinement.on_new_content(&path);
    }
    if !is_open {
        outside.on_write(&path);
        return Ok(());
    }
    outside.has_shared_file = true;
    if flags & libc::O_ACCMODE == libc::O_RDWR {
        random::stop_at_reads(tracer, call, number)?;
    }
    Ok(())
}

/// The absolute path of a name in a call, without resolving its links.
fn absolute(file: &Operand, tid: i32) -> Option<PathBuf> {
    let Operand::Path(start, path) = file else {
        return None;
    };
    if path.is_absolute() {
        return Some(path.clone());
    }
    let start = if start.cast_signed() == libc::AT_FDCWD {
        format!("/proc/{tid}/cwd")
    } else {
        descriptors::path(tid, *start)
    };
    Some(fs::read_link(start).ok()?.join(path))
}

/// Whether a path has `..`, so that its beginning does not say where it leads.
fn has_parent(path: &Path) -> bool {
    path.iter().any(|name| name == "..")
}

/// The canonical form of a path whose last name may not exist.
fn resolved(path: PathBuf) -> PathBuf {
    let in_parent = || Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    path.canonicalize().ok().or_else(in_parent).unwrap_or(path)
}
